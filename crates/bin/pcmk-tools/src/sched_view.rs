//! The settings with which every tool reads a CIB for the scheduler.

use sched_model::View;

/// The default view with the matcher that constraints need. The caller sets the time.
pub(crate) fn base() -> View {
    View { patterns: Some(&system_libs::regex::Extended), ..View::default() }
}
