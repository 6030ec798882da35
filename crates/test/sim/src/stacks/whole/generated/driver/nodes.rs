//! The life of a node: its power, its services, pacemakerd's reaction to an exit, and sbd.

use pcmk_types::options::cluster::NO_QUORUM_POLICY;
use sansio::observe::{Event, Node, Observation, PowerCause};

use super::{Driver, Timer};
use crate::stacks::corosync::DAEMON as COROSYNC;
use crate::stacks::whole::generated::case::{Software, Trait, Trigger};
use crate::stacks::whole::generated::check::{self, Checker, Violation, bounds};
use crate::stacks::whole::generated::config::{MILLI, NodeKind, Role, SECOND};
use crate::stacks::whole::generated::replica::{Replica, primitive_of, remote_name};
use crate::stacks::whole::generated::stack::{BASED, EXECUTOR, FENCER, SBD_TIMEOUT_MS, has_sbd};
use crate::stacks::whole::generated::tap::Process;
use crate::stacks::whole::remotes::is_remote;
use crate::stacks::whole::{CONTROLLER, REMOTED};

/// The exit statuses after which pacemakerd stops the stack, and panics (PCMKD-2).
const FATAL: u8 = 100;
const PANIC: u8 = 101;

impl Driver {
    /// The DC, preferably that of a quorate partition.
    pub(super) fn dc(&self) -> Option<Node> {
        let dcs = self.truth.nodes.iter().filter(|(_, node)| node.is_dc());
        dcs.max_by_key(|(_, node)| node.is_quorate).map(|(id, _)| *id)
    }

    pub(super) fn set_software(&mut self, node: Node, software: Software) {
        let is_partial = software == Software::Corosync;
        let software = if is_partial && is_remote(node) { Software::Nothing } else { software };
        if std::mem::replace(&mut self.truth.node(node).software, software) != software {
            self.truth.change_node(node);
        }
        let has_pacemaker = self.truth.node(node).has_pacemaker();
        self.truth.node(node).is_stopping |= has_pacemaker && software != Software::Everything;
        match software {
            Software::Corosync if !has_pacemaker => {
                self.shared.borrow_mut().corosync_only.insert(node);
                self.world.counters.count("node: runs only Corosync");
                self.world.start(node);
            }
            Software::Nothing | Software::Corosync => self.world.stop(node),
            Software::Everything => {
                self.shared.borrow_mut().corosync_only.remove(&node);
                self.world.start_after_stop(node);
            }
        }
    }

    pub(super) fn on_observation(&mut self, seen: Observation) {
        if let Event::Power { target, on, .. } = seen.event
            && let Some(replica) = Replica::of_node(target)
        {
            if !on {
                self.on_container_end(replica);
            }
            return;
        }
        match seen.event {
            Event::View { members, .. } => {
                let left = &self.truth.node(seen.node).ring - &members;
                self.truth.episode.departures.extend(left.into_iter().map(|it| (seen.node, it)));
                self.truth.node(seen.node).ring = members;
            }
            Event::Quorum { quorate, .. } => {
                let node = self.truth.node(seen.node);
                let has_lost_quorum = node.is_quorate && !quorate && !node.is_suspect;
                node.is_quorate = quorate;
                node.had_quorum_since_boot |= quorate;
                self.truth.episode.affects_all |= has_lost_quorum;
            }
            Event::Power { target, on: true, .. } => {
                self.narrate(target, format_args!("{target} boots"));
                self.truth.node(target).booted_at = Some(seen.at);
                self.truth.change_node(target);
                self.truth.unconfirmed.retain(|id, _| id.node != target);
                self.restore_feeds(target);
            }
            Event::Power { target, on: false, .. } => self.on_power_loss(target),
            _ => {}
        }
    }

    fn on_power_loss(&mut self, node: Node) {
        self.narrate(node, format_args!("{node} loses power"));
        self.wait.progress_at = self.truth.now;
        self.truth.disturb(node);
        self.truth.node(node).unfenced_power_loss_at = Some(self.truth.now);
        self.children.retain(|_, child| child.parent.node != node);
        let here =
            self.truth.instances.iter().filter(|(id, _)| id.node == node && !is_remote(node));
        self.truth.unconfirmed.extend(here.map(|(id, it)| (id.clone(), it.held)));
        for (_, lost) in self.truth.instances.extract_if(.., |id, _| id.node == node) {
            self.truth.episode.lost_with_node.insert((lost.rsc.clone(), node));
            self.truth.episode.lost.insert(lost.rsc);
        }
        let state = self.truth.node(node);
        (state.booted_at, state.had_quorum_since_boot) = (None, false);
        state.has_booted_during_fencing = false;
        self.starving.remove(&node);
        let kind = self.truth.config().nodes.get(&node).map(|it| it.kind.clone());
        if let Some(NodeKind::Guest { container }) = kind {
            let instances = self.truth.instances.values_mut().filter(|it| it.rsc == container);
            instances.for_each(|it| it.crash(pcmk_types::ocf::NOT_RUNNING));
        }
    }

