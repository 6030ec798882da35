//! Runs the planner, the scheduler and the resulting transition in turn, until the cluster is idle.

mod resets;

use std::collections::{BTreeMap, BTreeSet};

use cib_status::{Entry, UNFENCING_FAILED};
use ha_xml::Document;
use pcmk_types::Task;
use planner::simulation::{SimulatedCib, SimulationError};
use sched_model::{ActionIdx, Cluster, NodeIdx, RscFlags, RscIdx, UnpackOptions};
use scheduler::{Plan, ScoreLogOptions};
use transition::{Action, ActionKind};

use super::aborts::aborted_actions;
use super::environment::Environment;
use super::placement::Placement;
use super::{Change, ChangeKind, ForecastError, HostLoss, Step};

/// A cluster that is still busy after this many transitions is taken to be in a cycle.
pub(super) const TRANSITIONS_MAX: usize = 20;
/// Each attempt to reach a dead remote node costs a scheduler run, so later ones are not simulated.
const CONNECTION_ATTEMPTS_MAX: usize = 4;
/// The interval of the failed monitor of a connection that has none configured.
const ASSUMED_MONITOR_MS: u32 = 60_000;

/// A cluster on its way through events and transitions.
#[derive(Clone)]
pub(crate) struct Simulation<'a> {
    environment: &'a dyn Environment,
    pub(super) cib: Document,
    pub(super) options: UnpackOptions,
    /// The time of the latest history entry. The scheduler compares the entries of different nodes
    /// by their times, so each transition gets a later one.
    recorded_s: i64,
    pub(crate) placement: Placement,
    pub(super) transitions: Vec<Transition>,
    /// The nodes that cannot be fenced. If it is `None`, each transition's state decides that.
    pub(crate) unfenceable: Option<BTreeSet<String>>,
    /// The nodes that were unclean at the beginning, and whose fencing has failed.
    failed_targets: BTreeSet<String>,
    /// The cluster and remote nodes that have gone down. They do not return.
    pub(super) down: BTreeSet<String>,
    /// The dead remote nodes for which a failed attempt to connect takes the cluster node out of
    /// service, each with the `on-fail` of its start.
    pub(crate) fatal_connections: BTreeSet<(String, HostLoss)>,
    /// The attempts to connect to dead remote nodes, each as the connection and its host.
    failed_connections: BTreeSet<(String, String)>,
    /// [PLAN-14] The dead remote nodes for which nothing waits after the first attempt.
    unreachable: BTreeSet<String>,
    /// The nodes that reset themselves, each with the reason.
    pub(super) self_fenced: BTreeMap<String, &'static str>,
    /// The nodes whose fencing the last transition waits for in vain.
    pub(crate) unfenced: BTreeSet<String>,
    /// The resources with a start, stop or role change that the last transition cannot complete.
    pub(crate) stuck: BTreeSet<String>,
    /// The failed remote and guest nodes whose monitors are suspended for maintenance.
    pub(super) unnoticed: Vec<String>,
    /// The actions that were in flight at the beginning.
    pub(super) in_flight: Vec<String>,
    pub(super) is_settled: bool,
    /// Whether the loss of a remote or guest node has raised a fail count.
    has_new_fail_count: bool,
}

/// A transition that has changed the state of a resource or node.
#[derive(Clone)]
pub(super) struct Transition {
    /// The CIB from which it was scheduled.
    pub(super) input: Document,
    /// The actions, each with the scheduler's index of its resource.
    pub(super) steps: Vec<(Step, Option<RscIdx>)>,
}

