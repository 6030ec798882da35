//! The settings of `/etc/default/pacemaker`, which the service manager puts into
//! the environment and pacemakerd hands on.

use std::collections::BTreeMap;
use std::fmt;

use pcmk_types::boolean::is_true;

/// Prefixes of a setting's name, the one that counts first.
const PREFIXES: [&str; 2] = ["PCMK_", "HA_"];

/// A value of `PCMK_remote_port` that is not a port. Its text is the warning for the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvalidPort(String);

impl fmt::Display for InvalidPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Ignoring PCMK_remote_port={}: expected a port from 1 to 65535", self.0)
    }
}

/// The settings that a process was started with.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Environment {
    variables: BTreeMap<String, String>,
}

impl Environment {
    /// Those of this process. What is not UTF-8 counts as not set.
    pub fn of_process() -> Self {
        let texts = |(name, value): (std::ffi::OsString, std::ffi::OsString)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        };
        Self { variables: std::env::vars_os().filter_map(texts).collect() }
    }

    /// Those of a table, for tests.
    pub fn of(variables: &[(&str, &str)]) -> Self {
        let owned = |(name, value): &(&str, &str)| ((*name).to_string(), (*value).to_string());
        Self { variables: variables.iter().map(owned).collect() }
    }

    /// The value of a setting by its name without prefix: `logfile` is
    /// `PCMK_logfile`, else `HA_logfile`. Surrounding white space is removed: the init script
    /// passes on the carriage returns of a file with CRLF line endings.
    pub fn option(&self, name: &str) -> Option<&str> {
        let value = |prefix: &&str| self.variables.get(&format!("{prefix}{name}"));
        PREFIXES.iter().find_map(value).map(|value| value.trim())
    }

    /// `PCMK_remote_port`, if it is set. Like upstream, this ignores what follows the number,
    /// such as a comment that systemd has left in the value.
    ///
    /// # Errors
    /// The value does not begin with a port.
    pub fn remote_port(&self) -> Result<Option<u16>, InvalidPort> {
        let Some(text) = self.option("remote_port").filter(|text| !text.is_empty()) else {
            return Ok(None);
        };
        let digits = text.split(|letter: char| !letter.is_ascii_digit()).next();
        let port = digits.and_then(|digits| digits.parse().ok()).filter(|port| *port > 0);
        port.map(Some).ok_or_else(|| InvalidPort(text.to_owned()))
    }

    /// Whether a setting is on for a daemon: it is true, or it names the daemon
    /// in its list.
    pub fn is_on(&self, name: &str, daemon: &str) -> bool {
        self.option(name).is_some_and(|value| is_true(value) || value.contains(daemon))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_new_prefix_counts_before_the_old_one() {
        let both = Environment::of(&[("HA_logfile", "/old"), ("PCMK_logfile", "/new")]);
        assert_eq!(both.option("logfile"), Some("/new"));
        assert_eq!(Environment::of(&[("HA_logfile", "/old")]).option("logfile"), Some("/old"));
        assert_eq!(both.option("debug"), None);
        assert_eq!(Environment::of(&[("PCMK_logfile", " /a\r")]).option("logfile"), Some("/a"));
        let empty = Environment::of(&[("HA_debug", "yes"), ("PCMK_debug", "")]);
        assert_eq!(empty.option("debug"), Some(""));
    }

    #[test]
    fn an_invalid_boolean_is_not_false() {
        let values = ["Yes", "OFF", "0", "", "yes # as shipped", "yes\r"];
        assert_eq!(
            values.map(pcmk_types::boolean::parse_boolean),
            [Some(true), Some(false), Some(false), None, None, None]
        );
    }

    #[test]
    fn a_setting_is_on_for_all_or_for_those_it_names() {
        let of = |value| Environment::of(&[("PCMK_debug", value)]);
        for yes in ["yes", "True", "ON", "1", "pacemaker-execd,pacemaker-based"] {
            assert!(of(yes).is_on("debug", "pacemaker-based"), "{yes}");
        }
        for no in ["no", "", "0", "pacemaker-execd", "yess"] {
            assert!(!of(no).is_on("debug", "pacemaker-based"), "{no}");
        }
        assert!(!Environment::default().is_on("debug", "pacemaker-based"));
    }
}
