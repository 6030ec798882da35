//! What the supervisor is built from, and its encoding for recordings.

use std::time::Duration;

use sansio::edge::Account;
use sansio::setup::{self, SetupError};

use crate::panic::PanicAction;

/// What the supervisor is told at its start.
#[derive(Clone, Debug)]
pub struct Config {
    /// The folder of the daemons' programs.
    pub programs: String,
    /// What the daemons inherit; the supervisor adds to it.
    pub environment: Vec<(String, String)>,
    /// Where each daemon has a folder of its own for its flight recording, if they
    /// are to keep one.
    pub recordings: Option<String>,
    /// The cluster's user, with the group that clients must have first.
    pub cluster_user: Account,
    /// The machine's name.
    pub host_name: String,
    /// This process.
    pub pid: u32,
    /// The buffer of connections, in bytes.
    pub buffer: usize,
    /// Makes the ids of clients, which grant nothing.
    pub seed: u64,
    /// A daemon's unexpected end ends the machine (`PCMK_fail_fast`).
    pub fail_fast: bool,
    /// How the machine ends (`PCMK_panic_action`).
    pub panic_action: PanicAction,
    /// Start and end wait until sbd knows of them (`SBD_SYNC_RESOURCE_STARTUP`).
    /// None: it is not set, and sbd's behaviour shows which default it was built with.
    pub sbd_sync: Option<bool>,
    /// Between the last daemon's end and our own (`PCMK_shutdown_delay`).
    pub shutdown_delay: Option<Duration>,
    /// The program that answers queries from peers. Without one, none are answered.
    pub query_program: Option<String>,
}

impl Config {
    /// The setup for a flight recording.
    pub fn encode(&self) -> Vec<u8> {
        let Self {
            programs,
            environment,
            recordings,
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
            w.put(programs).put_environment(environment).put(recordings).put(cluster_user);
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
                programs: r.get()?,
                environment: r.get()?,
                recordings: r.get()?,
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
