//! Passes the events of the links and of the CPG client to the parts that they concern.

use ha_xml::NodeRef;
use messaging::cluster::{ChangeReason, MembershipState, PeerEvent, Processes};
use messaging::cpg::Event as ClusterEvent;
use sansio::cluster::Node;
use sansio::edge::{Level, Output};

use super::{Controller, Startup};
use crate::dc::cib_diff::CibDiff;
use crate::dc::{feature_set, fencing, scheduling};
use crate::election::DcElection;
use crate::executors::ExecutorEvent;
use crate::fsm::{Finalizing, Scheduling, Signal, State, Stopping};
use crate::links::attrd::AttrdEvent;
use crate::links::cib::{CibEvent, CibReply, CibRequest, Purpose};
use crate::links::fencer::FencerEvent;
use crate::links::ipc::LinkInput;
use crate::membership::state_name;
use crate::nodes::LocalNode;
use crate::nodes::status::{
    Fields, delete_conflicts, delete_found_shutdown, query_nodes, write_nodes,
};
use crate::options::Options;
use crate::runtime::Exit;
use crate::shutdown;

impl Controller {
    pub(super) fn on_cluster(&mut self, event: ClusterEvent) {
        match event {
            ClusterEvent::Joined { node, name } => self.on_joined(LocalNode { id: node.0, name }),
            ClusterEvent::Message(message) => self.on_peer_message(&message),
            ClusterEvent::Peer(event) => self.on_peer(event),
            ClusterEvent::Quorum { quorate, ring_seq, members, idle } => {
                self.report_idle(&members, &idle);
                self.on_view(quorate, ring_seq);
            }
            ClusterEvent::Idle(idle) => {
                let members =
                    self.nodes.iter().filter(|it| it.state == Some(MembershipState::Member));
                self.report_idle(&Vec::from_iter(members.filter_map(|it| it.node)), &idle);
            }
            ClusterEvent::GroupChanged { left, .. } => self.on_left_group(&left),
            ClusterEvent::NodeList { nodes, .. } => {
                self.roll_call.on_nodelist(nodes.iter().map(|(node, _)| node.0));
            }
            ClusterEvent::Congested(_) => {}
            ClusterEvent::StartFailed { why } => {
                self.rt.stay_down();
                self.rt.fail(Level::Error, format!("Could not connect to the cluster: {why}"));
            }
            ClusterEvent::Lost { why } if !self.rt.has_exited() && !self.fsm.is_stopping() => {
                self.rt.log(Level::Critical, format!("Lost connection to cluster layer: {why}"));
                let (daemon, reason) = ("corosync".into(), "closed its connections".into());
                self.rt.journal(&event_journal::Event::DaemonFailed { node: None, daemon, reason });
                self.rt.exit_or_stay_down(Exit::Disconnect);
            }
            ClusterEvent::Left | ClusterEvent::Lost { .. } => shutdown::finish(&mut self.rt),
        }
    }

    fn report_idle(&mut self, members: &[Node], idle: &[Node]) {
        for node in members.iter().chain(idle) {
            let has_controller = self.nodes.is_active(node.0);
            self.nodes.roster_mut().report_idle(node.0, idle.contains(node), has_controller);
        }
    }

    /// The controller has joined the CPG group.
    pub(super) fn on_joined(&mut self, local: LocalNode) {
        self.election = DcElection::new(&self.rt, &local, self.options.election_timeout);
        self.executors.add_local(&self.rt, &local);
        self.nodes.set_local(local);
        self.rt.journal(&event_journal::Event::Named { node: self.nodes.local_name().into() });
        self.rt.log(Level::Info, "Connected to the cluster");
        write_nodes(&mut self.rt, &mut self.cib, &self.nodes, &self.fsm, Fields::NONE);
        self.executors.connect_local(&mut self.rt);
        self.start_if_ready();
    }

    pub(super) fn on_view(&mut self, is_quorate: bool, id: u64) {
        if is_quorate {
            self.join.lineage.on_quorum();
        } else if self.nodes.is_quorate() && self.join.has_joined() {
            self.join.lineage.on_quorum_lost(&mut self.rt, &mut self.cib);
        }
        self.membership().on_view(is_quorate, id);
        self.election.check(&self.fsm, &self.nodes);
        self.start_if_ready();
    }

