//! A registered connection to the CIB manager: calls, their replies, and notifications.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::{Duration, Instant};

use ha_xml::Document;
use messaging::ipc::Flags;
use pcmk_proto::cib::{self, Call, CallOptions, Incoming, Reply, registration, subscription};

use crate::cib::error::{Error, ReplyError};
use crate::cib::remote::{RemoteError, RemoteLink, RemoteServer};
use crate::cib::reply_text;

/// How long a call waits for its reply by default, as in `cibadmin`.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);
/// How many notifications are queued while calls wait for their replies. Beyond that, the oldest is
/// dropped, because a client that is so far behind must query the CIB anyway.
const MAX_QUEUED_NOTIFICATIONS: usize = 1000;

/// The CIB manager's IPC service to connect to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Channel {
    /// `cib_ro`: queries only.
    Query,
    /// `cib_rw`: all operations.
    Command,
    /// `cib_shm`: all operations, over shared memory regardless of `PCMK_ipc_type`.
    SharedMemory,
}

impl Channel {
    fn service(self) -> &'static str {
        match self {
            Self::Query => cib::SERVICE_READ_ONLY,
            Self::Command => cib::SERVICE_READ_WRITE,
            Self::SharedMemory => cib::SERVICE_SHARED_MEMORY,
        }
    }
}

enum Link {
    Local(Box<crate::ipc::Client>),
    Remote(Box<RemoteLink>),
}

/// A connection that is registered with the CIB manager.
pub struct Client {
    link: Link,
    /// The ID that the CIB manager assigned at registration. Each call carries it.
    client_id: String,
    last_call_id: i32,
    timeout: Duration,
    /// The notifications that arrived while a call was waiting for its reply.
    notifications: VecDeque<Document>,
}

impl Client {
    /// Connects to the local CIB manager and registers. `name` appears in its log and as the
    /// `update-client` of changes. It has no effect on permissions.
    ///
    /// # Errors
    /// [`Error::Unreachable`], [`Error::Registration`], [`Error::Communication`].
    pub fn connect(channel: Channel, name: &str) -> Result<Self, Error> {
        Self::register(
            crate::ipc::Client::connect(channel.service()).map_err(Error::Unreachable)?,
            name,
        )
    }

    /// Connects for queries of a whole CIB, with a larger IPC buffer if there is enough shared
    /// memory.
    pub fn connect_for_whole_cib(name: &str) -> Result<Self, Error> {
        match crate::ipc::Client::connect_with_buffer(Channel::Query.service(), 1 << 20) {
            Ok(ipc) => Self::register(ipc, name),
            Err(_) => Self::connect(Channel::Query, name),
        }
    }

    fn register(mut ipc: crate::ipc::Client, name: &str) -> Result<Self, Error> {
        let request = registration(name);
        let response = ipc.request(request.as_bytes(), None).map_err(Error::Communication)?;
        let reply = parse(&response.text).map_err(Error::Registration)?;
        let reply = Incoming(reply.root());
        match reply.token() {
            Some(client_id) => Ok(Self::new(Link::Local(Box::new(ipc)), client_id.to_string())),
            None => {
                let operation = reply.operation().unwrap_or("unnamed").to_owned();
                Err(Error::Registration(ReplyError::NoClientId { operation }))
            }
        }
    }

    /// Connects to the CIB manager of another machine and logs in.
    ///
    /// # Errors
    /// [`Error::Remote`].
    pub fn connect_remote(server: &RemoteServer, name: &str) -> Result<Self, Error> {
        let (link, client_id) = RemoteLink::open(server, name).map_err(Error::Remote)?;
        Ok(Self::new(Link::Remote(Box::new(link)), client_id))
    }

    fn new(link: Link, client_id: String) -> Self {
        Self {
            link,
            client_id,
            last_call_id: 0,
            timeout: DEFAULT_TIMEOUT,
            notifications: VecDeque::new(),
        }
    }

    /// Sets how long later calls wait for their replies.
    pub fn set_timeout(&mut self, timeout: Duration) {
        self.timeout = timeout;
    }

    /// Sends a call and waits for its reply.
    ///
    /// Over local IPC, the reply to a call with `SYNC_CALL` arrives as the IPC response, and the
    /// reply to any other call as an IPC event.
    ///
    /// # Errors
    /// No valid reply arrived in time. A call that the CIB manager rejects is not an error here:
    /// its reply has the return code.
    pub fn call(&mut self, call: Call<'_>) -> Result<Reply, Error> {
        self.last_call_id = messaging::counter::next(self.last_call_id);
        let request = call.to_tool_xml(&self.client_id, self.last_call_id);
        let request = request.map_err(Error::Encode)?.into_bytes();
        let reply = match &mut self.link {
            Link::Local(ipc) if call.options.contains(CallOptions::SYNC_CALL) => {
                let response = ipc.request(&request, Some(self.timeout));
                let text = response.map_err(Error::Communication)?.text;
                if let Some((envelope, output)) = split_large_reply(&text)
                    && let Some(code) = Incoming(envelope.root()).result()
                {
                    self.check_call_id(&envelope)?;
                    return Ok(Reply::new(code, Some(parse_range(text, output)?)));
                }
                let reply = parse(&text)?;
                self.check_call_id(&reply)?;
                reply
            }
            Link::Local(ipc) => {
                ipc.send(Flags::NONE, &request).map_err(Error::Communication)?;
                self.wait_for_reply()?
            }
            Link::Remote(link) => {
                link.send_call(&request, self.timeout).map_err(Error::Remote)?;
                self.wait_for_reply()?
            }
        };
        Reply::from_message(reply).ok_or(Error::InvalidReply(ReplyError::NoReturnCode))
    }

