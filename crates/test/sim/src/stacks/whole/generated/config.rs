//! A cluster configuration as data. The cluster reads it as a CIB, and the checkers read it
//! directly, so that they share no code with the scheduler.

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::interval::interval_ms_or_zero;
use pcmk_types::options::OptionSpec;
use pcmk_types::options::cluster::ENABLE_STARTUP_PROBES;
use pcmk_types::score::{INFINITY, parse_score};
use sansio::observe::Node;

use super::replica::Replica;

pub(super) const MILLI: u64 = 1_000_000;
pub(super) const SECOND: u64 = 1_000 * MILLI;
/// The node attribute that colocations can compare.
pub(super) const SITE: &str = "site";

pub(super) type Options = BTreeMap<&'static str, String>;

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Config {
    pub nodes: BTreeMap<Node, NodeConfig>,
    pub properties: Options,
    pub rsc_defaults: Options,
    pub op_defaults: Options,
    pub resources: Vec<Resource>,
    pub constraints: Vec<Constraint>,
    pub fencing: Fencing,
    /// The `pcmk_*` parameters of every fence device.
    pub device_options: Options,
    pub notations: BTreeSet<Notation>,
}

/// Another way to write the same configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Notation {
    /// Each primitive gets its agent and operations from a template.
    Templates,
    /// Constraints outside sets name a tag that has the resource.
    Tags,
    /// Locations name the resource by `rsc-pattern`.
    Patterns,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct NodeConfig {
    pub name: String,
    pub kind: NodeKind,
    pub attributes: Options,
    pub capacity: u64,
    /// The node has no entry in the CIB until the DC adds one.
    pub is_new: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum NodeKind {
    Cluster,
    Remote { reconnect_s: u64 },
    Guest { container: String },
}

/// The fence devices and their topology.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum Fencing {
    #[default]
    Switch,
    /// Each node has its own device, which is banned from that node.
    PerNode,
    /// The device of level 1 always fails.
    Fallback,
    /// One level has two devices, and a node has power while either is on.
    TwoFeeds,
    /// The device also revokes the node's access to the storage, until it is unfenced.
    Unfencing,
    Watchdog,
    SwitchAndWatchdog,
}