impl<'a> Simulation<'a> {
    /// Begins at the state in `cib`, with the actions in flight completed.
    pub(crate) fn new(
        environment: &'a dyn Environment,
        cib: &Document,
    ) -> Result<Self, ForecastError> {
        let options = environment.unpack_options();
        let latest_s = Entry::all_in(cib.root()).filter_map(Entry::changed_s).max();
        let mut new = Self {
            environment,
            cib: cib.snapshot(),
            options,
            recorded_s: options.now.max(latest_s.unwrap_or(0)),
            placement: Placement::default(),
            transitions: Vec::new(),
            unfenceable: None,
            failed_targets: BTreeSet::new(),
            down: BTreeSet::new(),
            fatal_connections: BTreeSet::new(),
            failed_connections: BTreeSet::new(),
            unreachable: BTreeSet::new(),
            self_fenced: BTreeMap::new(),
            unfenced: BTreeSet::new(),
            stuck: BTreeSet::new(),
            unnoticed: Vec::new(),
            in_flight: Vec::new(),
            is_settled: true,
            has_new_fail_count: false,
        };
        // The planner would take every later state for a saved input, and not renew its holds.
        new.cib.remove_attr(cib.root().id(), "execution-date");
        let down = dead_remote_nodes(&new.unpack()?);
        new.in_flight = new.edit(|cib| cib.complete_pending(&down))?;
        new.down = down;
        let mut cluster = new.unpack()?;
        let unclean = cluster.nodes.iter().filter(|it| it.unclean).map(|it| it.name.to_string());
        new.failed_targets = unclean.filter(|it| environment.has_failed_to_fence(it)).collect();
        new.placement = Placement::of(&cluster);
        new.placement.add_hidden(&mut cluster);
        Ok(new)
    }

    /// A simulation that begins where this one has ended.
    pub(crate) fn continued(&self) -> Result<Self, ForecastError> {
        Ok(Self {
            unfenceable: self.unfenceable.clone(),
            ..Self::new(self.environment, &self.cib)?
        })
    }

    pub(crate) fn is_quorate(&self) -> bool {
        pcmk_types::boolean::is_true(self.cib.root().attr("have-quorum"))
    }

    pub(super) fn put_in_standby(&mut self, names: &[String]) -> Result<(), ForecastError> {
        let cluster = self.unpack()?;
        for name in names {
            let node = super::find_node(&cluster, name)?;
            self.edit(|cib| cib.put_in_standby(&cluster[node]))?;
        }
        Ok(())
    }

    /// Lets nodes crash at the same moment.
    pub(crate) fn fail(&mut self, names: &[String]) -> Result<(), ForecastError> {
        let mut cluster = self.unpack()?;
        let nodes = names.iter().map(|name| super::find_node(&cluster, name));
        let nodes = nodes.collect::<Result<Vec<_>, _>>()?;
        self.reset_hosted_remotes(&mut cluster, &nodes)?;
        for name in names {
            self.placement.lose_container(name);
        }
        self.crash(&mut cluster, &nodes)
    }

    fn crash(&mut self, cluster: &mut Cluster, nodes: &[NodeIdx]) -> Result<(), ForecastError> {
        for &node in nodes {
            match cluster[node].connection {
                Some(connection) => self.fail_remote(cluster, node, connection)?,
                None => {
                    self.edit(|cib| cib.lose_member(&cluster[node]))?;
                }
            }
            self.take_down(cluster, node);
        }
        self.count_votes(cluster)
    }

    /// Executes transitions until one has no effect on the next.
    pub(crate) fn settle(&mut self) -> Result<(), ForecastError> {
        self.run_transitions(false)
    }

    /// The other outcome of a race after [`Self::fail`]: the new fail count reaches the CIB only
    /// when the recovery has begun, and aborts it. `None` if no fail count has changed.
    pub(crate) fn settled_after_abort(&self) -> Result<Option<Self>, ForecastError> {
        if !self.has_new_fail_count {
            return Ok(None);
        }
        let mut aborted = self.clone();
        aborted.run_transitions(true)?;
        Ok(Some(aborted))
    }

