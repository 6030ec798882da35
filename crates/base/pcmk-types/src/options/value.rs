//! Validates and reads the configured value of an option.

use super::{OptionSpec, Range, ValueType};
use crate::boolean::parse_boolean;
use crate::interval::interval_ms;
use crate::number::{integer, is_space};
use crate::score::{parse_infinity, parse_score};

/// Each typed reader takes the configured value, and returns the default if that is missing or
/// cannot be parsed.
impl OptionSpec {
    /// Whether a configured value is valid.
    pub fn allows(&self, value: &str) -> bool {
        let number = || parse_infinity(value).map(i64::from).or_else(|| integer(value));
        match (self.range, self.value_type) {
            (Range::Positive, _) => number().is_some_and(|number| number > 0),
            (Range::Signed, _) => interval_ms(value.trim_start_matches('-')).is_some(),
            (_, ValueType::Boolean) => parse_boolean(value).is_some(),
            (_, ValueType::Duration | ValueType::Timeout) => interval_ms(value).is_some(),
            (_, ValueType::Integer | ValueType::Score) => number().is_some(),
            (_, ValueType::NonnegativeInteger) => number().is_some_and(|number| number >= 0),
            (_, ValueType::Percentage) => parse_fraction(value).is_some(),
            (_, ValueType::Port) => integer(value).is_some_and(|port| u16::try_from(port).is_ok()),
            (_, ValueType::Select) => self.parse_choice(value).is_some(),
            (_, ValueType::Text | ValueType::Version) => true,
        }
    }

    /// The choice that equals `value` in any case.
    pub fn parse_choice(&self, value: &str) -> Option<&'static str> {
        self.choices.iter().copied().find(|choice| choice.eq_ignore_ascii_case(value))
    }

    /// The value as it was written, valid or not. It is empty if there is no default either.
    pub fn text<'a>(&self, configured: Option<&'a str>) -> &'a str {
        configured.or(self.default).unwrap_or_default()
    }

    /// The value as one of [`Self::choices`].
    pub fn choice(&self, configured: Option<&str>) -> &'static str {
        self.read(configured, |value| self.parse_choice(value))
    }

    pub fn boolean(&self, configured: Option<&str>) -> bool {
        self.read(configured, parse_boolean)
    }

    pub fn interval_ms(&self, configured: Option<&str>) -> u32 {
        self.read(configured, interval_ms)
    }

    pub fn integer(&self, configured: Option<&str>) -> i64 {
        self.read(configured, integer)
    }

    pub fn score(&self, configured: Option<&str>) -> i32 {
        self.read(configured, parse_score)
    }

    /// The value of a percentage as a fraction.
    pub fn fraction(&self, configured: Option<&str>) -> f64 {
        self.read(configured, parse_fraction)
    }

    fn read<T: Default>(&self, configured: Option<&str>, parse: impl Fn(&str) -> Option<T>) -> T {
        configured.and_then(&parse).or_else(|| self.default.and_then(&parse)).unwrap_or_default()
    }
}

/// Parses a percentage such as `80%` into a fraction. As in `pcmk__valid_percentage`, the
/// percent sign must follow the number directly, and anything may follow the sign.
pub fn parse_fraction(text: &str) -> Option<f64> {
    let (number, _) = text.split_once('%')?;
    let percent: f64 = number.trim_start_matches(is_space).parse().ok()?;
    (percent >= 0.0).then_some(percent / 100.0)
}

#[cfg(test)]
mod tests {
    use super::super::cluster::*;
    use super::parse_fraction;
    use crate::score::INFINITY;

    #[test]
    fn infinity_is_case_sensitive() {
        assert!(BATCH_LIMIT.allows("-INFINITY") && STONITH_MAX_ATTEMPTS.allows("INFINITY"));
        assert!(!BATCH_LIMIT.allows("-infinity") && !STONITH_MAX_ATTEMPTS.allows("-INFINITY"));
    }

    #[test]
    fn some_options_differ_from_their_type() {
        assert!(!CLUSTER_IPC_LIMIT.allows("0") && !NODE_HEALTH_RED.allows("red"));
        assert!(STONITH_WATCHDOG_TIMEOUT.allows("-1") && !STONITH_TIMEOUT.allows("-1"));
    }

    #[test]
    fn a_missing_or_invalid_value_gives_the_default() {
        for value in [None, Some("?")] {
            assert!(STONITH_ENABLED.boolean(value));
            assert_eq!(NO_QUORUM_POLICY.choice(value), "stop");
            assert_eq!(CLUSTER_RECHECK_INTERVAL.interval_ms(value), 900_000);
            assert_eq!(PE_WARN_SERIES_MAX.integer(value), 5000);
            assert_eq!(NODE_HEALTH_RED.score(value), -INFINITY);
            assert!((LOAD_THRESHOLD.fraction(value) - 0.8).abs() < 1e-9);
        }
        assert_eq!(NO_QUORUM_POLICY.choice(Some("Freeze")), "freeze");
        assert_eq!((DC_VERSION.text(None), BATCH_LIMIT.text(Some("?"))), ("", "?"));
    }

    #[test]
    fn the_percent_sign_follows_the_number_directly() {
        assert_eq!(["50%", " 50%", "50%x"].map(parse_fraction), [Some(0.5); 3]);
        assert_eq!(["50", "50 %", "-5%", "x%"].map(parse_fraction), [None; 4]);
    }
}
