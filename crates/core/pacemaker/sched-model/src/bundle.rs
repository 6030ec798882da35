//! Bundles: containers, an address and a connection for each, and a primitive inside.

use std::sync::Arc;

use ha_xml::{Document, NodeRef};
use pcmk_types::boolean::parse_boolean;
use pcmk_types::number::{int_at_least, integer};

use crate::definition::{self, Definition, Kind};
use crate::report::{Once, Reports};

/// The port of pacemaker-remoted.
const REMOTE_PORT: &str = "3121";
const AUTHKEY: &str = "/etc/pacemaker/authkey";
const LOG_FOLDER: &str = "/var/log/pacemaker/bundles";
const REMOTED: &str = "/usr/sbin/pacemaker-remoted";

/// What runs the containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Agent {
    /// Docker.
    Docker,
    /// rkt, of old inputs.
    Rkt,
    /// Podman.
    Podman,
}

impl Agent {
    /// The name of its resource agent.
    pub fn name(self) -> &'static str {
        match self {
            Self::Docker => "docker",
            Self::Rkt => "rkt",
            Self::Podman => "podman",
        }
    }
}

#[derive(Debug, Clone)]
struct Mount {
    source: String,
    target: String,
    options: Option<String>,
    in_subfolder: bool,
}

#[derive(Debug, Clone)]
struct Port {
    source: String,
    target: String,
}

/// A bundle as it is configured.
#[derive(Debug, Clone)]
pub struct Configured {
    /// What runs its containers.
    pub agent: Agent,
    /// The image.
    pub image: Option<String>,
    /// How many instances may be promoted; 0 where none is promotable.
    pub promoted_max: i32,
    /// How many replicas.
    pub replicas: i32,
    /// How many of them may be on a node.
    pub replicas_per_host: i32,
    /// Whether one replica per node was configured. Where it was more, the bundle counts as
    /// unique, also if its network leaves room for one alone.
    pub one_per_host: bool,
    /// The first address.
    pub ip_range_start: Option<String>,
    /// Whether there is a primitive inside, and what it is cloned as.
    pub clone: Option<Arc<Definition>>,
    run_command: Option<String>,
    options: Option<String>,
    network: Option<String>,
    host_netmask: Option<String>,
    host_interface: Option<String>,
    control_port: Option<String>,
    add_host: bool,
    ports: Vec<Port>,
    mounts: Vec<Mount>,
}

impl Configured {
    /// Whether replicas can be reached at all.
    pub fn has_network(&self) -> bool {
        self.ip_range_start.is_some() || self.control_port.is_some()
    }

    /// The port that connections go to.
    pub fn port(&self) -> &str {
        self.control_port.as_deref().unwrap_or(REMOTE_PORT)
    }

    /// The addresses of the replicas.
    pub fn addresses(&self, count: usize) -> Vec<Option<String>> {
        let mut last: Option<String> = None;
        let next = |last: &Option<String>| match last {
            None => self.ip_range_start.clone(),
            Some(last) => next_ip(last),
        };
        (0..count)
            .map(|_| {
                self.ip_range_start.as_ref()?;
                last = next(&last);
                last.clone()
            })
            .collect()
    }

    /// The entries that tell each container of all others' addresses.
    pub fn host_entries(&self, prefix: &str, addresses: &[Option<String>]) -> String {
        let mut text = String::new();
        for (offset, ip) in addresses.iter().enumerate() {
            let Some(ip) = ip else { continue };
            let entry = if self.agent != Agent::Rkt && self.add_host {
                format!(" --add-host={prefix}-{offset}:{ip}")
            } else {
                format!(" --hosts-entry={ip}={prefix}-{offset}")
            };
            text.push_str(&entry);
        }
        text
    }