    /// With `is_aborted`, the first transition is aborted as soon as it has begun.
    fn run_transitions(&mut self, mut is_aborted: bool) -> Result<(), ForecastError> {
        let mut previous = Vec::new();
        let mut rounds = 0;
        // Each host's attempt to reach a dead remote node takes a transition, but is no cycle.
        while rounds < TRANSITIONS_MAX + self.failed_connections.len() {
            rounds += 1;
            let mut plan = self.schedule()?;
            if !plan.nodes.iter().any(|node| node.online && !node.pending && !node.is_remote()) {
                return Ok(());
            }
            self.unfenced = self.futile_targets(&mut plan);
            self.take_down_remote_targets(&plan);
            if !plan.options.fencing_enabled {
                let retried = self.down.iter().filter(|it| plan.is_retried_endlessly(it));
                self.unreachable.extend(retried.cloned());
            }
            let count = self.transitions.len();
            let keys = self.execute(&plan, is_aborted)?;
            if std::mem::take(&mut is_aborted) {
                continue;
            }
            let has_banned = self.ban_failed_connections(&plan)?;
            if !has_banned
                && self.transitions.len() == count
                && (keys.is_empty() || keys == previous)
            {
                return Ok(());
            }
            previous = keys;
        }
        self.is_settled = false;
        Ok(())
    }

    /// The changes of nodes and resources, compared with the beginning and with `baseline`.
    pub(crate) fn changes(&self, baseline: &Self) -> Vec<Change> {
        let steps = self.transitions.iter().flat_map(|it| &it.steps);
        let of_nodes = steps.filter(|(step, _)| step.resource.is_none()).map(|(step, _)| {
            let kind = if step.action == "fence" { ChangeKind::Fence } else { ChangeKind::Unfence };
            (kind, &step.node)
        });
        let of_nodes: BTreeSet<_> =
            of_nodes.chain(self.self_fenced.keys().map(|it| (ChangeKind::Fence, it))).collect();
        let mut changes = self.placement.changes(&baseline.placement);
        changes
            .extend(of_nodes.into_iter().map(|(kind, node)| Change::new(kind, node, None, None)));
        changes
    }

    pub(super) fn unpack(&self) -> Result<Cluster, ForecastError> {
        let input = planner::predicted(&self.cib, self.options);
        Ok(Cluster::unpack_with_options(&input, self.options)?)
    }

    fn schedule(&self) -> Result<Plan, ForecastError> {
        Ok(Plan::make(self.unpack()?, ScoreLogOptions::default()))
    }

    /// The nodes that `plan` tries to fence in vain.
    fn futile_targets(&self, plan: &mut Plan) -> BTreeSet<String> {
        let actions = plan.graph().synapses.iter().flat_map(|synapse| &synapse.actions);
        let mut targets = BTreeSet::from_iter(actions.filter_map(fence_target).map(str::to_owned));
        if !targets.is_empty() {
            let all =
                self.unfenceable.clone().unwrap_or_else(|| self.environment.unfenceable(plan));
            targets.retain(|node| all.contains(node) || self.failed_targets.contains(node));
        }
        targets
    }

    /// A graph that fences a remote node also connects to it again, but a fenced node stays down.
    fn take_down_remote_targets(&mut self, plan: &Plan) {
        let actions = plan.graph().synapses.iter().flat_map(|synapse| &synapse.actions);
        for node in actions.filter_map(fence_target).filter_map(|name| plan.node_named(name)) {
            if plan.is_remote_node(node) && !self.unfenced.contains(&*plan[node].name) {
                self.take_down(plan, node);
            }
        }
    }

    /// Bans each connection to a dead remote node from the host on which `plan` has tried it. It
    /// then no longer counts in a host's load, which can move other resources.
    /// Returns whether there was one.
    fn ban_failed_connections(&mut self, plan: &Plan) -> Result<bool, ForecastError> {
        let actions = plan.graph().synapses.iter().flat_map(|synapse| &synapse.actions);
        let starts = actions.filter_map(|it| Some((started_connection(plan, it)?, it)));
        let failed = Vec::from_iter(starts.filter(|(id, _)| self.down.contains(*id)));
        for &(id, start) in &failed {
            let on_fail = start.meta("on_fail").unwrap_or_default().to_ascii_lowercase();
            let loss = match on_fail.as_str() {
                "fence" if plan.options.fencing_enabled => Some(HostLoss::Fence),
                "standby" => Some(HostLoss::Standby),
                _ => None,
            };
            self.fatal_connections.extend(loss.map(|it| (id.to_owned(), it)));
            let Some(tried) = &start.header.node else { continue };
            if !self.failed_connections.insert((id.to_owned(), tried.name.to_string())) {
                continue;
            }
            let attempts = self.failed_connections.iter().filter(|it| it.0 == id).count();
            let is_last = attempts >= CONNECTION_ATTEMPTS_MAX || self.unreachable.contains(id);
            for host in plan.nodes.iter().filter(|node| !node.is_remote()) {
                let key = (id.to_owned(), host.name.to_string());
                let is_skipped = is_last && !self.failed_connections.contains(&key);
                if *host.name == *tried.name || is_skipped {
                    self.edit(|cib| cib.ban_connection(id, host))?;
                }
            }
        }
        Ok(!failed.is_empty())
    }

