//! The node states and resource histories of the CIB's status section.

mod read;

use std::cell::OnceCell;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use cib_status::{ClaimEntry, OwedNotification, Recovery};
use pcmk_types::key::{compare_transition_numbers, key_of_magic, parse_transition_key};
use pcmk_types::{ExecStatus, ocf};
use pcmk_types::{FeatureSet, Task};

use crate::attributes::{AttrSets, SharedElement};
use crate::sort::merge_sort;

pub use read::read;

/// The attributes that name a resource's agent.
const AGENT_ATTRS: [&str; 3] = ["type", "class", "provider"];
type AgentAttrs = Arc<[Option<Box<str>>; AGENT_ATTRS.len()]>;

/// The index of a [`HistoryEntry`] in [`Histories`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntryId(u32);

/// An `lrm_rsc_op` element: one operation and its result.
///
/// String attributes are read from the document on demand, because few are ever needed.
#[derive(Debug, Clone)]
pub struct HistoryEntry {
    element: SharedElement,
    pub task: Option<Task>,
    pub interval_ms: u32,
    /// The executor's call ID, or -1 if the operation is pending or has none.
    pub call_id: i32,
    /// The execution status (`op-status`).
    pub status: Option<ExecStatus>,
    /// The agent's exit status (`rc-code`).
    pub rc: Option<i32>,
    /// When the result last changed, in seconds since the epoch.
    pub last_change: Option<i64>,
    /// Whether [`HistoryEntry::restart_digest`] returns a value that never matches, so that the
    /// operation is rescheduled after its failure has expired.
    pub is_outdated: bool,
    pub(crate) has_id: bool,
    /// Whether this is the entry `ID_last_failure_0`.
    pub is_last_failure: bool,
    target_rc: i32,
}

