//! Child processes: how they are started, bounded, killed and reported.

use std::fs;
use std::io::Write;
use std::process::Stdio;
use std::time::Duration;

use nix::sys::signal::Signal;

use crate::daemon::{Daemon, Scratch, TIMEOUT, command, status_field, wait_for};

/// The MD5 digest of "geheim".
const DIGEST_OF_GEHEIM: &str = "e8636ea013e682faf61f56ce1cb1ab5c";

/// A shell command for the test core, which splits commands at spaces. It turns no-break spaces
/// back into spaces.
fn shell(script: &str) -> String {
    format!("/bin/sh -c {}", script.replace(' ', "\u{a0}"))
}

#[test]
fn status_output_and_environment() {
    let daemon = Daemon::start(&[]);
    assert_eq!(daemon.request("spawn 1 9999 99 - /bin/echo hello"), "child 1 exited 0 hello\n");
    let request =
        |id: u32, script: &str| daemon.request(&format!("spawn {id} 9999 99 - {}", shell(script)));
    assert_eq!(request(2, "exit 7"), "child 2 exited 7 ");
    assert_eq!(request(3, "kill -9 $$"), "child 3 signalled 9");
    assert_eq!(daemon.request("spawn 4 9999 99 - /usr/bin/env"), "child 4 exited 0 TESTER=yes\n");
    assert_eq!(daemon.request("spawn 5 9999 99 fed /bin/cat"), "child 5 exited 0 fed");
    assert_eq!(daemon.request("spawn 6 9999 4 - /bin/echo much too long"), "child 6 exited 0 much");
}

#[test]
fn a_failed_spawn_reports_its_errno() {
    let daemon = Daemon::start(&[]);
    let enoent = libc(nix::errno::Errno::ENOENT);
    let einval = libc(nix::errno::Errno::EINVAL);
    assert_eq!(daemon.request("spawn 1 9999 9 - /no/such"), format!("child 1 failed {enoent}"));
    assert_eq!(daemon.request("spawn 2 9999 9 - true"), format!("child 2 failed {einval}"));
    let eacces = libc(nix::errno::Errno::EACCES);
    assert_eq!(daemon.request("spawn 3 9999 9 - /etc/passwd"), format!("child 3 failed {eacces}"));
}

fn libc(errno: nix::errno::Errno) -> i32 {
    errno as i32
}

#[test]
fn a_timeout_kills_the_whole_group_even_if_it_ignores_sigterm() {
    let daemon = Daemon::start(&[]);
    let scratch = Scratch::new();
    let pids = scratch.at("pids");
    let script =
        format!("trap '' TERM; (trap '' TERM; sleep 60) & echo $$ $! > {pids}; wait; wait");
    let started = std::time::Instant::now();
    assert_eq!(
        daemon.request(&format!("spawn 1 2000 9 - {}", shell(&script))),
        "child 1 timed-out"
    );
    assert!(started.elapsed().as_millis() >= 2000);
    assert!(started.elapsed() < TIMEOUT);
    assert_gone(&fs::read_to_string(&pids).expect("two pids"));
}

/// A daemon that was suspended or swapped out must not report false timeouts.
#[test]
fn a_child_that_exits_during_a_daemon_pause_does_not_time_out() {
    let daemon = Daemon::start(&[]);
    let scratch = Scratch::new();
    let children = 1..9;
    let start = |child: u32| {
        let gate = scratch.pipe(&child.to_string());
        daemon.send(&format!("spawn {child} 3000 9 - /bin/cat {gate}"));
        gate
    };
    let gates: Vec<_> = children.clone().map(start).collect();
    let hold = |gate| fs::File::options().write(true).open(gate).expect("the child reads it");
    let held: Vec<_> = gates.iter().map(hold).collect();
    daemon.stop();
    drop(held);
    std::thread::sleep(Duration::from_millis(3100));
    daemon.signal(Signal::SIGCONT);
    for _ in children {
        let reply = daemon.receive();
        assert!(reply.ends_with("exited 0 "), "{reply:?}");
    }
}

