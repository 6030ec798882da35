//! Draws restarts of Pacemaker during maintenance, as an upgrade has them, failures in maintenance,
//! and refreshes.

use sansio::observe::Node;

use super::Generator;
use crate::stacks::whole::generated::case::{
    Action, ContainerFault, Edit, Software, Step, Target, Trait, Trigger,
};
use crate::stacks::whole::generated::config::{Fencing, NodeConfig, NodeKind};

impl Generator {
    /// A cluster that often has a remote or guest node, unfencing or a `batch-limit`.
    pub(super) fn for_maintenance(seed: u64, nodes: u32) -> Self {
        let mut generator = match seed % 3 {
            0 => Self::with_bundles(seed, nodes),
            _ => Self::without_bundles(seed, nodes),
        };
        generator.site.traits.retain(|it| !matches!(it, Trait::UpstreamPeer(_) | Trait::Totem));
        // A node that joins for the first time is a reason to move services.
        generator.site.initially.clear();
        // So is the balance of the load, which counts fence devices and connections too.
        generator.config.rsc_defaults.entry("resource-stickiness").or_insert_with(|| "1".into());
        if generator.percent(25) && !generator.config.fencing.has_watchdog() {
            generator.config.fencing = Fencing::Unfencing;
        }
        if generator.percent(30) {
            generator.set_property("batch-limit", &["1", "2", "3"]);
        }
        generator
    }

    fn without_bundles(seed: u64, nodes: u32) -> Self {
        let mut generator = Self::new(seed);
        generator.nodes(nodes);
        let guest = NodeKind::Guest { container: "box".into() };
        for (id, kind) in [(Node(101), NodeKind::Remote { reconnect_s: 0 }), (Node(111), guest)] {
            if generator.percent(20) {
                generator.config.nodes.insert(id, NodeConfig::new(id, kind));
            }
        }
        generator.fill_cluster();
        generator
    }

    /// Restarts Pacemaker on some nodes, each during its own maintenance or all during the
    /// cluster's. No service may be interrupted.
    pub(super) fn upgrade(&mut self) -> Vec<Step> {
        let is_cluster_wide = self.percent(50);
        let mut steps = vec![Step(Trigger::Settled, Action::ExpectNoStop)];
        for _ in 0..self.rng.range(1, 2) {
            let node = self.cluster_node();
            let maintenance = |value| match is_cluster_wide {
                true => Edit::Property("maintenance-mode", value),
                false => Edit::NodeAttribute(Target::Node(node), "maintenance", value),
            };
            let mut actions = vec![Action::Edit(maintenance(Some("true")))];
            let stops_all = is_cluster_wide && self.percent(25);
            let others = if is_cluster_wide { self.rng.range(0, 2) } else { 0 };
            for node in
                Vec::from_iter((0..others).map(|_| self.cluster_node())).into_iter().chain([node])
            {
                let software = self.pick(&[Software::Nothing, Software::Corosync]);
                let stop = if stops_all {
                    Action::StopCluster
                } else {
                    Action::Run(Target::Node(node), software)
                };
                actions.extend([stop, Action::Repair]);
            }
            steps.extend(actions.into_iter().map(|it| Step(Trigger::Settled, it)));
            // A script may end the maintenance as soon as the node has joined.
            let is_hasty = !stops_all && self.percent(30);
            let trigger = if is_hasty { Trigger::DuringAction(0) } else { Trigger::Settled };
            let end = Action::Edit(maintenance(None));
            // [SCHED-132] With fencing, it may even do so before Pacemaker runs there again.
            let is_member = matches!(steps[steps.len() - 2].1, Action::Run(_, Software::Corosync));
            let has_fencing = !self.config.properties.contains_key("stonith-enabled");
            if is_hasty && is_member && has_fencing && self.focus.is_multiple_of(2) {
                steps.insert(steps.len() - 1, Step(Trigger::Settled, end));
            } else {
                steps.push(Step(trigger, end));
            }
        }
        steps
    }

    /// Lets a service, a container or a node fail during maintenance. The cluster must recover once
    /// that has ended.
    pub(super) fn failures_in_maintenance(&mut self) -> Vec<Step> {
        let (which, node) = (self.named(), self.cluster_node());
        let scope = self.rng.below(5);
        let maintenance = |value| match scope {
            0 | 1 => Edit::Property("maintenance-mode", value),
            2 => Edit::Meta(which.clone(), "maintenance", value),
            _ => Edit::NodeAttribute(Target::Node(node), "maintenance", value),
        };
        let mut actions = vec![Action::Edit(maintenance(Some("true")))];
        for _ in 0..self.rng.range(1, 2) {
            let victim = Target::Node(self.any_node());
            actions.extend(match self.rng.below(6) {
                0..3 if self.config.has_bundles() => {
                    vec![Action::Container(self.bundled(), ContainerFault::Exit)]
                }
                0 | 3 => vec![Action::Crash(which.clone(), self.exit_code())],
                1 | 4 => vec![Action::PowerOff(victim), Action::Repair],
                _ => vec![Action::PowerOff(victim)],
            });
        }
        actions.extend([Action::Edit(maintenance(None)), Action::Repair]);
        actions.into_iter().map(|it| Step(Trigger::Settled, it)).collect()
    }

    /// Refreshes a healthy cluster, among other routine work. No service may be interrupted.
    pub(super) fn refreshes(&mut self) -> Vec<Step> {
        let mut steps = vec![Step(Trigger::Settled, Action::ExpectNoStop)];
        for _ in 0..self.rng.range(1, 3) {
            let nodes = self.config.nodes.keys();
            let everywhere = Vec::from_iter(nodes.map(|it| Action::RefreshNode(Target::Node(*it))));
            let (actions, is_at_once) = match self.rng.below(6) {
                0 | 1 => (everywhere, true),
                2 | 3 => (vec![self.refresh()], true),
                4 => (vec![Action::ReplaceCib], true),
                _ => (self.routine_work(), false),
            };
            for (index, action) in actions.into_iter().enumerate() {
                let is_first = index == 0 || !is_at_once;
                steps.push(Step(
                    if is_first { Trigger::Settled } else { Trigger::AfterMs(0) },
                    action,
                ));
            }
        }
        steps.push(Step(Trigger::Settled, Action::Repair));
        steps
    }
}
