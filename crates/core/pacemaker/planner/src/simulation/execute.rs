//! Simulates the execution of a transition graph. Every action completes at once, with its
//! expected result unless the caller wants it to fail.

use std::collections::BTreeSet;

use pcmk_types::Task;
use pcmk_types::key::op_key;
use sched_model::Cluster;
use scheduler::Plan;
use transition::{
    Action, ActionIndex, ActionKind, Executor, Graph, GraphExecution, InitiateOutcome, PassStatus,
};

use super::cib::SimulatedCib;
use super::error::{OperationError, SimulationError};
use super::event::{Event, Observer};
use super::history::{AgentSpec, OpResult};
use super::op_spec;

impl SimulatedCib {
    /// Executes the graph of `plan`, and records the results with the time `now_s`. The actions in
    /// `failures`, given as `RESOURCE_ACTION_INTERVAL@NODE=RC`, fail and abort the transition.
    ///
    /// Returns the state of the last pass, which is [`PassStatus::Complete`] if the graph is valid.
    ///
    /// # Errors
    /// A node is unknown or has several states, or the document has reached a size limit.
    pub fn execute(
        &mut self,
        plan: &Plan,
        failures: &[&str],
        now_s: i64,
        observer: Observer<'_>,
    ) -> Result<PassStatus, SimulationError> {
        let cluster = plan.cluster();
        let mut executor =
            SimulatedExecutor { cib: self, cluster, failures, now_s, observer, error: None };
        let last_pass = run_to_end(&mut GraphExecution::new(plan.graph().clone()), &mut executor);
        executor.error.map_or(Ok(last_pass), Err)
    }
}

/// If actions of the graph wait for each other in a loop, returns the IDs of the resources whose
/// actions can never be executed.
pub fn deadlocked_resources(graph: &Graph) -> Option<BTreeSet<String>> {
    let mut execution = GraphExecution::new(graph.clone());
    (run_to_end(&mut execution, &mut AlwaysSucceeds) == PassStatus::Terminated).then(|| {
        let stuck = execution.actions().filter(|(at, _)| !execution.is_confirmed(*at));
        stuck.filter_map(|(_, action)| Some(action.resource.as_ref()?.id.to_string())).collect()
    })
}

/// Makes passes over the graph until one initiates no action, and returns its state.
pub(super) fn run_to_end(
    execution: &mut GraphExecution,
    executor: &mut impl Executor,
) -> PassStatus {
    loop {
        let (pass, _) = execution.run_pass(executor);
        if pass != PassStatus::Active {
            return pass;
        }
    }
}

/// Completes every action without recording it, so that only a loop can leave any behind.
struct AlwaysSucceeds;

impl Executor for AlwaysSucceeds {
    fn allows(&mut self, _: &GraphExecution, _: &Action) -> bool {
        true
    }

    fn initiate(&mut self, _: &Graph, _: ActionIndex, _: &Action) -> InitiateOutcome {
        InitiateOutcome::Done
    }
}

/// Executes actions by writing their results to the simulated CIB.
struct SimulatedExecutor<'a> {
    cib: &'a mut SimulatedCib,
    cluster: &'a Cluster,
    failures: &'a [&'a str],
    now_s: i64,
    observer: Observer<'a>,
    /// The first fatal error. All later actions are refused.
    error: Option<SimulationError>,
}

impl Executor for SimulatedExecutor<'_> {
    fn allows(&mut self, _: &GraphExecution, _: &Action) -> bool {
        true
    }

    fn initiate(&mut self, _: &Graph, _: ActionIndex, action: &Action) -> InitiateOutcome {
        if self.error.is_some() {
            return InitiateOutcome::Refused;
        }
        self.execute_action(action).unwrap_or_else(|error| {
            self.error = Some(error);
            InitiateOutcome::Refused
        })
    }
}