    pub(super) fn on_left_group(&mut self, left: &[messaging::cluster::MemberChange]) {
        for leaving in left {
            self.membership().on_left_group(leaving);
            self.roll_call.on_controller_left(leaving.member.node.0);
            // After a lost node, the election is checked when the new view arrives.
            if leaving.reason != ChangeReason::NodeDown {
                self.election.check(&self.fsm, &self.nodes);
            } else if let Some(name) = self.nodes.name_of(leaving.member.node.0) {
                self.executors.note_loss(&name);
            }
        }
    }

    fn on_peer(&mut self, event: PeerEvent) {
        match event {
            PeerEvent::State { peer, last, .. } => {
                if let Some(name) = &peer.name {
                    self.membership().on_node_state(&peer, name, last);
                    match peer.state {
                        _ if peer.remote => {}
                        Some(MembershipState::Member) => self.fencing.on_node_returned(name),
                        _ => self.remove_voter(name),
                    }
                    let (id, state) = (peer.node.map_or(0, |node| node.0), state_name(peer.state));
                    // The membership that a starting controller first learns is not a change.
                    if last.is_some() || *self.fsm.state() != State::Starting {
                        let event = agents::alerts::Event::Node { node: name, id, state };
                        self.executors.alert(&self.rt, &event);
                    }
                }
            }
            PeerEvent::Processes { peer, last, .. } => {
                let is_online = peer.processes.contains(Processes::CPG);
                if let Some(name) =
                    peer.name.as_ref().filter(|_| is_online != last.contains(Processes::CPG))
                {
                    self.membership().on_controller_state(&peer, name, is_online);
                    self.executors.note_controller(name, is_online);
                    if !is_online {
                        self.remove_voter(name);
                        self.throttle.clear_overload(name);
                    }
                }
            }
            PeerEvent::Removed { peer } => {
                peer.node.into_iter().for_each(|node| self.nodes.roster_mut().remove(node.0));
            }
            PeerEvent::Named { .. } | PeerEvent::Log { .. } => {}
        }
        self.membership().arm_node_pending();
    }

    fn remove_voter(&mut self, name: &str) {
        if self.round.on_node_left(name).is_some_and(|query| self.cib.cancel(query)) {
            // [CTRL-82] Another node of its partition can raise its epoch.
            let restart = self.dc_join().repeat_round();
            self.restart_round_if(restart.as_ref());
        }
        self.election.remove_voter(&self.fsm, name);
    }

    pub(super) fn on_cib(&mut self, event: CibEvent) {
        match event {
            CibEvent::Ready => {
                // The feature set and the options must be known before peers see this node.
                self.cib.send(&mut self.rt, CibRequest::query_root(), Purpose::FeatureSet);
                Options::query(&mut self.rt, &mut self.cib);
                self.nodes.connect();
            }
            CibEvent::Notification(notification) => self.on_cib_change(notification.root()),
            CibEvent::Reply(purpose, reply) => {
                self.on_cib_reply(purpose, &reply);
                self.resume_after_updates();
            }
        }
    }

    pub(super) fn on_cib_timeout(&mut self) {
        if let Some(event) = self.cib.expire(&mut self.rt) {
            self.on_cib(event);
        }
    }

