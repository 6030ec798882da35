//! Single requests to a controller or to `pacemakerd`, each on a connection of its own.
//!
//! Source: Pacemaker 2.1.5's `crm_node` and `crmadmin` as observed, and
//! `lib/common/ipc_{controld,pacemakerd}.c`.

use std::time::{Duration, Instant};

use ha_xml::{Document, NodeId, NodeRef};
use pcmk_client::ipc::{Client, Error};
use pcmk_types::codes::ReturnCode;

use super::{IPC_TIMEOUT, connect_error_code, message, request_error_code};
use crate::errno::ETIMEDOUT;

/// How often to try to connect to a daemon that is busy starting.
const MAX_CONNECT_ATTEMPTS: u32 = 5;
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The daemon that answers a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Recipient<'a> {
    LocalController,
    /// The controller on the node with this name. The local controller relays the request.
    Controller(&'a str),
    /// The DC's controller. The local controller relays the request.
    Dc,
    Pacemakerd,
}

impl Recipient<'_> {
    fn local_daemon(self) -> Daemon {
        if self == Self::Pacemakerd { Daemon::Pacemakerd } else { Daemon::Controller }
    }

    /// The value of `crm_sys_to`.
    fn subsystem(self) -> &'static str {
        match self {
            Self::Pacemakerd => "pacemakerd",
            Self::Dc => "dc",
            Self::LocalController | Self::Controller(_) => "crmd",
        }
    }
}

/// The local daemon to which the tool connects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Daemon {
    Controller,
    Pacemakerd,
}

impl Daemon {
    fn ipc_name(self) -> &'static str {
        match self {
            Self::Controller => "crmd",
            Self::Pacemakerd => "pacemakerd",
        }
    }

    /// The daemon's name in Pacemaker's messages.
    fn label(self) -> &'static str {
        match self {
            Self::Controller => "controller",
            Self::Pacemakerd => "launcher",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Task {
    Ping,
    NodeInfo,
    ListNodes,
    RemoveNodeCache,
    /// Raises the cluster's feature set to the default level.
    RaiseFeatureSet,
    /// Raises it to the request's `level`. A DC of Systole's first release would ignore that
    /// attribute in [`Task::RaiseFeatureSet`], so this is a separate task.
    RaiseFeatureSetTo,
}

impl Task {
    /// The value of `crm_task`.
    pub(super) fn wire_name(self) -> &'static str {
        match self {
            Self::Ping => "ping",
            Self::NodeInfo => "node-info",
            Self::ListNodes => "list-nodes",
            Self::RemoveNodeCache => "rm_node_cache",
            Self::RaiseFeatureSet => "raise_feature_set",
            Self::RaiseFeatureSetTo => "raise_feature_set_to",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RequestError {
    #[error("error: Could not connect to {}: {}", .daemon.label(), .code.text())]
    Connect { daemon: Daemon, code: ReturnCode },
    #[error("error: Could not send request to {}: {}", .daemon.label(), .code.text())]
    Send { daemon: Daemon, code: ReturnCode },
    #[error("error: Lost connection to {}: {}", .daemon.label(), .code.text())]
    ConnectionLost { daemon: Daemon, code: ReturnCode },
    #[error(
        "error: No reply received from {} before timeout ({}ms)",
        .daemon.label(),
        .timeout.as_millis()
    )]
    TimedOut { daemon: Daemon, timeout: Duration },
}

impl RequestError {
    pub(crate) fn code(self) -> ReturnCode {
        match self {
            Self::Connect { code, .. }
            | Self::Send { code, .. }
            | Self::ConnectionLost { code, .. } => code,
            Self::TimedOut { .. } => ETIMEDOUT,
        }
    }
}

#[derive(Debug)]
pub(crate) struct Reply {
    message: Document,
    data: Option<NodeId>,
}

impl Reply {
    /// The node that sent the reply.
    pub(crate) fn host(&self) -> Option<&str> {
        self.message.root().attr("src")
    }

    /// An attribute of [`Reply::data`].
    pub(crate) fn attr(&self, name: &str) -> Option<&str> {
        self.data()?.attr(name)
    }

    /// The element inside `crm_xml`.
    pub(crate) fn data(&self) -> Option<NodeRef<'_>> {
        Some(self.message.node(self.data?))
    }

    /// Returns `None` for a message that is not the reply to `task`.
    fn parse(text: &[u8], task: Task) -> Option<Self> {
        let message = Document::parse(text).ok()?;
        let root = message.root();
        if root.attr("crm_task") != Some(task.wire_name()) {
            return None;
        }
        let data = root.child("crm_xml").and_then(|data| data.elements().next()).map(NodeRef::id);
        Some(Self { message, data })
    }
}

