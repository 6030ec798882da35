//! A hung or full log loses lines and counts them, but delays no deadline.

use std::fs::{self, OpenOptions};
use std::io::{BufRead, BufReader, Read};
use std::os::unix::net::UnixDatagram;
use std::process::Stdio;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};

use crate::daemon::{Daemon, Scratch, SmallDisk, TIMEOUT, command, wait_for};

const PERIOD: Duration = Duration::from_millis(500);
/// More lines per tick than any queue and pipe hold.
const NOISE: [&str; 2] = ["period=500", "lines=4000"];

/// Waits for several ticks, and asserts that none was late by a whole period.
fn assert_ticks_in_time(daemon: &Daemon) {
    let (before, ..) = daemon.stats();
    wait_for("ticks", || (daemon.stats().0 >= before + 4).then_some(()));
    let (_, late, _) = daemon.stats();
    assert!(late < PERIOD, "a tick was {late:?} late");
}

fn reports_loss(line: &str, name: &str) -> bool {
    line.contains("lines were lost") && line.contains(&format!("\"{name}\""))
}

#[test]
fn an_unread_stderr_does_not_block_the_daemon() {
    let mut command = command(&[&NOISE[..], &["stderr=info"]].concat());
    command.stderr(Stdio::piped());
    let mut daemon = Daemon::from(command);
    assert_ticks_in_time(&daemon);
    let mut lines = BufReader::new(daemon.take_stderr()).lines();
    assert!(lines.any(|line| reports_loss(&line.expect("text"), "stderr")));
}

#[test]
fn an_unread_pipe_as_the_log_file_does_not_block_the_daemon() {
    let scratch = Scratch::new();
    let path = scratch.at("log");
    nix::unistd::mkfifo(path.as_str(), nix::sys::stat::Mode::S_IRWXU).expect("a pipe");
    // Open both ends, so that the daemon's open does not block.
    let pipe = OpenOptions::new().read(true).write(true).open(&path).expect("the pipe");
    let daemon = Daemon::start(&[&NOISE[..], &[&format!("file={path}")]].concat());
    assert_ticks_in_time(&daemon);
    let mut lines = BufReader::new(pipe).lines();
    assert!(lines.any(|line| reports_loss(&line.expect("text"), "file")));
}

#[test]
fn a_pipe_without_a_reader_hangs_already_at_open() {
    let scratch = Scratch::new();
    let path = scratch.at("log");
    nix::unistd::mkfifo(path.as_str(), nix::sys::stat::Mode::S_IRWXU).expect("a pipe");
    let mut daemon = Daemon::start(&[&NOISE[..], &[&format!("file={path}")]].concat());
    assert_ticks_in_time(&daemon);
    // The hung log does not delay the exit either.
    daemon.send("exit 0");
    assert!(daemon.wait().success());
}

#[test]
fn a_log_on_a_full_disk() {
    let disk = SmallDisk::new(256);
    let path = disk.at("log");
    disk.fill();
    let daemon = Daemon::start(&[&NOISE[..], &[&format!("file={path}")]].concat());
    assert_ticks_in_time(&daemon);
    disk.empty();
    wait_for("the report of lost lines", || {
        let text = fs::read(&path).ok()?;
        String::from_utf8_lossy(&text).lines().any(|line| reports_loss(line, "file")).then_some(())
    });
}

#[test]
fn a_system_logger_and_a_journal_that_do_not_read() {
    for name in ["syslog", "journal"] {
        let scratch = Scratch::new();
        let path = scratch.at("socket");
        let logger = UnixDatagram::bind(&path).expect("a socket");
        logger.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
        let daemon = Daemon::start(&[&NOISE[..], &[&format!("{name}={path}")]].concat());
        assert_ticks_in_time(&daemon);
        let mut buffer = vec![0; 65_536];
        let mut next = || {
            let len = logger.recv(&mut buffer).expect("a line");
            String::from_utf8_lossy(&buffer[..len]).into_owned()
        };
        let first = next();
        let pid = daemon.pid();
        match name {
            "syslog" => {
                assert!(first.starts_with("<30>"), "{first}");
                assert!(first.contains(&format!(" host-testd[{pid}]: info: ")), "{first}");
            }
            _ => {
                assert!(first.starts_with("PRIORITY=6\nSYSLOG_IDENTIFIER=host-testd\n"), "{first}");
                assert!(first.contains(&format!("\nSYSLOG_PID={pid}\n")), "{first}");
                assert!(first.contains("\nMESSAGE="), "{first}");
            }
        }
        while !reports_loss(&next(), name) {}
    }
}

