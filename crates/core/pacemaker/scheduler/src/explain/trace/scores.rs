//! Traces a placement through the scores of a resource and of those that it is colocated with.

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::score::{INFINITY, readable_score};
use sched_model::reasons::Cause;
use sched_model::{NodeIdx, Role, RscFlags, RscIdx};

use super::{Inquiry, Question, Subject};
use crate::causes;
use crate::common::resources::{has_instances, instances_of, is_colocated_group, lineage};
use crate::constraints::{Colocation, ColocationIdx};
use crate::explain::NodeReport;
use crate::explain::obstacles::Obstacle;
use crate::explain::summary::{PLACEMENT, opt_in};

/// What one cause adds to a resource's scores on the chosen node and on another one.
struct Contribution<'a> {
    cause: &'a Cause,
    chosen: i32,
    other: i32,
}

impl<'a> Inquiry<'a> {
    /// Explains why a primitive has no node, leaves its node, or has this one.
    pub(super) fn placement(&mut self, rsc: RscIdx) {
        let plan = self.plan;
        let (from, to) = (&plan[rsc].running_on, plan[rsc].assigned_node());
        let mut nodes = Vec::from_iter(plan.explaining_nodes(rsc));
        let is_inside = plan.bundled_resource(rsc) == Some(plan.uber_parent(rsc));
        nodes.retain(|node| Some(*node) != to && plan.is_bundle_node(*node) == is_inside);
        let replicas =
            plan[plan.outermost(rsc)].as_bundle().into_iter().flat_map(|it| &it.replicas);
        for replica in replicas.filter(|replica| replica.child == Some(rsc)) {
            nodes.retain(|node| Some(*node) == replica.node);
        }
        // The node that the resource leaves matters most.
        nodes.sort_by_key(|node| !from.contains(node));
        let Some(to) = to else { return self.absence(rsc, &nodes) };
        let group = plan[rsc].parent.filter(|parent| is_colocated_group(plan, *parent));
        let first = group.map(|group| plan[group].children[0]);
        let leader = first.filter(|first| plan[*first].running_on == *from).unwrap_or(rsc);
        if !from.is_empty() && !from.contains(&to) {
            nodes.clone_from(from);
            let failed =
                from.iter().filter(|on| plan[rsc].is(RscFlags::FAILED) && plan[**on].online);
            for failure in failed.filter_map(|on| plan.last_failure_cause(rsc, *on)) {
                self.root(rsc, failure.clone());
            }
        } else if has_instances(plan, plan.outermost(rsc)) && self.fills_all_nodes(rsc) {
            let text = format!(
                "{} has an instance on each node that can run one",
                plan[plan.outermost(rsc)].id
            );
            return self.root(rsc, Cause::new(PLACEMENT, text));
        } else if nodes.iter().any(|node| plan.is_available(*node)) {
            let is_preferred =
                |node| self.contributions(leader, to, node).iter().any(|it| it.other > it.chosen);
            nodes.retain(|node| plan.is_available(*node) || is_preferred(*node));
        }
        self.next.push(Question::Absence(leader, nodes));
    }

    /// Whether the clone or bundle of `rsc` leaves no node unused.
    fn fills_all_nodes(&self, rsc: RscIdx) -> bool {
        let (plan, top) = (self.plan, self.plan.outermost(rsc));
        let used: BTreeSet<NodeIdx> =
            plan.members(top).iter().filter_map(|it| plan[*it].assigned_node()).collect();
        plan[top]
            .allowed
            .iter()
            .all(|(node, entry)| used.contains(&node) || !plan.is_usable(node, entry))
    }

