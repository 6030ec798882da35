//! corosync: reads the configuration, binds the network, and lets the driver
//! run the core of the crate `membership`.
//!
//! Command line, exit status, files and log lines are Corosync's, where tools
//! and administrators depend on them.

mod arguments;
mod boot;
mod config_files;
mod host_info;
mod knet_keys;
mod logs;
mod protection;
mod resolver;
mod sockets;
mod zero_copy;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use arguments::Command;
use corosync_conf::Config;
use corosync_conf::system::{IpcType, Nice, RootCgroup, System};
use corosync_conf::totem::{Totem, Transport};
use crypto::Authkey;
use crypto::authkey::Loaded;
use host::privileges::{Capabilities, Privileges, Role};
use host::{Made, Service};
use knet_keys::{KeyStore, KnetProtection};
use membership::{Membership, Reading, Setup};
use nix::sys::resource::{RLIM_INFINITY, Resource, setrlimit};
use sansio::edge::Level;

/// `COROSYNC_DONE_*` of the reference, as far as something can end like that.
/// What else is wrong with a configuration has the statuses of
/// [`corosync_conf::Refused`].
mod exit {
    pub(crate) const FORK: u8 = 4;
    pub(crate) const LOGGING: u8 = 7;
    pub(crate) const CONFIGURATION: u8 = 8;
    pub(crate) const NETWORK: u8 = 15;
    pub(crate) const NO_STATE_FOLDER: u8 = 16;
    pub(crate) const PID_FILE: u8 = 17;
    pub(crate) const RUNNING: u8 = 18;
    pub(crate) const QUORUM: u8 = 20;
    pub(crate) const NOT_STORED: u8 = 21;
}

/// Names the folder of the flight recording; without it nothing is recorded.
const RECORDING_VARIABLE: &str = "SYSTOLE_RECORDING";
const SERVICES: [&str; 5] = ["cmap", "cfg", "cpg", "quorum", "votequorum"];
/// How late the requests of a client that sends many are taken: about as long as
/// the token takes to come round.
const PATIENCE: Duration = Duration::from_micros(200);
/// [CPG-12]
const CPG_BRAKE: qb_ipc::BrakeLimits =
    qb_ipc::BrakeLimits { requests: 2048, timeout: Duration::from_millis(100) };
/// The highest priority of SCHED_RR.
const PRIORITY: i32 = 99;
/// The nice values with the highest and the lowest priority.
const NICE_HIGHEST: i32 = -20;
const NICE_LOWEST: i32 = 19;
const MEMORY_NOT_LOCKED: &str = "Could not increase RLIMIT_MEMLOCK, not locking memory: swapping \
    can delay the token. Grant CAP_SYS_RESOURCE or set LimitMEMLOCK=infinity";

fn main() -> ExitCode {
    let (file, pid_file, foreground, test) = match arguments::parse(std::env::args_os()) {
        Ok(Command::Help) => {
            print!("{}", arguments::help());
            return ExitCode::SUCCESS;
        }
        Ok(Command::Version) => {
            print!("{}", arguments::version());
            return ExitCode::SUCCESS;
        }
        Ok(Command::Run { file, pid_file, foreground, test }) => (file, pid_file, foreground, test),
        Err(why) => {
            eprint!("corosync: {why}\n{}", arguments::help());
            return ExitCode::FAILURE;
        }
    };
    let (reading, skipped_files) = match config_files::read(&file) {
        Ok(read) => read,
        Err(why) => return fail(&logs::unset(), exit::CONFIGURATION, &why),
    };
    let (mut config, key) = match configuration(&reading) {
        Ok(read) => read,
        Err((code, why)) => return fail(&logs::of_refused(&reading), code, &why),
    };
    config.warnings.extend(skipped_files);
    config.warnings.extend(blackbox_warning(&config));
    for error in logs::unopenable_files(&process(&config, true)) {
        // To syslog, whatever the file says: it may be the only one who hears it.
        if !error.is_disk_fault() {
            return fail(&logs::unset(), exit::LOGGING, &format!("parse error in config: {error}"));
        }
        let text = format!("{error} Log lines are lost until the disk can be written.");
        host::say_once(&logs::unset(), "MAIN", &[(Level::Warning, &text)]);
    }
    if test {
        let mut lines: Vec<_> = config.warnings.iter().map(|w| (Level::Warning, &**w)).collect();
        lines.push((Level::Notice, corosync_conf::report::EXITING));
        host::say_once(&process(&config, true), "MAIN", &lines);
        return ExitCode::SUCCESS;
    }
    config.warnings.extend(key.as_ref().and_then(|key| key.warning.clone()));
    // The daemon changes to its state directory, and must still find these files.
    let absolute = |path: PathBuf| std::path::absolute(&path).unwrap_or(path);
    run(
        &absolute(file),
        absolute(pid_file),
        foreground,
        reading,
        &config,
        key.map(|loaded| loaded.key),
    )
}

