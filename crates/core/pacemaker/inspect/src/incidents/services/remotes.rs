//! [JOURNAL-9] What ends together with a remote node, its connection or its container. The ID of a
//! connection is the name of its node.

use std::collections::BTreeMap;

use event_journal::{Action, NodeServices};

use super::{Healthy, Presence, ServiceId, Services};

impl Services {
    /// Learns the container of each guest node from a DC's list.
    pub(in crate::incidents) fn add_guests(&mut self, containers: &BTreeMap<String, String>) {
        self.guests.extend(containers.iter().map(|(guest, id)| (id.clone(), guest.clone())));
        self.remotes.extend(containers.keys().cloned());
    }

    /// Whether a DC's list has a remote node without a host, which the CIB still shows as online.
    pub(in crate::incidents) fn lacks_host(&self, node: &str, all: &[NodeServices]) -> bool {
        let is_host = |it: &NodeServices| {
            it.is_online && !self.is_lost(&it.node) && it.started.iter().any(|id| id == node)
        };
        self.remotes.contains(node) && !all.iter().any(is_host)
    }

    /// Applies the change of a container's presence on one node to the services of its guest.
    pub(super) fn follow_container(
        &mut self,
        now: i64,
        id: &ServiceId,
        (previous, presence): (Option<Presence>, Option<Presence>),
        healthy: Healthy,
    ) {
        let Some(guest) = self.guests.get(&id.0).filter(|_| !id.1).cloned() else { return };
        // During a live migration, the guest is on one of two nodes.
        let is_elsewhere = self.services[id].holders.len() > usize::from(presence.is_some());
        match (previous, presence) {
            _ if is_elsewhere => {}
            (Some(_), None) => self.on_node_reset(now, &guest, healthy),
            (Some(Presence::Serving { .. }), Some(Presence::Uncertain | Presence::Unreachable)) => {
                self.cut_off(now, &guest, healthy);
                if presence == Some(Presence::Uncertain) {
                    self.break_connection(now, &guest, healthy);
                }
            }
            _ => {}
        }
    }

    /// If a resource is a connection or a guest's container, the current outages that have begun on
    /// that node.
    pub(in crate::incidents) fn outages_behind(&self, resource: &str) -> Vec<usize> {
        let Some(node) = self.guests.get(resource).or(self.remotes.get(resource)) else {
            return Vec::new();
        };
        let current = self.services.values().filter_map(|service| service.outage);
        current.filter(|outage| self.outages[*outage].from == *node).collect()
    }

    /// The virtual machine or container of a guest node.
    pub(in crate::incidents) fn container_of(&self, node: &str) -> Option<&str> {
        self.guests.iter().find(|(_, guest)| *guest == node).map(|(container, _)| &**container)
    }

    /// Whether a resource is the connection to a remote or guest node.
    pub(in crate::incidents) fn is_connection(&self, resource: &str) -> bool {
        self.remotes.contains(resource)
    }

    /// The nodes that may have the connection to a remote node.
    pub(in crate::incidents) fn hosts_of(&self, node: &str) -> impl Iterator<Item = &str> {
        let connection = self.services.get(&(node.to_owned(), false));
        let connection = connection.filter(|_| self.is_connection(node));
        connection.into_iter().flat_map(|it| it.holders.keys().map(|(host, _)| &**host))
    }

    /// Whether the connection to a remote node has an outage, so that the node may be dead.
    pub(super) fn is_disconnected(&self, node: &str) -> bool {
        self.is_connection(node) && !self.outages_of(node).is_empty()
    }

    /// Whether an action is the monitor of a connection that another node has taken over.
    pub(in crate::incidents) fn is_taken_over(&self, action: &Action) -> bool {
        action.interval_ms > 0 && self.hosts_of(&action.resource).any(|host| host != action.node)
    }

    /// A remote node whose connection has failed may have been dead since its last answer.
    pub(super) fn follow_failed_connection(&mut self, now: i64, action: &Action, healthy: Healthy) {
        let id = (action.resource.clone(), false);
        let Some(connection) = self.services.get(&id).filter(|_| self.is_connection(&id.0)) else {
            return;
        };
        if self.is_taken_over(action) {
            return;
        }
        let healthy = match connection.outage.filter(|_| action.interval_ms == 0) {
            // A lost host has not recorded the node's last answer.
            Some(outage) => Healthy { time_ms: self.began_ms(outage), is_certain: false },
            // Only a monitor's previous run shows that the node has answered.
            None => Healthy { is_certain: healthy.is_certain && action.interval_ms > 0, ..healthy },
        };
        self.cut_off(now, &id.0, healthy);
    }

    /// The connection to a remote node fails when that node is reset.
    pub(super) fn break_connection(&mut self, now: i64, node: &str, healthy: Healthy) {
        let id = (node.to_owned(), false);
        for host in Vec::from_iter(self.hosts_of(node).map(str::to_owned)) {
            self.set(now, &id, (&host, node), Some(Presence::Uncertain), healthy);
        }
    }

    /// The connections of a host end with its controller.
    pub(in crate::incidents) fn on_controller_failed(&mut self, now: i64, host: &str) {
        for (service, id, _) in self.held_by(host) {
            if self.remotes.contains(&id) {
                self.set(now, &service, (host, &id), None, Healthy::at(now));
            }
        }
    }
}
