//! The fencer's history, as clients ask it for it.
//!
//! Source: Pacemaker 2.1.5's `crm_mon` and `stonith_admin --history` as observed.

use std::time::Duration;

use ha_xml::Document;
use pcmk_client::fencer::{Client, Error};
use pcmk_proto::fencer::{HistoryEntry, HistoryState};
use pcmk_types::codes::ReturnCode;
use status::{FenceEvent, FenceState, sort_fencing};

use crate::daemons::{code, unreachable};

const WAIT: Duration = Duration::from_secs(180);
const EPROTO: ReturnCode = ReturnCode(71);

/// A connection to the fencer.
pub(crate) struct Fencer {
    client: Client,
}

impl Fencer {
    /// Connects, and registers by this name.
    ///
    /// # Errors
    /// Nobody serves, or not as a fencer does.
    pub(crate) fn connect(tool: &str) -> Result<Self, ReturnCode> {
        Ok(Self { client: Client::connect(tool, WAIT).map_err(return_code)? })
    }

    /// Lets the fencer tell of changes of this kind, as events.
    ///
    /// # Errors
    /// It does not answer.
    pub(crate) fn follow(&mut self, what: &str) -> Result<(), ReturnCode> {
        self.client.subscribe(what).map_err(return_code)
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
        self.client.event().map_err(return_code)
    }

    /// All that it knows of fencing, sorted.
    ///
    /// # Errors
    /// It does not answer, or says that it failed.
    pub(crate) fn history(&mut self) -> Result<Vec<FenceEvent>, ReturnCode> {
        Ok(sort_fencing(
            self.client.history().map_err(return_code)?.into_iter().map(event).collect(),
        ))
    }
}

fn return_code(error: Error) -> ReturnCode {
    match error {
        Error::Unreachable(why) => unreachable(&why),
        Error::Communication(why) => code(&why),
        Error::Protocol => EPROTO,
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
