//! The failures of `crm_ticket`, with their messages and exit statuses.

use pcmk_types::codes::{ExitCode, ReturnCode};

#[derive(Debug, thiserror::Error)]
pub(super) enum TicketError {
    #[error("Must supply a command")]
    NoCommand,
    #[error("Must supply ticket ID with -t")]
    NoTicketId,
    /// For `--get-attr`, Pacemaker has the same message but another exit status.
    #[error("Must supply ticket ID with -t")]
    NoTicketIdForGet,
    /// `--set-attr` lacks its value, and there is no other change.
    #[error("Must supply value with -v for -S {0}")]
    NoValue(String),
    /// `--set-attr` lacks its value, but there are other changes.
    #[error("Must supply attribute value with -v for -S {0}")]
    UnpairedName(String),
    #[error("Must supply attribute name with -S for -v {0}")]
    UnpairedValue(String),
    #[error("A change of a ticket cannot be combined with another command. Run them separately")]
    ChangeWithCommand,
    #[error("The attribute id names the ticket, so it cannot be set or deleted")]
    ChangeOfId,
    #[error("No such ticket '{0}'")]
    NoSuchTicket(String),
    #[error("Ticket modification not allowed")]
    ForceRequired,
    /// Pacemaker has this message for any failure to read `--xml-file`.
    #[error("Could not update local CIB to latest schema version")]
    UnreadableFile,
    #[error("Could not connect to the CIB: {}", .0.text())]
    Connect(ReturnCode),
    #[error("Could not get local CIB: {}", .0.text())]
    ReadCib(ReturnCode),
    #[error("Could not query ticket XML: {}", .0.text())]
    QueryState(ReturnCode),
    #[error("Could not show ticket constraints: {}", .0.text())]
    QueryConstraints(ReturnCode),
    #[error("Could not clean up ticket: {}", .0.text())]
    Cleanup(ReturnCode),
    #[error("Could not modify ticket: {}", .0.text())]
    Modify(ReturnCode),
    /// The tool exits with this status and prints nothing more.
    #[error("{}", .0.text())]
    Silent(ExitCode),
}

impl TicketError {
    pub(super) fn exit_code(&self) -> ExitCode {
        match self {
            Self::NoCommand
            | Self::NoTicketId
            | Self::ChangeWithCommand
            | Self::ChangeOfId
            | Self::NoValue(_)
            | Self::UnpairedName(_)
            | Self::UnpairedValue(_) => ExitCode::USAGE,
            Self::NoTicketIdForGet | Self::NoSuchTicket(_) => ExitCode::NOSUCH,
            Self::ForceRequired => ExitCode::INSUFFICIENT_PRIV,
            Self::UnreadableFile => ExitCode::CONFIG,
            Self::Connect(code)
            | Self::ReadCib(code)
            | Self::QueryState(code)
            | Self::QueryConstraints(code)
            | Self::Cleanup(code)
            | Self::Modify(code) => code.exit(),
            Self::Silent(code) => *code,
        }
    }
}
