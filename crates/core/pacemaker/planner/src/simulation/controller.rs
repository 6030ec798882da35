//! Executes a transition with all the effects that the controllers would write to the CIB, so that
//! the next transition can be scheduled from the result.

use std::collections::BTreeSet;

use cib_status::{Entry, History, NodeState};
use ha_xml::{Document, EditError, NodeId, NodeRef};
use pcmk_types::key::{clone_strip, last_entry_id, op_key, transition_magic};
use pcmk_types::{ExecStatus, Task, ocf};
use transition::{
    Action, ActionIndex, ActionKind, ActionResource, Executor, Graph, GraphExecution,
    InitiateOutcome,
};

use super::cib::{NodeChange, SimulatedCib};
use super::error::SimulationError;
use super::execute::run_to_end;
use super::history::{OpResult, ResourceHistory};

/// How far a transition gets. Actions are given by their IDs in the graph.
#[derive(Debug, Default)]
pub struct Progress {
    /// The actions that succeed, in the order of their execution.
    pub completed: Vec<u32>,
    /// The actions that cannot succeed, that wait for such an action, or that wait for each other.
    pub stuck: BTreeSet<u32>,
}

impl SimulatedCib {
    /// Executes `graph` at the time `now_s`. Each action that `can_succeed` has its expected
    /// result, and the others never complete.
    ///
    /// # Errors
    /// A node has several states, or the document has reached a size limit.
    pub fn run_transition(
        &mut self,
        graph: &Graph,
        now_s: i64,
        can_succeed: &dyn Fn(&Action) -> bool,
    ) -> Result<Progress, SimulationError> {
        let mut execution = GraphExecution::new(graph.clone());
        // The actions that never complete must not use up the limit.
        execution.set_batch_limit(0);
        let mut controllers =
            Controllers { cib: self, now_s, can_succeed, completed: Vec::new(), error: None };
        run_to_end(&mut execution, &mut controllers);
        let stuck = execution.actions().filter(|(at, _)| !execution.is_confirmed(*at));
        let stuck = stuck.map(|(_, action)| action.header.id).collect();
        controllers.error.map_or(Ok(Progress { completed: controllers.completed, stuck }), Err)
    }

    /// Lets the actions that are in flight succeed, because the DC waits for them before it
    /// schedules again. Returns their names, such as "start of web on n1". Attempts to connect to
    /// the remote nodes in `down` stay pending.
    ///
    /// # Errors
    /// The document has reached a size limit.
    pub fn complete_pending(
        &mut self,
        down: &BTreeSet<String>,
    ) -> Result<Vec<String>, SimulationError> {
        let (before, mut names) = (self.document.snapshot(), Vec::new());
        let reports =
            |it: &NodeState<'_>| it.is_member() && (it.is_remote() || it.has_controller());
        let is_in_flight =
            |it: &Entry<'_>| it.is_pending() && !it.is_last_failure() && it.task() != Task::Monitor;
        for node in cib_status::nodes(before.root()).filter(reports) {
            for history in node.histories() {
                for entry in history.entries().filter(is_in_flight) {
                    let is_futile = entry.task() == Task::Start && down.contains(history.id());
                    if entry.claim().is_some() || is_futile {
                        continue;
                    }
                    let latest = history.entries().filter_map(Entry::call_id).max().unwrap_or(0);
                    let key = entry.transition_key().unwrap_or_default();
                    let result = [
                        ("call-id", &*latest.saturating_add(1).to_string()),
                        ("rc-code", "0"),
                        ("op-status", "0"),
                        ("transition-magic", &transition_magic(ExecStatus::Done, ocf::OK, key)),
                    ];
                    self.set_attrs(entry.0.id(), &result)?;
                    if entry.task() == Task::MigrateTo {
                        let mut targets = cib_status::nodes(before.root()).filter(reports);
                        let target = targets.find(|it| Some(it.name()) == entry.migration_target());
                        if let Some(on_target) = target.and_then(|it| it.history(history.id())) {
                            self.complete_migration(entry.0.id(), on_target)?;
                        }
                    }
                    names.push(format!("{} of {} on {}", entry.task(), history.id(), node.name()));
                }
            }
        }
        Ok(names)
    }

    /// Records the `migrate_from` that follows a `migrate_to`, even in an aborted transition.
    fn complete_migration(
        &mut self,
        migrate_to: NodeId,
        target: History<'_>,
    ) -> Result<(), EditError> {
        let id = op_key(target.id(), &Task::MigrateFrom, 0);
        if let Some(earlier) = target.entry(&id) {
            self.document.remove(earlier.0.id())?;
        }
        // The copy has the migration's ends, and the digests of the parameters that it began with.
        let source = Document::from_node(self.document.node(migrate_to));
        let entry = self.document.insert_copy(target.0.id(), None, source.root())?;
        let latest = target.entries().filter_map(Entry::call_id).max().unwrap_or(0);
        let attrs = [
            ("id", &*id),
            ("operation_key", &id),
            ("operation", Task::MigrateFrom.as_str()),
            ("on_node", Entry(source.root()).migration_target().unwrap_or_default()),
            ("call-id", &latest.saturating_add(1).to_string()),
        ];
        self.set_attrs(entry, &attrs).map(drop)
    }

