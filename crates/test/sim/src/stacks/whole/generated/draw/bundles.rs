//! Draws clusters with bundles, the faults of their containers, and restarts in maintenance mode.

use sansio::Rng;
use sansio::observe::Node;

use super::Generator;
use super::tables::CLONE_META;
use crate::stacks::whole::generated::case::{
    Action, ContainerFault, Edit, Software, Step, Target, Trait, Trigger, Which,
};
use crate::stacks::whole::generated::config::{NodeConfig, NodeKind, Resource, Verb};

const REPLICAS: [&str; 6] = ["1", "2", "2", "3", "3", "4"];

impl Generator {
    pub(super) fn with_bundles(seed: u64, nodes: u32) -> Self {
        let mut generator = Self::new(seed);
        let node = |id| (Node(id), NodeConfig::new(Node(id), NodeKind::Cluster));
        generator.config.nodes = (1..=nodes).map(node).collect();
        let mut variant = Rng::new(seed).fork(8);
        if variant.chance(100) {
            let remote = NodeConfig::new(Node(101), NodeKind::Remote { reconnect_s: 0 });
            generator.config.nodes.insert(Node(101), remote);
        }
        generator.properties();
        generator.fencing();
        generator.site();
        generator.site.traits.retain(|it| !matches!(it, Trait::UpstreamPeer(_) | Trait::Totem));
        let palette = generator.palette();
        let is_sticky = generator.percent(50);
        let defaults = &mut generator.config.rsc_defaults;
        defaults.extend(is_sticky.then(|| ("resource-stickiness", "100".into())));
        let count = generator.rng.range(1, 3);
        let bundled = generator.rng.range(1, count);
        for number in 1..=count {
            let mut resource = generator.resource(&palette, &format!("r{number}"));
            if number == bundled || generator.percent(25) {
                resource = generator.bundle(number, resource);
            }
            generator.config.resources.push(resource);
        }
        match variant.chance(250) {
            true => generator.role_constraints(),
            false => generator.constraints(),
        }
        generator
    }

    /// A bundle with the options of `model`.
    fn bundle(&mut self, number: u64, mut model: Resource) -> Resource {
        let id = format!("r{number}");
        let is_promotable = self.percent(60);
        let mut bundle =
            if is_promotable { Resource::promotable(&id) } else { Resource::cloned(&id) };
        bundle.id = format!("b{number}");
        // A container cannot migrate, and a bundle has attributes in place of a clone's options.
        model.meta.retain(|name, _| {
            !["allow-migrate", "promotable"].contains(name)
                && CLONE_META.iter().all(|(other, _)| other != name)
        });
        bundle.meta.extend(model.meta);
        bundle.meta.insert("clone-max", self.pick(&REPLICAS).into());
        bundle.meta.extend(self.percent(40).then(|| ("notify", "true".into())));
        let uses_host = self.percent(40);
        bundle.meta.extend(uses_host.then(|| ("container-attribute-target", "host".into())));
        // The timeout of a container's actions cannot be configured for one bundle.
        bundle.members[0].duration_ms = model.members[0].duration_ms.min(12_000);
        bundle
    }

    pub(super) fn bundled(&mut self) -> Which {
        let members = self.config.members().filter(|it| it.resource.is_bundle());
        let ids = Vec::from_iter(members.map(|it| it.id().to_owned()));
        Which::Id(self.pick_focused(&ids))
    }

    pub(super) fn bundle_step(&mut self) -> Vec<Action> {
        let which = self.bundled();
        let fault = |fault| Action::Container(which.clone(), fault);
        match self.rng.below(6) {
            0 | 1 => vec![fault(ContainerFault::Exit)],
            2 => vec![fault(ContainerFault::PauseMs(self.rng.range(100, 90_000)))],
            3 | 4 => {
                let verb = self.pick(&[Verb::Start, Verb::Stop, Verb::Monitor]);
                let code = self.percent(80).then_some(pcmk_types::ocf::UNKNOWN_ERROR);
                vec![fault(ContainerFault::FailNext(verb, code)), self.move_resource(Some(which))]
            }
            _ => vec![Action::Edit(Edit::Meta(which, "clone-max", Some(self.pick(&REPLICAS))))],
        }
    }

    /// Restarts Pacemaker on one node or on all while the cluster is in maintenance mode, as an
    /// upgrade does. No service may be interrupted.
    pub(super) fn restart_in_maintenance(&mut self) -> Vec<Step> {
        // A node that joins for the first time is a reason to move services.
        self.site.initially.clear();
        let maintenance = |value| Action::Edit(Edit::Property("maintenance-mode", value));
        let mut actions = vec![Action::ExpectNoStop, maintenance(Some("true"))];
        for _ in 0..self.rng.range(1, 2) {
            let stop = match self.rng.below(4) {
                0 => Action::StopCluster,
                1 => Action::Run(Target::Holder(self.bundled()), Software::Nothing),
                _ => {
                    Action::Run(self.target(), self.pick(&[Software::Nothing, Software::Corosync]))
                }
            };
            actions.extend([stop, Action::Repair]);
        }
        actions.push(maintenance(None));
        actions.into_iter().map(|action| Step(Trigger::Settled, action)).collect()
    }
}
