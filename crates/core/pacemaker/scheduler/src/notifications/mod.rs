//! Clone notifications: with `notify=true`, all instances are notified before and after any of them
//! starts, stops, is promoted or is demoted.
//!
//! The actions phase creates the clone's pseudo-actions, so that they can be ordered. The `notify`
//! actions of the instances are created with the graph, once it is known which instances change.

mod delivery;
mod environment;
mod owed;

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::Task;
use pcmk_types::key::notify_key;
use pcmk_types::score::INFINITY;
use sansio::mutant;
use sched_model::action::Action;
use sched_model::{ActionFlags, ActionIdx, Cluster, OrderingFlags, RscFlags, RscIdx};

use self::delivery::{notify_instances, post_notify_instance};
use self::environment::{InstanceList, NotifyEnvironment, collect_instances, finish_environment};
use self::owed::find_owed;
use crate::common::graph_filter::belongs_in_graph;

/// The pseudo-actions that notify a clone's instances of one task.
#[derive(Debug, Clone)]
pub(crate) struct TaskNotifications {
    task: Task,
    /// The beginning and the confirmation of the pre-notifications.
    pre: Option<ActionPair>,
    /// The beginning and the confirmation of the post-notifications.
    post: Option<ActionPair>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct CloneNotifications {
    start: Option<TaskNotifications>,
    stop: Option<TaskNotifications>,
    promote: Option<TaskNotifications>,
    demote: Option<TaskNotifications>,
}

/// The pseudo-actions that mark the beginning and the completion of a task or notification.
type ActionPair = (ActionIdx, ActionIdx);

impl CloneNotifications {
    fn all(&self) -> impl Iterator<Item = &TaskNotifications> {
        [&self.start, &self.stop, &self.promote, &self.demote].into_iter().flatten()
    }
}

/// The notification pseudo-actions of all clones.
#[derive(Debug, Default)]
pub(crate) struct Notifications {
    by_clone: BTreeMap<RscIdx, CloneNotifications>,
}

impl Notifications {
    /// Creates the notification pseudo-actions around a clone's start and stop, unless they exist.
    pub(crate) fn add_start_and_stop(
        &mut self,
        cluster: &mut Cluster,
        clone: RscIdx,
        start: ActionPair,
        stop: ActionPair,
    ) {
        let mut events = self.by_clone.remove(&clone).unwrap_or_default();
        if events.start.is_none() {
            events.start = create_task_notifications(
                cluster,
                clone,
                &Task::Start,
                Some(start.0),
                Some(start.1),
            );
        }
        if events.stop.is_none() {
            events.stop =
                create_task_notifications(cluster, clone, &Task::Stop, Some(stop.0), Some(stop.1));
            order_notifications(cluster, events.stop.as_ref(), events.start.as_ref());
        }
        self.by_clone.insert(clone, events);
    }

    /// Creates a clone's promote and demote pseudo-actions, and the notifications around them.
    pub(crate) fn add_promote_and_demote(
        &mut self,
        cluster: &mut Cluster,
        clone: RscIdx,
        promoting: bool,
        demoting: bool,
    ) {
        let mut events = self.by_clone.remove(&clone).unwrap_or_default();
        let promote = cluster.pseudo_action(clone, Task::Promote, !promoting, true);
        let promoted = cluster.pseudo_action(clone, Task::Promoted, !promoting, true);
        cluster.actions[promoted].priority = INFINITY;
        if events.promote.is_none() {
            events.promote = create_task_notifications(
                cluster,
                clone,
                &Task::Promote,
                Some(promote),
                Some(promoted),
            );
        }
        let demote = cluster.pseudo_action(clone, Task::Demote, !demoting, true);
        let demoted = cluster.pseudo_action(clone, Task::Demoted, !demoting, true);
        cluster.actions[demoted].priority = INFINITY;
        if events.demote.is_none() {
            events.demote = create_task_notifications(
                cluster,
                clone,
                &Task::Demote,
                Some(demote),
                Some(demoted),
            );
            let [start, stop, promote, demote] =
                [&events.start, &events.stop, &events.promote, &events.demote].map(Option::as_ref);
            order_notifications(cluster, stop, promote);
            order_notifications(cluster, start, promote);
            order_notifications(cluster, demote, promote);
            order_notifications(cluster, demote, start);
            order_notifications(cluster, demote, stop);
        }
        self.by_clone.insert(clone, events);
    }

    /// Creates the `notify` actions of a clone's instances.
    pub(crate) fn create_notifications(&self, cluster: &mut Cluster, clone: RscIdx) {
        let Some(events) = self.by_clone.get(&clone) else { return };
        for events in events.all() {
            let mut env = NotifyEnvironment::default();
            collect_instances(cluster, clone, true, &mut env);
            if let Some(post) = events.post.filter(|_| events.task == Task::Start) {
                post_after_member_starts(cluster, clone, post, &env.start);
            }
            finish_environment(cluster, clone, events, &mut env);
            notify_instances(cluster, clone, events, &env);
        }
    }

