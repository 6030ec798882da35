//! Draws constraints. A resource depends only on earlier ones, so no order forms a cycle.

use pcmk_types::score::INFINITY;

use super::Generator;
use crate::stacks::whole::generated::config::{
    Colocation, Constraint, Location, Order, Resource, Role, SetKind, Verb,
};

impl Generator {
    pub(super) fn constraints(&mut self) {
        let all = self.config.resources.clone();
        let services: Vec<Resource> = all.iter().filter(|it| !it.is_container()).cloned().collect();
        // Reversed stop orders could form a cycle with a set, so a seed has only one of the two.
        let is_one_way = self.percent(20);
        let density = self.pick(&[0, 40, 90]);
        for index in 1..services.len() {
            if self.percent(density) {
                let first = self.pick(&services[index.saturating_sub(2)..index]);
                self.dependency(&first, &services[index], is_one_way);
            }
        }
        if !is_one_way && self.percent(12) {
            self.resource_set(&services);
        }
        if self.percent(6) {
            self.opt_in(&all);
        }
        let (density, limits_probes) = (self.pick(&[0, 30, 80]), self.percent(15));
        for resource in &all {
            for _ in 0..2 {
                if self.percent(density) {
                    self.location(resource, limits_probes);
                }
            }
        }
        if self.percent(8) {
            let rsc = self.pick(&services).id;
            let loss_policy = self.pick(&["stop", "demote", "fence", "freeze"]);
            self.config.constraints.push(Constraint::Ticket { rsc, loss_policy });
        }
    }

    fn dependency(&mut self, first: &Resource, then: &Resource, is_one_way: bool) {
        let (up, down) = match first.is_promotable() && self.percent(80) {
            true => (Verb::Promote, Verb::Demote),
            false => (Verb::Start, Verb::Stop),
        };
        if self.percent(65) {
            let score = self.pick(&[INFINITY, INFINITY, INFINITY, INFINITY, -INFINITY, 100, -100]);
            let plain = Colocation::together(&then.id, &first.id);
            let colocation = Colocation { with_role: up.role(), score, ..plain };
            self.config.constraints.push(Constraint::Colocation(colocation));
        }
        if self.percent(20) {
            return;
        }
        let verb =
            if then.is_promotable() && self.percent(25) { Verb::Promote } else { Verb::Start };
        let mut order = Order::new((up, &first.id), (verb, &then.id));
        if self.percent(12) {
            order.kind = self.pick(&["Optional", "Serialize"]);
        }
        order.is_symmetrical = !is_one_way && order.kind != "Serialize";
        self.config.constraints.push(Constraint::Order(order));
        if is_one_way && self.percent(60) {
            let order = Order::new((down, &first.id), (Verb::Stop, &then.id));
            self.config
                .constraints
                .push(Constraint::Order(Order { is_symmetrical: false, ..order }));
        }
    }

    fn resource_set(&mut self, services: &[Resource]) {
        let kind = self.pick(&[SetKind::Sequence, SetKind::FanIn, SetKind::Together]);
        let chosen = services.iter().filter(|_| self.percent(70)).take(4);
        let ids: Vec<String> = chosen.map(|it| it.id.clone()).collect();
        if ids.len() > 1 {
            self.config.constraints.push(Constraint::Set(kind, ids));
        }
    }

    fn opt_in(&mut self, resources: &[Resource]) {
        self.set_property("symmetric-cluster", &["false"]);
        for node in self.config.nodes.clone().into_keys() {
            for resource in resources {
                if self.percent(75) {
                    let location = Location::new(&resource.id, node, 0);
                    self.config.constraints.push(Constraint::Location(location));
                }
            }
        }
    }

    pub(super) fn location(&mut self, resource: &Resource, limits_probes: bool) {
        let score = self.pick(&[-INFINITY, -INFINITY, -50, 100, 100, 200, INFINITY]);
        let mut location = Location::new(&resource.id, self.any_node(), score);
        location.is_rule = self.percent(20);
        if resource.is_promotable() && self.percent(40) {
            location.role = Role::Promoted;
        } else if limits_probes {
            location.discovery = Some(self.pick(&["always", "never", "never", "exclusive"]));
        }
        self.config.constraints.push(Constraint::Location(location));
    }
}
