//! Assigns the loss and the return of nodes, and the failures of their daemons.

use super::{Boot, Grouper, OVERTAKEN_MS};
use crate::incidents::cause::Cause;
use crate::incidents::draft::{FencingState, REACTION_MS};
use crate::incidents::entry::{CONTROLLER, COROSYNC, Entry};
use crate::incidents::losses::{Loss, LossKind};
use crate::incidents::services::Healthy;

/// How long a server may take to boot.
const REBOOT_MS: i64 = 600_000;

impl Grouper {
    pub(super) fn on_daemon_start(&mut self, entry: &Entry, daemon: &str, boot: &str) {
        let (now, node) = (entry.time_ms, &entry.node);
        if daemon == CONTROLLER || daemon == COROSYNC {
            self.on_controller_gone(node);
            self.starting.extend((daemon == CONTROLLER).then(|| node.clone()));
        }
        // What a restarted node records counts again, even if no other node is running.
        if daemon == COROSYNC && self.missed_ms.get(node).is_some_and(|at| *at <= now) {
            self.services.on_node_back(node);
            self.quorate.insert(node.clone(), false);
        }
        let Boot { id, began_ms, last_entry_ms, open_fault, targeted } =
            self.boots.entry(node.clone()).or_default();
        let (previous, healthy) = (std::mem::replace(id, boot.into()), *last_entry_ms);
        let race = targeted.filter(|(at, _)| healthy - at <= REACTION_MS && now - at <= REBOOT_MS);
        let open_fault = open_fault.or(race.map(|(_, draft)| draft));
        if previous.is_empty() || boot.is_empty() || previous == boot {
            return;
        }
        *began_ms = now;
        let is_unnoticed_crash = self.services.is_used(node) && !self.absent.contains_key(node);
        self.services.on_node_reset(now, node, Healthy::at(healthy));
        if is_unnoticed_crash {
            self.on_unnoticed_crash(now, healthy);
        }
        if is_unnoticed_crash || self.owners.len() < self.services.outage_count() {
            let cause = Cause::NodeRebooted { node: node.clone() };
            let draft = self.absent.get(node).copied().unwrap_or_else(|| {
                // After a power failure, all nodes boot at about the same time.
                let other = self.drafts.find_open(|draft| draft.cause.kind() == cause.kind());
                let draft = open_fault.or(other).unwrap_or_else(|| self.add(now, cause.clone()));
                self.drafts.reopen(draft, now);
                self.drafts[draft].add_failure(cause);
                draft
            });
            self.assign_outages(draft);
        }
    }

    /// [JOURNAL-7] A node has crashed after `crashed_ms`. Its peers would have recorded the loss, so
    /// those that have not booted since have gone down too, after their last records.
    fn on_unnoticed_crash(&mut self, now: i64, crashed_ms: i64) {
        self.services.on_observer_crash(now, crashed_ms);
        for (node, boot) in &self.boots {
            if !boot.id.is_empty() && boot.began_ms <= crashed_ms && !self.services.is_lost(node) {
                self.services.cut_off(now, node, Healthy::at(boot.last_entry_ms));
            }
        }
    }

    pub(super) fn on_daemon_failure(
        &mut self,
        entry: &Entry,
        node: Option<&str>,
        daemon: &str,
        reason: &str,
    ) -> Option<usize> {
        let draft = self.assign_daemon_failure(entry, node, daemon, reason)?;
        let node = node.unwrap_or(&entry.node);
        if daemon == CONTROLLER && !self.services.is_lost(&entry.node) {
            self.services.on_controller_failed(entry.time_ms, node);
            self.assign_outages(draft);
        }
        Some(draft)
    }

