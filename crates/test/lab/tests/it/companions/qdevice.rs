//! corosync-qdevice and corosync-qnetd, with TLS and client certificates, on a knet ring without
//! Pacemaker. The lab's last node runs qnetd and is not a member of the ring.

use lab::NODE_SHARE;

use super::fixture::{CompanionLab, address, spec, wait_for_value};
use super::votes::expect;

/// The heuristic fails on a node that has this file.
const UNHEALTHY: &str = "/run/unhealthy";

const BOTH_NODES: &[(&[u32], &str)] = &[(&[1, 2], "3/3 Quorate Qdevice: n1=A,V n2=A,V")];
const N1_WINS: &[(&[u32], &str)] =
    &[(&[1], "2/3 Quorate Qdevice: n1=A,V"), (&[2], "1/3 Qdevice: n2=A,NV")];
const N2_WINS: &[(&[u32], &str)] =
    &[(&[1], "1/3 Qdevice: n1=A,NV"), (&[2], "2/3 Quorate Qdevice: n2=A,V")];

/// The vote goes to the lowest node ID, unless that node fails its heuristic or loses qnetd.
pub(super) fn ffsplit_partitions(mix: &str) {
    let lab = start(2, "ffsplit", mix);
    expect(&lab, BOTH_NODES);

    lab.order(&["cut", "1", "2"]);
    expect(&lab, N1_WINS);
    lab.order(&["heal"]);
    expect(&lab, BOTH_NODES);

    lab.ok(1, &format!("touch {UNHEALTHY}"));
    lab.order(&["cut", "1", "2"]);
    expect(&lab, N2_WINS);
    lab.ok(1, &format!("rm {UNHEALTHY}"));
    lab.order(&["heal"]);
    expect(&lab, BOTH_NODES);

    lab.order(&["cut", "1", "2,3"]);
    expect(&lab, N2_WINS);
    lab.order(&["heal"]);
    expect(&lab, BOTH_NODES);
    lab.audit();
}

/// qnetd, qdevice and corosync each exit in turn.
pub(super) fn ffsplit_daemon_failures(mix: &str) {
    let lab = start(2, "ffsplit", mix);
    expect(&lab, BOTH_NODES);

    lab.ok(3, "corosync-qnetd-tool -H");
    expect(&lab, &[(&[1, 2], "2/3 Quorate Qdevice: n1=A,NV n2=A,NV")]);
    lab.order(&["cut", "1", "2"]);
    expect(&lab, &[(&[1], "1/3 Qdevice: n1=A,NV"), (&[2], "1/3 Qdevice: n2=A,NV")]);
    lab.order(&["heal"]);
    start_qnetd(&lab, 3);
    expect(&lab, BOTH_NODES);

    lab.ok(1, "kill -KILL $(cat /run/corosync-qdevice/corosync-qdevice.pid)");
    let members = "Quorate Qdevice: n1=NA,NV n2=A,V";
    expect(&lab, &[(&[1], &format!("2/3 {members}")), (&[2], &format!("3/3 {members}"))]);
    start_qdevice(&lab, 1);
    expect(&lab, BOTH_NODES);
    lab.audit();

    lab.order(&["stop", "1"]);
    lab.wait(1, "! pidof corosync-qdevice");
    expect(&lab, &[(&[2], "2/3 Quorate Qdevice: n2=A,V")]);
    lab.order(&["start", "1"]);
    start_qdevice(&lab, 1);
    expect(&lab, BOTH_NODES);
}

/// Of two equal halves, the one with the lowest node ID gets the vote. One node of four never does.
pub(super) fn ffsplit_four_nodes(mix: &str) {
    let lab = start(4, "ffsplit", mix);
    let all: &[(&[u32], &str)] =
        &[(&[1, 2, 3, 4], "5/5 Quorate Qdevice: n1=A,V n2=A,V n3=A,V n4=A,V")];
    expect(&lab, all);

    lab.order(&["cut", "1,3", "2,4"]);
    let winners = "3/5 Quorate Qdevice: n1=A,V n3=A,V";
    expect(&lab, &[(&[1, 3], winners), (&[2, 4], "2/5 Qdevice: n2=A,NV n4=A,NV")]);
    lab.order(&["heal"]);
    expect(&lab, all);

    lab.order(&["cut", "1", "2,3,4"]);
    let winners = "4/5 Quorate Qdevice: n2=A,V n3=A,V n4=A,V";
    expect(&lab, &[(&[1], "1/5 Qdevice: n1=A,NV"), (&[2, 3, 4], winners)]);
    lab.audit();
}

