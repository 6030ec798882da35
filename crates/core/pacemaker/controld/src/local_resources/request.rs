//! A request about a resource, and its sender.

use ha_xml::{Document, NodeRef};
use pcmk_types::Task;
use pcmk_types::key::clone_strip;

use crate::local_resources::op::{Agent, Op};

/// A message about resources. Its `crm_task` is `lrm_invoke`, `lrm_delete`, `lrm_fail`,
/// `lrm_refresh`, `reprobe` or `expect_arrival`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Invocation<'a> {
    /// `crm_task` of the message.
    pub(crate) task: &'a str,
    pub(crate) requester: &'a Requester,
    /// The message's `<rsc_op>`, with its `transition-key`.
    pub(crate) action: Option<NodeRef<'a>>,
}

/// The sender of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Requester {
    /// `crm_sys_from` of the message: `tengine` for a transition.
    pub(crate) system: String,
    /// `src` of the message.
    pub(crate) host: Option<String>,
    /// `crm_user` of the message.
    pub(crate) user: Option<String>,
    /// The resources that the sender has seen in the status but not in the configuration, with
    /// spaces between them. Upstream's tools send no such list.
    pub(crate) removed_resources: Option<String>,
}

impl Requester {
    /// Whether the request is an action of a transition.
    pub(crate) fn is_transition(&self) -> bool {
        self.system == "tengine"
    }

    /// Whether the sender has shown that a resource was configured when it sent the request.
    pub(crate) fn knows_as_configured(&self, rsc: &str) -> bool {
        self.removed_resources.as_deref().is_some_and(|removed| {
            removed.split_whitespace().all(|id| clone_strip(id) != clone_strip(rsc))
        })
    }

    /// Whether the user is exempt from ACLs.
    pub(crate) fn is_privileged(&self) -> bool {
        self.user
            .as_deref()
            .is_none_or(|user| user.is_empty() || ["root", "hacluster"].contains(&user))
    }
}

/// The kind of a request about one resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestKind {
    /// Run an action of the agent.
    Execute,
    /// Cancel a recurring action.
    Cancel,
    /// Unregister the resource and delete its history.
    Delete,
    /// Record a simulated failure.
    Fail,
}

/// A request about one resource. It is queued while the resource's registration is unknown, or
/// while it or an earlier request waits for metadata.
#[derive(Clone, Debug)]
pub(crate) struct QueuedRequest {
    pub(crate) rsc: String,
    pub(crate) kind: RequestKind,
    pub(crate) requester: Requester,
    /// The `<rsc_op>`.
    pub(crate) action: Document,
    /// The ID of the metadata query that the request waits for.
    pub(crate) metadata_query: Option<u64>,
}

impl QueuedRequest {
    /// The action's `operation` attribute.
    pub(crate) fn task(&self) -> Task {
        self.action.root().attr("operation").unwrap_or_default().into()
    }

    /// The action's interval, or 0 if it does not recur.
    pub(crate) fn interval_ms(&self) -> u32 {
        Op::read(self.action.root(), &self.rsc, &self.task(), None).interval_ms
    }

    pub(crate) fn agent(&self) -> Option<Agent> {
        self.action.root().child("primitive").and_then(Agent::read)
    }
}

/// A resource's deletion that is in progress.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Deletion {
    pub(crate) rsc: String,
    /// The requester, and the `delete` action whose result it receives. `None` if the deletion is
    /// part of a reprobe or of releasing claims.
    pub(crate) reply_to: Option<(Requester, Op)>,
    /// Whether the resource's claim is kept until a probe has verified it.
    pub(crate) is_refresh: bool,
}
