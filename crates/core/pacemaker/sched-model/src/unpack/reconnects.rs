//! [SCHED-106] Guests that are still running, although their connection has stopped.

use crate::cluster::Cluster;
use crate::flags::RscFlags;
use crate::history::RscHistory;
use crate::ids::{NodeIdx, RscIdx};

impl Cluster {
    /// Presumes that a resource is still active on an offline guest, if that guest can simply be
    /// connected again. Returns whether it can.
    pub(super) fn await_reconnect(&mut self, rsc: RscIdx, guest: NodeIdx) -> bool {
        let ends = self[guest].connection.zip(self.guest_container(guest));
        let may_reconnect = ends.is_some_and(|(connection, container)| {
            let (connection, container) = (&self[connection], &self[container]);
            let is_healthy = |host: &NodeIdx| self[*host].online && !self[*host].unclean;
            connection.running_on.is_empty()
                && !connection.is(RscFlags::FAILED)
                && !container.running_on.is_empty()
                && container.running_on.iter().all(is_healthy)
                && !container.running_on.iter().any(|host| self.has_ended_in_failure(guest, *host))
                && !container.is(RscFlags::FAILED)
        });
        let applies = may_reconnect && self.verdict.is_planned_or_observed();
        self.awaiting_reconnect.extend(applies.then_some((guest, rsc)));
        applies
    }

    /// Whether a guest's connection has failed on a host, and has not been started there since. Its
    /// stop is then the first step of the guest's recovery.
    pub fn has_ended_in_failure(&self, guest: NodeIdx, host: NodeIdx) -> bool {
        // Any cluster node can have the connection of a container that runs on a remote node.
        let may_connect = |node: &&NodeIdx| **node == host || self[host].is_remote();
        let nodes = self.node_order.iter().filter(may_connect);
        let histories = nodes
            .flat_map(|node| self.histories.for_resource(&self[*node].name, &self[guest].name));
        let mut entries = histories.flat_map(RscHistory::entries).map(|it| &self.histories[it]);
        entries.any(|it| it.is_last_failure && !it.is_probe() && !it.is_restarted())
    }

    /// Whether a guest without a connection is presumed to be running its resources.
    pub fn awaits_reconnect(&self, guest: NodeIdx) -> bool {
        self.awaiting_reconnect.iter().any(|(node, _)| *node == guest)
    }

    /// Gives up the presumption, so that the guest is fenced.
    pub fn give_up_reconnect(&mut self, guest: NodeIdx) {
        self.abandoned_guests.push(guest);
        let all = self.awaiting_reconnect.extract_if(.., |(node, _)| *node == guest);
        for (_, rsc) in Vec::from_iter(all) {
            self[rsc].flags.insert(RscFlags::FAILED | RscFlags::STOP_IF_FAILED);
            let reason = format!("{} is thought to be active there", self[rsc].id);
            self.fence_node_for(guest, rsc, &reason);
        }
    }
}
