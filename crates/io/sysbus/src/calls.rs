//! The D-Bus methods and properties of systemd's manager and its units.

use crate::bus::{CallError, Connection};
use crate::message::{Call, Value};

const SYSTEMD: &str = "org.freedesktop.systemd1";
const MANAGER_PATH: &str = "/org/freedesktop/systemd1";
const MANAGER: &str = "org.freedesktop.systemd1.Manager";
pub(crate) const UNIT: &str = "org.freedesktop.systemd1.Unit";
pub(crate) const SERVICE: &str = "org.freedesktop.systemd1.Service";
const PROPERTIES: &str = "org.freedesktop.DBus.Properties";

/// The error that is reported for a unit that cannot be loaded.
pub(crate) const INVALID_NAME: &str = "org.freedesktop.systemd1.InvalidName";

pub(crate) async fn is_shutting_down(bus: &Connection) -> Result<bool, CallError> {
    let state = property(bus, MANAGER_PATH, MANAGER, "SystemState").await?.wait().await?;
    Ok(state.first().and_then(Value::text) == Some("stopping"))
}

pub(crate) fn manager<'a>(member: &'a str, args: &'a [&'a str]) -> Call<'a> {
    Call { destination: SYSTEMD, path: MANAGER_PATH, interface: MANAGER, member, args }
}

/// Loads a unit and returns its object path. A unit whose file is missing has one too.
pub(crate) async fn load(bus: &Connection, unit: &str) -> Result<String, CallError> {
    let values = match bus.call(&manager("LoadUnit", &[unit])).await {
        // systemd creates an object even for a unit that it cannot find, so an error means that the
        // name is invalid.
        Err(CallError::ErrorReply { name, text }) if !is_unreachable(&name) => {
            return Err(CallError::ErrorReply { name: INVALID_NAME.into(), text });
        }
        result => result?,
    };
    let path = values.first().and_then(Value::text);
    path.map(str::to_owned).ok_or_else(|| CallError::ErrorReply {
        name: INVALID_NAME.into(),
        text: "the LoadUnit reply has no object path".into(),
    })
}

pub(crate) async fn property(
    bus: &Connection,
    path: &str,
    interface: &str,
    name: &str,
) -> Result<crate::bus::PendingReply, CallError> {
    let args = [interface, name];
    let call =
        Call { destination: SYSTEMD, path, interface: PROPERTIES, member: "Get", args: &args };
    bus.send(&call).await
}

/// Whether the unit at this path has a queued or running job.
pub(crate) async fn has_job(bus: &Connection, path: &str) -> Result<bool, CallError> {
    Ok(names_job(&property(bus, path, UNIT, "Job").await?.wait().await?))
}

/// Whether a value of the property `Job` has a job's number, which is otherwise 0.
pub(crate) fn names_job(job: &[Value]) -> bool {
    job.first().and_then(|pair| pair.list().first()?.number()).is_some_and(|number| number != 0)
}

/// A unit's `Description`.
pub(crate) async fn describe(bus: &Connection, unit: &str) -> Result<String, CallError> {
    string_property(bus, unit, "Description").await
}

/// A unit's `LoadState`, which shows whether its file was found and parsed.
pub(crate) async fn load_state(bus: &Connection, unit: &str) -> Result<String, CallError> {
    string_property(bus, unit, "LoadState").await
}

/// A unit's `UnitFileState`, such as `enabled` or `masked`.
pub(crate) async fn file_state(bus: &Connection, unit: &str) -> Result<String, CallError> {
    string_property(bus, unit, "UnitFileState").await
}

pub(crate) async fn string_property(
    bus: &Connection,
    unit: &str,
    name: &str,
) -> Result<String, CallError> {
    let path = load(bus, unit).await?;
    let values = property(bus, &path, UNIT, name).await?.wait().await?;
    Ok(values.first().and_then(Value::text).unwrap_or_default().to_owned())
}

/// The paths of all unit files.
pub(crate) async fn unit_files(bus: &Connection) -> Result<Vec<String>, CallError> {
    let values = bus.call(&manager("ListUnitFiles", &[])).await?;
    let all = values.first().map_or(&[][..], Value::list).iter();
    Ok(all.filter_map(|file| file.list().first()?.text().map(str::to_owned)).collect())
}

/// Whether the unit's files have changed since systemd read them. That happens if an earlier
/// executor was killed between writing the drop-in and reloading.
pub(crate) async fn needs_reload(bus: &Connection, path: &str) -> Result<bool, CallError> {
    let values = property(bus, path, UNIT, "NeedDaemonReload").await?.wait().await?;
    Ok(values.first().and_then(Value::number) == Some(1))
}

/// Makes systemd reload all unit files. If it refuses, the job that follows still runs, with the
/// old settings.
pub(crate) async fn reload(bus: &Connection, unit: &str) -> Result<(), CallError> {
    match bus.call(&manager("Reload", &[])).await {
        Err(CallError::ErrorReply { name, text }) if !is_unreachable(&name) => {
            tracing::warn!("Could not reload systemd for the drop-in of {unit}: {text}");
            Ok(())
        }
        other => other.map(drop),
    }
}

/// Whether the error comes from the bus, because systemd could not be reached.
pub(crate) fn is_unreachable(name: &str) -> bool {
    let of_bus = name.strip_prefix("org.freedesktop.DBus.Error.").unwrap_or_default();
    let unreachable = [
        "ServiceUnknown",
        "NameHasNoOwner",
        "NoReply",
        "Disconnected",
        "Timeout",
        "TimedOut",
        "LimitsExceeded",
    ];
    unreachable.contains(&of_bus)
}
