//! Fail counts and node health, which are both read from node attributes, and the counts of
//! resource instances.

use std::ops::Bound;
use std::sync::Arc;

use pcmk_types::key::{clone_strip, last_failure_id, op_key};
use pcmk_types::number::integer;
use pcmk_types::score::{INFINITY, add_scores, parse_score, parse_score_with};
use pcmk_types::{FeatureSet, Task};

use crate::attributes::{Attrs, get_attr};
use crate::cluster::Cluster;
use crate::definition::{OpConfig, ResourceKind};
use crate::flags::RscFlags;
use crate::history::{EntryId, HistoryEntry, RscHistory};
use crate::ids::{NodeIdx, RscIdx};
use crate::options::HealthStrategy;
use crate::role::{OnFail, Role};

/// Selects the failures that [`Cluster::fail_count`] includes.
#[derive(Debug, Clone, Copy, Default)]
pub struct FailCountOptions {
    /// Ignore failures whose `failure-timeout` has expired.
    pub effective: bool,
    /// Include the failures of the resources that run inside a container.
    pub fillers: bool,
}

/// The fail count of a resource on a node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct FailCount {
    pub count: i32,
    /// The time of the last failure in seconds since the epoch, or 0 if there is none.
    pub last: i64,
}

/// The suffixes and values of a resource's attributes `PREFIX-NAME#TASK_INTERVAL`, or of
/// `PREFIX-NAME` if `legacy` is true. For an anonymous clone, the name may have any instance number.
fn failure_attrs<'a>(
    attrs: &'a Attrs,
    prefix: &'a str,
    name: &'a str,
    unique: bool,
    legacy: bool,
) -> impl Iterator<Item = (&'a str, &'a str)> {
    let start = format!("{prefix}-{name}");
    let range = attrs.range::<str, _>((Bound::Included(start.as_str()), Bound::Unbounded));
    range.take_while(move |(key, _)| key.starts_with(&start)).filter_map(move |(key, value)| {
        let mut rest = &key[prefix.len() + 1 + name.len()..];
        if !unique && let Some(after) = rest.strip_prefix(':') {
            let end = after.find(|c: char| !c.is_ascii_digit()).unwrap_or(after.len());
            if end == 0 {
                return None;
            }
            rest = &after[end..];
        }
        let is_match = if legacy { rest.is_empty() } else { is_operation_suffix(rest) };
        is_match.then_some((rest, &**value))
    })
}

/// Whether `rest` has the form `#TASK_INTERVAL`.
fn is_operation_suffix(rest: &str) -> bool {
    let Some(operation) = rest.strip_prefix('#') else { return false };
    let Some((task, interval)) = operation.rsplit_once('_') else { return false };
    !task.is_empty() && !interval.is_empty() && interval.bytes().all(|c| c.is_ascii_digit())
}

impl Cluster {
    /// [PLAN-14] Whether a remote node counts as unreachable after one failed attempt to connect.
    /// That is so if the fail counts would not end the attempts.
    pub fn is_retried_endlessly(&mut self, name: &str) -> bool {
        let node = self.node_named(name).filter(|node| self.is_remote_node(*node));
        let Some(rsc) = node.and_then(|node| self[node].connection) else { return false };
        let def = Arc::clone(&self[rsc].def);
        let meta = self.op_meta(rsc, None, &Task::Start, 0, def.op(&Task::Start, 0, false));
        let attempt_s = get_attr(&meta, "timeout").and_then(integer).unwrap_or(0) / 1000;
        let hosts = self.nodes.iter().filter(|host| !host.is_remote());
        let round_s = hosts.fold(0_i64, |sum, _| sum.saturating_add(attempt_s));
        let resource = &self[rsc];
        resource.remote_reconnect_ms != 0
            || (1..=round_s).contains(&resource.failure_timeout)
            || resource.migration_threshold == 0
            || (resource.migration_threshold >= INFINITY && !self.options.start_failure_fatal)
    }

