//! Generates a node's corosync.conf, /etc/hosts and initial cib.xml.

use std::fmt::{self, Write};
use std::time::Duration;

use scenario::{CloneResource, Resource};

use crate::NET;
use crate::spec::Spec;
use crate::suite::Suite;

/// The token timeout. It is short so that a lost node is detected within seconds.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(1);

/// The nodes that fit into a /24 network together with the switch.
const NODES_PER_BLOCK: u32 = 253;

/// A node's IP address on the cluster network.
pub(crate) fn address(node: u32) -> String {
    let block = node.saturating_sub(1) / NODES_PER_BLOCK;
    format!("10.{NET}.{block}.{}", node - block * NODES_PER_BLOCK)
}

/// The prefix length of the cluster network. Tests of small labs use the neighbouring /24 networks
/// for further links.
pub(crate) fn prefix_len(nodes: u32) -> u8 {
    if nodes <= NODES_PER_BLOCK { 24 } else { 16 }
}

/// The hardware address of a node's eth0.
pub(crate) fn mac(node: u32) -> [u8; 6] {
    let [.., high, low] = node.to_be_bytes();
    [2, 0, 10, 0, high, low]
}

/// The bridge's own address, from which tests can reach a floating IP address.
pub(crate) fn switch_address() -> String {
    format!("10.{NET}.0.254")
}

/// Returns corosync.conf. A setting in the spec overrides the default, and an empty one removes it.
pub(crate) fn corosync_conf(spec: &Spec) -> String {
    let mut lines = defaults(spec);
    for (name, value) in &spec.corosync {
        lines.retain(|(known, _)| known != name);
        if !value.is_empty() {
            lines.push((name.clone(), value.clone()));
        }
    }
    let mut text = String::new();
    write_section(&mut text, &lines, "totem");
    text += "nodelist {\n";
    for node in &spec.members {
        let address = address(*node);
        let _ = write!(
            text,
            "    node {{\n        nodeid: {node}\n        name: n{node}\n        ring0_addr: {address}\n    }}\n"
        );
    }
    text += "}\n";
    for name in ["quorum", "logging", "system"] {
        write_section(&mut text, &lines, name);
    }
    text
}

/// The default settings, as pairs of `section.name` and value.
fn defaults(spec: &Spec) -> Vec<(String, String)> {
    let token = spec.kind.scale(TOKEN_TIMEOUT).as_millis().to_string();
    let (network, group) = (format!("10.{NET}.0.0"), format!("239.255.{NET}.1"));
    let mut lines = vec![
        ("totem.version", "2"),
        ("totem.cluster_name", "lab"),
        ("totem.transport", &spec.transport),
        ("totem.token", &token),
        ("totem.token_coefficient", "0"),
        ("quorum.provider", "corosync_votequorum"),
        ("logging.to_logfile", "yes"),
        ("logging.logfile", "/var/log/corosync/corosync.log"),
        ("logging.to_syslog", "no"),
        ("logging.to_stderr", "no"),
        ("logging.timestamp", "hires"),
    ];
    match spec.transport.as_str() {
        "knet" => {
            lines.extend([("totem.crypto_cipher", "aes256"), ("totem.crypto_hash", "sha256")]);
            if would_starve_other_labs(spec) {
                lines.extend([("system.sched_rr", "no"), ("system.priority", "max")]);
            }
        }
        "udp" => lines.extend([
            ("totem.interface.ringnumber", "0"),
            ("totem.interface.bindnetaddr", &network),
            ("totem.interface.mcastaddr", &group),
            ("totem.interface.mcastport", "5405"),
        ]),
        _ => {}
    }
    if (1..=spec.nodes).filter(|node| !spec.is_remote(*node)).count() == 2 {
        lines.push(("quorum.two_node", "1"));
    }
    lines.into_iter().map(|(name, value)| (name.into(), value.into())).collect()
}

/// While it synchronizes, the main thread of upstream's corosync spins. With more such daemons than
/// cores at real-time priority, libknet's threads and all other processes get almost no time.
fn would_starve_other_labs(spec: &Spec) -> bool {
    let is_upstream = |node| spec.mix.stack_of(node, "corosync") == crate::mix::Stack::Reference;
    std::env::var_os(crate::layout::SHARED_VARIABLE).is_some() && (1..=spec.nodes).any(is_upstream)
}

/// Writes a section and its subsections. An empty section is omitted.
fn write_section(text: &mut String, lines: &[(String, String)], path: &str) {
    let below = format!("{path}.");
    let inside = || lines.iter().filter_map(|(n, v)| Some((n.strip_prefix(&below)?, v)));
    if inside().next().is_none() {
        return;
    }
    let depth = path.matches('.').count();
    let (indent, name) = ("    ".repeat(depth), path.rsplit('.').next().unwrap_or(path));
    let _ = writeln!(text, "{indent}{name} {{");
    for (name, value) in inside().filter(|(name, _)| !name.contains('.')) {
        let _ = writeln!(text, "{indent}    {name}: {value}");
    }
    let mut inner: Vec<&str> = inside().filter_map(|(n, _)| Some(n.split_once('.')?.0)).collect();
    inner.dedup();
    for name in inner {
        write_section(text, lines, &format!("{below}{name}"));
    }
    let _ = writeln!(text, "{indent}}}");
}

