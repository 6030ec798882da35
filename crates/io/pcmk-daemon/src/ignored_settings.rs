//! Finds the settings that do not have the effect that the administrator expects.

use pcmk_types::boolean::parse_boolean;

use crate::Environment;

/// A setting's name without its prefix, the test of its value, and a description of the valid
/// values.
type Rule = (&'static str, fn(&str) -> bool, &'static str);

const RULES: [Rule; 11] = [
    ("logfacility", is_facility, "a syslog facility, such as daemon or local0, or none"),
    ("logpriority", is_priority, "emerg, alert, crit, error, warning, notice, info or debug"),
    ("logfile_mode", is_mode, "an octal mode, such as 0660"),
    ("fail_fast", |value| parse_boolean(value).is_some(), "yes or no"),
    ("panic_action", is_panic_action, "reboot, off or crash, with or without the prefix sync-"),
    ("shutdown_delay", is_duration, "a duration, such as 10s"),
    ("node_action_limit", |value| value.parse::<i64>().is_ok(), "a number"),
    ("ipc_buffer", |value| value.parse::<u64>().is_ok(), "a number of bytes"),
    ("dh_min_bits", |value| value.parse::<u32>().is_ok(), "a number of bits"),
    ("dh_max_bits", |value| value.parse::<u32>().is_ok(), "a number of bits"),
    ("ipc_type", |value| matches!(value, "shared-mem" | "socket"), "shared-mem or socket"),
];

/// Upstream's debugging aids, which depend on its source code or on libqb.
const UNSUPPORTED: [&str; 8] = [
    "trace_functions",
    "trace_files",
    "trace_formats",
    "trace_tags",
    "trace_blackbox",
    "blackbox",
    "valgrind_enabled",
    "callgrind_enabled",
];

/// One warning for each setting that is invalid or has no effect.
pub fn ignored_settings(environment: &Environment) -> Vec<String> {
    let value_of = |name: &str| environment.option(name).filter(|value| !value.is_empty());
    let invalid = RULES.iter().filter_map(|(name, is_valid, allowed)| {
        let value = value_of(name).filter(|value| !is_valid(value))?;
        Some(format!("Ignoring invalid value '{value}' of PCMK_{name}: use {allowed}"))
    });
    let unsupported = UNSUPPORTED.iter().filter_map(|name| {
        value_of(name).filter(|value| parse_boolean(value) != Some(false))?;
        Some(format!(
            "PCMK_{name} has no effect on Systole's daemons: use PCMK_debug or SYSTOLE_RECORDING"
        ))
    });
    invalid.chain(unsupported).collect()
}

fn is_facility(value: &str) -> bool {
    value.eq_ignore_ascii_case("none") || host::log::facility(value).is_some()
}

fn is_priority(value: &str) -> bool {
    crate::logs::parse_priority(value).is_some()
}

fn is_mode(value: &str) -> bool {
    u32::from_str_radix(value, 8).is_ok_and(|mode| mode <= 0o7777)
}

fn is_panic_action(value: &str) -> bool {
    let action = value.strip_prefix("sync-").unwrap_or(value);
    ["reboot", "off", "crash"].iter().any(|known| action.eq_ignore_ascii_case(known))
}

fn is_duration(value: &str) -> bool {
    pcmk_types::interval::interval_ms(value).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_and_disabled_settings_get_no_warning() {
        let settings = Environment::from_pairs(&[
            ("PCMK_logfacility", "local3"),
            ("PCMK_logpriority", "notice"),
            ("PCMK_logfile_mode", "0640"),
            ("PCMK_fail_fast", "no"),
            ("PCMK_panic_action", "sync-crash"),
            ("PCMK_shutdown_delay", "5"),
            ("PCMK_node_action_limit", "0"),
            ("PCMK_ipc_buffer", "1048576"),
            ("PCMK_ipc_type", "socket"),
            ("PCMK_blackbox", "no"),
            ("PCMK_trace_files", ""),
        ]);
        assert_eq!(ignored_settings(&settings), [""; 0]);
    }

    #[test]
    fn each_ignored_setting_is_named() {
        let names = RULES.iter().map(|(name, ..)| *name).chain(UNSUPPORTED);
        for name in names.map(|name| format!("PCMK_{name}")) {
            let warnings =
                ignored_settings(&Environment::from_pairs(&[(name.as_str(), "yes # on")]));
            assert!(warnings.len() == 1 && warnings[0].contains(&name), "{name}: {warnings:?}");
        }
    }
}
