//! `--validate` and the `--force-*` commands, which run an agent on this node and bypass the
//! cluster.

use pcmk_types::Task;
use pcmk_types::codes::ExitCode;
use sched_model::digest::meta_name;
use sched_model::{Cluster, ResourceKind, Role, RscIdx};

use super::agent::{self, AgentInvocation, DEFAULT_TIMEOUT_MS};
use super::args::{AgentSpec, Args, set_parameter};
use super::command::AgentAction;
use super::error::CommandError;
use super::query::active_nodes;
use super::session::{Session, TOOL};
use crate::daemons::controller;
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
    if let Some(node) = other_node(&session).filter(|_| action != AgentAction::Validate) {
        output.error(&format!("This command runs the agent on this node only. Run it on {node}."));
        return Err(CommandError::Failed(ExitCode::USAGE));
    }
    let is_clone_named = session.cluster[rsc].kind() == ResourceKind::Clone;
    let cluster = &mut session.cluster;
    let (name, label) = (resource.unwrap_or_default(), action.label());
    if !args.force && is_unsafe(cluster, rsc, name, action) {
        let id = &cluster[cluster.uber_parent(rsc)].id;
        output.error(&format!(
            "It is not safe to {label} {id} here: the cluster claims it is already active"
        ));
        output.error("Try setting target-role=Stopped first or specifying the force option");
        return Err(CommandError::Failed(ExitCode::UNSAFE));
    }
    if is_clone_named {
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
    // An instance of an anonymous clone runs under the name that the user gave for the primitive.
    let name = if is_clone_named { &*cluster[rsc].def.id } else { name };
    let is_anonymous = cluster[rsc].parent.is_some_and(|parent| cluster.is_anonymous_clone(parent));
    let rsc = Some(if is_anonymous { name } else { &*cluster[rsc].id });
    let invocation = AgentInvocation { action, spec, rsc, parameters, overrides, timeout_ms };
    agent::execute(&invocation, args, output)
}

/// The name of `--node`, if the local controller has another one.
fn other_node(session: &Session) -> Option<&str> {
    let name = &*session.cluster[session.node.filter(|_| session.cib.is_live())?].name;
    (!controller::node_name(TOOL).ok()?.eq_ignore_ascii_case(name)).then_some(name)
}

/// Whether an action needs `--force`: it activates a clone that is active already, or promotes a
/// cloned primitive beyond `promoted-max`.
fn is_unsafe(cluster: &Cluster, rsc: RscIdx, name: &str, action: AgentAction) -> bool {
    let top = &cluster[cluster.uber_parent(rsc)];
    let Some(clone) = top.as_clone() else { return false };
    if cluster[rsc].kind() == ResourceKind::Clone {
        return matches!(action, AgentAction::Start | AgentAction::Demote | AgentAction::Promote)
            && !active_nodes(cluster, rsc, name).is_empty();
    }
    let promoted = top.children.iter().filter(|it| cluster.state(**it, true) == Role::Promoted);
    let limit = usize::try_from(clone.promoted_max).unwrap_or(0).max(1);
    action == AgentAction::Promote && promoted.count() >= limit
}

/// The configured timeout of a resource's non-recurring action, or the default.
pub(super) fn action_timeout_ms(cluster: &Cluster, rsc: RscIdx, task: &Task) -> u64 {
    let mut cluster = cluster.clone();
    let def = std::sync::Arc::clone(&cluster[rsc].def);
    let meta = cluster.op_meta(rsc, None, task, 0, def.op(task, 0, true));
    let timeout = sched_model::attributes::get_attr(&meta, "timeout");
    timeout.and_then(|ms| ms.parse().ok()).filter(|ms| *ms > 0).unwrap_or(DEFAULT_TIMEOUT_MS.into())
}
