//! The result of a fence agent's action or of a fencer request, and its encoding in messages.

use agents::standard::{ActionContext, Standard, interpret_exit, output_of};
use ha_xml::NodeRef;
use pcmk_types::ExecStatus;
use pcmk_types::codes::ExitCode;
use sansio::edge::{ChildEvent, ChildOutput};
use sansio::mutant;

use super::message::{Message, parse_int};
use super::result::{EXIT, LEGACY, NO_RESULT, REASON, STATUS, legacy_status};

/// The kind of error that a fence agent printed on stderr. It selects the legacy return code.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum StderrHint {
    /// The agent printed nothing, or its stderr is not available.
    #[default]
    None,
    Timeout,
    Unsupported,
    Other,
}

/// The full result of an action or request, like upstream's `pcmk__action_result_t`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActionResult {
    /// The agent's exit status, or a `crm_exit_t` if the fencer produced the result itself.
    pub exit: i32,
    /// The execution status. `None` if it is unknown, as in the history of an older peer.
    pub status: Option<ExecStatus>,
    /// The exit reason.
    pub reason: Option<String>,
    /// What the agent wrote to its standard output.
    pub output: Option<String>,
    stderr_hint: StderrHint,
}

impl ActionResult {
    pub fn ok() -> Self {
        Self::new(ExitCode::OK.0, ExecStatus::Done, None)
    }

    /// A failure with an exit reason.
    pub fn failed(status: ExecStatus, reason: impl Into<String>) -> Self {
        Self::new(ExitCode::ERROR.0, status, Some(reason.into()))
    }

    /// The result of a request that is invalid or not permitted.
    pub fn invalid(exit: ExitCode, reason: impl Into<String>) -> Self {
        Self::new(exit.0, ExecStatus::Invalid, Some(reason.into()))
    }

    /// The result of a request that lacks a required attribute or element.
    pub fn incomplete() -> Self {
        Self::invalid(ExitCode::PROTOCOL, "Fencer API request missing required information (bug?)")
    }

    /// The result when no fence device can execute the action.
    pub fn no_device() -> Self {
        Self::new(ExitCode::ERROR.0, ExecStatus::NoFenceDevice, None)
    }

    fn new(exit: i32, status: ExecStatus, reason: Option<String>) -> Self {
        let (output, stderr_hint) = (None, StderrHint::None);
        Self { exit, status: Some(status), reason, output, stderr_hint }
    }

    /// [FENCE-1] The result of running a fence agent. Only a normal exit with status 0 is a
    /// success.
    pub fn from_child_event(program: &str, timeout_s: i64, event: &ChildEvent) -> Self {
        let output = output_of(event);
        let mut result = match event {
            ChildEvent::Exited { code, .. } => {
                // Fence agents have no standard exit statuses besides 0, so the status is kept as
                // is.
                let code = if mutant::active("FENCE-1/remove") { ExitCode::OK.0 } else { *code };
                Self::new(code, ExecStatus::Done, None)
            }
            ChildEvent::TimedOut { .. } if mutant::active("FENCE-1/weaken") => Self::ok(),
            ChildEvent::NoSecret { .. } => {
                Self::failed(ExecStatus::NoSecrets, "Failed to get CIB secrets")
            }
            other => {
                let timeout_ms = timeout_s.saturating_mul(1000);
                let (standard, name, kind) = (Standard::Stonith, "", "Fence agent");
                let outcome = interpret_exit(
                    ActionContext { standard, name, program, timeout_ms, kind },
                    other,
                );
                Self::new(outcome.exit.max(ExitCode::ERROR.0), outcome.status, outcome.reason)
            }
        };
        result.output = output.and_then(|output| decode_output(&output.stdout));
        result.stderr_hint = output.map_or(StderrHint::None, stderr_hint);
        result
    }

    /// Keeps only as much output as an operation stores. The result of a fencing action is sent
    /// to every peer, so an agent that prints megabytes must not inflate it.
    pub fn shorten_output(&mut self) {
        self.output = self.output.as_deref().map(|output| truncate(output).to_owned());
    }

    pub fn is_ok(&self) -> bool {
        self.exit == ExitCode::OK.0 && self.status == Some(ExecStatus::Done)
    }

    /// The status for logs. An agent that ran and failed is an error, not "complete".
    pub fn status_text(&self) -> String {
        match self.status {
            Some(ExecStatus::Done) if !self.is_ok() => ExecStatus::Error.to_string(),
            Some(status) => status.to_string(),
            None => "UNKNOWN!".into(),
        }
    }

