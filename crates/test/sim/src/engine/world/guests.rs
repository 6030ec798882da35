//! Guest nodes, which have power while their container resource runs on a cluster node.

use sansio::observe::{Node, PowerCause};

use super::World;

impl World {
    /// The node whose hardware `node` runs on: the host of a running guest, or else itself.
    pub fn machine_of(&self, node: Node) -> Node {
        self.nodes.get(&node).and_then(|state| state.host).unwrap_or(node)
    }

    /// The guests that run on a node.
    pub(super) fn guests_on(&self, host: Node) -> Vec<Node> {
        let guests = self.nodes.iter().filter(|(_, state)| state.host == Some(host));
        guests.map(|(node, _)| *node).collect()
    }

    /// Switches a guest on or off after an agent has acted on `rsc`, if that is its container.
    pub(super) fn follow_container(&mut self, host: Node, rsc: &str, has_succeeded: bool) {
        let mut nodes = self.nodes.iter();
        let found = nodes.find(|(_, state)| state.container.as_deref() == Some(rsc));
        let Some((guest, runs_on)) = found.map(|(node, state)| (*node, state.host)) else { return };
        let is_active = self.node(host).active.contains(rsc);
        if is_active && runs_on.is_none() {
            self.counters.count("guest: started");
            self.node(guest).host = Some(host);
            self.power_on(guest, PowerCause::Operator);
        } else if !is_active && runs_on == Some(host) {
            self.counters.count("guest: stopped");
            // If the stop failed but ended the guest anyway, the cluster cannot know that it did.
            let cause = if has_succeeded { PowerCause::Operator } else { PowerCause::Fault };
            self.remove_power(guest, cause);
        }
    }

    /// Moves a running guest to another host, if `rsc` is its container on `source`.
    pub fn migrate_container(&mut self, rsc: &str, source: Node, target: Node) {
        let mut guests = self.guests_on(source).into_iter();
        let Some(guest) = guests.find(|it| self.nodes[it].container.as_deref() == Some(rsc)) else {
            return;
        };
        self.counters.count("guest: migrated");
        self.node(source).active.remove(rsc);
        self.node(target).active.insert(rsc.to_owned());
        self.node(guest).host = Some(target);
    }

    /// Propagates a node's power loss: its guests lose power too, and if it is a guest, its
    /// container stops.
    pub(super) fn end_guests(&mut self, node: Node) {
        for guest in self.guests_on(node) {
            self.counters.count("guest: lost with its host");
            self.remove_power(guest, PowerCause::Fault);
        }
        let state = self.node(node);
        if let (Some(host), Some(container)) = (state.host.take(), state.container.clone()) {
            self.node(host).active.remove(&container);
        }
    }
}
