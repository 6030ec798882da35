//! What tools ask: blocking, with an end.

use std::fmt;
use std::future::Future;
use std::time::Duration;

use crate::bus::{Bus, Connection, Failed};
use crate::systemd::{describe, is_unit_name, load_state, socket, unit_files, unit_name};

/// The service manager cannot say.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unavailable(String);

impl fmt::Display for Unavailable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "could not query systemd: {}", self.0)
    }
}

impl std::error::Error for Unavailable {}

/// The units that can be resources, as Pacemaker names agents: services without
/// their ending, templates with nothing behind their `@`; sorted without regard
/// to case. Source: `crm_resource --list-agents systemd` of 2.1.5.
///
/// # Errors
/// When the bus or systemd does not answer in `time`.
pub fn agents(time: Duration) -> Result<Vec<String>, Unavailable> {
    let files = ask(time, async |bus| unit_files(&bus).await)?;
    Ok(names(&files))
}

/// What a unit is, in its own words.
///
/// # Errors
/// When the bus or systemd does not answer in `time`, or knows no such unit.
pub fn description(agent: &str, time: Duration) -> Result<String, Unavailable> {
    // A template is described by any of its instances.
    let unit = unit_name(agent).replace("@.", "@pacemaker.");
    if !is_unit_name(&unit) {
        return Err(Unavailable(format!("\"{unit}\" is not a valid unit name")));
    }
    ask(time, async move |bus| describe(&bus, &unit).await)
}

/// Whether systemd has a unit, or masks one.
///
/// # Errors
/// When the bus or systemd does not answer in `time`.
pub fn exists(agent: &str, time: Duration) -> Result<bool, Unavailable> {
    let unit = unit_name(agent).replace("@.", "@pacemaker.");
    if !is_unit_name(&unit) {
        return Ok(false);
    }
    let state = ask(time, async move |bus| load_state(&bus, &unit).await)?;
    Ok(["loaded", "masked"].contains(&&*state))
}

fn ask<T, F: Future<Output = Result<T, Failed>>>(
    time: Duration,
    question: impl FnOnce(Connection) -> F,
) -> Result<T, Unavailable> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|why| Unavailable(why.to_string()))?;
    let asked = runtime.block_on(async {
        let bus = Bus::new(socket());
        tokio::time::timeout(time, async { question(bus.connection().await?).await }).await
    });
    match asked {
        Ok(Ok(answer)) => Ok(answer),
        Ok(Err(Failed::Lost(why))) => Err(Unavailable(why)),
        Ok(Err(Failed::Said { name, text })) => Err(Unavailable(format!("{text} ({name})"))),
        Err(_) => Err(Unavailable(format!("no reply within {} s", time.as_secs()))),
    }
}

fn names(files: &[String]) -> Vec<String> {
    let mut names: Vec<String> = files
        .iter()
        .filter_map(|file| {
            let name = file.rsplit('/').next().unwrap_or_default();
            if let Some(service) = name.strip_suffix(".service") {
                return Some(service.to_owned());
            }
            // Of other kinds, those that a unit's name keeps.
            (unit_name(name) == name).then(|| name.to_owned())
        })
        .collect();
    names.sort_by_key(|name| name.to_ascii_lowercase());
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agents_are_units_by_their_short_names() {
        let files = [
            "/lib/systemd/system/nginx.service",
            "/lib/systemd/system/Bus.service",
            "/lib/systemd/system/getty@.service",
            "/lib/systemd/system/basic.target",
            "/etc/systemd/system/srv.mount",
        ]
        .map(String::from);
        assert_eq!(names(&files), ["Bus", "getty@", "nginx", "srv.mount"]);
    }
}
