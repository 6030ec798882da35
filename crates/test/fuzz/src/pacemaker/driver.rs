//! Runs one core in memory, and executes its outputs on mocks.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use corosync_proto::cpg;
use messaging::ipc::Codec;
use sansio::edge::{
    Channel, Child, ChildEvent, ChildOutput, Conn, Credentials, FileStep, FilesFailed,
    FilesOutcome, Frame, Input, ListenerId, Output, ProcessCommand, ProcessEvent, ProcessId,
    UnitId,
};
use sansio::{Cancel, Core, Job, Mono, Now, Wall};
use testkit::disk::SimDirectory;

use super::servers::Servers;
use super::{CLOCK, corosync};

pub(super) const START: Now =
    Now { mono: Mono(0), wall: Wall(CLOCK.epoch_s * 1_000_000_000), utc_offset_s: 0 };
/// The name of a TCP connection, in either direction.
pub(super) const STREAM: &str = "stream";
const SERVER: Credentials = Credentials { pid: 50, uid: 0, gid: 0 };
/// A core that takes more steps than this without any new input is in an endless loop.
const MAX_STEPS: usize = 100_000;
/// Ends a wait early, because a script can ask for a timer every millisecond.
const MAX_TIMERS_PER_WAIT: usize = 64;

/// What a daemon has sent, as pairs of a connection's name and a text. The names `log` and `spawn`
/// stand for log messages and child processes.
pub(super) type Transcript = Vec<(String, String)>;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Starting,
    Ready,
    Exited,
}

pub(super) struct Driver<C, J: Job> {
    pub(super) core: C,
    pub(super) phase: Phase,
    pub(super) sent: Transcript,
    pub(super) directory: SimDirectory,
    pub(super) servers: Servers,
    /// The services that refuse connections until the core starts their daemons.
    pub(super) stopped_services: Vec<&'static str>,
    /// Each open connection has the name of its service or client.
    pub(super) conns: BTreeMap<Conn, String>,
    pub(super) listener: Option<ListenerId>,
    pub(super) children: VecDeque<Child>,
    pub(super) unit_calls: VecDeque<UnitId>,
    subdaemons: BTreeMap<ProcessId, &'static str>,
    inputs: VecDeque<Input<J::Outcome>>,
    now: Now,
}

impl<C: Core<Input = Input<J::Outcome>, Output = Output<J>>, J: Job> Driver<C, J> {
    pub(super) fn new(core: C) -> Self {
        Self {
            core,
            phase: Phase::Starting,
            sent: Vec::new(),
            directory: SimDirectory::new(),
            servers: Servers::default(),
            stopped_services: Vec::new(),
            conns: BTreeMap::new(),
            listener: None,
            children: VecDeque::new(),
            unit_calls: VecDeque::new(),
            subdaemons: BTreeMap::new(),
            inputs: VecDeque::new(),
            now: START,
        }
    }

    pub(super) fn input(&mut self, input: Input<J::Outcome>) {
        self.inputs.push_back(input);
        self.settle();
    }

    pub(super) fn conn(&self, name: &str) -> Option<Conn> {
        self.conns.iter().find(|(_, it)| *it == name).map(|(conn, _)| *conn)
    }

    /// Delivers a frame, unless no connection has that name.
    pub(super) fn receive(&mut self, name: &str, frame: Frame) {
        if let Some(conn) = self.conn(name) {
            self.input(Input::Frame { conn, frame });
        }
    }

    /// Completes the oldest child process. It times out if there is no exit status.
    pub(super) fn finish_child(&mut self, code: Option<i32>, printed: &[u8]) {
        let Some(child) = self.children.pop_front() else { return };
        let output = ChildOutput { pid: 200, stdout: printed.to_vec(), stderr: printed.to_vec() };
        let event = match code {
            Some(code) => ChildEvent::Exited { code, output },
            None => ChildEvent::TimedOut { output },
        };
        self.input(Input::Child { child, event });
    }

    pub(super) fn wait(&mut self, seconds: u8) {
        self.settle();
        let end = self.now.mono + Duration::from_secs(seconds.into());
        for _ in 0..MAX_TIMERS_PER_WAIT {
            if self.now.mono == end || self.phase == Phase::Exited {
                break;
            }
            self.now.mono = self.core.poll_timeout().map_or(end, |due| due.min(end));
            self.now.wall = Wall(START.wall.0 + self.now.mono.0.cast_signed());
            self.settle();
        }
    }

    /// Runs until the core has exited, or waits for a later deadline or a new input.
    pub(super) fn settle(&mut self) {
        for _ in 0..MAX_STEPS {
            if self.phase == Phase::Exited {
                return;
            }
            if let Some(output) = self.core.poll_output() {
                self.execute(output);
            } else if self.core.poll_timeout().is_some_and(|due| due <= self.now.mono) {
                self.core.handle_timeout(self.now);
            } else if let Some(input) = self.inputs.pop_front() {
                self.core.handle(self.now, input);
            } else {
                return;
            }
        }
        panic!("the daemon never becomes idle: {:#?}", self.sent.last_chunk::<8>());
    }

