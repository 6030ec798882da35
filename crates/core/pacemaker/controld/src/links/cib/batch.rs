//! [CTRL-57] Combines the history entries of concurrent probes and monitors into one CIB update.
//!
//! Every node applies every update, and probes grow with the product of nodes and resources.

use std::time::Duration;

use ha_xml::{Document, NodeRef};
use pcmk_types::{Task, ocf};
use sansio::{Mono, Now};

/// How long a pending entry waits for the result that makes it unnecessary.
const PENDING_DELAY: Duration = Duration::from_millis(250);
/// How long a result waits for the other monitors of its batch.
const RESULT_DELAY: Duration = Duration::from_millis(25);
/// How long the entry of a probe waits while more probes are queued, in a small cluster.
const QUEUE_DELAY: Duration = Duration::from_secs(1);
/// This many probe results, each within [`SURGE_GAP`] of the previous one, begin a surge.
const SURGE_PROBES: u32 = 8;
const SURGE_GAP: Duration = Duration::from_millis(1000);
/// During a surge, all nodes send their batches at the same ticks of the wall clock. One token
/// rotation then carries them all, and each daemon wakes up once.
const TICK_PER_NODE: Duration = Duration::from_micros(2500);
/// Keeps an update and its notification far below the size of an IPC buffer.
const UPDATES_MAX: usize = 32;

/// The factor for the size of a batch and for the waits that fill it. The cost of a message grows
/// with the number of nodes, and so does the number of messages.
pub(crate) fn batch_scale(active_nodes: usize) -> u32 {
    u32::try_from(active_nodes / 8).unwrap_or(u32::MAX).clamp(1, 4)
}

/// The executor that requested an update, and its ID of the request.
pub(crate) type RequestId = (String, u64);

/// A `<status>` element with the history entries of one monitor or start.
#[derive(Debug)]
pub(crate) struct HistoryUpdate {
    status: Document,
    rsc: Option<String>,
}

impl HistoryUpdate {
    /// Copies an update that may be batched. `None` unless it records a monitor or a start.
    pub(crate) fn of(status: &Document) -> Option<Self> {
        let first = cib_status::Entry(entry(status)?);
        // A claim or a correction has other parts, and must not be replaced while it waits.
        let is_result = first.0.attr("crm-debug-origin") == Some("do_update_resource");
        (is_result && matches!(first.task(), Task::Monitor | Task::Start)).then(|| Self {
            status: status.snapshot(),
            rsc: resource(status).and_then(NodeRef::xml_id).map(str::to_owned),
        })
    }

    pub(super) fn status(&self) -> &Document {
        &self.status
    }

    fn is_monitor(&self) -> bool {
        self.attr("operation").map(Task::from) == Some(Task::Monitor)
    }

    fn node(&self) -> Option<&str> {
        self.status.root().child("node_state")?.xml_id()
    }

    fn has_same_resource(&self, other: &Self) -> bool {
        self.rsc == other.rsc && self.node() == other.node()
    }

    fn attr(&self, name: &str) -> Option<&str> {
        entry(&self.status)?.attr(name)
    }

    fn is_pending(&self) -> bool {
        self.attr("op-status") == Some("-1")
    }

    /// Whether an action has succeeded, or a probe has found a resource healthy or stopped.
    fn is_routine_result(&self) -> bool {
        entry(&self.status).map(cib_status::Entry).is_some_and(|entry| match entry.rc() {
            Some(ocf::OK | ocf::PROMOTED | ocf::NOT_RUNNING) if entry.is_probe() => true,
            rc => rc == entry.expected_rc(),
        })
    }

    /// Whether `later` overwrites this pending entry. The failure of a recurring monitor has
    /// another ID, and does not. Nor does the result of a reload, which is recorded as a monitor
    /// while it is pending and as a start afterwards, and so may bypass the batch.
    fn is_replaced_by(&self, later: &Self) -> bool {
        let is_same = |name: &&str| self.attr(name) == later.attr(name);
        self.is_pending() && ["id", "operation", "transition-key"].iter().all(is_same)
    }
}

#[derive(Debug, Default)]
pub(super) struct HistoryBatch {
    updates: Vec<HistoryUpdate>,
    requests: Vec<RequestId>,
    deadline: Option<Mono>,
    /// The number of consecutive probe results, and when that series ends without another.
    probes: Option<(u32, Mono)>,
    /// When the node returns its queued probes. `None` if it has none.
    pub(super) queue_deadline: Option<Mono>,
}

