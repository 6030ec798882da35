//! Blocking queries for the command-line tools, each with a timeout.

use std::future::Future;
use std::io;
use std::time::Duration;

use crate::bus::{Bus, CallError, Connection};
use crate::calls::{describe, file_state, load_state, unit_files};
use crate::systemd::{is_unit_name, socket, unit_name};

/// Why a query of systemd failed.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    #[error("could not query systemd: \"{0}\" is not a valid unit name")]
    InvalidUnitName(String),
    /// The async runtime could not be created.
    #[error("could not query systemd: {0}")]
    Runtime(io::Error),
    #[error("could not query systemd: {0}")]
    Call(CallError),
    #[error("could not query systemd: no reply within {} s", .0.as_secs())]
    TimedOut(Duration),
}

/// The units that can be resources, named as Pacemaker names agents: services without the suffix
/// `.service`, and templates ending in `@`. They are sorted ignoring case. Source: `crm_resource
/// --list-agents systemd` of 2.1.5.
///
/// # Errors
/// The bus or systemd does not reply within `timeout`.
pub fn agents(timeout: Duration) -> Result<Vec<String>, QueryError> {
    let files = query(timeout, async |bus| unit_files(&bus).await)?;
    Ok(agent_names(&files))
}

/// The `Description` property of a unit.
///
/// # Errors
/// The bus or systemd does not reply within `timeout`, or does not know the unit.
pub fn description(agent: &str, timeout: Duration) -> Result<String, QueryError> {
    // A template cannot be loaded, so query an arbitrary instance of it.
    let unit = unit_name(agent).replace("@.", "@pacemaker.");
    if !is_unit_name(&unit) {
        return Err(QueryError::InvalidUnitName(unit));
    }
    query(timeout, async move |bus| describe(&bus, &unit).await)
}

/// Whether a unit is loaded or masked.
///
/// # Errors
/// The bus or systemd does not reply within `timeout`.
pub fn exists(agent: &str, timeout: Duration) -> Result<bool, QueryError> {
    let unit = unit_name(agent).replace("@.", "@pacemaker.");
    if !is_unit_name(&unit) {
        return Ok(false);
    }
    let state = query(timeout, async move |bus| load_state(&bus, &unit).await)?;
    Ok(["loaded", "masked"].contains(&&*state))
}

/// The `UnitFileState` property of a unit, such as `enabled` or `masked`.
///
/// # Errors
/// The bus or systemd does not reply within `timeout`, or the name is invalid.
pub fn unit_file_state(agent: &str, timeout: Duration) -> Result<String, QueryError> {
    let unit = unit_name(agent);
    if !is_unit_name(&unit) {
        return Err(QueryError::InvalidUnitName(unit));
    }
    query(timeout, async move |bus| file_state(&bus, &unit).await)
}

fn query<T, F: Future<Output = Result<T, CallError>>>(
    timeout: Duration,
    run: impl FnOnce(Connection) -> F,
) -> Result<T, QueryError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(QueryError::Runtime)?;
    let result = runtime.block_on(async {
        let bus = Bus::new(socket());
        tokio::time::timeout(timeout, async { run(bus.connection().await?).await }).await
    });
    result.map_err(|_| QueryError::TimedOut(timeout))?.map_err(QueryError::Call)
}

fn agent_names(files: &[String]) -> Vec<String> {
    let mut names: Vec<String> = files
        .iter()
        .filter_map(|file| {
            let name = file.rsplit('/').next().unwrap_or_default();
            if let Some(service) = name.strip_suffix(".service") {
                return Some(service.to_owned());
            }
            // Other unit types are listed with their suffix, if they can be resources.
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
        assert_eq!(agent_names(&files), ["Bus", "getty@", "nginx", "srv.mount"]);
    }
}
