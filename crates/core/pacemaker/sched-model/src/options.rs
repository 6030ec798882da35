//! The cluster's options.

use std::sync::Arc;

use ha_xml::{Document, NodeRef};
use pcmk_types::boolean::is_true;
use pcmk_types::number::integer;
use pcmk_types::options::{OptionSpec, cluster, resolve_names};
use pcmk_types::score::{HealthScores, INFINITY};

use crate::attributes::{AttrSets, Attrs, value};
use crate::role::NoQuorum;
use crate::rules::Facts;

mod validity;

/// How node health counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Health {
    /// Not at all.
    #[default]
    None,
    /// Red nodes are left.
    MigrateOnRed,
    /// Only green nodes are used.
    OnlyGreen,
    /// The scores of the colours are added to the base.
    Progressive,
    /// The scores of the colours are added.
    Custom,
}

/// How nodes are chosen with regard to utilization.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Placement {
    /// Without regard to it.
    #[default]
    Default,
    /// Where there is room.
    Utilization,
    /// Where there is room, on as few nodes as possible.
    Minimal,
    /// Where there is room, evenly.
    Balanced,
}

/// The cluster's options, with the defaults of the reference.
#[derive(Debug, Clone)]
pub struct Options {
    /// Resources are looked for where they may be.
    pub probe: bool,
    /// Fencing is configured, or a watchdog there.
    pub have_fencing: bool,
    /// A resource says that it needs unfencing.
    pub unfencing: bool,
    /// Fencing is switched on.
    pub fencing: bool,
    /// How nodes are fenced.
    pub fence_action: Arc<str>,
    /// Several nodes may be fenced at a time.
    pub concurrent_fencing: bool,
    /// A partition without quorum fences its remote nodes even if others may host them.
    pub fence_remote_without_quorum: bool,
    /// The delay of fencing what is worth more, in seconds.
    pub priority_fencing_delay: i64,
    /// Everything is stopped.
    pub stop_all: bool,
    /// Resources may run where nothing speaks against it.
    pub symmetric: bool,
    /// What happens without quorum.
    pub no_quorum: NoQuorum,
    /// Resources that left the configuration are stopped.
    pub stop_removed: bool,
    /// Recurring operations that left it are cancelled.
    pub cancel_removed: bool,
    /// What was stopped is forgotten.
    pub remove_after_stop: bool,
    /// Nothing is done.
    pub maintenance: bool,
    /// A failed start bans a resource.
    pub start_failure_fatal: bool,
    /// Nodes that have not been seen are fenced.
    pub startup_fencing: bool,
    /// How node health counts.
    pub health: Health,
    /// Its name, as configured.
    pub health_name: Arc<str>,
    /// The base of progressive health.
    pub health_base: i32,
    /// What the colours are worth.
    pub colours: HealthScores,
    /// How nodes are chosen.
    pub placement: Placement,
    /// Resources are locked to nodes that are shut down.
    pub shutdown_lock: bool,
    /// For so many seconds; 0 for ever.
    pub shutdown_lock_limit: i64,
    /// A joining node is fenced after so many seconds; 0 for never.
    pub node_pending_timeout: i64,
    /// All that was configured.
    pub all: Attrs,
}

impl Options {
    /// An option as it was written, or its default.
    pub fn raw(&self, option: &OptionSpec) -> &str {
        option.text(configured(&self.all, option))
    }

    /// As [`Options::raw`], but an invalid value gives the default too.
    pub fn raw_if_valid(&self, option: &OptionSpec) -> &str {
        option.text(configured(&self.all, option).filter(|value| option.allows(value)))
    }
}

