//! Replaying the daemon's flight recording makes the core produce the same outputs.

use std::path::PathBuf;

use membership::{Membership, Setup};
use recorder::replay::{replay, segments};

use crate::node::{SYSTOLE, before_start, printed};

/// A run with clients, a reload and a clean shutdown.
const SESSION: &str = r#"
export SYSTOLE_RECORDING="$RECORDING"
start
corosync-quorumtool -s >/dev/null
corosync-cmapctl -s test.key str value
corosync-cmapctl -g test.key
corosync-cpgtool >/dev/null
corosync-cfgtool -R
corosync-cfgtool -H
wait_until test ! -e /run/corosync.pid
echo ended
"#;

#[test]
fn a_recording_of_the_daemon_replays_to_the_same_outputs() {
    let directory = ScratchDirectory::new();
    let session = format!("RECORDING={}\n{SESSION}", directory.0.display());
    assert!(printed(&before_start(SYSTOLE, &session)).contains("ended"));
    let files = segments(&directory.0).expect("a recording");
    let make = |now, setup: &[u8]| Ok(Membership::new(now, Setup::decode(setup)?)?);
    let report = replay(&files, make, |_| {});
    assert!(report.is_same(), "{:?}", report.differences);
    assert!(report.inputs > 30 && report.verified > 0, "{report:?}");
}

struct ScratchDirectory(PathBuf);

impl ScratchDirectory {
    fn new() -> Self {
        let name = format!("recording-{}", std::process::id());
        let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
        std::fs::create_dir_all(&path).expect("a scratch directory");
        Self(path)
    }
}

impl Drop for ScratchDirectory {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}
