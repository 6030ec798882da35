//! Requests to the CIB manager.

use cib::{CallOptions, Operation};
use ha_xml::{Document, Form, NodeRef};

use crate::xml::{add, element, set, set_root};

#[derive(Clone, Copy, Debug)]
pub(crate) struct CibRequest<'a> {
    pub(crate) operation: Operation,
    pub(crate) host: Option<&'a str>,
    /// A section name, or an XPath expression with [`CallOptions::XPATH`].
    pub(crate) section: Option<&'a str>,
    pub(crate) data: Option<NodeRef<'a>>,
    pub(crate) options: CallOptions,
    /// The user whose ACLs apply.
    pub(crate) user: Option<&'a str>,
}

impl<'a> CibRequest<'a> {
    pub(crate) fn new(operation: Operation) -> Self {
        let options = CallOptions::NONE;
        Self { operation, host: None, section: None, data: None, options, user: None }
    }

    /// A request that the local CIB manager executes itself.
    pub(crate) fn local(operation: Operation) -> Self {
        Self::new(operation).with(CallOptions::SCOPE_LOCAL)
    }

    pub(crate) fn query(section: &'a str) -> Self {
        Self { section: Some(section), ..Self::local(Operation::Query) }
    }

    /// A query of the attributes of the `<cib>` element.
    pub(crate) fn query_root() -> Self {
        Self::local(Operation::Query).with(CallOptions::NO_CHILDREN)
    }

    /// Merges `data` into a section, and creates what is missing.
    pub(crate) fn modify(section: &'a str, data: &'a Document) -> Self {
        let request = Self::local(Operation::Modify).with(CallOptions::CAN_CREATE);
        Self { section: Some(section), data: Some(data.root()), ..request }
    }

    /// Deletes every match of an XPath expression.
    pub(crate) fn delete_all(xpath: &'a str) -> Self {
        let request = Self { section: Some(xpath), ..Self::local(Operation::Delete) };
        request.with(CallOptions::XPATH).with(CallOptions::MULTIPLE)
    }

    pub(crate) fn with(self, options: CallOptions) -> Self {
        Self { options: self.options.with(options), ..self }
    }

    pub(super) fn text(self, token: &str, call: i32) -> String {
        let (call, options) = (call.to_string(), self.options.0.to_string());
        let mut message = element("cib_command", &[("t", "cib")]);
        for (name, value) in [
            ("cib_async_id", Some(token)),
            ("cib_op", Some(self.operation.name())),
            ("cib_host", self.host),
            ("cib_section", self.section),
            ("cib_callid", Some(call.as_str())),
            ("cib_user", self.user),
            ("cib_callopt", Some(options.as_str())),
        ] {
            if let Some(value) = value {
                set_root(&mut message, name, value);
            }
        }
        let mut text = message.to_text(Form::UNFORMATTED);
        if let Some(data) = self.data {
            // The data can be large, so it is serialized in place instead of being copied.
            text.truncate(text.len() - "/>".len());
            text.push_str("><cib_calldata>");
            data.write(Form::UNFORMATTED, &mut text);
            text.push_str("</cib_calldata></cib_command>");
        }
        text
    }
}

/// The data of a commit that executes all of `requests` or none of them.
pub(crate) fn transaction(requests: &[CibRequest<'_>]) -> Document {
    let mut all = element("cib_transaction", &[]);
    let root = all.root().id();
    for request in requests {
        let options = request.options.with(CallOptions::TRANSACTION).0.to_string();
        let header = [("cib_op", request.operation.name()), ("cib_callopt", &options)];
        let command = add(&mut all, root, "cib_command", &header);
        if let Some(section) = request.section {
            set(&mut all, command, "cib_section", section);
        }
        if let Some(data) = request.data {
            let wrapper = add(&mut all, command, "cib_calldata", &[]);
            let _ = all.insert_copy(wrapper, None, data);
        }
    }
    all
}
