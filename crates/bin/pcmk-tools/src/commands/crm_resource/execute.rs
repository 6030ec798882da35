//! `--validate` and the `--force-*` commands, which run an agent on this node and bypass the
//! cluster.

use pcmk_types::Task;
use pcmk_types::codes::ExitCode;
use sched_model::digest::meta_name;
use sched_model::{Cluster, ResourceKind, RscIdx};

use super::agent::{self, AgentInvocation, DEFAULT_TIMEOUT_MS};
use super::args::{AgentSpec, Args, set_parameter};
use super::command::AgentAction;
use super::error::CommandError;
use super::query::active_nodes;
use super::session::Session;
use crate::output::Output;

/// Runs the agent that `--class`, `--provider` and `--agent` name. This needs no cluster.
pub(super) fn run_unconfigured(
    spec: &AgentSpec,
    action: AgentAction,
    overrides: &[(String, String)],
    args: &Args,
    output: &mut Output,
) -> Result<(), CommandError> {
    let (parameters, timeout_ms) = (&args.agent_parameters, args.timeout_ms);
    let invocation = AgentInvocation { action, spec, rsc: None, parameters, overrides, timeout_ms };
    agent::execute(&invocation, args, output)
}

/// Runs the agent of a configured resource, with its parameters and meta-attributes.
pub(super) fn run_configured(
    mut session: Session,
    resource: Option<&str>,
    action: AgentAction,
    overrides: &[(String, String)],
    args: &Args,
    output: &mut Output,
) -> Result<(), CommandError> {
    let mut rsc = session.resource()?;
    let cluster = &mut session.cluster;
    let (name, label) = (resource.unwrap_or_default(), action.label());
    if cluster[rsc].kind() == ResourceKind::Clone {
        let activates =
            matches!(action, AgentAction::Start | AgentAction::Demote | AgentAction::Promote);
        if activates && !args.force && !active_nodes(cluster, rsc, name).is_empty() {
            let id = &cluster[rsc].id;
            output.error(&format!(
                "It is not safe to {label} {id} here: the cluster claims it is already active"
            ));
            output.error("Try setting target-role=Stopped first or specifying the force option");
            return Err(CommandError::Failed(ExitCode::UNSAFE));
        }
        rsc = cluster[rsc].children.first().copied().unwrap_or(rsc);
    }
    let unsupported = match cluster[rsc].kind() {
        ResourceKind::Group => Some("group"),
        _ if cluster.is_bundled(rsc) => Some("bundled"),
        _ => None,
    };
    if let Some(kind) = unsupported {
        output.error(&format!("Sorry, the {label} option doesn't support {kind} resources"));
        return Err(CommandError::Failed(ExitCode::UNIMPLEMENT_FEATURE));
    }
    let attr = |name: &str| cluster[rsc].def.attr(name).map(str::to_owned);
    let spec = &AgentSpec { class: attr("class"), provider: attr("provider"), agent: attr("type") };
    let timeout_ms = match args.timeout_ms {
        0 => i64::try_from(action_timeout_ms(cluster, rsc, &action.task())).unwrap_or(i64::MAX),
        ms => ms,
    };
    let parameters = &mut Vec::new();
    let params = cluster.params(rsc, None);
    params.iter().for_each(|(name, value)| set_parameter(parameters, name, value));
    for (name, value) in &cluster[rsc].meta {
        set_parameter(parameters, &meta_name(name), value);
    }
    // An instance of an anonymous clone runs under the name that the user gave.
    let is_anonymous = cluster[rsc].parent.is_some_and(|parent| cluster.is_anonymous_clone(parent));
    let rsc = Some(if is_anonymous { name } else { &*cluster[rsc].id });
    let invocation = AgentInvocation { action, spec, rsc, parameters, overrides, timeout_ms };
    agent::execute(&invocation, args, output)
}

/// The configured timeout of a resource's non-recurring action, or the default.
pub(super) fn action_timeout_ms(cluster: &Cluster, rsc: RscIdx, task: &Task) -> u64 {
    let mut cluster = cluster.clone();
    let def = std::sync::Arc::clone(&cluster[rsc].def);
    let meta = cluster.op_meta(rsc, None, task, 0, def.op(task, 0, true));
    let timeout = sched_model::attributes::get_attr(&meta, "timeout");
    timeout.and_then(|ms| ms.parse().ok()).filter(|ms| *ms > 0).unwrap_or(DEFAULT_TIMEOUT_MS.into())
}
