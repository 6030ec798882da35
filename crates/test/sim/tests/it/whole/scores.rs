//! A client sets permanent promotion scores and reads them back, as PAF's monitor does, on a node
//! with a bad disk [BASED-32].

use std::cell::Cell;
use std::collections::VecDeque;
use std::rc::Rc;

use cib::{CallOptions, Operation};
use ha_xml::Document;
use messaging::ipc::Codec;
use pcmk_proto::cib::session::{Call, Event, Routed, Session};
use sansio::edge::{self, Daemon, Input, Output, Spawn};
use sansio::observe::{Node, PowerCause};
use sansio::{Core, Elided, Mono, NoJob, Now, Record, RecordError, Recorded, Secrets};
use sim::stacks::corosync::CLIENT;
use sim::stacks::whole::{RESOURCE, WholeStack, driven};
use sim::{
    AgentCall, BootContext, Config, Coverage, DaemonSpec, DiskWeather, Machine, Stack, World,
};

const SECOND: u64 = 1_000_000_000;
/// The timeout that the metadata of `pgsqlms` advises.
const MONITOR_TIMEOUT: u64 = 10 * SECOND;
const ETIME: i32 = -62;
const PRIMARY: Node = Node(1);

type Reply = (i32, Option<Document>);
type LastReply = Rc<Cell<Option<Reply>>>;

/// Merges the XML of each order into the nodes section. An empty order queries that section.
struct NodesClient {
    session: Session,
    reply: LastReply,
    out: VecDeque<Output<NoJob>>,
}

impl Core for NodesClient {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        if let Some(Input::ConfigRead(Ok(order))) = self.session.try_handle(now, input) {
            let call = match std::str::from_utf8(&order).unwrap() {
                "" => Call { options: CallOptions::SCOPE_LOCAL, ..Call::new(Operation::Query) },
                xml => Call { data: Some(xml), ..Call::new(Operation::Modify) },
            };
            self.session.call(now, Call { section: Some("nodes"), ..call });
        }
    }

    fn handle_timeout(&mut self, now: Now) {
        self.session.handle_timeout(now);
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        while let Some(output) = self.session.poll_output() {
            match output.route() {
                Routed::Output(output) => self.out.push_back(output),
                Routed::Event(Event::Reply { rc, message, .. }) => {
                    self.reply.set(Some((rc, message)));
                }
                Routed::Event(_) => {}
            }
        }
        self.out.pop_front()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.session.poll_timeout()
    }
}

impl Recorded for NodesClient {
    fn redact(input: &Self::Input, _: &mut Secrets) -> Record {
        edge::record(input, |outcome| match *outcome {})
    }

    fn restore(kind: &str, body: &[u8], cut: Option<Elided>) -> Result<Self::Input, RecordError> {
        edge::restore_without_jobs(kind, body, cut)
    }
}

impl Daemon for NodesClient {
    type Jobs = NoJob;
}

/// The whole stack, with a [`NodesClient`] instead of the administrator.
struct ScoreStack(WholeStack, LastReply);

impl Stack for ScoreStack {
    fn name(&self) -> &'static str {
        "scores"
    }

    fn daemons(&self) -> &[DaemonSpec] {
        self.0.daemons()
    }

    fn boot(&self, slot: usize, boot: &BootContext<'_>) -> Box<dyn Machine> {
        if self.daemons()[slot].name != CLIENT {
            return self.0.boot(slot, boot);
        }
        let mut session = Session::new(Codec { buffer: 1 << 20 }, "crm_attribute", &[], 1);
        session.start();
        driven(NodesClient { session, reply: Rc::clone(&self.1), out: [Output::Ready].into() })
    }

    fn coverage(&self, slot: usize) -> Coverage {
        self.0.coverage(slot)
    }

    fn agent(&self, spawn: &Spawn) -> Option<AgentCall> {
        self.0.agent(spawn)
    }

    fn initial_files(&self, node: Node) -> Vec<(&'static str, &'static str, Vec<u8>)> {
        self.0.initial_files(node)
    }
}

struct ScoreCluster {
    world: World,
    reply: LastReply,
}

impl ScoreCluster {
    fn start(seed: u64) -> Self {
        let reply = LastReply::default();
        let stack = ScoreStack(WholeStack::default(), Rc::clone(&reply));
        let mut world = World::new(Config::new(seed, 5, RESOURCE), Box::new(stack));
        world.nodes().into_iter().for_each(|node| world.start(node));
        world.run_until(30 * SECOND);
        Self { world, reply }
    }

    fn run_for(&mut self, duration_ns: u64) {
        self.world.run_until(self.world.now() + duration_ns);
    }

    fn call(&mut self, node: Node, xml: &str) -> Reply {
        let deadline = self.world.now() + MONITOR_TIMEOUT;
        self.world.order(node, CLIENT, xml).unwrap();
        loop {
            if let Some(reply) = self.reply.take() {
                return reply;
            }
            assert!(self.world.now() < deadline, "{node} did not reply to {xml:?}");
            self.run_for(SECOND / 100);
        }
    }

    /// How many nodes have this score in the CIB of `node`.
    fn count_scores(&mut self, node: Node, score: &str) -> usize {
        let reply = self.call(node, "").1.expect("the query has a reply");
        reply.root().descendants().filter(|pair| pair.attr("value") == Some(score)).count()
    }

    fn monitor(&mut self, score: &str, expected_rc: i32) {
        let deadline = self.world.now() + MONITOR_TIMEOUT;
        for id in 1..=5 {
            let xml = format!(
                "<node id=\"{id}\"><instance_attributes id=\"nodes-{id}\"><nvpair \
                 id=\"score-{id}\" name=\"master-db\" value=\"{score}\"/>\
                 </instance_attributes></node>"
            );
            assert_eq!(self.call(PRIMARY, &xml).0, expected_rc, "{xml}");
            assert_eq!(self.count_scores(PRIMARY, score), id);
        }
        assert!(self.world.now() < deadline, "the monitor timed out");
    }
}

fn assert_monitors_complete(weather: DiskWeather) {
    let mut cluster = ScoreCluster::start(1);
    cluster.monitor("1000", 0);
    cluster.run_for(2 * SECOND);
    cluster.world.set_disk(PRIMARY, weather);
    for score in ["990", "980"] {
        cluster.monitor(score, ETIME);
        cluster.run_for(6 * SECOND);
        for node in cluster.world.nodes() {
            assert_eq!(cluster.count_scores(node, score), 5, "{node}");
        }
    }
    cluster.world.set_disk(PRIMARY, DiskWeather::default());
    cluster.run_for(60 * SECOND);
    // The primary boots alone, so the scores can only come from its own disk.
    for node in cluster.world.nodes() {
        cluster.world.power_off(node, PowerCause::Fault);
    }
    cluster.world.power_on(PRIMARY, PowerCause::Fault);
    cluster.run_for(30 * SECOND);
    assert_eq!(cluster.count_scores(PRIMARY, "980"), 5);
}

#[test]
fn monitors_complete_on_a_full_disk() {
    assert_monitors_complete(DiskWeather { full: true, ..DiskWeather::default() });
}

#[test]
fn monitors_complete_on_a_failing_disk() {
    assert_monitors_complete(DiskWeather { fail: 1000, ..DiskWeather::default() });
}

#[test]
fn monitors_complete_on_a_stalled_disk() {
    let latency_ns = (20 * SECOND, 21 * SECOND);
    assert_monitors_complete(DiskWeather { latency_ns, ..DiskWeather::default() });
}
