//! Changes that reach the nodes unevenly, and nodes and interfaces that come and go.

use lab::NODE_SHARE;

use super::ring::{Conf, MIXED, NODES, OURS, Ring, USUAL};

const TRANSPORTS: [&str; 3] = ["transport: knet", "transport: udpu", "transport: udp"];
const CONF: &str = "/etc/corosync/corosync.conf";
const KEY: &str = "/etc/corosync/authkey";

#[test]
fn a_change_that_one_member_lacks_or_refuses_reaches_no_member() {
    let ring = Ring::form(&format!("{OURS},all:tools=ours"), USUAL);
    let id = ring.ring_id();
    ring.sh(1, &format!("head -c 256 /dev/urandom >{NODE_SHARE}/key"));
    let install = format!("install -m 400 {NODE_SHARE}/key {KEY}");
    ring.sh(1, &install);
    ring.sh(2, &install);
    for (fault, reason) in [
        ("true".to_owned(), "the key, cipher or hash on node 3 differs"),
        (format!("rm {KEY}"), "node 3 refuses its files: Unable to reload config file: Could not"),
        (format!("{install}; echo '}}' >>{CONF}"), "node 3 refuses its files"),
    ] {
        ring.sh(3, &fault);
        let output = ring.sh(1, "! corosync-cfgtool -R 2>&1");
        assert!(output.contains(reason) && !output.contains("Done"), "{output}");
    }
    assert_eq!(NODES.map(|node| ring.logged(node, super::ROTATED)), [0; 3]);
    ring.sh(3, &format!("chown nobody {KEY}"));
    ring.with_traffic(20, || ring.reload(USUAL));
    for node in NODES {
        ring.wait_until(node, &format!("grep '{}' /var/log/corosync/corosync.log", super::ROTATED));
    }
    assert_eq!((ring.ring_id(), ring.logged(3, "run chown root")), (id, 1));
}

#[test]
fn a_running_node_does_not_get_a_new_id() {
    let ring = Ring::form(&format!("{OURS},all:tools=ours"), USUAL);
    let id = ring.ring_id();
    for node in NODES {
        ring.sh(node, &format!("sed -i 's/nodeid: 3/nodeid: 4/' {CONF}"));
    }
    let output = ring.sh(1, "! corosync-cfgtool -R 2>&1");
    assert!(output.contains("the running node 3 to node 4"), "{output}");
    ring.with_traffic(20, || {});
    assert_eq!(ring.ring_id(), id);
}

/// Node 1 reloads the new file. Node 2 gets it later, and never receives a reload request.
#[test]
fn a_stale_member_keeps_a_new_node_out_until_its_file_arrives() {
    for totem in TRANSPORTS {
        let ring = Ring::form(OURS, Conf { totem, nodes: &[1, 2], ..USUAL });
        ring.sh(2, &format!("cp {CONF} /run/old"));
        ring.configure(Conf { totem, ..USUAL });
        ring.sh(2, &format!("cp /run/old {CONF}"));
        ring.sh(1, "kill -HUP $(cat /run/corosync.pid)");
        ring.sh(3, "corosync");
        ring.wait_until(
            1,
            "grep 'Cannot form a ring with node(s) 3' /var/log/corosync/corosync.log",
        );
        ring.wait_until(1, "corosync-quorumtool -e 3");
        ring.wait_for_members(&[1, 2]);
        assert!(ring.logged(2, "node 3, which is not in this node's nodelist") > 0, "{totem}");
        ring.configure(Conf { totem, ..USUAL });
        ring.wait_for_members(&NODES);
    }
}

/// Nodes 4 to 32 do not answer ARP. Traffic must flow without a lost token.
#[test]
fn nodes_that_are_off_do_not_hold_up_the_members() {
    let nodes = Vec::from_iter(1..=32);
    for (mix, totem) in TRANSPORTS.map(|it| (OURS, it)).into_iter().chain([(MIXED, TRANSPORTS[1])])
    {
        let totem = &format!("{totem}\ntoken: 2000\ntoken_coefficient: 0");
        let ring = Ring::form(mix, Conf { totem, ..USUAL });
        ring.reload(Conf { totem, nodes: &nodes, ..USUAL });
        let id = ring.sh(1, "corosync-quorumtool -s | grep '^Ring ID'");
        ring.with_traffic(300, || {});
        assert_eq!((ring.ring_id(), ring.logged(1, "Token has not been")), (id, 0), "{totem}");
    }
}

#[test]
fn an_interface_can_be_deleted_and_created_again() {
    let create = "ip link add link eth0 name ring0 type macvlan mode bridge && ip link set ring0 up \
                  && ip address add 10.254.0.$(hostname | tr -d n)/24 dev ring0";
    let edit = format!("s/10.{}.0./10.254.0./", lab::NET);
    for totem in TRANSPORTS {
        let totem = &format!("{totem}\ntoken: 10000");
        let ring = Ring::form_edited(OURS, Conf { totem, ..USUAL }, create, &edit);
        let id = ring.ring_id();
        // The new interface keeps the hardware address, so the peers' ARP entries stay valid.
        let again = create.replace("type", "address $mac type");
        ring.with_traffic(40, || {
            ring.sh(
                2,
                &format!(
                    "mac=$(ip -br link show ring0 | awk '{{print $3}}'); ip link del ring0; {again}"
                ),
            );
        });
        assert_eq!(ring.ring_id(), id, "{totem}");
    }
}
