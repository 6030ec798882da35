//! Exit statuses of resource agents: the OCF standard's, and those that Pacemaker adds.
//!
//! An agent can exit with any number, and the history records it, so these are plain integers.

use crate::FeatureSet;
use crate::codes::ExitCode;

/// Success. For a monitor, the resource is active.
pub const OK: i32 = 0;
/// A generic failure.
pub const UNKNOWN_ERROR: i32 = 1;
/// A parameter is invalid on this node.
pub const INVALID_PARAM: i32 = 2;
/// The agent does not implement the action.
pub const UNIMPLEMENT_FEATURE: i32 = 3;
/// The agent lacks the privileges for the action.
pub const INSUFFICIENT_PRIV: i32 = 4;
/// The agent, or software that it needs, is not installed.
pub const NOT_INSTALLED: i32 = 5;
/// A parameter is invalid on every node.
pub const NOT_CONFIGURED: i32 = 6;
/// The resource is cleanly stopped.
pub const NOT_RUNNING: i32 = 7;
/// The resource is active and promoted.
pub const PROMOTED: i32 = 8;
/// The resource has failed and may be promoted.
pub const FAILED_PROMOTED: i32 = 9;
/// The resource is active but likely to fail.
pub const DEGRADED: i32 = 190;
/// The resource is promoted but likely to fail.
pub const DEGRADED_PROMOTED: i32 = 191;
/// The action is pending and has no exit status yet.
pub const UNKNOWN: i32 = 193;

/// The exit status that a degraded resource would have if it were healthy.
pub fn without_degradation(rc: i32) -> i32 {
    match rc {
        DEGRADED => OK,
        DEGRADED_PROMOTED => PROMOTED,
        other => other,
    }
}

/// An exit status as logs and tools print it (`services_ocf_exitcode_str` in Pacemaker 2.1.9,
/// built without the deprecated statuses).
pub fn agent_status_text(status: i32) -> &'static str {
    match status {
        OK => "ok",
        UNKNOWN_ERROR => "error",
        INVALID_PARAM => "invalid parameter",
        UNIMPLEMENT_FEATURE => "unimplemented feature",
        INSUFFICIENT_PRIV => "insufficient privileges",
        NOT_INSTALLED => "not installed",
        NOT_CONFIGURED => "not configured",
        NOT_RUNNING => "not running",
        PROMOTED => "promoted",
        FAILED_PROMOTED => "promoted (failed)",
        DEGRADED => "OCF_DEGRADED",
        DEGRADED_PROMOTED => "promoted (degraded)",
        _ => "unknown",
    }
}

/// An exit status as tools and alerts report it in a cluster with this feature set.
pub fn agent_status_text_at(feature_set: FeatureSet, status: i32) -> &'static str {
    if feature_set.has_pacemaker_3_wording() {
        ExitCode(status).text()
    } else {
        agent_status_text(status)
    }
}
