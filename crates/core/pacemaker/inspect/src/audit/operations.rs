//! Checks of the operations of resources: their names, intervals and timeouts, and missing monitors.

use std::collections::BTreeSet;
use std::sync::Arc;

use agents::Metadata;
use pcmk_types::Task;
use pcmk_types::interval::{interval_ms, readable_interval};
use sched_model::attributes::get_attr;
use sched_model::definition::OpConfig;
use sched_model::{Role, RscFlags, RscIdx};
use scheduler::Plan;

use crate::audit::Report;
use crate::audit::primitives::Primitive;
use crate::audit::spelling::{advice, similar_name};

/// Dummy has no service that could fail, and the manual of SAPStartSrv forbids a monitor.
const UNMONITORED: [&str; 2] = ["Dummy", "SAPStartSrv"];

pub(crate) fn check(plan: &mut Plan, primitive: &Primitive<'_>, report: &mut Report) {
    check_intervals(primitive, report);
    check_monitors(plan, primitive, report);
    check_remote_start(plan, primitive, report);
    check_ignored_failures(plan, primitive, report);
    let Some(metadata) = primitive.description.map(|it| &it.metadata) else { return };
    let (id, agent) = (&primitive.def.id, &primitive.agent);
    let actions = || metadata.actions.iter().map(|it| it.name.as_str());
    for task in primitive.def.ops.iter().filter_map(|op| op.name.as_ref()) {
        let is_mandatory = matches!(task, Task::Start | Task::Stop | Task::Monitor);
        if !is_mandatory && metadata.action(task.as_str()).is_none() {
            let message = format!("{id} has the operation {task}, which {agent} does not list.");
            report.warn(
                "invalid-operation",
                id,
                message,
                &advice(similar_name(task.as_str(), actions())),
            );
        }
    }
    let top = &plan[plan.uber_parent(primitive.rsc)];
    let is_only_child = top.children.contains(&primitive.rsc);
    if is_only_child && top.is(RscFlags::PROMOTABLE) && metadata.action("promote").is_none() {
        let message = format!("{id} is promotable, but {agent} lists no promote action.");
        report.warn("invalid-operation", id, message, "Use a plain clone, or another agent.");
    }
    let short = short_timeouts(plan, primitive.rsc, metadata).join(", ");
    if !short.is_empty() {
        let message =
            format!("Operation timeouts of {id} are below the advice of {agent}: {short}.");
        let step = "Raise them. A stop that times out gets its node fenced.";
        report.warn("operation-timeout", id, message, step);
    }
}

/// The configured `on-fail` of an operation that does not recur, in lower case.
fn on_fail(plan: &mut Plan, rsc: RscIdx, task: &Task) -> String {
    let def = Arc::clone(&plan[rsc].def);
    let config = def.ops.iter().find(|op| op.enabled && op.name.as_ref() == Some(task));
    let meta = plan.op_meta(rsc, None, task, 0, config);
    get_attr(&meta, "on-fail").unwrap_or_default().to_ascii_lowercase()
}

fn check_ignored_failures(plan: &mut Plan, primitive: &Primitive<'_>, report: &mut Report) {
    let (rsc, id) = (primitive.rsc, &primitive.def.id);
    // An anonymous instance may run on several nodes anyway, and the others leave nothing running.
    let is_exclusive = !plan.is_anonymous_clone(plan.uber_parent(rsc))
        && !primitive.is_fence_device()
        && !plan[rsc].is_remote_connection;
    for (task, applies, effect) in [
        (Task::Stop, is_exclusive, "run"),
        (Task::Demote, plan.top_is_promotable(rsc), "be promoted"),
    ] {
        if applies && on_fail(plan, rsc, &task) == "ignore" {
            let message = format!(
                "A failed {task} of {id} counts as a success (on-fail=ignore), so {id} can then \
                 {effect} on two nodes."
            );
            let step = format!(
                "Run `crm_resource --refresh -r {id}`, or an earlier failure will count. Then give \
                 its {task} operation another on-fail."
            );
            report.warn("ignored-failure", id, message, &step);
        }
    }
}

