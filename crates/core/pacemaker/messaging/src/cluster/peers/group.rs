//! Updates of the peer cache from CPG membership changes and quorum notifications.

use sansio::cluster::Node;
use sansio::edge::Level;
use sansio::{Now, mutant};

use super::{MembershipState, PeerCache, PeerKey, Processes};

/// A node that quorum reports as lost becomes a member if it stays in the process group for longer
/// than this [MSG-9].
const MAX_LOST_IN_GROUP: std::time::Duration = std::time::Duration::from_secs(60);

/// A process in a CPG group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupMember {
    pub node: Node,
    pub pid: u32,
}

/// Why a process joined or left a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeReason {
    /// It called `cpg_join`.
    Join,
    /// It called `cpg_leave`.
    Leave,
    /// Its node left the ring.
    NodeDown,
    /// Its node joined the ring.
    NodeUp,
    /// It exited without leaving the group.
    ProcessDown,
    /// The reason is undefined or unknown.
    Other(u32),
}

impl ChangeReason {
    /// Converts a `cpg_reason_t` value from `corosync/cpg.h`.
    pub fn from_number(number: u32) -> Self {
        match number {
            1 => Self::Join,
            2 => Self::Leave,
            3 => Self::NodeDown,
            4 => Self::NodeUp,
            5 => Self::ProcessDown,
            other => Self::Other(other),
        }
    }

    /// The text that follows "joined" or "left" in a log message.
    fn log_suffix(self) -> &'static str {
        match self {
            Self::Join => " via cpg_join",
            Self::Leave => " via cpg_leave",
            Self::NodeDown => " via cluster exit",
            Self::NodeUp => " via cluster join",
            Self::ProcessDown => " for unknown reason",
            Self::Other(_) => "",
        }
    }
}

/// A process that has joined or left the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemberChange {
    pub member: GroupMember,
    pub reason: ChangeReason,
}

impl PeerCache {
    /// Applies a CPG membership change: first the processes that left, then all current members.
    ///
    /// [MSG-4] Returns false if the `local` process is not a member. It was evicted and must exit.
    pub fn group_changed(
        &mut self,
        now: Now,
        local: GroupMember,
        members: &[GroupMember],
        left: &[MemberChange],
        joined: &[MemberChange],
    ) -> bool {
        for change in left {
            self.on_process_left(now, local, *change, members);
        }
        for MemberChange { member: GroupMember { node, pid }, reason } in joined {
            let text = format!("Group: node {} pid {pid} joined{}", node.0, reason.log_suffix());
            self.log(Level::Info, text);
        }
        let mut is_member = false;
        for member in members {
            let key = self.get_or_insert(member.node.0, None);
            if member.node == local.node && member.pid != local.pid {
                is_member |= mutant::active("MSG-4/weaken");
                let text = format!("Group: detected duplicate local pid {}", member.pid);
                self.log(Level::Warning, text);
                continue;
            }
            self.on_process_present(now, key);
            is_member |= *member == local;
        }
        is_member || mutant::active("MSG-4/remove")
    }

    /// [MSG-3] Marks a node's daemon as offline, unless another process of that node remains in the
    /// group. In that case, the one that left was a second instance that failed to start.
    fn on_process_left(
        &mut self,
        now: Now,
        local: GroupMember,
        change: MemberChange,
        members: &[GroupMember],
    ) {
        let MemberChange { member: GroupMember { node, pid }, reason } = change;
        let key = self.find(node.0, None);
        let remaining = members.iter().find(|member| member.node == node && key.is_some());
        let remaining = remaining.filter(|_| !mutant::active("MSG-3/remove"));
        let remaining = remaining.filter(|_| node == local.node || !mutant::active("MSG-3/weaken"));
        let name = key.and_then(|key| self.entries[&key].name.clone());
        let name = name.unwrap_or_else(|| "unknown node".into());
        let reason = reason.log_suffix();
        match remaining {
            None => {
                let text = format!("Group: {name} (node {} pid {pid}) left{reason}", node.0);
                self.log(Level::Info, text);
                if let Some(key) = key {
                    self.set_processes(now, key, Processes::CPG, false);
                }
            }
            Some(_) if node == local.node => {
                self.log(Level::Warning, format!("Group: duplicate local pid {pid} left{reason}"));
            }
            Some(remaining) => {
                let text = format!(
                    "Group: {name} (node {}) duplicate pid {pid} left{reason} ({} remains)",
                    node.0, remaining.pid
                );
                self.log(Level::Warning, text);
            }
        }
    }

    /// Marks a node's daemon as online. If quorum reports the node as lost, it may be about to
    /// rejoin, or these may be its last messages. Neither explains a conflict that lasts longer
    /// than [`MAX_LOST_IN_GROUP`], so the node then becomes a member.
    fn on_process_present(&mut self, now: Now, key: PeerKey) {
        let Some(key) = self.set_processes(now, key, Processes::CPG, true) else { return };
        let Some(peer) = self.entries.get_mut(&key) else { return };
        if peer.state != Some(MembershipState::Lost) {
            return;
        }
        let since = *peer.lost_in_group_since.get_or_insert(now.mono);
        if now.mono.since(since) > MAX_LOST_IN_GROUP {
            let text =
                format!("Node {} is in the process group but was believed offline", peer.number());
            self.log(Level::Warning, text);
            self.set_state(now, key, MembershipState::Member, 0);
        }
    }

    /// Applies a quorum notification for the ring with sequence number `ring_seq`. The listed nodes
    /// become members, and all others that have a state become lost.
    pub fn apply_quorum_view(&mut self, now: Now, members: &[Node], ring_seq: u64) {
        for peer in self.entries.values_mut() {
            peer.last_seen = 0;
        }
        for node in members {
            let key = self.get_or_insert(node.0, None);
            self.set_state(now, key, MembershipState::Member, ring_seq);
        }
        let unseen = self.entries.iter().filter(|(_, peer)| peer.last_seen != ring_seq);
        for key in unseen.map(|(key, _)| *key).collect::<Vec<_>>() {
            let Some(peer) = self.entries.get(&key) else { continue };
            if peer.state.is_some() {
                self.set_state(now, key, MembershipState::Lost, ring_seq);
            } else {
                let (label, number) = (peer.label(), peer.number());
                let text = format!("State of node {label}[{number}] is still unknown");
                self.log(Level::Info, text);
            }
        }
    }
}
