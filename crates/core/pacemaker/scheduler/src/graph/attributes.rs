//! The attributes of an action in the graph: its parameters and meta-attributes, its resource, and
//! the nodes that it takes down.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use pcmk_types::Task;
use sched_model::digest::{is_parameter_name, meta_name};
use sched_model::{ActionIdx, ResourceKind, RscFlags, RscIdx};
use transition::{ActionResource, SharedStr};

use super::GraphBuilder;

/// Names and values.
type Pairs = Vec<(SharedStr, SharedStr)>;

/// No further node attributes are added to a fencing action once it has this many attributes,
/// because an XML element can have only a limited number. Neither the controller nor the fencer
/// reads the node attributes.
const MAX_FENCING_ATTRIBUTES: usize = 512;

/// Interns the strings that many actions share.
#[derive(Debug, Default)]
pub(crate) struct StringPool {
    /// Maps a meta-attribute's name to its `CRM_meta_` form, or to `None` if the graph omits it.
    meta: BTreeMap<SharedStr, Option<SharedStr>>,
    other: BTreeSet<SharedStr>,
    feature_set: Option<SharedStr>,
}

impl StringPool {
    fn meta_name(&mut self, name: &str) -> Option<SharedStr> {
        if let Some(cached) = self.meta.get(name) {
            return cached.clone();
        }
        let new = (!name.contains(['#', ':'])).then(|| SharedStr::from(meta_name(name)));
        let new = new.filter(|new| is_parameter_name(new));
        self.meta.insert(name.into(), new.clone());
        new
    }

    pub(crate) fn intern(&mut self, text: &str) -> SharedStr {
        if let Some(cached) = self.other.get(text) {
            return Arc::clone(cached);
        }
        let new = SharedStr::from(text);
        self.other.insert(Arc::clone(&new));
        new
    }
}

/// Collects the attributes of one action. The first value for a name wins.
struct Attributes<'a> {
    strings: &'a mut StringPool,
    by_name: BTreeMap<SharedStr, SharedStr>,
    /// The parameters whose names begin with a digit, and so cannot be XML attributes.
    numbered: Pairs,
}

impl Attributes<'_> {
    fn add(&mut self, name: &SharedStr, value: &SharedStr) {
        if !self.by_name.contains_key(name) {
            self.by_name.insert(Arc::clone(name), Arc::clone(value));
        }
    }

    fn add_parameter(&mut self, name: &SharedStr, value: &SharedStr) {
        if name.starts_with(|c: char| c.is_ascii_digit()) {
            if !self.numbered.iter().any(|(existing, _)| existing == name) {
                self.numbered.push((Arc::clone(name), Arc::clone(value)));
            }
        } else if is_parameter_name(name) {
            self.add(name, value);
        }
    }

    fn add_meta(&mut self, name: &str, value: &SharedStr) {
        if let Some(name) = self.strings.meta_name(name) {
            self.add(&name, value);
        }
    }

    /// Adds a meta-attribute, or replaces it.
    fn set_meta(&mut self, name: &str, value: &str) {
        if let Some(name) = self.strings.meta_name(name) {
            self.by_name.insert(name, self.strings.intern(value));
        }
    }
}

