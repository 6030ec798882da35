//! Checks of the CIB: its validity, agents, timeouts and leftover constraints.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use agents::Metadata;
use ha_xml::{Document, NodeRef};
use pcmk_types::Task;
use pcmk_types::interval::{interval_ms, readable_interval};
use sched_model::attributes::get_attr;
use sched_model::definition::OpConfig;
use sched_model::report::ReportKind;
use sched_model::{Cluster, Role, RscFlags, RscIdx};
use scheduler::Plan;

use crate::audit::report::list;
use crate::audit::{Evidence, Report};

/// The class, provider and type of an agent.
type Agent<'a> = (&'a str, Option<&'a str>, &'a str);

/// The full name of an agent, such as `ocf:heartbeat:IPaddr2`.
pub fn agent_name((class, provider, name): Agent<'_>) -> String {
    [Some(class), provider, Some(name)].into_iter().flatten().collect::<Vec<_>>().join(":")
}

/// The agents that the primitives and templates of a CIB name.
pub fn agents_in(cib: &Document) -> BTreeSet<Agent<'_>> {
    let resources = cib.root().child("configuration").and_then(|it| it.child("resources"));
    let all = resources
        .into_iter()
        .flat_map(NodeRef::descendants)
        .filter(|it| it.is("primitive") || it.is("template"));
    all.filter_map(|it| Some((it.attr("class")?, it.attr("provider"), it.attr("type")?))).collect()
}

pub(crate) fn check(evidence: &Evidence, cib: &Document, plan: &mut Plan, report: &mut Report) {
    check_validity(cib, plan, report);
    let constraints = cib.root().child("configuration").and_then(|it| it.child("constraints"));
    for constraint in constraints.into_iter().flat_map(NodeRef::elements) {
        if let (Some(id), Some(rsc)) =
            (constraint.xml_id().filter(|id| id.starts_with("cli-")), constraint.attr("rsc"))
        {
            let message = format!("The constraint {id} is left over from a move or ban of {rsc}.");
            report.warn(
                "leftover-constraint",
                id,
                message,
                &format!("Run `crm_resource --clear -r {rsc}`."),
            );
        }
    }
    check_installed(evidence, cib, report);
    let mut short: BTreeMap<String, Vec<Arc<str>>> = BTreeMap::new();
    let mut without_metadata = BTreeSet::new();
    for (rsc, agent) in primitives(plan).into_iter().filter(|(_, agent)| agent.starts_with("ocf:"))
    {
        let Some(metadata) = evidence.metadata.get(&agent) else {
            without_metadata.insert(agent);
            continue;
        };
        let found = short_timeouts(plan, rsc, metadata);
        if !found.is_empty() {
            short
                .entry(format!("{agent}: {}", found.join(", ")))
                .or_default()
                .push(Arc::clone(&plan[rsc].def.id));
        }
    }
    for (advice, resources) in short {
        let message =
            format!("Operation timeouts of {} are below the advice of {advice}.", list(&resources));
        report.warn(
            "operation-timeout",
            &resources[0],
            message,
            "Raise them. A stop that times out gets its node fenced.",
        );
    }
    report.not_checked.extend(
        without_metadata
            .iter()
            .map(|agent| format!("the timeouts for {agent}: it has no metadata on this machine")),
    );
}

fn check_validity(cib: &Document, plan: &Plan, report: &mut Report) {
    let version = cib
        .root()
        .attr("validate-with")
        .and_then(schema::Version::from_name)
        .filter(|it| schema::VERSIONS.contains(it));
    let violations =
        version.and_then(|version| schema::Validator::new(version).validate(cib).err());
    // A violation can quote a value, so the details are left to crm_verify.
    let invalid = violations.map(|_| "The CIB does not conform to its schema".to_owned());
    let errors = plan
        .reports
        .list()
        .into_iter()
        .filter(|it| it.kind == ReportKind::ConfigError && !it.tolerated);
    // The lack of a fence device has a finding of its own.
    let errors = errors.filter(|it| {
        it.function != "unpack_resources"
            || plan.options.has_fence_device
            || !plan.options.fencing_enabled
    });
    for text in invalid.into_iter().chain(errors.map(|error| error.text)) {
        report.error(
            "invalid-configuration",
            "cib",
            format!("{text}."),
            "Correct the CIB; `crm_verify -V` shows the details.",
        );
    }
}

