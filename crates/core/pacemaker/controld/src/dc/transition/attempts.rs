//! [REM-35] Attempts to connect to a remote node that outlast their transition.

use std::collections::BTreeMap;
use std::time::Duration;

use cib_status::{Entry, Record, cluster_nodes};
use ha_xml::{Document, NodeRef};
use pcmk_types::key::op_key;
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::Mono;
use sansio::edge::Level;
use transition::{Action, ActionIndex, ActionKind, Graph};

use super::action::{ignores_failure, is_connection, target};
use super::reconnects::prerequisites;
use super::{Abort, Transition};
use crate::fsm::Fsm;
use crate::runtime::Runtime;

/// A reachable node is connected within this time, and an aborted transition waits that long.
const GRACE: Duration = Duration::from_secs(1);

/// A start of a connection that an earlier transition has initiated.
#[derive(Debug)]
struct Attempt {
    connection: String,
    host: String,
    transition_key: String,
    /// When the result is overdue (CTRL-23).
    deadline: Mono,
}

#[derive(Debug, Default)]
pub(crate) struct Attempts {
    /// The current graph's attempts that have a pending entry, by action ID. Each has the end of
    /// its grace period, unless that has passed.
    recorded: BTreeMap<u32, Option<Mono>>,
    earlier: Vec<Attempt>,
    /// The current graph is valid only if an earlier attempt fails.
    has_conflict: bool,
}

impl Attempts {
    /// Shows each earlier attempt as a stop in a scheduler input, and forgets those that have ended.
    /// The scheduler would take a pending start for a connected node, and place resources there.
    pub(crate) fn prepare(&mut self, input: &mut Document) {
        self.earlier.retain(|attempt| attempt.show_as_stopped(input).is_some());
    }

    pub(crate) fn deadline(&self) -> Option<Mono> {
        let overdue = self.earlier.iter().map(|attempt| attempt.deadline);
        self.recorded.values().flatten().copied().chain(overdue).min()
    }

    pub(super) fn on_graph(&mut self, graph: &Graph) {
        self.has_conflict = self.earlier.iter().any(|attempt| attempt.conflicts_with(graph));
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

    /// Whether an action is left to the transition that follows an earlier attempt's result.
    pub(super) fn delays(&self, action: &Action) -> bool {
        self.has_conflict || self.earlier.iter().any(|attempt| attempt.is_repeated_by(action))
    }
}

impl Attempt {
    /// The attempt's pending entry, while its host can still report a result.
    fn entry<'a>(&self, cib: NodeRef<'a>) -> Option<Entry<'a>> {
        let host = cluster_nodes(cib).find(|node| node.name().eq_ignore_ascii_case(&self.host))?;
        let entry = host.history(&self.connection)?.last()?;
        let is_own = entry.is_pending() && entry.transition_key() == Some(&self.transition_key);
        (is_own && host.is_member() && host.has_controller()).then_some(entry)
    }

    fn show_as_stopped(&self, input: &mut Document) -> Option<()> {
        let entry = self.entry(input.root())?;
        let history = entry.history()?;
        let last_call = history.entries().filter_map(Entry::call_id).max().unwrap_or(0);
        let (id, history) = (entry.id().to_owned(), history.0.id());
        let key = op_key(&self.connection, &Task::Stop, 0);
        let stop = Record {
            call_id: i64::from(last_call) + 1,
            rc: ocf::OK,
            status: ExecStatus::Done,
            ..Record::pending(&id, &key, &Task::Stop, &self.transition_key)
        };
        stop.write(input, history);
        Some(())
    }

    fn is_repeated_by(&self, action: &Action) -> bool {
        started_connection(action) == Some(&self.connection)
    }

    /// Whether a graph relies on the connection staying stopped, for good or for other actions.
    fn conflicts_with(&self, graph: &Graph) -> bool {
        let actions = || graph.synapses.iter().flat_map(|synapse| &synapse.actions);
        let Some(start) = actions().find(|action| self.is_repeated_by(action)) else { return true };
        let mut earlier = prerequisites(graph, vec![start.header.id]);
        earlier.remove(&start.header.id);
        actions().any(|action| match action.header.operation {
            Task::Stonith => target(action).eq_ignore_ascii_case(&self.connection),
            Task::DoShutdown => target(action).eq_ignore_ascii_case(&self.host),
            _ => {
                action.header.kind == ActionKind::Resource
                    && !action.is_probe()
                    && earlier.contains(&action.header.id)
            }
        })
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
        for grace in self.attempts.recorded.values_mut() {
            self.needs_pass |= grace.take_if(|end| *end <= now).is_some();
        }
        if self.attempts.earlier.extract_if(.., |attempt| attempt.deadline <= now).count() > 0 {
            self.abort(rt, fsm, Abort::restart("Action lost"));
        }
    }

    /// Remembers the attempts that are still in flight when the transition has ended.
    pub(super) fn hand_over_attempts(&mut self, rt: &mut Runtime) {
        for id in std::mem::take(&mut self.attempts.recorded).into_keys() {
            let Some(attempt) = self.take_attempt(id) else { continue };
            let Attempt { connection, host, .. } = &attempt;
            let text = format!(
                "Starting the next transition while {host} is trying to connect to {connection}"
            );
            rt.log(Level::Notice, text);
            self.attempts.earlier.push(attempt);
        }
    }

    fn take_attempt(&mut self, id: u32) -> Option<Attempt> {
        let index = self.find(id.into())?;
        let deadline = self.current.as_mut()?.deadlines.remove(&index)?;
        let action = self.action(index)?;
        Some(Attempt {
            connection: started_connection(action)?.to_owned(),
            host: target(action).to_owned(),
            transition_key: self.key_of(action),
            deadline,
        })
    }
}

fn started_connection(action: &Action) -> Option<&str> {
    let is_start = action.header.operation == Task::Start && is_connection(action);
    action.resource.as_ref().filter(|_| is_start).map(|resource| &*resource.id)
}
