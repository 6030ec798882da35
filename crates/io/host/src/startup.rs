//! Sets up a daemon's process, builds its core and enters the event loop.

use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use recorder::Recorder;
use recorder::format::Header;
use sansio::Now;
use sansio::edge::{Daemon, Input, Level};
use sansio::observe::Node;
use tokio::sync::mpsc;

use crate::child::Children;
use crate::clock::{self, Clock};
use crate::config::{Config, StartupExitCodes};
use crate::drive::{EventLoop, InputSources, LoopState};
use crate::files::Lanes;
use crate::framing::Framer;
use crate::ipc::{self, Ipc};
use crate::jobs::Jobs;
use crate::launch::Baseline;
use crate::leftovers::ChildRegistry;
use crate::log::{self, Logs, Origin};
use crate::machine::WatchdogDevice;
use crate::net::{Links, OpenLinksError};
use crate::notify::Notifier;
use crate::observer::Observer;
use crate::persist::Persister;
use crate::pidfile::{PidFile, PidFileError};
use crate::privileges::PrivilegeError;
use crate::process::Processes;
use crate::realtime::RealtimeError;
use crate::streams::Streams;
use crate::wakeups::{Signals, Timer};
use crate::{BoxError, journal, secret, sys};

/// The subsystem that this module's log lines name.
const LOG_TARGET: &str = "host";
/// How long the last log lines may take to be written.
const LOG_FLUSH_TIMEOUT: Duration = Duration::from_millis(500);

/// A newly built core.
pub struct InitialCore<D> {
    pub core: D,
    /// The encoded setup from which a replay builds the same core. It must not contain secrets.
    pub setup: Vec<u8>,
}

/// Gives any thread access to the logs and counters of the running daemon.
#[derive(Clone, Debug)]
pub struct Handle {
    pub logs: Logs,
    recorder_lost: Arc<AtomicU64>,
}

impl Handle {
    /// How many inputs and deadlines the flight recorder has dropped.
    pub fn recorder_lost(&self) -> u64 {
        self.recorder_lost.load(Ordering::Relaxed)
    }
}

/// Runs a daemon until it exits.
///
/// `build_core` is called after privileges have been dropped and logging has started. The time that
/// it receives is the first that the core sees.
pub fn run<D: Daemon>(
    config: Config,
    build_core: impl FnOnce(Now, &Handle) -> Result<InitialCore<D>, BoxError>,
) -> ExitCode {
    run_with_exit_hook(config, build_core, |_| {})
}

/// As [`run`], and passes the core to `on_exit` after its last input. The process still holds its
/// PID file then.
pub fn run_with_exit_hook<D: Daemon>(
    mut config: Config,
    build_core: impl FnOnce(Now, &Handle) -> Result<InitialCore<D>, BoxError>,
    on_exit: impl FnOnce(&D),
) -> ExitCode {
    let process = match DaemonProcess::set_up(&config) {
        Ok(process) => process,
        Err(error) => {
            log_before_start(&config, LOG_TARGET, &[(Level::Error, &error.to_string())]);
            return error.exit_code(config.exit_codes);
        }
    };
    let code = process.run_event_loop(&mut config, build_core, on_exit).unwrap_or_else(|error| {
        tracing::error!(target: LOG_TARGET, "{error}");
        error.exit_code(config.exit_codes)
    });
    process.handle.logs.flush(LOG_FLUSH_TIMEOUT);
    code
}

/// Writes lines to the daemon's configured logs without starting the daemon. Errors also go to
/// stderr, so that the user or service manager that started the program sees them.
pub fn log_before_start(config: &Config, part: &str, lines: &[(Level, &str)]) {
    let logs = Logs::start(&config.logs, &Arc::new(log_origin(config)));
    let is_on_stderr = logs.is_ok_and(|logs| {
        tracing::subscriber::with_default(logs.subscriber(), || {
            lines.iter().for_each(|(level, text)| log::emit(part, *level, text));
        });
        logs.flush(LOG_FLUSH_TIMEOUT);
        logs.accepts_errors("stderr")
    });
    for (_, text) in lines.iter().filter(|(level, _)| *level == Level::Error && !is_on_stderr) {
        eprintln!("{}: {text}", config.daemon);
    }
}

const STATE_DIR_REMEDY: &str = "create the directory or configure another one";

