//! Explains which instances of a promotable clone are promoted.

use pcmk_types::Task;
use pcmk_types::score::{INFINITY, parse_score, readable_score};
use sched_model::reasons::Cause;
use sched_model::role::NoQuorumPolicy;
use sched_model::{NodeIdx, Role, RscFlags, RscIdx};

use crate::assignment::found_promotions::{PRESUMED_SCORE, is_score_presumed};
use crate::assignment::interleave::missing_partner;
use crate::causes;
use crate::common::resources::{is_blocked, is_stuck_promoted, lineage, promotion_attr};
use crate::constraints::Colocation;
use crate::exclusions::{missing_prerequisite, promotion_ban};
use crate::plan::Plan;

const CHECK_SCORES: &str =
    "Check the promotion scores with `crm_mon -1 -A`, and the constraints on the promoted role.";

impl Plan {
    /// Whether an instance of a promotable clone gets the promoted role, and why.
    pub(super) fn promotion(&self, rsc: RscIdx) -> Option<(&'static str, Cause)> {
        let clone = self.uber_parent(rsc);
        let clone_data = self[clone].as_clone().filter(|_| self[clone].is(RscFlags::PROMOTABLE))?;
        let (resource, score) = (&self[rsc], self[self.instance_of(rsc)].sort_index);
        let (is_promoted, score_text) = (resource.role == Role::Promoted, readable_score(score));
        let cause = |text: String| Cause::new("promotion", text);
        if resource.next_role == Role::Promoted {
            if let Some(promote) = self.unrunnable(rsc, &Task::Promote) {
                return Some(("cannot be promoted", self.blocker(rsc, promote)));
            }
            if !is_promoted && self.required(rsc, &Task::Promote).is_none() {
                let promote = self.latest_action(rsc, &Task::Promote, resource.assigned_node());
                let blocker = promote.filter(|_| self.quorate).map(|it| self.blocker(rsc, it));
                let cause = blocker.or_else(|| (!self.quorate).then(causes::no_quorum));
                return Some(("cannot be promoted", cause.unwrap_or_default()));
            }
            let kept = self.withheld_switchover(rsc).or_else(|| self.awaited_score(rsc));
            if let Some(cause) = kept.filter(|_| is_promoted) {
                return Some(("will stay promoted", cause));
            }
            let rank = if self.promotion_scores(clone, false).any(|other| other > score) {
                "not the best, but an instance with a higher score could not take or keep the role"
            } else if clone_data.promoted_max > 1 {
                "among the best"
            } else {
                "the best"
            };
            let outcome = if is_promoted { "will stay promoted" } else { "will be promoted" };
            return Some((
                outcome,
                cause(format!("its total promotion score ({score_text}) is {rank}")),
            ));
        }
        let reason = self.promotion_obstacles(rsc).into_iter().next().unwrap_or_else(|| {
            if score < 0 {
                cause(format!("its total promotion score is negative ({score_text})"))
                    .with_remedy(CHECK_SCORES)
            } else if let Some(blocked) = self.blocked_promotion(clone) {
                blocked
            } else if self.promotion_scores(clone, true).any(|other| other < score) {
                cause(format!(
                    "despite its total promotion score ({score_text}), it could not take or keep the role"
                ))
            } else if self.state(clone, false) == Role::Promoted {
                cause(format!(
                    "with a total promotion score of {score_text}, it ranks behind another instance"
                ))
            } else {
                cause("promoted-max or promoted-node-max allows no promotion".to_owned())
                    .with_remedy(CHECK_SCORES)
            }
        });
        if let Some(demote) = self.left_out(rsc, &Task::Demote) {
            return Some(("cannot be demoted", self.blocker(rsc, demote)));
        }
        Some((if is_promoted { "will be demoted" } else { "will not be promoted" }, reason))
    }

    /// [CLAIM-17] The cause, if a blocked instance may have the promoted role and cannot give it up.
    fn blocked_promotion(&self, clone: RscIdx) -> Option<Cause> {
        let rsc = self[clone].children.iter().find_map(|&instance| {
            if is_stuck_promoted(self, instance) {
                return self[instance].children.iter().copied().rfind(|it| is_blocked(self, *it));
            }
            (is_blocked(self, instance) && self[instance].role == Role::Promoted)
                .then_some(instance)
        })?;
        let (id, node) = (&self[rsc].def.id, &self[self.current_node(rsc)?].name);
        let text = format!("{id} is blocked on {node}, where the promoted role may still be held");
        let remedy = causes::unmanaged(self, rsc).remedy;
        Some(Cause { remedy, ..Cause::new("promotion", text).with_resource_origin(self, rsc) })
    }

