//! A client that follows the notifications: it asks for the CIB once, and carries
//! out the patches that it is told of.

use ha_xml::Document;
use ha_xml::patchset::{self, ApplyChecks};

use super::connections::{Lines, Role};
use super::messages::{Answer, Call, options};

/// See the module's header.
#[derive(Default)]
pub(super) struct Reader {
    cib: Option<Document>,
    asked: bool,
    last: u32,
}

impl Reader {
    pub(super) fn cib(&self) -> Option<&Document> {
        self.cib.as_ref()
    }

    pub(super) fn lost(&mut self) {
        (self.cib, self.asked) = (None, false);
    }

    /// It may ask: first to be told, so that nothing is missed.
    pub(super) fn ready(&mut self, lines: &mut Lines) {
        let notify = "<cib_command t=\"cib\" cib_op=\"cib_notify\" \
                      cib_notify_type=\"cib_diff_notify\" cib_notify_activate=\"1\"/>";
        lines.send(Role::Reader, notify);
        self.query(lines);
    }

    fn query(&mut self, lines: &mut Lines) {
        if std::mem::replace(&mut self.asked, true) {
            return;
        }
        self.last += 1;
        let query = Call::new("cib_query", "", options::SYNC, String::new());
        lines.send(Role::Reader, &query.text(self.last));
    }

    pub(super) fn hear(&mut self, text: &str, lines: &mut Lines) {
        if text.starts_with("<notify ") {
            return self.notified(text, lines);
        }
        let Some(answer) = Answer::read(text).filter(|answer| answer.number == self.last) else {
            return;
        };
        self.asked = false;
        assert!(answer.code == 0, "answers: a query is refused: {}", answer.code);
        self.cib = answer.data().map(Document::from_node);
    }

    fn notified(&mut self, text: &str, lines: &mut Lines) {
        let notice = Document::parse(text.as_bytes()).expect("answers: a notice that is no XML");
        let result = notice.root().child("cib_update_result");
        let patch = result.and_then(|result| result.elements().next());
        let (Some(patch), Some(cib)) = (patch, &mut self.cib) else { return };
        if notice.root().attr("cib_rc") != Some("0") {
            return;
        }
        // As clients do: what does not fit makes them ask for all.
        let fits = ApplyChecks { version: true, digest: None };
        if patchset::apply(cib, patch, fits).is_err() {
            self.query(lines);
        }
    }
}
