//! The fencer's results and notifications.

use std::fmt;

use ha_xml::NodeRef;
use pcmk_types::ExecStatus;

use crate::xml::number;

/// The legacy return code of a failure without further detail.
const GENERIC: i32 = -201;

/// The result of a fencer operation.
#[derive(Debug)]
pub(crate) struct FenceResult {
    /// A legacy return code, for alerts.
    code: i32,
    /// `Done` only for a success.
    status: ExecStatus,
    reason: Option<String>,
}

impl FenceResult {
    pub(super) fn read(message: NodeRef<'_>) -> Self {
        let mut all = std::iter::once(message).chain(message.descendants());
        let has_result = |node: &NodeRef<'_>| {
            node.is_element() && (node.attr("rc-code").is_some() || node.attr("st_rc").is_some())
        };
        let Some(node) = all.find(has_result) else {
            return Self::failure(ExecStatus::Error, "the fencer's message has no result");
        };
        let legacy: Option<i32> = number(node, "st_rc");
        let (rc, status) = match number::<i32>(node, "rc-code") {
            Some(rc) => (rc, ExecStatus::from_number(number(node, "op-status").unwrap_or(0))),
            None => (legacy.unwrap_or(-1), ExecStatus::Done),
        };
        let status = if rc != 0 && status == ExecStatus::Done { ExecStatus::Error } else { status };
        let code = match status {
            ExecStatus::Done => 0,
            _ => legacy.filter(|rc| *rc < 0).unwrap_or(GENERIC),
        };
        Self { code, status, reason: node.attr("exit-reason").map(str::to_owned) }
    }

    pub(crate) fn failure(status: ExecStatus, reason: &str) -> Self {
        Self { code: GENERIC, status, reason: Some(reason.to_owned()) }
    }

    pub(crate) fn is_ok(&self) -> bool {
        self.status == ExecStatus::Done
    }

    pub(crate) fn status(&self) -> ExecStatus {
        self.status
    }

    pub(crate) fn legacy_code(&self) -> i32 {
        self.code
    }
}

/// The result for logs and alerts, such as `OK` or `Timed Out (REASON)`.
impl fmt::Display for FenceResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_ok() { f.write_str("OK") } else { self.status.fmt(f) }?;
        self.reason.as_ref().map_or(Ok(()), |reason| write!(f, " ({reason})"))
    }
}

/// A completed fencing operation, whichever client requested it.
#[derive(Debug)]
pub(crate) struct FenceNotification {
    pub(crate) target: String,
    pub(crate) action: String,
    /// The node that ran the fence agent.
    pub(crate) executioner: String,
    pub(crate) client: String,
    /// The client's node.
    pub(crate) origin: String,
    pub(crate) id: String,
    pub(crate) result: FenceResult,
}

impl FenceNotification {
    pub(crate) const NAME: &str = "st_notify_fence";

    pub(super) fn read(message: NodeRef<'_>) -> Option<Self> {
        let data = message.descendants().find(|node| node.is_element() && node.is(Self::NAME))?;
        let text = |name: &str, default: &str| data.attr(name).unwrap_or(default).to_owned();
        Some(Self {
            target: text("st_target", ""),
            action: text("st_device_action", "reboot"),
            executioner: text("st_delegate", "the cluster"),
            client: text("st_clientname", "a client"),
            origin: text("st_origin", "?"),
            id: text("st_remote_op", ""),
            result: FenceResult::read(message),
        })
    }
}
