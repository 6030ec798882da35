//! Parses a transition graph from XML.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::NodeRef;
use pcmk_types::number::integer;

use crate::graph::{
    Action, ActionHeader, ActionKind, ActionResource, Graph, GraphSettings, SharedStr, Synapse,
    SynapseInput, TargetNode, parse_i32,
};

/// [TRANS-2] The reason why a transition graph is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    #[error("invalid transition graph: {element} has no {attribute}")]
    MissingAttribute { element: String, attribute: &'static str },
    #[error("invalid transition graph: a synapse has no valid id")]
    InvalidSynapseId,
}

impl Graph {
    /// Parses a `transition_graph` element. As upstream does, this skips actions without an ID or
    /// of an unknown kind, and unknown attributes and elements.
    ///
    /// # Errors
    /// `transition_id`, `cluster-delay` or the ID of a synapse is missing.
    pub fn read(element: NodeRef<'_>) -> Result<Self, ReadError> {
        let mut reader = GraphReader::default();
        let settings = reader.settings(element)?;
        let synapses = element.elements().filter(|child| child.is("synapse"));
        let synapses: Result<Vec<Synapse>, ReadError> =
            synapses.map(|synapse| reader.synapse(synapse)).collect();
        let mut graph = Self { settings, synapses: synapses? };
        graph.resolve_inputs();
        Ok(graph)
    }

    /// Replaces each input that exactly repeats an action's header with that action's ID.
    fn resolve_inputs(&mut self) {
        let mut headers = BTreeMap::new();
        for action in self.synapses.iter().flat_map(|synapse| &synapse.actions) {
            headers.entry(action.header.id).or_insert_with(|| action.header.clone());
        }
        for input in self.synapses.iter_mut().flat_map(|synapse| &mut synapse.inputs) {
            if let SynapseInput::Inline(header) = input
                && headers.get(&header.id) == Some(&**header)
            {
                *input = SynapseInput::Action(header.id);
            }
        }
    }
}

/// Parses the parts of a graph, and allocates each distinct string only once.
#[derive(Default)]
struct GraphReader(BTreeSet<SharedStr>);

impl GraphReader {
    fn text(&mut self, text: &str) -> SharedStr {
        if let Some(existing) = self.0.get(text) {
            return existing.clone();
        }
        let new = SharedStr::from(text);
        self.0.insert(new.clone());
        new
    }

    fn attr(&mut self, element: NodeRef<'_>, name: &str) -> Option<SharedStr> {
        element.attr(name).map(|text| self.text(text))
    }

    fn settings(&mut self, element: NodeRef<'_>) -> Result<GraphSettings, ReadError> {
        let missing = |attribute| ReadError::MissingAttribute {
            element: element.name().to_owned(),
            attribute,
        };
        let id = element.attr("transition_id").ok_or_else(|| missing("transition_id"))?;
        Ok(GraphSettings {
            id: parse_i32(id).unwrap_or(1).max(0).unsigned_abs(),
            cluster_delay: self
                .attr(element, "cluster-delay")
                .ok_or_else(|| missing("cluster-delay"))?,
            stonith_timeout: self
                .attr(element, "fencing-timeout")
                .or_else(|| self.attr(element, "stonith-timeout")),
            has_fencing_names: element.attr("fencing-timeout").is_some(),
            failed_stop_offset: self.attr(element, "failed-stop-offset"),
            failed_start_offset: self.attr(element, "failed-start-offset"),
            batch_limit: self.attr(element, "batch-limit"),
            migration_limit: self.attr(element, "migration-limit"),
            recheck_by: element.attr("recheck-by").and_then(integer),
            valid_until: element.attr("valid-until").and_then(integer),
        })
    }

