//! What each signal does in each state. This is the only place where the state changes.

use cib::Operation;
use ha_xml::NodeRef;
use pcmk_types::FeatureSet;
use planner::{Planner, dc_version};
use sansio::edge::Level;
use transition::{ActionIndex, NextStep};

use super::Controller;
use crate::dc::join::RestartRound;
use crate::dc::transition::{Abort, Limits, Order};
use crate::dc::{feature_set, scheduling};
use crate::fsm::{Finalizing, Scheduling, Signal, State, Stopping};
use crate::links::cib::{CibReply, CibRequest, Purpose};
use crate::options::Options;
use crate::runtime::{Exit, Timer};
use crate::shutdown;

impl Controller {
    pub(super) fn on_signal(&mut self, signal: Signal) {
        let cause = &signal.cause();
        let state = self.fsm.state();
        match signal {
            Signal::Started if *state == State::Starting => {
                self.enter(State::Pending, cause);
                self.member_join().announce();
                self.shut_down_if_watchdog_is_unsafe();
            }
            Signal::DcTimeout | Signal::Elect(_) if state.is_running() => {
                self.enter(State::Election, cause);
                self.election.vote(&self.rt, &self.fsm, &self.nodes);
            }
            Signal::Yield => {
                self.election.set_ranks_last(true);
                self.fsm.raise_first(Signal::Elect("the scheduler is not running".into()));
            }
            Signal::ElectionWon if *state == State::Election => {
                self.enter(State::Integration, cause);
                self.take_over();
                self.dc_join().offer_all();
            }
            Signal::ElectionLost if state.is_running() => {
                self.enter(State::Pending, cause);
                self.rt.arm(Timer::DcDeadtime, self.options.dc_deadtime);
            }
            Signal::JoinOffer(offer) => self.on_join_offer(offer.root(), cause),
            Signal::JoinResult(result) => self.on_join_result(result.root()),
            Signal::NodeJoin(name) => self.on_node_join(name.as_deref(), cause),
            Signal::FencedNodeActive(name) => {
                self.on_node_join(Some(&name), cause);
                self.dc_join().limit_wait_for_fenced(&name);
            }
            Signal::JoinRequest(request) => self.on_join_request(request.root(), cause),
            Signal::JoinConfirm(message) => self.on_join_confirm(message.root(), cause),
            Signal::Integrated if *state == State::Integration => {
                self.enter(State::Finalizing(Finalizing::AwaitingTransition), cause);
                self.finalize_join();
            }
            Signal::Finalized if matches!(state, State::Finalizing(_)) => self.on_finalized(cause),
            Signal::Calculate(_) => self.on_calculate(cause),
            Signal::Calculated(reply) if matches!(state, State::Scheduling(_)) => {
                self.enter(State::Transition, cause);
                self.transition.start(&mut self.rt, reply.root());
                self.transition.delete_obsolete_placeholders(&mut self.rt, &mut self.cib);
            }
            Signal::TransitionComplete if *state == State::Transition => {
                self.enter(State::Idle, cause);
            }
            Signal::Shutdown if state.is_running() => {
                shutdown::request_approval(&mut self.rt, &self.fsm, &mut self.nodes);
            }
            Signal::Shutdown | Signal::Stop if !self.fsm.is_stopping() => {
                self.enter(State::Stopping(Stopping::Resources), cause);
                self.resign();
                self.advance_shutdown();
            }
            // The signal has no meaning in this state.
            _ => {}
        }
    }

    /// Enters a state, with the actions that do not depend on the cause.
    fn enter(&mut self, next: State, cause: &str) {
        if !self.fsm.enter(&mut self.rt, next, cause) {
            return;
        }
        let Self { rt, options, .. } = self;
        let state = self.fsm.state();
        if *state != State::Election {
            self.election.stop_timeout();
        }
        if *state != State::Pending {
            rt.disarm(Timer::DcDeadtime);
        }
        for timer in [Timer::Integration, Timer::Finalization, Timer::Recheck] {
            rt.disarm(timer);
        }
        match state {
            State::Pending => {
                self.resign();
                self.fsm.unset_dc(&mut self.rt);
            }
            State::Election => self.fsm.unset_dc(rt),
            State::Integration => self.dc_join().arm_integration(),
            State::Finalizing(_) => rt.arm(Timer::Finalization, options.finalization_timeout),
            State::Member => {
                self.fencing.clear_unrecorded();
                self.repeat_shutdown_request();
            }
            State::Idle => {
                scheduling::arm_recheck(
                    rt,
                    options,
                    &self.transition,
                    self.fencing.take_retry_delay(),
                );
                self.repeat_shutdown_request();
            }
            State::Starting | State::Scheduling(_) | State::Transition | State::Stopping(_) => {}
        }
    }

