//! Reads corosync.conf and the environment files of Pacemaker and sbd.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use corosync_conf::{AccountNames, Document, Files, Host};

use super::cib::read_at_most;
use super::{InspectError, syntax};

const COROSYNC_CONF: &str = "/etc/corosync/corosync.conf";
const FILE_MAX: usize = 16 << 20;

/// The file that this node's Corosync reads when its service starts.
pub(super) fn corosync_conf_path() -> PathBuf {
    let variables = environment_path("corosync").and_then(|path| environment(&path).ok());
    configured_path(&variables.unwrap_or_default()).unwrap_or(COROSYNC_CONF).into()
}

fn configured_path(variables: &BTreeMap<String, String>) -> Option<&str> {
    let mut words = variables.get("COROSYNC_OPTIONS").map_or("", String::as_str).split_whitespace();
    let attached = words.find_map(|word| word.strip_prefix("-c"));
    let option = attached.filter(|path| !path.is_empty()).or(words.next());
    option
        .or(variables.get("COROSYNC_MAIN_CONFIG_FILE").map(String::as_str))
        .filter(|it| !it.is_empty())
}

pub(super) fn corosync_conf(path: &Path) -> Result<Document, InspectError> {
    let files = Files::main(path.display().to_string(), read_at_most(path, FILE_MAX)?);
    // The file may be from another machine, so its users and groups are not looked up.
    let AccountNames { users, groups } = AccountNames::of(&files);
    let [users, groups] = [users, groups].map(|names| names.into_iter().zip(1..).collect());
    let read = corosync_conf::parse(&files, &Host { users, groups, ..Host::default() });
    read.map_err(|error| InspectError::file(path, error.upstream_text()))
}

/// The environment file of a service, in the directory that the distribution uses.
pub(super) fn environment_path(service: &str) -> Option<PathBuf> {
    ["/etc/default", "/etc/sysconfig"]
        .iter()
        .map(|it| Path::new(it).join(service))
        .find(|path| path.exists())
}

/// Reads a text file in any encoding that corosync.conf may have.
pub(super) fn text(path: &Path) -> Result<String, InspectError> {
    let content = read_at_most(path, FILE_MAX)?;
    Ok(String::from_utf8_lossy(&corosync_conf::decode(&content)).replace('\u{feff}', ""))
}

pub(super) fn environment(path: &Path) -> Result<BTreeMap<String, String>, InspectError> {
    Ok(syntax::environment(&text(path)?))
}

/// The value of `PCMK_<name>` from the environment, else from Pacemaker's environment file, else
/// `default`. A process that pacemakerd has started inherits the value that is in effect.
pub(super) fn pacemaker(name: &str, default: &str) -> String {
    let name = format!("PCMK_{name}");
    let configured = || environment(&environment_path("pacemaker")?).ok()?.remove(&name);
    std::env::var(&name).ok().or_else(configured).unwrap_or_else(|| default.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_option_overrides_the_variable() {
        for (options, path) in [("-f -c /a", "/a"), ("-c/b -f", "/b"), ("-f", "/variable")] {
            let pairs = [("COROSYNC_OPTIONS", options), ("COROSYNC_MAIN_CONFIG_FILE", "/variable")];
            let variables = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
            assert_eq!(configured_path(&variables), Some(path));
        }
        assert_eq!(configured_path(&BTreeMap::new()), None);
    }
}