#[test]
fn logging_resumes_after_syslog_restarts() {
    let scratch = Scratch::new();
    let path = scratch.at("socket");
    let daemon = Daemon::start(&[&format!("syslog={path}")]);
    daemon.send("log 3");
    assert_eq!(daemon.request("hello"), "hello");
    for _ in 0..2 {
        let logger = UnixDatagram::bind(&path).expect("a socket");
        logger.set_read_timeout(Some(Duration::from_millis(20))).expect("a timeout");
        wait_for("a line", || {
            daemon.send("log 1");
            logger.recv(&mut [0; 1000]).ok()
        });
        drop(logger);
        fs::remove_file(&path).expect("the socket");
    }
}

#[test]
fn observations_are_lines_of_the_schema() {
    let scratch = Scratch::new();
    let path = scratch.at("observations");
    let mut daemon = Daemon::start(&[&format!("observe={path}")]);
    daemon.send("mark one");
    daemon.send("mark two");
    daemon.send("exit 0");
    assert!(daemon.wait().success());
    let text = fs::read_to_string(&path).expect("the file");
    let observations: Vec<sansio::observe::Observation> =
        text.lines().map(|line| line.parse().expect("an observation")).collect();
    assert_eq!(observations.len(), 2);
    assert_eq!(observations[1].node, sansio::observe::Node(1));
    assert_eq!(observations[1].event, sansio::observe::Event::Mark { text: "mark two".into() });
    assert!(
        observations[0].at <= observations[1].at && observations[0].at > 1_700_000_000_000_000_000
    );
}

/// The queued lines are flushed to stderr before the daemon exits.
#[test]
fn the_log_is_flushed_at_exit() {
    let mut command = command(&["stderr=info"]);
    command.stderr(Stdio::piped());
    let mut daemon = Daemon::from(command);
    daemon.send("log 100");
    daemon.send("exit 4");
    let mut text = String::new();
    daemon.take_stderr().read_to_string(&mut text).expect("text");
    assert_eq!(daemon.wait().code(), Some(4));
    assert!(text.contains("line 99 of tick 0"), "{text}");
    assert!(text.trim_end().ends_with("Exiting with status 4"), "{text}");
}

#[test]
fn a_line_has_the_whole_host_name_and_a_child_s_error_output() {
    unshare(CloneFlags::CLONE_NEWUTS).expect("a namespace needs root");
    nix::unistd::sethostname("n1.example.org").expect("a host name");
    let scratch = Scratch::new();
    let path = scratch.at("log");
    let daemon = Daemon::start(&[&format!("file={path}")]);
    daemon.request("spawn 1 9999 9 - /bin/cat /no/such");
    let line = wait_for("the child's error output is logged", || {
        let text = fs::read_to_string(&path).ok()?;
        text.lines().find(|line| line.contains("/no/such")).map(str::to_owned)
    });
    assert!(line.contains(" n1.example.org host-testd "), "{line}");
    assert!(line.contains("] error output [ "), "{line}");
}

#[test]
fn a_running_daemon_follows_a_change_of_time_zone() {
    // The disk is in a mount namespace of this thread, where it can replace /etc.
    let etc = SmallDisk::new(1024);
    let none = None::<&str>;
    mount(Some(etc.path()), "/etc", none, MsFlags::MS_BIND, none).expect("a private /etc");
    let set_zone = |zone: &str| {
        fs::copy(format!("/usr/share/zoneinfo/{zone}"), etc.at("new")).expect("tzdata");
        fs::rename(etc.at("new"), etc.at("localtime")).expect("renamed");
    };
    set_zone("UTC");
    let log = etc.at("log");
    let mut command = command(&[&format!("file={log}")]);
    command.env_remove("TZ");
    let daemon = Daemon::from(command);
    for (zone, offset_min) in [("UTC", 0), ("Asia/Kolkata", 330), ("Asia/Tokyo", 540)] {
        set_zone(zone);
        wait_for(&format!("a line has the time of {zone}"), || {
            fs::write(&log, "").expect("truncated");
            daemon.send("log 1");
            let text = wait_for("a line", || {
                fs::read_to_string(&log).ok().filter(|text| text.contains("line 0"))
            });
            let utc_s = SystemTime::now().duration_since(UNIX_EPOCH).expect("a time").as_secs();
            let minute = (utc_s / 60 + offset_min) % 1440;
            text.contains(&format!(" {:02}:{:02}:", minute / 60, minute % 60)).then_some(())
        });
    }
}
