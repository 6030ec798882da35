//! The messages that controllers exchange with each other, their clients and the scheduler.
//!
//! ```text
//!   <create_request_adv t="crmd" version= subt="request" reference= crm_task=
//!       crm_sys_to= crm_sys_from= [crm_host_to=] ...><crm_xml>data</crm_xml></...>
//! ```

use ha_xml::{Document, Form, NodeRef};
use pcmk_types::FeatureSet;

use crate::fsm::Fsm;
use crate::runtime::Runtime;
use crate::xml::{element, set_root};

/// The subsystems that messages are addressed to.
pub(crate) mod system {
    pub(crate) const DC: &str = "dc";
    /// The CIB manager on the DC.
    pub(crate) const DCIB: &str = "dcib";
    pub(crate) const CONTROLLER: &str = "crmd";
    /// The part of the DC that executes transitions.
    pub(crate) const TRANSITIONER: &str = "tengine";
    pub(crate) const SCHEDULER: &str = "pengine";
    pub(crate) const EXECUTOR: &str = "lrmd";
    pub(crate) const CIB: &str = "cib";
}

/// The task and the addresses of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Header<'a> {
    pub(crate) task: &'a str,
    pub(crate) to: &'a str,
    pub(crate) from: &'a str,
    /// The destination node. Without one, every node that runs the subsystem is addressed.
    pub(crate) host: Option<&'a str>,
}

impl<'a> Header<'a> {
    /// A request from this controller to all controllers.
    pub(crate) fn to_controllers(task: &'a str) -> Self {
        Self { task, to: system::CONTROLLER, from: system::CONTROLLER, host: None }
    }
}

/// An outgoing message.
#[derive(Clone, Debug)]
pub(crate) struct CrmMessage {
    doc: Document,
}

impl CrmMessage {
    /// A request with a new reference.
    pub(crate) fn request(rt: &mut Runtime, fsm: &Fsm, header: Header<'_>) -> Self {
        let Header { task, from, .. } = header;
        let reference = format!("{task}-{from}-{}-{}", rt.epoch_s(), rt.next_reference());
        Self::with_reference(&reference, fsm.feature_set(), header)
    }

    fn with_reference(reference: &str, feature_set: FeatureSet, header: Header<'_>) -> Self {
        Self::new("create_request_adv", "request", feature_set)
            .with("reference", reference)
            .with("crm_task", header.task)
            .with("crm_sys_to", header.to)
            .with("crm_sys_from", header.from)
            .with_optional("crm_host_to", header.host.filter(|host| !host.is_empty()))
    }

    /// The response to `request`, addressed to its sender.
    pub(crate) fn response(request: NodeRef<'_>, feature_set: FeatureSet, data: &Document) -> Self {
        Self::new("create_reply_adv", "response", feature_set)
            .with_optional("reference", request.attr("reference"))
            .with_optional("crm_task", request.attr("crm_task"))
            .with_optional("crm_sys_to", request.attr("crm_sys_from"))
            .with_optional("crm_sys_from", request.attr("crm_sys_to"))
            .with_optional("crm_host_to", request.attr("src").filter(|host| !host.is_empty()))
            .with_data(data.root())
    }

    fn new(name: &str, kind: &str, feature_set: FeatureSet) -> Self {
        let version = feature_set.to_string();
        let attributes =
            [("origin", "controller"), ("t", "crmd"), ("version", &version), ("subt", kind)];
        Self { doc: element(name, &attributes) }
    }

    pub(crate) fn with(mut self, name: &str, value: &str) -> Self {
        set_root(&mut self.doc, name, value);
        self
    }

    pub(crate) fn with_optional(self, name: &str, value: Option<&str>) -> Self {
        match value {
            Some(value) => self.with(name, value),
            None => self,
        }
    }

    pub(crate) fn with_data(mut self, data: NodeRef<'_>) -> Self {
        let root = self.doc.root().id();
        if let Ok(wrapper) = self.doc.add_element(root, "crm_xml") {
            // The data was parsed or built within the limits of a message, so it fits into one.
            let _ = self.doc.insert_copy(wrapper, None, data);
        }
        self
    }

    /// Appends an element beside the data.
    pub(crate) fn with_child(mut self, child: NodeRef<'_>) -> Self {
        let root = self.doc.root().id();
        let _ = self.doc.insert_copy(root, None, child);
        self
    }

    pub(crate) fn into_document(self) -> Document {
        self.doc
    }

    pub(crate) fn text(&self) -> String {
        self.doc.to_text(Form::UNFORMATTED)
    }

    /// The ID that the response will repeat.
    pub(crate) fn reference(&self) -> String {
        self.doc.root().attr("reference").unwrap_or_default().to_owned()
    }
}

/// The payload of a received message.
pub(crate) fn data(message: NodeRef<'_>) -> Option<NodeRef<'_>> {
    message.child("crm_xml")?.elements().next()
}

/// Whether a request concerns only the history in the CIB, which any node can delete.
pub(crate) fn is_cib_only(message: NodeRef<'_>) -> bool {
    data(message).is_some_and(|data| data.attr("mode") == Some("cib"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_is_addressed_to_the_sender_of_the_request() {
        let header = Header { task: "ping", to: system::DC, from: "client", host: None };
        let request =
            CrmMessage::with_reference("ping-client-0-1", FeatureSet::PACEMAKER_2_1_5, header);
        assert_eq!(
            request.text(),
            r#"<create_request_adv origin="controller" t="crmd" version="3.16.1" subt="request" reference="ping-client-0-1" crm_task="ping" crm_sys_to="dc" crm_sys_from="client"/>"#
        );
        let pong = element("ping_response", &[("result", "ok")]);
        let request = request.with("src", "n1").into_document();
        let response = CrmMessage::response(request.root(), FeatureSet::PACEMAKER_2_1_5, &pong);
        let response = response.into_document();
        let attr = |name| response.root().attr(name);
        assert_eq!((attr("crm_sys_to"), attr("crm_host_to")), (Some("client"), Some("n1")));
        assert_eq!(data(response.root()).expect("data").attr("result"), Some("ok"));
    }
}
