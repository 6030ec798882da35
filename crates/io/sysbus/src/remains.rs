//! [EXE-14] Finds what may still be running of a unit that systemd regards as stopped.

use sansio::edge::UnitRemains;

use crate::bus::{CallError, Connection};
use crate::calls::{
    SERVICE, UNIT, has_job, is_unreachable, load, manager, property, string_property,
};
use crate::message::Value;

/// The units that can contain this executor.
const PACEMAKER_UNITS: [&str; 2] = ["pacemaker.service", "pacemaker_remote.service"];

/// `active` is the unit's `ActiveState`, and `kind` is the `Type` of a service.
pub(crate) async fn find(
    bus: &Connection,
    (unit, path): (&str, &str),
    active: &str,
    kind: Option<&str>,
) -> Result<Option<UnitRemains>, CallError> {
    if let Some(kind) = kind.filter(|_| active == "failed") {
        if has_leftover_processes(bus, unit, path).await? {
            return Ok(Some(UnitRemains::Processes));
        }
        // The processes of a `oneshot` service, such as containers, are outside its control group.
        if kind == "oneshot" && has_failed_while_active(bus, path).await? {
            return Ok(Some(UnitRemains::FailedStop));
        }
    }
    let is_stopped = matches!(active, "inactive" | "failed");
    Ok((is_stopped && has_stopping_part(bus, path).await?).then_some(UnitRemains::StoppingPart))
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
/// `postgresql.service`, or waits for its queued stop.
async fn has_stopping_part(bus: &Connection, path: &str) -> Result<bool, CallError> {
    let parts = property(bus, path, UNIT, "ConsistsOf").await?.wait().await?;
    let mut has_queued_stop = false;
    for part in parts.first().map_or(&[][..], Value::list).iter().filter_map(Value::text) {
        // The job is read first, so that a stop that begins between the two calls is noticed.
        let is_queued = has_job(bus, &load(bus, part).await?).await?;
        match string_property(bus, part, "ActiveState").await?.as_str() {
            "deactivating" => return Ok(true),
            "active" => has_queued_stop |= is_queued,
            _ => {}
        }
    }
    // While Pacemaker is stopping, the queued stop may be waiting for Pacemaker's end.
    Ok(has_queued_stop && !is_pacemaker_stopping(bus).await?)
}

async fn is_pacemaker_stopping(bus: &Connection) -> Result<bool, CallError> {
    for unit in PACEMAKER_UNITS {
        if has_job(bus, &load(bus, unit).await?).await? {
            return Ok(true);
        }
    }
    Ok(false)
}