    /// The primitive that runs a replica's container.
    pub fn container(
        &self,
        prefix: &str,
        offset: usize,
        ip: Option<&str>,
        host_entries: &str,
    ) -> Option<Definition> {
        let agent = self.agent.name();
        let id = sanitize(&format!("{prefix}-{agent}-{offset}"));
        let (options, mount_points) = self.run_options(prefix, offset, ip, host_entries);
        let run_command = match (&self.run_command, &self.clone) {
            (Some(command), _) => Some(command.as_str()),
            (None, Some(_)) => Some(REMOTED),
            (None, None) => None,
        };
        let image = self.image.as_deref();
        let params = [
            ("image", image),
            ("allow_pull", Some("true")),
            ("force_kill", Some("false")),
            ("reuse", Some("false")),
            ("run_opts", Some(options.as_str())),
            ("mount_points", Some(mount_points.as_str())),
            ("run_cmd", run_command),
            ("monitor_cmd", Some("/bin/true")),
        ];
        let mut made = Made::primitive(&id, "heartbeat", agent);
        made.pairs("instance_attributes", &format!("{prefix}-attributes-{offset}"), &params);
        made.op("monitor", "60s", None);
        made.finish()
    }

    /// The primitive of a replica's address.
    pub fn address(&self, prefix: &str, offset: usize, ip: &str) -> Option<Definition> {
        let id = sanitize(&format!("{prefix}-ip-{ip}"));
        let netmask = self.host_netmask.as_deref().unwrap_or("32");
        let params = [
            ("ip", Some(ip)),
            ("nic", self.host_interface.as_deref()),
            ("cidr_netmask", Some(netmask)),
        ];
        let mut made = Made::primitive(&id, "heartbeat", "IPaddr2");
        made.pairs("instance_attributes", &format!("{prefix}-attributes-{offset}"), &params);
        made.op("monitor", "60s", None);
        made.finish()
    }

    fn run_options(
        &self,
        prefix: &str,
        offset: usize,
        ip: Option<&str>,
        host_entries: &str,
    ) -> (String, String) {
        let rkt = self.agent == Agent::Rkt;
        let (hostname, env) = if rkt { ("--hostname=", "--environment=") } else { ("-h ", "-e ") };
        let mut text = String::new();
        if self.agent == Agent::Docker {
            text.push_str(" --restart=no");
        }
        if self.ip_range_start.is_some() {
            text.push_str(&format!(" {hostname}{prefix}-{offset}"));
        }
        text.push_str(&format!(" {env}PCMK_stderr=1"));
        if let Some(network) = &self.network {
            text.push_str(&format!(" --net={network}"));
        }
        text.push_str(&format!(" {env}PCMK_remote_port={}", self.port()));
        let mut folders = Vec::new();
        for (volume, mount) in self.all_mounts().iter().enumerate() {
            let source = if mount.in_subfolder {
                let source = format!("{}/{prefix}-{offset}", mount.source);
                folders.push(source.clone());
                source
            } else {
                mount.source.clone()
            };
            text.push_str(&mount_option(rkt, volume, &source, mount));
        }
        for port in self.all_ports() {
            text.push_str(&self.port_option(&port, ip));
        }
        if let Some(options) = &self.options {
            text.push_str(&format!(" {options}"));
        }
        text.push_str(&format!(" {host_entries}"));
        (text, folders.join(","))
    }

    fn all_mounts(&self) -> Vec<Mount> {
        let mut mounts = self.mounts.clone();
        if self.clone.is_some() {
            let mount = |source: &str, target: &str, in_subfolder| Mount {
                source: source.to_owned(),
                target: target.to_owned(),
                options: None,
                in_subfolder,
            };
            mounts.push(mount(AUTHKEY, AUTHKEY, false));
            if !self.mounts.iter().any(|m| m.target == "/var/log") {
                mounts.push(mount(LOG_FOLDER, "/var/log", true));
            }
        }
        mounts
    }

    fn all_ports(&self) -> Vec<Port> {
        let mut ports = self.ports.clone();
        if self.clone.is_some() {
            let port = self.port().to_owned();
            ports.push(Port { source: port.clone(), target: port });
        }
        ports
    }

    fn port_option(&self, port: &Port, ip: Option<&str>) -> String {
        let Port { source, target } = port;
        match (self.agent, ip) {
            (Agent::Rkt, Some(ip)) => format!(" --port={target}:{ip}:{source}"),
            (Agent::Rkt, None) => format!(" --port={target}:{source}"),
            (_, Some(ip)) => format!(" -p {ip}:{source}:{target}"),
            (_, None) if self.network.as_deref() == Some("host") => String::new(),
            (_, None) => format!(" -p {source}:{target}"),
        }
    }
}

