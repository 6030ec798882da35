//! The checkers. They derive what must hold from [`Truth`] and the configuration, without any of
//! the scheduler's code. Only `display`, `explanation` and `prediction` run that code, in order to check it.

mod actions;
mod availability;
pub(super) mod bounds;
mod causes;
mod containers;
mod display;
mod exemptions;
mod explanation;
mod membership;
mod placement;
mod prediction;
mod records;
mod routine;
mod status;

use std::collections::BTreeSet;

use inspect::diagnosis::Diagnosis;
use sansio::observe::Node;
use sched_model::UnpackOptions;

use super::config::Config;
use super::truth::Truth;
use crate::World;
use crate::stacks::whole::remotes::is_remote;

pub(super) use actions::{before_action, fencing_result};
pub(super) use causes::{controller_exit, fatal_exit, fencing_cause};
pub(super) use exemptions::{is_exempt, is_in_maintenance};
pub(super) use routine::{is_routine, is_stable};
pub(super) use status::Status;

/// docs/SIMULATOR.md states the property of each checker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Checker {
    Guard,
    InstanceCount,
    PromotionCount,
    FencingResult,
    Unfencing,
    Order,
    Colocation,
    Ban,
    Orphan,
    Ticket,
    QuorumLoss,
    Notification,
    Status,
    Monitor,
    Prediction,
    Display,
    Explanation,
    NeedlessFencing,
    NeedlessStop,
    Availability,
    Membership,
    Shutdown,
    Convergence,
    Incident,
    Forecast,
}

#[derive(Clone, Debug)]
pub(super) struct Violation {
    pub checker: Checker,
    /// The primitive concerned.
    pub rsc: Option<String>,
    /// The node of the instance concerned.
    pub node: Option<Node>,
    pub text: String,
}

/// The nodes that one DC manages.
struct Partition<'a> {
    truth: &'a Truth,
    config: &'a Config,
    status: Status<'a>,
    dc: Node,
    /// The nodes that can run resources.
    online: BTreeSet<Node>,
    is_quorate: bool,
}

impl Checker {
    pub(super) fn counts_instances(self) -> bool {
        matches!(self, Self::InstanceCount | Self::PromotionCount)
    }
}

impl Violation {
    pub(super) fn new(checker: Checker, text: String) -> Self {
        Self { checker, rsc: None, node: None, text }
    }

    fn of(checker: Checker, rsc: &str, text: String) -> Self {
        Self { checker, rsc: Some(rsc.to_owned()), node: None, text }
    }
}

/// Everything that keeps the cluster from counting as settled. No agent has worked since
/// `quiet_since`, other than recurring monitors.
pub(super) fn at_rest(truth: &Truth, world: &World, quiet_since: u64) -> Vec<Violation> {
    let mut found = membership::nodes(truth);
    let dcs = truth.nodes.iter().filter(|(_, node)| node.is_dc());
    let partitions: Vec<_> = dcs.filter_map(|(dc, _)| Partition::of(truth, world, *dc)).collect();
    let is_split = partitions.iter().filter(|it| it.is_quorate).count() > 1;
    for partition in &partitions {
        found.extend(membership::partition(partition, world));
        for member in partition.config.members() {
            if truth.nodes[&partition.dc].controller_state == "S_IDLE" {
                found.extend(records::check(partition, member, quiet_since));
                found.extend(placement::check(partition, member));
            }
            if partition.is_quorate && !is_split {
                found.extend(availability::check(partition, member));
            }
        }
        found.extend(placement::orphans(partition));
        if truth.nodes[&partition.dc].controller_state == "S_IDLE" {
            found.extend(containers::at_rest(partition));
        }
    }
    found.retain(|violation| !is_exempt(truth, violation));
    if found.is_empty() {
        found.extend(partitions.iter().flat_map(|it| it.check_tools(world)));
        found.retain(|violation| !is_exempt(truth, violation));
    }
    found
}

impl<'a> Partition<'a> {
    /// Checks the answers of the tools on the DC.
    fn check_tools(&self, world: &World) -> Vec<Violation> {
        let clock = world.clock(self.dc);
        let view = UnpackOptions {
            now: clock.wall.0 / 1_000_000_000,
            utc_offset_s: clock.utc_offset_s,
            patterns: Some(&system_libs::regex::PosixMatcher),
            ..UnpackOptions::default()
        };
        let diagnosis = Diagnosis::new(self.status.root().document(), view);
        let diagnosis = diagnosis.expect("the DC supports its feature set");
        let found = [
            prediction::check(diagnosis.plan()),
            display::check(self, view),
            explanation::check(&diagnosis),
        ];
        found.into_iter().flatten().collect()
    }

    fn of(truth: &'a Truth, world: &'a World, dc: Node) -> Option<Self> {
        let status = Status::on(world, dc)?;
        let (config, state) = (&*truth.versions[status.version()], &truth.nodes[&dc]);
        let is_present = |node: Node| match is_remote(node) {
            // Without quorum, the status of a remote node whose host was lost stays as it was.
            true => {
                world.reaches(dc, node)
                    && status.is_online(node)
                    && (state.is_quorate || !truth.nodes[&node].is_suspect)
            }
            false => state.ring.contains(&node),
        };
        let nodes = config.nodes.keys().copied();
        let online = nodes.filter(|node| truth.nodes[node].is_up() && is_present(*node)).collect();
        Some(Self { truth, config, status, dc, online, is_quorate: state.is_quorate })
    }
}
