//! The plan in the making: the cluster, and a table for each kind of relation.

mod constraints;
mod dot;
mod reach;

pub use self::constraints::{ConfiguredColocation, ConfiguredLocation};
pub use self::reach::Reach;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use ha_xml::NodeId;
use pcmk_types::Task;
use pcmk_types::score::readable_score;
use sched_model::node::Capacity;
use sched_model::node_table::NodeTable;
use sched_model::reasons::Cause;
use sched_model::role::Discovery;
use sched_model::{ActionIdx, Cluster, NodeIdx, Relation, Role, RscFlags, RscIdx};

use transition::Graph;

use crate::actions::recurring::UnpromotedOp;
use crate::assignment::group_tail::GroupTail;
use crate::assignment::walks::Walks;
use crate::graph::{Draft, Words};
use crate::notifications::CloneNotes;
use crate::ordering::{Blocking, MemberTallies, TrackedInputs};
use crate::revision::{self, Blocked, Exclusions};
use crate::settling;

/// Where a resource should run, or should not.
#[derive(Debug, Clone)]
pub(crate) struct Location {
    /// The resource.
    pub(crate) rsc: RscIdx,
    /// Nodes, with the score there.
    pub(crate) nodes: Vec<(NodeIdx, i32)>,
    /// The role that it is about.
    pub(crate) role: Role,
    /// Whether the resource is looked for there.
    pub(crate) discovery: Discovery,
    /// The constraint or rule that says so; nothing where it is the nodes' health.
    pub(crate) source: Option<NodeId>,
}

/// Resources that should, or should not, run on one node.
#[derive(Debug, Clone)]
pub(crate) struct Colocation {
    /// What is placed with the other.
    pub(crate) dependent: RscIdx,
    /// The other.
    pub(crate) primary: RscIdx,
    /// How important that is.
    pub(crate) score: i32,
    /// The role of the first that it is about.
    pub(crate) dependent_role: Role,
    /// The role of the other that it is about.
    pub(crate) primary_role: Role,
    /// The attribute that is alike on nodes that count as one.
    pub(crate) attribute: Arc<str>,
    /// Whether the dependent has a say in where the other runs.
    pub(crate) influence: bool,
    /// Whether somebody configured it.
    pub(crate) explicit: bool,
    /// The constraint that says so; nothing where it follows from what the two are.
    pub(crate) source: Option<NodeId>,
    /// The set in it whose members these are.
    pub(crate) set: Option<NodeId>,
}

impl Colocation {
    /// Whether each node counts as itself.
    pub(crate) fn is_by_node(&self) -> bool {
        &*self.attribute == "#uname"
    }
}

/// A colocation's place in their table.
pub(crate) type ColocationIdx = usize;

/// Actions that happen in an order, which may not exist yet.
#[derive(Debug, Clone)]
pub(crate) struct Order {
    /// How they are related.
    pub(crate) how: Relation,
    /// The first.
    pub(crate) first: End,
    /// The second.
    pub(crate) then: End,
    /// Whether this is the reverse of a configured order, so that `first` needs `then`'s resource.
    pub(crate) is_dependency: bool,
}

/// One end of an order.
#[derive(Debug, Clone, Default)]
pub(crate) struct End {
    /// The resource.
    pub(crate) rsc: Option<RscIdx>,
    /// The action, where it exists.
    pub(crate) action: Option<ActionIdx>,
    /// The task, which does not recur.
    pub(crate) task: Option<Task>,
}

/// What happens to a resource that has lost its ticket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TicketLoss {
    /// It is stopped.
    Stop,
    /// It is demoted.
    Demote,
    /// Its nodes are fenced.
    Fence,
    /// Nothing.
    Freeze,
}

/// A resource that depends on a ticket.
#[derive(Debug, Clone)]
pub(crate) struct TicketNeed {
    /// The ticket.
    pub(crate) ticket: Arc<str>,
    /// The constraint that says so.
    pub(crate) source: NodeId,
    /// The role that needs it.
    pub(crate) role: Role,
    /// What its loss leads to.
    pub(crate) loss: TicketLoss,
}

/// What is to be told while a plan is made.
#[derive(Debug, Clone, Copy, Default)]
pub struct Telling {
    /// Scores of all resources on all nodes.
    pub scores: bool,
    /// Capacities of nodes, and what is taken of them.
    pub utilization: bool,
}