    fn assign_daemon_failure(
        &mut self,
        entry: &Entry,
        node: Option<&str>,
        daemon: &str,
        reason: &str,
    ) -> Option<usize> {
        let (now, is_own, node) = (entry.time_ms, node.is_none(), node.unwrap_or(&entry.node));
        // Daemons exit when their node has left the membership.
        if self.services.is_lost(node) || self.services.is_lost(&entry.node) {
            return self.absent.get(node).or(self.absent.get(&entry.node)).copied();
        }
        let failure =
            Cause::DaemonFailed { node: node.into(), daemon: daemon.into(), reason: reason.into() };
        let earlier = self.drafts.find_open(|draft| {
            matches!(&draft.cause, Cause::DaemonFailed { node: other, .. } if other == node)
                && now - draft.noticed_ms <= REACTION_MS
        });
        let Some(index) = earlier else {
            let draft = self.add(now, failure);
            self.drafts[draft].is_from_peer = !is_own;
            // These two daemons take their pending actions with them.
            let aborts = [CONTROLLER, "pacemaker-execd"].contains(&daemon);
            let recent = self.aborted.iter().filter(|(_, at)| now - **at <= OVERTAKEN_MS);
            let pending = self
                .pending
                .iter()
                .chain(recent.map(|(action, _)| action))
                .filter(|(on, _)| aborts && on == node);
            for (_, resource) in pending.cloned().collect::<Vec<_>>() {
                self.prolong_outages(draft, &resource, now);
            }
            return Some(draft);
        };
        // The peers see only that the controller has left. The node itself knows why.
        let draft = &mut self.drafts[index];
        if is_own && (draft.is_from_peer || daemon == COROSYNC) {
            (draft.cause, draft.is_from_peer) = (failure, false);
        } else if is_own {
            draft.add_failure(failure);
        }
        Some(index)
    }

    pub(super) fn on_loss(&mut self, loss: &Loss) {
        let now = loss.began_ms();
        let healthy = Healthy { time_ms: now, is_certain: loss.last_heard_ms.is_some() };
        for node in &loss.nodes {
            // A lost node cannot tell which side has survived.
            let is_hearsay = self.services.is_lost(&loss.observer) && *node != loss.observer;
            if is_hearsay {
                continue;
            }
            let has_crashed_during_shutdown = self.is_shutting_down(node)
                && loss.kind != LossKind::Left
                && !self.fencing_since.contains_key(node)
                && self.services.is_used(node);
            let known = self.absent.get(node).copied().filter(|_| !has_crashed_during_shutdown);
            // The request to fence a node may be missing, if that node was the DC.
            let draft = known
                .or_else(|| self.abandoned_fencing(node).filter(|it| self.drafts[*it].is_open))
                .or_else(|| self.drafts.find_open(|draft| draft.has_failed_stop_on(node)))
                .unwrap_or_else(|| self.incident_for_loss(loss, node));
            self.drafts.reopen(draft, loss.noticed_ms);
            if loss.kind == LossKind::Split {
                self.split = Some(draft);
            } else {
                self.absent.insert(node.clone(), draft);
                self.missed_ms.entry(node.clone()).or_insert(loss.noticed_ms);
                self.on_controller_gone(node);
                match loss.kind {
                    LossKind::Left => self.services.on_node_left(node),
                    _ => self.services.on_node_lost(now, node, healthy),
                }
                self.assign_outages(draft);
            }
        }
    }

    fn incident_for_loss(&mut self, loss: &Loss, node: &str) -> usize {
        let (began_ms, name) = (loss.began_ms(), node.to_owned());
        self.close_if_quiet(began_ms);
        let (observer, others) = (loss.observer.clone(), loss.nodes.clone());
        let cause = match loss.kind {
            LossKind::Failed => Cause::NodeLost { nodes: vec![name.clone()] },
            LossKind::Left => Cause::Shutdown { node: name.clone() },
            LossKind::Isolated => Cause::Isolated { node: observer, others },
            LossKind::Split => Cause::Split { node: observer, others },
        };
        // Nodes that fail before the first of them is missed are one incident.
        let same = self.drafts.find_open(|draft| {
            let is_same_kind = draft.cause.kind() == cause.kind() && loss.kind != LossKind::Left;
            is_same_kind && began_ms <= draft.noticed_ms + OVERTAKEN_MS
        });
        let Some(index) = same else { return self.drafts.add(cause, began_ms, loss.noticed_ms) };
        if let Cause::NodeLost { nodes } = &mut self.drafts[index].cause
            && !nodes.contains(&name)
        {
            nodes.push(name);
            nodes.sort();
        }
        index
    }

    pub(super) fn on_remote_up(&mut self, entry: &Entry, node: &str) {
        match self.is_shutting_down(node) {
            true => self.on_return(entry, node),
            false => self.on_member_back(entry, node),
        }
        // A controller that starts also records the remote nodes that were up before it.
        if self.connected.insert(node.to_owned()) {
            self.add_once(entry.time_ms, Cause::NodeJoined { node: node.to_owned() });
        }
    }

