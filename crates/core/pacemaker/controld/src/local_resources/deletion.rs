//! Deletes resources from the executor and the history: one for a cleanup or after its removal from
//! the configuration, or all for a reprobe.

use std::collections::BTreeSet;

use cib_status::ClaimEntry;
use claims::State;
use pcmk_types::codes::LegacyCode;
use pcmk_types::key::op_key;
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::Now;
use sansio::edge::Level;

use crate::local_resources::op::{ActiveOp, Op, agent_of};
use crate::local_resources::output::{CibCall, DirectReply, Output};
use crate::local_resources::pending::UncheckedRequest;
use crate::local_resources::request::{Deletion, QueuedRequest, Requester};
use crate::local_resources::resources::LocalResources;
use crate::local_resources::xpath::quoted;

/// EINPROGRESS: the resource is unregistered, but one of its actions is still running.
const IN_PROGRESS: i32 = -115;
/// EACCES
const PERMISSION_DENIED: i32 = -13;

impl LocalResources {
    /// [LRM-8] Starts a deletion. `is_registered` is set if the executor knows the resource.
    pub(crate) fn delete(&mut self, now: Now, queued: &QueuedRequest, is_registered: bool) {
        let op = Op::read(queued.action.root(), &queued.rsc, &Task::Delete, None);
        let (reply_to, is_refresh) =
            (Some((queued.requester.clone(), op)), !queued.requester.is_transition());
        let deletion = Deletion { rsc: queued.rsc.clone(), reply_to, is_refresh };
        if !is_registered && self.claims.get(&queued.rsc).is_none() {
            // Deleting a resource that does not exist succeeds.
            self.registered.remove(&queued.rsc);
            return self.complete_deletion(now, deletion, 0);
        }
        if queued.requester.is_privileged() {
            return self.unregister(now, deletion);
        }
        let Some(call) = self.history_deletion(&queued.rsc) else {
            return self.complete_deletion(now, deletion, PERMISSION_DENIED);
        };
        // A dry run of the deletion makes the CIB manager check the user's ACLs.
        let id = self.send_cib_request(call, queued.requester.user.clone(), true);
        self.cib_requests.await_permission(id, UncheckedRequest::Deletion(Box::new(deletion)));
    }

    fn unregister(&mut self, now: Now, deletion: Deletion) {
        let rsc = deletion.rsc.clone();
        self.log(Level::Info, format!("Removing resource {rsc} from executor"));
        let is_connection =
            self.registered_agent(&rsc).is_some_and(|agent| self.is_own_connection(agent));
        self.registered.remove(&rsc);
        if let Some((requester, _)) = &deletion.reply_to {
            self.note_refresh(&rsc, requester);
        }
        self.override_claim(&rsc, deletion.is_refresh);
        if is_connection {
            self.drop_connection_monitors(&rsc);
            return self.on_unregistered(now, deletion, IN_PROGRESS);
        }
        self.link.unregister(&mut self.out, deletion);
    }

    /// Unregisters a resource without a reply to anyone. The caller deals with its history.
    pub(crate) fn unregister_silently(&mut self, rsc: &str, is_refresh: bool) {
        self.registered.remove(rsc);
        self.link.unregister(
            &mut self.out,
            Deletion { rsc: rsc.to_owned(), reply_to: None, is_refresh },
        );
    }

    /// [CLAIM-18] Records whether a resource must still be stopped if it is deleted before its probe.
    fn note_refresh(&mut self, rsc: &str, requester: &Requester) {
        let was_noted = self.refreshed_while_configured.remove(rsc);
        let is_settled = self.claims.get(rsc).is_some_and(|claim| match claim.state {
            State::Settled | State::Rejected => true,
            State::Refreshed => was_noted,
            // The refresh may be the remedy for a stop that cannot succeed.
            State::Unfinished { .. } => false,
        });
        if is_settled && requester.knows_as_configured(rsc) {
            self.refreshed_while_configured.insert(rsc.to_owned());
        }
    }

    /// Does to the controller's copy of a claim what an unregistration does to the executor's.
    fn override_claim(&mut self, rsc: &str, is_refresh: bool) {
        let is_broken_connection = self.claims.get(rsc).is_some_and(|claim| {
            agent_of(claim).is_connection()
                && (matches!(claim.state, State::Unfinished { .. }) || self.is_lost_connection(rsc))
        });
        if is_refresh && !is_broken_connection {
            let timeout_ms = self.unfinished_timeout_ms(rsc);
            self.timeouts_at_refresh_ms.extend(timeout_ms.map(|it| (rsc.to_owned(), it)));
            self.claims.refresh(rsc);
        } else {
            self.claims.release(rsc);
        }
    }