impl GraphBuilder<'_> {
    /// Returns an action's attributes, and separately the parameters whose names begin with a
    /// digit.
    pub(super) fn graph_attributes(&mut self, idx: ActionIdx) -> (Pairs, Pairs) {
        let (rsc, node) = (self.cluster.actions[idx].rsc, self.cluster.actions[idx].node);
        let of_rsc = rsc
            .filter(|rsc| node.is_some() || self.cluster[*rsc].kind() == ResourceKind::Primitive);
        let params = of_rsc.map(|rsc| self.cluster.params(rsc, node));
        let mut strings = std::mem::take(&mut self.strings);
        let feature_set = strings.intern("crm_feature_set");
        let version =
            strings.feature_set.get_or_insert_with(|| self.cluster.feature_set.to_string().into());
        let by_name = BTreeMap::from([(feature_set, Arc::clone(version))]);
        let mut attributes = Attributes { strings: &mut strings, by_name, numbered: Vec::new() };
        let action = &self.cluster.actions[idx];
        for (name, value) in &action.params {
            attributes.add_parameter(name, value);
        }
        // [LRM-6] A node cannot tell these from the resource's parameters.
        let own: Vec<&str> = action.params.keys().map(|name| &**name).collect();
        if !own.is_empty() && self.cluster.verdict.is_planned {
            attributes.set_meta("op_parameters", &own.join(" "));
        }
        for (name, value) in params.iter().flat_map(|params| params.iter()) {
            attributes.add_parameter(name, value);
        }
        self.add_action_meta(idx, &mut attributes);
        if let Some(rsc) = rsc {
            let mut outer = Some(rsc);
            while let Some(rsc) = outer {
                match self.cluster[rsc].kind() {
                    ResourceKind::Primitive => self.add_primitive_meta(rsc, &mut attributes),
                    ResourceKind::Clone => self.add_clone_meta(rsc, &mut attributes),
                    ResourceKind::Group | ResourceKind::Bundle => {}
                }
                outer = self.cluster[rsc].parent;
            }
            self.add_guest_meta(idx, rsc, &mut attributes);
        } else if let Some(node) = node.filter(|_| action.task == Task::Stonith)
            && !self.cluster.feature_set.has_pacemaker_3_graph()
        {
            for (name, value) in &self.cluster[node].attrs {
                if attributes.by_name.len() >= MAX_FENCING_ATTRIBUTES {
                    break;
                }
                attributes.add_meta(name, value);
            }
        }
        let Attributes { by_name, numbered, .. } = attributes;
        self.strings = strings;
        (by_name.into_iter().collect(), numbered)
    }

    fn add_action_meta(&self, idx: ActionIdx, attributes: &mut Attributes<'_>) {
        let action = &self.cluster.actions[idx];
        if let Some(node) = action.graph_node {
            attributes.add_meta("on_node", &self.cluster[node].name);
            attributes.add_meta("on_node_uuid", &self.cluster[node].id);
        }
        if let Some(rc) = action.expected_rc {
            let rc = attributes.strings.intern(rc);
            attributes.add_meta("op_target_rc", &rc);
        }
        for (name, value) in action.meta.iter() {
            attributes.add_meta(name, value);
        }
    }

    fn add_primitive_meta(&self, rsc: RscIdx, attributes: &mut Attributes<'_>) {
        for name in ["clone", "remote-node"] {
            if let Some(value) = self.cluster[rsc].meta(name) {
                attributes.set_meta(name, value);
            }
        }
        let mut outer = Some(rsc);
        while let Some(idx) = outer {
            if let Some(container) = self.cluster[idx].container {
                attributes.set_meta("container", &self.cluster[container].id);
            }
            outer = self.cluster[idx].parent;
        }
        if let Some(ip) = self.cluster[rsc].meta("external-ip") {
            attributes.by_name.insert("pcmk_external_ip".into(), ip.into());
        }
    }

    fn add_clone_meta(&self, rsc: RscIdx, attributes: &mut Attributes<'_>) {
        let resource = &self.cluster[rsc];
        let Some(clone) = resource.as_clone() else { return };
        let word = |flag| if resource.is(flag) { "true" } else { "false" };
        attributes.set_meta("globally-unique", word(RscFlags::UNIQUE));
        attributes.set_meta("notify", word(RscFlags::NOTIFY));
        attributes.set_meta("clone-max", &clone.max.to_string());
        attributes.set_meta("clone-node-max", &clone.node_max.to_string());
        if resource.is(RscFlags::PROMOTABLE) {
            for name in ["promoted-max", "master-max"] {
                attributes.set_meta(name, &clone.promoted_max.to_string());
            }
            for name in ["promoted-node-max", "master-node-max"] {
                attributes.set_meta(name, &clone.promoted_node_max.to_string());
            }
        }
    }

    /// Adds the physical host and `container-attribute-target` to an action on a guest node.
    fn add_guest_meta(&self, idx: ActionIdx, rsc: RscIdx, attributes: &mut Attributes<'_>) {
        let action = &self.cluster.actions[idx];
        let Some(container) = action.node.and_then(|node| self.cluster.guest_container(node))
        else {
            return;
        };
        let task = match action.task {
            Task::Notify | Task::Notified => action.notify_operation(),
            _ => action.task.clone(),
        };
        let host = match task {
            Task::Stop | Task::Stopped | Task::Demote | Task::Demoted => {
                self.cluster.current_node(self.cluster.current_container(container))
            }
            Task::Start | Task::Running | Task::Monitor | Task::Promote | Task::Promoted => {
                self.cluster[container].assigned_node()
            }
            _ => None,
        };
        if let Some(host) = host {
            if let Some(target) = self.cluster[rsc].meta.get("container-attribute-target") {
                attributes.add_meta("container-attribute-target", target);
            }
            attributes.add_meta("physical-host", &self.cluster[host].name);
        }
    }

    /// The resource element of an action. An anonymous clone instance is written under the ID of
    /// its definition, and its history name or instance ID becomes the long ID.
    pub(super) fn graph_resource(&self, rsc: RscIdx) -> ActionResource {
        let resource = &self.cluster[rsc];
        let name = resource.history_name.as_ref();
        let (id, long_id) = match name {
            Some(name) if resource.is(RscFlags::REMOVED) => {
                (Arc::clone(name), Some(Arc::clone(&resource.id)))
            }
            _ if resource.is(RscFlags::UNIQUE) => (Arc::clone(&resource.id), None),
            _ => {
                let id = &resource.def.id;
                let long = name.filter(|name| *name != id).unwrap_or(&resource.id);
                (Arc::clone(id), Some(Arc::clone(long)))
            }
        };
        let meta = |name: &str| resource.meta.get(name).cloned();
        ActionResource {
            element: Arc::clone(&resource.def.element),
            id,
            long_id,
            class: meta("class"),
            provider: meta("provider"),
            agent: meta("type"),
        }
    }

    /// The IDs of the nodes that are expected to leave because of an action.
    pub(super) fn downed(&self, idx: ActionIdx) -> Vec<SharedStr> {
        let action = &self.cluster.actions[idx];
        let Some(node) = self.graph_node(idx) else { return Vec::new() };
        let own = Arc::clone(&self.cluster[node].id);
        match action.task {
            Task::DoShutdown => vec![own],
            Task::Stonith => {
                let op = action.meta("stonith_action");
                if !matches!(op, Some("off" | "reboot" | "poweroff")) {
                    return Vec::new();
                }
                let mut down = vec![own];
                if self.cluster.have_remote_nodes {
                    // Fencing a host also takes down its guests.
                    for rsc in self.cluster[node].running.iter().copied() {
                        if self.cluster[rsc].is_remote_connection
                            && self.cluster[rsc].container.is_some()
                        {
                            let guest = self.cluster.node_named(&self.cluster[rsc].id);
                            down.extend(guest.map(|guest| Arc::clone(&self.cluster[guest].id)));
                        }
                    }
                }
                down
            }
            Task::Stop => {
                let Some(rsc) = action.rsc.filter(|rsc| self.cluster[*rsc].is_remote_connection)
                else {
                    return Vec::new();
                };
                let migrates = action.before.iter().any(|input| {
                    let input = &self.cluster.actions[input.action];
                    input.rsc == Some(rsc) && input.task == Task::MigrateFrom
                });
                if migrates { Vec::new() } else { vec![Arc::clone(&self.cluster[rsc].id)] }
            }
            _ => Vec::new(),
        }
    }
}
