//! The values that the generator gives to each option. Options that shape the cluster, such as
//! `promotable` and `remote-node`, are set where that part is drawn.

pub(super) type Choice = (&'static str, &'static [&'static str]);

const TRUE: &[&str] = &["true"];
const FALSE: &[&str] = &["false"];
const SERIES: &[&str] = &["-1", "0", "1"];
const RETRIES: &[&str] = &["0", "1", "5"];
const TIMEOUTS: &[&str] = &["45s", "2min"];

pub(super) const PROPERTIES: &[Choice] = &[
    ("batch-limit", &["1", "2", "-1", "1000000"]),
    ("cluster-delay", &["10s", "3min"]),
    ("cluster-ipc-limit", &["1", "1000000"]),
    ("cluster-name", &["other"]),
    ("cluster-recheck-interval", &["0", "45s", "2min"]),
    ("concurrent-fencing", &["true", "false"]),
    ("dc-deadtime", &["1s", "1min"]),
    ("election-timeout", &["5s", "3min"]),
    ("enable-acl", TRUE),
    ("enable-startup-probes", FALSE),
    ("fence-reaction", &["stop", "panic"]),
    ("fence-remote-without-quorum", TRUE),
    ("join-finalization-timeout", &["30s", "1h"]),
    ("join-integration-timeout", &["10s", "5min"]),
    ("load-threshold", &["0%", "1%", "1000%"]),
    ("maintenance-mode", TRUE),
    ("migration-limit", &["0", "1"]),
    ("no-quorum-policy", &["stop", "freeze", "ignore", "demote", "fence", "suicide"]),
    ("node-action-limit", &["1", "1000"]),
    ("node-pending-timeout", &["20s", "2h"]),
    ("pe-error-series-max", SERIES),
    ("pe-input-series-max", SERIES),
    ("pe-warn-series-max", SERIES),
    ("priority-fencing-delay", &["1s", "15s"]),
    ("remove-after-stop", TRUE),
    ("shutdown-escalation", &["10s", "1h"]),
    ("shutdown-lock", TRUE),
    ("shutdown-lock-limit", &["1s", "30s"]),
    ("start-failure-is-fatal", FALSE),
    ("startup-fencing", FALSE),
    ("stonith-action", &["reboot", "off", "poweroff"]),
    ("stonith-enabled", FALSE),
    ("stonith-max-attempts", &["1", "INFINITY"]),
    ("stonith-timeout", TIMEOUTS),
    ("stop-all-resources", TRUE),
    ("stop-orphan-actions", FALSE),
    ("stop-orphan-resources", FALSE),
    ("transition-delay", &["100ms", "5s"]),
];

pub(super) const HEALTH_STRATEGIES: &[&str] =
    &["none", "migrate-on-red", "only-green", "progressive", "custom"];

pub(super) const HEALTH_SCORES: &[Choice] = &[
    ("node-health-base", &["1", "INFINITY"]),
    ("node-health-green", &["10", "INFINITY"]),
    ("node-health-red", &["-100", "-INFINITY"]),
    ("node-health-yellow", &["-1", "-INFINITY"]),
];

pub(super) const META: &[Choice] = &[
    ("allow-migrate", TRUE),
    ("allow-unhealthy-nodes", TRUE),
    ("container-attribute-target", &["host"]),
    ("critical", FALSE),
    ("failure-timeout", &["1s", "20s", "1h"]),
    ("is-managed", FALSE),
    ("maintenance", TRUE),
    ("migration-threshold", &["0", "1", "2", "INFINITY"]),
    ("multiple-active", &["block", "stop_only", "stop_start", "stop_unexpected"]),
    ("priority", &["1", "INFINITY", "-INFINITY"]),
    ("requires", &["nothing", "quorum", "fencing", "unfencing"]),
    ("resource-stickiness", &["0", "1", "1000", "INFINITY"]),
    ("target-role", &["Stopped", "Started", "Unpromoted", "Promoted"]),
];

pub(super) const CLONE_META: &[Choice] = &[
    ("clone-max", &["0", "1", "2", "10"]),
    ("clone-min", &["1", "2"]),
    ("clone-node-max", &["1", "2"]),
    ("globally-unique", TRUE),
    ("ordered", TRUE),
    ("promoted-max", &["0", "2"]),
    ("promoted-node-max", &["1", "2"]),
];

pub(super) const GUEST_META: &[Choice] = &[
    ("remote-allow-migrate", &["true", "false"]),
    ("remote-connect-timeout", &["20s", "90s"]),
    ("remote-port", &["3121"]),
];

pub(super) const OPERATIONS: &[Choice] = &[
    ("enabled", &["true", "false"]),
    ("interval-origin", &["2026-01-01 00:00:03Z"]),
    (
        "on-fail",
        &["ignore", "block", "demote", "stop", "restart", "standby", "fence", "restart-container"],
    ),
    ("record-pending", &["true", "false"]),
    ("start-delay", &["1ms", "8s"]),
    ("timeout", &["15s", "5min"]),
];

/// The fence agent accepts `do-ACTION` for each action.
pub(super) const DEVICES: &[Choice] = &[
    ("pcmk_action_limit", &["-1", "2"]),
    ("pcmk_delay_base", &["1s", "n1:10s"]),
    ("pcmk_delay_max", &["1s", "15s"]),
    ("pcmk_host_argument", &["plug", "none"]),
    ("pcmk_host_check", &["dynamic-list", "static-list", "status", "none"]),
    ("pcmk_host_map", &["each node to its name"]),
    ("pcmk_list_action", &["do-list"]),
    ("pcmk_list_retries", RETRIES),
    ("pcmk_list_timeout", TIMEOUTS),
    ("pcmk_monitor_action", &["do-monitor", "list"]),
    ("pcmk_monitor_retries", RETRIES),
    ("pcmk_monitor_timeout", TIMEOUTS),
    ("pcmk_off_action", &["do-off"]),
    ("pcmk_off_retries", RETRIES),
    ("pcmk_off_timeout", TIMEOUTS),
    ("pcmk_on_action", &["do-on"]),
    ("pcmk_on_retries", RETRIES),
    ("pcmk_on_timeout", TIMEOUTS),
    ("pcmk_reboot_action", &["do-reboot", "off"]),
    ("pcmk_reboot_retries", RETRIES),
    ("pcmk_reboot_timeout", TIMEOUTS),
    ("pcmk_status_action", &["do-status"]),
    ("pcmk_status_retries", RETRIES),
    ("pcmk_status_timeout", TIMEOUTS),
];
