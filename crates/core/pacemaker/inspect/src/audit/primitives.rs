//! The configured primitives and their agents, as the checks of the configuration see them.

use std::collections::BTreeSet;
use std::sync::Arc;

use agents::{Metadata, Standard};
use ha_xml::Document;
use pcmk_types::secret::CIB_SECRET;
use sched_model::attributes::{Attrs, get_attr};
use sched_model::definition::ResourceDefinition;
use sched_model::role::Discovery;
use sched_model::{NodeIdx, RscFlags, RscIdx};
use scheduler::Plan;

use crate::audit::{Evidence, section, subtree};

/// The class, provider and type of an agent.
pub type AgentSpec<'a> = (&'a str, Option<&'a str>, &'a str);

/// What this machine knows about an agent.
#[derive(Clone, Debug)]
pub enum AgentLookup {
    Described(Arc<AgentDescription>),
    /// The agent is not installed, although its provider or an agent with a similar name is.
    Unknown {
        similar: Option<String>,
    },
    /// The agent has no usable metadata here, but it may exist on the cluster's nodes.
    Unavailable,
}

/// An agent's metadata.
#[derive(Debug)]
pub struct AgentDescription {
    pub(crate) metadata: Metadata,
    /// The old and the new name of each renamed parameter.
    pub(crate) renamed: Vec<[String; 2]>,
}

/// One instance of a configured primitive.
pub(crate) struct Primitive<'a> {
    pub(crate) rsc: RscIdx,
    pub(crate) def: Arc<ResourceDefinition>,
    pub(crate) agent: String,
    pub(crate) description: Option<&'a AgentDescription>,
    /// The nodes that its location constraints allow.
    pub(crate) nodes: BTreeSet<Arc<str>>,
    params: Arc<Attrs>,
}

/// The full name of an agent, such as `ocf:heartbeat:IPaddr2`.
pub fn agent_name((class, provider, name): AgentSpec<'_>) -> String {
    [Some(class), provider, Some(name)].into_iter().flatten().collect::<Vec<_>>().join(":")
}

/// The agents that the primitives and templates of a CIB name.
pub fn agents_in(cib: &Document) -> BTreeSet<AgentSpec<'_>> {
    let all = section(cib, "resources")
        .flat_map(subtree)
        .filter(|it| it.is("primitive") || it.is("template"));
    all.filter_map(|it| Some((it.attr("class")?, it.attr("provider"), it.attr("type")?))).collect()
}

impl AgentLookup {
    /// Reads the output of an agent's `meta-data` action.
    pub fn parse(text: &str) -> Option<Self> {
        let metadata = Metadata::parse(Standard::Ocf, text).ok()?.metadata;
        let document = agents::recover(text.as_bytes()).ok()?.document;
        let parameters = document.root().descendants().filter(|it| it.is("parameter"));
        let renamed = parameters.filter_map(|it| {
            let name = it.attr("name")?;
            let names = match it.attr("obsoletes") {
                Some(old) => [old, name],
                None => [name, it.child("deprecated")?.child("replaced-with")?.attr("name")?],
            };
            Some(names.map(str::to_owned))
        });
        Some(Self::Described(Arc::new(AgentDescription { metadata, renamed: renamed.collect() })))
    }

    pub(crate) fn description(&self) -> Option<&AgentDescription> {
        if let Self::Described(description) = self { Some(description) } else { None }
    }
}

impl<'a> Primitive<'a> {
    /// The primitives of a plan that has only the scores of the location constraints. Those that
    /// bundles and guest nodes generate are left out, because the administrator cannot edit them.
    pub(crate) fn all(evidence: &'a Evidence, plan: &mut Plan) -> Vec<Self> {
        let instances: Vec<RscIdx> = plan.first_instances.values().copied().collect();
        let read = |rsc: RscIdx| {
            let is_in_bundle = plan[rsc].parent.is_some_and(|it| plan[it].as_bundle().is_some());
            let is_guest = plan[rsc].is_remote_connection && plan[rsc].container.is_some();
            if is_in_bundle || is_guest || plan[rsc].is(RscFlags::REMOVED) {
                return None;
            }
            let def = Arc::clone(&plan[rsc].def);
            let agent = agent_name(def.agent()?);
            let description = evidence.metadata.get(&agent).and_then(AgentLookup::description);
            let allowed = plan.node_order.iter().filter(|node| may_run(plan, rsc, **node));
            let nodes = allowed.map(|node| Arc::clone(&plan[*node].name)).collect();
            Some(Self { rsc, def, agent, description, nodes, params: plan.params(rsc, None) })
        };
        instances.into_iter().filter_map(read).collect()
    }

    pub(crate) fn param(&self, name: &str) -> Option<&str> {
        get_attr(&self.params, name).filter(|value| !value.is_empty())
    }

    /// The parameters that are CIB secrets, including those of its group or clone.
    pub(crate) fn secret_names(&self) -> impl Iterator<Item = &str> {
        self.params.iter().filter(|(_, value)| &***value == CIB_SECRET).map(|(name, _)| &**name)
    }

    pub(crate) fn has_type(&self, types: &[&str]) -> bool {
        self.def.attr("type").is_some_and(|it| types.contains(&it))
    }

    pub(crate) fn is_fence_device(&self) -> bool {
        self.def.class() == Some("stonith")
    }

    pub(crate) fn may_run_on(&self, node: &str) -> bool {
        self.nodes.iter().any(|it| it.eq_ignore_ascii_case(node))
    }

    /// The only node that its location constraints allow.
    pub(crate) fn pinned_node(&self) -> Option<&str> {
        self.nodes.first().filter(|_| self.nodes.len() == 1).map(|name| &**name)
    }
}

/// Whether a resource is a floating IP address.
pub(crate) fn is_address(def: &ResourceDefinition) -> bool {
    matches!(def.attr("type"), Some("IPaddr" | "IPaddr2" | "IPv6addr"))
}

fn may_run(plan: &Plan, rsc: RscIdx, node: NodeIdx) -> bool {
    let allows = |rsc: RscIdx| {
        let entry = plan[rsc].allowed.get(node)?;
        let is_excluded = plan[rsc].exclusive_discovery && entry.discovery != Discovery::Exclusive;
        Some(entry.score >= 0 && !is_excluded)
    };
    let is_foreign = plan.is_bundle_node(node) && !plan.is_bundled(rsc);
    !is_foreign && allows(rsc) == Some(true) && allows(plan.uber_parent(rsc)) != Some(false)
}
