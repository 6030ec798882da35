//! Defaults that a distribution chooses when it builds Pacemaker.
//!
//! The nodes of a mixed cluster must agree on them, so `cargo xtask dist` sets these variables to
//! the values of the layout's distribution. Without a variable, the default is upstream's.

/// The default of `concurrent-fencing` before Pacemaker 3.0, which made it true everywhere.
pub const CONCURRENT_FENCING: bool = is_true(option_env!("SYSTOLE_CONCURRENT_FENCING"));

/// The `resource-stickiness` that a new CIB has in its resource defaults.
pub const RESOURCE_STICKINESS: Option<&str> = option_env!("SYSTOLE_RESOURCE_STICKINESS");

/// Whether the distribution's sbd synchronizes with `pacemakerd` unless it is configured not to.
pub const SBD_SYNC: bool = is_true(option_env!("SYSTOLE_SBD_SYNC"));

const fn is_true(value: Option<&str>) -> bool {
    match value {
        Some(value) => matches!(value.as_bytes(), b"true"),
        None => false,
    }
}