/// Why a daemon did not reach its event loop.
#[derive(Debug, thiserror::Error)]
enum StartError {
    #[error("cannot read the process's scheduling settings and limits: {0}")]
    Baseline(io::Error),
    #[error(transparent)]
    PidFile(PidFileError),
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    Realtime(Vec<RealtimeError>),
    #[error(transparent)]
    Privileges(PrivilegeError),
    #[error("the state directory {} is not a directory; {}", .0.display(), STATE_DIR_REMEDY)]
    StateDirNotADirectory(PathBuf),
    #[error("cannot access the state directory {}: {error}; {}", .path.display(), STATE_DIR_REMEDY)]
    StateDirInaccessible { path: PathBuf, error: io::Error },
    #[error("cannot start logging: {0}")]
    Logging(io::Error),
    #[error("{0}")]
    BuildCore(BoxError),
    #[error("{0}")]
    BindNetwork(BoxError),
    /// A thread, a descriptor or an IPC service could not be created.
    #[error("cannot start: {0}")]
    System(#[from] io::Error),
}

impl StartError {
    fn exit_code(&self, codes: StartupExitCodes) -> ExitCode {
        ExitCode::from(match self {
            Self::PidFile(PidFileError::AlreadyRunning { .. }) => codes.already_running,
            Self::PidFile(_) => codes.pid_file,
            Self::BindNetwork(_) => codes.network,
            _ => codes.cannot_start,
        })
    }
}

/// A process that is set up but has no core yet.
struct DaemonProcess {
    handle: Handle,
    origin: Arc<Origin>,
    baseline: &'static Baseline,
    /// Keeps the lock until the daemon exits.
    _pid_file: Option<PidFile>,
}

impl DaemonProcess {
    /// Prepares the process and starts its logs.
    ///
    /// The steps that need root come first: the pid file and the real-time settings. No thread may
    /// start before privileges are dropped, because capabilities belong to each thread.
    fn set_up(config: &Config) -> Result<Self, StartError> {
        sys::default_sigchld();
        let baseline = Baseline::capture().map_err(StartError::Baseline)?;
        raise_descriptor_limit();
        let pid_file = config.pid_file.as_deref().map(PidFile::acquire).transpose();
        let pid_file = pid_file.map_err(StartError::PidFile)?;
        let realtime_errors = config.realtime.apply();
        if config.realtime.required && !realtime_errors.is_empty() {
            return Err(StartError::Realtime(realtime_errors));
        }
        if let Some(privileges) = &config.privileges {
            privileges.apply().map_err(StartError::Privileges)?;
        }
        config.state_dir.as_deref().map_or(Ok(()), check_state_dir)?;
        let origin = Arc::new(log_origin(config));
        let logs = Logs::start(&config.logs, &origin).map_err(StartError::Logging)?;
        logs.install();
        log_panics(logs.clone());
        for error in realtime_errors {
            tracing::warn!(target: LOG_TARGET, "{error}");
        }
        let handle = Handle { logs, recorder_lost: Arc::default() };
        Ok(Self { handle, origin, baseline, _pid_file: pid_file })
    }

    fn run_event_loop<D: Daemon>(
        &self,
        config: &mut Config,
        build_core: impl FnOnce(Now, &Handle) -> Result<InitialCore<D>, BoxError>,
        on_exit: impl FnOnce(&D),
    ) -> Result<ExitCode, StartError> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let _context = runtime.enter();
        // This kills the agents of a previous run, so it must come before the services open.
        let registry = config.child_registry.as_deref().and_then(ChildRegistry::open_or_warn);
        let mut clock = Clock::default();
        let now = clock.now();
        if config.recorder.is_some() {
            recorder::tape::start_recording();
        }
        let InitialCore { core, setup } =
            build_core(now, &self.handle).map_err(StartError::BuildCore)?;
        let recorder = config.recorder.take().map(|c| self.start_recorder(c, config, setup));
        let observer = config.observations.as_deref();
        let observer = observer.map(|path| Observer::start(path, Node(config.node)));
        let (inbox, inbox_receiver) = mpsc::unbounded_channel();
        let links = open_links(config)?;
        if let Some(why) = links.down_reason() {
            // The loop has not started, so this will be the first input from the inbox.
            let _ = inbox.send(Input::LinkState { up: false, why });
        }
        let (state_dir, runtime_dir) = (&config.state_dir, &config.runtime_dir);
        let is_ready = Arc::new(AtomicBool::new(false));
        let services = ipc::refuse_until_ready(std::mem::take(&mut config.services), &is_ready);
        let event_loop = EventLoop {
            core,
            read_config: config.read_config.clone(),
            set_logs: config.set_logs.clone(),
            allowed: config.allowed.clone(),
            is_ready,
            inbox: inbox.clone(),
            clock,
            framer: Framer(config.framing.take()),
            units: config.units.clone(),
            is_supervisor: config.is_supervisor,
            report_client_names: config.report_client_names,
            processes: Processes::new(inbox.clone(), self.baseline),
            children: Children::new(inbox.clone(), self.baseline, config.children, registry),
            jobs: Jobs::new(inbox.clone()),
            files: Lanes::new(state_dir.as_deref(), runtime_dir.as_deref(), inbox.clone()),
            persister: Persister::start(state_dir.clone(), config.state_mode, inbox)?,
            recorder: recorder.transpose()?,
            observer: observer.transpose()?,
            notifier: Notifier::from_env()?,
            logs: self.handle.logs.clone(),
            on_reload: config.on_reload.clone(),
            watchdog: WatchdogDevice::default(),
            state: LoopState::default(),
            sources: InputSources {
                timer: Timer::new()?,
                links,
                ipc: Ipc::start(services, config.connect.clone(), config.request_filter.take())?,
                streams: Streams::new(config.streams.clone()),
                signals: Signals::new()?,
                inbox: inbox_receiver,
                held: None,
            },
        };
        // The services are open now, so no other instance of this daemon is writing the journal.
        config.journal.take().map(|it| journal::start(it, &config.daemon, now.wall)).transpose()?;
        Ok(finish_journal(&config.daemon, runtime.block_on(event_loop.run(now, on_exit))))
    }

