//! Starting and stopping Pacemaker for a 1.x file that loads its plugin.

use corosync_conf::host::ServiceManager;
use sansio::edge::{Child, ChildEvent, ChildOutput, Spawn};

use super::*;

const LEGACY: &str = "totem {\n version: 2\n secauth: off\n interface {\n  ringnumber: 0\n  \
    bindnetaddr: 10.0.0.0\n  mcastaddr: 226.94.1.1\n }\n}\n\
    service {\n name: pacemaker\n ver: 0\n}\n";

fn started(text: &str, manager: Option<&str>) -> TestNode {
    let mut setup = setup(text);
    let manager = manager.map(|program| ServiceManager { program: program.into() });
    setup.source.host.service_manager = manager;
    let mut node = TestNode::of(setup);
    (0..5).for_each(|_| node.run());
    node
}

impl TestNode {
    fn spawned(&self) -> Vec<&Spawn> {
        let spawned = self.outputs.iter().filter_map(|output| match output {
            Output::Spawn(spawn) => Some(spawn),
            _ => None,
        });
        spawned.collect()
    }

    fn logged(&self, part: &str) -> bool {
        self.outputs.iter().any(|o| matches!(o, Output::Log { text, .. } if text.contains(part)))
    }

    fn has_left(&self) -> bool {
        self.outputs.iter().any(|o| matches!(o, Output::Exit { code: 0 }))
    }

    /// Pacemaker's controller connects and joins its process group.
    fn connect_pacemaker(&mut self) {
        let conn = Conn(9);
        self.input(Input::Accepted { conn, service: "cpg".into(), peer: Credentials::default() });
        let mut body = [5u64.to_le_bytes(), *b"crmd\0\0\0\0"].concat();
        body.resize(8 + 128, 0);
        body.extend(77u64.to_le_bytes());
        body.extend([0; 8]);
        self.request(conn, 0, body);
        self.run();
    }
}

/// The node is not quorate here, and Pacemaker is started anyway.
#[test]
fn version_0_starts_it_when_the_ring_has_formed() {
    let node = started(LEGACY, Some("/usr/bin/systemctl"));
    let [spawn] = node.spawned()[..] else { panic!("{:?}", node.spawned()) };
    assert_eq!(
        (&*spawn.program, spawn.args.join(" ")),
        ("/usr/bin/systemctl", "start pacemaker.service".into())
    );
    assert!(spawn.timeout_ms <= 120_000);
    assert!(node.logged("Starting Pacemaker with /usr/bin/systemctl"));
    assert!(node.logged("Set expected_votes in a quorum section"));
    let node = started(LEGACY, Some("/usr/sbin/service"));
    assert_eq!(node.spawned()[0].args, ["pacemaker", "start"]);
}

#[test]
fn version_1_and_other_files_start_nothing() {
    for text in [LEGACY.replace("ver: 0", "ver: 1").as_str(), CONF] {
        let mut node = started(text, Some("/usr/bin/systemctl"));
        node.connect_pacemaker();
        node.input(Input::Stop);
        node.run();
        assert_eq!(node.spawned(), Vec::<&Spawn>::new());
        assert!(node.has_left());
    }
}

#[test]
fn failures_are_logged() {
    let mut node = started(LEGACY, Some("/usr/bin/systemctl"));
    let event = ChildEvent::Exited {
        code: 5,
        output: ChildOutput { stdout: b"no such unit\n".to_vec(), ..ChildOutput::default() },
    };
    node.input(Input::Child { child: Child(1), event });
    assert!(
        node.logged(
            "Cannot start Pacemaker: exit status 5 no such unit. Start pacemakerd manually"
        )
    );
    assert!(started(LEGACY, None).logged("no service manager was found"));
}

#[test]
fn pacemaker_is_stopped_before_the_node_leaves() {
    let mut node = started(LEGACY, Some("/usr/sbin/service"));
    node.connect_pacemaker();
    node.input(Input::Stop);
    node.run();
    assert_eq!(node.spawned()[1].args, ["pacemaker", "stop"]);
    assert!(!node.has_left(), "Pacemaker may still move its resources");
    let event = ChildEvent::Exited { code: 0, output: ChildOutput::default() };
    node.input(Input::Child { child: Child(2), event });
    node.run();
    assert!(node.has_left());
}

#[test]
fn a_second_stop_request_does_not_wait() {
    let mut node = started(LEGACY, Some("/usr/sbin/service"));
    node.connect_pacemaker();
    node.input(Input::Stop);
    node.input(Input::Stop);
    node.run();
    assert!(node.has_left());
    let mut alone = started(LEGACY, Some("/usr/sbin/service"));
    alone.input(Input::Stop);
    alone.run();
    assert!(alone.has_left(), "Pacemaker does not run");
}