    /// Whether a constraint is among the causes, and no instance of the clone will be promoted.
    pub(super) fn lacks_promotion(&self, rsc: RscIdx, causes: &[Cause]) -> bool {
        self.top_is_promotable(rsc)
            && self.state(self.uber_parent(rsc), false) != Role::Promoted
            && causes.iter().any(|cause| matches!(cause.kind, "colocation" | "order"))
    }

    /// The promotion scores of the instances that will be promoted, or of the other active ones.
    fn promotion_scores(&self, clone: RscIdx, is_promoted: bool) -> impl Iterator<Item = i32> {
        self[clone].children.iter().filter_map(move |instance| {
            let role = self.state(*instance, false);
            (role > Role::Stopped && (role == Role::Promoted) == is_promoted)
                .then_some(self[*instance].sort_index)
        })
    }

    /// Everything that forbids the promotion of an assigned instance, whatever its rivals score.
    pub(super) fn promotion_obstacles(&self, rsc: RscIdx) -> Vec<Cause> {
        let mut found = Vec::from_iter(causes::target_role(self, rsc, Role::Unpromoted));
        let needs_quorum =
            matches!(self.options.no_quorum, NoQuorumPolicy::Freeze | NoQuorumPolicy::Demote);
        found.extend((!self.quorate && needs_quorum).then(causes::no_quorum));
        let Some(node) = self[rsc].assigned_node() else { return found };
        let score = self[self.instance_of(rsc)].sort_index;
        if score >= 0 {
            let wins = self.promotion_scores(self.uber_parent(rsc), true).any(|it| it < score);
            let (orderings, clone) = (&self.constraints.orderings, self.uber_parent(rsc));
            let unpaired = missing_partner(self, orderings, clone, &Task::Promote, node)
                .map(|(first, _)| missing_prerequisite(self, "its promotion", first));
            let causes = [unpaired, self.withheld_switchover(rsc), self.yielded_promotion(rsc)];
            found.extend(causes.into_iter().flatten().filter(|_| wins));
            return found;
        }
        let terms = self.promotion_terms(rsc, node).into_iter();
        found.extend(terms.filter(|(amount, _)| *amount < 0).map(|(_, cause)| cause));
        let mut holds = self.verdict.holds.iter();
        let hold = holds.find(|hold| hold.covers(&Task::Promote, &self[rsc].id));
        // A hold prevents a promotion, but demotes nothing.
        let hold = hold.filter(|_| self[rsc].role != Role::Promoted);
        found.extend(hold.map(|hold| causes::from_hold(self, hold)));
        if found.is_empty() {
            found.extend(self.last_failure_cause(rsc, node).cloned());
        }
        found
    }

    /// [SCHED-111] The cause, if a dependent has kept the best instance of a clone from its promotion.
    fn yielded_promotion(&self, rsc: RscIdx) -> Option<Cause> {
        let index = *self.diagnostics.yielded_promotions.get(&self.uber_parent(rsc))?;
        let colocations = &self.constraints.colocations;
        let cause = causes::colocation_cause(self, colocations, index);
        let id = &self[colocations[index].dependent].id;
        let obstacle = match colocations[index].score > 0 {
            true => format!("{id} is banned from the promoted role on that node"),
            false => format!("{id} is promoted on that node and unmanaged"),
        };
        Some(Cause { text: format!("{} applies, and {obstacle}", cause.text), ..cause })
    }

    /// [SCHED-52] The cause, if the promotion of an instance's clone stays against the scores.
    fn withheld_switchover(&self, rsc: RscIdx) -> Option<Cause> {
        let clone = self.uber_parent(rsc);
        let attractor = *self.diagnostics.kept_promotions.get(&clone)?;
        let subject = match attractor {
            Some(it) => format!("{}, whose stickiness", self[it].id),
            None => "the resource that".to_owned(),
        };
        let text = format!("a switchover would stop {subject} causes it, and would then be undone");
        Some(Cause::new("settling", text).with_resource_origin(self, attractor.unwrap_or(clone)))
    }

