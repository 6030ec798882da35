//! What controllers say to each other, to their clients and to the scheduler:
//! requests and responses of one form, with the sender's feature set in each.
//!
//! ```text
//!   <create_request_adv t="crmd" version= subt="request" reference= crm_task=
//!       crm_sys_to= crm_sys_from= [crm_host_to=] ...><crm_xml>data</crm_xml></...>
//! ```

use cib::Level;
use ha_xml::{Document, Form, NodeId, NodeRef};
use sansio::Now;

/// Subsystems: between which parts of the cluster a message goes.
pub(crate) mod system {
    /// The controller that decides for all.
    pub(crate) const DC: &str = "dc";
    /// The CIB manager beside the DC.
    pub(crate) const DCIB: &str = "dcib";
    /// Any controller.
    pub(crate) const CONTROLLER: &str = "crmd";
    /// What carries a transition out.
    pub(crate) const TRANSITIONER: &str = "tengine";
    /// The scheduler.
    pub(crate) const SCHEDULER: &str = "pengine";
    /// A node's resources.
    pub(crate) const EXECUTOR: &str = "lrmd";
    /// The CIB manager.
    pub(crate) const CIB: &str = "cib";
}

/// Where a message goes, from whom, and what it wants.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Heading<'a> {
    pub(crate) task: &'a str,
    pub(crate) to: &'a str,
    pub(crate) from: &'a str,
    /// A node by name; else whoever it concerns.
    pub(crate) host: Option<&'a str>,
}

/// Counts messages, so that no two of a process have the same reference.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct References(u32);

impl References {
    fn next(&mut self, now: Now, task: &str, from: &str) -> String {
        self.0 = self.0.wrapping_add(1);
        format!("{task}-{from}-{}-{}", seconds(now), self.0)
    }
}

/// Seconds since 1970.
pub(crate) fn seconds(now: Now) -> i64 {
    now.wall.0.div_euclid(1_000_000_000)
}

/// A message that is made up.
#[derive(Clone, Debug)]
pub(crate) struct Note {
    doc: Document,
}

impl Note {
    /// A request of a controller that speaks `level`.
    pub(crate) fn request(
        references: &mut References,
        now: Now,
        level: Level,
        heading: Heading<'_>,
    ) -> Self {
        let reference = references.next(now, heading.task, heading.from);
        let version = level.to_string();
        Self { doc: element("create_request_adv", &[("origin", "controller"), ("t", "crmd")]) }
            .with("version", &version)
            .with("subt", "request")
            .with("reference", &reference)
            .with("crm_task", heading.task)
            .with("crm_sys_to", heading.to)
            .with("crm_sys_from", heading.from)
            .with_some("crm_host_to", heading.host.filter(|host| !host.is_empty()))
    }

    /// The response to a request.
    pub(crate) fn response(request: NodeRef<'_>, level: Level) -> Self {
        let version = level.to_string();
        let host = request.attr("src").filter(|host| !host.is_empty());
        Self { doc: element("create_reply_adv", &[("origin", "controller"), ("t", "crmd")]) }
            .with("version", &version)
            .with("subt", "response")
            .with_some("reference", request.attr("reference"))
            .with_some("crm_task", request.attr("crm_task"))
            .with_some("crm_sys_to", request.attr("crm_sys_from"))
            .with_some("crm_sys_from", request.attr("crm_sys_to"))
            .with_some("crm_host_to", host)
    }

    /// With an attribute.
    pub(crate) fn with(mut self, name: &str, value: &str) -> Self {
        let root = self.doc.root().id();
        set(&mut self.doc, root, name, value);
        self
    }

    fn with_some(self, name: &str, value: Option<&str>) -> Self {
        match value {
            Some(value) => self.with(name, value),
            None => self,
        }
    }

    /// With data in it.
    pub(crate) fn around(mut self, data: NodeRef<'_>) -> Self {
        let root = self.doc.root().id();
        if let Ok(wrapper) = self.doc.add_element(root, "crm_xml") {
            // What comes from a message can stand in one.
            let _ = self.doc.insert_copy(wrapper, None, data);
        }
        self
    }

    /// As a tree.
    pub(crate) fn document(self) -> Document {
        self.doc
    }

    /// As it is sent.
    pub(crate) fn text(&self) -> String {
        self.doc.to_text(Form::UNFORMATTED)
    }

    /// The number that an answer names.
    pub(crate) fn reference(&self) -> String {
        self.doc.root().attr("reference").unwrap_or_default().to_owned()
    }
}

/// The data in a message.
pub(crate) fn data(message: NodeRef<'_>) -> Option<NodeRef<'_>> {
    message.child("crm_xml")?.elements().next()
}

/// An element with attributes; names are the program's own.
pub(crate) fn element(name: &str, attributes: &[(&str, &str)]) -> Document {
    let mut doc = Document::new(name).expect("names of elements are ours");
    let root = doc.root().id();
    for (name, value) in attributes {
        set(&mut doc, root, name, value);
    }
    doc
}

/// Sets an attribute. Values come from messages, files and names of nodes: what
/// XML cannot hold is left out.
pub(crate) fn set(doc: &mut Document, node: NodeId, name: &str, value: &str) {
    if doc.set_attr(node, name, value).is_err() {
        let clean: String = value.chars().filter(|c| *c >= ' ' || "\t\n\r".contains(*c)).collect();
        let _ = doc.set_attr(node, name, &clean);
    }
}

/// A new element with attributes.
pub(crate) fn add(
    doc: &mut Document,
    parent: NodeId,
    name: &str,
    attributes: &[(&str, &str)],
) -> NodeId {
    let node = doc.add_element(parent, name).unwrap_or(parent);
    for (name, value) in attributes {
        set(doc, node, name, value);
    }
    node
}

/// Pacemaker's words for yes.
pub(crate) fn is_true(text: &str) -> bool {
    ["true", "on", "yes", "y", "1"].iter().any(|yes| text.eq_ignore_ascii_case(yes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_goes_back_to_who_asked() {
        let heading = Heading { task: "ping", to: system::DC, from: "client", host: None };
        let now = Now::default();
        let note = Note::request(&mut References::default(), now, Level::LOWEST, heading);
        assert_eq!(
            note.text(),
            r#"<create_request_adv origin="controller" t="crmd" version="3.16.1" subt="request" reference="ping-client-0-1" crm_task="ping" crm_sys_to="dc" crm_sys_from="client"/>"#
        );
        let data = element("ping_response", &[("result", "ok")]);
        let request = note.with("src", "n1").document();
        let response = Note::response(request.root(), Level::LOWEST).around(data.root()).document();
        let attr = |name| response.root().attr(name);
        assert_eq!((attr("crm_sys_to"), attr("crm_host_to")), (Some("client"), Some("n1")));
        let found = super::data(response.root()).expect("data");
        assert_eq!(found.attr("result"), Some("ok"));
    }
}
