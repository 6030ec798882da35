//! The controller's copy of the executor's claims, and the history entries that represent them.

use cib_status::{ClaimEntry, MIGRATING_TO, OwedNotification};
use claims::{Call, Ledger, Outcome, Role, State};
use ha_xml::{NodeId, NodeRef};
use pcmk_proto::xml::XmlBuilder;
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::edge::Level;
use sansio::{Now, mutant};

use crate::local_resources::entry::mark_pending;
use crate::local_resources::link;
use crate::local_resources::op::{Agent, Op, agent_of};
use crate::local_resources::output::CibCall;
use crate::local_resources::resources::{LocalResources, seconds};
use crate::local_resources::xpath::quoted;

impl LocalResources {
    /// Reads a page of the executor's claims. The connection is ready after the last one.
    pub(crate) fn on_claims(&mut self, reply: NodeRef<'_>) {
        // [CLAIM-15] The executor may have refreshed the claims by itself.
        self.refreshed_while_configured.clear();
        match claims::xml::read_page(reply, &mut self.claims) {
            Some(after) => self.link.claims(&mut self.out, after),
            None => self.become_ready(),
        }
    }

    pub(crate) fn become_ready(&mut self) {
        self.link.state = link::State::Ready;
        self.log(Level::Info, "Connection to the executor established".to_owned());
    }

    /// Whether the executor keeps claims and has none, or has started together with the controller.
    pub(crate) fn is_empty_or_new(&self) -> bool {
        self.executor_keeps_claims && (self.executor_is_new || self.claims.iter().next().is_none())
    }

    /// Adopts the claims of a remote node. Its previous host may have reported their notifications.
    pub(crate) fn adopt_claims(&mut self, claims: Ledger) {
        self.claims = claims;
        self.reported_notifications = self.awaited_notifications().collect();
        // [CLAIM-13, CLAIM-16] Only that host knew whether it has reported a returned or fenced peer.
        for (rsc, _) in self.claims.iter().filter(|(_, claim)| !claim.peers.is_empty()) {
            for task in claims::MISSED_STOPS {
                self.reported_notifications.entry((rsc.to_owned(), task)).or_default();
            }
        }
    }

    /// [CLAIM-7] Releases the unverified claims of a node that was fenced, because they predate the
    /// fencing.
    pub(crate) fn release_claims(&mut self) {
        for rsc in self.unverified_claims() {
            self.claims.release(&rsc);
            self.unregister_silently(&rsc, false);
        }
    }

    /// Writes the claims of a remote node whose history has just been erased.
    pub(crate) fn write_claims(&mut self, now: Now) {
        self.reported_notifications.clear();
        let all: Vec<String> = self.claims.iter().map(|(rsc, _)| rsc.to_owned()).collect();
        self.write_claims_of(now, &all);
    }

    /// [CLAIM-10] Reports the post-notifications that a transition has ended without sending.
    pub(crate) fn report_owed_notifications(&mut self) {
        let mut owed: Vec<_> = self.awaited_notifications().collect();
        owed.retain(|(key, nodes)| self.reported_notifications.get(key) != Some(nodes));
        for ((rsc, _), _) in owed {
            let Some(agent) = self.claims.get(&rsc).map(agent_of) else { continue };
            let (mut xml, resource) = self.history_update(&rsc, &agent);
            self.add_owed_notifications(&mut xml, resource, &rsc);
            self.modify_status(xml);
        }
    }

    /// The claims on which this controller has had no result and has no action in flight.
    pub(crate) fn unverified_claims(&self) -> Vec<String> {
        let all = self.claims.iter().map(|(rsc, _)| rsc);
        let unverified = all
            .filter(|rsc| self.last_result(rsc).is_none() && self.in_flight(rsc).next().is_none());
        unverified.map(str::to_owned).collect()
    }

    /// Whether the history shows a resource only by its claim.
    pub(crate) fn is_unverified(&self, rsc: &str) -> bool {
        self.claims.get(rsc).is_some() && self.last_result(rsc).is_none()
    }

    /// The agent that must stop or probe a claimed resource, whatever is configured now.
    pub(crate) fn claimed_agent(&self, rsc: &str) -> Option<Agent> {
        self.claims.get(rsc).filter(|claim| claim.state != State::Refreshed).map(agent_of)
    }

