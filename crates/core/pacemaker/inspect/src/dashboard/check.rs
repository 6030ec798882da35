//! The latest result of `systole check`, and whether it still describes the cluster.

use std::collections::BTreeMap;

use pcmk_proto::fencer::HistoryEntry;
use pcmk_types::secret::MASK;
use serde::Serialize;

use crate::audit::{Finding, Report};
use crate::dashboard::{Dashboard, Overview, SampleError};

/// The check also reads files and node attributes, which [`CheckedState`] does not cover. Its
/// result therefore expires.
pub(crate) const CHECK_STALE_MS: u64 = 180_000;

/// The state of the cluster when a check began. Any difference makes the result outdated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckedState {
    quorate: bool,
    cluster: Overview,
    members: Vec<u32>,
    links_up: Vec<bool>,
    fencing: Option<Vec<HistoryEntry>>,
}

/// One run of the check.
#[derive(Debug)]
pub struct CheckSample {
    pub state: CheckedState,
    /// When it began, on the monotonic clock.
    pub began_ms: u64,
    pub result: Result<Report, SampleError>,
}

/// The report, as `/api/status` has it.
#[derive(Debug, Serialize)]
pub struct CheckStatus<'a> {
    /// False if the cluster has changed since the check began.
    pub current: bool,
    #[serde(flatten)]
    pub report: &'a Report,
}

impl CheckedState {
    /// Masks the names of the Corosync nodes that an ACL hides. A finding about Corosync can have
    /// them, because Corosync applies no ACLs.
    pub fn mask_hidden_nodes(&self, report: &mut Report, corosync_nodes: &BTreeMap<u32, String>) {
        let is_hidden = |id: u32| self.cluster.restricted && self.cluster.node(id).is_none();
        for (_, name) in corosync_nodes.iter().filter(|(id, _)| is_hidden(**id)) {
            let findings = report.findings.iter_mut();
            let texts =
                findings.flat_map(|it| [&mut it.subject, &mut it.message, &mut it.next_step]);
            for text in texts.chain(&mut report.not_checked) {
                *text = mask_word(text, name);
            }
        }
    }
}

fn mask_word(text: &str, word: &str) -> String {
    let mut masked = text.to_owned();
    for (start, _) in text.rmatch_indices(word) {
        let end = start + word.len();
        if !text[..start].ends_with(char::is_alphanumeric)
            && !text[end..].starts_with(char::is_alphanumeric)
        {
            masked.replace_range(start..end, MASK);
        }
    }
    masked
}

impl CheckStatus<'_> {
    pub(crate) fn is_acknowledged(&self, code: &str, subject: &str) -> bool {
        let mut findings = self.report.findings.iter();
        findings.any(|it| it.acknowledged && it.code == code && it.subject == subject)
    }

    /// The findings that are not acknowledged, the most severe first.
    pub(crate) fn open_findings(&self) -> impl Iterator<Item = &Finding> {
        self.report.findings.iter().filter(|finding| !finding.acknowledged)
    }
}

impl Dashboard {
    /// The state that a check would see now, or `None` without the CIB or Corosync.
    pub fn state_to_check(&self, now_ms: u64) -> Option<CheckedState> {
        let ring = self.ring.current(now_ms).ok()?;
        Some(CheckedState {
            quorate: ring.quorate,
            cluster: self.cib.current(now_ms).ok()?.clone(),
            members: ring.members.clone(),
            links_up: ring.links.iter().map(|link| link.up).collect(),
            fencing: self.fencing.current(now_ms).ok().cloned(),
        })
    }

    /// The latest report. An outdated one is kept, so that an alert on a lasting finding does not
    /// end at each change in the cluster.
    pub(crate) fn check_status(&self, now_ms: u64) -> Result<CheckStatus<'_>, SampleError> {
        let (sample, state) = Option::zip(self.check.as_ref(), self.state_to_check(now_ms))
            .ok_or(SampleError::NotYetSampled)?;
        let version = |it: &Overview| (it.epoch, it.configuration_digest.clone());
        // New ACLs may hide what the report names.
        if state.cluster.restricted && version(&state.cluster) != version(&sample.state.cluster) {
            return Err(SampleError::NotYetSampled);
        }
        let report = sample.result.as_ref().map_err(SampleError::clone)?;
        match now_ms.saturating_sub(sample.began_ms) {
            ..CHECK_STALE_MS => Ok(CheckStatus { current: state == sample.state, report }),
            age_ms => Err(SampleError::Stale { age_ms }),
        }
    }
}
