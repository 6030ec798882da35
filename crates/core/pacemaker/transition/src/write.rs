//! Writes a transition graph as XML.

use std::collections::BTreeMap;

use ha_xml::{Document, EditError, NodeId};

use crate::graph::{
    Action, ActionHeader, ActionResource, Graph, GraphSettings, SharedStr, SynapseInput,
};

impl Graph {
    /// Writes the graph as a new document.
    ///
    /// # Errors
    /// A name or value cannot be represented in XML.
    pub fn to_document(&self) -> Result<Document, EditError> {
        let mut document = Document::new("transition_graph")?;
        let root = document.root().id();
        self.fill(&mut document, root)?;
        Ok(document)
    }

    /// Appends the graph to `parent` as its last child.
    ///
    /// # Errors
    /// As [`Graph::to_document`].
    pub fn write_into(&self, document: &mut Document, parent: NodeId) -> Result<(), EditError> {
        let element = document.add_element(parent, "transition_graph")?;
        self.fill(document, element)
    }

    fn fill(&self, document: &mut Document, element: NodeId) -> Result<(), EditError> {
        let mut headers = BTreeMap::new();
        for action in self.synapses.iter().flat_map(|synapse| &synapse.actions) {
            headers.entry(action.header.id).or_insert(&action.header);
        }
        let mut writer = Writer { document, headers };
        writer.settings(element, &self.settings)?;
        for synapse in &self.synapses {
            let synapse_element = writer.document.add_element(element, "synapse")?;
            writer.set(synapse_element, "id", &synapse.id.to_string())?;
            if synapse.priority > 0 {
                writer.set(synapse_element, "priority", &synapse.priority.to_string())?;
            }
            let set = writer.document.add_element(synapse_element, "action_set")?;
            for action in &synapse.actions {
                writer.action(set, action)?;
            }
            let inputs = writer.document.add_element(synapse_element, "inputs")?;
            for input in &synapse.inputs {
                writer.input(inputs, input)?;
            }
        }
        Ok(())
    }
}

struct Writer<'d, 'g> {
    document: &'d mut Document,
    headers: BTreeMap<u32, &'g ActionHeader>,
}

impl Writer<'_, '_> {
    fn set(&mut self, element: NodeId, name: &str, value: &str) -> Result<(), EditError> {
        self.document.set_attr(element, name, value).map(|_| ())
    }

    fn set_optional(
        &mut self,
        element: NodeId,
        name: &str,
        value: Option<&SharedStr>,
    ) -> Result<(), EditError> {
        value.map_or(Ok(()), |value| self.set(element, name, value))
    }

    fn settings(&mut self, element: NodeId, settings: &GraphSettings) -> Result<(), EditError> {
        self.set(element, "cluster-delay", &settings.cluster_delay)?;
        let timeout =
            if settings.has_fencing_names { "fencing-timeout" } else { "stonith-timeout" };
        self.set_optional(element, timeout, settings.stonith_timeout.as_ref())?;
        self.set_optional(element, "failed-stop-offset", settings.failed_stop_offset.as_ref())?;
        self.set_optional(element, "failed-start-offset", settings.failed_start_offset.as_ref())?;
        self.set_optional(element, "batch-limit", settings.batch_limit.as_ref())?;
        self.set(element, "transition_id", &settings.id.to_string())?;
        self.set_optional(element, "migration-limit", settings.migration_limit.as_ref())?;
        [("recheck-by", settings.recheck_by), ("valid-until", settings.valid_until)]
            .into_iter()
            .filter_map(|(name, time)| Some((name, time?)))
            .try_for_each(|(name, time)| self.set(element, name, &time.to_string()))
    }

    fn input(&mut self, inputs: NodeId, input: &SynapseInput) -> Result<(), EditError> {
        let header = match input {
            SynapseInput::Inline(header) => header,
            // An ID that is not in the graph has no header to write.
            SynapseInput::Action(id) => match self.headers.get(id) {
                Some(header) => *header,
                None => return Ok(()),
            },
        };
        let header = header.clone();
        let trigger = self.document.add_element(inputs, "trigger")?;
        self.header(trigger, &header).map(|_| ())
    }

    fn header(&mut self, parent: NodeId, header: &ActionHeader) -> Result<NodeId, EditError> {
        let element = self.document.add_element(parent, header.kind.element())?;
        self.set_optional(element, "mode", header.mode.as_ref())?;
        self.set(element, "id", &header.id.to_string())?;
        self.set(element, "operation", header.operation.as_str())?;
        self.set(element, "operation_key", &header.key)?;
        self.set_optional(element, "internal_operation_key", header.internal_key.as_ref())?;
        if let Some(node) = &header.node {
            self.set(element, "on_node", &node.name)?;
            self.set(element, "on_node_uuid", &node.uuid)?;
        }
        self.set_optional(element, "router_node", header.router.as_ref())?;
        Ok(element)
    }

    fn action(&mut self, set: NodeId, action: &Action) -> Result<(), EditError> {
        let element = self.header(set, &action.header)?;
        if let Some(since) = action.shutdown_lock {
            self.set(element, "shutdown-lock", &since.to_string())?;
        }
        if let Some(resource) = &action.resource {
            self.resource(element, resource)?;
        }
        let attributes = self.document.add_element(element, "attributes")?;
        for (name, value) in &action.attributes {
            self.set(attributes, name, value)?;
        }
        for (name, value) in &action.parameters {
            let parameter = self.document.add_element(attributes, "param")?;
            self.set(parameter, "name", name)?;
            self.set(parameter, "value", value)?;
        }
        if !action.downed.is_empty() {
            let downed = self.document.add_element(element, "downed")?;
            for id in &action.downed {
                let node = self.document.add_element(downed, "node")?;
                self.set(node, "id", id)?;
            }
        }
        self.maintenance(element, action)
    }

    fn maintenance(&mut self, element: NodeId, action: &Action) -> Result<(), EditError> {
        let Some(nodes) = &action.maintenance else { return Ok(()) };
        let maintenance = self.document.add_element(element, "maintenance")?;
        for (id, in_maintenance) in nodes {
            let node = self.document.add_element(maintenance, "node")?;
            self.set(node, "id", id)?;
            self.set(node, "node_in_maintenance", if *in_maintenance { "1" } else { "0" })?;
        }
        Ok(())
    }

    fn resource(&mut self, element: NodeId, resource: &ActionResource) -> Result<(), EditError> {
        let resource_element = self.document.add_element(element, &resource.element)?;
        self.set(resource_element, "id", &resource.id)?;
        self.set_optional(resource_element, "long-id", resource.long_id.as_ref())?;
        self.set_optional(resource_element, "class", resource.class.as_ref())?;
        self.set_optional(resource_element, "provider", resource.provider.as_ref())?;
        self.set_optional(resource_element, "type", resource.agent.as_ref())
    }
}
