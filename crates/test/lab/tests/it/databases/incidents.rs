//! Compares `systole timeline` with the faults that the course has injected, and with the client's view.

use std::time::{SystemTime, UNIX_EPOCH};

use inspect::incidents::{Cause, Incident, Outcome};

use super::acknowledgements::Acknowledgement;
use super::fixture::DatabaseLab;

const NS_PER_MS: u64 = 1_000_000;

/// The incidents that one node lists, the oldest first.
pub(super) struct Timeline(Vec<Incident>);

impl Timeline {
    pub(super) fn query(lab: &DatabaseLab, node: u32) -> Self {
        eprintln!("{}", lab.ok(node, "systole timeline --list --timeout 60"));
        let text = lab.ok(node, "systole timeline --list --json --timeout 60");
        let mut answer: serde_json::Value = serde_json::from_str(&text).unwrap();
        Self(serde_json::from_value(answer["incidents"].take()).unwrap())
    }

    /// The nodes whose loss is the cause of an incident. Each must have been fenced.
    pub(super) fn lost_nodes(&self) -> Vec<String> {
        let losses = self.0.iter().filter_map(|incident| match &incident.cause {
            Cause::NodeLost { nodes } => Some((nodes, incident)),
            _ => None,
        });
        let fenced = losses.inspect(|(nodes, incident)| assert_eq!(**nodes, incident.fenced));
        fenced.flat_map(|(nodes, _)| nodes.clone()).collect()
    }

    /// Nothing may be reported as open or unexplained while the database works.
    pub(super) fn assert_resolved(&self) {
        for incident in &self.0 {
            let is_resolved = matches!(incident.outcome, Outcome::Recovered | Outcome::NoOutage);
            assert!(is_resolved && incident.cause != Cause::Unknown, "{}", incident.summary());
        }
    }

    /// The last loss of a node must report the outage of the promoted role that the client has seen.
    pub(super) fn assert_failover(&self, fault: SystemTime, writes: &[Acknowledgement], to: u32) {
        let is_loss = |it: &&Incident| matches!(it.cause, Cause::NodeLost { .. });
        let incident = self.0.iter().rfind(is_loss).unwrap();
        let outage = incident.services.iter().find(|it| it.promoted).expect("an outage");
        assert_eq!(outage.to, Some(format!("n{to}")), "{outage:?}");
        let fault_ms = fault.duration_since(UNIX_EPOCH).unwrap().as_millis();
        assert!(u128::try_from(outage.began_ms).unwrap() <= fault_ms, "{outage:?}");
        let is_after = |it: &&Acknowledgement| u128::from(it.sent / NS_PER_MS) > fault_ms;
        let first_new = writes.iter().filter(is_after).find(|it| it.node == to).unwrap();
        let last_old = writes.iter().rfind(|it| it.node != to).unwrap();
        let gap_ms = (first_new.received - last_old.sent) / NS_PER_MS;
        eprintln!("  the client could not write for {gap_ms} ms. {}", outage.sentence());
        assert!(outage.min_ms <= gap_ms && outage.max_ms.is_some(), "{gap_ms} ms: {outage:?}");
    }
}
