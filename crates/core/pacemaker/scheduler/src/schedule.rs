//! The entry points, which decide how many times the phases run.

use std::collections::BTreeSet;

use pcmk_types::Task;
use sched_model::{ActionFlags, ActionIdx, Cluster, NodeIdx};

use crate::criteria::apply_node_criteria;
use crate::exclusions::Exclusions;
use crate::plan::Plan;
use crate::score_log::ScoreLogOptions;
use crate::{phases, revision, settling};

impl Plan {
    /// Computes the next transition of a cluster.
    ///
    /// For an input that the planner has prepared, the phases may run several times (SCHED-39,
    /// SCHED-52, SCHED-106).
    pub fn make(mut cluster: Cluster, log_options: ScoreLogOptions) -> Self {
        while !cluster.awaiting_reconnect.is_empty() {
            let plan = Self::settle(cluster.clone(), log_options);
            let guests = BTreeSet::from_iter(plan.awaiting_reconnect.iter().map(|it| it.0));
            let lost = Vec::from_iter(guests.into_iter().filter(|it| !plan.reconnects(*it)));
            if lost.is_empty() {
                return plan;
            }
            lost.into_iter().for_each(|guest| cluster.give_up_reconnect(guest));
        }
        Self::settle(cluster, log_options)
    }

    /// [SCHED-106] Whether a guest keeps running, and has a host for its connection.
    fn reconnects(&self, guest: NodeIdx) -> bool {
        let ends_guest = |idx: &ActionIdx| {
            let action = &self.actions[*idx];
            let harmless =
                ActionFlags::OPTIONAL | ActionFlags::MIGRATABLE | ActionFlags::MIGRATION_ABORT;
            action.task == Task::Stop && !action.flags.intersects(harmless)
        };
        self[guest].connection.is_some_and(|it| self[it].assigned.is_some())
            && self
                .guest_container(guest)
                .is_some_and(|it| !self[it].actions.iter().any(ends_guest))
    }

    fn settle(cluster: Cluster, log_options: ScoreLogOptions) -> Self {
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
