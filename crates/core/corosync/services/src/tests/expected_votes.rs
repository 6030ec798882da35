//! Changes of the expected votes at run time.

use std::time::Duration;

use corosync_proto::{Service, Status, votequorum};
use sansio::Now;
use sansio::cluster::Node;
use sansio::edge::Conn;

use super::equal;
use super::model::Model;
use crate::Input;
use crate::votequorum::{Config, Device};

const WINDOW: Duration = Duration::from_millis(10_001);

/// A cluster of four nodes that has formed each of these rings in turn.
fn shrunk(config: &Config, rings: &[&[u32]]) -> Model {
    let mut model = Model::new(4, config.clone());
    for ring in [&[1, 2, 3, 4][..]].iter().chain(rings) {
        model.become_rings(&[ring]);
        model.pass(WINDOW);
    }
    model
}

fn accepts_expected(model: &mut Model, expected: u32) -> bool {
    model.connect(1, 7, Service::VOTEQUORUM);
    model.request(1, 7, 1, [&expected.to_le_bytes()[..], &[0; 4]].concat());
    model.settle();
    model.members[&Node(1)].received[&Conn(7)] == [votequorum::ack(Status::Ok)]
}

/// [VQ-9]
#[test]
fn a_reload_keeps_the_votes_that_last_man_standing_has_lowered() {
    let config = Config { last_man_standing: true, wait_for_all: Some(true), ..equal(4) };
    let mut model = shrunk(&config, &[&[1, 2, 3], &[1, 2]]);
    for node in [1, 2] {
        model.members.get_mut(&Node(node)).unwrap().services.reconfigure(Now::default(), &config);
        model.input(node, Input::RingFull(false));
    }
    model.settle();
    assert!(model.services(1).is_quorate() && model.services(2).is_quorate());
}

/// [VQ-5]
#[test]
fn the_winner_of_a_tie_lowers_its_votes_with_any_tie_breaker() {
    let config = Config {
        last_man_standing: true,
        auto_tie_breaker: true,
        auto_tie_breaker_node: Some("highest".into()),
        ..equal(4)
    };
    assert!(shrunk(&config, &[&[3, 4], &[4]]).services(4).is_quorate());
}

/// [VQ-11]
#[test]
fn expected_votes_that_would_have_no_effect_are_refused() {
    let device = Some(Device { votes: Some(1), is_ffsplit: true, ..Device::default() });
    let with_device = Config { device, ..equal(4) };
    let tracking = Config { expected_votes_tracking: true, ..equal(4) };
    for (config, ring, is_effective) in [
        (&equal(4), &[1][..], true),
        (&with_device, &[1, 2], true),
        (&with_device, &[1], false),
        (&tracking, &[1, 2], false),
    ] {
        let mut model = shrunk(config, &[ring]);
        let is_accepted = accepts_expected(&mut model, ring.len().try_into().unwrap());
        let outcome = (is_accepted, model.services(1).is_quorate());
        assert_eq!(outcome, (is_effective, is_effective), "{config:?} {ring:?}");
    }
}
