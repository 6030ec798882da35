//! The cluster's options.

use std::sync::Arc;

use ha_xml::{Document, NodeRef};

use crate::attributes::{AttrSets, Attrs, value};
use crate::role::NoQuorum;
use crate::rules::Facts;
use crate::text::{self, Colours, INFINITY};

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
    pub colours: Colours,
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
    pub fn raw<'a>(&'a self, name: &str, default: &'a str) -> &'a str {
        value(&self.all, name).unwrap_or(default)
    }

    /// As [`Options::raw`], of one that is a duration; the default where it is none.
    pub fn raw_duration<'a>(&'a self, name: &str, default: &'a str) -> &'a str {
        let raw = self.raw(name, default);
        if ha_time::interval::interval_ms(raw).is_some() { raw } else { default }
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
    if let Some(reports) = facts.reports {
        validity::keep_valid(&mut all, reports);
        validity::complain(document, &all, reports);
    }
    let flag =
        |name: &str, default: bool| value(&all, name).and_then(text::boolean).unwrap_or(default);
    let seconds = |name: &str| i64::from(valid_interval(value(&all, name)).unwrap_or(0) / 1000);
    let fencing = flag("stonith-enabled", true);
    let action = value(&all, "stonith-action").map(str::to_ascii_lowercase);
    let fence_action = match action.as_deref() {
        Some("off" | "poweroff") => "off",
        _ => "reboot",
    };
    let (health, health_name) = read_health(&all);
    let score = |name: &str, default: i32| {
        let read = value(&all, name).and_then(|s| text::score(s, &Colours::default()));
        read.unwrap_or(default)
    };
    Options {
        probe: flag("enable-startup-probes", true),
        have_fencing: flag("have-watchdog", false),
        unfencing: wants_unfencing(document),
        fencing,
        fence_action: fence_action.into(),
        concurrent_fencing: flag("concurrent-fencing", false),
        priority_fencing_delay: seconds("priority-fencing-delay"),
        stop_all: flag("stop-all-resources", false),
        symmetric: flag("symmetric-cluster", true),
        no_quorum: read_no_quorum(document, &all, fencing),
        stop_removed: flag("stop-orphan-resources", true),
        cancel_removed: flag("stop-orphan-actions", true),
        remove_after_stop: flag("remove-after-stop", false),
        maintenance: flag("maintenance-mode", false),
        start_failure_fatal: flag("start-failure-is-fatal", true),
        startup_fencing: fencing && flag("startup-fencing", true),
        health,
        health_name,
        health_base: score("node-health-base", 0),
        colours: colours(health, score),
        placement: read_placement(&all),
        shutdown_lock: flag("shutdown-lock", false),
        shutdown_lock_limit: seconds("shutdown-lock-limit"),
        node_pending_timeout: seconds("node-pending-timeout"),
        all,
    }
}

/// Milliseconds of a duration; nothing where it is none.
fn valid_interval(text: Option<&str>) -> Option<u32> {
    let text = text?;
    (text.starts_with('P') || text::milliseconds(text).is_some())
        .then(|| text::interval_ms(Some(text)))
}

fn read_no_quorum(document: &Document, all: &Attrs, fencing: bool) -> NoQuorum {
    let policy = value(all, "no-quorum-policy").unwrap_or("stop").to_ascii_lowercase();
    let root = document.root();
    match policy.as_str() {
        "ignore" => NoQuorum::Ignore,
        "freeze" => NoQuorum::Freeze,
        "demote" => NoQuorum::Demote,
        "fence" | "suicide" if fencing => {
            let panic = root.attr("no-quorum-panic").and_then(text::integer).unwrap_or(0) != 0;
            let quorate = text::is_true(root.attr("have-quorum"));
            if panic || quorate { NoQuorum::Fence } else { NoQuorum::Stop }
        }
        _ => NoQuorum::Stop,
    }
}

fn read_placement(all: &Attrs) -> Placement {
    match value(all, "placement-strategy").unwrap_or("default").to_ascii_lowercase().as_str() {
        "utilization" => Placement::Utilization,
        "minimal" => Placement::Minimal,
        "balanced" => Placement::Balanced,
        _ => Placement::Default,
    }
}

fn read_health(all: &Attrs) -> (Health, Arc<str>) {
    let name = value(all, "node-health-strategy").unwrap_or("none");
    let health = match name.to_ascii_lowercase().as_str() {
        "migrate-on-red" => Health::MigrateOnRed,
        "only-green" => Health::OnlyGreen,
        "progressive" => Health::Progressive,
        "custom" => Health::Custom,
        _ => Health::None,
    };
    (health, name.into())
}

fn colours(health: Health, score: impl Fn(&str, i32) -> i32) -> Colours {
    match health {
        Health::None => Colours::default(),
        Health::MigrateOnRed => Colours { red: -INFINITY, ..Colours::default() },
        Health::OnlyGreen => Colours { red: -INFINITY, yellow: -INFINITY, green: 0 },
        Health::Progressive | Health::Custom => Colours {
            red: score("node-health-red", -INFINITY),
            yellow: score("node-health-yellow", 0),
            green: score("node-health-green", 0),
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
