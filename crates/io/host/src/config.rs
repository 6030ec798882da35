//! The settings of a daemon's process, as opposed to those of its core.

use std::net::UdpSocket;
use std::path::PathBuf;
use std::sync::Arc;

use sansio::edge::Level;

use crate::framing::Framing;
use crate::ipc::{RequestFilter, Service};
use crate::journal::JournalConfig;
use crate::log::{self, Logs, SinkConfig};
use crate::net::{BindLink, Network};
use crate::privileges::Privileges;
use crate::protection::Protection;
use crate::realtime::Realtime;
use crate::streams::StreamSettings;
use crate::units::UnitHandler;
use crate::{BoxError, child};

/// Everything that [`crate::run`] needs besides the core.
pub struct Config {
    /// The daemon's name in logs and recordings.
    pub daemon: String,
    /// The daemon's version. Recordings append the build ID.
    pub version: String,
    /// The node ID, or 0 if the daemon has none.
    pub node: u32,
    pub logs: Vec<SinkConfig>,
    pub log_format: log::Format,
    /// Answers `Output::ReadConfig`. It runs off the event loop.
    pub read_config: Option<ReadConfig>,
    /// Executes `Output::SetLogs`. It runs on the event loop and must not block;
    /// [`Logs::configure`] does not.
    pub set_logs: Option<SetLogs>,
    pub exit_codes: StartupExitCodes,
    /// The table that `Output::Allow` changes. The access rules of the services share it.
    pub allowed: qb_ipc::UidGidTable,
    /// Runs off the event loop at SIGHUP.
    pub on_reload: Option<OnReload>,
    /// The file to which `Output::Observe` appends.
    pub observations: Option<PathBuf>,
    /// Where `Output::Journal` is written. With `None`, events are discarded.
    pub journal: Option<JournalConfig>,
    pub recorder: Option<recorder::Config>,
    /// The daemon locks this file, which prevents a second instance.
    pub pid_file: Option<PathBuf>,
    pub privileges: Option<Privileges>,
    pub realtime: Realtime,
    /// The directory of `Output::Persist` and `Output::Files`. It must exist at startup.
    pub state_dir: Option<PathBuf>,
    /// The directory of `Output::Files` on `Lane::RUNTIME`. It need not exist.
    pub runtime_dir: Option<PathBuf>,
    /// The mode of the files that `Output::Persist` creates.
    pub state_mode: u32,
    pub children: child::Limits,
    /// The file that lists the children which the next run must kill if this one is killed. It
    /// belongs on a file system that a reboot empties. The children that it lists at startup are
    /// killed before any client is served.
    pub child_registry: Option<PathBuf>,
    /// Splits and joins large messages on local connections.
    pub framing: Option<Box<dyn Framing>>,
    /// Answers `Output::Unit`.
    pub units: Option<UnitHandler>,
    /// Whether this daemon supervises others and must not exit before them. A repeated SIGTERM is
    /// then ignored instead of forcing an exit, and SIGQUIT requests a node panic.
    pub is_supervisor: bool,
    /// Whether the core receives [`sansio::edge::Input::ClientName`] for each client. Reading the
    /// name takes longer than many requests do.
    pub report_client_names: bool,
    /// The bound socket of each link. The caller binds them, because that may need privileges which
    /// the daemon then drops.
    pub links: Vec<UdpSocket>,
    /// Encrypts and authenticates the datagrams. With `None`, they are sent in clear text.
    pub protection: Option<Box<dyn Protection>>,
    /// Replaces `links` for a daemon that keeps running while its network is down.
    pub network: Option<Network>,
    /// Creates the socket for [`sansio::edge::NetworkCommand::Bind`].
    pub bind_link: Option<BindLink>,
    /// The local IPC services to offer.
    pub services: Vec<Service>,
    /// Inspects each request to `services` before the core receives it, and may answer it instead.
    pub request_filter: Option<Box<dyn RequestFilter>>,
    /// The options for `Output::Connect`.
    pub connect: qb_ipc::ConnectOptions,
    /// The key, algorithms and socket options for `Dial` and `Listen`.
    pub streams: StreamSettings,
}

/// Updates the log levels from the configuration at SIGHUP.
pub type OnReload = Arc<dyn Fn(&Logs) + Send + Sync>;

/// Reads the configuration, resolves the names in it, and encodes the result for the core. It may
/// also change log levels.
pub type ReadConfig = Arc<dyn Fn(&Logs) -> Result<Vec<u8>, BoxError> + Send + Sync>;

/// Applies the logging settings that the core has encoded.
pub type SetLogs = Arc<dyn Fn(&Logs, &[u8]) -> Result<(), BoxError> + Send + Sync>;

/// The exit statuses of a daemon that fails to start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StartupExitCodes {
    /// Any cause other than those below. Service managers take 1 to mean "not started".
    pub cannot_start: u8,
    /// Another instance holds the pid file.
    pub already_running: u8,
    /// The pid file cannot be used for another reason.
    pub pid_file: u8,
    /// The network is up, but its sockets cannot be bound.
    pub network: u8,
}

impl Default for StartupExitCodes {
    fn default() -> Self {
        Self { cannot_start: 1, already_running: 1, pid_file: 1, network: 1 }
    }
}

/// The default limit for a message on the connections that the core opens.
const MAX_MESSAGE_BYTES: u32 = 1 << 20;

impl Config {
    /// A daemon that logs notices to stderr and has no other facility.
    pub fn new(daemon: &str) -> Self {
        let notices = Some(Level::Notice);
        let stderr = SinkConfig::new("stderr", log::Target::Stderr, notices);
        Self {
            daemon: daemon.into(),
            version: env!("CARGO_PKG_VERSION").into(),
            node: 0,
            logs: vec![stderr],
            log_format: log::Format::default(),
            read_config: None,
            set_logs: None,
            exit_codes: StartupExitCodes::default(),
            allowed: qb_ipc::UidGidTable::default(),
            on_reload: None,
            observations: None,
            journal: None,
            recorder: None,
            pid_file: None,
            privileges: None,
            realtime: Realtime::default(),
            state_dir: None,
            runtime_dir: None,
            state_mode: 0o600,
            children: child::Limits::default(),
            child_registry: None,
            framing: None,
            units: None,
            is_supervisor: false,
            report_client_names: false,
            links: Vec::new(),
            protection: None,
            network: None,
            bind_link: None,
            services: Vec::new(),
            request_filter: None,
            connect: qb_ipc::ConnectOptions::new(MAX_MESSAGE_BYTES),
            streams: StreamSettings::default(),
        }
    }
}