    fn start_recorder(
        &self,
        mut recording: recorder::Config,
        config: &Config,
        setup: Vec<u8>,
    ) -> io::Result<Recorder> {
        if let Ok(limit) = std::env::var(recorder::INPUT_LIMIT_VARIABLE) {
            recording.set_input_limit(&limit);
        }
        let header = Header {
            daemon: config.daemon.clone(),
            version: with_build_id(&config.version),
            host: self.origin.host.clone(),
            node: config.node,
            pid: self.origin.pid,
            started_wall: u64::try_from(clock::wall().0).unwrap_or(0),
            setup,
            ..Header::default()
        };
        Recorder::start(recording, header, secret::is_private, self.handle.recorder_lost.clone())
    }
}

fn finish_journal(daemon: &str, status: u8) -> ExitCode {
    journal::record(&event_journal::Event::DaemonStopped { daemon: daemon.to_owned(), status });
    journal::flush(LOG_FLUSH_TIMEOUT);
    ExitCode::from(status)
}

/// Raises the limit of open files to its hard limit. The limits for IPC clients are far above the
/// usual 1024, and unauthorized users must not be able to use up the descriptors that files and
/// children need. Children get the original limit from the [`Baseline`].
fn raise_descriptor_limit() {
    use nix::sys::resource::{Resource, getrlimit, setrlimit};
    if let Ok((_, hard)) = getrlimit(Resource::RLIMIT_NOFILE) {
        let _ = setrlimit(Resource::RLIMIT_NOFILE, hard, hard);
    }
}

/// Fails unless the state directory exists. A missing one is a configuration error, which is better
/// reported once at startup than at every write.
fn check_state_dir(path: &Path) -> Result<(), StartError> {
    match std::fs::metadata(path) {
        Ok(metadata) if metadata.is_dir() => Ok(()),
        Ok(_) => Err(StartError::StateDirNotADirectory(path.into())),
        Err(error) => Err(StartError::StateDirInaccessible { path: path.into(), error }),
    }
}

fn log_origin(config: &Config) -> Origin {
    Origin {
        // Upstream also logs the full name, because a node's name often includes its domain.
        host: nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned(),
        daemon: config.daemon.clone(),
        pid: std::process::id(),
        format: log::SharedFormat::new(config.log_format),
    }
}

/// Logs every panic as a bug to report. A panic in a job fails only that job. One in the core ends
/// the process, so the log is flushed.
fn log_panics(logs: Logs) {
    std::panic::set_hook(Box::new(move |panic| {
        let thread = std::thread::current();
        let name = thread.name().unwrap_or("unnamed").to_string();
        tracing::error!(target: "panic", "Thread \"{name}\" {panic}: please report this");
        if name == "main" {
            logs.flush(LOG_FLUSH_TIMEOUT);
        }
    }));
}

fn open_links(config: &mut Config) -> Result<Links, StartError> {
    let bound = std::mem::take(&mut config.links);
    match Links::open(bound, config.network.take(), config.protection.take()) {
        Ok(links) => Ok(links.with_binder(config.bind_link.take())),
        Err(OpenLinksError::System(error)) => Err(StartError::System(error)),
        Err(OpenLinksError::Bind(error)) => Err(StartError::BindNetwork(error)),
    }
}

fn with_build_id(version: &str) -> String {
    match recorder::build_id() {
        Some(id) => format!("{version} ({id})"),
        None => version.to_string(),
    }
}