    /// What goes into the promotion score of an instance on its node, each with its amount.
    pub(super) fn promotion_terms(&self, rsc: RscIdx, node: NodeIdx) -> Vec<(i32, Cause)> {
        let (clone, name) = (self.uber_parent(rsc), &self[node].name);
        let scored = |amount: i32, cause: Cause| {
            let (text, score) = (&cause.text, readable_score(amount));
            let text = match cause.kind {
                "location" | "rule" if amount <= -INFINITY => {
                    format!("{text} forbids its promotion on {name}")
                }
                "location" | "rule" | "colocation" | "health" => {
                    format!("{text} adds {score} to its promotion score on {name}")
                }
                _ => text.clone(),
            };
            (amount, Cause { text, ..cause })
        };
        let ban = promotion_ban(self, &self.diagnostics.unpromotable, self.instance_of(rsc), node);
        let mut terms = Vec::from_iter(ban.map(|cause| (-INFINITY, cause)));
        let locations = &self.constraints.locations;
        for index in [self.instance_of(rsc), clone].iter().flat_map(|it| locations.of(*it)) {
            let location = &locations[*index];
            if let Some(amount) = location.promotion_score(self, clone, node) {
                terms.push(scored(amount, guarded(causes::location_cause(self, location), amount)));
            }
        }
        let colocations = &self.constraints.colocations;
        for &index in lineage(self, rsc).flat_map(|it| colocations.with_dependent(it)) {
            let cause = causes::colocation_cause(self, colocations, index);
            let (amount, term) =
                scored(self.role_colocation_score(&colocations[index], node), cause);
            let primary = (amount < 0).then_some(colocations[index].primary);
            terms.push((amount, term.depending_on(primary)));
        }
        let history = self.reasons.as_deref().and_then(|ledger| ledger.score_history(clone));
        for step in history.iter().flat_map(|it| &it.steps).filter(|step| step.node == node) {
            if !step.cause.is_derived
                && !matches!(step.cause.kind, "promotion" | "node" | "bundle" | "default")
            {
                terms.push(scored(step.change.applied_to(0), Cause::clone(&step.cause)));
            }
        }
        terms.retain(|(amount, _)| *amount != 0);
        terms.push(self.agent_score(rsc, node));
        terms
    }

    /// What a colocation of one role adds to the promotion score on a node.
    fn role_colocation_score(&self, colocation: &Colocation, node: NodeIdx) -> i32 {
        if colocation.dependent_role < Role::Unpromoted {
            return 0;
        }
        let value = |node| self.node_attr(node, &colocation.attribute, Some("host"), true);
        let is_partner = |other: &RscIdx| {
            (colocation.primary_role <= Role::Started
                || self[*other].next_role == colocation.primary_role)
                && self[*other].assigned_node().is_some_and(|on| value(on) == value(node))
        };
        let members = self.members(colocation.primary);
        let is_together = match self[colocation.primary].as_group() {
            Some(_) if colocation.score >= INFINITY => members.iter().all(is_partner),
            _ => members.iter().any(is_partner),
        };
        match is_together {
            _ if colocation.dependent_role == Role::Unpromoted => {
                -colocation.score * i32::from(is_together)
            }
            true => colocation.score,
            false if colocation.score >= INFINITY => -INFINITY,
            false => 0,
        }
    }

    /// The promotion score that the agent has set. The scheduler counts a missing one as -1.
    fn agent_score(&self, rsc: RscIdx, node: NodeIdx) -> (i32, Cause) {
        if let Some(cause) = self.awaited_score(rsc) {
            return (PRESUMED_SCORE, cause);
        }
        let members = self.members(self.instance_of(rsc)).into_iter();
        let scores = members.filter_map(|it| parse_score(promotion_attr(self, it, node, true)?));
        let score = scores.reduce(i32::saturating_add);
        let text = match score.map(readable_score) {
            Some(score) => {
                format!("its agent has set the promotion score {score} on {}", self[node].name)
            }
            None => "its agent has set no promotion score".to_owned(),
        };
        let lacks_promoted = self.state(self.uber_parent(rsc), false) != Role::Promoted;
        let remedy = lacks_promoted.then(|| CHECK_SCORES.to_owned());
        (score.unwrap_or(-1), Cause { remedy, ..Cause::new("promotion", text) })
    }

    /// [SCHED-128] The cause, if the score of an instance is only presumed.
    fn awaited_score(&self, rsc: RscIdx) -> Option<Cause> {
        let text = "it was found promoted, and its agent has until the end of its first monitor to \
                    set a promotion score";
        is_score_presumed(self, self.instance_of(rsc))
            .then(|| Cause::new("promotion", text.to_owned()))
    }

    /// The clone instance that is or contains `rsc`.
    fn instance_of(&self, rsc: RscIdx) -> RscIdx {
        let clone = self.uber_parent(rsc);
        lineage(self, rsc).find(|idx| self[*idx].parent == Some(clone)).unwrap_or(rsc)
    }
}

/// Replication tools ban the promotion of outdated data with such a constraint, so the remedy must
/// not simply be to remove it.
fn guarded(cause: Cause, amount: i32) -> Cause {
    match cause.remedy.as_deref() {
        Some(causes::LIFT_RESTRICTION) if amount < 0 => cause.with_remedy(
            "Find out what set the constraint: a fence handler, such as DRBD's, sets one while the \
             data is outdated. Remove it only if the data on that node is current.",
        ),
        Some(causes::LIFT_RESTRICTION) => Cause { remedy: None, ..cause },
        _ => cause,
    }
}
