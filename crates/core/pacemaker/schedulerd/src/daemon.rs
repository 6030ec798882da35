//! The core: clients, the queue of their requests, and the numbers of saved inputs.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use ha_xml::{Document, Form};
use messaging::ipc::{Clients, Codec, Flags, Text, Users, acknowledgement};
use pcmk_types::FeatureSet;
use pcmk_types::codes::{ExitCode, ReturnCode};
use sansio::edge::{
    Conn, Credentials, Daemon, FileError, FileFound, FilesId, FilesOutcome, Frame, Input, Lane,
    Level, Output,
};
use sansio::{Core, JobId, JobSlot, Mono, Now, Outbox, mutant};
use sched_model::Patterns;

use crate::calculation::{self, Calculation, Outcome};
use crate::config::Config;
use crate::reply::{Reply, Verdict};
use crate::save_queue::{Content, InputFile, SaveQueue, SaveStep};
use crate::series::is_confidential;
use crate::{Compression, InputEncoder, JobResult, SERVICE, SchedulerJob, Series, compression};

/// Worst case of one handler: the log of one calculation, which is bounded.
const OUTBOX: usize = 1 << 16;
/// Lines of one calculation that are logged.
const MOST_LINES: usize = 60_000;
/// Requests that may wait.
const MOST_WAITING: usize = 16;
/// How long the disk has at the end.
const PATIENCE: Duration = Duration::from_secs(5);
/// The program that reads the numbers.
const START: FilesId = FilesId(1);
const LANE: Lane = Lane(0);
/// `EAGAIN`: somebody else has the folder.
const EAGAIN: i32 = 11;

/// `crm_exit_t` of what ends the daemon.
mod exit {
    pub(super) const ERROR: u8 = 1;
    pub(super) const FATAL: u8 = 100;
}

/// A request that waits.
struct Waiting {
    conn: Conn,
    request: Document,
}

/// The scheduler.
pub struct Schedulerd {
    clients: Clients,
    waiting: VecDeque<Waiting>,
    /// The request that is worked on, and the date of its calculation.
    current: Option<(Waiting, i64)>,
    job: JobSlot,
    /// The next transition's number.
    transition: u32,
    next: [u32; 3],
    /// The digest of the last input, and where that is kept.
    before: Option<(String, Option<String>)>,
    said: u32,
    patterns: &'static dyn Patterns,
    encode: InputEncoder,
    unsaved: SaveQueue,
    /// Programs of file steps that are under way.
    writing: BTreeSet<FilesId>,
    last_files: u64,
    /// The end, once it has been asked for.
    ends_at: Option<Mono>,
    out: Outbox<Output<SchedulerJob>>,
}

/// Names of users do not matter here: privilege is by number.
struct NoNames;

impl Users for NoNames {
    fn name(&self, _: u32) -> Option<String> {
        None
    }
}

impl Schedulerd {
    /// A scheduler that has just come up; it serves when it has read its numbers.
    pub fn new(config: Config, patterns: &'static dyn Patterns) -> Self {
        let codec = Codec { buffer: config.buffer.max(messaging::ipc::BUFFER_MIN) };
        let uid = config.cluster_user.map(|user| user.uid);
        let mut scheduler = Self {
            clients: Clients::new(codec, uid, config.seed),
            waiting: VecDeque::new(),
            current: None,
            job: JobSlot::default(),
            transition: 0,
            next: [0; 3],
            before: None,
            said: 0,
            patterns,
            encode: compression::file_content,
            unsaved: SaveQueue::default(),
            writing: BTreeSet::new(),
            last_files: START.0,
            ends_at: None,
            out: Outbox::with_bound(OUTBOX),
        };
        let steps = Series::ALL.map(Series::read_next).to_vec();
        scheduler.out.push(Output::Files { id: START, lane: LANE, steps });
        scheduler
    }

    /// Replaces the bzip2 encoding of saved inputs, for a simulation that never reads them.
    #[must_use]
    pub fn with_input_encoder(self, encode: InputEncoder) -> Self {
        Self { encode, ..self }
    }

    fn log(&mut self, level: Level, text: impl Into<String>) {
        self.out.push(Output::Log { part: "schedulerd", level, text: text.into() });
    }

    fn label(&self, conn: Conn) -> String {
        self.clients.get(conn).map_or("(gone)", |client| client.label()).to_owned()
    }