    pub(super) fn absence(&mut self, rsc: RscIdx, nodes: &[NodeIdx]) {
        let plan = self.plan;
        let Some(ledger) = plan.reasons.as_deref() else { return };
        let is_refused = lineage(plan, rsc).any(|it| ledger.blockers.contains_key(&it));
        let is_disabled = causes::target_role(plan, rsc, Role::Stopped).is_some();
        if is_refused || is_disabled || !plan[rsc].is(RscFlags::MANAGED) {
            return self.next.push(Question::Decision(rsc));
        }
        let closed: Vec<NodeIdx> =
            nodes.iter().copied().filter(|it| !plan[rsc].allowed.contains(*it)).collect();
        if !closed.is_empty() && !plan.options.symmetric {
            self.root(rsc, opt_in(&plan.node_list(&closed)));
        }
        let (mut open, mut is_banned_everywhere) = (nodes.to_vec(), false);
        // An instance inherits the bans of its clone without their causes.
        for owner in lineage(plan, rsc) {
            let reports: Vec<NodeReport> =
                open.iter().filter_map(|node| plan.explain_node(ledger, owner, *node)).collect();
            open.retain(|node| plan.is_available(*node) && !self.is_allowed(rsc, *node));
            for mut obstacle in plan.obstacles(&reports.iter().collect::<Vec<_>>()) {
                open.retain(|node| !obstacle.nodes.contains(node));
                // A ban from after the assignment concerns only the promotion.
                let mut steps = reports.iter().flat_map(|it| &it.steps);
                is_banned_everywhere |= obstacle.is_ban
                    && obstacle.cause.kind == "ticket"
                    && steps.any(|step| step.cause.text == obstacle.cause.text)
                    && plan
                        .node_order
                        .iter()
                        .all(|node| obstacle.nodes.contains(node) || plan.is_bundle_node(*node));
                if obstacle.cause.colocation.is_some() || obstacle.cause.takes_nodes {
                    obstacle.nodes.retain(|node| plan.is_available(*node));
                }
                self.obstacle(rsc, &obstacle);
            }
        }
        for node in open {
            self.derived_ban(rsc, node);
        }
        // The return of an unavailable node would then change nothing.
        if is_banned_everywhere {
            return;
        }
        for &node in nodes.iter().filter(|node| !closed.contains(node)) {
            match plan[rsc].assigned_node() {
                _ if !plan.is_available(node) => self.next.push(Question::Node(node)),
                Some(to) if to != node && self.is_allowed(rsc, node) => {
                    self.comparison(rsc, to, node);
                }
                _ => {}
            }
        }
    }

    /// Explains a ban from an available node for which the ledger has no original cause.
    fn derived_ban(&mut self, rsc: RscIdx, node: NodeIdx) {
        let plan = self.plan;
        let report = plan.reasons.as_deref().and_then(|it| plan.explain_node(it, rsc, node));
        let Some(cause) = report.as_ref().and_then(|it| it.ruled_out.first()) else { return };
        let remote = plan.node_named(&plan[rsc].id).filter(|it| plan[*it].connection == Some(rsc));
        let shutdown = remote
            .filter(|it| plan.shutdown_requested(*it))
            .map(|it| causes::unavailable(plan, it));
        if cause.kind == "role" {
            self.root(rsc, shutdown.unwrap_or_else(|| Cause::clone(cause)));
        }
    }

    fn obstacle(&mut self, rsc: RscIdx, obstacle: &Obstacle<'_>) {
        if obstacle.nodes.is_empty() {
            return;
        }
        let cause = self.plan.describe_obstacle(rsc, obstacle);
        match (obstacle.cause.colocation, cause.depends_on) {
            (Some(index), _) => self.colocation(rsc, index, cause, &obstacle.nodes),
            (None, Some(first)) => {
                self.link(rsc, cause);
                self.missing_partner(first, self.plan.top_is_promotable(first), &obstacle.nodes);
            }
            (None, None) => self.root(rsc, cause),
        }
    }

    /// Follows a colocation that keeps `rsc` off `nodes`.
    pub(super) fn colocation(
        &mut self,
        rsc: RscIdx,
        index: ColocationIdx,
        cause: Cause,
        nodes: &[NodeIdx],
    ) {
        let (plan, colocation) = (self.plan, &self.plan.constraints.colocations[index]);
        let is_explained = if colocation.score < 0 {
            false
        } else if plan.is_dependent(rsc, colocation) {
            let value = |node| plan.node_attr(node, &colocation.attribute, None, true);
            let values: BTreeSet<_> = nodes.iter().map(|node| value(*node)).collect();
            let mut alike = plan.node_order.clone();
            alike.retain(|node| values.contains(&value(*node)));
            self.missing_partner(
                colocation.primary,
                colocation.primary_role == Role::Promoted,
                &alike,
            )
        } else {
            let mut is_found = false;
            for node in nodes {
                let is_ban = plan[rsc].allowed.get(*node).is_some_and(|it| it.score <= -INFINITY);
                is_found |= self.dependents(rsc, colocation, *node, is_ban);
            }
            // The next member of a group may only pass on the scores of a later one.
            if is_found && !colocation.explicit {
                return;
            }
            is_found
        };
        if is_explained || !colocation.explicit {
            self.link(rsc, cause);
        } else {
            self.root(rsc, cause);
        }
    }

