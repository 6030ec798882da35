//! The settings of `/etc/default/pacemaker`. The service manager puts them into the environment of
//! pacemakerd, and the other daemons inherit them.

use std::collections::BTreeMap;
use std::ffi::OsString;

use pcmk_types::boolean::is_true;

/// The prefixes of a setting's name, in order of precedence.
const PREFIXES: [&str; 2] = ["PCMK_", "HA_"];

/// A value of `PCMK_remote_port` that is not a port. Its text is the warning for the log.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Ignoring PCMK_remote_port={value}: expected a port from 1 to 65535")]
pub struct InvalidPort {
    value: String,
}

/// The settings that a process was started with.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Environment {
    variables: BTreeMap<String, String>,
}

impl Environment {
    /// Reads this process's environment. A variable that is not UTF-8 is treated as unset.
    pub fn from_process() -> Self {
        let to_utf8 = |(name, value): (OsString, OsString)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        };
        Self { variables: std::env::vars_os().filter_map(to_utf8).collect() }
    }

    /// Builds an environment from names and values, for tests.
    pub fn from_pairs(variables: &[(&str, &str)]) -> Self {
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
        port.map(Some).ok_or_else(|| InvalidPort { value: text.to_owned() })
    }

    /// Whether a setting such as `PCMK_debug` applies to a daemon: its value is true, or is a list
    /// that contains the daemon's name.
    pub fn is_enabled_for(&self, name: &str, daemon: &str) -> bool {
        self.option(name).is_some_and(|value| is_true(value) || value.contains(daemon))
    }
}

/// A variable of this process's environment by its full name, unless it is empty.
pub(crate) fn non_empty_variable(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_new_prefix_counts_before_the_old_one() {
        let both = Environment::from_pairs(&[("HA_logfile", "/old"), ("PCMK_logfile", "/new")]);
        assert_eq!(both.option("logfile"), Some("/new"));
        assert_eq!(
            Environment::from_pairs(&[("HA_logfile", "/old")]).option("logfile"),
            Some("/old")
        );
        assert_eq!(both.option("debug"), None);
        assert_eq!(
            Environment::from_pairs(&[("PCMK_logfile", " /a\r")]).option("logfile"),
            Some("/a")
        );
        let empty = Environment::from_pairs(&[("HA_debug", "yes"), ("PCMK_debug", "")]);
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
        let of = |value| Environment::from_pairs(&[("PCMK_debug", value)]);
        for yes in ["yes", "True", "ON", "1", "pacemaker-execd,pacemaker-based"] {
            assert!(of(yes).is_enabled_for("debug", "pacemaker-based"), "{yes}");
        }
        for no in ["no", "", "0", "pacemaker-execd", "yess"] {
            assert!(!of(no).is_enabled_for("debug", "pacemaker-based"), "{no}");
        }
        assert!(!Environment::default().is_enabled_for("debug", "pacemaker-based"));
    }
}
