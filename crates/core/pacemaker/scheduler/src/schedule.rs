//! The entry points, which decide how many times the phases run.

use sched_model::Cluster;

use crate::criteria::apply_node_criteria;
use crate::exclusions::Exclusions;
use crate::plan::Plan;
use crate::score_log::ScoreLogOptions;
use crate::{phases, revision, settling};

impl Plan {
    /// Computes the next transition of a cluster.
    ///
    /// For an input that the planner has prepared, the phases may run several times (SCHED-39,
    /// SCHED-52).
    pub fn make(cluster: Cluster, log_options: ScoreLogOptions) -> Self {
        if settling::may_be_needed(&cluster) {
            settling::plan(&cluster, log_options)
        } else if revision::may_be_needed(&cluster) {
            revision::plan(&cluster, log_options, Exclusions::default())
        } else {
            phases::run(cluster, log_options, &Exclusions::default())
        }
    }

    /// Only unpacks the constraints, for tools that validate or display them. No resource is
    /// assigned, and the graph is empty.
    pub fn check(cluster: Cluster) -> Self {
        phases::unpack_only(cluster)
    }

    /// Like [`Plan::check`], but also scores the allowed nodes of each resource. The fencer uses
    /// this to find out where a device may run.
    pub fn with_location_scores(cluster: Cluster) -> Self {
        let mut plan = Self::check(cluster);
        apply_node_criteria(&mut plan.cluster, &mut plan.constraints.locations);
        plan
    }
}
