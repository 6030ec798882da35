//! Incidents that show only in a node's next boot.

use super::*;

impl Journals {
    /// n2 starts the cluster, and has quorum if n1 is there.
    fn n2_starts(&mut self, time_s: i64, boot: &str, has_peer: bool) {
        for daemon in ["corosync", "pacemaker-controld"] {
            self.add(
                time_s,
                "n2",
                Event::DaemonStarted { daemon: daemon.into(), boot: boot.into() },
            );
        }
        if has_peer {
            self.add(
                time_s,
                "n2",
                Event::NodeState { node: "n1".into(), id: Some(1), is_member: true },
            );
        }
        self.add(
            time_s,
            "n2",
            Event::Quorum { quorate: has_peer, members: 1 + usize::from(has_peer) },
        );
    }
}

/// `web` runs on both nodes, and n2 crashes. Only the records of n2 are available.
fn after_crash(is_peer_back: bool) -> Incident {
    let mut journals = Journals::default();
    journals.n2_starts(0, "first", true);
    journals.action(1, "n1", "start", ocf::OK);
    journals.action(1, "n2", "start", ocf::OK);
    journals.0.iter_mut().for_each(|entry| entry.node = "n2".into());
    journals.n2_starts(100, "second", is_peer_back);
    journals.only_incident()
}

#[test]
fn a_crash_is_an_incident_even_if_another_instance_has_kept_running() {
    let incident = after_crash(true);
    assert_eq!(incident.cause.to_string(), "Node n2 rebooted without a shutdown");
    assert_eq!(incident.services, []);
}

/// [JOURNAL-7] In a fence race, both nodes can go down before either has recorded the split.
#[test]
fn the_instance_on_a_node_that_has_not_been_seen_since_a_crash_is_unknown() {
    let services = after_crash(false).services;
    let states = Vec::from_iter(services.iter().map(|it| (&*it.resource, it.state)));
    assert_eq!(states, [("web", ServiceState::Unknown)]);
}

/// [JOURNAL-7]
#[test]
fn after_a_power_failure_the_outage_on_a_fenced_node_counts_from_its_last_record() {
    let mut journals = Journals::with_web_on_n2();
    let boot = |boot: &str| Event::DaemonStarted { daemon: "corosync".into(), boot: boot.into() };
    ["n1", "n2"].into_iter().for_each(|node| journals.add(-1, node, boot("first")));
    journals.action_on("db", 0, "n1", "start", ocf::OK);
    journals.add(100, "n1", boot("second"));
    journals.fences(110, "n2", true);
    journals.action(112, "n1", "start", ocf::OK);
    let Incident { services, fenced, .. } = journals.only_incident();
    assert_eq!(services.iter().find(|it| it.resource == "web").unwrap().max_ms, Some(112_000));
    assert_eq!(fenced, ["n2"]);
}
