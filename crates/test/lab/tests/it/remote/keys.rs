//! A connection starts only if both sides have the same key.

use lab::Stack;

use super::Pair;
use super::fixture::{LOG, REMOTE, RemoteLab};

const KEY: &str = "/etc/pacemaker/authkey";
/// The controller knows its peer by name or address, and pacemaker-remoted by address.
const REMOTE_PEER: &str = "n3|10.77.0.3";
const CLUSTER_PEER: &str = "10.77.0.1";

pub(super) fn wrong(pair: Pair) {
    let lab = boot(pair);
    lab.ok(REMOTE, &format!("head -c 256 /dev/urandom > {KEY}"));
    lab.start_nodes("1,2,3");
    assert_start_fails(&lab);
    assert_logged(&lab, pair.cluster, 1, REMOTE_PEER);
    assert_logged(&lab, pair.remoted, REMOTE, CLUSTER_PEER);
}

pub(super) fn missing_in_cluster(pair: Pair) {
    let lab = boot(pair);
    for node in [1, 2] {
        // Pacemaker 2 falls back to Corosync's key, so the ring must do without encryption.
        lab.ok(node, "sed -i /crypto_/d /etc/corosync/corosync.conf");
        lab.ok(node, &format!("rm {KEY} /etc/corosync/authkey"));
    }
    lab.start_nodes("1,2,3");
    assert_start_fails(&lab);
    assert_logged(&lab, pair.cluster, 1, REMOTE_PEER);
}

pub(super) fn missing_on_remote(pair: Pair) {
    let lab = boot(pair);
    lab.ok(REMOTE, &format!("mv {KEY} /root/authkey"));
    lab.start_nodes("1,2,3");
    assert_start_fails(&lab);
    assert_logged(&lab, pair.remoted, REMOTE, CLUSTER_PEER);

    // The daemon finds a key that is installed later, without a restart.
    lab.ok(REMOTE, &format!("mv /root/authkey {KEY}"));
    lab.ok(1, "crm_resource --cleanup --resource n3");
    lab.wait_until_online(1, "n3");
    lab.assert_no_respawn();
}

/// A failed start gets the remote node fenced, which would restart the daemon under test.
fn boot(pair: Pair) -> RemoteLab {
    let mut spec = pair.spec();
    spec.cib.fencing = false;
    RemoteLab::boot(spec)
}

fn assert_start_fails(lab: &RemoteLab) {
    lab.add_connection("", "<op id='n3-start' name='start' interval='0s' timeout='5s'/>");
    lab.wait_for_xpath(1, "//node_state[@uname='n1']//nvpair[@name='fail-count-n3#start_0']");
    lab.settle(1);
    lab.wait_for_node(1, "n3", "online=\"false\"");
    lab.assert_no_respawn();
}

/// Systole names the key file and the peer in one line. Upstream does not.
#[track_caller]
fn assert_logged(lab: &RemoteLab, stack: Stack, node: u32, peer: &str) {
    if stack == Stack::Ours {
        lab.wait(node, &format!("grep -F {KEY} {LOG} | grep -Ew '{peer}'"));
    }
}