    /// Deletes the history of a resource, or of all. A claim takes the place of its resource's
    /// entries first, so that the CIB never shows that resource as stopped.
    fn erase_history(&mut self, now: Now, rsc: Option<&str>, user: Option<String>) {
        let claimed =
            self.claims.iter().map(|(id, _)| id).filter(|id| rsc.is_none_or(|rsc| rsc == *id));
        let claimed: Vec<String> = claimed.map(str::to_owned).collect();
        let Some((node, path)) = quoted(&self.node.name).zip(self.history_path(rsc)) else {
            return;
        };
        self.write_claims_of(now, &claimed);
        let is_claim = ClaimEntry::PREDICATE;
        // The entry of a migration stays only while the claim has it. An older one would seem to
        // lack its stop.
        let migrated = claimed
            .iter()
            .filter(|id| self.claims.get(id).is_some_and(|it| it.migration.is_some()));
        let entries = migrated.filter_map(|id| quoted(&op_key(id, &Task::MigrateTo, 0)));
        let is_migration: String =
            entries.flat_map(|id| [" or (@call-id='0' and @id=".into(), id, ")".into()]).collect();
        let xpath = match (claimed.is_empty(), rsc) {
            (true, None) => format!("/cib/status/node_state[@uname={node}]/lrm"),
            (true, Some(_)) => path,
            (false, _) => format!(
                "{path}[not(lrm_rsc_op[{is_claim}])] | {path}[lrm_rsc_op[{is_claim}]]\
                 /lrm_rsc_op[not({is_claim}{is_migration})]"
            ),
        };
        let multiple = rsc.is_none() || !claimed.is_empty();
        self.send_cib_request(CibCall::DeletePath { xpath, multiple }, user, false);
        self.write_expected_arrivals(rsc);
    }

    /// Continues a request after the dry run that has checked the user's permission.
    pub(crate) fn on_permission_checked(&mut self, now: Now, request: UncheckedRequest, rc: i32) {
        match (request, rc) {
            (UncheckedRequest::Deletion(deletion), 0) => self.unregister(now, *deletion),
            (UncheckedRequest::Deletion(deletion), _) => {
                if let Some((requester, op)) = deletion.reply_to {
                    self.refuse_deletion(&requester, op, rc);
                }
            }
            (UncheckedRequest::Reprobe(requester), 0) => self.reprobe(now, &requester),
            (UncheckedRequest::Reprobe(requester), _) => self.refuse_reprobe(&requester, rc),
        }
    }

    fn refuse_deletion(&mut self, requester: &Requester, mut op: Op, rc: i32) {
        let exit =
            if rc == PERMISSION_DENIED { ocf::INSUFFICIENT_PRIV } else { ocf::UNKNOWN_ERROR };
        op.set_result(exit, ExecStatus::Error, None);
        self.reply(requester, &op, None);
    }

    /// Handles the executor's reply to an unregistration.
    pub(crate) fn on_unregistered(&mut self, now: Now, deletion: Deletion, rc: i32) {
        let is_busy = self.active.keys().any(|(rsc, _)| *rsc == deletion.rsc);
        match rc {
            // The running action's result has overtaken this reply.
            IN_PROGRESS if !is_busy => self.complete_deletion(now, deletion, 0),
            IN_PROGRESS => {
                let text =
                    format!("Deletion of resource '{}' from executor is pending", deletion.rsc);
                self.log(Level::Info, text);
                self.deletions.push(deletion);
            }
            rc => self.complete_deletion(now, deletion, rc),
        }
    }

    /// Completes the deletions that were waiting for the action `op`.
    pub(crate) fn complete_waiting_deletions(&mut self, now: Now, op: &Op) {
        // The first run of a recurring action keeps the executor busy, too.
        if op.interval_ms != 0 && !op.is_deleted {
            return;
        }
        let is_running = |active: &ActiveOp| active.op.rsc == op.rsc && active.op.interval_ms == 0;
        if op.interval_ms != 0 && self.active.values().any(is_running) {
            return;
        }
        let all = std::mem::take(&mut self.deletions);
        let (done, rest) = all.into_iter().partition(|deletion| deletion.rsc == op.rsc);
        self.deletions = rest;
        let done: Vec<Deletion> = done;
        // A join since the reprobe may have written the action as pending. Its result is not
        // recorded, so that entry would stay.
        if done.iter().any(|deletion| deletion.reply_to.is_none())
            && self.registered_agent(&op.rsc).is_none()
        {
            self.erase_history(now, Some(&op.rsc), None);
        }
        for deletion in done {
            self.complete_deletion(now, deletion, 0);
        }
    }

