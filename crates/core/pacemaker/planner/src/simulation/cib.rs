//! The simulated CIB: its version, quorum, tickets, node states and transient attributes.

use ha_xml::{Document, EditError, NodeId, NodeRef};
use pcmk_types::FeatureSet;
use pcmk_types::score::parse_score;

use super::error::SimulationError;

/// The `crm-debug-origin` of the entries that a simulation writes.
pub(super) const ORIGIN: &str = "crm_simulate";
const FENCING_ORIGIN: &str = "simulate_fencing_action";

/// A change of a node's membership. `crm_simulate` applies the changes in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NodeChange {
    /// The node joins the cluster.
    Up,
    /// The node shuts down cleanly.
    Down,
    /// The node leaves the membership unexpectedly.
    Fail,
}

/// A change of a ticket's state. `crm_simulate` applies the changes in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TicketChange {
    Grant,
    Revoke,
    Standby,
    Activate,
}

/// A copy of a CIB to which simulated events are applied.
///
/// Each change increments the CIB's version as the CIB manager would, so that a saved result has
/// the same version as upstream's.
#[derive(Debug)]
pub struct SimulatedCib {
    pub(super) document: Document,
    /// The feature set that new history entries record.
    pub(super) feature_set: FeatureSet,
    pub(super) index_seed: Option<u64>,
    adds_unknown_nodes: bool,
    is_changed: bool,
}

impl SimulatedCib {
    pub fn new(document: Document, feature_set: FeatureSet) -> Self {
        Self {
            document,
            feature_set,
            index_seed: None,
            adds_unknown_nodes: false,
            is_changed: false,
        }
    }

    /// Looks up resource histories in an ID index instead of scanning the document each time.
    /// `seed` should be random, so that an input cannot contain IDs that collide.
    #[must_use]
    pub fn with_index_seed(self, seed: u64) -> Self {
        Self { index_seed: Some(seed), ..self }
    }

    /// Makes all later events add a node that is not configured to the `nodes` section.
    pub fn add_unknown_nodes(&mut self) {
        self.adds_unknown_nodes = true;
    }

    pub fn document(&self) -> &Document {
        &self.document
    }

    pub fn into_document(self) -> Document {
        self.document
    }

    /// Whether the document differs from the one that the simulation began with.
    pub fn is_changed(&self) -> bool {
        self.is_changed
    }

    /// Continues with a copy that the caller has modified. The caller updates its version.
    pub fn replace_document(&mut self, document: Document) {
        self.document = document;
        self.is_changed = true;
    }

    /// Sets `have-quorum` to `value`, which is not validated.
    ///
    /// # Errors
    /// The document has reached a size limit.
    pub fn set_quorum(&mut self, value: &str) -> Result<(), SimulationError> {
        let root = self.document.root().id();
        if self.set_attrs(root, &[("have-quorum", value)])? {
            self.bump_num_updates()?;
        }
        Ok(())
    }

    /// Changes the state of a ticket, and creates that state if it is missing.
    ///
    /// # Errors
    /// The document has reached a size limit.
    pub fn change_ticket(&mut self, id: &str, change: TicketChange) -> Result<(), SimulationError> {
        let attribute = match change {
            TicketChange::Grant => ("granted", "true"),
            TicketChange::Revoke => ("granted", "false"),
            TicketChange::Standby => ("standby", "true"),
            TicketChange::Activate => ("standby", "false"),
        };
        let status = self.child_or_new(self.document.root().id(), "status", None)?;
        let tickets = self.child_or_new(status, "tickets", None)?;
        let state = self.child_with_id_or_new(tickets, "ticket_state", id)?;
        if self.set_attrs(state, &[attribute])? {
            self.bump_num_updates()?;
        }
        Ok(())
    }

    /// Changes the membership of a node.
    ///
    /// # Errors
    /// The node is unknown or has several states, or the document has reached a size limit.
    pub fn change_node(&mut self, node: &str, change: NodeChange) -> Result<(), SimulationError> {
        self.apply_node_change(node, change, ORIGIN)
    }

    /// Records that a node was fenced, which leaves the same state as a clean shutdown.
    pub(super) fn fence_node(&mut self, node: &str) -> Result<(), SimulationError> {
        self.apply_node_change(node, NodeChange::Down, FENCING_ORIGIN)
    }

    fn apply_node_change(
        &mut self,
        node: &str,
        change: NodeChange,
        origin: &str,
    ) -> Result<(), SimulationError> {
        let (in_ccm, crmd, join) = match change {
            NodeChange::Up => ("true", "online", "member"),
            NodeChange::Down => ("false", "offline", "down"),
            NodeChange::Fail => ("false", "online", "member"),
        };
        let attrs = [
            ("in_ccm", in_ccm),
            ("crmd", crmd),
            ("join", join),
            ("expected", join),
            ("crm-debug-origin", origin),
        ];
        let state = self.node_state(node, None)?;
        if self.set_attrs(state, &attrs)? {
            self.bump_num_updates()?;
        }
        if change == NodeChange::Down {
            self.erase_node_history(node)?;
        }
        Ok(())
    }