    fn take_over(&mut self) {
        self.rt.log(Level::Info, "Taking over DC status for this partition");
        self.fsm.set_is_dc(true);
        self.fencing().record_earlier_fencing();
        self.election.reset();
        self.planner = Planner::default();
        let Self { rt, options, cib, .. } = self;
        cib.follow_history(rt, true);
        cib.update(rt, CibRequest::local(Operation::Primary), "Making the local CIB primary");
        let root = feature_set::root_with(self.fsm.feature_set());
        cib.send(rt, CibRequest::modify("cib", &root), Purpose::Essential("Feature update"));
        let version = dc_version(self.fsm.feature_set());
        let mut values = vec![
            ("have-watchdog", if rt.machine().has_sbd() { "true" } else { "false" }),
            ("dc-version", version.as_str()),
            ("cluster-infrastructure", "corosync"),
        ];
        values.retain(|(name, _)| *name != "dc-version" || !options.defers_dc_version(&self.nodes));
        let name = self.nodes.cluster_name().filter(|_| options.dc_value("cluster-name").is_none());
        values.extend(name.map(|name| ("cluster-name", name)));
        if values.iter().all(|(name, value)| options.dc_value(name) == Some(value)) {
            // The CIBs of the other nodes may still differ.
            options.write(rt, cib, &values);
        } else {
            let section = options.section_with(&values);
            cib.send(rt, CibRequest::modify("crm_config", &section), Purpose::DcOptions);
        }
        Options::query(rt, cib);
        self.scheduler.connect(rt);
    }

    /// [CTRL-78] The new DC's options have raised the epoch of every CIB. Some nodes may have
    /// reported their version before that and others afterwards, so they report it again.
    pub(super) fn on_dc_options_written(&mut self, reply: &CibReply) {
        if !reply.is_ok() {
            let text = format!("{} failed: {}", Purpose::DcOptions, reply.error());
            self.rt.log(Level::Warning, text);
        }
        if matches!(self.fsm.state(), State::Integration | State::Finalizing(_)) {
            self.start_round("DC options changed");
        }
    }

    fn resign(&mut self) {
        if self.fsm.set_is_dc(false) {
            self.rt.log(Level::Info, "DC role released");
            self.transition.discard();
            self.cib.follow_history(&mut self.rt, false);
            self.scheduler.disconnect(&mut self.rt);
        }
        if self.cib.is_ready() {
            let request = CibRequest::local(Operation::Secondary);
            self.cib.update(&mut self.rt, request, "Making the local CIB secondary");
        }
    }

    fn on_join_offer(&mut self, offer: NodeRef<'_>, cause: &str) {
        let from = offer.attr("src").unwrap_or_default();
        if self.member_join().is_stray(from) {
            let text = format!("Discarding join offer from {from}, which is not the DC");
            return self.rt.log(Level::Info, text);
        }
        match self.fsm.state() {
            State::Starting | State::Stopping(_) => return,
            // The sender has missed the election.
            State::Election => return self.election.vote(&self.rt, &self.fsm, &self.nodes),
            State::Member => self.enter(State::Pending, cause),
            _ => {}
        }
        self.member_join().on_offer(offer);
    }

    fn on_join_result(&mut self, result: NodeRef<'_>) {
        let state = self.fsm.state();
        if !matches!(state, State::Pending | State::Integration | State::Finalizing(_)) {
            let text = format!("Ignoring a join result in state {}", state.name());
            return self.rt.log(Level::Info, text);
        }
        if !self.member_join().on_result(result) {
            return;
        }
        self.reconciler().on_join_confirmed();
        if !self.fsm.is_dc() {
            self.enter(State::Member, "I_NOT_DC");
        }
    }

