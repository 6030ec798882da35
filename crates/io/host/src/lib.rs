//! The one driver of every daemon.
//!
//! [`run`] makes a process out of a core: it takes the pid file, asks for
//! real-time scheduling, gives up privileges, starts the logs and the flight
//! recorder, and then feeds the core by the rules of [`sansio`]. Nothing that
//! may hang runs on the loop: logs, recorder, disk, jobs and the start of
//! children have threads of their own, with bounded queues before them.
//!
//! ```text
//!   sockets, IPC, signals, timer ─▶ loop ─▶ core ─▶ loop ─▶ sockets, IPC
//!   answers ─────────────────────────┘               ├─▶ persist thread, job threads, children ─▶ answers
//!                                                    └─▶ log threads, recorder thread
//! ```

mod child;
mod clock;
mod drive;
pub mod files;
mod framing;
mod ipc;
mod jobs;
mod launch;
mod leftovers;
pub mod log;
pub mod lookup;
mod machine;
mod net;
mod notify;
mod observer;
mod persist;
mod pidfile;
pub mod privileges;
mod process;
pub mod procfs;
mod protection;
pub mod realtime;
pub mod secret;
mod streams;
mod sys;
mod tap;
#[cfg(test)]
mod testing;
mod threads;
mod trim;
mod units;
mod wakeups;

use std::net::UdpSocket;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use sansio::Now;
use sansio::edge::{Daemon, Level};
use sansio::observe::Node;
use tokio::sync::mpsc;

use child::Children;
pub use child::Limits as ChildLimits;
pub use clock::{now, offset_at};
use drive::{Drive, Progress, Sources};
pub use framing::Framing;
pub use ipc::{Filtered, RequestFilter, Service};
use launch::Baseline;
use log::{Logs, Origin, SinkConfig};
pub use persist::replace as replace_durably;
use pidfile::PidFile;
use privileges::Privileges;
pub use protection::Protection;
use realtime::Realtime;
use recorder::{Recorder, format::Header};
pub use streams::StreamSettings;
pub use sys::forbid_fragmentation;
pub use units::Units;
use wakeups::{Signals, Timer};

/// What a process is, besides its core.
pub struct Config {
    /// The daemon's name, in logs and recordings.
    pub daemon: String,
    /// Its version; recordings add the id of the build.
    pub version: String,
    /// The node's number in the cluster; 0 when it has none.
    pub node: u32,
    /// Where its lines go.
    pub logs: Vec<SinkConfig>,
    /// How they look.
    pub log_form: log::Form,
    /// Called off the loop when the core wants its configuration read.
    pub read_config: Option<ReadConfig>,
    /// Called when the core sets the logs. It must not wait for anything:
    /// [`Logs::configure`] does not.
    pub set_logs: Option<SetLogs>,
    /// How it ends when it could not start.
    pub exits: Exits,
    /// Whom the core's `Allow` changes; the rules of services share it.
    pub allowed: qb_ipc::UidGidTable,
    /// Called off the loop at SIGHUP, to set log levels from the configuration.
    pub on_reload: Option<OnReload>,
    /// Where observations go.
    pub observations: Option<PathBuf>,
    /// The flight recorder.
    pub recorder: Option<recorder::Config>,
    /// Says who runs, and keeps a second one from it.
    pub pid_file: Option<PathBuf>,
    /// User, groups, capabilities.
    pub privileges: Option<Privileges>,
    /// Scheduling and memory.
    pub realtime: Realtime,
    /// Where `Persist` and `Files` write.
    pub state_folder: Option<PathBuf>,
    /// Where the programs of `Lane::RUNTIME` work. It need not exist.
    pub runtime_folder: Option<PathBuf>,
    /// Mode of the files there.
    pub state_mode: u32,
    /// Bounds of child processes.
    pub children: ChildLimits,
    /// The file of the children that the next life must end if this one is
    /// killed; on a file system that a reboot empties. What stands in it is
    /// ended before anybody is served.
    pub leftovers: Option<PathBuf>,
    /// Splits and joins large messages on local connections.
    pub framing: Option<Box<dyn Framing>>,
    /// Who answers for the units of the service manager, if the core asks.
    pub units: Option<Units>,
    /// Whether this daemon looks after others, and must not go before them:
    /// SIGTERM is an order once, however often it comes, and SIGQUIT asks for the
    /// machine's end.
    pub supervises: bool,
    /// Whether the core wants to know the programs of its clients ([`sansio::edge::Input::Named`]),
    /// which takes longer than many a request.
    pub names_clients: bool,
    /// Link by link, bound: sockets may need privileges that are given up.
    pub links: Vec<UdpSocket>,
    /// What seals and opens their datagrams; None: they are clear.
    pub protection: Option<Box<dyn Protection>>,
    /// How to bind them, for a daemon that outlives its network; in place of `links`.
    pub network: Option<Network>,
    /// Makes the socket of a link that the core binds with [`sansio::edge::NetworkOrder::Bind`].
    pub bind_link: Option<BindLink>,
    /// Local services to offer.
    pub services: Vec<Service>,
    /// Sees the requests to those services before the core does.
    pub request_filter: Option<Box<dyn RequestFilter>>,
    /// How the core's own connections are made.
    pub connect: qb_ipc::ConnectOptions,
    /// The key, algorithms and socket options for `Dial` and `Listen`.
    pub streams: StreamSettings,
}

