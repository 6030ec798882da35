//! [REM-35] Attempts to connect to a remote node that outlast their transition.

mod delays;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ha_xml::Document;
use planner::{Attempt, Doubts};
use sansio::Mono;
use sansio::edge::Level;
use transition::{Action, ActionIndex, Graph};

use super::action::{ignores_failure, started_connection, target};
use super::{Abort, Transition};
use crate::fsm::Fsm;
use crate::nodes::Nodes;
use crate::runtime::Runtime;

/// A reachable node is connected within this time, and an aborted transition waits that long.
const GRACE: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct Attempts {
    /// The current graph's attempts that have a pending entry, by action ID. Each has the end of
    /// its grace period, unless that has passed.
    recorded: BTreeMap<u32, Option<Mono>>,
    /// The same for all attempts that the graph has initiated, counted from that moment.
    initiated: BTreeMap<u32, Option<Mono>>,
    /// The attempts that the last scheduler input showed as stops.
    earlier: Vec<Attempt>,
    /// When each earlier attempt is overdue, by transition key. `None` once it is.
    deadlines: BTreeMap<String, Option<Mono>>,
    /// The actions of the current graph that are left to the transition after an attempt's result.
    delayed: BTreeSet<u32>,
}

impl Attempts {
    /// Shows each pending attempt that is not overdue as a stop in a scheduler input.
    pub(crate) fn prepare(&mut self, input: &mut Document, nodes: &Nodes) {
        let mut found = Attempt::find(input, |host| nodes.lists_pending_actions(host));
        self.deadlines.retain(|key, _| found.iter().any(|it| it.transition_key == *key));
        found.retain(|it| self.deadlines.get(&it.transition_key) != Some(&None));
        for attempt in &found {
            attempt.show_as_stop(input);
        }
        self.earlier = found;
    }

    pub(crate) fn deadline(&self) -> Option<Mono> {
        let grace_periods = self.recorded.values().chain(self.initiated.values());
        grace_periods.chain(self.deadlines.values()).flatten().copied().min()
    }

    pub(super) fn on_graph(&mut self, now: Mono, graph: &Graph, doubts: &Doubts) {
        self.delayed = delays::find(graph, &self.earlier, doubts);
        let delay_ms = u64::from(graph.settings.network_delay_ms());
        for attempt in &self.earlier {
            let mut actions = graph.synapses.iter().flat_map(|synapse| &synapse.actions);
            let start = actions.find(|it| started_connection(it) == Some(&attempt.connection));
            let limit =
                Duration::from_millis(start.map_or(delay_ms, Action::timeout_ms) + delay_ms);
            self.deadlines.entry(attempt.transition_key.clone()).or_insert(Some(now + limit));
        }
    }

    pub(super) fn on_discarded(&mut self) {
        self.recorded.clear();
        self.initiated.clear();
    }

    pub(super) fn on_initiated(&mut self, now: Mono, action: &Action) {
        if started_connection(action).is_some() {
            self.initiated.entry(action.header.id).or_insert(Some(now + GRACE));
        }
    }

    /// Whether an attempt has taken longer than it would with a reachable node.
    pub(super) fn is_slow(&self, action: &Action) -> bool {
        self.initiated.get(&action.header.id).is_some_and(Option::is_none)
    }

    pub(super) fn on_confirmed(&mut self, action: &Action) {
        self.recorded.remove(&action.header.id);
        self.initiated.remove(&action.header.id);
    }

    pub(super) fn has_earlier(&self) -> bool {
        !self.earlier.is_empty()
    }

    pub(super) fn may_outlast(&self, action: &Action) -> bool {
        self.recorded.get(&action.header.id).is_some_and(Option::is_none)
    }

    pub(super) fn delays(&self, action: &Action) -> bool {
        self.delayed.contains(&action.header.id)
    }
}

impl Transition {
    /// Handles the pending entry of an action whose node lists pending actions at a join (LRM-2).
    pub(crate) fn on_recorded(&mut self, now: Mono, index: ActionIndex) {
        let running = self.execution().filter(|exec| !exec.is_complete());
        let action = running.filter(|exec| exec.is_in_flight(index)).map(|exec| exec.action(index));
        // A failure that is reported after its transition always counts.
        let attempt = action.filter(|it| started_connection(it).is_some() && !ignores_failure(it));
        if let Some(id) = attempt.map(|action| action.header.id) {
            self.attempts.recorded.entry(id).or_insert(Some(now + GRACE));
        }
    }

    /// Ends the grace periods that have passed, and gives up the attempts that are overdue.
    pub(crate) fn on_attempt_timeout(&mut self, rt: &mut Runtime, fsm: &mut Fsm) {
        let now = rt.now().mono;
        let expire = |end: &mut Option<Mono>| end.take_if(|end| *end <= now);
        let Attempts { recorded, initiated, .. } = &mut self.attempts;
        let grace_periods = recorded.values_mut().chain(initiated.values_mut());
        self.needs_pass |= grace_periods.filter_map(expire).count() > 0;
        if self.attempts.deadlines.values_mut().filter_map(expire).count() > 0 {
            self.abort(rt, fsm, Abort::restart("Action lost"));
        }
    }

    /// Stops awaiting the attempts that are still in flight when the transition has ended.
    pub(super) fn release_attempts(&mut self, rt: &mut Runtime) {
        let Some(run) = &mut self.current else { return };
        for id in std::mem::take(&mut self.attempts.recorded).into_keys() {
            let index = run.exec.find(id).filter(|index| run.deadlines.remove(index).is_some());
            let Some(action) = index.map(|index| run.exec.action(index)) else { continue };
            let (host, node) = (target(action), started_connection(action).unwrap_or_default());
            let text =
                format!("Starting the next transition while {host} is trying to connect to {node}");
            rt.log(Level::Notice, text);
        }
    }
}
