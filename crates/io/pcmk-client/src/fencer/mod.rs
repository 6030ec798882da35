//! A blocking client for the fencer's queries and notifications.
//!
//! Source: Pacemaker 2.1.5's `crm_mon` and `stonith_admin` as observed.

use std::os::fd::BorrowedFd;
use std::time::Duration;

use ha_xml::Document;
use pcmk_proto::fencer::{
    Command, HistoryEntry, Incoming, Request, SERVICE, Sender, options, registration, subscription,
};

const HISTORY_TIMEOUT_S: i64 = 120;

/// Why a request has no result.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The fencer is not running, or refuses this user.
    #[error("cannot connect to the fencer: {0}")]
    Unreachable(crate::ipc::Error),
    /// The connection failed or timed out.
    #[error("cannot communicate with the fencer: {0}")]
    Communication(crate::ipc::Error),
    #[error("invalid message from the fencer")]
    Protocol,
}

/// A registered connection to the local fencer.
pub struct Client {
    ipc: crate::ipc::Client,
    timeout: Duration,
    last_call_id: i32,
}

impl Client {
    /// Registers as `name`. Each request waits for at most `timeout`.
    pub fn connect(name: &str, timeout: Duration) -> Result<Self, Error> {
        let ipc = crate::ipc::Client::connect(SERVICE).map_err(Error::Unreachable)?;
        let mut client = Self { ipc, timeout, last_call_id: 0 };
        Incoming(client.request(&registration(name))?.root()).client_id().ok_or(Error::Protocol)?;
        Ok(client)
    }

    /// The past and pending operations against all nodes.
    pub fn history(&mut self) -> Result<Vec<HistoryEntry>, Error> {
        Ok(Incoming(self.call(Command::History(None), HISTORY_TIMEOUT_S)?.root())
            .history()
            .collect())
    }

    /// The devices that this node can use against `target`. The fencer may run the agents' `list`
    /// or `status` actions to find out.
    pub fn devices(&mut self, target: &str, timeout_s: i64) -> Result<Vec<String>, Error> {
        let reply = self.call(Command::ListDevices(Some(target)), timeout_s)?;
        Ok(Incoming(reply.root()).devices().map(str::to_owned).collect())
    }

    /// Subscribes to the notifications of one kind.
    pub fn subscribe(&mut self, kind: &str) -> Result<(), Error> {
        self.request(&subscription(Sender::Monitor, kind)).map(drop)
    }

    /// Returns a notification that has already arrived, without waiting. If there is none, the
    /// error is [`Error::Communication`].
    pub fn poll_notification(&mut self) -> Result<Document, Error> {
        let event = self.ipc.next_event(Some(Duration::ZERO)).map_err(Error::Communication)?;
        Document::parse(&event.text).map_err(|_| Error::Protocol)
    }

    /// A descriptor that becomes readable when a notification arrives or the connection closes.
    pub fn fd(&self) -> BorrowedFd<'_> {
        self.ipc.fd()
    }

    fn call(&mut self, command: Command<'_>, timeout_s: i64) -> Result<Document, Error> {
        self.last_call_id = messaging::counter::next(self.last_call_id);
        self.request(
            &Request { command, options: options::SYNC, timeout_s }
                .to_xml(Sender::Monitor, self.last_call_id),
        )
    }

    fn request(&mut self, text: &str) -> Result<Document, Error> {
        let reply =
            self.ipc.request(text.as_bytes(), Some(self.timeout)).map_err(Error::Communication)?;
        Document::parse(&reply.text).map_err(|_| Error::Protocol)
    }
}
