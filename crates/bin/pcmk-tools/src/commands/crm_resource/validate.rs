//! Checks the combination of options before a command runs, in upstream's order.

use super::args::{AgentSpec, Args, Parameters, set_parameter};
use super::command::{ClusterCommand, Command};
use super::error::UsageError;
use super::units::installed_agents;

/// Validates the command line, and returns the parameter overrides among its `positional`
/// arguments.
pub(super) fn validate(args: &Args, positional: &[String]) -> Result<Parameters, UsageError> {
    let command = &args.command;
    if args.expired && !matches!(command, Command::Cluster(ClusterCommand::Clear { .. })) {
        return Err(UsageError::ExpiredWithoutClear);
    }
    if !positional.is_empty() && !command.accepts_overrides() {
        return Err(UsageError::UnexpectedArguments(positional.to_vec()));
    }
    let overrides = parse_overrides(positional)?;
    if let Some(spec) = &args.agent {
        validate_agent(args, spec)?;
    } else if command.requires_resource(args.expired) && !args.has_resource {
        return Err(UsageError::MissingResource);
    } else if command.requires_node() && args.node.is_none() {
        return Err(UsageError::MissingNode);
    }
    Ok(overrides)
}

/// Parses `NAME=VALUE` arguments. Fails if one has no name or no value.
fn parse_overrides(positional: &[String]) -> Result<Parameters, UsageError> {
    let mut overrides = Vec::new();
    for argument in positional {
        let invalid = || UsageError::InvalidOverride { argument: argument.clone() };
        let (name, value) =
            argument.split_once('=').filter(|(name, _)| !name.is_empty()).ok_or_else(invalid)?;
        set_parameter(
            &mut overrides,
            name,
            Some(value.trim()).filter(|it| !it.is_empty()).ok_or_else(invalid)?,
        );
    }
    Ok(overrides)
}

/// Checks that the command can run an agent from the command line, and that it is installed.
fn validate_agent(args: &Args, spec: &AgentSpec) -> Result<(), UsageError> {
    if args.has_resource {
        return Err(UsageError::AgentWithResource);
    }
    if !matches!(args.command, Command::Execute { .. }) {
        return Err(UsageError::AgentWithOtherCommand);
    }
    let text = |value: &Option<String>| value.clone().unwrap_or_default();
    let (class, agent) = (text(&spec.class), text(&spec.agent));
    let exists = || installed_agents().exists(&class, spec.provider.as_deref(), &agent);
    if class == "stonith" {
        if spec.provider.is_some() {
            return Err(UsageError::FenceAgentWithProvider);
        }
        return if exists() { Ok(()) } else { Err(UsageError::UnknownFenceAgent { agent }) };
    }
    if spec.class.is_some() && spec.agent.is_some() && exists() {
        return Ok(());
    }
    Err(UsageError::UnknownAgent { class, provider: text(&spec.provider), agent })
}
