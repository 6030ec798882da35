//! Assigns fencing to the incident that has made it necessary.

use event_journal::Fencing;

use super::Grouper;
use crate::incidents::cause::Cause;
use crate::incidents::draft::FencingState;
use crate::incidents::entry::{Entry, is_controller};
use crate::incidents::services::Healthy;

impl Grouper {
    /// The incident that the fencing of a node belongs to. That of a remote or guest node belongs to
    /// the incident that has interrupted its connection, such as the loss of its host.
    pub(super) fn fencing_of(&mut self, now: i64, node: &str, reason: &str) -> usize {
        let draft = (self.absent.get(node).copied())
            .or_else(|| self.drafts.find_open(|draft| draft.has_fault_on(node)))
            .or_else(|| self.owner_of(node))
            .or_else(|| self.incident_of_host(node))
            .or_else(|| self.drafts.explain_stop(now, self.services.container_of(node)?))
            // After a power failure, a node that has not returned is fenced without a recorded loss.
            .or_else(|| self.services.unreachable_on(node).iter().find_map(|id| self.owner_of(id)))
            .unwrap_or_else(|| {
                self.add(now, Cause::Fencing { node: node.to_owned(), reason: reason.to_owned() })
            });
        self.absent.insert(node.to_owned(), draft);
        draft
    }

    /// The incident of a node that has returned before its fencing had a result. The fencer does not
    /// cancel the request.
    pub(super) fn abandoned_fencing(&self, node: &str) -> Option<usize> {
        let draft = *self.fenced_for.get(node)?;
        (self.drafts[draft].fencing.get(node) == Some(&FencingState::Abandoned)).then_some(draft)
    }

    /// Only the start of its connection shows the return of a remote node whose fencing has failed
    /// or was lost with its requester, or of a guest, whose fencing leaves no record.
    pub(super) fn on_start(&mut self, entry: &Entry, resource: &str) {
        let state = self.absent.get(resource).and_then(|it| self.drafts[*it].fencing.get(resource));
        let is_guest = self.services.container_of(resource).is_some();
        if matches!(state, Some(FencingState::Failed(_) | FencingState::Pending))
            || is_guest && !self.services.is_lost(resource)
        {
            self.on_return(entry, resource);
        }
    }

    /// An action begins on a member. If its fencing has failed, the DC no longer needs that, as
    /// after the cleanup of a failed stop.
    pub(super) fn on_node_used(&mut self, node: &str) {
        let state = self.absent.get(node).and_then(|it| self.drafts[*it].fencing.get_mut(node));
        if let Some(state) = state
            && let FencingState::Failed(error) = state
        {
            *state = FencingState::GivenUp(std::mem::take(error));
            self.absent.remove(node);
            self.fencing_since.remove(node);
        }
    }

    pub(super) fn on_fencing_request(
        &mut self,
        entry: &Entry,
        target: &str,
        client: &str,
    ) -> usize {
        let reason = format!("requested by {client} on {}", entry.node);
        let is_fenced =
            |it: &usize| self.drafts[*it].fencing.get(target) == Some(&FencingState::Done);
        let is_awaited = self.absent.get(target).is_some_and(|draft| !is_fenced(draft));
        let draft = if is_controller(client) || is_awaited {
            self.fencing_of(entry.time_ms, target, &reason)
        } else {
            self.add(entry.time_ms, Cause::Fencing { node: target.to_owned(), reason })
        };
        self.absent.insert(target.to_owned(), draft);
        self.drafts[draft].needs_fencing |= is_controller(client);
        self.fencing_since.entry(target.to_owned()).or_insert(entry.time_ms);
        self.drafts[draft].fencing.entry(target.to_owned()).or_insert(FencingState::Pending);
        self.fenced_for.insert(target.to_owned(), draft);
        draft
    }

    pub(super) fn on_fenced(&mut self, now: i64, fencing: &Fencing) -> Option<usize> {
        let Fencing { target, client, origin, .. } = fencing;
        // A slow fence agent may return after its target has booted and joined.
        let late = self.abandoned_fencing(target).filter(|_| !self.absent.contains_key(target));
        let draft = late.unwrap_or_else(|| {
            self.fencing_of(now, target, &format!("requested by {client} on {origin}"))
        });
        let is_optional = matches!(self.drafts[draft].cause, Cause::Fencing { .. })
            && !(self.drafts[draft].needs_fencing
                || is_controller(client)
                || self.services.is_lost(target));
        let state =
            self.drafts[draft].fencing.entry(target.clone()).or_insert(FencingState::Pending);
        if fencing.is_ok {
            let is_first = std::mem::replace(state, FencingState::Done) != FencingState::Done;
            self.drafts[draft]
                .confirmed
                .extend((is_first && fencing.is_manual).then(|| target.clone()));
            self.drafts.reopen(draft, now);
        } else if is_optional && late.is_none() && *state != FencingState::Done {
            *state = FencingState::GivenUp(fencing.result.clone());
            self.absent.remove(target);
            self.fencing_since.remove(target);
            self.drafts.finish(draft);
        } else if late.is_none() && *state != FencingState::Done {
            *state = FencingState::Failed(fencing.result.clone());
        }
        if fencing.is_ok && late.is_none() {
            let since_ms = self.fencing_since.remove(target);
            let is_certain = since_ms.is_some();
            let healthy = Healthy { time_ms: since_ms.unwrap_or(now), is_certain };
            self.services.on_node_reset(now, target, healthy);
            self.assign_outages(draft);
        }
        Some(draft)
    }
}