/// Makes the next child's secret a FIFO, which blocks its start as hung storage would.
fn secret_in_a_pipe(daemon: &Daemon, scratch: &Scratch) -> String {
    let pipe = scratch.pipe("password");
    fs::write(format!("{pipe}.sign"), DIGEST_OF_GEHEIM).expect("written");
    daemon.send(&format!("care secret={pipe}"));
    pipe
}

#[test]
fn a_daemon_pause_during_a_spawn_causes_no_timeout() {
    let daemon = Daemon::start(&[]);
    let scratch = Scratch::new();
    let pipe = secret_in_a_pipe(&daemon, &scratch);
    daemon.send("spawn 1 3000 9 - /bin/true");
    // This open returns once the start has begun to read the secret.
    let mut secret = fs::File::options().write(true).open(pipe).expect("a pipe");
    daemon.stop();
    std::thread::sleep(Duration::from_millis(3100));
    secret.write_all(b"geheim\n").expect("written");
    daemon.signal(Signal::SIGCONT);
    assert_eq!(daemon.receive(), "child 1 exited 0 ");
}

#[test]
fn a_start_that_hangs_times_out() {
    let daemon = Daemon::start(&[]);
    let scratch = Scratch::new();
    secret_in_a_pipe(&daemon, &scratch);
    assert_eq!(daemon.request("spawn 1 350 9 - /bin/true"), "child 1 timed-out");
}

#[test]
fn a_kill_takes_the_whole_group_at_once() {
    let daemon = Daemon::start(&[]);
    let scratch = Scratch::new();
    let pids = scratch.at("pids");
    daemon.send(&format!(
        "spawn 1 60000 9 - {}",
        shell(&format!("sleep 60 & echo $$ $! > {pids}; wait"))
    ));
    let listed = wait_for("the child runs", || {
        fs::read_to_string(&pids).ok().filter(|text| text.ends_with('\n'))
    });
    assert_eq!(daemon.request("kill 1"), "child 1 signalled 9");
    assert_gone(&listed);
    // A second kill causes no further event.
    daemon.send("kill 1");
    assert_eq!(daemon.request("still here"), "still here");
}

/// Waits until each process is gone, or is a zombie that its new parent has not reaped yet.
fn assert_gone(pids: &str) {
    for pid in pids.split_whitespace() {
        wait_for(&format!("process {pid} ends"), || {
            let status = fs::read_to_string(format!("/proc/{pid}/status"));
            status.map_or(true, |s| status_field(&s, "State").starts_with('Z')).then_some(())
        });
    }
}

#[test]
fn a_background_process_of_a_child_neither_delays_nor_dies() {
    let daemon = Daemon::start(&[]);
    let scratch = Scratch::new();
    let done = scratch.at("done");
    let gate = scratch.pipe("gate");
    let script = format!("echo out; (cat {gate}; : > {done}) &");
    assert_eq!(
        daemon.request(&format!("spawn 1 9999 9 - {}", shell(&script))),
        "child 1 exited 0 out\n"
    );
    assert!(!scratch.path().join("done").exists());
    fs::write(gate, "").expect("it waits there");
    wait_for("the background process ends by itself", || {
        scratch.path().join("done").exists().then_some(())
    });
}

#[test]
fn a_child_that_does_not_read_or_writes_without_end_is_bounded() {
    let daemon = Daemon::start(&[]);
    let fed = "x".repeat(40_000);
    assert_eq!(daemon.request(&format!("spawn 1 9999 9 {fed} /bin/true")), "child 1 exited 0 ");
    let endless = shell("head -c 50000000 /dev/zero | tr '\\0' y");
    assert_eq!(daemon.request(&format!("spawn 2 20000 5 - {endless}")), "child 2 exited 0 yyyyy");
}