fn mount_option(rkt: bool, volume: usize, source: &str, mount: &Mount) -> String {
    let Mount { target, options, .. } = mount;
    if rkt {
        let options = options.as_ref().map(|o| format!(",{o}")).unwrap_or_default();
        format!(
            " --volume vol{volume},kind=host,source={source}{options} \
             --mount volume=vol{volume},target={target}"
        )
    } else {
        let options = options.as_ref().map(|o| format!(":{o}")).unwrap_or_default();
        format!(" -v {source}:{target}{options}")
    }
}

/// The definition of a connection to a remote node, a guest or a replica.
#[derive(Debug, Clone, Copy, Default)]
pub struct Connection<'a> {
    /// The node's name.
    pub name: &'a str,
    /// The resource that the node runs in.
    pub container: Option<&'a str>,
    /// Whether the connection may be migrated, as configured.
    pub allow_migrate: Option<&'a str>,
    /// Whether it is managed, as configured.
    pub is_managed: Option<&'a str>,
    /// How long connecting may take.
    pub connect_timeout: Option<&'a str>,
    /// Where the node is reached.
    pub server: Option<&'a str>,
    /// At which port.
    pub port: Option<&'a str>,
}

impl Connection<'_> {
    /// The primitive of the connection.
    pub fn definition(&self) -> Option<Definition> {
        let mut made = Made::primitive(self.name, "pacemaker", "remote");
        let meta = [
            ("internal_rsc", Some("true")),
            ("container", self.container),
            ("allow-migrate", self.allow_migrate),
            ("is-managed", self.is_managed),
        ];
        made.pairs("meta_attributes", &format!("{}-meta_attributes", self.name), &meta);
        if self.server.is_some() || self.port.is_some() {
            let id = format!("{}-instance_attributes", self.name);
            made.pairs("instance_attributes", &id, &[("addr", self.server), ("port", self.port)]);
        }
        made.op("monitor", "30s", Some("30s"));
        if let Some(timeout) = self.connect_timeout {
            made.op("start", "0", Some(timeout));
        }
        made.finish()
    }
}

/// Reads a bundle; nothing where it says not what runs its containers.
pub fn read(document: &Arc<Document>, node: NodeRef<'_>, reports: &Reports) -> Option<Configured> {
    const PLACE: &str = "pe__unpack_bundle";
    let name = node.attr("id").unwrap_or_default();
    let (agent, launcher) =
        [("docker", Agent::Docker), ("rkt", Agent::Rkt), ("podman", Agent::Podman)]
            .into_iter()
            .find_map(|(name, agent)| Some((agent, node.child(name)?)))?;
    let owned = |node: NodeRef<'_>, name| node.attr(name).map(str::to_owned);
    complain_of_launcher(name, agent, launcher, reports);
    complain_of_mappings(node, reports);
    let promoted = launcher.attr("promoted-max").or_else(|| launcher.attr("masters"));
    let promoted_max = int_at_least(promoted, 0);
    let replicas = match launcher.attr("replicas") {
        None if promoted_max > 0 => promoted_max,
        value => int_at_least(value, 1),
    };
    let network = node.child("network");
    let of_network = |name| network.and_then(|n| owned(n, name));
    let replicas_per_host = int_at_least(launcher.attr("replicas-per-host"), 1);
    let mut bundle = Configured {
        agent,
        image: owned(launcher, "image"),
        promoted_max,
        replicas: bounded_replicas(name, replicas, reports),
        replicas_per_host,
        one_per_host: replicas_per_host == 1,
        ip_range_start: of_network("ip-range-start"),
        clone: None,
        run_command: owned(launcher, "run-command"),
        options: owned(launcher, "options"),
        network: owned(launcher, "network"),
        host_netmask: of_network("host-netmask"),
        host_interface: of_network("host-interface"),
        control_port: of_network("control-port"),
        add_host: of_network("add-host").as_deref().and_then(parse_boolean).unwrap_or(true),
        ports: network.map(read_ports).unwrap_or_default(),
        mounts: node.child("storage").map(read_mounts).unwrap_or_default(),
    };
    if let Some(primitive) = node.child("primitive") {
        if !bundle.has_network() {
            let text = format!(
                "Cannot control {name} inside {} without either ip-range-start or control-port",
                primitive.attr("id").unwrap_or_default()
            );
            reports.config_error(PLACE, text);
            return None;
        }
        if bundle.ip_range_start.is_none() && bundle.replicas_per_host > 1 {
            let text =
                format!("Specifying the 'control-port' for {name} requires 'replicas-per-host=1'");
            reports.config_error("valid_network", text);
            bundle.replicas_per_host = 1;
        }
        let inner = definition::read(document, primitive, reports)?;
        bundle.clone = Some(Arc::new(clone_of(node.attr("id")?, &bundle, inner)?));
    }
    Some(bundle)
}

