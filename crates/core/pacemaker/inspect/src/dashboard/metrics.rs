//! Defines the metrics. A value that may be outdated is left out, apart from the findings.

use std::collections::BTreeMap;

use pcmk_proto::fencer::{HistoryEntry, HistoryState};
use pcmk_types::key::clone_strip;

use crate::audit::Severity;
use crate::dashboard::exposition::seconds;
use crate::dashboard::{
    CheckStatus, Dashboard, FencingFailure, History, Metrics, NodeRow, Overview, ResourceRow,
    RingSample,
};

impl Dashboard {
    /// The metrics at `now_ms` on the monotonic clock.
    pub fn metrics(&self, now_ms: u64) -> Metrics {
        let mut out = Metrics::default();
        let up = out.gauge("up", "Whether the local daemon answers and grants access.");
        up.set(&[("daemon", "based")], self.cib.current(now_ms).is_ok());
        up.set(&[("daemon", "corosync")], self.ring.current(now_ms).is_ok());
        up.set(&[("daemon", "fenced")], self.fencing.current(now_ms).is_ok());
        let has_controller = self.controller.current(now_ms).is_ok();
        up.set(&[("daemon", "controld")], has_controller);
        let status = self.status(now_ms);
        out.gauge("verdict", "The status page's verdict: 0 ok, 1 warning, 2 error, 3 unknown.")
            .set(&[], status.verdict.number());
        let Some((cluster, ring)) = status.cluster.zip(status.corosync) else { return out };
        let has_dc = cluster.live_dc(ring, has_controller).is_some();
        membership(&mut out, cluster, ring, has_dc);
        // Only the DC keeps the status section current.
        if has_dc {
            nodes(&mut out, cluster);
            resources(&mut out, cluster);
        }
        if let Some(entries) = self.visible_fencing(now_ms) {
            fencing(&mut out, cluster, &entries);
            failed_fencing(&mut out, cluster, &status.failed_fencing);
        }
        out.gauge("check_current", "Whether the findings describe the present state.")
            .set(&[], status.check.as_ref().is_some_and(|check| check.current));
        status.check.iter().for_each(|check| findings(&mut out, check));
        out.gauge("cib_epoch", "The version of the configuration, which grows with each write.")
            .set(&[], cluster.epoch as f64);
        self.incidents(now_ms).iter().for_each(|it| super::incidents::add_metrics(&mut out, it));
        self.history.iter().for_each(|history| activity(&mut out, history));
        out
    }
}

fn membership(out: &mut Metrics, cluster: &Overview, ring: &RingSample, has_dc: bool) {
    for (name, help, value) in [
        ("quorate", "Whether this partition has quorum.", ring.quorate.into()),
        ("dc_present", "Whether a member of this partition is the DC.", has_dc.into()),
        ("votes", "The votes of this partition.", ring.votes.into()),
        ("votes_expected", "The votes of the whole cluster.", ring.expected_votes.into()),
        ("votes_required", "The votes that quorum needs.", ring.quorum_votes.into()),
        ("token_timeout_seconds", "The token timeout.", seconds(ring.token_timeout_ms)),
        (
            "token_rotation_seconds",
            "The mean time of a token rotation.",
            seconds(ring.token_rotation_ms),
        ),
        (
            "token_age_seconds",
            "The time since the token was last received.",
            seconds(ring.token_age_ms),
        ),
    ] {
        out.gauge(name, help).set(&[], value);
    }
    let links = || {
        ring.links.iter().filter_map(|link| {
            Some((&cluster.node(link.node_id)?.name, link.link.to_string(), link))
        })
    };
    let up = out.gauge("link_up", "Whether the link from this node to a peer is connected.");
    links().for_each(|(peer, number, link)| up.set(&[("peer", peer), ("link", &number)], link.up));
    let latency = out.gauge("link_latency_seconds", "The mean latency of a connected knet link.");
    for (peer, number, link) in links() {
        link.latency_us
            .iter()
            .for_each(|us| latency.set(&[("peer", peer), ("link", &number)], *us as f64 / 1e6));
    }
}

fn nodes(out: &mut Metrics, cluster: &Overview) {
    let states = out.gauge("node_state", "Whether a node is in this state.");
    for node in &cluster.nodes {
        NodeRow::STATES.iter().for_each(|state| {
            states.set(&[("node", &node.name), ("state", state)], node.state == *state);
        });
    }
    let dc = out.gauge("node_dc", "Whether a node is the DC.");
    cluster.nodes.iter().for_each(|node| dc.set(&[("node", &node.name)], node.dc));
    let failures =
        out.gauge("resource_failures", "The fail count if it is above zero. INFINITY is 1000000.");
    for node in &cluster.nodes {
        for (resource, count) in &node.fail_counts {
            failures.set(&[("resource", resource), ("node", &node.name)], *count);
        }
    }
}