    fn accepted(&mut self, conn: Conn, service: &str, peer: Credentials) {
        self.clients.accepted(conn, service, peer, &NoNames);
    }

    fn closed(&mut self, conn: Conn) {
        self.clients.closed(conn);
        self.waiting.retain(|waiting| waiting.conn != conn);
    }

    fn frame(&mut self, now: Now, conn: Conn, frame: &Frame) {
        let text = match self.clients.request(conn, frame) {
            Ok(text) => text,
            Err(why) => {
                let label = self.label(conn);
                let text = format!("Ignoring an unreadable message from client {label}: {why}");
                return self.log(Level::Warning, text);
            }
        };
        let status = match Document::parse(&text.text) {
            Ok(request) => self.request(conn, request),
            Err(why) => {
                let label = self.label(conn);
                let text = format!("Rejecting invalid XML from client {label}: {why}");
                self.log(Level::Warning, text);
                ExitCode::PROTOCOL
            }
        };
        self.acknowledge(conn, &text, status);
        self.begin(now);
    }

    fn acknowledge(&mut self, conn: Conn, text: &Text, status: ExitCode) {
        let Some(ack) = acknowledgement(text.flags, "ack", "pe_ipc_dispatch", None, status) else {
            return;
        };
        let sent = self.clients.response(conn, text.id, Flags::SERVER_EVENT, ack.as_bytes());
        if let Ok(frame) = sent {
            self.out.push(Output::Frame { conn, frame });
        }
    }

    /// Takes a request; says with what it is acknowledged.
    fn request(&mut self, conn: Conn, request: Document) -> ExitCode {
        let root = request.root();
        let attr = |name: &str| root.attr(name).map(str::to_owned);
        let label = self.label(conn);
        if attr("subt").as_deref() == Some("response") {
            self.log(Level::Info, format!("Ignoring IPC reply from {label}"));
            return ExitCode::INDETERMINATE;
        }
        let to = attr("crm_sys_to").unwrap_or_default();
        if to != SERVICE {
            let text = format!("Ignoring invalid IPC message: to '{to}' not {SERVICE}");
            self.log(Level::Info, text);
            return ExitCode::INDETERMINATE;
        }
        match attr("crm_task").as_deref() {
            Some("hello") => {
                if let Some(name) = attr("client_name") {
                    self.clients.set_name(conn, &name);
                }
                ExitCode::INDETERMINATE
            }
            Some("pe_calc") => self.calculate(conn, &label, request),
            task => {
                let task = task.unwrap_or_default();
                let text =
                    format!("Processed {task} request from IPC client {label}: Invalid request");
                self.log(Level::Warning, text);
                ExitCode::INVALID_PARAM
            }
        }
    }

    /// [SCHEDD-1] A calculation reads a CIB that anybody may have made up, but it writes
    /// files among those of the cluster and takes all of a processor: only root and the
    /// cluster's user may ask for one.
    fn may_ask(&self, conn: Conn) -> bool {
        let client = self.clients.get(conn);
        let privileged = client.is_some_and(|client| client.privileged);
        let named = client.is_some_and(|client| client.name.is_some());
        privileged
            || mutant::active("SCHEDD-1/remove")
            || (mutant::active("SCHEDD-1/weaken") && named)
    }

    fn calculate(&mut self, conn: Conn, label: &str, request: Document) -> ExitCode {
        if !self.may_ask(conn) {
            let text = format!("Rejecting IPC request 'pe_calc' from unprivileged client {label}");
            self.log(Level::Warning, text);
            return ExitCode::INSUFFICIENT_PRIV;
        }
        if calculation::input(request.root()).is_none() {
            let text = format!("Rejecting a request from client {label}: it contains no CIB");
            self.log(Level::Warning, text);
            return ExitCode::INVALID_PARAM;
        }
        if self.waiting.len() >= MOST_WAITING {
            let text = format!(
                "Rejecting a request from client {label}: {MOST_WAITING} requests are queued"
            );
            self.log(Level::Warning, text);
            return ExitCode::UNAVAILABLE;
        }
        self.waiting.push_back(Waiting { conn, request });
        ExitCode::INDETERMINATE
    }

