//! Writes a [`Config`] as the `<configuration>` section of a CIB. Generated names and values
//! contain no character that needs escaping.

use pcmk_types::options::cluster::{ENABLE_ACL, SYMMETRIC_CLUSTER};
use pcmk_types::score::readable_score;
use sansio::observe::Node;

use super::config::{
    Colocation, Config, Constraint, Fencing, Location, NodeConfig, NodeKind, Notation, Options,
    Primitive, Resource, Role, SITE, SetKind, options,
};
use super::replica::Replica;
use crate::stacks::whole::shape::TICKET;

/// The cluster property from which the checkers read the version of a CIB's configuration.
pub(super) const VERSION_PROPERTY: &str = "sim-version";
/// The monitor interval, monitor timeout and start timeout of a remote connection.
pub(super) const CONNECTION_TIMES_S: [u64; 3] = [10, 20, 60];
const SEQUENTIAL: &str = "sequential='true'";
const AGENT: &str = "class='ocf' provider='sim' type='Service'";

/// `kept` is the XML of the properties that the cluster has set itself.
pub(super) fn configuration(config: &Config, version: usize, kept: &str) -> String {
    let mut properties = config.properties.clone();
    properties.insert(VERSION_PROPERTY, version.to_string());
    let properties = pairs("option", &properties);
    let nodes: String =
        config.nodes.iter().filter(|(_, it)| !it.is_new).map(|(id, it)| node(*id, it)).collect();
    let has_templates = config.notations.contains(&Notation::Templates);
    let members = config.members().filter(|_| has_templates);
    let mut resources: String = members.map(|it| template(it.primitive)).collect();
    resources.extend(config.resources.iter().map(|it| match Replica::of_resource(it).next() {
        Some(replica) => bundle(it, config.nodes.len(), replica.port()),
        None => resource(it, has_templates),
    }));
    let numbered = config.constraints.iter().enumerate();
    let mut constraints: String =
        numbered.map(|(number, it)| constraint(config, &format!("c{number}"), it)).collect();
    for (id, xml) in devices(config).into_iter().chain(connections(config)) {
        resources += &xml;
        for node in config.cluster_nodes() {
            let is_own = id == format!("power-{node}");
            if is_own || !config.is_on(&SYMMETRIC_CLUSTER) {
                let score = if is_own { -pcmk_types::score::INFINITY } else { 0 };
                let place = Location::new(&id, node, score);
                constraints += &location(config, &format!("{id}-on-{node}"), &place);
            }
        }
    }
    format!(
        "<configuration><crm_config><cluster_property_set id='cib-bootstrap-options'>\
         {properties}{kept}</cluster_property_set></crm_config><nodes>{nodes}</nodes>\
         <resources>{resources}</resources><constraints>{constraints}</constraints>\
         <rsc_defaults>{}</rsc_defaults><op_defaults>{}</op_defaults>\
         <fencing-topology>{}</fencing-topology>{}{}</configuration>",
        set("meta_attributes", "rsc-defaults", &config.rsc_defaults),
        set("meta_attributes", "op-defaults", &config.op_defaults),
        topology(config),
        acls(config),
        tags(config),
    )
}

fn tags(config: &Config) -> String {
    if !config.notations.contains(&Notation::Tags) {
        return String::new();
    }
    let tag =
        |Resource { id, .. }: &Resource| format!("<tag id='{id}-tag'><obj_ref id='{id}'/></tag>");
    format!("<tags>{}</tags>", config.resources.iter().map(tag).collect::<String>())
}

/// The ID by which a constraint names a resource.
fn reference(config: &Config, id: &str) -> String {
    let has_tag = config.notations.contains(&Notation::Tags)
        && config.resources.iter().any(|resource| resource.id == id);
    if has_tag { format!("{id}-tag") } else { id.to_owned() }
}

