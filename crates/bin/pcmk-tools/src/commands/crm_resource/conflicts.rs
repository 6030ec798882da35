//! Refuses a change that would be dropped, or that would reach further than its options say.

use sched_model::{Cluster, ResourceKind, RscIdx};

use super::args::{Args, AttributeKind};
use super::command::{ClusterCommand, Command};
use super::error::UsageError;
use crate::arguments::ParsedArgs;
use crate::cib_source::CibLocation;

/// The options that select a command which changes the cluster.
#[rustfmt::skip]
const CHANGES: [&str; 15] = [
    "set-parameter", "delete-parameter", "set-property", "delete", "move", "ban", "clear", "cleanup",
    "refresh", "fail", "restart", "force-start", "force-stop", "force-promote", "force-demote",
];

/// Refuses a change that another command or a repeated option would replace, or that ignores
/// `--xml-file`.
pub(super) fn check_options(parsed: &ParsedArgs, args: &Args) -> Result<(), UsageError> {
    let Some((last, earlier)) = args.selectors.split_last() else { return Ok(()) };
    let is_covered = |it: &&(&str, String)| *it == last || (it.0, last.0) == ("cleanup", "refresh");
    if let Some((name, _)) = earlier.iter().find(|it| CHANGES.contains(&it.0) && !is_covered(it)) {
        return Err(UsageError::DroppedCommand((*name).to_owned()));
    }
    if !CHANGES.contains(&last.0) {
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
    let edits_cib = !last.0.starts_with("force-");
    match edits_cib
        && parsed.has("xml-file")
        && CibLocation::from_environment() == CibLocation::Live
    {
        true => Err(UsageError::ChangeWithXmlFile),
        false => Ok(()),
    }
}

/// Refuses `--node` for a meta-attribute of a clone or bundle, and a ban of a role that the resource
/// cannot have.
pub(super) fn check_scope(
    cluster: &Cluster,
    rsc: Option<RscIdx>,
    args: &Args,
) -> Result<(), UsageError> {
    let (Some(rsc), Command::Cluster(command)) = (rsc, &args.command) else {
        return Ok(());
    };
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
        ClusterCommand::Ban { resource } if args.promoted && !is_replicated => {
            Err(UsageError::NotPromotable(resource.clone()))
        }
        _ => Ok(()),
    }
}
