//! What differs between distributions: directories, and the feature set of a new CIB.
//!
//! The table and the repository's text files use Debian's paths. For another layout, the
//! programs are compiled with its directories, and [`Layout::relocate`] converts a finished tree.

use std::fs;
use std::path::Path;

use super::{paths, within};
use crate::run::Failure;

/// The variables that override a layout's directories, in the order of [`Layout::directories`].
/// The programs read them when they are compiled.
const VARIABLES: [&str; 4] = [
    "SYSTOLE_DAEMON_DIR",
    "SYSTOLE_SYSCONFIG_DIR",
    "SYSTOLE_COROSYNC_LOG_DIR",
    "SYSTOLE_QB_SOCKET_DIR",
];

const DEBIAN: [&str; 4] = ["/usr/lib/pacemaker", "/etc/default", "/var/log/corosync", "/tmp"];
const RHEL: [&str; 4] =
    ["/usr/libexec/pacemaker", "/etc/sysconfig", "/var/log/cluster", "/var/run"];

/// Overrides a layout's feature set for a new CIB.
const FEATURE_SET_VARIABLE: &str = "SYSTOLE_INITIAL_FEATURE_SET";

/// Where the table has schema 4.0, and where the programs look for it. They start a new CIB at
/// feature set 3.20.0 if it is there, and at 3.19.6 otherwise.
const SCHEMA_4: [&str; 2] =
    ["/usr/share/systole/pacemaker-4.0.rng", "/usr/share/pacemaker/pacemaker-4.0.rng"];

/// Where a build expects its files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Layout {
    /// Pacemaker's daemons, the environment files, Corosync's log and libqb's sockets.
    directories: [String; 4],
    /// Whether the distribution has Pacemaker 3.
    is_for_pacemaker_3: bool,
}

