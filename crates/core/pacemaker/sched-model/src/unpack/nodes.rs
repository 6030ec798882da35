//! Unpacks the configured nodes and their attributes, and creates remote and guest nodes.

use std::sync::Arc;

use ha_xml::NodeRef;
use pcmk_types::number::{int_at_least, integer};
use pcmk_types::score::parse_score_with;

use crate::attributes::{AttrSets, Attrs, set_attr};
use crate::bundle::ConnectionConfig;
use crate::cluster::Cluster;
use crate::definition::ResourceDefinition;
use crate::ids::NodeIdx;
use crate::node::{Node, NodeKind};
use crate::report::WarnOnce;
use crate::sort::insert_sorted;
use crate::text;

impl Cluster {
    pub(super) fn unpack_nodes(&mut self, section: Option<NodeRef<'_>>) {
        let nodes = section.into_iter().flat_map(NodeRef::elements).filter(|n| n.is("node"));
        let document = Arc::clone(&self.document);
        for xml in nodes {
            let Some(id) = xml.attr("id") else {
                let text = "Ignoring <node> entry in configuration without id";
                self.reports.config_error("unpack_nodes", text);
                continue;
            };
            let health_scores = self.options.health_scores;
            let score =
                xml.attr("score").map(|value| (value, parse_score_with(value, &health_scores)));
            if let Some((value, None)) = score {
                let name = xml.attr("uname").unwrap_or("without name");
                let text = format!(
                    "Using 0 as score for node {name} because '{value}' is not a valid score: \
                     Invalid argument"
                );
                self.reports.tolerated_warning("unpack_nodes", text);
            }
            let score = score.and_then(|(_, score)| score).unwrap_or(0);
            let kind = match xml.attr("type").map(str::to_ascii_lowercase).as_deref() {
                None | Some("member") => NodeKind::Cluster,
                Some("remote") => NodeKind::Remote,
                Some(other) if self.feature_set.has_schema_4_0() => {
                    let name = xml.attr("uname").unwrap_or("without name");
                    let text = format!("Ignoring node {name} with unrecognized type '{other}'");
                    self.reports.config_error("pe_create_node", text);
                    continue;
                }
                Some(_) => NodeKind::Ping,
            };
            self.warn_of_ping_node(xml);
            let name = xml.attr("uname").unwrap_or(id);
            let node = self.create_node(id, name, kind, score);
            self.mark_unseen(node);
            let attrs = AttrSets::read(&document, xml, "instance_attributes");
            let utilization = AttrSets::read(&document, xml, "utilization");
            self.add_node_attrs(node, &attrs, &utilization, false);
        }
    }

    fn warn_of_ping_node(&self, xml: NodeRef<'_>) {
        const FUNCTION: &str = "pe_create_node";
        let Some(kind) = xml.attr("type") else { return };
        let is = |value: &str| kind.eq_ignore_ascii_case(value);
        if is("member") || is("remote") {
            return;
        }
        let name = xml.attr("uname");
        if !is("ping") {
            let name = name.unwrap_or("without name");
            let text = format!("Node {name} has unrecognized type '{kind}', assuming 'ping'");
            self.reports.config_warning(FUNCTION, text);
        }
        self.reports.warn_once(WarnOnce::PingNode, FUNCTION, || {
            let name = name.unwrap_or("unnamed node");
            format!(
                "Support for nodes of type 'ping' (such as {name}) is deprecated and will be \
                 removed in a future release"
            )
        });
    }

    pub(crate) fn create_node(
        &mut self,
        id: &str,
        name: &str,
        kind: NodeKind,
        score: i32,
    ) -> NodeIdx {
        if self.node_named(name).is_some() {
            let text = format!("More than one node entry has name '{name}'");
            self.reports.config_warning("pe_create_node", text);
        }
        let index = NodeIdx::new(self.nodes.len());
        let mut node = Node::new(id, name, kind, score);
        let value = if kind == NodeKind::Remote { "remote" } else { "cluster" };
        set_attr(&mut node.attrs, "#kind", value);
        self.have_remote_nodes |= kind == NodeKind::Remote;
        self.nodes.push(node);
        let mut order = std::mem::take(&mut self.node_order);
        insert_sorted(&mut order, index, &mut |a, b| {
            text::compare_names(&self[a].name, &self[b].name)
        });
        self.node_order = order;
        index
    }

    /// Marks a node as unseen until its node state is unpacked. With `startup-fencing` it is also
    /// unclean.
    pub(super) fn mark_unseen(&mut self, node: NodeIdx) {
        let unclean = self.options.startup_fencing;
        let node = &mut self[node];
        if node.is_remote() && node.connection.is_none() {
            return;
        }
        node.unclean = unclean;
        node.unseen = true;
    }