    /// `: REASON` to append to a log line, or an empty string if there is no exit reason.
    pub fn reason_suffix(&self) -> String {
        self.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default()
    }

    /// The legacy return code, a negative errno, which messages carry in `st_rc`.
    ///
    /// Source: `stonith__result2rc()` of Pacemaker 2.1.9.
    pub fn legacy_code(&self) -> i32 {
        if self.is_ok() {
            return 0;
        }
        -match self.status {
            Some(ExecStatus::Cancelled) => 125,
            Some(ExecStatus::Timeout) => 62,
            Some(ExecStatus::NotInstalled) => 2,
            Some(ExecStatus::NotSupported) => 95,
            Some(ExecStatus::NotConnected) => 107,
            Some(ExecStatus::NoFenceDevice) => 19,
            Some(ExecStatus::NoSecrets) => 13,
            Some(ExecStatus::Invalid) if self.exit == ExitCode::INVALID_PARAM.0 => 22,
            Some(ExecStatus::Invalid) if self.exit == ExitCode::INSUFFICIENT_PRIV.0 => 13,
            Some(ExecStatus::Invalid) if self.exit == ExitCode::PROTOCOL.0 => 71,
            Some(ExecStatus::Invalid) if self.exit == ExitCode::EXPIRED.0 => 113,
            _ => match self.stderr_hint {
                StderrHint::None => 61,
                StderrHint::Timeout => 62,
                StderrHint::Unsupported => 95,
                StderrHint::Other => 201,
            },
        }
    }

    /// Reads the result from the attributes of an element. A missing result is a failure.
    pub fn read(node: NodeRef<'_>) -> Self {
        let number = |name: &str| node.attr(name).and_then(parse_int);
        let text_attr = |name: &str| node.attr(name).map(|text| truncate(text).to_owned());
        let output = text_attr("st_output");
        let mut result = match (number(EXIT), number(STATUS), number(LEGACY)) {
            (Some(exit), Some(status), _) => Self {
                status: (status != STATUS_UNKNOWN).then(|| ExecStatus::from_number(status)),
                ..Self::new(exit, ExecStatus::Error, text_attr(REASON))
            },
            (_, _, Some(rc)) => Self::from_legacy_code(rc),
            _ => Self::failed(ExecStatus::Error, NO_RESULT),
        };
        result.output = output;
        result
    }

    /// Converts the legacy return code, which is all that a fencer up to 2.1.2 sends.
    fn from_legacy_code(rc: i32) -> Self {
        if rc >= 0 {
            return Self::ok();
        }
        Self::failed(legacy_status(rc), format!("error {}", rc.unsigned_abs()))
    }

    /// Reads the result of an entry in a peer's history. Older peers send none, which makes it
    /// unknown.
    pub fn read_history_entry(node: NodeRef<'_>) -> Self {
        if node.attr(EXIT).is_some() && node.attr(STATUS).is_some() {
            return Self::read(node);
        }
        let reason = node.attr(REASON).map(|text| truncate(text).to_owned());
        Self { status: None, ..Self::new(ExitCode::INDETERMINATE.0, ExecStatus::Error, reason) }
    }

    /// Writes the result as attributes of `node`.
    pub fn write(&self, message: &mut Message, node: ha_xml::NodeId) {
        let status = self.status.map_or(STATUS_UNKNOWN, ExecStatus::number);
        message.set_on(node, STATUS, &status.to_string());
        message.set_on(node, EXIT, &self.exit.to_string());
        if let Some(reason) = &self.reason {
            message.set_on(node, REASON, reason);
        }
        if let Some(output) = &self.output {
            message.set_on(node, "st_output", output);
        }
        message.set_on(node, LEGACY, &self.legacy_code().to_string());
    }
}

/// How much of an agent's output and of its exit reason an operation stores, in bytes.
const MAX_STORED_TEXT_BYTES: usize = 4096;

/// `PCMK_EXEC_UNKNOWN`.
const STATUS_UNKNOWN: i32 = -2;

/// Cuts an agent's text to [`MAX_STORED_TEXT_BYTES`], because the fencing history holds hundreds of
/// results.
fn truncate(text: &str) -> &str {
    &text[..text.floor_char_boundary(MAX_STORED_TEXT_BYTES)]
}