    pub(super) fn on_daemon_start(&mut self, process: Process) {
        let Process { node, daemon, .. } = process;
        let loses_status = daemon == BASED
            && !self.truth.has_run.is_empty()
            && self.truth.nodes.values().all(|it| !it.daemons.contains(BASED));
        self.truth.has_lost_status |= loses_status;
        self.truth.has_lost_ticket |= loses_status && self.truth.has_granted_ticket;
        self.truth.node(node).daemons.insert(daemon);
        let state = self.truth.node(node);
        if daemon == FENCER && std::mem::take(&mut state.has_released_sbd) {
            state.had_quorum_since_boot = state.is_quorate;
        }
        self.truth.has_upstream_peer |= self.site.has(Trait::UpstreamPeer(node));
        let requested_at = self.devices.unanswered.get(&node).copied();
        if requested_at.is_some() && self.truth.node(node).booted_at > requested_at {
            self.truth.node(node).has_booted_during_fencing = true;
        }
        if [EXECUTOR, REMOTED].contains(&daemon) {
            // A new executor kills the agents of its predecessor.
            self.kill_children(|it| it.parent.node == node && it.parent.daemon == daemon);
        }
    }

    pub(super) fn on_daemon_exit(&mut self, process: Process, status: Option<u8>) {
        let Process { node, daemon, .. } = process;
        self.truth.node(node).daemons.remove(daemon);
        self.truth.node(node).is_stopping &= self.truth.nodes[&node].has_pacemaker();
        if daemon == COROSYNC {
            let state = self.truth.node(node);
            (state.ring, state.is_quorate) = Default::default();
        }
        if [CONTROLLER, REMOTED].contains(&daemon) && self.world.has_power(node) {
            self.narrate(node, format_args!("{daemon} on {node} exits with {status:?}"));
            let here =
                self.truth.instances.iter().filter(|(id, _)| id.node == node || is_remote(id.node));
            for rsc in here.map(|(_, it)| primitive_of(&it.rsc)).collect::<Vec<_>>() {
                self.truth.left_behind.insert(rsc);
            }
            self.report(check::controller_exit(&self.truth, node, status));
            if status != Some(0) {
                self.truth.disturb(node);
            }
        }
        let is_stopped = self.truth.nodes[&node].software < Software::Everything;
        if daemon == FENCER && is_stopped && self.world.has_power(node) {
            let is_empty = !self.truth.nodes[&node].is_suspect && !self.has_services(node);
            let state = self.truth.node(node);
            state.has_released_sbd = true;
            state.has_shown_watchdog &= is_empty;
        }
        if daemon == CONTROLLER {
            self.on_controller_state(node, "");
            if self.truth.nodes.values().all(|it| it.controller_state.is_empty()) {
                self.truth.episode.forgotten = self.truth.nodes.keys().copied().collect();
            }
        }
        match status {
            Some(FATAL) => {
                // Upstream's controller takes the late result of its fencing for a new one.
                let is_misled = self.site.has(Trait::UpstreamPeer(node))
                    && std::mem::take(&mut self.truth.node(node).has_booted_during_fencing);
                if !self.site.has(Trait::NoSbd(node)) && !is_misled {
                    self.report(check::fatal_exit(&self.truth, node, daemon));
                }
                self.set_software(node, Software::Nothing);
            }
            Some(PANIC) => self.reset(node, "panics"),
            _ if daemon == BASED && self.truth.node(node).software == Software::Corosync => {
                self.set_software(node, Software::Corosync);
            }
            _ => {}
        }
    }

    pub(super) fn on_controller_state(&mut self, node: Node, state: &'static str) {
        self.wait.busy_at = self.truth.now;
        self.wait.state_changes += 1;
        self.wait.empty_transitions += u64::from(state == "S_TRANSITION_ENGINE");
        if self.wait.empty_transitions > bounds::EMPTY_TRANSITIONS
            || self.wait.state_changes > bounds::state_changes(&self.truth)
        {
            let text = format!("the controller of {node} is in a loop");
            self.report([Violation::new(Checker::Convergence, text)]);
            self.wait.due_at = Some(self.truth.now);
        }
        self.truth.node(node).controller_state = state;
        if ["S_NOT_DC", "S_POLICY_ENGINE"].contains(&state) {
            self.truth.episode.forgotten.remove(&node);
        }
        if self.site.has(Trait::RacingAgents) {
            self.hurry_agents(node);
        }
        if state == "S_INTEGRATION" {
            self.narrate(node, format_args!("the DC {node} begins a join"));
        }
        if self.wait.trigger == Some(Trigger::InState(state)) {
            (self.wait.trigger, self.wait.due_at) = (None, Some(self.truth.now));
        }
    }

