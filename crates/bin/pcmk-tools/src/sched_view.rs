//! The settings with which every tool reads a CIB for the scheduler.

use sched_model::UnpackOptions;

/// The default view with the matcher that constraints need. The caller sets the time.
pub(crate) fn base() -> UnpackOptions {
    UnpackOptions { patterns: Some(&system_libs::regex::PosixMatcher), ..UnpackOptions::default() }
}
