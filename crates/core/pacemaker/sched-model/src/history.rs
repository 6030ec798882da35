//! What has been done on the nodes, as the status section tells it.

mod read;

use std::cell::OnceCell;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use cib_status::{ClaimEntry, OwedNotification};
use pcmk_types::key::{key_of_magic, parse_transition_key};
use pcmk_types::{ExecStatus, ocf};
use pcmk_types::{FeatureSet, Task};

use crate::attributes::{AttrSets, Element};
use crate::sort::merge_sort;

pub use read::read;

/// The attributes that name a resource's agent.
const AGENT_ATTRS: [&str; 3] = ["type", "class", "provider"];
type Agent = Arc<[Option<Box<str>>; AGENT_ATTRS.len()]>;

/// An entry's place in the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntryId(u32);

/// One operation and how it ended. Texts stay where they stand in the document: of most
/// entries hardly one is looked at.
#[derive(Debug, Clone)]
pub struct Entry {
    element: Element,
    /// What was done.
    pub task: Option<Task>,
    /// Its interval in milliseconds.
    pub interval_ms: u32,
    /// Its number on the node, -1 for none.
    pub call_id: i32,
    /// How its execution ended.
    pub status: Option<ExecStatus>,
    /// The exit status.
    pub rc: Option<i32>,
    /// When the result changed last, in seconds since the epoch.
    pub last_change: Option<i64>,
    /// The digest of parameters that need a restart is another from now on, so that the
    /// operation is set up anew.
    pub is_outdated: bool,
    pub(crate) has_id: bool,
    pub(crate) is_last_failure: bool,
    target_rc: i32,
}

macro_rules! texts {
    ($($(#[$doc:meta])* $name:ident: $attr:literal),+ $(,)?) => {
        impl Entry {
            $($(#[$doc])* pub fn $name(&self) -> Option<&str> { self.element.get().attr($attr) })+
        }
    };
}

texts! {
    /// Id of the entry.
    id: "id",
    /// Its number as written.
    call_id_text: "call-id",
    /// The key of the operation.
    key: "operation_key",
    /// The key of the transition.
    transition_key: "transition-key",
    /// Status, exit status and key of the transition.
    magic: "transition-magic",
    /// Why it failed.
    exit_reason: "exit-reason",
    /// The node it says it was on.
    on_node: "on_node",
    /// From where a migration went.
    migrate_source: "migrate_source",
    /// To where a migration went.
    migrate_target: "migrate_target",
    /// The feature set of who wrote it.
    feature_set: "crm_feature_set",
    /// Digest of all parameters.
    digest: "op-digest",
    /// Digest of the parameters that are not private.
    secure_digest: "op-secure-digest",
    /// The names of the parameters that need a restart.
    force_restart: "op-force-restart",
    /// The names of the private parameters.
    secure_params: "op-secure-params",
}

impl Entry {
    /// The key of the operation, or the id where it has none.
    pub fn history_key(&self) -> Option<&str> {
        self.key().or_else(|| self.id())
    }

    /// The claim that this entry stands for. Only a probe that expects an active resource can.
    pub fn claim(&self) -> Option<ClaimEntry> {
        let is_candidate = self.call_id == -1 && self.target_rc != ocf::NOT_RUNNING;
        is_candidate.then(|| cib_status::Entry(self.element.get()).claim())?
    }

    /// The time to show for this entry. The planner may have advanced [`Entry::last_change`].
    pub fn recorded_change(&self) -> Option<i64> {
        let recorded = self.element.get().attr(cib_status::RECORDED_TIME);
        recorded.and_then(|time| time.parse().ok()).or(self.last_change)
    }

    /// Digest of the parameters that need a restart.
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
        let ends_it = |other: cib_status::Entry<'_>| {
            if other.is_recurring() {
                other.key() == failure.key() && other.changed_s() > failure.changed_s()
            } else {
                other.call_id() > failure.call_id()
            }
        };
        let history = failure.0.parent().filter(|_| self.is_last_failure && self.interval_ms > 0);
        history.is_some_and(|history| !cib_status::History(history).entries().any(ends_it))
    }

    /// Whether it looked for the resource once.
    pub fn is_probe(&self) -> bool {
        self.task == Some(Task::Monitor) && self.interval_ms == 0
    }

    /// Whether it is a probe whose failure means no more than that nothing runs there.
    pub fn is_masked_probe(&self) -> bool {
        self.is_probe()
            && (matches!(self.rc, Some(ocf::NOT_INSTALLED | ocf::INVALID_PARAM))
                || self.status == Some(ExecStatus::NotInstalled))
    }

    /// The exit status that was expected, -1 where nobody said.
    pub fn target_rc(&self) -> i32 {
        self.target_rc
    }
}

/// The history of a resource on a node.
#[derive(Debug, Clone)]
pub struct RscHistory {
    /// The name of the resource.
    pub id: Option<Arc<str>>,
    agent: Agent,
    element: Element,
    /// Its entries, which lie side by side.
    entries: Range<u32>,
    pub(crate) owes_notifications: bool,
}

impl RscHistory {
    /// The names and values of the attributes that identify the agent.
    pub fn agent(&self) -> impl Iterator<Item = (&'static str, Option<&str>)> {
        AGENT_ATTRS.into_iter().zip(self.agent.iter().map(Option::as_deref))
    }

    /// An attribute of the element.
    pub fn attr(&self, name: &str) -> Option<&str> {
        self.element.get().attr(name)
    }

    /// The attributes of the element.
    pub fn attrs(&self) -> impl Iterator<Item = ha_xml::Attr<'_>> {
        self.element.get().attrs()
    }

    /// The post-notifications that the instance is waiting for.
    pub fn owed_notifications(&self) -> impl Iterator<Item = OwedNotification<'_>> {
        cib_status::History(self.element.get()).owed_notifications()
    }

    /// Its entries.
    pub fn entries(&self) -> impl DoubleEndedIterator<Item = EntryId> + ExactSizeIterator + use<> {
        self.entries.clone().map(EntryId)
    }
}

