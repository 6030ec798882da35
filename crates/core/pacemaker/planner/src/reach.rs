//! [PLAN-2] Which resources a node in doubt cannot hold, according to the location constraints.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use cib_status::{Held, Verdict, nodes};
use ha_xml::{Document, NodeRef};
use pcmk_types::boolean::is_true;
use pcmk_types::key::clone_strip;
use sched_model::attributes::Attrs;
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

    /// The primitives that may run on a node.
    pub(crate) fn allowed_on(&self, node: &str) -> BTreeSet<String> {
        let all = self.reach_on(node).into_iter();
        all.filter(|(_, reach)| *reach == Reach::Start).map(|(id, _)| id).collect()
    }

    /// The primitives that need a ticket in order to start, or to be promoted.
    pub(crate) fn needing_ticket(&self, ticket: &str, held: Held) -> BTreeSet<String> {
        let find = |plan: &Plan| plan.needing_ticket(ticket, held == Held::Promotion);
        self.plan().map(find).unwrap_or_default()
    }

    /// Whether the configuration keeps the cluster from acting on a primitive on a node.
    pub(crate) fn is_unmanaged_on(&self, rsc: &str, node: &str) -> bool {
        self.plan().is_some_and(|plan| {
            let maintenance = plan.node_named(node).and_then(|it| plan.own_attr(it, "maintenance"));
            let found = plan.resources.iter().find(|it| *it.def.id == *clone_strip(rsc));
            is_true(maintenance) || found.is_some_and(|it| !it.is(RscFlags::MANAGED))
        })
    }

    /// How many instances may be active, or promoted, under one ID in the history. `None` for a
    /// resource that is not configured or is in a bundle.
    pub(crate) fn limit(&self, rsc: &str, as_promoted: bool) -> Option<usize> {
        let plan = self.plan()?;
        let top = plan.uber_parent(*plan.first_instances.get(clone_strip(rsc))?);
        match plan[top].as_clone() {
            _ if plan[top].as_bundle().is_some() => None,
            // Each instance of a unique clone has an ID of its own.
            Some(clone) if rsc == clone_strip(rsc) => {
                usize::try_from(if as_promoted { clone.promoted_max } else { clone.max }.max(1))
                    .ok()
            }
            _ => Some(1),
        }
    }

    /// The parameters of a remote node's connection on each cluster node.
    pub(crate) fn connection_parameters(&self, id: &str) -> Vec<Attrs> {
        let evaluate = |plan: &Plan| {
            let rsc = plan.find(id).filter(|rsc| plan[*rsc].is_remote_connection)?;
            let hosts = plan.node_order.iter().filter(|node| !plan[**node].is_remote());
            Some(hosts.map(|host| plan.evaluate_params(rsc, Some(*host))).collect())
        };
        self.plan().and_then(evaluate).unwrap_or_default()
    }

    fn reach_on(&self, node: &str) -> BTreeMap<String, Reach> {
        let reach = |plan: &Plan| Some(plan.reach_on(plan.node_named(node)?));
        self.plan().and_then(reach).unwrap_or_default()
    }

    fn plan(&self) -> Option<&Plan> {
        let read = || {
            // The constraints must be read as in the DC's input.
            let mut input = without_status(self.cib);
            let root = input.root().id();
            cib_status::add(&mut input, root, "status", &[]);
            Verdict::default().write(&mut input);
            Cluster::unpack_with_options(&input, self.unpack_options).ok().map(Plan::check)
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

    /// Keeps a ban from applying to a resource while the node has no host.
    pub(crate) fn allow(&mut self, node: &str, rsc: &str) {
        self.allowed.entry(node.to_owned()).or_default().insert(clone_strip(rsc).to_owned());
    }

    /// The primitives that the cluster cannot have started on a remote node.
    pub(crate) fn banned_from(
        &mut self,
        node: &str,
        constraints: &Constraints<'_>,
    ) -> BTreeSet<String> {
        let permitted = self.allowed.entry(node.to_owned()).or_default();
        let (runs, others): (BTreeMap<_, _>, BTreeMap<_, _>) =
            constraints.reach_on(node).into_iter().partition(|(_, reach)| *reach == Reach::Start);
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