/// The network of a daemon that goes on when it goes away.
#[derive(Clone)]
pub struct Network {
    /// Whether it is there now, or why not. Asked on the loop.
    pub is_there: Arc<dyn Fn() -> Result<(), String> + Send + Sync>,
    /// The number of its interface, if the sockets depend on that.
    pub interface: Arc<dyn Fn() -> Option<u32> + Send + Sync>,
    /// Binds the sockets, link by link.
    pub bind: Arc<dyn Fn() -> Result<Vec<UdpSocket>, String> + Send + Sync>,
}

/// Makes a UDP socket with this address. It is called on the loop.
pub type BindLink = fn(std::net::SocketAddr) -> Result<UdpSocket, String>;

/// What SIGHUP does to the logs.
pub type OnReload = Arc<dyn Fn(&Logs) + Send + Sync>;

/// Reads the configuration with what the machine knows of the names in it, in
/// the form that the core takes; may set log levels by it.
pub type ReadConfig = Arc<dyn Fn(&Logs) -> Result<Vec<u8>, String> + Send + Sync>;

/// Sets the logs by what the core says, in the daemon's own form.
pub type SetLogs = Arc<dyn Fn(&Logs, &[u8]) -> Result<(), String> + Send + Sync>;

/// Exit statuses of a process that did not start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Exits {
    /// For every reason but these; service managers read 1 as "not started".
    pub cannot_start: u8,
    /// The same daemon runs already.
    pub running: u8,
    /// The pid file cannot be had for another reason.
    pub pid_file: u8,
    /// The network is there and its sockets cannot be bound.
    pub network: u8,
}

impl Default for Exits {
    fn default() -> Self {
        Self { cannot_start: 1, running: 1, pid_file: 1, network: 1 }
    }
}

/// The longest message on connections of ours, unless the configuration says otherwise.
const MESSAGE_MAX: u32 = 1 << 20;

impl Config {
    /// A daemon that logs notices to standard error and has nothing else.
    pub fn new(daemon: &str) -> Self {
        let notices = Some(Level::Notice);
        let stderr = SinkConfig::new("stderr", log::Target::Stderr, notices);
        Self {
            daemon: daemon.into(),
            version: env!("CARGO_PKG_VERSION").into(),
            node: 0,
            logs: vec![stderr],
            log_form: log::Form::default(),
            read_config: None,
            set_logs: None,
            exits: Exits::default(),
            allowed: qb_ipc::UidGidTable::default(),
            on_reload: None,
            observations: None,
            recorder: None,
            pid_file: None,
            privileges: None,
            realtime: Realtime::default(),
            state_folder: None,
            runtime_folder: None,
            state_mode: 0o600,
            children: ChildLimits::default(),
            leftovers: None,
            framing: None,
            units: None,
            supervises: false,
            names_clients: false,
            links: Vec::new(),
            protection: None,
            network: None,
            bind_link: None,
            services: Vec::new(),
            request_filter: None,
            connect: qb_ipc::ConnectOptions::new(MESSAGE_MAX),
            streams: StreamSettings::default(),
        }
    }
}

/// A core that a daemon made at its start.
pub struct Made<D> {
    /// The core.
    pub core: D,
    /// What it was made from, for replay from process start; without secrets.
    pub setup: Vec<u8>,
}

/// Counts and switches of a running process, usable from any thread.
#[derive(Clone, Debug)]
pub struct Handle {
    /// Log levels, and what the sinks have lost.
    pub logs: Logs,
    recorder_lost: Arc<AtomicU64>,
}

impl Handle {
    /// Inputs and deadlines that the flight recorder could not keep.
    pub fn recorder_lost(&self) -> u64 {
        self.recorder_lost.load(Ordering::Relaxed)
    }
}

