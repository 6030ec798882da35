//! [REM-35] Attempts to connect to a remote node that outlast their transition.

mod delays;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_status::{Entry, History, NodeState, Record, cluster_nodes};
use ha_xml::{Document, NodeId};
use pcmk_types::key::{last_entry_id, op_key};
use pcmk_types::{ExecStatus, Task, ocf};
use planner::Doubts;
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

/// A start of a connection that an earlier transition has initiated.
#[derive(Debug)]
struct Attempt {
    connection: String,
    host: String,
    transition_key: String,
}

#[derive(Debug, Default)]
pub(crate) struct Attempts {
    /// The current graph's attempts that have a pending entry, by action ID. Each has the end of
    /// its grace period, unless that has passed.
    recorded: BTreeMap<u32, Option<Mono>>,
    /// The attempts that the last scheduler input showed as stops.
    earlier: Vec<Attempt>,
    /// When each earlier attempt is overdue, by transition key. `None` once it is.
    deadlines: BTreeMap<String, Option<Mono>>,
    /// The actions of the current graph that are left to the transition after an attempt's result.
    delayed: BTreeSet<u32>,
}

impl Attempts {
    /// Shows each pending attempt as a stop in a scheduler input. The scheduler would take it for a
    /// connected node, and make other resources wait for that node.
    pub(crate) fn prepare(&mut self, input: &mut Document, nodes: &Nodes) {
        let can_report = |host: &NodeState<'_>| {
            host.is_member() && host.has_controller() && nodes.lists_pending_actions(host.id())
        };
        let hosts = cluster_nodes(input.root()).filter(can_report);
        let found = hosts.flat_map(NodeState::histories).filter_map(Attempt::pending_in);
        let mut found = Vec::from_iter(found);
        self.deadlines.retain(|key, _| found.iter().any(|(it, _)| it.transition_key == *key));
        found.retain(|(it, _)| self.deadlines.get(&it.transition_key) != Some(&None));
        for (attempt, history) in &found {
            attempt.show_as_stop(input, *history);
        }
        self.earlier = found.into_iter().map(|(attempt, _)| attempt).collect();
    }

    pub(crate) fn deadline(&self) -> Option<Mono> {
        self.recorded.values().chain(self.deadlines.values()).flatten().copied().min()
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
    }

    pub(super) fn on_confirmed(&mut self, action: &Action) {
        self.recorded.remove(&action.header.id);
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

impl Attempt {
    /// The attempt that a history shows as pending, and that history's element.
    fn pending_in(history: History<'_>) -> Option<(Self, NodeId)> {
        let entry = Some(history).filter(|it| it.is_connection())?.last()?;
        let entry = Some(entry).filter(|it| it.is_pending() && it.task() == Task::Start)?;
        let attempt = Self {
            connection: history.id().to_owned(),
            host: history.node()?.name().to_owned(),
            transition_key: entry.transition_key()?.to_owned(),
        };
        Some((attempt, history.0.id()))
    }

    fn show_as_stop(&self, input: &mut Document, history: NodeId) {
        let entries = History(input.node(history)).entries();
        let last_call = entries.filter_map(Entry::call_id).max().unwrap_or(0);
        let id = last_entry_id(&self.connection);
        let key = op_key(&self.connection, &Task::Stop, 0);
        let stop = Record {
            call_id: i64::from(last_call) + 1,
            rc: ocf::OK,
            status: ExecStatus::Done,
            ..Record::pending(&id, &key, &Task::Stop, &self.transition_key)
        };
        stop.write(input, history);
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
        self.needs_pass |= self.attempts.recorded.values_mut().filter_map(expire).count() > 0;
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
