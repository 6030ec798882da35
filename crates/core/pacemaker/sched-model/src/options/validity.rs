//! Which values options may have, and what is said of others.
//!
//! Source: the table of options of Pacemaker 2.1.9 (`crm_attribute --list-options`).

use ha_xml::Document;

use crate::attributes::{Attrs, put, value};
use crate::report::{Once, Reports};
use crate::text;

/// What a value must be.
#[derive(Clone, Copy)]
enum Must {
    Boolean,
    Interval,
    Integer,
    Positive,
    Percentage,
    OneOf(&'static [&'static str]),
}

/// In the reference's order.
const OPTIONS: &[(&str, Must)] = &[
    ("dc-deadtime", Must::Interval),
    ("cluster-recheck-interval", Must::Interval),
    ("election-timeout", Must::Interval),
    ("shutdown-escalation", Must::Interval),
    ("join-integration-timeout", Must::Interval),
    ("join-finalization-timeout", Must::Interval),
    ("transition-delay", Must::Interval),
    ("no-quorum-policy", Must::OneOf(&["stop", "freeze", "ignore", "demote", "fence", "suicide"])),
    ("shutdown-lock", Must::Boolean),
    ("shutdown-lock-limit", Must::Interval),
    ("enable-acl", Must::Boolean),
    ("symmetric-cluster", Must::Boolean),
    ("maintenance-mode", Must::Boolean),
    ("start-failure-is-fatal", Must::Boolean),
    ("enable-startup-probes", Must::Boolean),
    ("stonith-enabled", Must::Boolean),
    ("stonith-action", Must::OneOf(&["reboot", "off", "poweroff"])),
    ("stonith-timeout", Must::Interval),
    ("have-watchdog", Must::Boolean),
    ("stonith-max-attempts", Must::Positive),
    ("concurrent-fencing", Must::Boolean),
    ("startup-fencing", Must::Boolean),
    ("priority-fencing-delay", Must::Interval),
    ("node-pending-timeout", Must::Interval),
    ("cluster-delay", Must::Interval),
    ("load-threshold", Must::Percentage),
    ("node-action-limit", Must::Integer),
    ("batch-limit", Must::Integer),
    ("migration-limit", Must::Integer),
    ("cluster-ipc-limit", Must::Positive),
    ("stop-all-resources", Must::Boolean),
    ("stop-orphan-resources", Must::Boolean),
    ("stop-orphan-actions", Must::Boolean),
    ("remove-after-stop", Must::Boolean),
    ("pe-error-series-max", Must::Integer),
    ("pe-warn-series-max", Must::Integer),
    ("pe-input-series-max", Must::Integer),
    (
        "node-health-strategy",
        Must::OneOf(&["none", "custom", "only-green", "progressive", "migrate-on-red"]),
    ),
    ("node-health-base", Must::Integer),
    ("node-health-green", Must::Integer),
    ("node-health-yellow", Must::Integer),
    ("node-health-red", Must::Integer),
    ("placement-strategy", Must::OneOf(&["default", "utilization", "minimal", "balanced"])),
];

/// Names that some options had before.
const FORMER: &[(&str, &str)] = &[
    ("join-integration-timeout", "crmd-integration-timeout"),
    ("join-finalization-timeout", "crmd-finalization-timeout"),
    ("transition-delay", "crmd-transition-delay"),
];

/// Options that `crm_verify` of Pacemaker 2.1.5 does not check, because its scheduler does
/// not read them. An invalid value must not block configuration changes after an upgrade.
const TOLERATED: &[&str] = &[
    "cluster-ipc-limit",
    "cluster-recheck-interval",
    "dc-deadtime",
    "election-timeout",
    "enable-acl",
    "join-finalization-timeout",
    "join-integration-timeout",
    "load-threshold",
    "node-action-limit",
    "node-pending-timeout",
    "shutdown-escalation",
    "stonith-max-attempts",
    "transition-delay",
];

impl Must {
    fn allows(self, word: &str) -> bool {
        // A score is case-sensitive, so "-infinity" must be reported and not read as the default.
        let infinite = |signs: &[&str]| {
            word.strip_suffix("INFINITY").is_some_and(|sign| signs.contains(&sign))
        };
        match self {
            Self::Boolean => text::boolean(word).is_some(),
            Self::Interval => ha_time::interval::interval_ms(word).is_some(),
            Self::Integer => infinite(&["", "+", "-"]) || text::integer(word).is_some(),
            Self::Positive => {
                infinite(&["", "+"]) || text::integer(word).is_some_and(|number| number > 0)
            }
            Self::Percentage => word
                .strip_suffix('%')
                .is_some_and(|number| number.parse::<f64>().is_ok_and(|number| number >= 0.0)),
            Self::OneOf(words) => words.iter().any(|known| known.eq_ignore_ascii_case(word)),
        }
    }
}

