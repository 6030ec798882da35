//! Single faults on a cluster with remote nodes, and what they must and must not cause.

use sansio::observe::{Event, Node, Observation, Step};
use sim::TraceRetention;
use sim::campaign::{Fault, HostFault, Plan, Subject, TimedFault, run};
use sim::stacks::whole::campaign::RemoteCampaign;

const SECOND: u64 = 1_000_000_000;
const FAULT_AT: u64 = 20 * SECOND;
const REMOTE: Node = Node(101);
const SERVICE: &str = "svc101";

/// What is observed between the faults and the healing, in a run that passes all checkers.
fn after(seed: u64, faults: &[Fault]) -> Vec<Observation> {
    let faults =
        faults.iter().map(|fault| TimedFault { at: FAULT_AT, fault: fault.clone() }).collect();
    let heal_at = FAULT_AT + 100 * SECOND;
    let run =
        run(&Plan { faults, heal_at, ..RemoteCampaign.plan(seed, Some(3)) }, TraceRetention::Hash);
    assert_eq!(run.fault, None);
    run.observations.into_iter().filter(|seen| (FAULT_AT..heal_at).contains(&seen.at)).collect()
}

fn is_touched(seen: &[Observation]) -> bool {
    seen.iter().any(|seen| match &seen.event {
        Event::Start { rsc, .. } | Event::Stop { rsc, .. } => rsc == SERVICE,
        _ => false,
    })
}

fn is_fenced(seen: &[Observation]) -> bool {
    seen.iter().any(|seen| seen.event == Event::Fenced { target: REMOTE, ok: true })
}

fn starts_elsewhere(seen: &[Observation]) -> bool {
    let started = Event::Start { rsc: SERVICE.into(), step: Step::Ok };
    seen.iter().any(|seen| seen.node != REMOTE && seen.event == started)
}

#[test]
fn a_connection_moves_without_a_restart() {
    let seen = after(1, &[Fault::OnHost(REMOTE, HostFault::Order(format!("move {REMOTE}")))]);
    assert!(!is_touched(&seen) && !is_fenced(&seen));
}

#[test]
fn resources_survive_the_host_of_their_connection() {
    let seen = after(1, &[Fault::OnHost(REMOTE, HostFault::Kill)]);
    assert!(!is_touched(&seen) && !is_fenced(&seen));
}

#[test]
fn a_clean_stop_moves_resources_without_fencing() {
    let seen = after(1, &[Fault::Stop(REMOTE)]);
    assert!(starts_elsewhere(&seen) && !is_fenced(&seen));
}

#[test]
fn a_lost_remote_node_is_fenced_and_its_resources_move() {
    let cut = (1..=3).map(|node| Fault::OneWay(Node(node), REMOTE)).collect();
    for faults in [vec![Fault::Kill(REMOTE)], vec![Fault::Freeze(REMOTE)], cut] {
        let seen = after(1, &faults);
        assert!(is_fenced(&seen) && starts_elsewhere(&seen), "{faults:?}");
    }
}

/// [REM-28] The run's checkers also require that the guest is connected again after the healing.
#[test]
fn a_clean_stop_in_a_guest_leaves_its_machine_running() {
    let guest = Node(111);
    let has_one_guest = |seed: &u64| {
        let nodes = RemoteCampaign.stack(&RemoteCampaign.plan(*seed, Some(3))).remote_nodes();
        nodes.last().is_some_and(|last| last.node == guest)
    };
    let seed = (1..100).find(has_one_guest).expect("a seed with a guest");
    let seen = after(seed, &[Fault::Stop(guest)]);
    let stops =
        |id: &str| seen.iter().any(|it| matches!(&it.event, Event::Stop { rsc, .. } if rsc == id));
    assert!(stops("svc111") && !stops("box111"));
}