    fn on_cib_reply(&mut self, purpose: Purpose, reply: &CibReply) {
        let Self { rt, fsm, nodes, cib, .. } = self;
        match purpose {
            Purpose::FeatureSet => feature_set::adopt_initial(fsm, reply),
            Purpose::Options => self.on_options(reply),
            Purpose::DcOptions => self.on_dc_options_written(reply),
            Purpose::NodesForRaise => {
                let response = self.feature_set_raise.on_node_list(rt, fsm, nodes, cib, reply);
                self.route_response(response);
            }
            Purpose::RaiseFeatureSet => {
                let response = self.feature_set_raise.on_updated(fsm, reply);
                self.route_response(response);
            }
            Purpose::Generation(round) => {
                // The join offer may have changed the feature set.
                self.options.follow(rt, cib, fsm.feature_set());
                self.member_join().on_generation(&round, reply);
            }
            Purpose::OwnTickets => self.join.on_tickets(reply),
            Purpose::Standby => self.join.on_standby_query(nodes, reply),
            Purpose::Tickets(source) => self.dc_join().on_tickets(&source, reply),
            Purpose::SchedulerInput => self.scheduler().on_input(reply),
            Purpose::CrashInput => self.scheduler().on_crash_input(reply),
            Purpose::ExpectedStates => self.dc_join().on_expected_states(reply),
            Purpose::JoinedNodes => self.dc_join().on_joined_nodes(reply),
            Purpose::RaisedEpoch => {
                let restart = self.dc_join().on_epoch_raised(reply);
                self.restart_round_if(restart.as_ref());
            }
            Purpose::QuorumBarrier => self.join.lineage.on_barrier(reply),
            Purpose::Sync(from) => {
                let restart = self.dc_join().on_synced(&from, reply);
                self.restart_round_if(restart.as_ref());
            }
            Purpose::History(names) => self.dc_join().on_histories_written(&names, reply),
            Purpose::ShutdownRequest(node) => delete_found_shutdown(rt, cib, &node, reply),
            Purpose::OwnShutdownRequest => {
                shutdown::on_own_request(rt, &self.fsm, &mut self.nodes, reply);
            }
            Purpose::ShownHistory(node) => self.dc_join().on_shown_history(&node, reply),
            Purpose::OwnHistory { node, revision } => {
                self.reconciler().on_reply(&node, revision, reply);
            }
            Purpose::Resources(requests) => {
                for (node, id) in requests {
                    self.executors.on_cib_reply(rt, &node, id, reply.rc);
                }
            }
            Purpose::NameConflicts => {
                if let Some(list) = reply.output() {
                    nodes.read_spare_ids(list);
                    delete_conflicts(rt, cib, nodes, list);
                    self.roll_call.on_cib_nodes(list);
                }
            }
            Purpose::SchemaSupport => self.remotes.on_schema_reply(reply),
            Purpose::Essential(_) | Purpose::Update(_) if reply.is_ok() => {}
            Purpose::Essential(description) => {
                rt.fail(Level::Error, format!("{description} failed: {}", reply.error()));
            }
            Purpose::Update(description) => {
                rt.log(Level::Warning, format!("{description} failed: {}", reply.error()));
            }
        }
    }

    /// Continues whatever waits for this controller's CIB updates to complete.
    fn resume_after_updates(&mut self) {
        if self.cib.has_pending_updates() {
            return;
        }
        match self.fsm.state() {
            State::Scheduling(Scheduling::Waiting) => self.scheduler().schedule(),
            State::Finalizing(Finalizing::Confirming) => self.dc_join().check(),
            State::Stopping(_) => self.advance_shutdown(),
            _ => {}
        }
    }

    fn on_cib_change(&mut self, notification: NodeRef<'_>) {
        let diff = CibDiff::read(notification, self.cib.has_refresh_notifications());
        if let Some(epochs) = diff.epochs {
            self.join.lineage.on_change(notification, epochs, &self.nodes);
        }
        if diff.changes_options {
            Options::query(&mut self.rt, &mut self.cib);
        }
        if diff.changes_spare_ids {
            query_nodes(&mut self.rt, &mut self.cib);
        }
        let is_own_sync = *self.fsm.state() == State::Finalizing(Finalizing::Syncing);
        if diff.replaces_nodes && self.fsm.is_dc() && !is_own_sync {
            // The join round after the election restores the resource histories.
            write_nodes(&mut self.rt, &mut self.cib, &self.nodes, &self.fsm, Fields::ALL);
            self.fsm.raise(Signal::Elect("the CIB was replaced".into()));
        }
        if let Some(changes) = &diff.changes {
            crate::journal::record_remote_shutdowns(&mut self.rt, changes);
            if self.fsm.is_dc() {
                crate::journal::on_patch(&mut self.rt, &self.nodes, changes);
            }
            self.results().on_patch(changes, diff.restores_history);
        }
        // [FL-5] A node that joins may still have its own CIB.
        if let Some(raised) = diff.feature_set.filter(|_| diff.sets_feature_set || self.fsm.is_dc())
        {
            self.on_feature_set(raised);
        }
    }

    pub(super) fn on_options(&mut self, reply: &CibReply) {
        let Self { rt, options, .. } = self;
        let Some(alerts) = options.reload(rt, reply, self.fsm.feature_set()) else { return };
        self.election.set_timeout(options.election_timeout);
        self.transition.set_delay(options.transition_delay);
        self.executors.set_alerts(rt, alerts);
        if self.throttle.update_job_max(rt, options) {
            self.throttle.report(rt, &self.fsm, &mut self.nodes);
        }
        self.watchdog.start(rt, options, &mut self.fencer);
        if !self.watchdog.is_enabled(&self.options) {
            // No reply of the fencer follows.
            self.remote().check_watchdogs();
        }
        self.startup = self.startup.max(Startup::AwaitingDaemons);
        self.start_if_ready();
    }

