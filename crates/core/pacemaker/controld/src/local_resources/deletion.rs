//! Forgetting resources: one after a cleanup or removal, all for a probe anew.

use std::collections::BTreeSet;

use cib_status::ClaimEntry;
use claims::State;
use pcmk_types::codes::LegacyCode;
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::Now;
use sansio::edge::Level;

use crate::local_resources::invoke::Held;
use crate::local_resources::op::Op;
use crate::local_resources::output::{Answer, CibCall, Output};
use crate::local_resources::resources::{Active, Asker, LocalResources};

/// EINPROGRESS: an action still runs.
const IN_PROGRESS: i32 = -115;
/// EACCES
const NOT_ALLOWED: i32 = -13;

/// A resource that is to be forgotten.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Deletion {
    pub(crate) rsc: String,
    /// Who hears of it; none: nobody has asked for this one.
    pub(crate) told: Option<(Asker, Op)>,
    /// Whether the resource's claim is kept until a probe has verified it.
    pub(crate) is_refresh: bool,
}

impl LocalResources {
    /// `is_registered`: the executor knows the resource.
    pub(crate) fn delete(&mut self, now: Now, held: &Held, is_registered: bool) {
        let op = Op::read(held.action.root(), &held.rsc, &Task::Delete, None);
        let (told, is_refresh) = (Some((held.asker.clone(), op)), !held.asker.is_transition());
        let deletion = Deletion { rsc: held.rsc.clone(), told, is_refresh };
        if !is_registered && self.claims.get(&held.rsc).is_none() {
            // What does not exist is deleted.
            self.registered.remove(&held.rsc);
            return self.deleted(now, deletion, 0);
        }
        if held.asker.is_privileged() {
            return self.unregister(now, deletion);
        }
        let Some(call) = self.history_of(&held.rsc) else {
            return self.deleted(now, deletion, NOT_ALLOWED);
        };
        // Whether the access control lists let this user do it the CIB daemon says.
        let id = self.request(call, held.asker.user.clone(), true);
        self.writes.trials.insert(id, deletion);
    }

    fn unregister(&mut self, now: Now, deletion: Deletion) {
        let rsc = deletion.rsc.clone();
        self.log(Level::Info, format!("Removing resource {rsc} from executor"));
        let is_connection = self.agent(&rsc).is_some_and(|agent| self.is_own_connection(agent));
        self.registered.remove(&rsc);
        self.override_claim(&rsc, deletion.is_refresh);
        if is_connection {
            self.drop_connection_monitors(&rsc);
            return self.unregistered(now, deletion, IN_PROGRESS);
        }
        self.link.unregister(&mut self.out, deletion);
    }

    /// Unregisters a resource whose history the caller deals with.
    pub(crate) fn unregister_silently(&mut self, rsc: &str, is_refresh: bool) {
        self.registered.remove(rsc);
        self.link
            .unregister(&mut self.out, Deletion { rsc: rsc.to_owned(), told: None, is_refresh });
    }

