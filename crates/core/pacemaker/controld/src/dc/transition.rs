//! The transition that is being carried out: what is begun when, what has ended,
//! and what makes it pointless to go on.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ha_xml::{Document, NodeId, NodeRef};
use sansio::edge::Level;
use sansio::{Mono, Now, mutant};
use transition::{Action, ActionIx, Graph, INFINITY, Jobs, Kind, Next, Pass, Walk};

use crate::Controller;
use crate::daemon::{Timer, exit};
use crate::dispatch::Dispatcher;
use crate::note::data;
use crate::state::{Finalizing, Scheduling, Signal, State};

/// Why a node is expected to go down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Expectation {
    /// It is being fenced.
    Fencing,
    /// It was told to leave, by this action.
    Shutdown(ActionIx),
}

/// The present or last transition.
#[derive(Debug, Default)]
pub(crate) struct Course {
    /// No other plan of this life has the same; the scheduler may begin to count anew.
    /// Only with it does an [`ActionIx`] that was kept mean anything.
    pub(crate) serial: u64,
    walk: Option<Walk>,
    /// The graph as the scheduler wrote it, from which nodes get their actions.
    graph: Option<Document>,
    /// Where each action stands in it.
    elements: BTreeMap<u32, NodeId>,
    /// The file of the scheduler's input.
    source: String,
    pub(crate) jobs: Jobs,
    /// Until when results are waited for.
    until: BTreeMap<ActionIx, Mono>,
    /// Something may be begun now.
    pub(crate) wanted: bool,
    /// Actions were under way after the last pass.
    pub(crate) is_busy: bool,
    /// Results of nobody's transition that were seen, by their number.
    pub(crate) outside: BTreeSet<i64>,
}

impl Course {
    /// The graph gets a number of at least `first_unused`.
    fn of(reply: &Document, first_unused: u32) -> Result<Self, String> {
        let root = reply.root();
        let element = data(root).ok_or("it has no transition graph")?;
        let mut graph = Graph::read(element).map_err(|why| why.to_string())?;
        graph.settings.id = graph.settings.id.max(first_unused);
        let document = Document::from_node(element);
        let sets = document.root().elements().filter(|synapse| synapse.is("synapse"));
        let sets = sets.filter_map(|synapse| synapse.child("action_set"));
        let mut elements = BTreeMap::new();
        for action in sets.flat_map(NodeRef::elements) {
            if let Some(id) = action.xml_id().and_then(|id| id.parse().ok()) {
                elements.entry(id).or_insert(action.id());
            }
        }
        let source = root.attr("crm-tgraph-in").unwrap_or("unknown").to_owned();
        Ok(Self {
            walk: Some(Walk::new(graph)),
            graph: Some(document),
            elements,
            source,
            wanted: true,
            ..Self::default()
        })
    }

    /// Whether nothing is left to be done.
    pub(crate) fn is_complete(&self) -> bool {
        self.walk.as_ref().is_none_or(Walk::is_complete)
    }

    /// The transition's number; 0 before the first.
    pub(crate) fn number(&self) -> u32 {
        self.walk.as_ref().map_or(0, |walk| walk.graph().settings.id)
    }

    pub(crate) fn walk(&self) -> Option<&Walk> {
        self.walk.as_ref()
    }

    pub(crate) fn action(&self, at: ActionIx) -> Option<&Action> {
        self.walk.as_ref().map(|walk| walk.action(at))
    }

    /// An action as a document of its own.
    pub(crate) fn element(&self, id: u32) -> Option<Document> {
        let element = *self.elements.get(&id)?;
        Some(Document::from_node(self.graph.as_ref()?.node(element)))
    }

    /// When the scheduler must look again at the latest, in seconds since 1970.
    pub(crate) fn recheck_by(&self) -> Option<i64> {
        self.walk.as_ref()?.graph().settings.recheck_by
    }

    /// The fail count after a failed start or stop.
    pub(crate) fn failed_offset(&self, task: &str) -> Option<String> {
        let settings = &self.walk.as_ref()?.graph().settings;
        let offset = match task {
            "start" => settings.failed_start_offset.as_deref(),
            "stop" => settings.failed_stop_offset.as_deref(),
            _ => return None,
        };
        Some(offset.unwrap_or("INFINITY").to_owned())
    }

    pub(crate) fn deadline(&self) -> Option<Mono> {
        self.until.values().min().copied()
    }

    pub(crate) fn expect_until(&mut self, at: ActionIx, until: Mono) {
        self.until.insert(at, until);
    }

    /// Whoever decides next begins with a plan of his own.
    pub(crate) fn forget(&mut self) {
        *self = Self::default();
    }

