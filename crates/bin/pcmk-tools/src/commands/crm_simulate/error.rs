//! The errors of `crm_simulate`, and their exit statuses.

use std::io;

use ha_xml::EditError;
use pcmk_types::UnsupportedFeatureSet;
use pcmk_types::codes::{ExitCode, ReturnCode};
use planner::simulation::SimulationError;
use sched_model::FeatureSetTooNew;

use super::validate::InvalidCib;
use crate::cib_source::QueryError;
use crate::explain::ExplainError;
use crate::input::InputError;

/// An invalid option value. The caller prefixes the message with the tool's name.
#[derive(Debug, thiserror::Error)]
pub(super) enum UsageError {
    #[error(transparent)]
    FeatureSet(#[from] UnsupportedFeatureSet),
    #[error("Cannot parse integer value “{value}” for -N")]
    Repeat { value: String },
}

/// An error that ends the tool. The message is printed to stderr as it is.
#[derive(Debug, thiserror::Error)]
pub(super) enum CommandError {
    #[error("crm_simulate: {0}")]
    QueryCib(QueryError),
    #[error("crm_simulate: Could not read input XML: Bad input value provided\ncrm_simulate: {0}")]
    ReadInput(InputError),
    #[error(transparent)]
    InvalidCib(#[from] InvalidCib),
    #[error("crm_simulate: {0}")]
    Unpack(#[from] FeatureSetTooNew),
    #[error("crm_simulate: {0}")]
    Simulation(#[from] SimulationError),
    #[error("crm_simulate: cannot set have-watchdog: {}", .0.text())]
    SetWatchdog(ReturnCode),
    #[error("crm_simulate: cannot set have-watchdog: the CIB sets it more than once")]
    AmbiguousWatchdog,
    /// `--explain` names a resource that does not exist.
    #[error("crm_simulate: there is no resource '{0}'")]
    UnknownResource(ExplainError),
    #[error("crm_simulate: {}", ReturnCode::INVALID_TRANSITION.text())]
    InvalidTransition,
    #[error("crm_simulate: {path}: {error}")]
    SaveInput { path: String, error: io::Error },
    #[error("crm_simulate: Could not create '{path}': {}", strerror(.error))]
    SaveOutput { path: String, error: io::Error },
    #[error("crm_simulate: {0}")]
    BuildGraph(EditError),
    #[error("crm_simulate: {path}: {error}")]
    SaveGraph { path: String, error: io::Error },
    #[error("crm_simulate: {path}: {error}")]
    SaveDotfile { path: String, error: io::Error },
}

impl CommandError {
    pub(super) fn exit_code(&self) -> ExitCode {
        match self {
            Self::QueryCib(QueryError { code }) => code.exit(),
            Self::ReadInput(_) => ExitCode::DATAERR,
            Self::InvalidCib(error) => error.exit_code(),
            Self::Unpack(_) | Self::SetWatchdog(_) | Self::AmbiguousWatchdog => ExitCode::ERROR,
            Self::Simulation(SimulationError::UnknownNode { .. }) | Self::UnknownResource(_) => {
                ExitCode::NOSUCH
            }
            Self::Simulation(_) => ExitCode::SOFTWARE,
            Self::InvalidTransition => ReturnCode::INVALID_TRANSITION.exit(),
            Self::SaveInput { error, .. } | Self::SaveOutput { error, .. } => {
                error.raw_os_error().map_or(ReturnCode::ERROR, ReturnCode).exit()
            }
            Self::BuildGraph(_) | Self::SaveGraph { .. } => ReturnCode::GRAPH_ERROR.exit(),
            Self::SaveDotfile { .. } => ReturnCode::DOT_ERROR.exit(),
        }
    }
}

/// The text of an error, without the "(os error N)" that Rust appends.
fn strerror(error: &io::Error) -> String {
    error.raw_os_error().map_or_else(|| error.to_string(), |errno| ReturnCode(errno).text())
}
