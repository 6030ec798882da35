//! Checks for what is already wrong: quorum, the DC, unclean nodes and resources that cannot run.

use std::collections::BTreeMap;

use sched_model::node::NodeKind;
use sched_model::{Role, RscFlags, RscIdx};
use scheduler::Plan;

use crate::audit::report::{CLUSTER, list};
use crate::audit::storage::PinnedMounts;
use crate::audit::tickets::AwaitingTicket;
use crate::audit::{CorosyncFacts, Evidence, Report};
use crate::diagnosis::expired_lease;

pub(crate) fn check(
    evidence: &Evidence,
    plan: &Plan,
    pinned: &PinnedMounts<'_>,
    report: &mut Report,
) {
    check_nodes(evidence, plan, report);
    evidence.corosync().iter().for_each(|conf| check_listed(conf, plan, report));
    if plan.options.maintenance {
        let message = "The cluster is in maintenance mode, and recovers nothing.".into();
        let remedy = match scheduler::maintenance_rule(plan) {
            Some(rule) => {
                format!("It lasts while rule {rule} applies. Change that rule to end it earlier.")
            }
            None => "Run `crm_attribute --name maintenance-mode --delete`.".to_owned(),
        };
        let remedy = remedy + &scheduler::maintenance_caveat(plan, None);
        report.warn("maintenance", CLUSTER, message, &remedy);
    } else if plan.quorate && !plan.nodes.is_empty() {
        check_resources(plan, pinned, report);
    }
    for ticket in plan.verdict.expired_tickets() {
        report.error(
            "ticket-expired",
            ticket,
            expired_lease(ticket),
            &cib_status::lease_remedy(ticket),
        );
    }
    if let Some(stuck) = planner::simulation::deadlocked_resources(plan.graph()) {
        let message =
            format!("The actions of {} wait for each other.", list(&Vec::from_iter(stuck)));
        report.error(
            "ordering-loop",
            CLUSTER,
            message,
            "Remove or reverse an order constraint in the loop.",
        );
    }
}

fn check_nodes(evidence: &Evidence, plan: &Plan, report: &mut Report) {
    if !plan.quorate {
        report.error(
            "no-quorum",
            CLUSTER,
            "This partition has no quorum.".into(),
            "Start or reconnect the missing nodes.",
        );
    }
    if evidence.is_live && !plan.nodes.iter().any(|node| node.is_dc && node.online) {
        report.error(
            "no-dc",
            CLUSTER,
            "The cluster has no DC.".into(),
            "Wait for the election, and read pacemaker.log if it does not end.",
        );
    } else if evidence.is_joining {
        report.error(
            "no-dc",
            CLUSTER,
            "This node is waiting to join the DC, so its CIB may be outdated.".into(),
            "Run the check again, or on another node.",
        );
    }
    for name in plan.nodes.iter().filter(|node| node.unclean).map(|node| &node.name) {
        report.error(
            "unclean-node",
            name,
            format!("{name} is unclean."),
            &format!("Run `systole why {name}`."),
        );
    }
    let remotes: Vec<&str> =
        plan.nodes.iter().filter(|node| node.is_remote()).map(|node| &*node.name).collect();
    if evidence.is_live && !remotes.is_empty() {
        report.not_checked.push(format!(
            "files, clocks and disks of {}: remote nodes answer no queries",
            list(&remotes)
        ));
    }
}

fn check_listed(conf: &CorosyncFacts, plan: &Plan, report: &mut Report) {
    let members = plan.nodes.iter().filter(|node| node.kind == NodeKind::Cluster);
    for node in members.filter(|node| conf.excludes(&node.id, &node.name)) {
        let name = &node.name;
        let remedy = match cib_status::is_spare_id(&node.id) {
            true => format!(
                "Its removal was refused. Make sure that it runs no services, and run \
                 `stonith_admin --confirm {name}` and `crm_node --force --remove {name}`."
            ),
            false => format!("Add it to corosync.conf, or run `crm_node --force --remove {name}`."),
        };
        report.warn(
            "unlisted-node",
            name,
            format!("{name} is in the CIB but not in Corosync's node list, so it cannot join."),
            &remedy,
        );
    }
}

fn check_resources(plan: &Plan, pinned: &PinnedMounts<'_>, report: &mut Report) {
    let awaiting = AwaitingTicket::find(plan);
    report.not_checked.extend(awaiting.not_checked);
    let mut is_served: BTreeMap<&str, bool> = BTreeMap::new();
    for rsc in
        (0..plan.resources.len()).map(RscIdx::new).filter(|rsc| plan[*rsc].children.is_empty())
    {
        let resource = &plan[rsc];
        let hosts = resource.running_on.iter().filter(|node| plan[**node].online);
        let hosts = Vec::from_iter(hosts.map(|node| &*plan[*node].name));
        if hosts.len() > 1 && resource.is(RscFlags::BLOCKED) && !plan.is_removed(rsc) {
            let (id, nodes) = (&resource.def.id, list(&hosts));
            let step =
                format!("Stop it on all but one node, and run `crm_resource --refresh -r {id}`.");
            report.error("multiple-active", id, format!("{id} is active on {nodes}."), &step);
        }
        let top = plan.outermost(rsc);
        let home = pinned.get(&*resource.def.id).and_then(|name| plan.node_named(name));
        let is_on_standby =
            awaiting.to_start.contains(&top) || home.is_some_and(|it| plan[it].standby);
        let is_wanted = !is_on_standby
            && resource.is(RscFlags::MANAGED)
            && !plan.is_removed(rsc)
            && !plan.is_disabled(rsc)
            && !resource
                .container
                .is_some_and(|it| resource.is_remote_connection && plan.is_disabled(it));
        // An agent sets its promotion score only once it has started.
        let lacks_promotion = plan.wants_promotion(rsc)
            && !awaiting.to_promote.contains(&top)
            && !resource.running_on.is_empty()
            && resource.next_role != Role::Promoted;
        if is_wanted || resource.is(RscFlags::BLOCKED) {
            *is_served.entry(&resource.def.id).or_default() |=
                is_wanted && plan.final_node(rsc).is_some() && !lacks_promotion;
        }
    }
    for (id, _) in is_served.into_iter().filter(|(_, is_served)| !is_served) {
        let message = format!("{id} is blocked, or cannot start or be promoted.");
        report.warn("resource-down", id, message, &format!("Run `systole why {id}`."));
    }
}
