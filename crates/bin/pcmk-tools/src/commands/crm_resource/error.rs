//! The errors of `crm_resource`, their exit statuses, and how they are printed.

use nix::errno::Errno;
use pcmk_types::codes::{ExitCode, ReturnCode};
use sched_model::FeatureSetTooNew;

use crate::explain::ExplainError;
use crate::input::InputError;
use crate::output::Output;

pub(super) const ENXIO: ReturnCode = ReturnCode(6);
pub(super) const EAGAIN: ReturnCode = ReturnCode(11);
pub(super) const ENODEV: ReturnCode = ReturnCode(19);
pub(super) const EINVAL: ReturnCode = ReturnCode(22);
pub(super) const ETIME: ReturnCode = ReturnCode(62);
pub(super) const EOPNOTSUPP: ReturnCode = ReturnCode(95);
pub(super) const ENOTCONN: ReturnCode = ReturnCode(107);

/// An error in the command line. The exit status is [`ExitCode::USAGE`].
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum UsageError {
    #[error("Error parsing option --option")]
    InvalidAgentParameter,
    #[error("Error parsing option --list-options")]
    InvalidOptionType,
    /// `option` is `-T` or `--timeout`, as the user wrote it.
    #[error("Error parsing option {option}")]
    InvalidTimeout { option: String },
    #[error("Invalid check level setting: {value}")]
    InvalidCheckLevel { value: String },
    #[error("--{0} cannot be followed by another command. Run them separately")]
    DroppedCommand(&'static str),
    #[error("--{0} is given more than once. Run the command for each value")]
    RepeatedOption(&'static str),
    #[error(
        "--xml-file is only read, so this would change the live cluster. To change the file, set CIB_file"
    )]
    ChangeWithXmlFile,
    #[error(
        "A meta-attribute applies to {0} on all nodes, so it takes no --node. To stop one instance, use --ban"
    )]
    MetaWithNode(String),
    #[error(
        "{0} is not promotable, so a ban with --promoted would have no effect. To create it anyway, add --force"
    )]
    NotPromotable(String),
    #[error("--expired requires --clear or -U")]
    ExpiredWithoutClear,
    #[error("non-option ARGV-elements:\n{}", numbered_lines(.0))]
    UnexpectedArguments(Vec<String>),
    #[error("Error parsing '{argument}' as a name=value pair")]
    InvalidOverride { argument: String },
    #[error("Must supply a resource id with -r")]
    MissingResource,
    #[error("Must supply a node name with -N")]
    MissingNode,
    #[error("You need to supply a value with the -v option")]
    MissingValue,
    #[error("You need to specify a resource type with -t")]
    MissingResourceType,
    #[error("--resource cannot be used with --class, --agent, and --provider")]
    AgentWithResource,
    #[error("--class, --agent, and --provider can only be used with --validate and --force-*")]
    AgentWithOtherCommand,
    #[error("stonith does not support providers")]
    FenceAgentWithProvider,
    #[error("{agent} is not a known stonith agent")]
    UnknownFenceAgent { agent: String },
    #[error("{class}:{provider}:{agent} is not a known resource")]
    UnknownAgent { class: String, provider: String, agent: String },
    /// `--move` or `--ban` has no `--node`, and the resource is not active on exactly one node.
    #[error(
        "Resource '{resource}' not moved: active in {active} locations.\n\
         To prevent '{resource}' from running on a specific location, specify a node."
    )]
    NoSingleActiveNode { resource: String, active: usize },
    /// `--move` or `--ban` has no `--node`, and the promotable clone is neither active nor promoted
    /// on exactly one node.
    #[error(
        "Resource '{resource}' not moved: active in {active} locations (promoted in {promoted}).\n\
         To prevent '{resource}' from running on a specific location, specify a node.\
         To prevent '{resource}' from being promoted at a specific location, specify a node \
         and the --promoted option."
    )]
    NoSinglePromotedNode { resource: String, active: usize, promoted: usize },
    /// `--move` or `--ban` names the primitive of a bundle, and a node that is not a bundle node.
    #[error(
        "Resource '{resource}' not moved: it runs in the containers of bundle '{bundle}', so a \
         constraint for {node} would have no effect.\n\
         Use --resource {bundle} instead."
    )]
    BundledPrimitive { resource: String, bundle: String, node: String },
}

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum CommandError {
    #[error(transparent)]
    Usage(#[from] UsageError),
    /// A failure with no message of its own. The command has printed any details.
    #[error("Error performing operation: {}", .0.text())]
    Failed(ExitCode),
    /// The CIB manager cannot store a change. The exit status alone would not name the cause.
    #[error("Error performing operation: {}", .0.text())]
    Disk(ReturnCode),
    /// `--lifetime` is not a duration. The command has printed that, and nothing is added.
    #[error("invalid lifetime")]
    InvalidLifetime,
    #[error("Could not connect to the CIB: {}", .0.text())]
    ConnectCib(ReturnCode),
    #[error("Could not get modified CIB: {}\n", .0.text())]
    RereadCib(ReturnCode),
    #[error("crm_resource: {0}")]
    ReadXmlFile(InputError),
    #[error(transparent)]
    Unpack(#[from] FeatureSetTooNew),
    #[error("{0}")]
    Explain(ExplainError),
    #[error("Resource '{resource}' not found")]
    ResourceNotFound { resource: String },
    #[error("Node '{node}' not found")]
    NodeNotFound { node: String },
    #[error("Cannot operate on clone resource instance '{resource}'")]
    CloneInstance { resource: String },
    #[error("Must specify -t with resource type")]
    PropertyWithoutType,
    #[error("Must supply -v with new value")]
    PropertyWithoutValue,
    /// Since Pacemaker 3.0.0, this is [`UsageError::MissingResourceType`].
    #[error("{}", UsageError::MissingResourceType)]
    DeleteWithoutType,
    /// The type and the ID for `--delete` do not match the resource's element.
    #[error("There is no {element} '{id}'; use -t {actual_element} -r {actual_id}")]
    DeleteMismatch { element: String, id: String, actual_element: String, actual_id: String },
    #[error("Error connecting to the controller: {}", .0.text())]
    ConnectController(ReturnCode),
    #[error("Aborting because no messages received in {seconds} seconds")]
    ControllerTimeout { seconds: u64 },
    #[error("No cluster connection to Pacemaker Remote node {node} detected")]
    NoRemoteConnection { node: String },
    #[error(
        "No OCF providers found{}",
        .agent.as_ref().map(|agent| format!(" for {agent}")).unwrap_or_default()
    )]
    NoProviders { agent: Option<String> },
    #[error(
        "No agents found for standard '{standard}'{}",
        .provider.as_ref().map(|name| format!(" and provider '{name}'")).unwrap_or_default()
    )]
    NoAgents { standard: String, provider: Option<String> },
    #[error("'{spec}' is not a valid agent specification")]
    InvalidAgentSpec { spec: String },
    #[error("Metadata query for {spec} failed: {}", ENXIO.text())]
    NoMetadata { spec: String },
}

