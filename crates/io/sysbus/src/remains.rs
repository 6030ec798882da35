//! [EXE-14] Finds what may still be running of a unit that systemd regards as stopped.

use crate::bus::{CallError, Connection};
use crate::calls::{SERVICE, UNIT, is_unreachable, load, manager, property};
use crate::message::Value;

/// The state that the executor fails a stop for. A monitor treats it like `failed`.
const FAILED_STOP: &str = "ExecStop failed";

/// The state to report in place of a unit's `ActiveState`, if the unit has not completely stopped.
/// `kind` is the `Type` of a service.
pub(crate) async fn corrected_state(
    bus: &Connection,
    (unit, path): (&str, &str),
    active: &str,
    kind: Option<&str>,
) -> Result<Option<&'static str>, CallError> {
    if let Some(kind) = kind.filter(|_| active == "failed") {
        if has_leftover_processes(bus, unit, path).await? {
            return Ok(Some("deactivating"));
        }
        if has_failed_stop_command(bus, path, kind).await? {
            return Ok(Some(FAILED_STOP));
        }
    }
    let is_stopped = matches!(active, "inactive" | "failed");
    Ok((is_stopped && has_stopping_part(bus, path).await?).then_some("deactivating"))
}

/// Whether systemd has given up on processes of a failed service that its stop should
/// have ended. With `KillMode=process` or `none`, some may be meant to stay.
async fn has_leftover_processes(
    bus: &Connection,
    unit: &str,
    path: &str,
) -> Result<bool, CallError> {
    let processes = match bus.call(&manager("GetUnitProcesses", &[unit])).await {
        // systemd may have unloaded the unit meanwhile.
        Err(CallError::ErrorReply { name, .. }) if !is_unreachable(&name) => return Ok(false),
        result => result?,
    };
    if processes.first().is_none_or(|all| all.list().is_empty()) {
        return Ok(false);
    }
    let mode = property(bus, path, SERVICE, "KillMode").await?.wait().await?;
    let result = property(bus, path, SERVICE, "Result").await?.wait().await?;
    let sends_sigkill = property(bus, path, SERVICE, "SendSIGKILL").await?.wait().await?;
    let has_timed_out = result.first().and_then(Value::text) == Some("timeout");
    Ok(match mode.first().and_then(Value::text) {
        Some("process") => {
            has_timed_out && sends_sigkill.first().and_then(Value::number) == Some(0)
        }
        Some("none") => has_timed_out,
        _ => true,
    })
}

/// Whether an `ExecStop` has failed for a service whose processes systemd does not kill. Those of a
/// `oneshot` service, such as containers, are usually outside its control group.
async fn has_failed_stop_command(
    bus: &Connection,
    path: &str,
    kind: &str,
) -> Result<bool, CallError> {
    let mode = property(bus, path, SERVICE, "KillMode").await?.wait().await?;
    if kind != "oneshot" && mode.first().and_then(Value::text) != Some("none") {
        return Ok(false);
    }
    let commands = property(bus, path, SERVICE, "ExecStop").await?.wait().await?;
    // The status is an exit status or a signal's number, and 0 for a command that has not run.
    let has_failed = |command: &Value| match command.list() {
        [_, _, ignores_errors, .., status] => {
            ignores_errors.number() == Some(0) && status.number() != Some(0)
        }
        _ => false,
    };
    Ok(commands.first().is_some_and(|all| all.list().iter().any(has_failed)))
}

/// Whether a unit that is `PartOf=` this one is still stopping. That stop is a job of its own, as
/// for each database of Debian's `postgresql.service`.
async fn has_stopping_part(bus: &Connection, path: &str) -> Result<bool, CallError> {
    let parts = property(bus, path, UNIT, "ConsistsOf").await?.wait().await?;
    for part in parts.first().map_or(&[][..], Value::list).iter().filter_map(Value::text) {
        let path = load(bus, part).await?;
        let job = property(bus, &path, UNIT, "Job").await?.wait().await?;
        let state = property(bus, &path, UNIT, "ActiveState").await?.wait().await?;
        let has_job = job.first().and_then(|pair| pair.list().first()?.number()) != Some(0);
        match state.first().and_then(Value::text) {
            Some("deactivating") => return Ok(true),
            // The stop is queued.
            Some("active") if has_job => return Ok(true),
            _ => {}
        }
    }
    Ok(false)
}
