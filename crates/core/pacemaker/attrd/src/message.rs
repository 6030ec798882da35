//! The XML messages that an attribute manager exchanges with its peers and clients.

use ha_xml::{Document, Form, NodeId, NodeRef, ParseError};
use pcmk_types::boolean::is_true;

/// The protocol version that this daemon implements, which is that of Pacemaker 2.1.9 [ATTR-15].
pub(crate) const PROTOCOL_VERSION: u32 = 6;
/// The first protocol version in which a message may contain several updates.
pub(crate) const MULTI_UPDATE_VERSION: u32 = 4;
/// The first protocol version in which a peer confirms that it has applied a request.
pub(crate) const CONFIRM_VERSION: u32 = 5;
/// The private attribute in which each node announces its protocol version.
pub(crate) const PROTOCOL_ATTRIBUTE: &str = "#attrd-protocol";

/// The operation that a message requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Task {
    /// Set or delete a value.
    Update,
    /// Set an attribute's dampening.
    UpdateDelay,
    /// Set the value and the dampening.
    UpdateBoth,
    /// Delete fail counts and last-failure times.
    ClearFailure,
    /// Remove all values of a node.
    PeerRemove,
    /// From clients only: return an attribute's values.
    Query,
    /// From clients only: write all attributes to the CIB.
    Refresh,
    /// From older peers only: reply with all values.
    Sync,
    /// From peers only: values from the sender's table.
    SyncResponse,
    /// From peers only: the sender has applied a request.
    Confirm,
    /// From older peers only. It is ignored.
    Flush,
}

impl Task {
    const ALL: [Self; 11] = [
        Self::Update,
        Self::UpdateDelay,
        Self::UpdateBoth,
        Self::ClearFailure,
        Self::PeerRemove,
        Self::Query,
        Self::Refresh,
        Self::Sync,
        Self::SyncResponse,
        Self::Confirm,
        Self::Flush,
    ];

    pub(crate) fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|task| task.name() == name)
    }

    fn name(self) -> &'static str {
        match self {
            Self::Update => "update",
            Self::UpdateDelay => "update-delay",
            Self::UpdateBoth => "update-both",
            Self::ClearFailure => "clear-failure",
            Self::PeerRemove => "peer-remove",
            Self::Query => "query",
            Self::Refresh => "refresh",
            Self::Sync => "sync",
            Self::SyncResponse => "sync-response",
            Self::Confirm => "confirm",
            Self::Flush => "flush",
        }
    }
}

/// A request, reply or peer message. It is kept as XML, because a client's request is broadcast
/// with all its fields, including those that this daemon does not know.
///
/// A message with several updates has one `op` child, called a part, for each of them. A part
/// inherits the fields that it lacks from the root.
#[derive(Clone, Debug)]
pub(crate) struct Message {
    doc: Document,
}

impl Message {
    /// Creates a message without other fields. Recipients ignore the name of the root element.
    pub(crate) fn new(task: Task) -> Self {
        let doc = Document::new("attrd").expect("a name of XML");
        let mut message = Self { doc };
        message.set_task(task);
        message
    }

    pub(crate) fn parse(xml: &[u8]) -> Result<Self, ParseError> {
        Document::parse(xml).map(|doc| Self { doc })
    }

    pub(crate) fn root(&self) -> NodeRef<'_> {
        self.doc.root()
    }

    pub(crate) fn attr(&self, name: &str) -> Option<&str> {
        self.root().attr(name)
    }

    /// Returns `None` if the task is missing or unknown.
    pub(crate) fn task(&self) -> Option<Task> {
        self.attr("task").and_then(Task::parse)
    }

    /// The task as it was sent, for log messages.
    pub(crate) fn task_name(&self) -> &str {
        self.attr("task").unwrap_or("(none)")
    }

    /// The number under which the originating node tracks a request that has a sync point.
    pub(crate) fn call_id(&self) -> Option<i32> {
        parse_number(self.attr("call-id"))
    }

    pub(crate) fn set_task(&mut self, task: Task) {
        self.set("task", task.name());
    }

    pub(crate) fn set(&mut self, name: &str, value: &str) {
        let root = self.root().id();
        self.set_on(root, name, value);
    }

    /// Sets a field of an element. Names are constants and values have arrived in XML, so both are
    /// valid. The field is left out if the message is at the XML size limits.
    pub(crate) fn set_on(&mut self, element: NodeId, name: &str, value: &str) {
        let _ = self.doc.set_attr(element, name, value);
    }

    pub(crate) fn remove(&mut self, name: &str) {
        let root = self.root().id();
        self.doc.remove_attr(root, name);
    }

    pub(crate) fn add_child(&mut self, name: &str) -> NodeId {
        let root = self.root().id();
        self.doc.add_element(root, name).unwrap_or(root)
    }

    pub(crate) fn has_children(&self) -> bool {
        self.root().elements().next().is_some()
    }

    pub(crate) fn parts(&self) -> Vec<NodeId> {
        self.root().elements().filter(|part| part.is("op")).map(NodeRef::id).collect()
    }

    pub(crate) fn part(&self, part: NodeId) -> NodeRef<'_> {
        self.doc.node(part)
    }

    /// Copies a part, with the fields that it inherits, into a message of its own.
    pub(crate) fn extract_part(&self, part: NodeId) -> Self {
        let mut single = Self { doc: Document::from_node(self.part(part)) };
        for attr in self.root().attrs() {
            if single.attr(attr.name).is_none() {
                single.set(attr.name, attr.value);
            }
        }
        single
    }

    pub(crate) fn to_xml(&self) -> String {
        self.doc.to_text(Form::UNFORMATTED)
    }
}

pub(crate) fn parse_number(field: Option<&str>) -> Option<i32> {
    field.and_then(|text| text.trim().parse().ok())
}

/// Whether a field is present and is a true boolean or a number other than 0.
pub(crate) fn parse_flag(field: Option<&str>) -> bool {
    is_true(field) || parse_number(field).is_some_and(|n| n != 0)
}
