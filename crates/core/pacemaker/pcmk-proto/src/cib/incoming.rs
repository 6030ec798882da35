//! Replies and notifications of the CIB manager.

use ha_xml::{Document, NodeId, NodeRef};
use pcmk_types::boolean::is_true;
use pcmk_types::codes::{LegacyCode, ReturnCode};

use super::REFRESH_NOTIFY;
use crate::xml::number;

/// A view of the root element of a message from the CIB manager.
#[derive(Clone, Copy, Debug)]
pub struct Incoming<'a>(pub NodeRef<'a>);

impl<'a> Incoming<'a> {
    /// The operation that the message is about.
    pub fn operation(self) -> Option<&'a str> {
        self.0.attr("cib_op")
    }

    /// The ID of the client that the message is for.
    pub fn client_id(self) -> Option<&'a str> {
        self.0.attr("cib_clientid")
    }

    /// The token for later calls, if this response accepts a registration.
    pub fn token(self) -> Option<&'a str> {
        self.client_id().filter(|_| self.operation() == Some("register"))
    }

    /// Whether this response accepts a subscription. Older CIB managers send no status.
    pub fn accepts_subscription(self) -> bool {
        self.0.attr("status").is_none_or(|status| status == "0" || is_true(status))
    }

    /// The number of the call that the message answers.
    pub fn call_id(self) -> Option<i32> {
        number(self.0, "cib_callid")
    }

    /// The legacy return code as it was sent.
    pub fn rc(self) -> Option<i32> {
        number(self.0, "cib_rc")
    }

    /// The result of the call. A patch that did not apply counts as a success, because the CIB
    /// manager then fetches the whole CIB.
    pub fn result(self) -> Option<LegacyCode> {
        let code = LegacyCode(self.rc()?);
        Some(if code == ReturnCode::DIFF_RESYNC.legacy() { LegacyCode(0) } else { code })
    }

    /// The element that a reply carries, such as what a query found.
    pub fn output(self) -> Option<NodeRef<'a>> {
        self.0.child("cib_calldata")?.elements().next()
    }

    /// Whether the message is a notification rather than a reply.
    pub fn is_notification(self) -> bool {
        self.0.attr("t") == Some("cib_notify")
    }

    /// Whether a notification is about a change that failed.
    pub fn reports_failure(self) -> bool {
        self.0.attr("cib_rc").is_some_and(|rc| rc.trim() != "0")
    }

    /// The patchset of a notification.
    pub fn patchset(self) -> Option<NodeRef<'a>> {
        self.0.child("cib_update_result")?.elements().next()
    }

    /// The client that made the change. Pacemaker 2.1.5 does not name it.
    pub fn client_name(self) -> Option<&'a str> {
        self.0.attr("cib_clientname")
    }

    /// Whether a notification reports that one of these sections was replaced. `sections` has
    /// the bits of [`cib::ChangedSections`].
    pub fn reports_replacement(self, sections: i64) -> bool {
        self.0.attr("subt") == Some(REFRESH_NOTIFY)
            && number::<i64>(self.0, "cib_change_section").is_none_or(|all| all & sections != 0)
    }
}

/// The result of a call: a return code, and possibly an XML element.
#[derive(Clone, Debug)]
pub struct Reply {
    /// 0 on success, or a negative legacy return code.
    pub code: LegacyCode,
    message: Option<Document>,
    output: Option<NodeId>,
}

impl Reply {
    /// A reply without output.
    pub fn from_code(code: LegacyCode) -> Self {
        Self { code, message: None, output: None }
    }

    /// A reply whose output is a whole document.
    pub fn new(code: LegacyCode, output: Option<Document>) -> Self {
        let root = output.as_ref().map(|document| document.root().id());
        Self { code, message: output, output: root }
    }

    /// The returned element, such as the result of a query.
    pub fn output(&self) -> Option<NodeRef<'_>> {
        Some(self.message.as_ref()?.node(self.output?))
    }

    /// The returned element as a document of its own.
    pub fn into_output(self) -> Option<Document> {
        let (message, output) = (self.message?, self.output?);
        if message.root().id() == output {
            return Some(message);
        }
        Some(Document::from_node(message.node(output)))
    }

    /// Reads a message of the CIB manager. Returns `None` if it has no return code.
    pub fn from_message(message: Document) -> Option<Self> {
        let incoming = Incoming(message.root());
        let (code, output) = (incoming.result()?, incoming.output().map(NodeRef::id));
        Some(Self { code, message: Some(message), output })
    }
}

#[cfg(test)]
mod tests {
    use ha_xml::Form;

    use super::*;

    #[test]
    fn a_reply_is_a_code_and_perhaps_a_document() {
        let read = |text: &str| {
            Reply::from_message(Document::parse(text.as_bytes()).expect("well-formed"))
        };
        let reply = read("<r cib_rc='-6'><cib_calldata><cib a='1'/></cib_calldata></r>");
        let reply = reply.expect("has a code");
        assert_eq!(reply.code, LegacyCode(-6));
        assert_eq!(reply.output().and_then(|node| node.attr("a")), Some("1"));
        assert_eq!(
            reply.into_output().expect("there").to_text(Form::UNFORMATTED),
            "<cib a=\"1\"/>"
        );
        assert_eq!(read("<r cib_rc='-207'/>").expect("has a code").code, LegacyCode(0));
        assert!(read("<r cib_rc='x'/>").is_none());
        assert!(read("<r/>").is_none());
    }
}