    /// Asks why `primary` will not be active, or promoted, on `nodes`. Returns false if it merely
    /// stays on another node.
    fn missing_partner(
        &mut self,
        primary: RscIdx,
        needs_promotion: bool,
        nodes: &[NodeIdx],
    ) -> bool {
        let plan = self.plan;
        let instances =
            if has_instances(plan, primary) { instances_of(plan, primary) } else { vec![primary] };
        // A group is represented by its first member that cannot run, or else by its first one.
        let leaders = instances.iter().filter_map(|instance| {
            let members = plan.members(*instance);
            Some((members[0], members.into_iter().min_by_key(|it| plan.final_node(*it).is_some())?))
        });
        let leaders: Vec<(RscIdx, RscIdx)> = leaders.collect();
        let (mut absences, mut is_forced) = (BTreeMap::<_, Vec<_>>::new(), false);
        for &node in nodes {
            let distance = |(first, _): &&(RscIdx, RscIdx)| {
                let to = plan[*first].assigned_node();
                (
                    to != Some(node),
                    !plan[*first].running_on.contains(&node),
                    plan.is_removed(*first),
                    to.is_some(),
                )
            };
            let Some(&(_, member)) = leaders.iter().min_by_key(distance) else { continue };
            let inner = plan.primitive_in_container(member).unwrap_or(member);
            if plan[member].assigned_node() != Some(node) {
                is_forced |=
                    !self.is_allowed(member, node) || plan[member].running_on.contains(&node);
                absences.entry(member).or_default().push(node);
            } else if plan.final_node(inner).is_none() || plan[inner].is(RscFlags::BLOCKED) {
                is_forced = true;
                self.next.push(Question::Decision(inner));
            } else if needs_promotion {
                is_forced |= plan[inner].role == Role::Promoted || plan[inner].sort_index < 0;
                self.next.push(Question::Promotion(inner));
            }
        }
        self.next.extend(absences.into_iter().map(|(rsc, nodes)| Question::Absence(rsc, nodes)));
        is_forced
    }

    /// Finds the scores with which the direct and indirect dependents of `rsc` pull it away from
    /// `node`. With `is_ban`, only bans count. Returns whether there are any.
    pub(super) fn dependents(
        &mut self,
        rsc: RscIdx,
        colocation: &Colocation,
        node: NodeIdx,
        is_ban: bool,
    ) -> bool {
        let (plan, colocations) = (self.plan, &self.plan.constraints.colocations);
        let Some(to) = plan[rsc].assigned_node() else { return false };
        let (mut stack, mut seen) = (vec![colocation.dependent], BTreeSet::from([rsc]));
        let mut is_found = false;
        while let Some(next) = stack.pop() {
            if !seen.insert(next) {
                continue;
            }
            let mut own = self.contributions(next, to, node);
            let is_group = plan[next].as_group().is_some();
            own.retain(|it| it.cause.colocation.is_none() && !it.cause.takes_nodes && !is_group);
            // The scheduler ignores a dependent that cannot follow.
            if own.iter().any(|it| it.chosen <= -INFINITY) {
                continue;
            }
            own.retain(|it| it.chosen > it.other && (!is_ban || it.other <= -INFINITY));
            let member = plan.members(next)[0];
            for contribution in &own {
                self.preference(member, contribution, to, node);
            }
            let is_closed = !plan.options.symmetric && !plan[member].allowed.contains(node);
            if is_closed {
                self.root(member, opt_in(&plan[node].name));
            }
            is_found |= is_closed || !own.is_empty();
            let further = colocations.with_primary(next).iter().map(|index| &colocations[*index]);
            // A dependent that must keep away pushes its primary off the node that it wants.
            let wants_node = |it: &&Colocation| {
                plan.members(it.dependent).iter().any(|it| plan[*it].assigned_node() == Some(node))
            };
            for apart in further.clone().filter(|it| it.score < 0).filter(wants_node) {
                let cause = plan.describe_colocation(member, apart, &plan[node].name);
                self.root(member, cause);
                is_found = true;
            }
            let pulling = further
                .filter(|it| it.score > 0 && (it.influence || plan[next].running_on.is_empty()));
            stack.extend(pulling.map(|it| it.dependent));
            stack.extend(plan[next].as_group().and(plan[next].children.first()));
            // The last member of a group inherits the group's dependents.
            stack.extend(plan[next].parent.filter(|it| is_colocated_group(plan, *it)));
        }
        is_found
    }

