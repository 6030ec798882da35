//! A blocking client for the fencer's queries and notifications.
//!
//! Source: Pacemaker 2.1.5's `crm_mon` and `stonith_admin` as observed.

use std::fmt;
use std::os::fd::BorrowedFd;
use std::time::Duration;

use ha_xml::Document;
use pcmk_proto::fencer::{
    Command, HistoryEntry, Incoming, Request, SERVICE, Sender, options, registration, subscription,
};

const HISTORY_TIMEOUT_S: i64 = 120;

/// Why a request has no result.
#[derive(Debug)]
pub enum Error {
    /// The fencer is not running, or refuses this user.
    Unreachable(crate::ipc::Error),
    /// The connection failed or timed out.
    Communication(crate::ipc::Error),
    /// The fencer's message is invalid.
    Protocol,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreachable(why) => write!(f, "cannot connect to the fencer: {why}"),
            Self::Communication(why) => write!(f, "cannot communicate with the fencer: {why}"),
            Self::Protocol => f.write_str("invalid message from the fencer"),
        }
    }
}

impl std::error::Error for Error {}

/// A registered connection to the local fencer.
pub struct Client {
    ipc: crate::ipc::Client,
    timeout: Duration,
    calls: i32,
}

impl Client {
    /// Registers as `name`. Each request waits for at most `timeout`.
    pub fn connect(name: &str, timeout: Duration) -> Result<Self, Error> {
        let ipc = crate::ipc::Client::connect(SERVICE).map_err(Error::Unreachable)?;
        let mut client = Self { ipc, timeout, calls: 0 };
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

    /// The next notification. It does not wait for one.
    pub fn event(&mut self) -> Result<Document, Error> {
        let event = self.ipc.event(Some(Duration::ZERO)).map_err(Error::Communication)?;
        Document::parse(&event.text).map_err(|_| Error::Protocol)
    }

    /// Becomes readable when a notification arrives or the connection ends.
    pub fn fd(&self) -> BorrowedFd<'_> {
        self.ipc.fd()
    }

    fn call(&mut self, command: Command<'_>, timeout_s: i64) -> Result<Document, Error> {
        self.calls = self.calls.checked_add(1).unwrap_or(1);
        self.request(
            &Request { command, options: options::SYNC, timeout_s }
                .to_xml(Sender::Monitor, self.calls),
        )
    }

    fn request(&mut self, text: &str) -> Result<Document, Error> {
        let reply =
            self.ipc.request(text.as_bytes(), Some(self.timeout)).map_err(Error::Communication)?;
        Document::parse(&reply.text).map_err(|_| Error::Protocol)
    }
}
