//! The fencer's history, as clients ask it for it.
//!
//! Source: Pacemaker 2.1.5's `crm_mon` and `stonith_admin --history` as observed.

use std::time::Duration;

use ha_xml::Document;
use pcmk_ipc::Client;
use pcmk_proto::fencer::{
    Command, HistoryEntry, HistoryState, Incoming, Request, SERVICE, Sender, options, registration,
    subscription,
};
use pcmk_types::codes::ReturnCode;
use status::{FenceEvent, FenceState, sort_fencing};

use crate::daemons::{code, unreachable};

const WAIT: Duration = Duration::from_secs(180);
const EPROTO: ReturnCode = ReturnCode(71);
const HISTORY_TIMEOUT_S: i64 = 120;

/// A connection to the fencer.
pub(crate) struct Fencer {
    client: Client,
    calls: i32,
}

impl Fencer {
    /// Connects, and registers by this name.
    ///
    /// # Errors
    /// Nobody serves, or not as a fencer does.
    pub(crate) fn connect(tool: &str) -> Result<Self, ReturnCode> {
        let client = Client::connect(SERVICE).map_err(|why| unreachable(&why))?;
        let mut fencer = Self { client, calls: 0 };
        let answer = fencer.ask(&registration(tool))?;
        match Incoming(answer.root()).client_id() {
            Some(_) => Ok(fencer),
            None => Err(EPROTO),
        }
    }

    fn ask(&mut self, text: &str) -> Result<Document, ReturnCode> {
        let answer = self.client.request(text.as_bytes(), Some(WAIT)).map_err(|why| code(&why))?;
        Document::parse(&answer.text).map_err(|_| EPROTO)
    }

    /// Lets the fencer tell of changes of this kind, as events.
    ///
    /// # Errors
    /// It does not answer.
    pub(crate) fn follow(&mut self, what: &str) -> Result<(), ReturnCode> {
        self.ask(&subscription(Sender::Monitor, what)).map(drop)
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
        let command = Command::History(None);
        let request = Request { command, options: options::SYNC, timeout_s: HISTORY_TIMEOUT_S };
        let answer = self.ask(&request.to_xml(Sender::Monitor, self.calls))?;
        Ok(sort_fencing(Incoming(answer.root()).history().map(event).collect()))
    }
}

fn event(entry: HistoryEntry) -> FenceEvent {
    let HistoryEntry { target, action, origin, client, delegate, reason, state, completed } = entry;
    let state = match state {
        HistoryState::Done => FenceState::Succeeded,
        HistoryState::Failed => FenceState::Failed,
        HistoryState::Pending(number) => FenceState::Pending(number),
    };
    let completed = (completed.0, u32::try_from(completed.1).unwrap_or(0));
    FenceEvent { action, target, client, origin, delegate, state, reason, completed }
}