/// What is told while a plan is made: a score, a capacity. As text it is as the
/// reference words it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Told {
    /// The score of a resource on a node.
    Score {
        /// The phase that tells it, by the name that the reference has for it.
        phase: &'static str,
        /// The resource.
        rsc: Arc<str>,
        /// The node.
        node: Arc<str>,
        /// The score.
        score: i32,
    },
    /// What a promotable instance's score is on the node that it was placed on.
    Promotion {
        /// The instance.
        rsc: Arc<str>,
        /// The node, if it has one.
        node: Option<Arc<str>>,
        /// The score.
        score: i32,
    },
    /// What a resource takes of the node that it was placed on.
    Utilization {
        /// As above.
        phase: &'static str,
        /// The resource.
        rsc: Arc<str>,
        /// The node.
        node: Arc<str>,
        /// By name.
        taken: Capacity,
    },
    /// What a node has left.
    Capacity {
        /// `Original` or `Remaining`.
        when: &'static str,
        /// The node.
        node: Arc<str>,
        /// By name.
        left: Capacity,
    },
    /// What was noticed meanwhile.
    Message(String),
}

impl fmt::Display for Told {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let listed = |capacity: &Capacity| -> String {
            capacity.iter().map(|(name, value)| format!(" {name}={value}")).collect()
        };
        match self {
            Self::Score { phase, rsc, node, score } => {
                let score = readable_score(*score);
                write!(f, "{phase}: {rsc} allocation score on {node}: {score}")
            }
            Self::Promotion { rsc, node, score } => {
                let place = match node {
                    Some(node) => format!("on {node}"),
                    None => "(inactive)".to_owned(),
                };
                write!(f, "{rsc} promotion score {place}: {}", readable_score(*score))
            }
            Self::Utilization { phase, rsc, node, taken } => {
                write!(f, "{phase}: {rsc} utilization on {node}:{}", listed(taken))
            }
            Self::Capacity { when, node, left } => {
                write!(f, "{when}: {node} capacity:{}", listed(left))
            }
            Self::Message(text) => f.write_str(text),
        }
    }
}

/// The cluster and what is decided about it.
#[derive(Debug)]
pub struct Plan {
    /// The cluster.
    pub(crate) cluster: Cluster,
    /// Locations; the last is applied first.
    pub(crate) locations: Vec<Location>,
    /// Colocations.
    pub(crate) colocations: Vec<Colocation>,
    /// Orders.
    pub(crate) orders: Vec<Order>,
    /// What each resource has of them.
    pub(crate) of: Vec<Relations>,
    /// Notifications of clones' actions.
    pub(crate) notes: BTreeMap<RscIdx, CloneNotes>,
    /// What is to be told.
    pub(crate) telling: Telling,
    /// What was told.
    pub(crate) told: Vec<Told>,
    /// The graph.
    pub(crate) graph: Graph,
    /// Its synapses while it is made.
    pub(crate) drafts: Vec<Draft>,
    /// Texts that many of its actions share.
    pub(crate) words: Words,
    /// The state of walks over colocations.
    pub(crate) walks: Walks,
    pub(crate) group_tail: Option<GroupTail>,
    pub(crate) tallies: MemberTallies,
    pub(crate) tracked_inputs: BTreeMap<ActionIdx, TrackedInputs>,
    pub(crate) last_blocking: Option<Blocking>,
    pub(crate) unpromoted_ops: Vec<UnpromotedOp>,
    /// The probes that verify claims.
    pub(crate) claim_probes: Vec<ActionIdx>,
    /// The actions that the planner holds, each with the index of its hold.
    pub(crate) held_actions: BTreeMap<ActionIdx, usize>,
    /// The instances that an interleaved order has taken off their nodes, with the other clone.
    pub(crate) unpaired: Vec<Blocked>,
    /// The top-level resources that are assigned last, and influence no other.
    pub(crate) deferred: BTreeSet<RscIdx>,
    /// The actions that wait for one which is not in the graph.
    pub(crate) dropped: Vec<ActionIdx>,
}

/// What a resource has of the tables of relations.
#[derive(Debug, Clone, Default)]
pub(crate) struct Relations {
    /// Locations; the last counts first.
    pub(crate) locations: Vec<usize>,
    /// Colocations in which it is the dependent.
    pub(crate) this_with: Vec<ColocationIdx>,
    /// Colocations in which it is the other.
    pub(crate) with_this: Vec<ColocationIdx>,
    /// Tickets that it needs.
    pub(crate) tickets: Vec<TicketNeed>,
}

impl Deref for Plan {
    type Target = Cluster;
    fn deref(&self) -> &Cluster {
        &self.cluster
    }
}

impl DerefMut for Plan {
    fn deref_mut(&mut self) -> &mut Cluster {
        &mut self.cluster
    }
}

impl Plan {
    /// Plans what a cluster does next.
    pub fn make(cluster: Cluster, telling: Telling) -> Self {
        if settling::is_possible(&cluster) {
            settling::plan(&cluster, telling)
        } else if revision::is_possible(&cluster) {
            revision::plan(&cluster, telling, &settling::Layout::new())
        } else {
            Self::make_with(cluster, telling, &Exclusions::default())
        }
    }

