//! What differs between distributions: directories, build defaults, and the feature set of a new
//! CIB.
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

/// The variables that override a layout's build defaults, in the order of [`Layout::defaults`].
const DEFAULT_VARIABLES: [&str; 4] = [
    "SYSTOLE_CONCURRENT_FENCING",
    "SYSTOLE_RESOURCE_STICKINESS",
    "SYSTOLE_SBD_SYNC",
    "SYSTOLE_TLS_PRIORITIES",
];

// RHEL's values are those that upstream's RPM spec selects for each release.
const UPSTREAM_DEFAULTS: [&str; 4] = ["false", "0", "false", "NORMAL"];
const RHEL_8_DEFAULTS: [&str; 4] = ["true", "0", "false", "@SYSTEM"];
const RHEL_9_DEFAULTS: [&str; 4] = ["true", "1", "true", "@SYSTEM"];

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
    /// `concurrent-fencing`, a new CIB's stickiness, sbd's synchronization and TLS priorities.
    defaults: [String; 4],
    /// The suffix of an RPM's release, such as `el9`.
    distribution: &'static str,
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
        crate::run::take_option(args, "--layout")
    }

    /// The layout with this name, and with the overrides of the environment. `debian` is Debian 12.
    /// `rhel` is this machine's release, or RHEL 9 on another distribution.
    ///
    /// # Errors
    /// When the name is unknown, or a variable is invalid.
    pub(crate) fn named(name: &str) -> Result<Self, Failure> {
        let release = fs::read_to_string("/etc/redhat-release").unwrap_or_default();
        let name = if name == "rhel" { rhel_layout(&release) } else { name };
        Self::with_overrides(name, |variable| std::env::var(variable).ok())
    }

    fn with_overrides(name: &str, get: impl Fn(&str) -> Option<String>) -> Result<Self, Failure> {
        let (directories, defaults, distribution, has_pacemaker_3) = match name {
            "debian" => (DEBIAN, UPSTREAM_DEFAULTS, "deb12", false),
            "debian13" => (DEBIAN, UPSTREAM_DEFAULTS, "deb13", true),
            "rhel8" => (RHEL, RHEL_8_DEFAULTS, "el8", false),
            "rhel9" => (RHEL, RHEL_9_DEFAULTS, "el9", false),
            "rhel10" => (RHEL, RHEL_9_DEFAULTS, "el10", true),
            "suse" => (RHEL, UPSTREAM_DEFAULTS, "suse", true),
            _ => {
                return Err(Failure(format!(
                    "unknown layout {name:?}; use debian, debian13, rhel, rhel8, rhel9, rhel10 or suse"
                )));
            }
        };
        let mut defaults = defaults.map(str::to_owned);
        for (default, variable) in defaults.iter_mut().zip(DEFAULT_VARIABLES) {
            let Some(value) = get(variable) else { continue };
            *default = checked_default(variable, &value)?;
        }
        let mut directories = directories.map(str::to_owned);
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
            None => has_pacemaker_3,
            Some("3.19.6") => false,
            Some("3.20.0") => true,
            Some(other) => {
                return Err(Failure(format!(
                    "{FEATURE_SET_VARIABLE}={other}: use 3.19.6 or 3.20.0"
                )));
            }
        };
        Ok(Self { directories, defaults, distribution, is_for_pacemaker_3 })
    }

    pub(crate) fn distribution(&self) -> &'static str {
        self.distribution
    }

    pub(crate) fn is_for_pacemaker_3(&self) -> bool {
        self.is_for_pacemaker_3
    }

    pub(crate) fn daemon_directory(&self) -> &str {
        &self.directories[0]
    }

    /// The variables for cargo. A value of Debian's is unset, so that a plain build is reused.
    pub(super) fn variables(&self) -> impl Iterator<Item = (&'static str, Option<&str>)> {
        let values = self.directories.iter().chain(&self.defaults);
        let values = values.zip(DEBIAN.into_iter().chain(UPSTREAM_DEFAULTS));
        let names = VARIABLES.into_iter().chain(DEFAULT_VARIABLES);
        names.zip(values.map(|(ours, debian)| (ours != debian).then_some(&**ours)))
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
        let priorities = format!("\n#PCMK_tls_priorities={}\n", self.defaults[3]);
        let text = text.replace("\n#PCMK_tls_priorities=NORMAL\n", &priorities);
        let text = if self.distribution == "el8" { with_numeric_group(&text) } else { text };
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

/// The systemd-sysusers of RHEL 8 accepts only a number as a user's primary group.
fn with_numeric_group(text: &str) -> String {
    text.replace("\ng haclient -\n", "\ng haclient 189\n").replace(" -:haclient ", " -:189 ")
}

/// The layout for the text of `/etc/redhat-release`.
fn rhel_layout(release: &str) -> &'static str {
    match release.split([' ', '.', '\n']).find_map(|word| word.parse::<u32>().ok()) {
        Some(..=8) => "rhel8",
        Some(9) | None => "rhel9",
        Some(10..) => "rhel10",
    }
}

