//! Checks that every node can be fenced, and that no two nodes can fence each other at once.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use agents::fence::DeviceDefinition;
use fenced::engine::{CandidateDevice, WATCHDOG};
use fenced::{FencingConfig, ReadConfigJob};
use pcmk_types::key::clone_strip;
use pcmk_types::score::parse_score;
use sansio::{Cancel, Job};
use sched_model::node::NodeKind;
use sched_model::role::NoQuorumPolicy;
use sched_model::{NodeIdx, RscIdx};
use scheduler::Plan;

use crate::audit::history::FailedDevices;
use crate::audit::report::{CLUSTER, list};
use crate::audit::{CorosyncFacts, Evidence, Report, levels, plugs};

/// These agents only test a condition, so they fence nothing without another device in their level.
const HEURISTICS: &str = "fence_heuristics_";

/// The configuration as the fencer of each cluster node reads it.
struct Fencers<'a> {
    evidence: &'a Evidence,
    plan: &'a Plan,
    by_node: BTreeMap<&'a str, FencingConfig>,
    failed: &'a FailedDevices,
}

/// Runs the fencing checks, and returns the nodes that cannot be fenced.
pub(crate) fn check(
    evidence: &Evidence,
    plan: &Plan,
    failed: &FailedDevices,
    report: &mut Report,
) -> BTreeSet<NodeIdx> {
    let mut unfenceable = BTreeSet::new();
    if !plan.options.fencing_enabled {
        let message =
            "Fencing is disabled, so a resource can run twice when a node is lost.".into();
        report.error(
            "fencing-disabled",
            "stonith-enabled",
            message,
            "Configure fence devices, and set stonith-enabled=true.",
        );
        return unfenceable;
    }
    if !plan.options.startup_fencing {
        let message =
            "startup-fencing is false, so a node that was never seen is assumed to run nothing."
                .into();
        report.warn("fencing-disabled", "startup-fencing", message, "Remove that option.");
    }
    let fencers = Fencers::read(evidence, plan, failed);
    if fencers.by_node.len() < 2 {
        report
            .not_checked
            .push("the targets of fence devices: there are fewer than two nodes".into());
        if !plan.options.has_fence_device {
            report.error(
                "unfenceable-node",
                CLUSTER,
                "There is no fence device.".into(),
                "Configure one.",
            );
        }
    }
    // A guest node is fenced by stopping its resource.
    for &node in plan
        .node_order
        .iter()
        .filter(|node| !plan.is_guest(**node) && plan[**node].kind != NodeKind::Ping)
    {
        let name = &*plan[node].name;
        if let Some(reason) = fencers.obstacle(name, report) {
            unfenceable.insert(node);
            fencers.report_unfenceable(name, reason, report);
        }
    }
    if let Some(config) = fencers.by_node.values().next() {
        levels::check(config, evidence, plan, report);
    }
    check_races(&fencers, plan, report);
    let targets = plan.nodes.iter().map(|node| &*node.name);
    plugs::check(
        targets.flat_map(|it| fencers.listing(it).map(move |device| (device, it))),
        report,
    );
    unfenceable
}

/// The nodes for which an online node has a device. The target's own devices count, because a node
/// can unfence itself. A watchdog does not.
pub(crate) fn device_targets(evidence: &Evidence, plan: &Plan) -> BTreeSet<String> {
    let failed = FailedDevices::new();
    let mut configs = Fencers::read(evidence, plan, &failed).by_node;
    configs.retain(|name, _| plan.node_named(name).is_some_and(|node| plan[node].online));
    let has_device = |name: &str| configs.values().any(|it| !it.devices_for(name).is_empty());
    plan.nodes.iter().filter(|it| has_device(&it.name)).map(|it| it.name.to_string()).collect()
}