macro_rules! string_attrs {
    ($($(#[$doc:meta])* $name:ident: $attr:literal),+ $(,)?) => {
        impl HistoryEntry {
            $($(#[$doc])* pub fn $name(&self) -> Option<&str> { self.element.get().attr($attr) })+
        }
    };
}

string_attrs! {
    id: "id",
    /// The call ID as written, for output.
    call_id_text: "call-id",
    /// The operation key, such as `web_monitor_10000`.
    key: "operation_key",
    /// Identifies the transition and the action that requested the operation.
    transition_key: "transition-key",
    /// The execution status, the exit status and the transition key in one string.
    magic: "transition-magic",
    /// The agent's explanation of a failure.
    exit_reason: "exit-reason",
    /// The node that executed the operation. Old versions did not record it.
    on_node: "on_node",
    migrate_source: "migrate_source",
    migrate_target: "migrate_target",
    /// The feature set of the controller that recorded the entry.
    feature_set: "crm_feature_set",
    /// The digest of all parameters.
    digest: "op-digest",
    /// The digest without the private parameters.
    secure_digest: "op-secure-digest",
    /// The names of the parameters that cannot be reloaded, each enclosed in spaces.
    force_restart: "op-force-restart",
    /// The names of the private parameters, each enclosed in spaces.
    secure_params: "op-secure-params",
}

impl HistoryEntry {
    /// The operation key, or the entry's ID if it has none.
    pub fn history_key(&self) -> Option<&str> {
        self.key().or_else(|| self.id())
    }

    /// The claim that this entry represents. Only a pending probe that expects an active resource
    /// can be one.
    pub fn claim(&self) -> Option<ClaimEntry> {
        let is_candidate = self.call_id == -1 && self.target_rc != ocf::NOT_RUNNING;
        is_candidate.then(|| cib_status::Entry(self.element.get()).claim())?
    }

    /// Whether the operation has had no result. [LRM-21] A failing monitor has had one, although
    /// its entry does not show it.
    pub fn is_pending(&self) -> bool {
        let failing = || self.element.get().attr(cib_status::FAILING_CALL);
        self.status == Some(ExecStatus::Pending)
            && failing().is_none_or(|call| Some(call) != self.call_id_text())
    }

    /// [LRM-19] What the node has done about this entry, if it is the last failure.
    pub(crate) fn recovery(&self) -> Option<Recovery> {
        let history = self.element.get().parent().filter(|_| self.is_last_failure)?;
        Recovery::read(history.attr(cib_status::RECOVERED)?, self.call_id, self.recorded_change()?)
    }

    /// [LRM-19] Whether this is a failure that has ended, whatever its `on-fail`.
    pub(crate) fn is_recovered(&self) -> bool {
        self.recovery() >= Some(Recovery::Complete)
    }

    /// [LRM-19] Whether this is a failure after which its node has started the resource again.
    pub(crate) fn is_restarted(&self) -> bool {
        self.recovery() == Some(Recovery::Restarted)
    }

    /// [LRM-19] Whether this is a failure that shows neither parameters nor an active monitor.
    pub fn is_superseded(&self) -> bool {
        self.is_recovered() || self.interval_ms > 0 && self.recovery().is_some()
    }

    /// The time to show for this entry. The planner may have advanced
    /// [`HistoryEntry::last_change`].
    pub fn recorded_change(&self) -> Option<i64> {
        let recorded = self.element.get().attr(cib_status::RECORDED_TIME);
        recorded.and_then(|time| time.parse().ok()).or(self.last_change)
    }

    /// The digest of the parameters that cannot be reloaded.
    pub fn restart_digest(&self) -> Option<&str> {
        if self.is_outdated {
            return Some("calculated-failure-timeout");
        }
        self.element.get().attr("op-restart-digest")
    }

    /// [SCHED-31] Whether this is an expired failure of a recurring operation. The executor reports
    /// only changes, so the operation must be requested again to show whether it still fails.
    pub(crate) fn repeats_after_expiry(&self) -> bool {
        self.is_outdated
            && !sansio::mutant::active("SCHED-31/remove")
            && !(sansio::mutant::active("SCHED-31/weaken") && self.rc == Some(ocf::NOT_RUNNING))
    }

    /// Whether this is a failed recurring operation that has not succeeded since, and that no
    /// other action has followed.
    pub(crate) fn is_still_failing(&self) -> bool {
        let failure = cib_status::Entry(self.element.get());
        let supersedes = |other: cib_status::Entry<'_>| {
            if other.is_recurring() {
                other.key() == failure.key() && other.changed_s() > failure.changed_s()
            } else {
                other.call_id() > failure.call_id()
            }
        };
        let history = failure.0.parent().filter(|_| self.is_last_failure && self.interval_ms > 0);
        history.is_some_and(|history| !cib_status::History(history).entries().any(supersedes))
    }

    /// [CLAIM-17] Whether this is a failure of an instance that may still be promoted.
    pub(crate) fn has_failed_while_promoted(&self) -> bool {
        cib_status::Entry(self.element.get()).has_failed_while_promoted()
    }

    /// [CLAIM-17] Whether this is the failed stop of an instance that is known not to be promoted.
    pub(crate) fn is_stop_after_demotion(&self) -> bool {
        cib_status::Entry(self.element.get()).is_stop_after_demotion()
    }

    /// [SCHED-131] The `on-fail` with which the action has failed, if its node has recorded it.
    pub(crate) fn on_fail(&self) -> Option<&str> {
        cib_status::Entry(self.element.get()).on_fail()
    }

    /// The number of the transition that requested the operation, and the UUID of its DC.
    fn transition(&self) -> Option<(i64, String)> {
        let (_, transition, _, uuid) = parse_transition_key(key_of_magic(self.magic()?)?)?;
        Some((transition, uuid.to_ascii_lowercase()))
    }

    pub fn is_probe(&self) -> bool {
        self.task == Some(Task::Monitor) && self.interval_ms == 0
    }

    /// Whether this is a valid, completed probe that expected and found "not running".
    fn is_inactive_probe(&self) -> bool {
        self.is_probe()
            && self.status == Some(ExecStatus::Done)
            && self.rc == Some(ocf::NOT_RUNNING)
            && self.target_rc == ocf::NOT_RUNNING
            && self.has_id
            && !self.is_last_failure
    }

    /// Whether this is a probe whose failure is treated as "not running", because the agent is not
    /// installed or rejects the parameters.
    pub fn is_masked_probe(&self) -> bool {
        self.is_probe()
            && (matches!(self.rc, Some(ocf::NOT_INSTALLED | ocf::INVALID_PARAM))
                || self.status == Some(ExecStatus::NotInstalled))
    }

    /// The expected exit status, or -1 if the entry has no valid transition key.
    pub fn target_rc(&self) -> i32 {
        self.target_rc
    }
}

/// An `lrm_resource` element: the history of one resource on one node.
#[derive(Debug, Clone)]
pub struct RscHistory {
    pub id: Option<Arc<str>>,
    agent: AgentAttrs,
    element: SharedElement,
    /// The indices of the entries, which are contiguous in [`Histories`].
    entries: Range<u32>,
    pub(crate) owes_notifications: bool,
    /// Whether the only content is a completed probe that expected and found "not running".
    pub(crate) is_inactive_probe: bool,
    subject: usize,
}

impl RscHistory {
    /// A number below [`Histories::subject_count`]. Histories with the same number have the same ID
    /// and agent, so a result that depends only on those can be reused between nodes.
    #[inline]
    pub fn subject(&self) -> usize {
        self.subject
    }

    /// The names and values of the attributes that identify the agent.
    pub fn agent(&self) -> impl Iterator<Item = (&'static str, Option<&str>)> {
        AGENT_ATTRS.into_iter().zip(self.agent.iter().map(Option::as_deref))
    }

    pub fn attr(&self, name: &str) -> Option<&str> {
        self.element.get().attr(name)
    }

    pub fn attrs(&self) -> impl Iterator<Item = ha_xml::Attr<'_>> {
        self.element.get().attrs()
    }

    /// See [`cib_status::History::is_lost_probe`].
    pub(crate) fn is_lost_probe(&self) -> bool {
        cib_status::History(self.element.get()).is_lost_probe()
    }

    /// The post-notifications that the instance is waiting for.
    pub fn owed_notifications(&self) -> impl Iterator<Item = OwedNotification<'_>> {
        cib_status::History(self.element.get()).owed_notifications()
    }

    pub fn entries(&self) -> impl DoubleEndedIterator<Item = EntryId> + ExactSizeIterator + use<> {
        self.entries.clone().map(EntryId)
    }
}

/// A `node_state` element.
#[derive(Debug, Clone)]
pub struct NodeState {
    pub id: Option<Arc<str>>,
    pub name: Option<Arc<str>>,
    /// All XML attributes, such as `in_ccm`, `crmd` and `join`.
    pub attrs: Vec<(Arc<str>, Arc<str>)>,
    /// The transient node attributes.
    pub transient: AttrSets,
    /// The transient utilization attributes.
    pub utilization: AttrSets,
    pub resources: Vec<RscHistory>,
}

impl NodeState {
    pub fn attr(&self, name: &str) -> Option<&str> {
        self.attrs.iter().find(|(n, _)| &**n == name).map(|(_, v)| &**v)
    }
}

/// A failed operation, as status output lists it.
#[derive(Debug, Clone)]
pub struct FailedOp {
    pub entry: HistoryEntry,
    pub node: Arc<str>,
    pub rsc: Arc<str>,
}

/// Maps a node name and a resource ID to indices into `states` and into that state's `resources`.
type ByName = BTreeMap<(Arc<str>, Arc<str>), Vec<(usize, usize)>>;

/// The parsed status section.
#[derive(Debug, Clone, Default)]
pub struct Histories {
    entries: Vec<HistoryEntry>,
    pub states: Vec<NodeState>,
    /// Built on first use, because most clusters have no migration that needs it.
    by_name: OnceCell<ByName>,
    feature_set: FeatureSet,
    subject_count: usize,
}

impl std::ops::Index<EntryId> for Histories {
    type Output = HistoryEntry;
    fn index(&self, at: EntryId) -> &HistoryEntry {
        &self.entries[at.0 as usize]
    }
}

impl std::ops::IndexMut<EntryId> for Histories {
    fn index_mut(&mut self, at: EntryId) -> &mut HistoryEntry {
        &mut self.entries[at.0 as usize]
    }
}

impl Histories {
    /// The size of a table that is indexed by [`RscHistory::subject`].
    pub fn subject_count(&self) -> usize {
        self.subject_count
    }

    /// The histories of a resource on a node, by their names. A valid CIB has at most one.
    pub fn for_resource(&self, node: &str, rsc: &str) -> impl Iterator<Item = &RscHistory> {
        let key = (Arc::from(node), Arc::from(rsc));
        let by_name = self.by_name.get_or_init(|| self.build_index());
        let positions = by_name.get(&key).map_or(&[][..], |positions| &positions[..]);
        positions.iter().map(|(state, at)| &self.states[*state].resources[*at])
    }

    fn build_index(&self) -> ByName {
        let mut by_name = ByName::new();
        for (state_index, state) in self.states.iter().enumerate() {
            for (position, rsc) in state.resources.iter().enumerate() {
                if let (Some(node), Some(rsc)) = (&state.name, &rsc.id) {
                    let key = (Arc::clone(node), Arc::clone(rsc));
                    by_name.entry(key).or_default().push((state_index, position));
                }
            }
        }
        by_name
    }

    /// The matching entry of a resource on a node, or `None` unless exactly one matches.
    pub fn find(
        &self,
        node: &str,
        rsc: &str,
        is_match: impl Fn(&HistoryEntry) -> bool,
    ) -> Option<EntryId> {
        let entries = self.for_resource(node, rsc).flat_map(RscHistory::entries);
        let mut matching = entries.filter(|entry| is_match(&self[*entry]));
        matching.next().filter(|_| matching.next().is_none())
    }

    /// Sorts entries of one node from oldest to newest.
    pub fn sorted(&self, entries: impl DoubleEndedIterator<Item = EntryId>) -> Vec<EntryId> {
        let latest_first: Vec<EntryId> = entries.rev().collect();
        if latest_first.len() < 2 {
            return latest_first;
        }
        merge_sort(&latest_first, &mut |a, b| self.compare(a, b, true))
    }

    /// Compares two entries by age; the newer one is greater. This is not a total order.
    ///
    /// Call IDs decide on the same node, times between nodes, and transition numbers if one entry
    /// is pending. `same_node` is assumed for old entries that do not name their node.
    pub fn compare(&self, one: EntryId, two: EntryId, same_node: bool) -> Ordering {
        let (a, b) = (&self[one], &self[two]);
        let same_node = match (a.on_node(), b.on_node()) {
            (Some(x), Some(y)) => x.eq_ignore_ascii_case(y),
            (x, y) if self.feature_set.drops_pacemaker_1_status() => x == y,
            _ => same_node,
        };
        if same_node && a.id() == b.id() {
            return Ordering::Equal;
        }
        if a.call_id == -1 && b.call_id == -1 {
            Ordering::Equal
        } else if same_node && a.call_id >= 0 && a.call_id < b.call_id {
            Ordering::Less
        } else if same_node && b.call_id >= 0 && a.call_id > b.call_id {
            Ordering::Greater
        } else if a.call_id >= 0 && b.call_id >= 0 && (!same_node || a.call_id == b.call_id) {
            let (x, y) = (a.last_change.unwrap_or(-1), b.last_change.unwrap_or(-1));
            if x >= 0 && x < y {
                Ordering::Less
            } else if y >= 0 && x > y {
                Ordering::Greater
            } else {
                Ordering::Equal
            }
        } else {
            compare_transitions(a, b)
        }
    }

    /// [MIGRATE-2] Whether `one` is newer than `two`. The clocks of two nodes may differ, and count
    /// whole seconds, so the order of one DC's transitions takes precedence between nodes. A
    /// recurring monitor keeps its first transition, which says nothing about its latest result.
    ///
    /// Only the caller knows whether the node is the same: a remote node's entries name its host.
    pub fn is_requested_after(&self, one: EntryId, two: EntryId, same_node: bool) -> bool {
        let (a, b) = (&self[one], &self[two]);
        let shares_host = !same_node && a.on_node().is_some() && a.on_node() == b.on_node();
        match self.transition_order(one, two) {
            Some(order) if !same_node && order.is_ne() => order.is_gt(),
            _ if shares_host && a.call_id.min(b.call_id) >= 0 => a.last_change > b.last_change,
            _ => self.compare(one, two, same_node).is_gt(),
        }
    }

    /// The order of the transitions of two one-shot actions, if one DC has requested both.
    pub(crate) fn transition_order(&self, one: EntryId, two: EntryId) -> Option<Ordering> {
        let (a, b) = (&self[one], &self[two]);
        let ((x, dc), (y, other_dc)) = a.transition().zip(b.transition())?;
        let is_comparable =
            a.interval_ms == 0 && b.interval_ms == 0 && dc == other_dc && x.min(y) >= 0;
        is_comparable.then(|| compare_transition_numbers(x, y))
    }

    /// The positions in `sorted` of the last start and of the last completed stop, or -1 for none.
    /// Without a start, the last promotion, demotion or successful monitor counts as one.
    ///
    /// [MIGRATE-3] With `is_planned`, a promotion or demotion also supersedes a `migrate_from`,
    /// because its entry may have replaced those of a stop and a start.
    pub fn active_range(&self, sorted: &[EntryId], is_planned: bool) -> (i64, i64) {
        let mut has_migrated = false;
        let (mut start, mut stop) = (-1_i64, -1_i64);
        let (mut monitor, mut promotion) = (-1_i64, -1_i64);
        for (at, entry) in (0_i64..).zip(sorted) {
            let entry = &self[*entry];
            let is_active = matches!(entry.rc, Some(ocf::OK | ocf::PROMOTED));
            match entry.task.as_ref().map(Task::to_lowercase) {
                Some(Task::Stop) if entry.status == Some(ExecStatus::Done) => stop = at,
                Some(Task::Start) => (start, has_migrated) = (at, false),
                Some(Task::MigrateFrom) => (start, has_migrated) = (at, true),
                Some(Task::Monitor) if monitor <= stop && is_active => monitor = at,
                Some(Task::Promote | Task::Demote) => promotion = at,
                _ => {}
            }
        }
        if start == -1 {
            start = if promotion == -1 { monitor } else { promotion };
        } else if has_migrated && is_planned {
            start = start.max(promotion);
        }
        (start, stop)
    }
}

/// Compares two entries, of which one is pending, by the transitions that requested them.
fn compare_transitions(a: &HistoryEntry, b: &HistoryEntry) -> Ordering {
    let (Some((a_id, a_uuid)), Some((b_id, b_uuid))) = (a.transition(), b.transition()) else {
        return Ordering::Equal;
    };
    if a_uuid != b_uuid || a_id == b_id {
        if b.call_id == -1 {
            Ordering::Less
        } else if a.call_id == -1 {
            Ordering::Greater
        } else {
            Ordering::Equal
        }
    } else if (a_id >= 0 && compare_transition_numbers(a_id, b_id).is_lt()) || b_id == -1 {
        Ordering::Less
    } else {
        Ordering::Greater
    }
}
