//! Properties of plans for generated clusters: planning is deterministic, a unique resource starts
//! once, and recovery waits for fencing.
//!
//! `SYSTOLE_SCHED_SEEDS` sets the number of seeds, for longer campaigns.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::{Document, Form};
use pcmk_types::Task;
use sched_cases::campaign::generate_cib;
use sched_cases::config::NOW;
use sched_cases::tree::Element;
use sched_model::Cluster;
use scheduler::{Plan, ScoreLogOptions};
use transition::{Action, ActionKind, Graph, SynapseInput};

fn seeds(default: u64) -> std::ops::Range<u64> {
    let configured = std::env::var("SYSTOLE_SCHED_SEEDS").ok().and_then(|text| text.parse().ok());
    0..configured.unwrap_or(default)
}

/// Schedules a CIB. Returns `None` if it cannot be unpacked.
fn plan(cib: &Element) -> Option<Plan> {
    let document = Document::parse(cib.text().as_bytes()).ok()?;
    let cluster = Cluster::unpack_with_options(&document, crate::view(NOW)).ok()?;
    Some(Plan::make(cluster, ScoreLogOptions { scores: true, utilization: true }))
}

fn bytes(plan: &Plan) -> String {
    let graph = plan.graph().to_document().expect("a graph of ours");
    let scores: Vec<String> = plan.score_log().iter().map(ToString::to_string).collect();
    graph.to_text(Form::FORMATTED) + &plan.to_dot(false, false) + &scores.join("\n")
}

#[test]
fn the_same_cluster_twice_gives_the_same_bytes() {
    let mut actions = 0;
    for seed in seeds(60) {
        let cib = generate_cib(seed);
        let (one, other) = (plan(&cib).expect("a plan"), plan(&cib).expect("a plan"));
        actions += one.graph().synapses.len();
        assert_eq!(bytes(&one), bytes(&other), "seed {seed}");
    }
    assert!(actions > 300, "{actions} actions are no test");
}

/// All actions of a graph, each with the index of its synapse.
fn actions(graph: &Graph) -> impl Iterator<Item = (usize, &Action)> {
    let synapses = graph.synapses.iter().enumerate();
    synapses.flat_map(|(at, synapse)| synapse.actions.iter().map(move |action| (at, action)))
}

#[test]
fn an_uncloned_resource_is_started_at_most_once() {
    for seed in seeds(80) {
        let cib = generate_cib(seed);
        let unique = uncloned(&cib);
        let plan = plan(&cib).expect("a plan");
        let mut starts: BTreeMap<&str, usize> = BTreeMap::new();
        for (_, action) in actions(plan.graph()) {
            let Some(resource) = &action.resource else { continue };
            if action.header.operation == Task::Start && unique.contains(&*resource.id) {
                *starts.entry(&resource.id).or_default() += 1;
            }
        }
        let twice: Vec<_> = starts.iter().filter(|(_, count)| **count > 1).collect();
        assert!(twice.is_empty(), "seed {seed}: started more than once: {twice:?}");
    }
}

/// Primitives that are in no clone and in no bundle.
fn uncloned(cib: &Element) -> BTreeSet<String> {
    fn collect(of: &Element, found: &mut BTreeSet<String>) {
        for child in &of.children {
            match child.name.as_str() {
                "primitive" => found.extend(child.get("id").map(str::to_owned)),
                "clone" | "master" | "bundle" => {}
                _ => collect(child, found),
            }
        }
    }
    let mut found = BTreeSet::new();
    collect(cib, &mut found);
    found
}

#[test]
fn nothing_starts_elsewhere_before_its_node_is_fenced() {
    let mut checked = 0;
    for seed in seeds(240) {
        let cib = generate_cib(seed);
        // A resource that does not require fencing may start before it.
        if cib.text().contains("name=\"requires\"") {
            continue;
        }
        let unique = uncloned(&cib);
        let plan = plan(&cib).expect("a plan");
        checked += assert_fenced_first(seed, &plan, &unique);
    }
    assert!(checked > 0, "{checked} starts after fencing are no test");
}

/// Asserts that each recovery from a fenced node waits for the fencing. Returns how many there are.
fn assert_fenced_first(seed: u64, plan: &Plan, unique: &BTreeSet<String>) -> usize {
    let (cluster, graph) = (plan.cluster(), plan.graph());
    let of = |task: Task| actions(graph).filter(move |(_, action)| action.header.operation == task);
    let node_of = |action: &Action| action.header.node.as_ref().map(|node| node.name.to_string());
    let mut checked = 0;
    for (fence, fencing) in of(Task::Stonith) {
        if fencing.header.kind != ActionKind::Cluster || is_unfencing(fencing) {
            continue;
        }
        let fenced = node_of(fencing);
        for (start, action) in of(Task::Start) {
            let Some(id) = action.resource.as_ref().map(|resource| &*resource.id) else { continue };
            // Fence devices and remote connections require only quorum.
            let free = id.starts_with("fencing") || id.starts_with("remote");
            let Some(rsc) = cluster.find(id) else { continue };
            let there = cluster[rsc].running_on.iter().map(|node| cluster[*node].name.to_string());
            let was_there = there.into_iter().any(|name| Some(name) == fenced);
            if was_there && !free && unique.contains(id) && node_of(action) != fenced {
                checked += 1;
                let first = predecessors(graph, start);
                assert!(first.contains(&fence), "seed {seed}: the start of {id} does not wait");
            }
        }
    }
    checked
}

fn is_unfencing(action: &Action) -> bool {
    action
        .attributes
        .iter()
        .any(|(name, value)| &**name == "CRM_meta_stonith_action" && &**value == "on")
}

/// The synapses that the synapse `of` waits for, directly or indirectly.
fn predecessors(graph: &Graph, of: usize) -> BTreeSet<usize> {
    let holder: BTreeMap<u32, usize> =
        actions(graph).map(|(at, action)| (action.header.id, at)).collect();
    let (mut found, mut waiting) = (BTreeSet::new(), vec![of]);
    while let Some(at) = waiting.pop() {
        for input in &graph.synapses[at].inputs {
            let SynapseInput::Action(id) = input else { continue };
            if let Some(at) = holder.get(id)
                && found.insert(*at)
            {
                waiting.push(*at);
            }
        }
    }
    found
}
