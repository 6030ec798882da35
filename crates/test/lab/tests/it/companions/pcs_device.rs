//! `pcs quorum device add` and `remove` on a running cluster of full nodes. Both commands change
//! the votes by a reload, which must not interrupt quorum or stop a resource.

use lab::Kind;

use super::fixture::{CompanionLab, spec};
use super::votes::expect;

/// The device replaces `two_node`, and removing it restores that option.
pub(super) fn ffsplit(mix: &str) {
    let lab = start_cluster(2, mix);
    let without_device: &[(&[u32], &str)] = &[(&[1, 2], "2/2 2Node Quorate WaitForAll: n1 n2")];
    let with_device: &[(&[u32], &str)] = &[(&[1, 2], "3/3 Quorate Qdevice: n1=A,V n2=A,V")];
    expect(&lab, without_device);
    let quorum_losses = count_quorum_losses(&lab, 2);

    lab.ok(1, "pcs quorum device add model net host=n3 algorithm=ffsplit");
    expect(&lab, with_device);
    assert_connected(&lab, 2, "Fifty-Fifty split");
    assert_undisturbed(&lab, &quorum_losses);

    lab.ok(2, "pcs quorum device remove");
    expect(&lab, without_device);
    assert_undisturbed(&lab, &quorum_losses);

    // `two_node` is in effect again, so one node is enough.
    lab.ok(1, "pcs cluster stop n2 --force");
    expect(&lab, &[(&[1], "1/2 2Node Quorate WaitForAll: n1")]);
    lab.ok(1, "pcs cluster start n2 --wait=90");
    expect(&lab, without_device);

    lab.ok(1, "pcs quorum device add model net host=n3 algorithm=ffsplit");
    expect(&lab, with_device);
    assert_undisturbed(&lab, &quorum_losses[..1]);

    // The survivor needs the device's vote to fence the other node.
    lab.order(&["kill", "1"]);
    expect(&lab, &[(&[2], "2/3 Quorate Qdevice: n2=A,V")]);
    lab.expect_history(&["start n1", "fence n1", "start n2"]);
}

/// The expected votes of three nodes rise to five and return to three.
pub(super) fn lms(mix: &str) {
    let lab = start_cluster(3, mix);
    let without_device: &[(&[u32], &str)] = &[(&[1, 2, 3], "3/3 Quorate: n1 n2 n3")];
    expect(&lab, without_device);
    let quorum_losses = count_quorum_losses(&lab, 3);

    lab.ok(1, "pcs quorum device add model net host=n4 algorithm=lms");
    expect(&lab, &[(&[1, 2, 3], "5/5 Quorate Qdevice: n1=A,V n2=A,V n3=A,V")]);
    assert_connected(&lab, 3, "LMS");
    assert_undisturbed(&lab, &quorum_losses);

    lab.ok(2, "pcs quorum device remove");
    expect(&lab, without_device);
    lab.ok(1, "pcs cluster stop n3");
    expect(&lab, &[(&[1, 2], "2/3 Quorate: n1 n2")]);
    assert_undisturbed(&lab, &quorum_losses[..2]);
}

/// A cluster that pcs has set up, with fencing and a resource on n1. One more node runs qnetd.
fn start_cluster(members: u32, mix: &str) -> CompanionLab {
    let server = members + 1;
    let mut spec = spec(server, mix);
    spec.kind = Kind::Full;
    spec.image = Some(lab::image::ensure_built().unwrap());
    let lab = CompanionLab::boot(spec);
    for node in 1..=server {
        // pcs would take the lab's own configuration for an existing cluster.
        lab.ok(node, "rm /etc/corosync/corosync.conf /var/lib/pacemaker/cib/*");
    }
    lab.ok(server, "pcs qdevice setup model net --enable --start");

    let names = (1..=members).map(|node| format!("n{node}")).collect::<Vec<_>>().join(" ");
    lab.ok(1, &format!("pcs host auth {names} n{server} -u hacluster -p hacluster"));
    lab.ok(1, &format!("pcs cluster setup site {names} --start --wait=110"));
    lab.ok(1, &format!("pcs stonith create fencing fence_lab pcmk_host_list='{names}'"));
    lab.ok(1, "pcs property set stonith-action=off");
    lab.ok(1, "pcs resource create service ocf:heartbeat:Dummy --disabled");
    lab.ok(1, "pcs constraint location service prefers n1");
    lab.ok(1, "pcs resource enable service --wait=90");
    lab.expect_history(&["start n1"]);
    lab
}

/// The status commands of pcs show the connection on both of its ends.
fn assert_connected(lab: &CompanionLab, members: u32, algorithm: &str) {
    let device = lab.ok(2, "pcs quorum device status");
    assert!(device.contains(algorithm) && device.contains("Connected"), "{device}");
    let server = lab.ok(members + 1, "pcs qdevice status net --full");
    assert_eq!(server.matches("client certificate verified").count(), members as usize, "{server}");
}

/// How often corosync has logged that it has no quorum, on each node from n1 on.
fn count_quorum_losses(lab: &CompanionLab, members: u32) -> Vec<usize> {
    let count = |node| {
        let log = lab.ok(node, "cat /var/log/corosync/corosync.log");
        assert!(log.contains("within the primary component"), "{log}");
        log.matches("within the non-primary component").count()
    };
    (1..=members).map(count).collect()
}

/// The counted nodes have not lost quorum since, even briefly, and the resource never stopped.
#[track_caller]
fn assert_undisturbed(lab: &CompanionLab, quorum_losses: &[usize]) {
    lab.ok(1, "crm_resource --wait");
    assert_eq!(lab.history(), ["start n1"]);
    let members = u32::try_from(quorum_losses.len()).unwrap();
    assert_eq!(count_quorum_losses(lab, members), quorum_losses);
}
