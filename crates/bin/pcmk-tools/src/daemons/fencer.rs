//! The fencer's history and notifications, and the removal of a node from its cache.
//!
//! `stonith_admin` has a client of its own for fencing and devices.
//!
//! Source: Pacemaker 2.1.5's `crm_mon` and `stonith_admin --history` as observed.

use std::time::Duration;

use ha_xml::Document;
use messaging::ipc::Flags;
use pcmk_client::fencer::{Client, Error};
use pcmk_proto::fencer::{HistoryEntry, HistoryState, SERVICE};
use pcmk_types::codes::ReturnCode;
use status::{FenceEvent, FenceState, sort_fencing};

use super::request::Task;
use super::{connect_error_code, message, request_error_code};
use crate::errno::EPROTO;

const REPLY_TIMEOUT: Duration = Duration::from_secs(180);

pub(crate) struct Fencer {
    client: Client,
}

impl Fencer {
    /// Connects and registers under the tool's name.
    pub(crate) fn connect(tool: &str) -> Result<Self, ReturnCode> {
        Ok(Self { client: Client::connect(tool, REPLY_TIMEOUT).map_err(return_code)? })
    }

    /// Subscribes to one type of notification.
    pub(crate) fn subscribe(&mut self, notification: &str) -> Result<(), ReturnCode> {
        self.client.subscribe(notification).map_err(return_code)
    }

    /// A descriptor that becomes readable when a notification arrives or the connection closes.
    pub(crate) fn fd(&self) -> std::os::fd::BorrowedFd<'_> {
        self.client.fd()
    }

    /// Reads the next notification without blocking.
    ///
    /// # Errors
    /// No notification is waiting, or the fencer has exited.
    pub(crate) fn event(&mut self) -> Result<Document, ReturnCode> {
        self.client.poll_notification().map_err(return_code)
    }

    /// Queries the whole fencing history, and sorts it for display.
    pub(crate) fn history(&mut self) -> Result<Vec<FenceEvent>, ReturnCode> {
        let entries = self.client.history().map_err(return_code)?;
        Ok(sort_fencing(entries.into_iter().map(fence_event).collect()))
    }
}

/// Removes a node from the fencer's cache. `key` is its `id` or `uname` attribute. The fencer does
/// not reply.
pub(crate) fn remove_node(tool: &str, key: (&str, &str)) -> Result<(), ReturnCode> {
    let client = pcmk_client::ipc::Client::connect(SERVICE);
    let mut client = client.map_err(|error| connect_error_code(&error))?;
    let request = message::request(tool, Task::RemoveNodeCache.wire_name(), Some(SERVICE));
    let text = message::with_attributes(&request, &[key]);
    client.send(Flags::NONE, text.as_bytes()).map(drop).map_err(|error| request_error_code(&error))
}

fn return_code(error: Error) -> ReturnCode {
    match error {
        Error::Unreachable(cause) => connect_error_code(&cause),
        Error::Communication(cause) => request_error_code(&cause),
        Error::Protocol => EPROTO,
    }
}

fn fence_event(entry: HistoryEntry) -> FenceEvent {
    let HistoryEntry { target, action, origin, client, delegate, reason, state, completed } = entry;
    let state = match state {
        HistoryState::Done => FenceState::Succeeded,
        HistoryState::Failed => FenceState::Failed,
        HistoryState::Pending(number) => FenceState::Pending(number),
    };
    let completed = (completed.0, u32::try_from(completed.1).unwrap_or(0));
    FenceEvent { action, target, client, origin, delegate, state, reason, completed }
}