    /// [CLAIM-10] Schedules the post-notifications that an interrupted transition did not send,
    /// unless this transition notifies the instances of the same task anyway. Returns their pseudo-actions.
    pub(crate) fn send_owed_notifications(
        &self,
        cluster: &mut Cluster,
        claim_probes: &[ActionIdx],
    ) -> BTreeSet<ActionIdx> {
        let mut pseudo_actions = BTreeSet::new();
        for (&clone, events) in &self.by_clone {
            for events in events.all() {
                let (owed, mut env) =
                    (find_owed(cluster, clone, &events.task), NotifyEnvironment::default());
                let Some((begin, confirmed)) = events.post.filter(|_| !owed.receivers.is_empty())
                else {
                    continue;
                };
                collect_instances(cluster, clone, true, &mut env);
                if !env.subjects(&events.task).is_empty() {
                    continue;
                }
                env = NotifyEnvironment::default();
                collect_instances(cluster, clone, false, &mut env);
                *env.subjects(&events.task) = owed.subjects;
                finish_environment(
                    cluster,
                    clone,
                    &TaskNotifications { pre: None, ..events.clone() },
                    &mut env,
                );
                for event in [begin, confirmed] {
                    cluster.actions[event].flags.insert(ActionFlags::RUNNABLE);
                    pseudo_actions.insert(event);
                }
                // The clone's next start, stop or change of role may be blocked.
                detach_inputs(cluster, begin, |input| !input.is(ActionFlags::RUNNABLE));
                for (rsc, node) in owed.receivers {
                    post_notify_instance(cluster, rsc, node, events, &env);
                }
                // The graph omits the clone's completion pseudo-action if no instance executes the
                // task now, so order the notifications directly after the claim probes and repeated
                // starts.
                let mut firsts = [claim_probes, &owed.repeated_starts].concat();
                firsts.retain(|idx| {
                    cluster.actions[*idx].rsc.is_some_and(|it| cluster.is_inside(it, clone))
                        && belongs_in_graph(cluster, *idx)
                });
                for then in cluster.actions[begin].after.clone() {
                    for first in &firsts {
                        cluster.actions.order(*first, then.action, OrderingFlags::ORDERED);
                    }
                }
            }
        }
        pseudo_actions
    }