/// Each replica is a node: more of them are a mistake that would cost all memory.
const MOST_REPLICAS: i32 = 200;

fn bounded_replicas(name: &str, replicas: i32, reports: &Reports) -> i32 {
    if replicas > MOST_REPLICAS {
        let text = format!(
            "Limiting replicas of {name} from {replicas} to the maximum of {MOST_REPLICAS}"
        );
        reports.tolerated_error("pe__unpack_bundle", text);
    }
    replicas.min(MOST_REPLICAS)
}

fn complain_of_launcher(name: &str, agent: Agent, launcher: NodeRef<'_>, reports: &Reports) {
    const PLACE: &str = "pe__unpack_bundle";
    if agent == Agent::Rkt {
        reports.once(Once::Rkt, PLACE, || {
            format!(
                "Support for rkt in bundles (such as {name}) is deprecated and will be removed in \
                 a future release"
            )
        });
    }
    if launcher.attr("promoted-max").is_none() && launcher.attr("masters").is_some() {
        reports.once(Once::BundleMasters, PLACE, || {
            format!(
                "Support for the masters attribute (such as in {name}) is deprecated and will be \
                 removed in a future release. Use promoted-max instead."
            )
        });
    }
}

fn complain_of_mappings(node: NodeRef<'_>, reports: &Reports) {
    let mappings = |section: &str, name: &'static str| {
        node.child(section).into_iter().flat_map(NodeRef::elements).filter(move |m| m.is(name))
    };
    for mapping in mappings("network", "port-mapping") {
        if mapping.attr("port").or_else(|| mapping.attr("range")).is_none_or(str::is_empty) {
            let id = mapping.attr("id").unwrap_or_default();
            reports.config_error("pe__unpack_bundle", format!("Invalid port directive {id}"));
        }
    }
    for mapping in mappings("storage", "storage-mapping") {
        let source = mapping.attr("source-dir").or_else(|| mapping.attr("source-dir-root"));
        if source.is_none() || mapping.attr("target-dir").is_none() {
            let id = mapping.attr("id").unwrap_or_default();
            reports.config_error("pe__unpack_bundle", format!("Invalid mount directive {id}"));
        }
    }
}

fn read_ports(network: NodeRef<'_>) -> Vec<Port> {
    let mappings = network.elements().filter(|m| m.is("port-mapping"));
    mappings
        .filter_map(|mapping| {
            let (source, target) = match mapping.attr("port") {
                Some(port) => (port, mapping.attr("internal-port")),
                None => (mapping.attr("range")?, None),
            };
            let target = target.unwrap_or(source).to_owned();
            (!source.is_empty()).then(|| Port { source: source.to_owned(), target })
        })
        .collect()
}

fn read_mounts(storage: NodeRef<'_>) -> Vec<Mount> {
    let mappings = storage.elements().filter(|m| m.is("storage-mapping"));
    mappings
        .filter_map(|mapping| {
            let plain = mapping.attr("source-dir");
            let source = plain.or_else(|| mapping.attr("source-dir-root"))?;
            Some(Mount {
                source: source.to_owned(),
                target: mapping.attr("target-dir")?.to_owned(),
                options: mapping.attr("options").map(str::to_owned),
                in_subfolder: plain.is_none(),
            })
        })
        .collect()
}

