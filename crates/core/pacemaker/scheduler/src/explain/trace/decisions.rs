//! Traces blocked actions, restarts, promotions and unavailable nodes.

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use sched_model::reasons::{Cause, Origin};
use sched_model::{ActionFlags, NodeIdx, Role, RscFlags, RscIdx};

use super::{Inquiry, Question, Subject};
use crate::causes;
use crate::common::resources::{has_instances, lineage};
use crate::explain::summary::{Basis, PLACEMENT, fencing_reason};

impl Inquiry<'_> {
    pub(super) fn decision(&mut self, rsc: RscIdx) {
        let plan = self.plan;
        let Some(report) = plan.resource_report(rsc) else { return };
        let verdict = plan.verdict(&report, &plan.relevant_nodes(&report));
        match verdict.basis {
            Basis::Stated => {
                verdict.exclusions.main.into_iter().for_each(|it| self.follow(rsc, it));
            }
            Basis::Scores => self.placement(rsc),
            Basis::Promotion => self.promotion(rsc),
        }
    }

    /// Finds the fencing that the planned change of a resource waits for.
    pub(super) fn delay(&mut self, rsc: RscIdx) {
        let plan = self.plan;
        let actions =
            lineage(plan, rsc).flat_map(|it| &plan[it].actions).map(|it| &plan.actions[*it]);
        let inputs = actions.flat_map(|it| &it.before).filter(|it| it.in_graph);
        let fencing =
            inputs.map(|it| &plan.actions[it.action]).filter(|it| it.task == Task::Stonith);
        if self.is_changing(rsc) {
            let targets = fencing.filter_map(|it| it.node).filter(|node| plan[*node].unclean);
            self.next.extend(targets.map(Question::Node));
        }
    }

    /// Records a cause as a root, or continues with the resource or node that it depends on.
    pub(super) fn follow(&mut self, rsc: RscIdx, cause: Cause) {
        let plan = self.plan;
        let node = cause.origins.iter().find_map(|origin| match origin {
            Origin::Configuration(id) => {
                plan.find_node(id, None).filter(|it| !plan.is_available(*it))
            }
            Origin::History(..) => None,
        });
        match (cause.depends_on, node) {
            (Some(other), _) if !cause.text.contains("ordering loop") => {
                self.dependency(rsc, other, cause);
            }
            (None, Some(node)) if matches!(cause.kind, "node" | "order" | "action") => {
                self.next.push(Question::Node(node));
            }
            _ => self.root(rsc, cause),
        }
    }

    /// Continues with those members of `other` that block or restart `rsc`.
    fn dependency(&mut self, rsc: RscIdx, other: RscIdx, cause: Cause) {
        let (plan, asked) = (self.plan, self.next.len());
        let members = plan.members(other);
        if plan.final_node(rsc).is_some() && !plan.is_stalled(rsc) && self.is_changing(rsc) {
            self.restart(rsc, other, &members);
            return self.link(rsc, cause);
        }
        let needs_role = ["promot", "required role"].iter().any(|word| cause.text.contains(word));
        for member in members {
            let is_spare = plan.is_removed(member) && plan[member].running_on.is_empty();
            let is_stuck = plan.is_stalled(member) || !plan[member].is(RscFlags::MANAGED);
            if !is_spare && (is_stuck || plan.final_node(member).is_none()) {
                self.next.push(Question::Decision(member));
            } else if needs_role && plan[member].next_role == Role::Unpromoted {
                self.next.push(Question::Promotion(member));
            }
        }
        if self.next.len() == asked { self.root(rsc, cause) } else { self.link(rsc, cause) }
    }

    /// Explains the restart of `rsc` by the changes of the members of `other`.
    fn restart(&mut self, rsc: RscIdx, other: RscIdx, members: &[RscIdx]) {
        let plan = self.plan;
        let changing: Vec<RscIdx> =
            members.iter().copied().filter(|it| self.is_changing(*it)).collect();
        let (ours, theirs) = (plan.outermost(rsc), plan.outermost(other));
        let node = plan[rsc].assigned_node();
        if ours != theirs
            && plan[ours].as_clone().is_some()
            && has_instances(plan, theirs)
            && !is_true(plan[ours].meta("interleave"))
            && members.iter().any(|it| plan[*it].assigned_node() == node)
            && changing.iter().all(|it| plan[*it].assigned_node() != node)
        {
            let (ours, theirs) = (&plan[ours].id, &plan[theirs].id);
            let text = format!(
                "{ours} does not set interleave=true, so a change of {theirs} on any node restarts \
                 all instances"
            );
            let remedy = format!(
                "If each instance needs only the local {theirs}, run `crm_resource -r {ours} --meta \
                 -p interleave -v true`."
            );
            self.root(
                rsc,
                Cause::new("interleave", text).with_config_origin(ours).with_remedy(remedy),
            );
        }
        for member in changing {
            match plan.final_node(member).filter(|_| plan[member].running_on.is_empty()) {
                Some(node) => {
                    let text = format!("it is stopped and will start on {}", plan[node].name);
                    self.root(member, Cause::new(PLACEMENT, text));
                }
                None if plan[member].next_role == Role::Promoted
                    && plan.required(member, &Task::Stop).is_none()
                    && !plan[member].is(RscFlags::FAILED) =>
                {
                    self.root(member, Cause::new("promotion", "it will be promoted"));
                    self.next.push(Question::Promotion(member));
                }
                None => self.next.push(Question::Decision(member)),
            }
        }
    }

    pub(super) fn promotion(&mut self, rsc: RscIdx) {
        let plan = self.plan;
        let Some(((_, verdict), node)) = plan.promotion(rsc).zip(plan[rsc].assigned_node()) else {
            return;
        };
        let wins = plan[rsc].next_role == Role::Promoted;
        if wins && verdict.kind != "promotion" {
            return self.follow(rsc, verdict);
        }
        let obstacles = if wins { Vec::new() } else { plan.promotion_obstacles(rsc) };
        if obstacles.is_empty() {
            self.contest(rsc, node, wins);
            self.root(rsc, verdict);
        }
        for cause in obstacles {
            match cause.colocation {
                Some(index)
                    if plan.constraints.colocations[index].dependent_role == Role::Promoted =>
                {
                    self.colocation(rsc, index, cause, &[node]);
                }
                None if cause.kind == "order" => self.follow(rsc, cause),
                _ => self.root(rsc, cause),
            }
        }
    }

    /// The scores that decide between an instance and its rivals for the promoted role.
    fn contest(&mut self, rsc: RscIdx, node: NodeIdx, wins: bool) {
        let plan = self.plan;
        let own = plan.promotion_terms(rsc, node);
        for rival in plan.members(plan.uber_parent(rsc)) {
            let other = &plan[rival];
            if other.def.id != plan[rsc].def.id || (other.next_role == Role::Promoted) == wins {
                continue;
            }
            if wins && other.role == Role::Promoted {
                self.next.push(Question::Decision(rival));
            }
            let Some(on) = other.assigned_node() else { continue };
            let theirs = plan.promotion_terms(rival, on);
            let mut sides = [(rsc, &own), (rival, &theirs)];
            sides.rotate_left(usize::from(!wins));
            let [(winner, better), (loser, worse)] = sides;
            let amount_in = |terms: &[(i32, Cause)], cause: &Cause| {
                terms.iter().find(|it| it.1.origins == cause.origins).map_or(0, |it| it.0)
            };
            for (_, cause) in better.iter().filter(|it| it.0 > amount_in(worse, &it.1).max(0)) {
                self.promotion_term(winner, cause, winner, loser);
            }
            for (_, cause) in worse.iter().filter(|it| it.0 < amount_in(better, &it.1).min(0)) {
                self.promotion_term(loser, cause, winner, loser);
            }
        }
    }

    /// Records a part of the promotion score of `rsc`. If it comes from the resources that run with
    /// the promoted instance, their own scores are the root.
    fn promotion_term(&mut self, rsc: RscIdx, cause: &Cause, winner: RscIdx, loser: RscIdx) {
        let plan = self.plan;
        let colocation = cause.colocation.map(|index| &plan.constraints.colocations[index]);
        let pull = colocation.filter(|it| it.score > 0 && !plan.is_dependent(rsc, it));
        match pull.zip(plan[loser].assigned_node()) {
            Some((pull, node)) if self.dependents(winner, pull, node, false) => {
                self.link(rsc, cause.clone());
            }
            _ => self.root(rsc, cause.clone()),
        }
    }

    pub(super) fn node(&mut self, node: NodeIdx) {
        let (plan, subject) = (self.plan, Subject::Node(node));
        let Some(state) = plan.unavailability(node) else { return };
        let name = &plan[node].name;
        let mut reports = if plan[node].unclean { plan.fence_reports() } else { Vec::new() };
        reports.retain(|report| report.node == *name && report.task != "on");
        let connection = plan[node]
            .connection
            .filter(|it| plan.final_node(*it).is_none() || plan[*it].is(RscFlags::FAILED));
        self.next.extend(connection.map(Question::Decision));
        let cause = if let Some(report) = reports.first() {
            let cause = &*report.causes[0];
            let text = format!("{name} will be fenced ({})", fencing_reason(&cause.text));
            Cause { text, ..cause.clone() }.with_remedy(report.summary().next_step)
        } else if connection.is_some() && !plan[node].standby {
            return self.found.links.push((subject, state));
        } else if plan.is_isolated() && !plan[node].online {
            causes::no_quorum()
        } else {
            state
        };
        self.found.roots.push((subject, cause));
        let ledger = plan.reasons.iter().filter(|_| plan[node].standby_onfail);
        for (rsc, failure) in ledger.flat_map(|ledger| ledger.failures_on(node)) {
            self.root(rsc, failure.clone());
        }
    }

    fn is_changing(&self, rsc: RscIdx) -> bool {
        self.plan[rsc].actions.iter().map(|idx| &self.plan.actions[*idx]).any(|action| {
            matches!(action.task, Task::Start | Task::Stop | Task::Promote | Task::Demote)
                && action.is(ActionFlags::RUNNABLE)
                && !action.is(ActionFlags::OPTIONAL)
        })
    }
}
