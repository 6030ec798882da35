//! Light nodes on a host with mounts of its own, as Docker, podman, snaps and `ip netns` leave.

use std::fs;
use std::process::Command;

use lab::Spec;
use nix::sched::{CloneFlags, unshare};

use crate::support::program;

/// Mounts in a private namespace; `$0` is an empty directory on the disk that holds the labs.
const MOUNTS: &str = r#"
    for directory in /run /mnt; do mount -t tmpfs test $directory; done
    ip netns add named
    for target in /run/bound /run/lock "/mnt/with space" /mnt/covered/below; do
        mkdir -p "$target"
        mount --bind "$0" "$target"
    done
    mount -t tmpfs test /mnt/covered
    mount --bind "$0" /var/tmp
    mount --bind /tmp /tmp
"#;

#[test]
fn a_node_boots_over_covered_mounts_and_cannot_write_to_the_others() {
    let _machine = lab::layout::MachineLock::acquire().unwrap();
    let disk = lab::layout::root().unwrap().with_extension(format!("{}", std::process::id()));
    fs::create_dir_all(&disk).unwrap();
    // Only this thread and its children see the mounts.
    let in_namespace = || {
        unshare(CloneFlags::CLONE_NEWNS).unwrap();
        testkit::keeping_checkout(|| {
            let status = Command::new("sh").args(["-ec", MOUNTS]).arg(&disk).status();
            assert!(status.unwrap().success());
        });
        let lab = lab::Lab::start(program(), None, Spec::new(1)).unwrap();
        lab.run_in(1, &["touch", "/run/lock/own", "/tmp/own", "/var/tmp/own"]).unwrap();
        let refused = lab.run_in(1, &["touch", "/mnt/with space/file"]).unwrap_err();
        assert!(refused.contains("Read-only file system"), "{refused}");
    };
    let result = std::thread::scope(|scope| scope.spawn(in_namespace).join());
    let written = ["own", "file"].iter().filter(|name| disk.join(name).exists()).count();
    fs::remove_dir_all(&disk).unwrap();
    result.unwrap();
    assert_eq!(written, 0, "the node wrote to the host's disk");
}
