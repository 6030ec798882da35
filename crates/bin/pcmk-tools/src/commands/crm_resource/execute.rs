//! Actions of a configured resource's agent around the cluster, and digests of its
//! parameters.

use pcmk_types::Task;
use pcmk_types::codes::{ExitCode, ReturnCode};
use sched_model::digest::meta_name;
use sched_model::history::EntryId;
use sched_model::{Cluster, Kind, NodeIdx, RscIdx};

use super::End;
use super::agent::{Wanted, execute as run_agent};
use super::options::{Asked, Given, set};
use super::session::Scene;
use super::query::places;
use crate::output::Output;
use crate::tables::Table;
use ha_xml::Element;

const EOPNOTSUPP: ReturnCode = ReturnCode(95);
const DEFAULT_TIMEOUT_MS: u64 = 20_000;

/// Runs an action of a resource's agent here, whatever the cluster does.
pub(super) fn execute(
    scene: &mut Scene,
    (shown, action): (&'static str, &'static str),
    overrides: &[(String, String)],
    verbosity: usize,
    output: &mut Output,
    asked: &Asked,
) -> Result<ExitCode, End> {
    let mut rsc = scene.resource()?;
    let cluster = &mut scene.cluster;
    let name = asked.resource.as_deref().unwrap_or_default();
    if cluster[rsc].kind() == Kind::Clone {
        let starts = ["force-start", "force-demote", "force-promote"].contains(&shown);
        if starts && !asked.force && !places(cluster, rsc, name).is_empty() {
            let id = &cluster[rsc].id;
            output.error(&format!(
                "It is not safe to {shown} {id} here: the cluster claims it is already active"
            ));
            output.error("Try setting target-role=Stopped first or specifying the force option");
            return Err(End::code(ExitCode::UNSAFE));
        }
        rsc = cluster[rsc].children.first().copied().unwrap_or(rsc);
    }
    let unfit = match cluster[rsc].kind() {
        Kind::Group => Some("group"),
        _ if cluster.is_bundled(rsc) => Some("bundled"),
        _ => None,
    };
    if let Some(kind) = unfit {
        output.error(&format!("Sorry, the {shown} option doesn't support {kind} resources"));
        return Err(End::code(ExitCode::UNIMPLEMENT_FEATURE));
    }
    let text = |name: &str| cluster[rsc].def.attr(name).map(str::to_owned);
    let given = Given { class: text("class"), provider: text("provider"), agent: text("type") };
    let timeout_ms = match asked.timeout_ms {
        0 => i64::try_from(timeout_ms(cluster, rsc, action)).unwrap_or(i64::MAX),
        ms => ms,
    };
    let mut parameters: Vec<(String, String)> = Vec::new();
    let params = cluster.params(rsc, None);
    params.iter().for_each(|(name, value)| set(&mut parameters, name, value));
    for (name, value) in &cluster[rsc].meta {
        set(&mut parameters, &meta_name(name), value);
    }
    let parent = cluster[rsc].parent;
    let is_anonymous = parent.is_some_and(|parent| cluster.is_anonymous_clone(parent));
    let id = if is_anonymous { name } else { &*cluster[rsc].id };
    let wanted = Wanted {
        shown,
        action,
        given: &given,
        rsc: Some(id),
        parameters: &parameters,
        timeout_ms,
        overrides,
        asked,
        verbosity,
    };
    Ok(run_agent(&wanted, output))
}

/// How long an action of a resource may take.
pub(super) fn timeout_ms(cluster: &Cluster, rsc: RscIdx, action: &str) -> u64 {
    let mut cluster = cluster.clone();
    let def = std::sync::Arc::clone(&cluster[rsc].def);
    let task = Task::from(action);
    let meta = cluster.op_meta(rsc, None, &task, 0, def.op(&task, 0, true));
    let timeout = sched_model::attributes::value(&meta, "timeout");
    timeout.and_then(|ms| ms.parse().ok()).filter(|ms| *ms > 0).unwrap_or(DEFAULT_TIMEOUT_MS)
}

