//! Decides when the cluster has settled, and reports what is still wrong when its time is up.
//!
//! An episode is the time between two settled states. A prediction is what the scheduler would do
//! with the current CIB; in a settled cluster that must be nothing.

use std::rc::Rc;

use pcmk_types::options::cluster::{SHUTDOWN_LOCK, SHUTDOWN_LOCK_LIMIT};

use super::{Driver, Timer, Work};
use crate::stacks::whole::generated::case::Trait;
use crate::stacks::whole::generated::check::{self, Checker, Status, Violation, bounds};
use crate::stacks::whole::generated::config::{Config, SECOND};
use crate::stacks::whole::generated::truth::{Episode, Truth};
use crate::stacks::whole::generated::xml::CONNECTION_TIMES_S;
use crate::stacks::whole::remotes::is_remote;

pub(super) const POLL_NS: u64 = SECOND;
/// A cluster that is configured never to settle is observed for this long.
const SHORTEST_WAIT_NS: u64 = 200 * SECOND;
/// How many transitions the driver triggers in order to test predictions.
const PROMPTS: u32 = 4;

impl Driver {
    pub(super) fn has_settled(&mut self) -> bool {
        self.adopt_returned_config();
        let now = self.truth.now;
        if self.is_world_busy() {
            self.wait.progress_at = now;
        }
        if self.has_action_in_flight() {
            self.wait.acted_at = now;
        }
        let (waited, stalled) = (now - self.wait.began_at, now - self.wait.progress_at);
        if waited > self.shortest_wait_ns() {
            let text = format!("the cluster is still busy after {} s", waited / SECOND);
            let violation = Violation::new(Checker::Convergence, text);
            let is_overdue = waited > bounds::convergence_ns(&self.truth);
            if check::is_exempt(&self.truth, &violation) {
                return is_overdue || !self.is_busy_for_forecast();
            } else if is_overdue {
                self.violation = Some(violation);
                return false;
            }
        }
        if stalled < bounds::quiet_ns(&self.truth) || now < self.wait.check_at {
            return false;
        }
        // The full check is expensive, so it runs less often the longer nothing happens.
        self.wait.check_at = now + (stalled / 8).min(10 * SECOND);
        let open = check::at_rest(&self.truth, &self.world, self.wait.progress_at);
        if open.is_empty() && now - self.wait.busy_at >= SECOND && !self.is_busy_for_forecast() {
            self.begin_episode();
            return true;
        }
        // A prediction is wrong only if the next transition does not fulfil it.
        if open.first().is_some_and(|it| it.checker == Checker::Prediction)
            && self.wait.prompted_at < self.wait.progress_at
            && self.wait.prompts < PROMPTS
        {
            self.wait.prompted_at = now;
            self.wait.prompts += 1;
            self.note_abort();
            self.world.nodes().into_iter().for_each(|node| self.abort_transition(node));
        }
        let overdue = open.into_iter().find(|it| stalled > bounds::reaction_ns(&self.truth, it));
        self.violation = overdue.map(|mut violation| {
            violation.text += &format!(", and nothing has happened for {} s", stalled / SECOND);
            violation
        });
        false
    }

    /// A cluster can settle on an old configuration while every node with a newer one is down.
    /// The newer one takes effect without an edit when such a node joins.
    pub(super) fn adopt_returned_config(&mut self) {
        let Some(status) = self.dc().and_then(|dc| Status::on(&self.world, dc)) else { return };
        let (versions, episode) = (&self.truth.versions, &mut self.truth.episode);
        let version = status.version();
        let is_known =
            |config: &Rc<Config>| episode.configs.iter().any(|it| Rc::ptr_eq(it, config));
        // After a split, an earlier edit can have the higher epoch.
        let is_from_join = episode.configs.len() == 1 || versions[..version].iter().any(is_known);
        if !is_known(&versions[version]) && is_from_join {
            episode.configs.push(Rc::clone(&versions[version]));
            episode.affects_all = true;
        }
    }

