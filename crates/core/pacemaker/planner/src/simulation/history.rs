//! Records operation results and fail counts in a simulated CIB, as the controller would.

use cib_status::{History, Record, Times};
use ha_xml::{EditError, NodeId, NodeRef};
use pcmk_types::key::{
    last_entry_id, last_failure_id, notify_key, op_key, unplanned_transition_key,
};
use pcmk_types::score::{INFINITY, readable_score};
use pcmk_types::{ExecStatus, Task, ocf};
use sched_model::Cluster;
use transition::{Action, ActionResource};

use super::cib::{ORIGIN, SimulatedCib};
use super::error::OperationError;
use super::event::{Event, Observer};

const AGENT_CLASSES: [&str; 6] = ["ocf", "stonith", "service", "upstart", "systemd", "lsb"];

/// The agent of a resource, which a new resource history has to name.
pub(super) struct AgentSpec<'a> {
    pub(super) class: Option<&'a str>,
    pub(super) provider: Option<&'a str>,
    pub(super) agent_type: Option<&'a str>,
}

/// The `lrm_resource` element to which a result is written.
#[derive(Clone, Copy)]
pub(super) struct ResourceHistory {
    pub(super) element: NodeId,
    /// Whether the next call ID is 1, whatever entries the element has.
    resets_call_id: bool,
}

/// The result of a simulated operation.
#[derive(Clone, Copy)]
pub(super) struct OpResult<'a> {
    /// The resource's name in the IDs of history entries and in the names of fail counts.
    pub(super) rsc: &'a str,
    pub(super) task: &'a Task,
    pub(super) interval_ms: u32,
    pub(super) rc: i32,
    pub(super) expected_rc: i32,
    /// The exit reason, which is recorded only if `rc` is unexpected.
    pub(super) exit_reason: &'static str,
    /// The action of the graph, or `None` for an injected result.
    pub(super) action: Option<&'a Action>,
}

impl SimulatedCib {
    /// Finds the history of a resource in a node's state, by `name` or else by `history_name`. A
    /// missing one is created with `history_name` as its ID.
    ///
    /// # Errors
    /// There is no history yet, and `agent` is incomplete or invalid.
    pub(super) fn resource_history(
        &mut self,
        state: NodeId,
        name: &str,
        history_name: &str,
        agent: &AgentSpec<'_>,
    ) -> Result<ResourceHistory, OperationError> {
        if let Some(seed) = self.index_seed.filter(|_| !self.document.has_id_index()) {
            self.document.index_ids(seed);
        }
        let found = self.find_history(state, name);
        if let Some(history) = found.or_else(|| self.find_history(state, history_name)) {
            return Ok(history);
        }
        let node_id = self.state_id(state);
        let (class, agent_type) = agent.validate(name, &node_id)?;
        let lrm = self.child_or_new(state, "lrm", Some(&node_id))?;
        let resources = self.child_or_new(lrm, "lrm_resources", None)?;
        let element = self.add_child(resources, "lrm_resource", &[("id", history_name)])?;
        self.set_agent(element, (class, agent.provider, agent_type))?;
        Ok(ResourceHistory { element, resets_call_id: true })
    }

    /// As [`Self::resource_history`], but accepts any agent, and replaces the recorded one.
    pub(super) fn history_with_agent(
        &mut self,
        state: NodeId,
        name: &str,
        agent: (&str, Option<&str>, &str),
    ) -> Result<ResourceHistory, EditError> {
        let lrm = self.child_or_new(state, "lrm", Some(&self.state_id(state)))?;
        let resources = self.child_or_new(lrm, "lrm_resources", None)?;
        let element = self.child_with_id_or_new(resources, "lrm_resource", name)?;
        if agent.1.is_none() {
            self.document.remove_attr(element, "provider");
        }
        self.set_agent(element, agent)?;
        Ok(ResourceHistory { element, resets_call_id: false })
    }

