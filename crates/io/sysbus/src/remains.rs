//! [EXE-14] Finds what may still be running of a unit that systemd regards as stopped.

use crate::bus::{CallError, Connection};
use crate::calls::{SERVICE, UNIT, is_unreachable, manager, property, string_property};
use crate::message::Value;

/// Two states that systemd does not have. The executor treats them like `failed` and `inactive`,
/// except in the stop of a unit that was active.
const FAILED_STOP: &str = "a stop command failed";
const STOPPING_PARTS: &str = "its parts are stopping";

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
        // The processes of a `oneshot` service, such as containers, are outside its control group.
        if kind == "oneshot" && has_failed_while_active(bus, path).await? {
            return Ok(Some(FAILED_STOP));
        }
    }
    let is_stopped = matches!(active, "inactive" | "failed");
    Ok((is_stopped && has_stopping_part(bus, path).await?).then_some(STOPPING_PARTS))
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

/// Whether a service has become active, and one of its commands has failed afterwards. For a
/// `oneshot` service, that is a stop command. A reload of systemd erases the commands' own statuses.
async fn has_failed_while_active(bus: &Connection, path: &str) -> Result<bool, CallError> {
    let result = property(bus, path, SERVICE, "Result").await?.wait().await?;
    let began = property(bus, path, UNIT, "InactiveExitTimestampMonotonic").await?.wait().await?;
    let active = property(bus, path, UNIT, "ActiveEnterTimestampMonotonic").await?.wait().await?;
    let time = |values: &[Value]| values.first().and_then(Value::number);
    Ok(result.first().and_then(Value::text) == Some("exit-code") && time(&active) >= time(&began))
}

/// Whether a unit that is `PartOf=` this one is stopping, as each database does after Debian's
/// `postgresql.service`. A stop that is only queued does not count: it may wait for Pacemaker's end.
async fn has_stopping_part(bus: &Connection, path: &str) -> Result<bool, CallError> {
    let parts = property(bus, path, UNIT, "ConsistsOf").await?.wait().await?;
    for part in parts.first().map_or(&[][..], Value::list).iter().filter_map(Value::text) {
        if string_property(bus, part, "ActiveState").await? == "deactivating" {
            return Ok(true);
        }
    }
    Ok(false)
}