impl From<ReturnCode> for CommandError {
    fn from(code: ReturnCode) -> Self {
        let is_disk = [Errno::EIO, Errno::ENOSPC, Errno::EROFS, Errno::EDQUOT]
            .contains(&Errno::from_raw(code.0));
        if is_disk { Self::Disk(code) } else { Self::Failed(code.exit()) }
    }
}

impl CommandError {
    pub(super) fn exit_code(&self) -> ExitCode {
        match self {
            Self::Usage(_) | Self::InvalidLifetime => ExitCode::USAGE,
            Self::Failed(code) => *code,
            Self::Disk(code)
            | Self::ConnectCib(code)
            | Self::RereadCib(code)
            | Self::ConnectController(code) => code.exit(),
            Self::ReadXmlFile(_) => ReturnCode::CIB_CORRUPT.exit(),
            Self::Unpack(_) | Self::Explain(_) => ExitCode::CONFIG,
            Self::CloneInstance { .. } => ExitCode::INVALID_PARAM,
            Self::ControllerTimeout { .. } => ExitCode::TIMEOUT,
            Self::NoAgents { .. } => ExitCode::ERROR,
            Self::ResourceNotFound { .. }
            | Self::NodeNotFound { .. }
            | Self::PropertyWithoutType
            | Self::PropertyWithoutValue
            | Self::DeleteWithoutType
            | Self::DeleteMismatch { .. }
            | Self::NoRemoteConnection { .. }
            | Self::NoProviders { .. }
            | Self::InvalidAgentSpec { .. }
            | Self::NoMetadata { .. } => ExitCode::NOSUCH,
        }
    }

    /// Prints the error. Except after a usage error, a last line describes the exit status.
    pub(super) fn print(&self, output: &mut Output) {
        match self {
            Self::InvalidLifetime => {}
            Self::Usage(_) | Self::Failed(_) | Self::Disk(_) => {
                output.error(&format!("crm_resource: {self}"));
            }
            _ => output.error(&format!("crm_resource: {self}\n{}", Self::Failed(self.exit_code()))),
        }
    }
}

fn numbered_lines(arguments: &[String]) -> String {
    let count = arguments.len();
    (1..).zip(arguments).map(|(number, text)| format!("[{number} of {count}] {text}\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_disk_is_named_and_keeps_its_exit_status() {
        let code = ReturnCode(Errno::ENOSPC as i32);
        let error = CommandError::from(code);
        assert_eq!(error.to_string(), "Error performing operation: No space left on device");
        assert_eq!(error.exit_code(), code.exit());
    }
}
