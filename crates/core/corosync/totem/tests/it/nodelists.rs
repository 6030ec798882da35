//! [TOTEM-17] [TOTEM-18] Rings in which one node has a different nodelist.

use bytes::Bytes;
use sansio::cluster::Node;
use totem::Input;

use crate::net::Net;

/// A node exchanges no datagrams with a node that it does not list.
fn unlist(net: &mut Net, stale: u32, missing: u32) {
    let nodes = Some((1..=4).filter(|id| *id != missing).map(Node).collect());
    net.input(Node(stale), Input::Reconfigure { timing: Box::new(net.timing.clone()), nodes });
    net.cuts.extend([(Node(stale), Node(missing)), (Node(missing), Node(stale))]);
}

/// Sends from `members[0]` for two minutes, and returns the longest time to the last member in ms.
fn longest_delivery_ms(net: &mut Net, members: &[u32]) -> u128 {
    let receiver = members[members.len() - 1];
    let deliveries = (0..240).map(|_| {
        let (sent_at, known) = (net.now, net.messages(receiver).len());
        net.submit(Node(members[0]), false, Bytes::from_static(b"x")).unwrap();
        net.until(60_000, "a delivery", |net| net.messages(receiver).len() > known);
        let took = (net.now - sent_at).as_millis();
        net.run(500);
        took
    });
    deliveries.max().unwrap()
}

fn assert_undisturbed_until_repaired(mut net: Net, members: &[u32], stale: u32) {
    let rings = |net: &Net| net.peers[&Node(members[0])].totem.stats().operational_entered;
    let before = rings(&net);
    let longest = longest_delivery_ms(&mut net, members);
    assert!(longest < 300, "stale node {stale}: a message took {longest} ms\n{}", net.describe());
    assert!(rings(&net) - before < 25, "stale node {stale}: {} rings", rings(&net) - before);
    net.until(300, "the old members", |net| net.is_ring(members));
    net.heal();
    net.input(
        Node(stale),
        Input::Reconfigure { timing: Box::new(net.timing.clone()), nodes: None },
    );
    net.until(12_000, "all four", |net| net.is_ring(&[1, 2, 3, 4]));
}

#[test]
fn a_stale_member_keeps_only_the_new_node_out() {
    for (new, stale) in (1..=4).flat_map(|new| (1..=4).map(move |stale| (new, stale))) {
        if new != stale {
            let members = Vec::from_iter((1..=4).filter(|id| *id != new));
            let mut net = Net::new(u64::from(new * 4 + stale), 4);
            let disk = net.kill(Node(new));
            net.form(&members);
            unlist(&mut net, stale, new);
            net.boot(Node(new), disk);
            assert_undisturbed_until_repaired(net, &members, stale);
        }
    }
}

#[test]
fn a_stale_node_that_returns_stays_out() {
    for stale in 1..=3 {
        let members = Vec::from_iter((1..=4).filter(|id| *id != stale));
        let mut net = Net::new(u64::from(stale), 4);
        let disk = net.kill(Node(stale));
        net.form(&members);
        net.boot(Node(stale), disk);
        unlist(&mut net, stale, 4);
        assert_undisturbed_until_repaired(net, &members, stale);
    }
}

#[test]
fn a_node_that_only_one_member_removes_is_left_out() {
    for stale in 1..=3 {
        let mut net = Net::new(u64::from(stale), 4);
        net.form(&[1, 2, 3, 4]);
        unlist(&mut net, stale, 4);
        let is_settled =
            |net: &Net| net.peers[&Node(2)].totem.members().is_some_and(|it| it.len() == 3);
        net.until(10_000, "a ring of three", is_settled);
        let members = net.peers[&Node(2)].totem.members().unwrap();
        let members = Vec::from_iter(members.iter().map(|node| node.0));
        assert_undisturbed_until_repaired(net, &members, stale);
    }
}
