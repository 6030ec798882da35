//! Executes a [`UnitCall`] as D-Bus calls to systemd.

use std::path::PathBuf;

use sansio::edge::{UnitAnswer, UnitCall, UnitError, UnitState, UnitVerb};

use crate::bus::{Bus, CallError, Connection};
use crate::calls::{
    INVALID_NAME, SERVICE, UNIT, is_shutting_down, is_unreachable, load, load_state, manager,
    names_job, needs_reload, property, reload,
};
use crate::message::Value;
use crate::{drop_in, remains};

/// The directory of runtime drop-ins, which do not survive a reboot.
const DROP_IN_ROOT: &str = "/run/systemd/system";
/// The default address of the system bus.
const SOCKET: &str = "/run/dbus/system_bus_socket";
/// Overrides that address, in the form `unix:path=/...`.
const ADDRESS_VARIABLE: &str = "DBUS_SYSTEM_BUS_ADDRESS";

/// The unit types that can be resources.
const UNIT_SUFFIXES: [&str; 5] = [".service", ".socket", ".mount", ".timer", ".path"];

/// The full unit name for an agent. A name without a known suffix is a service.
pub(crate) fn unit_name(agent: &str) -> String {
    if UNIT_SUFFIXES.iter().any(|kind| agent.ends_with(kind)) {
        agent.to_owned()
    } else {
        format!("{agent}.service")
    }
}

/// Whether systemd would accept this unit name. The name also becomes a directory name, so this
/// check prevents path traversal.
pub(crate) fn is_unit_name(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || ":-_.\\@".contains(c);
    name.len() < 256 && !name.starts_with(['.', '@']) && name.chars().all(is_allowed)
}

/// The path of the system bus's socket.
pub(crate) fn socket() -> PathBuf {
    let address = std::env::var(ADDRESS_VARIABLE).unwrap_or_default();
    let paths = address.split(';').filter_map(|one| one.strip_prefix("unix:path="));
    let path = paths.map(|path| path.split(',').next().unwrap_or_default()).next();
    path.filter(|path| !path.is_empty()).unwrap_or(SOCKET).into()
}

/// The local systemd. The bus connection is opened at the first call, and again after it has
/// closed.
#[derive(Debug)]
pub struct Systemd {
    bus: Bus,
    drop_ins: PathBuf,
}

impl Default for Systemd {
    fn default() -> Self {
        Self { bus: Bus::new(socket()), drop_ins: DROP_IN_ROOT.into() }
    }
}

impl Systemd {
    /// Uses another bus and another directory for drop-ins.
    pub fn at(socket: PathBuf, drop_ins: PathBuf) -> Self {
        Self { bus: Bus::new(socket), drop_ins }
    }

    /// Executes a call. The caller must enforce the call's timeout.
    pub async fn perform(&self, call: UnitCall) -> UnitAnswer {
        let UnitCall { unit, verb, .. } = call;
        if !is_unit_name(&unit) {
            let reason = format!("\"{unit}\" is not a valid unit name");
            return UnitAnswer::Refused(UnitError::InvalidName(reason));
        }
        let result = match verb {
            UnitVerb::Status => self.unit_state(&unit).await.map(UnitAnswer::State),
            UnitVerb::Start { drop_in, type_has_suffix } => {
                self.start(&unit, &drop_in, type_has_suffix).await
            }
            UnitVerb::Stop => self.stop(&unit).await,
            UnitVerb::Restart => self.restart(&unit).await,
        };
        result.unwrap_or_else(|error| UnitAnswer::Refused(to_refusal(error)))
    }

    async fn unit_state(&self, unit: &str) -> Result<UnitState, CallError> {
        let bus = self.bus.connection().await?;
        let path = load(&bus, unit).await?;
        // Send all requests before waiting, so that the values are from nearly the same moment.
        let load = property(&bus, &path, UNIT, "LoadState").await?;
        let job = property(&bus, &path, UNIT, "Job").await?;
        let active = property(&bus, &path, UNIT, "ActiveState").await?;
        let description = property(&bus, &path, UNIT, "Description").await?;
        let kind = if unit.ends_with(".service") {
            Some(property(&bus, &path, SERVICE, "Type").await?)
        } else {
            None
        };
        let text = |values: Vec<Value>| values.first().and_then(Value::text).map(str::to_owned);
        let has_job = names_job(&job.wait().await?);
        let active = text(active.wait().await?).unwrap_or_default();
        let kind = match kind {
            Some(kind) => text(kind.wait().await?),
            None => None,
        };
        let (load, description) = (load.wait().await?, description.wait().await?);
        let remains = remains::find(&bus, (unit, &path), &active, kind.as_deref()).await?;
        Ok(UnitState {
            load: text(load).unwrap_or_default(),
            has_job,
            active,
            remains,
            description: text(description).unwrap_or_default(),
            kind: kind.unwrap_or_default(),
        })
    }

