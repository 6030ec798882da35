//! What came of an action or a request, and its form in messages.

use agents::standard::{Action, Standard, ended, output_of};
use ha_xml::NodeRef;
use pcmk_types::ExecStatus;
use pcmk_types::codes::ExitCode;
use sansio::edge::{ChildEvent, Said};
use sansio::mutant;

use super::message::{Message, integer};
use super::result::{EXIT, LEGACY, NO_RESULT, REASON, STATUS, legacy_status};

/// What an agent complained of, as far as return codes of old tell it apart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Complaint {
    /// Of nothing, or nobody knows.
    #[default]
    None,
    Timeout,
    Unsupported,
    Other,
}

/// What came of an action or a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// The agent's exit status, or a `crm_exit_t` of the fencer's.
    pub exit: i32,
    /// Whether it was executed; none where a peer of old did not say.
    pub status: Option<ExecStatus>,
    /// Why, for people.
    pub reason: Option<String>,
    /// What the agent wrote to its standard output.
    pub output: Option<String>,
    complaint: Complaint,
}

impl Verdict {
    /// Success.
    pub fn ok() -> Self {
        Self::new(ExitCode::OK.0, ExecStatus::Done, None)
    }

    /// No success, and why.
    pub fn failed(status: ExecStatus, reason: impl Into<String>) -> Self {
        Self::new(ExitCode::ERROR.0, status, Some(reason.into()))
    }

    /// A request that cannot be carried out as it is.
    pub fn invalid(exit: ExitCode, reason: impl Into<String>) -> Self {
        Self::new(exit.0, ExecStatus::Invalid, Some(reason.into()))
    }

    /// A request that lacks something.
    pub fn incomplete() -> Self {
        Self::invalid(ExitCode::PROTOCOL, "Fencer API request missing required information (bug?)")
    }

    /// Nothing can do it.
    pub fn no_device() -> Self {
        Self::new(ExitCode::ERROR.0, ExecStatus::NoFenceDevice, None)
    }

    fn new(exit: i32, status: ExecStatus, reason: Option<String>) -> Self {
        let (output, complaint) = (None, Complaint::None);
        Self { exit, status: Some(status), reason, output, complaint }
    }

    /// [FENCE-1] Nothing but the exit status 0 of an agent that ended by itself is
    /// success.
    pub fn of_agent(program: &str, timeout_s: i64, event: &ChildEvent) -> Self {
        let said = output_of(event);
        let mut verdict = match event {
            ChildEvent::Exited { code, .. } => {
                // What a status beyond the agents' says is for people to find out.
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
                let outcome = ended(Action { standard, name, program, timeout_ms, kind }, other);
                Self::new(outcome.exit.max(ExitCode::ERROR.0), outcome.status, outcome.reason)
            }
        };
        verdict.output = said.and_then(|said| text(&said.stdout));
        verdict.complaint = said.map_or(Complaint::None, complaint);
        verdict
    }

    /// Keeps only as much output as an operation stores. The result of a fencing action is sent
    /// to every peer, so an agent that prints megabytes must not inflate it.
    pub fn shorten_output(&mut self) {
        self.output = self.output.as_deref().map(|output| cut(output).to_owned());
    }

    /// Whether it succeeded.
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

    /// `: reason`, where there is one.
    pub fn because(&self) -> String {
        self.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default()
    }

    /// The return code of old, which stands in messages beside the rest.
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
            _ => match self.complaint {
                Complaint::None => 61,
                Complaint::Timeout => 62,
                Complaint::Unsupported => 95,
                Complaint::Other => 201,
            },
        }
    }

    /// Reads it from the attributes of an element; one without is no success.
    pub fn read(node: NodeRef<'_>) -> Self {
        let number = |name: &str| node.attr(name).and_then(integer);
        let said = |name: &str| node.attr(name).map(|text| cut(text).to_owned());
        let output = said("st_output");
        let mut verdict = match (number(EXIT), number(STATUS), number(LEGACY)) {
            (Some(exit), Some(status), _) => Self {
                status: (status != UNKNOWN).then(|| ExecStatus::from_number(status)),
                ..Self::new(exit, ExecStatus::Error, said(REASON))
            },
            (_, _, Some(rc)) => Self::of_legacy(rc),
            _ => Self::failed(ExecStatus::Error, NO_RESULT),
        };
        verdict.output = output;
        verdict
    }

    /// Of a fencer up to 2.1.2, which has nothing else to say.
    fn of_legacy(rc: i32) -> Self {
        if rc >= 0 {
            return Self::ok();
        }
        Self::failed(legacy_status(rc), format!("error {}", rc.unsigned_abs()))
    }

    /// Reads one of a peer's history, where old ones say nothing.
    pub fn read_of_history(node: NodeRef<'_>) -> Self {
        if node.attr(EXIT).is_some() && node.attr(STATUS).is_some() {
            return Self::read(node);
        }
        let reason = node.attr(REASON).map(|text| cut(text).to_owned());
        Self { status: None, ..Self::new(ExitCode::INDETERMINATE.0, ExecStatus::Error, reason) }
    }

    /// Writes it as attributes of an element.
    pub fn write(&self, message: &mut Message, node: ha_xml::NodeId) {
        let status = self.status.map_or(UNKNOWN, ExecStatus::number);
        message.set_of(node, STATUS, &status.to_string());
        message.set_of(node, EXIT, &self.exit.to_string());
        if let Some(reason) = &self.reason {
            message.set_of(node, REASON, reason);
        }
        if let Some(output) = &self.output {
            message.set_of(node, "st_output", output);
        }
        message.set_of(node, LEGACY, &self.legacy_code().to_string());
    }
}

