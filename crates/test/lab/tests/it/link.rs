//! Tests the cluster messaging and IPC code of Systole's Pacemaker daemons against upstream's
//! daemons, by running `cluster-probe` and `ipc-probe` on lab nodes.

use std::path::{Path, PathBuf};
use std::time::Duration;

use lab::{Lab, Mix, Spec};

use crate::support::{light, program, tree, wait_for};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Copies a probe program to the shared directory, and returns its path in a node.
fn probe(lab: &Lab, name: &str) -> PathBuf {
    let path = program().with_file_name(name);
    assert!(path.exists(), "{} is missing: cargo build -p lab", path.display());
    std::fs::copy(path, lab.dir().share().join(name)).expect("a copy of the probe");
    Path::new(lab::NODE_SHARE).join(name)
}

/// Starts a probe on a node, with its output in `/var/tmp/FILE` and its exit status in
/// `/var/tmp/FILE.exit`.
fn start(lab: &Lab, node: u32, file: &str, probe: &Path, words: &str) {
    let script = format!(
        "setsid {} {words} out=/var/tmp/{file} </dev/null >/var/tmp/{file}.log 2>&1; \
         echo $? >/var/tmp/{file}.exit",
        probe.display()
    );
    let script = format!("( {script} ) </dev/null >/dev/null 2>&1 & echo started");
    lab.run_in(node, &["sh", "-c", &script]).expect("the node runs");
}

fn lines(lab: &Lab, node: u32, file: &str) -> Vec<String> {
    let text = lab.run_in(node, &["sh", "-c", &format!("cat /var/tmp/{file} 2>/dev/null || :")]);
    text.expect("the node runs").lines().map(str::to_string).collect()
}

fn has_line(lab: &Lab, node: u32, file: &str, start: &str) -> bool {
    lines(lab, node, file).iter().any(|line| line.starts_with(start))
}

/// Sends a signal to the processes on a node whose whole command line matches `pattern`.
fn signal(lab: &Lab, node: u32, signal: &str, pattern: &str) {
    let script = format!("kill -{signal} $(pgrep -x -f '{pattern}')");
    lab.run_in(node, &["sh", "-c", &script]).expect("it runs");
}

fn three_nodes(ours: bool) -> Spec {
    let mut spec = Spec::new(3);
    if ours {
        spec.dist = Some(tree());
        spec.mix = Mix::parse("n1:corosync=ours").expect("a mix");
    }
    spec
}

/// Joins groups as hacluster, and checks the order of 3000 messages, multipart messages, a clean
/// leave and the loss of corosync.
fn check_group_messaging(ours: bool) {
    let (lab, _machine) = light(three_nodes(ours));
    lab.start_stack(&[1, 2, 3]).expect("the stack starts");
    let probe = probe(&lab, "cluster-probe");
    let words = "group=lrmd user=hacluster start=3 send=1000 size=300";
    for node in 1..=3 {
        start(&lab, node, "lrmd", &probe, words);
    }
    let last =
        |node| lines(&lab, node, "lrmd").iter().rfind(|l| l.starts_with("message 3000 ")).cloned();
    wait_for("3000 messages on all nodes", TIMEOUT, || (1..=3).all(|node| last(node).is_some()));
    assert!(last(1) == last(2) && last(2) == last(3), "{:?} {:?} {:?}", last(1), last(2), last(3));
    let long = "group=pengine user=hacluster start=2 send=4 size=2500000 noise=yes";
    for node in 1..=2 {
        start(&lab, node, "long", &probe, long);
    }
    let last =
        |node| lines(&lab, node, "long").iter().rfind(|l| l.starts_with("message 8 ")).cloned();
    wait_for("8 messages in parts", TIMEOUT, || (1..=2).all(|node| last(node).is_some()));
    assert_eq!(last(1), last(2));
    signal(&lab, 2, "TERM", &format!("{} {words} .*", probe.display()));
    wait_for("it has left", TIMEOUT, || has_line(&lab, 2, "lrmd", "left"));
    wait_for("the others see it", TIMEOUT, || has_line(&lab, 1, "lrmd", "group 2 left 1"));
    wait_for("a clean exit", TIMEOUT, || lines(&lab, 2, "lrmd.exit") == ["0"]);
    signal(&lab, 3, "KILL", "(/usr/sbin/)?corosync.*");
    wait_for("the loss notification", TIMEOUT, || has_line(&lab, 3, "lrmd", "lost "));
    wait_for("it ended so", TIMEOUT, || lines(&lab, 3, "lrmd.exit") == ["102"]);
    lab.down().expect("it goes");
}

#[test]
fn a_link_takes_part_over_upstreams_corosync() {
    check_group_messaging(false);
}

#[test]
fn a_link_takes_part_in_a_mixed_ring() {
    check_group_messaging(true);
}

#[test]
fn our_client_asks_upstreams_daemon_and_its_tool_our_server() {
    let (lab, _machine) = light(Spec::new(2));
    lab.start_stack(&[1]).expect("the stack starts");
    let probe = probe(&lab, "ipc-probe");
    let shown = probe.display();
    let register = "<cib_command t=\"cib\" cib_op=\"register\" cib_clientname=\"probe\" cib_callopt=\"4096\"/>";
    let query =
        "<cib_command t=\"cib\" cib_op=\"cib_query\" cib_callid=\"2\" cib_callopt=\"4352\"/>";
    let ask = format!("{shown} ask cib_ro '{register}' '{query}'");
    for user in ["root", "hacluster"] {
        let command = format!("setpriv --reuid={user} --regid=haclient --clear-groups {ask}");
        let answer = || lab.run_in(1, &["sh", "-c", &command]);
        wait_for("the CIB is answered", TIMEOUT, || {
            answer()
                .is_ok_and(|text| text.contains("cib_rc=\"0\"") && text.contains("<configuration>"))
        });
    }
    let unauthorized = format!("setpriv --reuid=nobody --regid=nogroup --clear-groups {ask}");
    assert!(lab.run_in(1, &["sh", "-c", &unauthorized]).is_err());
    // The reverse direction: Debian's cibadmin queries Systole's IPC server on n2, where no daemons
    // run.
    let cib =
        "<cib epoch=\"7\" num_updates=\"0\" admin_epoch=\"0\"><configuration/><status/></cib>";
    let serve = format!(
        "echo '{cib}' >/var/tmp/cib; (setsid {shown} serve cib_rw /var/tmp/cib </dev/null \
         >/var/tmp/served 2>&1 &) ; echo started"
    );
    lab.run_in(2, &["sh", "-c", &serve]).expect("the node runs");
    let query = || lab.run_in(2, &["cibadmin", "-Q"]);
    wait_for("cibadmin has its answer", TIMEOUT, || {
        query().is_ok_and(|text| text.contains("epoch=\"7\""))
    });
    assert!(has_line(&lab, 2, "served", "accepted root true"));
    let as_nobody = "setpriv --reuid=nobody --regid=nogroup --clear-groups cibadmin -Q";
    assert!(lab.run_in(2, &["sh", "-c", as_nobody]).is_err());
    lab.down().expect("it goes");
}