    /// Where an action is that has begun, and is as `is` says.
    fn find(&self, is: impl Fn(&Action) -> bool) -> Option<ActionIx> {
        let walk = self.walk.as_ref()?;
        let synapses = walk.graph().synapses.iter();
        let actions = synapses.flat_map(|synapse| &synapse.actions).filter(|action| is(action));
        let places = actions.filter_map(|action| walk.find(action.header.id));
        let begun = |at: &ActionIx| walk.is_under_way(*at) || walk.is_confirmed(*at);
        places.into_iter().find(begun)
    }

    /// Whether a node is expected to go down, by its id in the CIB.
    pub(crate) fn expects_down(&self, uuid: &str) -> Option<Expectation> {
        let at = self.find(|action| action.downed.iter().any(|id| **id == *uuid))?;
        let fences = self.action(at)?.header.operation.eq_ignore_ascii_case("stonith");
        Some(if fences { Expectation::Fencing } else { Expectation::Shutdown(at) })
    }

    /// The action that cancels a recurring one, on this node by id.
    pub(crate) fn cancellation(&self, key: &str, node: Option<&str>) -> Option<ActionIx> {
        let walk = self.walk.as_ref()?;
        let is = |action: &&Action| {
            let header = &action.header;
            let place = header.node.as_ref();
            header.operation.eq_ignore_ascii_case("cancel")
                && *header.key == *key
                && node.is_none_or(|node| place.is_some_and(|place| *place.uuid == *node))
        };
        let mut actions = walk.graph().synapses.iter().flat_map(|synapse| &synapse.actions);
        walk.find(actions.find(is)?.header.id)
    }
}

impl Controller {
    /// The scheduler has said what is to be done.
    pub(crate) fn carry_out(&mut self, now: Now, reply: &Document) {
        match Course::of(reply, self.next_transition) {
            Ok(mut course) => {
                let reference = reply.root().attr("reference").unwrap_or_default();
                let (number, source) = (course.number(), course.source.clone());
                let text =
                    format!("Processing graph {number} (ref={reference}) derived from {source}");
                // [CTRL-21] A restarted scheduler counts from the beginning again, but recurring
                // actions still report with the keys of earlier transitions. Keys hold an i32.
                self.next_transition = (number + 1) % i32::MAX.unsigned_abs();
                self.plans += 1;
                course.serial = self.plans;
                self.course = course;
                self.log(Level::Info, text);
            }
            Err(why) => {
                self.log(
                    Level::Error,
                    format!("Ignoring invalid scheduler reply (will retry): {why}"),
                );
                self.timers.arm(Timer::Delay, now.mono + Duration::from_secs(1));
            }
        }
    }

    /// Begins what can be begun, if something may have become possible.
    pub(crate) fn walk_if_wanted(&mut self, now: Now) -> bool {
        if !std::mem::replace(&mut self.course.wanted, false) || !self.leading {
            return false;
        }
        let Some(mut walk) = self.course.walk.take().filter(|_| self.state.carries_out()) else {
            return false;
        };
        if walk.is_complete() {
            self.course.walk = Some(walk);
            return false;
        }
        let nodes = self.cluster.peers().active();
        let limit = self.load.batch_limit(walk.graph().settings.batch_limit(), nodes);
        walk.limit_batch(limit);
        let own = self.own.as_ref().map_or("", |own| &own.name);
        let own = (own, &self.unattended);
        let mut dispatcher =
            Dispatcher::new(own, &mut self.course.jobs, &self.load, &self.fencing, &walk);
        let (pass, progress) = walk.pass(&mut dispatcher);
        let orders = dispatcher.orders;
        self.course.is_busy = progress.pending > 0 || progress.fired > 0;
        let summary = walk.summary(pass, progress, &self.course.source);
        let lines = if pass == Pass::Terminated { walk.lines() } else { Vec::new() };
        self.course.walk = Some(walk);
        for order in orders {
            self.perform(now, order);
        }
        match pass {
            // What was done at once may have been the last.
            Pass::Active => self.course.wanted = true,
            Pass::Pending => {}
            Pass::Complete | Pass::Terminated => {
                self.log(Level::Notice, summary);
                for line in lines {
                    self.log(Level::Notice, line);
                }
                if let Some(advice) = self.unattended.advice().filter(|_| pass == Pass::Terminated)
                {
                    self.log(Level::Warning, advice);
                }
                self.walked(now);
            }
        }
        true
    }

    /// The transition has ended, one way or the other.
    fn walked(&mut self, now: Now) {
        let Some(walk) = &self.course.walk else { return };
        let (next, reason) = walk.next();
        let reason = reason.unwrap_or("unspecified reason").to_owned();
        self.log(
            Level::Debug,
            format!("Transition {} status: {next:?} - {reason}", self.course.number()),
        );
        match (next, &self.state) {
            (Next::Shutdown, _) if self.leaving => self.raise(Signal::Stop),
            (Next::Shutdown, _) => {
                let text = "We didn't ask to be shut down, yet the scheduler is telling us to";
                self.log(Level::Error, text);
                self.end(exit::ERROR);
            }
            (_, State::Finalizing(Finalizing::Halting)) => self.finalize(now),
            (Next::Restart, State::Transition) => self.calculate_soon(now, "Transition aborted"),
            (Next::Done | Next::Wait, State::Transition) => self.raise(Signal::Done),
            _ => {}
        }
    }