/// Ends before there is a daemon; the configuration says who is told why.
fn fail(process: &host::Config, code: u8, why: &str) -> ExitCode {
    let ending = format!("Corosync Cluster Engine exiting with status {code}");
    let mut lines = vec![(Level::Error, why), (Level::Error, ending.as_str())];
    if code == exit::QUORUM {
        lines.insert(0, (Level::Critical, "Quorum provider failed to initialize."));
    }
    host::say_once(process, "MAIN", &lines);
    ExitCode::from(code)
}

/// What the texts mean, and the key that they ask for; or the exit status and
/// the reason.
fn configuration(reading: &Reading) -> Result<(Config, Option<Loaded>), (u8, String)> {
    let config = reading.config().map_err(|refused| (refused.exit_code(), refused.to_string()))?;
    let key = protection::key(&config).map_err(|why| (exit::CONFIGURATION, why))?;
    Ok((config, key))
}

fn run(
    file: &Path,
    pid_file: PathBuf,
    foreground: bool,
    reading: Reading,
    config: &Config,
    key: Option<Authkey>,
) -> ExitCode {
    let mut process = process(config, foreground);
    let state = PathBuf::from(&config.system.state_dir);
    if let Err(why) = std::env::set_current_dir(&state) {
        let why = format!("Cannot chdir to state directory {}. {why}", state.display());
        return fail(&process, exit::NO_STATE_FOLDER, &why);
    }
    if key.is_some() {
        // A core dump would hold the key.
        process.privileges = Some(undumpable());
    }
    let keys = KeyStore::new(config, key.clone());
    let datagram_overhead = match set_up_network(&mut process, config, key, (&keys, &state)) {
        Ok(overhead) => overhead,
        Err((code, why)) => return fail(&process, code, &why),
    };
    // Keeps the working folder, gives standard input and output away.
    if !foreground && let Err(why) = nix::unistd::daemon(true, false) {
        return fail(&process, exit::FORK, &format!("cannot fork into the background: {why}"));
    }
    process.pid_file = Some(pid_file);
    process.recorder = recording();
    process.request_filter = Some(Box::new(zero_copy::ZeroCopy::new()));
    process.state_folder = Some(state.clone());
    process.read_config = Some(reload(file, keys, config.totem.clone()));
    process.set_logs = Some(Arc::new(move |running, bytes| logs::set(running, bytes, foreground)));
    let (mut warnings, notices) = (config.warnings.clone(), config.notices.clone());
    warnings.extend((!process.realtime.lock_memory).then(|| MEMORY_NOT_LOCKED.to_owned()));
    let node = config.local.node;
    host::run(process, move |now, handle| {
        logs::say_start(&handle.logs, &warnings, &notices);
        let setup = Setup {
            reading,
            stored_ring_id: stored(&state.join(membership::ring_id_file(node)))?,
            stored_votes: stored(&state.join(membership::VOTES_FILE))?,
            has_run_no_resource_manager: boot::has_run_no_resource_manager(Path::new("/")),
            votes_on_reload: true,
            cluster_uid: protection::cluster_uid(),
            datagram_overhead,
            seed: u64::try_from(now.wall.0).unwrap_or(0) ^ u64::from(node.0),
        };
        let recorded = setup.encode();
        let core = Membership::new(now, setup)?;
        Ok(Made { core, setup: recorded })
    })
}

/// Gives the process its sockets and their protection. Returns what totem must leave free in each
/// datagram, or the exit status and the reason.
fn set_up_network(
    process: &mut host::Config,
    config: &Config,
    key: Option<Authkey>,
    (keys, state): (&KeyStore, &Path),
) -> Result<u32, (u8, String)> {
    process.network = Some(sockets::network(config));
    if config.totem.transport == Transport::Knet {
        process.bind_link = Some(sockets::bind_knet_link);
        process.protection = Some(Box::new(KnetProtection::new(keys.clone())));
        return Ok(0);
    }
    let Some(key) = key else { return Ok(0) };
    let protected =
        protection::begin(config, &key, state).map_err(|why| (exit::NOT_STORED, why))?;
    let overhead = protected.overhead();
    process.protection = Some(Box::new(protected));
    Ok(overhead)
}

/// Where to keep a flight recording, which `systole-replay` and
/// `corosync-blackbox` read.
fn recording() -> Option<host::recorder::Config> {
    let folder = std::env::var_os(RECORDING_VARIABLE).filter(|folder| !folder.is_empty())?;
    Some(host::recorder::Config::in_folder(folder.into()))
}