    /// Writes the claims of these resources in few updates, because every node applies each update.
    pub(crate) fn write_claims_of(&mut self, now: Now, resources: &[String]) {
        const CLAIMS_PER_UPDATE: usize = 32;
        for chunk in resources.chunks(CLAIMS_PER_UPDATE) {
            let mut updates = chunk.iter().filter_map(|rsc| self.claim_update(now, rsc));
            let Some((mut xml, first)) = updates.next() else { continue };
            let status = xml.document_mut();
            let list = status.node(first).parent().expect("a history is in a list").id();
            for (mut other, resource) in updates {
                // An update is far too small to reach the limits of a document.
                let _ = status.insert_copy(list, None, other.document_mut().node(resource));
            }
            self.modify_status(xml);
        }
    }

    fn claim_update(&mut self, now: Now, rsc: &str) -> Option<(XmlBuilder, NodeId)> {
        let claim = self.claims.get(rsc)?;
        let (mut xml, resource) = self.history_update(rsc, &agent_of(claim));
        self.add_claim(now, &mut xml, resource, rsc);
        self.add_migration(&mut xml, resource, rsc);
        self.add_owed_notifications(&mut xml, resource, rsc);
        Some((xml, resource))
    }

    /// [CLAIM-5] Adds the entry that represents a claim until a probe has verified it.
    pub(crate) fn add_claim(&self, now: Now, xml: &mut XmlBuilder, resource: NodeId, rsc: &str) {
        let Some(claim) = self.claims.get(rsc).filter(|_| !mutant::active("CLAIM-5/remove")) else {
            return;
        };
        let is_promoted = claim.role == Role::Promoted;
        let is_refreshed =
            claim.state == State::Refreshed && !self.refreshed_while_configured.contains(rsc);
        let entry = ClaimEntry { is_promoted, is_refreshed };
        let entry = entry.write(xml.document_mut(), resource, rsc, &self.host.name, seconds(now));
        // After a refresh, the claim's state no longer shows whether `migrate_to` has ended.
        // An empty value replaces the target of an earlier migration.
        xml.set_on(entry, MIGRATING_TO, claim.migration.as_ref().map_or("", |it| &it.target));
    }

    /// Restores the entry of a migration that has ended. The resource may be on its target.
    pub(crate) fn add_migration(&self, xml: &mut XmlBuilder, resource: NodeId, rsc: &str) {
        let Some(claim) = self.claims.get(rsc) else { return };
        let Some(migration) = &claim.migration else { return };
        let mut op = Op {
            rsc: rsc.to_owned(),
            action: Task::MigrateTo,
            parameters: claim.parameters.clone(),
            started_s: migration.began_s,
            ..Op::default()
        };
        op.parameters.insert("CRM_meta_migrate_source".to_owned(), migration.source.clone());
        op.parameters.insert("CRM_meta_migrate_target".to_owned(), migration.target.clone());
        match claim.state {
            State::Unfinished { timeout_ms: 0, .. } => {
                op.set_result(ocf::UNKNOWN_ERROR, ExecStatus::Error, None);
            }
            State::Unfinished { .. } => return,
            State::Settled | State::Rejected | State::Refreshed => op.succeed(),
        }
        self.entry_writer(&agent_of(claim), &op, crate::local_resources::history::ORIGIN)
            .add(xml, resource, &op);
    }

    pub(crate) fn add_owed_notifications(
        &mut self,
        xml: &mut XmlBuilder,
        resource: NodeId,
        rsc: &str,
    ) {
        for (task, nodes) in
            self.claims.get(rsc).into_iter().flat_map(|it| &it.awaited_notifications)
        {
            OwedNotification { task: task.clone(), nodes }.write(xml.document_mut(), resource);
            self.reported_notifications.insert((rsc.to_owned(), task.clone()), nodes.clone());
        }
    }

    /// Applies an action's start or its result to the claim, as the executor does.
    pub(crate) fn update_claim(&mut self, op: &Op, agent: &Agent) {
        if op.interval_ms > 0 {
            return;
        }
        with_call(op, agent, |call| match outcome(op) {
            None => self.claims.begin(call),
            Some(outcome) => {
                self.timeouts_at_refresh_ms.remove(&op.rsc);
                self.claims.complete(call, outcome);
            }
        });
        // The controller itself is the agent of a connection, so nothing is left behind.
        if agent.is_connection() && found_nothing(op) {
            self.claims.release(&op.rsc);
        }
        self.withdraw_notifications(op);
    }

