//! Queues the requests about resources, and executes those of each resource in order.

use std::collections::VecDeque;

use ha_xml::{Document, NodeRef};
use pcmk_proto::executor::{RegisteredAgent, Reply};
use pcmk_types::codes::LegacyCode;
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::edge::Level;
use sansio::{Now, mutant};

use crate::local_resources::arrivals::EXPECT_ARRIVAL;
use crate::local_resources::link::State;
use crate::local_resources::op::{Agent, Op};
use crate::local_resources::output::{DirectReply, Output};
use crate::local_resources::request::{Invocation, QueuedRequest, RequestKind, Requester};
use crate::local_resources::resources::{LocalResources, Registration};

/// The limit on queued requests. Further ones are refused.
const MAX_QUEUED_REQUESTS: usize = 20_000;

impl LocalResources {
    /// Handles a message about this node's resources.
    pub(crate) fn invoke(&mut self, now: Now, request: &Invocation<'_>) {
        let Invocation { task, requester, action } = *request;
        let mut requester = requester.clone();
        if requester.is_transition() {
            // The reply goes to the node that is the DC by then.
            requester.host = None;
        }
        let operation = action.and_then(|action| action.attr("operation")).map(Task::from);
        let kind = match (task, operation) {
            ("lrm_refresh", _) | (_, Some(Task::ProbeComplete)) => return,
            ("reprobe", _) | (_, Some(Task::Reprobe)) => {
                return self.request_reprobe(now, requester);
            }
            (EXPECT_ARRIVAL, _) => return self.expect_arrival(action),
            ("lrm_fail", _) => RequestKind::Fail,
            ("lrm_delete", _) | (_, Some(Task::Delete)) => RequestKind::Delete,
            (_, Some(Task::Cancel)) => RequestKind::Cancel,
            (_, Some(_)) => RequestKind::Execute,
            (_, None) => {
                let text = format!("Invalid execution request: unknown command '{task}'");
                return self.log(Level::Error, text);
            }
        };
        let rsc = action.and_then(|action| action.child("primitive")?.attr("id"));
        let (Some(action), Some(rsc)) = (action, rsc.filter(|id| !id.is_empty())) else {
            let text = format!("Ignoring '{task}' from {}: it names no resource", requester.system);
            return self.log(Level::Error, text);
        };
        let queued = QueuedRequest {
            rsc: rsc.to_owned(),
            kind,
            requester,
            action: Document::from_node(action),
            metadata_query: None,
        };
        if self.link.state == State::Off {
            return self.refuse(now, &queued, NOT_CONNECTED);
        }
        if self.queue.len() >= MAX_QUEUED_REQUESTS {
            return self.refuse(now, &queued, "Too many requests are waiting for the executor");
        }
        self.queue.push_back(queued);
        self.process_queue(now, rsc);
    }

    /// [LRM-3] Executes a resource's queued requests in order, until one has to wait.
    pub(crate) fn process_queue(&mut self, now: Now, rsc: &str) {
        let is_next = |queued: &QueuedRequest| {
            let is_overtaken = queued.metadata_query.is_some() && mutant::active("LRM-3/weaken");
            queued.rsc == rsc && !is_overtaken
        };
        let next = |all: &VecDeque<QueuedRequest>| match mutant::active("LRM-3/remove") {
            true => all.iter().rposition(is_next),
            false => all.iter().position(is_next),
        };
        while let Some(at) = next(&self.queue) {
            if let Some(id) = self.queue[at].metadata_query {
                debug_assert!(
                    self.metadata_queries.is_running(id),
                    "{rsc} waits for a completed query"
                );
                return;
            }
            match self.registered.get(rsc) {
                Some(Registration::Querying) => return,
                None => return self.query_registration(rsc),
                Some(Registration::Absent | Registration::Registered(_)) => {}
            }
            if self.wait_for_metadata(at) {
                return;
            }
            let Some(queued) = self.queue.remove(at) else { return };
            self.dispatch(now, queued);
        }
    }

    /// Executes a request. If the resource must be registered first, it does so and retries.
    pub(crate) fn dispatch(&mut self, now: Now, queued: QueuedRequest) {
        match (queued.kind, self.registered_agent(&queued.rsc).cloned()) {
            (RequestKind::Delete, agent) => self.delete(now, &queued, agent.is_some()),
            (RequestKind::Cancel, _) => self.cancel(&queued),
            (RequestKind::Execute, Some(agent)) => self.execute(now, &queued, &agent),
            (RequestKind::Fail, Some(agent)) => self.fail(now, &queued, &agent),
            (RequestKind::Execute | RequestKind::Fail, None) => {
                match self.agent_to_register(&queued) {
                    Some(agent) if agent.is_connection() && self.node.is_remote => {
                        self.refuse_connection(now, &queued);
                    }
                    Some(agent) => {
                        if !agent.is_connection() {
                            self.link.register(&mut self.out, &queued.rsc, &agent);
                        }
                        self.registered.insert(queued.rsc.clone(), Registration::Registered(agent));
                        let rsc = queued.rsc.clone();
                        self.queue.push_front(queued);
                        self.process_queue(now, &rsc);
                    }
                    None => {
                        let text = format!("Invalid resource definition for {}", queued.rsc);
                        self.log(Level::Error, text);
                        let reason = "Invalid resource definition";
                        self.complete_unexecuted(
                            now,
                            &queued,
                            ocf::NOT_CONFIGURED,
                            ExecStatus::Error,
                            reason,
                        );
                    }
                }
            }
        }
    }

