//! Injects the result of an operation that no transition has requested.

use pcmk_types::key::parse_op_key;
use pcmk_types::ocf;
use sched_model::Cluster;

use super::cib::SimulatedCib;
use super::error::{OperationError, SimulationError};
use super::event::{Event, Observer};
use super::history::{AgentSpec, OpResult};
use super::op_spec;

impl SimulatedCib {
    /// Records the result that `spec` describes as `RESOURCE_ACTION_INTERVAL@NODE=RC`, and updates
    /// the fail count if it is a failure. An invalid `spec` is reported as [`Event::Rejected`].
    ///
    /// # Errors
    /// The node is unknown or has several states, or the document has reached a size limit.
    pub fn inject_result(
        &mut self,
        cluster: &Cluster,
        spec: &str,
        now_s: i64,
        observer: Observer<'_>,
    ) -> Result<(), SimulationError> {
        let reject = |observer: Observer<'_>, error| {
            observer(Event::Rejected(error));
            Ok(())
        };
        let (key, node, rc) = match op_spec::parse(spec) {
            Ok(fields) => fields,
            Err(fields) => {
                let error = OperationError::IncompleteSpec { spec: spec.into(), fields };
                return reject(observer, error);
            }
        };
        let Some((rsc, task, interval_ms)) = parse_op_key(key) else {
            let error = OperationError::InvalidKey { spec: spec.into(), key: key.into() };
            return reject(observer, error);
        };
        let Some(found) = cluster.find(rsc) else {
            return reject(observer, OperationError::UnknownResource { resource: rsc.into() });
        };
        let agent = cluster[found].def.agent();
        let agent = AgentSpec {
            class: agent.map(|(class, ..)| class),
            provider: agent.and_then(|(_, provider, _)| provider),
            agent_type: agent.map(|(.., agent_type)| agent_type),
        };
        let result = OpResult {
            rsc,
            task: &task,
            interval_ms,
            rc,
            expected_rc: ocf::OK,
            exit_reason: "Simulated action result",
            action: None,
        };
        let state = self.node_state(node, None)?;
        self.update_fail_count(cluster, state, &result, now_s, observer)?;
        match self.resource_history(state, rsc, rsc, &agent) {
            Ok(history) => Ok(self.record_result(history, &result, now_s)?),
            Err(error) => reject(observer, error),
        }
    }
}
