//! The cluster options that the scheduler uses.

use std::sync::Arc;

use ha_xml::{Document, NodeRef};
use pcmk_types::boolean::is_true;
use pcmk_types::number::integer;
use pcmk_types::options::{OptionSpec, cluster, resolve_names};
use pcmk_types::score::{HealthScores, INFINITY};

use crate::attributes::{AttrSets, Attrs, get_attr};
use crate::role::NoQuorumPolicy;
use crate::rules::RuleContext;

mod validity;

/// The option `node-health-strategy`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum HealthStrategy {
    /// Node health attributes are ignored.
    #[default]
    None,
    /// Resources move away from red nodes.
    MigrateOnRed,
    /// Resources run only on green nodes.
    OnlyGreen,
    /// The configured scores of the colours are added to `node-health-base`.
    Progressive,
    /// The configured scores of the colours are added, without a base.
    Custom,
}

/// The option `placement-strategy`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum PlacementStrategy {
    /// Utilization is ignored.
    #[default]
    Default,
    /// A node needs enough free capacity.
    Utilization,
    /// As `Utilization`, using as few nodes as possible.
    Minimal,
    /// As `Utilization`, preferring the node with the most free capacity.
    Balanced,
}

/// The parsed cluster options, with upstream's defaults.
#[derive(Debug, Clone)]
pub struct ClusterOptions {
    /// `enable-startup-probes`.
    pub startup_probes: bool,
    /// Whether a fence device is configured, or `have-watchdog` is set.
    pub has_fence_device: bool,
    /// Whether any resource requires or provides unfencing.
    pub unfencing_enabled: bool,
    /// `stonith-enabled`.
    pub fencing_enabled: bool,
    /// `stonith-action`.
    pub fence_action: Arc<str>,
    /// Whether several nodes may be fenced at a time.
    pub concurrent_fencing: bool,
    /// Whether a partition without quorum fences its remote nodes even if another partition may
    /// host their connections.
    pub fence_remote_without_quorum: bool,
    /// `priority-fencing-delay`, in seconds.
    pub priority_fencing_delay: i64,
    /// `stop-all-resources`.
    pub stop_all: bool,
    /// `symmetric-cluster`: resources may run on any node by default.
    pub symmetric: bool,
    /// `no-quorum-policy`, after the fallback from `fence` to `stop`.
    pub no_quorum: NoQuorumPolicy,
    /// `stop-orphan-resources`.
    pub stop_removed: bool,
    /// `stop-orphan-actions`.
    pub cancel_removed: bool,
    /// Whether a resource's history is deleted after its stop. This option is deprecated.
    pub remove_after_stop: bool,
    /// `maintenance-mode`.
    pub maintenance: bool,
    /// Whether one failed start bans a resource from the node.
    pub start_failure_fatal: bool,
    /// Whether unseen nodes are fenced. This is false if fencing is disabled.
    pub startup_fencing: bool,
    pub health: HealthStrategy,
    /// `node-health-strategy` as it is written.
    pub health_name: Arc<str>,
    /// `node-health-base`.
    pub health_base: i32,
    /// The scores of red, yellow and green under the health strategy.
    pub health_scores: HealthScores,
    pub placement: PlacementStrategy,
    /// Whether resources stay locked to a node that shuts down cleanly.
    pub shutdown_lock: bool,
    /// The duration of a shutdown lock in seconds, or 0 for no limit.
    pub shutdown_lock_limit: i64,
    /// The seconds after which a pending node is fenced, or 0 for no limit.
    pub node_pending_timeout: i64,
    /// All configured options by name, without invalid values that were reset.
    pub all: Attrs,
}

impl ClusterOptions {
    /// An option as it was written, or its default.
    pub fn raw(&self, option: &OptionSpec) -> &str {
        option.text(configured(&self.all, option))
    }

    /// As [`ClusterOptions::raw`], but an invalid value gives the default too.
    pub fn raw_if_valid(&self, option: &OptionSpec) -> &str {
        option.text(configured(&self.all, option).filter(|value| option.allows(value)))
    }
}

