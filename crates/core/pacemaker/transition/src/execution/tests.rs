use std::collections::BTreeSet;

use ha_xml::Document;
use sansio::Rng;

use super::*;

/// An executor that records the initiated actions, and treats each as the test has specified.
#[derive(Default)]
struct FakeExecutor {
    initiated: Vec<u32>,
    in_flight: Vec<ActionIndex>,
    fails: BTreeSet<u32>,
    refuses: BTreeSet<u32>,
    forbids: BTreeSet<u32>,
    completes_at_once: bool,
    full_node: &'static str,
}

impl Executor for FakeExecutor {
    fn allows(&mut self, _: &GraphExecution, action: &Action) -> bool {
        !self.forbids.contains(&action.header.id)
    }

    fn is_full(&self, node: &str) -> bool {
        node == self.full_node
    }

    fn initiate(&mut self, _: &Graph, at: ActionIndex, action: &Action) -> InitiateOutcome {
        let id = action.header.id;
        if self.refuses.contains(&id) {
            return InitiateOutcome::Refused;
        }
        self.initiated.push(id);
        if action.header.kind == ActionKind::Pseudo || self.completes_at_once {
            return if self.fails.contains(&id) {
                InitiateOutcome::Failed
            } else {
                InitiateOutcome::Done
            };
        }
        self.in_flight.push(at);
        InitiateOutcome::Sent
    }
}

/// Builds an execution from one line per synapse, in the form `ID KIND PRIORITY < INPUT...`.
fn execution(lines: &str) -> GraphExecution {
    execution_with("", lines)
}