    /// Executes one transition, and returns the keys of its probes and other one-time actions.
    fn execute(&mut self, plan: &Plan, is_aborted: bool) -> Result<Vec<String>, ForecastError> {
        let actions = plan.graph().synapses.iter().flat_map(|synapse| &synapse.actions);
        let actions: BTreeMap<u32, &Action> = actions.map(|it| (it.header.id, it)).collect();

        let (unfenced, down) = (self.unfenced.clone(), self.down.clone());
        let aborted = aborted_actions(plan, &actions, &down, is_aborted);
        let device_targets = if actions.values().copied().any(is_unfencing) {
            self.environment.device_targets(plan)
        } else {
            BTreeSet::new()
        };
        // A failed start leaves the connection failed, although its stop has succeeded. Without
        // fencing, the remote node's resources then stay blocked until the last attempt.
        let starts = actions.values().filter_map(|it| started_connection(plan, it));
        let starts = starts.filter(|id| !self.unreachable.contains(*id));
        let failing: BTreeSet<&str> =
            starts.filter(|id| !plan.options.fencing_enabled && down.contains(*id)).collect();
        let is_undone = |action: &Action| {
            (action.header.kind, &action.header.operation) == (ActionKind::Resource, &Task::Stop)
                && resource_of(plan, action).is_some_and(|rsc| failing.contains(&*plan[rsc].id))
        };
        let can_succeed = |action: &Action| match (fence_target(action), &action.header.node) {
            _ if aborted.contains(&action.header.id) || is_undone(action) => false,
            _ if started_connection(plan, action).is_some_and(|id| down.contains(id)) => false,
            (_, Some(node)) if is_unfencing(action) => {
                device_targets.contains(&*node.name)
                    && !plan.node_named(&node.name).is_some_and(|it| has_failed_unfencing(plan, it))
            }
            (Some(target), _) => !unfenced.contains(target),
            (None, Some(node)) if action.header.kind == ActionKind::Resource => {
                !down.contains(&*node.name)
            }
            (None, _) => true,
        };
        self.recorded_s = self.recorded_s.saturating_add(1);
        let (input, now_s) = (self.cib.snapshot(), self.recorded_s);
        let progress = self.edit(|cib| cib.run_transition(plan.graph(), now_s, &can_succeed))?;
        let stuck = progress.stuck.iter().filter_map(|id| step(plan, actions[id])?.resource);
        self.stuck = stuck.collect();
        let (mut steps, mut keys) = (Vec::new(), Vec::new());
        for action in progress.completed.iter().map(|id| actions[id]) {
            self.follow(plan, action);
            // [REM-4] Without fencing, the history may still show the resources of the last boot.
            if let Some(node) = booted_node(plan, action) {
                self.edit(|cib| cib.erase_history(&plan[node]))?;
            }
            steps.extend(step(plan, action).map(|it| (it, resource_of(plan, action))));
            if action.header.kind != ActionKind::Pseudo && action.interval_ms() == 0 {
                keys.push(action.header.key.to_string());
            }
        }
        self.transitions.extend((!steps.is_empty()).then_some(Transition { input, steps }));
        self.count_votes(plan)?;
        Ok(keys)
    }

