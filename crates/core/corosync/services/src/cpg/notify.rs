//! Sends membership changes and messages to the local clients.

use corosync_proto::Output;
use corosync_proto::cpg::{ConfigChange, Delivery, GroupName, JoinFlags, Member, RingChange};
use sansio::edge::{Conn, Level};

use super::{Cpg, Process, State};

impl Cpg {
    /// Notifies a group's local members that processes have joined or left it.
    pub(super) fn notify_change(&mut self, group: &GroupName, joined: &[Member], left: &[Member]) {
        let has_left = |p: &Process| left.iter().any(|it| (it.node, it.pid) == (p.node, p.pid));
        let members = self.processes.iter().filter(|p| p.group == *group && !has_left(p));
        let members = members.map(Process::to_member).collect();
        let change = ConfigChange { members, left: left.to_vec(), joined: joined.to_vec() };
        let frame = change.encode(group);
        // A local client becomes a member here, so that its own join is its first event.
        for member in joined.iter().filter(|member| member.node == self.me) {
            for client in self.clients.values_mut() {
                if client.pid == member.pid && client.is_in(group) && !client.is_finalized {
                    client.state = State::Joined;
                }
            }
        }
        for (conn, client) in &mut self.clients {
            if client.receives(group) {
                client.changes += 1;
                self.out.push_back(Output::Frame { conn: *conn, frame: frame.clone() });
            }
        }
        self.notify_initial_ring();
    }

    /// Sends the ring once to each client that has requested it in its join flags.
    fn notify_initial_ring(&mut self) {
        let members = self.old_members.iter().copied().collect();
        let frame = RingChange { ring: self.ring, members }.encode();
        for (conn, client) in &mut self.clients {
            let is_requested = client.flags.contains(JoinFlags::DELIVER_INITIAL_TOTEM_CONF);
            if is_requested && !client.has_initial_ring && !client.is_finalized {
                client.has_initial_ring = true;
                self.out.push_back(Output::Frame { conn: *conn, frame: frame.clone() });
            }
        }
    }

    /// Sends the newly synchronized ring to every client, whether or not it is in a group.
    pub(super) fn notify_ring(&mut self) {
        let members = self.members.iter().copied().collect();
        let frame = RingChange { ring: self.ring, members }.encode();
        for (conn, _) in self.clients.iter().filter(|(_, client)| !client.is_finalized) {
            self.out.push_back(Output::Frame { conn: *conn, frame: frame.clone() });
        }
    }

    /// Delivers a message to a group's local members.
    pub(super) fn deliver_to_group(&mut self, group: &GroupName, delivery: &Delivery<'_>) {
        let receivers = self.clients.iter().filter(|(_, client)| client.receives(group));
        let receivers: Vec<Conn> = receivers.map(|(conn, _)| *conn).collect();
        if receivers.is_empty() {
            return;
        }
        let sender = delivery.node;
        if !self.has_process_in(sender, group) {
            let text = format!("Dropping a cpg message: {sender} has no process in group {group}");
            return self.log(Level::Warning, text);
        }
        for conn in receivers {
            self.out.push_back(Output::Frame { conn, frame: delivery.encode(group) });
        }
    }
}