impl Layout {
    /// The name of the Debian layout that suits this machine.
    pub(crate) fn native_debian() -> &'static str {
        let version = fs::read_to_string("/etc/debian_version").unwrap_or_default();
        // Testing, unstable and their derivatives have a name instead of a number.
        let major = version.split('.').next().and_then(|major| major.parse::<u32>().ok());
        let is_newer =
            major.map_or(!version.is_empty() && !version.contains("bookworm"), |n| n > 12);
        if is_newer { "debian13" } else { "debian" }
    }

    /// Removes `--layout NAME` from the arguments, and returns the name.
    pub(crate) fn take_name(args: &mut Vec<String>) -> Option<String> {
        let at = args.windows(2).position(|pair| pair[0] == "--layout")?;
        args.drain(at..at + 2).next_back()
    }

    /// The layout `debian` (12), `debian13` or `rhel`, with the overrides of the environment.
    ///
    /// # Errors
    /// When the name is unknown, or a variable is not a plain absolute path.
    pub(crate) fn named(name: &str) -> Result<Self, Failure> {
        Self::with_overrides(name, |variable| std::env::var(variable).ok())
    }

    fn with_overrides(name: &str, get: impl Fn(&str) -> Option<String>) -> Result<Self, Failure> {
        let mut directories = match name {
            "debian" | "debian13" => DEBIAN.map(str::to_owned),
            "rhel" => RHEL.map(str::to_owned),
            _ => {
                return Err(Failure(format!(
                    "unknown layout {name:?}; use debian, debian13 or rhel"
                )));
            }
        };
        for (directory, variable) in directories.iter_mut().zip(VARIABLES) {
            let Some(value) = get(variable) else { continue };
            // The value ends up unquoted in scripts, units and man pages.
            let is_plain = |c: char| c.is_ascii_alphanumeric() || "/_-".contains(c);
            let trimmed = value.trim_end_matches('/');
            if !trimmed.starts_with('/') || !trimmed.chars().all(is_plain) {
                return Err(Failure(format!(
                    "{variable}={value}: use an absolute path of letters, digits, _ and -"
                )));
            }
            trimmed.clone_into(directory);
        }
        let is_for_pacemaker_3 = match get(FEATURE_SET_VARIABLE).as_deref() {
            None => name == "debian13",
            Some("3.19.6") => false,
            Some("3.20.0") => true,
            Some(other) => {
                return Err(Failure(format!(
                    "{FEATURE_SET_VARIABLE}={other}: use 3.19.6 or 3.20.0"
                )));
            }
        };
        Ok(Self { directories, is_for_pacemaker_3 })
    }

    pub(crate) fn is_for_pacemaker_3(&self) -> bool {
        self.is_for_pacemaker_3
    }

    pub(crate) fn daemon_directory(&self) -> &str {
        &self.directories[0]
    }

    /// The variables for cargo. A Debian path is unset, so that a plain build is reused.
    pub(super) fn variables(&self) -> impl Iterator<Item = (&'static str, Option<&str>)> {
        let values = self.directories.iter().zip(DEBIAN);
        VARIABLES.into_iter().zip(values.map(|(ours, debian)| (ours != debian).then_some(&**ours)))
    }

    /// The directories of the tree that move: Debian's path and the new one.
    fn moves(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let pairs = DEBIAN.into_iter().zip(&self.directories).take(3);
        pairs.map(|(from, to)| (from, &**to)).filter(|(from, to)| from != to)
    }

    /// Converts a path of the table, or a text that mentions such paths.
    pub(crate) fn convert(&self, text: &str) -> String {
        let text = self.moves().fold(text.to_owned(), |text, (from, to)| text.replace(from, to));
        let [staged, installed] = SCHEMA_4;
        let text = if self.is_for_pacemaker_3 { text.replace(staged, installed) } else { text };
        // systemd creates a log directory only below /var/log.
        let logs = self.directories[2].strip_prefix("/var/log/").unwrap_or_default();
        text.replace("\nLogsDirectory=corosync\n", &format!("\nLogsDirectory={logs}\n"))
    }

    /// Converts a tree that has Debian's layout.
    ///
    /// # Errors
    /// When a file cannot be read, written or moved.
    pub(crate) fn relocate(&self, tree: &Path) -> Result<(), Failure> {
        for path in paths(tree).iter().map(|path| within(tree, path)).filter(|p| p.is_file()) {
            // Programs are not valid UTF-8.
            let Ok(text) = String::from_utf8(fs::read(&path)?) else { continue };
            let converted = self.convert(&text);
            if converted != text {
                fs::write(path, converted)?;
            }
        }
        for (from, to) in self.moves() {
            let (from, to) = (within(tree, from), within(tree, to));
            fs::create_dir_all(&to)?;
            for entry in fs::read_dir(&from)? {
                let entry = entry?;
                fs::rename(entry.path(), to.join(entry.file_name()))?;
            }
            fs::remove_dir(from)?;
        }
        if self.is_for_pacemaker_3 {
            let [staged, installed] = SCHEMA_4.map(|path| within(tree, path));
            fs::copy(&staged, installed.with_file_name("pacemaker.rng"))?;
            fs::rename(staged, installed)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debian_needs_no_variable_and_no_change() {
        let layout = Layout::with_overrides("debian", |_| None).unwrap();
        assert!(layout.variables().all(|(_, value)| value.is_none()));
        let unit = include_str!("../../../../../systemd/corosync.service");
        assert_eq!(layout.convert(unit), unit);
    }

    #[test]
    fn rhel_changes_the_units() {
        let layout = Layout::with_overrides("rhel", |_| None).unwrap();
        let unit = layout.convert(include_str!("../../../../../systemd/corosync.service"));
        assert!(unit.contains("=-/etc/sysconfig/corosync\n"), "{unit}");
        assert!(unit.contains("\nLogsDirectory=cluster\n"), "{unit}");
    }

    #[test]
    fn a_variable_overrides_one_directory() {
        let with = |value: &str| {
            let get = |name: &str| (name == "SYSTOLE_DAEMON_DIR").then(|| value.to_owned());
            Layout::with_overrides("rhel", get)
        };
        assert_eq!(with("/opt/ha/").unwrap().convert("/usr/lib/pacemaker/x"), "/opt/ha/x");
        for bad in ["", "/", "opt", "/a b", "/a/../b"] {
            assert!(with(bad).unwrap_err().0.starts_with("SYSTOLE_DAEMON_DIR="), "{bad:?}");
        }
    }
}
