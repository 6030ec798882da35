//! What comes up beside the result.

use std::cmp::Ordering;

use ha_xml::NodeRef;
use pcmk_types::time::Time;

use crate::Facts;

/// How bad a complaint is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Something counts otherwise than written.
    Warning,
    /// Something does not count.
    Error,
}

/// What is wrong with the configuration, in the reference's words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Complaint {
    /// How bad it is.
    pub severity: Severity,
    /// For the administrator.
    pub text: String,
}

/// Collected over as many rules as the caller likes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    /// The earliest moment at which a result changes, as far as it is known.
    pub next_change: Option<Time>,
    /// What is wrong, in the order found, each once.
    pub complaints: Vec<Complaint>,
}

impl Findings {
    pub(crate) fn changes_at(&mut self, time: Time) {
        let earlier = |known: Time| time.compare(known) == Ordering::Less;
        if self.next_change.is_none_or(earlier) {
            self.next_change = Some(time);
        }
    }

    pub(crate) fn warn(&mut self, text: String) {
        self.complain(Severity::Warning, text);
    }

    /// Reports a defect that older feature sets work around, and returns whether the condition
    /// must fail instead. `workaround` is the warning of those feature sets.
    pub(crate) fn rejects(
        &mut self,
        facts: &Facts<'_>,
        condition: NodeRef<'_>,
        defect: &str,
        workaround: String,
    ) -> bool {
        let is_strict = facts.feature_set.ignores_invalid_input();
        if is_strict {
            let (kind, id) = (condition.name(), condition.xml_id().unwrap_or("without id"));
            self.error(format!("Treating {kind} {id} as not passing because {defect}"));
        } else {
            self.warn(workaround);
        }
        is_strict
    }

    pub(crate) fn error(&mut self, text: String) {
        self.complain(Severity::Error, text);
    }

    fn complain(&mut self, severity: Severity, text: String) {
        let complaint = Complaint { severity, text };
        if self.complaints.len() < MAX_COMPLAINTS && !self.complaints.contains(&complaint) {
            self.complaints.push(complaint);
        }
    }
}

/// A configuration of nothing but mistakes is told of this many.
const MAX_COMPLAINTS: usize = 1000;
