//! Draws the resources and their defaults.

use super::Generator;
use super::tables::{self, Choice};
use crate::stacks::whole::generated::config::{
    NodeKind, Op, Options, Primitive, Resource, Verb, options,
};

pub(super) const MAX_PRIMITIVES: usize = 40;

#[derive(Clone, Copy)]
enum Kind {
    Primitive,
    Migrating,
    Group,
    Clone,
    ClonedGroup,
    Promotable,
}

/// What one seed builds its resources from.
pub(super) struct Palette {
    kinds: Vec<Kind>,
    meta: Vec<Choice>,
    clone_meta: Vec<Choice>,
    operations: Vec<Choice>,
    durations_ms: &'static [u64],
}

impl Generator {
    pub(super) fn resources(&mut self) {
        let palette = self.palette();
        self.config.rsc_defaults = self.values(&palette.meta, 15);
        self.config
            .rsc_defaults
            .extend(self.rng.chance(300).then(|| ("resource-stickiness", "1000".into())));
        let clone_defaults = self.values(&palette.clone_meta, 10);
        self.config.rsc_defaults.extend(clone_defaults);
        self.config.op_defaults = self.values(&palette.operations, 20);
        self.containers();
        let most = if self.percent(2) { MAX_PRIMITIVES as u64 } else { 5 };
        for number in 1..=self.rng.range(1, most) {
            let resource = self.resource(&palette, &format!("r{number}"));
            if self.config.members().count() + resource.members.len() <= MAX_PRIMITIVES {
                self.config.resources.push(resource);
            }
        }
        if self.percent(8) {
            self.utilization();
        }
    }

    pub(super) fn palette(&mut self) -> Palette {
        let mut kinds = vec![Kind::Primitive];
        for (percent, kind) in [
            (20, Kind::Migrating),
            (30, Kind::Group),
            (30, Kind::Clone),
            (8, Kind::ClonedGroup),
            (45, Kind::Promotable),
        ] {
            kinds.extend(self.percent(percent).then_some(kind));
        }
        let speeds: [&[u64]; 5] =
            [&[5, 100], &[100, 2_000], &[100, 12_000], &[2_000, 12_000], &[100, 100, 150_000]];
        Palette {
            kinds,
            meta: self.few(tables::META, 4),
            clone_meta: self.few(tables::CLONE_META, 2),
            operations: self.few(tables::OPERATIONS, 2),
            durations_ms: self.pick(&speeds),
        }
    }

    /// A palette of which at least half the resources are promotable.
    pub(super) fn promotable_palette(&mut self) -> Palette {
        let mut palette = self.palette();
        palette.kinds.extend(vec![Kind::Promotable; palette.kinds.len()]);
        palette
    }

    pub(super) fn resource(&mut self, palette: &Palette, id: &str) -> Resource {
        let kind = self.pick(&palette.kinds);
        let mut resource = match kind {
            Kind::Primitive | Kind::Migrating | Kind::Group => Resource::primitive(id),
            Kind::Clone | Kind::ClonedGroup => Resource::cloned(id),
            Kind::Promotable => Resource::promotable(id),
        };
        match kind {
            Kind::Migrating => resource.meta = options([("allow-migrate", "true")]),
            Kind::Group | Kind::ClonedGroup => {
                let letters = 'a'..=self.pick(&['b', 'c']);
                resource.members = letters.map(|it| Primitive::new(&format!("{id}{it}"))).collect();
            }
            _ => {}
        }
        resource.meta.extend(self.values(&palette.meta, 40));
        if resource.is_clone {
            resource.meta.extend(self.values(&palette.clone_meta, 50));
            let common: [Choice; 2] = [("notify", &["true"]), ("interleave", &["true"])];
            resource.meta.extend(self.values(&common, 50));
        }
        let is_group = resource.members.len() > 1;
        for member in &mut resource.members {
            member.meta = self.values(&palette.meta, if is_group { 15 } else { 0 });
            self.operations(palette, member);
        }
        resource
    }

    fn operations(&mut self, palette: &Palette, primitive: &mut Primitive) {
        primitive.duration_ms = self.pick(palette.durations_ms);
        primitive.ops[0].interval_s = self.pick(&[2, 10, 10, 10, 30]);
        if self.percent(3) {
            primitive.ops.remove(0);
        }
        if self.percent(4) {
            primitive.ops.push(Op::monitor(17, options([("role", "Stopped")])));
        }
        for monitor in &mut primitive.ops {
            monitor.options.extend(self.operation_options(palette, 50));
        }
        for verb in Verb::ALL.into_iter().filter(|verb| verb.changes_role()) {
            let mut options = self.operation_options(palette, 25);
            if primitive.duration_ms > 12_000 {
                options.insert("timeout", "3min".into());
                options.insert("enabled", "true".into());
            }
            if !options.is_empty() {
                primitive.ops.push(Op { verb, interval_s: 0, options });
            }
        }
    }

    fn operation_options(&mut self, palette: &Palette, percent: u32) -> Options {
        let mut options = self.values(&palette.operations, percent);
        // The schema allows only one of the two.
        if options.contains_key("start-delay") {
            options.remove("interval-origin");
        }
        options
    }

    fn containers(&mut self) {
        for node in self.config.nodes.clone().values() {
            let NodeKind::Guest { container } = &node.kind else { continue };
            let mut meta = options([("remote-node", &node.name), ("allow-migrate", "false")]);
            meta.extend(self.percent(50).then(|| ("remote-addr", node.name.clone())));
            meta.extend(self.values(tables::GUEST_META, 30));
            self.config.resources.push(Resource { meta, ..Resource::primitive(container) });
        }
    }

    fn utilization(&mut self) {
        self.set_property("placement-strategy", &["default", "utilization", "minimal", "balanced"]);
        for node in self.config.nodes.values_mut() {
            node.capacity = self.rng.range(1, 12);
        }
        for member in self.config.resources.iter_mut().flat_map(|it| &mut it.members) {
            member.load = self.rng.range(0, 3);
        }
    }
}
