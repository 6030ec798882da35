//! The failures that a bench detects.

use cib_store::Durability;
use ha_xml::ParseError;
use sansio::edge::Level;

use crate::cib_disk::upstream::UpstreamError;

#[derive(Debug, thiserror::Error)]
pub enum BenchError {
    #[error("it does not start: {log:?}")]
    NotStarted { log: Vec<(Level, String)> },
    #[error("it does not come to rest")]
    NeverIdle,
    #[error("it does not end")]
    NotStopped,
    #[error("durable up to {durable} of {last}, {durability:?}: {log:#?}")]
    NotDurable { durable: u64, last: u64, durability: Durability, log: Vec<(Level, String)> },
    #[error("left over: {0:?}")]
    Leftovers(Vec<String>),
    #[error("cib.xml is not the configuration")]
    OutdatedFile,
    /// A restart loaded a CIB from before the last acknowledged change, or an unknown one.
    #[error("it continues with change {change:?}: {log:#?}")]
    LostChange { change: Option<u64>, log: Vec<(Level, String)> },
    /// A restart logged this error, although the files had only suffered a power loss.
    #[error("a false alarm: {0}")]
    FalseAlarm(String),
    #[error("it settled something else than it started with")]
    SettledDifferently,
    #[error(transparent)]
    RejectedByUpstream(#[from] UpstreamError),
    #[error(transparent)]
    InvalidInitialCib(#[from] ParseError),
    #[error("settled: {0}")]
    WhileSettling(Box<Self>),
    /// `files` has the name and size of each file that the power loss left.
    #[error("{error}; durable {durable}, last {last}, files {files:?}")]
    AfterPowerLoss { error: Box<Self>, durable: u64, last: u64, files: Vec<(String, usize)> },
    #[error("seed {seed}, life {run}: {error}")]
    InRun { seed: u64, run: u64, error: Box<Self> },
}
