//! The conversation with the executor: each request has a response, in their order.

use std::collections::{BTreeMap, VecDeque};

use ha_xml::NodeId;
use pcmk_proto::xml::Text;

use crate::deletion::Deletion;
use crate::op::{Agent, Op};
use crate::output::Output;
use crate::resources::Active;

/// The protocol that is spoken; executors take all of the same first number.
const PROTOCOL: &str = "1.2";
/// Recurring actions end with this connection (`lrmd_opt_drop_recurring`).
const DROP_RECURRING: i32 = 3;
/// Only other results than the last are told (`lrmd_opt_notify_changes_only`).
const CHANGES_ONLY: i32 = 4;
/// Nobody else is told (`lrmd_opt_notify_orig_only`).
const ORIGINATOR_ONLY: i32 = 2;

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
        let mut text = command("register");
        text.set("lrmd_clientname", "crmd").set("lrmd_protocol_version", PROTOCOL);
        self.ask(out, Asked::SignOn, &text);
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

    fn ask(&mut self, out: &mut VecDeque<Output>, asked: Asked, text: &Text) {
        self.last = self.last.checked_add(1).unwrap_or(1);
        self.asked.insert(self.last, asked);
        out.push_back(Output::Ask { id: self.last, text: text.bytes() });
    }

    pub(crate) fn info(&mut self, out: &mut VecDeque<Output>, rsc: &str) {
        let (text, _) = about("lrmd_rsc_info", 0, 0, rsc);
        self.ask(out, Asked::Info(rsc.to_owned()), &text);
    }

    pub(crate) fn register(&mut self, out: &mut VecDeque<Output>, rsc: &str, agent: &Agent) {
        let (mut text, data) = about("lrmd_rsc_register", 0, DROP_RECURRING, rsc);
        text.set_of(data, "lrmd_class", &agent.class);
        if let Some(provider) = &agent.provider {
            text.set_of(data, "lrmd_provider", provider);
        }
        text.set_of(data, "lrmd_type", &agent.name);
        self.ask(out, Asked::Register(rsc.to_owned()), &text);
    }

    pub(crate) fn unregister(&mut self, out: &mut VecDeque<Output>, deletion: Deletion) {
        let (text, _) = about("lrmd_rsc_unregister", 0, 0, &deletion.rsc);
        self.ask(out, Asked::Unregister(Box::new(deletion)), &text);
    }

    pub(crate) fn execute(&mut self, out: &mut VecDeque<Output>, active: Active) {
        let op = &active.op;
        let (mut text, data) = about("lrmd_rsc_exec", op.timeout_ms, CHANGES_ONLY, &op.rsc);
        text.set_of(data, "lrmd_rsc_action", &op.action);
        if let Some(key) = &op.key {
            text.set_of(data, "lrmd_rsc_userdata_str", key);
        }
        text.set_of(data, "lrmd_rsc_interval", &op.interval_ms.to_string());
        text.set_of(data, "lrmd_timeout", &op.timeout_ms.to_string());
        text.set_of(data, "lrmd_rsc_start_delay", &op.delay_ms.to_string());
        let all: Vec<_> = op.parameters.clone().into_iter().collect();
        text.parameters(data, &all);
        self.ask(out, Asked::Execute(Box::new(active)), &text);
    }

    pub(crate) fn cancel(&mut self, out: &mut VecDeque<Output>, op: &Op) {
        let (mut text, data) = about("lrmd_rsc_cancel", 0, 0, &op.rsc);
        text.set_of(data, "lrmd_rsc_action", &op.action);
        text.set_of(data, "lrmd_rsc_interval", &op.interval_ms.to_string());
        self.ask(out, Asked::Cancel { rsc: op.rsc.clone(), call: op.call }, &text);
    }

    pub(crate) fn alert(&mut self, out: &mut VecDeque<Output>, order: &alerts::Order) {
        let timeout_ms = i32::try_from(order.timeout_ms).unwrap_or(i32::MAX);
        let mut text = command("lrmd_alert_exec");
        text.number("lrmd_timeout", timeout_ms).number("lrmd_callopt", ORIGINATOR_ONLY);
        let data = calldata(&mut text, "lrmd_alert");
        text.set_of(data, "lrmd_alert_id", &order.id);
        text.set_of(data, "lrmd_alert_path", &order.path);
        text.set_of(data, "lrmd_timeout", &timeout_ms.to_string());
        text.parameters(data, &order.variables);
        self.ask(out, Asked::Alert(order.id.clone()), &text);
    }
}

fn command(op: &str) -> Text {
    let mut text = Text::new("lrmd_command");
    text.set("t", "lrmd").set("lrmd_op", op);
    text
}

fn calldata(text: &mut Text, name: &str) -> NodeId {
    let root = text.root();
    let wrapper = text.add(root, "lrmd_calldata");
    let data = text.add(wrapper, name);
    text.set_of(data, "lrmd_origin", "controller");
    data
}

fn about(op: &str, timeout_ms: i32, options: i32, rsc: &str) -> (Text, NodeId) {
    let mut text = command(op);
    text.number("lrmd_timeout", timeout_ms).number("lrmd_callopt", options);
    let data = calldata(&mut text, "lrmd_rsc");
    text.set_of(data, "lrmd_rsc_id", rsc);
    (text, data)
}
