//! Graphs from XML.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use ha_xml::NodeRef;
use pcmk_types::number::integer;

use crate::graph::{
    Action, Graph, Header, Input, Kind, Place, Resource, Settings, Synapse, Text, number,
};

/// Why something is no graph.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadError(String);

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invalid transition graph: {}", self.0)
    }
}

impl std::error::Error for ReadError {}

impl Graph {
    /// Reads `transition_graph`. Actions without a number or of an unknown kind
    /// are passed over, as in the reference; attributes and elements that a
    /// graph has not are as well.
    ///
    /// # Errors
    /// The number of the transition, of a synapse or the delay is missing.
    pub fn read(element: NodeRef<'_>) -> Result<Self, ReadError> {
        let mut texts = Texts::default();
        let settings = texts.settings(element)?;
        let synapses = element.elements().filter(|child| child.is("synapse"));
        let synapses: Result<Vec<Synapse>, ReadError> =
            synapses.map(|synapse| texts.synapse(synapse)).collect();
        let mut graph = Self { settings, synapses: synapses? };
        graph.tie_inputs();
        Ok(graph)
    }

    /// Inputs that are written as the action itself become its number.
    fn tie_inputs(&mut self) {
        let mut headers = BTreeMap::new();
        for action in self.synapses.iter().flat_map(|synapse| &synapse.actions) {
            headers.entry(action.header.id).or_insert_with(|| action.header.clone());
        }
        for input in self.synapses.iter_mut().flat_map(|synapse| &mut synapse.inputs) {
            if let Input::Other(header) = input
                && headers.get(&header.id) == Some(&**header)
            {
                *input = Input::Action(header.id);
            }
        }
    }
}

/// The same texts stand in many places and are kept once.
#[derive(Default)]
struct Texts(BTreeSet<Text>);

impl Texts {
    fn text(&mut self, text: &str) -> Text {
        if let Some(known) = self.0.get(text) {
            return known.clone();
        }
        let new = Text::from(text);
        self.0.insert(new.clone());
        new
    }

    fn attr(&mut self, element: NodeRef<'_>, name: &str) -> Option<Text> {
        element.attr(name).map(|text| self.text(text))
    }

    fn settings(&mut self, element: NodeRef<'_>) -> Result<Settings, ReadError> {
        let missing = |name: &str| ReadError(format!("{} has no {name}", element.name()));
        let id = element.attr("transition_id").ok_or_else(|| missing("transition_id"))?;
        Ok(Settings {
            id: number(id).unwrap_or(1).max(0).unsigned_abs(),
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
        })
    }

    fn synapse(&mut self, element: NodeRef<'_>) -> Result<Synapse, ReadError> {
        let id = element.attr("id").and_then(integer).and_then(|id| u32::try_from(id).ok());
        let id = id.ok_or_else(|| ReadError("a synapse has no valid id".to_string()))?;
        let sets = within(element, "action_set");
        let actions = sets.flat_map(NodeRef::elements);
        let actions = actions.filter_map(|action| self.action(action)).collect();
        let triggers = within(element, "inputs").flat_map(|inputs| within(inputs, "trigger"));
        let inputs = triggers.flat_map(NodeRef::elements).filter_map(|input| self.header(input));
        let inputs = inputs.map(|header| Input::Other(Box::new(header))).collect();
        let priority = element.attr("priority").and_then(number).unwrap_or(0).max(0);
        Ok(Synapse { id, priority, actions, inputs })
    }

    fn header(&mut self, element: NodeRef<'_>) -> Option<Header> {
        let kind = Kind::of_element(element.name())?;
        let id = u32::try_from(number(element.attr("id")?)?).ok()?;
        let uuid = self.attr(element, "on_node_uuid").unwrap_or_default();
        let node = self.attr(element, "on_node").map(|name| Place { name, uuid });
        Some(Header {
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
                        let within = node.attr("node_in_maintenance") == Some("1");
                        self.attr(node, "id").map(|id| (id, within))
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

    fn resource(&mut self, element: NodeRef<'_>) -> Option<Resource> {
        Some(Resource {
            element: self.text(element.name()),
            id: self.attr(element, "id")?,
            long_id: self.attr(element, "long-id"),
            class: self.attr(element, "class"),
            provider: self.attr(element, "provider"),
            agent: self.attr(element, "type"),
        })
    }
}

fn within<'d>(element: NodeRef<'d>, name: &'static str) -> impl Iterator<Item = NodeRef<'d>> {
    element.elements().filter(move |child| child.is(name))
}

impl Kind {
    fn of_element(name: &str) -> Option<Self> {
        [Self::Resource, Self::Pseudo, Self::Cluster]
            .into_iter()
            .find(|kind| kind.element() == name)
    }

    /// The name of its element.
    pub(crate) fn element(self) -> &'static str {
        match self {
            Self::Resource => "rsc_op",
            Self::Pseudo => "pseudo_event",
            Self::Cluster => "crm_event",
        }
    }
}
