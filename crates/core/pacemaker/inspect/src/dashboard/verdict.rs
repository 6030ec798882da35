//! Combines the running state, failed fencing and the check into the banner.

use serde::Serialize;

use crate::audit::Severity;
use crate::dashboard::{CheckStatus, FencingFailure, Health, Overview, SampleError};

/// The colour of the banner, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// A current check has no open finding, and nothing needs attention.
    Ok,
    /// No problem is known, but the state or a current check is missing.
    Unknown,
    Warning,
    Error,
}

impl Verdict {
    /// The exit status that `systole check` has for this verdict.
    pub(crate) fn number(self) -> u8 {
        match self {
            Self::Ok => 0,
            Self::Warning => 1,
            Self::Error => 2,
            Self::Unknown => 3,
        }
    }
}

pub(crate) struct Banner {
    pub(crate) health: Health,
    pub(crate) verdict: Verdict,
    pub(crate) message: String,
}

impl Banner {
    /// The banner for the running state alone.
    pub(crate) fn new(health: Health, message: String) -> Self {
        let verdict = match health {
            Health::Ok => Verdict::Ok,
            Health::Unknown => Verdict::Unknown,
            Health::Degraded => Verdict::Warning,
            Health::NoQuorum | Health::NoDc => Verdict::Error,
        };
        Self { health, verdict, message }
    }

    /// Puts failed fencing first. Otherwise an unclean node comes first, unless the lack of quorum
    /// or a DC is what holds up its fencing.
    pub(crate) fn add_fencing(&mut self, cluster: &Overview, failures: &[FencingFailure]) {
        if let [first, others @ ..] = failures {
            let mut nodes: Vec<&str> =
                others.iter().map(|it| &*it.node).filter(|node| *node != first.node).collect();
            nodes.dedup();
            if !nodes.is_empty() {
                self.lead_with(&format!(
                    "A fencing action has also failed for {}.",
                    nodes.join(", ")
                ));
            }
            self.lead_with(&first.message);
        }
        let unclean = cluster.nodes.iter().filter(|node| node.state == "unclean");
        let unclean: Vec<&str> = unclean.map(|node| &*node.name).collect();
        if !unclean.is_empty() && self.verdict != Verdict::Error {
            let verb = if unclean.len() == 1 { "is" } else { "are" };
            self.lead_with(&format!("{} {verb} unclean and not fenced.", unclean.join(", ")));
        }
    }

    /// Appends the check's result. Its first error comes first if there is no other.
    pub(crate) fn add_check(
        &mut self,
        cluster: &Overview,
        check: Result<&CheckStatus<'_>, &SampleError>,
    ) {
        if !check.is_ok_and(|check| check.current) {
            self.raise(Verdict::Unknown);
        }
        let sentence = match check {
            Ok(check) => self.add_findings(check, cluster.restricted),
            Err(SampleError::NotYetSampled) => "The check has not finished yet".to_owned(),
            Err(error) => format!("The check has no result: {error}"),
        };
        self.message += &format!(" {sentence}.");
    }

    /// Raises the verdict to the check's, and returns a summary of the findings.
    fn add_findings(&mut self, check: &CheckStatus<'_>, is_restricted: bool) -> String {
        match check.open_findings().next() {
            Some(first) if first.severity == Severity::Error => {
                // An outdated finding is not stated as a fact.
                if check.current && self.verdict != Verdict::Error {
                    self.lead_with(&first.message);
                }
                self.raise(Verdict::Error);
            }
            Some(_) => self.raise(Verdict::Warning),
            None => {}
        }
        let subject = match (check.current, is_restricted) {
            (false, _) => "Before the latest change, the check found",
            (true, true) => "In what the ACLs show, the check finds",
            (true, false) => "The check on this node finds",
        };
        let counts: Vec<String> = [(Severity::Error, "error"), (Severity::Warning, "warning")]
            .into_iter()
            .filter_map(|(severity, noun)| counted(check, severity, noun))
            .collect();
        match counts.is_empty() {
            true => format!("{subject} no problem"),
            false => format!("{subject} {}", counts.join(" and ")),
        }
    }

    fn lead_with(&mut self, error: &str) {
        self.message = format!("{error} {}", self.message);
        self.raise(Verdict::Error);
    }

    fn raise(&mut self, verdict: Verdict) {
        self.verdict = self.verdict.max(verdict);
        if verdict == Verdict::Error && self.health == Health::Ok {
            self.health = Health::Degraded;
        }
    }
}

/// For example "2 warnings (node-failure, single-link)".
fn counted(check: &CheckStatus<'_>, severity: Severity, noun: &str) -> Option<String> {
    let findings = check.open_findings().filter(|finding| finding.severity == severity);
    let mut codes: Vec<&str> = findings.map(|finding| finding.code).collect();
    let count = codes.len();
    codes.sort_unstable();
    codes.dedup();
    let plural = if count == 1 { "" } else { "s" };
    (count > 0).then(|| format!("{count} {noun}{plural} ({})", codes.join(", ")))
}