/// A remote node acts as the user of its name, so its agents need the right to set attributes.
fn acls(config: &Config) -> String {
    if !config.is_on(&ENABLE_ACL) {
        return String::new();
    }
    let remotes = config.nodes.values().filter(|node| node.kind != NodeKind::Cluster);
    let names =
        remotes.map(|node| node.name.clone()).chain(Replica::all(config).map(Replica::name));
    let user = |name| format!("<acl_target id='{name}'><role id='remote-role'/></acl_target>");
    format!(
        "<acls><acl_role id='remote-role'><acl_permission id='remote-status' kind='write' \
         xpath='/cib/status'/></acl_role>{}</acls>",
        names.map(user).collect::<String>()
    )
}

fn pairs(id: &str, options: &Options) -> String {
    let pair = |(name, value): (&&str, &String)| {
        format!("<nvpair id='{id}-{}' name='{name}' value='{value}'/>", name.replace('#', ""))
    };
    options.iter().map(pair).collect()
}

fn set(element: &str, owner: &str, options: &Options) -> String {
    if options.is_empty() {
        return String::new();
    }
    let id = format!("{owner}-{}", &element[..4]);
    format!("<{element} id='{id}'>{}</{element}>", pairs(&id, options))
}

fn utilization(owner: &str, cpu: u64) -> String {
    match cpu {
        0 => String::new(),
        _ => set("utilization", owner, &options([("cpu", &cpu.to_string())])),
    }
}

fn node(id: Node, node: &NodeConfig) -> String {
    let owner = format!("node-{id}");
    let sets = set("instance_attributes", &owner, &node.attributes);
    let sets = sets + &utilization(&owner, node.capacity);
    match node.kind {
        NodeKind::Cluster => format!("<node id='{}' uname='{}'>{sets}</node>", id.0, node.name),
        _ => format!("<node id='{id}' uname='{id}' type='remote'>{sets}</node>"),
    }
}

fn resource(resource: &Resource, has_templates: bool) -> String {
    let id = &resource.id;
    if resource.members[0].id == *id {
        let mut only = resource.members[0].clone();
        only.meta = resource.meta.clone().into_iter().chain(only.meta).collect();
        return primitive(&only, has_templates);
    }
    let members: String = resource.members.iter().map(|it| primitive(it, has_templates)).collect();
    let meta = set("meta_attributes", id, &resource.meta);
    match (resource.is_clone, resource.members.len()) {
        (false, _) => format!("<group id='{id}'>{meta}{members}</group>"),
        (true, 1) => format!("<clone id='{id}'>{meta}{members}</clone>"),
        (true, _) => format!("<clone id='{id}'>{meta}<group id='{id}-g'>{members}</group></clone>"),
    }
}

fn bundle(bundle: &Resource, nodes: usize, port: u16) -> String {
    let (id, mut meta, mut inner) = (&bundle.id, bundle.meta.clone(), bundle.members[0].clone());
    let replicas = meta.remove("clone-max").unwrap_or_else(|| nodes.to_string());
    let promoted = u8::from(meta.remove("promotable").is_some());
    inner.meta.extend(
        ["notify", "container-attribute-target"].iter().filter_map(|it| meta.remove_entry(it)),
    );
    format!(
        "<bundle id='{id}'>{}<podman image='i' replicas='{replicas}' promoted-max='{promoted}'/>\
         <network control-port='{port}'/>{}</bundle>",
        set("meta_attributes", id, &meta),
        primitive(&inner, false),
    )
}

fn template(primitive: &Primitive) -> String {
    format!("<template id='{}-template' {AGENT}>{}</template>", primitive.id, operations(primitive))
}

fn operations(primitive: &Primitive) -> String {
    let id = &primitive.id;
    let mut ops = String::new();
    for op in &primitive.ops {
        let (name, interval) = (op.verb.name(), op.interval_s);
        ops += &format!("<op id='{id}-{name}-{interval}' name='{name}' interval='{interval}s'");
        ops.extend(op.options.iter().map(|(name, value)| format!(" {name}='{value}'")));
        ops += "/>";
    }
    format!("<operations>{ops}</operations>")
}

