//! Unpacks the status section: tickets, node states, and the resource history of each node.

use std::cell::OnceCell;
use std::sync::Arc;

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use pcmk_types::key::clone_zero;
use pcmk_types::number::{int_at_least, integer};
use sansio::mutant;

use super::inactive::PlainPrimitive;
use crate::cluster::Cluster;
use crate::flags::RscFlags;
use crate::history::{NodeState, RscHistory};
use crate::ids::{NodeIdx, RscIdx};
use crate::report::WarnOnce;
use crate::resource::Resource;
use crate::role::{NoQuorumPolicy, Role};

impl Cluster {
    pub(super) fn unpack_status(&mut self) {
        self.unpack_tickets();
        for at in 0..self.histories.states.len() {
            self.unpack_node_state(at);
        }
        // A remote node's history can be unpacked only after that of its connection, so repeat
        // until nothing changes. The remaining nodes that can be fenced are unpacked afterwards.
        while self.unpack_histories(false) || self.unpack_claims() {}
        self.unpack_histories(true);
        self.unpack_claims();
        debug_assert!(self.unread_claims.is_empty(), "every claim is unpacked");
        // [SCHED-81] The orphan of a container may be in a later history than that of its connection.
        let is_unlinked = |it: &Resource| it.is(RscFlags::REMOVED_FILLER) && it.container.is_none();
        if self.verdict.is_planned && self.resources.iter().any(is_unlinked) {
            (0..self.histories.states.len()).for_each(|at| self.link_orphaned_fillers(at));
        }
        for (rsc, node) in std::mem::take(&mut self.deferred_stops).into_iter().rev() {
            if let Some(node) = node.or_else(|| self.current_node(rsc)) {
                self.task_action(rsc, Task::Stop, Some(node), false);
            }
        }
        for node in self.node_order.clone() {
            if !self[node].is_remote() {
                continue;
            }
            if self[node].shutdown
                && let Some(connection) = self[node].connection
            {
                self[connection].next_role = Role::Stopped;
            }
            if !self[node].unpacked {
                self.determine_remote_online(node);
            }
            if self.options.fencing_enabled && self.is_unreachable(node) {
                self.fence_node(node, "the connection cannot be started", false);
            }
        }
    }

    /// [PLAN-14] Whether a remote node is retried endlessly, and its connection is failed now. An
    /// old failure of a connection that has been stopped since does not count.
    fn is_unreachable(&self, node: NodeIdx) -> bool {
        self.verdict.unreachable.contains(&*self[node].name)
            && self[node].connection.is_some_and(|rsc| {
                self[rsc].is(RscFlags::FAILED) && self[rsc].is(RscFlags::MANAGED)
            })
    }

    fn unpack_tickets(&mut self) {
        let document = Arc::clone(&self.document);
        let status = document.root().child("status");
        let sections =
            status.into_iter().flat_map(ha_xml::NodeRef::elements).filter(|n| n.is("tickets"));
        for state in sections.flat_map(ha_xml::NodeRef::elements).filter(|n| n.is("ticket_state")) {
            let Some(id) = state.attr("id").filter(|id| !id.is_empty()) else { continue };
            let ticket = self.tickets.entry(id.into()).or_default();
            ticket.granted = is_true(state.attr("granted"));
            ticket.standby = is_true(state.attr("standby"));
            if let Some(when) = state.attr("last-granted") {
                ticket.last_granted = Some(integer(when).unwrap_or(0));
            }
            ticket.lease_end = cib_status::TicketState(state).lease_end_s();
            let have = if ticket.granted { "have" } else { "do not have" };
            self.reports.info("unpack_ticket_state", || format!("We {have} ticket '{id}'"));
            if ticket.granted && ticket.standby {
                self.reports.info("unpack_ticket_state", || {
                    format!("Granted ticket '{id}' is in standby-mode")
                });
            }
        }
    }

