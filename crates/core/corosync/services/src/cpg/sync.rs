//! CPG's synchronization steps after a membership change.

use std::collections::BTreeMap;

use corosync_proto::SyncStart;
use corosync_proto::cpg::{GroupName, Member, Reason};
use sansio::cluster::Node;
use sansio::edge::Conn;

use super::{Cpg, Message, Process};

impl Cpg {
    /// Starts the synchronization of a new ring. A node that does not come directly from the last
    /// synchronized ring counts as lost, even if it is a member again.
    pub fn sync_init(&mut self, start: &SyncStart) {
        self.listed.clear();
        self.departed = Some(Vec::new());
        self.members.clone_from(&start.members);
        self.ring = start.ring;
        self.lost = &self.old_members - &start.transitional_members;
        if sansio::mutant::active("CPG-1/weaken") {
            self.lost = &self.old_members - &start.members;
        }
    }

    /// Sends the lost nodes and the local processes.
    pub fn sync_process(&mut self) {
        let old_members = u32::try_from(self.old_members.len()).unwrap_or(u32::MAX);
        let left = self.lost.iter().copied().collect();
        self.send(&Message::DownList { old_members, left }, Conn(0));
        let local = self.processes.iter().filter(|process| process.node == self.me);
        let local: Vec<_> = local.map(|process| (process.pid, process.group.clone())).collect();
        if !local.is_empty() {
            self.send(&Message::JoinList(local), Conn(0));
        }
    }

    /// Applies the members' lists. [CPG-5] Clients are notified in this order: the processes of
    /// lost nodes leave, new processes join, unlisted processes leave, and then the ring is
    /// reported.
    pub fn sync_activate(&mut self) {
        self.old_members.clone_from(&self.members);
        self.departed = None;
        self.drop_lost();
        self.add_listed();
        self.drop_unlisted();
        self.listed.clear();
        self.notify_ring();
    }

    /// Discards the lists of a synchronization whose ring no longer exists.
    pub fn sync_abort(&mut self) {
        self.listed.clear();
    }

    pub(super) fn on_join_list(&mut self, from: Node, entries: Vec<(u32, GroupName)>) {
        let departed = self.departed.as_deref().unwrap_or_default();
        let processes = entries.into_iter().map(|(pid, group)| Process { node: from, pid, group });
        self.listed.extend(processes.filter(|process| !departed.contains(process)));
    }

    /// [CPG-1] The processes of a lost node leave their groups, because they have missed messages
    /// and cannot count as continuous members. Each group gets one change, in the order of the
    /// names.
    fn drop_lost(&mut self) {
        if sansio::mutant::active("CPG-1/remove") {
            return;
        }
        let processes = std::mem::take(&mut self.processes);
        let (lost, remaining) = processes.into_iter().partition(|p| self.lost.contains(&p.node));
        self.processes = remaining;
        for (group, left) in by_group(lost, Reason::NodeDown) {
            self.notify_change(&group, &[], &left);
        }
    }

    /// Adds the processes that other nodes have listed. [CPG-5] Like upstream, it applies the lists
    /// in the reverse order of their delivery.
    fn add_listed(&mut self) {
        let listed: Vec<Process> = self.listed.iter().rev().cloned().collect();
        let others = listed.into_iter().filter(|process| process.node != self.me);
        let others: Vec<Process> = others.collect();
        let new = others.into_iter().filter(|process| self.add(process.clone()));
        let new: Vec<Process> = new.collect();
        for (group, joined) in by_group(new, Reason::NodeUp) {
            self.notify_change(&group, &joined, &[]);
        }
    }

    /// [CPG-3] Removes the processes that their own node did not list. That node is the authority
    /// on its processes, and their leave was not delivered here.
    fn drop_unlisted(&mut self) {
        if sansio::mutant::active("CPG-3/remove") {
            return;
        }
        let unlisted = |process: &&Process| {
            let same_group = !sansio::mutant::active("CPG-3/weaken");
            let is_same = |listed: &Process| {
                (listed.node, listed.pid) == (process.node, process.pid)
                    && (!same_group || listed.group == process.group)
            };
            process.node != self.me && !self.listed.iter().any(is_same)
        };
        let unlisted: Vec<Process> = self.processes.iter().filter(unlisted).cloned().collect();
        for process in unlisted {
            self.remove(&process, Reason::ProcDown.code());
        }
    }
}

fn by_group(processes: Vec<Process>, reason: Reason) -> BTreeMap<GroupName, Vec<Member>> {
    let mut groups: BTreeMap<GroupName, Vec<Member>> = BTreeMap::new();
    for Process { node, pid, group } in processes {
        groups.entry(group).or_default().push(Member { node, pid, reason: reason.code() });
    }
    groups
}
