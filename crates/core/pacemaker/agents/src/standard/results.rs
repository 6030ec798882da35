//! Translates the exit of an agent's process into an [`Outcome`].

use pcmk_types::interval::readable_interval;
use pcmk_types::{ExecStatus, ocf};
use sansio::edge::{ChildEvent, ChildOutput};

use super::{Outcome, REASON_PREFIX, Standard};

/// The maximum length of an exit reason. Longer ones are truncated.
const MAX_REASON_BYTES: usize = 128;

/// The properties of an action that affect the interpretation of its result.
#[derive(Clone, Copy, Debug)]
pub struct ActionContext<'a> {
    pub standard: Standard,
    /// The action's name as it was passed to the agent.
    pub name: &'a str,
    /// The agent's path, for exit reasons.
    pub program: &'a str,
    pub timeout_ms: i64,
    /// The subject of exit reasons, such as `Resource agent`.
    pub kind: &'static str,
}

/// The `errno` values that indicate a problem with the agent's file.
mod errno {
    pub(super) const EPERM: i32 = 1;
    pub(super) const ENOENT: i32 = 2;
    pub(super) const ENOEXEC: i32 = 8;
    pub(super) const EACCES: i32 = 13;
    pub(super) const ENOTDIR: i32 = 20;
    pub(super) const EISDIR: i32 = 21;
    pub(super) const EINVAL: i32 = 22;
}

/// [EXE-4] Interprets the exit of an agent. Only a normal exit can be a success: an agent that was
/// killed or timed out may not have finished its work, and a stop that wrongly counts as successful
/// lets the resource run twice.
pub fn interpret_exit(action: ActionContext<'_>, event: &ChildEvent) -> Outcome {
    let mut outcome = match event {
        ChildEvent::Exited { code, .. } => Outcome {
            exit: exit_status(action, *code),
            reason: if action.standard == Standard::Ocf { exit_reason(event) } else { None },
            ..Outcome::default()
        },
        ChildEvent::Signalled { signal, .. } => {
            if sansio::mutant::active("EXE-4/remove") {
                return Outcome::done(ocf::OK);
            }
            let reason = format!("{} interrupted by {} signal", action.kind, signal_name(*signal));
            Outcome::failed(ocf::UNKNOWN_ERROR, ExecStatus::Error, reason)
        }
        ChildEvent::TimedOut { .. } => {
            let within = readable_interval(u64::try_from(action.timeout_ms).unwrap_or(0));
            let reason = format!("{} did not complete within {within}", action.kind);
            let status = if sansio::mutant::active("EXE-4/weaken") {
                return Outcome { reason: Some(reason), ..Outcome::done(ocf::OK) };
            } else {
                ExecStatus::Timeout
            };
            Outcome::failed(ocf::UNKNOWN_ERROR, status, reason)
        }
        ChildEvent::SpawnFailed { errno, found } => not_started(action, *errno, *found),
        ChildEvent::NoSecret { .. } => {
            synthetic_failure(ocf::INVALID_PARAM, "Unable to load CIB secrets")
        }
    };
    outcome.output = outcome.output.or_else(|| output(event));
    outcome
}

/// The outcome of an agent that could not run, in the form of an OCF agent's own failure.
fn synthetic_failure(exit: i32, reason: &str) -> Outcome {
    let output = Some(format!("{REASON_PREFIX}{reason}\n"));
    Outcome { reason: Some(reason.into()), output, ..Outcome::done(exit) }
}

fn exit_status(action: ActionContext<'_>, code: i32) -> i32 {
    match action.standard {
        Standard::Lsb | Standard::Service => lsb_to_ocf(action.name, code),
        Standard::Ocf | Standard::Systemd | Standard::Stonith => ocf_to_ocf(code),
    }
}

/// Validates an OCF agent's exit status. A code that the standard does not define becomes a generic
/// error.
///
/// Source: `services__ocf2ocf()` of Pacemaker 2.1.9.
pub fn ocf_to_ocf(code: i32) -> i32 {
    match code {
        ocf::DEGRADED | ocf::DEGRADED_PROMOTED | ocf::OK..=ocf::FAILED_PROMOTED => code,
        _ => ocf::UNKNOWN_ERROR,
    }
}

/// Translates an init script's exit status to OCF. `status` has its own codes, and the other
/// actions share the codes 0 to 7 with OCF.
///
/// Source: `services__lsb2ocf()` of Pacemaker 2.1.9.
pub fn lsb_to_ocf(action: &str, code: i32) -> i32 {
    if !matches!(action, "status" | "monitor") {
        return if (ocf::OK..=ocf::NOT_RUNNING).contains(&code) {
            code
        } else {
            ocf::UNKNOWN_ERROR
        };
    }
    match code {
        0 => ocf::OK,
        // Dead with a PID file, dead with a lock file, or stopped.
        1..=3 => ocf::NOT_RUNNING,
        // Pacemaker's extensions to LSB, for errors that the executor detects itself.
        150 => ocf::NOT_INSTALLED,
        151 => ocf::INSUFFICIENT_PRIV,
        _ => ocf::UNKNOWN_ERROR,
    }
}

