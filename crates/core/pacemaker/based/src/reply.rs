//! The reply to a request.

use ha_xml::{Document, Element, Form, NodeRef};
use pcmk_types::codes::LegacyCode;

use crate::rc;
use crate::request::Request;

/// The result of a request, as its client or the requesting peer receives it.
#[derive(Clone, Debug)]
pub(crate) struct Reply {
    code: LegacyCode,
    /// The content of `cib_calldata`.
    data: Option<String>,
    timing: Timing,
}

/// When a client may receive a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Timing {
    Immediate,
    /// The request changed the configuration, and that change must be durable first.
    AfterSave,
    /// The request changed nothing, but perhaps only because of an earlier change that is not
    /// durable yet.
    AfterEarlierSaves,
    /// A later cluster message completes the request, and the client gets the reply to that one.
    Deferred,
}

impl Reply {
    pub(crate) fn new(code: LegacyCode) -> Self {
        Self { code, data: None, timing: Timing::Immediate }
    }

    pub(crate) fn ok() -> Self {
        Self::new(rc::OK)
    }

    pub(crate) fn with_text(self, xml: String) -> Self {
        Self { data: Some(xml), ..self }
    }

    pub(crate) fn with_document(self, document: Option<&Document>) -> Self {
        Self { data: document.map(|xml| xml.to_text(Form::UNFORMATTED.with_text())), ..self }
    }

    pub(crate) fn with_timing(self, timing: Timing) -> Self {
        Self { timing, ..self }
    }

    pub(crate) fn code(&self) -> LegacyCode {
        self.code
    }

    pub(crate) fn timing(&self) -> Timing {
        self.timing
    }

    /// The `<cib-reply>` message for `request`.
    pub(crate) fn to_message(&self, request: &Request) -> String {
        let header = Element::new("cib-reply")
            .with("t", "cib")
            .with_opt("cib_op", request.attr("cib_op"))
            .with_opt("cib_callid", request.attr("cib_callid"))
            .with_opt("cib_clientid", request.attr("cib_clientid"))
            .with_number("cib_callopt", request.options().bits())
            .with_number("cib_rc", self.code.0);
        match &self.data {
            Some(data) => {
                // The data can be the whole CIB, so it is copied only once.
                let envelope = header.to_message_around("");
                let (start, end) = envelope.split_at(envelope.len() - "</cib-reply>".len());
                [start, "<cib_calldata>", data, "</cib_calldata>", end].concat()
            }
            None => header.to_message(),
        }
    }
}

/// Serializes `node` inside an element named `wrapper`, as messages carry their XML.
pub(crate) fn wrapped(wrapper: &str, node: NodeRef<'_>) -> String {
    let mut text = String::with_capacity(2048);
    text.extend(["<", wrapper, ">"]);
    node.write(Form::UNFORMATTED.with_text(), &mut text);
    text.extend(["</", wrapper, ">"]);
    text
}
