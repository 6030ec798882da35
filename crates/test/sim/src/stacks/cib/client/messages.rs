//! Formats requests to the CIB manager, and parses its replies.

use ha_xml::Document;

/// Bits of `cib_callopt`.
pub(super) mod options {
    pub(in crate::stacks::cib::client) const XPATH: u32 = 1 << 1;
    pub(in crate::stacks::cib::client) const CAN_CREATE: u32 = 1 << 3;
    pub(in crate::stacks::cib::client) const NO_CHILDREN: u32 = 1 << 5;
    pub(in crate::stacks::cib::client) const LOCAL: u32 = 1 << 8;
    pub(in crate::stacks::cib::client) const SYNC: u32 = 1 << 12;
}

/// A request without its call ID.
#[derive(Clone, Debug, Default)]
pub(super) struct Call {
    pub(super) operation: &'static str,
    pub(super) section: String,
    pub(super) options: u32,
    pub(super) host: Option<String>,
    pub(super) data: String,
}

impl Call {
    pub(super) fn new(operation: &'static str, section: &str, options: u32, data: String) -> Self {
        Self { operation, section: section.into(), options, host: None, data }
    }

    pub(super) fn text(&self, number: u32) -> String {
        let Self { operation, section, options, host, data } = self;
        let section = match section.as_str() {
            "" => String::new(),
            section => format!(" cib_section=\"{section}\""),
        };
        let host = host.as_ref().map_or(String::new(), |host| format!(" cib_host=\"{host}\""));
        format!(
            "<cib_command t=\"cib\" cib_op=\"{operation}\" cib_callid=\"{number}\"{section}{host} \
             cib_callopt=\"{options}\"><cib_calldata>{data}</cib_calldata></cib_command>"
        )
    }
}

pub(super) struct Reply {
    pub(super) number: u32,
    pub(super) code: i32,
    doc: Document,
}

impl Reply {
    /// Parses a reply, or returns `None` for any other message.
    pub(super) fn read(text: &str) -> Option<Self> {
        if !text.starts_with("<cib-reply")
            && !text.starts_with("<cib_command")
            && !text.starts_with("<cib_process_upgrade")
        {
            return None;
        }
        let doc = Document::parse(text.as_bytes()).expect("answers: an answer that is no XML");
        let number = |name| doc.root().attr(name).and_then(|text| text.parse::<i64>().ok());
        let call_id = number("cib_callid").and_then(|number| u32::try_from(number).ok())?;
        let code = number("cib_rc").and_then(|number| i32::try_from(number).ok())?;
        Some(Self { number: call_id, code, doc })
    }

    /// The first element of the reply's call data.
    pub(super) fn data(&self) -> Option<ha_xml::NodeRef<'_>> {
        self.doc.root().child("cib_calldata").and_then(|data| data.elements().next())
    }
}
