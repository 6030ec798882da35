//! [PLAN-2] Which resources a node in doubt cannot hold, according to the location constraints.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use cib_status::{NodeState, nodes};
use ha_xml::{Document, NodeRef};
use pcmk_types::boolean::is_true;
use pcmk_types::key::clone_strip;
use sched_model::{Cluster, RscFlags, UnpackOptions};
use scheduler::{Plan, Reach};

use crate::notable::Notable;
use crate::status::{is_unprobed, may_be_active};

/// Reads the constraints when they are first needed, because most inputs have no node in doubt.
pub(crate) struct Constraints<'a> {
    cib: &'a Document,
    unpack_options: UnpackOptions,
    plan: OnceCell<Option<Plan>>,
}

impl<'a> Constraints<'a> {
    pub(crate) fn new(cib: &'a Document, unpack_options: UnpackOptions) -> Self {
        Self { cib, unpack_options, plan: OnceCell::new() }
    }

    /// The primitives that are neither allowed nor probed on a node.
    pub(crate) fn kept_off(&self, node: &str) -> BTreeSet<String> {
        let all = self.reach_on(node).into_iter();
        all.filter(|(_, reach)| *reach == Reach::Nothing).map(|(id, _)| id).collect()
    }

    /// Whether the configuration keeps the cluster from acting on a primitive on a node.
    pub(crate) fn is_unmanaged_on(&self, rsc: &str, node: &str) -> bool {
        self.plan().is_some_and(|plan| {
            let maintenance = plan.node_named(node).and_then(|it| plan.own_attr(it, "maintenance"));
            let found = plan.resources.iter().find(|it| *it.def.id == *clone_strip(rsc));
            is_true(maintenance) || found.is_some_and(|it| !it.is(RscFlags::MANAGED))
        })
    }

    fn reach_on(&self, node: &str) -> BTreeMap<String, Reach> {
        let reach = |plan: &Plan| Some(plan.reach_on(plan.node_named(node)?));
        self.plan().and_then(reach).unwrap_or_default()
    }

    fn plan(&self) -> Option<&Plan> {
        let read = || {
            Cluster::unpack_with_options(&without_status(self.cib), self.unpack_options)
                .ok()
                .map(Plan::check)
        };
        self.plan.get_or_init(read).as_ref()
    }
}

/// What remote nodes may be running despite a ban, which stops nothing by itself.
#[derive(Debug, Default)]
pub(crate) struct Permitted {
    /// For each node without a host, the primitives that were allowed there at any time since it
    /// lost its host.
    allowed: BTreeMap<String, BTreeSet<String>>,
    /// For each node, the histories that may have been active when they last had a result.
    active: BTreeMap<String, BTreeSet<String>>,
    /// The nodes whose permanent attributes are older than the loss of their hosts.
    pub(crate) unchanged_since_loss: BTreeSet<String>,
}

impl Permitted {
    /// Remembers the active resources, because a new connection erases their entries (REM-4).
    pub(crate) fn update_active(&mut self, cib: NodeRef<'_>, notable: &Notable) {
        let mut earlier = std::mem::take(&mut self.active);
        for node in nodes(cib).filter(|node| node.is_remote()) {
            let mut ids = earlier.remove(node.id()).unwrap_or_default();
            ids.retain(|id| node.history(id).is_some_and(is_unprobed));
            ids.extend(notable.on(node).filter(|it| may_be_active(*it)).map(|it| it.id().into()));
            if !ids.is_empty() {
                self.active.insert(node.id().to_owned(), ids);
            }
        }
    }

    /// The primitives that the cluster cannot have started on a remote node.
    pub(crate) fn banned_from(
        &mut self,
        node: &str,
        constraints: &Constraints<'_>,
    ) -> BTreeSet<String> {
        let permitted = self.allowed.entry(node.to_owned()).or_default();
        let was_in_standby =
            self.unchanged_since_loss.contains(node) && is_in_standby(constraints.cib.root(), node);
        let all = constraints.reach_on(node).into_iter();
        let (runs, others): (BTreeMap<_, _>, BTreeMap<_, _>) =
            all.partition(|(_, reach)| *reach == Reach::Start && !was_in_standby);
        permitted.extend(runs.into_keys());
        let mut banned: BTreeSet<_> = others.into_keys().collect();
        for id in self.active.get(node).into_iter().flatten() {
            banned.remove(clone_strip(id));
        }
        &banned - permitted
    }

    pub(crate) fn retain(&mut self, is_in_doubt: impl Fn(&str) -> bool) {
        self.allowed.retain(|node, _| is_in_doubt(node));
    }
}

/// Whether a remote node's permanent attributes put it in standby at all times, and its history shows
/// every action that began before that.
fn is_in_standby(cib: NodeRef<'_>, name: &str) -> bool {
    let is_standby = |it: &NodeRef<'_>| it.attr("name") == Some("standby");
    let configuration = cib.child("configuration");
    let entries =
        configuration.and_then(|it| it.child("nodes")).into_iter().flat_map(NodeRef::elements);
    let own = entries.filter(|it| it.attr("uname") == Some(name));
    let elements: Vec<_> = own.flat_map(NodeRef::descendants).collect();
    let is_plain = |it: &NodeRef<'_>| {
        !it.is("rule")
            && it.attr("id-ref").is_none()
            && (!is_standby(it) || is_true(it.attr("value")))
    };
    let has_complete_history = |state: NodeState<'_>| {
        let mut transient =
            state.0.child("transient_attributes").into_iter().flat_map(NodeRef::descendants);
        !transient.any(|it| is_standby(&it))
            && state.histories().next().is_some()
            && !state.histories().any(is_unprobed)
    };
    let omits_pending = |it: NodeRef<'_>| {
        let is_pair = it.attr("name") == Some("record-pending");
        let value = if is_pair { it.attr("value") } else { it.attr("record-pending") };
        let is_of_monitor = |it: NodeRef<'_>| it.is("op") && it.attr("name") == Some("monitor");
        let mut owners = std::iter::successors(Some(it), |it| it.parent());
        value.is_some() && !is_true(value) && !owners.any(is_of_monitor)
    };
    elements.iter().any(is_standby)
        && elements.iter().all(is_plain)
        && nodes(cib).find(|it| it.id() == name).is_some_and(has_complete_history)
        && !configuration.into_iter().flat_map(NodeRef::descendants).any(omits_pending)
}

/// A CIB with an empty status section.
pub(crate) fn without_status(cib: &Document) -> Document {
    let mut copy = Document::new("cib").expect("a valid name");
    let root = copy.root().id();
    cib.root().attrs().for_each(|it| cib_status::set(&mut copy, root, it.name, it.value));
    if let Some(configuration) = cib.root().child("configuration") {
        // The element fits, because it has the same depth as before.
        let _ = copy.insert_copy(root, None, configuration);
    }
    copy
}
