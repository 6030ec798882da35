//! What the controller is asked to do with resources, and the order of it.

use std::collections::VecDeque;

use ha_xml::{Document, NodeRef};
use pcmk_proto::executor::{RegisteredAgent, Reply};
use pcmk_types::codes::LegacyCode;
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::edge::Level;
use sansio::{Now, mutant};

use crate::local_resources::claims::EXPECT_ARRIVAL;
use crate::local_resources::link::State;
use crate::local_resources::op::{Agent, Op};
use crate::local_resources::output::{Answer, Output};
use crate::local_resources::resources::{Asker, Invocation, LocalResources, Registration};

/// Requests that wait for something to be known; more are refused.
const HELD_MOST: usize = 20_000;

/// What is wanted of a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wanted {
    /// An action of the agent.
    Execute,
    /// A recurring action is to end.
    Cancel,
    /// The resource is to be forgotten.
    Delete,
    /// It is to look as if it had failed.
    Fail,
}

/// A request that waits, or is being looked at.
#[derive(Clone, Debug)]
pub(crate) struct Held {
    pub(crate) rsc: String,
    pub(crate) wanted: Wanted,
    pub(crate) asker: Asker,
    pub(crate) action: Document,
    /// An agent is asked what it is, and the answer is needed first.
    pub(crate) question: Option<u64>,
}

impl Held {
    /// Its `operation`.
    pub(crate) fn task(&self) -> Task {
        self.action.root().attr("operation").unwrap_or_default().into()
    }

    /// Its interval; 0: once.
    pub(crate) fn interval_ms(&self) -> u32 {
        Op::read(self.action.root(), &self.rsc, &self.task(), None).interval_ms
    }

    fn agent(&self) -> Option<Agent> {
        self.action.root().child("primitive").and_then(Agent::read)
    }
}

impl LocalResources {
    /// A message about resources for this node.
    pub fn invoke(&mut self, now: Now, request: &Invocation<'_>) {
        let Invocation { task, asker, action } = *request;
        let mut asker = asker.clone();
        if asker.is_transition() {
            // Whoever is the DC then gets the answer.
            asker.host = None;
        }
        let operation = action.and_then(|action| action.attr("operation")).map(Task::from);
        let wanted = match (task, operation) {
            ("lrm_refresh", _) | (_, Some(Task::ProbeComplete)) => return,
            ("reprobe", _) | (_, Some(Task::Reprobe)) => return self.reprobe(now, &asker),
            (EXPECT_ARRIVAL, _) => return self.expect_arrival(action),
            ("lrm_fail", _) => Wanted::Fail,
            ("lrm_delete", _) | (_, Some(Task::Delete)) => Wanted::Delete,
            (_, Some(Task::Cancel)) => Wanted::Cancel,
            (_, Some(_)) => Wanted::Execute,
            (_, None) => {
                let text = format!("Invalid execution request: unknown command '{task}'");
                return self.log(Level::Error, text);
            }
        };
        let rsc = action.and_then(|action| action.child("primitive")?.attr("id"));
        let (Some(action), Some(rsc)) = (action, rsc.filter(|id| !id.is_empty())) else {
            let text = format!("Ignoring '{task}' from {}: it names no resource", asker.system);
            return self.log(Level::Error, text);
        };
        let held = Held {
            rsc: rsc.to_owned(),
            wanted,
            asker,
            action: Document::from_node(action),
            question: None,
        };
        if self.link.state == State::Off {
            return self.refuse(now, &held, NOT_CONNECTED);
        }
        if self.held.len() >= HELD_MOST {
            return self.refuse(now, &held, "Too many requests are waiting for the executor");
        }
        self.held.push_back(held);
        self.proceed(now, rsc);
    }

    /// [LRM-3] Does what can be done with a resource, in the order asked.
    pub(crate) fn proceed(&mut self, now: Now, rsc: &str) {
        let is_next = |held: &Held| {
            let is_passed = held.question.is_some() && mutant::active("LRM-3/weaken");
            held.rsc == rsc && !is_passed
        };
        let next = |all: &VecDeque<Held>| match mutant::active("LRM-3/remove") {
            true => all.iter().rposition(is_next),
            false => all.iter().position(is_next),
        };
        while let Some(at) = next(&self.held) {
            if self.held[at].question.is_some() {
                return;
            }
            match self.registered.get(rsc) {
                Some(Registration::Asked) => return,
                None => return self.ask_about(rsc),
                Some(Registration::Absent | Registration::As(_)) => {}
            }
            if self.needs_answer(at) {
                return;
            }
            let Some(held) = self.held.remove(at) else { return };
            self.perform(now, held);
        }
    }

