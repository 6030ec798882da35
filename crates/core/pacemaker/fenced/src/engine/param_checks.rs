//! Warnings about device parameters whose values have no effect.

use agents::fence::{AgentCapabilities, split_entries};
use pcmk_types::interval::{interval_ms_or_zero, milliseconds};
use pcmk_types::number::integer;

use super::device::{Device, HostCheck};

/// One log line for each invalid `pcmk_*` parameter of a device.
pub(super) fn warnings(device: &Device) -> Vec<String> {
    let warning = |(name, value): (&String, &String)| {
        let problem = problem(device, name, value)?;
        Some(format!("Invalid value '{value}' for {name} of device {}: {problem}", device.def.id))
    };
    device.def.params.iter().filter_map(warning).collect()
}

fn problem(device: &Device, name: &str, value: &str) -> Option<&'static str> {
    let is_duration =
        |text: &str| milliseconds(text).is_some() || interval_ms_or_zero(Some(text)) > 0;
    let delay_is_valid = |entry: &str| is_duration(entry.split_once(':').map_or(entry, |e| e.1));
    let (is_valid, problem) = match name.strip_prefix("pcmk_")? {
        "host_check" => (
            !matches!(device.host_check(&AgentCapabilities::default()), HostCheck::Invalid(_)),
            "the device fences no node; use static-list, dynamic-list, status or none",
        ),
        "host_map" => (
            // An escaped separator is part of a port, so such a map is not split here.
            value.contains('\\')
                || split_entries(value).all(|entry| entry.matches([':', '=']).count() == 1),
            "expected NODE:PORT entries separated by semicolons",
        ),
        "delay_base" => (
            is_duration(value) || split_entries(value).all(delay_is_valid),
            "expected a duration, or NODE:DURATION entries separated by semicolons",
        ),
        "delay_max" => (is_duration(value), "expected a duration such as 10s"),
        "action_limit" => (integer(value).is_some(), "expected a number"),
        rest if rest.ends_with("_retries") => (integer(value).is_some(), "expected a number"),
        rest if rest.ends_with("_timeout") => {
            (interval_ms_or_zero(Some(value)) >= 1000, "expected a duration of at least 1s")
        }
        _ => return None,
    };
    (!is_valid).then_some(problem)
}

#[cfg(test)]
mod tests {
    use super::*;
    use agents::fence::DeviceDefinition;

    #[test]
    fn only_invalid_values_are_reported() {
        for (name, valid, invalid) in [
            ("pcmk_host_check", "Static-List", "static"),
            ("pcmk_host_map", "n1:1,2; n2=3", "n1:1,n2:2"),
            ("pcmk_delay_base", "0;n1:5s", "n1=5s"),
            ("pcmk_delay_max", "PT1M", "long"),
            ("pcmk_action_limit", "-1", "all"),
            ("pcmk_off_retries", "0", "many"),
            ("pcmk_off_timeout", "2min", "0"),
        ] {
            let of = |value: &str| {
                let params = [(name.to_owned(), value.to_owned())].into();
                warnings(&Device::new(DeviceDefinition { params, ..DeviceDefinition::default() }))
            };
            assert_eq!(of(valid), [""; 0]);
            assert!(of(invalid)[0].starts_with(&format!("Invalid value '{invalid}' for {name}")));
        }
    }
}
