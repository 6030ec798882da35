//! One update, as it stands in a message.

use ha_xml::NodeRef;

use crate::message::{is_on, number};
use crate::table::SetType;

/// What of an attribute is updated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Task {
    /// Its value.
    Value,
    /// Its dampening.
    Delay,
    /// Both, as always in whole tables.
    Both,
}

impl Task {
    /// Of a message's `task`.
    pub(crate) fn named(name: Option<&str>) -> Option<Self> {
        match name {
            Some("update") => Some(Self::Value),
            Some("update-delay") => Some(Self::Delay),
            None | Some("update-both") => Some(Self::Both),
            Some(_) => None,
        }
    }
}

/// An update. What only matters when it makes a new attribute is read with it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Update {
    pub(crate) task: Task,
    pub(crate) name: String,
    /// None deletes it.
    pub(crate) value: Option<String>,
    /// None: all nodes that have the attribute.
    pub(crate) host: Option<String>,
    /// The node's number; 0 where it is not known.
    pub(crate) node: u32,
    pub(crate) dampening: Option<String>,
    /// None where no such set exists.
    pub(crate) set_type: Option<SetType>,
    pub(crate) set_id: Option<String>,
    pub(crate) user: Option<String>,
    pub(crate) private: bool,
    pub(crate) remote: bool,
    /// To be written although it has not changed.
    pub(crate) forced: bool,
}

impl Update {
    /// The update that deletes a node's value of an attribute.
    pub(crate) fn deletion(name: &str, host: &str) -> Self {
        Self {
            task: Task::Value,
            name: name.to_owned(),
            value: None,
            host: Some(host.to_owned()),
            node: 0,
            dampening: None,
            set_type: Some(SetType::Instance),
            set_id: None,
            user: None,
            private: false,
            remote: false,
            forced: false,
        }
    }

    /// Reads one: `part` of a message, or the message itself. What the part does not
    /// say, `whole` says for all.
    pub(crate) fn read(
        part: NodeRef<'_>,
        whole: Option<NodeRef<'_>>,
    ) -> Result<Self, &'static str> {
        let attr = |name| part.attr(name).or_else(|| whole.and_then(|whole| whole.attr(name)));
        let owned = |name| attr(name).map(str::to_owned);
        let node = number(attr("attr_host_id")).and_then(|node| u32::try_from(node).ok());
        Ok(Self {
            task: Task::named(attr("task")).ok_or("the operation is not an update")?,
            name: owned("attr_name").ok_or("the attribute name is missing")?,
            value: owned("attr_value"),
            host: owned("attr_host"),
            node: node.unwrap_or(0),
            dampening: owned("attr_dampening"),
            set_type: SetType::named(attr("attr_set_type")),
            set_id: owned("attr_set"),
            user: owned("attr_user"),
            private: is_on(attr("attr_is_private")),
            remote: is_on(attr("attr_is_remote")),
            forced: is_on(attr("attrd_is_force_write")),
        })
    }
}