fn execution_with(attributes: &str, lines: &str) -> GraphExecution {
    let mut text =
        format!(r#"<transition_graph cluster-delay="60s" transition_id="7" {attributes}>"#);
    for (index, line) in lines.lines().map(str::trim).filter(|line| !line.is_empty()).enumerate() {
        let (left, right) = line.split_once('<').unwrap_or((line, ""));
        let words: Vec<&str> = left.split_whitespace().collect();
        let id = words[0];
        let (element, operation) = match words[1] {
            "pseudo" => ("pseudo_event", "all_stopped"),
            "fence-guest" => ("pseudo_event", "stonith"),
            "fence" => ("crm_event", "stonith"),
            "shutdown" => ("crm_event", "do_shutdown"),
            operation => ("rsc_op", operation),
        };
        let action = format!(
            r#"<{element} id="{id}" operation="{operation}" operation_key="k{id}" on_node="n{id}" on_node_uuid="u{id}"/>"#
        );
        let inputs: String = right
            .split_whitespace()
            .map(|input| {
                format!(r#"<trigger><rsc_op id="{input}" operation_key="k{input}"/></trigger>"#)
            })
            .collect();
        text.push_str(&format!(
            r#"<synapse id="{index}" priority="{}"><action_set>{action}</action_set><inputs>{inputs}</inputs></synapse>"#,
            words.get(2).unwrap_or(&"0")
        ));
    }
    text.push_str("</transition_graph>");
    let document = Document::parse(text.as_bytes()).expect(&text);
    GraphExecution::new(Graph::read(document.root()).expect("a graph"))
}

#[test]
fn a_confirmed_action_lets_its_dependents_fire() {
    let mut execution = execution("1 start < 2 3\n2 stop\n3 pseudo < 4\n4 pseudo");
    let mut executor = FakeExecutor::default();
    assert_eq!(execution.run_pass(&mut executor).0, PassStatus::Active);
    assert_eq!(executor.initiated, [2, 4], "3 stands before 4");
    assert_eq!(execution.run_pass(&mut executor).0, PassStatus::Active);
    assert_eq!(executor.initiated, [2, 4, 3]);
    assert_eq!(execution.run_pass(&mut executor).0, PassStatus::Pending);
    let stop = execution.find(2).expect("there");
    assert!(execution.is_in_flight(stop));
    execution.confirm(stop, false);
    execution.confirm(stop, false);
    assert_eq!(execution.run_pass(&mut executor).0, PassStatus::Active);
    assert_eq!(executor.initiated, [2, 4, 3, 1]);
    execution.confirm(execution.find(1).expect("there"), false);
    let (pass, progress) = execution.run_pass(&mut executor);
    assert_eq!((pass, progress.completed), (PassStatus::Complete, 4));
    assert!(execution.is_complete());
    let summary = execution.summary(pass, progress, "pe-input-1.bz2");
    let line = "Transition 7 (Complete=4, Pending=0, Fired=0, Skipped=0, Incomplete=0, \
                Source=pe-input-1.bz2): Complete";
    assert_eq!(summary, line);
}

#[test]
fn a_failure_blocks_dependent_actions() {
    let mut execution = execution("1 stop\n2 start < 1\n3 notify 1000000 < 1\n4 start 5");
    let mut executor = FakeExecutor::default();
    execution.run_pass(&mut executor);
    assert_eq!(executor.initiated, [1, 4]);
    execution.confirm(execution.find(1).expect("there"), true);
    execution.confirm(execution.find(4).expect("there"), false);
    execution.run_pass(&mut executor);
    assert_eq!(executor.initiated, [1, 4, 3], "a post-notification is still sent");
    execution.confirm(execution.find(3).expect("there"), false);
    assert_eq!(execution.run_pass(&mut executor).0, PassStatus::Terminated);
}

#[test]
fn an_abort_skips_synapses_of_lower_priority() {
    let mut execution = execution("1 start 5\n2 start 10\n3 pseudo");
    assert!(execution.abort(7, NextStep::Wait, "one"));
    assert!(!execution.abort(5, NextStep::Wait, "two"));
    assert!(execution.abort(6, NextStep::Restart, "three"));
    assert_eq!(execution.next_step(), (NextStep::Restart, Some("one")));
    let mut executor = FakeExecutor::default();
    execution.run_pass(&mut executor);
    assert_eq!(executor.initiated, [2, 3]);
    execution.ready.resume_all();
    assert_eq!(execution.ready.next(0, |_| false), None, "later passes have nothing to examine");
    execution.confirm(execution.find(2).expect("there"), false);
    let (pass, progress) = execution.run_pass(&mut executor);
    assert_eq!((pass, progress.skipped, progress.incomplete), (PassStatus::Complete, 1, 1));
    assert!(execution.summary(pass, progress, "x").ends_with("Stopped"));
}

#[test]
fn failing_and_refused_actions_abort() {
    let mut first = execution("1 start\n2 start\n3 start < 1");
    let mut executor =
        FakeExecutor { fails: [1].into(), completes_at_once: true, ..FakeExecutor::default() };
    first.run_pass(&mut executor);
    assert_eq!((first.abort_priority(), executor.initiated), (INFINITY, vec![1]));
    let mut second = execution("1 start\n2 start < 1");
    let mut executor = FakeExecutor { refuses: [1].into(), ..FakeExecutor::default() };
    let (pass, progress) = second.run_pass(&mut executor);
    assert_eq!((pass, progress.incomplete), (PassStatus::Complete, 2));
    assert!(second.is_failed(second.find(1).expect("there")));
}

#[test]
fn a_disallowed_action_waits_for_the_next_pass() {
    let mut execution = execution("1 start\n2 start");
    let mut executor =
        FakeExecutor { forbids: [1].into(), completes_at_once: true, ..FakeExecutor::default() };
    assert_eq!(execution.run_pass(&mut executor).0, PassStatus::Active);
    executor.forbids.clear();
    execution.run_pass(&mut executor);
    assert_eq!(executor.initiated, [2, 1]);
}

#[test]
fn losing_a_node_fails_its_actions() {
    let mut execution = execution("1 start\n2 start < 1\n3 fence\n4 shutdown\n5 pseudo < 4");
    let mut executor = FakeExecutor::default();
    execution.run_pass(&mut executor);
    let failed = |execution: &mut GraphExecution, node: &str| {
        execution.fail_actions_on(node, |_| None).len()
    };
    assert_eq!(failed(&mut execution, "u3"), 0, "fencing is for nodes that are gone");
    assert_eq!(failed(&mut execution, "U1"), 1);
    assert_eq!(failed(&mut execution, "u1"), 0);
    assert_eq!(failed(&mut execution, "u2"), 1, "also what has not begun");
    assert_eq!(execution.next_step(), (NextStep::Restart, Some("Node failure")));
    let (_, progress) = execution.run_pass(&mut executor);
    assert_eq!((progress.pending, progress.skipped, progress.incomplete), (2, 2, 1));
    assert!(execution.log_lines().iter().any(|line| line.contains("Failed resource op k1")));
}

/// [TRANS-13]
#[test]
fn a_fencing_does_not_wait_for_the_batch_limit() {
    let mut execution =
        execution_with(r#"batch-limit="1""#, "1 start\n2 start\n3 fence\n4 fence < 2");
    let mut executor = FakeExecutor::default();
    execution.run_pass(&mut executor);
    assert_eq!(executor.initiated, [1, 3]);
}

#[test]
fn log_lines_list_unconfirmed_inputs() {
    let mut execution = execution_with(r#"batch-limit="5""#, "1 start\n2 stop 3 < 1 9");
    execution.run_pass(&mut FakeExecutor::default());
    let lines = execution.log_lines();
    assert_eq!(lines[0], "Graph 7 with 2 actions: batch-limit=5 jobs, network-delay=60000ms");
    let pad = |text: &str| format!("{text:<50}");
    let first = pad("In-flight resource op k1");
    assert_eq!(lines[1], format!("[Action    1]: {first} on n1 (priority: 0, waiting: none)"));
    let second = pad("Pending resource op k2");
    assert_eq!(lines[2], format!("[Action    2]: {second} on n2 (priority: 3, waiting: 1)"));
    assert_eq!(lines[3], " * [Input  9]: Unresolved dependency resource op k9");
}

/// In random acyclic graphs, no action is initiated before its inputs are confirmed, the batch
/// limit holds, and every action is executed.
#[test]
fn any_graph_is_walked_in_order() {
    for seed in 0..300 {
        let mut rng = Rng::new(seed);
        let count = u32::try_from(rng.range(1, 30)).expect("small");
        let mut lines = Vec::new();
        let mut inputs = vec![Vec::new()];
        for id in 1..=count {
            let before: Vec<u32> = (1..id).filter(|_| rng.chance(150)).collect();
            let text: Vec<String> = before.iter().map(u32::to_string).collect();
            let kind = if rng.chance(300) { "pseudo" } else { "start" };
            lines.push(format!("{id} {kind} < {}", text.join(" ")));
            inputs.push(before);
        }
        for place in (1..lines.len()).rev() {
            let other = usize::try_from(rng.below(place as u64 + 1)).expect("small");
            lines.swap(place, other);
        }
        let limit = i32::try_from(rng.range(0, 4)).expect("small");
        let mut execution = execution_with(&format!(r#"batch-limit="{limit}""#), &lines.join("\n"));
        let mut executor = FakeExecutor::default();
        let mut done = BTreeSet::new();
        for _ in 0..1000 {
            let seen = executor.initiated.len();
            let (pass, _) = execution.run_pass(&mut executor);
            assert!(limit < 1 || executor.in_flight.len() <= limit.unsigned_abs() as usize);
            for id in &executor.initiated[seen..] {
                let at = execution.find(*id).expect("there");
                let waited_for = &inputs[usize::try_from(*id).expect("small")];
                let before = |id: &u32| execution.is_confirmed(execution.find(*id).expect("there"));
                assert!(waited_for.iter().all(before), "seed {seed}");
                assert!(done.insert(*id), "seed {seed}: begun twice");
                assert!(execution.is_confirmed(at) || execution.is_in_flight(at));
            }
            match pass {
                PassStatus::Complete => break,
                PassStatus::Terminated => panic!("seed {seed}: {:?}", execution.log_lines()),
                PassStatus::Active | PassStatus::Pending => {}
            }
            if !executor.in_flight.is_empty() && rng.chance(700) {
                let which = usize::try_from(rng.below(executor.in_flight.len() as u64));
                execution.confirm(executor.in_flight.remove(which.expect("small")), false);
            }
        }
        assert_eq!(done.len(), inputs.len() - 1, "seed {seed}");
    }
}

#[test]
fn a_pass_does_not_examine_the_actions_of_a_full_node() {
    let mut execution = execution("1 monitor\n2 monitor\n3 monitor");
    let mut executor = FakeExecutor { full_node: "n2", ..FakeExecutor::default() };
    assert_eq!(execution.run_pass(&mut executor).1.incomplete, 1);
    assert_eq!(executor.initiated, [1, 3]);
    executor.full_node = "";
    assert_eq!(execution.run_pass(&mut executor).1.pending, 3);
    assert_eq!(executor.initiated, [1, 3, 2]);
}

#[test]
fn no_priority_carries_an_action_past_a_failure() {
    let cases: [(&str, &[u32]); 4] = [
        ("1 stop\n2 start 1000000 < 1", &[]),
        ("1 fence\n2 pseudo 1000000 < 1\n3 notify 1000000 < 2\n4 start 1000000 < 2", &[]),
        (
            "1 stop\n2 pseudo 1000000 < 1\n3 notify 1000000 < 2\n4 pseudo < 3\n5 start 9 < 4",
            &[2, 3, 4],
        ),
        ("1 stop\n2 pseudo 1000000 < 1\n3 fence-guest < 2", &[2]),
    ];
    for (graph, followers) in cases {
        let mut execution = execution(graph);
        execution.run_pass(&mut FakeExecutor::default());
        execution.confirm(execution.find(1).expect("there"), true);
        execution.abort(1, NextStep::Restart, "Event failed");
        let mut executor = FakeExecutor { completes_at_once: true, ..FakeExecutor::default() };
        while execution.run_pass(&mut executor).0 == PassStatus::Active {}
        assert_eq!(executor.initiated, followers, "{graph}");
        assert!(execution.is_complete());
    }
}

#[test]
fn an_abort_stops_a_resource_of_infinite_priority() {
    let mut execution = execution("1 start 1000000\n2 notify 1000000");
    execution.abort(INFINITY, NextStep::Restart, "Quorum lost");
    let mut executor = FakeExecutor::default();
    execution.run_pass(&mut executor);
    assert_eq!(executor.initiated, [2]);
}

#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_found() {
    for mutant in crate::MUTANTS {
        sansio::mutant::set(Some(mutant));
        let result = std::panic::catch_unwind(no_priority_carries_an_action_past_a_failure);
        sansio::mutant::set(None);
        assert!(result.is_err(), "{mutant} survives");
    }
}
