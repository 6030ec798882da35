//! Checks of constraints: what they refer to, leftovers of moves, and colocations without an order.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::{Document, NodeRef};
use sched_model::{Role, RscFlags};
use scheduler::Plan;

use crate::audit::dependencies::{Dependencies, mandatory_colocations, references};
use crate::audit::primitives::is_address;
use crate::audit::report::list;
use crate::audit::{Report, section, subtree};

pub(crate) fn check(plan: &Plan, report: &mut Report) {
    let resources = section(&plan.document, "resources").flat_map(NodeRef::descendants);
    let members = resources.filter(|it| it.is("primitive") || it.is("group"));
    let parents: BTreeMap<&str, NodeRef<'_>> =
        members.filter_map(|it| it.xml_id().zip(it.parent())).collect();
    for constraint in section(&plan.document, "constraints") {
        let id = constraint.xml_id().unwrap_or_default();
        check_nodes(plan, id, constraint, report);
        if let Some(rsc) = constraint.attr("rsc").filter(|_| id.starts_with("cli-")) {
            let message = format!("The constraint {id} is left over from a move or ban of {rsc}.");
            let step = format!("Run `crm_resource --clear -r {rsc}`.");
            report.warn("leftover-constraint", id, message, &step);
            continue;
        }
        for rsc in references(constraint) {
            if let Some(parent) = parents.get(rsc)
                && let Some(outer) = parent.xml_id()
                && (!parent.is("group") || constraint.is("rsc_colocation"))
            {
                let message = format!("The constraint {id} names {rsc}, which is inside {outer}.");
                report.warn("constraint-on-member", id, message, &format!("Name {outer} instead."));
            }
        }
    }
    check_orders(plan, report);
}

/// The names that rules read with this `value-source`.
pub(crate) fn rule_inputs<'a>(cib: &'a Document, source: &str) -> BTreeSet<&'a str> {
    let all = section(cib, "constraints").flat_map(NodeRef::descendants);
    all.filter(|it| it.attr("value-source") == Some(source))
        .filter_map(|it| it.attr("value"))
        .collect()
}

fn check_nodes(plan: &Plan, id: &str, constraint: NodeRef<'_>, report: &mut Report) {
    // A CIB that was prepared for a new cluster has no cluster nodes yet.
    if plan.nodes.iter().all(sched_model::node::Node::is_remote) {
        return;
    }
    let comparisons = constraint.descendants().filter(|it| {
        it.attr("attribute") == Some("#uname")
            && matches!(it.attr("operation"), Some("eq" | "ne"))
            && it.attr("value-source").is_none_or(|source| source == "literal")
    });
    let names = comparisons.filter_map(|it| it.attr("value")).chain(constraint.attr("node"));
    for name in names.filter(|name| plan.node_named(name).is_none()) {
        let known: Vec<&str> = plan.nodes.iter().map(|node| &*node.name).collect();
        let message = format!("The constraint {id} names the node {name}, which does not exist.");
        let step = format!("Correct or remove the constraint. The nodes are {}.", list(&known));
        report.warn("unknown-node", id, message, &step);
    }
}

fn check_orders(plan: &Plan, report: &mut Report) {
    let orders = Dependencies::of_orders(plan, |_| true);
    let promotions = Dependencies::of_orders(plan, |order| {
        subtree(order).any(|it| it.attr("first-action").or(it.attr("action")) == Some("promote"))
    });
    for it in mandatory_colocations(plan).filter(|it| it.attribute == "#uname") {
        let [primary, dependent] = [it.primary.0, it.dependent.0].map(|rsc| plan.outermost(rsc));
        // An address that follows a clone's instance needs nothing from it in order to start.
        let is_replicated =
            plan[primary].as_clone().is_some() || plan[primary].as_bundle().is_some();
        let only_follows = is_replicated && is_address(&plan[dependent].def);
        if primary == dependent || only_follows || plan[dependent].is(RscFlags::FENCE_DEVICE) {
            continue;
        }
        let is_direct = orders.has_edge(primary, dependent);
        let needs_promotion = it.primary.1 == Role::Promoted;
        let is_ordered = if is_direct {
            !needs_promotion || promotions.closure(primary).len() > 1
        } else {
            // Two prerequisites of the same service need no order between them.
            !orders.closure(primary).is_disjoint(&orders.closure(dependent))
        };
        if !is_ordered {
            let (id, first, then) = (it.id, &plan[primary].id, &plan[dependent].id);
            let action = if needs_promotion { "promote" } else { "start" };
            let message = format!(
                "The constraint {id} places {then} with {first}, but {then} does not wait for \
                 the {action} action of {first}."
            );
            let step = format!(
                "If it needs {first}, add the order \"{action} {first} then start {then}\"."
            );
            report.warn("colocation-without-order", id, message, &step);
        }
    }
}
