//! [VQ-17] Whether this node is idle when the daemon starts: Pacemaker has not run since the boot,
//! or since the previous daemon exited on an idle node.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, SystemTime};

/// Systole's executor leaves these in /run.
const EXECUTOR_FILES: [&str; 2] = ["run/pacemaker-execd.claims", "run/pacemaker-execd.children"];
/// Upstream's CIB manager writes this file whenever it starts.
const CIB_SIGNATURE: &str = "var/lib/pacemaker/cib/cib.xml.sig";
/// Has the result of [`pacemaker_files`] at the exit of a daemon whose node was idle.
const IDLE_RECORD: &str = "run/corosync.idle";

/// Whether the node is certainly idle. Removes the previous daemon's record, which a controller's
/// join would outdate.
pub(crate) fn is_idle_at_start(root: &Path) -> bool {
    let record = root.join(IDLE_RECORD);
    let recorded = fs::read_to_string(&record).ok().filter(|_| fs::remove_file(&record).is_ok());
    recorded.is_some_and(|it| Some(it) == pacemaker_files(root))
        || has_run_no_resource_manager(root)
}

/// Records that the node is idle. If that fails, the next daemon reports its state as unknown.
pub(crate) fn record_at_exit(root: &Path) {
    if let Some(files) = pacemaker_files(root) {
        let _ = fs::write(root.join(IDLE_RECORD), files);
    }
}

/// The inodes and change times of the files that a run of Pacemaker changes, as after a rollback to
/// another stack. They are compared for equality, so a clock step does not matter. `None` if one
/// cannot be examined.
fn pacemaker_files(root: &Path) -> Option<String> {
    let describe = |file: &str| match root.join(file).metadata() {
        Ok(it) => Some(format!("{file} {} {}.{:09}\n", it.ino(), it.ctime(), it.ctime_nsec())),
        Err(error) => (error.kind() == ErrorKind::NotFound).then(|| format!("{file} missing\n")),
    };
    EXECUTOR_FILES.into_iter().chain([CIB_SIGNATURE]).map(describe).collect()
}

/// Whether Pacemaker has certainly not run since the boot. This is false if a file under `root`
/// shows such a run, or cannot be examined.
fn has_run_no_resource_manager(root: &Path) -> bool {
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

    fn booted_node(name: &str) -> std::path::PathBuf {
        let root = std::env::temp_dir().join(format!("systole-{name}-{}", std::process::id()));
        for directory in ["run", "proc", "var/lib/pacemaker/cib"] {
            fs::create_dir_all(root.join(directory)).unwrap();
        }
        fs::write(root.join("proc/uptime"), "100.5 7.0\n").unwrap();
        root
    }

    #[test]
    fn a_record_counts_once_and_only_until_pacemaker_runs() {
        let root = &booted_node("idle");
        fs::create_dir(root.join(EXECUTOR_FILES[0])).unwrap();
        fs::write(root.join(CIB_SIGNATURE), "1").unwrap();
        assert!(!is_idle_at_start(root));
        record_at_exit(root);
        assert!(is_idle_at_start(root));
        assert!(!is_idle_at_start(root), "that daemon has not exited on an idle node");

        record_at_exit(root);
        fs::write(root.join("new"), "1").unwrap();
        fs::rename(root.join("new"), root.join(CIB_SIGNATURE)).unwrap();
        assert!(!is_idle_at_start(root), "another stack has run");

        fs::write(root.join(IDLE_RECORD), "").unwrap();
        assert!(!is_idle_at_start(root), "/run was full");
        fs::remove_dir_all(root).unwrap();
    }

    #[test]
    fn an_executor_or_a_recent_cib_shows_a_run() {
        let root = &booted_node("boot");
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
