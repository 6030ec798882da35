//! The shortcuts for long groups and chains give the same plan as the general algorithms.

use std::collections::{BTreeMap, BTreeSet};

use scheduler::Plan;

use crate::claims::claim;
use crate::cluster::{TestCluster, primitive};
use crate::planned::{collective, location};

/// How the resources of a chain are ordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Shape {
    Group,
    Orders,
    /// Orders between resources that have only claims, as after a refresh. One is inactive.
    Claimed,
    /// Orders with branches, asymmetric links, migrations and inactive resources.
    Irregular,
}

/// A chain that is active on node one and has not been probed on node two.
fn active_chain(shape: Shape, count: usize, banned: Option<usize>) -> TestCluster {
    let mut cluster = TestCluster::of(2).option("no-quorum-policy", "ignore");
    let mut members = String::new();
    for at in 0..count {
        let every = |period| shape == Shape::Irregular && at % period == period - 1;
        let (id, migrates) = (format!("r{at}"), every(7).to_string());
        let meta = [("resource-stickiness", "1"), ("allow-migrate", &migrates)];
        members.push_str(&primitive(&id, &meta, ""));
        if shape == Shape::Claimed {
            if at != 105 {
                cluster = cluster.history(0, claim(&id));
            }
        } else if !every(31) {
            cluster = cluster.ran(0, &id, "start", 0);
        }
        if banned == Some(at) || every(49) {
            cluster = cluster.constraint(&location(&id, "one", "-INFINITY"));
        }
        if shape != Shape::Group && at > 0 {
            let (first, symmetrical) = (at - 1 - usize::from(every(23)), !every(120));
            cluster = cluster.constraint(&format!(
                "<rsc_order id='o{at}' first='r{first}' then='{id}' symmetrical='{symmetrical}'/>"
            ));
        }
    }
    if shape == Shape::Group {
        members = collective("group", "all", &[], &members);
    }
    cluster.resource(&members)
}

fn edge_count(plan: &Plan) -> usize {
    plan.actions.latest_first().map(|idx| plan.actions[idx].before.len()).sum()
}

/// For each action of the graph, the actions that it waits for, directly or indirectly.
fn transitive_order(plan: &Plan) -> Vec<impl PartialEq + use<>> {
    let synapses = plan.graph().synapses.iter();
    let by_id: BTreeMap<_, _> = synapses.clone().map(|it| (it.actions[0].header.id, it)).collect();
    let closure = |synapse: &transition::Synapse| {
        let (mut seen, mut open) = (BTreeSet::new(), vec![synapse]);
        while let Some(next) = open.pop() {
            let inputs = next.inputs.iter().filter(|input| seen.insert(input.id()));
            open.extend(inputs.filter_map(|input| by_id.get(&input.id())));
        }
        (format!("{:?}", synapse.actions), seen)
    };
    synapses.map(closure).collect()
}

#[test]
fn probing_a_long_chain_takes_a_linear_number_of_edges() {
    for shape in [Shape::Group, Shape::Orders] {
        for banned in [None, Some(0)] {
            let [small, medium, large] =
                [110, 140, 170].map(|count| edge_count(&active_chain(shape, count, banned).plan()));
            assert_eq!(large - medium, medium - small, "{shape:?}, {banned:?}");
        }
    }
}

/// A partition without quorum gets every edge, so it serves as the reference.
#[test]
fn omitted_probe_edges_do_not_change_the_order_of_actions() {
    for shape in [Shape::Group, Shape::Orders, Shape::Claimed, Shape::Irregular] {
        for banned in [None, Some(0), Some(60), Some(129)] {
            let cluster = active_chain(shape, 130, banned);
            let (reduced, full) = (cluster.plan(), cluster.without_quorum().plan());
            assert!(edge_count(&reduced) < edge_count(&full), "{shape:?}, {banned:?}");
            assert!(transitive_order(&reduced) == transitive_order(&full), "{shape:?}, {banned:?}");
        }
    }
}

#[test]
fn a_chain_of_a_hundred_keeps_every_probe_edge() {
    for (count, is_complete) in [(100, true), (101, false)] {
        let cluster = active_chain(Shape::Group, count, Some(0));
        let (plan, full) = (cluster.plan(), cluster.without_quorum().plan());
        assert_eq!(format!("{:?}", plan.graph()) == format!("{:?}", full.graph()), is_complete);
    }
}

/// A pseudo-random colocation chain, which may have branches and cycles.
fn colocated_chain(mut seed: u64, attribute: &str) -> TestCluster {
    const COUNT: usize = 11;
    const SCORES: [&str; 7] = ["5", "-3", "200", "600000", "-600000", "INFINITY", "-INFINITY"];
    let mut below = |limit: usize| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::try_from(seed >> 33).unwrap() % limit
    };
    let mut cluster = TestCluster::of(3).attribute(2, "standby", &(below(4) == 0).to_string());
    let (offset, stride) = (below(COUNT), 1 + below(COUNT - 1));
    for at in (0..COUNT).map(|position| (offset + position * stride) % COUNT) {
        let id = format!("r{at}");
        let role = if below(30) == 0 { "Stopped" } else { "Started" };
        cluster =
            cluster.primitive(&id, &[("resource-stickiness", "7"), ("target-role", role)], "");
        if below(2) == 0 {
            cluster = cluster.ran(below(3), &id, "start", 0);
        }
        for node in ["one", "two", "three"] {
            if let Some(score) = SCORES.get(below(25)) {
                cluster = cluster.constraint(&location(&id, node, score));
            }
        }
        let extra = (below(8) == 0).then(|| below(COUNT));
        for (number, primary) in at.checked_sub(1).into_iter().chain(extra).enumerate() {
            let (score, influence) = (SCORES.get(below(60)).unwrap_or(&"INFINITY"), below(12) > 0);
            cluster = cluster.constraint(&format!(
                "<rsc_colocation id='c{at}-{number}' rsc='{id}' with-rsc='r{primary}'
                score='{score}' influence='{influence}' node-attribute='{attribute}'/>"
            ));
        }
    }
    (0..3).fold(cluster, |cluster, node| cluster.attribute(node, "slot", &node.to_string()))
}

/// An attribute that is unique to each node means the same as `#uname`, but takes no shortcut.
#[test]
fn the_sums_of_a_colocation_chain_equal_the_walks() {
    for seed in 0..1000 {
        let [summed, walked] = ["#uname", "slot"].map(|it| colocated_chain(seed, it).plan());
        for (one, two) in summed.resources.iter().zip(&walked.resources) {
            assert_eq!((&one.allowed, one.assigned), (&two.allowed, two.assigned), "seed {seed}");
        }
    }
}