    /// [CLAIM-11] Reports to the DC how long a request may wait behind earlier actions of its
    /// resource.
    pub(crate) fn announce_wait(&mut self, now: Now, request: &Op) {
        let earlier = self.in_flight(&request.rsc).filter(|op| op.interval_ms == 0);
        let queued_ms = earlier
            .fold(0, |sum: i32, op| sum.saturating_add(op.timeout_ms).saturating_add(op.delay_ms));
        // Only the claim shows an action that an earlier controller has requested.
        let inherited_ms = self.unfinished_timeout_ms(&request.rsc).unwrap_or(0);
        self.extend_dc_timeout(now, request, queued_ms.max(inherited_ms));
    }

    /// Asks the DC to wait this much longer for a request's result.
    pub(super) fn extend_dc_timeout(&mut self, now: Now, request: &Op, extra_ms: i32) {
        if extra_ms > 0 && request.transition_key.is_some() {
            let mut pending = Op { queue_ms: extra_ms, ..request.clone() };
            mark_pending(&mut pending, seconds(now));
            self.reply_to_dc(&pending, None);
        }
    }

    /// The timeout of an action that may still be running, according to the resource's claim.
    pub(crate) fn unfinished_timeout_ms(&self, rsc: &str) -> Option<i32> {
        let claim = self.claims.get(rsc)?;
        match claim.state {
            _ if claim.busy_ms > 0 => i32::try_from(claim.busy_ms).ok(),
            State::Unfinished { timeout_ms, .. } => i32::try_from(timeout_ms).ok(),
            State::Refreshed => self.timeouts_at_refresh_ms.get(rsc).copied(),
            State::Settled | State::Rejected => None,
        }
    }

    fn awaited_notifications(&self) -> impl Iterator<Item = ((String, Task), String)> {
        self.claims.iter().flat_map(|(rsc, claim)| {
            let all = claim.awaited_notifications.iter();
            all.map(|(task, nodes)| ((rsc.to_owned(), task.clone()), nodes.clone()))
        })
    }

    /// Deletes the reported notifications that a resource no longer waits for after `op`. If that
    /// is a post-notification for only some of the nodes, the rest is reported again later.
    fn withdraw_notifications(&mut self, op: &Op) {
        let (rsc, claim) = (op.rsc.as_str(), self.claims.get(&op.rsc));
        let is_post = op.status.is_some() && op.meta("notify_type") == Some("post");
        let received = op.meta("notify_operation").filter(|_| is_post).map(Task::from);
        let is_obsolete = |(of, task): &(String, Task), _: &mut String| {
            let is_awaited = claim.is_some_and(|it| it.awaited_notifications.contains_key(task));
            of == rsc && (!is_awaited || received.as_ref() == Some(task))
        };
        for ((_, task), _) in
            self.reported_notifications.extract_if(.., is_obsolete).collect::<Vec<_>>()
        {
            if let Some((history, task)) = self.history_path(Some(rsc)).zip(quoted(task.as_str())) {
                let xpath = format!("{history}/{}[@id={task}]", OwedNotification::ELEMENT);
                self.send_cib_request(CibCall::DeletePath { xpath, multiple: false }, None, false);
            }
        }
    }
}

/// Passes an action to a rule of the ledger. Those ignore recurring actions.
pub(crate) fn with_call(op: &Op, agent: &Agent, apply: impl FnOnce(&Call<'_>)) {
    if op.interval_ms > 0 {
        return;
    }
    let Agent { class, provider, name } = agent.clone();
    apply(&Call {
        rsc: &op.rsc,
        agent: &claims::Agent { class, provider, name },
        action: &op.action,
        parameters: &Vec::from_iter(op.parameters.clone()),
        timeout_ms: u32::try_from(op.timeout_ms).unwrap_or(0),
        began_s: op.started_s,
    });
}

pub(super) fn outcome(op: &Op) -> Option<Outcome> {
    Some(Outcome { status: op.status?, exit: op.exit })
}

pub(super) fn found_nothing(op: &Op) -> bool {
    op.is_probe() && outcome(op).is_some_and(Outcome::found_nothing)
}
