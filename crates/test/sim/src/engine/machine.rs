//! One interface for daemons of different types, and the check that their recordings replay.

use std::any::Any;
use std::collections::BTreeMap;
use std::time::Duration;

use sansio::edge::{Daemon, Input, Output};
use sansio::{Cancel, Inspect, Job, JobId, Mono, NoJob, Now, Secrets};

use crate::engine::ideal::IdealDaemon;

/// A daemon with its types erased. Its jobs stay inside the machine: the world sees only their
/// kinds, and decides when they complete.
pub trait Machine {
    fn handle(&mut self, now: Now, input: Input<NoJob>);
    /// Runs the job `id` and delivers its outcome. If `lost` is set, fails the job with that reason
    /// instead.
    fn end_job(&mut self, now: Now, id: JobId, lost: Option<&str>);
    /// Handles one due deadline.
    fn handle_timeout(&mut self, now: Now);
    /// The next output. A job is represented by its kind.
    fn poll_output(&mut self) -> Option<Output<&'static str>>;
    fn poll_timeout(&self) -> Option<Mono>;
    /// The longest pause for which the daemon gets no `Input::Paused`.
    fn pause_limit(&self) -> Option<Duration>;
    /// The name of the daemon's current state.
    fn state(&self) -> &'static str;
    /// The timer that fired last.
    fn last_timer(&self) -> Option<&'static str>;
    /// The core, for a checker that reads its state.
    fn any_core(&self) -> Option<&dyn Any> {
        None
    }
    /// The daemon, if it is a Corosync on the ideal ring.
    fn as_ideal(&mut self) -> Option<&mut IdealDaemon> {
        None
    }
}

/// Adapts a [`Daemon`] to [`Machine`], optionally with a shadow.
///
/// The shadow is a second core that replays the recording: it handles each input after the input
/// has been redacted and restored. From time to time it is replaced by a core that resumes from the
/// daemon's snapshot. Its outputs must equal the daemon's, as the flight recorder guarantees.
pub struct DaemonMachine<D: Daemon> {
    core: D,
    shadow: Option<D>,
    jobs: BTreeMap<JobId, D::Jobs>,
    inputs: u64,
    secrets: Secrets,
}

/// The number of inputs after which the shadow is resumed from a new snapshot.
const SNAPSHOT_EVERY: u64 = 97;

impl<D: Daemon + Inspect> DaemonMachine<D> {
    /// `shadow` must have been constructed in the same way as `core`.
    pub fn new(core: D, shadow: Option<D>) -> Self {
        Self { core, shadow, jobs: BTreeMap::new(), inputs: 0, secrets: Secrets::default() }
    }

    pub(crate) fn core(&self) -> &D {
        &self.core
    }

    fn feed(&mut self, now: Now, input: Input<<D::Jobs as Job>::Outcome>) {
        self.inputs += 1;
        if let Some(shadow) = &mut self.shadow {
            if self.inputs.is_multiple_of(SNAPSHOT_EVERY)
                && let Some(snapshot) = self.core.snapshot()
            {
                *shadow = D::resume(&snapshot).expect("a core resumes from its own snapshot");
            }
            let record = D::redact(&input, &mut self.secrets);
            let restored = match (&input, record.elided) {
                // The recording omits this configuration, and a real replay would stop here with an
                // error. Give the shadow the original.
                (Input::ConfigRead(read), Some(_)) => Input::ConfigRead(read.clone()),
                _ => D::restore(record.kind, &record.body, record.elided)
                    .expect("a core restores its own record"),
            };
            shadow.handle(now, restored);
        }
        self.core.handle(now, input);
    }
}

/// A wrapper that observes a machine's inputs and may change or add to its outputs. Every wrapper
/// is a [`Machine`] itself.
pub trait MachineWrapper {
    type Inner: Machine + ?Sized;

    fn inner(&self) -> &Self::Inner;

    fn inner_mut(&mut self) -> &mut Self::Inner;

    /// Called before the inner machine runs. `input` is `None` for a timeout or a completed job.
    fn before_input(&mut self, _now: Now, _input: Option<&Input<NoJob>>) {}

    /// The wrapper's next output.
    fn next_output(&mut self) -> Option<Output<&'static str>> {
        self.inner_mut().poll_output()
    }
}

impl<T: MachineWrapper> Machine for T {
    fn handle(&mut self, now: Now, input: Input<NoJob>) {
        self.before_input(now, Some(&input));
        self.inner_mut().handle(now, input);
    }

    fn end_job(&mut self, now: Now, id: JobId, lost: Option<&str>) {
        self.before_input(now, None);
        self.inner_mut().end_job(now, id, lost);
    }

    fn handle_timeout(&mut self, now: Now) {
        self.before_input(now, None);
        self.inner_mut().handle_timeout(now);
    }

    fn poll_output(&mut self) -> Option<Output<&'static str>> {
        self.next_output()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.inner().poll_timeout()
    }

    fn pause_limit(&self) -> Option<Duration> {
        self.inner().pause_limit()
    }

    fn state(&self) -> &'static str {
        self.inner().state()
    }

    fn last_timer(&self) -> Option<&'static str> {
        self.inner().last_timer()
    }

    fn any_core(&self) -> Option<&dyn Any> {
        self.inner().any_core()
    }

    fn as_ideal(&mut self) -> Option<&mut IdealDaemon> {
        self.inner_mut().as_ideal()
    }
}