    /// Does to the controller's copy of a claim what an unregistration does to the executor's.
    fn override_claim(&mut self, rsc: &str, is_refresh: bool) {
        let is_broken_connection = self.claims.get(rsc).is_some_and(|claim| {
            crate::local_resources::claims::agent_of(claim).is_connection()
                && (matches!(claim.state, State::Unfinished { .. }) || self.is_lost_connection(rsc))
        });
        if is_refresh && !is_broken_connection {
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
        claimed.iter().for_each(|rsc| self.write_claim(now, rsc));
        let is_claim = ClaimEntry::PREDICATE;
        let xpath = match (claimed.is_empty(), rsc) {
            (true, None) => format!("//node_state[@uname={node}]/lrm"),
            (true, Some(_)) => path,
            (false, _) => format!(
                "{path}[not(lrm_rsc_op[{is_claim}])] | {path}[lrm_rsc_op[{is_claim}]]\
                 /lrm_rsc_op[not({is_claim} or (@operation='migrate_to' and @call-id='0'))]"
            ),
        };
        let multiple = rsc.is_none() || !claimed.is_empty();
        self.request(CibCall::DeletePath { xpath, multiple }, user, false);
    }

    /// The CIB daemon has said whether a history may be deleted.
    pub(crate) fn tried(&mut self, now: Now, deletion: Deletion, rc: i32) {
        if rc == 0 {
            return self.unregister(now, deletion);
        }
        let Some((asker, mut op)) = deletion.told else { return };
        let exit = if rc == NOT_ALLOWED { ocf::INSUFFICIENT_PRIV } else { ocf::UNKNOWN_ERROR };
        op.set(exit, ExecStatus::Error, None);
        self.answer(&asker, &op, None);
    }

    pub(crate) fn unregistered(&mut self, now: Now, deletion: Deletion, rc: i32) {
        let is_busy = self.active.keys().any(|(rsc, _)| *rsc == deletion.rsc);
        match rc {
            // The news of its end was faster than this answer.
            IN_PROGRESS if !is_busy => self.deleted(now, deletion, 0),
            IN_PROGRESS => {
                let text =
                    format!("Deletion of resource '{}' from executor is pending", deletion.rsc);
                self.log(Level::Info, text);
                self.deletions.push(deletion);
            }
            rc => self.deleted(now, deletion, rc),
        }
    }

    /// An action under way has ended, and its resource can go.
    pub(crate) fn finish_deletions(&mut self, now: Now, op: &Op) {
        // The first run of a recurring action keeps the executor busy, too.
        if op.interval_ms != 0 && !op.is_deleted {
            return;
        }
        let is_at_work = |active: &Active| active.op.rsc == op.rsc && active.op.interval_ms == 0;
        if op.interval_ms != 0 && self.active.values().any(is_at_work) {
            return;
        }
        let all = std::mem::take(&mut self.deletions);
        let (done, rest) = all.into_iter().partition(|deletion| deletion.rsc == op.rsc);
        self.deletions = rest;
        let done: Vec<Deletion> = done;
        // A join since the refresh has told of the action as under way, and its end is not written.
        if done.iter().any(|deletion| deletion.told.is_none()) && self.agent(&op.rsc).is_none() {
            self.erase_history(now, Some(&op.rsc), None);
        }
        for deletion in done {
            self.deleted(now, deletion, 0);
        }
    }

    /// The executor has forgotten a resource, or could not (`rc`, negative).
    pub(crate) fn deleted(&mut self, now: Now, deletion: Deletion, rc: i32) {
        let Deletion { rsc, told, .. } = deletion;
        let user = told.as_ref().and_then(|(asker, _)| asker.user.clone());
        if rc == 0 {
            self.finish_late(now, |(op, _, _)| op.rsc == rsc);
            // A resource that is there again has a history of its own.
            if self.agent(&rsc).is_none() {
                self.history.remove(&rsc);
                self.active.retain(|(name, _), _| *name != rsc);
            }
            if told.is_some() {
                self.erase_history(now, Some(&rsc), user);
            }
        } else {
            let why = LegacyCode(rc).text();
            self.log(Level::Warning, format!("Could not delete '{rsc}' from executor: {why}"));
        }
        let Some((asker, mut op)) = told else { return };
        let host = asker.host.as_deref().unwrap_or("localhost");
        let not = if rc == 0 { "" } else { " not" };
        let text = format!("Notifying {} on {host} that {rsc} was{not} deleted", asker.system);
        self.log(Level::Info, text);
        match rc {
            0 => op.succeed(),
            NOT_ALLOWED => op.set(ocf::INSUFFICIENT_PRIV, ExecStatus::Error, None),
            _ => op.set(ocf::UNKNOWN_ERROR, ExecStatus::Error, None),
        }
        self.answer(&asker, &op, None);
        if !asker.is_transition() {
            self.out.push_back(Output::Refresh);
        }
    }

    /// Forgets all, so that the scheduler looks at each resource anew.
    pub(crate) fn reprobe(&mut self, now: Now, asker: &Asker) {
        // The history of a lost remote node is the only reason to fence it before a recovery.
        if self.node.is_remote && !self.is_ready() {
            let text = format!("Not reprobing {}: the node is not connected here", self.node.name);
            self.log(Level::Error, text);
            return self.acknowledge_reprobe(asker);
        }
        // Written later, they would outlast the history that they belong to.
        self.finish_late(now, |_| true);
        self.log(Level::Notice, "Forcing the status of all resources to be redetected".to_owned());
        let mut known: BTreeSet<String> = self.history.keys().cloned().collect();
        known.extend(self.unverified_claims());
        for rsc in known {
            // Without its registration a remote node would be no member any more.
            if self.recorded_agent(&rsc).is_some_and(|agent| agent.is_connection()) {
                self.override_claim(&rsc, true);
            } else {
                self.unregister(now, Deletion { rsc, told: None, is_refresh: true });
            }
        }
        let is_all_claimed = self.history.keys().all(|rsc| self.claims.get(rsc).is_some());
        self.history.clear();
        self.erase_history(now, None, None);
        // If no resource's history is deleted, only this makes a DC without claims run the scheduler.
        if is_all_claimed && self.claims.iter().next().is_some() {
            self.out.push_back(Output::Refresh);
        }
        self.acknowledge_reprobe(asker);
    }

    fn acknowledge_reprobe(&mut self, asker: &Asker) {
        if !asker.is_transition() && asker.system != "pengine" {
            self.out.push_back(Output::Tell(Answer {
                host: asker.host.clone(),
                system: asker.system.clone(),
                data: None,
            }));
        }
    }

    /// The history of a resource on this node; none where no expression can name it.
    fn history_of(&self, rsc: &str) -> Option<CibCall> {
        Some(CibCall::DeletePath { xpath: self.history_path(Some(rsc))?, multiple: false })
    }

    /// The XPath of a resource's `<lrm_resource>` on this node, or of all.
    pub(crate) fn history_path(&self, rsc: Option<&str>) -> Option<String> {
        let node = quoted(&self.node.name)?;
        let filter =
            rsc.map_or(Some(String::new()), |rsc| Some(format!("[@id={}]", quoted(rsc)?)))?;
        Some(format!("//node_state[@uname={node}]/lrm/lrm_resources/lrm_resource{filter}"))
    }
}

/// A text as XPath has it, which cannot hold both kinds of quotes.
pub(crate) fn quoted(text: &str) -> Option<String> {
    let quote = ['\'', '"'].into_iter().find(|quote| !text.contains(*quote))?;
    Some(format!("{quote}{text}{quote}"))
}