    /// Applies a completed action to the placement.
    fn follow(&mut self, plan: &Plan, action: &Action) {
        let header = &action.header;
        let Some(node) = header.node.as_ref().and_then(|it| plan.node_named(&it.name)) else {
            return;
        };
        match resource_of(plan, action) {
            Some(rsc) if header.kind == ActionKind::Resource => {
                self.placement.apply(plan, rsc, action, &plan[node].name);
            }
            None if is_fencing(action) => self.take_down(plan, node),
            _ => {}
        }
    }

    /// Records the failed monitor that reveals the loss of a remote or guest node. For a guest,
    /// that is the container's if it has one, so that its `on-fail` and `migration-threshold` apply.
    fn fail_remote(
        &mut self,
        cluster: &mut Cluster,
        node: NodeIdx,
        connection: RscIdx,
    ) -> Result<(), ForecastError> {
        let mut watchers = cluster.guest_container(node).into_iter().chain([connection]);
        if watchers.all(|rsc| cluster[rsc].is(RscFlags::MAINTENANCE)) {
            self.unnoticed.push(cluster[node].name.to_string());
            return Ok(());
        }
        let (rsc, interval_ms) =
            watching_monitor(cluster, node).unwrap_or((connection, ASSUMED_MONITOR_MS));
        match cluster.current_node(rsc) {
            Some(host) => {
                self.has_new_fail_count = true;
                self.edit(|cib| cib.fail_monitor(cluster, rsc, interval_ms, host))
            }
            None => Ok(()),
        }
    }

    /// Ends the resources of a node. Only a guest can return, because the cluster starts it.
    fn take_down(&mut self, cluster: &Cluster, node: NodeIdx) {
        let name = &*cluster[node].name;
        self.placement.lose_node(name);
        self.down.extend((!cluster.is_guest(node)).then(|| name.to_owned()));
    }

    fn edit<T>(
        &mut self,
        change: impl FnOnce(&mut SimulatedCib) -> Result<T, SimulationError>,
    ) -> Result<T, ForecastError> {
        let mut cib =
            SimulatedCib::new(self.cib.snapshot(), sched_model::feature_set_of(&self.cib)?);
        let result = change(&mut cib)?;
        self.cib = cib.into_document();
        Ok(result)
    }
}

/// The remote nodes that have not been connected since their fencing, or that are unreachable
/// (PLAN-14).
fn dead_remote_nodes(cluster: &Cluster) -> BTreeSet<String> {
    let remotes = cluster.node_order.iter().filter(|node| cluster.is_remote_node(**node));
    let dead = remotes
        .map(|node| &cluster[*node])
        .filter(|node| node.remote_was_fenced || cluster.verdict.unreachable.contains(&*node.name));
    dead.map(|node| node.name.to_string()).collect()
}

/// The resource and the interval of the monitor that notices the loss of a remote or guest node.
pub(super) fn watching_monitor(cluster: &Cluster, node: NodeIdx) -> Option<(RscIdx, u32)> {
    cluster.guest_container(node).into_iter().chain(cluster[node].connection).find_map(|rsc| {
        let mut ops = cluster[rsc].def.ops.iter().filter(|op| op.enabled && op.interval_ms > 0);
        Some((rsc, ops.find(|op| op.name == Some(Task::Monitor))?.interval_ms))
    })
}

/// The ID of the remote connection that an action starts, which is also the name of its node.
pub(super) fn started_connection<'a>(plan: &'a Plan, action: &Action) -> Option<&'a str> {
    let header = &action.header;
    let is_start = (header.kind, &header.operation) == (ActionKind::Resource, &Task::Start);
    let rsc = &plan[resource_of(plan, action).filter(|_| is_start)?];
    rsc.is_remote_connection.then_some(&*rsc.id)
}

/// The node that an action connects to, if it was unreachable or its container was stopped.
fn booted_node(plan: &Plan, action: &Action) -> Option<NodeIdx> {
    let node = plan.node_named(started_connection(plan, action)?)?;
    let was_stopped = plan.guest_container(node).is_some_and(|it| plan[it].running_on.is_empty());
    (was_stopped || plan.verdict.unreachable.contains(&*plan[node].name)).then_some(node)
}

