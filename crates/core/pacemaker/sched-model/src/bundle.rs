//! Reads the configuration of a bundle, and generates the definitions of its implicit resources: a
//! container, an IP address and a remote connection for each replica, and a clone of the bundled
//! primitive.

mod builder;
pub mod part_ids;

use std::sync::Arc;

use ha_xml::{Document, NodeRef};
use pcmk_types::boolean::parse_boolean;
use pcmk_types::number::{int_at_least, integer};

use self::builder::DefinitionBuilder;
use crate::definition::{self, ResourceDefinition, ResourceKind};
use crate::report::{Reports, WarnOnce};

/// The default port of `pacemaker-remoted`.
const REMOTE_PORT: &str = "3121";
const AUTHKEY: &str = "/etc/pacemaker/authkey";
const LOG_DIR: &str = "/var/log/pacemaker/bundles";
const REMOTED: &str = "/usr/sbin/pacemaker-remoted";

/// The container technology of a bundle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ContainerAgent {
    Docker,
    /// Deprecated, and found only in old configurations.
    Rkt,
    Podman,
}

impl ContainerAgent {
    pub(crate) const ALL: [Self; 3] = [Self::Docker, Self::Rkt, Self::Podman];

    /// The name of the `ocf:heartbeat` agent that runs the containers.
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
    /// Whether each replica mounts its own subdirectory of `source` (`source-dir-root`).
    is_per_replica: bool,
}

#[derive(Debug, Clone)]
struct Port {
    source: String,
    target: String,
}

/// The settings of a `bundle` element.
#[derive(Debug, Clone)]
pub struct BundleConfig {
    pub agent: ContainerAgent,
    pub image: Option<String>,
    /// The maximum number of promoted instances, or 0 if the bundle is not promotable.
    pub promoted_max: i32,
    pub replicas: i32,
    /// The effective `replicas-per-host`.
    pub replicas_per_host: i32,
    /// Whether `replicas-per-host` was configured as 1. If not, the bundle is unique, even if its
    /// network settings reduce the effective value to 1.
    pub one_per_host: bool,
    /// The IP address of the first replica.
    pub ip_range_start: Option<String>,
    /// The implicit clone of the bundled primitive, if the bundle has one.
    pub clone: Option<Arc<ResourceDefinition>>,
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

impl BundleConfig {
    /// Whether the cluster can connect to the replicas.
    pub fn has_network(&self) -> bool {
        self.ip_range_start.is_some() || self.control_port.is_some()
    }

    /// The port on which `pacemaker-remoted` listens in the containers.
    pub fn port(&self) -> &str {
        self.control_port.as_deref().unwrap_or(REMOTE_PORT)
    }

    /// The IP addresses of `count` replicas, counting up from `ip-range-start`.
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

    /// The container options that add the name and address of every replica to `/etc/hosts`.
    pub fn host_entries(&self, prefix: &str, addresses: &[Option<String>]) -> String {
        let mut text = String::new();
        for (offset, ip) in addresses.iter().enumerate() {
            let Some(ip) = ip else { continue };
            let entry = match self.agent {
                ContainerAgent::Rkt => format!(" --hosts-entry={ip}={prefix}-{offset}"),
                _ if self.add_host => format!(" --add-host={prefix}-{offset}:{ip}"),
                _ => continue,
            };
            text.push_str(&entry);
        }
        text
    }

    /// The definition of a replica's container resource. `prefix` is the bundle's ID.
    pub fn container_definition(
        &self,
        prefix: &str,
        offset: usize,
        ip: Option<&str>,
        host_entries: &str,
    ) -> Option<ResourceDefinition> {
        let agent = self.agent.name();
        let id = sanitize_id(&format!("{prefix}-{agent}-{offset}"));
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
        let mut builder = DefinitionBuilder::primitive(&id, "heartbeat", agent);
        builder.add_nvpairs(
            "instance_attributes",
            &format!("{prefix}-attributes-{offset}"),
            &params,
        );
        builder.add_op("monitor", "60s", None);
        builder.finish()
    }

    /// The definition of a replica's `IPaddr2` resource.
    pub fn ip_definition(
        &self,
        prefix: &str,
        offset: usize,
        ip: &str,
    ) -> Option<ResourceDefinition> {
        let id = sanitize_id(&format!("{prefix}-ip-{ip}"));
        let netmask = self.host_netmask.as_deref().unwrap_or("32");
        let params = [
            ("ip", Some(ip)),
            ("nic", self.host_interface.as_deref()),
            ("cidr_netmask", Some(netmask)),
        ];
        let mut builder = DefinitionBuilder::primitive(&id, "heartbeat", "IPaddr2");
        builder.add_nvpairs(
            "instance_attributes",
            &format!("{prefix}-attributes-{offset}"),
            &params,
        );
        builder.add_op("monitor", "60s", None);
        builder.finish()
    }