#[test]
fn a_child_that_prints_in_a_loop_times_out() {
    let daemon = Daemon::start(&[]);
    daemon.send(&format!("spawn 1 500 5 - {}", shell("yes >&2 & yes")));
    assert_eq!(daemon.receive(), "child 1 timed-out");
}

#[test]
fn more_than_may_run_at_once_wait_and_do_not_fail() {
    let daemon = Daemon::start(&["children=1"]);
    let scratch = Scratch::new();
    let gate = scratch.pipe("gate");
    daemon.send(&format!("spawn 1 60000 9 - /bin/cat {gate}"));
    daemon.send("spawn 2 60000 9 - /bin/echo two");
    daemon.send("spawn 3 60000 9 - /bin/echo three");
    assert_eq!(daemon.request("kill 3"), "child 3 signalled 9");
    fs::write(&gate, "one").expect("read by the first");
    assert_eq!(daemon.receive(), "child 1 exited 0 one");
    assert_eq!(daemon.receive(), "child 2 exited 0 two\n");
}

#[test]
fn five_hundred_children_leave_nothing_behind() {
    spawn_rounds_of_fifty(10);
}

#[test]
#[ignore = "long: spawns 10,000 processes"]
fn ten_thousand_children_leave_nothing_behind() {
    spawn_rounds_of_fifty(200);
}

fn spawn_rounds_of_fifty(rounds: u32) {
    let daemon = Daemon::start(&["period=100"]);
    let fds = || fs::read_dir(format!("/proc/{}/fd", daemon.pid())).expect("its fds").count();
    assert_eq!(daemon.request("spawn 1 9999 9 - /bin/true"), "child 1 exited 0 ");
    let before = fds();
    for round in 0..rounds {
        for n in 0..50 {
            daemon.send(&format!("spawn {} 30000 9 - /bin/true", 10 + round * 50 + n));
        }
        for _ in 0..50 {
            assert!(daemon.receive().ends_with(" exited 0 "));
        }
    }
    assert_eq!(fds(), before, "descriptors");
    let children = daemon.proc(&format!("task/{}/children", daemon.pid()));
    assert_eq!(children.trim(), "", "zombies");
    wait_for("their threads end", || {
        daemon.status("Threads").parse::<u32>().is_ok_and(|n| n < 8).then_some(())
    });
}

/// An agent's process settings must not depend on those that the daemon has applied to itself.
#[test]
fn a_child_gets_the_daemons_original_process_settings() {
    let observed = |arguments: &[&str]| {
        let daemon = Daemon::start(arguments);
        let script = "ulimit -Sa; ulimit -Ha; umask; cat /proc/self/oom_score_adj; \
                      grep -E '^(Sig(Blk|Ign|Cgt)|Cap...|NoNewPrivs|Uid|Groups):' /proc/self/status; \
                      cut -d' ' -f6,18,19,40,41 /proc/self/stat; ls /proc/self/fd";
        let text = daemon.request(&format!("spawn 1 9999 9999 - {}", shell(script)));
        (text, daemon.proc("oom_score_adj"), daemon.proc("stat"))
    };
    let (plain, ..) = observed(&[]);
    let (special, score, stat) = observed(&["rr=3", "oom=300", "mlock=1"]);
    assert_eq!(score.trim(), "300", "the daemon did change its score");
    let policy = stat.rsplit(' ').nth(11).map(str::to_string);
    assert_eq!(policy.as_deref(), Some("2"), "the daemon does run round-robin: {stat}");
    // The sessions are equal too, because both daemons inherit the test's.
    assert_eq!(plain, special);
    assert!(
        plain.contains("SigBlk: 0000000000000000") || plain.contains("SigBlk:\t0000000000000000")
    );
}

