//! The probe of a claimed resource, whose agent or parameters may differ from the configured ones.

use cib_status::UNCHECKED_PROBE;
use claims::{Claim, Role, SECOND_PROBE, SUPERSEDED, State, same_parameters};
use pcmk_types::key::{parse_transition_key, transition_key};
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::{Now, mutant};

use crate::local_resources::claims::{found_nothing, outcome};
use crate::local_resources::op::{
    ActiveOp, Agent, OP_PARAMETERS, Op, Parameters, agent_of, for_instance, is_op_parameter,
};
use crate::local_resources::resources::LocalResources;

impl LocalResources {
    /// [CLAIM-5] Chooses the parameters for the probe of a claimed resource, which `agent` runs. If
    /// the claim differs from the configuration, `probe` checks one of them, and the other is
    /// returned for a second probe.
    pub(crate) fn choose_probe_parameters(
        &self,
        probe: &mut Op,
        agent: &Agent,
        configured_agent: Option<Agent>,
    ) -> Option<(Agent, Parameters)> {
        let claim = self.claims.get(&probe.rsc).filter(|_| probe.is_probe())?;
        if agent_of(claim) != *agent || mutant::active("CLAIM-5/weaken") {
            return None;
        }
        let mut configured = probe.agent_parameters();
        // The ledger accepts only the claim's own parameters as evidence.
        let mut base = probe.parameters.clone();
        base.remove(OP_PARAMETERS);
        let claimed = for_instance(&base, &claim.parameters, &probe.action);
        if agent.is_connection() {
            // [SCHED-75] The probe finds the open connection, whatever address is configured now.
            if probe.meta("container").is_none() {
                probe.parameters = claimed;
            }
            return None;
        }
        if let Some(other) = configured_agent.filter(|it| it != agent && !it.is_connection()) {
            return Some((other, std::mem::replace(&mut probe.parameters, claimed)));
        }
        if same_parameters(&claim.parameters, &configured) {
            return None;
        }
        // A start or probe can have extra parameters, which show no change of the configuration.
        configured.retain(|name, _| !is_op_parameter(&probe.parameters, name));
        let mut shared = claim.parameters.clone();
        shared.retain(|name, _| configured.contains_key(name));
        // After a refresh, a service that the new parameters find active needs no restart.
        if claim.state == State::Refreshed
            || self.differ_only_in_credentials(agent, &shared, &configured)
        {
            return Some((agent.clone(), claimed));
        }
        Some((agent.clone(), std::mem::replace(&mut probe.parameters, claimed)))
    }

    /// Runs the second probe if the first has found nothing, or has failed after a refresh. Returns
    /// whether it did.
    pub(crate) fn probe_again(&mut self, now: Now, first: &Op) -> bool {
        let (rsc, at) = (&first.rsc, (first.rsc.clone(), first.call_id));
        let is_refreshed = self.claims.get(rsc).is_some_and(|it| it.state == State::Refreshed);
        // After an error, the second probe only shows which parameters the stop needs.
        let has_failed = is_refreshed
            && matches!(first.status, Some(ExecStatus::Done | ExecStatus::Timeout))
            && !(found_nothing(first) || found_service(first));
        let is_needed =
            (found_nothing(first) || has_failed) && !first.is_deleted && self.is_ready();
        // While the claim stands, its agent must stay registered for the stop.
        let is_possible = |active: &&mut ActiveOp| {
            let second = active.second_probe.as_ref();
            self.claims.get(rsc).is_none() || second.is_some_and(|it| it.0 == active.agent)
        };
        let second = self.active.get_mut(&at).filter(|_| is_needed).filter(is_possible);
        let second = second.and_then(|it| it.second_probe.take());
        let Some(((agent, mut parameters), active)) =
            second.and_then(|it| Some((it, self.active.remove(&at)?)))
        else {
            return false;
        };
        if agent != active.agent {
            self.replace_agent(rsc, &agent);
        } else if self.claims.get(rsc).is_some() {
            // Without a claim, this probe has the configured parameters, and its errors count.
            parameters.insert(SECOND_PROBE.to_owned(), "true".to_owned());
        }
        let op = Op { parameters, ..active.op };
        // Otherwise the DC could time the probe out, and request a stop before the claim is decided.
        self.extend_dc_timeout(now, &op, op.timeout_ms);
        let first_failure = has_failed.then(|| Box::new(first.clone()));
        self.link.execute(&mut self.out, ActiveOp { op, agent, first_failure, ..active });
        true
    }

