//! Checks the answer of `crm_mon`. The `Status` checker has compared the CIB with the services, and
//! this one compares the tools' reading of that CIB with the simulator's own.

use sansio::observe::Node;
use sched_model::{Cluster, RscFlags, UnpackOptions};

use super::{Checker, Partition, Violation, is_in_maintenance};
use crate::stacks::whole::generated::config::{Member, Role};
use crate::stacks::whole::generated::replica::remote_name;

pub(super) fn check(partition: &Partition<'_>, view: UnpackOptions) -> Option<Violation> {
    let cib = planner::observed(partition.status.root().document(), view);
    let shown = Cluster::unpack_with_options(&cib, view).expect("the DC supports its feature set");
    partition.config.members().find_map(|member| {
        partition.online.iter().find_map(|node| {
            let text = wrong_state(partition, &shown, member, *node)?;
            let text = format!("crm_mon shows {} on {node} as {text}", member.id());
            Some(Violation::of(Checker::Display, member.id(), text))
        })
    })
}

fn wrong_state(
    partition: &Partition<'_>,
    shown: &Cluster,
    member: Member<'_>,
    node: Node,
) -> Option<String> {
    let recorded_on = partition.truth.history_node(member, node)?;
    let place = shown.node_named(&remote_name(recorded_on))?;
    let all = shown.resources.iter().filter(|it| *it.def.id == *member.id());
    let here = Vec::from_iter(all.filter(|it| it.running_on.contains(&place)));
    let failure = RscFlags::FAILED | RscFlags::IGNORE_FAILURE;
    if here.iter().any(|it| it.flags.intersects(failure) || it.running_on.len() > 1) {
        return None;
    }
    let role = match here.iter().map(|it| it.role).max() {
        None => Role::Stopped,
        Some(sched_model::Role::Promoted) => Role::Promoted,
        Some(_) => Role::Started,
    };
    let mut instances = partition.truth.instances_of(member.id());
    let works = instances.any(|(at, it)| at == node && it.serves(Role::Started));
    match partition.status.role(recorded_on, member.id()) {
        Some(recorded) => {
            (recorded != role).then(|| format!("{role:?}, but its history shows {recorded:?}"))
        }
        // In maintenance, no monitor reports a failure that has followed the recorded one.
        None => (role != Role::Stopped && !works && !is_in_maintenance(partition.truth, member))
            .then(|| format!("{role:?}, but it has failed")),
    }
}
