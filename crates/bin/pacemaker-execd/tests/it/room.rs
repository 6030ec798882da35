//! The executors under test, and the private directories that they run in.

use std::path::Path;

pub(crate) use exec_compare::room::REFERENCE;

/// Systole's executor.
pub(crate) const OURS: &str = env!("CARGO_BIN_EXE_pacemaker-execd");

/// Runs the body of a test in private namespaces that have the test agents installed.
pub(crate) fn isolated(body: impl FnOnce()) {
    testkit::isolated(|| {
        furnish();
        body();
    });
}

/// Hides the host's directories and installs the test agents. Call it only in a subprocess
/// that has its own namespaces.
pub(crate) fn furnish() {
    exec_compare::room::furnish(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/agents"));
}
