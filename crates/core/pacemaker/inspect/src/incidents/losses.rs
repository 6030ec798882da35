//! Decides which nodes were lost. In a split, each side records the loss of the other.

use std::collections::{BTreeMap, BTreeSet};

use event_journal::{Event, RingChange};

use super::entry::{CONTROLLER, COROSYNC, Entry, Fact, before, name_of, seconds};
use crate::failover::ClusterEvent;

/// The tolerance for the times at which different daemons and nodes record one membership change.
const SAME_CHANGE_MS: i64 = 1000;
/// A log does not show the last rotation of the token. It is assumed to be this much older than the
/// token timeout, which covers the time for which an idle ring holds its token.
const LOGGED_ROTATION_PERCENT: u64 = 25;

/// Nodes that have left the cluster, as far as the entries of all nodes show.
#[derive(Clone, Debug)]
pub(super) struct Loss {
    pub(super) kind: LossKind,
    pub(super) observer: String,
    pub(super) nodes: Vec<String>,
    /// The nodes were alive after this time. `None` if the observer's Corosync has left no record.
    pub(super) last_heard_ms: Option<i64>,
    pub(super) noticed_ms: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LossKind {
    Failed,
    /// Corosync has stopped cleanly on the nodes.
    Left,
    /// The observer has no quorum, and the other side has no record.
    Isolated,
    /// The two sides have equal standing.
    Split,
}

impl Loss {
    pub(super) fn began_ms(&self) -> i64 {
        self.last_heard_ms.unwrap_or(self.noticed_ms)
    }
}

/// One node's record that others have left its membership.
struct Departure {
    loss: Loss,
    /// When each node had last joined the observer's ring.
    joined_ms: BTreeMap<String, i64>,
    /// When the observer has seen each node again, or has itself restarted.
    returns_ms: BTreeMap<String, i64>,
    /// The observer's quorum and number of members afterwards.
    quorum: Option<(bool, usize)>,
}

/// The losses in the order in which they began.
pub(super) fn losses(entries: &[Entry]) -> Vec<Loss> {
    let departures = departures(entries);
    let standings: Vec<Standing> = departures.iter().map(|it| it.standing(entries)).collect();
    let mut losses = Vec::new();
    for (departure, own) in departures.iter().zip(&standings) {
        let opposite = departures.iter().zip(&standings).filter(|(it, _)| it.opposes(departure));
        let mut loss = departure.loss.clone();
        match opposite.max_by_key(|(_, standing)| *standing) {
            _ if loss.kind == LossKind::Left => {}
            // [JOURNAL-4] The other side has prevailed, so it is the observer that was lost.
            Some((survivor, other)) if other > own => {
                loss.nodes = vec![loss.observer.clone()];
                loss.noticed_ms = survivor.loss.noticed_ms;
                loss.last_heard_ms = loss.last_heard_ms.min(survivor.loss.last_heard_ms);
            }
            Some((_, other)) if other == own => loss.kind = LossKind::Split,
            _ if !own.was_running => loss.nodes = vec![loss.observer.clone()],
            None if !own.is_quorate => loss.kind = LossKind::Isolated,
            _ => {}
        }
        losses.push(loss);
    }
    losses.sort_by_key(Loss::began_ms);
    losses
}

/// The claim of a side of a split to be the survivor. Earlier fields count more.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Standing {
    was_running: bool,
    is_quorate: bool,
    is_unfenced: bool,
    members: usize,
}

impl Departure {
    fn return_ms(&self, node: &str) -> i64 {
        self.returns_ms.get(node).copied().unwrap_or(i64::MAX).saturating_add(SAME_CHANGE_MS)
    }

    /// Whether the two observers have lost each other at the same time.
    fn opposes(&self, other: &Self) -> bool {
        let is_during = |this: &Self, that: &Self| {
            let rejoined_ms = that.joined_ms.get(&this.loss.observer);
            this.loss.nodes.contains(&that.loss.observer)
                && rejoined_ms.is_none_or(|at| *at <= this.loss.noticed_ms + SAME_CHANGE_MS)
                && that.loss.noticed_ms <= this.return_ms(&that.loss.observer)
        };
        is_during(self, other) && is_during(other, self)
    }

