//! The parameters of a simulated Pacemaker cluster: its feature sets, its initial CIB, and the
//! resources that must run when it is healthy.

use pcmk_types::FeatureSet;
use sansio::Rng;
use sansio::observe::Node;

use crate::stacks::corosync::shape::Shape as CorosyncShape;
use crate::stacks::whole::Remotes;

/// A cluster's configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shape {
    /// The feature set of the initial CIB.
    pub level: FeatureSet,
    /// The highest feature set of each node, starting with node 1. Further nodes have no limit.
    pub limits: Vec<FeatureSet>,
    /// The cluster properties, as names and values.
    pub options: Vec<(String, String)>,
    /// The resources in addition to the main one.
    pub parts: Vec<Part>,
    /// Whether `two_node` is set, so that either node has quorum alone.
    pub either: bool,
    /// The number of cluster nodes. The fence device lists at least five.
    pub nodes: u32,
    /// Whether resources have a stickiness.
    pub is_sticky: bool,
}

/// An optional resource, with its constraints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// A group of three, which prefers a different node than the main resource.
    Group,
    /// A clone that must start before the main resource.
    Clone,
    /// A promotable clone. The main resource is colocated with its promoted instance.
    Promotable,
    /// A resource that depends on a ticket, with this `loss-policy`.
    Ticket(&'static str),
    /// A resource with `allow-migrate`.
    Migrating,
    /// No resource, but a rule that makes the main one prefer node 2 during the faults.
    Window,
}

/// The ID of the only ticket.
pub(crate) const TICKET: &str = "site";

impl Default for Shape {
    fn default() -> Self {
        Self {
            level: FeatureSet::DEFAULT,
            limits: Vec::new(),
            options: vec![("dc-deadtime".into(), "2s".into())],
            parts: Vec::new(),
            either: false,
            nodes: 5,
            is_sticky: false,
        }
    }
}

/// Timeouts that are short enough to expire during a fault.
const SHORT_TIMEOUTS: [(&str, &str); 5] = [
    ("join-integration-timeout", "4s"),
    ("join-finalization-timeout", "6s"),
    ("node-pending-timeout", "5s"),
    ("shutdown-escalation", "8s"),
    ("transition-delay", "1s"),
];

const STICKINESS: &str = r#"<nvpair id="sticky" name="resource-stickiness" value="100"/>"#;

const NO_QUORUM_POLICIES: [&str; 6] = ["stop", "stop", "stop", "freeze", "demote", "ignore"];

impl Shape {
    pub(crate) fn draw(rng: &mut Rng, nodes: u32) -> Self {
        let levels = [
            FeatureSet::PACEMAKER_2_1_5,
            FeatureSet::new(3, 17, 4),
            FeatureSet::new(3, 19, 0),
            FeatureSet::DEFAULT,
            FeatureSet::HIGHEST,
        ];
        let level = rng.pick(&levels).copied().unwrap_or(FeatureSet::HIGHEST);
        let above: Vec<FeatureSet> = levels.into_iter().filter(|above| *above >= level).collect();
        let limits = (0..nodes).map(|_| rng.pick(&above).copied().unwrap_or(level)).collect();
        // The short recheck interval makes the DC retry fencing that it has given up on.
        let mut options = vec![
            ("dc-deadtime", "2s"),
            ("stonith-timeout", "20s"),
            ("cluster-recheck-interval", "25s"),
        ];
        options.extend(SHORT_TIMEOUTS.iter().filter(|_| rng.chance(300)));
        options
            .push(("no-quorum-policy", rng.pick(&NO_QUORUM_POLICIES).copied().unwrap_or("stop")));
        let policies = ["stop", "fence", "freeze"];
        let ticket = Part::Ticket(rng.pick(&policies).copied().unwrap_or("stop"));
        let parts = [Part::Group, Part::Clone, Part::Promotable, ticket, Part::Migrating];
        let mut parts: Vec<_> = parts.into_iter().filter(|_| rng.chance(300)).collect();
        // A copy of the generator leaves the other draws of a seed unchanged.
        parts.extend(rng.clone().fork(1).chance(100).then_some(Part::Window));
        Self {
            level,
            limits,
            options: options.into_iter().map(|(name, value)| (name.into(), value.into())).collect(),
            parts,
            either: nodes == 2 && rng.chance(700),
            nodes,
            is_sticky: false,
        }
    }

