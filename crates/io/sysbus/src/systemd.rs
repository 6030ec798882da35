//! systemd: one question or order, as calls on the bus and a file.

use std::io;
use std::path::{Path, PathBuf};

use sansio::edge::{UnitAnswer, UnitCall, UnitRefusal, UnitState, UnitVerb};

use crate::bus::{Bus, Connection, Failed};
use crate::message::{Call, Value};

const SYSTEMD: &str = "org.freedesktop.systemd1";
const MANAGER_PATH: &str = "/org/freedesktop/systemd1";
const MANAGER: &str = "org.freedesktop.systemd1.Manager";
const UNIT: &str = "org.freedesktop.systemd1.Unit";
const SERVICE: &str = "org.freedesktop.systemd1.Service";
const PROPERTIES: &str = "org.freedesktop.DBus.Properties";

/// What is said of a unit that has no object.
const NO_NAME: &str = "org.freedesktop.systemd1.InvalidName";

/// The name of our drop-in, within `UNIT.d`.
pub const DROP_IN: &str = "50-pacemaker.conf";
/// Where drop-ins are that a reboot forgets.
const DROP_INS: &str = "/run/systemd/system";
/// Where the bus is, unless the environment says otherwise.
const SOCKET: &str = "/run/dbus/system_bus_socket";
/// Names the bus: `unix:path=/...`.
const ADDRESS_VARIABLE: &str = "DBUS_SYSTEM_BUS_ADDRESS";

/// Kinds of units that are resources; every other name is that of a service.
const KINDS: [&str; 5] = [".service", ".socket", ".mount", ".timer", ".path"];

/// A unit's whole name: without a known kind at its end it is a service.
pub(crate) fn unit_name(agent: &str) -> String {
    if KINDS.iter().any(|kind| agent.ends_with(kind)) {
        agent.to_owned()
    } else {
        format!("{agent}.service")
    }
}

/// Whether systemd would take this for a name. It is also that of a folder, so
/// nothing else may be one.
pub(crate) fn is_unit_name(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || ":-_.\\@".contains(c);
    name.len() < 256 && !name.starts_with(['.', '@']) && name.chars().all(is_allowed)
}

/// Where the system's bus listens.
pub(crate) fn socket() -> PathBuf {
    let address = std::env::var(ADDRESS_VARIABLE).unwrap_or_default();
    let paths = address.split(';').filter_map(|one| one.strip_prefix("unix:path="));
    let path = paths.map(|path| path.split(',').next().unwrap_or_default()).next();
    path.filter(|path| !path.is_empty()).unwrap_or(SOCKET).into()
}

/// The service manager of this machine. It is connected to when it is asked
/// something, again after it or the bus was gone.
#[derive(Debug)]
pub struct Systemd {
    bus: Bus,
    drop_ins: PathBuf,
}

impl Default for Systemd {
    fn default() -> Self {
        Self { bus: Bus::new(socket()), drop_ins: DROP_INS.into() }
    }
}

impl Systemd {
    /// Another bus, with the drop-ins elsewhere.
    pub fn at(socket: PathBuf, drop_ins: PathBuf) -> Self {
        Self { bus: Bus::new(socket), drop_ins }
    }

    /// Answers a question or carries out an order. The call's time is the
    /// caller's to keep.
    pub async fn perform(&self, call: UnitCall) -> UnitAnswer {
        let UnitCall { unit, verb, .. } = call;
        if !is_unit_name(&unit) {
            let why = format!("\"{unit}\" is not a valid unit name");
            return UnitAnswer::Refused(UnitRefusal::NoName(why));
        }
        let done = match verb {
            UnitVerb::Look => self.look(&unit).await.map(UnitAnswer::State),
            UnitVerb::Start { drop_in } => self.start(&unit, &drop_in).await,
            UnitVerb::Stop => self.stop(&unit).await,
            UnitVerb::Restart => self.restart(&unit).await,
        };
        done.unwrap_or_else(|failed| UnitAnswer::Refused(refusal(failed)))
    }

