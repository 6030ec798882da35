//! The outputs of [`LocalResources`](super::LocalResources).

use std::fmt;
use std::time::Duration;

use ha_xml::{Document, Form};
use pcmk_types::Task;
use sansio::edge::{Level, Spawn};

use crate::local_resources::op::Op;

/// An XML document that is compared and printed as its text.
#[derive(Clone)]
pub(crate) struct Xml(pub(crate) Document);

impl fmt::Display for Xml {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.to_text(Form::UNFORMATTED))
    }
}

impl fmt::Debug for Xml {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl PartialEq for Xml {
    fn eq(&self, other: &Self) -> bool {
        self.to_string() == other.to_string()
    }
}

/// What the owner of a [`LocalResources`](super::LocalResources) must do next.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Output {
    /// Send a request to the executor, ask for a response, and pass that to
    /// [`on_response`](super::LocalResources::on_response).
    ExecutorRequest {
        /// The IPC message ID, which counts from 1 on each connection.
        id: i32,
        /// The request's XML.
        text: Vec<u8>,
    },
    /// Run an agent for its metadata, and pass the exit to
    /// [`on_metadata`](super::LocalResources::on_metadata).
    QueryMetadata(MetadataQuery),
    /// Act on the connection to a remote node.
    Connection {
        /// The connection resource, whose ID is the node's name.
        rsc: String,
        request: ConnectionRequest,
    },
    /// Alert agents run on the cluster node, so pass this to that node's
    /// [`run_alert`](super::LocalResources::run_alert).
    Alert(agents::alerts::AlertInvocation),
    /// Send a request to the CIB manager, and pass the result to
    /// [`on_cib_reply`](super::LocalResources::on_cib_reply).
    Cib(CibRequest),
    /// Send a direct message to a requester.
    Reply(DirectReply),
    /// A client has cleaned up resources. Set the cluster option `last-lrm-refresh` to the current
    /// time, so that the DC runs the scheduler.
    TriggerScheduler,
    /// Have the attribute manager clear a resource's failures on a node.
    ClearFailures {
        node: String,
        rsc: String,
        /// Clear only the failures of this action.
        action: Option<Task>,
        /// The interval of `action`, if there is one.
        interval_ms: u32,
        is_remote: bool,
    },
    /// The local executor has rejected a request, so the controller must fail (upstream's
    /// `I_FAIL`).
    Failed { why: String },
    /// Record an event in the event journal.
    Journal(Box<event_journal::Event>),
    /// Write a line to the log.
    Log { level: Level, text: String },
}

/// A query of an agent's metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MetadataQuery {
    pub(crate) id: u64,
    /// The commands to try in order, until one exists. The owner assigns their child IDs.
    pub(crate) programs: Vec<Spawn>,
}

/// A request to the CIB daemon.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct CibRequest {
    /// The request's ID, which counts from 1.
    pub(crate) id: u64,
    pub(crate) call: CibCall,
    /// The user whose ACLs apply, if the request is not the controller's own.
    pub(crate) user: Option<String>,
    /// Change only the local CIB, because there is no primary (`cib_scope_local`).
    pub(crate) is_local: bool,
    /// Only check whether the change is permitted (`cib_dryrun`).
    pub(crate) is_dry_run: bool,
}

/// A change of the CIB's status section.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum CibCall {
    /// `cib_modify` with this content of `<status>`.
    Modify(Xml),
    /// `cib_delete` in `<status>` of the element that has these attributes.
    Delete(Xml),
    /// `cib_delete` of what an XPath expression matches (`cib_xpath`).
    DeletePath {
        xpath: String,
        /// Delete all matches, not only the first (`cib_multiple`).
        multiple: bool,
    },
}

/// A direct reply to a requester. It is sent as an `lrm_invoke` message from the system `lrmd`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct DirectReply {
    /// The requester's node. `None` means the DC for the system `tengine`, and otherwise this node.
    pub(crate) host: Option<String>,
    /// The recipient: `tengine`, or a client of a controller.
    pub(crate) system: String,
    /// A `<node_state>` with the result as a history entry, or `None` for a plain acknowledgement.
    pub(crate) data: Option<Xml>,
}

/// A request to the controller's `remote` module. Results come back through
/// [`connection_result`](super::LocalResources::connection_result).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ConnectionRequest {
    /// Execute an action. A recurring one may have several results.
    Execute(ConnectionAction),
    /// Cancel the recurring action with this call ID, and report it as cancelled in any case.
    Cancel(i32),
}

/// An action on a connection resource.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ConnectionAction {
    /// The call ID, which results and cancellations refer to.
    pub(crate) call: i32,
    /// The action's name, such as `start`.
    pub(crate) task: Task,
    /// Zero for an action that does not recur.
    pub(crate) interval: Duration,
    /// The action's timeout, or zero if it has none.
    pub(crate) timeout: Duration,
    /// `start-delay`
    pub(crate) delay: Duration,
    /// The parameter `addr` or `server`.
    pub(crate) server: Option<String>,
    /// The parameter `port`, if it is valid.
    pub(crate) port: Option<u16>,
    /// Whether the node is a guest node.
    pub(crate) is_guest: bool,
}

impl ConnectionAction {
    pub(super) fn new(op: &Op, call: i32) -> Self {
        let duration = |ms: i32| Duration::from_millis(u64::try_from(ms).unwrap_or(0));
        let parameter = |name: &str| op.parameters.get(name).filter(|value| !value.is_empty());
        Self {
            call,
            task: op.action.clone(),
            interval: Duration::from_millis(op.interval_ms.into()),
            timeout: duration(op.timeout_ms),
            delay: duration(op.delay_ms),
            server: parameter("addr").or_else(|| parameter("server")).cloned(),
            port: parameter("port").and_then(|port| port.trim().parse().ok()).filter(|p| *p > 0),
            is_guest: op.meta("container").is_some(),
        }
    }
}