/// A primitive, or a group if it has several members. Either may be cloned. A bundle is a clone
/// with the ID that [`Replica`] expects, and its `clone-max` is the number of replicas.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Resource {
    pub id: String,
    pub members: Vec<Primitive>,
    pub is_clone: bool,
    /// The meta-attributes of the outermost element.
    pub meta: Options,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Primitive {
    pub id: String,
    /// The parameter that identifies the service.
    pub service: String,
    /// A reloadable parameter.
    pub tuning: u32,
    /// The longest time that the agent needs to change the service's role.
    pub duration_ms: u64,
    pub load: u64,
    pub meta: Options,
    pub ops: Vec<Op>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Op {
    pub verb: Verb,
    pub interval_s: u64,
    pub options: Options,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verb {
    Start,
    Stop,
    Promote,
    Demote,
    MigrateTo,
    MigrateFrom,
    Reload,
    Monitor,
    Notify,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    Stopped,
    Started,
    Promoted,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Constraint {
    Location(Location),
    Colocation(Colocation),
    Order(Order),
    Set(SetKind, Vec<String>),
    Ticket { rsc: String, loss_policy: &'static str },
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Location {
    pub rsc: String,
    pub node: Node,
    pub score: i32,
    pub role: Role,
    pub discovery: Option<&'static str>,
    /// Whether the constraint is written as a rule on the node's name and the date.
    pub is_rule: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Colocation {
    pub rsc: String,
    pub role: Role,
    pub with: String,
    pub with_role: Role,
    /// Whether a promoted instance of `with` does not count.
    pub is_with_unpromoted: bool,
    /// Whether nodes with the same [`SITE`] count as one.
    pub is_by_site: bool,
    pub score: i32,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Order {
    pub first: (Verb, String),
    pub then: (Verb, String),
    pub kind: &'static str,
    pub is_symmetrical: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum SetKind {
    /// The members start in sequence.
    Sequence,
    /// The last member starts after all the others.
    FanIn,
    /// Each member runs with the previous one.
    Together,
    /// The last member starts after any of the others.
    AnyOf,
    /// No two members run on one node.
    Apart,
}

/// A primitive with everything that it inherits from.
#[derive(Clone, Copy)]
pub(super) struct Member<'a> {
    pub config: &'a Config,
    pub resource: &'a Resource,
    pub primitive: &'a Primitive,
}

pub(super) fn options<const N: usize>(pairs: [(&'static str, &str); N]) -> Options {
    pairs.into_iter().map(|(name, value)| (name, value.to_owned())).collect()
}

pub(super) fn duration_ns(text: Option<&str>) -> u64 {
    u64::from(interval_ms_or_zero(text)) * MILLI
}

impl Config {
    pub(super) fn property(&self, option: &OptionSpec) -> &str {
        let value = self.properties.get(option.name()).map(String::as_str);
        value.or(option.default()).unwrap_or_default()
    }

    pub(super) fn is_on(&self, option: &OptionSpec) -> bool {
        self.property(option) == "true"
    }

    pub(super) fn time_ns(&self, option: &OptionSpec) -> u64 {
        duration_ns(Some(self.property(option)))
    }

    pub(super) fn cluster_nodes(&self) -> impl Iterator<Item = Node> {
        self.nodes.iter().filter(|(_, it)| it.kind == NodeKind::Cluster).map(|(node, _)| *node)
    }

    pub(super) fn has_remotes(&self) -> bool {
        self.nodes.values().any(|node| node.kind != NodeKind::Cluster)
    }

    pub(super) fn has_bundles(&self) -> bool {
        self.resources.iter().any(Resource::is_bundle)
    }

    pub(super) fn node_attribute(&self, node: Node, name: &str) -> Option<&str> {
        self.nodes.get(&node)?.attributes.get(name).map(String::as_str)
    }

    pub(super) fn members(&self) -> impl Iterator<Item = Member<'_>> {
        self.resources.iter().flat_map(move |resource| {
            let member = move |primitive| Member { config: self, resource, primitive };
            resource.members.iter().map(member)
        })
    }

    pub(super) fn member(&self, id: &str) -> Option<Member<'_>> {
        self.members().find(|member| member.id() == id)
    }

    /// The primitives of the resource with this ID, or the primitive with this ID.
    pub(super) fn members_of<'a>(&'a self, id: &'a str) -> impl Iterator<Item = Member<'a>> {
        self.members().filter(move |member| member.is_in(id))
    }

    /// The mandatory orders, including those that sets and groups imply.
    pub(super) fn orders(&self) -> Vec<Order> {
        let mut orders = Vec::new();
        for constraint in &self.constraints {
            match constraint {
                Constraint::Order(order) if order.kind == "Mandatory" => orders.push(order.clone()),
                Constraint::Set(SetKind::Sequence, ids) => {
                    orders.extend(ids.windows(2).map(|pair| Order::starts(&pair[0], &pair[1])));
                }
                Constraint::Set(SetKind::FanIn, ids) => {
                    let Some((last, others)) = ids.split_last() else { continue };
                    orders.extend(others.iter().map(|first| Order::starts(first, last)));
                }
                _ => {}
            }
        }
        orders.extend(self.neighbours().map(|(first, then)| Order::starts(first, then)));
        orders
    }

    /// The mandatory colocations, including those that sets and groups imply.
    pub(super) fn colocations(&self) -> Vec<Colocation> {
        let mut all = Vec::new();
        for constraint in &self.constraints {
            match constraint {
                Constraint::Colocation(it) if it.score.abs() == INFINITY => all.push(it.clone()),
                Constraint::Set(SetKind::Together, ids) => {
                    all.extend(ids.windows(2).map(|pair| Colocation::together(&pair[1], &pair[0])));
                }
                Constraint::Set(SetKind::Apart, ids) => {
                    for (index, rsc) in ids.iter().enumerate() {
                        let apart = |with: &String| Colocation {
                            score: -INFINITY,
                            ..Colocation::together(rsc, with)
                        };
                        all.extend(ids[..index].iter().map(apart));
                    }
                }
                _ => {}
            }
        }
        all.extend(self.neighbours().map(|(with, rsc)| Colocation::together(rsc, with)));
        all
    }

    fn neighbours(&self) -> impl Iterator<Item = (&str, &str)> {
        let pairs = self.resources.iter().flat_map(|resource| resource.members.windows(2));
        pairs.map(|pair| (pair[0].id.as_str(), pair[1].id.as_str()))
    }

    /// Removes a resource and the constraints that name it.
    pub(super) fn remove_resource(&mut self, id: &str) {
        self.resources.retain(|resource| resource.id != id);
        self.constraints.retain(|constraint| !constraint.resources().contains(&id));
    }

    /// Removes a node, its constraints and its container.
    pub(super) fn remove_node(&mut self, node: Node) {
        self.constraints.retain(|it| !matches!(it, Constraint::Location(it) if it.node == node));
        if let Some(NodeKind::Guest { container }) = self.nodes.remove(&node).map(|it| it.kind) {
            self.remove_resource(&container);
        }
    }
}

impl<'a> Member<'a> {
    pub(super) fn id(self) -> &'a str {
        &self.primitive.id
    }

    pub(super) fn is_in(self, id: &str) -> bool {
        self.resource.id == id || self.primitive.id == id
    }

    /// Every value that the primitive has or inherits, the most specific one first.
    fn meta_values(self, name: &str) -> impl Iterator<Item = &'a str> {
        let sets = [&self.primitive.meta, &self.resource.meta, &self.config.rsc_defaults];
        sets.map(|set| set.get(name)).into_iter().flatten().map(String::as_str)
    }

    pub(super) fn meta(self, name: &str) -> Option<&'a str> {
        self.meta_values(name).next()
    }

    /// Whether the primitive or its parent has the value. Some values of a parent also restrict
    /// a child that overrides them.
    pub(super) fn has_meta(self, name: &str, value: &str) -> bool {
        let of_parent = self.resource.meta.get(name).or(self.config.rsc_defaults.get(name));
        self.meta(name) == Some(value) || of_parent.is_some_and(|it| it == value)
    }

    pub(super) fn score(self, name: &str) -> Option<i32> {
        self.meta(name).and_then(parse_score)
    }

    /// Whether the primitive is cloned, with this boolean meta-attribute.
    pub(super) fn is_clone_with(self, name: &str) -> bool {
        self.resource.is_clone && self.meta(name) == Some("true")
    }

    /// How many instances may have this role or a higher one.
    pub(super) fn limit(self, role: Role) -> usize {
        let number = |name| self.meta(name).and_then(|value| value.parse().ok());
        match role {
            Role::Promoted if !self.is_clone_with("promotable") => 0,
            Role::Promoted => number("promoted-max").unwrap_or(1),
            _ if self.resource.is_clone => number("clone-max").unwrap_or_else(|| self.node_count()),
            _ => 1,
        }
    }

    /// The default `clone-max`. As with upstream, it includes the replicas of the bundles that are
    /// configured before the clone.
    fn node_count(self) -> usize {
        let earlier = self.config.members().take_while(|it| it.id() != self.id());
        let bundles = earlier.filter(|it| it.resource.is_bundle() && !self.resource.is_bundle());
        self.config.nodes.len() + bundles.map(|it| it.limit(Role::Started)).sum::<usize>()
    }

    pub(super) fn op_option(self, op: &'a Op, name: &str) -> Option<&'a str> {
        op.options.get(name).or(self.config.op_defaults.get(name)).map(String::as_str)
    }

    /// The values that an option has in the defaults and in all operations.
    pub(super) fn op_values(self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let sets = self.primitive.ops.iter().map(|op| &op.options);
        sets.chain([&self.config.op_defaults]).filter_map(move |set| Some(set.get(name)?.as_str()))
    }

    pub(super) fn has_on_fail(self, policy: &str) -> bool {
        self.op_values("on-fail").any(|value| value == policy)
    }

    /// The enabled recurring monitors of a role.
    pub(super) fn monitors(self, role: Role) -> impl Iterator<Item = &'a Op> {
        self.primitive.ops.iter().filter(move |op| {
            let monitored = match op.options.get("role").map(String::as_str) {
                Some("Promoted") => Role::Promoted,
                Some("Stopped") => Role::Stopped,
                _ => Role::Started,
            };
            op.interval_s > 0 && monitored == role && self.op_option(op, "enabled") != Some("false")
        })
    }

    pub(super) fn locations(self) -> impl Iterator<Item = &'a Location> {
        self.config.constraints.iter().filter_map(move |constraint| match constraint {
            Constraint::Location(location) if self.is_in(&location.rsc) => Some(location),
            _ => None,
        })
    }

    /// For each set with `require-all=false` before the primitive, its resources.
    pub(super) fn alternatives(self) -> impl Iterator<Item = &'a [String]> {
        self.config.constraints.iter().filter_map(move |constraint| {
            let Constraint::Set(SetKind::AnyOf, ids) = constraint else { return None };
            ids.split_last().filter(|(last, _)| self.is_in(last)).map(|(_, others)| others)
        })
    }

    /// Whether the primitive is not probed on every node.
    pub(super) fn limits_probes(self) -> bool {
        !self.config.is_on(&ENABLE_STARTUP_PROBES)
            || self.locations().any(|it| matches!(it.discovery, Some("never" | "exclusive")))
    }

    /// The `loss-policy` of the ticket that the primitive needs.
    pub(super) fn ticket(self) -> Option<&'static str> {
        self.config.constraints.iter().find_map(|constraint| match constraint {
            Constraint::Ticket { rsc, loss_policy } if self.is_in(rsc) => Some(*loss_policy),
            _ => None,
        })
    }

    /// The primitives that groups and constraints connect to this one, including itself.
    pub(super) fn related(self) -> Vec<Member<'a>> {
        let mut ids = BTreeSet::from([self.resource.id.as_str()]);
        let mut count = 0;
        while count < ids.len() {
            count = ids.len();
            for named in self.config.constraints.iter().map(Constraint::resources) {
                if named.iter().any(|id| ids.contains(id)) {
                    ids.extend(named);
                }
            }
        }
        self.config.members().filter(|it| ids.contains(it.resource.id.as_str())).collect()
    }
}