/// /etc/hosts.
pub(crate) fn hosts(nodes: u32) -> String {
    let lines = (1..=nodes).map(|node| format!("{} n{node}\n", address(node)));
    format!("127.0.0.1 localhost\n{}", lines.collect::<String>())
}

/// The initial CIB of every node. It saves configuring the cluster one command at a time, and its
/// short `dc-deadtime` gets a DC elected within seconds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cib {
    /// How many nodes can be fenced.
    pub nodes: u32,
    /// Whether there is a fencing device.
    pub fencing: bool,
    /// Cluster properties. An empty value leaves the property unset.
    pub properties: Vec<(String, String)>,
    /// Primitive resources.
    pub resources: Vec<Resource>,
    /// Groups and their members in order.
    pub groups: Vec<(String, Vec<String>)>,
    /// Resources that run on every node.
    pub clones: Vec<CloneResource>,
    /// The oldest suite among the nodes, unless some have Pacemaker 2.
    pub suite: Option<Suite>,
    /// Whether the CIB has the feature set of a new Systole cluster instead of Pacemaker 2.1.5's.
    pub is_new_cluster: bool,
}

impl fmt::Display for Cib {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (feature_set, schema) = match self.suite {
            Some(suite) => (suite.feature_set(), "4.0"),
            None if self.is_new_cluster => ("3.19.6", "3.9"),
            None => ("3.16.1", "3.9"),
        };
        writeln!(
            f,
            "<cib crm_feature_set=\"{feature_set}\" validate-with=\"pacemaker-{schema}\" epoch=\"1\" num_updates=\"0\" admin_epoch=\"0\">"
        )?;
        write!(
            f,
            "<configuration><crm_config><cluster_property_set id=\"cib-bootstrap-options\">"
        )?;
        let on_off = if self.fencing { "true" } else { "false" };
        for (name, value) in [("dc-deadtime", "2s"), ("stonith-enabled", on_off)] {
            if !self.properties.iter().any(|(given, _)| given == name) {
                nvpair(f, "option", name, value)?;
            }
        }
        for (name, value) in self.properties.iter().filter(|(_, value)| !value.is_empty()) {
            nvpair(f, "option", name, value)?;
        }
        writeln!(f, "</cluster_property_set></crm_config><nodes/><resources>")?;
        if self.fencing {
            fencing_device(f, self.nodes)?;
        }
        for (group, members) in &self.groups {
            writeln!(f, "<group id=\"{}\">", escape(group))?;
            for resource in members.iter().filter_map(|id| self.resource(id)) {
                primitive(f, resource)?;
            }
            writeln!(f, "</group>")?;
        }
        for clone in &self.clones {
            let id = escape(&clone.id);
            write!(f, "<clone id=\"{id}\"><meta_attributes id=\"{id}-meta\">")?;
            nvpair(f, &clone.id, "promotable", if clone.promotable { "true" } else { "false" })?;
            write!(f, "</meta_attributes>")?;
            if let Some(resource) = self.resource(&clone.resource) {
                primitive(f, resource)?;
            }
            writeln!(f, "</clone>")?;
        }
        let has_parent = |id: &String| {
            let grouped = self.groups.iter().any(|(_, members)| members.contains(id));
            grouped || self.clones.iter().any(|clone| clone.resource == *id)
        };
        for resource in self.resources.iter().filter(|r| !has_parent(&r.id)) {
            primitive(f, resource)?;
        }
        writeln!(f, "</resources><constraints/></configuration><status/></cib>")
    }
}

impl Cib {
    fn resource(&self, id: &str) -> Option<&Resource> {
        self.resources.iter().find(|r| r.id == id)
    }
}

fn fencing_device(f: &mut fmt::Formatter<'_>, nodes: u32) -> fmt::Result {
    let list: Vec<String> = (1..=nodes).map(|n| format!("n{n}")).collect();
    write!(f, "<primitive id=\"fencing\" class=\"stonith\" type=\"fence_lab\">")?;
    write!(f, "<instance_attributes id=\"fencing-params\">")?;
    nvpair(f, "fencing", "pcmk_host_check", "static-list")?;
    nvpair(f, "fencing", "pcmk_host_list", &list.join(" "))?;
    writeln!(f, "</instance_attributes></primitive>")
}