impl HistoryBatch {
    /// `None` if the batch is empty.
    pub(super) fn deadline(&self) -> Option<Mono> {
        self.deadline
    }

    /// Whether the batch must be sent first, because the DC has to see every result in order.
    pub(super) fn conflicts_with(&self, update: &HistoryUpdate) -> bool {
        self.updates
            .iter()
            .any(|held| held.has_same_resource(update) && !held.is_replaced_by(update))
    }

    /// Whether an update may wait in the batch. A monitor always may. A pending start never does:
    /// after a crash, it is the only sign that the resource may be active. The result of a start
    /// waits only during a surge.
    pub(super) fn accepts(&self, now: Mono, update: &HistoryUpdate) -> bool {
        update.is_monitor() || (!update.is_pending() && self.recent_probes(now) >= SURGE_PROBES)
    }

    /// Adds an update, in place of its pending entry. Afterwards, the deadline is `now` if waiting
    /// would gain nothing.
    pub(super) fn add(&mut self, now: Now, nodes: u32, update: HistoryUpdate, request: RequestId) {
        let is_pending = update.is_pending();
        let is_probe = update.is_monitor() && update.attr("interval") == Some("0");
        let is_routine = is_pending || update.is_routine_result();
        if is_probe && !is_pending {
            self.probes = Some((
                self.recent_probes(now.mono).saturating_add(1),
                now.mono + SURGE_GAP * batch_scale(nodes as usize),
            ));
        }
        self.updates.retain(|held| !held.has_same_resource(&update));
        self.updates.push(update);
        self.requests.push(request);
        let is_surge = self.recent_probes(now.mono) >= SURGE_PROBES;
        let is_bulk = is_surge || !is_probe || self.queue_deadline.is_some();
        let scale = if is_bulk && is_routine { batch_scale(nodes as usize) } else { 1 };
        let tick = if is_surge { TICK_PER_NODE * nodes * scale } else { Duration::ZERO };
        let capacity = UPDATES_MAX * batch_scale(nodes as usize).min(2) as usize;
        let delay = match () {
            () if self.updates.len() > capacity => Duration::ZERO,
            () if let Some(end) = self.queue_deadline.filter(|_| scale > 1) => end.since(now.mono),
            () if is_probe && self.queue_deadline.is_some() => QUEUE_DELAY,
            () if is_pending => PENDING_DELAY * scale,
            () if self.updates.iter().any(HistoryUpdate::is_pending) => {
                round_up(now, RESULT_DELAY * scale * scale, tick)
            }
            () => round_up(now, Duration::ZERO, tick),
        };
        let latest = now.mono + delay;
        self.deadline = Some(self.deadline.map_or(latest, |deadline| deadline.min(latest)));
    }

    fn recent_probes(&self, now: Mono) -> u32 {
        self.probes.filter(|(_, until)| now < *until).map_or(0, |(count, _)| count)
    }

    /// Empties the batch into one `<status>` element, with the requests that it combines.
    pub(super) fn take(&mut self) -> Option<(Document, Vec<RequestId>)> {
        self.deadline = None;
        let requests = std::mem::take(&mut self.requests);
        let mut updates = self.updates.drain(..);
        let mut status = updates.next()?.status;
        for update in updates {
            let state = status.root().elements().find(|state| state.xml_id() == update.node());
            let (parent, element) = match state.and_then(resource_list) {
                Some(list) => (list.id(), resource(&update.status)),
                None => (status.root().id(), update.status.root().child("node_state")),
            };
            // A batch is far too small to reach the limits of a document.
            let _ = element.map(|element| status.insert_copy(parent, None, element));
        }
        Some((status, requests))
    }
}

/// Extends a delay so that it ends at a multiple of `tick` on the wall clock.
fn round_up(now: Now, delay: Duration, tick: Duration) -> Duration {
    let end_ns = u128::from(now.wall.0.unsigned_abs()) + delay.as_nanos();
    let rest_ns = end_ns.checked_next_multiple_of(tick.as_nanos()).map_or(0, |at| at - end_ns);
    delay + Duration::from_nanos(u64::try_from(rest_ns).unwrap_or(0))
}

