//! A guest node under qemu, which Debian's VirtualDomain agent runs through libvirt.
//!
//! The lab's node n3 packs its pacemaker-remoted into an initramfs and is switched off. The guest
//! then takes its name and address.

use std::time::Duration;

use super::Pair;
use super::fixture::{REMOTE, RemoteLab};

/// Debian's pacemaker-remoted searches for a 2,048-bit prime when it starts, which can take minutes
/// on an emulated CPU.
const TIMEOUT: Duration = Duration::from_secs(480);

pub(super) fn lifecycle(pair: Pair) {
    let lab = start_guest(pair);

    lab.ok(1, "kill -KILL $(cat /run/libvirt/qemu/guest.pid)");
    lab.expect_actions(2, &["stop vm n1", "start vm n1", "start service n3"]);
    lab.wait_until_on(1, "service", "n3");
    lab.settle(1);

    // A guest dies with its host, so fencing the host is enough.
    lab.order(&["kill", "1"]);
    lab.expect_actions(5, &["fence n1", "start vm n2", "start service n3"]);
    lab.wait_until_on(2, "service", "n3");
    lab.settle(2);

    // Without pcsd, pcs cannot stop the guest's daemon, which is what moves the resources away
    // before pcs erases the node's history. `shells::pcs_guest` covers that path.
    lab.ok(2, "pcs node standby n3");
    lab.wait_until_on(2, "service", "n2");
    lab.ok(2, "pcs cluster node remove-guest n3 --skip-offline");
    lab.settle(2);
    lab.expect_actions(8, &["stop service n3", "start service n2"]);
    let status = lab.ok(2, "crm_mon --output-as=xml");
    assert!(!status.contains("<node name=\"n3\""), "{status}");
    assert_eq!(lab.ok(2, "virsh domstate guest"), "running");
    lab.assert_no_respawn();
}

/// The guest loses its network but keeps running the service, so it must be destroyed first.
pub(super) fn cut_off(pair: Pair) {
    let lab = start_guest(pair);
    // The guest cannot be restarted anywhere, which sends the service to a cluster node.
    lab.ok(1, "crm_resource --resource vm --meta -p migration-threshold -v 1");
    lab.ok(1, "crm_resource --ban --resource vm --node n2");
    lab.settle(1);
    let qemu = lab.ok(1, "cat /run/libvirt/qemu/guest.pid");

    lab.ok(1, "ip link set guest0 nomaster");
    lab.expect_actions(2, &["stop vm n1", "start service n2"]);
    lab.ok(1, &format!("test ! -e /proc/{qemu}"));
    lab.assert_no_respawn();
}

/// A cluster in which the guest runs on n1, and `service` runs in the guest.
fn start_guest(pair: Pair) -> RemoteLab {
    let mut spec = pair.spec();
    // The fencing device does not cover the guest.
    spec.cib.nodes = 2;
    spec.cib.properties.push(("stonith-action".into(), "off".into()));
    spec.agents.push("ocf:heartbeat:VirtualDomain".into());
    let lab = RemoteLab::boot(spec).with_timeout(TIMEOUT);
    prepare_hosts(&lab);
    lab.start_nodes("1,2");

    let config = lab.share("remote/guest.xml");
    lab.ok(
        1,
        &format!(
            "pcs cluster cib /tmp/cib.xml && pcs -f /tmp/cib.xml resource create vm VirtualDomain \
             config={config} hypervisor=qemu:///system force_stop=true \
             op monitor interval=5s timeout=120s && \
             pcs -f /tmp/cib.xml constraint location vm prefers n1=100 && \
             pcs cluster cib-push /tmp/cib.xml --config"
        ),
    );
    lab.wait_until_on(1, "vm", "n1");
    lab.wait(1, "ping -c 1 -W 1 n3");
    // No node runs pcsd, and the guest already has the key.
    let timeout = format!("remote-connect-timeout={}s", TIMEOUT.as_secs());
    lab.ok(1, &format!("pcs cluster node add-guest n3 vm {timeout} --skip-offline"));
    lab.add_service();
    lab.ok(1, "pcs constraint location service avoids n1");
    lab.expect_actions(0, &["start vm n1", "start service n3"]);
    assert!(lab.ok(1, "pcs status").contains("GuestOnline: [ n3"));
    lab.assert_healthy();
    lab
}

fn prepare_hosts(lab: &RemoteLab) {
    let packages = lab::remote::hypervisor_packages().unwrap().display().to_string();
    let archive = lab.pack_image();
    let (script, init) = (lab.share("remote/guest-image.sh"), lab.share("remote/guest-init.sh"));
    lab.ok(REMOTE, &format!("{script} {packages} {archive} {init} {}/initramfs", lab::NODE_SHARE));
    lab.order(&["kill", "3"]);
    let script = lab.share("remote/libvirt.sh");
    for node in [1, 2] {
        lab.ok(node, &format!("{script} {packages}"));
        // libvirtd examines qemu on the first request, which could make a probe time out.
        lab.ok(node, "virsh domcapabilities --virttype qemu");
        // Even with --skip-offline, pcs needs a token for each host.
        lab.ok(node, "echo unused >/tmp/token && pcs host auth n1 n2 n3 --token /tmp/token");
    }
}
