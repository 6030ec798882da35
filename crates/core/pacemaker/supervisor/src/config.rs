//! The supervisor's configuration, and its encoding for flight recordings.

use std::time::Duration;

use sansio::edge::Account;
use sansio::setup::{self, SetupError};

use crate::panic::PanicAction;

#[derive(Clone, Debug)]
pub struct Config {
    /// The directory of the subdaemons' executables.
    pub daemon_dir: String,
    /// The environment that the subdaemons inherit. The supervisor adds to it.
    pub environment: Vec<(String, String)>,
    /// The directory in which each daemon has a subdirectory for its flight recording. Without one,
    /// nothing is recorded.
    pub recording_dir: Option<String>,
    /// The account of `hacluster`. Its primary group is the one that IPC clients must belong to.
    pub cluster_user: Account,
    pub host_name: String,
    pub pid: u32,
    /// The size of an IPC connection's buffer in bytes.
    pub buffer: usize,
    /// Used to generate client IDs. These grant no rights, so they need not be secret.
    pub seed: u64,
    /// Whether the node panics when a subdaemon exits unexpectedly (`PCMK_fail_fast`).
    pub fail_fast: bool,
    /// How the node panics (`PCMK_panic_action`).
    pub panic_action: PanicAction,
    /// Whether startup and shutdown are synchronized with sbd (`SBD_SYNC_RESOURCE_STARTUP`). If it
    /// is not set, sbd's behaviour shows which default it was built with.
    pub sbd_sync: Option<bool>,
    /// The time between the last subdaemon's exit and pacemakerd's own (`PCMK_shutdown_delay`).
    pub shutdown_delay: Option<Duration>,
    /// The program that answers queries from peers. Without one, none are answered.
    pub query_program: Option<String>,
}

impl Config {
    /// Encodes the configuration for a flight recording.
    pub fn encode(&self) -> Vec<u8> {
        let Self {
            daemon_dir,
            environment,
            recording_dir,
            cluster_user,
            host_name,
            pid,
            buffer,
            seed,
            fail_fast,
            panic_action,
            sbd_sync,
            shutdown_delay,
            query_program,
        } = self;
        let PanicAction { reset, flush } = panic_action;
        setup::encode(|w| {
            w.put(daemon_dir).put_environment(environment).put(recording_dir).put(cluster_user);
            w.put(host_name).put(pid).put(buffer).put(seed).put(fail_fast);
            w.put(reset).put(flush).put(sbd_sync).put(shutdown_delay).put(query_program);
        })
    }

    /// Reads what [`Config::encode`] wrote.
    ///
    /// # Errors
    /// The setup is missing or is not this daemon's.
    pub fn decode(bytes: &[u8]) -> Result<Self, SetupError> {
        setup::decode(bytes, |r| {
            Ok(Self {
                daemon_dir: r.get()?,
                environment: r.get()?,
                recording_dir: r.get()?,
                cluster_user: r.get()?,
                host_name: r.get()?,
                pid: r.get()?,
                buffer: r.get()?,
                seed: r.get()?,
                fail_fast: r.get()?,
                panic_action: PanicAction { reset: r.get()?, flush: r.get()? },
                sbd_sync: r.get()?,
                shutdown_delay: r.get()?,
                query_program: r.get_appended()?,
            })
        })
    }
}