    /// [SCHED-33] Requires the notification pseudo-actions around a stop or demotion that an
    /// ordering has caused. This must happen before any synapse is added, because the graph omits
    /// an input that is still optional.
    pub(crate) fn require_stop_notifications(&self, cluster: &mut Cluster) {
        for (&clone, events) in &self.by_clone {
            let is_skipped = mutant::active("SCHED-33/remove")
                || mutant::active("SCHED-33/weaken") && events.promote.is_some();
            for events in events.stop.iter().chain(&events.demote).filter(|_| !is_skipped) {
                let mut env = NotifyEnvironment::default();
                collect_instances(cluster, clone, true, &mut env);
                require_if_executed(cluster, events, &mut env);
            }
        }
    }
}

/// Orders the confirmation of the post-notifications of `first` before the pre-notifications of
/// `then`.
fn order_notifications(
    cluster: &mut Cluster,
    first: Option<&TaskNotifications>,
    then: Option<&TaskNotifications>,
) {
    let first = first.and_then(|events| events.post);
    let then = then.and_then(|events| events.pre);
    if let (Some((_, done)), Some((before, _))) = (first, then) {
        cluster.actions.order(done, before, OrderingFlags::ORDERED);
    }
}

/// Creates the pre-notification pseudo-actions before `action`, and the post-notification ones
/// after `complete`. `None` if the resource has no notifications.
fn create_task_notifications(
    cluster: &mut Cluster,
    rsc: RscIdx,
    task: &Task,
    action: Option<ActionIdx>,
    complete: Option<ActionIdx>,
) -> Option<TaskNotifications> {
    if !cluster[rsc].is(RscFlags::NOTIFY) {
        return None;
    }
    let mut events = TaskNotifications { task: task.clone(), pre: None, post: None };
    if let Some(action) = action {
        let begin = create_pseudo_action(cluster, rsc, action, Task::Notify, "pre");
        let confirmed = create_pseudo_action(cluster, rsc, action, Task::Notified, "confirmed-pre");
        for notification in [begin, confirmed] {
            let notification = &mut cluster.actions[notification];
            notification.flags.insert(ActionFlags::RUNNABLE);
            notification.set_meta("notify_type", "pre");
            notification.set_meta("notify_operation", task.as_str());
        }
        cluster.actions.order(begin, confirmed, OrderingFlags::ORDERED);
        cluster.actions.order(confirmed, action, OrderingFlags::ORDERED);
        events.pre = Some((begin, confirmed));
    }
    if let Some(complete) = complete {
        let begin = create_pseudo_action(cluster, rsc, complete, Task::Notify, "post");
        let confirmed =
            create_pseudo_action(cluster, rsc, complete, Task::Notified, "confirmed-post");
        let runnable = cluster.actions[complete].is(ActionFlags::RUNNABLE);
        for notification in [begin, confirmed] {
            let notification = &mut cluster.actions[notification];
            notification.priority = INFINITY;
            if runnable {
                notification.flags.insert(ActionFlags::RUNNABLE);
            } else {
                notification.flags.remove(ActionFlags::RUNNABLE);
            }
            notification.set_meta("notify_type", "post");
            notification.set_meta("notify_operation", task.as_str());
        }
        cluster.actions.order(complete, begin, OrderingFlags::FIRST_IMPLIES_THEN);
        cluster.actions.order(begin, confirmed, OrderingFlags::FIRST_IMPLIES_THEN);
        events.post = Some((begin, confirmed));
    }
    if let (Some((_, confirmed)), Some((begin, _))) = (events.pre, events.post) {
        cluster.actions.order(confirmed, begin, OrderingFlags::ORDERED);
    }
    Some(events)
}

fn create_pseudo_action(
    cluster: &mut Cluster,
    rsc: RscIdx,
    action: ActionIdx,
    task: Task,
    kind: &str,
) -> ActionIdx {
    let operation = cluster.actions[action].task.clone();
    let optional = cluster.actions[action].is(ActionFlags::OPTIONAL);
    let key = notify_key(&cluster[rsc].id, kind, &operation);
    let notification = cluster.rsc_action(rsc, &key, task, None, optional);
    let created = &mut cluster.actions[notification];
    created.flags.insert(ActionFlags::PSEUDO);
    created.set_meta("notify_key_type", kind);
    created.set_meta("notify_key_operation", operation.as_str());
    notification
}

/// [SCHED-56] Orders the post-start notifications of a cloned group directly after the members'
/// starts. The usual input, the clone's `running` pseudo-action, is unrunnable if all of its groups
/// start only in part, and never fires if a member's start fails.
fn post_after_member_starts(
    cluster: &mut Cluster,
    clone: RscIdx,
    (begin, confirmed): ActionPair,
    started: &InstanceList,
) {
    let members = started.iter().filter(|(rsc, _)| cluster[*rsc].parent != Some(clone));
    let starts = members.filter_map(|(rsc, node)| cluster.latest_action(*rsc, &Task::Start, *node));
    let starts = Vec::from_iter(starts.filter(|_| cluster.verdict.is_planned));
    if starts.is_empty() {
        return;
    }
    for start in starts {
        cluster.actions.order(start, begin, OrderingFlags::ORDERED);
    }
    detach_inputs(cluster, begin, |input| {
        input.task == Task::Running || !input.is(ActionFlags::RUNNABLE)
    });
    for event in [begin, confirmed] {
        cluster.actions[event].flags.insert(ActionFlags::RUNNABLE);
    }
}

/// Lets an action run without those of its inputs that `is_detached` selects.
fn detach_inputs(cluster: &mut Cluster, action: ActionIdx, is_detached: impl Fn(&Action) -> bool) {
    for idx in 0..cluster.actions[action].before.len() {
        if is_detached(&cluster.actions[cluster.actions[action].before[idx].action]) {
            cluster.actions[action].before[idx].relation = OrderingFlags::empty();
        }
    }
}

/// Notifies the other instances of a stop that is implied by fencing.
pub(crate) fn notify_after_fencing(
    cluster: &mut Cluster,
    stop: ActionIdx,
    rsc: RscIdx,
    fencing: ActionIdx,
) {
    let Some(events) = create_task_notifications(cluster, rsc, &Task::Stop, None, Some(fencing))
    else {
        return;
    };
    let mut env = NotifyEnvironment::default();
    collect_instances(cluster, rsc, false, &mut env);
    env.meta.push(("notify_stop_resource", cluster[rsc].id.to_string()));
    if let Some(node) = cluster.actions[stop].node {
        env.meta.push(("notify_stop_uname", cluster[node].name.to_string()));
    }
    let outer = cluster.uber_parent(rsc);
    notify_instances(cluster, outer, &events, &env);
}

/// Makes the pseudo-actions required if any instance executes their task.
fn require_if_executed(
    cluster: &mut Cluster,
    events: &TaskNotifications,
    env: &mut NotifyEnvironment,
) {
    if !env.subjects(&events.task).is_empty() {
        for (begin, confirmed) in [events.pre, events.post].into_iter().flatten() {
            cluster.actions[begin].flags.remove(ActionFlags::OPTIONAL);
            cluster.actions[confirmed].flags.remove(ActionFlags::OPTIONAL);
        }
    }
}