/// The state of a node.
#[derive(Debug, Clone)]
pub struct NodeState {
    /// The node's id.
    pub id: Option<Arc<str>>,
    /// The node's name.
    pub name: Option<Arc<str>>,
    /// Attributes of the element.
    pub attrs: Vec<(Arc<str>, Arc<str>)>,
    /// Transient attributes.
    pub transient: AttrSets,
    /// Transient capacities.
    pub utilization: AttrSets,
    /// The history of its resources.
    pub resources: Vec<RscHistory>,
}

impl NodeState {
    /// An attribute of the element.
    pub fn attr(&self, name: &str) -> Option<&str> {
        self.attrs.iter().find(|(n, _)| &**n == name).map(|(_, v)| &**v)
    }
}

/// An operation that failed, to be told of.
#[derive(Debug, Clone)]
pub struct FailedOp {
    /// As it is in the history.
    pub entry: Entry,
    /// The node.
    pub node: Arc<str>,
    /// The resource.
    pub rsc: Arc<str>,
}

/// Histories by name of the node and of the resource: state and place in it.
type ByName = BTreeMap<(Arc<str>, Arc<str>), Vec<(usize, usize)>>;

/// The whole history.
#[derive(Debug, Clone, Default)]
pub struct Histories {
    entries: Vec<Entry>,
    /// The nodes' states.
    pub states: Vec<NodeState>,
    /// Made for the first who asks: most clusters have no migration to look into.
    by_name: OnceCell<ByName>,
    feature_set: FeatureSet,
}

impl std::ops::Index<EntryId> for Histories {
    type Output = Entry;
    fn index(&self, at: EntryId) -> &Entry {
        &self.entries[at.0 as usize]
    }
}

impl std::ops::IndexMut<EntryId> for Histories {
    fn index_mut(&mut self, at: EntryId) -> &mut Entry {
        &mut self.entries[at.0 as usize]
    }
}

impl Histories {
    /// The history of a resource on a node, by their names.
    pub fn of(&self, node: &str, rsc: &str) -> impl Iterator<Item = &RscHistory> {
        let key = (Arc::from(node), Arc::from(rsc));
        let by_name = self.by_name.get_or_init(|| self.named());
        let places = by_name.get(&key).map_or(&[][..], |places| &places[..]);
        places.iter().map(|(state, at)| &self.states[*state].resources[*at])
    }

    fn named(&self) -> ByName {
        let mut by_name = ByName::new();
        for (at, state) in self.states.iter().enumerate() {
            for (place, rsc) in state.resources.iter().enumerate() {
                if let (Some(node), Some(rsc)) = (&state.name, &rsc.id) {
                    let key = (Arc::clone(node), Arc::clone(rsc));
                    by_name.entry(key).or_default().push((at, place));
                }
            }
        }
        by_name
    }

    /// The entry of a resource on a node that fits, if it is the only one.
    pub fn find(&self, node: &str, rsc: &str, fits: impl Fn(&Entry) -> bool) -> Option<EntryId> {
        let entries = self.of(node, rsc).flat_map(RscHistory::entries);
        let mut fitting = entries.filter(|entry| fits(&self[*entry]));
        fitting.next().filter(|_| fitting.next().is_none())
    }

    /// Entries in the order in which they happened.
    pub fn sorted(&self, entries: impl DoubleEndedIterator<Item = EntryId>) -> Vec<EntryId> {
        let latest_first: Vec<EntryId> = entries.rev().collect();
        if latest_first.len() < 2 {
            return latest_first;
        }
        merge_sort(&latest_first, &mut |a, b| self.compare(a, b, true))
    }

    /// Which of two entries is newer.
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

    /// Which entries tell of the present: the last start, and the last stop, by place.
    pub fn active_range(&self, sorted: &[EntryId]) -> (i64, i64) {
        let (mut start, mut stop) = (-1_i64, -1_i64);
        let (mut monitor, mut promotion) = (-1_i64, -1_i64);
        for (at, entry) in (0_i64..).zip(sorted) {
            let entry = &self[*entry];
            let is_active = matches!(entry.rc, Some(ocf::OK | ocf::PROMOTED));
            match entry.task.as_ref().map(Task::to_lowercase) {
                Some(Task::Stop) if entry.status == Some(ExecStatus::Done) => stop = at,
                Some(Task::Start | Task::MigrateFrom) => start = at,
                Some(Task::Monitor) if monitor <= stop && is_active => monitor = at,
                Some(Task::Promote | Task::Demote) => promotion = at,
                _ => {}
            }
        }
        if start == -1 {
            start = if promotion == -1 { monitor } else { promotion };
        }
        (start, stop)
    }
}

/// Which of two entries is newer by the transitions that made them; used while one of
/// them is under way.
fn compare_transitions(a: &Entry, b: &Entry) -> Ordering {
    let of = |entry: &Entry| -> Option<(i64, String)> {
        let key = key_of_magic(entry.magic()?)?;
        let (_, transition, _, uuid) = parse_transition_key(key)?;
        Some((transition, uuid.to_ascii_lowercase()))
    };
    let (Some((a_id, a_uuid)), Some((b_id, b_uuid))) = (of(a), of(b)) else {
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
    } else if (a_id >= 0 && a_id < b_id) || b_id == -1 {
        Ordering::Less
    } else {
        Ordering::Greater
    }
}