impl SimulatedExecutor<'_> {
    fn execute_action(&mut self, action: &Action) -> Result<InitiateOutcome, SimulationError> {
        let header = &action.header;
        let resource = self.resource_name(action);
        let has_result = header.kind == ActionKind::Resource
            && ![Task::Delete, Task::MetaData, Task::ProbeAgain].contains(&header.operation);
        if let Some(name) = resource.filter(|_| has_result) {
            return self.execute_operation(action, name);
        }
        (self.observer)(Event::ActionExecuted { action, resource });
        let is_fencing = header.kind == ActionKind::Cluster && header.operation == Task::Stonith;
        // Unfencing leaves the node's state as it is.
        if is_fencing
            && action.meta("stonith_action") != Some("on")
            && let Some(node) = &header.node
        {
            self.cib.fence_node(&node.name)?;
        }
        Ok(InitiateOutcome::Done)
    }

    /// The scheduler's name for the resource of an action. For an instance of an anonymous clone,
    /// that is the long ID, which has the instance number.
    fn resource_name<'g>(&self, action: &'g Action) -> Option<&'g str> {
        let resource = action.resource.as_ref()?;
        if self.cluster.find(&resource.id).is_none()
            && let Some(long_id) = &resource.long_id
            && self.cluster.find(long_id).is_some()
        {
            return Some(long_id);
        }
        Some(&resource.id)
    }

    /// Records the result of a resource action, and the fail count if it is made to fail.
    fn execute_operation(
        &mut self,
        action: &Action,
        name: &str,
    ) -> Result<InitiateOutcome, SimulationError> {
        let (Some(resource), Some(node)) = (&action.resource, &action.header.node) else {
            return Ok(InitiateOutcome::Refused);
        };
        // An action with a router runs on a remote node, whose ID is its name.
        let node_id = if action.header.router.is_some() { &node.name } else { &node.uuid };
        let state = self.cib.node_state(&node.name, Some(node_id))?;
        let agent = AgentSpec::from(resource);
        let history = match self.cib.resource_history(state, name, &resource.id, &agent) {
            Ok(history) => history,
            Err(error) => {
                (self.observer)(Event::Rejected(error));
                return Ok(InitiateOutcome::Refused);
            }
        };
        (self.observer)(Event::ActionExecuted { action, resource: Some(name) });
        let expected_rc = action.meta("op_target_rc").and_then(|rc| rc.parse().ok()).unwrap_or(0);
        let failure = self.requested_failure(action, [name, &resource.id], &node.name);
        let result = OpResult {
            rsc: &resource.id,
            task: &action.header.operation,
            interval_ms: action.interval_ms(),
            rc: failure.map_or(expected_rc, |(_, rc)| rc),
            expected_rc,
            exit_reason: "User-injected result",
            action: Some(action),
        };
        if let Some((rsc, rc)) = failure {
            (self.observer)(Event::ActionFailed { action, rc });
            // The fail count names the resource as the specification does.
            let failed = OpResult { rsc, ..result };
            self.cib.update_fail_count(self.cluster, state, &failed, self.now_s, self.observer)?;
        }
        self.cib.record_result(history, &result, self.now_s)?;
        Ok(if failure.is_some() { InitiateOutcome::Failed } else { InitiateOutcome::Done })
    }

    /// Finds the first valid specification that makes an action fail. It may use either of
    /// `names`, with or without an instance number. Returns that name and the result code.
    fn requested_failure<'n>(
        &mut self,
        action: &Action,
        names: [&'n str; 2],
        node: &str,
    ) -> Option<(&'n str, i32)> {
        for spec in self.failures {
            let matches_spec = |name: &&str| {
                let key = op_key(name, &action.header.operation, action.interval_ms());
                let prefix = format!("{key}@{node}=");
                spec.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(&prefix))
            };
            let Some(name) = names.into_iter().find(matches_spec) else { continue };
            match op_spec::leading_number(spec.split_once('=').map_or("", |(_, rc)| rc)) {
                Some(rc) => return Some((name, rc)),
                None => {
                    let error = OperationError::InvalidResultCode { spec: (*spec).to_owned() };
                    (self.observer)(Event::Rejected(error));
                }
            }
        }
        None
    }
}
