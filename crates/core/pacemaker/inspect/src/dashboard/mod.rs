//! The data of the status page and the metrics.
//!
//! Collectors feed a [`Dashboard`] with samples from the CIB manager, Corosync, the fencer and the
//! check. Requests only read it, so no number of clients adds work for a cluster daemon.

mod check;
mod exposition;
mod fencing;
mod health;
mod history;
mod incidents;
mod metrics;
mod overview;
#[cfg(test)]
mod tests;
mod verdict;

use std::sync::Arc;

use pcmk_proto::fencer::HistoryEntry;
use serde::Serialize;

pub use check::{CheckSample, CheckStatus, CheckedState};
pub use exposition::{Metrics, MetricsFormat};
pub use fencing::FencingFailure;
pub use health::Health;
pub use history::{History, TimelineEvent, TransitionRecord};
pub use incidents::IncidentSample;
pub use overview::{NodeRow, Overview, ResourceRow};
use verdict::Banner;
pub use verdict::Verdict;

/// A sample that has not been confirmed for this long is no longer shown.
pub const STALE_MS: u64 = 5000;

/// What Corosync on the local node reports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct RingSample {
    /// Whether this partition has quorum.
    pub quorate: bool,
    /// The votes of its members and the quorum device.
    pub votes: u32,
    /// The votes of the whole cluster.
    pub expected_votes: u32,
    /// The votes that quorum needs.
    pub quorum_votes: u32,
    /// The token timeout.
    pub token_timeout_ms: u64,
    /// The mean time of a token rotation.
    pub token_rotation_ms: u64,
    /// The time since the token was last received.
    pub token_age_ms: u64,
    /// The ID of the local node.
    #[serde(skip)]
    pub local: u32,
    /// The node IDs of the members.
    #[serde(skip)]
    pub members: Vec<u32>,
    /// The links to the other nodes.
    #[serde(skip)]
    pub links: Vec<LinkSample>,
}

/// One link from the local node to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LinkSample {
    /// The ID of the other node.
    pub node_id: u32,
    /// The link's number.
    pub link: usize,
    /// Whether it is connected.
    pub up: bool,
    /// Its mean latency, which only knet measures.
    pub latency_us: Option<u64>,
}

/// Why there is no current sample from a daemon. Each message completes a sentence about it.
#[derive(Clone, Debug, thiserror::Error)]
pub enum SampleError {
    #[error("it has not answered yet")]
    NotYetSampled,
    /// The last sample is at least [`STALE_MS`] old.
    #[error("it has not answered for {} s", age_ms / 1000)]
    Stale { age_ms: u64 },
    /// The collector's connection has failed. The type of the error depends on the daemon.
    #[error("{0}")]
    CollectorFailed(Arc<dyn std::error::Error + Send + Sync>),
}

/// The latest result from one daemon.
#[derive(Debug)]
pub struct Sampled<T> {
    /// The sample, or why there is none.
    pub result: Result<T, SampleError>,
    /// When the daemon last confirmed it, on a monotonic clock.
    pub confirmed_ms: u64,
}

impl<T> Default for Sampled<T> {
    fn default() -> Self {
        Self { result: Err(SampleError::NotYetSampled), confirmed_ms: 0 }
    }
}

impl<T> Sampled<T> {
    /// The sample if it is current.
    ///
    /// # Errors
    /// There is no sample, or it is stale.
    pub fn current(&self, now_ms: u64) -> Result<&T, SampleError> {
        let sample = self.result.as_ref().map_err(SampleError::clone)?;
        match now_ms.saturating_sub(self.confirmed_ms) {
            ..STALE_MS => Ok(sample),
            age_ms => Err(SampleError::Stale { age_ms }),
        }
    }
}

/// Everything that the collectors have found.
#[derive(Debug, Default)]
pub struct Dashboard {
    /// The CIB, as far as the user's ACL allows.
    pub cib: Sampled<Overview>,
    /// Quorum, links and the token.
    pub ring: Sampled<RingSample>,
    /// The fencer's history.
    pub fencing: Sampled<Vec<HistoryEntry>>,
    /// Whether the local controller responds.
    pub controller: Sampled<()>,
    /// The latest run of the check.
    pub check: Option<CheckSample>,
    /// The incidents of all nodes, without regard to ACLs. `None` if they cannot be queried.
    pub incidents: Option<IncidentSample>,
    /// What has changed since the collectors started. `None` for `systole metrics`, which takes a
    /// single sample.
    pub history: Option<History>,
}