/// Reports the pairs of nodes that would fence each other with the same delay after a split.
fn check_races(fencers: &Fencers<'_>, plan: &Plan, report: &mut Report) {
    let names: Vec<&str> = fencers.by_node.keys().copied().collect();
    let is_two_node =
        fencers.evidence.corosync().map_or(names.len() == 2, CorosyncFacts::is_two_node);
    if !is_two_node && plan.options.no_quorum != NoQuorumPolicy::Ignore {
        return;
    }
    let priority = |name: &str| plan.node_named(name).map(|node| plan[node].priority);
    // In a file without a status, no resource is active yet to give its node a priority.
    // The scheduler reuses the `priority` field of a promotable instance for its promotion score.
    let has_priority = |rsc: RscIdx| plan[rsc].meta("priority").and_then(parse_score) > Some(0);
    // A clone that runs everywhere and has no promoted role favours neither node.
    let favours_one = |rsc: RscIdx| {
        let clone = plan[plan.uber_parent(rsc)].as_clone();
        has_priority(rsc)
            && (plan.top_is_promotable(rsc)
                || clone.is_none()
                || plan[plan.uber_parent(rsc)].children.len() < names.len())
    };
    let will_differ = plan.nodes.iter().all(|node| node.running.is_empty())
        && (0..plan.resources.len()).map(RscIdx::new).any(favours_one);
    let races = |&(one, other): &(&str, &str)| {
        let extra_s = plan.options.priority_fencing_delay;
        let lead_s = extra_s.saturating_mul(priority(other).cmp(&priority(one)) as i64);
        let fixed = |from, to| {
            fencers.delay_s(from, to).filter(|it| it.start() == it.end()).map(|it| *it.start())
        };
        let delays = fixed(one, other).zip(fixed(other, one));
        !(will_differ && extra_s > 0)
            && delays.is_some_and(|(first, second)| first.saturating_add(lead_s) == second)
    };
    let pairs = names
        .iter()
        .enumerate()
        .flat_map(|(at, one)| names[at + 1..].iter().map(|other| (*one, *other)));
    let racing: Vec<String> =
        pairs.filter(races).map(|(one, other)| format!("{one} and {other}")).collect();
    if !racing.is_empty() {
        report.error(
            "fence-race",
            CLUSTER,
            format!(
                "After a network split, these nodes can fence each other at the same moment: {}.",
                list(&racing)
            ),
            "Give one target a delay with pcmk_delay_base, set pcmk_delay_max, or let a \
             quorum device decide.",
        );
    } else {
        check_priority_delay(fencers, plan, report);
    }
}

/// Reports a `priority-fencing-delay` that the devices' own delays can outweigh.
fn check_priority_delay(fencers: &Fencers<'_>, plan: &Plan, report: &mut Report) {
    let (names, priority_s) = (|| fencers.by_node.keys(), plan.options.priority_fencing_delay);
    let pairs =
        names().flat_map(|one| names().filter(move |it| *it != one).map(move |it| (one, it)));
    let lead_s = pairs.filter_map(|(one, other)| {
        let (longest, shortest) = fencers.delay_s(one, other).zip(fencers.delay_s(other, one))?;
        Some(longest.end().saturating_sub(*shortest.start()))
    });
    if let Some(lead_s) = lead_s.max().filter(|it| priority_s > 0 && *it > priority_s) {
        let message = format!(
            "The delays of the fence devices can differ by {lead_s} s, which exceeds \
             priority-fencing-delay. The node with the higher priority can therefore be fenced."
        );
        let step = format!("Set priority-fencing-delay to {} s.", lead_s.saturating_mul(2));
        report.warn("fence-race", CLUSTER, message, &step);
    }
}

impl<'a> Fencers<'a> {
    fn read(evidence: &'a Evidence, plan: &'a Plan, failed: &'a FailedDevices) -> Self {
        let members = plan.nodes.iter().filter(|node| node.kind == NodeKind::Cluster);
        let by_node = members.filter_map(|node| {
            let job = ReadConfigJob {
                cib: plan.document.snapshot(),
                patterns: plan.patterns,
                node_name: node.name.to_string(),
                now: plan.now,
                utc_offset_s: plan.utc_offset_s,
                // Any value makes a negative stonith-watchdog-timeout count as enabled.
                sbd_timeout_ms: Some(1),
            };
            Some((&*node.name, job.run(&Cancel::new(&|| false)).ok()?))
        });
        Self { evidence, plan, by_node: by_node.collect(), failed }
    }

    /// The devices whose configuration says that they fence `target`, as other nodes read them.
    fn listing(&self, target: &str) -> impl Iterator<Item = &DeviceDefinition> {
        self.candidates(target).filter(|it| !it.needs_agent).map(|it| it.device)
    }