    fn synapse(&mut self, element: NodeRef<'_>) -> Result<Synapse, ReadError> {
        let id = element.attr("id").and_then(integer).and_then(|id| u32::try_from(id).ok());
        let id = id.ok_or(ReadError::InvalidSynapseId)?;
        let sets = children_named(element, "action_set");
        let actions = sets.flat_map(NodeRef::elements);
        let actions = actions.filter_map(|action| self.action(action)).collect();
        let triggers =
            children_named(element, "inputs").flat_map(|inputs| children_named(inputs, "trigger"));
        let inputs = triggers.flat_map(NodeRef::elements).filter_map(|input| self.header(input));
        let inputs = inputs.map(|header| SynapseInput::Inline(Box::new(header))).collect();
        let priority = element.attr("priority").and_then(parse_i32).unwrap_or(0).max(0);
        Ok(Synapse { id, priority, actions, inputs })
    }

    fn header(&mut self, element: NodeRef<'_>) -> Option<ActionHeader> {
        let kind = ActionKind::of_element(element.name())?;
        let id = u32::try_from(parse_i32(element.attr("id")?)?).ok()?;
        let uuid = self.attr(element, "on_node_uuid").unwrap_or_default();
        let node = self.attr(element, "on_node").map(|name| TargetNode { name, uuid });
        Some(ActionHeader {
            kind,
            mode: self.attr(element, "mode"),
            id,
            operation: element.attr("operation").unwrap_or_default().into(),
            key: self.attr(element, "operation_key").unwrap_or_default(),
            internal_key: self.attr(element, "internal_operation_key"),
            node,
            router: self.attr(element, "router_node"),
        })
    }

    fn action(&mut self, element: NodeRef<'_>) -> Option<Action> {
        let header = self.header(element)?;
        let mut action = Action {
            header,
            shutdown_lock: element.attr("shutdown-lock").and_then(integer),
            resource: None,
            attributes: Vec::new(),
            parameters: Vec::new(),
            downed: Vec::new(),
            maintenance: None,
        };
        for child in element.elements() {
            match child.name() {
                "attributes" => self.attributes(child, &mut action),
                "downed" => {
                    let ids = child.elements().filter_map(|node| self.attr(node, "id"));
                    action.downed = ids.collect();
                }
                "maintenance" => {
                    let nodes = child.elements().filter_map(|node| {
                        let in_maintenance = node.attr("node_in_maintenance") == Some("1");
                        self.attr(node, "id").map(|id| (id, in_maintenance))
                    });
                    action.maintenance = Some(nodes.collect());
                }
                _ => action.resource = action.resource.or_else(|| self.resource(child)),
            }
        }
        Some(action)
    }

    fn attributes(&mut self, element: NodeRef<'_>, action: &mut Action) {
        let pairs = element.attrs().map(|attr| (self.text(attr.name), self.text(attr.value)));
        action.attributes = pairs.collect();
        for child in element.elements().filter(|child| child.is("param")) {
            if let (Some(name), Some(value)) = (child.attr("name"), child.attr("value")) {
                let pair = (self.text(name), self.text(value));
                action.parameters.push(pair);
            }
        }
    }

    fn resource(&mut self, element: NodeRef<'_>) -> Option<ActionResource> {
        Some(ActionResource {
            element: self.text(element.name()),
            id: self.attr(element, "id")?,
            long_id: self.attr(element, "long-id"),
            class: self.attr(element, "class"),
            provider: self.attr(element, "provider"),
            agent: self.attr(element, "type"),
        })
    }
}

fn children_named<'d>(
    element: NodeRef<'d>,
    name: &'static str,
) -> impl Iterator<Item = NodeRef<'d>> {
    element.elements().filter(move |child| child.is(name))
}

impl ActionKind {
    fn of_element(name: &str) -> Option<Self> {
        [Self::Resource, Self::Pseudo, Self::Cluster]
            .into_iter()
            .find(|kind| kind.element() == name)
    }

    /// The name of the XML element for this kind of action.
    pub(crate) fn element(self) -> &'static str {
        match self {
            Self::Resource => "rsc_op",
            Self::Pseudo => "pseudo_event",
            Self::Cluster => "crm_event",
        }
    }
}