fn check_installed(evidence: &Evidence, cib: &Document, report: &mut Report) {
    // Assignment bans a resource from every node but the chosen one, so use only the scores of the
    // location constraints.
    let unpack_options =
        sched_model::UnpackOptions { without_status: true, ..evidence.unpack_options };
    let Ok(plan) =
        Cluster::unpack_with_options(cib, unpack_options).map(Plan::with_location_scores)
    else {
        return;
    };
    for (rsc, agent) in primitives(&plan).into_iter().filter(|(rsc, _)| !plan.is_bundled(*rsc)) {
        let may_run_on = |name: &str| {
            let score = |rsc: RscIdx| Some(plan[rsc].allowed.get(plan.node_named(name)?)?.score);
            score(rsc).is_some_and(|own| own >= 0)
                && score(plan.uber_parent(rsc)).is_none_or(|outer| outer >= 0)
        };
        let lacking = evidence
            .nodes
            .iter()
            .filter(|(node, facts)| facts.agents.get(&agent) == Some(&None) && may_run_on(node));
        let nodes: Vec<&String> = lacking.map(|(node, _)| node).collect();
        if !nodes.is_empty() {
            let message = format!("The agent {agent} is not installed on {}.", list(&nodes));
            report.error(
                "agent-missing",
                &agent,
                message,
                "Install it, or ban its resources from these nodes.",
            );
        }
    }
}

/// One instance of each configured primitive, with the name of its agent.
fn primitives(plan: &Plan) -> Vec<(RscIdx, String)> {
    let configured = plan.first_instances.values().filter(|rsc| !plan[**rsc].is(RscFlags::REMOVED));
    // Bundles and guest nodes generate resources, whose operations the administrator cannot set.
    let explicit = configured.filter(|rsc| {
        let is_in_bundle =
            plan[**rsc].parent.is_some_and(|parent| plan[parent].as_bundle().is_some());
        let is_guest = plan[**rsc].is_remote_connection && plan[**rsc].container.is_some();
        !is_in_bundle && !is_guest
    });
    explicit.filter_map(|rsc| Some((*rsc, agent_name(plan[*rsc].def.agent()?)))).collect()
}

/// Describes each timeout of a resource that is shorter than its agent advises. This covers the
/// configured operations, and those that the cluster runs with the default timeout.
fn short_timeouts(plan: &mut Plan, rsc: RscIdx, metadata: &Metadata) -> Vec<String> {
    let def = Arc::clone(&plan[rsc].def);
    let mut implied = vec![Task::Start, Task::Stop];
    implied
        .extend([Task::Promote, Task::Demote].into_iter().filter(|_| plan.top_is_promotable(rsc)));
    implied.extend(
        [Task::MigrateTo, Task::MigrateFrom]
            .into_iter()
            .filter(|_| plan[rsc].is(RscFlags::MIGRATABLE)),
    );
    let implied =
        implied.iter().filter(|task| def.op(task, 0, false).is_none()).map(|task| (task, None));
    let configured =
        def.ops.iter().filter(|op| op.enabled).filter_map(|op| Some((op.name.as_ref()?, Some(op))));
    let compare = |(task, op): (&Task, Option<&OpConfig>)| {
        let advice_ms = advice_ms(metadata, task, op.and_then(|op| op.role.as_deref()))?;
        let meta = plan.op_meta(rsc, None, task, op.map_or(0, |op| op.interval_ms), op);
        let timeout_ms: u32 = get_attr(&meta, "timeout")?.parse().ok()?;
        (timeout_ms < advice_ms).then(|| {
            format!(
                "{task} has {} instead of {}",
                readable_interval(timeout_ms),
                readable_interval(advice_ms)
            )
        })
    };
    configured.chain(implied).filter_map(compare).collect()
}

/// The timeout that the agent's metadata advises for a task, preferably for the same role. If there
/// are several entries, such as monitors of different depths, the shortest counts.
fn advice_ms(metadata: &Metadata, task: &Task, role: Option<&str>) -> Option<u32> {
    let actions = metadata.actions.iter().filter(|action| action.name == task.as_str());
    let ranked = actions.filter_map(|action| {
        Some((
            Role::parse(action.role.as_deref()) != Role::parse(role),
            interval_ms(action.timeout.as_deref()?)?,
        ))
    });
    ranked.min().map(|(_, timeout_ms)| timeout_ms)
}
