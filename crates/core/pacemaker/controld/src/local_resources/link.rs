//! The conversation with the executor: each request has a response, in their order.

use std::collections::{BTreeMap, VecDeque};

use pcmk_proto::executor::{Action, Request, registration};

use crate::local_resources::deletion::Deletion;
use crate::local_resources::op::{Agent, Op};
use crate::local_resources::output::Output;
use crate::local_resources::resources::Active;

/// The sender that requests name.
const ORIGIN: &str = "controller";

/// How the connection stands.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum State {
    /// There is none.
    #[default]
    Off,
    /// Signing on; requests may follow at once.
    SigningOn,
    /// Signed on.
    Ready,
}

/// What a response is for.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Asked {
    SignOn,
    Claims,
    /// Whether a resource is registered, and with which agent.
    Info(String),
    Register(String),
    /// An action; its call has no number yet.
    Execute(Box<Active>),
    /// To end a recurring action.
    Cancel {
        rsc: String,
        call: i32,
    },
    Unregister(Box<Deletion>),
    Alert(String),
}

/// The conversation.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Link {
    pub(crate) state: State,
    last: i32,
    asked: BTreeMap<i32, Asked>,
}

impl Link {
    /// The connection is there.
    pub(crate) fn open(&mut self, out: &mut VecDeque<Output>) {
        self.state = State::SigningOn;
        self.ask(out, Asked::SignOn, registration("crmd"));
    }

    /// It is gone, and nothing will be answered any more. Returns what was asked.
    pub(crate) fn close(&mut self) -> Vec<Asked> {
        let asked = std::mem::take(&mut self.asked);
        *self = Self::default();
        asked.into_values().collect()
    }

    /// What a response is for; none for one that nobody waits for.
    pub(crate) fn answered(&mut self, id: i32) -> Option<Asked> {
        self.asked.remove(&id)
    }

    /// Whether an action like this has been ordered and has no number yet.
    pub(crate) fn has_ordered(&self, op: &Op) -> bool {
        self.asked.values().any(|asked| match asked {
            Asked::Execute(known) => {
                let known = &known.op;
                (&known.rsc, &known.action, known.interval_ms, &known.key)
                    == (&op.rsc, &op.action, op.interval_ms, &op.key)
            }
            _ => false,
        })
    }

    /// Actions that have been ordered and have no number yet.
    pub(crate) fn ordered(&self) -> impl Iterator<Item = &Active> {
        self.asked.values().filter_map(|asked| match asked {
            Asked::Execute(active) => Some(&**active),
            _ => None,
        })
    }

    /// The same, to be changed.
    pub(crate) fn ordered_mut(&mut self) -> impl Iterator<Item = &mut Active> {
        self.asked.values_mut().filter_map(|asked| match asked {
            Asked::Execute(active) => Some(&mut **active),
            _ => None,
        })
    }

    fn ask(&mut self, out: &mut VecDeque<Output>, asked: Asked, text: String) {
        self.last = self.last.checked_add(1).unwrap_or(1);
        self.asked.insert(self.last, asked);
        out.push_back(Output::Ask { id: self.last, text: text.into_bytes() });
    }

    pub(crate) fn claims(&mut self, out: &mut VecDeque<Output>, after: &str) {
        self.ask(out, Asked::Claims, Request::Claims(after).to_xml(ORIGIN));
    }

    pub(crate) fn info(&mut self, out: &mut VecDeque<Output>, rsc: &str) {
        self.ask(out, Asked::Info(rsc.to_owned()), Request::Info(rsc).to_xml(ORIGIN));
    }

    pub(crate) fn register(&mut self, out: &mut VecDeque<Output>, rsc: &str, agent: &Agent) {
        let (class, provider) = (&agent.class, agent.provider.as_deref());
        let request = Request::Register { rsc, class, provider, agent: &agent.name };
        self.ask(out, Asked::Register(rsc.to_owned()), request.to_xml(ORIGIN));
    }

    pub(crate) fn unregister(&mut self, out: &mut VecDeque<Output>, deletion: Deletion) {
        let request = if deletion.is_refresh { Request::Refresh } else { Request::Unregister };
        let text = request(&deletion.rsc).to_xml(ORIGIN);
        self.ask(out, Asked::Unregister(Box::new(deletion)), text);
    }

    pub(crate) fn execute(&mut self, out: &mut VecDeque<Output>, active: Active) {
        let op = &active.op;
        let parameters: Vec<_> = op.parameters.clone().into_iter().collect();
        let action = Action {
            rsc: &op.rsc,
            name: &op.action,
            user_data: op.key.as_deref(),
            interval_ms: op.interval_ms,
            timeout_ms: op.timeout_ms,
            start_delay_ms: op.delay_ms,
            parameters: &parameters,
        };
        let text = Request::Execute(action).to_xml(ORIGIN);
        self.ask(out, Asked::Execute(Box::new(active)), text);
    }

    pub(crate) fn cancel(&mut self, out: &mut VecDeque<Output>, op: &Op) {
        let request =
            Request::Cancel { rsc: &op.rsc, action: &op.action, interval_ms: op.interval_ms };
        self.ask(out, Asked::Cancel { rsc: op.rsc.clone(), call: op.call }, request.to_xml(ORIGIN));
    }

    pub(crate) fn alert(&mut self, out: &mut VecDeque<Output>, order: &agents::alerts::Order) {
        let timeout_ms = i32::try_from(order.timeout_ms).unwrap_or(i32::MAX);
        let (id, path, variables) = (&order.id, &order.path, &order.variables);
        let request = Request::Alert { id, path, timeout_ms, variables };
        self.ask(out, Asked::Alert(id.clone()), request.to_xml(ORIGIN));
    }
}