    fn unpack_node_state(&mut self, at: usize) {
        let state = &self.histories.states[at];
        let Some(id) = state.id.clone() else {
            let text = "Ignoring invalid node_state entry without id";
            self.reports.tolerated_error("unpack_node_state", text);
            return;
        };
        let Some(node) = self.find_node(&id, state.name.as_deref()) else {
            let name = state.name.as_deref().unwrap_or("unknown");
            let text =
                format!("Ignoring recorded state for removed node with name {name} and id {id}");
            self.reports.notice("unpack_node_state", text);
            return;
        };
        let state = state.clone_without_history();
        if self[node].is_remote() {
            let fenced = int_at_least(state.attr("node_fenced"), 0) != 0;
            self[node].remote_was_fenced = fenced;
            return;
        }
        self.add_node_attrs(node, &state.transient, &state.utilization, true);
        self.read_standby_and_maintenance(node);
        let discovery = self.own_attr(node, "resource-discovery-enabled");
        if discovery.is_some() && !is_true(discovery) {
            let text = format!(
                "Ignoring resource-discovery-enabled attribute for {} because disabling resource \
                 discovery is not allowed for cluster nodes",
                self[node].name
            );
            self.reports.tolerated_warning("unpack_transient_attributes", text);
        }
        self[node].unclean = false;
        self[node].unseen = false;
        self.determine_online(node, &state);
        if self[node].unclean {
            let text = format!("{} is unclean", self[node].name);
            self.reports.warning("determine_online_status", text);
        } else if self[node].online {
            self.log_online(node);
        }
        if !self.quorate && self[node].online && self.options.no_quorum == NoQuorumPolicy::Fence {
            self.fence_node(node, "cluster does not have quorum", false);
        }
    }

    /// [SCHED-58] Whether a remote node whose connection was deleted has not been connected since it
    /// was fenced. [`Self::unpack_node_state`] has skipped the state of such a node.
    pub(super) fn is_removed_after_fencing(&self, name: &str) -> bool {
        let state = self.histories.states.iter().find(|it| it.id.as_deref() == Some(name));
        self.verdict.is_planned && int_at_least(state.and_then(|it| it.attr("node_fenced")), 0) != 0
    }

    fn log_online(&self, node: NodeIdx) {
        let node = &self[node];
        let states = [
            (node.shutdown, "shutting down"),
            (node.pending, "pending"),
            (node.standby, "standby"),
            (node.maintenance, "maintenance"),
        ];
        let state = states.into_iter().find(|(is, _)| *is).map_or("online", |(_, state)| state);
        self.reports.info("determine_online_status", || format!("{} is {state}", node.name));
    }

    /// Reads the node attributes `standby` and `maintenance`.
    fn read_standby_and_maintenance(&mut self, node: NodeIdx) {
        if is_true(self.own_attr(node, "standby")) {
            self[node].standby = true;
            self.reports.info("unpack_transient_attributes", || {
                format!("{} is in standby mode", self[node].name)
            });
        }
        if is_true(self.own_attr(node, "maintenance")) {
            self[node].maintenance = true;
            self.reports.info("unpack_transient_attributes", || {
                format!("{} is in maintenance mode", self[node].name)
            });
        }
    }

    /// Unpacks the history of every node that is ready for it. With `force`, that includes the nodes
    /// that can be fenced. Returns whether any was unpacked.
    fn unpack_histories(&mut self, force: bool) -> bool {
        let mut any = false;
        let plain = vec![OnceCell::new(); self.histories.subject_count()];
        for at in 0..self.histories.states.len() {
            let state = &self.histories.states[at];
            let (Some(id), Some(name)) = (&state.id, &state.name) else { continue };
            let Some(node) = self.find_node(id, Some(name)) else { continue };
            let is_forced = force
                && (self.options.fencing_enabled
                    || self.is_running_guest(node)
                    || self.has_lost_unmanaged_connection(node, state));
            if self[node].unpacked || !(is_forced || self.is_ready_to_unpack(node)) {
                continue;
            }
            if self[node].is_remote() {
                self.determine_remote_online(node);
                let state = self.histories.states[at].clone_without_history();
                self.read_remote_attrs(node, &state);
            }
            self[node].unpacked = true;
            if !self.has_ended_unmanaged(node) {
                self.unpack_node_history(node, at, &plain);
            }
            any = true;
        }
        any
    }

    /// [SCHED-119] Whether a node is a guest whose container is active. Stopping that container fences
    /// the guest without a device.
    pub(crate) fn is_running_guest(&self, node: NodeIdx) -> bool {
        self.verdict.is_planned_or_observed()
            && self.current_guest_container(node).is_some_and(|it| !self[it].running_on.is_empty())
    }

