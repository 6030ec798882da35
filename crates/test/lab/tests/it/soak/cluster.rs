//! Runs a step, chooses its nodes, and checks that the cluster is whole afterwards.

use std::time::Instant;

use sansio::Rng;

use super::trace::Trace;
use super::{MEMBERS, REMOTE, Step, members_except, usage};
use crate::databases::checks::Checker;
use crate::databases::database::Database;
use crate::databases::fixture::{DatabaseLab, expect_equal, wait_until};
use crate::databases::postgresql::Postgresql;
use crate::databases::status::ClusterStatus;

/// This file exists on the node that runs `service`.
pub(super) const SERVICE_STATE: &str = "/run/resource-agents/Dummy-service.state";

pub(super) struct SoakCluster<'a> {
    pub(super) lab: &'a DatabaseLab,
    pub(super) rng: Rng,
    pub(super) trace: Trace,
    database: Checker<'a>,
    /// The status at the last [`Self::verify`].
    status: ClusterStatus,
    /// The nodes whose daemons must keep running.
    protected: Vec<u32>,
    allowed_failures: Vec<String>,
    steps: u32,
    started: Instant,
}

impl<'a> SoakCluster<'a> {
    /// Starts the client, and waits until the cluster is whole.
    pub(super) fn new(lab: &'a DatabaseLab, rng: Rng) -> Self {
        let started = Instant::now();
        let mut database = Checker::start(lab, &Postgresql);
        let status = database.verify_database(&MEMBERS);
        let mut cluster = Self {
            lab,
            rng,
            trace: Trace::new(lab.inner()),
            database,
            status,
            protected: Vec::new(),
            allowed_failures: Vec::new(),
            steps: 0,
            started,
        };
        cluster.verify_whole();
        cluster
    }

    pub(super) fn run(&mut self, (name, step): Step) {
        self.steps += 1;
        let (began, clock) = (Instant::now(), self.lab.ok(1, "date +%T"));
        eprintln!("step {} at {:.0?} ({clock}): {name}", self.steps, self.started.elapsed());
        step(self);
        self.verify_whole();
        eprintln!("  took {:.0?}", began.elapsed());
    }

    pub(super) fn finish(self) {
        self.trace.assert_complete();
        eprintln!("{}", usage::check_caps(self.lab));
        eprintln!("{} steps in {:.0?}", self.steps, self.started.elapsed());
    }

    /// Protects the DC, another member and the remote node from restarts, and returns them.
    pub(super) fn protect_nodes(&mut self) -> Vec<u32> {
        let dc = self.dc();
        self.protected = vec![dc, self.pick(&members_except(&[dc])), REMOTE];
        eprintln!("protecting the nodes {:?}", self.protected);
        self.protected.clone()
    }

    pub(super) fn end_protection(&mut self) {
        self.protected.clear();
    }

    pub(super) fn dc(&self) -> u32 {
        self.status.dc.unwrap()
    }

    pub(super) fn primary(&self) -> u32 {
        self.status.promoted[0]
    }

    pub(super) fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        *self.rng.pick(items).unwrap()
    }

    /// A member that is neither protected nor in `except`.
    pub(super) fn pick_victim(&mut self, except: &[u32]) -> u32 {
        let candidates = members_except(&[except, self.protected.as_slice()].concat());
        self.pick(&candidates)
    }

    /// A member whose database is not the primary. It may be protected.
    pub(super) fn pick_replica(&mut self) -> u32 {
        let candidates = members_except(&self.status.promoted);
        self.pick(&candidates)
    }

    /// Prints a request to the lab, and sends it.
    pub(super) fn order(&self, words: &[&str]) {
        eprintln!("  lab: {}", words.join(" "));
        self.lab.order(words);
    }

    /// Prints a shell command, and runs it.
    pub(super) fn shell(&self, node: u32, command: &str) {
        eprintln!("  n{node}: {command}");
        self.lab.ok(node, command);
    }

    /// Runs a shell command on a random member.
    pub(super) fn administer(&mut self, command: &str) {
        let node = self.pick(&MEMBERS);
        self.shell(node, command);
    }

    /// For the current step, accepts failed actions whose summary contains `text`.
    pub(super) fn allow_failure(&mut self, text: &str) {
        self.allowed_failures.push(text.to_owned());
    }

    /// Waits until the database works on exactly these members, and checks its rows.
    pub(super) fn verify(&mut self, members: &[u32]) {
        self.trace.update();
        self.status = self.database.verify_database(members);
    }

    /// Waits until the node has either been fenced or is a healthy member again.
    pub(super) fn wait_for_fencing_or_recovery(&mut self, node: u32) {
        wait_until(|| {
            if self.trace.is_fenced(node) {
                return Ok(());
            }
            self.database.check_settled(&MEMBERS).map(drop)
        });
    }

    pub(super) fn wait_for_service(&self) {
        wait_until(|| self.lab.run(REMOTE, &format!("test -e {SERVICE_STATE}")));
    }

    fn verify_whole(&mut self) {
        wait_until(|| {
            self.trace.update();
            let online = ClusterStatus::query(self.lab, REMOTE)?.online;
            expect_equal("the online nodes", &online, &Vec::from_iter(1..=REMOTE))
        });
        self.wait_for_service();
        self.verify(&MEMBERS);
        self.clear_failures();
        self.lab.inner().audit().unwrap();
        self.trace.end_step();
        usage::check_caps(self.lab);
    }

    /// Checks that the step explains each failed action, and cleans them up.
    fn clear_failures(&mut self) {
        let allowed = std::mem::take(&mut self.allowed_failures);
        let failures = ClusterStatus::query(self.lab, self.dc()).unwrap().failures;
        for failure in &failures {
            eprintln!("  failed action: {}: {}", failure.summary, failure.exit_reason);
            let is_expected = allowed.iter().any(|text| failure.summary.contains(text.as_str()))
                || Postgresql.is_routine_failure(&failure.exit_reason);
            assert!(is_expected, "no fault explains {failure:?}");
        }
        if !failures.is_empty() {
            self.shell(self.dc(), "crm_resource --cleanup");
            wait_until(|| {
                let remaining = ClusterStatus::query(self.lab, self.dc())?.failures;
                expect_equal("failed actions after the cleanup", &remaining.len(), &0)
            });
            self.verify(&MEMBERS);
        }
    }
}