fn primitive(primitive: &Primitive, has_template: bool) -> String {
    let Primitive { id, service, tuning, .. } = primitive;
    let parameters = options([("service", service), ("tuning", &tuning.to_string())]);
    let (agent, ops) = match has_template {
        true => (format!("template='{id}-template'"), String::new()),
        false => (AGENT.to_owned(), operations(primitive)),
    };
    format!(
        "<primitive id='{id}' {agent}>{}{}{}{ops}</primitive>",
        set("instance_attributes", id, &parameters),
        set("meta_attributes", id, &primitive.meta),
        utilization(id, primitive.load),
    )
}

fn connections(config: &Config) -> impl Iterator<Item = (String, String)> {
    let [interval, timeout, start] = CONNECTION_TIMES_S;
    config.nodes.iter().filter_map(move |(id, node)| {
        let NodeKind::Remote { reconnect_s } = node.kind else { return None };
        let parameters = options([("reconnect_interval", &reconnect_s.to_string())]);
        let xml = format!(
            "<primitive id='{id}' class='ocf' provider='pacemaker' type='remote'>{}<operations>\
             <op id='{id}-monitor' name='monitor' interval='{interval}s' timeout='{timeout}s'/>\
             <op id='{id}-start' name='start' interval='0' timeout='{start}s'/>\
             </operations></primitive>",
            set("instance_attributes", &node.name, &parameters),
        );
        Some((node.name.clone(), xml))
    })
}

/// The ID and XML of each fence device. The devices list guests too, in order to unfence them.
fn devices(config: &Config) -> Vec<(String, String)> {
    let all: Vec<&str> = config.nodes.values().map(|node| node.name.as_str()).collect();
    let shared = |outlets: &[&str]| outlets.iter().map(|id| device(config, id, &all)).collect();
    match config.fencing {
        Fencing::Switch | Fencing::SwitchAndWatchdog => shared(&["power"]),
        Fencing::Fallback => shared(&["broken", "power"]),
        Fencing::TwoFeeds => shared(&["feed-a", "feed-b"]),
        Fencing::Unfencing => shared(&["storage"]),
        Fencing::Watchdog => Vec::new(),
        Fencing::PerNode => config
            .nodes
            .iter()
            .map(|(id, node)| device(config, &format!("power-{id}"), &[&node.name]))
            .collect(),
    }
}

fn device(config: &Config, id: &str, targets: &[&str]) -> (String, String) {
    let mut parameters = config.device_options.clone();
    parameters.extend(options([("device", id), ("outlets", &targets.join(","))]));
    match parameters.get_mut("pcmk_host_map") {
        Some(map) => *map = targets.iter().map(|name| format!("{name}:{name};")).collect(),
        None => _ = parameters.insert("pcmk_host_list", targets.join(",")),
    }
    let mut meta = options([("target-role", "Started"), ("allow-unhealthy-nodes", "true")]);
    let mut agent = "fence_sim";
    if config.fencing == Fencing::Unfencing {
        meta.insert("provides", "unfencing".into());
        agent = "fence_sim_storage";
    }
    let xml = format!(
        "<primitive id='{id}' class='stonith' type='{agent}'>{}{}</primitive>",
        set("instance_attributes", id, &parameters),
        set("meta_attributes", id, &meta),
    );
    (id.to_owned(), xml)
}

fn topology(config: &Config) -> String {
    let levels: &[&str] = match config.fencing {
        Fencing::Fallback => &["broken", "power"],
        Fencing::TwoFeeds => &["feed-a,feed-b"],
        _ => &[],
    };
    let mut xml = String::new();
    for (id, NodeConfig { name, .. }) in &config.nodes {
        xml.extend(levels.iter().zip(1..).map(|(devices, index)| {
            format!(
                "<fencing-level id='level-{id}-{index}' target='{name}' index='{index}' \
                 devices='{devices}'/>"
            )
        }));
    }
    xml
}

