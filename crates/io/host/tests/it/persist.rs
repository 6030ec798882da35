//! Durable files.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::daemon::{Daemon, Scratch, SmallDisk};

#[test]
fn persisted_data_reaches_the_file() {
    let scratch = Scratch::new();
    let state = scratch.path().to_str().expect("UTF-8");
    let mut daemon = Daemon::start(&[&format!("state={state}")]);
    assert_eq!(daemon.request("persist 1 sequence 5"), "persisted 1");
    let path = scratch.path().join("sequence");
    assert_eq!(fs::read_to_string(&path).expect("the file"), "xxxxx");
    assert_eq!(fs::metadata(&path).expect("the file").permissions().mode() & 0o777, 0o600);
    assert_eq!(daemon.request("persist 2 sequence 0"), "persisted 2");
    assert_eq!(daemon.request("persist 3 ../escape 5"), "unpersisted 3 22");
    // A request just before the exit is still written.
    daemon.send("persist 4 last 7");
    daemon.send("exit 0");
    assert!(daemon.wait().success());
    assert_eq!(fs::read_to_string(scratch.path().join("last")).expect("the file"), "xxxxxxx");
}

#[test]
fn a_write_to_a_full_disk_fails_and_keeps_the_old_file() {
    let disk = SmallDisk::new(64);
    let state = disk.path().to_str().expect("UTF-8");
    let daemon = Daemon::start(&[&format!("state={state}")]);
    assert_eq!(daemon.request("persist 1 sequence 5"), "persisted 1");
    disk.fill();
    assert_eq!(daemon.request("persist 2 sequence 30000"), "unpersisted 2 28");
    assert_eq!(fs::read_to_string(disk.path().join("sequence")).expect("the old one"), "xxxxx");
    let names = fs::read_dir(disk.path()).expect("readable").count();
    assert_eq!(names, 2, "the file and the ballast, no temporary one");
    disk.empty();
    assert_eq!(daemon.request("persist 3 sequence 30000"), "persisted 3");
}

#[test]
fn persisting_without_a_state_directory_fails() {
    let daemon = Daemon::start(&[]);
    assert_eq!(daemon.request("persist 1 sequence 5"), "unpersisted 1 20");
    let scratch = Scratch::new();
    fs::create_dir(scratch.at("state")).expect("it is there at the start");
    let daemon = Daemon::start(&[&format!("state={}", scratch.at("state"))]);
    fs::remove_dir(scratch.at("state")).expect("and then it is not");
    assert_eq!(daemon.request("persist 1 sequence 5"), "unpersisted 1 2");
    fs::create_dir(scratch.at("state")).expect("it comes back");
    assert_eq!(daemon.request("persist 2 sequence 5"), "persisted 2");
}

#[test]
fn steps_are_executed_in_the_state_directory() {
    let disk = SmallDisk::new(64);
    let state = disk.path().to_str().expect("UTF-8");
    let mut daemon = Daemon::start(&[&format!("state={state}")]);
    assert_eq!(daemon.request("files 1 0 cib.xml 5"), "files 1 done");
    let path = disk.path().join("cib.xml");
    assert_eq!(fs::read_to_string(&path).expect("the file"), "xxxxx");
    assert_eq!(fs::metadata(&path).expect("the file").permissions().mode() & 0o777, 0o640);
    assert_eq!(daemon.request("files 2 1 ../escape 5"), "files 2 failed 0 System(22)");
    assert_eq!(daemon.request("files 3 9 cib.xml 5"), "files 3 failed 0 System(22)");
    disk.fill();
    assert_eq!(daemon.request("files 4 0 cib.xml 30000"), "files 4 failed 0 System(28)");
    assert_eq!(fs::read_to_string(&path).expect("the old one"), "xxxxx");
    disk.empty();
    // A second daemon finds the directory locked.
    let second = Daemon::start(&[&format!("state={state}")]);
    assert_eq!(second.request("files 5 0 cib.xml 5"), "files 5 failed 0 System(11)");
    // A request just before the exit is still executed.
    daemon.send("files 6 1 last 7");
    daemon.send("exit 0");
    assert!(daemon.wait().success());
    assert_eq!(fs::read_to_string(disk.path().join("last")).expect("the file"), "xxxxxxx");
    assert_eq!(second.request("files 7 0 cib.xml 6"), "files 7 done");
}
