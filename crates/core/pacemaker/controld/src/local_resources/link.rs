//! Builds the requests to the executor, and matches its responses to them.

use std::collections::{BTreeMap, VecDeque};

use claims::Claim;
use pcmk_proto::executor::{Action, Request, registration};

use crate::local_resources::op::{ActiveOp, Agent, Op};
use crate::local_resources::output::Output;
use crate::local_resources::request::Deletion;

/// The value of `lrmd_origin` in requests.
const ORIGIN: &str = "controller";

/// The state of the connection to the executor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum State {
    #[default]
    Off,
    /// The client registration or the reading of claims is in progress. Other requests may follow
    /// at once.
    Registering,
    Ready,
}

/// A request that awaits its response, with what is needed to handle that.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum PendingRequest {
    RegisterClient,
    Claims,
    Arrival,
    /// A query of whether a resource is registered, and with which agent.
    Info(String),
    Register(String),
    /// An action that has no call ID yet.
    Execute(Box<ActiveOp>),
    /// The cancellation of a recurring action.
    Cancel {
        rsc: String,
        call: i32,
    },
    Unregister(Box<Deletion>),
    Alert(String),
}

/// The client's side of the executor protocol. The caller transports the messages.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Link {
    pub(crate) state: State,
    last_id: i32,
    pending: BTreeMap<i32, PendingRequest>,
}

impl Link {
    /// Registers on a new connection.
    pub(crate) fn open(&mut self, out: &mut VecDeque<Output>) {
        self.state = State::Registering;
        self.send(out, PendingRequest::RegisterClient, registration("crmd"));
    }

    /// Resets the link after a disconnection, and returns the requests that will get no response.
    pub(crate) fn close(&mut self) -> Vec<PendingRequest> {
        let pending = std::mem::take(&mut self.pending);
        *self = Self::default();
        pending.into_values().collect()
    }

    /// Removes and returns the request with this message ID, if it is pending.
    pub(crate) fn take_request(&mut self, id: i32) -> Option<PendingRequest> {
        self.pending.remove(&id)
    }

    /// Whether a result could belong to a requested action that has no call ID yet.
    pub(crate) fn is_unconfirmed(&self, op: &Op) -> bool {
        self.pending.values().any(|request| match request {
            PendingRequest::Execute(requested) => {
                let requested = &requested.op;
                (
                    &requested.rsc,
                    &requested.action,
                    requested.interval_ms,
                    &requested.transition_key,
                ) == (&op.rsc, &op.action, op.interval_ms, &op.transition_key)
            }
            _ => false,
        })
    }

    /// The requested actions that have no call ID yet.
    pub(crate) fn unconfirmed(&self) -> impl Iterator<Item = &ActiveOp> {
        self.pending.values().filter_map(|request| match request {
            PendingRequest::Execute(active) => Some(&**active),
            _ => None,
        })
    }

    pub(crate) fn unconfirmed_mut(&mut self) -> impl Iterator<Item = &mut ActiveOp> {
        self.pending.values_mut().filter_map(|request| match request {
            PendingRequest::Execute(active) => Some(&mut **active),
            _ => None,
        })
    }

    fn send(&mut self, out: &mut VecDeque<Output>, request: PendingRequest, text: String) {
        self.last_id = messaging::counter::next(self.last_id);
        self.pending.insert(self.last_id, request);
        out.push_back(Output::ExecutorRequest { id: self.last_id, text: text.into_bytes() });
    }

    pub(crate) fn claims(&mut self, out: &mut VecDeque<Output>, after: &str) {
        self.send(out, PendingRequest::Claims, Request::Claims(after).to_xml(ORIGIN));
    }

    pub(crate) fn expect_arrival(
        &mut self,
        out: &mut VecDeque<Output>,
        rsc: &str,
        arrival: &Claim,
    ) {
        let parameters = &Vec::from_iter(arrival.parameters.clone());
        let request = Request::ExpectArrival { rsc, agent: &arrival.agent, parameters };
        self.send(out, PendingRequest::Arrival, request.to_xml(ORIGIN));
    }

    pub(crate) fn info(&mut self, out: &mut VecDeque<Output>, rsc: &str) {
        self.send(out, PendingRequest::Info(rsc.to_owned()), Request::Info(rsc).to_xml(ORIGIN));
    }

    pub(crate) fn register(&mut self, out: &mut VecDeque<Output>, rsc: &str, agent: &Agent) {
        let (class, provider) = (&agent.class, agent.provider.as_deref());
        let request = Request::Register { rsc, class, provider, agent: &agent.name };
        self.send(out, PendingRequest::Register(rsc.to_owned()), request.to_xml(ORIGIN));
    }

    pub(crate) fn unregister(&mut self, out: &mut VecDeque<Output>, deletion: Deletion) {
        let request = if deletion.is_refresh { Request::Refresh } else { Request::Unregister };
        let text = request(&deletion.rsc).to_xml(ORIGIN);
        self.send(out, PendingRequest::Unregister(Box::new(deletion)), text);
    }

    pub(crate) fn execute(&mut self, out: &mut VecDeque<Output>, active: ActiveOp) {
        let op = &active.op;
        let parameters: Vec<_> = op.parameters.clone().into_iter().collect();
        let action = Action {
            rsc: &op.rsc,
            name: &op.action,
            user_data: op.transition_key.as_deref(),
            interval_ms: op.interval_ms,
            timeout_ms: op.timeout_ms,
            start_delay_ms: op.delay_ms,
            parameters: &parameters,
        };
        let text = Request::Execute(action).to_xml(ORIGIN);
        self.send(out, PendingRequest::Execute(Box::new(active)), text);
    }

    pub(crate) fn cancel(&mut self, out: &mut VecDeque<Output>, op: &Op) {
        let request =
            Request::Cancel { rsc: &op.rsc, action: &op.action, interval_ms: op.interval_ms };
        self.send(
            out,
            PendingRequest::Cancel { rsc: op.rsc.clone(), call: op.call_id },
            request.to_xml(ORIGIN),
        );
    }

    pub(crate) fn alert(
        &mut self,
        out: &mut VecDeque<Output>,
        invocation: &agents::alerts::AlertInvocation,
    ) {
        let timeout_ms = i32::try_from(invocation.timeout_ms).unwrap_or(i32::MAX);
        let (id, path, variables) = (&invocation.id, &invocation.path, &invocation.variables);
        let request = Request::Alert { id, path, timeout_ms, variables };
        self.send(out, PendingRequest::Alert(id.clone()), request.to_xml(ORIGIN));
    }
}