/// The outcome of an agent that could not be started. If its file was found but could not be
/// executed, the failure is reported as the agent's own exit status.
fn not_started(action: ActionContext<'_>, errno: i32, found: bool) -> Outcome {
    let (exit, status) = match errno {
        errno::ENOENT | errno::EISDIR | errno::ENOTDIR | errno::EINVAL | errno::ENOEXEC => {
            (ocf::NOT_INSTALLED, ExecStatus::NotInstalled)
        }
        errno::EACCES | errno::EPERM => (ocf::INSUFFICIENT_PRIV, ExecStatus::Error),
        _ => return Outcome::failed(ocf::UNKNOWN_ERROR, ExecStatus::Error, system_error(errno)),
    };
    if found {
        let is_ocf = action.standard == Standard::Ocf;
        let reason = "Child process was unable to execute file";
        return if is_ocf { synthetic_failure(exit, reason) } else { Outcome::done(exit) };
    }
    Outcome::failed(exit, status, format!("{}: {}", action.program, system_error(errno)))
}

/// The `strerror` text of the errors that are expected here. Others are shown by number.
fn system_error(errno: i32) -> String {
    match errno {
        errno::ENOENT => "No such file or directory".into(),
        errno::EACCES => "Permission denied".into(),
        errno::ENOTDIR => "Not a directory".into(),
        errno::EISDIR => "Is a directory".into(),
        errno::EINVAL => "Invalid argument".into(),
        errno::ENOEXEC => "Exec format error".into(),
        errno::EPERM => "Operation not permitted".into(),
        11 => "Resource temporarily unavailable".into(),
        12 => "Cannot allocate memory".into(),
        24 => "Too many open files".into(),
        number => format!("System error {number}"),
    }
}

/// The `strsignal` text of a signal.
fn signal_name(signal: i32) -> String {
    let name = match signal {
        1 => "Hangup",
        2 => "Interrupt",
        3 => "Quit",
        4 => "Illegal instruction",
        5 => "Trace/breakpoint trap",
        6 => "Aborted",
        7 => "Bus error",
        8 => "Floating point exception",
        9 => "Killed",
        10 => "User defined signal 1",
        11 => "Segmentation fault",
        12 => "User defined signal 2",
        13 => "Broken pipe",
        14 => "Alarm clock",
        15 => "Terminated",
        24 => "CPU time limit exceeded",
        25 => "File size limit exceeded",
        31 => "Bad system call",
        number => return format!("Unknown signal {number}"),
    };
    name.into()
}

/// The process ID and the output of an agent, if it was started.
pub fn output_of(event: &ChildEvent) -> Option<&ChildOutput> {
    match event {
        ChildEvent::Exited { output, .. }
        | ChildEvent::Signalled { output, .. }
        | ChildEvent::TimedOut { output } => Some(output),
        ChildEvent::SpawnFailed { .. } | ChildEvent::NoSecret { .. } => None,
    }
}

/// The last exit reason in an agent's stderr.
pub(crate) fn exit_reason(event: &ChildEvent) -> Option<String> {
    let text = String::from_utf8_lossy(&output_of(event)?.stderr);
    let (_, reason) = text.rsplit_once(REASON_PREFIX)?;
    let line = reason.split('\n').next().unwrap_or_default();
    let mut end = line.len().min(MAX_REASON_BYTES);
    while !line.is_char_boundary(end) {
        end -= 1;
    }
    (end > 0).then(|| line[..end].to_owned())
}

