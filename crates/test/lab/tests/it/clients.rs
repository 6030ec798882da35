//! Debian's Corosync tools and Systole's must print the same on either daemon. The tests use one
//! node, and three nodes of which two are lost.

use std::fs;
use std::time::Duration;

use lab::{Lab, Mix, NODE_SHARE, Spec};

use crate::support::{light, tree, wait_for};

/// Commands that only show state. `-V` is omitted because it prints the tool's own version.
const READ_COMMANDS: &[&str] = &[
    "corosync-quorumtool",
    "corosync-quorumtool -s",
    "corosync-quorumtool -l",
    "corosync-quorumtool -a",
    "corosync-quorumtool -i -o i",
    "corosync-quorumtool -H -o n",
    "corosync-quorumtool -p",
    "corosync-cfgtool -s",
    "corosync-cfgtool -s -b",
    "corosync-cfgtool -n",
    "corosync-cfgtool -a 2",
    "corosync-cfgtool -a 7",
    "corosync-cpgtool",
    "corosync-cpgtool -n",
    "corosync-cpgtool -e -d:",
    "corosync-cmapctl",
    "corosync-cmapctl -m stats",
    "corosync-cmapctl nodelist.node.1.",
    "corosync-cmapctl -g totem.token",
    "corosync-cmapctl -g no.such.key",
];

/// Commands that change the ring's state.
const WRITE_COMMANDS: &[&str] = &[
    "corosync-cmapctl -s test.number u32 7",
    "corosync-cmapctl -D test.number",
    "corosync-quorumtool -e 4",
    "corosync-quorumtool -e 3",
    "corosync-quorumtool -v 2 -n 2",
    "corosync-quorumtool -v 1 -n 2",
    "corosync-cfgtool -L",
];

/// Key prefixes that are dropped: upstream lists each IPC connection with its number, process ID
/// and address.
const DROPPED_KEYS: &[&str] = &["stats.ipcs.service"];

/// Key prefixes whose values are masked, because they depend on how the ring formed or count
/// ongoing traffic.
const MASKED_KEYS: &[&str] =
    &["stats.", "runtime.services.", "runtime.config.", "config.reload_in_progress"];

/// Runs each command from `directory` on each node, and returns the masked outputs.
fn run_commands(lab: &Lab, nodes: &[u32], directory: &str, commands: &[&str]) -> Vec<String> {
    let mut outputs = Vec::new();
    for node in nodes {
        for command in commands {
            let line = format!("{directory}/{command} 2>&1; echo \"status $?\"");
            let text = lab.run_in(*node, &["sh", "-c", &line]).unwrap();
            outputs.push(format!("## n{node}: {command}\n{}", masked(&text)));
        }
    }
    outputs
}

/// Masks what differs between two runs of the same daemon.
fn masked(text: &str) -> String {
    let mut lines: Vec<String> = text.lines().filter_map(masked_line).collect();
    // The members of a CPG group are listed in join order, which varies.
    let group = |line: &String| line.starts_with("\t\t") || line.starts_with("systole-probe:");
    if let (Some(first), Some(last)) = (lines.iter().position(group), lines.iter().rposition(group))
    {
        lines[first..=last].sort();
    }
    lines.join("\n")
}

fn masked_line(line: &str) -> Option<String> {
    if DROPPED_KEYS.iter().any(|start| line.starts_with(start)) {
        return None;
    }
    for word in ["Date:", "Ring ID:"] {
        if line.starts_with(word) {
            return Some(word.into());
        }
    }
    let Some((key, value)) = line.split_once(" = ") else { return Some(line.into()) };
    let counted = MASKED_KEYS.iter().any(|start| key.starts_with(start));
    let joins = key.ends_with(".join_count (u32)");
    Some(if counted || joins { format!("{key} = ...") } else { format!("{key} = {value}") })
}

/// Takes a cluster through all stages. Returns the outputs of Debian's tools and of Systole's.
fn collect_outputs(nodes: u32, mix: &str) -> (Vec<String>, Vec<String>) {
    let mut spec = Spec::new(nodes);
    spec.pacemaker = false;
    spec.mix = Mix::parse(mix).unwrap();
    crate::support::use_same_corosync_conf(&mut spec);
    spec.dist = Some(tree());
    let (lab, _machine) = light(spec);
    let tools = lab.dir().path().join("share/tools");
    fs::create_dir(&tools).unwrap();
    for tool in ["cfgtool", "cmapctl", "cpgtool", "quorumtool"] {
        let name = format!("corosync-{tool}");
        fs::copy(tree().join("usr/sbin").join(&name), tools.join(&name)).unwrap();
    }
    let mut all: Vec<u32> = (1..=nodes).collect();
    lab.start_stack(&all).unwrap();
    let (mut theirs, mut ours) = (Vec::new(), Vec::new());
    let our_tools_dir = format!("{NODE_SHARE}/tools");
    for stage in ["whole", "changed", "one killed", "one stopped"] {
        match stage {
            "changed" => {}
            "one killed" | "one stopped" if nodes == 1 => break,
            "one killed" => lab.request(&["kill", "3"]).map(drop).unwrap(),
            "one stopped" => lab.request(&["stop", "2"]).map(drop).unwrap(),
            _ => {}
        }
        all.truncate(match stage {
            "one killed" => 2,
            "one stopped" => 1,
            _ => all.len(),
        });
        settle(&lab, &all);
        let commands = if stage == "changed" { WRITE_COMMANDS } else { READ_COMMANDS };
        // Commands that change state run on one node only.
        let at = if stage == "changed" { &all[..1] } else { &all[..] };
        for (directory, outputs) in
            [("/usr/sbin", &mut theirs), (our_tools_dir.as_str(), &mut ours)]
        {
            outputs.extend(run_commands(&lab, at, directory, commands));
        }
    }
    (theirs, ours)
}

/// Waits until each of these nodes counts exactly this many ring members and probe clients.
fn settle(lab: &Lab, nodes: &[u32]) {
    let probes = |node: &u32| {
        let outputs = lab.run_in(*node, &["corosync-cpgtool", "-e", "-d:"]).unwrap_or_default();
        outputs.matches("systole-probe:").count() == nodes.len()
    };
    let members = |node: &u32| {
        let text = match lab.run_in(*node, &["corosync-quorumtool", "-s"]) {
            Ok(text) | Err(text) => text,
        };
        text.lines()
            .any(|line| line.starts_with("Nodes:") && line.ends_with(&nodes.len().to_string()))
    };
    wait_for("a ring at rest", Duration::from_secs(60), || {
        nodes.iter().all(|node| members(node) && probes(node))
    });
}

#[track_caller]
fn compare(what: &str, one: &[String], other: &[String]) {
    assert_eq!(one.len(), other.len());
    for (one, other) in one.iter().zip(other) {
        assert_eq!(one, other, "{what}");
    }
}

fn assert_tools_match(nodes: u32) {
    let (reference, reference_ours) = collect_outputs(nodes, "reference");
    let (ours, ours_ours) = collect_outputs(nodes, "all:corosync=ours");
    assert!(reference.iter().any(|outputs| outputs.contains("runtime.members.1.ip")));
    compare("Debian's tools and ours on Debian's daemon", &reference, &reference_ours);
    compare("Debian's tools on Debian's daemon and on ours", &reference, &ours);
    compare("Debian's tools and ours on our daemon", &ours, &ours_ours);
}

#[test]
fn tools_print_alike_on_one_node() {
    assert_tools_match(1);
}

#[test]
fn tools_print_alike_on_three_nodes_with_members_lost() {
    assert_tools_match(3);
}
