//! [VQ-12], [VQ-13] Without a configured number, the expected votes are the most ever seen.

use std::time::Duration;

use crate::votequorum::Config;

use super::model::Model;

#[cfg(debug_assertions)]
pub(crate) const SCENARIOS: &[fn()] = &[
    one_node_alone_is_never_quorate,
    a_restarted_node_waits_for_the_highest_vote_count_seen,
    members_share_the_highest_votes_seen,
    no_node_is_quorate_before_the_votes_are_persisted,
];

fn unconfigured() -> Config {
    Config { highest_seen: true, ..Config::default() }
}

fn formed(nodes: u32) -> Model {
    let mut model = Model::new(nodes, unconfigured());
    let all: Vec<u32> = (1..=nodes).collect();
    model.become_rings(&[&all]);
    model
}

fn set_expected(model: &mut Model, node: u32, expected: u32) {
    model.connect(node, 7, corosync_proto::Service::VOTEQUORUM);
    model.request(node, 7, 1, [&expected.to_le_bytes()[..], &[0; 4]].concat());
    model.settle();
}

fn stored(model: &Model, node: u32) -> Option<u32> {
    let bytes = model.members[&sansio::cluster::Node(node)].files.last()?;
    Some(u32::from_le_bytes(bytes[..].try_into().expect("four bytes")))
}

#[test]
fn one_node_alone_is_never_quorate() {
    let mut model = Model::new(3, unconfigured());
    model.become_rings(&[&[1], &[2], &[3]]);
    assert_eq!(model.quorate(), []);
    model.become_rings(&[&[1, 2], &[3]]);
    assert_eq!(model.quorate(), [1, 2]);
    model.become_rings(&[&[1, 2, 3]]);
    assert_eq!(model.quorate(), [1, 2, 3]);
    model.become_rings(&[&[1], &[2, 3]]);
    assert_eq!(model.quorate(), [2, 3]);
}

/// [VQ-14] The risk that the startup warning describes, and that `expected_votes` removes.
#[test]
fn halves_that_have_never_met_both_act() {
    let mut model = Model::new(4, unconfigured());
    model.become_rings(&[&[1, 2], &[3, 4]]);
    assert_eq!(model.quorate(), [1, 2, 3, 4]);
    model.become_rings(&[&[1, 2, 3, 4]]);
    model.become_rings(&[&[1, 2], &[3, 4]]);
    assert_eq!(model.quorate(), [], "they have met");
}

#[test]
fn a_restarted_node_waits_for_the_highest_vote_count_seen() {
    let mut model = formed(5);
    (1..=5).for_each(|node| model.boot(node));
    model.become_rings(&[&[1, 2, 3], &[4, 5]]);
    assert_eq!(model.quorate(), [], "after a start all five are waited for");
    model.become_rings(&[&[1, 2, 3, 4, 5]]);
    assert_eq!(model.quorate(), [1, 2, 3, 4, 5]);
    model.become_rings(&[&[1, 2, 3], &[4, 5]]);
    assert_eq!(model.quorate(), [1, 2, 3]);
    model.boot(3);
    model.become_rings(&[&[1, 2, 3], &[4, 5]]);
    assert_eq!(model.quorate(), [1, 2, 3], "quorate peers end the wait");
}

#[test]
fn members_share_the_highest_votes_seen() {
    let mut model = formed(5);
    (1..=5).for_each(|node| model.boot(node));
    (6..=7).for_each(|node| model.boot(node));
    model.become_rings(&[&[1, 6, 7], &[2, 3, 4, 5]]);
    assert_eq!(model.quorate(), [], "two new nodes and one that has seen five");
    assert_eq!(stored(&model, 6), Some(5), "what one has seen all keep");
    model.boot(6);
    model.boot(7);
    model.become_rings(&[&[6, 7]]);
    assert_eq!(model.quorate(), []);
}

#[test]
fn only_an_administrator_lowers_the_highest_vote_count() {
    let mut model = formed(5);
    model.become_rings(&[&[1, 2, 3]]);
    (4..=5).for_each(|node| model.boot(node));
    set_expected(&mut model, 1, 3);
    model.become_rings(&[&[1, 2]]);
    assert!(model.services(1).is_quorate());
    assert_eq!(stored(&model, 1), Some(3));
    for node in 1..=3 {
        model.boot(node);
    }
    model.become_rings(&[&[1, 2, 3]]);
    assert_eq!(model.quorate(), [1, 2, 3], "all three are all");
    // A node that was absent still has the higher number.
    model.become_rings(&[&[1, 2, 3, 4]]);
    assert_eq!(stored(&model, 1), Some(5));
    set_expected(&mut model, 2, 4);
    assert_eq!((stored(&model, 1), stored(&model, 4)), (Some(4), Some(4)));
}

#[test]
fn no_node_is_quorate_before_the_votes_are_persisted() {
    let mut model = Model::new(0, unconfigured());
    model.slow_disks = true;
    (1..=3).for_each(|node| model.boot(node));
    model.become_rings(&[&[1, 2, 3]]);
    assert_eq!(model.quorate(), [], "the disks are slow");
    model.fail_writes();
    model.settle();
    assert_eq!(model.quorate(), [], "the disks have failed");
    model.pass(Duration::from_secs(6));
    assert_eq!(model.quorate(), [], "they are tried again");
    model.write();
    model.settle();
    assert_eq!(model.quorate(), [1, 2, 3]);
    let stored: Vec<_> = (1..=3).map(|node| stored(&model, node)).collect();
    assert_eq!(stored, [Some(3); 3]);
}

/// A quorate node stays quorate while it writes a higher number. A newcomer waits for its write.
#[test]
fn a_growing_cluster_stays_quorate() {
    let mut model = formed(2);
    model.slow_disks = true;
    (3..=4).for_each(|node| model.boot(node));
    model.become_rings(&[&[1, 2, 3, 4]]);
    assert_eq!(model.quorate(), [1, 2]);
    model.write();
    model.settle();
    assert_eq!(model.quorate(), [1, 2, 3, 4]);
}

#[test]
fn a_quorum_section_takes_its_place_while_running() {
    let mut model = formed(5);
    model.become_rings(&[&[1, 2, 3], &[4, 5]]);
    let configured = Config { expected_votes: Some(3), ..Config::default() };
    for node in 1..=3 {
        let member = model.members.get_mut(&sansio::cluster::Node(node)).expect("a node");
        member.services.reconfigure(sansio::Now::default(), &configured);
        model.input(node, crate::Input::RingFull(false));
    }
    model.settle();
    model.become_rings(&[&[1, 2], &[3]]);
    assert_eq!(model.quorate(), [1, 2]);
}