    /// Adds the built-in attributes, `sets` and the capacities to a node. `overwrite` is true for
    /// transient attributes, which take precedence over permanent ones.
    pub(super) fn add_node_attrs(
        &mut self,
        index: NodeIdx,
        sets: &AttrSets,
        utilization: &AttrSets,
        overwrite: bool,
    ) {
        let next_change = self.next_rule_change.clone();
        let reports = std::mem::take(&mut self.reports);
        let context = crate::rules::RuleContext {
            next_change: Some(&next_change),
            now: self.now,
            utc_offset_s: self.utc_offset_s,
            reports: Some(&reports),
            feature_set: self.feature_set,
            ..Default::default()
        };
        let dc = self.document.root().attr("dc-uuid").map(str::to_owned);
        let cluster_name = crate::attributes::get_attr(&self.options.all, "cluster-name");
        let cluster_name = cluster_name.map(str::to_owned);
        let node = &mut self[index];
        let (id, name) = (Arc::clone(&node.id), Arc::clone(&node.name));
        set_attr(&mut node.attrs, "#uname", &name);
        set_attr(&mut node.attrs, "#id", &id);
        let is_dc = dc.is_some_and(|dc| dc.eq_ignore_ascii_case(&id));
        node.is_dc |= is_dc;
        set_attr(&mut node.attrs, "#is_dc", if is_dc { "true" } else { "false" });
        if let Some(name) = &cluster_name {
            set_attr(&mut node.attrs, "#cluster-name", name);
        }
        if overwrite && context.feature_set.has_uniform_meta_attributes() {
            let mut transient = Attrs::new();
            sets.fill(&mut transient, &context);
            node.attrs.extend(transient);
        } else if overwrite {
            sets.overwrite(&mut node.attrs, &context);
        } else {
            sets.fill(&mut node.attrs, &context);
        }
        let mut capacities = Attrs::new();
        utilization.fill(&mut capacities, &context);
        for (name, value) in &capacities {
            if integer(value).is_none() {
                reports.tolerated_warning("utilization_value", invalid_utilization_warning(value));
            }
            let amount = int_at_least(Some(value), i32::MIN);
            let amount = if integer(value).is_none() { 0 } else { amount };
            node.capacity.entry(Arc::clone(name)).or_insert(amount);
        }
        let site = node.attrs.get("site-name").map(ToString::to_string).or(cluster_name);
        if let Some(site) = site.filter(|_| !node.attrs.contains_key("#site-name")) {
            set_attr(&mut node.attrs, "#site-name", &site);
        }
        self.next_rule_change = next_change;
        self.reports = reports;
    }

    /// Creates the remote and guest nodes that resources define. Returns the definitions of the
    /// guests' implicit connections.
    pub(super) fn unpack_remote_nodes(
        &mut self,
        section: Option<NodeRef<'_>>,
    ) -> Vec<Arc<ResourceDefinition>> {
        let mut connections = Vec::new();
        for xml in section.into_iter().flat_map(NodeRef::elements) {
            let is = |name, value| xml.attr(name).is_some_and(|v| v.eq_ignore_ascii_case(value));
            if xml.is("template") {
                continue;
            }
            if is("type", "remote") && is("class", "ocf") && is("provider", "pacemaker") {
                if let Some(id) = xml.attr("id") {
                    self.ensure_remote_node(id);
                }
            } else if xml.is("primitive") {
                connections.extend(self.unpack_guest_node(xml));
            } else if xml.is("group") {
                for member in xml.elements() {
                    connections.extend(self.unpack_guest_node(member));
                }
            }
        }
        connections
    }

    fn ensure_remote_node(&mut self, name: &str) {
        if self.node_named(name).is_none() {
            self.create_node(name, name, NodeKind::Remote, 0);
        }
    }

    /// If a resource has the meta-attribute `remote-node`, creates that guest node and returns the
    /// definition of its connection.
    fn unpack_guest_node(&mut self, xml: NodeRef<'_>) -> Option<Arc<ResourceDefinition>> {
        let mut connection = ConnectionConfig {
            container: xml.attr("id"),
            connect_timeout: Some("60s"),
            ..ConnectionConfig::default()
        };
        let mut node_name = None;
        let pairs = xml
            .elements()
            .filter(|set| set.is("meta_attributes"))
            .flat_map(NodeRef::elements)
            .filter_map(|pair| Some((pair.attr("name")?, pair.attr("value"))));
        for (name, value) in pairs {
            match name {
                "remote-node" => node_name = value,
                "remote-addr" => connection.server = value,
                "remote-port" => connection.port = value,
                "remote-connect-timeout" => connection.connect_timeout = value,
                "remote-allow-migrate" => connection.allow_migrate = value,
                "is-managed" => connection.is_managed = value,
                _ => {}
            }
        }
        connection.name = node_name?;
        let definition = connection.definition()?;
        self.ensure_remote_node(connection.name);
        Some(Arc::new(definition))
    }
}

/// The warning about a utilization value that is not a number.
pub(super) fn invalid_utilization_warning(value: &str) -> String {
    format!("Using 0 for utilization instead of invalid value '{value}'")
}
