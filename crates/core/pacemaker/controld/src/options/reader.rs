//! Parses the values of cluster options and collects a warning for each invalid one.

use std::collections::BTreeMap;
use std::time::Duration;

use pcmk_types::boolean::parse_boolean;
use pcmk_types::interval::interval_ms;
use pcmk_types::options::cluster::STONITH_WATCHDOG_TIMEOUT;
use pcmk_types::options::{OptionSpec, parse_fraction};
use pcmk_types::score::parse_score;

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
    fn parse<T>(
        &mut self,
        option: &OptionSpec,
        expected: &str,
        parse: impl FnOnce(&str) -> Option<T>,
    ) -> Option<T> {
        let mut names = std::iter::once(option.name()).chain(option.former_name());
        let (name, value) = names.find_map(|name| self.values.get_key_value(name))?;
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
    pub(crate) fn duration(&mut self, option: &OptionSpec) -> Duration {
        let value = self.parse(option, "a duration such as 30s", duration);
        value.unwrap_or_else(|| Duration::from_millis(option.interval_ms(None).into()))
    }

    /// A duration above 0. A timeout of 0 would end every election, join or shutdown at once.
    pub(crate) fn timeout(&mut self, option: &OptionSpec) -> Duration {
        let positive = |text: &str| duration(text).filter(|value| !value.is_zero());
        let value = self.parse(option, "a duration above 0, such as 30s", positive);
        value.unwrap_or_else(|| Duration::from_millis(option.interval_ms(None).into()))
    }

    /// `stonith-watchdog-timeout` as it was written. An invalid value does not select the default,
    /// which would disable watchdog fencing.
    pub(crate) fn watchdog_timeout(&mut self) -> Option<String> {
        let name = STONITH_WATCHDOG_TIMEOUT.name();
        let value = self.values.get(name)?.clone();
        if !value.trim_start().starts_with('-') && interval_ms(value.trim()).is_none() {
            self.warnings.push(format!(
                "Using twice SBD_WATCHDOG_TIMEOUT for cluster option '{name}' because '{value}' \
                 is invalid: expected a duration such as 30s, or a negative number"
            ));
        }
        Some(value)
    }

    pub(crate) fn boolean(&mut self, option: &OptionSpec) -> bool {
        self.parse(option, "true or false", parse_boolean).unwrap_or_else(|| option.boolean(None))
    }

    pub(crate) fn choice(&mut self, option: &OptionSpec) -> &'static str {
        let expected = format!("one of {}", option.choices().join(", "));
        let value = self.parse(option, &expected, |text| option.parse_choice(text));
        value.unwrap_or_else(|| option.choice(None))
    }

    pub(crate) fn fraction(&mut self, option: &OptionSpec) -> f64 {
        let value = self.parse(option, "a percentage such as 80%", parse_fraction);
        value.unwrap_or_else(|| option.fraction(None))
    }

    pub(crate) fn positive(&mut self, option: &OptionSpec) -> u32 {
        let value =
            self.parse(option, "a positive number", |text| parse_score(text).filter(|n| *n > 0));
        value.unwrap_or_else(|| option.score(None)).unsigned_abs()
    }

    /// A negative limit is valid and means the same as 0.
    pub(crate) fn limit(&mut self, option: &OptionSpec) -> u32 {
        let value = self.parse(option, "a number", parse_score);
        u32::try_from(value.unwrap_or_else(|| option.score(None))).unwrap_or(0)
    }
}

fn duration(text: &str) -> Option<Duration> {
    interval_ms(text).map(|ms| Duration::from_millis(ms.into()))
}