    /// [SCHED-126] Whether the unmanaged connection to a remote node has ended only because its host
    /// has shut down.
    fn has_lost_unmanaged_connection(&self, node: NodeIdx, state: &NodeState) -> bool {
        self.verdict.is_planned_or_observed()
            && self.member_since(state) > 0
            && self[node].connection.is_some_and(|it| !self[it].is(RscFlags::MANAGED))
    }

    /// [SCHED-127] Whether a node is a guest whose unmanaged container is known to be stopped on all
    /// nodes. No fencing clears the history of such a guest.
    fn has_ended_unmanaged(&self, node: NodeIdx) -> bool {
        let container = self.current_guest_container(node).map(|it| &self[it]);
        let applies = self.verdict.is_planned_or_observed();
        container.filter(|_| applies).is_some_and(|container| {
            let may_run_it = |host: &NodeIdx| {
                let state = &self[*host];
                !self.is_guest(*host)
                    && (state.online || state.pending || state.unclean || self.has_shut_down(*host))
                    && !container.known_on.contains(*host)
            };
            !container.is(RscFlags::MANAGED)
                && container.running_on.is_empty()
                && self.has_read_all_hosts()
                && !self.node_order.iter().any(may_run_it)
        })
    }

    /// [SCHED-32] Whether the history of every cluster node has been read. Only then is a remote
    /// connection known to be stopped.
    fn has_read_all_hosts(&self) -> bool {
        let states = self.histories.states.iter();
        let nodes =
            states.filter_map(|it| self.find_node(it.id.as_deref()?, Some(it.name.as_deref()?)));
        let mut hosts = nodes.filter(|node| !self[*node].is_remote());
        if mutant::active("SCHED-32/weaken") {
            return hosts.any(|node| self[node].unpacked);
        }
        hosts.all(|node| self[node].unpacked) || mutant::active("SCHED-32/remove")
    }

    /// Whether a node's history can be unpacked yet. A remote or guest node needs an active
    /// connection, and a lost cluster node is skipped without fencing or shutdown locks.
    fn is_ready_to_unpack(&self, node: NodeIdx) -> bool {
        let options = &self.options;
        let started = |role: Role| role == Role::Started;
        if let Some(container) = self.current_guest_container(node) {
            let connection = self[node].connection;
            connection.is_some_and(|rsc| started(self[rsc].role)) && started(self[container].role)
        } else if self[node].is_remote() {
            self[node].connection.is_some_and(|rsc| {
                // [PLAN-14] A failed start leaves the connection active until it is stopped.
                let is_down = !options.fencing_enabled && self.is_unreachable(node);
                started(self[rsc].role) && !is_down
                    || options.shutdown_lock && self.has_read_all_hosts()
            })
        } else {
            self.is_history_relevant(node) || self.has_shut_down(node)
        }
    }

    /// Whether all of a cluster node's history counts.
    fn is_history_relevant(&self, node: NodeIdx) -> bool {
        self.options.fencing_enabled || self.options.shutdown_lock || self[node].online
    }

    /// Whether Pacemaker has shut down cleanly on a cluster node. It is false where the result must
    /// equal upstream's.
    fn has_shut_down(&self, node: NodeIdx) -> bool {
        let state = &self[node];
        self.verdict.is_planned_or_observed()
            && !(state.is_remote() || state.online || state.expected_up || state.unclean)
    }

    /// [SCHED-126] Whether a node has shut down without stopping a resource, if that was active there.
    pub fn has_left_alone(&self, node: NodeIdx, rsc: RscIdx) -> bool {
        self.has_shut_down(node) && (self[node].maintenance || !self[rsc].is(RscFlags::MANAGED))
    }

    /// Whether a history on a node is read.
    fn is_read(&self, node: NodeIdx, history: &RscHistory) -> bool {
        let configured = || {
            let name = history.id.as_deref()?;
            self.find(name).or_else(|| self.find(&clone_zero(name)))
        };
        self[node].is_remote()
            || self.is_history_relevant(node)
            || self[node].maintenance
            || configured().is_some_and(|rsc| self.has_left_alone(node, rsc))
    }

