//! Changes of the process group, and views of quorum.

use sansio::cluster::Node;
use sansio::edge::Level;
use sansio::{Now, mutant};

use super::{PeerKey, Peers, Processes, State};

/// How long a node may be in the group and lost at once; then it is a member.
const CONTRADICTION_MAX: std::time::Duration = std::time::Duration::from_secs(60);

/// A process in the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its node.
    pub node: Node,
    /// Its process id there.
    pub pid: u32,
}

/// Why a process joined or left a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// It asked to join.
    Join,
    /// It asked to leave.
    Leave,
    /// Its node left the ring.
    NodeDown,
    /// Its node came into the ring.
    NodeUp,
    /// It ended without a word.
    ProcessDown,
    /// None is given, or one that nobody knows.
    Other(u32),
}

impl Reason {
    /// The reason by its number in `corosync/cpg.h`.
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

    /// What follows "joined" or "left" in a log line.
    fn text(self) -> &'static str {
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

/// A process that left or joined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leaving {
    /// The process.
    pub member: Member,
    /// Why.
    pub reason: Reason,
}

impl Peers {
    /// The group has changed: first those that left, then all that are in it.
    /// [MSG-4] `false` if the process `own` is not: it was evicted and must end.
    pub fn group_changed(
        &mut self,
        now: Now,
        own: Member,
        members: &[Member],
        left: &[Leaving],
        joined: &[Leaving],
    ) -> bool {
        for gone in left {
            self.left(now, own, *gone, members);
        }
        for Leaving { member: Member { node, pid }, reason } in joined {
            let text = format!("Group: node {} pid {pid} joined{}", node.0, reason.text());
            self.log(Level::Info, text);
        }
        let mut present = false;
        for member in members {
            let key = self.get(member.node.0, None);
            if member.node == own.node && member.pid != own.pid {
                present |= mutant::active("MSG-4/weaken");
                let text = format!("Group: detected duplicate local pid {}", member.pid);
                self.log(Level::Warning, text);
                continue;
            }
            self.in_group(now, key);
            present |= *member == own;
        }
        present || mutant::active("MSG-4/remove")
    }

    /// [MSG-3] Another process of the same node may have tried to start and be gone
    /// again; the one that stays is the daemon.
    fn left(&mut self, now: Now, own: Member, gone: Leaving, members: &[Member]) {
        let Leaving { member: Member { node, pid }, reason } = gone;
        let key = self.find(node.0, None);
        let rival = members.iter().find(|member| member.node == node && key.is_some());
        let rival = rival.filter(|_| !mutant::active("MSG-3/remove"));
        let rival = rival.filter(|_| node == own.node || !mutant::active("MSG-3/weaken"));
        let name = key.and_then(|key| self.entries[&key].name.clone());
        let name = name.unwrap_or_else(|| "unknown node".into());
        let reason = reason.text();
        match rival {
            None => {
                let text = format!("Group: {name} (node {} pid {pid}) left{reason}", node.0);
                self.log(Level::Info, text);
                if let Some(key) = key {
                    self.set_processes(now, key, Processes::CPG, false);
                }
            }
            Some(_) if node == own.node => {
                self.log(Level::Warning, format!("Group: duplicate local pid {pid} left{reason}"));
            }
            Some(rival) => {
                let text = format!(
                    "Group: {name} (node {}) duplicate pid {pid} left{reason} ({} remains)",
                    node.0, rival.pid
                );
                self.log(Level::Warning, text);
            }
        }
    }

    /// A node is in the group. Where quorum calls it lost, it may be joining, or
    /// these are its last messages; for longer than a minute it is neither.
    fn in_group(&mut self, now: Now, key: PeerKey) {
        let Some(key) = self.set_processes(now, key, Processes::CPG, true) else { return };
        let Some(peer) = self.entries.get_mut(&key) else { return };
        if peer.state != Some(State::Lost) {
            return;
        }
        let since = *peer.contradicted_since.get_or_insert(now.mono);
        if now.mono.since(since) > CONTRADICTION_MAX {
            let text =
                format!("Node {} is in the process group but was believed offline", peer.number());
            self.log(Level::Warning, text);
            self.set_state(now, key, State::Member, 0);
        }
    }

    /// Quorum's view of the ring `membership`: its members are members, and
    /// those that were seen before and are not in it are lost.
    pub fn view(&mut self, now: Now, members: &[Node], membership: u64) {
        for peer in self.entries.values_mut() {
            peer.last_seen = 0;
        }
        for node in members {
            let key = self.get(node.0, None);
            self.set_state(now, key, State::Member, membership);
        }
        let unseen = self.entries.iter().filter(|(_, peer)| peer.last_seen != membership);
        for key in unseen.map(|(key, _)| *key).collect::<Vec<_>>() {
            let Some(peer) = self.entries.get(&key) else { continue };
            if peer.state.is_some() {
                self.set_state(now, key, State::Lost, membership);
            } else {
                let (label, number) = (peer.label(), peer.number());
                let text = format!("State of node {label}[{number}] is still unknown");
                self.log(Level::Info, text);
            }
        }
    }
}
