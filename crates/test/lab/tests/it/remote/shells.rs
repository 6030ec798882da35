//! Remote nodes as pcs and crmsh manage them.

use lab::{Kind, Spec, Stack};

use super::Pair;
use super::fixture::{REMOTE, RemoteLab};
use super::guests::add_vm;

/// Follows the manual: the connection is disabled before the node is removed. A constraint still
/// names the node.
pub(super) fn pcs(pair: Pair) {
    add_and_remove(pair, "pcs resource disable n3 --wait=60");
}

/// Removes a connected node. pcs stops the daemon, deletes the constraints that name the node, and
/// only then deletes the connection. With such a constraint, either stack therefore reconnects and
/// fences the node, as in `basics::reconnect_after_shutdown`.
pub(super) fn pcs_while_connected(pair: Pair) {
    add_and_remove(pair, "pcs constraint delete service-home");
}

/// pcs copies the key through pcsd, and starts and stops `pacemaker_remote.service`.
fn add_and_remove(pair: Pair, preparation: &str) {
    let lab = start_with_pcsd(pair.spec());
    lab.ok(1, "pcs cluster node add-remote n3");
    assert_eq!(unit_state(&lab), ["active", "enabled"]);
    lab.add_service();
    assert!(lab.ok(REMOTE, "pcs status").contains("RemoteOnline: [ n3 ]"));
    lab.ok(1, "pcs constraint location service avoids n1");
    lab.ok(1, "pcs node standby n3");
    lab.wait_until_on(1, "service", "n2");

    lab.ok(1, preparation);
    lab.ok(1, "pcs cluster node remove-remote n3");
    assert_eq!(unit_state(&lab), ["inactive", "disabled"]);
    lab.ok(REMOTE, "test ! -e /etc/pacemaker/authkey");
    lab.wait(1, "crm_mon -1 > /tmp/status && ! grep 'Remote.*n3' /tmp/status");
    assert_eq!(lab.history(), ["start n3", "stop n3", "start n2"]);
}

/// The guest is the lab's node n3, so that it can run pcsd and systemd.
pub(super) fn pcs_guest(pair: Pair) {
    let mut spec = pair.spec();
    // The fencing device does not cover the guest.
    spec.cib.nodes = 2;
    let lab = start_with_pcsd(spec);
    add_vm(&lab, "");
    lab.wait_until_on(1, "vm", "n1");

    lab.ok(1, "pcs cluster node add-guest n3 vm");
    assert_eq!(unit_state(&lab), ["active", "enabled"]);
    lab.add_service();
    assert!(lab.ok(REMOTE, "pcs status").contains("GuestOnline: [ n3"));
    lab.ok(1, "pcs constraint location service avoids n1");
    lab.settle(1);

    let mut expected = vec!["start service n3", "stop service n3", "start service n2"];
    if pair.remoted == Stack::Ours {
        lab.ok(1, "pcs cluster node remove-guest n3");
        assert_eq!(unit_state(&lab), ["inactive", "disabled"]);
        lab.ok(REMOTE, "test ! -e /etc/pacemaker/authkey");
    } else {
        // pacemaker-remoted 2.1.5 exits too early when pcs stops it. Upstream's cluster then
        // restarts the guest, which makes pcs fail. So the guest has to be stopped first.
        lab.ok(1, "pcs node standby n3 --wait=60");
        lab.ok(1, "pcs resource disable vm --wait=60");
        lab.ok(1, "pcs cluster node remove-guest n3 --skip-offline --request-timeout=5");
        // The power switch journals the guest's stop as a fencing.
        expected.push("fence n3");
    }
    lab.settle(1);
    lab.expect_actions(0, &expected);
    let status = lab.ok(1, "crm_mon --output-as=xml");
    assert!(!status.contains("<node name=\"n3\""), "{status}");
}

/// A cluster of full nodes whose pcs is authenticated to n3. That node has no key yet.
fn start_with_pcsd(mut spec: Spec) -> RemoteLab {
    spec.kind = Kind::Full;
    spec.image = Some(lab::image::ensure_built().unwrap());
    let lab = RemoteLab::boot(spec);
    // pcs takes the sample corosync.conf of Debian's package for an existing cluster.
    lab.ok(REMOTE, "rm /etc/pacemaker/authkey /etc/corosync/corosync.conf");
    lab.start_nodes("1,2");
    lab.wait(1, "pcs host auth n1 n2 n3 -u hacluster -p hacluster");
    lab
}

fn unit_state(lab: &RemoteLab) -> [String; 2] {
    ["is-active", "is-enabled"]
        .map(|verb| lab.ok(REMOTE, &format!("systemctl {verb} pacemaker_remote || true")))
}

pub(super) fn crmsh(pair: Pair) {
    let lab = RemoteLab::start(pair.spec());
    lab.ok(
        1,
        "crm configure primitive n3 ocf:pacemaker:remote params server=n3 op monitor interval=5s",
    );
    lab.add_service();
    assert!(lab.ok(REMOTE, "crm status").contains("RemoteOnline: [ n3 ]"));
    lab.ok(1, "crm resource ban service n1");
    // `crm node standby` of crmsh 4.4 accepts only cluster nodes.
    lab.ok(1, "crm resource move service n2");
    lab.wait_until_on(1, "service", "n2");
    lab.ok(1, "crm resource move service n3");
    lab.wait_until_on(1, "service", "n3");
    lab.ok(1, "crm resource stop n3");
    lab.wait_for_node(1, "n3", "online=\"false\"");
    lab.settle(1);
    let moves = ["stop n3", "start n2", "stop n2", "start n3", "stop n3", "start n2"];
    assert_eq!(lab.history()[1..], moves);
    lab.assert_healthy();
}
