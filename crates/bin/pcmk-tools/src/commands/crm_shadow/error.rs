//! The failures of `crm_shadow`, with their messages and exit statuses.

use std::fmt;
use std::path::PathBuf;

use ha_xml::EditError;
use pcmk_types::codes::{ExitCode, LegacyCode, ReturnCode};

use super::options;
use crate::input::InputError;

#[derive(Debug, thiserror::Error)]
pub(super) enum ShadowError {
    #[error("Must specify a query or command option\n\n{}", options::help())]
    NoCommand,
    #[error("No active shadow configuration defined")]
    NoActiveShadow,
    #[error(
        "The commit command overwrites the active cluster configuration.{}\n{}",
        additionally(.0.as_ref()),
        force_hint("cluster")
    )]
    CommitNeedsForce(Option<NameMismatch>),
    #[error(
        "The delete command removes the specified shadow file.{}\n{}",
        additionally(.0.as_ref()),
        force_hint("shadow file")
    )]
    DeleteNeedsForce(Option<NameMismatch>),
    #[error("The {mismatch}\n{}", force_hint("shadow file"))]
    ResetNeedsForce { mismatch: NameMismatch },
    #[error("A shadow instance '{name}' already exists.\n{}", force_hint("shadow file"))]
    AlreadyExists { name: String },
    #[error("Could not access shadow instance '{name}': {}", .code.text())]
    Access { name: String, code: ReturnCode },
    #[error("Could not create the shadow instance '{name}': {}", .code.text())]
    Create { name: String, code: ReturnCode },
    #[error("Could not reset the shadow instance '{name}': {}", .code.text())]
    Reset { name: String, code: ReturnCode },
    #[error("Could not remove shadow instance '{name}': {}", .code.text())]
    Remove { name: String, code: ReturnCode },
    #[error(transparent)]
    InvalidSchemaName(EditError),
    #[error("Could not parse XML from input file '{}'\n{source}", .file.display())]
    Parse { file: PathBuf, source: InputError },
    #[error("Could not connect to CIB: {}", .0.text())]
    Connect(LegacyCode),
    #[error("Could not query the non-shadow CIB: {}", .0.text())]
    Query(LegacyCode),
    #[error("Could not commit shadow instance '{name}' to the CIB: {}", .code.text())]
    Commit { name: String, code: LegacyCode },
    #[error("No value for EDITOR defined")]
    NoEditor,
    #[error("Could not invoke EDITOR ({editor} {}): {}", .file.display(), .code.text())]
    Editor { editor: String, file: PathBuf, code: ReturnCode },
    #[error("Failed to launch shell '{shell}': {}", .code.text())]
    Shell { shell: String, code: ReturnCode },
}

impl ShadowError {
    pub(super) fn exit_code(&self) -> ExitCode {
        match self {
            Self::NoCommand
            | Self::CommitNeedsForce(_)
            | Self::DeleteNeedsForce(_)
            | Self::ResetNeedsForce { .. } => ExitCode::USAGE,
            Self::NoActiveShadow | Self::Access { .. } => ExitCode::NOSUCH,
            Self::AlreadyExists { .. } => ExitCode::CANTCREAT,
            Self::Create { code, .. }
            | Self::Reset { code, .. }
            | Self::Remove { code, .. }
            | Self::Shell { code, .. } => code.exit(),
            Self::InvalidSchemaName(_) => ExitCode::SOFTWARE,
            Self::Parse { .. } => ReturnCode::NO_INPUT.exit(),
            Self::Connect(code) | Self::Query(code) | Self::Commit { code, .. } => {
                code.modern().exit()
            }
            Self::NoEditor => ExitCode::NOT_CONFIGURED,
            Self::Editor { .. } => ExitCode::OSFILE,
        }
    }
}

/// The command names a shadow CIB other than the active one.
#[derive(Debug)]
pub(super) struct NameMismatch {
    pub(super) name: String,
    pub(super) active: String,
}

impl fmt::Display for NameMismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, active } = self;
        write!(f, "supplied shadow instance ({name}) is not the same as the active one ({active}).")
    }
}

fn additionally(mismatch: Option<&NameMismatch>) -> String {
    mismatch.map(|mismatch| format!("\nAdditionally, the {mismatch}")).unwrap_or_default()
}

/// The last line of a refusal that `--force` overrides.
fn force_hint(endangered: &str) -> String {
    format!(
        "To prevent accidental destruction of the {endangered}, the --force flag is required in \
         order to proceed."
    )
}