    pub(super) fn on_fencer(&mut self, event: FencerEvent) {
        match event {
            FencerEvent::Ready => {
                self.watchdog.start(&mut self.rt, &self.options, &mut self.fencer);
                self.fencing().on_connected();
            }
            FencerEvent::ConnectFailed { attempts, reason } => {
                self.fencing().on_connect_failed(attempts, &reason);
            }
            FencerEvent::Lost => self.fencing().on_connection_lost(),
            FencerEvent::Timeout { call, timeout } => {
                self.fencing.set_timeout(&self.rt, call, timeout);
            }
            FencerEvent::Reply { call, result, output, .. }
                if self.watchdog.is_waiting_for(call) =>
            {
                let list = result.is_ok().then(|| output.as_deref().unwrap_or_default());
                self.watchdog.on_reply(&mut self.rt, &self.options, self.nodes.local_name(), list);
                self.shut_down_if_watchdog_is_unsafe();
                self.remote().check_watchdogs();
            }
            FencerEvent::Reply { call, result, age, .. } => {
                self.fencing().on_reply(call, &result, age);
            }
            FencerEvent::Disconnect(node) => self.remote().disconnect_for_watchdog(&node),
            FencerEvent::Notification(notification) => {
                fencing::send_alert(&self.rt, &mut self.executors, &notification);
                let has_joined = self.join.has_joined();
                if self.fencing().is_of_earlier_boot(&notification, has_joined) {
                    return;
                }
                self.fencing().on_notification(&notification);
                if notification.result.is_ok() && notification.action != "on" {
                    self.remote().on_fenced(&notification.target);
                    let is_scheduled = self.fencing().is_scheduled_by_dc(&notification);
                    self.executors.await_post_stop(&notification.target, is_scheduled);
                }
            }
        }
    }

    pub(super) fn on_attrd(&mut self, event: AttrdEvent) {
        match event {
            AttrdEvent::Unreachable { reason } => self.on_attrd_unreachable(&reason),
            AttrdEvent::Value { attribute, value } if self.fsm.is_dc() => {
                let Self { transition, rt, attrd, options, .. } = self;
                transition.missed_failures.on_value(
                    rt,
                    attrd,
                    options,
                    &attribute,
                    value.as_deref(),
                );
            }
            AttrdEvent::Value { .. } => {}
        }
    }

    fn on_attrd_unreachable(&mut self, reason: &str) {
        let text = format!(
            "Could not update node attributes: cannot connect to the attribute manager: {reason}"
        );
        if self.fsm.is_dc() {
            // Exit, so that a node with a working attribute manager can become DC.
            self.rt.log(Level::Critical, text);
            self.rt.exit(Exit::Fatal);
        } else {
            self.rt.log(Level::Error, text);
        }
    }

    pub(super) fn on_executor(&mut self, event: ExecutorEvent) {
        let awaits_actions = *self.fsm.state() == State::Stopping(Stopping::Resources);
        if event == ExecutorEvent::Notification && awaits_actions {
            self.advance_shutdown();
        }
        self.start_if_ready();
    }

    pub(super) fn on_remote_stream(&mut self, node: &str, input: LinkInput<'_>) {
        if let Some(request) = self.remote().on_stream(node, input) {
            self.route(request, true);
        }
        self.on_executor(ExecutorEvent::Notification);
    }

    pub(super) fn on_throttle_timer(&mut self) {
        let Self { rt, fsm, options, .. } = self;
        self.throttle.start_interval(rt, options);
        if self.clock.has_stepped(rt.now()) && fsm.is_dc() {
            scheduling::recheck(rt, fsm, &mut self.cib);
        }
        if self.throttle.update_mode(rt, options) {
            self.throttle.report(rt, fsm, &mut self.nodes);
        }
    }

    /// Starts serving once the options, the membership and the local executor are available.
    fn start_if_ready(&mut self) {
        let is_ready = self.startup == Startup::AwaitingDaemons
            && *self.fsm.state() == State::Starting
            && self.nodes.membership_id() > 0
            && self.executors.is_local_ready();
        if !is_ready {
            return;
        }
        self.startup = Startup::Complete;
        self.clock = scheduling::ClockWatch::new(self.rt.now());
        if self.executors.local().is_some_and(|local| local.is_empty_or_new()) {
            self.fencing.note_empty_node(&self.rt);
        }
        let text = "Pacemaker controller successfully started and accepting connections";
        self.rt.log(Level::Notice, text);
        self.rt.push(Output::Ready);
        self.throttle.start_interval(&mut self.rt, &self.options);
        self.throttle.measure_at_start(&self.rt, &self.options);
        self.fencer.connect(&mut self.rt, &self.fsm);
        self.fsm.raise(Signal::Started);
    }
}
