//! Private `/sys`, `/run` and `/tmp` directories for agents under test.

/// Where the room's own things are.
pub const PLACE: &str = "/tmp/room";

/// Hides the host's directories. Call it only in a subprocess that has its own namespaces.
///
/// # Panics
/// When something cannot be mounted.
pub fn furnish() {
    testkit::hide(&["/sys", "/run", "/tmp"]);
    for folder in ["bin", "run", "answers"] {
        std::fs::create_dir_all(format!("{PLACE}/{folder}")).expect("a folder");
    }
}