    /// [CLAIM-5] Chooses the result to report for the probe of a claim. It is no failure if it has
    /// only found another role, or if the claim's parameters were wrong and an administrator has
    /// corrected them.
    pub(crate) fn conclude_probe(&self, probe: &mut Op) {
        if !probe.is_probe() || probe.status.is_none() {
            return;
        }
        let active = self.active.get(&(probe.rsc.clone(), probe.call_id));
        let is_second = probe.parameters.contains_key(SECOND_PROBE);
        if let Some(first) = active.and_then(|it| it.first_failure.as_deref()) {
            *probe = Op { call_id: probe.call_id, is_deleted: probe.is_deleted, ..first.clone() };
        } else if is_second && self.claims.get(&probe.rsc).is_none() {
            probe.set_result(ocf::NOT_RUNNING, ExecStatus::Done, None);
        }
        // The transition's further actions have the configured parameters, which may name another
        // service. A probe that was expected to find nothing aborts it without counting as a failure.
        let is_reconfigured = is_second || active.is_some_and(|it| it.second_probe.is_some());
        let key = probe.transition_key.as_deref().and_then(parse_transition_key);
        if let Some((action, number, expected, dc)) = key
            && (expected == ocf::PROMOTED && probe.exit == ocf::OK
                || is_reconfigured && found_service(probe))
        {
            probe.transition_key = Some(transition_key(action, number, ocf::NOT_RUNNING, dc));
        }
    }

    /// [CLAIM-19] Marks the actions that were waiting behind one that has just failed.
    pub(crate) fn note_failure(&mut self, op: &Op) {
        if !is_failed_change(op) {
            return;
        }
        let all = self.active.values_mut().chain(self.link.unconfirmed_mut());
        all.filter(|it| it.op.rsc == op.rsc).for_each(|it| it.follows_failure = true);
    }

    /// [CLAIM-19] Cancels a probe whose result would replace a failure that the DC did not know of
    /// when it requested the probe.
    pub(crate) fn discard_outdated_probe(&self, probe: &mut Op) {
        if !probe.is_probe() || !probe.has_failed() {
            return;
        }
        let follows_failure = match self.active.get(&(probe.rsc.clone(), probe.call_id)) {
            Some(active) => active.follows_failure,
            // An earlier controller has requested the probe, before any result that this one has.
            None => {
                let deferred = self.deferred_results.iter().map(|it| &it.op);
                let mut results =
                    deferred.filter(|it| it.rsc == probe.rsc).chain(self.last_result(&probe.rsc));
                probe.status == Some(ExecStatus::Done) && results.any(is_failed_change)
            }
        };
        if follows_failure {
            probe.set_result(probe.exit, ExecStatus::Cancelled, None);
        }
    }

    /// [CLAIM-20] The claim that a probe verifies, if its last action has ended without success and
    /// the history has no result of it.
    pub(crate) fn lost_failure(&self, probe: &Op) -> Option<Claim> {
        let is_unreported = probe.is_probe()
            && self.is_unverified(&probe.rsc)
            && self.deferred_results.iter().all(|it| it.op.rsc != probe.rsc);
        self.claims.get(&probe.rsc).filter(|it| is_unreported && it.state.has_failed()).cloned()
    }

    /// [CLAIM-3] Turns "not running" into a failure if an action was left unfinished, so that any
    /// DC stops the resource before it starts it elsewhere. After a lost failure, it also does so if
    /// the probe has found the service.
    pub(crate) fn distrust_probe(&self, probe: &mut Op, lost_failure: Option<&Claim>) {
        let claim = self.claims.get(&probe.rsc).filter(|_| found_nothing(probe));
        let lost = lost_failure.filter(|_| found_service(probe));
        let must_stop = |cause: String| format!("{cause}, so the resource must be stopped");
        // [PLAN-20] The DC would repeat the probe without end if its reason stayed the same.
        let is_repeated = probe.parameters.contains_key(SUPERSEDED);
        let (reason, role) = match claim.or(lost) {
            Some(Claim {
                state: State::Unfinished { action: Task::Monitor, .. }, role, ..
            }) if !is_repeated => (UNCHECKED_PROBE.to_owned(), role),
            Some(Claim { state: State::Unfinished { action, .. }, role, .. }) => {
                (must_stop(format!("An earlier {} did not complete", action.as_str())), role)
            }
            Some(Claim { migration: Some(migration), role, .. }) => (
                must_stop(format!("No stop has followed the migration to {}", migration.target)),
                role,
            ),
            _ => return,
        };
        let found_role = outcome(probe).and_then(claims::Outcome::found_role);
        let exit = if *role == Role::Promoted || found_role == Some(Role::Promoted) {
            ocf::FAILED_PROMOTED
        } else {
            ocf::UNKNOWN_ERROR
        };
        probe.set_result(exit, ExecStatus::Done, Some(&reason));
    }
}

/// Whether a result is the recorded failure of a start, stop, promotion, demotion or reload.
fn is_failed_change(op: &Op) -> bool {
    let is_change = op.interval_ms == 0 && !op.is_probe() && !op.action.is_migration();
    is_change && op.has_failed() && op.is_recorded() && !op.is_deleted
}

fn found_service(probe: &Op) -> bool {
    outcome(probe).is_some_and(|it| it.found_role().is_some())
}
