//! Finds out why a healthy resource is restarted on the same node.

use pcmk_types::Task;
use sched_model::digest::DigestComparison;
use sched_model::reasons::Cause;
use sched_model::{ActionIdx, NodeIdx, Role, RscFlags, RscIdx};

use super::obstacles::task_noun;
use crate::common::resources::lineage;
use crate::plan::Plan;

impl Plan {
    pub(super) fn restart_cause(
        &self,
        rsc: RscIdx,
        on: NodeIdx,
        stop: ActionIdx,
        start: ActionIdx,
    ) -> Cause {
        // A reason that names the resource's own group or clone continues in that parent's start.
        let inherited = lineage(self, rsc).skip(1).flat_map(|parent| &self[parent].actions);
        let inherited = inherited.copied().filter(|idx| self.actions[*idx].task == Task::Start);
        let stated =
            |idx: ActionIdx| Some(self.stated_cause(on, self.actions[idx].reason.as_deref()?));
        let is_foreign = |cause: &Cause| cause.depends_on.is_none_or(|it| !self.is_inside(rsc, it));
        let found = stated(start).or_else(|| stated(stop)).map(|own| match is_foreign(&own) {
            true => own,
            false => inherited.filter_map(stated).find(is_foreign).unwrap_or(own),
        });
        let found =
            found.or_else(|| self.failure_inside(rsc)).or_else(|| self.unfinished_start(rsc, on));
        let found = found.or_else(|| self.has_new_parameters(rsc, on).then(changed));
        let found = found.or_else(|| self.fenced_guest(rsc, on));
        let has_lost_roles = self[rsc].role >= Role::Unpromoted && !self.top_is_promotable(rsc);
        let found = found.or_else(|| {
            let cause = Cause::new("changed", "it is no longer promotable");
            has_lost_roles.then(|| cause.with_resource_origin(self, rsc))
        });
        found.or_else(|| self.restarted_host(rsc, on)).unwrap_or_default()
    }

    /// Explains a resource that stays on its node, but whose start or migration has not completed.
    /// Returns a phrase about the resource, such as "is not ready yet", and the cause.
    pub(super) fn unfinished_change(&self, rsc: RscIdx, on: NodeIdx) -> Option<(String, Cause)> {
        let cited = |node: NodeIdx, text: &str| {
            let (name, cause) =
                (&self[node].name, Cause::new("pending", text).with_resource_origin(self, rsc));
            let entry = self.last_entry(name, &self[rsc].id);
            entry.iter().fold(cause, |cause, entry| cause.with_history_origin(name, entry))
        };
        if self.is_starting(rsc) {
            let cause = cited(on, "its start is pending")
                .with_remedy("Wait until the start completes or times out.");
            return Some(("is not ready yet".to_owned(), cause));
        }
        if self[rsc].pending_task == Some(Task::MigrateTo) {
            return Some(("is migrating away".to_owned(), cited(on, "its migrate_to is pending")));
        }
        if self.required(rsc, &Task::Start).is_some() {
            return Some(("will be started there again".to_owned(), self.latest_failure(rsc)?));
        }
        let source = *self[rsc].dangling_migrations.first()?;
        let cause =
            cited(source, "it has migrated, and a migration ends with a stop on the source");
        Some((format!("will be stopped on {}", self[source].name), cause))
    }

    /// Whether a managed resource has a pending start. `START_PENDING` is also set if the
    /// resource's agent has changed, but then the plan requires a stop as well.
    pub(super) fn is_starting(&self, rsc: RscIdx) -> bool {
        self[rsc].is(RscFlags::START_PENDING)
            && self[rsc].is(RscFlags::MANAGED)
            && self.required(rsc, &Task::Stop).is_none()
    }

    /// The cause if a container is restarted to recover a failed resource or guest connection in
    /// it.
    fn failure_inside(&self, container: RscIdx) -> Option<Cause> {
        let mut inside = (0..self.resources.len()).map(RscIdx::new).filter(|rsc| {
            let is_on_guest = self[*rsc]
                .running_on
                .iter()
                .any(|node| self.guest_container(*node) == Some(container));
            self[*rsc].is(RscFlags::FAILED)
                && (is_on_guest || self[*rsc].container == Some(container))
        });
        inside.find_map(|rsc| self.contained_failure(rsc))
    }

