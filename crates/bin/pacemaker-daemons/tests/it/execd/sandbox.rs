//! The executors under test, and the private directories that they run in.

use std::path::Path;
use std::time::{Duration, Instant};

pub(crate) use compare::execd::sandbox::REFERENCE;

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
    compare::execd::sandbox::set_up(
        &Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/execd/agents"),
    );
}

/// Waits until the executor's log contains `text`, and returns the whole log.
pub(crate) fn log_with(text: &str) -> String {
    let end = Instant::now() + Duration::from_secs(30);
    loop {
        let log = std::fs::read_to_string("/tmp/execd.log").unwrap_or_default();
        if log.contains(text) {
            return log;
        }
        assert!(Instant::now() < end, "the log lacks {text:?}:\n{log}");
        std::thread::sleep(Duration::from_millis(10));
    }
}