fn constraint(config: &Config, id: &str, constraint: &Constraint) -> String {
    match constraint {
        Constraint::Location(it) => location(config, id, it),
        Constraint::Colocation(it) => colocation(config, id, it),
        Constraint::Order(it) => format!(
            "<rsc_order id='{id}' first='{}' first-action='{}' then='{}' then-action='{}' \
             kind='{}' symmetrical='{}'/>",
            reference(config, &it.first.1),
            it.first.0.name(),
            reference(config, &it.then.1),
            it.then.0.name(),
            it.kind,
            it.is_symmetrical
        ),
        Constraint::Set(SetKind::Sequence, ids) => {
            format!("<rsc_order id='{id}'>{}</rsc_order>", resource_set(id, ids, SEQUENTIAL))
        }
        Constraint::Set(kind @ (SetKind::FanIn | SetKind::AnyOf), ids) => {
            let (others, last) = ids.split_at(ids.len() - 1);
            let any = if *kind == SetKind::AnyOf { " require-all='false'" } else { "" };
            let others = resource_set(id, others, &format!("sequential='false'{any}"));
            let sets = others + &resource_set(id, last, SEQUENTIAL);
            format!("<rsc_order id='{id}'>{sets}</rsc_order>")
        }
        Constraint::Set(kind @ (SetKind::Together | SetKind::Apart), ids) => format!(
            "<rsc_colocation id='{id}' score='{}INFINITY'>{}</rsc_colocation>",
            if *kind == SetKind::Apart { "-" } else { "" },
            resource_set(id, ids, SEQUENTIAL)
        ),
        Constraint::Ticket { rsc, loss_policy } => format!(
            "<rsc_ticket id='{id}' rsc='{}' ticket='{TICKET}' loss-policy='{loss_policy}'/>",
            reference(config, rsc)
        ),
    }
}

fn colocation(config: &Config, id: &str, colocation: &Colocation) -> String {
    // Only one of the two resources may be a tag.
    let (rsc, with) = match config.resources.len().is_multiple_of(2) {
        true => (reference(config, &colocation.rsc), colocation.with.clone()),
        false => (colocation.rsc.clone(), reference(config, &colocation.with)),
    };
    let role = if colocation.role == Role::Promoted { " rsc-role='Promoted'" } else { "" };
    let site = colocation.is_by_site.then(|| format!(" node-attribute='{SITE}'"));
    let site = site.unwrap_or_default();
    format!(
        "<rsc_colocation id='{id}' rsc='{rsc}'{role}{site} with-rsc='{with}' with-rsc-role='{}' \
         score='{}'/>",
        colocation.with_role_name(),
        readable_score(colocation.score)
    )
}

fn resource_set(id: &str, ids: &[String], attributes: &str) -> String {
    let refs: String = ids.iter().map(|id| format!("<resource_ref id='{id}'/>")).collect();
    format!("<resource_set id='{id}-{}' {attributes}>{refs}</resource_set>", ids[0])
}

fn location(config: &Config, id: &str, location: &Location) -> String {
    let (node, score) = (&config.nodes[&location.node].name, readable_score(location.score));
    let role = if location.role == Role::Promoted { " role='Promoted'" } else { "" };
    let discovery = location.discovery.map(|value| format!(" resource-discovery='{value}'"));
    let rsc = match config.notations.contains(&Notation::Patterns) {
        true => format!("rsc-pattern='^{}$'", location.rsc),
        false => format!("rsc='{}'", reference(config, &location.rsc)),
    };
    let head = format!("id='{id}' {rsc}{}", discovery.unwrap_or_default());
    if !location.is_rule {
        return format!("<rsc_location {head}{role} node='{node}' score='{score}'/>");
    }
    format!(
        "<rsc_location {head}><rule id='{id}-rule'{role} score='{score}'>\
         <expression id='{id}-node' attribute='#uname' operation='eq' value='{node}'/>\
         <date_expression id='{id}-date' operation='lt' end='2030-01-01'/></rule></rsc_location>"
    )
}