/// Runs a daemon until it exits. `make` is called when privileges are given up
/// and the logs run; the time it is given is the first that the core sees.
pub fn run<D: Daemon>(
    mut config: Config,
    make: impl FnOnce(Now, &Handle) -> Result<Made<D>, String>,
) -> ExitCode {
    let started = match Process::start(&config) {
        Ok(process) => process,
        Err((code, why)) => {
            say_once(&config, "host", &[(Level::Error, &why)]);
            return ExitCode::from(code);
        }
    };
    let code = started.drive(&mut config, make).unwrap_or_else(|(code, why)| {
        tracing::error!("{why}");
        ExitCode::from(code)
    });
    started.handle.logs.flush(std::time::Duration::from_millis(500));
    code
}

/// Says something where the daemon's log would be, before there is a daemon; an
/// error also on standard error, for whoever started it.
pub fn say_once(config: &Config, part: &str, lines: &[(Level, &str)]) {
    let logs = Logs::start(&config.logs, &Arc::new(origin(config)));
    let is_shown = logs.is_ok_and(|logs| {
        tracing::subscriber::with_default(logs.subscriber(), || {
            lines.iter().for_each(|(level, text)| log::say(part, *level, text));
        });
        logs.flush(std::time::Duration::from_millis(500));
        logs.takes_errors("stderr")
    });
    for (_, text) in lines.iter().filter(|(level, _)| *level == Level::Error && !is_shown) {
        eprintln!("{}: {text}", config.daemon);
    }
}

fn origin(config: &Config) -> Origin {
    Origin {
        host: host_name(),
        daemon: config.daemon.clone(),
        pid: std::process::id(),
        form: log::SharedForm::new(config.log_form),
    }
}

/// With the id of the build, where the linker made one.
fn version(version: &str) -> String {
    match build_id::build_id() {
        Some(id) => format!("{version} ({id})"),
        None => version.to_string(),
    }
}

/// A folder that is not there at the start is a mistake in the configuration:
/// better said once than with every write.
fn check_state_folder(config: &Config) -> Result<(), String> {
    let Some(folder) = &config.state_folder else { return Ok(()) };
    let remedy = "create the directory or configure another one";
    match std::fs::metadata(folder) {
        Ok(meta) if meta.is_dir() => Ok(()),
        Ok(_) => {
            Err(format!("the state directory {} is not a directory; {remedy}", folder.display()))
        }
        Err(why) => {
            Err(format!("cannot access the state directory {}: {why}; {remedy}", folder.display()))
        }
    }
}

/// The whole name, as upstream logs it: a node's name often includes its domain.
fn host_name() -> String {
    nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned()
}

/// A panic of the core ends the process, one in a job only the job; either is
/// an error that an administrator should report.
fn log_panics(logs: Logs) {
    std::panic::set_hook(Box::new(move |panic| {
        let thread = std::thread::current();
        let name = thread.name().unwrap_or("unnamed").to_string();
        tracing::error!(target: "panic", "Thread \"{name}\" {panic}: please report this");
        if name == "main" {
            logs.flush(std::time::Duration::from_millis(500));
        }
    }));
}

/// A process that is set up, before its loop.
struct Process {
    handle: Handle,
    origin: Arc<Origin>,
    baseline: &'static Baseline,
    /// Held until the process ends.
    _pid_file: Option<PidFile>,
}

/// Takes all descriptors that the system grants: clients are bounded by number
/// and user, far above the usual 1024, and strangers must not be able to use up
/// what files and children need. Children get the old limit ([`Baseline`]).
fn raise_descriptor_limit() {
    use nix::sys::resource::{Resource, getrlimit, setrlimit};
    if let Ok((_, hard)) = getrlimit(Resource::RLIMIT_NOFILE) {
        let _ = setrlimit(Resource::RLIMIT_NOFILE, hard, hard);
    }
}

fn open_links(config: &mut Config) -> Result<net::Links, net::NotOpen> {
    let links = std::mem::take(&mut config.links);
    net::Links::open(links, config.network.take(), config.protection.take())
        .map(|links| links.with_binder(config.bind_link))
}