    fn agent_to_register(&self, queued: &QueuedRequest) -> Option<Agent> {
        self.claimed_agent(&queued.rsc)
            .filter(|_| queued.task() != Task::Start)
            .or_else(|| queued.agent())
    }

    /// Registers a resource that is not active with another agent, before a probe.
    pub(crate) fn replace_agent(&mut self, rsc: &str, agent: &Agent) {
        self.unregister_silently(rsc, false);
        self.link.register(&mut self.out, rsc, agent);
        self.registered.insert(rsc.to_owned(), Registration::Registered(agent.clone()));
        if self.should_query_metadata(agent, &Task::Monitor) {
            self.query_metadata(agent);
        }
    }

    pub(crate) fn prefetch_registration(&mut self, rsc: &str) {
        if self.is_ready() && !self.registered.contains_key(rsc) {
            self.query_registration(rsc);
        }
    }

    pub(crate) fn query_registration(&mut self, rsc: &str) {
        self.registered.insert(rsc.to_owned(), Registration::Querying);
        self.link.info(&mut self.out, rsc);
    }

    /// Handles the executor's reply to a query of a resource's registration. A resource that is
    /// registered keeps its agent, because it may have been started with that one.
    pub(crate) fn on_resource_info(&mut self, now: Now, rsc: &str, rc: i32, reply: NodeRef<'_>) {
        let agent = Reply(reply).agent().map(|RegisteredAgent { class, provider, name }| {
            Registration::Registered(Agent { class, provider, name })
        });
        let found = agent.filter(|_| rc == 0).unwrap_or(Registration::Absent);
        self.registered.insert(rsc.to_owned(), found);
        let all = std::mem::take(&mut self.early_results);
        let (results, others): (Vec<Op>, _) = all.into_iter().partition(|op| op.rsc == rsc);
        self.early_results = others;
        for op in results {
            if let Some(agent) = self.registered_agent(rsc).cloned()
                && self.should_query_metadata(&agent, &op.action)
            {
                self.query_metadata(&agent);
            }
            self.on_result(now, op, None, None);
        }
        self.process_queue(now, rsc);
    }

    pub(crate) fn on_resource_registered(&mut self, rsc: &str, rc: i32) {
        if rc == 0 {
            return;
        }
        let reason = LegacyCode(rc).text();
        self.registered.remove(rsc);
        let text = format!(
            "Could not register resource {rsc} with the executor on {}: {reason}",
            self.node.name
        );
        self.log(Level::Error, text);
    }

    /// Refuses all queued requests, because the executor is disconnected.
    pub(crate) fn refuse_queued(&mut self, now: Now) {
        for queued in std::mem::take(&mut self.queue) {
            self.refuse(now, &queued, NOT_CONNECTED);
        }
    }

    /// Fails a request that cannot be passed to the executor.
    fn refuse(&mut self, now: Now, queued: &QueuedRequest, reason: &str) {
        match queued.kind {
            RequestKind::Execute => {
                let status = ExecStatus::NotConnected;
                self.complete_unexecuted(now, queued, ocf::UNKNOWN_ERROR, status, reason);
            }
            // [REM-12] A remote node's recurring actions have ended with its connection. In
            // maintenance mode, a failed cancel would be scheduled again at once, without end.
            RequestKind::Cancel if self.node.is_remote && self.link.state == State::Off => {
                self.cancel(queued);
            }
            RequestKind::Cancel | RequestKind::Delete | RequestKind::Fail => {
                let task =
                    if queued.kind == RequestKind::Delete { Task::Delete } else { queued.task() };
                let mut op = Op::read(queued.action.root(), &queued.rsc, &task, None);
                op.set_result(ocf::UNKNOWN_ERROR, ExecStatus::NotConnected, Some(reason));
                self.reply(&queued.requester, &op, None);
            }
        }
    }

    /// [LRM-7] Sends a result to the requester in a direct message.
    pub(crate) fn reply(&mut self, requester: &Requester, op: &Op, agent: Option<&Agent>) {
        let data = self.direct_result(op, agent);
        let system = if requester.system.is_empty() { "tengine" } else { &requester.system };
        self.out.push_back(Output::Reply(DirectReply {
            host: requester.host.clone(),
            system: system.to_owned(),
            data: Some(data),
        }));
    }

    /// Sends a result to the DC in a direct message.
    pub(crate) fn reply_to_dc(&mut self, op: &Op, agent: Option<&Agent>) {
        self.reply(&Requester::default(), op, agent);
    }
}

const NOT_CONNECTED: &str = "Not connected to the executor";
