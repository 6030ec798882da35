//! What the daemon is built from, and its encoding for recordings.

use sansio::setup::{self, SetupError};

/// The settings of pacemaker-remoted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// The executor's settings. Its seed also generates the IDs of proxy sessions, which must
    /// differ among the remote nodes of a cluster.
    pub executor: crate::Config,
    /// `PCMK_remote_address`. None: listen on all addresses.
    pub address: Option<String>,
    /// `PCMK_remote_port`.
    pub port: u16,
    /// The newest installed schema, such as `pacemaker-3.10`. Newer ones are fetched into the
    /// daemon's state directory. None: no schemas are fetched.
    pub newest_schema: Option<String>,
    /// `SBD_WATCHDOG_TIMEOUT`, whether or not sbd is running.
    pub sbd_configured_ms: Option<u64>,
}

impl Config {
    /// Listens on the default port of all addresses and fetches no schemas.
    pub fn new(executor: crate::Config) -> Self {
        let port = crate::remoted::DEFAULT_PORT;
        Self { executor, address: None, port, newest_schema: None, sbd_configured_ms: None }
    }

    /// The setup for a flight recording.
    pub fn encode(&self) -> Vec<u8> {
        let Self { executor, address, port, newest_schema, sbd_configured_ms } = self;
        setup::encode(|w| {
            w.put(&executor.encode()).put(address).put(&u32::from(*port));
            w.put(newest_schema).put(sbd_configured_ms);
        })
    }

    /// Reads what [`Config::encode`] wrote.
    ///
    /// # Errors
    /// The setup is missing or is not this daemon's.
    pub fn decode(bytes: &[u8]) -> Result<Self, SetupError> {
        setup::decode(bytes, |r| {
            Ok(Self {
                executor: crate::Config::decode(&r.get::<Vec<u8>>()?)?,
                address: r.get()?,
                port: u16::try_from(r.get::<u32>()?).unwrap_or(crate::remoted::DEFAULT_PORT),
                newest_schema: r.get()?,
                sbd_configured_ms: r.get()?,
            })
        })
    }
}

/// Encodes the answer to [`sansio::edge::Output::ReadConfig`]: sbd's watchdog timeout, or `None` if
/// sbd is not running.
pub fn encode_sbd_timeout(timeout_ms: Option<u64>) -> Vec<u8> {
    setup::encode(|w| {
        w.put(&timeout_ms);
    })
}

/// Reads what [`encode_sbd_timeout`] wrote. Anything else means that sbd is not running.
pub(crate) fn decode_sbd_timeout(bytes: &[u8]) -> Option<u64> {
    setup::decode(bytes, |r| Ok(r.get().unwrap_or(None))).unwrap_or(None)
}
