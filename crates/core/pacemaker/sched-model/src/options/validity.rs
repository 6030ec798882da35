//! Reports invalid, deprecated and dangerous values of cluster options.

use ha_xml::Document;
use pcmk_types::FeatureSet;
use pcmk_types::boolean::is_true;
use pcmk_types::number::integer;
use pcmk_types::options::{Daemon, OptionSpec, Usage, cluster};

use super::{choice, configured};
use crate::attributes::{Attrs, get_attr, set_attr};
use crate::report::{Reports, WarnOnce};

/// The options whose invalid values are reported but not reset, because other daemons decide what
/// they mean.
const KEPT_IF_INVALID: [OptionSpec; 2] =
    [cluster::FENCE_REACTION, cluster::STONITH_WATCHDOG_TIMEOUT];

/// Whether an invalid value of this option is reported without making `crm_verify` fail. Pacemaker
/// 2.1.5 checks only the options that its scheduler reads, and a value that it accepted must not
/// block configuration changes after an upgrade.
fn is_tolerated(option: &OptionSpec) -> bool {
    option.owner() != Some(Daemon::Scheduler) || *option == cluster::NODE_PENDING_TIMEOUT
}

/// Reports and removes invalid values, so that the defaults apply. Values under a legacy name are
/// copied to the current name.
pub(super) fn remove_invalid(all: &mut Attrs, feature_set: FeatureSet, reports: &Reports) {
    const FUNCTION: &str = "cluster_option_value";
    for option in cluster::ALL.iter().filter(|option| !KEPT_IF_INVALID.contains(option)) {
        let Some(current) = option.at(feature_set) else { continue };
        let name = option.name();
        if current.name() != name && all.contains_key(name) && !all.contains_key(current.name()) {
            reports.tolerated_warning(FUNCTION, legacy_name_warning(name, current.name()));
        }
        if let (None, Some(former)) = (get_attr(all, name), option.former_name())
            && let Some(setting) = get_attr(all, former).map(str::to_owned)
        {
            reports.tolerated_warning(FUNCTION, legacy_name_warning(former, name));
            set_attr(all, name, &setting);
        }
        let Some(setting) = get_attr(all, name).filter(|setting| !current.allows(setting)) else {
            continue;
        };
        let used_name = if all.contains_key(current.name()) { current.name() } else { name };
        let text = format!(
            "Using default value for cluster option '{used_name}' because '{setting}' is invalid"
        );
        if is_tolerated(option) {
            reports.tolerated_error(FUNCTION, text);
        } else {
            reports.config_error(FUNCTION, text);
        }
        all.remove(name);
    }
    for option in &KEPT_IF_INVALID {
        let name = option.name();
        if let Some(setting) = get_attr(all, name).filter(|setting| !option.allows(setting)) {
            reports.invalid_value(
                FUNCTION,
                format!("Invalid value '{setting}' for cluster option '{name}'"),
            );
        }
    }
}

fn legacy_name_warning(former: &str, name: &str) -> String {
    format!(
        "Support for legacy name '{former}' for cluster option '{name}' is deprecated and will be \
         removed in a future release"
    )
}

/// Warns of options that are deprecated at this feature set and are set to false.
pub(super) fn warn_of_deprecated(all: &Attrs, feature_set: FeatureSet, reports: &Reports) {
    for option in [
        cluster::ENABLE_STARTUP_PROBES,
        cluster::CONCURRENT_FENCING,
        cluster::STOP_ORPHAN_RESOURCES,
        cluster::STOP_ORPHAN_ACTIONS,
    ] {
        let current = option.at(feature_set).filter(|it| it.usage() == Usage::Deprecated);
        if let Some(current) = current.filter(|it| !it.boolean(configured(all, &option))) {
            let text = format!(
                "Support for the {} cluster property is deprecated; a future release will behave \
                 as if it were true",
                current.name()
            );
            reports.tolerated_warning("unpack_config", text);
        }
    }
}

/// Reports values that are valid but dangerous, deprecated or in conflict with other options.
pub(super) fn report_risky_settings(document: &Document, all: &Attrs, reports: &Reports) {
    const FUNCTION: &str = "unpack_config";
    let is_enabled = |option: &OptionSpec| option.boolean(configured(all, option));
    let fencing = is_enabled(&cluster::STONITH_ENABLED);
    if configured(all, &cluster::STONITH_ACTION) == Some("poweroff") {
        reports.warn_once(WarnOnce::Poweroff, FUNCTION, || {
            "Support for stonith-action of 'poweroff' is deprecated and will be removed in a \
             future release (use 'off' instead)"
                .into()
        });
    }
    let policy = choice(all, &cluster::NO_QUORUM_POLICY);
    if matches!(policy, "fence" | "suicide") && !fencing {
        let text = "Resetting no-quorum-policy to 'stop' because fencing is disabled";
        reports.config_error(FUNCTION, text);
    } else if matches!(policy, "fence" | "suicide") {
        let root = document.root();
        let panic = root.attr("no-quorum-panic").and_then(integer).unwrap_or(0) != 0;
        if panic || is_true(root.attr("have-quorum")) {
            reports.notice(FUNCTION, "On loss of quorum: Fence all remaining nodes");
        } else {
            let text = "Resetting no-quorum-policy to 'stop': cluster has never had quorum";
            reports.notice(FUNCTION, text);
        }
    } else if policy == "ignore" {
        reports.notice(FUNCTION, "On loss of quorum: Ignore");
    }
    if !is_enabled(&cluster::ENABLE_STARTUP_PROBES) {
        reports.info(FUNCTION, || "Startup probes: disabled (dangerous)".into());
    }
    if is_enabled(&cluster::HAVE_WATCHDOG) {
        reports.info(FUNCTION, || {
            "Watchdog-based self-fencing will be performed via SBD if fencing is required and \
             stonith-watchdog-timeout is nonzero"
                .into()
        });
    }
    if is_enabled(&cluster::REMOVE_AFTER_STOP) {
        reports.warn_once(WarnOnce::RemoveAfterStop, FUNCTION, || {
            "Support for the remove-after-stop cluster property is deprecated and will be removed \
             in a future release"
                .into()
        });
    }
    if !fencing || !is_enabled(&cluster::STARTUP_FENCING) {
        reports.warn_once(WarnOnce::UnseenNodesNotFenced, FUNCTION, || {
            "Blind faith: not fencing unseen nodes".into()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_values_are_reset_to_the_default() {
        let mut all = Attrs::new();
        for (name, setting) in [
            ("stonith-enabled", "maybe"),
            ("batch-limit", "many"),
            ("cluster-delay", "60s"),
            ("node-health-red", "-INFINITY"),
            ("load-threshold", "80%"),
            ("crmd-transition-delay", "2s"),
            ("whatever", "x"),
        ] {
            set_attr(&mut all, name, setting);
        }
        let reports = Reports::default();
        remove_invalid(&mut all, FeatureSet::DEFAULT, &reports);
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
        assert_eq!(get_attr(&all, "transition-delay"), Some("2s"));
        assert_eq!(
            (get_attr(&all, "stonith-enabled"), get_attr(&all, "whatever")),
            (None, Some("x"))
        );
    }
}
