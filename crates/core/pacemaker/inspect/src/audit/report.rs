//! The result of the checks. Its field names are those of `systole check --json`.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde::Serialize;

const NAMES_MAX: usize = 8;
/// The subject of a finding about the cluster as a whole.
pub(crate) const CLUSTER: &str = "cluster";

/// All findings, the most severe first. Acknowledged findings follow the others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Report {
    pub findings: Vec<Finding>,
    /// What the failure of each online node would cause.
    pub node_failures: Vec<FailureImpact>,
    /// `None` without a valid corosync.conf, or with a single node.
    pub failover_time: Option<super::FailoverTime>,
    /// The checks that lacked their input.
    pub not_checked: Vec<String>,
}

/// How urgent a finding is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// It makes an outage more likely.
    Warning,
    /// It endangers data or prevents recovery.
    Error,
}

/// One problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    pub severity: Severity,
    /// A stable name for the kind of problem, such as `fence-race`.
    pub code: &'static str,
    /// The resource, node, constraint, agent or setting that the finding is about, or `cluster`.
    pub subject: String,
    /// What is wrong, and where.
    pub message: String,
    /// What to do about it.
    pub next_step: String,
    /// Whether the administrator has accepted the finding, so that the verdict ignores it.
    pub acknowledged: bool,
}

/// The simulated failure of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct FailureImpact {
    pub node: String,
    /// Whether the other nodes would have quorum.
    pub keeps_quorum: bool,
    /// The resources that would run nowhere, or have no promoted instance.
    pub stops: Vec<String>,
    /// The resources that would be recovered on another node.
    pub moves: Vec<String>,
    /// The resources that would be restarted where they are.
    pub restarts: Vec<String>,
    /// The further resources that are affected if a new fail count aborts the recovery, or if
    /// the attempts to connect to the node take cluster nodes out of service.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub at_risk: Vec<String>,
}

impl Report {
    /// The highest severity of the findings that are not acknowledged.
    pub fn verdict(&self) -> Option<Severity> {
        self.findings.iter().filter(|it| !it.acknowledged).map(|it| it.severity).max()
    }

    /// Failed fencing comes first, because it blocks every recovery.
    pub(crate) fn sort(&mut self) {
        self.findings
            .sort_by_key(|it| (it.acknowledged, Reverse(it.severity), it.code != "fencing-failed"));
    }

    pub(crate) fn error(&mut self, code: &'static str, subject: &str, message: String, step: &str) {
        self.add(Severity::Error, code, subject, message, step);
    }

    pub(crate) fn warn(&mut self, code: &'static str, subject: &str, message: String, step: &str) {
        self.add(Severity::Warning, code, subject, message, step);
    }

    fn add(
        &mut self,
        severity: Severity,
        code: &'static str,
        subject: &str,
        message: String,
        step: &str,
    ) {
        debug_assert!(super::CODES.contains(&code), "{code} could not be acknowledged");
        let (subject, next_step) = (subject.to_owned(), step.to_owned());
        let finding = Finding { severity, code, subject, message, next_step, acknowledged: false };
        if !self.findings.contains(&finding) {
            self.findings.push(finding);
        }
    }
}

impl FailureImpact {
    /// The impact in words.
    pub fn summary(&self) -> String {
        let stops = if self.stops.is_empty() { "nothing".to_owned() } else { list(&self.stops) };
        let quorum = if self.keeps_quorum { "" } else { "there would be no quorum; " };
        let others = [
            (&self.moves, "would move"),
            (&self.restarts, "would restart"),
            (&self.at_risk, "may be interrupted"),
        ]
        .into_iter()
        .filter(|(names, _)| !names.is_empty());
        let others: String =
            others.map(|(names, verb)| format!("; {} {verb}", list(names))).collect();
        format!("{quorum}{stops} would stop{others}")
    }

    pub(super) fn affected(&self) -> BTreeSet<String> {
        self.stops.iter().chain(&self.moves).chain(&self.restarts).cloned().collect()
    }
}

/// Joins names with commas. Those after the first `NAMES_MAX` are summarized as "and 3 more".
pub(crate) fn list(names: &[impl AsRef<str>]) -> String {
    let shown: Vec<&str> = names.iter().take(NAMES_MAX).map(AsRef::as_ref).collect();
    match names.len() - shown.len() {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}
