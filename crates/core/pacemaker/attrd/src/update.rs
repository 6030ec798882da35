//! An attribute update, decoded from a message.

use ha_xml::NodeRef;

use crate::message::{Message, Task, parse_flag, parse_number};

pub(crate) const CLUSTER_USER: &str = "hacluster";

/// Whether ACLs can apply to this user.
pub(crate) fn is_restricted(user: &str) -> bool {
    !["", "root", CLUSTER_USER].contains(&user)
}

/// The type of the set that holds an attribute in the CIB.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SetType {
    #[default]
    Instance,
    Utilization,
}

impl SetType {
    /// Parses an element name. A missing name means the default, and an unknown one gives `None`.
    pub(crate) fn parse(name: Option<&str>) -> Option<Self> {
        match name {
            None | Some("instance_attributes") => Some(Self::Instance),
            Some("utilization") => Some(Self::Utilization),
            Some(_) => None,
        }
    }

    /// The name of the set's XML element.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Instance => "instance_attributes",
            Self::Utilization => "utilization",
        }
    }
}

/// What an update changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum UpdateKind {
    Value,
    Dampening,
    Both,
}

impl UpdateKind {
    /// Parses a `task` field. The values in a sync message have none, and set both.
    pub(crate) fn from_task(task: Option<&str>) -> Option<Self> {
        match task.map_or(Some(Task::UpdateBoth), Task::parse)? {
            Task::Update => Some(Self::Value),
            Task::UpdateDelay => Some(Self::Dampening),
            Task::UpdateBoth => Some(Self::Both),
            _ => None,
        }
    }
}

/// Why an element of a message is not a valid update.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum UpdateError {
    #[error("the operation is not an update")]
    WrongTask,
    #[error("the attribute name is missing")]
    MissingName,
}

/// A change of one attribute. `set_type`, `set_id` and `private` apply only if the update creates
/// the attribute [ATTR-3].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Update {
    pub(crate) kind: UpdateKind,
    pub(crate) name: String,
    /// `None` deletes the value.
    pub(crate) value: Option<String>,
    /// The node's name. `None` means all nodes that have the attribute.
    pub(crate) host: Option<String>,
    /// The node's Corosync ID, or 0 if it is unknown.
    pub(crate) node_id: u32,
    /// The dampening as it was sent, which may be invalid.
    pub(crate) dampening: Option<String>,
    /// `None` if the message names an unknown set type.
    pub(crate) set_type: Option<SetType>,
    pub(crate) set_id: Option<String>,
    pub(crate) user: Option<String>,
    pub(crate) private: bool,
    /// Whether the node is a Pacemaker Remote node.
    pub(crate) remote: bool,
    /// Whether the value must be written to the CIB even if it has not changed.
    pub(crate) force_write: bool,
}

impl Update {
    /// The update that deletes a node's value of an attribute.
    pub(crate) fn deletion(name: &str, host: &str) -> Self {
        Self {
            kind: UpdateKind::Value,
            name: name.to_owned(),
            value: None,
            host: Some(host.to_owned()),
            node_id: 0,
            dampening: None,
            set_type: Some(SetType::Instance),
            set_id: None,
            user: None,
            private: false,
            remote: false,
            force_write: false,
        }
    }

    /// Decodes a message as one update, or each of its parts as one.
    pub(crate) fn parse_all(message: &Message) -> Vec<Result<Self, UpdateError>> {
        if !message.has_children() {
            return vec![Self::parse(message.root(), None)];
        }
        let parse_part = |part| Self::parse(message.part(part), Some(message.root()));
        message.parts().into_iter().map(parse_part).collect()
    }

    /// Decodes one element. Fields that it lacks are taken from `parent`.
    pub(crate) fn parse(
        element: NodeRef<'_>,
        parent: Option<NodeRef<'_>>,
    ) -> Result<Self, UpdateError> {
        let attr = |name| element.attr(name).or_else(|| parent?.attr(name));
        let owned = |name| attr(name).map(str::to_owned);
        let node_id = parse_number(attr("attr_host_id")).and_then(|id| u32::try_from(id).ok());
        Ok(Self {
            kind: UpdateKind::from_task(attr("task")).ok_or(UpdateError::WrongTask)?,
            name: owned("attr_name").ok_or(UpdateError::MissingName)?,
            value: owned("attr_value"),
            host: owned("attr_host"),
            node_id: node_id.unwrap_or(0),
            dampening: owned("attr_dampening"),
            set_type: SetType::parse(attr("attr_set_type")),
            set_id: owned("attr_set"),
            user: owned("attr_user"),
            private: parse_flag(attr("attr_is_private")),
            remote: parse_flag(attr("attr_is_remote")),
            force_write: parse_flag(attr("attrd_is_force_write")),
        })
    }

    /// The dampening in milliseconds, or `None` if it is missing or invalid. It is capped at the
    /// largest value that upstream can store.
    pub(crate) fn dampening_ms(&self) -> Option<u64> {
        let ms = pcmk_types::interval::milliseconds(self.dampening.as_deref()?)?;
        Some(u64::try_from(ms).ok()?.min(i32::MAX.unsigned_abs().into()))
    }
}