/// The device has two votes for three nodes, so the last node keeps quorum while it reaches qnetd.
pub(super) fn lms(mix: &str) {
    let lab = start(3, "lms", mix);
    let all: &[(&[u32], &str)] = &[(&[1, 2, 3], "5/5 Quorate Qdevice: n1=A,V n2=A,V n3=A,V")];
    expect(&lab, all);

    lab.order(&["cut", "1", "2,3"]);
    expect(
        &lab,
        &[(&[1], "1/5 Qdevice: n1=A,NV"), (&[2, 3], "4/5 Quorate Qdevice: n2=A,V n3=A,V")],
    );
    lab.order(&["heal"]);
    expect(&lab, all);

    lab.order(&["kill", "3"]);
    expect(&lab, &[(&[1, 2], "4/5 Quorate Qdevice: n1=A,V n2=A,V")]);
    lab.order(&["kill", "1"]);
    expect(&lab, &[(&[2], "3/5 Quorate Qdevice: n2=A,V")]);
    lab.ok(4, "corosync-qnetd-tool -H");
    expect(&lab, &[(&[2], "1/5 Qdevice: n2=A,NV")]);
    lab.audit();
}

/// Starts a ring of `members` nodes, and waits until qnetd has verified the certificate of each.
fn start(members: u32, algorithm: &str, mix: &str) -> CompanionLab {
    let server = members + 1;
    let mut spec = spec(server, mix);
    spec.pacemaker = false;
    spec.members = (1..=members).collect();
    let (host, heuristic) = (address(server), format!("/usr/bin/test ! -e {UNHEALTHY}"));
    let mut settings = vec![
        ("model", "net"),
        ("net.host", &host),
        ("net.algorithm", algorithm),
        ("net.tls", "required"),
        ("heuristics.mode", "sync"),
        ("heuristics.exec_healthy", &heuristic),
    ];
    // For lms, corosync derives the device's votes from the node list.
    settings.extend((algorithm == "ffsplit").then_some(("votes", "1")));
    let line = |(name, value): (&str, &str)| (format!("quorum.device.{name}"), value.to_owned());
    spec.corosync.extend(settings.into_iter().map(line));

    let lab = CompanionLab::boot(spec);
    issue_certificates(&lab, members, server);
    start_qnetd(&lab, server);
    for node in 1..=members {
        lab.order(&["start", &node.to_string()]);
    }
    for node in 1..=members {
        start_qdevice(&lab, node);
    }
    let clients = || lab.ok(server, "corosync-qnetd-tool -lv");
    wait_for_value(&(members as usize), || {
        clients().matches("client certificate verified").count()
    });
    lab
}

/// The manual procedure of corosync-qdevice(8). All nodes share one client certificate.
fn issue_certificates(lab: &CompanionLab, members: u32, server: u32) {
    let (server_db, node_db) = ("/etc/corosync/qnetd/nssdb", "/etc/corosync/qdevice/net/nssdb");
    let on_server = |options: &str, export: &str| {
        lab.ok(server, &format!("corosync-qnetd-certutil {options}"));
        lab.ok(server, &format!("cp {server_db}/{export} {NODE_SHARE}"));
    };
    let on_node = |node, options: &str| {
        lab.ok(node, &format!("corosync-qdevice-net-certutil {options}"));
    };
    on_server("-i", "qnetd-cacert.crt");
    for node in 1..=members {
        on_node(node, &format!("-i -c {NODE_SHARE}/qnetd-cacert.crt"));
    }
    on_node(1, "-r -n lab");
    lab.ok(1, &format!("cp {node_db}/qdevice-net-node.crq {NODE_SHARE}"));
    on_server(&format!("-s -c {NODE_SHARE}/qdevice-net-node.crq -n lab"), "cluster-lab.crt");
    on_node(1, &format!("-M -c {NODE_SHARE}/cluster-lab.crt"));
    lab.ok(1, &format!("cp {node_db}/qdevice-net-node.p12 {NODE_SHARE}"));
    for node in 2..=members {
        on_node(node, &format!("-m -c {NODE_SHARE}/qdevice-net-node.p12"));
    }
}

fn start_qnetd(lab: &CompanionLab, node: u32) {
    lab.spawn(node, "qnetd", "corosync-qnetd -f -d -s req");
    lab.wait(node, "corosync-qnetd-tool -s");
}

fn start_qdevice(lab: &CompanionLab, node: u32) {
    lab.spawn(node, "qdevice", "corosync-qdevice -f -d");
}
