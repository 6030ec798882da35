//! All attributes and their values. Other modules can read the entries, but change them only
//! through the methods of [`AttributeTable`].

mod sync;

use std::collections::BTreeMap;
use std::time::Duration;

use pcmk_types::secret;
use sansio::edge::Level;

use crate::message::{PROTOCOL_ATTRIBUTE, PROTOCOL_VERSION, parse_number};
use crate::outputs::Outputs;
use crate::update::{SetType, Update, UpdateKind, is_restricted};

/// The most attribute names, which bounds the memory that clients and peers can use. It is far
/// above any real configuration.
const MAX_ATTRIBUTES: usize = 100_000;

/// One node's value of an attribute.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Value {
    /// The node's name, in the letter case of the first update for it.
    pub(crate) host: String,
    /// The node's Corosync ID, or 0 if no update has given it.
    pub(crate) node_id: u32,
    /// Whether the node is a Pacemaker Remote node.
    pub(crate) remote: bool,
    /// `None` if the value was deleted.
    pub(crate) current: Option<String>,
    /// Whether the value is set or has been.
    pub(crate) was_set: bool,
    /// The user who set the value, if ACLs can apply to that user. The value is written to the CIB
    /// as that user.
    pub(crate) user: Option<String>,
    /// Whether the deletion is known to have reached the CIB, so that it need not be repeated.
    pub(crate) deleted_in_cib: bool,
    /// Whether an update has mentioned the value since the writer's latest sync message began.
    seen: bool,
}

impl Value {
    fn unset(host: &str) -> Self {
        Self { host: host.to_owned(), ..Self::default() }
    }
}

/// An attribute's settings, and its values on all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Attribute {
    pub(crate) set_type: SetType,
    pub(crate) set_id: Option<String>,
    /// A private attribute is never written to the CIB.
    pub(crate) private: bool,
    /// How long a write waits for further changes.
    dampening_ms: u64,
    /// Whether the next write of all attributes ignores this one's dampening.
    pub(crate) force_write: bool,
    /// Whether the last write skipped a value because its node's ID was unknown.
    pub(crate) lacks_node_id: bool,
    /// The values, by lowercase node name.
    values: BTreeMap<String, Value>,
}

/// Why an update cannot create its attribute.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum CreateError {
    #[error("the attribute does not exist")]
    DampeningOnly,
    #[error("the limit of {MAX_ATTRIBUTES} attribute names is reached")]
    TableFull,
    #[error("the attribute set type is invalid")]
    InvalidSetType,
}

impl Attribute {
    /// The attribute that an update would create, or `None` if its set type is invalid.
    pub(crate) fn from_update(update: &Update) -> Option<Self> {
        Some(Self {
            // The set type of a private attribute does not matter.
            set_type: update.set_type.or(update.private.then_some(SetType::Instance))?,
            set_id: update.set_id.clone(),
            private: update.private,
            dampening_ms: update.dampening_ms().unwrap_or(0),
            ..Self::default()
        })
    }

    pub(crate) fn dampening(&self) -> Duration {
        Duration::from_millis(self.dampening_ms)
    }

    /// All values, including deleted ones, ordered by node name.
    pub(crate) fn values(&self) -> impl DoubleEndedIterator<Item = &Value> + ExactSizeIterator {
        self.values.values()
    }

    /// A copy of a node's value, which is unset if the node has none.
    pub(crate) fn value_or_unset(&self, host: &str) -> Value {
        let value = self.values.get(&host.to_ascii_lowercase());
        value.cloned().unwrap_or_else(|| Value::unset(host))
    }

    fn value_mut(&mut self, host: &str) -> &mut Value {
        self.values.entry(host.to_ascii_lowercase()).or_insert_with(|| Value::unset(host))
    }
}

/// The actions that the caller of [`AttributeTable::set_value`] must take next.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ValueChange {
    /// If the attribute must be written, the dampening to wait for first.
    pub(crate) write_after: Option<Duration>,
    /// Whether the update supplied a node ID that was missing, which may unblock other writes.
    pub(crate) learned_node_id: bool,
}

/// All attributes, by name. An attribute is never removed, even if it has no values left.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AttributeTable {
    attributes: BTreeMap<String, Attribute>,
}