    async fn start(
        &self,
        unit: &str,
        drop_in: &str,
        type_has_suffix: bool,
    ) -> Result<UnitAnswer, CallError> {
        let bus = self.bus.connection().await?;
        // Load first, so that a unit that systemd rejects gets no drop-in.
        let path = load(&bus, unit).await?;
        let written = drop_in::write(&self.drop_ins, unit, drop_in, type_has_suffix);
        let changed = written.unwrap_or_else(|error| {
            // Start anyway, as Pacemaker does. The drop-in's ordering matters only at shutdown.
            tracing::error!("Cannot write the drop-in of systemd unit {unit}: {error}");
            false
        });
        if changed || needs_reload(&bus, &path).await? {
            reload(&bus, unit).await?;
        }
        match queue_job(&bus, "StartUnit", unit).await.map_err(to_refusal) {
            // systemd gives the same error for a unit that this one requires.
            Err(UnitError::NoSuchUnit(text)) if load_state(&bus, unit).await? == "loaded" => {
                Ok(UnitAnswer::Refused(UnitError::MissingDependency(text)))
            }
            result => Ok(result.unwrap_or_else(UnitAnswer::Refused)),
        }
    }

    async fn stop(&self, unit: &str) -> Result<UnitAnswer, CallError> {
        let bus = self.bus.connection().await?;
        load(&bus, unit).await?;
        let was_removed = drop_in::remove(&self.drop_ins, unit).unwrap_or_else(|error| {
            tracing::warn!("Cannot remove the drop-in of systemd unit {unit}: {error}");
            false
        });
        if was_removed {
            reload(&bus, unit).await?;
        }
        // [EXE-15] Mounts, sockets and paths stop after all services, which include Pacemaker.
        if !unit.ends_with(".service") && is_shutting_down(&bus).await? {
            bus.call(&manager("StopUnit", &[unit, "ignore-dependencies"])).await?;
            return Ok(UnitAnswer::Accepted);
        }
        queue_job(&bus, "StopUnit", unit).await
    }

    async fn restart(&self, unit: &str) -> Result<UnitAnswer, CallError> {
        let bus = self.bus.connection().await?;
        load(&bus, unit).await?;
        queue_job(&bus, "RestartUnit", unit).await
    }
}

/// Queues a job in mode `replace`, which cancels conflicting jobs of the unit.
async fn queue_job(bus: &Connection, member: &str, unit: &str) -> Result<UnitAnswer, CallError> {
    bus.call(&manager(member, &[unit, "replace"])).await?;
    Ok(UnitAnswer::Accepted)
}

fn to_refusal(error: CallError) -> UnitError {
    match error {
        CallError::Disconnected(reason) => UnitError::Unreachable(reason),
        CallError::ErrorReply { name, text } if is_unreachable(&name) => {
            UnitError::Unreachable(text)
        }
        CallError::ErrorReply { name, text } => {
            let systemd_error = name.strip_prefix("org.freedesktop.systemd1.").unwrap_or_default();
            if name == INVALID_NAME {
                UnitError::InvalidName(text)
            } else if ["LoadFailed", "NoSuchUnit"].contains(&systemd_error) {
                UnitError::NoSuchUnit(text)
            } else {
                UnitError::Other(format!("{text} ({name})"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_get_the_kind_that_they_lack() {
        assert_eq!(unit_name("nginx"), "nginx.service");
        assert_eq!(unit_name("a.b"), "a.b.service");
        assert_eq!(unit_name("srv-data.mount"), "srv-data.mount");
        assert_eq!(unit_name("getty@tty1"), "getty@tty1.service");
    }

    #[test]
    fn unit_names_cannot_escape_the_directory() {
        assert!(is_unit_name("getty@tty1.service") && is_unit_name("srv-\\x2d.mount"));
        let long = "x".repeat(256);
        for bad in ["../x.service", "a/b.service", ".service", "@.service", "a b", "a\n", &long] {
            assert!(!is_unit_name(bad), "{bad}");
        }
    }

    #[test]
    fn errors_are_told_apart() {
        let convert =
            |name: &str| to_refusal(CallError::ErrorReply { name: name.into(), text: "t".into() });
        assert_eq!(
            convert("org.freedesktop.systemd1.NoSuchUnit"),
            UnitError::NoSuchUnit("t".into())
        );
        assert_eq!(
            convert("org.freedesktop.DBus.Error.NoReply"),
            UnitError::Unreachable("t".into())
        );
        let masked = "org.freedesktop.systemd1.UnitMasked";
        assert_eq!(convert(masked), UnitError::Other(format!("t ({masked})")));
    }
}