/// Leaves out what no option may be, so that its default counts.
pub(super) fn keep_valid(all: &mut Attrs, reports: &Reports) {
    const PLACE: &str = "cluster_option_value";
    for (name, must) in OPTIONS {
        let former = FORMER.iter().find(|(now, _)| now == name).map(|(_, former)| *former);
        if let (None, Some(former)) = (value(all, name), former)
            && let Some(word) = value(all, former).map(str::to_owned)
        {
            reports.tolerated_warning(
                PLACE,
                format!(
                    "Support for legacy name '{former}' for cluster option '{name}' is deprecated \
                     and will be removed in a future release"
                ),
            );
            put(all, name, &word);
        }
        let Some(word) = value(all, name).filter(|word| !must.allows(word)) else { continue };
        let text =
            format!("Using default value for cluster option '{name}' because '{word}' is invalid");
        if TOLERATED.contains(name) {
            reports.tolerated_error(PLACE, text);
        } else {
            reports.config_error(PLACE, text);
        }
        all.remove(*name);
    }
    // Other daemons decide what an invalid value of these two options means.
    let check = |name: &str, is_valid: &dyn Fn(&str) -> bool| {
        if let Some(word) = value(all, name).filter(|word| !is_valid(word)) {
            reports.invalid_value(
                PLACE,
                format!("Invalid value '{word}' for cluster option '{name}'"),
            );
        }
    };
    check("fence-reaction", &|word| Must::OneOf(&["stop", "panic"]).allows(word));
    check("stonith-watchdog-timeout", &|word| Must::Interval.allows(word.trim_start_matches('-')));
}

/// What valid options are complained of for.
pub(super) fn complain(document: &Document, all: &Attrs, reports: &Reports) {
    const PLACE: &str = "unpack_config";
    let yes =
        |name: &str, default: bool| value(all, name).and_then(text::boolean).unwrap_or(default);
    let fencing = yes("stonith-enabled", true);
    if value(all, "stonith-action") == Some("poweroff") {
        reports.once(Once::Poweroff, PLACE, || {
            "Support for stonith-action of 'poweroff' is deprecated and will be removed in a \
             future release (use 'off' instead)"
                .into()
        });
    }
    let policy = value(all, "no-quorum-policy").unwrap_or("stop").to_ascii_lowercase();
    if matches!(policy.as_str(), "fence" | "suicide") && !fencing {
        let text = "Resetting no-quorum-policy to 'stop' because fencing is disabled";
        reports.config_error(PLACE, text);
    } else if matches!(policy.as_str(), "fence" | "suicide") {
        let root = document.root();
        let panic = root.attr("no-quorum-panic").and_then(text::integer).unwrap_or(0) != 0;
        if panic || text::is_true(root.attr("have-quorum")) {
            reports.notice(PLACE, "On loss of quorum: Fence all remaining nodes");
        } else {
            let text = "Resetting no-quorum-policy to 'stop': cluster has never had quorum";
            reports.notice(PLACE, text);
        }
    } else if policy == "ignore" {
        reports.notice(PLACE, "On loss of quorum: Ignore");
    }
    if !yes("enable-startup-probes", true) {
        reports.info(PLACE, || "Startup probes: disabled (dangerous)".into());
    }
    if yes("have-watchdog", false) {
        reports.info(PLACE, || {
            "Watchdog-based self-fencing will be performed via SBD if fencing is required and \
             stonith-watchdog-timeout is nonzero"
                .into()
        });
    }
    if yes("remove-after-stop", false) {
        reports.once(Once::RemoveAfterStop, PLACE, || {
            "Support for the remove-after-stop cluster property is deprecated and will be removed \
             in a future release"
                .into()
        });
    }
    if !fencing || !yes("startup-fencing", true) {
        reports.once(Once::Blind, PLACE, || "Blind faith: not fencing unseen nodes".into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn infinity_is_case_sensitive() {
        assert!(Must::Integer.allows("-INFINITY") && Must::Positive.allows("INFINITY"));
        assert!(!Must::Integer.allows("-infinity") && !Must::Positive.allows("-INFINITY"));
    }

    #[test]
    fn what_is_invalid_gives_way_to_the_default() {
        let mut all = Attrs::new();
        for (name, word) in [
            ("stonith-enabled", "maybe"),
            ("batch-limit", "many"),
            ("cluster-delay", "60s"),
            ("node-health-red", "-INFINITY"),
            ("load-threshold", "80%"),
            ("crmd-transition-delay", "2s"),
            ("whatever", "x"),
        ] {
            put(&mut all, name, word);
        }
        let reports = Reports::default();
        keep_valid(&mut all, &reports);
        let texts: Vec<String> = reports.list().into_iter().map(|report| report.text).collect();
        assert_eq!(
            texts,
            [
                "Support for legacy name 'crmd-transition-delay' for cluster option \
                 'transition-delay' is deprecated and will be removed in a future release",
                "Using default value for cluster option 'stonith-enabled' because 'maybe' is invalid",
                "Using default value for cluster option 'batch-limit' because 'many' is invalid",
            ]
        );
        assert_eq!(value(&all, "transition-delay"), Some("2s"));
        assert_eq!((value(&all, "stonith-enabled"), value(&all, "whatever")), (None, Some("x")));
    }
}