    /// Completes a deletion and replies to its requester. `rc` is 0 if the executor has
    /// unregistered the resource, and otherwise a negative legacy return code.
    pub(crate) fn complete_deletion(&mut self, now: Now, deletion: Deletion, rc: i32) {
        let Deletion { rsc, reply_to, .. } = deletion;
        let user = reply_to.as_ref().and_then(|(requester, _)| requester.user.clone());
        if rc == 0 {
            self.flush_deferred(now, |result| result.op.rsc == rsc);
            // If the resource has been registered again, the cached history is the new one's.
            if self.registered_agent(&rsc).is_none() {
                self.history.remove(&rsc);
                self.active.retain(|(name, _), _| *name != rsc);
            }
            if reply_to.is_some() {
                self.erase_history(now, Some(&rsc), user);
            }
        } else {
            let reason = LegacyCode(rc).text();
            self.log(Level::Warning, format!("Could not delete '{rsc}' from executor: {reason}"));
        }
        let Some((requester, mut op)) = reply_to else { return };
        let host = requester.host.as_deref().unwrap_or("localhost");
        let not = if rc == 0 { "" } else { " not" };
        let text = format!("Notifying {} on {host} that {rsc} was{not} deleted", requester.system);
        self.log(Level::Info, text);
        match rc {
            0 => op.succeed(),
            PERMISSION_DENIED => op.set_result(ocf::INSUFFICIENT_PRIV, ExecStatus::Error, None),
            _ => op.set_result(ocf::UNKNOWN_ERROR, ExecStatus::Error, None),
        }
        self.reply(&requester, &op, None);
        if !requester.is_transition() {
            self.out.push_back(Output::TriggerScheduler);
        }
    }

    /// [LRM-8] Starts a reprobe, if the user may delete the history of all resources.
    pub(crate) fn request_reprobe(&mut self, now: Now, requester: Requester) {
        if requester.is_privileged() {
            return self.reprobe(now, &requester);
        }
        let Some(xpath) = self.history_path(None) else {
            return self.refuse_reprobe(&requester, PERMISSION_DENIED);
        };
        let call = CibCall::DeletePath { xpath, multiple: true };
        let id = self.send_cib_request(call, requester.user.clone(), true);
        self.cib_requests.await_permission(id, UncheckedRequest::Reprobe(requester));
    }

    fn refuse_reprobe(&mut self, requester: &Requester, rc: i32) {
        let (user, reason) = (requester.user.as_deref().unwrap_or_default(), LegacyCode(rc).text());
        self.log(Level::Error, format!("Not reprobing {} for {user}: {reason}", self.node.name));
        let op = Op { rsc: self.node.name.clone(), action: Task::Reprobe, ..Op::default() };
        if !requester.is_transition() {
            self.refuse_deletion(requester, op, rc);
        }
    }

    /// Deletes the history of all resources, so that the scheduler probes each of them again.
    fn reprobe(&mut self, now: Now, requester: &Requester) {
        // The history of a lost remote node is the only reason to fence it before a recovery.
        if self.node.is_remote && !self.is_ready() {
            let text = format!("Not reprobing {}: the node is not connected here", self.node.name);
            self.log(Level::Error, text);
            return self.acknowledge_reprobe(requester);
        }
        // Write the deferred results first. Otherwise they would reappear after the erasure.
        self.flush_deferred(now, |_| true);
        self.log(Level::Notice, "Forcing the status of all resources to be redetected".to_owned());
        let mut resources: BTreeSet<String> = self.history.keys().cloned().collect();
        resources.extend(self.unverified_claims());
        for rsc in resources {
            self.note_refresh(&rsc, requester);
            // A connection keeps its monitor, because its remote node stays in the cluster.
            if self.recorded_agent(&rsc).is_some_and(|agent| agent.is_connection()) {
                self.override_claim(&rsc, true);
                // Without a history, no deletion would follow if the ID is given to another agent.
                if !self.active.keys().any(|(id, _)| *id == rsc) {
                    self.registered.remove(&rsc);
                }
            } else {
                self.unregister(now, Deletion { rsc, reply_to: None, is_refresh: true });
            }
        }
        let is_all_claimed = self.history.keys().all(|rsc| self.claims.get(rsc).is_some());
        self.history.clear();
        self.erase_history(now, None, None);
        // If no resource's history is deleted, only this makes a DC without claims run the scheduler.
        if is_all_claimed && self.claims.iter().next().is_some() {
            self.out.push_back(Output::TriggerScheduler);
        }
        self.acknowledge_reprobe(requester);
    }

    fn acknowledge_reprobe(&mut self, requester: &Requester) {
        if !requester.is_transition() && requester.system != "pengine" {
            self.out.push_back(Output::Reply(DirectReply {
                host: requester.host.clone(),
                system: requester.system.clone(),
                data: None,
            }));
        }
    }

    /// The call that deletes a resource's history on this node, or `None` if XPath cannot quote a
    /// name.
    fn history_deletion(&self, rsc: &str) -> Option<CibCall> {
        Some(CibCall::DeletePath { xpath: self.history_path(Some(rsc))?, multiple: false })
    }

    /// The XPath of a resource's `<lrm_resource>` on this node, or of all.
    pub(crate) fn history_path(&self, rsc: Option<&str>) -> Option<String> {
        let node = quoted(&self.node.name)?;
        let filter =
            rsc.map_or(Some(String::new()), |rsc| Some(format!("[@id={}]", quoted(rsc)?)))?;
        Some(format!(
            "/cib/status/node_state[@uname={node}]/lrm/lrm_resources/lrm_resource{filter}"
        ))
    }
}
