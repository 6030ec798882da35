//! The daemon's state: its clients, the queue of their requests, and the saving of inputs.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use ha_xml::{Document, Form};
use messaging::ipc::{Clients, Codec, Flags, IpcMessage, Users, acknowledgement};
use pcmk_types::FeatureSet;
use pcmk_types::codes::{ExitCode, ReturnCode};
use sansio::edge::{
    Conn, Credentials, Daemon, FileError, FileStepResult, FilesId, FilesOutcome, Frame, Input,
    Lane, Level, Output,
};
use sansio::{Core, JobId, JobSlot, Mono, Now, Outbox, mutant};
use sched_model::RegexMatcher;

use crate::calculation::{Calculation, CalculationResult, InputToSave, LastInput};
use crate::config::Config;
use crate::reply::{Reply, ReplySummary};
use crate::request::{Baselines, request_cib};
use crate::save_queue::{Content, InputFile, SaveQueue, SaveStep};
use crate::series::is_confidential;
use crate::{
    Blocks, Compression, InputEncoder, JobResult, SERVICE, SchedulerJob, Series, compression,
};

/// Enough for the worst input: the result of a calculation, with [`MAX_LOG_LINES`] lines.
const OUTBOX_CAPACITY: usize = 1 << 16;
/// The limit on the log lines of one calculation.
const MAX_LOG_LINES: usize = 60_000;
/// The limit on queued requests.
const MAX_QUEUED_REQUESTS: usize = 16;
/// How long a shutdown waits for inputs to be saved.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);
/// The file program that reads the `SERIES.last` files at startup.
const READ_NUMBERS: FilesId = FilesId(1);
const LANE: Lane = Lane(0);
/// The error with which the driver reports that another process has locked the directory.
const EAGAIN: i32 = 11;

/// The daemon's exit statuses, from `crm_exit_t`.
mod exit {
    pub(super) const ERROR: u8 = 1;
    pub(super) const FATAL: u8 = 100;
}

/// An accepted `pe_calc` request.
struct QueuedRequest {
    conn: Conn,
    request: Document,
}

/// The core of `pacemaker-schedulerd`.
pub struct Schedulerd {
    clients: Clients,
    baselines: Baselines,
    waiting: VecDeque<QueuedRequest>,
    /// The request that is being calculated, with the time of its calculation.
    current: Option<(QueuedRequest, i64)>,
    job: JobSlot,
    /// How many graphs this daemon has produced.
    transition: u32,
    /// The next file number of each series, by [`Series::index`].
    next_numbers: [u32; 3],
    last_input: Option<LastInput>,
    /// See [`Calculation::warned_once`].
    warned_once: u32,
    patterns: &'static dyn RegexMatcher,
    encode: InputEncoder,
    unsaved: SaveQueue,
    /// The file programs that are writing inputs.
    writing: BTreeSet<FilesId>,
    last_files_id: u64,
    /// Set during a shutdown: when the daemon exits even if inputs are unsaved.
    exit_deadline: Option<Mono>,
    out: Outbox<Output<SchedulerJob>>,
}

/// The daemon grants privileges by UID, so it needs no user names.
struct NoUserNames;

impl Users for NoUserNames {
    fn name(&self, _: u32) -> Option<String> {
        None
    }
}

