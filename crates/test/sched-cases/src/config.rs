//! Configurations from a seed: options, nodes, what is common to all resources.

use compare::xml::random::Rng;

use crate::constraints;
use crate::rare;
use crate::resources::{self, Made};
use crate::tree::Element;

/// How many there are at most.
#[derive(Debug, Clone, Copy)]
pub struct Size {
    /// Nodes.
    pub nodes: usize,
    /// Resources at the top.
    pub resources: usize,
    /// Constraints.
    pub constraints: usize,
}

impl Size {
    /// Of a seed: most are small, so that what differs is found small.
    #[must_use]
    pub fn of(seed: u64) -> Self {
        match seed % 4 {
            0 => Self { nodes: 2, resources: 2, constraints: 2 },
            1 => Self { nodes: 3, resources: 4, constraints: 4 },
            2 => Self { nodes: 4, resources: 7, constraints: 7 },
            _ => Self { nodes: 6, resources: 12, constraints: 14 },
        }
    }
}

/// A set of names and values.
pub(crate) fn nvset(name: &str, id: &str, values: &[(String, String)]) -> Element {
    let mut set = Element::id(name, id);
    for (name, value) in values {
        // What stands in a name need not be good in an id.
        let id = format!("{id}-{}", name.replace(['#', ':'], "."));
        set.children.push(Element::id("nvpair", &id).with("name", name).with("value", value));
    }
    set
}

/// Picks some of a table of names with their values.
pub(crate) fn pick(
    rng: &mut Rng,
    table: &[(&str, &[&str])],
    one_in: usize,
) -> Vec<(String, String)> {
    let mut picked = Vec::new();
    for (name, values) in table {
        if rng.once_in(one_in) {
            picked.push(((*name).to_owned(), rng.one(values).to_owned()));
        }
    }
    picked
}

pub(crate) const OPTIONS: &[(&str, &[&str])] = &[
    ("no-quorum-policy", &["stop", "freeze", "ignore", "demote", "suicide", "bogus"]),
    ("symmetric-cluster", &["false", "true", "true"]),
    ("stop-all-resources", &["false", "false", "true"]),
    ("stop-orphan-resources", &["false", "true"]),
    ("stop-orphan-actions", &["false", "true"]),
    ("start-failure-is-fatal", &["false", "true"]),
    ("startup-fencing", &["false", "true"]),
    ("concurrent-fencing", &["false", "true"]),
    ("priority-fencing-delay", &["5s", "30", "bogus"]),
    ("maintenance-mode", &["false", "false", "false", "true"]),
    ("enable-startup-probes", &["false", "true"]),
    ("placement-strategy", &["utilization", "minimal", "balanced", "default"]),
    ("node-health-strategy", &["none", "migrate-on-red", "only-green", "progressive", "custom"]),
    ("node-health-red", &["-10", "-INFINITY", "0"]),
    ("node-health-base", &["5", "0"]),
    ("shutdown-lock", &["true", "false"]),
    ("shutdown-lock-limit", &["0", "5min"]),
    ("stonith-action", &["reboot", "off"]),
    ("remove-after-stop", &["true", "false"]),
    ("cluster-delay", &["20s", "1min", "-1"]),
    ("migration-limit", &["2", "-1"]),
    ("batch-limit", &["10", "0"]),
    ("have-watchdog", &["true", "false"]),
    ("stonith-watchdog-timeout", &["10", "-1", "0"]),
];

fn options(rng: &mut Rng) -> Element {
    let mut values = pick(rng, OPTIONS, 14);
    let stonith = if rng.once_in(3) { "false" } else { "true" };
    values.push(("stonith-enabled".to_owned(), stonith.to_owned()));
    Element::new("crm_config").holding(nvset(
        "cluster_property_set",
        "cib-bootstrap-options",
        &values,
    ))
}

pub(crate) const NODE_ATTRIBUTES: &[(&str, &[&str])] = &[
    ("standby", &["on", "off", "true"]),
    ("maintenance", &["true", "false"]),
    ("site", &["a", "b"]),
    ("rack", &["1", "2", "10"]),
    ("#health-disk", &["red", "yellow", "green", "-5"]),
    ("load", &["10", "200", "abc"]),
];

/// The names of the nodes that are members.
#[must_use]
pub fn node_name(at: usize) -> String {
    format!("node{}", at + 1)
}

