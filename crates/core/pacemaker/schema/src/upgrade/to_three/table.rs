//! What changed its name or place between 2.10 and 3.0, as data.

/// Where a pair goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Target {
    /// It stays, under this name.
    Here(&'static str),
    /// Into the defaults of this element, under this name.
    Defaults(&'static str, &'static str),
    /// Nowhere.
    Gone,
}

/// One change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Rule {
    pub(super) name: &'static str,
    /// For these values only; the rules without are for all others.
    pub(super) values: Option<&'static str>,
    pub(super) target: Target,
    pub(super) new_value: Option<&'static str>,
}

const fn to(name: &'static str, new: &'static str) -> Rule {
    Rule { name, values: None, target: Target::Here(new), new_value: None }
}

const fn into(defaults: &'static str, name: &'static str, new: &'static str) -> Rule {
    Rule { name, values: None, target: Target::Defaults(defaults, new), new_value: None }
}

const fn gone(name: &'static str) -> Rule {
    Rule { name, values: None, target: Target::Gone, new_value: None }
}

const fn stopped(name: &'static str) -> Rule {
    Rule { name, values: None, target: Target::Here("target-role"), new_value: Some("Stopped") }
}

/// Failures that forbid a node at once are a threshold of one.
const fn threshold(name: &'static str, target: Target) -> Rule {
    Rule { name, values: Some("-INFINITY"), target, new_value: Some("1") }
}

const OP: &str = "op_defaults";
const RSC: &str = "rsc_defaults";
const THRESHOLD: &str = "migration-threshold";

/// Cluster options.
pub(super) const OPTIONS: &[Rule] = &[
    Rule {
        name: "cluster-infrastructure",
        values: Some("heartbeat|openais|classic openais|classic openais (with plugin)|cman"),
        target: Target::Gone,
        new_value: None,
    },
    to("cluster_recheck_interval", "cluster-recheck-interval"),
    to("dc_deadtime", "dc-deadtime"),
    into(OP, "default-action-timeout", "timeout"),
    into(OP, "default_action_timeout", "timeout"),
    gone("default-migration-threshold"),
    gone("default_migration_threshold"),
    into(RSC, "default-resource-stickiness", "resource-stickiness"),
    into(RSC, "default_resource_stickiness", "resource-stickiness"),
    threshold("default-resource-failure-stickiness", Target::Defaults(RSC, THRESHOLD)),
    gone("default-resource-failure-stickiness"),
    threshold("default_resource_failure_stickiness", Target::Defaults(RSC, THRESHOLD)),
    gone("default_resource_failure_stickiness"),
    to("election_timeout", "election-timeout"),
    gone("expected-quorum-votes"),
    into(RSC, "is-managed-default", "is-managed"),
    into(RSC, "is_managed_default", "is-managed"),
    to("no_quorum_policy", "no-quorum-policy"),
    gone("notification-agent"),
    gone("notification-recipient"),
    to("remove_after_stop", "remove-after-stop"),
    to("shutdown_escalation", "shutdown-escalation"),
    to("startup_fencing", "startup-fencing"),
    to("stonith_action", "stonith-action"),
    to("stonith_enabled", "stonith-enabled"),
    to("stop_orphan_actions", "stop-orphan-actions"),
    to("stop_orphan_resources", "stop-orphan-resources"),
    to("symmetric_cluster", "symmetric-cluster"),
    to("transition_idle_timeout", "cluster-delay"),
];

/// Parameters of resources, but `pcmk_arg_map`.
pub(super) const PARAMETERS: &[Rule] = &[
    to("pcmk_list_cmd", "pcmk_list_action"),
    to("pcmk_monitor_cmd", "pcmk_monitor_action"),
    to("pcmk_off_cmd", "pcmk_off_action"),
    to("pcmk_on_cmd", "pcmk_on_action"),
    to("pcmk_reboot_cmd", "pcmk_reboot_action"),
    to("pcmk_status_cmd", "pcmk_status_action"),
];

/// Meta-attributes of resources. Isolation wrappers are no more: a resource that
/// had one is stopped until it is put into a bundle.
pub(super) const META: &[Rule] = &[
    stopped("isolation"),
    stopped("isolation-host"),
    stopped("isolation-instance"),
    stopped("isolation-wrapper"),
    threshold("resource-failure-stickiness", Target::Here(THRESHOLD)),
    gone("resource-failure-stickiness"),
    threshold("resource_failure_stickiness", Target::Here(THRESHOLD)),
    gone("resource_failure_stickiness"),
];

/// Names that operations took from their parameters and take from their
/// meta-attributes now. (`requires` goes to the resource.)
pub(super) const OF_OPERATIONS: [&str; 7] =
    ["interval-origin", "start-delay", "enabled", "on-fail", "record-pending", "role", "timeout"];

/// The change of a pair, if there is one.
pub(super) fn rule(table: &'static [Rule], name: &str, value: &str) -> Option<&'static Rule> {
    let of_name = || table.iter().filter(move |rule| rule.name == name);
    let holds = |values: &str| format!("|{values}|").contains(&format!("|{value}|"));
    let special = of_name().find(|rule| rule.values.is_some_and(holds));
    special.or_else(|| of_name().find(|rule| rule.values.is_none()))
}
