//! The finished plan and its queries.

mod constraints;
mod dot;
mod reach;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Deref, DerefMut};

use cib_status::Hold;
use sched_model::reasons::Cause;
use sched_model::{ActionFlags, ActionIdx, Cluster, NodeIdx, RscIdx};
use transition::Graph;

use crate::causes::from_hold;
use crate::changes::{NodeChange, ResourceChange, node_changes, resource_changes};
use crate::common::nodes::fencing_hold;
use crate::constraints::{ColocationIdx, Constraints};
use crate::exclusions::Bans;
use crate::ordering::Unpaired;
use crate::ordering::holds::HeldActions;
use crate::score_log::ScoreLogEntry;

pub use self::constraints::{ConfiguredColocation, ConfiguredLocation};
pub use self::reach::Reach;

/// The result of a scheduler run: the cluster model with its assignments and actions, and the
/// transition graph. It dereferences to the [`Cluster`].
#[derive(Debug)]
pub struct Plan {
    pub(crate) cluster: Cluster,
    pub(crate) constraints: Constraints,
    pub(crate) graph: Graph,
    pub(crate) score_log: Vec<ScoreLogEntry>,
    pub(crate) diagnostics: Diagnostics,
}

/// The actions and instances that the ordering and graph phases have blocked. Explanations and
/// revisions of the plan start from these.
#[derive(Debug, Default)]
pub(crate) struct Diagnostics {
    pub(crate) held_actions: HeldActions,
    pub(crate) unpaired: Unpaired,
    /// The actions that were left out of the graph because one of their inputs is not in it.
    pub(crate) dropped: Vec<ActionIdx>,
    /// The promotions that were not considered, because an ordering blocks them (SCHED-39).
    pub(crate) unpromotable: Bans,
    /// The clones whose switchover is withheld (SCHED-52), each with a resource that it would stop.
    pub(crate) kept_promotions: BTreeMap<RscIdx, Option<RscIdx>>,
    /// [SCHED-39] The plan assigns resources that wait for the promotion of a clone which it starts.
    pub(crate) awaits_promotion_scores: bool,
    /// [SCHED-111] The clones whose promotion has yielded to a dependent, with that colocation.
    pub(crate) yielded_promotions: BTreeMap<RscIdx, ColocationIdx>,
    /// The actions that are in an ordering loop or wait for one. Only an explanation computes this.
    pub(crate) deadlocked: OnceCell<BTreeSet<ActionIdx>>,
}

impl Deref for Plan {
    type Target = Cluster;
    fn deref(&self) -> &Cluster {
        &self.cluster
    }
}

impl DerefMut for Plan {
    fn deref_mut(&mut self) -> &mut Cluster {
        &mut self.cluster
    }
}

impl Plan {
    /// The cluster model with the assignments and actions of this plan.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    pub fn into_cluster(self) -> Cluster {
        self.cluster
    }

    pub fn graph(&self) -> &Graph {
        &self.graph
    }

    /// The scores and capacities that [`ScoreLogOptions`](crate::ScoreLogOptions) requested.
    pub fn score_log(&self) -> &[ScoreLogEntry] {
        &self.score_log
    }

    /// The resources with a held action, each with the hold.
    pub fn held(&self) -> impl Iterator<Item = (RscIdx, &Hold)> {
        let held = self
            .diagnostics
            .held_actions
            .iter()
            .filter(|(idx, _)| !self.actions[**idx].is(ActionFlags::RUNNABLE));
        held.filter_map(|(idx, hold)| Some((self.actions[*idx].rsc?, &self.verdict.holds[*hold])))
    }

    pub(crate) fn hold_cause(&self, idx: ActionIdx) -> Option<Cause> {
        Some(from_hold(self, &self.verdict.holds[*self.diagnostics.held_actions.get(&idx)?]))
    }

    /// The fencing and shutdowns that are scheduled.
    pub fn node_changes(&self) -> Vec<NodeChange> {
        node_changes(self)
    }

    /// The changes that are scheduled for resources. As in upstream, computing them assigns a node
    /// to some actions that have none [LOG-1], which is why the plan is borrowed mutably.
    pub fn changes(&mut self) -> Vec<ResourceChange> {
        resource_changes(self)
    }

    /// The hold that keeps this partition from fencing a node.
    pub fn fencing_hold(&self, node: NodeIdx) -> Option<&Hold> {
        fencing_hold(self, node)
    }
}
