//! The errors of `crm_mon`, and their exit statuses.

use pcmk_types::codes::{ExitCode, ReturnCode};
use sched_model::FeatureSetTooNew;
use status::PacemakerdState;
use system_libs::terminal::UnknownTerminal;

use crate::cib_source::QueryError;
use crate::cib_source::remote::RemoteError;
use crate::commands::crm_simulate::InvalidCib;
use crate::explain::ExplainError;

pub(super) const ENOTCONN: ReturnCode = ReturnCode(107);

/// An error in the command line. The caller prefixes the message with the tool's name.
#[derive(Debug, thiserror::Error)]
pub(super) enum UsageError {
    #[error("Error creating output format {0}: Unknown output format")]
    UnknownFormat(String),
    #[error("Invalid value for -i: {0}")]
    InvalidInterval(String),
    #[error("Fence history must be 0-3")]
    InvalidFenceHistory,
    #[error("CGI mode used with CIB file")]
    CgiWithFile,
    #[error("CGI mode cannot be used with --external-agent")]
    CgiWithExternalAgent,
    #[error("CGI mode cannot be used with -d")]
    CgiWithDaemon,
    #[error(
        "--daemonize requires at least one of --output-to (with value not set to '-') and \
         --external-agent"
    )]
    DaemonWithoutDestination,
    #[error("--daemonize requires --external-agent if used with --output-as=none")]
    DaemonWithoutFormat,
    #[error(
        "--include options: all, attributes, bans[:PREFIX], counts, dc, default, failcounts, \
         failures, fencing, fencing-failed, fencing-pending, fencing-succeeded, maint-mode, nodes, \
         none, operations, options, resources, stack, summary, tickets, times"
    )]
    InvalidInclude,
    #[error(
        "--exclude options: all, attributes, bans, counts, dc, failcounts, failures, fencing, \
         fencing-failed, fencing-pending, fencing-succeeded, maint-mode, nodes, none, operations, \
         options, resources, stack, summary, tickets, times"
    )]
    InvalidExclude,
}

impl UsageError {
    pub(super) fn exit_code(&self) -> ExitCode {
        if matches!(self, Self::UnknownFormat(_)) { ExitCode::ERROR } else { ExitCode::USAGE }
    }

    /// Whether the error is printed in the requested output format. The others are plain text.
    pub(super) fn uses_output_format(&self) -> bool {
        match self {
            Self::DaemonWithoutDestination
            | Self::DaemonWithoutFormat
            | Self::InvalidInclude
            | Self::InvalidExclude => true,
            Self::UnknownFormat(_)
            | Self::InvalidInterval(_)
            | Self::InvalidFenceHistory
            | Self::CgiWithFile
            | Self::CgiWithExternalAgent
            | Self::CgiWithDaemon => false,
        }
    }
}

/// Why there is no connection to a running cluster.
#[derive(Debug, thiserror::Error)]
pub(super) enum ConnectError {
    /// The local cluster is not running, or not yet. `launcher` is the state of `pacemakerd`, if
    /// that has replied.
    #[error("{}", describe_unavailable(*.code, *.launcher))]
    Local { code: ReturnCode, launcher: Option<PacemakerdState> },
    /// The connection to the CIB of another machine has failed.
    #[error("{0}")]
    Remote(RemoteError),
}

fn describe_unavailable(code: ReturnCode, launcher: Option<PacemakerdState>) -> String {
    match (code, launcher) {
        (_, Some(PacemakerdState::Remote)) => {
            "Error: remote-node not connected to cluster".to_owned()
        }
        (ENOTCONN, _) => "Error: cluster is not available on this node".to_owned(),
        _ => format!("Connection to cluster failed: {}", code.text()),
    }
}

/// Why the status cannot be shown. The message is printed as it is.
#[derive(Debug, thiserror::Error)]
pub(super) enum StatusError {
    #[error("crm_mon: {0}")]
    Connect(#[from] ConnectError),
    /// The query of the live CIB has failed.
    #[error("crm_mon: Connection to cluster failed: {}", .0.text())]
    Query(ReturnCode),
    #[error("Could not connect to the CIB: {}", .0.text())]
    OpenFile(ReturnCode),
    #[error(transparent)]
    QueryFile(QueryError),
    #[error(transparent)]
    InvalidCib(#[from] InvalidCib),
    #[error("crm_mon: {0}")]
    Unpack(#[from] FeatureSetTooNew),
    #[error("{0}")]
    Explain(#[from] ExplainError),
    #[error("crm_mon: cannot set up signal handling: {0}")]
    Signals(nix::Error),
    #[error(
        "Error opening terminal: {0}.\n\
         Set TERM to your terminal's type, or run crm_mon with --output-as=text."
    )]
    Terminal(#[from] UnknownTerminal),
}

impl StatusError {
    pub(super) fn exit_code(&self) -> ExitCode {
        match self {
            Self::Connect(ConnectError::Remote(failure)) => failure.code().modern().exit(),
            Self::Connect(ConnectError::Local { code, .. })
            | Self::Query(code)
            | Self::OpenFile(code)
            | Self::QueryFile(QueryError { code }) => code.exit(),
            Self::InvalidCib(error) => error.exit_code(),
            Self::Unpack(_) | Self::Explain(_) => ExitCode::CONFIG,
            Self::Signals(_) => ExitCode::OSERR,
            Self::Terminal(_) => ExitCode::ERROR,
        }
    }
}
