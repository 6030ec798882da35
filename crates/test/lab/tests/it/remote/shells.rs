//! Remote nodes as pcs and crmsh manage them.

use lab::{Kind, Stack};

use super::Pair;
use super::fixture::{REMOTE, RemoteLab};

/// pcs copies the key through pcsd, and starts and stops `pacemaker_remote.service`.
pub(super) fn pcs(pair: Pair) {
    let mut spec = pair.spec();
    spec.kind = Kind::Full;
    spec.image = Some(lab::image::ready().unwrap());
    let lab = RemoteLab::boot(spec);
    // pcs takes the sample corosync.conf of Debian's package for an existing cluster.
    lab.ok(REMOTE, "rm /etc/pacemaker/authkey /etc/corosync/corosync.conf");
    lab.start_nodes("1,2");
    let unit = |verb: &str| lab.ok(REMOTE, &format!("systemctl {verb} pacemaker_remote || true"));
    lab.wait(1, "pcs host auth n1 n2 n3 -u hacluster -p hacluster");

    lab.ok(1, "pcs cluster node add-remote n3");
    assert_eq!([unit("is-active"), unit("is-enabled")], ["active", "enabled"]);
    lab.add_service();
    assert!(lab.ok(REMOTE, "pcs status").contains("RemoteOnline: [ n3 ]"));
    lab.ok(1, "pcs constraint location service avoids n1");
    lab.ok(1, "pcs node standby n3");
    lab.wait_until_on(1, "service", "n2");

    // pcs stops the daemon while it is connected, which gets pacemaker-remoted 2.1.5 fenced.
    if pair.remoted == Stack::Reference {
        lab.ok(1, "pcs resource disable n3 --wait=60");
    }
    // pcs would delete this constraint after it has stopped the daemon, and so cause a reconnect.
    lab.ok(1, "pcs constraint delete service-home");
    lab.ok(1, "pcs cluster node remove-remote n3");
    assert_eq!([unit("is-active"), unit("is-enabled")], ["inactive", "disabled"]);
    lab.ok(REMOTE, "test ! -e /etc/pacemaker/authkey");
    lab.wait(1, "crm_mon -1 > /tmp/status && ! grep 'Remote.*n3' /tmp/status");
    assert_eq!(lab.history(), ["start n3", "stop n3", "start n2"]);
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
