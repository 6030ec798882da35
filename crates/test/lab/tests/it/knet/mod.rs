//! Rings over knet, of Systole's nodes and of both stacks.

mod ring;
mod uneven;

use lab::NODE_SHARE;

use self::ring::{Conf, ENCRYPTED, MIXED, NODES, OURS, Ring, USUAL, address};

const TWO_LINKS: Conf<'_> = Conf { links: &[0, 1], ..USUAL };
const ROTATED: &str = "The new crypto configuration is in use";

fn change_keys(mix: &str, suites: &[(&str, &str, &str)]) {
    let ring = Ring::form(mix, USUAL);
    let id = ring.ring_id();
    for (round, (model, cipher, hash)) in suites.iter().enumerate() {
        ring.sh(1, &format!("head -c 256 /dev/urandom >{NODE_SHARE}/key"));
        ring.everywhere(&format!("install -m 400 {NODE_SHARE}/key /etc/corosync/authkey"));
        let totem = format!("crypto_model: {model}\ncrypto_cipher: {cipher}\ncrypto_hash: {hash}");
        ring.with_traffic(60, || ring.reload(Conf { totem: &totem, ..USUAL }));
        for node in [1, 3] {
            crate::support::wait_for(&totem, ring::TIMEOUT, || ring.logged(node, ROTATED) > round);
        }
    }
    ring.with_traffic(10, || {});
    assert_eq!((ring.ring_id(), ring.logged(1, "has not loaded")), (id, 0));
}

#[test]
fn a_mixed_ring_changes_through_every_cipher_and_hash_under_traffic() {
    change_keys(
        MIXED,
        &[
            ("nss", "aes256", "sha256"),
            ("openssl", "aes128", "sha1"),
            ("nss", "aes192", "sha384"),
            ("nss", "aes128", "md5"),
            ("nss", "none", "none"),
            ("openssl", "aes256", "sha512"),
        ],
    );
}

/// The ring starts that way. Debian's corosync can lose all its links when a reload makes that
/// change, even in a ring without Systole nodes.
#[test]
fn a_mixed_ring_runs_with_a_hash_alone() {
    let ring = Ring::form(MIXED, Conf { totem: "crypto_cipher: none\ncrypto_hash: md5", ..USUAL });
    let id = ring.ring_id();
    ring.with_traffic(60, || {});
    assert_eq!(ring.ring_id(), id);
}

#[test]
fn our_ring_changes_its_key_and_turns_encryption_off_and_on() {
    let suites = [("nss", "aes256", "sha256"), ("nss", "none", "none"), ("nss", "none", "sha256")];
    change_keys(OURS, &suites);
}

#[test]
fn two_links_share_a_local_address_and_port() {
    let totem = format!("{ENCRYPTED}\ninterface {{\nlinknumber: 2\nmcastport: 5405\n}}");
    let conf = Conf { totem: &totem, links: &[0, 2], nodes: &[1, 2], ..USUAL };
    let edit = format!("s/{}/{}/", address(1, 2), address(1, 0));
    let ring = Ring::form_edited(MIXED, conf, "true", &edit);
    ring.wait_for_links(1, "n3 n3");
    ring.wait_for_links(2, "3n 3n");
}

#[test]
fn a_link_local_link_returns_after_its_interface_is_recreated() {
    let create = "ip link add link eth0 name ring1 type macvlan mode bridge && ip link set ring1 up \
                  && ip address add fe80::$(hostname | tr -d n)/64 dev ring1 nodad";
    let ring = Ring::form_edited(OURS, TWO_LINKS, create, "s/fd00:88::/fe80::/");
    ring.wait_for_links(1, "n33 n33");
    ring.sh(1, "ip link del ring1");
    ring.wait_for_links(1, "n33 n11");
    ring.sh(1, create);
    ring.wait_for_links(1, "n33 n33");
}

#[test]
fn a_mixed_ring_uses_every_compression_model() {
    let ring = Ring::form(MIXED, USUAL);
    let id = ring.ring_id();
    for model in ["zlib", "lz4", "lz4hc", "lzo2", "lzma", "bzip2", "zstd"] {
        let totem =
            format!("{ENCRYPTED}\nknet_compression_model: {model}\nknet_compression_level: 1");
        ring.reload(Conf { totem: &totem, ..USUAL });
        ring.with_traffic(2, || {});
        let count = |node, way| ring.counter(node, &format!("handle.{way}_compressed_packets"));
        let counts = || [count(1, "tx"), count(2, "rx"), count(2, "tx"), count(1, "rx")];
        let before = counts();
        ring.with_traffic(5, || {});
        let has_grown: Vec<bool> =
            counts().iter().zip(before).map(|(new, old)| *new > old).collect();
        assert_eq!(has_grown, [model != "zstd", model != "zstd", true, true], "{model}");
    }
    assert_eq!(ring.ring_id(), id);
}