    fn on_node_join(&mut self, name: Option<&str>, cause: &str) {
        if self.is_acting_dc() {
            self.halt_transition("Peer Halt");
            self.enter(State::Integration, cause);
            self.dc_join().offer_new(name);
        }
    }

    fn on_join_request(&mut self, request: NodeRef<'_>, cause: &str) {
        if *self.fsm.state() == State::Integration {
            self.dc_join().on_request(request);
        } else if self.is_acting_dc() {
            self.enter(State::Integration, cause);
            self.dc_join().offer_new(request.attr("src"));
        }
    }

    fn on_join_confirm(&mut self, message: NodeRef<'_>, cause: &str) {
        if self.fsm.state().is_scheduling_cycle() {
            let text = "Received a join confirmation after the round completed, starting a new \
                        join round";
            self.rt.log(Level::Warning, text);
            self.start_round(cause);
        } else if self.fsm.state().is_dc_state() {
            self.dc_join().on_confirm(message);
        }
    }

    fn on_finalized(&mut self, cause: &str) {
        self.enter(State::Scheduling(Scheduling::Waiting), cause);
        self.dc_join().complete();
        self.transition.missed_failures.on_join_complete();
        // Without the request, every transition would plan actions that this node refuses.
        self.repeat_shutdown_request();
        self.transition.start_delay(&mut self.rt);
        self.scheduler().schedule();
    }

    fn on_calculate(&mut self, cause: &str) {
        let is_between_calculations = matches!(self.fsm.state(), State::Idle | State::Transition);
        if is_between_calculations && self.transition.is_complete() {
            self.enter(State::Scheduling(Scheduling::Waiting), cause);
        }
        self.scheduler().schedule();
    }

    /// The CIB has a new feature set. The format of node states depends on it, so the DC has all
    /// nodes join again. During an election, the winner does that anyway.
    pub(super) fn on_feature_set(&mut self, raised: FeatureSet) {
        let Self { rt, fsm, nodes, cib, .. } = self;
        let is_raised = feature_set::adopt_raised(rt, fsm, nodes, cib, raised);
        self.options.follow(rt, cib, fsm.feature_set());
        if is_raised && self.is_acting_dc() {
            if raised.release() != FeatureSet::DEFAULT.release() {
                self.options.write_dc_version(&mut self.rt, &mut self.cib, &self.nodes, raised);
            }
            self.halt_transition("Feature set raised");
            self.start_round("feature set raised");
        }
    }

    fn finalize_join(&mut self) {
        let restart = self.dc_join().finalize();
        self.restart_round_if(restart.as_ref());
    }

    pub(super) fn restart_round_if(&mut self, restart: Option<&RestartRound>) {
        if restart.is_some() {
            self.start_round("I_ELECTION_DC");
        }
    }

    fn start_round(&mut self, cause: &str) {
        self.enter(State::Integration, cause);
        self.dc_join().offer_all();
    }

    /// Whether this node is the DC and no election is in progress.
    fn is_acting_dc(&self) -> bool {
        self.fsm.is_dc() && self.fsm.state().is_dc_state()
    }

    fn halt_transition(&mut self, reason: &'static str) {
        if matches!(self.fsm.state(), State::Idle | State::Transition) {
            self.abort(Abort::new(NextStep::Wait, reason));
        }
    }

    /// Makes one pass over the transition graph. Returns false if none was needed.
    pub(super) fn run_transition(&mut self) -> bool {
        let limits = Limits {
            local_name: self.nodes.local_name(),
            active_nodes: self.nodes.cache().active_count(),
            throttle: &self.throttle,
            queues_probes: self.nodes.roster().all_queue_probes(),
            has_fencing_failed: &|node| self.fencing.has_failed(node),
            is_disconnected: &|node| {
                self.nodes.cache().remote_named(node).is_some_and(|peer| {
                    peer.state != Some(messaging::cluster::MembershipState::Member)
                })
            },
            lacks_controller: &|node| {
                !self.nodes.is_remote(node) && !self.nodes.is_active_named(node)
            },
        };
        let Some(pass) = self.transition.pass(self.rt.now().mono, &self.fsm, limits) else {
            return false;
        };
        for order in &pass.orders {
            match *order {
                Order::Resource(index) => self.dispatcher().send_to_executor(index),
                Order::Controller(index) => self.dispatcher().send_to_controller(index),
                Order::Maintenance(index) => self.dispatcher().broadcast_maintenance(index),
                Order::GuestFenced(index) => self.on_guest_fenced(index),
                Order::RecallProbes => self.dispatcher().recall_probes(),
                Order::Fence(index) => self.fencing().request(index),
                // The DC stops only after the rest of the graph has run.
                Order::LocalShutdown => {
                    self.abort(Abort::new(NextStep::Shutdown, "local shutdown").below(0));
                }
            }
        }
        for (node, batch) in &pass.probes {
            self.dispatcher().send_probes(node, batch);
        }
        if let Some(mut next) = self.transition.finish_pass(&mut self.rt, pass) {
            if self.transition.has_unsent_notifications() {
                self.dc_join().request_owed_notifications();
            }
            for holder in self.transition.take_blocking_instances() {
                if self.planner.contradict(holder) && next == NextStep::Done {
                    next = NextStep::Restart;
                }
            }
            self.on_transition_end(next);
        }
        true
    }