    fn contained_failure(&self, rsc: RscIdx) -> Option<Cause> {
        let failure = self.latest_failure(rsc)?;
        let text = format!("it contains {}, which has failed ({})", self[rsc].id, failure.text);
        Some(Cause { text, ..failure })
    }

    /// The cause if a container is restarted to fence its guest. A failed connection no longer
    /// counts as failed once it has stopped.
    fn fenced_guest(&self, container: RscIdx, host: NodeIdx) -> Option<Cause> {
        let mut guests = self.node_order.iter().copied();
        let guest = guests.find(|it| self.guest_container(*it) == Some(container))?;
        let fencing = self.reasons.as_deref()?.fencing.get(&guest)?.first()?;
        let connection = self[guest].connection.filter(|_| self.has_ended_in_failure(guest, host));
        connection.and_then(|it| self.contained_failure(it)).or_else(|| {
            let text = format!("its node {} must be fenced: {}", self[guest].name, fencing.text);
            Some(Cause { text, ..Cause::clone(fencing) })
        })
    }

    /// [CLAIM-6] The cause if a resource counts as active on a node only because of a claim.
    pub(super) fn unverified_claim(&self, rsc: RscIdx, on: NodeIdx) -> Option<Cause> {
        let name = &self[on].name;
        self.is_presumed_active(rsc).then(|| {
            let text = format!("no probe has confirmed the record that it is active on {name}");
            let cause = Cause::new("pending", text).with_remedy(format!(
                "Wait for the probe. It runs after any action that is still pending on {name}."
            ));
            let history_name = self[rsc].history_name.as_deref().unwrap_or(&self[rsc].id);
            let entry = self.last_entry(name, history_name);
            entry.iter().fold(cause, |cause, entry| cause.with_history_origin(name, entry))
        })
    }

    /// The cause if the resource has `START_PENDING`, which means either a start without a result
    /// or a changed agent.
    fn unfinished_start(&self, rsc: RscIdx, on: NodeIdx) -> Option<Cause> {
        let text = match self[rsc].pending_task {
            Some(_) => "its last start is pending, and cannot be relied on",
            None => "its agent changed",
        };
        let cause = Cause::new("changed", text);
        let entry = self.last_entry(&self[on].name, &self[rsc].id);
        let cause = entry
            .iter()
            .fold(cause, |cause, entry| cause.with_history_origin(&self[on].name, entry));
        self[rsc].is(RscFlags::START_PENDING).then_some(cause)
    }

    /// Turns the reason of an action, such as "required db start", into a cause.
    fn stated_cause(&self, on: NodeIdx, reason: &str) -> Cause {
        let mut words = reason.split(' ');
        let (first, id, noun) =
            (words.next(), words.next(), words.next().and_then(|word| task_noun(&word.into())));
        let text = match (reason, first, id.zip(noun)) {
            ("resource definition change", ..) => return changed(),
            ("required stonith", ..) => {
                return Cause::new(
                    "unfencing",
                    format!("{} must be unfenced again", self[on].name),
                );
            }
            (_, Some("required"), Some((id, noun))) => {
                format!("it is ordered after the {noun} of {id}")
            }
            _ => format!("the scheduler's reason is \"{reason}\""),
        };
        Cause::new("order", text).depending_on(id.and_then(|id| self.find(id)))
    }

    /// Whether the parameters of a non-recurring operation on the node have changed. This reads the
    /// digests, because the ordering phase can erase the reason that was given to the start.
    pub(super) fn has_new_parameters(&self, rsc: RscIdx, on: NodeIdx) -> bool {
        self[on].digests.iter().any(|((of, _, interval_ms), digest)| {
            (*of, *interval_ms) == (rsc, 0) && digest.comparison != DigestComparison::Match
        })
    }

    fn restarted_host(&self, rsc: RscIdx, on: NodeIdx) -> Option<Cause> {
        let host = self[rsc].container.or(self.guest_container(on)).or(self[on].connection)?;
        let text = format!("it depends on {}, which is being recovered", self[host].id);
        Some(Cause::new("order", text).with_resource_origin(self, host).depending_on(Some(host)))
    }
}

pub(super) fn changed() -> Cause {
    Cause::new("changed", "its configuration changed")
}