#[test]
fn the_tools_print_the_same_as_upstreams() {
    let ring = Ring::form(MIXED, TWO_LINKS);
    // Nodes 1 and 2 see the same but for their own numbers.
    let view = |node: u32, command: &str| {
        let text = ring.sh(node, command);
        // Upstream appends the constant scope `%2` to IPv6 addresses.
        let lines = text.lines().map(|line| line.replace("%2", "").replace('2', "1"));
        let mut lines: Vec<String> = lines.collect();
        lines.sort();
        lines
    };
    for node in [1, 2] {
        ring.wait_until(node, "test $(corosync-cfgtool -n | grep -cE 'mtu: (1397|1365)') = 4");
    }
    let keys = "corosync-cmapctl -m stats stats.knet. | cut -d= -f1";
    for command in ["corosync-cfgtool -s", "corosync-cfgtool -n", keys] {
        assert_eq!(view(1, command), view(2, command), "{command}");
    }
    ring.wait_for_links(1, "n33 n33");
    assert_eq!(ring.counter(1, "node3.link0.mtu"), ring.counter(2, "node3.link0.mtu"));
}

#[test]
fn a_mixed_ring_survives_the_loss_of_either_link_in_every_mode() {
    for mode in ["passive", "active", "rr"] {
        let totem = format!("{ENCRYPTED}\nlink_mode: {mode}");
        let ring = Ring::form(MIXED, Conf { totem: &totem, ..TWO_LINKS });
        let id = ring.ring_id();
        for (port, status) in [(5405, "n11 n33"), (5406, "n33 n11")] {
            [(1, "n33 n33"), (2, "3n3 3n3"), (3, "33n 33n")]
                .into_iter()
                .for_each(|(n, all)| ring.wait_for_links(n, all));
            ring.with_traffic(100, || ring.drop_incoming(1, &format!("udp dport {port}")));
            ring.wait_for_links(1, status);
            ring.sh(1, "nft flush ruleset");
        }
        assert_eq!(ring.ring_id(), id, "{mode}");
    }
}

#[test]
fn links_and_nodes_are_added_and_removed_by_reload() {
    let ring = Ring::form(MIXED, Conf { nodes: &[1, 2], ..USUAL });
    ring.reload(USUAL);
    ring.sh(3, "corosync");
    ring.wait_for_members(&NODES);
    let id = ring.ring_id();
    ring.with_traffic(60, || ring.reload(Conf { links: &[0, 1, 2], ..USUAL }));
    [(1, "n33 n33 n33"), (2, "3n3 3n3 3n3")]
        .into_iter()
        .for_each(|(node, all)| ring.wait_for_links(node, all));
    ring.with_traffic(60, || ring.reload(Conf { links: &[1, 2], ..USUAL }));
    ring.wait_for_links(1, "n33 n33");
    ring.wait_until(1, "! ss -uln | grep :5405");
    assert_eq!(ring.ring_id(), id);
    ring.sh(3, "corosync-cfgtool -H");
    ring.reload(Conf { links: &[1, 2], nodes: &[1, 2], ..USUAL });
    ring.wait_for_links(1, "n3 n3");
}

#[test]
fn an_mtu_black_hole_and_a_removed_address_do_not_stop_the_ring() {
    let ring = Ring::form(OURS, TWO_LINKS);
    let id = ring.ring_id();
    ring.with_traffic(100, || ring.drop_incoming(2, "udp dport 5405 meta length gt 1300"));
    ring.with_traffic(20, || {});
    assert_eq!(ring.logged(1, "Link 0 to node 2 has stopped carrying packets of 1500 bytes"), 1);
    let own = format!("{}/24 dev eth0", address(1, 0));
    ring.with_traffic(100, || drop(ring.sh(1, &format!("ip address del {own}"))));
    ring.wait_for_links(1, "n11 n33");
    ring.sh(1, &format!("ip address add {own}"));
    ring.wait_for_links(1, "n33 n33");
    assert_eq!(ring.ring_id(), id);
    assert!(ring.logged(1, "cannot send") <= 2);
}

#[test]
fn a_peer_with_the_wrong_key_is_named_once() {
    let ring = Ring::form(MIXED, USUAL);
    ring.sh(2, "corosync-cfgtool -H; while pidof corosync; do sleep 0.02; done");
    ring.sh(
        2,
        "head -c 256 /dev/urandom | install -m 400 /dev/stdin /etc/corosync/authkey; corosync",
    );
    let has_pinged = || ring.counter(2, "node1.link0.tx_ping_packets") >= 4;
    ring.wait_for_members(&[2]);
    crate::support::wait_for("four pings", ring::TIMEOUT, has_pinged);
    let line = format!(
        "from node 2 ({}) that failed authentication: it probably has another key",
        address(2, 0)
    );
    assert_eq!((ring.logged(1, &line), ring.logged(1, "Dropped")), (1, 1));
}

#[test]
fn nozzle_devices_reach_each_other_and_follow_a_reload() {
    let nozzle = |network, prefix| {
        format!("nozzle {{\nname: noz0\nipaddr: {network}\nipprefix: {prefix}\n}}\n")
    };
    let ring = Ring::form(MIXED, Conf { sections: &nozzle("192.0.2.0", 24), ..USUAL });
    for (node, peer) in [(1, 2), (2, 3), (3, 1)] {
        ring.wait_until(node, &format!("ping -c 1 -W 1 -s 4000 192.0.2.{peer}"));
    }
    let script = "/etc/corosync/updown.d/up.d/noz0";
    ring.sh(1, &format!("printf '#!/bin/sh\\ntouch /run/up\\n' | install -D /dev/stdin {script}"));
    ring.reload(Conf { sections: &nozzle("fd00:99::", 64), ..USUAL });
    ring.wait_until(1, "test -e /run/up && ping -c 1 -W 1 fd00:99::3");
    ring.reload(USUAL);
    ring.wait_until(1, "! ip link show noz0");
}
