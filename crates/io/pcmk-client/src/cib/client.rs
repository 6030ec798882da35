//! The connection.

use std::collections::VecDeque;
use std::fmt;
use std::ops::Range;
use std::time::{Duration, Instant};

use ha_xml::{Document, EditError, ParseOptions};
use messaging::ipc::Flags;
use pcmk_proto::cib::{self, Call, CallOptions, Incoming, Reply, registration, subscription};
use pcmk_types::codes::LegacyCode;

use crate::cib::remote::{RemoteError, RemoteLink, RemoteServer};

/// How long a call waits where nothing else is said, as in `cibadmin`.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Notifications that are kept while an answer is waited for. Beyond it the
/// oldest goes: who falls so far behind must query anyway.
const MOST_KEPT: usize = 1000;

const ENOTCONN: i32 = 107;
const ECOMM: i32 = 70;
const EPROTO: i32 = 71;
const ENOMSG: i32 = 42;
const ETIME: i32 = 62;
const EINVAL: i32 = 22;

/// The service that is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Channel {
    /// `cib_ro`: queries only.
    Query,
    /// `cib_rw`: everything.
    Command,
    /// `cib_shm`: everything, in shared memory whatever the settings say.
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

/// Why the daemon could not be asked.
#[derive(Debug)]
pub enum Error {
    /// Nobody serves, or nobody that may be trusted.
    Unreachable(crate::ipc::Error),
    /// The daemon would not have us, or not as it should.
    Registration(String),
    /// The message could not be sent, or its response did not come.
    Communication(crate::ipc::Error),
    /// The answer did not come in time.
    TimedOut,
    /// What came is no answer to what was asked.
    NoAnswer(String),
    /// What was to be sent cannot stand in a message.
    Call(EditError),
    /// The connection to another machine failed.
    Remote(RemoteError),
}

impl Error {
    /// The code that libcib gives in this case.
    pub fn code(&self) -> LegacyCode {
        LegacyCode(-match self {
            Self::Unreachable(_) => ENOTCONN,
            Self::Registration(_) => EPROTO,
            Self::Communication(_) => ECOMM,
            Self::TimedOut => ETIME,
            Self::NoAnswer(_) => ENOMSG,
            Self::Call(_) => EINVAL,
            Self::Remote(why) => why.errno(),
        })
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreachable(why) => write!(f, "cannot connect to the CIB manager: {why}"),
            Self::Registration(why) => write!(f, "cannot register with the CIB manager: {why}"),
            Self::Communication(why) => write!(f, "cannot communicate with the CIB manager: {why}"),
            Self::TimedOut => f.write_str("the request to the CIB manager timed out"),
            Self::NoAnswer(why) => write!(f, "invalid reply from the CIB manager: {why}"),
            Self::Call(why) => write!(f, "cannot encode the CIB request: {why}"),
            Self::Remote(why) => why.fmt(f),
        }
    }
}

impl std::error::Error for Error {}

enum Link {
    Local(Box<crate::ipc::Client>),
    Remote(Box<RemoteLink>),
}

/// A client that has registered.
pub struct Client {
    link: Link,
    token: String,
    number: i32,
    timeout: Duration,
    notifications: VecDeque<Document>,
}

impl Client {
    /// Connects and registers. `name` is what logs and the stamps of changes
    /// will say; not who it is.
    ///
    /// # Errors
    /// [`Error::Unreachable`], [`Error::Registration`], [`Error::Communication`].
    pub fn connect(channel: Channel, name: &str) -> Result<Self, Error> {
        Self::register(
            crate::ipc::Client::connect(channel.service()).map_err(Error::Unreachable)?,
            name,
        )
    }

    /// Connects for queries of a whole CIB, with a larger buffer if there is room for one.
    ///
    /// # Errors
    /// As [`Client::connect`].
    pub fn connect_for_whole_cib(name: &str) -> Result<Self, Error> {
        match crate::ipc::Client::connect_with_buffer(Channel::Query.service(), 1 << 20) {
            Ok(ipc) => Self::register(ipc, name),
            Err(_) => Self::connect(Channel::Query, name),
        }
    }