impl Fencing {
    pub(super) fn has_watchdog(self) -> bool {
        matches!(self, Self::Watchdog | Self::SwitchAndWatchdog)
    }
}

impl NodeConfig {
    pub(super) fn new(node: Node, kind: NodeKind) -> Self {
        Self {
            name: node.to_string(),
            kind,
            attributes: Options::new(),
            capacity: 0,
            is_new: false,
        }
    }
}

impl Resource {
    pub(super) fn primitive(id: &str) -> Self {
        let members = vec![Primitive::new(id)];
        Self { id: id.to_owned(), members, is_clone: false, meta: Options::new() }
    }

    /// A clone with the ID `{id}-clone`.
    pub(super) fn cloned(id: &str) -> Self {
        Self { id: format!("{id}-clone"), is_clone: true, ..Self::primitive(id) }
    }

    pub(super) fn promotable(id: &str) -> Self {
        let mut clone = Self { meta: options([("promotable", "true")]), ..Self::cloned(id) };
        clone.members[0].ops.push(Op::monitor(9, options([("role", "Promoted")])));
        clone
    }

    pub(super) fn is_promotable(&self) -> bool {
        self.meta.contains_key("promotable")
    }

    pub(super) fn is_bundle(&self) -> bool {
        Replica::of_resource(self).next().is_some()
    }