    /// Begins with the next request, unless one is being worked on.
    fn begin(&mut self, now: Now) {
        if self.job.is_busy() || self.unsaved.is_full() {
            return;
        }
        let Some(first) = self.waiting.front() else { return };
        let Some(id) = self.job.start(0) else { return };
        let job = Calculation {
            request: first.request.snapshot(),
            transition: self.transition,
            now: now.wall.0.div_euclid(1_000_000_000),
            utc_offset_s: now.utc_offset_s,
            next: self.next,
            before: self.before.clone(),
            said: self.said,
            patterns: self.patterns,
            encode: self.encode,
        };
        self.current = self.waiting.pop_front().map(|waiting| (waiting, job.now));
        self.out.push(Output::Job { id, job: SchedulerJob::Calculate(job) });
    }

    fn calculated(&mut self, now: Now, id: JobId, outcome: Outcome) {
        if !self.job.finish(id, 0) {
            return;
        }
        let Some((Waiting { conn, request }, date)) = self.current.take() else { return };
        let Outcome { reply, counted, seen, keep, said, log } = outcome;
        for (level, text) in log.into_iter().take(MOST_LINES) {
            self.log(level, text);
        }
        if counted {
            self.transition = self.transition.checked_add(1).unwrap_or(0);
        }
        (self.before, self.said) = (seen, said);
        if let Some((series, max, bytes)) = keep {
            let is_confidential = calculation::input(request.root()).is_some_and(is_confidential);
            let large = Content::Uncompressed(Compression { request, date, encode: self.encode });
            self.save(series, max, is_confidential, bytes.map_or(large, Content::Compressed));
        }
        if let Some(reply) = reply {
            self.tell(conn, &reply);
        }
        self.begin(now);
    }

    /// A calculation that went wrong here: the cluster goes on as it is, which is better
    /// than a scheduler that fails on every node in turn.
    fn failed(&mut self, now: Now, id: JobId, why: &str) {
        if !self.job.finish(id, 0) {
            return;
        }
        let Some((Waiting { conn, request }, _)) = self.current.take() else { return };
        self.log(
            Level::Error,
            format!(
                "Could not calculate a transition ({why}), so no actions are scheduled; please \
                 report this as a bug"
            ),
        );
        let keep = calculation::input(request.root())
            .map(|cib| Document::from_node(cib).to_text(Form::FORMATTED));
        let file = keep.map(|text| {
            let content = Content::Compressed(compression::compressed(text.as_bytes()));
            Series::Error.path(self.save(Series::Error, Series::Error.default_max(), true, content))
        });
        self.before = None;
        let verdict = Verdict { file, errors: true, ..Verdict::default() };
        let reply = Reply::to(request.root(), FeatureSet::DEFAULT_TEXT).and_then(|mut reply| {
            reply.empty_graph()?;
            reply.text(&verdict)
        });
        if let Ok(reply) = reply {
            self.tell(conn, &reply);
        }
        self.begin(now);
    }

    fn tell(&mut self, conn: Conn, reply: &[u8]) {
        if self.clients.get(conn).is_none() {
            return self.log(Level::Info, "Discarding a reply because its client disconnected");
        }
        match self.clients.event(Flags::NONE, reply) {
            Ok(frame) => self.out.push(Output::Frame { conn, frame }),
            Err(why) => {
                let label = self.label(conn);
                self.log(
                    Level::Error,
                    format!("Could not send the reply to client {label}: {why}"),
                );
            }
        }
    }

    /// Returns the number of the input in a series of `max` files.
    fn save(&mut self, series: Series, max: i32, is_confidential: bool, content: Content) -> u32 {
        let number = self.next[series.at()];
        let next = Series::next(number, max);
        self.next[series.at()] = next;
        self.unsaved.push(InputFile { series, number, next, is_confidential }, content);
        self.continue_saving();
        number
    }

    fn continue_saving(&mut self) {
        while let Some(step) = self.unsaved.next_step() {
            let output = match step {
                SaveStep::Compress(id, job) => Output::Job { id, job: SchedulerJob::Compress(job) },
                SaveStep::Write(steps) => {
                    self.last_files += 1;
                    let id = FilesId(self.last_files);
                    self.writing.insert(id);
                    Output::Files { id, lane: LANE, steps }
                }
            };
            self.out.push(output);
        }
    }

    fn after_compression(&mut self, now: Now) {
        self.continue_saving();
        self.begin(now);
        self.end_if_written();
    }