/// The agent's stderr, or its stdout if stderr is empty.
fn output(event: &ChildEvent) -> Option<String> {
    let streams = output_of(event)?;
    let bytes = if streams.stderr.is_empty() { &streams.stdout } else { &streams.stderr };
    // Pacemaker keeps output in C strings, which end at the first NUL.
    let bytes = bytes.split(|byte| *byte == 0).next().unwrap_or_default();
    (!bytes.is_empty()).then(|| String::from_utf8_lossy(bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn action<'a>(standard: Standard, name: &'a str) -> ActionContext<'a> {
        ActionContext {
            standard,
            name,
            program: "/a/x",
            timeout_ms: 20_000,
            kind: "Resource agent",
        }
    }

    fn stderr(text: &[u8]) -> ChildOutput {
        ChildOutput { stderr: text.to_vec(), ..ChildOutput::default() }
    }

    #[test]
    fn the_last_reason_counts_and_is_cut() {
        let reason = |text: &str| {
            exit_reason(&ChildEvent::Exited { code: 1, output: stderr(text.as_bytes()) })
        };
        assert_eq!(reason("noise\n"), None);
        assert_eq!(reason("ocf-exit-reason:\n"), None);
        assert_eq!(reason("ocf-exit-reason:a\nocf-exit-reason:b c\nmore").as_deref(), Some("b c"));
        let long = format!("ocf-exit-reason:{}", "ä".repeat(100));
        assert_eq!(reason(&long).map(|text| text.len()), Some(128));
    }

    pub(crate) fn assert_only_exit_0_succeeds() {
        let ocf = action(Standard::Ocf, "start");
        let end = |event| {
            let outcome = interpret_exit(ocf, &event);
            (outcome.exit, outcome.status, outcome.is_ok())
        };
        let said = ChildOutput::default;
        assert_eq!(
            end(ChildEvent::Exited { code: 0, output: said() }),
            (0, ExecStatus::Done, true)
        );
        assert_eq!(
            end(ChildEvent::Signalled { signal: 9, output: said() }),
            (1, ExecStatus::Error, false)
        );
        assert_eq!(end(ChildEvent::TimedOut { output: said() }), (1, ExecStatus::Timeout, false));
        assert_eq!(
            end(ChildEvent::SpawnFailed { errno: 2, found: false }),
            (5, ExecStatus::NotInstalled, false)
        );
    }

    #[test]
    fn only_an_exit_status_of_0_is_success() {
        assert_only_exit_0_succeeds();
    }

    #[cfg(debug_assertions)]
    #[test]
    fn mutants_are_detected() {
        for mutant in ["EXE-4/remove", "EXE-4/weaken"] {
            sansio::mutant::set(Some(mutant));
            let found = std::panic::catch_unwind(assert_only_exit_0_succeeds).is_err();
            sansio::mutant::set(None);
            assert!(found, "{mutant} survives");
        }
    }

    #[test]
    fn reasons_are_those_of_the_reference() {
        let reason = |standard, event| interpret_exit(action(standard, "start"), &event).reason;
        let said = ChildOutput::default;
        for (event, text) in [
            (ChildEvent::TimedOut { output: said() }, "Resource agent did not complete within 20s"),
            (
                ChildEvent::Signalled { signal: 11, output: said() },
                "Resource agent interrupted by Segmentation fault signal",
            ),
            (ChildEvent::SpawnFailed { errno: 2, found: false }, "/a/x: No such file or directory"),
            (
                ChildEvent::SpawnFailed { errno: 13, found: true },
                "Child process was unable to execute file",
            ),
            (ChildEvent::SpawnFailed { errno: 12, found: true }, "Cannot allocate memory"),
            (ChildEvent::NoSecret { why: "x".into() }, "Unable to load CIB secrets"),
        ] {
            assert_eq!(reason(Standard::Ocf, event).as_deref(), Some(text));
        }
        assert_eq!(reason(Standard::Lsb, ChildEvent::SpawnFailed { errno: 13, found: true }), None);
    }

    #[test]
    fn binary_output_ends_at_its_first_nul() {
        let said = ChildOutput { stdout: b"a\0b".to_vec(), ..ChildOutput::default() };
        let outcome = interpret_exit(
            action(Standard::Ocf, "start"),
            &ChildEvent::Exited { code: 0, output: said },
        );
        assert_eq!(outcome.output.as_deref(), Some("a"));
        let said = ChildOutput { stdout: vec![0xff, b'x'], ..ChildOutput::default() };
        let outcome = interpret_exit(
            action(Standard::Ocf, "start"),
            &ChildEvent::Exited { code: 0, output: said },
        );
        assert_eq!(outcome.output.as_deref(), Some("\u{fffd}x"));
    }

    /// The translation of every exit status from 0 to 255, for each standard.
    #[test]
    fn mapping_tables() {
        let table = |map: &dyn Fn(i32) -> i32| {
            let mut text = String::new();
            let mut from = 0;
            for code in 1..=256 {
                if code == 256 || map(code) - code != map(from) - from && map(code) != map(from) {
                    let range = if code - 1 == from {
                        from.to_string()
                    } else {
                        format!("{from}-{}", code - 1)
                    };
                    let to = if map(from) == from && map(code - 1) == code - 1 {
                        "same".into()
                    } else {
                        map(from).to_string()
                    };
                    text.push_str(&format!("{range}:{to} "));
                    from = code;
                }
            }
            text
        };
        assert_eq!(table(&ocf_to_ocf), "0-9:same 10-189:1 190-191:same 192-255:1 ");
        assert_eq!(table(&|code| lsb_to_ocf("start", code)), "0-7:same 8-255:1 ");
        assert_eq!(
            table(&|code| lsb_to_ocf("status", code)),
            "0:same 1-3:7 4-149:1 150:5 151:4 152-255:1 "
        );
        assert_eq!((ocf_to_ocf(-1), lsb_to_ocf("stop", -1)), (1, 1));
    }
}