    fn execute(&mut self, output: Output<J>) {
        match output {
            Output::Connect { conn, service } => {
                if self.stopped_services.contains(&service.as_str()) {
                    self.inputs.push_back(Input::Closed { conn, why: "not running".into() });
                } else {
                    self.conns.insert(conn, service);
                    self.inputs.push_back(Input::Connected { conn, peer: SERVER });
                }
            }
            Output::Dial { conn, .. } => {
                self.conns.insert(conn, STREAM.into());
                self.inputs.push_back(Input::Dialed { conn });
            }
            Output::Listen { id, .. } => {
                self.listener = Some(id);
                self.inputs.push_back(Input::Listening(id));
            }
            Output::StopListening(_) => self.listener = None,
            Output::Frame { conn, frame } => {
                let replies = self.serve(conn, &frame);
                self.inputs.extend(replies.into_iter().map(|frame| Input::Frame { conn, frame }));
            }
            Output::Close { conn: closed, .. } => {
                self.conns.remove(&closed);
                self.inputs
                    .retain(|it| !matches!(it, Input::Frame { conn, .. } if *conn == closed));
            }
            Output::Spawn(spawn) => {
                self.children.push_back(spawn.child);
                self.sent.push(("spawn".into(), spawn.program));
            }
            Output::Kill(child) if self.children.contains(&child) => {
                self.children.retain(|it| *it != child);
                let event = ChildEvent::Signalled { signal: 9, output: ChildOutput::default() };
                self.inputs.push_back(Input::Child { child, event });
            }
            Output::Unit { id, .. } => self.unit_calls.push_back(id),
            Output::Process(command) => {
                let event = self.supervise(command);
                self.inputs.extend(event.map(Input::Process));
            }
            Output::Persist { id, .. } => self.inputs.push_back(Input::Persisted(id)),
            Output::Files { id, steps, .. } => {
                let outcome = self.perform_steps(&steps);
                self.inputs.push_back(Input::FilesDone { id, outcome });
            }
            Output::Job { id, job } => {
                let outcome = job.run(&Cancel::new(&|| false));
                self.inputs.push_back(Input::JobDone { id, outcome });
            }
            Output::Log { text, .. } => self.sent.push(("log".into(), text)),
            Output::Ready => self.phase = Phase::Ready,
            Output::Exit { .. } | Output::Reset(_) => self.phase = Phase::Exited,
            _ => {}
        }
    }

    fn serve(&mut self, conn: Conn, frame: &Frame) -> Vec<Frame> {
        let Some(name) = self.conns.get(&conn) else { return Vec::new() };
        let mut record = |bytes: &[u8]| {
            self.sent.push((name.clone(), String::from_utf8_lossy(bytes).into_owned()));
        };
        match name.as_str() {
            "cfg" => Vec::new(),
            "cmap" => vec![corosync::serve_cmap(frame)],
            "quorum" => corosync::serve_quorum(frame),
            "cpg" => {
                let id = cpg::RequestId::from_code(frame.id).expect("a known CPG request");
                let request = cpg::Request::decode(id, &frame.body).expect("a valid CPG request");
                if let cpg::Request::Mcast { payload, .. } = request {
                    record(payload);
                }
                corosync::serve_cpg(&request)
            }
            STREAM => {
                record(&frame.body);
                Vec::new()
            }
            service => {
                let message = Codec::default().read(frame).expect("a valid IPC message");
                record(&message.text);
                let text = String::from_utf8_lossy(&message.text);
                let is_request = frame.channel == Channel::Request;
                let reply = is_request.then(|| self.servers.serve(service, message.id, &text));
                reply.flatten().into_iter().collect()
            }
        }
    }

    fn supervise(&mut self, command: ProcessCommand) -> Option<ProcessEvent> {
        Some(match command {
            ProcessCommand::Start { process, launch } => {
                let mut specs = supervisor::SUBDAEMONS.iter();
                let service = specs.find(|it| launch.program.ends_with(it.name))?.service;
                self.stopped_services.retain(|it| *it != service);
                self.subdaemons.insert(process, service);
                ProcessEvent::Running { process, pid: SERVER.pid }
            }
            ProcessCommand::Signal { process, .. } => {
                self.stopped_services.push(self.subdaemons.remove(&process)?);
                ProcessEvent::Exited { process, code: 0 }
            }
            ProcessCommand::Adopt { process, pid } => ProcessEvent::Running { process, pid },
            ProcessCommand::Find { process, .. } => {
                ProcessEvent::Found { process, pids: Vec::new() }
            }
        })
    }

    fn perform_steps(&mut self, steps: &[FileStep]) -> FilesOutcome {
        let mut results = Vec::new();
        for (step, index) in steps.iter().zip(0..) {
            let result = self.directory.perform(step, &mut |_| {});
            results.extend(result.map_err(|error| FilesFailed { step: index, error })?);
        }
        Ok(results)
    }
}