    fn apply(&mut self, action: &Action, now_s: i64) -> Result<(), SimulationError> {
        let header = &action.header;
        // The fencing of a guest node is the only pseudo-action with an effect.
        let has_effect = header.kind != ActionKind::Pseudo || header.operation == Task::Stonith;
        let Some(node) = header.node.as_ref().filter(|_| has_effect) else { return Ok(()) };
        let state = self.node_state(&node.name, Some(&node.uuid))?;
        match (&header.operation, &action.resource) {
            (Task::Stonith, _) if action.meta("stonith_action") == Some("on") => {
                self.replace_transient(state, cib_status::UNFENCED, &now_s.to_string())?;
                for name in ["digests-all", "digests-secure"] {
                    let digests = action.meta(name);
                    self.replace_transient(state, &format!("#{name}"), digests.unwrap_or(""))?;
                }
            }
            (Task::Stonith, _) if NodeState(self.document.node(state)).is_remote() => {
                self.set_attrs(state, &[("in_ccm", "false")])?;
                if header.kind != ActionKind::Pseudo {
                    self.set_attrs(state, &[("node_fenced", &now_s.to_string())])?;
                }
                self.remove_children(state, |it| it.is("lrm"))?;
                // The agents in a restarted guest are assumed to set their scores again.
                self.remove_pairs(state, |name| !name.starts_with("master-"))?;
            }
            (Task::Stonith, _) => self.change_node(&node.name, NodeChange::Down)?,
            // The history stays, because it has the shutdown locks.
            (Task::DoShutdown, _) => {
                self.set_attrs(state, &[("expected", "down")])?;
                self.leave(state)?;
            }
            (Task::Notify | Task::MetaData | Task::ProbeAgain, _) | (_, None) => {}
            (Task::Cancel | Task::ClearFailcount | Task::Delete | Task::LrmDelete, Some(rsc)) => {
                self.erase(state, action, &self.history_name(state, rsc))?;
            }
            (_, Some(resource)) => self.record(state, action, resource, now_s)?,
        }
        Ok(())
    }

    /// The ID of a resource's history on a node. Old releases recorded the instance of an anonymous
    /// clone with a number, which need not be its present one.
    fn history_name(&self, state: NodeId, resource: &ActionResource) -> String {
        let numbered = resource.long_id.as_ref().and_then(|_| {
            let mut all = NodeState(self.document.node(state)).histories();
            all.find(|it| *clone_strip(it.id()) == *resource.id && crate::may_be_active(*it))
        });
        numbered.map_or(&*resource.id, History::id).to_owned()
    }

    /// Applies an action that removes a monitor, the failures or the whole history of a resource.
    fn erase(&mut self, state: NodeId, action: &Action, rsc: &str) -> Result<(), EditError> {
        let task = &action.header.operation;
        if *task != Task::Cancel {
            self.remove_pairs(state, |name| {
                let key = name.strip_prefix("fail-count-").or(name.strip_prefix("last-failure-"));
                let id = key.and_then(|key| key.split('#').next());
                id.is_some_and(|id| id == rsc || clone_strip(id) == rsc)
            })?;
        }
        let history = NodeState(self.document.node(state)).history(rsc);
        let Some(history) = history.map(|it| it.0.id()) else { return Ok(()) };
        match task {
            Task::Cancel => {
                let cancelled = action.meta("operation").map_or(Task::Monitor, Task::from);
                let key = op_key(rsc, &cancelled, action.interval_ms());
                self.remove_children(history, |it| it.xml_id() == Some(&key))
            }
            Task::ClearFailcount => self.remove_children(history, |it| Entry(it).is_last_failure()),
            _ => self.document.remove(history),
        }
    }

