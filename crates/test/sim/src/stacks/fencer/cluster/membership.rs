//! Membership and quorum, as each node's fencer and watchdog see them.

use std::collections::{BTreeMap, BTreeSet};

use super::{Event, FencerCluster, Node};

impl FencerCluster {
    pub(super) fn update_membership(&mut self) {
        let now = self.current_time();
        let in_part = |part: u32, has: fn(&Node) -> bool| -> BTreeSet<String> {
            let nodes = self.nodes.iter().filter(|(_, node)| node.partition == part && has(node));
            nodes.map(|(name, _)| name.clone()).collect()
        };
        let majority = self.nodes.len() / 2 + 1;
        let views: Vec<(String, BTreeSet<String>, bool)> = self
            .nodes
            .iter()
            .map(|(name, node)| {
                let lacks_quorum = in_part(node.partition, |node| node.up).len() < majority;
                (name.clone(), in_part(node.partition, |node| node.engine.is_some()), lacks_quorum)
            })
            .collect();
        for (name, peers, lacks_quorum) in views {
            let ring = self.ring_of(&name);
            let Some(node) = self.nodes.get_mut(&name) else { continue };
            if let Some(engine) = &mut node.engine {
                engine.set_ring_members(now, ring);
                engine.set_quorum(now, !lacks_quorum);
                engine.set_peers(now, peers);
            }
            // A booting node waits for quorum. Its watchdog fires only if it loses quorum after
            // that.
            node.had_quorum |= node.up && !lacks_quorum;
            match (lacks_quorum && node.had_quorum, node.watchdog, node.inquorate_since) {
                (true, Some(timeout), None) => {
                    node.inquorate_since = Some(self.now);
                    let event = Event::Watchdog { node: name.clone(), boots: node.boots };
                    self.schedule(timeout, event);
                }
                (false, _, Some(_)) => node.inquorate_since = None,
                _ => {}
            }
            self.drain(&name);
        }
    }

    /// Corosync on one node reports another as idle.
    #[cfg(test)]
    pub(in crate::stacks::fencer) fn report_idle(&mut self, name: &str, id: u32) {
        let now = self.current_time();
        let engine = self.nodes.get_mut(name).and_then(|node| node.engine.as_mut());
        engine.expect("a running fencer").set_idle_members(now, BTreeSet::from([id]));
        self.drain(name);
    }

    /// The Corosync members in a node's partition. The node list has no names.
    fn ring_of(&self, name: &str) -> BTreeMap<u32, Option<String>> {
        let part = self.nodes[name].partition;
        let members =
            (1..).zip(self.nodes.values()).filter(|(_, node)| node.up && node.partition == part);
        members.map(|(id, _)| (id, None)).collect()
    }

    /// Stops a node's fencer until the node reboots. Corosync keeps running.
    pub(in crate::stacks::fencer) fn stop_fencer(&mut self, name: &str) {
        if let Some(node) = self.nodes.get_mut(name) {
            node.drop_engine();
            node.incarnation += 1;
        }
        self.update_membership();
    }
}
