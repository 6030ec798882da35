//! The tables of nvpairs that are renamed, moved or dropped between schema 2.10 and 3.0.

/// What happens to a pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// It stays in its set, under this name.
    Rename(&'static str),
    /// It moves to this defaults section, under this name.
    MoveToDefaults(&'static str, &'static str),
    /// It is dropped.
    Drop,
}

/// The change to the nvpairs with one name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Migration {
    pub(super) name: &'static str,
    /// The values that the migration applies to, separated by `|`. A migration without values
    /// applies to all others.
    pub(super) values: Option<&'static str>,
    pub(super) action: Action,
    pub(super) new_value: Option<&'static str>,
}

const fn renamed(name: &'static str, new: &'static str) -> Migration {
    Migration { name, values: None, action: Action::Rename(new), new_value: None }
}

const fn moved(defaults: &'static str, name: &'static str, new: &'static str) -> Migration {
    Migration { name, values: None, action: Action::MoveToDefaults(defaults, new), new_value: None }
}

const fn dropped(name: &'static str) -> Migration {
    Migration { name, values: None, action: Action::Drop, new_value: None }
}

const fn stopped(name: &'static str) -> Migration {
    Migration {
        name,
        values: None,
        action: Action::Rename("target-role"),
        new_value: Some("Stopped"),
    }
}

/// A failure stickiness of `-INFINITY` becomes a migration threshold of 1.
const fn threshold(name: &'static str, action: Action) -> Migration {
    Migration { name, values: Some("-INFINITY"), action, new_value: Some("1") }
}

const OP: &str = "op_defaults";
const RSC: &str = "rsc_defaults";
const THRESHOLD: &str = "migration-threshold";

/// Cluster options.
pub(super) const OPTIONS: &[Migration] = &[
    Migration {
        name: "cluster-infrastructure",
        values: Some("heartbeat|openais|classic openais|classic openais (with plugin)|cman"),
        action: Action::Drop,
        new_value: None,
    },
    renamed("cluster_recheck_interval", "cluster-recheck-interval"),
    renamed("dc_deadtime", "dc-deadtime"),
    moved(OP, "default-action-timeout", "timeout"),
    moved(OP, "default_action_timeout", "timeout"),
    dropped("default-migration-threshold"),
    dropped("default_migration_threshold"),
    moved(RSC, "default-resource-stickiness", "resource-stickiness"),
    moved(RSC, "default_resource_stickiness", "resource-stickiness"),
    threshold("default-resource-failure-stickiness", Action::MoveToDefaults(RSC, THRESHOLD)),
    dropped("default-resource-failure-stickiness"),
    threshold("default_resource_failure_stickiness", Action::MoveToDefaults(RSC, THRESHOLD)),
    dropped("default_resource_failure_stickiness"),
    renamed("election_timeout", "election-timeout"),
    dropped("expected-quorum-votes"),
    moved(RSC, "is-managed-default", "is-managed"),
    moved(RSC, "is_managed_default", "is-managed"),
    renamed("no_quorum_policy", "no-quorum-policy"),
    dropped("notification-agent"),
    dropped("notification-recipient"),
    renamed("remove_after_stop", "remove-after-stop"),
    renamed("shutdown_escalation", "shutdown-escalation"),
    renamed("startup_fencing", "startup-fencing"),
    renamed("stonith_action", "stonith-action"),
    renamed("stonith_enabled", "stonith-enabled"),
    renamed("stop_orphan_actions", "stop-orphan-actions"),
    renamed("stop_orphan_resources", "stop-orphan-resources"),
    renamed("symmetric_cluster", "symmetric-cluster"),
    renamed("transition_idle_timeout", "cluster-delay"),
];

/// Resource parameters, except for `pcmk_arg_map`.
pub(super) const PARAMETERS: &[Migration] = &[
    renamed("pcmk_list_cmd", "pcmk_list_action"),
    renamed("pcmk_monitor_cmd", "pcmk_monitor_action"),
    renamed("pcmk_off_cmd", "pcmk_off_action"),
    renamed("pcmk_on_cmd", "pcmk_on_action"),
    renamed("pcmk_reboot_cmd", "pcmk_reboot_action"),
    renamed("pcmk_status_cmd", "pcmk_status_action"),
];

/// Resource meta-attributes. Isolation wrappers are not supported, so a resource that had one is
/// stopped until the administrator puts it into a bundle.
pub(super) const META: &[Migration] = &[
    stopped("isolation"),
    stopped("isolation-host"),
    stopped("isolation-instance"),
    stopped("isolation-wrapper"),
    threshold("resource-failure-stickiness", Action::Rename(THRESHOLD)),
    dropped("resource-failure-stickiness"),
    threshold("resource_failure_stickiness", Action::Rename(THRESHOLD)),
    dropped("resource_failure_stickiness"),
];

/// The names that move from an operation's instance attributes to its meta-attributes. `requires`
/// moves to the resource instead.
pub(super) const OPERATION_META: [&str; 7] =
    ["interval-origin", "start-delay", "enabled", "on-fail", "record-pending", "role", "timeout"];

/// Finds the migration for a pair. A migration that lists the pair's value takes precedence over
/// one that lists no values.
pub(super) fn find_migration(
    table: &'static [Migration],
    name: &str,
    value: &str,
) -> Option<&'static Migration> {
    let of_name = || table.iter().filter(move |migration| migration.name == name);
    let lists_value = |values: &str| format!("|{values}|").contains(&format!("|{value}|"));
    let specific = of_name().find(|migration| migration.values.is_some_and(lists_value));
    specific.or_else(|| of_name().find(|migration| migration.values.is_none()))
}
