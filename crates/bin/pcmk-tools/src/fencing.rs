//! The fencer's history, as clients ask it for it.
//!
//! Source: Pacemaker 2.1.5's `crm_mon` and `stonith_admin --history` as observed.

use std::time::Duration;

use ha_xml::{Document, NodeRef};
use pcmk_ipc::Client;
use pcmk_types::codes::ReturnCode;
use status::{FenceEvent, FenceState, sort_fencing};

use crate::daemons::{code, message, unreachable};

const WAIT: Duration = Duration::from_secs(180);
const EPROTO: ReturnCode = ReturnCode(71);
/// The answer is to come as a response.
const SYNC_CALL: &str = "4096";
const COMMAND: &str = "stonith_command";

/// A connection to the fencer.
pub(crate) struct Fencer {
    client: Client,
    calls: u32,
}

impl Fencer {
    /// Connects, and registers by this name.
    ///
    /// # Errors
    /// Nobody serves, or not as a fencer does.
    pub(crate) fn connect(tool: &str) -> Result<Self, ReturnCode> {
        let client = Client::connect("stonith-ng").map_err(|why| unreachable(&why))?;
        let mut fencer = Self { client, calls: 0 };
        let hello = [("t", "stonith-ng"), ("st_op", "register"), ("st_clientname", tool)];
        let answer = fencer.ask(&hello)?;
        match answer.root().attr("st_clientid") {
            Some(_) => Ok(fencer),
            None => Err(EPROTO),
        }
    }

    fn ask(&mut self, attributes: &[(&str, &str)]) -> Result<Document, ReturnCode> {
        let attributes: Vec<_> =
            attributes.iter().map(|(name, value)| (*name, Some(*value))).collect();
        let text = message(COMMAND, &attributes).into_bytes();
        let answer = self.client.request(&text, Some(WAIT)).map_err(|why| code(&why))?;
        Document::parse(&answer.text).map_err(|_| EPROTO)
    }

    /// Lets the fencer tell of changes of this kind, as events.
    ///
    /// # Errors
    /// It does not answer.
    pub(crate) fn follow(&mut self, what: &str) -> Result<(), ReturnCode> {
        let wanted = [("t", "stonith-ng"), ("st_op", "st_notify"), ("st_notify_activate", what)];
        self.ask(&wanted).map(drop)
    }

    /// Becomes readable when an event comes, or the end.
    pub(crate) fn fd(&self) -> std::os::fd::BorrowedFd<'_> {
        self.client.fd()
    }

    /// The next event, where one is there already.
    ///
    /// # Errors
    /// None is there, or the fencer has ended.
    pub(crate) fn event(&mut self) -> Result<Document, ReturnCode> {
        let event = self.client.event(Some(Duration::ZERO)).map_err(|why| code(&why))?;
        Document::parse(&event.text).map_err(|_| EPROTO)
    }

    /// All that it knows of fencing, sorted.
    ///
    /// # Errors
    /// It does not answer, or says that it failed.
    pub(crate) fn history(&mut self) -> Result<Vec<FenceEvent>, ReturnCode> {
        self.calls += 1;
        let call = self.calls.to_string();
        let answer = self.ask(&[
            ("t", "stonith-ng"),
            ("st_op", "st_fence_history"),
            ("st_callid", &call),
            ("st_callopt", SYNC_CALL),
            ("st_timeout", "120"),
        ])?;
        let list = answer.root().descendants().find(|element| element.is("st_history"));
        let events = list.into_iter().flat_map(NodeRef::elements).map(event);
        Ok(sort_fencing(events.collect()))
    }
}

fn event(op: NodeRef<'_>) -> FenceEvent {
    let given = |name| op.attr(name).map(str::to_owned);
    let text = |name| given(name).unwrap_or_default();
    let number = |name| op.attr(name).and_then(|text| text.parse::<i64>().ok()).unwrap_or(0);
    let state = match number("st_state") {
        2 => FenceState::Succeeded,
        4 => FenceState::Failed,
        other => FenceState::Pending(i32::try_from(other).unwrap_or(0)),
    };
    FenceEvent {
        action: text("st_device_action"),
        target: text("st_target"),
        client: text("st_clientname"),
        origin: text("st_origin"),
        delegate: given("st_delegate"),
        state,
        reason: given("exit-reason"),
        completed: (number("st_date"), u32::try_from(number("st_date_nsec")).unwrap_or(0)),
    }
}
