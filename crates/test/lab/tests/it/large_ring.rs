//! A ring of 64 Corosync nodes with the default timers, of which a quarter restarts.

use std::collections::BTreeSet;
use std::time::Duration;

use lab::Mix;
use sansio::observe::{Event, Node, Observation};

use crate::support::{assert_passed, options, tree};

/// At this size, the token and consensus timeouts add up to 95 s.
const SCENARIO: &str = "\
title     a quarter of a ring of 64 nodes restarts under CPG load
nodes     64
transport knet
pacemaker off
corosync  totem.token=
corosync  totem.token_coefficient=

name stopped = n1,n9,n17,n25,n33,n41,n49,n57
name killed = n5,n13,n21,n29,n37,n45,n53,n61
name quarter = n1,n5,n9,n13,n17,n21,n25,n29,n33,n37,n41,n45,n49,n53,n57,n61
start all
within 300s view all
pass 20s
stop $stopped
within 300s view rest($stopped)
pass 20s
kill $killed
within 300s view rest($quarter)
pass 20s
boot $killed
start $stopped
within 300s view all
pass 20s
now view all
";

/// Each phase ends with a `pass` step, in which every probe sends about three messages.
const PHASES: [&str; 4] = ["64 nodes start", "8 stop", "8 are killed", "16 rejoin"];

#[test]
#[ignore = "long: runs 64 nodes for several minutes"]
fn a_quarter_of_64_corosync_nodes_restarts_and_no_other_is_lost() {
    let mut options = options();
    (options.mix, options.dist) = (Mix::parse("ours").unwrap(), Some(tree()));
    let outcome = lab::run_text(SCENARIO, &options).unwrap();
    assert_passed(&outcome);

    let survivors: BTreeSet<Node> = (1..=64).filter(|n| n % 4 != 1).map(Node).collect();
    let trace = &outcome.trace;
    let steps: Vec<(usize, &str)> = (trace.iter().enumerate())
        .filter_map(|(index, seen)| match &seen.event {
            Event::Mark { text } if seen.node == Node(0) => Some((index, text.as_str())),
            _ => None,
        })
        .collect();
    let passes = steps.windows(2).filter(|pair| pair[0].1.starts_with("pass"));
    let passes: Vec<(usize, usize)> = passes.map(|pair| (pair[0].0, pair[1].0)).collect();
    assert_eq!(passes.len(), PHASES.len());

    for seen in trace[passes[0].0..].iter().filter(|seen| survivors.contains(&seen.node)) {
        if let Event::View { members, .. } = &seen.event {
            assert!(survivors.is_subset(members), "a survivor is missing: {seen}");
        }
    }
    let mut began = trace[steps[0].0].at;
    for (phase, (from, to)) in PHASES.into_iter().zip(passes) {
        let took = Duration::from_nanos(trace[from].at - began);
        println!("{phase}: all members have the new view after {took:.1?}");
        assert_delivered(phase, &trace[from..to], &survivors);
        began = trace[to].at;
    }
}

/// Asserts that each of the nodes received a message from each of them.
fn assert_delivered(phase: &str, trace: &[Observation], nodes: &BTreeSet<Node>) {
    for node in nodes {
        let mut missing = nodes.clone();
        for seen in trace.iter().filter(|seen| seen.node == *node) {
            if let Event::Deliver { sender, .. } = &seen.event {
                missing.remove(sender);
            }
        }
        assert!(missing.is_empty(), "{phase}: {node} received nothing from {missing:?}");
    }
}