    /// Corosync's configuration for this cluster.
    pub(crate) fn corosync_shape(&self) -> CorosyncShape {
        let quorum = if self.either { vec!["two_node: 1".into()] } else { Vec::new() };
        CorosyncShape { quorum, ..CorosyncShape::plain() }
    }

    /// The highest feature set that all nodes support.
    pub(crate) fn common_limit(&self) -> FeatureSet {
        self.limits.iter().copied().min().unwrap_or(FeatureSet::HIGHEST)
    }

    /// The value of a cluster property.
    pub(crate) fn option(&self, name: &str) -> Option<&str> {
        let mut found = self.options.iter().filter(|(other, _)| other == name);
        found.next().map(|(_, value)| value.as_str())
    }

    /// The CIB that all nodes start with. `rsc` is the ID of the main resource.
    pub(crate) fn initial_cib(&self, rsc: &str, remotes: &Remotes) -> String {
        let option = |(name, value): &(String, String)| {
            format!("<nvpair id=\"o-{name}\" name=\"{name}\" value=\"{value}\"/>")
        };
        let options: String = self.options.iter().map(option).collect();
        let resources: String = self.parts.iter().map(|part| part.resources()).collect();
        let constraints: String = self.parts.iter().map(|part| part.constraints(rsc)).collect();
        let (resources, constraints) =
            (resources + &remotes.resources(), constraints + &remotes.constraints());
        let remote_hosts: String = remotes.fenceable().map(|node| format!(" {node}")).collect();
        let hosts = (1..=self.nodes.max(5)).map(|n| format!("n{n}")).collect::<Vec<_>>().join(" ");
        let stickiness = if self.is_sticky { STICKINESS } else { "" };
        let (level, web) = (self.level, primitive(rsc, "Dummy", "", &monitor(rsc, 10, "")));
        format!(
            "<cib crm_feature_set=\"{level}\" validate-with=\"pacemaker-3.9\" epoch=\"1\" \
             num_updates=\"0\" admin_epoch=\"0\"><configuration><crm_config>\
             <cluster_property_set id=\"cib-bootstrap-options\">{options}</cluster_property_set>\
             </crm_config><nodes/><resources>{web}\
             <primitive id=\"switch\" class=\"stonith\" type=\"fence_sim\">\
             <instance_attributes id=\"switch-of\"><nvpair id=\"switch-list\" \
             name=\"pcmk_host_list\" value=\"{hosts}{remote_hosts}\"/></instance_attributes>\
             </primitive>{resources}</resources><constraints>{constraints}</constraints>\
             <rsc_defaults><meta_attributes id=\"forget\"><nvpair id=\"forget-after\" \
             name=\"failure-timeout\" value=\"20s\"/>{stickiness}</meta_attributes></rsc_defaults>\
             </configuration></cib>\n"
        )
    }

    /// The resources and instances that are active on exactly one node each in a healthy cluster,
    /// by their names in observations.
    pub(crate) fn expected_active(&self, rsc: &str, nodes: &[Node]) -> Vec<String> {
        let each = |name: &str| nodes.iter().map(|node| format!("{name}:{node}")).collect();
        let mut all = vec![rsc.to_string()];
        for part in &self.parts {
            all.extend::<Vec<String>>(match part {
                Part::Group => ["ip", "fs", "app"].map(String::from).into(),
                Part::Clone => each("ping"),
                Part::Promotable => {
                    let mut all: Vec<String> = each("db");
                    all.push("db@promoted".into());
                    all
                }
                Part::Ticket(_) => vec!["shop".into()],
                Part::Migrating => vec!["vm".into()],
                Part::Window => Vec::new(),
            });
        }
        all
    }
}