    /// The scheduler looks again, after `transition-delay`.
    fn calculate_soon(&mut self, now: Now, why: &'static str) {
        if let State::Scheduling(Scheduling::Calculating { stale, .. }) = &mut self.state {
            // Whatever the delay: what is being planned is for an older CIB.
            *stale = true;
        }
        let delay = self.options.transition_delay;
        if !delay.is_zero() {
            self.timers.arm(Timer::Delay, now.mono + delay);
        } else if !matches!(self.signals.back(), Some(Signal::Calculate(_))) {
            self.raise(Signal::Calculate(why));
        }
    }

    /// What was planned makes no sense any more.
    pub(crate) fn abort(&mut self, now: Now, next: Next, why: &'static str, what: Option<&str>) {
        self.abort_below(now, INFINITY, next, why, what);
    }

    /// What was planned makes no sense any more, but for what has at least this
    /// priority.
    pub(crate) fn abort_below(
        &mut self,
        now: Now,
        priority: i32,
        next: Next,
        why: &'static str,
        what: Option<&str>,
    ) {
        if !self.leading || !self.state.carries_out() {
            let text = format!("Abort {why} suppressed: state={}", self.state.name());
            return self.log(Level::Debug, text);
        }
        self.timers.disarm(Timer::Quorum);
        let (number, is_complete) = (self.course.number(), self.course.is_complete());
        let mut level = Level::Info;
        if !is_complete && let Some(walk) = &mut self.course.walk {
            if walk.abort(priority, next, why) {
                level = Level::Notice;
            }
            self.course.wanted = true;
        }
        let by = what.map_or(String::new(), |what| format!(" by {what}"));
        let text = format!("Transition {number} aborted{by}: {why} | complete={is_complete}");
        self.log(level, text);
        if is_complete {
            self.calculate_soon(now, why);
        }
    }

    /// An action has ended.
    pub(crate) fn confirm_action(&mut self, at: ActionIx, failed: bool) {
        self.course.until.remove(&at);
        let Some(walk) = &mut self.course.walk else { return };
        if walk.is_under_way(at) && walk.action(at).header.kind == Kind::Resource {
            self.course.jobs.ended(walk.action(at));
        }
        walk.confirm(at, failed);
        self.course.wanted = true;
    }

    /// What was to be done on a node that is gone will not be done.
    pub(crate) fn fail_actions_on(&mut self, now: Now, uuid: &str) {
        let Some(mut walk) = self.course.walk.take() else { return };
        let under_way: Vec<ActionIx> = self.course.until.keys().copied().collect();
        let number = |name: &str| self.number_of(name).map(|node| node.to_string());
        let failed = walk.fail_on(uuid, number);
        for at in &failed {
            self.course.until.remove(at);
            if under_way.contains(at) {
                self.course.jobs.ended(walk.action(*at));
            }
            let (id, key) = (walk.action(*at).header.id, walk.action(*at).header.key.clone());
            let text =
                format!("Action {id} ({key}) was scheduled on node {uuid}, which is offline");
            self.log(Level::Notice, text);
        }
        self.course.walk = Some(walk);
        if !failed.is_empty() {
            self.course.wanted = true;
            self.abort(now, Next::Restart, "Node failure", None);
        }
    }

    /// [CTRL-23] A result that did not come in time is a failure; the next plan begins
    /// with what the CIB says.
    pub(crate) fn action_is_late(&mut self, now: Now) {
        let late = self.course.until.iter().find(|(_, until)| **until <= now.mono);
        let Some(at) = late.map(|(at, _)| *at) else { return };
        self.course.until.remove(&at);
        let Some(action) = self.course.action(at).cloned() else { return };
        let node = action.header.node.as_ref().map_or("", |place| &place.name).to_owned();
        let (key, timeout) = (action.header.key.clone(), action.timeout_ms());
        let text = format!(
            "Node {node} did not send {key} result within {timeout}ms (action timeout plus \
             cluster-delay)"
        );
        self.log(Level::Error, text);
        if self.course.is_complete() {
            return;
        }
        if mutant::active("CTRL-23/remove") {
            return self.confirm_action(at, false);
        }
        self.confirm_action(at, true);
        self.abort(now, Next::Restart, "Action lost", None);
        if action.header.kind == Kind::Resource && !mutant::active("CTRL-23/weaken") {
            self.record_loss(now, &action);
        }
    }
}
