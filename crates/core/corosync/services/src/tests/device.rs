//! [VQ-10] The votes of a quorum device.

use std::time::Duration;

use corosync_proto::{Layout, Service};
use sansio::cluster::Node;

use super::equal;
use super::model::Model;
use crate::Input;
use crate::votequorum::{Config, Device, Message, NodeFlags, NodeList};

const CLIENT: u64 = 7;

#[cfg(debug_assertions)]
pub(super) const SCENARIOS: &[fn()] = &[partitions_that_have_never_met_are_not_both_quorate];

fn named(size: usize) -> Layout {
    Layout::response(size + 8).text(24, 255, "dev")
}

/// Two nodes in the ring with the number 4, and a device that is registered on node 1.
fn registered() -> Model {
    let device = Some(Device { votes: Some(1), ..Device::default() });
    let mut model = Model::new(2, Config { device, expected_votes: Some(3), ..equal(2) });
    model.become_rings(&[&[1, 2]]);
    model.connect(1, CLIENT, Service::VOTEQUORUM);
    model.request(1, CLIENT, 5, named(272).finish());
    model.settle();
    model
}

fn poll(model: &mut Model, ring: u64, vote: bool) {
    let request = named(296).u32(280, vote.into()).u32(288, 1).u64(296, ring);
    model.request(1, CLIENT, 8, request.finish());
}

#[test]
fn a_device_gives_its_vote_and_takes_it_back_when_silent() {
    let mut model = registered();
    poll(&mut model, 4, true);
    model.settle();
    assert_eq!(model.quorate(), [1, 2]);
    model.rings(&[&[1], &[2]]);
    model.settle();
    assert!(model.services(1).is_synchronizing(), "the ring waits for the device");
    poll(&mut model, 8, true);
    model.settle();
    assert_eq!(model.quorate(), [1]);
    model.pass(Duration::from_millis(10_001));
    assert_eq!(model.quorate(), [], "the device is silent");
}

/// [VQ-18]
#[test]
fn partitions_that_have_never_met_are_not_both_quorate() {
    let device = Some(Device { votes: Some(1), ..Device::default() });
    let mut model = Model::new(3, Config { device, ..equal(3) });
    model.become_rings(&[&[1], &[2, 3]]);
    model.connect(1, CLIENT, Service::VOTEQUORUM);
    model.request(1, CLIENT, 5, named(272).finish());
    model.settle();
    poll(&mut model, 4, true);
    model.settle();
    assert_eq!(model.quorate(), []);
    model.rings(&[&[1, 2], &[3]]);
    model.settle();
    poll(&mut model, 12, true);
    model.settle();
    assert_eq!(model.quorate(), [1], "two nodes and the device are three of four votes");
}

/// [VQ-18]
#[test]
fn two_of_three_nodes_start_without_the_vote_of_ffsplit() {
    let device = Some(Device { votes: Some(1), is_ffsplit: true, ..Device::default() });
    let mut model = Model::new(3, Config { device, ..equal(3) });
    model.become_rings(&[&[1], &[2, 3]]);
    assert_eq!(model.quorate(), [2, 3]);
}

/// [VQ-18] Node 1 has two of the three votes, and ffsplit may vote for node 2.
#[test]
fn with_unequal_votes_the_vote_of_ffsplit_is_expected() {
    let device = Some(Device { votes: Some(1), is_ffsplit: true, ..Device::default() });
    let nodes = Some(NodeList { own_votes: 2, nodes: 2, votes: 3 });
    let mut model = Model::new(1, Config { nodes, device, ..Config::default() });
    model.become_rings(&[&[1]]);
    assert_eq!(model.quorate(), []);
}

#[test]
fn an_own_report_does_not_restore_a_vote_that_has_been_withdrawn() {
    let mut model = registered();
    model.become_rings(&[&[1], &[2]]);
    poll(&mut model, 8, true);
    poll(&mut model, 8, false);
    assert!(model.step(), "the report of the vote is delivered");
    assert_eq!(model.quorate(), []);
}

/// [VQ-16] Upstream applies every report, so the last one must be the current one.
#[test]
fn an_update_from_an_earlier_ring_is_followed_by_the_current_state() {
    let mut model = registered();
    poll(&mut model, 4, false);
    let outdated = model.take_queued(1);
    model.become_rings(&[&[1, 2]]);
    poll(&mut model, 8, true);
    model.settle();
    for (group, bytes) in outdated {
        model.input(1, Input::Deliver { group, from: Node(1), bytes });
    }
    let sent = model.take_queued(1);
    let [(_, bytes)] = sent.as_slice() else { panic!("{sent:?}") };
    let Ok(Message::NodeInfo { flags, ring, .. }) = Message::decode(bytes) else {
        panic!("{bytes:?}")
    };
    assert!(flags.contains(NodeFlags::QDEVICE_CAST_VOTE));
    assert_eq!(ring, Some(8));
}
