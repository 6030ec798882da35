//! Parses the values of cluster options and collects a warning for each invalid one.

use std::collections::BTreeMap;
use std::time::Duration;

use ha_time::interval::interval_ms;

/// Each option is named by a list: its current name, followed by deprecated ones.
pub(crate) struct OptionReader<'a> {
    values: &'a BTreeMap<String, String>,
    warnings: Vec<String>,
}

impl<'a> OptionReader<'a> {
    pub(crate) fn new(values: &'a BTreeMap<String, String>) -> Self {
        Self { values, warnings: Vec::new() }
    }

    pub(crate) fn into_warnings(self) -> Vec<String> {
        self.warnings
    }

    /// Returns `None` if the option is unset or invalid. `expected` describes valid values.
    pub(crate) fn parse<T>(
        &mut self,
        names: &[&str],
        expected: &str,
        parse: impl FnOnce(&str) -> Option<T>,
    ) -> Option<T> {
        let (name, value) = names.iter().find_map(|name| self.values.get_key_value(*name))?;
        let parsed = parse(value);
        if parsed.is_none() {
            self.warnings.push(format!(
                "Using the default for cluster option '{name}' because '{value}' is invalid: \
                 expected {expected}"
            ));
        }
        parsed
    }

    /// A duration for which 0 means "off".
    pub(crate) fn duration(&mut self, names: &[&str], default_s: u64) -> Duration {
        let value = self.parse(names, "a duration such as 30s", duration);
        value.unwrap_or(Duration::from_secs(default_s))
    }

    /// A duration above 0. A timeout of 0 would end every election, join or shutdown at once.
    pub(crate) fn timeout(&mut self, names: &[&str], default_s: u64) -> Duration {
        let positive = |text: &str| duration(text).filter(|value| !value.is_zero());
        let value = self.parse(names, "a duration above 0, such as 30s", positive);
        value.unwrap_or(Duration::from_secs(default_s))
    }

    /// `stonith-watchdog-timeout` as it was written. An invalid value does not select the default,
    /// which would disable watchdog fencing.
    pub(crate) fn watchdog_timeout(&mut self) -> Option<String> {
        let name = "stonith-watchdog-timeout";
        let value = self.values.get(name)?.clone();
        if !value.trim_start().starts_with('-') && interval_ms(value.trim()).is_none() {
            self.warnings.push(format!(
                "Using twice SBD_WATCHDOG_TIMEOUT for cluster option '{name}' because '{value}' \
                 is invalid: expected a duration such as 30s, or a negative number"
            ));
        }
        Some(value)
    }

    pub(crate) fn boolean(&mut self, name: &str, default: bool) -> bool {
        self.parse(&[name], "true or false", sched_model::text::boolean).unwrap_or(default)
    }

    /// One of `choices` in any case. The first is the default.
    pub(crate) fn choice(&mut self, name: &str, choices: &[&'static str]) -> &'static str {
        let find = |text: &str| choices.iter().copied().find(|one| one.eq_ignore_ascii_case(text));
        self.parse(&[name], &format!("one of {}", choices.join(", ")), find).unwrap_or(choices[0])
    }

    /// A percentage as a fraction. As upstream does, this requires the percent sign.
    pub(crate) fn fraction(&mut self, name: &str, default: f64) -> f64 {
        let percent = |text: &str| {
            let (number, _) = text.split_once('%')?;
            number.trim().parse::<f64>().ok().filter(|number| *number >= 0.0)
        };
        let value = self.parse(&[name], "a percentage such as 80%", percent);
        value.map_or(default, |percent| percent / 100.0)
    }
}

fn duration(text: &str) -> Option<Duration> {
    interval_ms(text).map(|ms| Duration::from_millis(ms.into()))
}