    fn on_guest_fenced(&mut self, index: ActionIndex) {
        let downed = self.transition.action(index).map(|action| action.downed.clone());
        for name in downed.unwrap_or_default() {
            self.remote_status().guest_fenced(&name);
        }
        // [CTRL-37] The fencing may have ended a hold.
        if self.transition.has_holds() {
            self.abort(Abort::restart("Guest fenced while actions were held"));
        }
    }

    fn on_transition_end(&mut self, next: NextStep) {
        match (next, self.fsm.state()) {
            (NextStep::Shutdown, _) if self.fsm.is_shutting_down() => {
                self.shutdown.approve(&mut self.fsm);
            }
            (NextStep::Shutdown, _) => {
                let text = "We didn't ask to be shut down, yet the scheduler is telling us to";
                self.rt.log(Level::Error, text);
                self.rt.exit(Exit::Error);
            }
            (_, State::Finalizing(Finalizing::AwaitingTransition)) => self.finalize_join(),
            (NextStep::Restart, State::Transition) => {
                self.transition.recalculate(&mut self.rt, &mut self.fsm, "Transition aborted");
            }
            (NextStep::Done | NextStep::Wait, State::Transition)
                if let Some(reason) = self.transition.take_follow_up(&self.nodes) =>
            {
                self.transition.recalculate(&mut self.rt, &mut self.fsm, reason);
            }
            (NextStep::Done, State::Transition) if self.fencing.finish_fallback() => {
                self.transition.recalculate(&mut self.rt, &mut self.fsm, "Retrying fencing");
            }
            (NextStep::Done | NextStep::Wait, State::Transition) => {
                self.fsm.raise(Signal::TransitionComplete);
            }
            _ => {}
        }
    }

    /// Sends this node's shutdown request again, if it has one, because a new DC may not have seen
    /// it.
    fn repeat_shutdown_request(&mut self) {
        if self.fsm.is_shutting_down() {
            shutdown::request_approval(&mut self.rt, &self.fsm, &mut self.nodes);
        }
    }

    pub(super) fn shut_down_if_watchdog_is_unsafe(&mut self) {
        if self.watchdog.has_failed() {
            shutdown::on_unsafe_watchdog(&mut self.rt, &mut self.fsm);
        }
    }

    pub(super) fn escalate_shutdown(&mut self) {
        self.shutdown.escalate(&mut self.rt, &self.fsm);
        self.abort(Abort::new(NextStep::Shutdown, "Shutdown Escalation"));
        self.fsm.raise(Signal::Stop);
    }

    pub(super) fn advance_shutdown(&mut self) {
        let Self { rt, fsm, nodes, executors, watchdog, .. } = self;
        self.shutdown.advance(rt, fsm, nodes, executors, watchdog);
        if self.watchdog.has_shut_down() {
            self.remote().release_watchdogs();
        }
        // The controller may exit before it has settled again.
        self.report_watchdogs();
    }

    pub(super) fn report_watchdogs(&mut self) {
        let Self { rt, fencer, nodes, remotes, executors, options, .. } = self;
        let needs_fencing = || options.has_fencing && executors.has_local_services();
        let remotes = remotes.watchdogs(executors);
        self.watchdog.report(rt, fencer, nodes.local_name(), needs_fencing, remotes);
    }
}
