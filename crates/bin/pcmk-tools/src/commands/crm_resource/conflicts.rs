//! Refuses a change that would be dropped, or that would reach further than its options say.

use sched_model::{Cluster, ResourceKind, RscIdx};

use super::args::{Args, AttributeKind};
use super::command::{ClusterCommand, Command};
use super::error::UsageError;
use crate::arguments::ParsedArgs;
use crate::cib_source::CibLocation;
use crate::resources::promoted_nodes;

/// Refuses a change that another command or a repeated option would replace, or that ignores
/// `--xml-file`.
pub(super) fn check_options(parsed: &ParsedArgs, args: &Args) -> Result<(), UsageError> {
    let is_dropped = |command: &Command| match (command, &args.command) {
        // A refresh includes a cleanup.
        (
            Command::Cluster(ClusterCommand::Cleanup { .. }),
            Command::Cluster(ClusterCommand::Refresh { .. }),
        ) => false,
        _ => command.is_change() && *command != args.command,
    };
    if let Some((option, _)) = args.selectors.iter().find(|(_, command)| is_dropped(command)) {
        return Err(UsageError::DroppedCommand(option));
    }
    if !args.command.is_change() {
        return Ok(());
    }
    for option in ["resource", "node"] {
        if parsed
            .options
            .iter()
            .any(|(name, value)| *name == option && parsed.value(option) != Some(value))
        {
            return Err(UsageError::RepeatedOption(option));
        }
    }
    let edits_cib = matches!(args.command, Command::Cluster(_));
    match edits_cib
        && parsed.has("xml-file")
        && CibLocation::from_environment() == CibLocation::Live
    {
        true => Err(UsageError::ChangeWithXmlFile),
        false => Ok(()),
    }
}

/// Refuses `--node` for a meta-attribute of a clone or bundle, and without `--force` a ban of a role
/// that the resource cannot have.
pub(super) fn check_scope(
    cluster: &Cluster,
    rsc: Option<RscIdx>,
    args: &Args,
) -> Result<(), UsageError> {
    let (Some(rsc), Command::Cluster(command)) = (rsc, &args.command) else {
        return Ok(());
    };
    let is_promotable = promoted_nodes(cluster, cluster.outermost(rsc)).is_some();
    let top = &cluster[cluster.outermost(rsc)];
    let is_replicated = matches!(top.kind(), ResourceKind::Clone | ResourceKind::Bundle);
    match command {
        ClusterCommand::SetParameter { .. } | ClusterCommand::DeleteParameter { .. }
            if args.attribute_kind == AttributeKind::Meta
                && args.node.is_some()
                && is_replicated =>
        {
            Err(UsageError::MetaWithNode(top.id.to_string()))
        }
        ClusterCommand::Ban { resource } if args.promoted && !is_promotable && !args.force => {
            Err(UsageError::NotPromotable(resource.clone()))
        }
        _ => Ok(()),
    }
}