impl<D> Machine for DaemonMachine<D>
where
    D: Daemon + Inspect + 'static,
{
    fn handle(&mut self, now: Now, input: Input<NoJob>) {
        self.feed(now, with_job_type(input));
    }

    fn end_job(&mut self, now: Now, id: JobId, lost: Option<&str>) {
        let Some(job) = self.jobs.remove(&id) else { return };
        let input = match lost {
            Some(why) => Input::JobFailed { id, why: why.to_string() },
            None => Input::JobDone { id, outcome: job.run(&Cancel::new(&|| false)) },
        };
        self.feed(now, input);
    }

    fn handle_timeout(&mut self, now: Now) {
        self.core.handle_timeout(now);
        if let Some(shadow) = &mut self.shadow {
            shadow.handle_timeout(now);
        }
    }

    fn poll_output(&mut self) -> Option<Output<&'static str>> {
        let output = self.core.poll_output();
        if let Some(shadow) = &mut self.shadow {
            let replayed = shadow.poll_output();
            assert!(
                output == replayed,
                "replay differs: the daemon said {output:?}, its recording {replayed:?}"
            );
        }
        Some(match output? {
            Output::Job { id, job } => {
                let kind = job.kind();
                self.jobs.insert(id, job);
                Output::Job { id, job: kind }
            }
            other => without_job_type(other),
        })
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.core.poll_timeout()
    }

    fn pause_limit(&self) -> Option<Duration> {
        self.core.pause_limit()
    }

    fn state(&self) -> &'static str {
        self.core.state()
    }

    fn last_timer(&self) -> Option<&'static str> {
        self.core.last_timer()
    }

    fn any_core(&self) -> Option<&dyn Any> {
        Some(&self.core)
    }
}

/// Converts an input to the input type of a daemon with jobs.
fn with_job_type<R>(input: Input<NoJob>) -> Input<R> {
    match input {
        Input::Datagram { link, from, bytes } => Input::Datagram { link, from, bytes },
        Input::Accepted { conn, service, peer } => Input::Accepted { conn, service, peer },
        Input::Connected { conn, peer } => Input::Connected { conn, peer },
        Input::Dialed { conn } => Input::Dialed { conn },
        Input::DialFailed { conn, error, why } => Input::DialFailed { conn, error, why },
        Input::Listening(id) => Input::Listening(id),
        Input::ListenFailed { id, why } => Input::ListenFailed { id, why },
        Input::Incoming { conn, listener, address } => Input::Incoming { conn, listener, address },
        Input::Frame { conn, frame } => Input::Frame { conn, frame },
        Input::Closed { conn, why } => Input::Closed { conn, why },
        Input::Blocked(conn) => Input::Blocked(conn),
        Input::Writable(conn) => Input::Writable(conn),
        Input::Child { child, event } => Input::Child { child, event },
        Input::Persisted(id) => Input::Persisted(id),
        Input::PersistFailed { id, errno } => Input::PersistFailed { id, errno },
        Input::FilesDone { id, outcome } => Input::FilesDone { id, outcome },
        Input::JobDone { outcome, .. } => match outcome {},
        Input::JobFailed { id, why } => Input::JobFailed { id, why },
        Input::Paused { ms } => Input::Paused { ms },
        Input::ConfigRead(read) => Input::ConfigRead(read),
        Input::Counters(counters) => Input::Counters(counters),
        Input::ClientName { conn, process } => Input::ClientName { conn, process },
        Input::LoadRead(machine) => Input::LoadRead(machine),
        Input::Unit { id, answer } => Input::Unit { id, answer },
        Input::Process(event) => Input::Process(event),
        Input::PortUnreachable(to) => Input::PortUnreachable(to),
        Input::LinkState { up, why } => Input::LinkState { up, why },
        Input::Reload => Input::Reload,
        Input::Stop => Input::Stop,
    }
}

/// Erases the job type of an output, which must not be `Output::Job`.
fn without_job_type<J>(output: Output<J>) -> Output<&'static str> {
    match output {
        Output::Send { link, to, bytes } => Output::Send { link, to, bytes },
        Output::Connect { conn, service } => Output::Connect { conn, service },
        Output::Dial { conn, host, port, security, timeout } => {
            Output::Dial { conn, host, port, security, timeout }
        }
        Output::Listen { id, address, port, security } => {
            Output::Listen { id, address, port, security }
        }
        Output::StopListening(id) => Output::StopListening(id),
        Output::Frame { conn, frame } => Output::Frame { conn, frame },
        Output::FlowControl { conn, level } => Output::FlowControl { conn, level },
        Output::Close { conn, why } => Output::Close { conn, why },
        Output::Spawn(spawn) => Output::Spawn(spawn),
        Output::Kill(child) => Output::Kill(child),
        Output::Persist { id, name, bytes } => Output::Persist { id, name, bytes },
        Output::Files { id, lane, steps } => Output::Files { id, lane, steps },
        Output::Job { .. } => unreachable!("jobs are taken out before"),
        Output::CancelJob(id) => Output::CancelJob(id),
        Output::Allow { principal, allowed } => Output::Allow { principal, allowed },
        Output::ReadConfig => Output::ReadConfig,
        Output::ReopenLogs => Output::ReopenLogs,
        Output::SetLogs(settings) => Output::SetLogs(settings),
        Output::DumpRecording => Output::DumpRecording,
        Output::ReadLoad => Output::ReadLoad,
        Output::Unit { id, call } => Output::Unit { id, call },
        Output::Process(order) => Output::Process(order),
        Output::Watchdog(order) => Output::Watchdog(order),
        Output::Reset(reset) => Output::Reset(reset),
        Output::SyncDisks => Output::SyncDisks,
        Output::CheckLinks => Output::CheckLinks,
        Output::Network(order) => Output::Network(order),
        Output::Log { part, level, text } => Output::Log { part, level, text },
        Output::Journal(event) => Output::Journal(event),
        Output::Observe(event) => Output::Observe(event),
        Output::Ready => Output::Ready,
        Output::Exit { code } => Output::Exit { code },
    }
}