    pub(super) fn on_remote_lost(&mut self, now: i64, node: &str) {
        self.connected.remove(node);
        if self.services.is_lost(node) || !self.services.is_used(node) {
            return;
        }
        let draft = (self.absent.get(node).copied())
            .or(self.owner_of(node))
            .or_else(|| self.drafts.explain_stop(now, node))
            .unwrap_or_else(|| self.add(now, Cause::NodeLost { nodes: vec![node.to_owned()] }));
        self.absent.insert(node.to_owned(), draft);
        let mut outages = self.drafts[draft].outages.keys();
        let is_certain = matches!(self.drafts[draft].cause, Cause::ActionFailed { .. })
            && outages.all(|outage| self.services.has_certain_beginning(*outage));
        let healthy = Healthy { time_ms: self.drafts[draft].began_ms, is_certain };
        self.services.on_node_lost(now, node, healthy);
        self.assign_outages(draft);
    }

    /// The incident of an absent node that may have the connection to this remote node.
    pub(super) fn incident_of_host(&self, node: &str) -> Option<usize> {
        self.services.hosts_of(node).find_map(|host| self.absent.get(host).copied())
    }

    /// `node` is one of `joined` nodes that have entered the ring of the entry's node together.
    pub(super) fn on_ring_join(&mut self, entry: &Entry, node: String, joined: usize) {
        let has_merged = [&entry.node, &node].iter().all(|it| self.controllers.contains(*it));
        self.on_member_back(entry, &node);
        // If two partitions merge, the one without quorum joins the other, or else the smaller one.
        let own_size = self.partition_sizes.get(&entry.node);
        // The other node's records may be missing.
        let other_size = self.partition_sizes.get(&node).or(own_size.and(Some(&joined)));
        let is_smaller = own_size < other_size && !self.is_in_minority(&node);
        if has_merged && !self.is_in_minority(&entry.node) && !is_smaller {
            self.add_once(entry.time_ms, Cause::NodeJoined { node });
        }
    }

    pub(super) fn on_controller_join(&mut self, entry: &Entry, node: &str) {
        if !self.controllers.insert(node.to_owned()) {
            return;
        }
        self.on_return(entry, node);
        // A controller that starts also records the ones that were there before it.
        if node == entry.node || !self.starting.contains(&entry.node) {
            self.add_once(entry.time_ms, Cause::NodeJoined { node: node.to_owned() });
        }
    }

    /// A node has joined the membership of the entry's node, which may also be new itself.
    pub(super) fn on_member_back(&mut self, entry: &Entry, node: &str) {
        let is_target = |draft: &usize| self.drafts[*draft].fencing.contains_key(node);
        let was_away = self.services.is_lost(node)
            || self.missed_ms.contains_key(node)
            || self.absent.get(node).is_some_and(is_target);
        if was_away {
            self.on_return(entry, node);
        }
    }

    pub(super) fn on_return(&mut self, entry: &Entry, node: &str) {
        let Some(&draft) = self.absent.get(node) else { return };
        let due = self.drafts[draft].fencing.get_mut(node).filter(|it| **it != FencingState::Done);
        // A node that has restarted on its own is still fenced, unless the others see it.
        let is_early = self.missed_ms.get(node).is_some_and(|at| entry.time_ms < *at);
        if is_early || due.is_some() && entry.node == node {
            return;
        }
        due.into_iter().for_each(|state| *state = FencingState::Abandoned);
        self.absent.remove(node);
        self.missed_ms.remove(node);
        self.fencing_since.remove(node);
        self.services.on_node_back(node);
        // What the DC moves from now on is the failback, unless it has not even seen the loss yet.
        if entry.time_ms - self.drafts[draft].noticed_ms > OVERTAKEN_MS {
            self.finish_if_recovered(draft);
        }
    }

    pub(super) fn on_controller_gone(&mut self, node: &str) {
        self.busy.remove(node);
        self.pending.retain(|(on, _)| on != node);
        self.controllers.remove(node);
        self.quorate.remove(node);
    }

    pub(super) fn is_shutting_down(&self, node: &str) -> bool {
        let draft = self.absent.get(node);
        draft.is_some_and(|draft| matches!(self.drafts[*draft].cause, Cause::Shutdown { .. }))
    }

    /// Whether a node has no quorum while another one has.
    pub(super) fn is_in_minority(&self, node: &str) -> bool {
        self.quorate.get(node) == Some(&false)
            && self.quorate.iter().any(|(other, has)| *has && !self.services.is_lost(other))
    }
}
