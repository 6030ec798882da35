//! The commands of `crm_resource`, and the arguments that each one needs.

use pcmk_types::Task;

use crate::option_lists::OptionTable;
use crate::resources::BaseNameMatch;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Command {
    ListOptions(OptionTable),
    ListStandards,
    /// Lists all OCF providers, or those that have `agent`.
    ListProviders {
        agent: Option<String>,
    },
    /// `spec` is `STANDARD[:PROVIDER]`.
    ListAgents {
        spec: String,
    },
    /// `spec` is `STANDARD[:PROVIDER]:AGENT`.
    ShowMetadata {
        spec: String,
    },
    /// Runs the agent of `resource`, or the one that `--class` and `--agent` name, on this node.
    Execute {
        action: AgentAction,
        resource: Option<String>,
    },
    Wait,
    Cluster(ClusterCommand),
}

/// A command that begins by reading the CIB. `resource` is the value of `--resource` as the user
/// typed it. Where it is optional, `None` means all resources.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ClusterCommand {
    List,
    ListRaw,
    ListCts,
    ListOperations {
        resource: Option<String>,
        active_only: bool,
    },
    QueryXml {
        resource: String,
        expand_template: bool,
    },
    GetParameter {
        resource: String,
        name: String,
    },
    GetProperty {
        resource: String,
        name: String,
    },
    Locate {
        resource: String,
    },
    Constraints {
        resource: String,
    },
    Why {
        resource: Option<String>,
    },
    Digests {
        resource: String,
    },
    SetParameter {
        resource: String,
        name: String,
    },
    DeleteParameter {
        resource: String,
        name: String,
    },
    SetProperty {
        resource: String,
        name: String,
    },
    Delete {
        resource: String,
    },
    Move {
        resource: String,
    },
    Ban {
        resource: String,
    },
    /// `resource` is optional only with `--expired`.
    Clear {
        resource: Option<String>,
    },
    Cleanup {
        resource: Option<String>,
    },
    Refresh {
        resource: Option<String>,
    },
    Fail {
        resource: String,
    },
    Restart {
        resource: String,
    },
}

/// An action that `crm_resource` executes itself, bypassing the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AgentAction {
    Validate,
    Start,
    Stop,
    Check,
    Promote,
    Demote,
}

impl Default for Command {
    fn default() -> Self {
        Self::Cluster(ClusterCommand::List)
    }
}

impl From<ClusterCommand> for Command {
    fn from(command: ClusterCommand) -> Self {
        Self::Cluster(command)
    }
}

impl Command {
    /// The resource to look up before the command runs, and the clone instances that its name
    /// matches if it has no instance number.
    pub(super) fn resource_lookup(&self) -> Option<(&str, BaseNameMatch)> {
        match self {
            Self::Execute { resource, .. } => {
                Some((resource.as_deref()?, BaseNameMatch::Anonymous))
            }
            Self::Cluster(command) => command.resource_lookup(),
            Self::ListOptions(_)
            | Self::ListStandards
            | Self::ListProviders { .. }
            | Self::ListAgents { .. }
            | Self::ShowMetadata { .. }
            | Self::Wait => None,
        }
    }

    /// Whether `--resource` is mandatory, unless the command line names an agent instead.
    pub(super) fn requires_resource(&self, expired: bool) -> bool {
        match self {
            Self::Execute { .. } => true,
            Self::Cluster(command) => command.requires_resource(expired),
            Self::ListOptions(_)
            | Self::ListStandards
            | Self::ListProviders { .. }
            | Self::ListAgents { .. }
            | Self::ShowMetadata { .. }
            | Self::Wait => false,
        }
    }

    /// Whether the command changes the cluster or a service.
    pub(super) fn is_change(&self) -> bool {
        match self {
            Self::Execute { action, .. } => {
                !matches!(action, AgentAction::Validate | AgentAction::Check)
            }
            Self::Cluster(command) => command.is_change(),
            Self::ListOptions(_)
            | Self::ListStandards
            | Self::ListProviders { .. }
            | Self::ListAgents { .. }
            | Self::ShowMetadata { .. }
            | Self::Wait => false,
        }
    }

    pub(super) fn requires_node(&self) -> bool {
        matches!(self, Self::Cluster(ClusterCommand::Fail { .. } | ClusterCommand::Digests { .. }))
    }

