//! What a run reports: observations, planted violations and counters.

use std::collections::BTreeMap;

use sansio::observe::{Event, Node, Observation, Step};
use scenario::{Plant, PowerMode};

use super::World;
use crate::ResourceAction;

impl World {
    /// Records an observation for the checkers. Node 0 represents the world itself.
    pub(super) fn observe(&mut self, node: Node, event: Event) {
        let location = if node == Node(0) { "world".to_string() } else { node.to_string() };
        self.trace_line(location, format_args!("* {event}"));
        let observation = Observation { at: self.now, node, event };
        if node == Node(0) {
            return self.observations.push(observation);
        }
        let state = self.node(node);
        match &observation.event {
            Event::View { ring, members } => state.last.view = Some((*ring, members.clone())),
            Event::State { version, digest } => {
                state.last.state = Some((*version, digest.clone()));
            }
            Event::RingUp | Event::Left => state.last = super::node::LastReported::default(),
            _ => {}
        }
        self.report(node, observation);
    }

    /// Appends an observation, after falsifying or reordering it if a plant requires that.
    fn report(&mut self, node: Node, mut observation: Observation) {
        let (now, quorum) = (self.now, self.majority());
        let state = self.node(node);
        if let Event::Quorum { ring, quorate } = &mut observation.event
            && state.plants.quorate
            && state
                .last
                .view
                .as_ref()
                .is_some_and(|(r, members)| r == ring && members.len() < quorum)
        {
            *quorate = true;
            state.plants.quorate = false;
        }
        let is_delivery = matches!(observation.event, Event::Deliver { .. });
        match state.plants.held.take() {
            None if is_delivery && state.plants.reorder => state.plants.held = Some(observation),
            Some(held) if is_delivery => {
                state.plants.reorder = false;
                self.observations.extend([observation, Observation { at: now, ..held }]);
            }
            // Any other observation releases a held delivery in its original order.
            held => self.observations.extend(held.into_iter().chain([observation])),
        }
    }

    fn majority(&self) -> usize {
        self.layout.addresses.len() / 2 + 1
    }

    /// Plants a violation that a checker must catch.
    pub fn plant(&mut self, plant: Plant, node: Node) -> Result<(), String> {
        let last = &self.node(node).last;
        let view = last.view.clone().ok_or_else(|| format!("{node} is in no membership"));
        match plant {
            Plant::DoubleStart | Plant::UnfencedStart => self.rogue_start(node),
            Plant::FalseQuorum => match view? {
                (ring, members) if members.len() < self.majority() => {
                    self.report_false(node, Event::Quorum { ring, quorate: true });
                }
                _ => self.node(node).plants.quorate = true,
            },
            Plant::FalseView => {
                let (ring, mut members) = view?;
                let other = members.iter().rev().find(|member| **member != node).copied();
                members.remove(&other.ok_or_else(|| format!("{node} is alone in its ring"))?);
                self.report_false(node, Event::View { ring, members });
            }
            Plant::Reorder => self.node(node).plants.reorder = true,
            Plant::FalseState => {
                let state = last.state.clone();
                let (version, digest) = state.ok_or_else(|| format!("{node} told no state"))?;
                let digest = format!("not-{digest}");
                self.report_false(node, Event::State { version, digest });
            }
            Plant::FalseAck => {
                let (key, step) = ("planted".into(), Step::Ok);
                self.report_false(node, Event::Write { key, number: 1, step });
            }
            Plant::KeepRunning => self.node(node).plants.ignores_stops = true,
            Plant::FalseFence => {
                self.agents.switch.insert(node, PowerMode::Lie);
            }
        }
        Ok(())
    }

    fn report_false(&mut self, node: Node, event: Event) {
        self.trace_line(node, format_args!("* planted: {event}"));
        self.observations.push(Observation { at: self.now, node, event });
    }

    /// Starts the resource outside the cluster's control.
    fn rogue_start(&mut self, node: Node) {
        let rsc = self.layout.rsc.clone();
        for step in [Step::Begin, Step::Ok] {
            self.observe_call(node, &rsc, ResourceAction::Start, step);
        }
        self.node(node).active.insert(rsc);
    }
}

/// The coverage counters of one or more runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Faults, whose names start with `fault: `, and other notable events.
    pub events: BTreeMap<&'static str, u64>,
    /// For each daemon and state, the number of inputs after which the daemon was in that state.
    pub states: BTreeMap<(&'static str, &'static str), u64>,
    /// For each daemon and timer, how often the timer fired.
    pub timers: BTreeMap<(&'static str, &'static str), u64>,
}

impl Counters {
    pub fn count(&mut self, name: &'static str) {
        self.add(name, 1);
    }

    pub(crate) fn add(&mut self, name: &'static str, amount: u64) {
        if amount > 0 {
            *self.events.entry(name).or_default() += amount;
        }
    }

    pub(crate) fn state(&mut self, daemon: &'static str, state: &'static str) {
        *self.states.entry((daemon, state)).or_default() += 1;
    }

    pub(crate) fn timer(&mut self, daemon: &'static str, timer: &'static str) {
        *self.timers.entry((daemon, timer)).or_default() += 1;
    }

    /// Adds the counts of another run.
    pub fn merge(&mut self, other: &Counters) {
        for (name, amount) in &other.events {
            *self.events.entry(name).or_default() += amount;
        }
        for (name, amount) in &other.states {
            *self.states.entry(*name).or_default() += amount;
        }
        for (name, amount) in &other.timers {
            *self.timers.entry(*name).or_default() += amount;
        }
    }
}
