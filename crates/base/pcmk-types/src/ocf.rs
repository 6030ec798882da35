//! What agents of resources end with.

/// What an agent's exit status means, by the OCF standard and what Pacemaker
/// adds to it.
///
/// Source: `services_ocf_exitcode_str()` of Pacemaker 2.1.9, as its own programs are built: without
/// the names of statuses that old versions had.
pub fn agent_status_text(status: i32) -> &'static str {
    match status {
        0 => "ok",
        1 => "error",
        2 => "invalid parameter",
        3 => "unimplemented feature",
        4 => "insufficient privileges",
        5 => "not installed",
        6 => "not configured",
        7 => "not running",
        8 => "promoted",
        9 => "promoted (failed)",
        190 => "OCF_DEGRADED",
        191 => "promoted (degraded)",
        _ => "unknown",
    }
}