    /// Returns the container agent's parameters `run_opts` and `mount_points`.
    fn run_options(
        &self,
        prefix: &str,
        offset: usize,
        ip: Option<&str>,
        host_entries: &str,
    ) -> (String, String) {
        let rkt = self.agent == ContainerAgent::Rkt;
        let (hostname, env) = if rkt { ("--hostname=", "--environment=") } else { ("-h ", "-e ") };
        let mut text = String::new();
        if self.agent == ContainerAgent::Docker {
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
        let mut mount_points = Vec::new();
        for (volume, mount) in self.all_mounts().iter().enumerate() {
            let source = if mount.is_per_replica {
                let source = format!("{}/{prefix}-{offset}", mount.source);
                mount_points.push(source.clone());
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
        (text, mount_points.join(","))
    }

    fn all_mounts(&self) -> Vec<Mount> {
        let mut mounts = self.mounts.clone();
        if self.clone.is_some() {
            let mount = |source: &str, target: &str, is_per_replica| Mount {
                source: source.to_owned(),
                target: target.to_owned(),
                options: None,
                is_per_replica,
            };
            mounts.push(mount(AUTHKEY, AUTHKEY, false));
            if !self.mounts.iter().any(|m| m.target == "/var/log") {
                mounts.push(mount(LOG_DIR, "/var/log", true));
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
            (ContainerAgent::Rkt, Some(ip)) => format!(" --port={target}:{ip}:{source}"),
            (ContainerAgent::Rkt, None) => format!(" --port={target}:{source}"),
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

/// The settings of an implicit `ocf:pacemaker:remote` resource, for a guest node or a bundle
/// replica.
#[derive(Debug, Clone, Copy, Default)]
pub struct ConnectionConfig<'a> {
    pub name: &'a str,
    /// The ID of the container or virtual machine resource in which the node runs.
    pub container: Option<&'a str>,
    /// The meta-attribute `allow-migrate`.
    pub allow_migrate: Option<&'a str>,
    /// The meta-attribute `is-managed`.
    pub is_managed: Option<&'a str>,
    /// The timeout of the start operation.
    pub connect_timeout: Option<&'a str>,
    /// The host name or address to connect to.
    pub server: Option<&'a str>,
    pub port: Option<&'a str>,
}

impl ConnectionConfig<'_> {
    /// The definition of the connection resource.
    pub fn definition(&self) -> Option<ResourceDefinition> {
        let mut builder = DefinitionBuilder::primitive(self.name, "pacemaker", "remote");
        let meta = [
            ("internal_rsc", Some("true")),
            ("container", self.container),
            ("allow-migrate", self.allow_migrate),
            ("is-managed", self.is_managed),
        ];
        builder.add_nvpairs("meta_attributes", &format!("{}-meta_attributes", self.name), &meta);
        if self.server.is_some() || self.port.is_some() {
            let id = format!("{}-instance_attributes", self.name);
            builder.add_nvpairs(
                "instance_attributes",
                &id,
                &[("addr", self.server), ("port", self.port)],
            );
        }
        builder.add_op("monitor", "30s", Some("30s"));
        if let Some(timeout) = self.connect_timeout {
            builder.add_op("start", "0", Some(timeout));
        }
        builder.finish()
    }
}

/// Reads a `bundle` element. Returns `None` if it names no container technology, or if its
/// primitive is invalid or cannot be reached.
pub fn read(
    document: &Arc<Document>,
    node: NodeRef<'_>,
    reports: &Reports,
) -> Option<BundleConfig> {
    const FUNCTION: &str = "pe__unpack_bundle";
    let name = node.attr("id").unwrap_or_default();
    let (agent, container) = [
        ("docker", ContainerAgent::Docker),
        ("rkt", ContainerAgent::Rkt),
        ("podman", ContainerAgent::Podman),
    ]
    .into_iter()
    .find_map(|(name, agent)| Some((agent, node.child(name)?)))?;
    let owned = |node: NodeRef<'_>, name| node.attr(name).map(str::to_owned);
    warn_of_deprecated_settings(name, agent, container, reports);
    report_invalid_mappings(node, reports);
    let promoted = container.attr("promoted-max").or_else(|| container.attr("masters"));
    let promoted_max = int_at_least(promoted, 0);
    let replicas = match container.attr("replicas") {
        None if promoted_max > 0 => promoted_max,
        value => int_at_least(value, 1),
    };
    let network = node.child("network");
    let network_attr = |name| network.and_then(|n| owned(n, name));
    let replicas_per_host = int_at_least(container.attr("replicas-per-host"), 1);
    let mut bundle = BundleConfig {
        agent,
        image: owned(container, "image"),
        promoted_max,
        replicas: bounded_replicas(name, replicas, reports),
        replicas_per_host,
        one_per_host: replicas_per_host == 1,
        ip_range_start: network_attr("ip-range-start"),
        clone: None,
        run_command: owned(container, "run-command"),
        options: owned(container, "options"),
        network: owned(container, "network"),
        host_netmask: network_attr("host-netmask"),
        host_interface: network_attr("host-interface"),
        control_port: network_attr("control-port"),
        add_host: network_attr("add-host").as_deref().and_then(parse_boolean).unwrap_or(true),
        ports: network.map(read_ports).unwrap_or_default(),
        mounts: node.child("storage").map(read_mounts).unwrap_or_default(),
    };
    if let Some(primitive) = node.child("primitive") {
        if !bundle.has_network() {
            let text = format!(
                "Cannot control {} inside {name} without either ip-range-start or control-port",
                primitive.attr("id").unwrap_or_default()
            );
            reports.config_error(FUNCTION, text);
            return None;
        }
        if bundle.ip_range_start.is_none() && bundle.replicas_per_host > 1 {
            let text =
                format!("Specifying the 'control-port' for {name} requires 'replicas-per-host=1'");
            reports.config_error("valid_network", text);
            bundle.replicas_per_host = 1;
        }
        let inner = definition::read(document, primitive, reports)?;
        bundle.clone = Some(Arc::new(clone_definition(node.attr("id")?, &bundle, inner)?));
    }
    Some(bundle)
}

/// [SCHED-8] The limit of `replicas`. Each replica adds a node, so a mistyped count could exhaust
/// memory.
const MAX_REPLICAS: i32 = 200;

fn bounded_replicas(name: &str, replicas: i32, reports: &Reports) -> i32 {
    if replicas > MAX_REPLICAS {
        let text =
            format!("Limiting replicas of {name} from {replicas} to the maximum of {MAX_REPLICAS}");
        reports.tolerated_error("pe__unpack_bundle", text);
    }
    replicas.min(MAX_REPLICAS)
}

fn warn_of_deprecated_settings(
    name: &str,
    agent: ContainerAgent,
    container: NodeRef<'_>,
    reports: &Reports,
) {
    const FUNCTION: &str = "pe__unpack_bundle";
    if agent == ContainerAgent::Rkt {
        reports.warn_once(WarnOnce::Rkt, FUNCTION, || {
            format!(
                "Support for rkt in bundles (such as {name}) is deprecated and will be removed in \
                 a future release"
            )
        });
    }
    if container.attr("promoted-max").is_none() && container.attr("masters").is_some() {
        reports.warn_once(WarnOnce::BundleMasters, FUNCTION, || {
            format!(
                "Support for the masters attribute (such as in {name}) is deprecated and will be \
                 removed in a future release. Use promoted-max instead."
            )
        });
    }
}

fn report_invalid_mappings(node: NodeRef<'_>, reports: &Reports) {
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
                is_per_replica: plain.is_none(),
            })
        })
        .collect()
}

/// The definition of the implicit clone of the bundled primitive.
fn clone_definition(
    prefix: &str,
    bundle: &BundleConfig,
    inner: ResourceDefinition,
) -> Option<ResourceDefinition> {
    let suffix = if bundle.promoted_max > 0 { "master" } else { "clone" };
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
    let mut builder =
        DefinitionBuilder::element("clone", &sanitize_id(&format!("{prefix}-{suffix}")));
    builder.add_nvpairs("meta_attributes", &format!("{prefix}-clone-meta"), &meta);
    let mut clone = builder.finish_as(ResourceKind::Clone)?;
    clone.children = vec![Arc::new(inner)];
    Some(clone)
}

/// The IPv4 address after `last`, skipping .0 and .255. Returns `None` at the end of the range.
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

/// Replaces the characters that an XML ID must not contain.
fn sanitize_id(id: &str) -> String {
    id.replace([':', '#'], ".")
}
