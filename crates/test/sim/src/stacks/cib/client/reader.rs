//! A client that queries the CIB once, and then keeps its copy current by applying the patchsets in
//! diff notifications.

use ha_xml::Document;
use ha_xml::patchset::{self, ApplyChecks};

use super::connections::{Connections, Role};
use super::messages::{Call, Reply, options};

#[derive(Default)]
pub(super) struct Reader {
    cib: Option<Document>,
    is_query_pending: bool,
    last_call_id: u32,
}

impl Reader {
    pub(super) fn cib(&self) -> Option<&Document> {
        self.cib.as_ref()
    }

    pub(super) fn lost(&mut self) {
        (self.cib, self.is_query_pending) = (None, false);
    }

    /// Called after registration. Subscribes before querying, so that no change is missed.
    pub(super) fn ready(&mut self, connections: &mut Connections) {
        let notify = "<cib_command t=\"cib\" cib_op=\"cib_notify\" \
                      cib_notify_type=\"cib_diff_notify\" cib_notify_activate=\"1\"/>";
        connections.send(Role::Reader, notify);
        self.query(connections);
    }

    fn query(&mut self, connections: &mut Connections) {
        if std::mem::replace(&mut self.is_query_pending, true) {
            return;
        }
        self.last_call_id += 1;
        let query = Call::new("cib_query", "", options::SYNC, String::new());
        connections.send(Role::Reader, &query.text(self.last_call_id));
    }

    pub(super) fn on_message(&mut self, text: &str, connections: &mut Connections) {
        if text.starts_with("<notify ") {
            return self.on_notification(text, connections);
        }
        let Some(reply) = Reply::read(text).filter(|reply| reply.number == self.last_call_id)
        else {
            return;
        };
        self.is_query_pending = false;
        assert!(reply.code == 0, "answers: a query is refused: {}", reply.code);
        self.cib = reply.data().map(Document::from_node);
    }

    fn on_notification(&mut self, text: &str, connections: &mut Connections) {
        let notice = Document::parse(text.as_bytes()).expect("answers: a notice that is no XML");
        let result = notice.root().child("cib_update_result");
        let patch = result.and_then(|result| result.elements().next());
        let (Some(patch), Some(cib)) = (patch, &mut self.cib) else { return };
        if notice.root().attr("cib_rc") != Some("0") {
            return;
        }
        // Like real clients, query the whole CIB if a patchset does not apply.
        let checks = ApplyChecks { version: true, digest: None };
        if patchset::apply(cib, patch, checks).is_err() {
            self.query(connections);
        }
    }
}