    fn files_done(&mut self, id: FilesId, outcome: &FilesOutcome) {
        if id == START {
            return self.started(outcome);
        }
        self.writing.remove(&id);
        if let Err(why) = outcome {
            let text = format!(
                "Could not save the scheduler input in {}: {}",
                crate::FOLDER,
                reason(why.error)
            );
            self.log(Level::Error, text);
        }
        self.end_if_written();
    }

    fn started(&mut self, outcome: &FilesOutcome) {
        match outcome {
            Ok(found) => {
                let contents = found.iter().map(|found| match found {
                    FileFound::Content(content) => content.as_deref(),
                    FileFound::Listed(_) => None,
                });
                for (next, content) in self.next.iter_mut().zip(contents) {
                    *next = Series::parse_next(content);
                }
                self.out.push(Output::Ready);
                let text = "Pacemaker scheduler successfully started and accepting connections";
                self.log(Level::Notice, text);
            }
            Err(why) => {
                let busy = why.error == FileError::System(EAGAIN);
                let folder = crate::FOLDER;
                let text = if busy {
                    format!("Exiting because another pacemaker-schedulerd has locked {folder}")
                } else {
                    format!("Exiting because {folder} cannot be read: {}", reason(why.error))
                };
                self.log(Level::Error, text);
                self.out.push(Output::Exit { code: if busy { exit::ERROR } else { exit::FATAL } });
            }
        }
    }

    fn stop(&mut self, now: Now) {
        self.log(Level::Notice, "Caught 'Terminated' signal, shutting down");
        self.ends_at = Some(now.mono + PATIENCE);
        self.end_if_written();
    }

    fn end_if_written(&mut self) {
        if self.ends_at.is_some() && self.unsaved.is_empty() && self.writing.is_empty() {
            self.out.push(Output::Exit { code: 0 });
        }
    }
}

fn reason(error: FileError) -> String {
    match error {
        FileError::System(errno) => ReturnCode(errno).text(),
        FileError::Changed => "another process changed the file".into(),
    }
}

impl Core for Schedulerd {
    type Input = Input<JobResult>;
    type Output = Output<SchedulerJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        match input {
            Input::Accepted { conn, service, peer } => self.accepted(conn, &service, peer),
            Input::Frame { conn, frame } => self.frame(now, conn, &frame),
            Input::Closed { conn, .. } => self.closed(conn),
            Input::JobDone { id, outcome: JobResult::Calculated(outcome) } => {
                self.calculated(now, id, outcome);
            }
            Input::JobDone { id, outcome: JobResult::Compressed(bytes) } => {
                self.unsaved.on_compressed(id, bytes);
                self.after_compression(now);
            }
            Input::JobFailed { id, why } => match self.unsaved.remove(id) {
                Some(InputFile { series, number, .. }) => {
                    let path = series.path(number);
                    self.log(
                        Level::Error,
                        format!("Could not save the scheduler input {path}: {why}"),
                    );
                    self.after_compression(now);
                }
                None => self.failed(now, id, &why),
            },
            Input::FilesDone { id, outcome } => self.files_done(id, &outcome),
            Input::Stop => self.stop(now),
            Input::Reload => self.out.push(Output::ReopenLogs),
            Input::Connected { .. }
            | Input::Datagram { .. }
            | Input::Child { .. }
            | Input::Blocked(_)
            | Input::Writable(_)
            | Input::Persisted(_)
            | Input::PersistFailed { .. }
            | Input::Paused { .. }
            | Input::ConfigRead(_)
            | Input::Counters(_)
            | Input::Named { .. }
            | Input::Machine(_)
            | Input::Dialed { .. }
            | Input::DialFailed { .. }
            | Input::Listening(_)
            | Input::ListenFailed { .. }
            | Input::Incoming { .. }
            | Input::Refused(_)
            | Input::Links { .. }
            | Input::Process(_)
            | Input::Unit { .. } => {}
        }
    }

    fn handle_timeout(&mut self, now: Now) {
        if self.ends_at.is_some_and(|at| at <= now.mono) {
            self.ends_at = None;
            let text = "Timed out saving scheduler inputs at shutdown; the newest ones may be lost";
            self.log(Level::Warning, text);
            self.out.push(Output::Exit { code: 0 });
        }
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.ends_at
    }
}

impl Daemon for Schedulerd {
    type Jobs = SchedulerJob;
}

#[cfg(test)]
mod tests;
