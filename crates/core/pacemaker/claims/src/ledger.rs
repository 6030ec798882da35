//! The rules by which actions create, change and release claims.

use std::collections::{BTreeMap, BTreeSet};
use std::str::SplitWhitespace;

use pcmk_types::boolean::is_true;
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::mutant;

use crate::{Agent, Claim, Migration, Parameters, Role, State, same_parameters};

const META: &str = "CRM_meta_";
/// The meta-attribute that marks a second probe, which follows a probe with other parameters that
/// has found nothing.
pub const SECOND_PROBE: &str = "CRM_meta_is_second_probe";
/// [CLAIM-14] The meta-attribute of a stop or probe on the target of a pending migration.
pub const MIGRATION_PENDING: &str = "CRM_meta_migration_pending";
/// [PLAN-20] The meta-attribute of a probe whose resource has all its instances on other nodes.
pub const SUPERSEDED: &str = "CRM_meta_is_superseded";
/// The keys under which an instance awaits the post-stop of a peer whose node has returned
/// [CLAIM-13] or was fenced [CLAIM-16].
pub const MISSED_STOPS: [Task; 2] = [Task::Stopped, Task::Stonith];

/// An action that does not recur.
#[derive(Clone, Copy, Debug)]
pub struct Call<'a> {
    /// The resource's ID.
    pub rsc: &'a str,
    /// The resource's agent.
    pub agent: &'a Agent,
    /// The action's name. `monitor` is a probe.
    pub action: &'a Task,
    /// The agent's parameters and the action's meta-attributes.
    pub parameters: &'a [(String, String)],
    /// The action's timeout.
    pub timeout_ms: u32,
    /// When the action began, in seconds since 1970.
    pub began_s: i64,
}

/// How a [`Call`] ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// Whether the agent ran to its end.
    pub status: ExecStatus,
    /// The OCF exit status.
    pub exit: i32,
}

/// The claims of one node, and the services that are migrating to it, by resource ID.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Ledger {
    claims: BTreeMap<String, Claim>,
    /// The claims that the node will have once these services may have arrived.
    arrivals: BTreeMap<String, Claim>,
}

impl Ledger {
    /// The claim on a resource.
    pub fn get(&self, rsc: &str) -> Option<&Claim> {
        self.claims.get(rsc)
    }