    /// The fail count of a resource on a node.
    ///
    /// If the failed operation has `on-fail=block`, this also disables the resource's
    /// `failure-timeout`. `entry` limits that check to one history entry.
    pub fn fail_count(
        &mut self,
        node: NodeIdx,
        rsc: RscIdx,
        options: FailCountOptions,
        entry: Option<EntryId>,
    ) -> FailCount {
        let mut found = self.recorded_failures(node, rsc);
        if found.count > 0 && self[rsc].failure_timeout > 0 && self.failure_blocks(node, rsc, entry)
        {
            let text = format!(
                "Ignoring failure timeout {} for {} because it conflicts with on-fail=block",
                self[rsc].failure_timeout, self[rsc].id
            );
            self.reports.config_warning("pe_get_failcount", text);
            self[rsc].failure_timeout = 0;
        }
        let timeout = self[rsc].failure_timeout;
        if options.effective
            && found.count > 0
            && found.last > 0
            && timeout != 0
            && self.now > found.last.saturating_add(timeout)
        {
            found.count = 0;
        }
        if options.fillers && !self.is_bundled(rsc) {
            for filler in self[rsc].fillers.clone() {
                let of_filler = self.fail_count(node, filler, options, entry);
                found.count = found.count.saturating_add(of_filler.count);
                found.last = found.last.max(of_filler.last);
            }
        }
        if found.count <= 0 {
            found.last = 0;
        }
        found
    }

    /// Whether a node has any `fail-count-` attribute.
    pub fn has_failures(&self, node: NodeIdx) -> bool {
        let from = (Bound::Included("fail-count-"), Bound::Unbounded);
        let next = self[node].attrs.range::<str, _>(from).next();
        next.is_some_and(|(name, _)| name.starts_with("fail-count-"))
    }

    /// The fail count in the node attributes, whether or not it has expired.
    pub fn recorded_failures(&self, node: NodeIdx, rsc: RscIdx) -> FailCount {
        if !self.has_failures(node) {
            return FailCount::default();
        }
        let attrs = &self[node].attrs;
        let resource = &self[rsc];
        let unique = resource.is(RscFlags::UNIQUE);
        let name = resource.history_name.as_deref().unwrap_or(&resource.id);
        let name = if unique { name } else { clone_strip(name) };
        let feature_set = self.document.root().attr("crm_feature_set");
        // Pacemaker 3 does not support fail counts without an operation.
        let legacy = !FeatureSet::parse_or_zero(feature_set).has_operation_fail_counts()
            && !self.feature_set.has_schema_4_0();
        let health_scores = &self.options.health_scores;
        let counts = failure_attrs(attrs, "fail-count", name, unique, legacy);
        let count = counts
            .filter_map(|(_, value)| parse_score_with(value, health_scores))
            .fold(0, add_scores);
        let times = failure_attrs(attrs, "last-failure", name, unique, legacy);
        let last = times.filter_map(|(_, value)| integer(value)).max().unwrap_or(0).max(0);
        FailCount { count, last }
    }

    /// [SCHED-114] The fail count without the operations that have `on-fail=ignore`, or `None` if no
    /// such operation has a count.
    pub fn failures_not_ignored(&mut self, node: NodeIdx, rsc: RscIdx) -> Option<i32> {
        let (def, unique) = (Arc::clone(&self[rsc].def), self[rsc].is(RscFlags::UNIQUE));
        let name = self[rsc].history_name.as_deref().unwrap_or(&self[rsc].id);
        let name = if unique { name } else { clone_strip(name) };
        let counts = failure_attrs(&self[node].attrs, "fail-count", name, unique, false);
        let counts = Vec::from_iter(counts.filter_map(|(suffix, value)| {
            let (task, interval) = suffix.strip_prefix('#')?.rsplit_once('_')?;
            Some((Task::from(task), interval.parse().ok()?, parse_score(value)?))
        }));
        let (ignored, others): (Vec<_>, Vec<_>) =
            counts.iter().partition(|(task, interval_ms, _)| {
                let config = def.op(task, *interval_ms, true);
                if config.is_none() && self.was_ignored(node, rsc, task, *interval_ms) {
                    return true;
                }
                let meta = self.op_meta(rsc, Some(node), task, *interval_ms, config);
                let configured = get_attr(&meta, "on-fail");
                self.parse_on_fail(rsc, task, *interval_ms, configured) == OnFail::Ignore
            });
        (!ignored.is_empty()).then(|| others.iter().map(|(.., count)| *count).fold(0, add_scores))
    }

    /// [SCHED-131] Whether a deleted operation has failed on a node with `on-fail=ignore`.
    fn was_ignored(&self, node: NodeIdx, rsc: RscIdx, task: &Task, interval_ms: u32) -> bool {
        let name = self.name_in_history(rsc);
        let histories = self.histories.for_resource(&self[node].name, &name);
        histories.flat_map(RscHistory::entries).any(|id| {
            let entry = &self.histories[id];
            (entry.task.as_ref(), entry.interval_ms) == (Some(task), interval_ms)
                && self.recorded_on_fail(rsc, id) == Some(OnFail::Ignore)
        })
    }