#[test]
fn a_child_does_not_inherit_the_priority_that_the_daemon_was_started_with() {
    let mut launcher = std::process::Command::new("chrt");
    launcher.args(["--rr", "1", "nice", "-n", "-5"]).arg(command(&[]).get_program());
    launcher.stdin(Stdio::null()).stdout(Stdio::piped());
    let daemon = Daemon::from(launcher);
    // These fields are the nice value, the real-time priority and the policy.
    let of = |pid: &str| {
        let script = format!("cut -d' ' -f19,40,41 /proc/{pid}/stat");
        daemon.request(&format!("spawn 1 9999 99 - {}", shell(&script)))
    };
    assert!(of(&daemon.pid().to_string()).ends_with(" 1 2\n"));
    assert_eq!(of("self"), "child 1 exited 0 0 0 0\n");
}

#[test]
fn descriptors_of_a_careless_parent_do_not_reach_agents() {
    let scratch = Scratch::new();
    let secret = fs::File::create(scratch.path().join("secret")).expect("a file");
    // The shell duplicates a descriptor without close-on-exec.
    let mut sh = std::process::Command::new("/bin/sh");
    let testd = command(&[]).get_program().to_str().expect("UTF-8").to_string();
    sh.args(["-c", &format!("exec 7>&2; exec {testd}")]).stdin(Stdio::null());
    sh.stdout(Stdio::piped()).stderr(secret);
    let daemon = Daemon::from(sh);
    let own = fs::read_link(format!("/proc/{}/fd/7", daemon.pid()));
    assert!(own.is_ok(), "the daemon inherited it");
    let text =
        daemon.request(&format!("spawn 1 9999 99 - {}", shell("ls /proc/self/fd | tr '\\n' ,")));
    // Descriptor 3 is the directory that ls reads.
    assert_eq!(text, "child 1 exited 0 0,1,2,3,");
}

#[test]
fn a_child_can_run_as_another_user_and_receive_a_secret() {
    let daemon = Daemon::start(&[]);
    let scratch = Scratch::new();
    let file = scratch.at("password");
    fs::write(&file, "geheim\n").expect("written");
    let request =
        |id: u32, script: &str| daemon.request(&format!("spawn {id} 9999 99 - {}", shell(script)));
    daemon.send(&format!("care secret={file}"));
    let refused = request(1, "echo $SECRET");
    assert!(
        refused.starts_with("child 1 without secret: ") && refused.contains(".sign"),
        "{refused}"
    );
    assert!(!refused.contains("geheim"));
    fs::write(format!("{file}.sign"), DIGEST_OF_GEHEIM).expect("written");
    daemon.send(&format!("care secret={file}"));
    assert_eq!(request(2, "echo $SECRET"), "child 2 exited 0 geheim\n");
    daemon.send(&format!("care told=yes secret={file}"));
    assert_eq!(request(5, "echo -$SECRET; cat"), "child 5 exited 0 -\nSECRET=geheim\n");
    daemon.send("care stderr=99");
    assert_eq!(request(3, "echo out; echo err >&2"), "child 3 exited 0 out\nerr\n");
    daemon.send("care user=65534 gid=65534");
    let observed = request(4, "id -u; id -g; id -G");
    assert_eq!(observed, "child 4 exited 0 65534\n65534\n65534\n", "changing the user needs root");
}

#[test]
fn kill_leader_only_spares_the_process_group() {
    let daemon = Daemon::start(&[]);
    let scratch = Scratch::new();
    let pids = scratch.at("pids");
    daemon.send("care alone=yes");
    let script = format!("sleep 60 & echo $! > {pids}; exec sleep 60");
    assert_eq!(
        daemon.request(&format!("spawn 1 2000 9 - {}", shell(&script))),
        "child 1 timed-out"
    );
    let pid: i32 = fs::read_to_string(&pids).expect("a pid").trim().parse().expect("a number");
    let left = nix::unistd::Pid::from_raw(pid);
    nix::sys::signal::kill(left, Signal::SIGKILL).expect("it was left alone");
}