    pub(crate) fn perform(&mut self, now: Now, held: Held) {
        match (held.wanted, self.agent(&held.rsc).cloned()) {
            (Wanted::Delete, agent) => self.delete(now, &held, agent.is_some()),
            (Wanted::Cancel, _) => self.cancel(now, &held),
            (Wanted::Execute, Some(agent)) => self.execute(now, &held, &agent),
            (Wanted::Fail, Some(agent)) => self.fail(now, &held, &agent),
            (Wanted::Execute | Wanted::Fail, None) => match self.agent_to_register(&held) {
                Some(agent) if agent.is_connection() && self.node.is_remote => {
                    self.refuse_connection(now, &held);
                }
                Some(agent) => {
                    if !agent.is_connection() {
                        self.link.register(&mut self.out, &held.rsc, &agent);
                    }
                    self.registered.insert(held.rsc.clone(), Registration::As(agent));
                    let rsc = held.rsc.clone();
                    self.held.push_front(held);
                    self.proceed(now, &rsc);
                }
                None => {
                    let text = format!("Invalid resource definition for {}", held.rsc);
                    self.log(Level::Error, text);
                    let why = "Invalid resource definition";
                    self.pretend(now, &held, ocf::NOT_CONFIGURED, ExecStatus::Error, why);
                }
            },
        }
    }

    fn agent_to_register(&self, held: &Held) -> Option<Agent> {
        self.claimed_agent(&held.rsc)
            .filter(|_| held.task() != Task::Start)
            .or_else(|| held.agent())
    }

    pub(crate) fn ask_about(&mut self, rsc: &str) {
        self.registered.insert(rsc.to_owned(), Registration::Asked);
        self.link.info(&mut self.out, rsc);
    }

    /// Whether a resource is registered, and with which agent: a running one keeps
    /// the agent that it was started with.
    pub(crate) fn informed(&mut self, now: Now, rsc: &str, rc: i32, reply: NodeRef<'_>) {
        let agent = Reply(reply).agent().map(|RegisteredAgent { class, provider, name }| {
            Registration::As(Agent { class, provider, name })
        });
        let found = agent.filter(|_| rc == 0).unwrap_or(Registration::Absent);
        self.registered.insert(rsc.to_owned(), found);
        let known = std::mem::take(&mut self.early);
        let (ended, early) = known.into_iter().partition(|op| op.rsc == rsc);
        self.early = early;
        let ended: Vec<Op> = ended;
        for op in ended {
            if let Some(agent) = self.agent(rsc).cloned()
                && self.wants_answer(&agent, &op.action)
            {
                self.ask_agent(&agent);
            }
            self.ended(now, op, None, None);
        }
        self.proceed(now, rsc);
    }

    pub(crate) fn was_registered(&mut self, rsc: &str, rc: i32) {
        if rc == 0 {
            return;
        }
        let why = LegacyCode(rc).text();
        self.registered.remove(rsc);
        let text = format!(
            "Could not register resource {rsc} with the executor on {}: {why}",
            self.node.name
        );
        self.log(Level::Error, text);
    }

    /// What waited can be done no more.
    pub(crate) fn refuse_held(&mut self, now: Now) {
        for held in std::mem::take(&mut self.held) {
            self.refuse(now, &held, NOT_CONNECTED);
        }
    }

    /// Answers a request that nobody can carry out.
    fn refuse(&mut self, now: Now, held: &Held, why: &str) {
        match held.wanted {
            Wanted::Execute => {
                let status = ExecStatus::NotConnected;
                self.pretend(now, held, ocf::UNKNOWN_ERROR, status, why);
            }
            // [REM-12] A remote node's recurring actions have ended with its connection. In
            // maintenance mode, a failed cancel would be scheduled again at once, without end.
            Wanted::Cancel if self.node.is_remote && self.link.state == State::Off => {
                self.cancel(now, held);
            }
            Wanted::Cancel | Wanted::Delete | Wanted::Fail => {
                let task = if held.wanted == Wanted::Delete { Task::Delete } else { held.task() };
                let mut op = Op::read(held.action.root(), &held.rsc, &task, None);
                op.set(ocf::UNKNOWN_ERROR, ExecStatus::NotConnected, Some(why));
                self.answer(&held.asker, &op, None);
            }
        }
    }

    /// Sends a result to whoever asked, beside the history.
    pub(crate) fn answer(&mut self, asker: &Asker, op: &Op, agent: Option<&Agent>) {
        let data = self.result(op, agent);
        let system = if asker.system.is_empty() { "tengine" } else { &asker.system };
        self.out.push_back(Output::Tell(Answer {
            host: asker.host.clone(),
            system: system.to_owned(),
            data: Some(data),
        }));
    }

    /// Sends a result to the owner of the transition.
    pub(crate) fn answer_transition(&mut self, op: &Op, agent: Option<&Agent>) {
        self.answer(&Asker::default(), op, agent);
    }
}

const NOT_CONNECTED: &str = "Not connected to the executor";