impl AttributeTable {
    pub(crate) fn get(&self, name: &str) -> Option<&Attribute> {
        self.attributes.get(name)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &Attribute)> {
        self.attributes.iter().map(|(name, attribute)| (name.as_str(), attribute))
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.attributes.keys().map(String::as_str)
    }

    /// A node's current value of an attribute.
    pub(crate) fn value(&self, name: &str, host: &str) -> Option<&str> {
        let value = self.get(name)?.values.get(&host.to_ascii_lowercase())?;
        value.current.as_deref()
    }

    /// All nodes' values of an attribute, including deleted ones.
    pub(crate) fn values_of(&self, name: &str) -> impl Iterator<Item = &Value> {
        self.get(name).into_iter().flat_map(Attribute::values)
    }

    /// The names of the nodes that have values, with repetitions.
    pub(crate) fn hosts(&self) -> impl Iterator<Item = &str> {
        self.attributes.values().flat_map(Attribute::values).map(|value| value.host.as_str())
    }

    /// The protocol version that each node has announced, by lowercase node name [ATTR-15].
    pub(crate) fn protocol_versions(&self) -> impl Iterator<Item = (&str, u32)> {
        let attribute = self.get(PROTOCOL_ATTRIBUTE);
        attribute.into_iter().flat_map(|attribute| &attribute.values).filter_map(|(host, value)| {
            let version = parse_number(value.current.as_deref())?;
            Some((host.as_str(), u32::try_from(version).ok()?))
        })
    }

    pub(crate) fn lowest_protocol_version(&self) -> u32 {
        self.protocol_versions().map(|(_, version)| version).min().unwrap_or(PROTOCOL_VERSION)
    }

    /// Creates the attribute of an update from the node `from`, unless it exists. If it cannot be
    /// created, logs the reason and returns false.
    pub(crate) fn ensure_attribute(
        &mut self,
        out: &mut Outputs,
        from: &str,
        update: &Update,
    ) -> bool {
        let name = &update.name;
        if self.attributes.contains_key(name) {
            return true;
        }
        if let Err(error) = self.create(update) {
            let text = format!("Could not update attribute {name} for {from}: {error}");
            out.log(Level::Warning, text);
            return false;
        }
        // For the other kinds of update, `set_dampening` reports an invalid value.
        if update.kind == UpdateKind::Value
            && let Some(delay) = &update.dampening
            && update.dampening_ms().is_none()
        {
            out.log(Level::Warning, format!("Ignoring invalid delay {delay} for attribute {name}"));
        }
        true
    }

    fn create(&mut self, update: &Update) -> Result<(), CreateError> {
        if update.kind == UpdateKind::Dampening {
            return Err(CreateError::DampeningOnly);
        }
        if self.attributes.len() >= MAX_ATTRIBUTES {
            return Err(CreateError::TableFull);
        }
        let attribute = Attribute::from_update(update).ok_or(CreateError::InvalidSetType)?;
        self.attributes.insert(update.name.clone(), attribute);
        Ok(())
    }

    /// Applies the dampening of an update, and returns whether it has changed. If it is invalid,
    /// logs that and returns `None`.
    pub(crate) fn set_dampening(
        &mut self,
        out: &mut Outputs,
        from: &str,
        update: &Update,
    ) -> Option<bool> {
        let (name, dampening_text) =
            (&update.name, update.dampening.as_deref().unwrap_or("(none)"));
        let Some(dampening_ms) = update.dampening_ms() else {
            let text = format!(
                "Could not update attribute {name} for {from}: invalid delay '{dampening_text}'"
            );
            out.log(Level::Warning, text);
            return None;
        };
        let attribute = self.attributes.get_mut(name)?;
        if attribute.dampening_ms == dampening_ms {
            return Some(false);
        }
        attribute.dampening_ms = dampening_ms;
        let text = match dampening_ms {
            0 => format!("Update attribute {name} to remove delay"),
            _ => format!("Update attribute {name} delay to {dampening_ms}ms ({dampening_text})"),
        };
        out.log(Level::Info, text);
        Some(true)
    }