/// Of each text that an agent has said, in operations; bytes.
const SAID_MAX: usize = 4096;

/// `PCMK_EXEC_UNKNOWN`.
const UNKNOWN: i32 = -2;

/// What is kept of a text that a peer tells of an agent; the history has hundreds of them.
fn cut(text: &str) -> &str {
    &text[..text.floor_char_boundary(SAID_MAX)]
}

/// Up to its first NUL, as the reference's texts end there.
fn text(bytes: &[u8]) -> Option<String> {
    let bytes = bytes.split(|byte| *byte == 0).next().unwrap_or_default();
    (!bytes.is_empty()).then(|| String::from_utf8_lossy(bytes).into_owned())
}

fn complaint(said: &Said) -> Complaint {
    let Some(text) = text(&said.stderr) else { return Complaint::None };
    let text = text.to_ascii_lowercase();
    let has = |words: &[&str]| words.iter().any(|word| text.contains(word));
    if has(&["timed out", "timeout"]) {
        Complaint::Timeout
    } else if has(&["unrecognised action", "unrecognized action", "unsupported action"]) {
        Complaint::Unsupported
    } else {
        Complaint::Other
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(stdout: &str, stderr: &str) -> Said {
        Said { pid: 7, stdout: stdout.into(), stderr: stderr.into() }
    }

    fn truth() {
        let of = |event| Verdict::of_agent("/usr/sbin/fence_x", 20, &event);
        assert!(of(ChildEvent::Exited { code: 0, said: said("", "noise") }).is_ok());
        for event in [
            ChildEvent::Exited { code: 1, said: said("", "") },
            ChildEvent::Exited { code: 255, said: said("Success: Rebooted", "") },
            ChildEvent::Signalled { signal: 9, said: said("", "") },
            ChildEvent::TimedOut { said: said("", "") },
            ChildEvent::SpawnFailed { errno: 2, found: false },
            ChildEvent::SpawnFailed { errno: 13, found: true },
            ChildEvent::NoSecret { why: "x".into() },
        ] {
            let verdict = of(event.clone());
            assert!(!verdict.is_ok() && verdict.legacy_code() < 0, "{event:?}: {verdict:?}");
        }
    }

    #[test]
    fn only_an_exit_status_of_0_is_success() {
        truth();
    }

    #[cfg(debug_assertions)]
    #[test]
    fn lies_about_agents_are_found() {
        for mutant in ["FENCE-1/remove", "FENCE-1/weaken"] {
            sansio::mutant::set(Some(mutant));
            let found = std::panic::catch_unwind(truth).is_err();
            sansio::mutant::set(None);
            assert!(found, "{mutant} survives");
        }
    }

    #[test]
    fn codes_of_old_are_those_of_the_reference() {
        let of = |event| Verdict::of_agent("/usr/sbin/fence_x", 20, &event).legacy_code();
        let exited = |stderr| ChildEvent::Exited { code: 1, said: said("", stderr) };
        assert_eq!(of(exited("")), -61);
        assert_eq!(of(exited("Connection timed out")), -62);
        assert_eq!(of(exited("ERROR: Unrecognised action 'x'")), -95);
        assert_eq!(of(exited("no")), -201);
        assert_eq!(of(ChildEvent::TimedOut { said: said("", "") }), -62);
        assert_eq!(Verdict::incomplete().legacy_code(), -71);
        assert_eq!(Verdict::no_device().legacy_code(), -19);
    }

    #[test]
    fn what_is_written_is_read() {
        let mut verdict = Verdict::failed(ExecStatus::Timeout, "too slow");
        verdict.output = Some("n1\nn2".into());
        let mut message = Message::new("st-reply");
        let root = message.root();
        verdict.write(&mut message, root);
        let text = "<st-reply op-status=\"2\" rc-code=\"1\" exit-reason=\"too slow\" \
                    st_output=\"n1&#x0A;n2\" st_rc=\"-62\"/>";
        assert_eq!(message.text(), text);
        assert_eq!(Verdict::read(message.node(root)), verdict);
    }

    #[test]
    fn silence_is_no_success() {
        let read = |text: &str| {
            let message = Message::parse(text.as_bytes()).expect("XML");
            Verdict::read(message.node(message.root()))
        };
        assert!(!read("<a/>").is_ok());
        assert!(!read("<a rc-code='0'/>").is_ok());
        assert!(!read("<a rc-code='0' op-status='-1'/>").is_ok());
        assert!(!read("<a rc-code='0' op-status='-2'/>").is_ok());
        assert!(read("<a st_rc='0'/>").is_ok() && !read("<a st_rc='-62'/>").is_ok());
    }
}