    /// Whether the failed operation has `on-fail=block`, so that its failure must not expire.
    fn failure_blocks(&self, node: NodeIdx, rsc: RscIdx, entry: Option<EntryId>) -> bool {
        let resource = &self[rsc];
        if resource.kind() != ResourceKind::Primitive {
            return false;
        }
        let name = clone_strip(&resource.id);
        let blocking = resource.def.ops.iter().filter(|op| op.attr("on-fail") == Some("block"));
        for op in blocking {
            let matches = match entry {
                Some(entry) => is_failure_of(name, op, &self.histories[entry]),
                None => {
                    let histories = self.histories.for_resource(&self[node].name, name);
                    let mut entries = histories.flat_map(RscHistory::entries);
                    entries.any(|entry| {
                        let entry = &self.histories[entry];
                        entry.task == op.name
                            && entry.interval_ms == op.interval_ms
                            && is_failure_of(name, op, entry)
                    })
                }
            };
            if matches {
                return true;
            }
        }
        false
    }

    /// The numbers of resource instances: disabled, blocked, and in total.
    pub fn count_instances(&self) -> (usize, usize, usize) {
        let mut counts = (0, 0, 0);
        for rsc in &self.top_level {
            self.count_in(*rsc, &mut counts);
        }
        counts
    }

    fn count_in(&self, rsc: RscIdx, counts: &mut (usize, usize, usize)) {
        let resource = &self[rsc];
        let parts: Vec<RscIdx> = match resource.as_bundle() {
            Some(bundle) => bundle
                .replicas
                .iter()
                .flat_map(|r| [r.ip, r.child, Some(r.container), r.remote])
                .flatten()
                .collect(),
            None => resource.children.clone(),
        };
        if !parts.is_empty() {
            parts.iter().for_each(|part| self.count_in(*part, counts));
        } else if !resource.is(RscFlags::REMOVED) || resource.role > Role::Stopped {
            counts.0 += usize::from(self.is_disabled(rsc));
            counts.1 += usize::from(resource.is(RscFlags::BLOCKED));
            counts.2 += 1;
        }
    }

    fn health_attrs(&self, node: NodeIdx) -> impl Iterator<Item = &str> {
        let from = (Bound::Included("#health"), Bound::Unbounded);
        let attrs = self[node].attrs.range::<str, _>(from);
        attrs.take_while(|(name, _)| name.starts_with("#health")).map(|(_, value)| &**value)
    }

    /// The sum of a node's `#health` attributes, plus `node-health-base` if the strategy is
    /// `progressive`.
    pub fn health_sum(&self, node: NodeIdx) -> i32 {
        let base = if self.options.health == HealthStrategy::Progressive {
            self.options.health_base
        } else {
            0
        };
        let attrs = self.health_attrs(node);
        attrs
            .filter_map(|value| parse_score_with(value, &self.options.health_scores))
            .fold(base, |sum, score| add_scores(score, sum))
    }

    /// Whether the node health strategy alone keeps resources off a node.
    pub fn is_excluded_by_health(&self, node: NodeIdx) -> bool {
        match self.options.health {
            HealthStrategy::MigrateOnRed => self.health(node) < 0,
            HealthStrategy::OnlyGreen => self.health(node) <= 0,
            HealthStrategy::None | HealthStrategy::Progressive | HealthStrategy::Custom => false,
        }
    }

    /// A node's health for status output: negative for red, 0 for yellow, and positive for green.
    pub fn health(&self, node: NodeIdx) -> i32 {
        if self.options.health == HealthStrategy::None {
            return 1;
        }
        let health_scores = &self.options.health_scores;
        let mut health = 1;
        let attrs = self.health_attrs(node);
        for value in attrs {
            if value.eq_ignore_ascii_case("red") {
                return -1;
            } else if value.eq_ignore_ascii_case("yellow") {
                health = 0;
                continue;
            }
            let score = parse_score_with(value, health_scores).unwrap_or(0);
            if score <= health_scores.red {
                return -1;
            } else if score <= health_scores.yellow && health_scores.yellow != health_scores.green {
                health = 0;
            }
        }
        health
    }
}

/// Whether a history entry records a failure of this configured operation.
fn is_failure_of(rsc: &str, op: &OpConfig, entry: &HistoryEntry) -> bool {
    let Some(name) = op.name.as_ref() else { return false };
    let task = entry.task.clone().unwrap_or_default();
    if op.interval_ms != entry.interval_ms || !name.eq_ignore_case(&task) {
        return false;
    }
    let id = entry.id().unwrap_or_default();
    if id.eq_ignore_ascii_case(&last_failure_id(rsc)) {
        return true;
    }
    id.eq_ignore_ascii_case(&op_key(rsc, name, op.interval_ms))
        && entry.rc.unwrap_or(0) != entry.target_rc()
}