    fn record(
        &mut self,
        state: NodeId,
        action: &Action,
        resource: &ActionResource,
        now_s: i64,
    ) -> Result<(), SimulationError> {
        let (task, interval_ms) = (&action.header.operation, action.interval_ms());
        let [class, agent] =
            [&resource.class, &resource.agent].map(|it| it.as_deref().unwrap_or(""));
        let agent = (class, resource.provider.as_deref(), agent);
        let name = self.history_name(state, resource);
        let history = self.history_with_agent(state, &name, agent)?;
        let rc = action.meta("op_target_rc").and_then(|rc| rc.parse().ok()).unwrap_or(ocf::OK);
        // The graph may expect a resource on a guest that the same graph has restarted since.
        let is_empty = History(self.document.node(history.element)).entries().next().is_none();
        let rc = if action.is_probe() && is_empty { ocf::NOT_RUNNING } else { rc };
        if let Some(since_s) = action.shutdown_lock {
            self.set_attrs(history.element, &[("shutdown-lock", &since_s.to_string())])?;
        }
        // [LRM-15] A reload leaves a promoted instance promoted.
        let keeps_promotion = task.is_reload()
            && crate::status::may_be_promoted(History(self.document.node(history.element)));
        let result = OpResult {
            rsc: &name,
            task: if keeps_promotion { &Task::Promote } else { task },
            interval_ms,
            rc,
            expected_rc: rc,
            exit_reason: "",
            action: Some(action),
        };
        self.record_with_digests(history, &result, now_s)?;
        if *task == Task::Stop {
            // A stop ends the monitors. Old releases also kept an entry for each other action.
            let is_obsolete = |it: Entry<'_>| {
                !it.is_last_failure() && !it.task().is_migration() && it.task() != Task::Stop
            };
            self.remove_children(history.element, |it| Entry::of(it).is_some_and(is_obsolete))?;
        }
        if History(self.document.node(history.element)).is_connection() {
            self.update_remote_state(&resource.id, task)?;
        }
        Ok(())
    }

    /// Records a result with the digests of the parameters that the agent would have received.
    fn record_with_digests(
        &mut self,
        history: ResourceHistory,
        result: &OpResult<'_>,
        now_s: i64,
    ) -> Result<(), EditError> {
        // [LRM-6] A demotion gets the parameters of the active instance, so a restart or reload
        // that was due before it is still due afterwards.
        let kept = History(self.document.node(history.element))
            .entry(&last_entry_id(result.rsc))
            .filter(|it| *result.task == Task::Demote && it.task() != Task::Stop)
            .and_then(|it| Some((it.0.id(), it.0.attr("op-digest")?.to_owned())));
        self.record_result(history, result, now_s)?;
        if let Some((entry, digest)) = kept {
            self.document.set_attr(entry, "op-digest", &digest)?;
            return Ok(());
        }
        // The overwritten entry may have a restart digest of the old parameters. The new digest of
        // all parameters is enough, because the configuration does not change again.
        let entries = History(self.document.node(history.element)).entries();
        if let Some(entry) = entries.max_by_key(|it| it.call_id()).map(|it| it.0.id()) {
            self.document.remove_attr(entry, "op-restart-digest");
        }
        Ok(())
    }

    /// Updates the membership of a remote node after an action on its connection.
    fn update_remote_state(&mut self, node: &str, task: &Task) -> Result<(), SimulationError> {
        let attrs: &[_] = match task {
            Task::Start => &[("remote_node", "true"), ("in_ccm", "true"), ("node_fenced", "0")],
            // A migration ends with a stop on the source, which leaves the node connected.
            Task::Stop if !crate::status::runs_on_a_member(self.document.root(), node) => {
                &[("remote_node", "true"), ("in_ccm", "false")]
            }
            _ => return Ok(()),
        };
        let state = self.node_state(node, Some(node))?;
        self.set_attrs(state, attrs)?;
        Ok(())
    }

    /// Sets a transient attribute, whatever ID its present value has.
    pub(super) fn replace_transient(
        &mut self,
        state: NodeId,
        name: &str,
        value: &str,
    ) -> Result<(), EditError> {
        self.remove_pairs(state, |it| it == name)?;
        self.set_transient(state, name, value)
    }

    pub(super) fn remove_pairs(
        &mut self,
        ancestor: NodeId,
        has_name: impl Fn(&str) -> bool,
    ) -> Result<(), EditError> {
        let pairs = self.document.node(ancestor).descendants().filter(|it| it.is("nvpair"));
        let pairs = pairs.filter(|it| it.attr("name").is_some_and(&has_name));
        let pairs: Vec<NodeId> = pairs.map(NodeRef::id).collect();
        pairs.into_iter().try_for_each(|pair| self.document.remove(pair))
    }

    pub(super) fn remove_children(
        &mut self,
        parent: NodeId,
        selects: impl Fn(NodeRef<'_>) -> bool,
    ) -> Result<(), EditError> {
        let children = self.document.node(parent).elements().filter(|it| selects(*it));
        let children: Vec<NodeId> = children.map(NodeRef::id).collect();
        children.into_iter().try_for_each(|child| self.document.remove(child))
    }
}

/// Stands for the controllers of all nodes.
struct Controllers<'a> {
    cib: &'a mut SimulatedCib,
    now_s: i64,
    can_succeed: &'a dyn Fn(&Action) -> bool,
    completed: Vec<u32>,
    error: Option<SimulationError>,
}

impl Executor for Controllers<'_> {
    fn allows(&mut self, _: &GraphExecution, _: &Action) -> bool {
        true
    }

    fn initiate(&mut self, _: &Graph, _: ActionIndex, action: &Action) -> InitiateOutcome {
        if !(self.can_succeed)(action) {
            return InitiateOutcome::Sent;
        }
        if let Err(error) = self.cib.apply(action, self.now_s) {
            self.error = Some(error);
            return InitiateOutcome::Refused;
        }
        self.completed.push(action.header.id);
        InitiateOutcome::Done
    }
}
