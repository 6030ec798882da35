//! The `corosync` program: reads the configuration, sets up the process and the network, and has
//! the driver run the core of the crate `membership`.
//!
//! The command line, the exit statuses, the files and the log lines are upstream's wherever tools
//! or administrators depend on them.

mod arguments;
mod config_files;
mod exit;
mod host_info;
mod idle;
mod knet_keys;
mod logs;
mod process;
mod protection;
mod resolver;
mod sockets;
mod state_file;
mod zero_copy;

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use arguments::Command;
use corosync_conf::totem::{Totem, Transport};
use corosync_conf::{Config, ConfigError};
use crypto::Authkey;
use crypto::authkey::LoadedKey;
use host::InitialCore;
use host::log::Logs;
use knet_keys::{KeyStore, KnetProtection};
use membership::{ConfigSource, Membership, Setup};
use protection::{LoadKeyError, ProtectionError};
use sansio::edge::Level;

/// Names the directory of the flight recording. Without it, nothing is recorded.
const RECORDING_VARIABLE: &str = "SYSTOLE_RECORDING";

const MEMORY_NOT_LOCKED: &str = "Could not increase RLIMIT_MEMLOCK, not locking memory: swapping \
    can delay the token. Grant CAP_SYS_RESOURCE or set LimitMEMLOCK=infinity";