    /// Removes the resource history and the transient attributes of a node.
    fn erase_node_history(&mut self, node: &str) -> Result<(), SimulationError> {
        let state = self.node_state(node, None)?;
        for name in ["lrm", "transient_attributes"] {
            if let Some(section) = self.document.node(state).child(name).map(NodeRef::id) {
                self.document.remove(section)?;
                self.bump_num_updates()?;
            }
        }
        Ok(())
    }

    /// Returns the `node_state` element of a node, and creates it if it is missing. Without `id`,
    /// a new element gets the ID under which the CIB knows the node.
    pub(super) fn node_state(
        &mut self,
        node: &str,
        id: Option<&str>,
    ) -> Result<NodeId, SimulationError> {
        let spelling = self.spelling(node);
        let node = spelling.as_deref().unwrap_or(node);
        if self.adds_unknown_nodes {
            self.configure_node(node)?;
        }
        if let Some(state) = self.find_node_state("uname", node)? {
            return Ok(state);
        }
        let id = id.map(str::to_owned).or_else(|| self.node_id(node));
        let id = id.ok_or_else(|| SimulationError::UnknownNode { node: node.to_owned() })?;
        let state = match self.find_node_state("id", &id)? {
            Some(state) => state,
            None => {
                let status = self.child_or_new(self.document.root().id(), "status", None)?;
                self.add_child(status, "node_state", &[("id", &id)])?
            }
        };
        self.set_attrs(state, &[("uname", node)])?;
        self.bump_num_updates()?;
        Ok(state)
    }

    fn find_node_state(
        &self,
        attribute: &'static str,
        value: &str,
    ) -> Result<Option<NodeId>, SimulationError> {
        let status = self.document.root().child("status");
        let states = status.into_iter().flat_map(NodeRef::elements);
        let mut states = states
            .filter(|state| state.is("node_state") && state.attr(attribute) == Some(value))
            .map(NodeRef::id);
        match (states.next(), states.next()) {
            (_, Some(_)) => {
                Err(SimulationError::DuplicateNodeState { attribute, value: value.to_owned() })
            }
            (first, None) => Ok(first),
        }
    }

    /// How the CIB spells a node's name, since names are case-insensitive. An exact match wins.
    fn spelling(&self, name: &str) -> Option<String> {
        let root = self.document.root();
        let nodes = root.child("configuration").and_then(|section| section.child("nodes"));
        let entries = root.child("status").into_iter().chain(nodes).flat_map(NodeRef::elements);
        let names = entries.filter_map(|entry| entry.attr("uname"));
        let alike = names.filter(|known| known.eq_ignore_ascii_case(name));
        let known = alike.min_by_key(|known| *known != name).map(str::to_owned);
        // The ID of a remote or guest node is its name.
        known.or_else(|| self.node_id(name).filter(|id| id.eq_ignore_ascii_case(name)))
    }

    /// Adds a node to the `nodes` section unless it is there already. Its name is also its ID.
    fn configure_node(&mut self, node: &str) -> Result<(), EditError> {
        let mut all = self.document.root().descendants();
        if all.any(|known| known.is("node") && known.attr("uname") == Some(node)) {
            return Ok(());
        }
        let configuration = self.child_or_new(self.document.root().id(), "configuration", None)?;
        let nodes = self.child_or_new(configuration, "nodes", None)?;
        self.add_child(nodes, "node", &[("id", node), ("uname", node)])?;
        self.bump_epoch()
    }

    /// Looks up a node's ID by its name: in the `nodes` section, then among the resources that
    /// define remote and guest nodes, and last among the remote nodes of the status section.
    pub(super) fn node_id(&self, name: &str) -> Option<String> {
        let is_name = |text: Option<&str>| text.is_some_and(|text| text.eq_ignore_ascii_case(name));
        let root = self.document.root();
        let id = |found: NodeRef<'_>, attr: &str| found.attr(attr).map(str::to_owned);
        let configuration = root.child("configuration")?;
        let nodes = configuration.child("nodes").into_iter().flat_map(NodeRef::elements);
        let mut nodes = nodes.filter(|node| node.is("node") && is_name(node.attr("uname")));
        if let Some(node) = nodes.next() {
            let is_remote = node.attr("type").is_some_and(|t| t.eq_ignore_ascii_case("remote"));
            return id(node, if is_remote { "uname" } else { "id" });
        }
        let resources = configuration.child("resources").into_iter();
        for element in resources.flat_map(NodeRef::descendants) {
            let is_connection = element.is("primitive")
                && element.attr("provider") == Some("pacemaker")
                && element.attr("type") == Some("remote");
            if is_connection && is_name(element.attr("id")) {
                return id(element, "id");
            }
            if element.is("nvpair")
                && element.attr("name") == Some("remote-node")
                && is_name(element.attr("value"))
            {
                return id(element, "value");
            }
        }
        let states = root.child("status").into_iter().flat_map(NodeRef::elements);
        let mut states = states.filter(|state| state.attr("remote_node") == Some("true"));
        states.find(|state| is_name(state.attr("id"))).and_then(|state| id(state, "uname"))
    }