    fn register(mut ipc: crate::ipc::Client, name: &str) -> Result<Self, Error> {
        let hello = registration(name);
        let answer = ipc.request(hello.as_bytes(), None).map_err(Error::Communication)?;
        let answer = parse(&answer.text).map_err(Error::Registration)?;
        let answer = Incoming(answer.root());
        match answer.token() {
            Some(token) => Ok(Self::new(Link::Local(Box::new(ipc)), token.to_string())),
            None => {
                let operation = answer.operation().unwrap_or("unnamed");
                Err(Error::Registration(format!("unexpected '{operation}' reply, or no client ID")))
            }
        }
    }

    /// Connects to the CIB manager of another machine and logs in.
    ///
    /// # Errors
    /// [`Error::Remote`].
    pub fn connect_remote(server: &RemoteServer, name: &str) -> Result<Self, Error> {
        let (link, token) = RemoteLink::open(server, name).map_err(Error::Remote)?;
        Ok(Self::new(Link::Remote(Box::new(link)), token))
    }

    fn new(link: Link, token: String) -> Self {
        Self { link, token, number: 0, timeout: TIMEOUT, notifications: VecDeque::new() }
    }

    /// How long a call waits for its answer from now on.
    pub fn set_timeout(&mut self, timeout: Duration) {
        self.timeout = timeout;
    }

    /// Calls and waits for the answer: for the response of a synchronous call,
    /// else for the event.
    ///
    /// # Errors
    /// Nothing came in time, or nothing that could be understood. A refusal by
    /// the daemon is a reply with its code.
    pub fn call(&mut self, call: Call<'_>) -> Result<Reply, Error> {
        self.number = self.number.checked_add(1).unwrap_or(1);
        let text = call.to_tool_xml(&self.token, self.number).map_err(Error::Call)?.into_bytes();
        let answer = match &mut self.link {
            Link::Local(ipc) if call.options.has(CallOptions::SYNC_CALL) => {
                let answer = ipc.request(&text, Some(self.timeout));
                let text = answer.map_err(Error::Communication)?.text;
                if let Some((envelope, output)) = split_large_reply(&text)
                    && let Some(code) = Incoming(envelope.root()).result()
                {
                    self.is_ours(&envelope)?;
                    let output = parse_range(text, output).map_err(Error::NoAnswer)?;
                    return Ok(Reply::with(code, Some(output)));
                }
                let answer = parse(&text).map_err(Error::NoAnswer)?;
                self.is_ours(&answer)?;
                answer
            }
            Link::Local(ipc) => {
                ipc.send(Flags::NONE, &text).map_err(Error::Communication)?;
                self.answer()?
            }
            Link::Remote(link) => {
                link.send_call(&text, self.timeout).map_err(Error::Remote)?;
                self.answer()?
            }
        };
        let reply = Reply::read(answer);
        reply.ok_or_else(|| Error::NoAnswer("it has no return code".into()))
    }

    fn is_ours(&self, answer: &Document) -> Result<(), Error> {
        match Incoming(answer.root()).call_id() {
            Some(number) if number == self.number => Ok(()),
            Some(number) => {
                let wanted = self.number;
                Err(Error::NoAnswer(format!("it has call ID {number}, expected {wanted}")))
            }
            None => Err(Error::NoAnswer("it has no call ID".into())),
        }
    }

    /// The event that answers the last call. Answers to calls that were given
    /// up on are dropped.
    fn answer(&mut self) -> Result<Document, Error> {
        let end = Instant::now() + self.timeout;
        loop {
            let event = self.receive(end, RemoteLink::reply)?;
            if Incoming(event.root()).is_notification() {
                self.keep(event);
            } else if self.is_ours(&event).is_ok() {
                return Ok(event);
            }
        }
    }

    fn keep(&mut self, notification: Document) {
        if self.notifications.len() >= MOST_KEPT {
            self.notifications.pop_front();
        }
        self.notifications.push_back(notification);
    }