fn check_remote_start(plan: &mut Plan, primitive: &Primitive<'_>, report: &mut Report) {
    let (rsc, id) = (primitive.rsc, &primitive.def.id);
    if !plan[rsc].is_remote_connection || plan[rsc].container.is_some() {
        return;
    }
    let on_fail = on_fail(plan, rsc, &Task::Start);
    let (code, effect) = match on_fail.as_str() {
        "fence" if plan.options.fencing_enabled => ("remote-start-fences", "is fenced"),
        "standby" => ("remote-start-standby", "goes into standby"),
        _ => return,
    };
    let message = format!(
        "The start of the connection to {id} has on-fail={on_fail}. While {id} is down, each \
         cluster node that tries to connect {effect}."
    );
    report.warn(code, id, message, "Give its start on-fail=restart.");
}

fn check_intervals(primitive: &Primitive<'_>, report: &mut Report) {
    let (id, mut seen) = (&primitive.def.id, BTreeSet::new());
    for op in primitive.def.ops.iter().filter(|op| op.interval_ms > 0) {
        let Some(task) = &op.name else { continue };
        let interval = readable_interval(op.interval_ms);
        if matches!(task, Task::Start | Task::Stop | Task::Promote | Task::Demote) {
            let message = format!(
                "The {task} operation of {id} has the interval {interval}, but cannot recur."
            );
            report.warn("invalid-operation", id, message, "Set its interval to 0.");
        } else if !seen.insert((task, op.interval_ms)) {
            let message = format!("{id} has two {task} operations with the interval {interval}.");
            let step = "Give each its own interval, even if their roles differ.";
            report.warn("invalid-operation", id, message, step);
        }
    }
}

fn check_monitors(plan: &Plan, primitive: &Primitive<'_>, report: &mut Report) {
    let (rsc, id) = (primitive.rsc, &primitive.def.id);
    let monitors = || primitive.def.ops.iter().filter(|op| op.name == Some(Task::Monitor));
    // A fence device works without a monitor, and a guest node's connection has its own.
    let is_optional = primitive.is_fence_device()
        || primitive.has_type(&UNMONITORED)
        || plan[rsc].meta("remote-node").is_some();
    // `pcs resource unmanage --monitor` disables the monitors on purpose.
    let is_paused = !plan[rsc].is(RscFlags::MANAGED) && monitors().any(|op| !op.enabled);
    if is_paused || (is_optional && !monitors().any(|op| op.enabled)) {
        return;
    }
    let recurring = monitors().filter(|op| op.enabled && op.interval_ms > 0);
    let roles: Vec<Role> = recurring
        .map(|op| op.role.as_deref().map_or(Role::Started, |role| Role::parse(Some(role))))
        .collect();
    let needed: &[(&str, &[Role])] = if plan.top_is_promotable(rsc) {
        &[
            (" for the Promoted role", &[Role::Promoted]),
            (" for the Unpromoted role", &[Role::Unpromoted, Role::Started]),
        ]
    } else {
        &[("", &[Role::Started])]
    };
    for (role, _) in needed.iter().filter(|(_, any)| !any.iter().any(|it| roles.contains(it))) {
        let message =
            format!("{id} has no recurring monitor{role}, so a failure would go unnoticed.");
        let step = if primitive.def.has_only_disabled_monitors() {
            "Remove enabled=false from its monitor operations.".to_owned()
        } else {
            format!("Add a monitor operation{role} with its own, nonzero interval.")
        };
        report.warn("missing-monitor", id, message, &step);
    }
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
        // Other classes have only generic advice, which says nothing against the default.
        let is_explicit = op.is_some_and(|op| op.attr("timeout").is_some());
        let is_device_setup = def.class() == Some("stonith") && *task != Task::Monitor;
        if def.class() != Some("ocf") && (!is_explicit || is_device_setup) {
            return None;
        }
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