/// Adds the metrics of resources. Instances are counted and not listed, because their numbers
/// change from one transition to the next.
fn resources(out: &mut Metrics, cluster: &Overview) {
    let mut roles: BTreeMap<[&str; 3], u32> = BTreeMap::new();
    let mut instances: BTreeMap<&str, Vec<&ResourceRow>> = BTreeMap::new();
    for row in &cluster.resources {
        instances.entry(clone_strip(&row.id)).or_default().push(row);
        for node in row.nodes.iter().map(String::as_str).chain(row.nodes.is_empty().then_some("")) {
            *roles.entry([clone_strip(&row.id), node, row.role]).or_default() += 1;
        }
    }
    let family =
        out.gauge("resource_role", "The instances of a resource that have this role on this node.");
    for ([resource, node, role], count) in roles {
        family.set(&[("resource", resource), ("node", node), ("role", role)], count);
    }
    let mut count = |name, help, counts: fn(&ResourceRow) -> bool| {
        let family = out.gauge(name, help);
        for (resource, rows) in &instances {
            family.set(
                &[("resource", resource)],
                rows.iter().filter(|row| counts(row)).count() as f64,
            );
        }
    };
    count(
        "resource_active",
        "The instances that run on an online node and have not failed.",
        ResourceRow::is_active,
    );
    count("resource_enabled", "The instances whose target-role lets them run.", |row| row.enabled);
    count("resource_promotable", "The instances that may be promoted.", |row| row.promotable);
    count("resource_managed", "The instances that the cluster manages.", |row| row.managed);
}

fn fencing(out: &mut Metrics, cluster: &Overview, entries: &[&HistoryEntry]) {
    out.gauge("fencing_enabled", "Whether fencing is enabled.").set(&[], cluster.fencing_enabled);
    let mut found: BTreeMap<[&str; 3], (u32, i64)> = BTreeMap::new();
    for entry in entries {
        let result = match entry.state {
            HistoryState::Done => "succeeded",
            HistoryState::Failed => "failed",
            HistoryState::Pending(_) => "pending",
        };
        let (count, latest) = found.entry([&entry.target, &entry.action, result]).or_default();
        (*count, *latest) = (*count + 1, entry.completed.0.max(*latest));
    }
    let labelled = || {
        found.iter().map(|([node, action, result], values)| {
            ([("node", *node), ("action", *action), ("result", *result)], values)
        })
    };
    let counts = out.gauge("fencing_operations", "The entries in the fencing history.");
    labelled().for_each(|(labels, (count, _))| counts.set(&labels, *count));
    let times = out
        .gauge("fencing_last_timestamp_seconds", "When the latest of these operations completed.");
    labelled()
        .filter(|(_, (_, latest))| *latest > 0)
        .for_each(|(labels, (_, latest))| times.set(&labels, *latest as f64));
}

fn failed_fencing(out: &mut Metrics, cluster: &Overview, failures: &[FencingFailure]) {
    let family =
        out.gauge("fencing_failed", "Whether the last fencing or unfencing of a node has failed.");
    for node in &cluster.nodes {
        family.set(&[("node", &node.name)], failures.iter().any(|it| it.node == node.name));
    }
}

fn findings(out: &mut Metrics, check: &CheckStatus<'_>) {
    let mut counts: BTreeMap<[&str; 3], u32> = BTreeMap::new();
    for finding in check.open_findings() {
        let severity = match finding.severity {
            Severity::Warning => "warning",
            Severity::Error => "error",
        };
        *counts.entry([severity, finding.code, &finding.subject]).or_default() += 1;
    }
    let family = out.gauge("check_findings", "The check's findings that are not acknowledged.");
    for ([severity, code, subject], count) in counts {
        family.set(&[("severity", severity), ("code", code), ("subject", subject)], count);
    }
}

fn activity(out: &mut Metrics, history: &History) {
    out.family("counter", "cib_writes", "Changes to the configuration or the status.")
        .set(&[], history.cib_updates as f64);
    let family = out.family(
        "histogram",
        "operation_duration_seconds",
        "The run times of the operations that the CIB records.",
    );
    for (operation, histogram) in &history.operation_durations {
        family.set_histogram(&[("operation", operation)], histogram);
    }
    out.family(
        "histogram",
        "transition_duration_seconds",
        "How long the cluster had actions to execute.",
    )
    .set_histogram(&[], &history.transition_durations);
}
