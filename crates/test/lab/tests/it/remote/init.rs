//! pacemaker-remoted as PID 1 of a new PID namespace on the remote node. No cluster runs.

use std::time::{Duration, Instant};

use lab::Stack;

use super::Pair;
use super::fixture::{REMOTE, RemoteLab};

/// Half the time for which podman waits by default before it kills a container.
const PROMPTLY: Duration = Duration::from_secs(5);

pub(super) fn environment_file(remoted: Stack) {
    let lab = boot(remoted);
    lab.ok(REMOTE, &format!("cp {} /etc/pacemaker/", lab.share("remote/pcmk-init.env")));
    // A variable that the container already has takes precedence.
    launch(&lab, "PCMK_remote_address=127.0.0.1");
    lab.wait(REMOTE, "ss -Hltn | grep .");
    assert_eq!(lab.ok(REMOTE, "ss -Hltn | awk '{ print $4 }'"), "127.0.0.1:3125");
    lab.ok(REMOTE, "test -s /var/log/pcmk-init.log");
}

pub(super) fn orphans(remoted: Stack) {
    let lab = boot(remoted);
    let init = start(&lab);
    let orphans = "for i in 1 2 3 4 5; do sleep 1000 >/dev/null 2>&1 & done";
    lab.ok(REMOTE, &format!("nsenter --target {init} --pid sh -c '{orphans}'"));
    lab.wait(REMOTE, &format!("test $(pgrep --count --parent {init} --exact sleep) = 5"));

    // Children that exit together may raise only one SIGCHLD. A zombie is still listed in /proc.
    let pids = lab.ok(REMOTE, &format!("pgrep --delimiter ' ' --parent {init} --exact sleep"));
    lab.ok(REMOTE, &format!("kill {pids}"));
    for pid in pids.split(' ') {
        lab.wait(REMOTE, &format!("test ! -e /proc/{pid}"));
    }
    lab.ok(REMOTE, "ss -Hltn | grep :3121");
}

pub(super) fn exit_status(remoted: Stack) {
    let lab = boot(remoted);
    // The daemon cannot listen on another node's address, which is a fatal error.
    launch(&lab, "PCMK_remote_address=n1");
    assert_eq!(wait_for_exit(&lab), "100");
    for (signal, status) in [("TERM", "0"), ("KILL", "1")] {
        let init = start(&lab);
        lab.ok(REMOTE, &format!("kill -{signal} $(pgrep --parent {init})"));
        assert_eq!(wait_for_exit(&lab), status, "after SIG{signal} to the daemon");
    }
}

/// Only Systole passes this test: upstream's PID 1 ignores SIGTERM.
pub(super) fn sigterm() {
    let lab = boot(Stack::Ours);
    let init = start(&lab);
    let sent = Instant::now();
    lab.ok(REMOTE, &format!("kill -TERM {init}"));
    assert_eq!(wait_for_exit(&lab), "0");
    assert!(sent.elapsed() < PROMPTLY, "exited after {:?}", sent.elapsed());
}

fn boot(remoted: Stack) -> RemoteLab {
    RemoteLab::boot(Pair { cluster: remoted, remoted }.spec())
}

/// Launches the daemon, waits until it listens, and returns the node's PID for its init process.
fn start(lab: &RemoteLab) -> String {
    launch(lab, "");
    lab.wait(REMOTE, "ss -Hltn | grep :3121");
    let init = lab.ok(REMOTE, "pgrep --parent $(cat /tmp/unshare.pid)");
    assert_eq!(lab.ok(REMOTE, &format!("awk '/^NSpid/ {{ print $NF }}' /proc/{init}/status")), "1");
    init
}

fn launch(lab: &RemoteLab, variables: &str) {
    let daemon = format!("env {variables} unshare --pid --fork --mount-proc pacemaker-remoted");
    let job = format!("{daemon} & echo $! >/tmp/unshare.pid; wait $!; echo $? >/tmp/status");
    lab.ok(REMOTE, &format!("rm -f /tmp/status; setsid --fork sh -c '{job}' >/dev/null 2>&1"));
}

fn wait_for_exit(lab: &RemoteLab) -> String {
    lab.wait(REMOTE, "test -s /tmp/status");
    lab.ok(REMOTE, "cat /tmp/status")
}