    fn candidates(&self, target: &str) -> impl Iterator<Item = CandidateDevice<'_>> {
        let peers = self.by_node.iter().filter(move |(node, _)| **node != target);
        peers.flat_map(move |(_, config)| config.devices_for(target))
    }

    fn report_unfenceable(&self, target: &str, reason: &str, report: &mut Report) {
        let mut ids = self.candidates(target).map(|it| clone_strip(&it.device.id));
        let (reason, step) = match ids.find(|id| self.failed.contains_key(*id)) {
            Some(id) => (format!("{id} has failed"), format!("Run `systole why {id}`.")),
            None => (
                reason.to_owned(),
                "Check the devices' pcmk_host_list, pcmk_host_map, target-role and location \
                 constraints, and the fencing levels."
                    .to_owned(),
            ),
        };
        let message = format!("No device can fence {target}: {reason}.");
        report.error("unfenceable-node", target, message, &step);
    }

    /// Why the other nodes cannot fence `target`, or `None` if they can. The target's own devices
    /// do not count, because a failed node cannot be relied on to fence itself.
    fn obstacle(&self, target: &str, report: &mut Report) -> Option<&'static str> {
        let peers = || self.by_node.iter().filter(|(node, _)| **node != target);
        let (_, configured) = peers().next()?;
        let devices: Vec<CandidateDevice<'_>> =
            peers().flat_map(|(peer, _)| self.devices(peer, target)).collect();
        let lacks_sbd = self.evidence.is_live
            && self
                .evidence
                .nodes
                .get(target)
                .is_some_and(|facts| facts.sbd.is_none() && facts.unprivileged_user.is_none());
        let has_watchdog = configured.has_watchdog(target);
        let levels = configured.levels_for(target, self.evidence.matches);
        let works = |trusts_agents: bool| {
            let usable = devices.iter().filter(|candidate| trusts_agents || !candidate.needs_agent);
            let mut ids: Vec<&str> = usable
                .map(|candidate| levels::device_name(self.plan, &candidate.device.id))
                .collect();
            ids.extend((has_watchdog && !lacks_sbd).then_some(WATCHDOG));
            let fences = |id: &str| {
                !devices
                    .iter()
                    .any(|it| it.device.id == id && it.device.agent.starts_with(HEURISTICS))
            };
            let is_complete = |level: &Vec<String>| {
                level.iter().all(|id| ids.contains(&id.as_str()))
                    && level.iter().any(|id| fences(id))
            };
            if levels.is_empty() {
                ids.iter().any(|id| fences(id))
            } else {
                levels.iter().any(is_complete)
            }
        };
        if works(true) {
            if !works(false) {
                report.not_checked.push(format!(
                    "the fencing of {target}: only the fence agent knows its targets"
                ));
            }
            None
        } else if !levels.is_empty() {
            Some("each of its fencing levels names a device that no other node can use for it")
        } else if has_watchdog {
            Some("it relies on watchdog fencing, but sbd is not running there")
        } else {
            Some("no other node may use a device that has it as a target")
        }
    }

    /// The devices that `node` can use to fence `target`. If only a device's agent knows its
    /// targets, the answer of the live fencer on `node` decides, where there is one.
    fn devices(&self, node: &str, target: &str) -> Vec<CandidateDevice<'_>> {
        let mut devices = self.by_node[node].devices_for(target);
        // fence_kdump only waits for a crashed node to report, and cannot power a node off.
        devices.retain(|candidate| candidate.device.agent != "fence_kdump");
        devices.retain(|it| {
            self.failed.get(clone_strip(&it.device.id)).is_none_or(|nodes| !nodes.contains(node))
        });
        if let Some(confirmed) =
            self.evidence.nodes.get(node).and_then(|facts| facts.fence_devices.get(target))
        {
            devices.retain_mut(|candidate| {
                !std::mem::take(&mut candidate.needs_agent)
                    || confirmed.contains(&candidate.device.id)
            });
        }
        devices
    }

    /// How long `node` waits before it fences `target`, including the agent's own delay.
    fn delay_s(&self, node: &str, target: &str) -> Option<RangeInclusive<i64>> {
        let devices = self.devices(node, target);
        let levels = self.by_node[node].levels_for(target, self.evidence.matches);
        let delay = |candidate: &CandidateDevice<'_>| {
            let own =
                candidate.device.param("delay").and_then(pcmk_types::number::integer).unwrap_or(0);
            (
                candidate.delay_s.start().saturating_add(own),
                candidate.delay_s.end().saturating_add(own),
            )
        };
        let of_level = |level: &Vec<String>| {
            // A level with an unusable device is skipped, so its delays do not apply.
            let delays =
                level.iter().map(|id| devices.iter().find(|it| it.device.id == *id).map(delay));
            delays.collect::<Option<Vec<_>>>()?.into_iter().max()
        };
        let (min_s, max_s) = if levels.is_empty() {
            devices.iter().filter(|it| !it.device.agent.starts_with(HEURISTICS)).map(delay).min()
        } else {
            levels.iter().find_map(of_level)
        }?;
        Some(min_s..=max_s)
    }
}
