//! The by-products of rule evaluation: configuration problems, and the time of the next change.

use std::cmp::Ordering;

use ha_xml::NodeRef;
use pcmk_types::time::Time;

use crate::RuleInput;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// The configuration is used, but not exactly as written.
    Warning,
    /// Part of the configuration is ignored.
    Error,
}

/// A problem in the configuration, in Pacemaker's wording [RULE-30].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigIssue {
    pub severity: Severity,
    pub text: String,
}

/// The configuration problems and the next change time, accumulated over any number of evaluations.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    /// The earliest time at which an evaluated date range begins or ends [RULE-6].
    pub next_change: Option<Time>,
    /// The earliest time at which the result of an evaluated `date_spec` may change. It is separate,
    /// because Pacemaker's graphs omit it.
    pub next_spec_change: Option<Time>,
    /// The distinct problems, in the order in which they were found.
    pub issues: Vec<ConfigIssue>,
}

impl Findings {
    pub(crate) fn changes_at(&mut self, time: Time) {
        keep_earlier(&mut self.next_change, time);
    }

    pub(crate) fn spec_changes_at(&mut self, time: Time) {
        keep_earlier(&mut self.next_spec_change, time);
    }

    pub(crate) fn warn(&mut self, text: String) {
        self.report(Severity::Warning, text);
    }

    /// Reports a defect that older feature sets work around, and returns whether the condition
    /// must fail instead. `workaround` is the warning of those feature sets.
    pub(crate) fn rejects(
        &mut self,
        input: &RuleInput<'_>,
        condition: NodeRef<'_>,
        defect: &str,
        workaround: String,
    ) -> bool {
        let is_strict = input.feature_set.ignores_invalid_input();
        if is_strict {
            let (kind, id) = (condition.name(), condition.xml_id().unwrap_or("without id"));
            self.error(format!("Treating {kind} {id} as not passing because {defect}"));
        } else {
            self.warn(workaround);
        }
        is_strict
    }

    pub(crate) fn error(&mut self, text: String) {
        self.report(Severity::Error, text);
    }

    fn report(&mut self, severity: Severity, text: String) {
        let issue = ConfigIssue { severity, text };
        if self.issues.len() < MAX_ISSUES && !self.issues.contains(&issue) {
            self.issues.push(issue);
        }
    }
}

fn keep_earlier(known: &mut Option<Time>, time: Time) {
    if known.is_none_or(|known| time.compare(known) == Ordering::Less) {
        *known = Some(time);
    }
}

/// The limit of recorded problems. Further problems are dropped.
const MAX_ISSUES: usize = 1000;
