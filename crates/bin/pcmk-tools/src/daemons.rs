//! What tools ask the controller and the attribute manager.
//!
//! Source: `lib/common/ipc_{controld,attrd}.c` of Pacemaker 2.1.5.

pub(crate) mod controller;
pub(crate) mod fencer;
pub(crate) mod pacemakerd;
pub(crate) mod request;

use std::time::{Duration, SystemTime};

use ha_xml::{Document, Form, NodeRef};
use pcmk_client::ipc::{Client, Error};
use pcmk_proto::attrd::{self, Failures, Refusal, Request, Sender, Update};
use pcmk_types::FeatureSet;
use pcmk_types::codes::{ExitCode, ReturnCode};

const WAIT: Duration = Duration::from_secs(30);
const ENOTCONN: ReturnCode = ReturnCode(107);
const ECONNREFUSED: ReturnCode = ReturnCode(111);
pub(crate) const ECONNRESET: ReturnCode = ReturnCode(104);
const EAGAIN: ReturnCode = ReturnCode(11);

/// Why a request to the attribute manager failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AttrdError {
    /// It is not running, or did not reply.
    Unavailable(ReturnCode),
    /// It replied that it refused the request, or that the sync point timed out.
    Reported(ReturnCode),
}

impl AttrdError {
    pub(crate) fn code(self) -> ReturnCode {
        match self {
            Self::Unavailable(code) | Self::Reported(code) => code,
        }
    }
}

/// What `--wait=UNTIL` asks of the attribute manager.
///
/// # Errors
/// The message for a word that is not known.
pub(crate) fn sync_point(until: &str) -> Result<Option<&str>, &'static str> {
    match until {
        "no" => Ok(None),
        "local" | "cluster" => Ok(Some(until)),
        _ => Err("--wait= must be one of 'no', 'local', 'cluster'"),
    }
}

/// Tells the attribute manager a value.
///
/// # Errors
/// See [`AttrdError`].
pub(crate) fn set_transient(tool: &str, update: Update<'_>) -> Result<(), AttrdError> {
    send_to_attrd(tool, Request::Update(update))
}

fn send_to_attrd(tool: &str, request: Request<'_>) -> Result<(), AttrdError> {
    let message = request.to_xml(Sender::Tool(tool));
    let attrd = Client::connect(attrd::SERVICE);
    let mut attrd = attrd.map_err(|why| AttrdError::Unavailable(unreachable(&why)))?;
    let ack = attrd.request(message.as_bytes(), Some(WAIT));
    let ack = ack.map_err(|why| AttrdError::Unavailable(code(&why)))?;
    Document::parse(&ack.text)
        .map_or(Ok(()), |ack| check_attrd_ack(&ack))
        .map_err(AttrdError::Reported)
}

/// Turns the attribute manager's acknowledgement into a result.
///
/// # Errors
/// The request was refused, or did not reach its sync point in time.
pub(crate) fn check_attrd_ack(ack: &Document) -> Result<(), ReturnCode> {
    attrd::check_acknowledgement(ack.root()).map_err(Refusal::code)
}

/// Has the attribute manager forget how often resources failed.
///
/// # Errors
/// It cannot be reached.
pub(crate) fn clear_failures(tool: &str, failures: Failures<'_>) -> Result<(), ReturnCode> {
    send_to_attrd(tool, Request::ClearFailures(failures)).map_err(AttrdError::code)
}

/// The name of this node, of the controller.
///
/// # Errors
/// The tool's status and message.
pub(crate) fn node_name(tool: &str) -> Result<String, (ExitCode, String)> {
    let cannot = |what: &str, code: ReturnCode| {
        (code.exit(), format!("Could not {what} controller: {}", code.text()))
    };
    let mut crmd =
        Client::connect("crmd").map_err(|why| cannot("connect to", unreachable(&why)))?;
    let from = format!("{}_{tool}", std::process::id());
    let hello = hello(tool);
    let ask = request(&from, "node-info", Some("crmd"));
    crmd.request(hello.as_bytes(), Some(WAIT)).map_err(|why| cannot("connect to", code(&why)))?;
    crmd.request(ask.as_bytes(), Some(WAIT)).map_err(|why| cannot("ping", code(&why)))?;
    let answer = crmd.event(Some(WAIT)).map_err(|why| cannot("ping", code(&why)))?;
    let unknown = (ExitCode(68), "Node is not known to cluster".to_owned());
    let answer = Document::parse(&answer.text).map_err(|_| unknown.clone())?;
    let data = answer.root().child("crm_xml").and_then(NodeRef::first_child);
    data.and_then(|data| data.attr("uname")).map(str::to_owned).ok_or(unknown)
}

pub(crate) fn request(from: &str, task: &str, to: Option<&str>) -> String {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let reference = format!("{task}-{from}-{}-0", now.as_secs());
    message(
        "create_request_adv",
        &[
            ("origin", Some("pcmk-tools")),
            ("t", Some("crmd")),
            ("version", Some(FeatureSet::LOWEST_TEXT)),
            ("subt", Some("request")),
            ("reference", Some(&reference)),
            ("crm_task", Some(task)),
            ("crm_sys_to", to),
            ("crm_sys_from", Some(from)),
        ],
    )
}

pub(crate) fn message(name: &str, attrs: &[(&str, Option<&str>)]) -> String {
    let mut message = Document::new(name).expect("a name of our own");
    let root = message.root().id();
    for (name, value) in attrs {
        if let Some(value) = value {
            // What is no text of XML is nobody's name either.
            let _ = message.set_attr(root, name, value);
        }
    }
    message.to_text(Form::UNFORMATTED)
}

/// What the controller's clients begin with.
pub(crate) fn hello(tool: &str) -> String {
    let id = std::process::id().to_string();
    let options = [
        ("major_version", Some("0")),
        ("minor_version", Some("1")),
        ("client_name", Some(tool)),
        ("client_uuid", Some(id.as_str())),
    ];
    let hello = request(&format!("{id}_{tool}"), "hello", None);
    with_data(&hello, &message("options", &options))
}

/// The same message with data in it.
pub(crate) fn with_data(message: &str, data: &str) -> String {
    let head = message.strip_suffix("/>").expect("an element without children");
    format!("{head}><crm_xml>{data}</crm_xml></create_request_adv>")
}

/// Nobody serves: as the system says it of any socket.
pub(crate) fn unreachable(why: &Error) -> ReturnCode {
    match why {
        Error::Connection(qb_ipc::Error::Refused(number)) => ReturnCode(number.abs()),
        Error::Connection(qb_ipc::Error::Again) => EAGAIN,
        Error::Connection(qb_ipc::Error::Disconnected(_)) => ECONNREFUSED,
        Error::Connection(qb_ipc::Error::Reset) => ECONNRESET,
        Error::Connection(_) | Error::Message(_) | Error::Users(_) => ENOTCONN,
    }
}

/// The answer did not come.
pub(crate) fn code(why: &Error) -> ReturnCode {
    match why {
        Error::Connection(qb_ipc::Error::Again) => EAGAIN,
        Error::Connection(_) | Error::Message(_) | Error::Users(_) => ENOTCONN,
    }
}