    /// Why `to` wins against another node that could run the resource.
    fn comparison(&mut self, rsc: RscIdx, to: NodeIdx, node: NodeIdx) {
        let plan = self.plan;
        let mut is_tie = true;
        for contribution in self.contributions(rsc, to, node) {
            let Contribution { cause, chosen, other } = contribution;
            is_tie &= chosen <= other;
            match cause.colocation {
                Some(index) if chosen > other => {
                    let text = format!("{} favours {}", cause.text, plan[to].name);
                    self.colocation(rsc, index, Cause { text, ..cause.clone() }, &[node]);
                }
                None if chosen > other => self.preference(rsc, &contribution, to, node),
                None if other > chosen.max(0) && matches!(cause.kind, "location" | "rule") => {
                    let (score, name) = (readable_score(other), &plan[node].name);
                    let text = format!("{} gives it {score} on {name}", cause.text);
                    self.found
                        .outweighed
                        .push((Subject::Resource(rsc), Cause { text, ..cause.clone() }));
                }
                _ => {}
            }
        }
        if is_tie {
            let cause = match plan[rsc].running_on.contains(&node) {
                true => Cause::new(
                    PLACEMENT,
                    "no score keeps it on its node, so the cluster balances the load",
                )
                .with_remedy("To keep it in place, raise its resource-stickiness."),
                false => Cause::new(PLACEMENT, "no other node has a higher score"),
            };
            self.root(rsc, cause);
        }
    }

    /// Records a contribution that favours `to` over `node` as a root.
    fn preference(
        &mut self,
        rsc: RscIdx,
        contribution: &Contribution<'_>,
        to: NodeIdx,
        node: NodeIdx,
    ) {
        let Contribution { cause, chosen, other } = *contribution;
        if other < 0 {
            return self
                .obstacle(rsc, &Obstacle { cause, nodes: vec![node], is_ban: other <= -INFINITY });
        }
        let name = &self.plan[to].name;
        let text = match cause.kind {
            "stickiness" => format!("{} keeps it on {name}", cause.text),
            "unmanaged" => format!("it is active on {name} and unmanaged"),
            _ => format!("{} gives it {} on {name}", cause.text, readable_score(chosen)),
        };
        let remedy = cause.remedy.clone().filter(|remedy| remedy != causes::LIFT_RESTRICTION);
        self.root(rsc, Cause { text, remedy, ..cause.clone() });
    }

    fn contributions(&self, rsc: RscIdx, chosen: NodeIdx, other: NodeIdx) -> Vec<Contribution<'a>> {
        let history = self.plan.reasons.as_deref().and_then(|ledger| ledger.score_history(rsc));
        let steps = history.into_iter().flat_map(|history| &history.steps);
        let mut found: Vec<Contribution<'a>> = Vec::new();
        for step in
            steps.filter(|it| (it.node == chosen || it.node == other) && !it.cause.is_derived)
        {
            let at =
                found.iter().position(|it| it.cause.text == step.cause.text).unwrap_or_else(|| {
                    found.push(Contribution { cause: &step.cause, chosen: 0, other: 0 });
                    found.len() - 1
                });
            let sum =
                if step.node == chosen { &mut found[at].chosen } else { &mut found[at].other };
            *sum = step.change.applied_to(*sum);
        }
        found
    }

    fn is_allowed(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        self.plan[rsc].allowed.get(node).is_some_and(|entry| self.plan.is_usable(node, entry))
    }
}
