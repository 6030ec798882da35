//! Private `/sys`, `/run` and `/tmp` directories for agents under test.

/// The directory for the fake programs, their replies and the agents' state.
pub const SANDBOX_DIR: &str = "/tmp/room";

/// Hides the host's directories. Call it only in a subprocess that has its own namespaces.
///
/// # Panics
/// When something cannot be mounted.
pub fn set_up_sandbox() {
    testkit::hide(&["/sys", "/run", "/tmp"]);
    for directory in ["bin", "run", "answers"] {
        std::fs::create_dir_all(format!("{SANDBOX_DIR}/{directory}")).expect("a folder");
    }
}