    /// All claims, in the order of their resources' IDs.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Claim)> {
        self.claims.iter().map(|(rsc, claim)| (rsc.as_str(), claim))
    }

    /// Adds a claim that was stored or received.
    pub fn restore(&mut self, rsc: String, claim: Claim) {
        self.claims.insert(rsc, claim);
    }

    /// [CLAIM-1] Records what an action may do, before it runs.
    pub fn begin(&mut self, call: &Call<'_>) {
        let creates_claim = match call.action {
            Task::Start | Task::Promote => true,
            Task::MigrateFrom => !mutant::active("CLAIM-1/weaken"),
            // The target of an interrupted migration has the resource without a claim.
            Task::Stop => !self.claims.contains_key(call.rsc),
            Task::Demote | Task::MigrateTo => false,
            Task::Reload | Task::ReloadAgent | Task::Notify => {
                return self.set_busy(call.rsc, call.timeout_ms);
            }
            _ => return,
        };
        if creates_claim && !mutant::active("CLAIM-1/remove") {
            self.claim(call);
        }
        let Some(claim) = self.claims.get_mut(call.rsc) else { return };
        claim.state = call.unfinished(call.timeout_ms);
        claim.migration = call.migration();
        if *call.action == Task::Promote {
            claim.role = Role::Promoted;
        } else if *call.action == Task::Start && call.meta("notify").is_some_and(is_true) {
            // A starting instance gets no pre-notification.
            claim.await_notification(&Task::Start, call.notified_nodes("start"));
        }
    }

    /// The service that is migrating to this node, until an action has accounted for it.
    pub fn arrival(&self, rsc: &str) -> Option<&Claim> {
        self.arrivals.get(rsc)
    }

    /// All expected arrivals, in the order of their resources' IDs.
    pub fn arrivals(&self) -> impl Iterator<Item = (&str, &Claim)> {
        self.arrivals.iter().map(|(rsc, arrival)| (rsc.as_str(), arrival))
    }

    /// [CLAIM-12] Records a service whose migration to this node begins, or a stored arrival.
    pub fn expect_arrival(&mut self, rsc: String, arrival: Claim) {
        self.arrivals.insert(rsc, arrival);
    }

    /// [CLAIM-14] Applies an action to its resource's expected arrival, before [`Self::begin`].
    pub fn update_arrival(&mut self, call: &Call<'_>) {
        if call.parameters.iter().any(|(name, _)| name == MIGRATION_PENDING) {
            // A node that has missed the announcement learns of the migration here.
            let arrival = || Claim::new(call.agent.clone(), call.agent_parameters());
            self.arrivals.entry(call.rsc.to_owned()).or_insert_with(arrival);
        } else if matches!(call.action, Task::MigrateFrom | Task::Stop | Task::Start) {
            // These create a claim.
            self.arrivals.remove(call.rsc);
        } else if *call.action == Task::Monitor
            && let Some((rsc, arrival)) = self.arrivals.remove_entry(call.rsc)
        {
            // [CLAIM-5] With a claim, the probe also looks for the announced parameters.
            self.claims.entry(rsc).or_insert(arrival);
        }
    }

    /// [CLAIM-2] Applies the result of an action. Only evidence releases a claim.
    pub fn complete(&mut self, call: &Call<'_>, outcome: Outcome) {
        self.set_busy(call.rsc, 0);
        match call.action {
            _ if outcome.status == ExecStatus::Cancelled => {}
            Task::Monitor => self.on_probe(call, outcome),
            Task::Notify => self.on_notification(call),
            Task::Stop if call.has_stopped(outcome) => self.release(call.rsc),
            Task::Start | Task::Promote | Task::MigrateFrom => self.on_activation(call, outcome),
            Task::Stop | Task::Demote | Task::MigrateTo => {
                let Some(claim) = self.claims.get_mut(call.rsc) else { return };
                claim.state =
                    if outcome.is_success() { State::Settled } else { call.unfinished(0) };
                if *call.action == Task::Demote && outcome.is_success() {
                    claim.role = Role::Started;
                } else if outcome.found_role() == Some(Role::Promoted) {
                    claim.role = Role::Promoted;
                }
            }
            Task::Reload | Task::ReloadAgent if outcome.is_success() => {
                if let Some(claim) = self.claims.get_mut(call.rsc) {
                    claim.parameters = call.agent_parameters();
                }
            }
            _ => {}
        }
    }

    /// Marks a claim as refreshed, because an administrator has cleaned up or refreshed the
    /// resource.
    pub fn refresh(&mut self, rsc: &str) {
        if let Some(claim) = self.claims.get_mut(rsc) {
            claim.state = State::Refreshed;
        }
    }

    /// [CLAIM-13] Makes each instance that has a peer on a returning node ask for a post-stop, in
    /// case that peer has stopped. Returns whether there is such an instance.
    pub fn on_node_returned(&mut self, node: &str) -> bool {
        let mut has_peer = false;
        for claim in self.claims.values_mut().filter(|claim| claim.peers.contains(node)) {
            claim.await_notification(&Task::Stopped, [node]);
            has_peer = true;
        }
        has_peer
    }

    /// [CLAIM-16] Makes each anonymous instance that has a peer on a fenced node wait for a
    /// post-stop. Returns whether there is such an instance.
    pub fn on_node_fenced(&mut self, node: &str) -> bool {
        let mut has_peer = false;
        // A node's name does not show which instance of a unique clone, such as `db:1`, has run there.
        for (_, claim) in self.claims.iter_mut().filter(|(rsc, _)| !rsc.contains(':')) {
            if let Some(peer) = claim.peers.iter().find(|it| it.eq_ignore_ascii_case(node)).cloned()
            {
                claim.await_notification(&Task::Stonith, [&*peer]);
                has_peer = true;
            }
        }
        has_peer
    }

    /// Removes a claim, because the resource has stopped, the node was fenced, or the cluster no
    /// longer manages the resource.
    pub fn release(&mut self, rsc: &str) {
        self.claims.remove(rsc);
    }

    fn set_busy(&mut self, rsc: &str, timeout_ms: u32) {
        if let Some(claim) = self.claims.get_mut(rsc) {
            claim.busy_ms = timeout_ms;
        }
    }

    /// Creates or renews the claim that a call needs. `None` for a fence device, which changes
    /// nothing on a node.
    fn claim(&mut self, call: &Call<'_>) -> Option<&mut Claim> {
        if call.agent.class.eq_ignore_ascii_case("stonith") {
            return None;
        }
        let new = || Claim::new(call.agent.clone(), call.agent_parameters());
        let claim = self.claims.entry(call.rsc.to_owned()).or_insert_with(new);
        if *call.action != Task::Promote {
            (claim.agent, claim.parameters) = (call.agent.clone(), call.agent_parameters());
        }
        Some(claim)
    }

    fn on_activation(&mut self, call: &Call<'_>, outcome: Outcome) {
        let Some(claim) = self.claim(call) else { return };
        // An agent validates its parameters before it changes anything.
        let is_rejected = *call.action == Task::Start
            && matches!(
                outcome.exit,
                ocf::INVALID_PARAM | ocf::NOT_INSTALLED | ocf::NOT_CONFIGURED
            );
        claim.state = match (outcome.is_success(), is_rejected) {
            (true, _) => State::Settled,
            (false, true) => State::Rejected,
            (false, false) => call.unfinished(0),
        };
        if *call.action == Task::Promote {
            claim.role = Role::Promoted;
        }
    }

    /// [CLAIM-3] A probe shows that the claimed service has stopped only if it has the claim's
    /// parameters, and if no action was left unfinished.
    fn on_probe(&mut self, probe: &Call<'_>, outcome: Outcome) {
        if let Some(role) = outcome.found_role() {
            match self.claim(probe) {
                // [CLAIM-20] The next controller must see the failure too, if no stop has followed.
                Some(claim) if claim.state.has_failed() => claim.role = claim.role.max(role),
                Some(claim) => (claim.role, claim.state) = (role, State::Settled),
                None => {}
            }
            return;
        }
        let Some(claim) = self.claims.get_mut(probe.rsc) else { return };
        // The former parameters may be the very mistake that the administrator has corrected.
        let is_corrected = claim.state == State::Refreshed
            && probe.parameters.iter().any(|(name, _)| name == SECOND_PROBE);
        let is_same_agent = claim.agent == *probe.agent;
        if !outcome.found_nothing() && !is_corrected {
            // The refresh has given up the former agent, so the stop belongs to this one.
            if claim.state == State::Refreshed && !is_same_agent {
                self.claim(probe);
            }
            return;
        }
        let is_same_service = is_same_agent
            && (same_parameters(&claim.parameters, &probe.agent_parameters())
                || mutant::active("CLAIM-3/weaken"));
        // An agent that lacks its program or configuration has not looked for the service.
        let is_unchecked = outcome.status == ExecStatus::Done && outcome.exit != ocf::NOT_RUNNING;
        if is_unchecked
            && is_same_service
            && claim.state == State::Settled
            && claim.migration.is_none()
        {
            claim.state = probe.unfinished(0);
        }
        let is_superseded = probe.parameters.iter().any(|(name, _)| name == SUPERSEDED);
        let is_evidence = match claim.state {
            State::Unfinished { action: Task::Monitor, .. } if is_superseded => is_same_service,
            State::Settled | State::Rejected => is_same_service,
            State::Unfinished { .. } => mutant::active("CLAIM-3/remove"),
            // A refresh is the way to replace a resource's agent without a restart.
            State::Refreshed => is_same_service || !is_same_agent,
        };
        // A resource that has left this node may still be running on its migration target.
        if is_evidence && claim.migration.is_none() {
            self.release(probe.rsc);
        }
    }

    fn on_notification(&mut self, call: &Call<'_>) {
        let claim = self.claims.get_mut(call.rsc);
        let Some((claim, task)) = claim.zip(call.meta("notify_operation").map(Task::from)) else {
            return;
        };
        if call.meta("notify_type") == Some("post") {
            claim.receive_notification(&task, call.notified_nodes(task.as_str()));
            if task == Task::Stop {
                claim.awaited_notifications.retain(|task, _| !MISSED_STOPS.contains(task));
            }
        } else {
            claim.await_notification(&task, call.notified_nodes(task.as_str()));
        }
        call.update_peers(&task, &mut claim.peers);
    }
}