    /// The `id` attribute of a `node_state` element.
    pub(super) fn state_id(&self, state: NodeId) -> String {
        self.document.node(state).attr("id").unwrap_or_default().to_owned()
    }

    /// The value of a fail count attribute, or 0 if it is missing, invalid or set several times.
    pub(super) fn fail_count(&self, state: NodeId, name: &str) -> i32 {
        let attributes = self.document.node(state).child("transient_attributes");
        let pairs = attributes.into_iter().flat_map(NodeRef::descendants);
        let mut pairs = pairs.filter(|pair| pair.is("nvpair") && pair.attr("name") == Some(name));
        let first = pairs.next();
        match pairs.next() {
            None => first.and_then(|pair| parse_score(pair.attr("value")?)).unwrap_or(0),
            Some(_) => 0,
        }
    }

    /// Sets a transient attribute. The version stays the same, because the attribute is part of
    /// the same update as the operation result that follows it.
    pub(super) fn set_transient(
        &mut self,
        state: NodeId,
        name: &str,
        value: &str,
    ) -> Result<(), EditError> {
        let node_id = self.state_id(state);
        let sets = self.child_or_new(state, "transient_attributes", Some(&node_id))?;
        let set = self.child_or_new(sets, "instance_attributes", Some(&node_id))?;
        let set_id = self.document.node(set).attr("id").unwrap_or("nvpair");
        let pair_id = format!("{set_id}-{name}").replace([':', '#'], ".");
        let pair = self.child_with_id_or_new(set, "nvpair", &pair_id)?;
        self.set_attrs(pair, &[("name", name), ("value", value)])?;
        Ok(())
    }

    /// Increments the version for a change of the status section.
    pub(super) fn bump_num_updates(&mut self) -> Result<(), EditError> {
        self.set_version("num_updates", self.version("num_updates").saturating_add(1))
    }

    /// Increments the version for a change of the configuration.
    fn bump_epoch(&mut self) -> Result<(), EditError> {
        self.set_version("epoch", self.version("epoch").saturating_add(1))?;
        self.set_version("num_updates", 0)
    }

    fn version(&self, field: &str) -> i64 {
        self.document.root().attr(field).and_then(|text| text.parse().ok()).unwrap_or(0)
    }

    fn set_version(&mut self, field: &str, value: i64) -> Result<(), EditError> {
        self.is_changed = true;
        let root = self.document.root().id();
        self.document.set_attr(root, field, &value.to_string()).map(drop)
    }

    /// Sets attributes in order, and returns whether any of them changed.
    pub(super) fn set_attrs(
        &mut self,
        element: NodeId,
        attrs: &[(&str, &str)],
    ) -> Result<bool, EditError> {
        let mut changed = false;
        for (name, value) in attrs {
            if self.document.node(element).attr(name) != Some(*value) {
                self.document.set_attr(element, name, value)?;
                changed = true;
            }
        }
        Ok(changed)
    }

    pub(super) fn add_child(
        &mut self,
        parent: NodeId,
        name: &str,
        attrs: &[(&str, &str)],
    ) -> Result<NodeId, EditError> {
        let child = self.document.add_element(parent, name)?;
        self.set_attrs(child, attrs)?;
        Ok(child)
    }

    /// The first child of this name, whatever its ID. A missing one is created with `new_id`.
    pub(super) fn child_or_new(
        &mut self,
        parent: NodeId,
        name: &str,
        new_id: Option<&str>,
    ) -> Result<NodeId, EditError> {
        match self.document.node(parent).child(name).map(NodeRef::id) {
            Some(child) => Ok(child),
            None => self.add_child(parent, name, new_id.map(|id| ("id", id)).as_slice()),
        }
    }

    /// The first child with this name and this ID. A missing one is created.
    pub(super) fn child_with_id_or_new(
        &mut self,
        parent: NodeId,
        name: &str,
        id: &str,
    ) -> Result<NodeId, EditError> {
        match self.document.node(parent).child_with_id(name, id).map(NodeRef::id) {
            Some(child) => Ok(child),
            None => self.add_child(parent, name, &[("id", id)]),
        }
    }
}