fn nodes(rng: &mut Rng, count: usize) -> Element {
    let mut nodes = Element::new("nodes");
    for at in 0..count {
        let name = node_name(at);
        let mut node = Element::id("node", &(at + 1).to_string()).with("uname", &name);
        if rng.once_in(2) {
            let id = format!("{name}-attributes");
            node.children.push(nvset("instance_attributes", &id, &pick(rng, NODE_ATTRIBUTES, 7)));
        }
        if rng.once_in(2) {
            let capacities: &[(&str, &[&str])] =
                &[("cpu", &["1", "2", "4", "8"]), ("memory", &["512", "1024", "4096"])];
            let id = format!("{name}-utilization");
            node.children.push(nvset("utilization", &id, &pick(rng, capacities, 1)));
        }
        nodes.children.push(node);
    }
    nodes
}

fn rsc_defaults(rng: &mut Rng) -> Element {
    let mut set = nvset("meta_attributes", "rsc-defaults", &pick(rng, resources::COMMON_META, 16));
    if rng.once_in(6) {
        let rule = Element::id("rule", "rsc-defaults-rule").holding(
            Element::id("rsc_expression", "rsc-defaults-expression")
                .with("class", "ocf")
                .with("type", rng.one(&["Dummy", "Stateful"])),
        );
        set.children.insert(0, rule.with("score", "INFINITY"));
    }
    Element::new("rsc_defaults").holding(set)
}

fn op_defaults(rng: &mut Rng) -> Element {
    let table: &[(&str, &[&str])] = &[
        ("timeout", &["60s", "PT1M", "nonsense"]),
        ("on-fail", &["restart", "stop", "ignore"]),
        ("record-pending", &["true", "false"]),
        ("start-delay", &["5s"]),
    ];
    let mut set = nvset("meta_attributes", "op-defaults", &pick(rng, table, 5));
    if rng.once_in(4) {
        let mut rule = Element::id("rule", "op-defaults-rule");
        let expression = Element::id("op_expression", "op-defaults-expression");
        let expression = expression.with("name", rng.one(&["monitor", "start", "stop"]));
        rule.children.push(if rng.once_in(2) {
            expression.with("interval", "10s")
        } else {
            expression
        });
        set.children.insert(0, rule.with("score", "INFINITY"));
    }
    Element::new("op_defaults").holding(set)
}

/// A configuration: the CIB without what happened.
#[must_use]
pub fn cluster(rng: &mut Rng, size: Size) -> Element {
    let members = 1 + rng.below(size.nodes);
    let Made { resources, ids } = resources::resources(rng, size.resources, members);
    let constraints = constraints::constraints(rng, size.constraints, &ids, &resources);
    let mut configuration = Element::new("configuration")
        .holding(options(rng))
        .holding(nodes(rng, members))
        .holding(resources)
        .holding(constraints);
    if rng.once_in(3) {
        configuration.children.push(rsc_defaults(rng));
    }
    if rng.once_in(3) {
        configuration.children.push(op_defaults(rng));
    }
    if rng.once_in(8) {
        configuration.children.push(topology(rng, members));
    }
    if let Some(tags) = tags(rng, &ids) {
        configuration.children.push(tags);
    }
    let quorum = if rng.once_in(9) { "0" } else { "1" };
    let mut cib = Element::new("cib")
        .with("crm_feature_set", "3.16.1")
        .with("validate-with", "pacemaker-3.9")
        .with("epoch", "1")
        .with("num_updates", "0")
        .with("admin_epoch", "0")
        .with("have-quorum", quorum)
        .with("dc-uuid", "1")
        .with("execution-date", &NOW.to_string())
        .holding(configuration)
        .holding(Element::new("status"));
    if rng.once_in(3) {
        rare::season(rng, &mut cib);
    }
    cib
}

/// The time that it is, in seconds since 1970.
pub const NOW: i64 = 1_700_000_000;

fn topology(rng: &mut Rng, members: usize) -> Element {
    let mut levels = Element::new("fencing-topology");
    for at in 0..members {
        for index in 1..=1 + rng.below(2) {
            let level = Element::id("fencing-level", &format!("level-{at}-{index}"))
                .with("target", &node_name(at))
                .with("index", &index.to_string())
                .with("devices", rng.one(&["fencing0", "fencing0,fencing1"]));
            levels.children.push(level);
        }
    }
    levels
}

fn tags(rng: &mut Rng, ids: &[String]) -> Option<Element> {
    if ids.is_empty() {
        return None;
    }
    let mut tag = Element::id("tag", "tagged");
    for id in ids {
        if rng.once_in(3) {
            tag.children.push(Element::id("obj_ref", id));
        }
    }
    // It is referred to, so it is there as soon as it can be.
    if tag.children.is_empty() {
        tag.children.push(Element::id("obj_ref", &ids[0]));
    }
    Some(Element::new("tags").holding(tag))
}