impl Process {
    /// In the order of what needs privileges: first the pid file, then what the
    /// kernel grants to root, then everything as the daemon's own user. No
    /// thread starts before the privileges are set.
    fn start(config: &Config) -> Result<Self, (u8, String)> {
        let exits = config.exits;
        let refused = |why: String| (exits.cannot_start, why);
        sys::default_sigchld();
        let baseline = Baseline::capture().map_err(|e| {
            refused(format!("cannot read the process's scheduling settings and limits: {e}"))
        })?;
        raise_descriptor_limit();
        let pid_file = config.pid_file.as_deref().map(PidFile::take).transpose();
        let pid_file = pid_file.map_err(|refusal| {
            let is_running = matches!(refusal, pidfile::Refusal::Running { .. });
            let code = if is_running { exits.running } else { exits.pid_file };
            (code, refusal.to_string())
        })?;
        let refusals = config.realtime.apply();
        if config.realtime.required && !refusals.is_empty() {
            return Err(refused(refusals.join("; ")));
        }
        if let Some(privileges) = &config.privileges {
            privileges.apply().map_err(|refusal| refused(refusal.to_string()))?;
        }
        check_state_folder(config).map_err(refused)?;
        let origin = Arc::new(origin(config));
        let logs = Logs::start(&config.logs, &origin);
        let logs = logs.map_err(|e| refused(format!("cannot start logging: {e}")))?;
        logs.install();
        log_panics(logs.clone());
        for refusal in refusals {
            tracing::warn!("{refusal}");
        }
        let handle = Handle { logs, recorder_lost: Arc::default() };
        Ok(Self { handle, origin, baseline, _pid_file: pid_file })
    }

    fn drive<D: Daemon>(
        &self,
        config: &mut Config,
        make: impl FnOnce(Now, &Handle) -> Result<Made<D>, String>,
    ) -> Result<ExitCode, (u8, String)> {
        let exits = config.exits;
        let system = |error: std::io::Error| (exits.cannot_start, format!("cannot start: {error}"));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(system)?;
        let _context = runtime.enter();
        let book = config.leftovers.as_deref().and_then(leftovers::Book::open_or_warn);
        let mut clock = clock::Clock::default();
        let now = clock.now();
        if config.recorder.is_some() {
            tape::record();
        }
        let made = make(now, &self.handle);
        let Made { core, setup } = made.map_err(|why| (exits.cannot_start, why))?;
        let recorder = config.recorder.take().map(|c| self.record(c, config, setup));
        let observer = config.observations.as_deref();
        let observer = observer.map(|path| observer::Observer::start(path, Node(config.node)));
        let (inbox, answers) = mpsc::unbounded_channel();
        let links = open_links(config).map_err(|e| match e {
            net::NotOpen::System(error) => system(error),
            net::NotOpen::Refused(why) => (exits.network, why),
        })?;
        if let Some(why) = links.missing() {
            // The loop has not begun: this will be its first input.
            let _ = inbox.send(sansio::edge::Input::Links { up: false, why });
        }
        let folder = config.state_folder.clone();
        let open_doors = Arc::new(AtomicBool::new(false));
        let services = ipc::guarded(std::mem::take(&mut config.services), &open_doors);
        let drive = Drive {
            core,
            read_config: config.read_config.clone(),
            set_logs: config.set_logs.clone(),
            allowed: config.allowed.clone(),
            open_doors,
            inbox: inbox.clone(),
            clock,
            framer: framing::Framer(config.framing.take()),
            units: config.units.clone(),
            supervises: config.supervises,
            names_clients: config.names_clients,
            processes: process::Processes::new(inbox.clone(), self.baseline),
            children: Children::new(inbox.clone(), self.baseline, config.children, book),
            jobs: jobs::Jobs::new(inbox.clone()),
            files: files::Lanes::of(config, inbox.clone()),
            persister: persist::Persister::start(folder, config.state_mode, inbox)
                .map_err(system)?,
            recorder: recorder.transpose().map_err(system)?,
            observer: observer.transpose().map_err(system)?,
            notifier: notify::Notifier::from_env().map_err(system)?,
            logs: self.handle.logs.clone(),
            on_reload: config.on_reload.clone(),
            dog: machine::Dog::default(),
            progress: Progress::default(),
            sources: Sources {
                timer: Timer::new().map_err(system)?,
                links,
                ipc: ipc::Ipc::start(services, config).map_err(system)?,
                streams: streams::Streams::new(config.streams.clone()),
                signals: Signals::new().map_err(system)?,
                inbox: answers,
                held: None,
            },
        };
        Ok(runtime.block_on(drive.run(now)))
    }

    fn record(
        &self,
        mut recording: recorder::Config,
        config: &Config,
        setup: Vec<u8>,
    ) -> std::io::Result<Recorder> {
        if let Ok(limit) = std::env::var(recorder::INPUT_LIMIT_VARIABLE) {
            recording.set_input_limit(&limit);
        }
        let header = Header {
            daemon: config.daemon.clone(),
            version: version(&config.version),
            host: self.origin.host.clone(),
            node: config.node,
            pid: self.origin.pid,
            started_wall: u64::try_from(clock::wall().0).unwrap_or(0),
            setup,
            ..Header::default()
        };
        let folder = recorder::Folder::new(&recording.folder, recording.segments);
        Recorder::start(recording, header, Box::new(folder), self.handle.recorder_lost.clone())
    }
}