/// Reads `crm_config`. If the context has reports, invalid values are reported and reset.
pub fn read(document: &Arc<Document>, context: &RuleContext<'_>) -> ClusterOptions {
    let mut all = Attrs::new();
    let section = document.root().descendants().find(|n| n.is("crm_config"));
    if let Some(section) = section {
        let sets = AttrSets::read(document, section, "cluster_property_set");
        sets.fill_first(&mut all, context, Some("cib-bootstrap-options"));
    }
    let feature_set = context.feature_set;
    let (renamed, ignored) = resolve_names(feature_set, |name| all.get(name).cloned());
    all.extend(renamed.into_iter().map(|(name, value)| (name.into(), value)));
    if let Some(reports) = context.reports {
        for option in ignored {
            reports.tolerated_warning("unpack_config", option.to_string());
        }
        validity::remove_invalid(&mut all, feature_set, reports);
        validity::report_risky_settings(document, &all, reports);
        validity::warn_of_deprecated(&all, feature_set, reports);
    }
    let if_supported = |option: &OptionSpec| {
        option.at(feature_set).map(|current| current.boolean(configured(&all, option)))
    };
    let flag = |option: &OptionSpec| if_supported(option).unwrap_or(false);
    let seconds =
        |option: &OptionSpec| i64::from(option.interval_ms(configured(&all, option)) / 1000);
    let score = |option: &OptionSpec| option.score(configured(&all, option));
    let fencing = flag(&cluster::STONITH_ENABLED);
    let fence_action = match choice(&all, &cluster::STONITH_ACTION) {
        "poweroff" => "off",
        action => action,
    };
    let (health, health_name) = read_health(&all);
    ClusterOptions {
        startup_probes: flag(&cluster::ENABLE_STARTUP_PROBES),
        has_fence_device: flag(&cluster::HAVE_WATCHDOG),
        unfencing_enabled: uses_unfencing(document),
        fencing_enabled: fencing,
        fence_action: fence_action.into(),
        concurrent_fencing: flag(&cluster::CONCURRENT_FENCING),
        fence_remote_without_quorum: if_supported(&cluster::FENCE_REMOTE_WITHOUT_QUORUM)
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
        health_scores: read_health_scores(health, score),
        placement: read_placement(&all),
        shutdown_lock: flag(&cluster::SHUTDOWN_LOCK),
        shutdown_lock_limit: seconds(&cluster::SHUTDOWN_LOCK_LIMIT),
        node_pending_timeout: seconds(&cluster::NODE_PENDING_TIMEOUT),
        all,
    }
}

fn configured<'a>(all: &'a Attrs, option: &OptionSpec) -> Option<&'a str> {
    get_attr(all, option.name())
}

fn choice(all: &Attrs, option: &OptionSpec) -> &'static str {
    option.choice(configured(all, option))
}

fn read_no_quorum(document: &Document, all: &Attrs, fencing: bool) -> NoQuorumPolicy {
    let root = document.root();
    match choice(all, &cluster::NO_QUORUM_POLICY) {
        "ignore" => NoQuorumPolicy::Ignore,
        "freeze" => NoQuorumPolicy::Freeze,
        "demote" => NoQuorumPolicy::Demote,
        "fence" | "suicide" if fencing => {
            let panic = root.attr("no-quorum-panic").and_then(integer).unwrap_or(0) != 0;
            let quorate = is_true(root.attr("have-quorum"));
            if panic || quorate { NoQuorumPolicy::Fence } else { NoQuorumPolicy::Stop }
        }
        _ => NoQuorumPolicy::Stop,
    }
}

fn read_placement(all: &Attrs) -> PlacementStrategy {
    match choice(all, &cluster::PLACEMENT_STRATEGY) {
        "utilization" => PlacementStrategy::Utilization,
        "minimal" => PlacementStrategy::Minimal,
        "balanced" => PlacementStrategy::Balanced,
        _ => PlacementStrategy::Default,
    }
}

fn read_health(all: &Attrs) -> (HealthStrategy, Arc<str>) {
    let option = &cluster::NODE_HEALTH_STRATEGY;
    let health = match choice(all, option) {
        "migrate-on-red" => HealthStrategy::MigrateOnRed,
        "only-green" => HealthStrategy::OnlyGreen,
        "progressive" => HealthStrategy::Progressive,
        "custom" => HealthStrategy::Custom,
        _ => HealthStrategy::None,
    };
    (health, option.text(configured(all, option)).into())
}

fn read_health_scores(health: HealthStrategy, score: impl Fn(&OptionSpec) -> i32) -> HealthScores {
    match health {
        HealthStrategy::None => HealthScores::default(),
        HealthStrategy::MigrateOnRed => HealthScores { red: -INFINITY, ..HealthScores::default() },
        HealthStrategy::OnlyGreen => HealthScores { red: -INFINITY, yellow: -INFINITY, green: 0 },
        HealthStrategy::Progressive | HealthStrategy::Custom => HealthScores {
            red: score(&cluster::NODE_HEALTH_RED),
            yellow: score(&cluster::NODE_HEALTH_YELLOW),
            green: score(&cluster::NODE_HEALTH_GREEN),
        },
    }
}

/// Whether any resource, or `rsc_defaults`, requires or provides unfencing.
fn uses_unfencing(document: &Document) -> bool {
    let mentions_unfencing = |pair: NodeRef<'_>| {
        pair.is("nvpair")
            && pair.attr("value") == Some("unfencing")
            && matches!(pair.attr("name"), Some("provides" | "requires"))
    };
    let Some(configuration) = document.root().child("configuration") else { return false };
    let sets =
        |node: NodeRef<'_>| node.is("meta_attributes") && node.elements().any(mentions_unfencing);
    let in_resources = configuration
        .child("resources")
        .is_some_and(|resources| resources.descendants().any(|n| n.is_element() && sets(n)));
    let in_defaults =
        configuration.child("rsc_defaults").is_some_and(|defaults| defaults.elements().any(sets));
    in_resources || in_defaults
}
