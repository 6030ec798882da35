//! Requests to the CIB manager.

use cib::{CallOptions, Operation};
use ha_xml::{Document, EditError, Form, NodeRef};

use crate::xml::{Attribute, XmlBuilder};

const COMMAND: &str = "cib_command";

/// An [`Operation`], or its name as a user typed it. The CIB manager refuses unknown names.
pub trait OperationName<'a> {
    /// The value of `cib_op`.
    fn wire_name(self) -> &'a str;
}

impl<'a> OperationName<'a> for Operation {
    fn wire_name(self) -> &'a str {
        self.name()
    }
}

impl<'a> OperationName<'a> for &'a str {
    fn wire_name(self) -> &'a str {
        self
    }
}

/// The element that a call carries, as a tree or already serialized.
pub trait CallData: Copy {
    /// Appends the element's XML.
    fn append_to(self, text: &mut String);
}

impl CallData for NodeRef<'_> {
    fn append_to(self, text: &mut String) {
        self.write(Form::UNFORMATTED, text);
    }
}

impl CallData for &str {
    fn append_to(self, text: &mut String) {
        text.push_str(self);
    }
}

/// A request to read or change the CIB.
#[derive(Clone, Copy, Debug)]
pub struct Call<'a, D = NodeRef<'a>> {
    /// The operation's name on the wire, such as `cib_query`.
    pub operation: &'a str,
    /// The node that must answer. By default the local node or the primary does.
    pub host: Option<&'a str>,
    /// A section name, or an XPath expression with [`CallOptions::XPATH`].
    pub section: Option<&'a str>,
    /// The element to create, merge, replace or delete.
    pub data: Option<D>,
    /// The bits of `cib_callopt`.
    pub options: CallOptions,
    /// The user whose ACLs apply. Only a privileged client may name another user.
    pub user: Option<&'a str>,
}

impl<'a, D: CallData> Call<'a, D> {
    /// An operation on the whole CIB, without options.
    pub fn new(operation: impl OperationName<'a>) -> Self {
        let (operation, options) = (operation.wire_name(), CallOptions::NONE);
        Self { operation, host: None, section: None, data: None, options, user: None }
    }

    /// A call that the local CIB manager executes itself.
    pub fn local(operation: Operation) -> Self {
        Self::new(operation).with(CallOptions::SCOPE_LOCAL)
    }

    /// A local query of a section.
    pub fn query(section: &'a str) -> Self {
        Self { section: Some(section), ..Self::local(Operation::Query) }
    }

    /// A local query of the attributes of the `<cib>` element.
    pub fn query_root() -> Self {
        Self::local(Operation::Query).with(CallOptions::NO_CHILDREN)
    }

    /// Deletes every match of an XPath expression.
    pub fn delete_all(xpath: &'a str) -> Self {
        let call = Self { section: Some(xpath), ..Self::local(Operation::Delete) };
        call.with(CallOptions::XPATH).with(CallOptions::MULTIPLE)
    }

    /// Adds options.
    #[must_use]
    pub fn with(self, options: CallOptions) -> Self {
        Self { options: self.options.union(options), ..self }
    }

    /// The XML that a daemon sends. Characters that XML cannot hold are dropped.
    pub fn to_xml(self, token: &str, call_id: i32) -> String {
        let header =
            self.with_header(token, call_id, |header| XmlBuilder::with_attrs(COMMAND, header));
        self.append_data(header.to_xml())
    }

    /// The XML that a tool sends, which repeats the element's name in `__name__` as libcib does.
    ///
    /// # Errors
    /// A value has a character that XML cannot hold.
    pub fn to_tool_xml(self, token: &str, call_id: i32) -> Result<String, EditError> {
        let mut message = Document::new(COMMAND)?;
        let root = message.root().id();
        message.set_attr(root, "__name__", COMMAND)?;
        self.with_header(token, call_id, |header| {
            let mut present = header.iter().filter_map(|(name, value)| Some((*name, (*value)?)));
            present.try_for_each(|(name, value)| message.set_attr(root, name, value).map(drop))
        })?;
        Ok(self.append_data(message.to_text(Form::UNFORMATTED)))
    }