impl Call<'_> {
    fn meta(&self, name: &str) -> Option<&str> {
        let found = self.parameters.iter().find(|(key, _)| key.strip_prefix(META) == Some(name));
        found.map(|(_, value)| value.as_str())
    }

    fn agent_parameters(&self) -> Parameters {
        self.parameters.iter().filter(|(name, _)| !name.contains(META)).cloned().collect()
    }

    fn unfinished(&self, timeout_ms: u32) -> State {
        let (action, is_ignored) = (self.action.clone(), self.ignores_failure());
        State::Unfinished { action, timeout_ms, is_ignored }
    }

    fn migration(&self) -> Option<Migration> {
        let target = self.meta("migrate_target").filter(|_| *self.action == Task::MigrateTo)?;
        let (source, target) = (self.meta("migrate_source")?.to_owned(), target.to_owned());
        Some(Migration { source, target, began_s: self.began_s })
    }

    /// The nodes in one of a notification's lists, such as `active` or `stop`.
    fn notified_nodes(&self, list: &str) -> SplitWhitespace<'_> {
        self.meta(&format!("notify_{list}_uname")).unwrap_or_default().split_whitespace()
    }

    /// The nodes of this resource's instances in a list. In a cloned group, it also has the other members.
    fn peer_nodes(&self, list: &str) -> impl Iterator<Item = &str> {
        let resources = self.meta(&format!("notify_{list}_resource")).unwrap_or_default();
        let mut resources = resources.split_whitespace();
        self.notified_nodes(list).filter(move |_| {
            resources.next().is_none_or(|it| it.split(':').next() == self.rsc.split(':').next())
        })
    }

    /// [CLAIM-13] Applies a notification of `task` to what an instance knows of its peers.
    fn update_peers(&self, task: &Task, peers: &mut BTreeSet<String>) {
        // The active instances are those at the beginning of the transition.
        let stopping: BTreeSet<&str> = self.peer_nodes("stop").collect();
        let staying = self.peer_nodes("active").filter(|node| !stopping.contains(node));
        peers.extend(staying.chain(self.peer_nodes("start")).map(str::to_owned));
        if *task == Task::Stop {
            peers.retain(|node| !stopping.contains(&**node));
        }
    }

    fn ignores_failure(&self) -> bool {
        self.meta("on_fail").is_some_and(|it| it.eq_ignore_ascii_case("ignore"))
    }

    /// Whether a stop counts as successful. With `on-fail=ignore`, every stop does.
    fn has_stopped(&self, outcome: Outcome) -> bool {
        outcome.is_success()
            || self.ignores_failure()
            || mutant::active("CLAIM-2/remove")
            || mutant::active("CLAIM-2/weaken") && outcome.status == ExecStatus::Timeout
    }
}

impl Outcome {
    fn is_success(self) -> bool {
        self.status == ExecStatus::Done && self.exit == ocf::OK
    }

    /// The role in which a probe has found the resource.
    pub fn found_role(self) -> Option<Role> {
        match (self.status, self.exit) {
            (ExecStatus::Done, ocf::OK | ocf::DEGRADED) => Some(Role::Started),
            (ExecStatus::Done, ocf::PROMOTED | ocf::DEGRADED_PROMOTED | ocf::FAILED_PROMOTED) => {
                Some(Role::Promoted)
            }
            _ => None,
        }
    }

    /// Whether the scheduler takes this result of a probe for "not running".
    pub fn found_nothing(self) -> bool {
        matches!(
            (self.status, self.exit),
            (ExecStatus::Done, ocf::NOT_RUNNING | ocf::INVALID_PARAM | ocf::NOT_INSTALLED)
                | (ExecStatus::NotInstalled, _)
        )
    }
}

#[cfg(test)]
mod tests;
