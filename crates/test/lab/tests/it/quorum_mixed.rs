//! Nodes of both stacks in one ring agree on quorum. For each votequorum option,
//! `corosync-quorumtool` must print the same on all nodes after each step, and the same as on a
//! ring of upstream nodes.

use std::time::{Duration, Instant};

use lab::{Lab, Mix, Spec};

use crate::support::{light, tests, tree};

/// Quorum options for corosync.conf, and the lab commands to run with them.
struct Case {
    name: &'static str,
    lines: &'static [(&'static str, &'static str)],
    nodes: u32,
    /// Whether upstream's nodes agree with each other. If not, each node only has to match the same
    /// node of the upstream ring.
    agree: bool,
    steps: &'static [&'static [&'static str]],
}

const TIMEOUT: Duration = Duration::from_secs(60);
/// Longer than the window of `last_man_standing`.
const STABLE_PERIOD: Duration = Duration::from_millis(1500);

const NODE_LOSS_STEPS: &[&[&str]] =
    &[&["start", "1,2,3"], &["stop", "3"], &["kill", "2"], &["boot", "2"], &["start", "3"]];

const CASES: &[Case] = &[
    Case {
        name: "wait_for_all",
        lines: &[("wait_for_all", "1")],
        nodes: 3,
        agree: true,
        steps: &[
            &["start", "1,2"],
            &["start", "3"],
            &["kill", "1"],
            &["boot", "1"],
            &["stop", "1,2"],
            &["start", "1"],
            &["start", "2"],
        ],
    },
    Case {
        name: "two_node",
        lines: &[("two_node", "1")],
        nodes: 2,
        agree: true,
        steps: &[&["start", "1"], &["start", "2"], &["kill", "1"], &["boot", "1"], &["stop", "2"]],
    },
    Case {
        name: "last_man_standing and auto_tie_breaker",
        lines: &[
            ("last_man_standing", "1"),
            ("last_man_standing_window", "1000"),
            ("auto_tie_breaker", "1"),
            ("wait_for_all", "1"),
        ],
        nodes: 3,
        agree: true,
        steps: NODE_LOSS_STEPS,
    },
    Case {
        name: "allow_downscale",
        lines: &[("allow_downscale", "1")],
        nodes: 3,
        // A node that boots after the others have scaled down still expects all votes.
        agree: false,
        steps: NODE_LOSS_STEPS,
    },
    Case {
        name: "expected_votes_tracking",
        lines: &[("expected_votes_tracking", "1"), ("expected_votes", "2")],
        nodes: 3,
        agree: true,
        steps: NODE_LOSS_STEPS,
    },
    Case {
        name: "reload",
        lines: &[],
        nodes: 3,
        agree: true,
        steps: &[&["start", "1,2"], &["reload", "1,2"], &["reload", "1,2,3"], &["start", "3"]],
    },
];

/// Waits until the quorum status is stable, and returns that of each running node.
fn stable_status(lab: &Lab, running: &[u32], agree: bool) -> String {
    let mut last = Vec::new();
    let mut since = Instant::now();
    let end = since + TIMEOUT;
    loop {
        let now: Vec<String> = running.iter().map(|node| quorum(lab, *node)).collect();
        if now != last {
            last = now;
            since = Instant::now();
        }
        let is_complete = |output: &String| output.contains(&format!("Nodes: {}\n", running.len()));
        let agreed = !agree || last.windows(2).all(|pair| pair[0] == pair[1]);
        if agreed && last.iter().all(is_complete) && since.elapsed() > STABLE_PERIOD {
            break;
        }
        assert!(Instant::now() < end, "no agreement: {last:#?}");
        std::thread::sleep(Duration::from_millis(50));
    }
    last.concat()
}

/// A node's quorum status, without the date, the ring ID and the node's own identity.
fn quorum(lab: &Lab, node: u32) -> String {
    let output = match lab.run_in(node, &["sh", "-c", "corosync-quorumtool -s; true"]) {
        Ok(text) | Err(text) => text,
    };
    let keep = |line: &&str| {
        !["Date:", "Node ID:", "Ring ID:"].iter().any(|start| line.starts_with(start))
    };
    let words =
        |line: &str| line.replace("(local)", "").split_whitespace().collect::<Vec<_>>().join(" ");
    output.lines().filter(keep).map(|line| words(line) + "\n").collect()
}

/// Runs a case, and returns the status of all running nodes after each step.
fn run_case(case: &Case, mix: &str) -> Vec<String> {
    let mut spec = Spec::new(case.nodes);
    spec.pacemaker = false;
    spec.mix = Mix::parse(mix).unwrap();
    spec.dist = mix.contains("ours").then(tree);
    let line = |(name, value): &(&str, &str)| (format!("quorum.{name}"), (*value).to_string());
    spec.corosync = case.lines.iter().map(line).collect();
    let (lab, _machine) = light(spec);
    let mut running: Vec<u32> = Vec::new();
    let mut outputs = Vec::new();
    for step in case.steps {
        lab.request(step).unwrap();
        let nodes = step[1].split(',').map(|node| node.parse::<u32>().unwrap());
        match step[0] {
            "start" | "boot" => running.extend(nodes),
            "stop" | "kill" => nodes.for_each(|node| running.retain(|n| *n != node)),
            _ => {}
        }
        running.sort_unstable();
        running.dedup();
        outputs.push(format!(
            "{}: {}\n{}",
            case.name,
            step.join(" "),
            stable_status(&lab, &running, case.agree)
        ));
    }
    outputs
}

tests! {
    wait_for_all: agrees_with_upstream("wait_for_all");
    two_node: agrees_with_upstream("two_node");
    last_man_standing_and_auto_tie_breaker: agrees_with_upstream("last_man_standing and auto_tie_breaker");
    allow_downscale: agrees_with_upstream("allow_downscale");
    expected_votes_tracking: agrees_with_upstream("expected_votes_tracking");
    reload: agrees_with_upstream("reload");
}

/// Each mix must print what a ring of upstream's nodes prints, after every step of the case.
fn agrees_with_upstream(name: &str) {
    let case = CASES.iter().find(|case| case.name == name).unwrap();
    let reference = run_case(case, "reference");
    assert!(reference.iter().all(|output| output.contains("Quorum: ")), "{reference:?}");
    for mix in ["n1:corosync=ours", "n2:corosync=ours", "all:corosync=ours"] {
        for (reference, mixed) in reference.iter().zip(&run_case(case, mix)) {
            assert_eq!(reference, mixed, "the reference, then {mix}");
        }
    }
}