    fn read_remote_attrs(&mut self, node: NodeIdx, state: &NodeState) {
        let in_maintenance = int_at_least(state.attr("node_in_maintenance"), 0) != 0;
        self[node].remote_maintenance = in_maintenance;
        if !self[node].remote_requires_reset {
            self[node].unclean = false;
            self[node].unseen = false;
        }
        self.add_node_attrs(node, &state.transient, &state.utilization, true);
        if self.shutdown_requested(node) {
            self[node].shutdown = true;
        }
        self.read_standby_and_maintenance(node);
        let connection = self[node].connection;
        if connection.is_some_and(|rsc| !self[rsc].is(RscFlags::MANAGED))
            || self.guest_host_in_maintenance(node).is_some()
        {
            self[node].maintenance = true;
        }
        let discovery = self.own_attr(node, "resource-discovery-enabled");
        let disabled = discovery.is_some() && !is_true(discovery);
        if disabled {
            self.warn_of_discovery_attr(node);
        }
        if disabled && (!self.is_remote_node(node) || self.options.fencing_enabled) {
            self[node].discovery_enabled = false;
        }
    }

    /// [SCHED-84] The host of a guest, if it is in maintenance. The guest's connection does not always
    /// show that, because it can be stopped, or run on another node.
    pub fn guest_host_in_maintenance(&self, node: NodeIdx) -> Option<NodeIdx> {
        let applies = self.is_bundle_node(node) || self.verdict.is_planned_or_observed();
        let container = self.current_guest_container(node).filter(|_| applies)?;
        self[container].running_on.iter().copied().find(|host| self[*host].maintenance)
    }

    fn warn_of_discovery_attr(&self, node: NodeIdx) {
        const FUNCTION: &str = "unpack_handle_remote_attrs";
        self.reports.warn_once(WarnOnce::DiscoveryEnabled, FUNCTION, || {
            "Support for the resource-discovery-enabled node attribute is deprecated and will be \
             removed (and behave as 'true') in a future release."
                .into()
        });
        if self.is_remote_node(node) && !self.options.fencing_enabled {
            let text = format!(
                "Ignoring resource-discovery-enabled attribute on Pacemaker Remote node {} because \
                 fencing is disabled",
                self[node].name
            );
            self.reports.tolerated_warning(FUNCTION, text);
        }
    }

    /// `plain` caches [`Cluster::plain_primitive`] for each subject.
    fn unpack_node_history(
        &mut self,
        node: NodeIdx,
        at: usize,
        plain: &[OnceCell<Option<PlainPrimitive>>],
    ) {
        let mut orphaned_filler = false;
        for position in 0..self.histories.states[at].resources.len() {
            let history = &self.histories.states[at].resources[position];
            if !self.is_read(node, history) {
                continue;
            }
            let find = || self.plain_primitive(history.id.as_deref()?);
            if history.is_inactive_probe
                && let Some(primitive) = *plain[history.subject()].get_or_init(find)
                && self.unpack_inactive(primitive, node)
            {
                continue;
            }
            let history = self.histories.states[at].resources[position].clone();
            if history.owes_notifications {
                self.owed_notifications.push((node, history.clone()));
            }
            if self.note_claim(node, &history) {
                continue;
            }
            let rsc = self.unpack_rsc_history(node, &history);
            orphaned_filler |= rsc.is_some_and(|rsc| self[rsc].is(RscFlags::REMOVED_FILLER));
        }
        if orphaned_filler {
            self.link_orphaned_fillers(at);
        }
    }

    /// Links orphans to the containers that their history names.
    fn link_orphaned_fillers(&mut self, at: usize) {
        for position in 0..self.histories.states[at].resources.len() {
            let history = &self.histories.states[at].resources[position];
            let (Some(container), Some(id)) = (history.attr("container"), &history.id) else {
                continue;
            };
            let (Some(container), Some(rsc)) = (self.find(container), self.find(id)) else {
                continue;
            };
            if self[rsc].container.is_none() && self[rsc].is(RscFlags::REMOVED_FILLER) {
                self.try_set_container(rsc, container);
            }
        }
    }
}

impl NodeState {
    /// A copy without the resource histories.
    fn clone_without_history(&self) -> Self {
        Self {
            id: self.id.clone(),
            name: self.name.clone(),
            attrs: self.attrs.clone(),
            transient: self.transient.clone(),
            utilization: self.utilization.clone(),
            resources: Vec::new(),
        }
    }
}
