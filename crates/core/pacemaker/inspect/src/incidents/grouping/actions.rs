//! Assigns resource actions, their failures and the outages that they begin.

use event_journal::{Action, ActionResult};
use pcmk_types::key::clone_strip;
use pcmk_types::ocf;

use super::Grouper;
use crate::incidents::cause::Cause;
use crate::incidents::draft::{Draft, REACTION_MS};
use crate::incidents::entry::before;
use crate::incidents::merge::{is_failure, is_probe};

/// The default timeout of an action.
const NOTIFICATION_MS: i64 = 20_000;
/// The default timeout of a fencing.
const FENCING_MS: i64 = 60_000;

impl Grouper {
    /// Returns the incident of an action that has not failed, and assigns any outage that it begins.
    pub(super) fn assign_action(&mut self, now: i64, action: &Action) -> Option<usize> {
        let is_new = self.owners.len() < self.services.outage_count();
        let owner = self.owner_of(&action.resource);
        let absent = self.absent.get(&action.node).copied();
        if !is_new {
            return owner.or(absent);
        }
        let resource = clone_strip(&action.resource);
        // The connection to a remote node that is shutting down stops for that reason.
        let absent = absent.or_else(|| {
            self.absent.get(resource).copied().filter(|_| self.services.is_connection(resource))
        });
        let draft = absent.or(owner.filter(|it| self.drafts[*it].is_open));
        let draft = draft.or_else(|| self.drafts.explain_stop(now, resource));
        let draft = draft.or_else(|| self.incident_of_host(&action.node));
        // [JOURNAL-6] After a split, one DC can be idle before another has been elected.
        let draft = draft.or(self.split);
        let draft = draft.or_else(|| self.resume_transition(now));
        let draft = draft.unwrap_or_else(|| self.add(now, Cause::Unknown));
        self.assign_outages(draft);
        Some(draft)
    }

    /// [JOURNAL-6] Reopens the incident of the latest outage or configuration change, if no DC has
    /// recorded the end of its transition. Notifications leave no record, so they look like a pause.
    fn resume_transition(&mut self, now: i64) -> Option<usize> {
        let since_ms = (now - NOTIFICATION_MS).max(self.overtaken.0);
        let outage = (self.owners.len().checked_sub(1))
            .filter(|it| self.last_result_ms >= since_ms && !self.services.has_ended(*it));
        let is_change = |draft: &Draft| matches!(draft.cause, Cause::ConfigChanged { .. });
        let draft = (outage.map(|it| self.owners[it]))
            .or_else(|| self.drafts.find_since(since_ms, is_change))?;
        self.drafts.reopen(draft, i64::MIN);
        Some(draft)
    }

    /// [JOURNAL-6] An outage may have begun earlier than `noticed_ms`, for the reason of `draft`.
    /// Its previous incident keeps the part from that time on.
    fn take_over_outage(&mut self, draft: usize, outage: usize, noticed_ms: i64) {
        let previous = std::mem::replace(&mut self.owners[outage], draft);
        self.drafts[previous].outages.insert(outage, noticed_ms);
        self.drafts[draft].outages.insert(outage, i64::MIN);
        self.drafts[draft].began_ms = self.services.began_ms(outage);
    }

    /// A connection also fails if the DC replaces its host, or if a lost node fences its remote node.
    fn explain_lost_connection(&self, now: i64, action: &Action) -> Option<usize> {
        if self.services.is_taken_over(action) {
            return self.drafts.explain_stop(now, &action.resource);
        }
        let (requested_ms, draft) = self.boots.get(&action.resource)?.targeted?;
        (self.services.is_connection(&action.resource) && now - requested_ms <= FENCING_MS)
            .then_some(draft)
    }

    pub(super) fn on_result(
        &mut self,
        now: i64,
        action: &Action,
        result: &ActionResult,
    ) -> Option<usize> {
        let was_serving = self.services.is_serving(action);
        let has_vanished = is_probe(action) && result.exit == Some(ocf::NOT_RUNNING) && was_serving;
        let owner = self.owner_of(&action.resource);
        let outages = self.services.outages_of(&action.resource).into_iter();
        let mut backdated = Vec::from_iter(outages.map(|it| (it, self.services.began_ms(it))));
        self.services.on_action_finished(now, action, result);
        backdated.retain(|(outage, began_ms)| self.services.began_ms(*outage) < *began_ms);
        if !is_failure(action, result) && !has_vanished {
            let assigned = self.assign_action(now, action);
            // Without the DC's records, a later stop cannot be shown to have the same cause.
            let is_failure_of_resource =
                |draft: &usize| matches!(self.drafts[*draft].cause, Cause::ActionFailed { .. });
            if let Some(draft) = owner.filter(is_failure_of_resource) {
                self.finish_if_recovered(draft);
            }
            return if self.services.outages_of(&action.resource).is_empty() {
                owner
            } else {
                assigned
            };
        }
        let (resource, node) = (clone_strip(&action.resource), action.node.as_str());
        if result.exit.is_none() {
            self.aborted.insert((action.node.clone(), action.resource.clone()), now);
        }
        let failure = Cause::ActionFailed {
            resource: resource.to_owned(),
            task: if is_probe(action) { "probe".into() } else { action.task.clone() },
            node: node.to_owned(),
            result: result.text.clone(),
        };
        if !backdated.is_empty() && !self.services.is_lost(node) {
            let draft = self.add(now, failure);
            backdated.into_iter().for_each(|(it, ms)| self.take_over_outage(draft, it, ms));
            return Some(draft);
        }
        let is_same_failure = |draft: &Draft| {
            matches!(&draft.cause, Cause::ActionFailed { resource: other, node: on, .. }
                if other == resource && on == node && !was_serving)
        };
        let has_aborted_it = |draft: &Draft| {
            matches!(draft.cause, Cause::DaemonFailed { .. } | Cause::NodeLost { .. })
                && draft.cause.is_fault_on(node)
                && result.exit.is_none()
        };
        let draft = (self.absent.get(node).copied().filter(|_| self.services.is_lost(node)))
            .or_else(|| self.drafts.find_open(has_aborted_it))
            .or_else(|| self.drafts.find_since(now - REACTION_MS, has_aborted_it))
            .or(owner.filter(|owner| self.drafts[*owner].is_open))
            .or_else(|| self.drafts.find_open(is_same_failure))
            .or_else(|| self.explain_lost_connection(now, action))
            .unwrap_or_else(|| self.add(now, failure.clone()));
        self.drafts[draft].add_failure(failure);
        self.assign_outages(draft);
        self.prolong_outages(draft, resource, before(now, result.duration_ms));
        Some(draft)
    }
}