    fn standing(&self, entries: &[Entry]) -> Standing {
        let Loss { observer, nodes, noticed_ms, .. } = &self.loss;
        let until_ms = nodes.iter().map(|node| self.return_ms(node)).min().unwrap_or(*noticed_ms);
        let is_fenced = |node: &String| {
            between(entries, self.loss.began_ms(), until_ms).any(|entry| {
                matches!(entry.event(), Some(Event::FencingFinished(it))
                if it.is_ok && it.action != "on" && it.target == *node)
            })
        };
        // Only a pause that takes most of the time without a token can have broken the ring.
        let silence_ms = (noticed_ms - self.loss.began_ms()).unsigned_abs();
        let was_paused = between(entries, self.loss.began_ms(), *noticed_ms).any(|entry| {
            entry.node == *observer
                && matches!(entry.event(), Some(Event::Paused { ms }) if *ms >= silence_ms / 2)
        });
        // A log shows only the changes of quorum.
        let (is_quorate, members) = self.quorum.unwrap_or((true, 0));
        // A paused node has survived if the others were fenced.
        let was_running = !was_paused || nodes.iter().all(is_fenced);
        Standing { was_running, is_quorate, is_unfenced: !is_fenced(observer), members }
    }
}

fn between(entries: &[Entry], from_ms: i64, to_ms: i64) -> impl Iterator<Item = &Entry> {
    let first = entries.partition_point(|entry| entry.time_ms < from_ms);
    entries[first..].iter().take_while(move |entry| entry.time_ms <= to_ms)
}

/// What one node has recorded so far.
#[derive(Default)]
struct Observer {
    departures: Vec<Departure>,
    /// Whether its Corosync keeps a journal. Otherwise the controller's records are used.
    has_ring_events: bool,
    /// The last rotation of the token according to its log, until the nodes' loss is logged.
    logged_rotation_ms: Option<i64>,
    quorum: Option<(i64, (bool, usize))>,
    /// When each node last joined its ring.
    joined_ms: BTreeMap<String, i64>,
}

fn departures(entries: &[Entry]) -> Vec<Departure> {
    let mut observers: BTreeMap<&str, Observer> = BTreeMap::new();
    for entry in entries {
        observers.entry(&entry.node).or_default().apply(entry);
    }
    observers.into_values().flat_map(|observer| observer.departures).collect()
}

impl Observer {
    fn apply(&mut self, entry: &Entry) {
        let now = entry.time_ms;
        let event = match &entry.fact {
            Fact::Event(event) | Fact::Converted(event) => event,
            Fact::Logged(ClusterEvent::TokenLost { reason }) => {
                let timeout_ms = logged_timeout_ms(reason);
                let silence_ms = timeout_ms.map(|ms| ms + ms * LOGGED_ROTATION_PERCENT / 100);
                return self.logged_rotation_ms = silence_ms.map(|ms| before(now, ms));
            }
            Fact::Logged(_) | Fact::Unrecorded { .. } => return,
        };
        match event {
            Event::Membership(change) => self.on_ring_change(entry, change),
            Event::DaemonStarted { daemon, .. } | Event::DaemonStopped { daemon, .. } => {
                if daemon == COROSYNC {
                    self.has_ring_events = matches!(event, Event::DaemonStarted { .. });
                }
                if daemon == COROSYNC || daemon == CONTROLLER && !self.has_ring_events {
                    self.on_return(now, |_| true);
                }
            }
            Event::NodeState { node, id: Some(_), is_member } if !self.has_ring_events => {
                match is_member {
                    true => self.on_return(now, |name| name == node),
                    false => self.on_node_lost(entry, node),
                }
            }
            Event::Quorum { quorate, members } => {
                self.quorum = Some((now, (*quorate, *members)));
                let is_due = |it: &&mut Departure| match self.has_ring_events {
                    true => it.quorum.is_none(),
                    false => now - it.loss.noticed_ms <= SAME_CHANGE_MS && it.returns_ms.is_empty(),
                };
                for departure in self.departures.iter_mut().rev().take(2).filter(is_due) {
                    departure.quorum = Some((*quorate, *members));
                }
            }
            _ => {}
        }
    }

    fn on_ring_change(&mut self, entry: &Entry, change: &RingChange) {
        self.has_ring_events = true;
        let last_rotation_ms = before(entry.time_ms, change.last_rotation_ms);
        let joined: BTreeSet<String> = change.joined.iter().map(name_of).collect();
        for (kind, members, last_heard_ms) in [
            (LossKind::Left, &change.left, before(entry.time_ms, change.suspected_ms)),
            (LossKind::Failed, &change.failed, last_rotation_ms),
        ] {
            // [JOURNAL-4] While rings merge, a new member can leave and join in the same change.
            let is_merging = |node: &String| {
                let since_ms = self.joined_ms.get(node).filter(|_| joined.contains(node));
                since_ms.is_some_and(|it| entry.time_ms - it <= SAME_CHANGE_MS)
            };
            let nodes = Vec::from_iter(members.iter().map(name_of).filter(|it| !is_merging(it)));
            if !nodes.is_empty() {
                self.add(entry, kind, nodes, Some(last_heard_ms));
            }
        }
        self.joined_ms.extend(joined.iter().map(|node| (node.clone(), entry.time_ms)));
        self.on_return(entry.time_ms, |name| joined.contains(name));
    }

