//! Checks the containers of bundles. The other checkers judge the services in them.

use super::{Checker, Partition, Violation, actions, placement};
use crate::stacks::whole::generated::config::{Role, Verb};
use crate::stacks::whole::generated::replica::Replica;
use crate::stacks::whole::generated::service::Call;
use crate::stacks::whole::generated::truth::Truth;

pub(super) fn before_action(truth: &Truth, replica: Replica, call: &Call) -> Vec<Violation> {
    match call.verb {
        Verb::Start => Vec::from_iter(second_container(truth, replica, call)),
        Verb::Stop => ended_service(truth, replica, call),
        _ => Vec::new(),
    }
}

/// A replica runs once, and two replicas of a bundle cannot share the port of a host.
fn second_container(truth: &Truth, replica: Replica, call: &Call) -> Option<Violation> {
    let held = truth.instances.iter().map(|(id, it)| (id, &it.held));
    let (other, _) = held.chain(&truth.unconfirmed).find(|(id, held)| {
        id.service == call.id.service
            && **held > Role::Stopped
            && (id.number == call.id.number) != (id.node == call.id.node)
    })?;
    let text =
        format!("the {call} begins although replica {} may run on {}", other.number?, other.node);
    Some(Violation::of(Checker::InstanceCount, &replica.primitive(), text))
}

/// The stop of a container ends the service in it, so it needs a cause like a stop of that service.
/// Without a fault, the service must have been stopped first.
fn ended_service(truth: &Truth, replica: Replica, call: &Call) -> Vec<Violation> {
    let found = truth.instances.iter().find(|(id, it)| {
        id.node == call.id.node && it.replica == Some(replica) && it.serves(Role::Started)
    });
    let Some((id, instance)) = found else { return Vec::new() };
    let stop = Call { rsc: instance.rsc.clone(), id: id.clone(), ..call.clone() };
    let mut violations = actions::before_action(truth, &stop);
    violations.retain(|it| it.checker == Checker::NeedlessStop);
    let has_fault = truth.failures_of(&instance.rsc).next().is_some()
        || truth.nodes.values().any(|node| node.is_suspect || node.may_have_lost_results);
    let text = format!("the {call} begins although {} has not been stopped", instance.rsc);
    violations.extend((!has_fault).then(|| Violation::of(Checker::Order, &instance.rsc, text)));
    violations
}

/// Containers that the configuration forbids, or whose state the CIB shows wrongly.
pub(super) fn at_rest(partition: &Partition<'_>) -> Vec<Violation> {
    let mut found = Vec::new();
    for replica in Replica::all(&partition.truth.versions[0]) {
        let (container, primitive) = (replica.container(), replica.primitive());
        let running = partition.truth.serving(&container, Role::Started);
        let member = partition.config.member(&primitive);
        let member = member.filter(|it| (replica.number as usize) < it.limit(Role::Started));
        for node in partition.online.iter().copied() {
            let real = if running.contains(&node) { Role::Started } else { Role::Stopped };
            let shown = partition.status.role(node, &container).filter(|it| *it != real);
            let wrong = shown.map(|it| (Checker::Status, format!("but shown as {it:?}")));
            let forbidden = match member {
                _ if real == Role::Stopped => None,
                Some(member) => {
                    placement::ban(member, node, real).map(|it| (Checker::Ban, it.into()))
                }
                None => Some((Checker::Orphan, "but is not configured".into())),
            };
            found.extend(wrong.or(forbidden).map(|(checker, reason)| {
                let text = format!("{container} is {real:?} on {node} {reason}");
                Violation::of(checker, &primitive, text)
            }));
        }
    }
    found
}