    pub(super) fn reset(&mut self, node: Node, reason: &str) {
        self.narrate(node, format_args!("{node} {reason}"));
        self.world.power_off(node, PowerCause::Fence);
        self.schedule_boot(node);
    }

    pub(super) fn schedule_boot(&mut self, node: Node) {
        let delay_ns = self.rng.range(3 * SECOND, 20 * SECOND);
        self.after(delay_ns, Timer::Boot(node));
    }

    pub(super) fn boot_after_reset(&mut self, node: Node) {
        let kind = self.truth.config().nodes.get(&node).map(|it| &it.kind);
        // Only its container boots a guest. Another fencing may have switched the feeds off again.
        let is_guest = matches!(kind, Some(NodeKind::Guest { .. }));
        if is_guest || self.world.has_power(node) || self.has_both_feeds_off(node) {
            return;
        }
        // With this policy, separated nodes that start at boot would fence each other forever.
        let fences_back = self.truth.config().property(&NO_QUORUM_POLICY) == "ignore"
            && self.world.nodes().iter().any(|other| !self.world.reaches(node, *other));
        let mut software = self.truth.node(node).software;
        let stays_down = [Trait::BootsInto(Software::Nothing), Trait::Forecast];
        if fences_back || stays_down.into_iter().any(|it| self.site.has(it)) {
            software = Software::Nothing;
        } else if self.site.has(Trait::BootsInto(Software::Corosync)) {
            software = software.min(Software::Corosync);
        }
        self.set_software(node, software);
        self.world.power_on(node, PowerCause::Fence);
    }

    /// Diskless sbd stops feeding the watchdog when its node hangs, has lost quorum, is unclean
    /// in its own CIB, or has resources but no cluster to manage them.
    pub(super) fn poll_watchdogs(&mut self) {
        for id in self.world.all_nodes() {
            if !has_sbd(self.truth.config(), &self.site, id)
                || self.truth.nodes[&id].has_released_sbd
            {
                self.starving.remove(&id);
                continue;
            }
            let node = &self.truth.nodes[&id];
            if !node.has_shown_watchdog {
                let joined_states = ["S_IDLE", "S_TRANSITION_ENGINE", "S_NOT_DC"];
                let has_joined = node.is_quorate && joined_states.contains(&node.controller_state);
                self.truth.node(id).has_shown_watchdog =
                    has_joined || is_remote(id) && self.is_connected(id);
            }
            let node = &self.truth.nodes[&id];
            let has_services = self.has_services(id);
            let is_unhealthy = if is_remote(id) {
                has_services
                    && self.world.daemon_state(id, REMOTED).is_none_or(|_| !self.is_connected(id))
            } else {
                !node.is_quorate && node.had_quorum_since_boot && !node.daemons.is_empty()
                    || self
                        .devices
                        .latest_request
                        .get(&id)
                        .is_some_and(|at| node.booted_at.is_some_and(|boot| boot < *at))
                        && self.devices.unanswered.contains_key(&id)
                        && node.is_quorate
                        && !node.controller_state.is_empty()
                    || has_services && node.is_suspect && !node.daemons.contains(CONTROLLER)
            };
            if !is_unhealthy && !self.world.is_frozen(id) {
                self.starving.remove(&id);
            } else if *self.starving.entry(id).or_insert(self.truth.now) + SBD_TIMEOUT_MS * MILLI
                <= self.truth.now
            {
                self.world.counters.count("node: reset by its watchdog");
                self.reset(id, "is reset by its watchdog");
            }
        }
    }

    fn has_services(&self, node: Node) -> bool {
        self.truth.instances.iter().any(|(at, it)| at.node == node && it.held > Role::Stopped)
    }

    /// The cluster node that hosts a remote node's connection, according to the DC.
    pub(super) fn host_of(&self, remote: Node) -> Option<Node> {
        let status = check::Status::on(&self.world, self.dc()?)?;
        let hosts = |host: &Node| status.role(*host, &remote_name(remote)) == Some(Role::Started);
        self.world.nodes().into_iter().find(hosts)
    }

    /// Whether sbd on a remote node can read a CIB with quorum through a controller's connection.
    fn is_connected(&self, remote: Node) -> bool {
        let mut hosts = self.world.connected_to(remote).into_iter();
        hosts.any(|host| self.truth.nodes[&host].is_quorate && self.world.reaches(host, remote))
    }
}