    async fn look(&self, unit: &str) -> Result<UnitState, Failed> {
        let bus = self.bus.connection().await?;
        let path = load(&bus, unit).await?;
        // Asked in one go: they are of one moment, or nearly so.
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
        let job = job.get().await?;
        let job = job.first().and_then(|pair| pair.list().first()?.number());
        let mut active = text(active.get().await?).unwrap_or_default();
        if active == "failed" && kind.is_some() && is_still_ending(&bus, unit, &path).await? {
            active = "deactivating".to_owned();
        }
        Ok(UnitState {
            load: text(load.get().await?).unwrap_or_default(),
            has_job: job.is_some_and(|number| number != 0),
            active,
            description: text(description.get().await?).unwrap_or_default(),
            kind: match kind {
                Some(kind) => text(kind.get().await?).unwrap_or_default(),
                None => String::new(),
            },
        })
    }

    async fn start(&self, unit: &str, drop_in: &str) -> Result<UnitAnswer, Failed> {
        let bus = self.bus.connection().await?;
        // Only what has a name gets a drop-in.
        let path = load(&bus, unit).await?;
        let changed = put(&self.drop_ins, unit, drop_in).unwrap_or_else(|why| {
            // As the reference: the order it makes matters at a shutdown only.
            tracing::error!("Cannot write the drop-in of systemd unit {unit}: {why}");
            false
        });
        if changed || needs_reload(&bus, &path).await? {
            reload(&bus, unit).await?;
        }
        order(&bus, "StartUnit", unit).await
    }

    async fn stop(&self, unit: &str) -> Result<UnitAnswer, Failed> {
        let bus = self.bus.connection().await?;
        load(&bus, unit).await?;
        let gone = take_away(&self.drop_ins, unit).unwrap_or_else(|why| {
            tracing::warn!("Cannot remove the drop-in of systemd unit {unit}: {why}");
            false
        });
        if gone {
            reload(&bus, unit).await?;
        }
        order(&bus, "StopUnit", unit).await
    }

    async fn restart(&self, unit: &str) -> Result<UnitAnswer, Failed> {
        let bus = self.bus.connection().await?;
        load(&bus, unit).await?;
        order(&bus, "RestartUnit", unit).await
    }
}

/// [EXE-14] Whether systemd has given up on processes of a failed service that its stop should
/// have ended. With `KillMode=process` or `none`, some may be meant to stay.
async fn is_still_ending(bus: &Connection, unit: &str, path: &str) -> Result<bool, Failed> {
    let processes = match bus.call(&manager("GetUnitProcesses", &[unit])).await {
        // systemd may have unloaded the unit meanwhile.
        Err(Failed::Said { name, .. }) if !is_away(&name) => return Ok(false),
        answered => answered?,
    };
    if processes.first().is_none_or(|all| all.list().is_empty()) {
        return Ok(false);
    }
    let mode = property(bus, path, SERVICE, "KillMode").await?.get().await?;
    let result = property(bus, path, SERVICE, "Result").await?.get().await?;
    let kills = property(bus, path, SERVICE, "SendSIGKILL").await?.get().await?;
    let has_timed_out = result.first().and_then(Value::text) == Some("timeout");
    Ok(match mode.first().and_then(Value::text) {
        Some("process") => has_timed_out && kills.first().and_then(Value::number) == Some(0),
        Some("none") => has_timed_out,
        _ => true,
    })
}

/// Gives an order in place of those that wait for the unit.
async fn order(bus: &Connection, member: &str, unit: &str) -> Result<UnitAnswer, Failed> {
    bus.call(&manager(member, &[unit, "replace"])).await?;
    Ok(UnitAnswer::Accepted)
}