/// Describes an action that changes the state of a resource or node.
fn step(plan: &Plan, action: &Action) -> Option<Step> {
    let header = &action.header;
    let name = match &header.operation {
        _ if header.kind == ActionKind::Pseudo => return None,
        Task::Stonith if is_fencing(action) => "fence",
        Task::Stonith => "unfence",
        task @ (Task::Start | Task::Stop | Task::Promote | Task::Demote) => task.as_str(),
        task if task.is_migration() || task.is_reload() => task.as_str(),
        _ => return None,
    };
    Some(Step {
        action: name.to_owned(),
        resource: resource_of(plan, action).map(|rsc| plan[rsc].display_id().to_owned()),
        node: header.node.as_ref()?.name.to_string(),
    })
}

pub(super) fn resource_of(plan: &Plan, action: &Action) -> Option<RscIdx> {
    let index = usize::try_from(action.header.id).ok()?.checked_sub(1)?;
    (index < plan.actions.len()).then(|| plan.actions[ActionIdx::new(index)].rsc)?
}

fn is_fencing(action: &Action) -> bool {
    action.header.operation == Task::Stonith && action.meta("stonith_action") != Some("on")
}

pub(super) fn is_unfencing(action: &Action) -> bool {
    action.header.operation == Task::Stonith && !is_fencing(action)
}

/// [CTRL-84] Whether the last unfencing of a node has failed. The next one is assumed to fail too.
pub(super) fn has_failed_unfencing(cluster: &Cluster, node: NodeIdx) -> bool {
    cluster.options.unfencing_enabled && cluster.own_attr(node, UNFENCING_FAILED).is_some()
}

/// The node for which an action needs a fence device. A guest is fenced by a pseudo-action.
fn fence_target(action: &Action) -> Option<&str> {
    let needs_device = is_fencing(action) && action.header.kind != ActionKind::Pseudo;
    action.header.node.as_ref().filter(|_| needs_device).map(|node| &*node.name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::audit::Evidence;
    use crate::forecast::assumed_state;

    #[test]
    fn at_most_four_attempts_to_reach_a_dead_remote_node_are_simulated() {
        let evidence = Evidence {
            cib: None,
            unpack_options: UnpackOptions { now: 1_000_000, ..UnpackOptions::default() },
            matches: |_, _| None,
            nodes: BTreeMap::new(),
            is_live: false,
            is_joining: false,
            unanswered: BTreeMap::new(),
            metadata: BTreeMap::new(),
        };
        for (hosts, is_fatal, attempts) in [(3, true, 3), (4, true, 4), (7, true, 4), (3, false, 1)]
        {
            let nodes = (1..=hosts).map(|id| format!("<node id='{id}' uname='n{id}'/>"));
            let cib = format!(
                "<cib><configuration><crm_config><cluster_property_set id='o'><nvpair id='f' \
                 name='stonith-enabled' value='false'/><nvpair id='s' value='{is_fatal}' \
                 name='start-failure-is-fatal'/></cluster_property_set></crm_config>\
                 <nodes>{}</nodes><resources><primitive id='far' class='ocf' provider='pacemaker' \
                 type='remote'/><primitive id='db' class='lsb' type='db'/></resources>\
                 <constraints><rsc_location id='l' rsc='db' node='far' score='100'/></constraints>\
                 </configuration><status/></cib>",
                Vec::from_iter(nodes).concat()
            );
            let cib = Document::parse(cib.as_bytes()).expect("XML");
            let cib = assumed_state(&evidence, &cib).expect("a forecast").expect("no status");
            let mut simulation = Simulation::new(&evidence, &cib).expect("a valid CIB");
            simulation.fail(&["far".to_owned()]).expect("a known node");
            simulation.settle().expect("a forecast");
            assert_eq!(simulation.failed_connections.len(), attempts, "{hosts} hosts");
            assert!(simulation.is_settled, "{hosts} hosts");
            assert_eq!(simulation.placement.nodes_of("db").count(), 1, "{hosts} hosts");
        }
    }
}
