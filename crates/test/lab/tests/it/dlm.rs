//! Makes the library calls of `dlm_controld` against Systole's corosync and upstream's, and
//! compares the results. `tests/c/dlm_calls.c` makes the calls and logs their results.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use lab::{Lab, Mix, NODE_SHARE, Spec};

use crate::support::{compiled, light, tree, wait_for};

const NODES: u32 = 3;
const TIMEOUT: Duration = Duration::from_secs(30);

/// A lab with `dlm_calls` running on each node.
struct DlmClients {
    lab: Lab,
}

impl DlmClients {
    /// Starts the program on one node after another, so that every run has the same join order.
    fn start(lab: Lab) -> Self {
        let share = lab.dir().path().join("share");
        let libraries = ["-lcpg", "-lcfg", "-lcmap", "-lquorum"];
        fs::copy(compiled("dlm_calls", &libraries), share.join("dlm_calls")).unwrap();
        let clients = DlmClients { lab };
        for node in 1..=NODES {
            let base = format!("{NODE_SHARE}/dlm-n{node}");
            let run = format!(
                "mkfifo {base}.orders; setsid {NODE_SHARE}/dlm_calls {base} {base}.orders \
                 </dev/null >{base}.out 2>&1 &"
            );
            clients.lab.run_in(node, &["sh", "-c", &run]).unwrap();
            for observer in 1..=node {
                let members = (1..=node).map(|n| format!(" {n}")).collect::<String>();
                clients.wait(observer, &format!("d dlm:controld(13) members{members} left"));
            }
        }
        clients
    }

    fn log(&self, node: u32) -> PathBuf {
        self.lab.dir().path().join(format!("share/dlm-n{node}"))
    }

    fn text(&self, node: u32) -> String {
        fs::read_to_string(self.log(node)).unwrap_or_default()
    }

    #[track_caller]
    fn wait(&self, node: u32, line: &str) {
        let what = format!("n{node} to write \"{line}\"; it wrote {}", self.text(node));
        wait_for(&what, TIMEOUT, || self.text(node).lines().any(|l| l.starts_with(line)));
    }

    fn order(&self, node: u32, order: &str) {
        let write = format!("echo '{order}' > {NODE_SHARE}/dlm-n{node}.orders");
        self.lab.run_in(node, &["sh", "-c", &write]).unwrap();
    }

    /// A node's log, grouped by each line's first letter, which names its event stream.
    fn streams(&self, node: u32) -> String {
        let text = self.text(node);
        let of = |stream: char| text.lines().filter(move |line| line.starts_with(stream));
        ['k', 'q', 'd', 'l', 'e'].into_iter().flat_map(of).map(|line| format!("{line}\n")).collect()
    }
}

/// Opens and closes a lockspace, has n1 kill n3, makes n2 leave, and shuts down corosync on n1.
/// Returns each node's log.
fn run_sequence(mix: &str) -> Vec<String> {
    let mut spec = Spec::new(NODES);
    spec.pacemaker = false;
    spec.mix = Mix::parse(mix).unwrap();
    spec.dist = mix.contains("ours").then(tree);
    let (lab, _machine) = light(spec);
    lab.start_stack(&[1, 2, 3]).unwrap();
    let is_complete = || {
        lab.run_in(1, &["corosync-quorumtool", "-s"]).is_ok_and(|output| {
            output.lines().any(|line| line.starts_with("Nodes:") && line.ends_with('3'))
        })
    };
    wait_for("a ring of three", TIMEOUT, is_complete);
    let clients = DlmClients::start(lab);
    clients.order(2, "send protocol of the second");
    (1..=NODES).for_each(|node| clients.wait(node, "d from 2: protocol of the second"));
    for (node, members) in [(3, " 3 left"), (1, " 1 3 left"), (2, " 1 2 3 left")] {
        clients.order(node, "open");
        clients.wait(3, &format!("l dlm:ls:test(12) members{members}"));
    }
    clients.order(1, "send start of the first");
    (1..=NODES).for_each(|node| clients.wait(node, "l from 1: start of the first"));
    clients.order(1, "close");
    clients.wait(3, "l dlm:ls:test(12) members 2 3 left 1 for 2");
    clients.order(1, "kill 3");
    clients.wait(3, "e ");
    for node in [1, 2] {
        clients.wait(node, "q members 1 2, joined, left 3");
        clients.wait(node, "d dlm:controld(13) members 1 2 left 3 for 3");
    }
    clients.order(2, "end");
    clients.wait(2, "k end");
    clients.wait(1, "d dlm:controld(13) members 1 left 2 for 2");
    clients.order(1, "shutdown");
    clients.wait(1, "e ");
    (1..=NODES).map(|node| clients.streams(node)).collect()
}

#[test]
fn the_lock_managers_calls_give_the_same() {
    let (reference, ours) = (run_sequence("reference"), run_sequence("all:corosync=ours"));
    for (reference, ours) in reference.iter().zip(&ours) {
        assert_eq!(reference, ours, "the reference's, then ours");
    }
    // In this mixed ring, the node that requests the kill and its target run different stacks.
    let mixed = run_sequence("n1:corosync=ours");
    for (reference, mixed) in reference.iter().zip(&mixed) {
        assert_eq!(reference, mixed, "the reference's, then a mixed ring's");
    }
}
