//! Checks that a cluster can form with a corosync.conf.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::audit::{CorosyncFacts, Report};

/// The most links that knet supports.
const LINKS_MAX: u8 = 8;

/// `source` is the name of the node or of the file.
pub(crate) fn check(source: &str, conf: &CorosyncFacts, report: &mut Report) {
    check_startable(source, conf, report);
    if conf.refusal.is_none() {
        check_addresses(source, conf, report);
        check_votes(source, conf, report);
        check_device(conf, report);
    }
    for key in &conf.unknown_keys {
        let message = format!("corosync.conf sets {key}, which Corosync does not know.");
        report.warn("unknown-option", key, message, &super::spelling::advice(None));
    }
}

fn check_addresses(source: &str, conf: &CorosyncFacts, report: &mut Report) {
    let entries = conf.nodes();
    for link in 0..LINKS_MAX {
        let mut seen = BTreeSet::new();
        for text in
            entries.iter().filter_map(|it| conf.settings.get(&format!("{it}.ring{link}_addr")))
        {
            let address =
                if text == "localhost" { "127.0.0.1" } else { text }.parse::<IpAddr>().ok();
            let is_unreachable = |it: IpAddr| {
                it.is_multicast() || it.is_unspecified() || (it.is_loopback() && entries.len() > 1)
            };
            let problem =
                if !seen.insert(address.map_or(text.to_ascii_lowercase(), |it| it.to_string())) {
                    "belongs to two nodes"
                } else if address.is_some_and(is_unreachable) {
                    "cannot be reached from another node"
                } else if address.is_none() && is_malformed(text) {
                    "is neither an address nor a host name"
                } else {
                    continue;
                };
            let message = format!("{source}: the ring{link}_addr {text} {problem}.");
            let step = "Give every node its own address on the cluster's network.";
            report.error("invalid-configuration", source, message, step);
        }
    }
}

/// Whether a text is a mistyped IPv4 address, or has a prefix length, a port or a second address.
fn is_malformed(text: &str) -> bool {
    let is_numeric = text.chars().all(|it| it.is_ascii_digit() || it == '.');
    let has_bad_octet =
        text.contains('.') && text.split('.').any(|part| part.parse::<u8>().is_err());
    (is_numeric && has_bad_octet) || text.contains(['/', ',']) || text.matches(':').count() == 1
}

fn check_votes(source: &str, conf: &CorosyncFacts, report: &mut Report) {
    let entries = conf.nodes();
    let number = |key: &str| conf.number(key).map(u64::from);
    let votes: Vec<u64> =
        entries.iter().map(|it| number(&format!("{it}.quorum_votes")).unwrap_or(1)).collect();
    if votes.is_empty() {
        return;
    }
    let listed: u64 = votes.iter().sum();
    let total = listed + conf.device_votes();
    let expected = number("quorum.expected_votes").filter(|it| *it > 0).unwrap_or(total);
    let needed = if number("quorum.wait_for_all").map_or(conf.is_two_node(), |it| it != 0) {
        expected.max(1)
    } else if conf.is_two_node() {
        1
    } else if conf.is_on("quorum.auto_tie_breaker") {
        expected.div_ceil(2)
    } else {
        expected / 2 + 1
    };
    let step = "Remove expected_votes, or correct the node list and its quorum_votes.";
    if total < needed {
        let message = format!("{source}: quorum needs {needed} votes, but only {total} exist.");
        report.error("invalid-configuration", source, message, step);
    } else if expected != total {
        let message = format!("expected_votes is {expected}, but {total} votes exist.");
        report.warn("quorum-votes", "quorum.expected_votes", message, step);
    }
    let breaks_ties =
        conf.is_two_node() || conf.has_device() || conf.is_on("quorum.auto_tie_breaker");
    if votes.len() > 2 && conf.is_on("quorum.two_node") {
        let message = format!("two_node is set, but the node list has {} nodes.", votes.len());
        report.warn("quorum-votes", "quorum.two_node", message, "Remove two_node.");
    } else if votes == [1, 1] && !breaks_ties {
        let message = "Neither of the two nodes has quorum without the other.".into();
        report.warn(
            "quorum-votes",
            "quorum.two_node",
            message,
            "Set `two_node: 1`, or add a quorum device.",
        );
    }
}

/// Finds the settings with which corosync-qdevice does not start.
fn check_device(conf: &CorosyncFacts, report: &mut Report) {
    let is_net = conf.settings.get("quorum.device.model").is_some_and(|it| it == "net");
    let algorithm = conf.settings.get("quorum.device.net.algorithm");
    let key = "quorum.device.votes";
    let is_ffsplit = is_net && algorithm.is_none_or(|it| it == "ffsplit");
    if is_ffsplit && conf.number(key) != Some(1) {
        let message = format!("The quorum device cannot vote, because ffsplit needs `{key}: 1`.");
        let step = "Set it, run `corosync-cfgtool -R`, and restart corosync-qdevice.";
        report.warn("quorum-votes", key, message, step);
    }
    let mut node_votes = conf.nodes().into_iter().map(|it| format!("{it}.quorum_votes"));
    if is_ffsplit && let Some(key) = node_votes.find(|it| conf.number(it).is_some_and(|n| n != 1)) {
        let message =
            "The quorum device cannot vote, because ffsplit needs one vote for each node.";
        let step = "Remove quorum_votes from the node list, reload, and restart corosync-qdevice.";
        report.warn("quorum-votes", &key, message.into(), step);
    }
    for key in ["quorum.device.net.host", "totem.cluster_name"] {
        if is_net && !conf.settings.contains_key(key) {
            let message = format!("The quorum device cannot vote, because {key} is not set.");
            report.warn("quorum-votes", key, message, "Set it, and restart corosync-qdevice.");
        }
    }
}

/// Finds the settings with which the cluster cannot start.
fn check_startable(source: &str, conf: &CorosyncFacts, report: &mut Report) {
    if !conf.settings.contains_key("quorum.provider") {
        report.error(
            "invalid-configuration",
            source,
            format!("{source}: Corosync has no quorum provider, so Pacemaker cannot start."),
            "Add `provider: corosync_votequorum` to the quorum section.",
        );
    }
    let (entries, mut is_complete) = (conf.nodes(), true);
    let mut seen = BTreeSet::new();
    let names = entries.iter().filter_map(|entry| conf.settings.get(&format!("{entry}.name")));
    for name in names.filter(|name| !seen.insert(name.to_ascii_lowercase())) {
        report.error(
            "invalid-configuration",
            source,
            format!("{source}: the name {name} appears twice in Corosync's node list."),
            "Give every node its own name. Fencing and constraints identify nodes by name.",
        );
    }
    for link in 0..LINKS_MAX {
        let lacks =
            |entry: &&&str| !conf.settings.contains_key(&format!("{entry}.ring{link}_addr"));
        let lacking = entries.iter().filter(lacks).count();
        if lacking > 0 && lacking < entries.len() {
            is_complete = false;
            report.error(
                "invalid-configuration",
                source,
                format!(
                    "{source}: only some nodes in Corosync's node list have a ring{link}_addr."
                ),
                "Give every node an address on each link.",
            );
        }
    }
    // Corosync's own message for a missing address does not name the cause.
    if let Some(reason) = conf.refusal.as_ref().filter(|_| is_complete) {
        report.error(
            "invalid-configuration",
            source,
            format!("{source}: Corosync would not start: {}.", reason.trim_end_matches(['.', '!'])),
            "Correct the file before any node restarts.",
        );
    }
}
