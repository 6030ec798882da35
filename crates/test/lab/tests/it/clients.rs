//! What Debian's tools print on our daemons and on the reference's is the same,
//! and so is what ours print: on one node and on three, with members lost.

use std::fs;
use std::time::Duration;

use lab::{Lab, Mix, NODE_SHARE, Spec};

use crate::support::{light, tree, wait_for};

/// What shows state and changes nothing; `-V` tells of the tools alone.
const SHOWING: &[&str] = &[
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

/// What acts on the ring, after which all is shown again.
const ACTING: &[&str] = &[
    "corosync-cmapctl -s test.number u32 7",
    "corosync-cmapctl -D test.number",
    "corosync-quorumtool -e 4",
    "corosync-quorumtool -e 3",
    "corosync-quorumtool -v 2 -n 2",
    "corosync-quorumtool -v 1 -n 2",
    "corosync-cfgtool -L",
];

/// What the reference shows of each connection: its number, process and address.
const DIFFERENT: &[&str] = &["stats.ipcs.service"];

/// Keys whose value tells how a ring came about, or counts what is always under way.
const COUNTED: &[&str] =
    &["stats.", "runtime.services.", "runtime.config.", "config.reload_in_progress"];

/// Everything that the tools below `folder` print on these nodes.
fn shown(lab: &Lab, nodes: &[u32], folder: &str, commands: &[&str]) -> Vec<String> {
    let mut said = Vec::new();
    for node in nodes {
        for command in commands {
            let line = format!("{folder}/{command} 2>&1; echo \"status $?\"");
            let text = lab.run_in(*node, &["sh", "-c", &line]).unwrap();
            said.push(format!("## n{node}: {command}\n{}", masked(&text)));
        }
    }
    said
}

/// Without what differs between two runs of the same daemon.
fn masked(text: &str) -> String {
    let mut lines: Vec<String> = text.lines().filter_map(masked_line).collect();
    // Members of a group stand in the order in which they joined.
    let group = |line: &String| line.starts_with("\t\t") || line.starts_with("systole-probe:");
    if let (Some(first), Some(last)) = (lines.iter().position(group), lines.iter().rposition(group))
    {
        lines[first..=last].sort();
    }
    lines.join("\n")
}

fn masked_line(line: &str) -> Option<String> {
    if DIFFERENT.iter().any(|start| line.starts_with(start)) {
        return None;
    }
    for word in ["Date:", "Ring ID:"] {
        if line.starts_with(word) {
            return Some(word.into());
        }
    }
    let Some((key, value)) = line.split_once(" = ") else { return Some(line.into()) };
    let counted = COUNTED.iter().any(|start| key.starts_with(start));
    let joins = key.ends_with(".join_count (u32)");
    Some(if counted || joins { format!("{key} = ...") } else { format!("{key} = {value}") })
}

/// One line for each stage: what Debian's tools and ours print at it.
fn walk(nodes: u32, mix: &str) -> (Vec<String>, Vec<String>) {
    let mut spec = Spec::new(nodes);
    spec.pacemaker = false;
    spec.mix = Mix::parse(mix).unwrap();
    // Both daemons need the same file, and the lab adds these lines only for upstream's.
    spec.corosync = [("system.sched_rr", "no"), ("system.priority", "max")]
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into();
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
    let ours_at = format!("{NODE_SHARE}/tools");
    for stage in ["whole", "changed", "one killed", "one stopped"] {
        match stage {
            "changed" => {}
            "one killed" | "one stopped" if nodes == 1 => break,
            "one killed" => lab.order(&["kill", "3"]).map(drop).unwrap(),
            "one stopped" => lab.order(&["stop", "2"]).map(drop).unwrap(),
            _ => {}
        }
        all.truncate(match stage {
            "one killed" => 2,
            "one stopped" => 1,
            _ => all.len(),
        });
        settle(&lab, &all);
        let commands = if stage == "changed" { ACTING } else { SHOWING };
        // Acting tools act on one node.
        let at = if stage == "changed" { &all[..1] } else { &all[..] };
        for (folder, said) in [("/usr/sbin", &mut theirs), (ours_at.as_str(), &mut ours)] {
            said.extend(shown(&lab, at, folder, commands));
        }
    }
    (theirs, ours)
}

/// Waits until every node has just these members, their probes among them.
fn settle(lab: &Lab, nodes: &[u32]) {
    let probes = |node: &u32| {
        let said = lab.run_in(*node, &["corosync-cpgtool", "-e", "-d:"]).unwrap_or_default();
        said.matches("systole-probe:").count() == nodes.len()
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

fn alike(nodes: u32) {
    let (reference, reference_ours) = walk(nodes, "reference");
    let (ours, ours_ours) = walk(nodes, "all:corosync=ours");
    assert!(reference.iter().any(|said| said.contains("runtime.members.1.ip")));
    compare("Debian's tools and ours on Debian's daemon", &reference, &reference_ours);
    compare("Debian's tools on Debian's daemon and on ours", &reference, &ours);
    compare("Debian's tools and ours on our daemon", &ours, &ours_ours);
}

#[test]
fn tools_print_alike_on_one_node() {
    alike(1);
}

#[test]
fn tools_print_alike_on_three_nodes_with_members_lost() {
    alike(3);
}