    /// Whether the cluster is too busy for a forecast to be made or compared. The checkers cannot
    /// tell, because an exemption can excuse a busy DC.
    fn is_busy_for_forecast(&self) -> bool {
        self.site.has(Trait::Forecast)
            && self.truth.now < self.wait.acted_at + bounds::quiet_ns(&self.truth)
    }

    /// A transition counts even without an agent: it may be waiting for a `start-delay` or a connection.
    fn has_action_in_flight(&self) -> bool {
        let mut nodes = self.truth.nodes.values();
        nodes.any(|it| it.is_up() && it.controller_state == "S_TRANSITION_ENGINE")
            || self.pending_calls().next().is_some()
    }

    /// A forecast describes the state after each cluster node has tried to reach a dead remote node.
    fn shortest_wait_ns(&self) -> u64 {
        let has_dead_remote = self.truth.nodes.iter().any(|(id, it)| is_remote(*id) && !it.is_up());
        if self.prediction.is_none() || !has_dead_remote {
            return SHORTEST_WAIT_NS;
        }
        let attempts = self.truth.config().cluster_nodes().count() as u64;
        SHORTEST_WAIT_NS.max(attempts * CONNECTION_TIMES_S.iter().sum::<u64>() * SECOND)
    }

    /// Whether something outside the daemons will still happen: an agent will exit, a fault will end,
    /// a fencing will be answered or a watchdog will fire.
    fn is_world_busy(&self) -> bool {
        let works = |work: &Work| !matches!(work, Work::Agent(run) if !run.hangs);
        let is_fault = |it: &Timer| !matches!(it, Timer::ChildExits(_) | Timer::ChildTimesOut(_));
        let is_recent = |at: &u64| self.truth.now < at + bounds::fencing_ns(self.truth.config());
        self.pending_calls().next().is_some()
            || self.children.values().any(|child| works(&child.work))
            || self.timers.values().any(is_fault)
            || self.devices.unanswered.values().any(is_recent)
            || !self.starving.is_empty()
    }

    fn begin_episode(&mut self) {
        self.world.counters.count("checked: settled cluster");
        self.narrate(sansio::observe::Node(0), "the cluster has settled");
        self.devices.unanswered.clear();
        let dc = self.dc().filter(|dc| self.truth.nodes[dc].is_quorate);
        let Some(status) = dc.and_then(|dc| Status::on(&self.world, dc)) else { return };
        if self.truth.nodes.values().filter(|it| it.is_dc() && it.is_quorate).count() > 1 {
            return;
        }
        for (id, node) in &mut self.truth.nodes {
            // With on-fail=ignore, a remote node is shown as online although it has no connection.
            let has_reconnected = || {
                self.truth.now >= self.truth.remotes_recover_at
                    && !self.world.connected_to(*id).is_empty()
            };
            if node.is_up()
                && (!is_remote(*id) || has_reconnected())
                && dc.is_some_and(|dc| self.world.reaches(dc, *id))
                && status.is_online(*id)
                && status.failed(*id).next().is_none()
            {
                (node.is_suspect, node.may_have_lost_results) = (false, false);
            }
        }
        for instance in self.truth.instances.values_mut() {
            (instance.announced, instance.owed) = Default::default();
        }
        self.saved_cib = Some(status.root().document().snapshot());
        let configs = vec![self.truth.versions[status.version()].clone()];
        let Truth { episode, nodes, stopped_by_shutdown, now, .. } = &mut self.truth;
        let is_stopping = nodes.values().any(|node| node.is_stopping);
        *episode = Episode {
            began_at: *now,
            has_expiring_lock: configs[0].is_on(&SHUTDOWN_LOCK)
                && configs[0].time_ns(&SHUTDOWN_LOCK_LIMIT) > 0
                && !stopped_by_shutdown.is_empty(),
            shutdown_since: is_stopping.then(|| episode.shutdown_since.unwrap_or(episode.began_at)),
            configs,
            ..Episode::default()
        };
        let is_connection = |id: &str| self.truth.node_named(id).is_some_and(is_remote);
        let has_failed = self.truth.nodes.keys().any(|it| status.failed(*it).any(is_connection));
        self.truth.episode.has_failed_connection = has_failed && self.truth.has_disturbed_remote;
    }
}