impl Schedulerd {
    /// Creates the daemon. It reports readiness once it has read the next file number of each
    /// series.
    pub fn new(config: Config, patterns: &'static dyn RegexMatcher) -> Self {
        let codec = Codec { buffer: config.buffer.max(messaging::ipc::BUFFER_MIN) };
        let uid = config.cluster_user.map(|user| user.uid);
        let mut scheduler = Self {
            clients: Clients::new(codec, uid, config.seed),
            baselines: Baselines::default(),
            waiting: VecDeque::new(),
            current: None,
            job: JobSlot::default(),
            transition: 0,
            next_numbers: [0; 3],
            last_input: None,
            warned_once: 0,
            patterns,
            encode: compression::file_content,
            unsaved: SaveQueue::default(),
            writing: BTreeSet::new(),
            last_files_id: READ_NUMBERS.0,
            exit_deadline: None,
            out: Outbox::with_bound(OUTBOX_CAPACITY),
        };
        let steps = Series::ALL.map(Series::read_next).to_vec();
        scheduler.out.push(Output::Files { id: READ_NUMBERS, lane: LANE, steps });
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

    fn client_label(&self, conn: Conn) -> String {
        self.clients.get(conn).map_or("(gone)", |client| client.label()).to_owned()
    }

    fn on_accepted(&mut self, conn: Conn, service: &str, peer: Credentials) {
        self.clients.accepted(conn, service, peer, &NoUserNames);
    }

    fn on_closed(&mut self, conn: Conn) {
        self.clients.closed(conn);
        self.baselines.remove(conn);
        self.waiting.retain(|waiting| waiting.conn != conn);
    }

    fn on_frame(&mut self, now: Now, conn: Conn, frame: &Frame) {
        let text = match self.clients.request(conn, frame) {
            Ok(text) => text,
            Err(error) => {
                let label = self.client_label(conn);
                let text = format!("Ignoring an unreadable message from client {label}: {error}");
                return self.log(Level::Warning, text);
            }
        };
        let status = match Document::parse(&text.text) {
            Ok(request) => self.on_request(conn, request),
            Err(error) => {
                let label = self.client_label(conn);
                let text = format!("Rejecting invalid XML from client {label}: {error}");
                self.log(Level::Warning, text);
                ExitCode::PROTOCOL
            }
        };
        if self.clients.get(conn).is_some() {
            self.acknowledge(conn, &text, status);
        }
        self.start_next_calculation(now);
    }

    fn acknowledge(&mut self, conn: Conn, text: &IpcMessage, status: ExitCode) {
        let Some(ack) = acknowledgement(text.flags, "ack", "pe_ipc_dispatch", None, status) else {
            return;
        };
        let sent = self.clients.response(conn, text.id, Flags::SERVER_EVENT, ack.as_bytes());
        if let Ok(frame) = sent {
            self.out.push(Output::Frame { conn, frame });
        }
    }

    /// [SCHEDD-2] Handles a request, and returns the status for its acknowledgement.
    fn on_request(&mut self, conn: Conn, request: Document) -> ExitCode {
        let root = request.root();
        let attr = |name: &str| root.attr(name).map(str::to_owned);
        let label = self.client_label(conn);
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
            Some("pe_calc") => self.queue_calculation(conn, &label, request),
            task => {
                let task = task.unwrap_or_default();
                let text =
                    format!("Processed {task} request from IPC client {label}: Invalid request");
                self.log(Level::Warning, text);
                ExitCode::INVALID_PARAM
            }
        }
    }

    /// [SCHEDD-1] Only root and the cluster user may request a calculation. Its CIB could be made
    /// up, yet it would be saved among the cluster's real inputs, and would occupy a whole CPU.
    fn may_calculate(&self, conn: Conn) -> bool {
        let client = self.clients.get(conn);
        let privileged = client.is_some_and(|client| client.privileged);
        let has_name = client.is_some_and(|client| client.name.is_some());
        privileged
            || mutant::active("SCHEDD-1/remove")
            || (mutant::active("SCHEDD-1/weaken") && has_name)
    }

    fn queue_calculation(&mut self, conn: Conn, label: &str, request: Document) -> ExitCode {
        if !self.may_calculate(conn) {
            let text = format!("Rejecting IPC request 'pe_calc' from unprivileged client {label}");
            self.log(Level::Warning, text);
            return ExitCode::INSUFFICIENT_PRIV;
        }
        if request_cib(request.root()).is_none() {
            let text = format!("Rejecting a request from client {label}: it contains no CIB");
            self.log(Level::Warning, text);
            return ExitCode::INVALID_PARAM;
        }
        if self.waiting.len() >= MAX_QUEUED_REQUESTS {
            let text = format!(
                "Rejecting a request from client {label}: {MAX_QUEUED_REQUESTS} requests are queued"
            );
            self.log(Level::Warning, text);
            return ExitCode::UNAVAILABLE;
        }
        match self.baselines.expand(conn, request) {
            Ok(request) => self.waiting.push_back(QueuedRequest { conn, request }),
            Err(error) => {
                // The controller reconnects, and then sends the whole CIB.
                self.log(Level::Error, format!("Disconnecting client {label}: {error}"));
                self.on_closed(conn);
                self.out.push(Output::Close { conn, why: error.to_string() });
            }
        }
        ExitCode::INDETERMINATE
    }

