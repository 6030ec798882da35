//! Queries to peers over simulated Corosync daemons, with faults at random moments.

use std::collections::BTreeMap;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

use messaging::peer_query::{Answer, PeerQuery, QueryFailure, Responder};
use sansio::edge::{self, Conn, Daemon, Input, Output, Spawn};
use sansio::observe::{Node, PowerCause};
use sansio::{Core, Elided, Mono, NoJob, Now, Record, RecordError, Recorded, Rng, Secrets};
use sim::stacks::corosync::CorosyncStack;
use sim::stacks::corosync::shape::Shape;
use sim::{AgentCall, BootContext, Config, Coverage, DaemonSpec, Machine, Stack, World};

const SECOND: u64 = 1_000_000_000;
const TIMEOUT_S: u64 = 30;
const NODES: u32 = 5;
const HOUR_MS: i64 = 3_600_000;

type Results = BTreeMap<Node, Result<Answer, QueryFailure>>;

/// A responder, and a query that starts when the test requests it.
struct QueryNode {
    node: Node,
    responder: Responder,
    query: Option<PeerQuery>,
    report: Sender<(Node, Option<Results>)>,
}

impl Core for QueryNode {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        if let Input::ConfigRead(Ok(question)) = input {
            let timeout = Duration::from_secs(TIMEOUT_S);
            self.query = Some(PeerQuery::new(now, 2, self.node.0.into(), question, timeout));
        } else if self.responder.owns(&input) {
            self.responder.handle(now, input);
        } else if let Some(query) = &mut self.query {
            query.handle(now, input);
        }
    }

    fn handle_timeout(&mut self, now: Now) {
        self.responder.handle_timeout(now);
        self.query.iter_mut().for_each(|query| query.handle_timeout(now));
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        if let Some(done) = self.query.take_if(|query| query.poll_timeout().is_none()) {
            self.report.send((self.node, done.into_results())).unwrap();
        }
        self.responder.poll_output().or_else(|| self.query.as_mut()?.poll_output())
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.query.iter().filter_map(Core::poll_timeout).chain(self.responder.poll_timeout()).min()
    }
}

impl Recorded for QueryNode {
    fn redact(input: &Self::Input, _: &mut Secrets) -> Record {
        edge::record(input, |outcome| match *outcome {})
    }

    fn restore(kind: &str, body: &[u8], cut: Option<Elided>) -> Result<Self::Input, RecordError> {
        edge::restore_without_jobs(kind, body, cut)
    }
}

impl Daemon for QueryNode {
    type Jobs = NoJob;
}

struct QueryStack(CorosyncStack, Sender<(Node, Option<Results>)>);

impl Stack for QueryStack {
    fn name(&self) -> &'static str {
        "queries"
    }

    fn daemons(&self) -> &[DaemonSpec] {
        &[
            DaemonSpec { name: "corosync", services: &["cpg"], datagrams: true },
            DaemonSpec { name: "queries", services: &[], datagrams: false },
        ]
    }

    fn boot(&self, slot: usize, boot: &BootContext<'_>) -> Box<dyn Machine> {
        if slot == 0 {
            return self.0.boot(0, boot);
        }
        let responder = Responder::new(boot.now, 1, Conn(1000), boot.node.to_string(), Vec::new());
        sim::stacks::whole::driven(QueryNode {
            node: boot.node,
            responder,
            query: None,
            report: self.1.clone(),
        })
    }

    fn coverage(&self, _: usize) -> Coverage {
        Coverage { states: Vec::new(), timers: Vec::new() }
    }

    fn agent(&self, spawn: &Spawn) -> Option<AgentCall> {
        let text = format!("{} to {}", spawn.program, String::from_utf8_lossy(&spawn.stdin));
        Some(AgentCall::Says { text })
    }
}

/// Four nodes send a query at once, which exceeds a responder's concurrency. The fifth node suffers
/// a fault.
fn run_queries(seed: u64) -> Vec<(Node, Option<Results>)> {
    let (report, reports) = channel();
    let stack = QueryStack(CorosyncStack { shape: Shape::plain() }, report);
    let mut world = World::new(Config::new(seed, NODES, "none"), Box::new(stack));
    world.nodes().into_iter().for_each(|node| world.start(node));
    world.jump_wall_clock(Node(2), 1000 * HOUR_MS * 1_000_000);
    world.run_until(20 * SECOND);
    for node in (1..NODES).map(Node) {
        world.order(node, "queries", &node.to_string()).unwrap();
    }
    world.run_until(world.now() + Rng::new(seed).below(SECOND / 50));
    let victim = Node(NODES);
    match seed % 5 {
        0 => world.power_off(victim, PowerCause::Fault),
        1 => world.pause_daemon(victim, "queries").unwrap(),
        2 => world.kill_daemon(victim, "corosync").unwrap(),
        3 => world.network.partition(vec![(1..NODES).map(Node).collect(), [victim].into()]),
        _ => world.freeze(victim),
    }
    world.run_until(world.now() + (TIMEOUT_S + 1) * SECOND);
    reports.try_iter().collect()
}

#[test]
fn every_healthy_node_answers_its_own_question() {
    let mut failures = Vec::new();
    for seed in 0..100 {
        let reports = run_queries(seed);
        assert_eq!(reports.len(), 4, "seed {seed}: an inquiry did not complete");
        for (requester, results) in reports {
            let mut results = results.expect("the group was joined");
            failures.extend(results.remove(&Node(NODES)).and_then(Result::err));
            assert_eq!(results.len(), 4, "seed {seed}");
            for (node, result) in results {
                let answer = result.unwrap_or_else(|why| panic!("seed {seed}, {node}: {why}"));
                assert_eq!(
                    answer.bytes,
                    format!("{node} to {requester}").as_bytes(),
                    "seed {seed}"
                );
                let is_skewed = (node == Node(2)) != (requester == Node(2));
                assert_eq!(answer.clock.exceeds(500 * HOUR_MS), is_skewed, "seed {seed}");
                assert!(node != requester || !answer.clock.exceeds(0), "seed {seed}");
            }
        }
    }
    assert!(failures.contains(&QueryFailure::Left) && failures.contains(&QueryFailure::TimedOut));
}