    fn find_history(&self, state: NodeId, name: &str) -> Option<ResourceHistory> {
        let is_on_node = |history: &NodeRef<'_>| {
            history.is("lrm_resource") && history.ancestors().any(|above| above.id() == state)
        };
        let mut found = self.document.by_id(name).filter(is_on_node).map(NodeRef::id);
        let element = found.next()?;
        if found.next().is_none() {
            return Some(ResourceHistory { element, resets_call_id: false });
        }
        // [HISTORY-1] With duplicates, upstream's lookup finds nothing. It then creates a new
        // history, which is merged into the first one. The index is unordered, so scan for that.
        let mut all = self.document.node(state).descendants();
        let first = all.find(|it| it.is("lrm_resource") && it.attr("id") == Some(name))?;
        Some(ResourceHistory { element: first.id(), resets_call_id: true })
    }

    /// Writes the class, provider and type of an agent to an `lrm_resource` element.
    fn set_agent(
        &mut self,
        history: NodeId,
        (class, provider, agent_type): (&str, Option<&str>, &str),
    ) -> Result<(), EditError> {
        self.set_attrs(history, &[("class", class)])?;
        self.set_attrs(history, provider.map(|provider| ("provider", provider)).as_slice())?;
        self.set_attrs(history, &[("type", agent_type)])?;
        Ok(())
    }

    /// Writes a result to a history, with the next call ID. `now_s` is in seconds since the epoch.
    pub(super) fn record_result(
        &mut self,
        history: ResourceHistory,
        result: &OpResult<'_>,
        now_s: i64,
    ) -> Result<(), EditError> {
        let element = self.document.node(history.element);
        let call_ids = element.elements().filter_map(|op| op.attr("call-id")?.parse::<i64>().ok());
        let highest = call_ids.max().filter(|_| !history.resets_call_id).unwrap_or(0);
        let call_id = highest.max(0).saturating_add(1);
        let entries = HistoryEntries::for_result(result);
        let node = History(element).node().map(|state| state.name().to_owned()).unwrap_or_default();
        let digest = result.action.map(|action| {
            let all = action.attributes.iter().chain(&action.parameters);
            sched_model::digest::operation_digest(all.map(|(name, value)| (&**name, &**value)))
        });
        let migration = result.action.filter(|_| result.task.is_migration());
        for id in &entries.ids {
            let record = Record {
                id,
                key: &entries.key,
                task: entries.task,
                interval_ms: result.interval_ms,
                transition_key: &unplanned_transition_key(call_id, result.expected_rc),
                call_id,
                rc: entries.rc,
                status: ExecStatus::Done,
                origin: Some(ORIGIN),
                feature_set: Some(&self.feature_set.to_string()),
                reason: Some(entries.exit_reason),
                on_node: self.feature_set.drops_pacemaker_1_status().then_some(&node),
                times: Some(Times::at(now_s)),
                migration: ["migrate_source", "migrate_target"].map(|end| migration?.meta(end)),
                digest: digest.as_deref(),
            };
            record.write(&mut self.document, history.element);
        }
        self.bump_num_updates()
    }

    /// Counts a failed operation as the controller does: a failed stop, and a failed start if
    /// `start-failure-is-fatal` is set, count as `INFINITY`, and any other failure as one more.
    pub(super) fn update_fail_count(
        &mut self,
        cluster: &Cluster,
        state: NodeId,
        result: &OpResult<'_>,
        now_s: i64,
        observer: Observer<'_>,
    ) -> Result<(), EditError> {
        let OpResult { rsc, task, interval_ms, rc, .. } = *result;
        // "Not running" is the normal result of a probe.
        if rc == ocf::OK || (rc == ocf::NOT_RUNNING && interval_ms == 0) {
            return Ok(());
        }
        let count_name = format!("fail-count-{rsc}#{task}_{interval_ms}");
        let count = self.fail_count(state, &count_name).saturating_add(1);
        let is_fatal =
            *task == Task::Stop || (*task == Task::Start && cluster.options.start_failure_fatal);
        let count = readable_score(if is_fatal { INFINITY } else { count });
        let time_name = format!("last-failure-{rsc}#{task}_{interval_ms}");
        let node_id = self.state_id(state);
        for (name, value) in [(count_name, count), (time_name, now_s.to_string())] {
            observer(Event::AttributeSet { node_id: &node_id, name: &name, value: &value });
            self.set_transient(state, &name, &value)?;
        }
        Ok(())
    }
}

impl<'a> AgentSpec<'a> {
    /// Returns the class and the type. `resource` and `node_id` are for the error message.
    fn validate(
        &self,
        resource: &str,
        node_id: &str,
    ) -> Result<(&'a str, &'a str), OperationError> {
        let resource = resource.to_owned();
        let (Some(class), Some(agent_type)) = (self.class, self.agent_type) else {
            return Err(OperationError::MissingAgent { resource, node_id: node_id.to_owned() });
        };
        if !AGENT_CLASSES.iter().any(|known| known.eq_ignore_ascii_case(class)) {
            return Err(OperationError::InvalidClass { resource, class: class.to_owned() });
        }
        if class.eq_ignore_ascii_case("ocf") && self.provider.is_none() {
            return Err(OperationError::MissingProvider { resource });
        }
        Ok((class, agent_type))
    }
}

impl<'a> From<&'a ActionResource> for AgentSpec<'a> {
    fn from(resource: &'a ActionResource) -> Self {
        Self {
            class: resource.class.as_deref(),
            provider: resource.provider.as_deref(),
            agent_type: resource.agent.as_deref(),
        }
    }
}

/// The IDs of the history entries that a result is written to, and their common content.
struct HistoryEntries<'a> {
    ids: Vec<String>,
    key: String,
    task: &'a Task,
    rc: i32,
    exit_reason: &'static str,
}

impl<'a> HistoryEntries<'a> {
    fn for_result(result: &OpResult<'a>) -> Self {
        let (rsc, interval_ms) = (result.rsc, result.interval_ms);
        // A reload is recorded as a start, whose digest then covers the new parameters.
        let task = if result.task.is_reload() { &Task::Start } else { result.task };
        let key = op_key(rsc, task, interval_ms);
        let single = |id: String| (vec![id], result.rc, "");
        let (ids, rc, exit_reason) = if *task == Task::Notify {
            // A notification is always recorded as successful.
            let meta = |name| result.action.and_then(|action| action.meta(name));
            let meta = |name| meta(name).unwrap_or_default();
            (vec![notify_key(rsc, meta("notify_type"), &meta("notify_operation").into())], 0, "")
        } else if result.task.is_migration() {
            single(key.clone())
        } else if result.rc != result.expected_rc {
            let mut ids = vec![last_failure_id(rsc)];
            if interval_ms == 0 {
                ids.push(last_entry_id(rsc));
            }
            (ids, result.rc, result.exit_reason)
        } else if interval_ms > 0 {
            single(key.clone())
        } else {
            single(last_entry_id(rsc))
        };
        Self { ids, key, task, rc, exit_reason }
    }
}
