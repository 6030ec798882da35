//! Draws clusters whose constraints have roles, alternatives, tags, templates and patterns.

use pcmk_types::score::INFINITY;
use sansio::observe::Node;

use super::Generator;
use crate::stacks::whole::generated::case::Trait;
use crate::stacks::whole::generated::config::{
    Colocation, Constraint, NodeConfig, NodeKind, Notation, Order, Resource, SITE, SetKind, Verb,
};

impl Generator {
    pub(super) fn with_roles(seed: u64, nodes: u32) -> Self {
        let mut generator = Self::new(seed);
        let node = |id| (Node(id), NodeConfig::new(Node(id), NodeKind::Cluster));
        generator.config.nodes = (1..=nodes).map(node).collect();
        generator.properties();
        generator.site();
        generator.site.traits.retain(|it| !matches!(it, Trait::UpstreamPeer(_) | Trait::Totem));
        generator.related_resources();
        if generator.percent(20) {
            generator.sites();
        }
        for notation in [Notation::Templates, Notation::Tags, Notation::Patterns] {
            if generator.percent(25) {
                generator.config.notations.insert(notation);
            }
        }
        generator
    }

    /// Divides the nodes into two sites, and makes the colocations compare those.
    fn sites(&mut self) {
        for (id, node) in &mut self.config.nodes {
            node.attributes.insert(SITE, (id.0 % 2).to_string());
        }
        for constraint in &mut self.config.constraints {
            if let Constraint::Colocation(colocation) = constraint {
                colocation.is_by_site = true;
            }
        }
    }

    fn related_resources(&mut self) {
        let palette = self.promotable_palette();
        let is_sticky = self.percent(40);
        self.config.rsc_defaults.extend(is_sticky.then(|| ("resource-stickiness", "100".into())));
        let count = self.rng.range(2, 4);
        self.config.resources =
            (1..=count).map(|it| self.resource(&palette, &format!("r{it}"))).collect();
        self.role_constraints();
    }

    /// A resource depends only on earlier ones, so no constraints form a cycle.
    pub(super) fn role_constraints(&mut self) {
        let all = self.config.resources.clone();
        let has_set = all.len() > 2 && self.percent(40);
        if has_set {
            let kind = self.pick(&[SetKind::AnyOf, SetKind::AnyOf, SetKind::Apart]);
            let ids = all[all.len() - 3..].iter().map(|it| it.id.clone()).collect();
            self.config.constraints.push(Constraint::Set(kind, ids));
        }
        for index in 1..all.len() {
            if self.percent(if has_set { 30 } else { 90 }) {
                let first = self.pick(&all[..index]);
                self.role_dependency(&first, &all[index]);
            }
        }
        for resource in &all {
            if self.percent(25) {
                self.location(resource, false);
            }
        }
    }

    fn role_dependency(&mut self, first: &Resource, then: &Resource) {
        let mut verb_of = |resource: &Resource, percent| match resource.is_promotable()
            && self.percent(percent)
        {
            true => Verb::Promote,
            false => Verb::Start,
        };
        let (first_verb, then_verb) = (verb_of(first, 65), verb_of(then, 80));
        let colocation = Colocation {
            role: then_verb.role(),
            with_role: first_verb.role(),
            is_with_unpromoted: first.is_promotable()
                && first_verb == Verb::Start
                && self.percent(60),
            score: self.pick(&[INFINITY, INFINITY, INFINITY, INFINITY, -INFINITY, 100, -100]),
            ..Colocation::together(&then.id, &first.id)
        };
        self.config.constraints.push(Constraint::Colocation(colocation));
        if self.percent(65) {
            let order = Order::new((first_verb, &first.id), (then_verb, &then.id));
            self.config.constraints.push(Constraint::Order(order));
        }
    }
}
