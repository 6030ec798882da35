//! [FAST-3] The conditions under which a node takes part in fast failover.

use corosync_proto::{FENCING_PERMIT_KEY, cmap};

use super::*;

const FENCER: Conn = Conn(7);

fn start(conf: &str) -> TestNode {
    let mut node =
        TestNode::of(setup(&conf.replace("version: 2", "version: 2\n fast_failover: yes")));
    node.run();
    let peer = Credentials { pid: 7, uid: 0, gid: 0 };
    node.input(Input::Accepted { conn: FENCER, service: "cmap".into(), peer });
    node
}

fn set_permit(node: &mut TestNode, value: u8) {
    let request = cmap::Request::set(FENCING_PERMIT_KEY.as_bytes(), &cmap::Value::U8(value));
    let frame = request.encode();
    node.request(FENCER, frame.id, frame.body);
}

fn status(node: &mut TestNode) -> &str {
    node.run();
    node.core.cmap.store().text("runtime.fast_failover.status").unwrap_or("unset")
}

#[test]
fn the_permit_lasts_until_it_is_withdrawn_or_its_client_disconnects() {
    let mut node = start(CONF);
    assert!(status(&mut node).contains("pacemaker-fenced"));
    for value in [1, 0, 1] {
        set_permit(&mut node, value);
        assert_eq!(status(&mut node) == "active", value == 1);
    }
    node.input(Input::Closed { conn: FENCER, why: "killed".into() });
    assert!(status(&mut node).contains("pacemaker-fenced"));
}

#[test]
fn the_permit_expires_unless_it_is_renewed() {
    let mut node = start(CONF);
    // Each call of `status` takes a second.
    for _ in 0..2 {
        set_permit(&mut node, 1);
        (0..9).for_each(|_| assert_eq!(status(&mut node), "active"));
    }
    assert!(status(&mut node).contains("pacemaker-fenced"));
    set_permit(&mut node, 1);
    assert_eq!(status(&mut node), "active");
}

#[test]
fn a_quorum_device_rules_it_out() {
    let mut node =
        start(&CONF.replace("votequorum\n", "votequorum\n device {\n model: net\n votes: 1\n }\n"));
    set_permit(&mut node, 1);
    assert_eq!(status(&mut node), "inactive: the cluster has a quorum device");
}

#[test]
fn it_is_off_by_default() {
    assert_eq!(status(&mut running()), "unset");
}

#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_detected() {
    for name in ["FAST-3/remove", "FAST-3/weaken"] {
        sansio::mutant::set(Some(name));
        let result = std::panic::catch_unwind(
            the_permit_lasts_until_it_is_withdrawn_or_its_client_disconnects,
        );
        sansio::mutant::set(None);
        assert!(result.is_err(), "{name} survives");
    }
}