    pub(super) fn is_container(&self) -> bool {
        self.meta.contains_key("remote-node")
    }
}

impl Primitive {
    pub(super) fn new(id: &str) -> Self {
        Self {
            id: id.to_owned(),
            service: id.to_owned(),
            tuning: 0,
            duration_ms: 100,
            load: 0,
            meta: Options::new(),
            ops: vec![Op::monitor(10, Options::new())],
        }
    }
}

impl Op {
    pub(super) fn monitor(interval_s: u64, options: Options) -> Self {
        Self { verb: Verb::Monitor, interval_s, options }
    }
}

impl Verb {
    pub(super) const ALL: [Self; 9] = [
        Self::Start,
        Self::Stop,
        Self::Promote,
        Self::Demote,
        Self::MigrateTo,
        Self::MigrateFrom,
        Self::Reload,
        Self::Monitor,
        Self::Notify,
    ];

    pub(super) fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|verb| verb.name() == name)
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Start => "start",
            Self::Stop => "stop",
            Self::Promote => "promote",
            Self::Demote => "demote",
            Self::MigrateTo => "migrate_to",
            Self::MigrateFrom => "migrate_from",
            Self::Reload => "reload-agent",
            Self::Monitor => "monitor",
            Self::Notify => "notify",
        }
    }

    /// The role that the action enters or leaves.
    pub(super) fn role(self) -> Role {
        if matches!(self, Self::Promote | Self::Demote) { Role::Promoted } else { Role::Started }
    }

    pub(super) fn changes_role(self) -> bool {
        !matches!(self, Self::Reload | Self::Monitor | Self::Notify)
    }
}

impl Constraint {
    pub(super) fn resources(&self) -> Vec<&str> {
        match self {
            Self::Location(Location { rsc, .. }) | Self::Ticket { rsc, .. } => vec![rsc],
            Self::Colocation(it) => vec![&it.rsc, &it.with],
            Self::Order(it) => vec![&it.first.1, &it.then.1],
            Self::Set(_, ids) => ids.iter().map(String::as_str).collect(),
        }
    }
}

impl Location {
    pub(super) fn new(rsc: &str, node: Node, score: i32) -> Self {
        Self { rsc: rsc.into(), node, score, role: Role::Started, discovery: None, is_rule: false }
    }
}

impl Colocation {
    pub(super) fn together(rsc: &str, with: &str) -> Self {
        Self {
            rsc: rsc.into(),
            role: Role::Started,
            with: with.into(),
            with_role: Role::Started,
            is_with_unpromoted: false,
            is_by_site: false,
            score: INFINITY,
        }
    }

    pub(super) fn with_role_name(&self) -> String {
        if self.is_with_unpromoted { "Unpromoted".into() } else { format!("{:?}", self.with_role) }
    }
}

impl Order {
    pub(super) fn new(first: (Verb, &str), then: (Verb, &str)) -> Self {
        let (first, then) = ((first.0, first.1.into()), (then.0, then.1.into()));
        Self { first, then, kind: "Mandatory", is_symmetrical: true }
    }

    pub(super) fn starts(first: &str, then: &str) -> Self {
        Self::new((Verb::Start, first), (Verb::Start, then))
    }
}