    /// Starts the next calculation, unless one is running or too many inputs are unsaved.
    fn start_next_calculation(&mut self, now: Now) {
        if self.job.is_busy() || self.unsaved.is_full() {
            return;
        }
        let Some(first) = self.waiting.front() else { return };
        let Some(id) = self.job.start(0) else { return };
        debug_assert!(self.current.is_none(), "a request lost its calculation");
        let job = Calculation {
            request: first.request.snapshot(),
            transition: self.transition,
            now: now.wall.0.div_euclid(1_000_000_000),
            utc_offset_s: now.utc_offset_s,
            next_numbers: self.next_numbers,
            last_input: self.last_input.clone(),
            warned_once: self.warned_once,
            patterns: self.patterns,
            encode: self.encode,
        };
        self.current = self.waiting.pop_front().map(|waiting| (waiting, job.now));
        self.out.push(Output::Job { id, job: SchedulerJob::Calculate(job) });
    }

    fn on_calculated(&mut self, now: Now, id: JobId, outcome: CalculationResult) {
        if !self.job.finish(id, 0) {
            return;
        }
        let Some((QueuedRequest { conn, request }, date)) = self.current.take() else { return };
        let CalculationResult { reply, has_run, last_input, to_save, warned_once, log, event } =
            outcome;
        if let Some(event) = event {
            self.out.push(Output::Journal(event));
        }
        for (level, text) in log.into_iter().take(MAX_LOG_LINES) {
            self.log(level, text);
        }
        if has_run {
            self.transition =
                messaging::counter::next_up_to(self.transition, messaging::counter::INT_MAX);
        }
        (self.last_input, self.warned_once) = (last_input, warned_once);
        if let Some(InputToSave { series, max_files, content }) = to_save {
            let is_confidential = request_cib(request.root()).is_some_and(is_confidential);
            let large = Content::Uncompressed(Box::new(Compression {
                request,
                date,
                encode: self.encode,
                blocks: Blocks::default(),
            }));
            self.save(
                series,
                max_files,
                is_confidential,
                content.map_or(large, Content::Compressed),
            );
        }
        if let Some(reply) = reply {
            self.send_reply(conn, &reply);
        }
        self.start_next_calculation(now);
    }

    /// [SCHEDD-7] Handles a calculation that has failed because of a bug. An empty graph leaves the
    /// cluster as it is, whereas exiting would make the scheduler fail on each new DC in turn.
    fn on_calculation_failed(&mut self, now: Now, id: JobId, why: &str) {
        if !self.job.finish(id, 0) {
            return;
        }
        let Some((QueuedRequest { conn, request }, _)) = self.current.take() else { return };
        self.log(
            Level::Error,
            format!(
                "Could not calculate a transition ({why}), so no actions are scheduled; please \
                 report this as a bug"
            ),
        );
        let input_xml = request_cib(request.root())
            .map(|cib| Document::from_node(cib).to_text(Form::FORMATTED));
        let file = input_xml.map(|text| {
            let content = Content::Compressed(compression::compressed(text.as_bytes()));
            Series::Error.path(self.save(Series::Error, Series::Error.default_max(), true, content))
        });
        self.last_input = None;
        let summary = ReplySummary { file, errors: true, ..ReplySummary::default() };
        let reply = Reply::new(request.root(), FeatureSet::DEFAULT_TEXT).and_then(|mut reply| {
            reply.add_empty_graph()?;
            reply.finish(&summary)
        });
        if let Ok(reply) = reply {
            self.send_reply(conn, &reply);
        }
        self.start_next_calculation(now);
    }

    fn send_reply(&mut self, conn: Conn, reply: &[u8]) {
        if self.clients.get(conn).is_none() {
            return self.log(Level::Info, "Discarding a reply because its client disconnected");
        }
        match self.clients.event(Flags::NONE, reply) {
            Ok(frame) => self.out.push(Output::Frame { conn, frame }),
            Err(error) => {
                let label = self.client_label(conn);
                self.log(
                    Level::Error,
                    format!("Could not send the reply to client {label}: {error}"),
                );
            }
        }
    }

    /// Queues an input for a series that keeps `max` files, and returns its file number.
    fn save(&mut self, series: Series, max: i32, is_confidential: bool, content: Content) -> u32 {
        let number = self.next_numbers[series.index()];
        let next = Series::next_number(number, max);
        self.next_numbers[series.index()] = next;
        self.unsaved.push(InputFile { series, number, next, is_confidential }, content);
        self.continue_saving();
        number
    }