fn manager<'a>(member: &'a str, args: &'a [&'a str]) -> Call<'a> {
    Call { destination: SYSTEMD, path: MANAGER_PATH, interface: MANAGER, member, args }
}

/// The path of a unit's object; a unit whose file is missing has one too.
pub(crate) async fn load(bus: &Connection, unit: &str) -> Result<String, Failed> {
    let values = match bus.call(&manager("LoadUnit", &[unit])).await {
        // What has no object can be no name: systemd loads what it does not find.
        Err(Failed::Said { name, text }) if !is_away(&name) => {
            return Err(Failed::Said { name: NO_NAME.into(), text });
        }
        answered => answered?,
    };
    let path = values.first().and_then(Value::text);
    path.map(str::to_owned).ok_or_else(|| Failed::Said {
        name: NO_NAME.into(),
        text: "the LoadUnit reply has no object path".into(),
    })
}

pub(crate) async fn property(
    bus: &Connection,
    path: &str,
    interface: &str,
    name: &str,
) -> Result<crate::bus::Answer, Failed> {
    let args = [interface, name];
    let call =
        Call { destination: SYSTEMD, path, interface: PROPERTIES, member: "Get", args: &args };
    bus.ask(&call).await
}

/// What a unit is, for people.
pub(crate) async fn describe(bus: &Connection, unit: &str) -> Result<String, Failed> {
    text_of(bus, unit, "Description").await
}

/// Whether a unit's file was found and read.
pub(crate) async fn load_state(bus: &Connection, unit: &str) -> Result<String, Failed> {
    text_of(bus, unit, "LoadState").await
}

async fn text_of(bus: &Connection, unit: &str, name: &str) -> Result<String, Failed> {
    let path = load(bus, unit).await?;
    let values = property(bus, &path, UNIT, name).await?.get().await?;
    Ok(values.first().and_then(Value::text).unwrap_or_default().to_owned())
}

/// The files of all units.
pub(crate) async fn unit_files(bus: &Connection) -> Result<Vec<String>, Failed> {
    let values = bus.call(&manager("ListUnitFiles", &[])).await?;
    let all = values.first().map_or(&[][..], Value::list).iter();
    Ok(all.filter_map(|file| file.list().first()?.text().map(str::to_owned)).collect())
}

/// Whether systemd has not read what stands in the unit's files: a drop-in whose
/// writer was killed before he could say so.
async fn needs_reload(bus: &Connection, path: &str) -> Result<bool, Failed> {
    let values = property(bus, path, UNIT, "NeedDaemonReload").await?.get().await?;
    Ok(values.first().and_then(Value::number) == Some(1))
}

/// Has systemd read all files anew. Where it does not want to, the order that
/// follows is carried out all the same, with the settings that it knows.
async fn reload(bus: &Connection, unit: &str) -> Result<(), Failed> {
    match bus.call(&manager("Reload", &[])).await {
        Err(Failed::Said { name, text }) if !is_away(&name) => {
            tracing::warn!("Could not reload systemd for the drop-in of {unit}: {text}");
            Ok(())
        }
        other => other.map(drop),
    }
}

/// Errors that the bus gives in systemd's place.
fn is_away(name: &str) -> bool {
    let of_bus = name.strip_prefix("org.freedesktop.DBus.Error.").unwrap_or_default();
    let away = [
        "ServiceUnknown",
        "NameHasNoOwner",
        "NoReply",
        "Disconnected",
        "Timeout",
        "TimedOut",
        "LimitsExceeded",
    ];
    away.contains(&of_bus)
}

fn refusal(failed: Failed) -> UnitRefusal {
    match failed {
        Failed::Lost(why) => UnitRefusal::Unreachable(why),
        Failed::Said { name, text } if is_away(&name) => UnitRefusal::Unreachable(text),
        Failed::Said { name, text } => {
            let own = name.strip_prefix("org.freedesktop.systemd1.").unwrap_or_default();
            if name == NO_NAME {
                UnitRefusal::NoName(text)
            } else if ["LoadFailed", "NoSuchUnit"].contains(&own) {
                UnitRefusal::NoSuchUnit(text)
            } else {
                UnitRefusal::Other(format!("{text} ({name})"))
            }
        }
    }
}

