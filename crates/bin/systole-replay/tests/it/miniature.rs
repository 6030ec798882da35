//! The program still builds the cores of `miniatured` from their recordings.

use miniature::{keeper, ring};
use recorder::format::{Header, Kind};
use sansio::observe::Node;

use crate::{Recording, header, run};

#[test]
fn both_daemons_are_built_from_their_recorded_setup() {
    let node = Node(1);
    let nodes = [(node, "127.0.0.1:7001".parse().expect("an address"))].into();
    let ring = ring::Config { node, epoch: 1, nodes, stored: None };
    let keeper = keeper::Config {
        node,
        all: [node].into(),
        service: ring::SERVICE.into(),
        rsc: "vip".into(),
        agent: "/agent".into(),
        fence_agent: "/fence".into(),
    };
    for (daemon, setup) in [("mini-ring", ring.encode()), ("mini-keeper", keeper.encode())] {
        let recording = Recording::new();
        recording
            .write(0, vec![Kind::Header(Header { daemon: daemon.into(), setup, ..header(1) })]);
        let (code, out, _) = run(&["run"], recording.path());
        assert_eq!(code, Some(0), "{daemon}: {out}");
        assert!(out.contains("-> Ready"), "{daemon}: {out}");
    }
}
