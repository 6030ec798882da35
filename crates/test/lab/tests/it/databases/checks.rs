//! What must be true after every step.

use std::collections::BTreeSet;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use sansio::observe::{Event, Node};

use super::acknowledgements::find_two_primaries;
use super::database::{Database, Topology};
use super::fixture::{DatabaseLab, expect_equal, wait_until};
use super::incidents::Timeline;
use super::status::ClusterStatus;
use super::writer::Writer;

/// How many new writes each primary must acknowledge.
const NEW_WRITES: usize = 20;

pub(crate) struct Checker<'a> {
    lab: &'a DatabaseLab,
    database: &'a dyn Database,
    writer: Writer,
    /// The nodes that the steps have given the cluster a reason to fence, in order.
    expected_fencing: Vec<u32>,
    started: Instant,
}

impl<'a> Checker<'a> {
    /// Starts the client.
    pub(crate) fn start(lab: &'a DatabaseLab, database: &'a dyn Database) -> Self {
        let writer = Writer::start(lab, database.name());
        Checker { lab, database, writer, expected_fencing: Vec::new(), started: Instant::now() }
    }

    /// Waits until the node has been fenced. No other fencing is allowed.
    pub(super) fn expect_fencing(&mut self, node: u32) {
        self.expected_fencing.push(node);
        wait_until(|| self.check_fencing());
    }

    /// Checks the database, the fencing, the reported incidents and the failed actions.
    pub(super) fn verify(&mut self, step: &str, members: &[u32]) -> ClusterStatus {
        eprintln!("checking {members:?} after {step}");
        let status = self.verify_database(members);
        self.check_fencing().unwrap();
        let timeline = Timeline::query(self.lab, members[0]);
        let lost = Vec::from_iter(self.expected_fencing.iter().map(|node| format!("n{node}")));
        assert_eq!(timeline.lost_nodes(), lost);
        timeline.assert_resolved();
        for failure in ClusterStatus::query(self.lab, members[0]).unwrap().failures {
            eprintln!("  failed action: {}: {}", failure.summary, failure.exit_reason);
            assert!(self.database.is_routine_failure(&failure.exit_reason), "{failure:?}");
        }
        status
    }

    /// Checks that the database works on exactly these members and has lost no acknowledged write.
    pub(crate) fn verify_database(&mut self, members: &[u32]) -> ClusterStatus {
        let status = wait_until(|| self.check_settled(members));
        self.wait_for_new_writes(&status.promoted);

        // These writes include the new ones, so finding them also shows that replication works.
        let writes = self.writer.acknowledgements();
        let rows: BTreeSet<u64> = writes.iter().map(|write| write.row).collect();
        for node in members {
            wait_until(|| self.check_rows(*node, &rows));
        }
        if self.database.topology() == Topology::SinglePrimary {
            assert_eq!(find_two_primaries(&writes), None);
        }
        eprintln!(
            "  at {:.0?}: DC {:?}, promoted {:?}, {} acknowledged writes",
            self.started.elapsed(),
            status.dc,
            status.promoted,
            rows.len()
        );
        status
    }

    /// Also checks the reported downtime, after a primary was lost no later than `fault`.
    pub(super) fn verify_failover(&mut self, step: &str, members: &[u32], fault: SystemTime) {
        let primary = self.verify(step, members).promoted[0];
        if self.database.topology() == Topology::SinglePrimary {
            let writes = self.writer.acknowledgements();
            Timeline::query(self.lab, primary).assert_failover(fault, &writes, primary);
        }
    }

    /// Checks that the cluster is idle, and that its status and the servers show a healthy database.
    pub(crate) fn check_settled(&self, members: &[u32]) -> Result<ClusterStatus, String> {
        self.lab.run(members[0], "crm_resource --wait")?;
        let status = ClusterStatus::query(self.lab, members[0])?;
        let is_placed = match self.database.topology() {
            Topology::SinglePrimary => {
                status.promoted.len() == 1
                    && status.unpromoted.len() == members.len() - 1
                    && status.address == status.promoted
            }
            Topology::MultiPrimary => status.promoted == members,
        };
        let is_online = members.iter().all(|node| status.online.contains(node));
        if !is_placed || !is_online || status.dc.is_none() {
            return Err(format!("the database does not run on {members:?}: {status:?}"));
        }
        self.database.check_replication(self.lab, status.promoted[0], members)?;
        Ok(status)
    }

    fn wait_for_new_writes(&mut self, primaries: &[u32]) {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_nanos();
        for node in primaries {
            wait_until(|| {
                let writes = self.writer.acknowledgements();
                let new = writes.iter().filter(|w| w.node == *node && u128::from(w.sent) > now);
                let count = new.take(NEW_WRITES).count();
                expect_equal(&format!("new writes on n{node}"), &count, &NEW_WRITES)
            });
        }
    }

    fn check_rows(&self, node: u32, acknowledged: &BTreeSet<u64>) -> Result<(), String> {
        let listed = self.lab.run(node, self.database.list_rows())?;
        let stored: BTreeSet<u64> = listed.lines().map(|row| row.parse().unwrap()).collect();
        match acknowledged.difference(&stored).collect::<Vec<_>>()[..] {
            [] => Ok(()),
            ref missing @ [first, ..] => {
                Err(format!("n{node} lacks {} acknowledged rows, such as {first}", missing.len()))
            }
        }
    }

    fn check_fencing(&self) -> Result<(), String> {
        let observations = self.lab.inner().observations()?;
        let fenced = observations.iter().filter_map(|seen| match seen.event {
            Event::Fenced { target: Node(node), .. } => Some(node),
            _ => None,
        });
        expect_equal("the fenced nodes", &fenced.collect(), &self.expected_fencing)
    }
}
