//! [CTRL-59] Probes that the DC has sent ahead of this node's job limit.
//!
//! Every message wakes daemons on all nodes, so a few large messages cost far less than one for
//! each probe. The node keeps to the limit itself, and returns the probes that it does not start.

use std::collections::VecDeque;
use std::time::Duration;

use crate::local_resources::Requester;
use ha_xml::{Document, NodeRef};
use sansio::Mono;

use crate::executors::Executors;
use crate::fsm::Fsm;
use crate::message::{CrmMessage, Header, data, system};
use crate::nodes::Nodes;
use crate::runtime::Runtime;
use crate::xml::{add, element, number};

/// The most actions that are pending on a node while it has queued probes.
pub(crate) const WINDOW: u32 = 32;
/// How long a probe may stay queued. The limit is short, because the DC sends the node no other
/// action meanwhile.
pub(crate) const WAIT_MAX: Duration = Duration::from_secs(3);

/// In a join request: the node understands the following tasks.
pub(crate) const SUPPORTED: &str = "probe_queue";
pub(crate) const QUEUE_TASK: &str = "queue_probes";
pub(crate) const RECALL_TASK: &str = "recall_probes";
pub(crate) const RETURN_TASK: &str = "return_probes";

#[derive(Debug, Default)]
pub(crate) struct QueuedProbes {
    actions: VecDeque<Document>,
    dc: String,
    job_limit: usize,
    /// How many further probes are within the job limit by the DC's count. They always start, which
    /// ensures progress.
    free: usize,
    deadline: Mono,
}

impl QueuedProbes {
    /// When [`ProbeQueue::return_all`] is due. `None` if the queue is empty.
    pub(crate) fn deadline(&self) -> Option<Mono> {
        self.actions.front().map(|_| self.deadline)
    }
}

pub(crate) struct ProbeQueue<'a> {
    pub(crate) state: &'a mut QueuedProbes,
    pub(crate) rt: &'a mut Runtime,
    pub(crate) fsm: &'a Fsm,
    pub(crate) nodes: &'a mut Nodes,
    pub(crate) executors: &'a mut Executors,
}

impl ProbeQueue<'_> {
    pub(crate) fn on_request(&mut self, request: NodeRef<'_>) {
        let (Some(dc), Some(list)) = (request.attr("src"), data(request)) else { return };
        self.return_all();
        list.elements().for_each(|action| self.executors.prepare(self.nodes, action));
        *self.state = QueuedProbes {
            actions: list.elements().map(Document::from_node).collect(),
            dc: dc.to_owned(),
            job_limit: number(list, "limit").unwrap_or(1),
            free: number(list, "free").unwrap_or(1),
            deadline: self.rt.now().mono
                + WAIT_MAX * number::<u8>(list, "scale").unwrap_or(1).into(),
        };
    }

    /// Starts the next probe, or returns the whole queue to the DC if that probe could only fail.
    /// Returns false if it did neither.
    pub(crate) fn step(&mut self) -> bool {
        let Some(action) = self.state.actions.front().map(Document::root) else { return false };
        if self.state.free > 0 {
            self.state.free -= 1;
        } else if !self.fsm.state().is_settled()
            || !self.executors.reaches_node_of(self.nodes, action)
        {
            self.return_all();
            return true;
        } else if self.executors.pending_actions() >= self.state.job_limit {
            return false;
        }
        let requester =
            Requester { system: system::TRANSITIONER.to_owned(), ..Requester::default() };
        self.executors.invoke(self.rt, self.nodes, "lrm_invoke", &requester, action);
        self.state.actions.pop_front();
        true
    }

    /// Empties the queue, and reports its probes to the DC as not started.
    pub(crate) fn return_all(&mut self) {
        let QueuedProbes { actions, dc, .. } = std::mem::take(self.state);
        if actions.is_empty() {
            return;
        }
        let mut list = element("probes", &[]);
        let root = list.root().id();
        for key in actions.iter().filter_map(|action| action.root().attr("transition-key")) {
            add(&mut list, root, "probe", &[("transition-key", key)]);
        }
        let header = Header { host: Some(&dc), ..Header::to_controllers(RETURN_TASK) };
        let message = CrmMessage::request(self.rt, self.fsm, header).with_data(list.root());
        self.nodes.send(self.rt, &dc, &message);
    }
}