/// Decodes an agent's output up to the first NUL, where upstream's C strings end.
fn decode_output(bytes: &[u8]) -> Option<String> {
    let bytes = bytes.split(|byte| *byte == 0).next().unwrap_or_default();
    (!bytes.is_empty()).then(|| String::from_utf8_lossy(bytes).into_owned())
}

fn stderr_hint(output: &ChildOutput) -> StderrHint {
    let Some(text) = decode_output(&output.stderr) else { return StderrHint::None };
    let text = text.to_ascii_lowercase();
    let has = |words: &[&str]| words.iter().any(|word| text.contains(word));
    if has(&["timed out", "timeout"]) {
        StderrHint::Timeout
    } else if has(&["unrecognised action", "unrecognized action", "unsupported action"]) {
        StderrHint::Unsupported
    } else {
        StderrHint::Other
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn printed(stdout: &str, stderr: &str) -> ChildOutput {
        ChildOutput { pid: 7, stdout: stdout.into(), stderr: stderr.into() }
    }

    fn assert_only_exit_0_succeeds() {
        let of = |event| ActionResult::from_child_event("/usr/sbin/fence_x", 20, &event);
        assert!(of(ChildEvent::Exited { code: 0, output: printed("", "noise") }).is_ok());
        for event in [
            ChildEvent::Exited { code: 1, output: printed("", "") },
            ChildEvent::Exited { code: 255, output: printed("Success: Rebooted", "") },
            ChildEvent::Signalled { signal: 9, output: printed("", "") },
            ChildEvent::TimedOut { output: printed("", "") },
            ChildEvent::SpawnFailed { errno: 2, found: false },
            ChildEvent::SpawnFailed { errno: 13, found: true },
            ChildEvent::NoSecret { why: "x".into() },
        ] {
            let result = of(event.clone());
            assert!(!result.is_ok() && result.legacy_code() < 0, "{event:?}: {result:?}");
        }
    }

    #[test]
    fn only_an_exit_status_of_0_is_success() {
        assert_only_exit_0_succeeds();
    }

    #[cfg(debug_assertions)]
    #[test]
    fn false_success_mutants_are_detected() {
        for mutant in ["FENCE-1/remove", "FENCE-1/weaken"] {
            sansio::mutant::set(Some(mutant));
            let found = std::panic::catch_unwind(assert_only_exit_0_succeeds).is_err();
            sansio::mutant::set(None);
            assert!(found, "{mutant} survives");
        }
    }

    #[test]
    fn legacy_codes_match_upstream() {
        let of =
            |event| ActionResult::from_child_event("/usr/sbin/fence_x", 20, &event).legacy_code();
        let exited = |stderr| ChildEvent::Exited { code: 1, output: printed("", stderr) };
        assert_eq!(of(exited("")), -61);
        assert_eq!(of(exited("Connection timed out")), -62);
        assert_eq!(of(exited("ERROR: Unrecognised action 'x'")), -95);
        assert_eq!(of(exited("no")), -201);
        assert_eq!(of(ChildEvent::TimedOut { output: printed("", "") }), -62);
        assert_eq!(ActionResult::incomplete().legacy_code(), -71);
        assert_eq!(ActionResult::no_device().legacy_code(), -19);
    }

    #[test]
    fn what_is_written_is_read() {
        let mut result = ActionResult::failed(ExecStatus::Timeout, "too slow");
        result.output = Some("n1\nn2".into());
        let mut message = Message::new("st-reply");
        let root = message.root();
        result.write(&mut message, root);
        let text = "<st-reply op-status=\"2\" rc-code=\"1\" exit-reason=\"too slow\" \
                    st_output=\"n1&#x0A;n2\" st_rc=\"-62\"/>";
        assert_eq!(message.to_xml(), text);
        assert_eq!(ActionResult::read(message.node(root)), result);
    }

    #[test]
    fn a_missing_result_is_a_failure() {
        let read = |text: &str| {
            let message = Message::parse(text.as_bytes()).expect("XML");
            ActionResult::read(message.node(message.root()))
        };
        assert!(!read("<a/>").is_ok());
        assert!(!read("<a rc-code='0'/>").is_ok());
        assert!(!read("<a rc-code='0' op-status='-1'/>").is_ok());
        assert!(!read("<a rc-code='0' op-status='-2'/>").is_ok());
        assert!(read("<a st_rc='0'/>").is_ok() && !read("<a st_rc='-62'/>").is_ok());
    }
}
