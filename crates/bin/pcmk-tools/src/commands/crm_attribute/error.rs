//! The failures of `crm_attribute`, with their messages and exit statuses.

use pcmk_types::codes::{ExitCode, LegacyCode, ReturnCode};

use crate::daemons::attrd::InvalidSyncPoint;
use crate::daemons::controller::NodeNameError;
use crate::errno::ENOTUNIQ;

#[derive(Debug, thiserror::Error)]
pub(super) enum CrmAttributeError {
    #[error(transparent)]
    Wait(#[from] InvalidSyncPoint),
    #[error(
        "-p/--promotion must be called from an OCF resource agent or with a resource ID specified"
    )]
    NoPromotionResource,
    #[error("Invalid --list-options value '{0}'. Allowed values: cluster")]
    InvalidOptionTable(String),
    #[error("Error: must specify attribute name or pattern to delete")]
    NothingToDelete,
    #[error("Error: --name and --pattern cannot be used at the same time")]
    NameAndPattern,
    #[error(transparent)]
    Pattern(#[from] crate::pattern::PatternError),
    #[error("Could not connect to the CIB: {}", .0.text())]
    Connect(ReturnCode),
    #[error(transparent)]
    LocalNodeName(#[from] NodeNameError),
    #[error("Could not map name={name} to a UUID")]
    UnknownNode { name: String, code: ReturnCode },
    /// The attribute manager did not make the change. A deletion has no `value`.
    #[error(
        "Could not update {name}={}: {} ({})",
        .value.as_deref().unwrap_or("(null)"),
        .code.text(),
        .code.0
    )]
    Attrd { name: String, value: Option<String>, code: ReturnCode },
    #[error("Please choose from one of the matches below and supply the 'id' with --attr-id")]
    Ambiguous,
    /// Pacemaker describes this code as if it were a legacy code, so the text of one that is not an
    /// `errno` is "Unknown error".
    #[error("Error performing operation: {}", LegacyCode(.code.0).text())]
    Operation { code: ReturnCode },
}

impl CrmAttributeError {
    /// The error for the code of a failed query or change in the CIB.
    pub(super) fn from_cib(code: ReturnCode) -> Self {
        if code == ENOTUNIQ { Self::Ambiguous } else { Self::Operation { code } }
    }

    pub(super) fn exit_code(&self) -> ExitCode {
        match self {
            Self::Wait(_)
            | Self::NoPromotionResource
            | Self::InvalidOptionTable(_)
            | Self::NothingToDelete
            | Self::Pattern(_)
            | Self::NameAndPattern => ExitCode::USAGE,
            Self::LocalNodeName(error) => error.exit_code(),
            Self::Ambiguous => ENOTUNIQ.exit(),
            Self::Connect(code)
            | Self::UnknownNode { code, .. }
            | Self::Attrd { code, .. }
            | Self::Operation { code } => code.exit(),
        }
    }
}
