//! Questions to the controller and to `pacemakerd`, each with one answer.
//!
//! Source: Pacemaker 2.1.5's `crm_node` and `crmadmin` as observed, and
//! `lib/common/ipc_{controld,pacemakerd}.c`.

use std::time::{Duration, Instant};

use ha_xml::{Document, NodeId, NodeRef};
use pcmk_client::ipc::{Client, Error};
use pcmk_proto::{attrd, fencer};
use pcmk_types::codes::ReturnCode;

use crate::daemons::{code, hello, request, unreachable};

/// Between tries to connect to a daemon that is busy starting.
const PAUSE: Duration = Duration::from_millis(100);
const ATTEMPTS: u32 = 5;
/// How long a request may take to be taken.
const TAKEN: Duration = Duration::from_secs(30);
const ETIMEDOUT: ReturnCode = ReturnCode(110);

/// Who is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Whom<'a> {
    /// The controller of this node.
    Controller,
    /// That of another one, or of this one by its name.
    ControllerOf(&'a str),
    /// That of the DC.
    Dc,
    /// What starts the daemons of this node.
    Launcher,
}

impl Whom<'_> {
    fn service(self) -> &'static str {
        if self == Self::Launcher { "pacemakerd" } else { "crmd" }
    }

    fn system(self) -> &'static str {
        match self {
            Self::Launcher => "pacemakerd",
            Self::Dc => "dc",
            Self::Controller | Self::ControllerOf(_) => "crmd",
        }
    }

    /// What it is called in messages to people.
    pub(crate) fn label(self) -> &'static str {
        if self == Self::Launcher { "launcher" } else { "controller" }
    }
}

/// Why there is no answer: the reason, and what to say.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Silence {
    pub(crate) code: ReturnCode,
    pub(crate) text: String,
}

/// An answer.
#[derive(Debug)]
pub(crate) struct Answer {
    message: Document,
    data: Option<NodeId>,
}

impl Answer {
    /// The node that it comes from.
    pub(crate) fn host(&self) -> Option<&str> {
        self.message.root().attr("src")
    }

    /// An attribute of what it says.
    pub(crate) fn attr(&self, name: &str) -> Option<&str> {
        self.data()?.attr(name)
    }

    /// What it says.
    pub(crate) fn data(&self) -> Option<NodeRef<'_>> {
        Some(self.message.node(self.data?))
    }
}

/// Asks `task`, with attributes of its own, and waits for the answer; without a
/// `timeout` as long as it takes.
///
/// # Errors
/// Nobody serves, or no answer comes in time.
pub(crate) fn ask(
    tool: &str,
    whom: Whom<'_>,
    task: &str,
    attributes: &[(&str, &str)],
    timeout: Option<Duration>,
) -> Result<Answer, Silence> {
    let mut client = connect(whom)?;
    let lost = |why: &Error| {
        let code = code(why);
        Silence {
            code,
            text: format!("error: Lost connection to {}: {}", whom.label(), code.text()),
        }
    };
    if whom != Whom::Launcher {
        client.request(hello(tool).as_bytes(), Some(TAKEN)).map_err(|why| lost(&why))?;
    }
    let text = question(tool, whom, task, attributes);
    let end = timeout.map(|timeout| Instant::now() + timeout);
    let late = || {
        let waited = timeout.unwrap_or_default().as_millis();
        let whom = whom.label();
        let text = format!("error: No reply received from {whom} before timeout ({waited}ms)");
        Silence { code: ETIMEDOUT, text }
    };
    let missing = |why: &Error| match why {
        Error::Connection(qb_ipc::Error::TimedOut) => late(),
        why => lost(why),
    };
    let mut said = client.request(text.as_bytes(), timeout).map_err(|why| missing(&why))?;
    loop {
        // An acknowledgement, and the answer as an event behind it.
        if let Some(answer) = read(&said.text, task) {
            return Ok(answer);
        }
        let left = end.map(|end| end.saturating_duration_since(Instant::now()));
        said = client.event(left).map_err(|why| missing(&why))?;
    }
}