    pub(crate) fn make_with(cluster: Cluster, telling: Telling, exclusions: &Exclusions) -> Self {
        let mut plan = Self::new(cluster, telling);
        plan.run(exclusions);
        plan
    }

    /// Reads what the configuration says beyond the cluster itself, and decides nothing:
    /// for who only wants to know what is wrong with it.
    pub fn check(cluster: Cluster) -> Self {
        let mut plan = Self::new(cluster, Telling::default());
        plan.apply_node_health();
        plan.unpack_constraints();
        plan
    }

    /// Works out where resources may run by what is configured, and decides nothing: for
    /// who only wants to know where something is allowed (the fencer).
    pub fn by_location(cluster: Cluster) -> Self {
        let mut plan = Self::check(cluster);
        plan.apply_criteria();
        plan
    }

    fn new(mut cluster: Cluster, telling: Telling) -> Self {
        // Those are told by who read the cluster.
        cluster.messages.clear();
        let of = vec![Relations::default(); cluster.resources.len()];
        Self {
            cluster,
            locations: Vec::new(),
            colocations: Vec::new(),
            orders: Vec::new(),
            of,
            notes: BTreeMap::new(),
            telling,
            told: Vec::new(),
            graph: Graph::default(),
            drafts: Vec::new(),
            words: Words::default(),
            walks: Walks::default(),
            group_tail: None,
            tallies: MemberTallies::default(),
            tracked_inputs: BTreeMap::new(),
            last_blocking: None,
            unpromoted_ops: Vec::new(),
            claim_probes: Vec::new(),
            held_actions: BTreeMap::new(),
            unpaired: Vec::new(),
            deferred: BTreeSet::new(),
            dropped: Vec::new(),
        }
    }

    /// The phases; each uses what those before it have decided.
    fn run(&mut self, exclusions: &Exclusions) {
        self.because(|_| Cause::new("default", "the default score"));
        for rsc in self.top.clone() {
            self.settle_tree(rsc);
        }
        self.apply_node_health();
        self.unpack_constraints();
        self.apply_criteria();
        for rsc in self.top.clone() {
            self.internal_constraints(rsc);
        }
        self.handle_config_changes();
        self.apply_exclusions(exclusions);
        self.assign_all();
        self.schedule_resource_actions();
        self.order_remote_connections();
        self.schedule_fencing_and_shutdowns();
        self.block_unreachable(exclusions);
        self.apply_orderings();
        // Working out what is told gives a node to actions that have none [LOG-1].
        let changes = self.changes();
        self.log_unchanged(&changes);
        self.create_graph();
        self.pass_messages_on();
    }

    /// The cluster with what was decided.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// The cluster, to go on with.
    pub fn into_cluster(self) -> Cluster {
        self.cluster
    }

    /// The graph.
    pub fn graph(&self) -> &Graph {
        &self.graph
    }

    /// Scores and capacities, where they were to be told.
    pub fn told(&self) -> &[Told] {
        &self.told
    }

    /// Tells something, and before it what was noticed until then.
    pub(crate) fn tell(&mut self, told: Told) {
        self.pass_messages_on();
        self.told.push(told);
    }

    fn pass_messages_on(&mut self) {
        if self.telling.scores || self.telling.utilization {
            let noticed = std::mem::take(&mut self.messages);
            self.told.extend(noticed.into_iter().map(Told::Message));
        }
    }

    /// Tells the scores of a resource and of all that is in it.
    pub(crate) fn tell_scores(&mut self, rsc: RscIdx, phase: &'static str) {
        if self.telling.scores {
            self.tell_scores_of(rsc, phase);
        }
        if self.reasons.is_some() {
            self.state_scores_of(rsc, phase);
        }
    }

    fn state_scores_of(&mut self, rsc: RscIdx, phase: &'static str) {
        if self[rsc].is(RscFlags::REMOVED) {
            return;
        }
        self.state_scores(rsc, phase);
        for child in self[rsc].children.clone() {
            self.state_scores_of(child, phase);
        }
    }

    fn tell_scores_of(&mut self, rsc: RscIdx, phase: &'static str) {
        if self[rsc].is(RscFlags::REMOVED) {
            return;
        }
        let id = Arc::clone(&self[rsc].id);
        for node in self.node_order.clone() {
            let Some(entry) = self[rsc].allowed.get(node) else { continue };
            let (score, rsc, node) = (entry.score, Arc::clone(&id), Arc::clone(&self[node].name));
            self.tell(Told::Score { phase, rsc, node, score });
        }
        for child in self[rsc].children.clone() {
            self.tell_scores_of(child, phase);
        }
    }

    /// Whether a node of a table can be used.
    pub(crate) fn any_usable(&self, table: &NodeTable) -> bool {
        table.iter().any(|(node, entry)| self.is_usable(node, entry))
    }
}