    fn with_header<T>(
        self,
        token: &str,
        call_id: i32,
        build: impl FnOnce(&[Attribute<'_>]) -> T,
    ) -> T {
        build(&[
            ("t", Some("cib")),
            ("cib_async_id", Some(token)),
            ("cib_op", Some(self.operation)),
            ("cib_host", self.host),
            ("cib_section", self.section),
            ("cib_callid", Some(&call_id.to_string())),
            ("cib_user", self.user),
            ("cib_callopt", Some(&self.options.bits().to_string())),
        ])
    }

    /// Inserts the call's data into `command`, a serialized empty element. The data can be a whole
    /// CIB, so it is serialized in place instead of being copied into a document.
    fn append_data(self, mut command: String) -> String {
        if let Some(data) = self.data {
            command.truncate(command.len() - "/>".len());
            command.push_str("><cib_calldata>");
            data.append_to(&mut command);
            command.push_str("</cib_calldata></cib_command>");
        }
        command
    }
}

impl<'a> Call<'a> {
    /// Merges `data` into a section, and creates what is missing.
    pub fn modify(section: &'a str, data: &'a Document) -> Self {
        let call = Self::local(Operation::Modify).with(CallOptions::CAN_CREATE);
        Self { section: Some(section), data: Some(data.root()), ..call }
    }
}

/// The data of a commit that executes all of `calls` or none of them.
pub fn transaction(calls: &[Call<'_>]) -> Document {
    let mut all = XmlBuilder::new("cib_transaction");
    for call in calls {
        let options = call.options.union(CallOptions::TRANSACTION).bits().to_string();
        let command = all.add_element(all.root(), COMMAND);
        let header = [
            ("cib_op", Some(call.operation)),
            ("cib_callopt", Some(&options)),
            ("cib_section", call.section),
        ];
        all.set_all(command, &header);
        if let Some(data) = call.data {
            let wrapper = all.add_element(command, "cib_calldata");
            all.append_copy(wrapper, data);
        }
    }
    all.into_document()
}

/// The first request on a connection. `client_name` appears in logs and in `update-client`, and
/// grants no privilege.
pub fn registration(client_name: &str) -> String {
    let options = CallOptions::SYNC_CALL.bits().to_string();
    let attributes = [
        ("t", Some("cib")),
        ("cib_op", Some("register")),
        ("cib_clientname", Some(client_name)),
        ("cib_callopt", Some(&options)),
    ];
    XmlBuilder::with_attrs(COMMAND, &attributes).to_xml()
}

/// Turns a kind of notification on or off, such as [`super::DIFF_NOTIFY`].
pub fn subscription(kind: &str, is_enabled: bool) -> String {
    subscription_with(kind, is_enabled, None)
}

/// Turns a kind of notification on, except for the controllers' changes of resource history.
/// Pacemaker's CIB manager does not support this exception, and sends those too.
pub fn subscription_without_history(kind: &str) -> String {
    subscription_with(kind, true, Some("history"))
}

fn subscription_with(kind: &str, is_enabled: bool, omitted: Option<&str>) -> String {
    let attributes = [
        ("cib_op", Some("cib_notify")),
        ("cib_notify_type", Some(kind)),
        ("cib_notify_activate", Some(if is_enabled { "1" } else { "0" })),
        ("systole_omit", omitted),
    ];
    XmlBuilder::with_attrs("cib-callback", &attributes).to_xml()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_is_written_as_libcib_writes_it() {
        let input = Document::parse(b"<nodes><node id='&lt;'/></nodes>").expect("well-formed");
        let mut call = Call::new("cib_modify");
        call.section = Some("nodes");
        call.data = Some(input.root());
        call.options = CallOptions::SYNC_CALL.union(CallOptions::CAN_CREATE);
        let text = call.to_tool_xml("tok", 7).expect("short");
        let expected = "<cib_command __name__=\"cib_command\" t=\"cib\" cib_async_id=\"tok\" \
            cib_op=\"cib_modify\" cib_section=\"nodes\" cib_callid=\"7\" cib_callopt=\"4104\">\
            <cib_calldata><nodes><node id=\"&lt;\"/></nodes></cib_calldata></cib_command>";
        assert_eq!(text, expected);
    }

    #[test]
    fn a_tool_refuses_what_xml_cannot_hold() {
        let call = Call::<&str>::query("no\u{1}des");
        assert!(call.to_tool_xml("tok", 1).is_err());
        assert!(call.to_xml("tok", 1).contains(" cib_section=\"nodes\" "));
    }

    #[test]
    fn a_transaction_lists_its_calls() {
        let data = Document::parse(b"<node_state/>").expect("XML");
        let all = transaction(&[Call::delete_all("//lrm"), Call::modify("status", &data)]);
        let expected = "<cib_transaction>\
            <cib_command cib_op=\"cib_delete\" cib_callopt=\"1286\" cib_section=\"//lrm\"/>\
            <cib_command cib_op=\"cib_modify\" cib_callopt=\"1288\" cib_section=\"status\">\
            <cib_calldata><node_state/></cib_calldata></cib_command></cib_transaction>";
        assert_eq!(all.to_text(Form::UNFORMATTED), expected);
    }
}