/// Validates a build default, because the programs use it as it is.
fn checked_default(variable: &str, value: &str) -> Result<String, Failure> {
    let (checked, expected) = match variable {
        "SYSTOLE_RESOURCE_STICKINESS" => {
            (value.parse::<u32>().ok().map(|score| score.to_string()), "a number of 0 or more")
        }
        "SYSTOLE_TLS_PRIORITIES" => {
            let is_valid = !value.is_empty() && value.chars().all(|c| c.is_ascii_graphic());
            (is_valid.then(|| value.to_owned()), "a GnuTLS priority string")
        }
        _ => (value.parse::<bool>().ok().map(|flag| flag.to_string()), "true or false"),
    };
    checked.ok_or_else(|| Failure(format!("{variable}={value}: use {expected}")))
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
        let layout = Layout::with_overrides("rhel9", |_| None).unwrap();
        let unit = layout.convert(include_str!("../../../../../systemd/corosync.service"));
        assert!(unit.contains("=-/etc/sysconfig/corosync\n"), "{unit}");
        assert!(unit.contains("\nLogsDirectory=cluster\n"), "{unit}");
    }

    fn defaults(layout: &Layout) -> Vec<Option<&str>> {
        layout.variables().skip(VARIABLES.len()).map(|(_, value)| value).collect()
    }

    #[test]
    fn each_release_has_its_build_defaults() {
        let since_9 = [Some("true"), Some("1"), Some("true"), Some("@SYSTEM")];
        for (name, expected, has_pacemaker_3) in [
            ("rhel8", [Some("true"), None, None, Some("@SYSTEM")], false),
            ("rhel9", since_9, false),
            ("rhel10", since_9, true),
            ("suse", [None; 4], true),
        ] {
            let layout = Layout::with_overrides(name, |_| None).unwrap();
            assert_eq!(defaults(&layout), expected, "{name}");
            assert_eq!(layout.is_for_pacemaker_3(), has_pacemaker_3, "{name}");
        }
    }

    #[test]
    fn rhel_8_has_a_numeric_group() {
        let layout = Layout::with_overrides("rhel8", |_| None).unwrap();
        let users = layout.convert(include_str!("../../../../../systemd/pacemaker.sysusers"));
        assert!(users.contains("\ng haclient 189\nu hacluster -:189 "), "{users}");
    }

    #[test]
    fn rhel_is_the_release_of_the_machine() {
        assert_eq!(rhel_layout("Red Hat Enterprise Linux release 8.10 (Ootpa)\n"), "rhel8");
        assert_eq!(rhel_layout("CentOS Stream release 10\n"), "rhel10");
        assert_eq!(rhel_layout(""), "rhel9");
    }

    #[test]
    fn a_variable_overrides_one_default() {
        let with = |variable: &str, value: &str| {
            Layout::with_overrides("rhel9", |name| (name == variable).then(|| value.to_owned()))
        };
        let layout = with("SYSTOLE_RESOURCE_STICKINESS", "00").unwrap();
        assert_eq!(defaults(&layout), [Some("true"), None, Some("true"), Some("@SYSTEM")]);
        for (variable, bad) in DEFAULT_VARIABLES.into_iter().zip(["yes", "-1", "", "a b"]) {
            assert!(with(variable, bad).unwrap_err().0.starts_with(variable), "{variable}");
        }
    }

    #[test]
    fn a_variable_overrides_one_directory() {
        let with = |value: &str| {
            let get = |name: &str| (name == "SYSTOLE_DAEMON_DIR").then(|| value.to_owned());
            Layout::with_overrides("rhel9", get)
        };
        assert_eq!(with("/opt/ha/").unwrap().convert("/usr/lib/pacemaker/x"), "/opt/ha/x");
        for bad in ["", "/", "opt", "/a b", "/a/../b"] {
            assert!(with(bad).unwrap_err().0.starts_with("SYSTOLE_DAEMON_DIR="), "{bad:?}");
        }
    }
}