/// The clone that the primitives inside are instances of.
fn clone_of(prefix: &str, bundle: &Configured, inner: Definition) -> Option<Definition> {
    let word = if bundle.promoted_max > 0 { "master" } else { "clone" };
    let max = bundle.replicas.to_string();
    let per_host = bundle.replicas_per_host.to_string();
    let promoted_max = bundle.promoted_max.to_string();
    let unique = if bundle.replicas_per_host > 1 { "true" } else { "false" };
    let promotable = bundle.promoted_max > 0;
    let meta = [
        ("ordered", Some("true")),
        ("clone-max", Some(max.as_str())),
        ("clone-node-max", Some(per_host.as_str())),
        ("globally-unique", Some(unique)),
        ("promotable", promotable.then_some("true")),
        ("promoted-max", promotable.then_some(promoted_max.as_str())),
    ];
    let mut made = Made::element("clone", &sanitize(&format!("{prefix}-{word}")));
    made.pairs("meta_attributes", &format!("{prefix}-clone-meta"), &meta);
    let mut clone = made.finish_as(Kind::Clone)?;
    clone.children = vec![Arc::new(inner)];
    Some(clone)
}

/// The next address of a range; nothing after its end.
fn next_ip(last: &str) -> Option<String> {
    let mut octets = [0_u32; 4];
    let mut parts = last.split('.');
    for octet in &mut octets {
        let part = parts.next()?;
        *octet = u32::try_from(integer(part)?).ok()?;
    }
    let [one, two, three, four] = octets;
    if three > 253 {
        None
    } else if four > 253 {
        Some(format!("{one}.{two}.{}.1", three + 1))
    } else {
        Some(format!("{one}.{two}.{three}.{}", four + 1))
    }
}

/// An id with what ids may not have made into points.
fn sanitize(id: &str) -> String {
    id.replace([':', '#'], ".")
}

/// An element in the making, to be read as if it had been configured.
struct Made {
    document: Document,
    ops: Option<ha_xml::NodeId>,
    id: String,
}

impl Made {
    fn element(name: &str, id: &str) -> Self {
        let mut document = Document::new(name).expect("a name of ours");
        let root = document.root().id();
        document.set_attr(root, "id", id).expect("a name of ours");
        Self { document, ops: None, id: id.to_owned() }
    }

    fn primitive(id: &str, provider: &str, kind: &str) -> Self {
        let mut made = Self::element("primitive", id);
        let root = made.document.root().id();
        made.attrs(root, &[("class", "ocf"), ("provider", provider), ("type", kind)]);
        made
    }

    fn attrs(&mut self, node: ha_xml::NodeId, attrs: &[(&str, &str)]) {
        for (name, value) in attrs {
            // A value that no attribute can hold came from no document.
            let _ = self.document.set_attr(node, name, value);
        }
    }

    fn pairs(&mut self, set: &str, id: &str, pairs: &[(&str, Option<&str>)]) {
        let root = self.document.root().id();
        let Ok(set) = self.document.add_element(root, set) else { return };
        self.attrs(set, &[("id", id)]);
        for (name, value) in pairs {
            let Some(value) = value else { continue };
            let Ok(pair) = self.document.add_element(set, "nvpair") else { return };
            self.attrs(pair, &[("id", &format!("{id}-{name}")), ("name", name), ("value", value)]);
        }
    }

    fn op(&mut self, name: &str, interval: &str, timeout: Option<&str>) {
        let root = self.document.root().id();
        let ops = match self.ops {
            Some(ops) => ops,
            None => match self.document.add_element(root, "operations") {
                Ok(ops) => ops,
                Err(_) => return,
            },
        };
        self.ops = Some(ops);
        let Ok(op) = self.document.add_element(ops, "op") else { return };
        let id = format!("{}-{name}-{interval}", self.id);
        self.attrs(op, &[("id", &id), ("interval", interval), ("name", name)]);
        if let Some(timeout) = timeout {
            self.attrs(op, &[("timeout", timeout)]);
        }
    }

    fn finish(self) -> Option<Definition> {
        let document = Arc::new(self.document);
        definition::read(&document, document.root(), &Reports::default())
    }

    fn finish_as(self, kind: Kind) -> Option<Definition> {
        let definition = self.finish()?;
        (definition.kind == kind).then_some(definition)
    }
}