/// Why the configuration or its key cannot be loaded.
#[derive(Debug, thiserror::Error)]
enum LoadError {
    #[error(transparent)]
    Unreadable(#[from] config_files::ReadError),
    #[error(transparent)]
    Invalid(#[from] ConfigError),
    #[error(transparent)]
    Key(#[from] LoadKeyError),
}

impl LoadError {
    fn exit_code(&self) -> u8 {
        match self {
            Self::Invalid(error) => error.exit_code(),
            Self::Unreadable(_) | Self::Key(_) => exit::CONFIGURATION,
        }
    }
}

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
        Err(error) => {
            eprint!("corosync: {error}\n{}", arguments::help());
            return ExitCode::FAILURE;
        }
    };
    let (source, skipped_files) = match config_files::read(&file) {
        Ok(read) => read,
        Err(error) => return fail(&logs::default_logs(), exit::CONFIGURATION, &error),
    };
    let (mut config, key) = match load_config(&source) {
        Ok(loaded) => loaded,
        Err(error) => return fail(&logs::for_invalid_config(&source), error.exit_code(), &error),
    };
    config.warnings.extend(skipped_files);
    config.warnings.extend(blackbox_warning(&config));
    config.warnings.extend(key.as_ref().and_then(|key| key.warning.clone()));
    for error in logs::unopenable_files(&process::settings(&config, true)) {
        // These lines ignore the `logging` section, because syslog may be the only log that works.
        if !error.is_disk_fault() {
            let text = format!("parse error in config: {error}");
            return fail(&logs::default_logs(), exit::LOGGING, &text);
        }
        let text = format!("{error} Log lines are lost until the disk can be written.");
        host::log_before_start(&logs::default_logs(), "MAIN", &[(Level::Warning, &text)]);
    }
    if test {
        let mut lines: Vec<_> = config.warnings.iter().map(|it| (Level::Warning, &**it)).collect();
        lines.push((Level::Notice, corosync_conf::report::EXITING));
        host::log_before_start(&process::settings(&config, true), "MAIN", &lines);
        return ExitCode::SUCCESS;
    }
    // The daemon changes to its state directory, and must still find these files.
    let absolute = |path: PathBuf| std::path::absolute(&path).unwrap_or(path);
    let key = key.map(|loaded| loaded.key);
    run(&absolute(file), absolute(pid_file), foreground, source, &config, key)
}

/// Reports an error that prevents the start, in the logs of `process`.
fn fail(process: &host::Config, code: u8, error: &dyn Display) -> ExitCode {
    let error = error.to_string();
    let exiting = format!("Corosync Cluster Engine exiting with status {code}");
    let mut lines = vec![(Level::Error, error.as_str()), (Level::Error, exiting.as_str())];
    if code == exit::QUORUM {
        lines.insert(0, (Level::Critical, "Quorum provider failed to initialize."));
    }
    host::log_before_start(process, "MAIN", &lines);
    ExitCode::from(code)
}

/// Validates the files, and loads the key that they name.
fn load_config(source: &ConfigSource) -> Result<(Config, Option<LoadedKey>), LoadError> {
    let config = source.config()?;
    let key = protection::load_key(&config)?;
    Ok((config, key))
}

fn run(
    file: &Path,
    pid_file: PathBuf,
    foreground: bool,
    source: ConfigSource,
    config: &Config,
    key: Option<Authkey>,
) -> ExitCode {
    let mut process = process::settings(config, foreground);
    let state = PathBuf::from(&config.system.state_dir);
    if let Err(error) = std::env::set_current_dir(&state) {
        let text = format!("Cannot chdir to state directory {}. {error}", state.display());
        return fail(&process, exit::NO_STATE_DIRECTORY, &text);
    }
    if key.is_some() {
        // A core dump would contain the key.
        process.privileges = Some(process::undumpable());
    }
    let keys = KeyStore::new(config, key.clone());
    let datagram_overhead = match set_up_network(&mut process, config, key, &keys, &state) {
        Ok(overhead) => overhead,
        Err(error) => return fail(&process, exit::STATE_FILE, &error),
    };
    // This keeps the working directory, and redirects the standard streams to /dev/null.
    if !foreground && let Err(error) = nix::unistd::daemon(true, false) {
        return fail(&process, exit::FORK, &format!("cannot fork into the background: {error}"));
    }
    process.pid_file = Some(pid_file);
    process.recorder = recording();
    process.request_filter = Some(Box::new(zero_copy::ZeroCopy::new()));
    process.state_dir = Some(state.clone());
    process.journal =
        Some(host::journal::JournalConfig { state_dir: state.clone(), is_public: true });
    let (file, totem) = (file.to_owned(), config.totem.clone());
    process.read_config =
        Some(Arc::new(move |logs| Ok(read_for_reload(&file, &totem, &keys, logs)?)));
    process.set_logs =
        Some(Arc::new(move |running, settings| Ok(logs::set(running, settings, foreground)?)));
    let (mut warnings, notices) = (config.warnings.clone(), config.notices.clone());
    warnings.extend((!process.realtime.lock_memory).then(|| MEMORY_NOT_LOCKED.to_owned()));
    let node = config.local.node;
    let build_core = move |now: sansio::Now, handle: &host::Handle| {
        logs::log_startup(&handle.logs, &warnings, &notices);
        let stored = |name: &str| state_file::read(&state.join(name));
        let setup = Setup {
            source,
            stored_ring_id: stored(&membership::ring_id_file(node))?,
            stored_votes: stored(membership::VOTES_FILE)?,
            is_idle: idle::is_idle_at_start(Path::new("/")),
            votes_on_reload: true,
            cluster_uid: protection::cluster_uid(),
            datagram_overhead,
            seed: u64::try_from(now.wall.0).unwrap_or(0) ^ u64::from(node.0),
        };
        let recorded = setup.encode();
        let core = Membership::new(now, setup)?;
        Ok::<_, host::BoxError>(InitialCore { core, setup: recorded })
    };
    host::run_with_exit_hook(process, build_core, |core| {
        if core.services().is_idle() {
            idle::record_at_exit(Path::new("/"));
        }
    })
}

/// Gives the process its sockets and their protection. Returns how many bytes totem must leave free
/// in each datagram.
fn set_up_network(
    process: &mut host::Config,
    config: &Config,
    key: Option<Authkey>,
    keys: &KeyStore,
    state: &Path,
) -> Result<u32, ProtectionError> {
    process.network = Some(sockets::network(config));
    if config.totem.transport == Transport::Knet {
        let dscp = config.totem.ip_dscp;
        process.bind_link =
            Some(Box::new(move |address| Ok(sockets::bind_knet_link(address, dscp)?)));
        process.protection = Some(Box::new(KnetProtection::new(keys.clone())));
        return Ok(0);
    }
    let Some(key) = key else { return Ok(0) };
    let protection = protection::begin(config, &key, state)?;
    let overhead = protection.overhead();
    process.protection = Some(Box::new(protection));
    Ok(overhead)
}

/// Reads the files again, and returns them encoded for the core. The key that they name is kept in
/// `keys`, and the core sees only its fingerprint.
fn read_for_reload(
    file: &Path,
    running: &Totem,
    keys: &KeyStore,
    logs: &Logs,
) -> Result<Vec<u8>, LoadError> {
    let (mut source, skipped_files) = config_files::read(file)?;
    skipped_files.iter().for_each(|text| logs.emit("CFG", Level::Warning, text));
    // The core validates the files again, and reports the error.
    let Ok((config, _)) = source.config_for_reload(running) else { return Ok(source.encode()) };
    let loaded = protection::load_key(&config)?;
    loaded.iter().flat_map(|it| &it.warning).for_each(|it| logs.emit("CFG", Level::Warning, it));
    let key = loaded.map(|loaded| loaded.key);
    source.key_fingerprint = key.as_ref().map_or(0, Authkey::fingerprint);
    source.keys_differ = keys.offer(&config, key);
    Ok(source.encode())
}

/// The settings of the flight recording, which `systole-replay` and `corosync-blackbox` read.
fn recording() -> Option<recorder::Config> {
    let directory = std::env::var_os(RECORDING_VARIABLE).filter(|it| !it.is_empty())?;
    Some(recorder::Config::in_directory(directory.into()))
}

/// A warning if `logging.blackbox` is set and disagrees with the state of the flight recorder. The
/// recorder replaces the blackbox, and only the environment switches it [CONF-15].
fn blackbox_warning(config: &Config) -> Option<String> {
    config.keys.value("logging.blackbox")?;
    (config.logging.blackbox != recording().is_some()).then(|| {
        format!("ignoring logging.blackbox: only {RECORDING_VARIABLE} controls the flight recorder")
    })
}
