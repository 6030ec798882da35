//! The settings that only this daemon has.

use std::path::{Path, PathBuf};
use std::{fs, io};

use pcmk_daemon::{Arguments, Environment};

const INSTALLED_SCHEMAS: &str = "/usr/share/pacemaker";
const FETCHED_SCHEMAS: &str = "/var/lib/pacemaker/schemas";

/// The value of a setting, or `None` if it is unset or empty.
pub(crate) fn value<'a>(environment: &'a Environment, name: &str) -> Option<&'a str> {
    environment.option(name).filter(|value| !value.is_empty())
}

/// A value of `--port` that is not a valid port number.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("Cannot listen on port '{0}': set --port to a number from 1 to 65535")]
pub(crate) struct InvalidPort(String);

/// The port to listen on. The command line overrides the environment.
pub(crate) fn port(
    args: &Arguments,
    environment: &Environment,
    warnings: &mut Vec<String>,
) -> Result<u16, InvalidPort> {
    let Some(text) = args.value("port").map(|text| text.to_string_lossy()) else {
        let configured =
            environment.remote_port().map_err(|error| warnings.push(error.to_string()));
        return Ok(configured.ok().flatten().unwrap_or(execd::remoted::DEFAULT_PORT));
    };
    text.parse().ok().filter(|port| *port > 0).ok_or_else(|| InvalidPort(text.into()))
}

/// The directory for the schemas that are fetched from the cluster.
pub(crate) struct SchemaDirectory {
    pub(crate) path: PathBuf,
    /// The newest schema that is installed, and so need not be fetched.
    pub(crate) newest: String,
}

const NOT_FETCHING: &str = "Not fetching newer schemas from the cluster";

/// Why no schemas are fetched.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SchemaDirectoryError {
    #[error("{NOT_FETCHING}: none are installed in {0}")]
    NoneInstalled(PathBuf),
    #[error(
        "{NOT_FETCHING}: they would replace those installed in {0}; change \
         PCMK_remote_schema_directory"
    )]
    SameAsInstalled(PathBuf),
    #[error("{NOT_FETCHING}: cannot create {0}: {1}")]
    Unusable(PathBuf, io::Error),
}

impl SchemaDirectory {
    /// Creates the directory if it is missing.
    pub(crate) fn prepare(environment: &Environment) -> Result<Self, SchemaDirectoryError> {
        let path_of = |name, default| PathBuf::from(value(environment, name).unwrap_or(default));
        let installed = path_of("schema_directory", INSTALLED_SCHEMAS);
        let Some(newest) = newest_schema(&installed) else {
            return Err(SchemaDirectoryError::NoneInstalled(installed));
        };
        let path = path_of("remote_schema_directory", FETCHED_SCHEMAS);
        let path = pcmk_daemon::executor::make_directory(&path)
            .and_then(|()| path.canonicalize())
            .map_err(|error| SchemaDirectoryError::Unusable(path, error))?;
        if installed.canonicalize().is_ok_and(|installed| installed == path) {
            return Err(SchemaDirectoryError::SameAsInstalled(path));
        }
        Ok(Self { path, newest })
    }
}

fn newest_schema(directory: &Path) -> Option<String> {
    let names = fs::read_dir(directory).ok()?.flatten().map(|entry| entry.file_name());
    let (major, minor) = names.filter_map(|name| schema_version(name.to_str()?)).max()?;
    Some(format!("pacemaker-{major}.{minor}"))
}

fn schema_version(file_name: &str) -> Option<(u32, u32)> {
    let version = file_name.strip_prefix("pacemaker-")?.strip_suffix(".rng")?;
    let (major, minor) = version.split_once('.')?;
    Some((major.parse().ok()?, minor.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use pcmk_daemon::Invocation;

    use super::*;

    fn port_of(line: &str, variable: &str) -> Result<(u16, usize), InvalidPort> {
        let Ok(Invocation::Serve(args)) = crate::PROGRAM.parse(line.split(' ')) else {
            panic!("the daemon does not run")
        };
        let mut warnings = Vec::new();
        let port =
            port(&args, &Environment::from_pairs(&[("PCMK_remote_port", variable)]), &mut warnings);
        port.map(|port| (port, warnings.len()))
    }

    #[test]
    fn the_command_line_overrides_the_environment() {
        assert_eq!(port_of("remoted", ""), Ok((3121, 0)));
        assert_eq!(port_of("remoted", "4000"), Ok((4000, 0)));
        assert_eq!(port_of("remoted", "4000 # not the default"), Ok((4000, 0)));
        assert_eq!(port_of("remoted -p 5000", "4000"), Ok((5000, 0)));
        for invalid in ["0", "65536", "http"] {
            assert_eq!(port_of("remoted", invalid), Ok((3121, 1)));
            let line = format!("remoted -p {invalid}");
            assert_eq!(port_of(&line, ""), Err(InvalidPort(invalid.into())));
        }
    }

    #[test]
    fn schema_versions_compare_as_numbers() {
        assert!(schema_version("pacemaker-3.10.rng") > schema_version("pacemaker-3.9.rng"));
        for other in ["pacemaker.rng", "pacemaker-next.rng", "nodes-3.9.rng"] {
            assert_eq!(schema_version(other), None);
        }
    }
}
