//! Closed process groups (CPG).
//!
//! A process joins a group by name, and can then send to it. All members receive the group's
//! messages and membership changes in the same order.
//!
//! Every node keeps a list of the processes of all groups. A synchronization makes those lists
//! equal again: it removes the processes of the nodes that were lost, and each node lists its own.
//!
//! `docs/spec/cpg.md` has the requirements. The behaviour follows `cpg_overview(3)` and the pages
//! that it lists, and Corosync 3.1.7 where they are silent.

mod client;
mod message;
mod notify;
mod requests;
mod sync;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use corosync_proto::Output;
use corosync_proto::cpg::{Delivery, GroupName, Member, Reason};
use sansio::cluster::{Node, RingId};
use sansio::edge::{Conn, Level};

use client::{Client, State};
pub use message::Message;
use message::Multicast;
pub(crate) use requests::is_flow_controlled;

pub(crate) const SUBSYSTEM: &str = "CPG";

/// The mutants of `docs/spec/cpg.md`.
pub const MUTANTS: &[&str] = &[
    "CPG-1/remove",
    "CPG-1/weaken",
    "CPG-2/remove",
    "CPG-2/weaken",
    "CPG-3/remove",
    "CPG-3/weaken",
    "CPG-4/remove",
    "CPG-4/weaken",
];

/// A process's membership of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Process {
    pub node: Node,
    pub pid: u32,
    pub group: GroupName,
}

impl Process {
    /// The entry for this process in a list of current members.
    fn to_member(&self) -> Member {
        Member { node: self.node, pid: self.pid, reason: 0 }
    }
}

/// The CPG service of one node.
#[derive(Clone, Debug)]
pub struct Cpg {
    me: Node,
    clients: BTreeMap<Conn, Client>,
    /// Sorted by node and PID. A process has one entry for each of its groups.
    processes: Vec<Process>,
    /// The members and the ID of the newest ring, which may still be synchronizing.
    members: BTreeSet<Node>,
    ring: RingId,
    /// The members of the last synchronized ring.
    old_members: BTreeSet<Node>,
    /// The members of that ring that did not come directly into the newest one.
    lost: BTreeSet<Node>,
    /// The processes that the members have listed in this synchronization, in delivery order.
    listed: Vec<Process>,
    /// [CPG-8] The processes that have left during this synchronization. `None` at other times.
    departed: Option<Vec<Process>>,
    next_iteration: u64,
    dropped: u64,
    out: VecDeque<Output>,
}

impl Cpg {
    pub fn new(me: Node) -> Self {
        Self {
            me,
            clients: BTreeMap::new(),
            processes: Vec::new(),
            members: BTreeSet::new(),
            ring: RingId { rep: Node(0), seq: 0 },
            old_members: BTreeSet::new(),
            lost: BTreeSet::new(),
            listed: Vec::new(),
            departed: None,
            next_iteration: 1,
            dropped: 0,
            out: VecDeque::new(),
        }
    }

    /// The processes of all groups, sorted by node and PID.
    pub fn processes(&self) -> &[Process] {
        &self.processes
    }

    /// The number of ring messages that were dropped as malformed.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }

    pub fn poll_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    /// Handles a ring message.
    pub fn deliver(&mut self, from: Node, bytes: &[u8]) {
        if let Ok(Some(Multicast { group, pid, payload, fragment })) = Multicast::decode(bytes) {
            return self.deliver_to_group(&group, &Delivery { node: from, pid, payload, fragment });
        }
        match Message::decode(bytes) {
            Ok(Message::Join { group, pid }) => {
                let process = Process { node: from, pid, group };
                if let Some(departed) = &mut self.departed {
                    departed.retain(|departed| *departed != process);
                }
                if self.add(process.clone()) {
                    let change = Member { node: from, pid, reason: Reason::Join.code() };
                    self.notify_change(&process.group, &[change], &[]);
                }
            }
            Ok(Message::Leave { group, pid, reason }) => {
                self.remove(&Process { node: from, pid, group }, reason);
            }
            Ok(Message::JoinList(entries)) => self.on_join_list(from, entries),
            // Multicasts were handled above, and each node computes its own list of lost nodes.
            Ok(Message::Mcast { .. } | Message::DownList { .. } | Message::DownListOld) => {}
            Err(error) => {
                self.dropped += 1;
                self.log(Level::Warning, format!("Dropping a cpg message from {from}: {error}"));
            }
        }
    }

    fn send(&mut self, message: &Message, source: Conn) {
        self.out.push_back(Output::agreed(message.encode(self.me, source)));
    }

    fn log(&mut self, level: Level, text: String) {
        self.out.push_back(Output::Log { part: SUBSYSTEM, level, text });
    }

    /// Adds a process to its group. Returns `false` if it is already in the group.
    fn add(&mut self, process: Process) -> bool {
        if self.processes.contains(&process) {
            return false;
        }
        let key = |p: &Process| (p.node, p.pid);
        let at = self.processes.partition_point(|p| key(p) <= key(&process));
        self.processes.insert(at, process);
        debug_assert!(self.processes.is_sorted_by_key(key));
        true
    }

    /// Removes a process. The clients are notified even if it was unknown here, because its own
    /// node reports that it was a member.
    ///
    /// [CPG-8] A process that leaves during a synchronization stays out, whether its node's list is
    /// delivered before or after the leave.
    fn remove(&mut self, process: &Process, reason: u32) {
        self.processes.retain(|p| p != process);
        self.listed.retain(|p| p != process);
        if let Some(departed) =
            self.departed.as_mut().filter(|departed| !departed.contains(process))
        {
            departed.push(process.clone());
        }
        let change = Member { node: process.node, pid: process.pid, reason };
        self.notify_change(&process.group, &[], &[change]);
        self.release_client(process, reason);
    }

    /// [CPG-9] Resets a local client whose own leave has been delivered, so that it may join a
    /// group again.
    fn release_client(&mut self, process: &Process, reason: u32) {
        if process.node != self.me || reason != Reason::Leave.code() {
            return;
        }
        for client in self.clients.values_mut() {
            if client.is_in(&process.group) && client.pid == process.pid {
                client.state = State::Unjoined;
                client.group = None;
            }
        }
    }

    /// [CPG-2] Whether `node` has a process in `group`. Its messages are delivered only if it has.
    /// Otherwise clients would get messages from a node that their membership events do not show.
    fn has_process_in(&self, node: Node, group: &GroupName) -> bool {
        if sansio::mutant::active("CPG-2/remove") {
            return true;
        }
        let any_group = sansio::mutant::active("CPG-2/weaken");
        let mut of_node = self.processes.iter().filter(|process| process.node == node);
        of_node.any(|process| any_group || process.group == *group)
    }
}
