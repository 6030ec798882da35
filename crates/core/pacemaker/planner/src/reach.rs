//! [PLAN-2] Which resources a node in doubt cannot hold, according to the location constraints.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use ha_xml::Document;
use pcmk_types::boolean::is_true;
use pcmk_types::key::clone_strip;
use sched_model::{Cluster, RscFlags, UnpackOptions};
use scheduler::{Plan, Reach};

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

/// For each remote node without a host, the primitives that were allowed there at any time since it
/// lost its host. A ban that is added later does not stop what the node may be running.
#[derive(Debug, Default)]
pub(crate) struct Permitted(BTreeMap<String, BTreeSet<String>>);

impl Permitted {
    /// The primitives that the cluster cannot have started on a remote node.
    pub(crate) fn banned_from(
        &mut self,
        node: &str,
        constraints: &Constraints<'_>,
    ) -> BTreeSet<String> {
        let permitted = self.0.entry(node.to_owned()).or_default();
        let (runs, others): (BTreeMap<_, _>, BTreeMap<_, _>) =
            constraints.reach_on(node).into_iter().partition(|(_, reach)| *reach == Reach::Start);
        permitted.extend(runs.into_keys());
        others.into_keys().filter(|id| !permitted.contains(id)).collect()
    }

    pub(crate) fn retain(&mut self, is_in_doubt: impl Fn(&str) -> bool) {
        self.0.retain(|node, _| is_in_doubt(node));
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