    /// The next local event, or what `remote` reads from a remote link.
    fn receive(
        &mut self,
        end: Instant,
        remote: impl FnOnce(&mut RemoteLink, Duration) -> Result<Option<Vec<u8>>, RemoteError>,
    ) -> Result<Document, Error> {
        let left = end.saturating_duration_since(Instant::now());
        match &mut self.link {
            Link::Local(ipc) => match ipc.event(Some(left)) {
                Ok(event) => parse(&event.text).map_err(Error::NoAnswer),
                Err(crate::ipc::Error::Connection(qb_ipc::Error::TimedOut)) => Err(Error::TimedOut),
                Err(why) => Err(Error::Communication(why)),
            },
            Link::Remote(link) => {
                let text = remote(link, left).map_err(Error::Remote)?.ok_or(Error::TimedOut)?;
                parse(&text).map_err(Error::NoAnswer)
            }
        }
    }

    /// Asks for notifications of a kind, such as `cib_diff_notify`, or for none
    /// any more.
    ///
    /// # Errors
    /// The daemon did not acknowledge it.
    pub fn notify(&mut self, kind: &str, wanted: bool) -> Result<(), Error> {
        match &mut self.link {
            Link::Local(ipc) => {
                let answer = ipc.request(subscription(kind, wanted).as_bytes(), Some(self.timeout));
                answer.map(drop).map_err(Error::Communication)
            }
            Link::Remote(link) => link.subscribe(kind, wanted, self.timeout).map_err(Error::Remote),
        }
    }

    /// Becomes readable when a notification comes, or the end.
    pub fn fd(&self) -> std::os::fd::BorrowedFd<'_> {
        match &self.link {
            Link::Local(ipc) => ipc.fd(),
            Link::Remote(link) => link.fd(),
        }
    }

    /// The next notification: `subt` of its root is its kind.
    ///
    /// # Errors
    /// [`Error::TimedOut`], or the connection has ended.
    pub fn notification(&mut self, timeout: Duration) -> Result<Document, Error> {
        let end = Instant::now() + timeout;
        loop {
            if let Some(kept) = self.notifications.pop_front() {
                return Ok(kept);
            }
            let event = self.receive(end, RemoteLink::event)?;
            if Incoming(event.root()).is_notification() {
                return Ok(event);
            }
        }
    }
}

/// The envelope of a reply that holds a large CIB, and the position of that CIB.
fn split_large_reply(text: &[u8]) -> Option<(Document, Range<usize>)> {
    const LARGE: usize = 1 << 20;
    let text = str::from_utf8(Some(text).filter(|text| text.len() >= LARGE)?).ok()?;
    let (head, rest) = text.split_once("<cib_calldata>")?;
    let (output, tail) = rest.rsplit_once("</cib_calldata>")?;
    let start = text.len() - rest.len();
    let envelope = parse([head, tail].concat().as_bytes()).ok()?;
    output.ends_with("</cib>").then_some((envelope, start..start + output.len()))
}

/// Parses a part of a reply without copying it.
fn parse_range(mut text: Vec<u8>, range: Range<usize>) -> Result<Document, String> {
    text.truncate(range.end);
    text[..range.start].fill(b' ');
    Document::adopt(text, ParseOptions::keeping_text()).or_else(|text| parse(&text))
}

/// Parses a message. Text nodes are kept, because a tool prints what a query found.
fn parse(text: &[u8]) -> Result<Document, String> {
    Document::parse_with(text, ParseOptions::keeping_text()).map_err(|why| why.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_split_reply_has_the_same_output() {
        let content = "<a b='1'/><!-- </cib_calldata> -->".repeat(40_000);
        let text = format!("<r cib_rc='0'><cib_calldata><cib>{content}</cib></cib_calldata></r>");
        let (envelope, output) = split_large_reply(text.as_bytes()).unwrap();
        let whole = Reply::read(parse(text.as_bytes()).unwrap()).unwrap();
        assert_eq!(Incoming(envelope.root()).result(), Some(whole.code));
        let output = parse_range(text.into_bytes(), output).unwrap();
        assert!(output.same_as(&whole.into_output().unwrap()));
    }
}