/// Whether the resource is cloned, and so may run on every node.
pub(crate) fn is_cloned(rsc: &str) -> bool {
    matches!(rsc, "ping" | "db")
}

pub(crate) fn monitor(rsc: &str, seconds: u32, role: &str) -> String {
    format!(
        "<op id=\"{rsc}-monitor-{seconds}\" name=\"monitor\" interval=\"{seconds}s\" \
         timeout=\"20s\"{role}/>"
    )
}

pub(crate) fn primitive(id: &str, kind: &str, meta: &str, operations: &str) -> String {
    let meta = match meta {
        "" => String::new(),
        name => format!(
            "<meta_attributes id=\"{id}-meta\"><nvpair id=\"{id}-{name}\" name=\"{name}\" \
             value=\"true\"/></meta_attributes>"
        ),
    };
    format!(
        "<primitive id=\"{id}\" class=\"ocf\" provider=\"heartbeat\" type=\"{kind}\">\
         <operations>{operations}</operations>{meta}</primitive>"
    )
}

impl Part {
    fn resources(self) -> String {
        let dummy = |id: &str| primitive(id, "Dummy", "", &monitor(id, 10, ""));
        match self {
            Self::Group => {
                format!("<group id=\"office\">{}</group>", ["ip", "fs", "app"].map(dummy).concat())
            }
            Self::Clone => format!("<clone id=\"pings\">{}</clone>", dummy("ping")),
            Self::Promotable => {
                let promoted = monitor("db", 10, " role=\"Promoted\"");
                let operations = promoted + &monitor("db", 11, " role=\"Unpromoted\"");
                format!(
                    "<clone id=\"dbs\"><meta_attributes id=\"dbs-meta\"><nvpair id=\"dbs-can\" \
                     name=\"promotable\" value=\"true\"/><nvpair id=\"dbs-notify\" name=\"notify\" \
                     value=\"true\"/></meta_attributes>{}</clone>",
                    primitive("db", "Stateful", "", &operations)
                )
            }
            Self::Ticket(_) => dummy("shop"),
            Self::Migrating => primitive("vm", "Dummy", "allow-migrate", &monitor("vm", 10, "")),
            Self::Window => String::new(),
        }
    }

    fn constraints(self, rsc: &str) -> String {
        match self {
            Self::Group => format!(
                "<rsc_colocation id=\"apart\" rsc=\"office\" with-rsc=\"{rsc}\" score=\"-100\"/>"
            ),
            Self::Clone => {
                format!(
                    "<rsc_order id=\"online\" first=\"pings\" then=\"{rsc}\" score=\"INFINITY\"/>"
                )
            }
            // A real database agent would set its own promotion score.
            Self::Promotable => format!(
                "<rsc_location id=\"healthy\" rsc=\"dbs\"><rule id=\"healthy-rule\" role=\"Promoted\" \
                 score=\"50\"><expression id=\"healthy-all\" attribute=\"#uname\" \
                 operation=\"defined\"/></rule></rsc_location>\
                 <rsc_colocation id=\"near\" rsc=\"{rsc}\" with-rsc=\"dbs\" with-rsc-role=\"Promoted\" \
                 score=\"INFINITY\"/><rsc_order id=\"after\" first=\"dbs\" first-action=\"promote\" \
                 then=\"{rsc}\" then-action=\"start\"/>"
            ),
            Self::Ticket(policy) => format!(
                "<rsc_ticket id=\"licence\" rsc=\"shop\" ticket=\"{TICKET}\" loss-policy=\"{policy}\"/>"
            ),
            Self::Migrating => String::new(),
            Self::Window => format!(
                "<rsc_location id=\"window\" rsc=\"{rsc}\"><rule id=\"window-rule\" score=\"200\">\
                 <expression id=\"window-node\" attribute=\"#uname\" operation=\"eq\" value=\"n2\"/>\
                 <date_expression id=\"window-date\" operation=\"in_range\" \
                 start=\"2026-01-01 00:00:15Z\" end=\"2026-01-01 00:00:30Z\"/></rule></rsc_location>"
            ),
        }
    }
}