    /// The controller records the nodes of one membership change one by one.
    fn on_node_lost(&mut self, entry: &Entry, node: &str) {
        let is_recent = |time_ms: i64| entry.time_ms - time_ms <= SAME_CHANGE_MS;
        if let Some(last) = self.departures.last_mut().filter(|it| is_recent(it.loss.noticed_ms)) {
            return last.loss.nodes.push(node.to_owned());
        }
        // Corosync may have logged a lost token that ended without a membership change.
        let last_heard_ms =
            self.logged_rotation_ms.take().filter(|at| entry.time_ms - at < 300_000);
        let quorum = self.quorum.filter(|(at, (quorate, _))| is_recent(*at) || !quorate);
        self.add(entry, LossKind::Failed, vec![node.to_owned()], last_heard_ms).quorum =
            quorum.map(|(_, state)| state);
    }

    fn add(
        &mut self,
        entry: &Entry,
        kind: LossKind,
        nodes: Vec<String>,
        last_heard_ms: Option<i64>,
    ) -> &mut Departure {
        let (observer, noticed_ms) = (entry.node.clone(), entry.time_ms);
        let loss = Loss { kind, observer, nodes, last_heard_ms, noticed_ms };
        self.departures.push(Departure {
            loss,
            joined_ms: self.joined_ms.clone(),
            returns_ms: BTreeMap::new(),
            quorum: None,
        });
        self.departures.last_mut().expect("it was just added")
    }

    fn on_return(&mut self, now: i64, has_returned: impl Fn(&str) -> bool) {
        for Departure { loss, returns_ms, .. } in &mut self.departures {
            for node in loss.nodes.iter().filter(|node| has_returned(node)) {
                returns_ms.entry(node.clone()).or_insert(now);
            }
        }
    }
}

/// The timeout in `token timed out (3000ms), waiting 3600ms for consensus.`
fn logged_timeout_ms(reason: &str) -> Option<u64> {
    let timeout_ms: u32 = reason.split_once('(')?.1.split_once("ms)")?.0.parse().ok()?;
    Some(timeout_ms.into())
}

/// What the entries reveal about why a node was lost between these times, the best reason first.
pub(super) fn explain(
    entries: &[Entry],
    node: &str,
    began_ms: i64,
    noticed_ms: i64,
) -> Vec<String> {
    let mut reasons: BTreeMap<u8, String> = BTreeMap::new();
    for entry in between(entries, began_ms - SAME_CHANGE_MS, i64::MAX) {
        let (is_own, is_timely) = (entry.node == node, entry.time_ms <= noticed_ms);
        let (rank, text) = match entry.event() {
            Some(Event::Reset { reason }) if is_own && is_timely => {
                (0, format!("{node} reset itself: {reason}"))
            }
            Some(Event::DaemonFailed { node: None, daemon, .. })
                if is_own && is_timely && daemon == COROSYNC =>
            {
                (1, format!("Corosync exited on {node}"))
            }
            Some(Event::Paused { ms })
                if is_own
                    && before(entry.time_ms, *ms) <= noticed_ms
                    && entry.time_ms > began_ms =>
            {
                (2, format!("Corosync on {node} was paused for {}", seconds(*ms)))
            }
            Some(Event::Interface { up: false }) if is_own && is_timely => {
                (3, format!("the network interface of {node} went down"))
            }
            Some(Event::PacketsRejected { address, reason, .. }) if is_timely && is_own => {
                (4, format!("{node} rejected packets from {address}: {reason}"))
            }
            Some(Event::Membership(change)) if is_own && !change.failed.is_empty() => {
                if before(entry.time_ms, change.last_rotation_ms) > noticed_ms {
                    break;
                }
                (5, format!("{node} kept running, but lost contact with the others"))
            }
            Some(Event::DaemonStarted { daemon, .. }) if is_own && daemon == COROSYNC => break,
            _ => continue,
        };
        reasons.entry(rank).or_insert(text);
    }
    if reasons.len() > 1 {
        reasons.remove(&5);
    }
    reasons.into_values().collect()
}