    /// Applies the value of an update to the node `host`, and logs a change.
    pub(crate) fn set_value(
        &mut self,
        out: &mut Outputs,
        from: &str,
        update: &Update,
        host: &str,
    ) -> ValueChange {
        let Some(attribute) = self.attributes.get_mut(&update.name) else {
            return ValueChange::default();
        };
        let value = attribute.value_mut(host);
        value.seen = true;
        value.remote |= update.remote;
        let learned_node_id =
            value.node_id == 0 && !value.remote && update.node_id > 0 && update.host.is_some();
        if learned_node_id {
            value.node_id = update.node_id;
        }
        let user = update.user.clone().filter(|user| is_restricted(user));
        // The CIB may have refused this value in a restricted user's name, so it is written again
        // when a privileged user sets it too.
        let is_now_privileged = value.user.is_some() && user.is_none();
        if values_equal(value.current.as_deref(), update.value.as_deref()) && !is_now_privileged {
            attribute.force_write |= update.force_write && attribute.dampening_ms > 0;
            return ValueChange { write_after: None, learned_node_id };
        }
        let previous = std::mem::replace(&mut value.current, update.value.clone());
        value.was_set |= value.current.is_some();
        value.user = user;
        value.deleted_in_cib = false;
        out.log(Level::Notice, describe_change(attribute, from, update, host, previous.as_deref()));
        ValueChange { write_after: Some(attribute.dampening()), learned_node_id }
    }

    /// Removes all values of a node. `source` is the requesting node, or the cause, for the log.
    pub(crate) fn remove_node(&mut self, out: &mut Outputs, host: &str, source: &str) {
        out.log(Level::Notice, format!("Removing all {host} attributes for node {source}"));
        let host = host.to_ascii_lowercase();
        for attribute in self.attributes.values_mut() {
            attribute.values.remove(&host);
        }
    }

    /// Clears the flags that request a write of an attribute, because that write is starting.
    pub(crate) fn begin_write(&mut self, name: &str) -> Option<&Attribute> {
        let attribute = self.attributes.get_mut(name)?;
        attribute.force_write = false;
        attribute.lacks_node_id = false;
        Some(attribute)
    }

    pub(crate) fn mark_lacks_node_id(&mut self, name: &str) {
        if let Some(attribute) = self.attributes.get_mut(name) {
            attribute.lacks_node_id = true;
        }
    }

    /// Records that a value was deleted from the CIB, unless it has been set again since.
    pub(crate) fn mark_deleted_in_cib(&mut self, name: &str, host: &str) {
        let attribute = self.attributes.get_mut(name);
        let host = host.to_ascii_lowercase();
        if let Some(value) = attribute.and_then(|attribute| attribute.values.get_mut(&host)) {
            value.deleted_in_cib = value.current.is_none();
        }
    }

    /// Makes the next writes repeat all deletions, because the CIB may have the values again.
    pub(crate) fn clear_deleted_in_cib(&mut self) {
        self.all_values_mut().for_each(|value| value.deleted_in_cib = false);
    }

    fn all_values_mut(&mut self) -> impl Iterator<Item = &mut Value> {
        self.attributes.values_mut().flat_map(|attribute| attribute.values.values_mut())
    }
}

/// The log message for a changed value. Secrets are masked.
fn describe_change(
    attribute: &Attribute,
    from: &str,
    update: &Update,
    host: &str,
    previous: Option<&str>,
) -> String {
    let (name, set_type) = (&update.name, attribute.set_type.name());
    let delay = match attribute.dampening_ms {
        0 => "no".to_owned(),
        ms => pcmk_types::interval::readable_interval(ms),
    };
    let [old, new] = [previous, update.value.as_deref()].map(|value| value_for_log(name, value));
    format!(
        "Setting {name}[{host}] in {set_type}: {old} -> {new} | from {from} with {delay} write delay"
    )
}

/// [ATTR-23] A value of the attribute `name` as a log line shows it. A secret is masked.
pub(crate) fn value_for_log<'a>(name: &str, value: Option<&'a str>) -> &'a str {
    value.map_or("(unset)", |value| secret::redact(Some(name), value))
}

/// [ATTR-2] Values are compared without regard to case.
fn values_equal(one: Option<&str>, other: Option<&str>) -> bool {
    match (one, other) {
        (Some(one), Some(other)) => one.eq_ignore_ascii_case(other),
        (one, other) => one == other,
    }
}