/// Sends a request with `attributes` in its header, and waits for the reply. Without a `timeout`,
/// it waits indefinitely.
pub(crate) fn call(
    tool: &str,
    recipient: Recipient<'_>,
    task: Task,
    attributes: &[(&str, &str)],
    timeout: Option<Duration>,
) -> Result<Reply, RequestError> {
    let daemon = recipient.local_daemon();
    let mut client = connect(daemon)?;
    let lost = |error| RequestError::ConnectionLost { daemon, code: request_error_code(&error) };
    if daemon == Daemon::Controller {
        client.request(message::hello(tool).as_bytes(), Some(IPC_TIMEOUT)).map_err(lost)?;
    }
    let text = request_xml(tool, recipient, task, attributes);
    let deadline = timeout.map(|timeout| Instant::now() + timeout);
    let no_reply = |error| match error {
        Error::Connection(qb_ipc::Error::TimedOut) => {
            RequestError::TimedOut { daemon, timeout: timeout.unwrap_or_default() }
        }
        error => lost(error),
    };
    let mut received = client.request(text.as_bytes(), timeout).map_err(no_reply)?;
    loop {
        // The response may be only an acknowledgement. The reply then follows as an event.
        if let Some(reply) = Reply::parse(&received.text, task) {
            return Ok(reply);
        }
        let left = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
        received = client.next_event(left).map_err(no_reply)?;
    }
}

/// Sends a controller a request that has no reply, and waits for the acknowledgement.
pub(crate) fn send(
    tool: &str,
    recipient: Recipient<'_>,
    task: Task,
    attributes: &[(&str, &str)],
) -> Result<(), RequestError> {
    let daemon = recipient.local_daemon();
    let mut client = connect(daemon)?;
    let failed = |error| RequestError::Send { daemon, code: request_error_code(&error) };
    client.request(message::hello(tool).as_bytes(), Some(IPC_TIMEOUT)).map_err(failed)?;
    let text = request_xml(tool, recipient, task, attributes);
    client.request(text.as_bytes(), Some(IPC_TIMEOUT)).map(drop).map_err(failed)
}

fn connect(daemon: Daemon) -> Result<Client, RequestError> {
    let mut attempts = 1;
    loop {
        match Client::connect(daemon.ipc_name()) {
            Ok(client) => return Ok(client),
            Err(Error::Connection(qb_ipc::Error::Again)) if attempts < MAX_CONNECT_ATTEMPTS => {
                attempts += 1;
                std::thread::sleep(RETRY_DELAY);
            }
            Err(error) => {
                return Err(RequestError::Connect { daemon, code: connect_error_code(&error) });
            }
        }
    }
}

fn request_xml(
    tool: &str,
    recipient: Recipient<'_>,
    task: Task,
    attributes: &[(&str, &str)],
) -> String {
    let from = message::sender_name(tool);
    let request = message::request(&from, task.wire_name(), Some(recipient.subsystem()));
    let host = match recipient {
        Recipient::Controller(node) => Some(("crm_host_to", node)),
        Recipient::LocalController | Recipient::Dc | Recipient::Pacemakerd => None,
    };
    message::with_attributes(&request, &[host.as_slice(), attributes].concat())
}
