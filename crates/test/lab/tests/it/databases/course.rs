//! The steps that every database goes through. Each step begins and ends with three healthy nodes.

use std::fs;
use std::time::SystemTime;

use sansio::observe::{Event, Node, PowerCause};

use super::checks::Checker;
use super::database::{Database, Topology};
use super::fixture::{DatabaseLab, NODES, TIMEOUT, wait_until};
use super::status::ClusterStatus;
use crate::support::wait_for;

pub(super) fn run(database: &dyn Database) {
    let lab = DatabaseLab::boot(database.name());
    let mut course = Course::start(&lab, database);
    course.switch_over();
    course.lose_primary();
    course.isolate_primary();
    course.lose_dc_during_promotion();
    course.restart_cluster();
}

struct Course<'a> {
    lab: &'a DatabaseLab,
    database: &'a dyn Database,
    checker: Checker<'a>,
}

impl<'a> Course<'a> {
    fn start(lab: &'a DatabaseLab, database: &'a dyn Database) -> Self {
        let mut checker = Checker::start(lab, database);
        lab.start_cluster(&NODES);
        wait_until(|| lab.run(1, "crm_mon -1 | grep 'partition with quorum'"));
        lab.configure(database.name());
        if database.topology() == Topology::SinglePrimary {
            lab.configure("address");
        }
        checker.verify("the first start", &NODES);
        Course { lab, database, checker }
    }

    /// The administrator takes the promoted role away from a node.
    fn switch_over(&mut self) {
        let old = self.status().promoted[0];
        let others = all_except(old);
        match self.database.topology() {
            Topology::SinglePrimary => {
                self.constrain("--move --promoted", others[0]);
                assert_eq!(self.checker.verify("the switchover", &NODES).promoted, [others[0]]);
                self.constrain("--clear", others[0]);
            }
            Topology::MultiPrimary => {
                self.constrain("--ban --promoted", old);
                assert_eq!(self.checker.verify("the switchover", &others).unpromoted, [old]);
                self.constrain("--clear", old);
            }
        }
        self.checker.verify("the removal of the constraint", &NODES);
    }

    fn lose_primary(&mut self) {
        let victim = self.status().promoted[0];
        self.lab.order(&["kill", &victim.to_string()]);
        let fault = SystemTime::now();
        self.checker.expect_fencing(victim);
        assert_eq!(self.last_power_loss(), (victim, PowerCause::Fault));
        self.checker.verify_failover("the loss of a primary", &all_except(victim), fault);
        self.rejoin(victim);
    }

    /// The client can still reach the isolated primary until it is fenced.
    fn isolate_primary(&mut self) {
        let victim = *self.status().promoted.last().unwrap();
        let others = all_except(victim);
        self.lab.order(&["cut", &victim.to_string(), &format!("{},{}", others[0], others[1])]);
        let fault = SystemTime::now();
        self.checker.expect_fencing(victim);
        assert_eq!(self.last_power_loss(), (victim, PowerCause::Fence));
        self.checker.verify_failover("the partition", &others, fault);
        self.lab.order(&["heal"]);
        self.rejoin(victim);
    }

    /// The promoted node survives, so the next DC inherits an action that it did not initiate.
    fn lose_dc_during_promotion(&mut self) {
        let status = self.status();
        let dc = status.dc.unwrap();
        let survivors = all_except(dc);
        let target = *survivors.iter().find(|node| status.promoted != [**node]).unwrap();
        let request = match self.database.topology() {
            Topology::SinglePrimary => "--move --promoted",
            Topology::MultiPrimary => {
                // The DC leaves Galera's own cluster as well. Otherwise its loss would take the
                // quorum from the one remaining server, and the target would have nothing to join.
                self.constrain("--ban --promoted", dc);
                self.checker.verify("the demotion of the DC", &survivors);
                self.constrain("--ban --promoted", target);
                let remaining: Vec<u32> =
                    survivors.iter().copied().filter(|n| *n != target).collect();
                self.checker.verify("the demotion of the target", &remaining);
                "--clear"
            }
        };

        let (dc_log, target_log) = (self.follow_log(dc), self.follow_log(target));
        self.constrain(request, target);
        // A separate thread writes the log, so the kill would lose a line that is still queued.
        wait_for("the DC's request", TIMEOUT, || dc_log().contains("Initiating promote"));
        let begin = "Requesting local execution of promote operation for db";
        wait_for(begin, TIMEOUT, || target_log().contains(begin));
        self.lab.order(&["kill", &dc.to_string()]);
        assert!(!target_log().contains("Result of promote"), "the promotion was not pending");

        self.checker.expect_fencing(dc);
        let status = self.checker.verify("the loss of the DC", &survivors);
        assert!(status.promoted.contains(&target), "{status:?}");
        // The new DC may repeat a promotion that is still pending (SCHED-15), but must not undo it.
        for task in ["demote", "stop"] {
            let request = format!("Requesting local execution of {task} operation for db");
            assert!(!target_log().contains(&request), "n{target} logged: {request}");
        }
        self.lab.ok(target, "crm_resource --resource db-clone --clear");
        self.rejoin(dc);
    }

    fn restart_cluster(&mut self) {
        self.lab.inner().audit().unwrap();
        self.lab.order(&["stop", "1,2,3"]);
        for node in NODES {
            let servers = "postgres|mariadbd|mysqld|redis-server|pacemakerd|corosync";
            let running = self.lab.ok(node, &format!("pgrep -lx '{servers}' || [ $? = 1 ]"));
            assert_eq!(running, "", "processes on n{node} after the stop");
        }
        self.lab.start_cluster(&NODES);
        self.checker.verify("the restart of the cluster", &NODES);
        self.lab.inner().audit().unwrap();
    }

    /// Brings a fenced node back into the cluster.
    fn rejoin(&mut self, node: u32) {
        wait_until(|| self.lab.run(node, "true"));
        self.database.repair(self.lab, node);
        self.lab.start_cluster(&[node]);
        self.checker.verify(&format!("the return of n{node}"), &NODES);
    }

    fn status(&self) -> ClusterStatus {
        ClusterStatus::query(self.lab, 1).unwrap()
    }

    /// Adds or removes a location constraint with `crm_resource`.
    fn constrain(&self, options: &str, node: u32) {
        self.lab.ok(node, &format!("crm_resource --resource db-clone {options} --node n{node}"));
    }

    /// Returns a function that reads what the node has logged since this call.
    fn follow_log(&self, node: u32) -> impl Fn() -> String + use<> {
        let path = self.lab.inner().pacemaker_log(node);
        let start = fs::read(&path).unwrap().len();
        move || String::from_utf8_lossy(&fs::read(&path).unwrap()[start..]).into_owned()
    }

    /// The last node that lost power while it was running, and the cause.
    fn last_power_loss(&self) -> (u32, PowerCause) {
        let observations = self.lab.inner().observations().unwrap();
        let loss = observations.iter().rev().find_map(|seen| match seen.event {
            Event::Power { target: Node(node), on: false, cause } => Some((node, cause)),
            _ => None,
        });
        loss.unwrap()
    }
}

fn all_except(node: u32) -> Vec<u32> {
    NODES.into_iter().filter(|other| *other != node).collect()
}
