//! Generates random configurations: cluster options, nodes, defaults, fencing topology and tags.

use compare::xml::random::Rng;

use crate::constraints;
use crate::rare;
use crate::resources::{self, GeneratedResources};
use crate::tree::Element;

/// Upper limits for a generated cluster.
#[derive(Debug, Clone, Copy)]
pub struct Size {
    pub nodes: usize,
    /// Top-level resources.
    pub resources: usize,
    pub constraints: usize,
}

impl Size {
    /// The size for a seed. Most are small, so that differences show up in small clusters.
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

/// Builds a set of `nvpair`s, such as `meta_attributes`.
pub(crate) fn nvset(name: &str, id: &str, values: &[(String, String)]) -> Element {
    let mut set = Element::id(name, id);
    for (name, value) in values {
        // A name may contain characters that are invalid in an XML ID.
        let id = format!("{id}-{}", name.replace(['#', ':'], "."));
        set.children.push(Element::id("nvpair", &id).with("name", name).with("value", value));
    }
    set
}

/// Picks each name of the table with probability `1 / one_in`, and a random value for it.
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
    Element::new("crm_config").with_child(nvset(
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

/// The name of the cluster node with this index, which starts at 0.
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
        let rule = Element::id("rule", "rsc-defaults-rule").with_child(
            Element::id("rsc_expression", "rsc-defaults-expression")
                .with("class", "ocf")
                .with("type", rng.one(&["Dummy", "Stateful"])),
        );
        set.children.insert(0, rule.with("score", "INFINITY"));
    }
    Element::new("rsc_defaults").with_child(set)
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
    Element::new("op_defaults").with_child(set)
}

/// Generates a CIB with an empty status section.
#[must_use]
pub fn cluster(rng: &mut Rng, size: Size) -> Element {
    let members = 1 + rng.below(size.nodes);
    let GeneratedResources { resources, ids } = resources::resources(rng, size.resources, members);
    let constraints = constraints::constraints(rng, size.constraints, &ids, &resources);
    let mut configuration = Element::new("configuration")
        .with_child(options(rng))
        .with_child(nodes(rng, members))
        .with_child(resources)
        .with_child(constraints);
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
        .with_child(configuration)
        .with_child(Element::new("status"));
    if rng.once_in(3) {
        rare::add_rare_cases(rng, &mut cib);
    }
    cib
}

/// The current time in all generated CIBs, in seconds since the Unix epoch.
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
    // Constraints may refer to the tag, so it must exist, and a tag cannot be empty.
    if tag.children.is_empty() {
        tag.children.push(Element::id("obj_ref", &ids[0]));
    }
    Some(Element::new("tags").with_child(tag))
}
