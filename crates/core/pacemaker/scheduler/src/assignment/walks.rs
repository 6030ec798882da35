//! Bounds the work of adding up the scores of colocated resources [COLOCATION-2].
//!
//! Upstream follows every path through the colocations, and a resource contributes its scores once
//! for each path that reaches it. A set with a negative score, or a chain of diamonds, has
//! exponentially many paths. We follow the same paths, and so compute the same scores, until the
//! plan's budget for repeated visits is spent. After that a walk soon stops repeating visits. The
//! budget counts steps and not time, so every node computes the same plan.

use sched_model::RscIdx;

use super::Assigner;
use super::score_walk::ScoreWalk;

/// The budget of a plan: repeated visits, each multiplied by the number of nodes.
const PLAN_BUDGET: usize = 8_000_000;

/// The number of repeated visits in each walk that do not count against the budget. They keep the
/// scores of small colocation graphs exact even after a large graph has spent it.
const FREE_REPEATS: usize = 256;

bitflags::bitflags! {
    /// The kinds of paths on which a walk has reached a resource.
    #[derive(Debug, Clone, Copy)]
    struct Strengths: u8 {
        const MANDATORY = 1;
        const MANDATORY_NEGATIVE = 2;
        const OPTIONAL = 4;
    }
}

/// What the walks of one plan have visited and spent.
#[derive(Debug, Default)]
pub(crate) struct WalkBudget {
    /// The number of the current walk.
    current: usize,
    /// For each resource, the last walk that reached it and the strengths with which it did.
    visits: Vec<(usize, Strengths)>,
    /// Repeated visits in the current walk.
    repeats: usize,
    spent: usize,
}

impl WalkBudget {
    /// Starts a walk in which no resource has been visited yet.
    fn begin(&mut self, resources: usize) {
        self.visits.resize(resources, (0, Strengths::empty()));
        self.current += 1;
        self.repeats = 0;
    }

    /// Records a visit, and returns whether the walk may make it.
    fn admit(&mut self, rsc: RscIdx, factor: f32, nodes: usize) -> bool {
        // An optional path must not hide a mandatory one that reaches the resource later.
        let strength = match factor {
            1.0.. => Strengths::MANDATORY,
            ..=-1.0 => Strengths::MANDATORY_NEGATIVE,
            _ => Strengths::OPTIONAL,
        };
        let (walk, strengths) = &mut self.visits[rsc.index()];
        if *walk != self.current {
            (*walk, *strengths) = (self.current, Strengths::empty());
        }
        if !strengths.contains(strength) {
            strengths.insert(strength);
            return true;
        }
        self.repeats += 1;
        if self.repeats <= FREE_REPEATS {
            return true;
        }
        // A visit has a fixed cost of about four nodes.
        self.spent = self.spent.saturating_add(nodes.max(4));
        self.spent <= PLAN_BUDGET
    }
}

impl Assigner<'_> {
    /// Adds the scores of a resource and of everything colocated with it.
    pub(super) fn walk_colocations(&mut self, rsc: RscIdx, walk: &mut ScoreWalk) {
        let had_budget = self.walks.spent <= PLAN_BUDGET;
        self.walks.begin(self.cluster.resources.len());
        self.add_colocated_scores(rsc, walk);
        if had_budget && self.walks.spent > PLAN_BUDGET {
            let text = format!(
                "Colocations around {} form too many paths to follow each one (limit: \
                 {PLAN_BUDGET} steps), so indirect preferences are approximated",
                self.cluster[rsc].id
            );
            self.cluster.reports.notice("pcmk__add_colocated_node_scores", text);
        }
    }

    /// Whether the current walk may visit a resource with this factor.
    pub(super) fn may_visit(&mut self, rsc: RscIdx, factor: f32) -> bool {
        self.walks.admit(rsc, factor, self.cluster.nodes.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::constraints::unpack::unpack_constraints;
    use crate::exclusions::Exclusions;
    use crate::score_log::{ScoreLog, ScoreLogOptions};

    #[test]
    fn a_chain_takes_one_step_for_each_link_and_no_walk() {
        const LINKS: usize = 100;
        for (dependent, primary) in [(0, 1), (1, 0)] {
            let primitive = |at| format!("<primitive id='r{at}' class='lsb' type='x'/>");
            let colocation = |at| {
                let (rsc, with) = (at + dependent, at + primary);
                format!(
                    "<rsc_colocation id='c{at}' rsc='r{rsc}' with-rsc='r{with}' score='INFINITY'/>"
                )
            };
            let resources: String = (0..=LINKS).map(primitive).collect();
            let colocations: String = (0..LINKS).map(colocation).collect();
            let cib = format!(
                "<cib have-quorum='1'><configuration><crm_config/>
                <nodes><node id='1' uname='one'/></nodes>
                <resources><primitive id='f' class='stonith' type='x'/>{resources}</resources>
                <constraints>{colocations}</constraints></configuration><status>
                <node_state id='1' uname='one' in_ccm='true' crmd='online' join='member'
                expected='member'/></status></cib>"
            );
            let document = ha_xml::Document::parse(cib.as_bytes()).unwrap();
            let mut cluster =
                sched_model::Cluster::unpack(&document, 1_700_000_000, false).unwrap();
            let mut constraints = unpack_constraints(&mut cluster);
            let exclusions = Exclusions::default();
            let mut log = ScoreLog::new(ScoreLogOptions::default());
            let mut assigner = Assigner::new(&mut cluster, &mut constraints, &exclusions, &mut log);
            assigner.assign_all();
            assert_eq!((assigner.chains.steps, assigner.walks.current), (LINKS, 0));
            assert!(cluster.resources.iter().all(|rsc| rsc.assigned.is_some()));
        }
    }

    #[test]
    fn without_budget_only_new_strengths_and_free_repeats_are_admitted() {
        let rsc = RscIdx::new(0);
        let mut walks = WalkBudget { spent: PLAN_BUDGET, ..WalkBudget::default() };
        for _ in 0..2 {
            walks.begin(1);
            let admitted = (0..1000).filter(|_| walks.admit(rsc, 0.5, 2)).count();
            assert_eq!(admitted, 1 + FREE_REPEATS);
            assert!(walks.admit(rsc, 1.0, 2) && walks.admit(rsc, -1.0, 2));
            assert!(!walks.admit(rsc, 1.0, 2));
        }
    }
}