fn resource_list(state: NodeRef<'_>) -> Option<NodeRef<'_>> {
    state.child("lrm")?.child("lrm_resources")
}

fn resource(status: &Document) -> Option<NodeRef<'_>> {
    resource_list(status.root().child("node_state")?)?.child("lrm_resource")
}

/// The last history entry of an update. A probe with an unexpected result has two entries, and the
/// first is its copy as the last failure.
fn entry(status: &Document) -> Option<NodeRef<'_>> {
    resource(status)?.elements().last()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn update(node: &str, resource: &str, operation: &str, status: i32) -> Option<HistoryUpdate> {
        let text = format!(
            "<status><node_state id='{node}'><lrm><lrm_resources><lrm_resource id='{resource}'>\
             <lrm_rsc_op id='last' interval='0' operation='{operation}' op-status='{status}' \
             crm-debug-origin='do_update_resource'/>\
             </lrm_resource></lrm_resources></lrm></node_state></status>"
        );
        HistoryUpdate::of(&Document::parse(text.as_bytes()).unwrap())
    }

    fn add(batch: &mut HistoryBatch, node: &str, resource: &str, status: i32) {
        let update = update(node, resource, "monitor", status).unwrap();
        assert!(!batch.conflicts_with(&update));
        let now = Now { wall: sansio::Wall(3_000_000), ..Now::default() };
        batch.add(now, 8, update, (node.into(), 0));
    }

    #[test]
    fn results_replace_their_pending_entries_and_share_one_update() {
        let (mut batch, probes) = (HistoryBatch::default(), [("1", "a"), ("r", "a"), ("1", "b")]);
        probes.iter().for_each(|(node, resource)| add(&mut batch, node, resource, -1));
        assert_eq!(batch.deadline(), Some(Mono(0) + PENDING_DELAY));
        for ((node, resource), delay) in
            probes.into_iter().zip([RESULT_DELAY, RESULT_DELAY, Duration::ZERO])
        {
            add(&mut batch, node, resource, 0);
            assert_eq!(batch.deadline(), Some(Mono(0) + delay));
        }
        let (status, requests) = batch.take().unwrap();
        let text = status.to_text(ha_xml::Form::UNFORMATTED);
        let counts = ["<node_state", "<lrm_rsc_op", "-1"].map(|part| text.matches(part).count());
        assert_eq!((counts, requests.len(), batch.deadline()), ([2, 3, 0], 6, None));
    }

    #[test]
    fn the_result_of_a_reload_does_not_overtake_its_pending_entry() {
        let mut batch = HistoryBatch::default();
        add(&mut batch, "1", "a", -1);
        assert!(batch.conflicts_with(&update("1", "a", "start", 0).unwrap()));
    }

    #[test]
    fn in_a_large_cluster_only_a_failure_is_written_before_the_queue_ends() {
        let end = Mono(0) + Duration::from_secs(12);
        let mut batch = HistoryBatch { queue_deadline: Some(end), ..HistoryBatch::default() };
        for (rc, deadline) in [("7", end), ("0", end), ("1", Mono(0) + QUEUE_DELAY)] {
            let mut result = update("1", rc, "monitor", 0).unwrap();
            let entry = entry(&result.status).unwrap().id();
            result.status.set_attr(entry, "rc-code", rc).unwrap();
            batch.add(Now::default(), 32, result, ("1".into(), 0));
            assert_eq!(batch.deadline(), Some(deadline), "{rc}");
        }
    }

    #[test]
    fn a_result_is_never_replaced() {
        let mut batch = HistoryBatch::default();
        add(&mut batch, "1", "a", 0);
        assert!(batch.conflicts_with(&update("1", "a", "monitor", 0).unwrap()));
    }

    #[test]
    fn a_surge_of_probes_delays_results_until_the_tick_but_no_pending_start() {
        let mut batch = HistoryBatch::default();
        let [pending, done] = [-1, 0].map(|status| update("1", "b", "start", status).unwrap());
        for _ in 0..SURGE_PROBES {
            assert!(!batch.accepts(Mono(0), &done));
            batch.take();
            add(&mut batch, "1", "a", 0);
        }
        assert_eq!(batch.deadline(), Some(Mono(17_000_000)));
        assert!(batch.accepts(Mono(0), &done) && !batch.accepts(Mono(0), &pending));
        assert!(!batch.accepts(Mono(0) + SURGE_GAP, &done));
        assert!(update("1", "a", "stop", 0).is_none());
    }
}