/// Tells something that nobody answers.
///
/// # Errors
/// Nobody serves.
pub(crate) fn tell(
    tool: &str,
    whom: Whom<'_>,
    task: &str,
    attributes: &[(&str, &str)],
) -> Result<(), Silence> {
    let mut client = connect(whom)?;
    let cannot = |why: &Error| {
        let code = code(why);
        let text = format!("error: Could not send request to {}: {}", whom.label(), code.text());
        Silence { code, text }
    };
    client.request(hello(tool).as_bytes(), Some(TAKEN)).map_err(|why| cannot(&why))?;
    let text = question(tool, whom, task, attributes);
    client.request(text.as_bytes(), Some(TAKEN)).map(drop).map_err(|why| cannot(&why))
}

fn connect(whom: Whom<'_>) -> Result<Client, Silence> {
    let mut attempts = 1;
    loop {
        match Client::connect(whom.service()) {
            Ok(client) => return Ok(client),
            Err(Error::Connection(qb_ipc::Error::Again)) if attempts < ATTEMPTS => {
                attempts += 1;
                std::thread::sleep(PAUSE);
            }
            Err(why) => {
                let code = unreachable(&why);
                let text = format!("error: Could not connect to {}: {}", whom.label(), code.text());
                return Err(Silence { code, text });
            }
        }
    }
}

fn question(tool: &str, whom: Whom<'_>, task: &str, attributes: &[(&str, &str)]) -> String {
    let from = format!("{}_{tool}", std::process::id());
    let text = request(&from, task, Some(whom.system()));
    let host = match whom {
        Whom::ControllerOf(node) => Some(("crm_host_to", node)),
        _ => None,
    };
    let mut message = Document::parse(text.as_bytes()).expect("a message of our own");
    let root = message.root().id();
    for (name, value) in host.iter().chain(attributes) {
        // What is no text of XML is nobody's name either.
        let _ = message.set_attr(root, name, value);
    }
    message.to_text(ha_xml::Form::UNFORMATTED)
}

fn read(text: &[u8], task: &str) -> Option<Answer> {
    let message = Document::parse(text).ok()?;
    let root = message.root();
    if root.attr("crm_task") != Some(task) {
        return None;
    }
    let data = root.child("crm_xml").and_then(|data| data.elements().next()).map(NodeRef::id);
    Some(Answer { message, data })
}

/// Has the fencer forget a node.
///
/// # Errors
/// It cannot be reached.
pub(crate) fn tell_fencer(tool: &str, attributes: &[(&str, &str)]) -> Result<(), ReturnCode> {
    let mut fencer = Client::connect(fencer::SERVICE).map_err(|why| unreachable(&why))?;
    let text = request(tool, "rm_node_cache", Some(fencer::SERVICE));
    let mut message = Document::parse(text.as_bytes()).expect("a message of our own");
    let root = message.root().id();
    for (name, value) in attributes {
        let _ = message.set_attr(root, name, value);
    }
    let text = message.to_text(ha_xml::Form::UNFORMATTED);
    fencer.send(messaging::ipc::Flags::NONE, text.as_bytes()).map(drop).map_err(|why| code(&why))
}

/// Asks the attribute manager for something, and waits for its answer or
/// acknowledgement.
///
/// # Errors
/// It cannot be reached, or does not answer.
pub(crate) fn ask_attributes(
    tool: &str,
    request: attrd::Request<'_>,
) -> Result<Document, ReturnCode> {
    let text = request.to_xml(attrd::Sender::Tool(tool));
    let mut manager = Client::connect(attrd::SERVICE).map_err(|why| unreachable(&why))?;
    let answer = manager.request(text.as_bytes(), Some(TAKEN)).map_err(|why| code(&why))?;
    Document::parse(&answer.text).map_err(|_| ReturnCode(71))
}