    /// Checks that a reply belongs to the last call.
    fn check_call_id(&self, reply: &Document) -> Result<(), ReplyError> {
        let expected = self.last_call_id;
        match Incoming(reply.root()).call_id() {
            Some(found) if found == expected => Ok(()),
            Some(found) => Err(ReplyError::WrongCallId { found, expected }),
            None => Err(ReplyError::NoCallId),
        }
    }

    /// Waits for the reply to the last call. Late replies to calls that timed out are dropped.
    fn wait_for_reply(&mut self) -> Result<Document, Error> {
        let deadline = Instant::now() + self.timeout;
        loop {
            let message = self.receive(deadline, RemoteLink::receive_reply)?;
            if Incoming(message.root()).is_notification() {
                self.queue_notification(message);
            } else if self.check_call_id(&message).is_ok() {
                return Ok(message);
            }
        }
    }

    fn queue_notification(&mut self, notification: Document) {
        if self.notifications.len() >= MAX_QUEUED_NOTIFICATIONS {
            self.notifications.pop_front();
        }
        self.notifications.push_back(notification);
        debug_assert!(self.notifications.len() <= MAX_QUEUED_NOTIFICATIONS);
    }

    /// Receives the next IPC event of a local link. A remote link has separate connections for
    /// replies and notifications, and `receive_remote` reads from one of them.
    fn receive(
        &mut self,
        deadline: Instant,
        receive_remote: impl FnOnce(&mut RemoteLink, Duration) -> Result<Option<Vec<u8>>, RemoteError>,
    ) -> Result<Document, Error> {
        let remaining = deadline.saturating_duration_since(Instant::now());
        let text = match &mut self.link {
            Link::Local(ipc) => match ipc.next_event(Some(remaining)) {
                Ok(event) => event.text,
                Err(crate::ipc::Error::Connection(qb_ipc::Error::TimedOut)) => {
                    return Err(Error::TimedOut);
                }
                Err(error) => return Err(Error::Communication(error)),
            },
            Link::Remote(link) => {
                receive_remote(link, remaining).map_err(Error::Remote)?.ok_or(Error::TimedOut)?
            }
        };
        Ok(parse(&text)?)
    }

    /// Subscribes to notifications of one kind, such as `cib_diff_notify`, or unsubscribes.
    ///
    /// # Errors
    /// The request could not be sent, or the local CIB manager did not acknowledge it.
    pub fn set_subscription(&mut self, kind: &str, is_enabled: bool) -> Result<(), Error> {
        match &mut self.link {
            Link::Local(ipc) => {
                let response =
                    ipc.request(subscription(kind, is_enabled).as_bytes(), Some(self.timeout));
                response.map(drop).map_err(Error::Communication)
            }
            Link::Remote(link) => {
                link.subscribe(kind, is_enabled, self.timeout).map_err(Error::Remote)
            }
        }
    }

    /// A descriptor that becomes readable when a notification arrives or the connection closes.
    pub fn fd(&self) -> std::os::fd::BorrowedFd<'_> {
        match &self.link {
            Link::Local(ipc) => ipc.fd(),
            Link::Remote(link) => link.fd(),
        }
    }

    /// Waits for the next notification. The attribute `subt` of its root element has its kind.
    ///
    /// # Errors
    /// [`Error::TimedOut`], or the connection has failed.
    pub fn next_notification(&mut self, timeout: Duration) -> Result<Document, Error> {
        let deadline = Instant::now() + timeout;
        loop {
            if let Some(queued) = self.notifications.pop_front() {
                return Ok(queued);
            }
            let message = self.receive(deadline, RemoteLink::receive_notification)?;
            if Incoming(message.root()).is_notification() {
                return Ok(message);
            }
        }
    }
}

fn split_large_reply(text: &[u8]) -> Option<(Document, Range<usize>)> {
    const MIN_LARGE_BYTES: usize = 1 << 20;
    if text.len() < MIN_LARGE_BYTES { None } else { reply_text::split(text) }
}

fn parse_range(text: Vec<u8>, range: Range<usize>) -> Result<Document, ReplyError> {
    Ok(reply_text::parse_range(text, range)?)
}

fn parse(text: &[u8]) -> Result<Document, ReplyError> {
    Ok(reply_text::parse(text)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_split_reply_has_the_same_output() {
        let content = "<a b='1'/><!-- </cib_calldata> -->".repeat(40_000);
        let text = format!("<r cib_rc='0'><cib_calldata><cib>{content}</cib></cib_calldata></r>");
        let (envelope, output) = split_large_reply(text.as_bytes()).unwrap();
        let whole = Reply::from_message(parse(text.as_bytes()).unwrap()).unwrap();
        assert_eq!(Incoming(envelope.root()).result(), Some(whole.code));
        let output = parse_range(text.into_bytes(), output).unwrap();
        assert!(output.same_as(&whole.into_output().unwrap()));
    }
}