/// `--digests`
pub(super) fn digests(
    scene: &mut Scene,
    overrides: &[(String, String)],
    output: &mut Output,
) -> Result<ExitCode, End> {
    let rsc = scene.resource()?;
    let Some(node) = scene.node else {
        return Err(End::usage("Must supply a node name with -N"));
    };
    let cluster = &mut scene.cluster;
    if cluster[rsc].kind() != Kind::Primitive {
        return Err(End::code(EOPNOTSUPP.exit()));
    }
    let entry = best_entry(cluster, rsc, node);
    let (task, mut interval_ms) = match entry.map(|entry| &cluster.histories[entry]) {
        Some(entry) => (entry.task.clone().unwrap_or(Task::Start), entry.interval_ms),
        None => (Task::Start, 0),
    };
    let given = overrides.iter().find(|(name, _)| name == "CRM_meta_interval");
    if let Some(interval) = given.and_then(|(_, interval)| interval.parse().ok()) {
        interval_ms = interval;
    }
    let all = cluster.digests_with(rsc, (&task, interval_ms), node, entry, overrides);
    let kinds = [
        ("all", "all parameters"),
        ("nonprivate", "non-private parameters"),
        ("nonreloadable", "non-reloadable parameters"),
    ];
    let mut element = Element::new("digests")
        .with("resource", &*cluster[rsc].id)
        .with("node", &*cluster[node].name)
        .with("task", task.as_str())
        .with("interval", format!("{interval_ms}ms"));
    for ((kind, what), digest) in kinds.into_iter().zip(all) {
        let Some((parameters, hash)) = digest else { continue };
        output.line(&format!("{hash} ({what})"));
        let (meta, own): (Vec<_>, Vec<_>) =
            parameters.into_iter().partition(|(name, _)| name.starts_with("CRM_meta_"));
        let mut parameters = Element::new("parameters");
        for part in [own, meta] {
            let mut table = Table::default();
            part.into_iter().for_each(|(name, value)| table.insert(&name, value.to_string()));
            for (name, value) in table.iter() {
                parameters = parameters.with(name.to_owned(), value.as_str());
            }
        }
        let digest = Element::new("digest").with("type", kind).with("hash", hash);
        element = element.child(digest.child(parameters));
    }
    output.element(element);
    Ok(ExitCode::OK)
}

/// The entry of a resource's history that tells best with which parameters it runs: one
/// that started or found it, then a recurring one; no failure where there is another,
/// rather one that knows what needs a restart, and the newest of them.
fn best_entry(cluster: &Cluster, rsc: RscIdx, node: NodeIdx) -> Option<EntryId> {
    let histories = &cluster.histories;
    let history = histories.of(&cluster[node].name, &cluster[rsc].id).next()?;
    let mut best: Option<EntryId> = None;
    for id in history.entries() {
        let Some(known) = best else {
            best = Some(id);
            continue;
        };
        let starts = |id: EntryId| {
            let entry = &histories[id];
            let task = entry.task.clone().unwrap_or_default();
            let known = [Task::Monitor, Task::Start, Task::Promote, Task::MigrateFrom];
            entry.interval_ms == 0 && known.iter().any(|one| task.eq_ignore_case(one))
        };
        let failed =
            |id: EntryId| histories[id].id().is_some_and(|id| id.ends_with("_last_failure_0"));
        let worse = if starts(known) {
            !starts(id)
        } else {
            histories[known].interval_ms != 0 && !starts(id) && histories[id].interval_ms == 0
        };
        let has_digest = |id: EntryId| histories[id].restart_digest().is_some();
        let is_left_out = worse
            || (!failed(known) && failed(id))
            || (has_digest(known) && !has_digest(id))
            || histories.compare(known, id, true).is_gt();
        if !is_left_out {
            best = Some(id);
        }
    }
    best
}
