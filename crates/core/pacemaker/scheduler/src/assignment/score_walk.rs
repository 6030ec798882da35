//! The state and the arithmetic of a walk that adds up the node scores of colocated resources.

use pcmk_types::score::INFINITY;
use sched_model::RscIdx;
use sched_model::node_table::NodeTable;

use crate::constraints::ColocationIdx;

/// Marks a node whose positive score a dependent would have made negative, in a `nonnegative` walk.
/// The mark becomes a score of 1, so the node stays allowed as a last choice.
pub(super) const VETOED: i32 = -INFINITY * 100;

/// The state of a walk that adds up the node scores of colocated resources.
#[derive(Debug, Clone)]
pub(crate) struct ScoreWalk {
    /// The scores so far. With `None`, the walk starts from the scores of the first resource.
    pub(crate) nodes: Option<NodeTable>,
    /// The resource for which the scores are collected.
    pub(crate) target: Option<RscIdx>,
    /// The colocation through which the walk has reached the current resource.
    pub(crate) colocation: Option<ColocationIdx>,
    /// The weight of the current resource: the product of `score / INFINITY` along the path.
    pub(crate) factor: f32,
    /// A score that is not negative must not become negative.
    pub(crate) nonnegative: bool,
    /// The walk goes from dependents to primaries, and not the other way.
    pub(crate) follows_primaries: bool,
    /// A resource's scores are discarded if they would leave no usable node.
    pub(crate) needs_usable_node: bool,
    /// [SCHED-139] The scores that keep unmanaged resources on their nodes count.
    pub(crate) has_pins: bool,
    /// A later resource in the walk that is known to change the scores. `Assigner::adds_nothing`
    /// skips its search until the walk reaches that resource.
    pub(crate) next_contributor: Option<RscIdx>,
}

impl ScoreWalk {
    /// A walk that starts from a resource's own scores and adds those of its primaries.
    pub(crate) fn over_primaries() -> Self {
        Self {
            nodes: None,
            target: None,
            colocation: None,
            factor: 1.0,
            nonnegative: false,
            follows_primaries: true,
            needs_usable_node: false,
            has_pins: true,
            next_contributor: None,
        }
    }

    /// Moves the walk along a colocation with this score.
    pub(super) fn follow(&mut self, index: ColocationIdx, score: i32) {
        self.colocation = Some(index);
        self.factor = chain_factor(self.factor, score);
        self.has_pins = self.keeps_pins(score);
    }

    /// [SCHED-139] Whether pins still count after a colocation with this score.
    pub(super) fn keeps_pins(&self, score: i32) -> bool {
        self.has_pins && (self.follows_primaries || score.abs() >= INFINITY)
    }
}

/// The weight of a colocation, from -1 to 1.
#[expect(clippy::cast_precision_loss, reason = "scores are below 2^24")]
pub(super) fn factor_of(score: i32) -> f32 {
    score as f32 / INFINITY as f32
}

/// Multiplies a score by a weight and rounds it. A product that is not zero never rounds to zero.
#[expect(clippy::cast_possible_truncation, reason = "the product is bounded by scores")]
#[expect(clippy::cast_precision_loss, reason = "scores are below 2^24")]
pub(super) fn weighted_score(factor: f32, score: i32) -> i32 {
    let delta = f64::from(factor * score as f32);
    let delta = if delta < 0.0 { delta - 0.5 } else { delta + 0.5 } as i32;
    if delta == 0 && score != 0 {
        if factor > 0.0 {
            return 1;
        } else if factor < 0.0 {
            return -1;
        }
    }
    delta
}

/// The weight after a walk has followed one more colocation.
#[expect(clippy::cast_precision_loss, reason = "scores are below 2^24")]
pub(super) fn chain_factor(factor: f32, score: i32) -> f32 {
    factor * score as f32 / INFINITY as f32
}

/// Gives the nodes that are marked [`VETOED`] the lowest positive score.
pub(super) fn restore_vetoed_nodes(walk: &mut ScoreWalk) {
    if !walk.nonnegative {
        return;
    }
    if let Some(nodes) = &mut walk.nodes {
        for (_, entry) in nodes.iter_mut() {
            if entry.score == VETOED {
                entry.score = 1;
            }
        }
    }
}
