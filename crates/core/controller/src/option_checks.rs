//! Warnings about values of the controller's cluster options that have no effect.

use std::collections::BTreeMap;

use ha_time::interval::interval_ms;

const DURATIONS: [&str; 12] = [
    "cluster-recheck-interval",
    "crmd-finalization-timeout",
    "crmd-integration-timeout",
    "crmd-transition-delay",
    "dc-deadtime",
    "election-timeout",
    "join-finalization-timeout",
    "join-integration-timeout",
    "node-pending-timeout",
    "shutdown-escalation",
    "stonith-watchdog-timeout",
    "transition-delay",
];

/// One line for each value that is replaced by the default.
pub(crate) fn warnings(values: &BTreeMap<String, String>) -> Vec<String> {
    let warning = |(name, value): (&String, &String)| {
        let expected = expected_instead(name, value.trim())?;
        Some(format!(
            "Using the default for cluster option '{name}' because '{value}' is invalid: \
             expected {expected}"
        ))
    };
    values.iter().filter_map(warning).collect()
}

/// What the option accepts, if it does not accept this value.
fn expected_instead(name: &str, value: &str) -> Option<String> {
    let is = |word: &&str| value.eq_ignore_ascii_case(word);
    let score = rules::value::score(value);
    let (is_valid, expected) = match name {
        "fence-reaction" => (["stop", "panic"].iter().any(is), "'stop' or 'panic'".into()),
        "stonith-max-attempts" => (score.is_some_and(|n| n > 0), "a positive number".into()),
        "node-action-limit" => (score.is_some_and(|n| n >= 0), "0 or a positive number".into()),
        "load-threshold" => {
            (value.trim_end_matches('%').parse::<f64>().is_ok(), "a percentage such as 80%".into())
        }
        "stonith-watchdog-timeout" if value.starts_with('-') => return None,
        _ if DURATIONS.contains(&name) => {
            (interval_ms(value).is_some(), "a duration such as 30s".into())
        }
        _ => return None,
    };
    (!is_valid && !is(&"#default")).then_some(expected)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_invalid_values_are_named() {
        for (name, valid, invalid) in [
            ("fence-reaction", "Panic", "reboot"),
            ("dc-deadtime", "2min", "soon"),
            ("stonith-watchdog-timeout", "-1", "auto"),
            ("stonith-max-attempts", "INFINITY", "0"),
            ("load-threshold", "0%", "high"),
        ] {
            let of = |value: &str| warnings(&[(name.to_owned(), value.to_owned())].into());
            assert_eq!(of(valid), [""; 0]);
            assert!(of(invalid)[0].contains(&format!("'{name}' because '{invalid}'")));
        }
    }
}
