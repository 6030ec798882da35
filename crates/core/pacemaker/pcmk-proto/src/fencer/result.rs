//! The result in a message of the fencer, as the controller and the executor report it.

use std::fmt;

use agents::standard::Outcome;
use ha_xml::NodeRef;
use pcmk_types::codes::LegacyCode;
use pcmk_types::{ExecStatus, ocf};

use super::Incoming;
use crate::xml::{number, subtree};

/// The agent's exit status.
pub(super) const EXIT: &str = "rc-code";
/// The execution status.
pub(super) const STATUS: &str = "op-status";
/// The exit reason.
pub(super) const REASON: &str = "exit-reason";
/// The legacy return code, which is all that a fencer up to 2.1.2 sends.
pub(super) const LEGACY: &str = "st_rc";

/// The exit reason for a message that has no result.
pub(super) const NO_RESULT: &str =
    "Fencer reply contained neither a full result nor a legacy return code (bug?)";
/// The legacy return code of a failure without further detail.
const GENERIC: i32 = -201;

/// The result of a fencer operation, for the controller's logs and alerts.
#[derive(Debug)]
pub struct FenceResult {
    code: i32,
    status: ExecStatus,
    reason: Option<String>,
}

impl FenceResult {
    /// A failure that the client has detected itself.
    pub fn failure(status: ExecStatus, reason: &str) -> Self {
        Self { code: GENERIC, status, reason: Some(reason.to_owned()) }
    }

    /// Whether the operation succeeded.
    pub fn is_ok(&self) -> bool {
        self.status == ExecStatus::Done
    }

    /// The execution status, which is `Done` only for a success.
    pub fn status(&self) -> ExecStatus {
        self.status
    }

    /// The legacy return code, for alerts.
    pub fn legacy_code(&self) -> i32 {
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

impl Incoming<'_> {
    /// The first result in the message, at any depth.
    pub fn result(self) -> FenceResult {
        let has_result = |node: &NodeRef<'_>| node.attr(EXIT).or(node.attr(LEGACY)).is_some();
        let Some(node) = subtree(self.0).find(has_result) else {
            return FenceResult::failure(ExecStatus::Error, "the fencer's message has no result");
        };
        let legacy: Option<i32> = number(node, LEGACY);
        let (rc, status) = match number::<i32>(node, EXIT) {
            Some(rc) => (rc, ExecStatus::from_number(number(node, STATUS).unwrap_or(0))),
            None => (legacy.unwrap_or(-1), ExecStatus::Done),
        };
        let status = if rc != 0 && status == ExecStatus::Done { ExecStatus::Error } else { status };
        let code = match status {
            ExecStatus::Done => 0,
            _ => legacy.filter(|rc| *rc < 0).unwrap_or(GENERIC),
        };
        FenceResult { code, status, reason: node.attr(REASON).map(str::to_owned) }
    }

    /// The result of a reply as the outcome of an action on a fence device.
    pub fn outcome(self) -> Outcome {
        if let Some((exit, status)) = number(self.0, EXIT).zip(number(self.0, STATUS)) {
            let reason = self.0.attr(REASON).map(str::to_owned);
            return Outcome { exit, status: ExecStatus::from_number(status), reason, output: None };
        }
        match number(self.0, LEGACY) {
            Some(0..) => Outcome::done(ocf::OK),
            Some(rc) => {
                Outcome::failed(ocf::UNKNOWN_ERROR, legacy_status(rc), LegacyCode(rc).text())
            }
            None => Outcome::failed(ocf::UNKNOWN_ERROR, ExecStatus::Error, NO_RESULT),
        }
    }
}

/// The execution status that corresponds to a legacy return code.
pub(super) fn legacy_status(rc: i32) -> ExecStatus {
    match rc {
        0.. => ExecStatus::Done,
        -13 => ExecStatus::NoSecrets,
        -125 => ExecStatus::Cancelled,
        -113 | -71 => ExecStatus::Invalid,
        -19 => ExecStatus::NoFenceDevice,
        -2 => ExecStatus::NotInstalled,
        -107 => ExecStatus::NotConnected,
        -95 | -93 => ExecStatus::NotSupported,
        -62 | -110 => ExecStatus::Timeout,
        _ => ExecStatus::Error,
    }
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;

    use super::*;

    #[test]
    fn only_a_reported_success_is_a_success() {
        for (text, is_ok) in [
            ("<a rc-code='0' op-status='0'/>", true),
            ("<a st_rc='0'/>", true),
            ("<a rc-code='1' op-status='0'/>", false),
            ("<a rc-code='0' op-status='2'/>", false),
            ("<a st_rc='-62'/>", false),
            ("<a/>", false),
        ] {
            let message = Document::parse(text.as_bytes()).expect("XML");
            let reply = Incoming(message.root());
            assert_eq!((reply.result().is_ok(), reply.outcome().is_ok()), (is_ok, is_ok), "{text}");
        }
    }
}
