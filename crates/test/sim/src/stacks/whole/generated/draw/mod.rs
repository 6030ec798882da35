//! Draws a [`Case`] from a seed.
//!
//! A seed first selects a few features, options and kinds of step, and then uses those often.
//! Two rare things meet far more often this way than if every choice were independent.

mod bundles;
mod constraints;
mod failures;
mod maintenance;
mod resources;
mod roles;
mod steps;
mod tables;
#[cfg(test)]
mod tests;

use pcmk_types::FeatureSet;
use sansio::Rng;
use sansio::observe::Node;

use super::case::{Case, Site, Software, Trait};
use super::config::{Config, Fencing, NodeConfig, NodeKind, Options};
use tables::Choice;

const MAX_NODES: u32 = 8;

struct Generator {
    rng: Rng,
    config: Config,
    site: Site,
    /// Selects the node and the primitive that most constraints and steps are about.
    focus: usize,
}

pub(super) fn case(seed: u64, nodes: u32) -> Case {
    Generator::with_cluster(seed, nodes).with_steps(seed)
}

/// The same cluster as in [`case`], with steps that have a forecast.
pub(super) fn forecast_case(seed: u64, nodes: u32) -> Case {
    Generator::with_cluster(seed, nodes).with_forecasts(seed)
}

/// A cluster with the kinds of constraint that [`case`] lacks. A fifth of the seeds have forecasts,
/// and another fifth have switchovers after failures.
pub(super) fn constraints_case(seed: u64, nodes: u32) -> Case {
    let mut generator = Generator::with_roles(seed, nodes);
    match seed % 5 {
        0 => generator.with_forecasts(seed),
        1 => {
            let steps = generator.switchovers_after_failures();
            Case { seed, config: generator.config, site: generator.site, steps }
        }
        _ => generator.with_steps(seed),
    }
}

/// A cluster with failure policies and second monitors, in which routine work follows failures.
pub(super) fn failures_case(seed: u64, nodes: u32) -> Case {
    let mut generator = Generator::with_failure_policies(seed, nodes);
    let steps = generator.work_after_failures();
    Case { seed, config: generator.config, site: generator.site, steps }
}

/// A cluster with bundles. A fifth of the seeds have forecasts, a tenth restart Pacemaker in
/// maintenance mode, and another tenth have routine work after failures.
pub(super) fn bundles_case(seed: u64, nodes: u32) -> Case {
    let mut generator = Generator::with_bundles(seed, nodes);
    match seed % 10 {
        0 | 5 => generator.with_forecasts(seed),
        kind @ (1 | 2) => {
            let steps = match kind {
                1 => generator.restart_in_maintenance(),
                _ => generator.work_after_failures(),
            };
            Case { seed, config: generator.config, site: generator.site, steps }
        }
        _ => generator.with_steps(seed),
    }
}

/// A cluster in which Pacemaker is restarted during maintenance. Two fifths of the seeds have refreshes instead.
pub(super) fn maintenance_case(seed: u64, nodes: u32) -> Case {
    let mut generator = Generator::for_maintenance(seed, nodes);
    let mut steps =
        if matches!(seed % 5, 2 | 3) { generator.refreshes() } else { generator.upgrade() };
    if generator.percent(50) {
        steps.extend(generator.failures_in_maintenance());
    }
    Case { seed, config: generator.config, site: generator.site, steps }
}

/// The number of cluster nodes. Most clusters are small, because those run and shrink quickly.
pub(super) fn node_count(seed: u64) -> u32 {
    let mut rng = Rng::new(seed).fork(1);
    let sizes: &[u32] = if rng.chance(70) { &[1, 5, 6, 7, MAX_NODES] } else { &[2, 2, 3, 3, 3, 4] };
    *rng.pick(sizes).expect("the list is not empty")
}