    fn continue_saving(&mut self) {
        while let Some(step) = self.unsaved.next_step() {
            let output = match step {
                SaveStep::Compress(id, job) => {
                    Output::Job { id, job: SchedulerJob::Compress(*job) }
                }
                SaveStep::Write(steps) => {
                    self.last_files_id += 1;
                    let id = FilesId(self.last_files_id);
                    self.writing.insert(id);
                    Output::Files { id, lane: LANE, steps }
                }
            };
            self.out.push(output);
        }
    }

    fn after_compression(&mut self, now: Now) {
        self.continue_saving();
        self.start_next_calculation(now);
        self.exit_if_saved();
    }

    fn on_files_done(&mut self, id: FilesId, outcome: &FilesOutcome) {
        if id == READ_NUMBERS {
            return self.on_numbers_read(outcome);
        }
        self.writing.remove(&id);
        if let Err(failure) = outcome {
            let text = format!(
                "Could not save the scheduler input in {}: {}",
                crate::INPUT_DIR,
                file_error_text(failure.error)
            );
            self.log(Level::Error, text);
        }
        self.exit_if_saved();
    }

    fn on_numbers_read(&mut self, outcome: &FilesOutcome) {
        match outcome {
            Ok(found) => {
                let contents = found.iter().map(|found| match found {
                    FileStepResult::Content(content) => content.as_deref(),
                    FileStepResult::Listed(_) => None,
                });
                for (next, content) in self.next_numbers.iter_mut().zip(contents) {
                    *next = Series::parse_next(content);
                }
                self.out.push(Output::Ready);
                let text = "Pacemaker scheduler successfully started and accepting connections";
                self.log(Level::Notice, text);
            }
            Err(failure) => {
                let is_locked = failure.error == FileError::System(EAGAIN);
                let directory = crate::INPUT_DIR;
                let text = if is_locked {
                    format!("Exiting because another pacemaker-schedulerd has locked {directory}")
                } else {
                    format!(
                        "Exiting because {directory} cannot be read: {}",
                        file_error_text(failure.error)
                    )
                };
                self.log(Level::Error, text);
                self.out
                    .push(Output::Exit { code: if is_locked { exit::ERROR } else { exit::FATAL } });
            }
        }
    }

    fn stop(&mut self, now: Now) {
        self.log(Level::Notice, "Caught 'Terminated' signal, shutting down");
        self.exit_deadline = Some(now.mono + SHUTDOWN_TIMEOUT);
        self.exit_if_saved();
    }

    fn exit_if_saved(&mut self) {
        if self.exit_deadline.is_some() && self.unsaved.is_empty() && self.writing.is_empty() {
            self.out.push(Output::Exit { code: 0 });
        }
    }
}

fn file_error_text(error: FileError) -> String {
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
            Input::Accepted { conn, service, peer } => self.on_accepted(conn, &service, peer),
            Input::Frame { conn, frame } => self.on_frame(now, conn, &frame),
            Input::Closed { conn, .. } => self.on_closed(conn),
            Input::JobDone { id, outcome: JobResult::Calculated(outcome) } => {
                self.on_calculated(now, id, outcome);
            }
            Input::JobDone { id, outcome: JobResult::Compressed(bytes, blocks) } => {
                self.unsaved.on_compressed(id, bytes, blocks);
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
                None => self.on_calculation_failed(now, id, &why),
            },
            Input::FilesDone { id, outcome } => self.on_files_done(id, &outcome),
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
            | Input::ClientName { .. }
            | Input::LoadRead(_)
            | Input::Dialed { .. }
            | Input::DialFailed { .. }
            | Input::Listening(_)
            | Input::ListenFailed { .. }
            | Input::Incoming { .. }
            | Input::PortUnreachable(_)
            | Input::LinkState { .. }
            | Input::Process(_)
            | Input::Unit { .. } => {}
        }
    }

    fn handle_timeout(&mut self, now: Now) {
        if self.exit_deadline.is_some_and(|at| at <= now.mono) {
            self.exit_deadline = None;
            let text = "Timed out saving scheduler inputs at shutdown; the newest ones may be lost";
            self.log(Level::Warning, text);
            self.out.push(Output::Exit { code: 0 });
        }
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.exit_deadline
    }
}

impl Daemon for Schedulerd {
    type Jobs = SchedulerJob;
}

#[cfg(test)]
mod tests;
