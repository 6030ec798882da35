//! Calls as text, and what comes back.

use ha_xml::{Document, EditError, Form, NodeId, NodeRef, ParseOptions};
use pcmk_types::codes::LegacyCode;

use crate::CallOptions;

/// What is asked of the CIB.
#[derive(Clone, Copy, Debug)]
pub struct Call<'a> {
    /// Its name in messages, such as `cib_query`.
    pub operation: &'a str,
    /// The node that is to answer; else this one, or the primary.
    pub host: Option<&'a str>,
    /// The section, or the XPath with [`CallOptions::XPATH`].
    pub section: Option<&'a str>,
    /// What is to be created, changed, ...
    pub input: Option<NodeRef<'a>>,
    /// How.
    pub options: CallOptions,
    /// In whose name; only the privileged may name another.
    pub user: Option<&'a str>,
}

impl<'a> Call<'a> {
    /// An operation on the whole CIB, without options.
    pub fn new(operation: &'a str) -> Self {
        let options = CallOptions::NONE;
        Self { operation, host: None, section: None, input: None, options, user: None }
    }

    /// As text, in the form of libcib.
    pub(crate) fn to_text(self, token: &str, number: i32) -> Result<Vec<u8>, EditError> {
        let mut message = Document::new("cib_command")?;
        let root = message.root().id();
        let (number, options) = (number.to_string(), self.options.0.to_string());
        for (name, value) in [
            ("__name__", Some("cib_command")),
            ("t", Some("cib")),
            ("cib_async_id", Some(token)),
            ("cib_op", Some(self.operation)),
            ("cib_host", self.host),
            ("cib_section", self.section),
            ("cib_callid", Some(number.as_str())),
            ("cib_user", self.user),
            ("cib_callopt", Some(options.as_str())),
        ] {
            if let Some(value) = value {
                message.set_attr(root, name, value)?;
            }
        }
        if self.input.is_some() {
            message.add_element(root, "cib_calldata")?;
        }
        let text = message.to_text(Form::UNFORMATTED);
        Ok(with_input(text, self.input).into_bytes())
    }
}

/// Puts the input into the empty element for it: written once, never copied as
/// a tree.
fn with_input(text: String, input: Option<NodeRef<'_>>) -> String {
    const EMPTY: &str = "<cib_calldata/></cib_command>";
    let Some((input, head)) = input.and_then(|node| Some((node, text.strip_suffix(EMPTY)?))) else {
        return text;
    };
    let mut whole = format!("{head}<cib_calldata>");
    input.write(Form::UNFORMATTED, &mut whole);
    whole.push_str("</cib_calldata></cib_command>");
    whole
}

/// What a call gave.
#[derive(Clone, Debug)]
pub struct Reply {
    /// 0, or why it was refused.
    pub code: LegacyCode,
    message: Option<Document>,
    output: Option<NodeId>,
}

impl Reply {
    /// Nothing but a code.
    pub fn of(code: LegacyCode) -> Self {
        Self { code, message: None, output: None }
    }

    /// A code and a document.
    pub fn with(code: LegacyCode, output: Option<Document>) -> Self {
        let root = output.as_ref().map(|document| document.root().id());
        Self { code, message: output, output: root }
    }

    /// What came with the code.
    pub fn output(&self) -> Option<NodeRef<'_>> {
        Some(self.message.as_ref()?.node(self.output?))
    }

    /// What came with the code, as a document of its own.
    pub fn into_output(self) -> Option<Document> {
        let (message, output) = (self.message?, self.output?);
        if message.root().id() == output {
            return Some(message);
        }
        Some(Document::from_node(message.node(output)))
    }

    /// From a message of the daemon; nothing when it has no code.
    pub(crate) fn read(message: Document) -> Option<Self> {
        let root = message.root();
        let code = root.attr("cib_rc")?.trim().parse().ok()?;
        let output = root.child("cib_calldata").and_then(|data| Some(data.elements().next()?.id()));
        // "Your patch did not fit, I shall fetch the whole": no news for a client.
        let resync = pcmk_types::codes::ReturnCode::DIFF_RESYNC.legacy();
        let code = if LegacyCode(code) == resync { LegacyCode(0) } else { LegacyCode(code) };
        Some(Self { code, message: Some(message), output })
    }
}

/// The number of the call that a message answers.
pub(crate) fn number(message: &Document) -> Option<i32> {
    message.root().attr("cib_callid")?.trim().parse().ok()
}

/// Reads what the daemon says.
pub(crate) fn parse(text: &[u8]) -> Result<Document, String> {
    Document::parse_with(text, ParseOptions::keeping_text()).map_err(|why| why.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_is_written_as_libcib_writes_it() {
        let input = Document::parse(b"<nodes><node id='&lt;'/></nodes>").expect("well-formed");
        let mut call = Call::new("cib_modify");
        call.section = Some("nodes");
        call.input = Some(input.root());
        call.options = CallOptions::SYNC_CALL.with(CallOptions::CAN_CREATE);
        let text = String::from_utf8(call.to_text("tok", 7).expect("short")).expect("UTF-8");
        let expected = "<cib_command __name__=\"cib_command\" t=\"cib\" cib_async_id=\"tok\" \
            cib_op=\"cib_modify\" cib_section=\"nodes\" cib_callid=\"7\" cib_callopt=\"4104\">\
            <cib_calldata><nodes><node id=\"&lt;\"/></nodes></cib_calldata></cib_command>";
        assert_eq!(text, expected);
    }

    #[test]
    fn a_reply_is_a_code_and_perhaps_a_document() {
        let read = |text: &str| Reply::read(parse(text.as_bytes()).expect("well-formed"));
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
