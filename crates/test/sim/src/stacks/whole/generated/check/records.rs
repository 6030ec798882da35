//! Compares an idle DC's status with the services, and checks their monitors and notifications.

use sansio::observe::Node;

use super::{Checker, Partition, Violation};
use crate::stacks::whole::generated::config::{Member, Role};
use crate::stacks::whole::generated::service::Instance;

pub(super) fn check(
    partition: &Partition<'_>,
    member: Member<'_>,
    quiet_since: u64,
) -> Vec<Violation> {
    let (truth, id) = (partition.truth, member.id());
    let mut found = Vec::new();
    for node in partition.online.iter().copied() {
        let here: Vec<&Instance> =
            truth.instances_of(id).filter(|(at, _)| *at == node).map(|(_, it)| it).collect();
        let mut report = |checker, text: Option<String>| {
            let violation =
                text.map(|text| Violation::of(checker, id, format!("{id} on {node} {text}")));
            found.extend(violation.map(|it| Violation { node: Some(node), ..it }));
        };
        report(Checker::Status, wrong_role(partition, member, node, &here));
        report(Checker::Status, excess_fail_count(partition, member, node));
        let recorded_on = truth.history_node(member, node);
        let pending = recorded_on.and_then(|it| partition.status.pending_action(it, id));
        report(Checker::Status, pending.map(|it| format!("is shown with a pending {it}")));
        for instance in here.iter().filter(|it| it.serves(Role::Started)) {
            let has_run = |s: u64| {
                instance.monitored_at.get(&(s * 1000)).is_some_and(|at| *at >= quiet_since)
            };
            let idle = member.monitors(instance.role).find(|op| !has_run(op.interval_s));
            report(
                Checker::Monitor,
                idle.map(|op| format!("lacks its {} s monitor", op.interval_s)),
            );
            let is_owed = member.is_clone_with("notify") && !truth.nodes[&node].is_suspect;
            let owed = instance.owed.first().filter(|_| is_owed);
            report(Checker::Notification, owed.map(|it| format!("is owed a post-{}", it.name())));
        }
    }
    found
}

/// A monitor can fail without its agent on a disturbed node, and with success if it expects a
/// promoted instance.
fn excess_fail_count(partition: &Partition<'_>, member: Member<'_>, node: Node) -> Option<String> {
    let truth = partition.truth;
    let is_countable =
        !member.resource.is_promotable() && !truth.nodes[&node].may_have_lost_results;
    let shown = partition.status.monitor_fail_count(node, member.id());
    let real = truth.unsuccessful_monitors.get(&(member.id().to_owned(), node)).map_or(0, |it| *it);
    (is_countable && shown > real)
        .then(|| format!("has the fail count {shown} after {real} failed monitors"))
}

fn wrong_role(
    partition: &Partition<'_>,
    member: Member<'_>,
    node: Node,
    here: &[&Instance],
) -> Option<String> {
    let shown = partition.status.role(partition.truth.history_node(member, node)?, member.id())?;
    let working = here.iter().filter(|it| it.serves(Role::Started)).map(|it| it.role).max();
    let real = working.unwrap_or(Role::Stopped);
    // The entry of `migrate_to` on the source represents an arriving instance.
    (shown != real && !here.iter().any(|it| it.is_arriving)).then(|| {
        let real = if working.is_none() && !here.is_empty() {
            "Failed".into()
        } else {
            format!("{real:?}")
        };
        format!("is {real} but shown as {shown:?}")
    })
}