/// Reads the options of a cluster.
pub fn read(document: &Arc<Document>, facts: &Facts<'_>) -> Options {
    let mut all = Attrs::new();
    let section = document.root().descendants().find(|n| n.is("crm_config"));
    if let Some(section) = section {
        let sets = AttrSets::read(document, section, "cluster_property_set");
        sets.fill_first(&mut all, facts, Some("cib-bootstrap-options"));
    }
    let feature_set = facts.feature_set;
    let (renamed, ignored) = resolve_names(feature_set, |name| all.get(name).cloned());
    all.extend(renamed.into_iter().map(|(name, value)| (name.into(), value)));
    if let Some(reports) = facts.reports {
        for option in ignored {
            reports.tolerated_warning("unpack_config", option.to_string());
        }
        validity::keep_valid(&mut all, feature_set, reports);
        validity::complain(document, &all, reports);
        validity::warn_of_deprecated(&all, feature_set, reports);
    }
    let if_known = |option: &OptionSpec| {
        option.at(feature_set).map(|current| current.boolean(configured(&all, option)))
    };
    let flag = |option: &OptionSpec| if_known(option).unwrap_or(false);
    let seconds =
        |option: &OptionSpec| i64::from(option.interval_ms(configured(&all, option)) / 1000);
    let score = |option: &OptionSpec| option.score(configured(&all, option));
    let fencing = flag(&cluster::STONITH_ENABLED);
    let fence_action = match choice(&all, &cluster::STONITH_ACTION) {
        "poweroff" => "off",
        action => action,
    };
    let (health, health_name) = read_health(&all);
    Options {
        probe: flag(&cluster::ENABLE_STARTUP_PROBES),
        have_fencing: flag(&cluster::HAVE_WATCHDOG),
        unfencing: wants_unfencing(document),
        fencing,
        fence_action: fence_action.into(),
        concurrent_fencing: flag(&cluster::CONCURRENT_FENCING),
        fence_remote_without_quorum: if_known(&cluster::FENCE_REMOTE_WITHOUT_QUORUM)
            .unwrap_or(true),
        priority_fencing_delay: seconds(&cluster::PRIORITY_FENCING_DELAY),
        stop_all: flag(&cluster::STOP_ALL_RESOURCES),
        symmetric: flag(&cluster::SYMMETRIC_CLUSTER),
        no_quorum: read_no_quorum(document, &all, fencing),
        stop_removed: flag(&cluster::STOP_ORPHAN_RESOURCES),
        cancel_removed: flag(&cluster::STOP_ORPHAN_ACTIONS),
        remove_after_stop: flag(&cluster::REMOVE_AFTER_STOP),
        maintenance: flag(&cluster::MAINTENANCE_MODE),
        start_failure_fatal: flag(&cluster::START_FAILURE_IS_FATAL),
        startup_fencing: fencing && flag(&cluster::STARTUP_FENCING),
        health,
        health_name,
        health_base: score(&cluster::NODE_HEALTH_BASE),
        colours: colours(health, score),
        placement: read_placement(&all),
        shutdown_lock: flag(&cluster::SHUTDOWN_LOCK),
        shutdown_lock_limit: seconds(&cluster::SHUTDOWN_LOCK_LIMIT),
        node_pending_timeout: seconds(&cluster::NODE_PENDING_TIMEOUT),
        all,
    }
}

fn configured<'a>(all: &'a Attrs, option: &OptionSpec) -> Option<&'a str> {
    value(all, option.name())
}

fn choice(all: &Attrs, option: &OptionSpec) -> &'static str {
    option.choice(configured(all, option))
}

fn read_no_quorum(document: &Document, all: &Attrs, fencing: bool) -> NoQuorum {
    let root = document.root();
    match choice(all, &cluster::NO_QUORUM_POLICY) {
        "ignore" => NoQuorum::Ignore,
        "freeze" => NoQuorum::Freeze,
        "demote" => NoQuorum::Demote,
        "fence" | "suicide" if fencing => {
            let panic = root.attr("no-quorum-panic").and_then(integer).unwrap_or(0) != 0;
            let quorate = is_true(root.attr("have-quorum"));
            if panic || quorate { NoQuorum::Fence } else { NoQuorum::Stop }
        }
        _ => NoQuorum::Stop,
    }
}

fn read_placement(all: &Attrs) -> Placement {
    match choice(all, &cluster::PLACEMENT_STRATEGY) {
        "utilization" => Placement::Utilization,
        "minimal" => Placement::Minimal,
        "balanced" => Placement::Balanced,
        _ => Placement::Default,
    }
}

fn read_health(all: &Attrs) -> (Health, Arc<str>) {
    let option = &cluster::NODE_HEALTH_STRATEGY;
    let health = match choice(all, option) {
        "migrate-on-red" => Health::MigrateOnRed,
        "only-green" => Health::OnlyGreen,
        "progressive" => Health::Progressive,
        "custom" => Health::Custom,
        _ => Health::None,
    };
    (health, option.text(configured(all, option)).into())
}

fn colours(health: Health, score: impl Fn(&OptionSpec) -> i32) -> HealthScores {
    match health {
        Health::None => HealthScores::default(),
        Health::MigrateOnRed => HealthScores { red: -INFINITY, ..HealthScores::default() },
        Health::OnlyGreen => HealthScores { red: -INFINITY, yellow: -INFINITY, green: 0 },
        Health::Progressive | Health::Custom => HealthScores {
            red: score(&cluster::NODE_HEALTH_RED),
            yellow: score(&cluster::NODE_HEALTH_YELLOW),
            green: score(&cluster::NODE_HEALTH_GREEN),
        },
    }
}

/// Whether a resource, or the defaults of all, say that unfencing is needed or provided.
fn wants_unfencing(document: &Document) -> bool {
    let asks = |pair: NodeRef<'_>| {
        pair.is("nvpair")
            && pair.attr("value") == Some("unfencing")
            && matches!(pair.attr("name"), Some("provides" | "requires"))
    };
    let Some(configuration) = document.root().child("configuration") else { return false };
    let sets = |node: NodeRef<'_>| node.is("meta_attributes") && node.elements().any(asks);
    let in_resources = configuration
        .child("resources")
        .is_some_and(|resources| resources.descendants().any(|n| n.is_element() && sets(n)));
    let in_defaults =
        configuration.child("rsc_defaults").is_some_and(|defaults| defaults.elements().any(sets));
    in_resources || in_defaults
}