fn primitive(f: &mut fmt::Formatter<'_>, resource: &Resource) -> fmt::Result {
    let id = escape(&resource.id);
    let mut parts = resource.agent.splitn(3, ':').map(escape);
    let mut part = || parts.next().unwrap_or_default();
    let (class, provider, kind) = (part(), part(), part());
    write!(f, "<primitive id=\"{id}\" class=\"{class}\" provider=\"{provider}\" type=\"{kind}\">")?;
    write!(f, "<instance_attributes id=\"{id}-params\">")?;
    for (name, value) in &resource.params {
        nvpair(f, &resource.id, name, &value.replace("{net}", &NET.to_string()))?;
    }
    write!(f, "</instance_attributes><operations>")?;
    for (op, interval) in [("monitor", "10s"), ("start", "0s"), ("stop", "0s")] {
        write!(f, "<op id=\"{id}-{op}\" name=\"{op}\" interval=\"{interval}\" timeout=\"20s\"/>")?;
    }
    writeln!(f, "</operations></primitive>")
}

fn nvpair(f: &mut fmt::Formatter<'_>, owner: &str, name: &str, value: &str) -> fmt::Result {
    let (owner, name, value) = (escape(owner), escape(name), escape(value));
    write!(f, "<nvpair id=\"{owner}-{name}\" name=\"{name}\" value=\"{value}\"/>")
}

pub(crate) fn escape(text: &str) -> String {
    ha_xml::Escape::DoubleQuoted.apply(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cib_contains_the_requested_configuration() {
        let vip = Resource {
            id: "vip".into(),
            agent: "ocf:heartbeat:IPaddr2".into(),
            params: vec![("ip".into(), "10.{net}.0.100".into())],
        };
        let mut cib = Cib { nodes: 2, fencing: true, resources: vec![vip], ..Cib::default() };
        cib.groups.push(("web".into(), vec!["vip".into()]));
        let state = Resource {
            id: "state".into(),
            agent: "ocf:pacemaker:Stateful".into(),
            params: Vec::new(),
        };
        cib.resources.push(state);
        cib.clones.push(CloneResource {
            id: "pair".into(),
            resource: "state".into(),
            promotable: true,
        });
        cib.properties.push(("dc-deadtime".into(), "5s & more".into()));
        let text = cib.to_string();
        assert!(text.contains("value=\"10.77.0.100\""), "{text}");
        assert!(text.contains("<group id=\"web\">\n<primitive id=\"vip\""), "{text}");
        assert!(
            text.contains(
                "name=\"promotable\" value=\"true\"/></meta_attributes><primitive id=\"state\""
            ),
            "{text}"
        );
        assert_eq!(text.matches("<primitive ").count(), 3, "{text}");
        assert!(text.contains("value=\"n1 n2\""), "{text}");
        assert_eq!(text.matches("name=\"dc-deadtime\"").count(), 1, "{text}");
        assert!(text.contains("5s &amp; more"), "{text}");
        cib.fencing = false;
        assert!(!cib.to_string().contains("fence_lab"));
    }

    #[test]
    fn each_transport_gets_its_required_options() {
        let mut spec = Spec::new(2);
        assert!(corosync_conf(&spec).contains("two_node: 1"));
        spec.transport = "knet".into();
        assert!(corosync_conf(&spec).contains("crypto_hash: sha256"));
        spec.transport = "udp".into();
        spec.nodes = 3;
        assert!(corosync_conf(&spec).contains("mcastaddr: 239.255.77.1"));
        assert!(!corosync_conf(&spec).contains("two_node"));
    }

    #[test]
    fn addresses_skip_the_switch() {
        assert_eq!([1, 253, 254].map(address), ["10.77.0.1", "10.77.0.253", "10.77.1.1"]);
        assert_eq!([253, 254].map(prefix_len), [24, 16]);
    }

    #[test]
    fn default_timers_are_not_written() {
        let mut spec = Spec::new(3);
        spec.use_default_timers();
        assert!(!corosync_conf(&spec).contains("token"));
        assert!(!spec.cib.to_string().contains("dc-deadtime"));
    }

    #[test]
    fn remote_nodes_are_not_members() {
        let text = corosync_conf(&Spec::with_remotes(2, 1));
        assert!(text.contains("two_node: 1") && !text.contains("n3"), "{text}");
    }

    #[test]
    fn scenario_settings_take_precedence() {
        let mut spec = Spec::new(3);
        spec.transport = "udp".into();
        spec.members = vec![1, 3];
        let line = |name: &str, value: &str| (name.to_string(), value.to_string());
        spec.corosync = vec![
            line("totem.token", "300"),
            line("totem.interface.mcastaddr", ""),
            line("quorum.wait_for_all", "1"),
        ];
        let text = corosync_conf(&spec);
        let totem = "totem {\n    version: 2\n    cluster_name: lab\n    transport: udp\n    \
                     token_coefficient: 0\n    token: 300\n    interface {\n        \
                     ringnumber: 0\n        bindnetaddr: 10.77.0.0\n        mcastport: 5405\n    \
                     }\n}\nnodelist {\n    node {\n        nodeid: 1\n";
        assert!(text.starts_with(totem), "{text}");
        assert!(text.contains("provider: corosync_votequorum\n    wait_for_all: 1\n}"), "{text}");
        assert!(text.contains("nodeid: 3") && !text.contains("nodeid: 2"), "{text}");
    }
}