impl Generator {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed).fork(2);
        let focus = usize::try_from(rng.below(1 << 16)).expect("it is small");
        Self { rng, config: Config::default(), site: Site::default(), focus }
    }

    fn with_steps(mut self, seed: u64) -> Case {
        let steps = self.steps();
        Case { seed, config: self.config, site: self.site, steps }
    }

    fn with_forecasts(mut self, seed: u64) -> Case {
        let steps = self.predictable_steps();
        let traits = &mut self.site.traits;
        traits.retain(|it| !matches!(it, Trait::BootsInto(_) | Trait::UpstreamPeer(_)));
        traits.insert(Trait::Forecast);
        Case { seed, config: self.config, site: self.site, steps }
    }

    fn with_cluster(seed: u64, nodes: u32) -> Self {
        let mut generator = Self::new(seed);
        generator.nodes(nodes);
        generator.fill_cluster();
        if Rng::new(seed).fork(7).chance(300) {
            for container in generator.config.resources.iter_mut().filter(|it| it.is_container()) {
                container.meta.insert("allow-migrate", "true".into());
            }
        }
        generator
    }

    /// Draws everything but the nodes.
    fn fill_cluster(&mut self) {
        self.properties();
        self.fencing();
        self.site();
        self.resources();
        self.constraints();
    }

    fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        self.rng.pick(items).expect("the list is not empty").clone()
    }

    fn pick_focused<T: Clone>(&mut self, items: &[T]) -> T {
        if self.percent(60) { items[self.focus % items.len()].clone() } else { self.pick(items) }
    }

    fn percent(&mut self, percent: u32) -> bool {
        self.rng.chance(percent * 10)
    }

    /// Up to `most` entries of a table.
    fn few(&mut self, table: &[Choice], most: u64) -> Vec<Choice> {
        (0..self.rng.range(0, most)).map(|_| self.pick(table)).collect()
    }

    /// Gives each option a value with this probability.
    fn values(&mut self, choices: &[Choice], percent: u32) -> Options {
        let mut options = Options::new();
        for (name, values) in choices {
            if self.percent(percent) {
                options.insert(name, self.pick(values).to_owned());
            }
        }
        options
    }

    fn set_property(&mut self, name: &'static str, values: &[&str]) {
        let value = self.pick(values).to_owned();
        self.config.properties.insert(name, value);
    }

    fn any_node(&mut self) -> Node {
        self.pick_focused(&self.config.nodes.keys().copied().collect::<Vec<_>>())
    }

    fn cluster_node(&mut self) -> Node {
        self.pick_focused(&self.config.cluster_nodes().collect::<Vec<_>>())
    }

    fn nodes(&mut self, count: u32) {
        let mut kinds: Vec<_> = (1..=count).map(|id| (id, NodeKind::Cluster)).collect();
        if self.percent(12) {
            for id in 101..=self.pick(&[101, 101, 102]) {
                kinds.push((id, NodeKind::Remote { reconnect_s: self.pick(&[0, 0, 20]) }));
            }
        }
        if self.percent(6) {
            kinds.push((111, NodeKind::Guest { container: "box".into() }));
        }
        let node = |(id, kind)| (Node(id), NodeConfig::new(Node(id), kind));
        self.config.nodes = kinds.into_iter().map(node).collect();
    }

    fn properties(&mut self) {
        let chosen = self.few(tables::PROPERTIES, 3);
        self.config.properties = self.values(&chosen, 100);
        if self.config.properties.contains_key("shutdown-lock-limit") {
            self.set_property("shutdown-lock", &["true"]);
        }
        if self.percent(8) {
            self.set_property("stonith-enabled", &["false"]);
        }
        if self.percent(5) {
            self.set_property("node-health-strategy", tables::HEALTH_STRATEGIES);
            let scores = self.values(tables::HEALTH_SCORES, 40);
            self.config.properties.extend(scores);
            let (node, colour) = (self.any_node(), self.pick(&["green", "yellow", "red"]));
            let node = self.config.nodes.get_mut(&node).expect("the node was drawn from the map");
            node.attributes.insert("#health-disk", colour.into());
        }
    }

    fn fencing(&mut self) {
        let mut layouts =
            vec![Fencing::PerNode, Fencing::Fallback, Fencing::TwoFeeds, Fencing::Unfencing];
        // Diskless sbd needs a real majority, which two nodes cannot have.
        if self.config.cluster_nodes().count() > 2 {
            layouts.extend([Fencing::Watchdog, Fencing::Watchdog, Fencing::SwitchAndWatchdog]);
        }
        if self.percent(35) {
            self.config.fencing = self.pick(&layouts);
        }
        if self.config.fencing.has_watchdog() {
            self.set_property("stonith-watchdog-timeout", &["10s", "30s", "-1"]);
        }
        if self.config.fencing == Fencing::SwitchAndWatchdog && self.percent(50) {
            // The administrator enables the watchdog later, and may have forgotten a node.
            self.config.properties.remove("stonith-watchdog-timeout");
            let node = self.cluster_node();
            let is_forgotten = self.percent(50);
            self.site.traits.extend(is_forgotten.then_some(Trait::NoSbd(node)));
        }
        let chosen = self.few(tables::DEVICES, 4);
        self.config.device_options = self.values(&chosen, 50);
    }

    fn site(&mut self) {
        let peer = Trait::UpstreamPeer(self.cluster_node());
        let software = self.pick(&[Software::Nothing, Software::Corosync]);
        for (percent, drawn) in [
            (3, Trait::Totem),
            (10, peer),
            (15, Trait::BootsInto(software)),
            (5, Trait::LateFenceAgent),
            (15, Trait::SlowRespawn),
            (10, Trait::SlowScheduler),
            (10, Trait::SlowMessages),
            (25, Trait::RacingAgents),
            (20, Trait::AgentsSetAttributes),
        ] {
            if self.percent(percent) {
                self.site.traits.insert(drawn);
            }
        }
        if self.site.has(peer) {
            self.site.feature_set = Some(FeatureSet::PACEMAKER_2_1_5);
        } else if self.percent(30) {
            let sets =
                [FeatureSet::PACEMAKER_2_1_5, FeatureSet::new(3, 17, 4), FeatureSet::HIGHEST];
            self.site.feature_set = Some(self.pick(&sets));
        }
        if self.percent(8) {
            let node = self.cluster_node();
            self.site.initially.insert(node, software);
        }
    }
}