/// The content of `/api/status`. Only `check` may be outdated, and is marked if it is.
#[derive(Debug, Serialize)]
pub struct Status<'a> {
    /// The overall state.
    pub health: Health,
    /// The worst of that state, failed fencing and the check's verdict.
    pub verdict: Verdict,
    /// The state in words, the most urgent part first.
    pub message: String,
    /// The nodes whose last fencing or unfencing has failed.
    pub failed_fencing: Vec<FencingFailure>,
    /// The latest report of the check.
    pub check: Option<CheckStatus<'a>>,
    /// Nodes and resources.
    pub cluster: Option<&'a Overview>,
    /// Votes and token times.
    pub corosync: Option<&'a RingSample>,
    /// The links to the nodes that the user may see.
    pub links: Vec<&'a LinkSample>,
}

impl Dashboard {
    /// The state at `now_ms` on the monotonic clock.
    pub fn status(&self, now_ms: u64) -> Status<'_> {
        let cib =
            self.cib.current(now_ms).map_err(|error| format!("The CIB cannot be read: {error}."));
        let ring = self
            .ring
            .current(now_ms)
            .map_err(|error| format!("Corosync cannot be queried: {error}."));
        // Without Corosync, the local CIB is cut off from the cluster.
        match cib.and_then(|cluster| Ok((cluster, ring?))) {
            Ok((cluster, ring)) => self.known_status(cluster, ring, now_ms),
            Err(message) => Status {
                health: Health::Unknown,
                verdict: Verdict::Unknown,
                message,
                failed_fencing: Vec::new(),
                check: None,
                cluster: None,
                corosync: None,
                links: Vec::new(),
            },
        }
    }

    fn known_status<'a>(
        &'a self,
        cluster: &'a Overview,
        ring: &'a RingSample,
        now_ms: u64,
    ) -> Status<'a> {
        let (history, check) = (self.fencing.current(now_ms), self.check_status(now_ms));
        let has_controller = self.controller.current(now_ms).is_ok();
        let (health, message) = health::assess(cluster, ring, has_controller, history.is_ok());
        let mut failed_fencing =
            history.map(|it| fencing::failures(cluster, ring.quorate, it)).unwrap_or_default();
        if let Ok(check) = &check {
            failed_fencing.retain(|it| {
                it.blocks_recovery || !check.is_acknowledged("fencing-failed", &it.node)
            });
        }
        let mut banner = Banner::new(health, message);
        banner.add_fencing(cluster, &failed_fencing);
        banner.add_check(cluster, check.as_ref());
        Status {
            health: banner.health,
            verdict: banner.verdict,
            message: banner.message,
            failed_fencing,
            check: check.ok(),
            cluster: Some(cluster),
            corosync: Some(ring),
            links: ring.links.iter().filter(|link| cluster.node(link.node_id).is_some()).collect(),
        }
    }

    /// The fencing history of the nodes that the user may see. The fencer applies no ACLs.
    fn visible_fencing(&self, now_ms: u64) -> Option<Vec<&HistoryEntry>> {
        let (cluster, entries) =
            (self.cib.current(now_ms).ok()?, self.fencing.current(now_ms).ok()?);
        Some(
            entries
                .iter()
                .filter(|entry| cluster.nodes.iter().any(|node| node.name == entry.target))
                .collect(),
        )
    }

    /// The recent events in order of time.
    pub fn timeline(&self, now_ms: u64) -> Vec<TimelineEvent> {
        let Some(history) = self.history.as_ref().filter(|_| self.cib.current(now_ms).is_ok())
        else {
            return Vec::new();
        };
        let fencing = self.visible_fencing(now_ms).unwrap_or_default();
        let mut events: Vec<TimelineEvent> = history.events.iter().cloned().collect();
        events.extend(fencing.into_iter().filter_map(|entry| history.fencing_event(entry)));
        events.sort_by_key(|event| event.start_ms);
        events
    }
}