    /// Whether the command accepts `NAME=VALUE` arguments that override resource parameters.
    pub(super) fn accepts_overrides(&self) -> bool {
        matches!(self, Self::Execute { .. } | Self::Cluster(ClusterCommand::Digests { .. }))
    }

    /// Whether the command refuses a single clone instance, which no constraint can name.
    pub(super) fn rejects_clone_instance(&self) -> bool {
        use ClusterCommand::{Ban, Clear, Move, Restart};
        matches!(self, Self::Cluster(Ban { .. } | Clear { .. } | Move { .. } | Restart { .. }))
    }
}

impl ClusterCommand {
    fn resource_lookup(&self) -> Option<(&str, BaseNameMatch)> {
        match self {
            // The instances of an anonymous clone are interchangeable.
            Self::Ban { resource }
            | Self::Constraints { resource }
            | Self::Digests { resource }
            | Self::Locate { resource }
            | Self::Move { resource }
            | Self::Restart { resource } => Some((resource, BaseNameMatch::Anonymous)),
            Self::Cleanup { resource }
            | Self::Clear { resource }
            | Self::Refresh { resource }
            | Self::Why { resource } => Some((resource.as_deref()?, BaseNameMatch::Anonymous)),
            // The instances of any clone share their configuration.
            Self::Delete { resource }
            | Self::DeleteParameter { resource, .. }
            | Self::GetParameter { resource, .. }
            | Self::GetProperty { resource, .. }
            | Self::QueryXml { resource, .. }
            | Self::SetParameter { resource, .. }
            | Self::SetProperty { resource, .. } => Some((resource, BaseNameMatch::Always)),
            // These use no resource, or compare its name themselves.
            Self::List
            | Self::ListRaw
            | Self::ListCts
            | Self::ListOperations { .. }
            | Self::Fail { .. } => None,
        }
    }

    fn is_change(&self) -> bool {
        match self {
            Self::List
            | Self::ListRaw
            | Self::ListCts
            | Self::ListOperations { .. }
            | Self::QueryXml { .. }
            | Self::GetParameter { .. }
            | Self::GetProperty { .. }
            | Self::Locate { .. }
            | Self::Constraints { .. }
            | Self::Why { .. }
            | Self::Digests { .. } => false,
            Self::SetParameter { .. }
            | Self::DeleteParameter { .. }
            | Self::SetProperty { .. }
            | Self::Delete { .. }
            | Self::Move { .. }
            | Self::Ban { .. }
            | Self::Clear { .. }
            | Self::Cleanup { .. }
            | Self::Refresh { .. }
            | Self::Fail { .. }
            | Self::Restart { .. } => true,
        }
    }

    fn requires_resource(&self, expired: bool) -> bool {
        match self {
            Self::List
            | Self::ListRaw
            | Self::ListCts
            | Self::ListOperations { .. }
            | Self::Why { .. }
            | Self::Cleanup { .. }
            | Self::Refresh { .. } => false,
            Self::Clear { .. } => !expired,
            Self::QueryXml { .. }
            | Self::GetParameter { .. }
            | Self::GetProperty { .. }
            | Self::Locate { .. }
            | Self::Constraints { .. }
            | Self::Digests { .. }
            | Self::SetParameter { .. }
            | Self::DeleteParameter { .. }
            | Self::SetProperty { .. }
            | Self::Delete { .. }
            | Self::Move { .. }
            | Self::Ban { .. }
            | Self::Fail { .. }
            | Self::Restart { .. } => true,
        }
    }
}

impl AgentAction {
    /// The name of the action in the tool's output.
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Validate => "validate",
            Self::Start => "force-start",
            Self::Stop => "force-stop",
            Self::Check => "force-check",
            Self::Promote => "force-promote",
            Self::Demote => "force-demote",
        }
    }

    /// The action that the agent receives.
    pub(super) fn task(self) -> Task {
        match self {
            Self::Validate => Task::from("validate-all"),
            Self::Start => Task::Start,
            Self::Stop => Task::Stop,
            Self::Check => Task::Monitor,
            Self::Promote => Task::Promote,
            Self::Demote => Task::Demote,
        }
    }
}