fn folder(drop_ins: &Path, unit: &str) -> PathBuf {
    drop_ins.join(format!("{unit}.d"))
}

/// Puts our drop-in in place; whether that changed anything. In `/run`, which is
/// memory: the loop may wait for it.
fn put(drop_ins: &Path, unit: &str, text: &str) -> io::Result<bool> {
    use std::io::Write;
    use std::os::unix::fs::PermissionsExt;

    let folder = folder(drop_ins, unit);
    let file = folder.join(DROP_IN);
    if std::fs::read(&file).is_ok_and(|now| now == text.as_bytes()) {
        return Ok(false);
    }
    std::fs::create_dir_all(&folder)?;
    // systemd reads *.conf alone: half a file is never one.
    let half = folder.join(format!("{DROP_IN}.new"));
    match std::fs::remove_file(&half) {
        Err(why) if why.kind() != io::ErrorKind::NotFound => return Err(why),
        _ => {}
    }
    let mut options = std::fs::OpenOptions::new();
    let mut new = options.write(true).create_new(true).open(&half)?;
    new.write_all(text.as_bytes())?;
    // Whatever our mask of modes is: systemd complains of files that others cannot read.
    for (path, mode) in [(&folder, 0o755), (&half, 0o644)] {
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode))?;
    }
    std::fs::rename(&half, &file)?;
    Ok(true)
}

/// Takes our drop-in away; whether there was one.
fn take_away(drop_ins: &Path, unit: &str) -> io::Result<bool> {
    let folder = folder(drop_ins, unit);
    match std::fs::remove_file(folder.join(DROP_IN)) {
        Ok(()) => {
            // Others may have drop-ins there.
            let _ = std::fs::remove_dir(&folder);
            Ok(true)
        }
        Err(why) if why.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(why) => Err(why),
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
    fn no_name_leads_out_of_the_folder() {
        assert!(is_unit_name("getty@tty1.service") && is_unit_name("srv-\\x2d.mount"));
        let long = "x".repeat(256);
        for bad in ["../x.service", "a/b.service", ".service", "@.service", "a b", "a\n", &long] {
            assert!(!is_unit_name(bad), "{bad}");
        }
    }

    #[test]
    fn drop_ins_come_once_and_go() {
        let root = std::env::temp_dir().join(format!("sysbus-{}", std::process::id()));
        let file = root.join("x.service.d").join(DROP_IN);
        assert!(put(&root, "x.service", "[Unit]\n").expect("written"));
        assert!(!put(&root, "x.service", "[Unit]\n").expect("the same"));
        assert!(put(&root, "x.service", "[Unit]\n#\n").expect("another"));
        assert_eq!(std::fs::read_to_string(&file).expect("there"), "[Unit]\n#\n");
        assert!(take_away(&root, "x.service").expect("removed"));
        assert!(!take_away(&root, "x.service").expect("not there"));
        assert!(!root.join("x.service.d").exists());
        let _ = std::fs::remove_dir(&root);
    }

    #[test]
    fn errors_are_told_apart() {
        let said = |name: &str| refusal(Failed::Said { name: name.into(), text: "t".into() });
        assert_eq!(
            said("org.freedesktop.systemd1.NoSuchUnit"),
            UnitRefusal::NoSuchUnit("t".into())
        );
        assert_eq!(
            said("org.freedesktop.DBus.Error.NoReply"),
            UnitRefusal::Unreachable("t".into())
        );
        let masked = "org.freedesktop.systemd1.UnitMasked";
        assert_eq!(said(masked), UnitRefusal::Other(format!("t ({masked})")));
    }
}
