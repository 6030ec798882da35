//! Whether Pacemaker has run on this node since it booted.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use std::time::{Duration, SystemTime};

/// Systole's executor leaves these in /run.
const EXECUTOR_FILES: [&str; 2] = ["run/pacemaker-execd.claims", "run/pacemaker-execd.children"];
/// Upstream's CIB manager writes this file whenever it starts.
const CIB_SIGNATURE: &str = "var/lib/pacemaker/cib/cib.xml.sig";

/// [VQ-17] Whether Pacemaker has certainly not run since the boot. This is false if a file under
/// `root` shows such a run, or cannot be examined.
pub(crate) fn has_run_no_resource_manager(root: &Path) -> bool {
    let is_missing = |error: std::io::Error| error.kind() == ErrorKind::NotFound;
    let has_no_executor =
        EXECUTOR_FILES.iter().all(|file| root.join(file).metadata().is_err_and(is_missing));
    let is_cib_older = match root.join(CIB_SIGNATURE).metadata().and_then(|it| it.modified()) {
        Ok(modified_at) => boot_time(root).is_some_and(|boot| modified_at < boot),
        Err(error) => is_missing(error),
    };
    has_no_executor && is_cib_older
}

/// The time of the boot: the earlier of the estimate from the uptime and the creation time of /run.
/// They differ if the clock has stepped since the boot.
fn boot_time(root: &Path) -> Option<SystemTime> {
    let uptime = fs::read_to_string(root.join("proc/uptime")).ok()?;
    let uptime = Duration::try_from_secs_f64(uptime.split(' ').next()?.parse().ok()?).ok()?;
    let by_uptime = SystemTime::now().checked_sub(uptime)?;
    let by_mount = root.join("run").metadata().and_then(|it| it.created());
    Some(by_mount.map_or(by_uptime, |mounted| mounted.min(by_uptime)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_executor_or_a_recent_cib_shows_a_run() {
        let root = &std::env::temp_dir().join(format!("systole-boot-{}", std::process::id()));
        for directory in ["run", "proc", "var/lib/pacemaker/cib"] {
            fs::create_dir_all(root.join(directory)).unwrap();
        }
        fs::write(root.join("proc/uptime"), "100.5 7.0\n").unwrap();
        assert!(has_run_no_resource_manager(root));
        let signature = fs::File::create(root.join(CIB_SIGNATURE)).unwrap();
        assert!(!has_run_no_resource_manager(root));
        signature.set_modified(SystemTime::now() - Duration::from_secs(5000)).unwrap();
        assert!(has_run_no_resource_manager(root));
        fs::create_dir(root.join(EXECUTOR_FILES[0])).unwrap();
        assert!(!has_run_no_resource_manager(root));
        fs::remove_dir_all(root).unwrap();
    }
}