/// The flight recording replaces the blackbox, and only the environment switches it [CONF-15].
fn blackbox_warning(config: &Config) -> Option<String> {
    config.keys.value("logging.blackbox")?;
    (config.logging.blackbox != recording().is_some()).then(|| {
        format!("ignoring logging.blackbox: only {RECORDING_VARIABLE} controls the flight recorder")
    })
}

/// The nice value for a daemon that does not get real-time scheduling [CONF-18].
fn nice(system: &System) -> Option<i32> {
    match system.nice {
        _ if system.sched_rr => Some(NICE_HIGHEST),
        Nice::Default | Nice::Value(0) => None,
        Nice::Max => Some(NICE_HIGHEST),
        Nice::Min => Some(NICE_LOWEST),
        Nice::Value(value) => Some(value.clamp(NICE_HIGHEST, NICE_LOWEST)),
    }
}

/// Everything as it is, but that nobody may look into memory.
fn undumpable() -> Privileges {
    let capabilities = Capabilities::All;
    Privileges { dumpable: false, no_new_privs: false, capabilities, ..Role::Corosync.privileges() }
}

/// The content of a state file; a missing one is a node's first start.
fn stored(path: &Path) -> Result<Option<Vec<u8>>, String> {
    match std::fs::read(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(format!("cannot read {}: {error}", path.display())),
    }
}

fn process(config: &Config, foreground: bool) -> host::Config {
    let mut process = logs::process(&config.logging, foreground);
    process.node = config.local.node.0;
    process.names_clients = true;
    process.exits = host::Exits {
        running: exit::RUNNING,
        pid_file: exit::PID_FILE,
        network: exit::NETWORK,
        ..host::Exits::default()
    };
    process.realtime = host::realtime::Realtime {
        round_robin: config.system.sched_rr.then_some(PRIORITY),
        nice: nice(&config.system),
        // Under a limit, locking what comes later would make it fail.
        lock_memory: { setrlimit(Resource::RLIMIT_MEMLOCK, RLIM_INFINITY, RLIM_INFINITY).is_ok() },
        root_cgroup: match config.system.root_cgroup {
            RootCgroup::Yes => host::realtime::RootCgroup::Yes,
            RootCgroup::No => host::realtime::RootCgroup::No,
            RootCgroup::Auto => host::realtime::RootCgroup::Auto,
        },
        ..Default::default()
    };
    let allowed = process.allowed.clone();
    process.services = SERVICES
        .into_iter()
        .filter(|name| *name != "votequorum" || config.quorum.is_some())
        .map(|name| service(name, config.system.ipc_type, &allowed))
        .collect();
    process
}

/// What may wait for one client. The reference lets it grow without end; a
/// client that is kept from its processor for some seconds while others send as
/// fast as the ring carries must not lose its connection.
const QUEUE_BYTES: usize = 256 << 20;
const QUEUE_MESSAGES: usize = 512 << 10;
/// What may wait for all clients of a service: the daemon's memory is locked.
const QUEUE_BYTES_OF_ALL: usize = 2 * QUEUE_BYTES;

fn service(name: &str, ipc_type: IpcType, allowed: &qb_ipc::UidGidTable) -> Service {
    let mut config = qb_ipc::ServerConfig::new(name);
    if ipc_type == IpcType::Socket {
        config.transport = qb_ipc::Transport::Socket;
    }
    config.limits.queue_bytes = QUEUE_BYTES;
    config.limits.queue_messages = QUEUE_MESSAGES;
    config.limits.queue_bytes_of_all = QUEUE_BYTES_OF_ALL;
    config.limits.brake = (name == "cpg").then_some(CPG_BRAKE);
    // Real-time processes that look for what comes keep others from sending it.
    config.spin = Duration::ZERO;
    config.patience = PATIENCE;
    let rule = qb_ipc::corosync_rule(allowed.clone());
    Service { config, rule, waits_for_ready: true }
}

/// Reads the files again.
fn reload(file: &Path, keys: KeyStore, totem: Totem) -> host::ReadConfig {
    let file = file.to_path_buf();
    Arc::new(move |logs| {
        let (mut reading, skipped_files) = config_files::read(&file)?;
        skipped_files.iter().for_each(|text| logs.say("CFG", Level::Warning, text));
        // Why it is refused the core says, which judges it again.
        let Ok((config, _)) = reading.config_beside(&totem) else { return Ok(reading.encode()) };
        let loaded = protection::key(&config)?;
        loaded.iter().flat_map(|it| &it.warning).for_each(|it| logs.say("CFG", Level::Warning, it));
        let key = loaded.map(|loaded| loaded.key);
        reading.key_fingerprint = key.as_ref().map_or(0, crypto::Authkey::fingerprint);
        reading.keys_differ = keys.offer(&config, key);
        Ok(reading.encode())
    })
}
