//! All attributes and their values.

use std::collections::BTreeMap;

use crate::message::Message;
use crate::update::Update;

/// In which kind of set an attribute stands in the CIB.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SetType {
    #[default]
    Instance,
    Utilization,
}

impl SetType {
    pub(crate) fn named(name: Option<&str>) -> Option<Self> {
        match name {
            None | Some("instance_attributes") => Some(Self::Instance),
            Some("utilization") => Some(Self::Utilization),
            Some(_) => None,
        }
    }

    /// The element.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Instance => "instance_attributes",
            Self::Utilization => "utilization",
        }
    }
}

/// A node's value of an attribute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Value {
    /// The node's name as it was first said.
    pub(crate) host: String,
    /// Its number; 0 where it is not known.
    pub(crate) node: u32,
    /// It runs Pacemaker Remote.
    pub(crate) remote: bool,
    /// None: it was deleted.
    pub(crate) current: Option<String>,
    /// The user who set it, if ACLs can apply to that user. It is written in this name.
    pub(crate) user: Option<String>,
    /// The CIB is known not to have it.
    pub(crate) absent: bool,
    /// The writer has told of it since it last told all.
    pub(crate) seen: bool,
}

/// An attribute.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Attribute {
    pub(crate) set_type: SetType,
    pub(crate) set_id: Option<String>,
    /// It never goes to the CIB.
    pub(crate) private: bool,
    /// How long a change waits for further ones before it is written.
    pub(crate) dampening_ms: u64,
    /// Its dampening does not count at the next write of all.
    pub(crate) forced: bool,
    /// A value could not be written: nobody knows its node's id.
    pub(crate) homeless: bool,
    /// By the node's name in lower case.
    pub(crate) values: BTreeMap<String, Value>,
}

impl Attribute {
    /// One that an update makes.
    pub(crate) fn of(update: &Update) -> Result<Self, String> {
        let set_type = match update.set_type {
            Some(set_type) => set_type,
            None if update.private => SetType::Instance,
            None => return Err("the attribute set type is invalid".into()),
        };
        let dampening_ms = update.dampening.as_deref().and_then(dampening_ms).unwrap_or(0);
        Ok(Self {
            set_type,
            set_id: update.set_id.clone(),
            private: update.private,
            dampening_ms,
            ..Self::default()
        })
    }

    /// The value of a node, made where there is none.
    pub(crate) fn value_of(&mut self, host: &str) -> &mut Value {
        let new = || Value {
            host: host.to_owned(),
            node: 0,
            remote: false,
            current: None,
            user: None,
            absent: false,
            seen: false,
        };
        self.values.entry(host.to_ascii_lowercase()).or_insert_with(new)
    }
}

/// How long changes wait, at most what the reference can hold.
pub(crate) fn dampening_ms(text: &str) -> Option<u64> {
    let ms = u64::try_from(pcmk_types::interval::milliseconds(text)?).ok()?;
    Some(ms.min(i32::MAX.unsigned_abs().into()))
}

/// All attributes by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Table {
    pub(crate) attributes: BTreeMap<String, Attribute>,
}

impl Table {
    pub(crate) fn get(&self, name: &str) -> Option<&Attribute> {
        self.attributes.get(name)
    }

    /// The value of an attribute on a node.
    pub(crate) fn value(&self, name: &str, host: &str) -> Option<&str> {
        let value = self.get(name)?.values.get(&host.to_ascii_lowercase())?;
        value.current.as_deref()
    }

    /// Forgets all values of a node; how many there were.
    pub(crate) fn forget(&mut self, host: &str) -> usize {
        let host = host.to_ascii_lowercase();
        let all = self.attributes.values_mut();
        all.filter_map(|attribute| attribute.values.remove(&host)).count()
    }

    /// Nobody has told of any value yet.
    pub(crate) fn unsee(&mut self) {
        for attribute in self.attributes.values_mut() {
            for value in attribute.values.values_mut() {
                value.seen = false;
            }
        }
    }

    /// A message with all values that are `wanted`; None where there are none. With
    /// `forced` those that are dampened shall be written although they do not change.
    pub(crate) fn told(
        &self,
        forced: bool,
        wanted: impl Fn(&str, &Value) -> bool,
    ) -> Option<Message> {
        let mut message = None;
        for (name, attribute) in &self.attributes {
            for value in attribute.values.values().filter(|value| wanted(name, value)) {
                let message = message.get_or_insert_with(|| Message::new("sync-response"));
                attribute.tell(name, value, forced, message);
            }
        }
        message
    }
}

impl Attribute {
    fn tell(&self, name: &str, value: &Value, forced: bool, message: &mut Message) {
        let part = message.add("value");
        let mut set = |name: &str, value: Option<&str>| {
            if let Some(value) = value {
                message.set_of(part, name, value);
            }
        };
        let is = |on: bool| Some(if on { "1" } else { "0" });
        // Seconds where that says it: so it is read by everybody.
        let dampening = match self.dampening_ms % 1000 {
            0 => (self.dampening_ms / 1000).to_string(),
            _ => format!("{}ms", self.dampening_ms),
        };
        set("attr_name", Some(name));
        set("attr_set_type", Some(self.set_type.name()));
        set("attr_set", self.set_id.as_deref());
        set("attr_user", value.user.as_deref());
        set("attr_host", Some(&value.host));
        if value.node > 0 {
            set("attr_host_id", Some(&value.node.to_string()));
        }
        if value.remote {
            set("attr_is_remote", is(true));
        }
        set("attr_value", value.current.as_deref());
        set("attr_dampening", Some(&dampening));
        set("attr_is_private", is(self.private));
        set("attrd_is_force_write", is(forced && self.dampening_ms > 0));
    }
}
