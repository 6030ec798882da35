//! Membership and quorum, as each node's fencer and watchdog see them.

use std::collections::{BTreeMap, BTreeSet};

use super::{Event, Node, Room};

impl Room {
    pub(super) fn members(&mut self) {
        let now = self.time();
        let in_part = |part: u32, has: fn(&Node) -> bool| -> BTreeSet<String> {
            let there = self.nodes.iter().filter(|(_, node)| node.part == part && has(node));
            there.map(|(name, _)| name.clone()).collect()
        };
        let majority = self.nodes.len() / 2 + 1;
        let views: Vec<(String, BTreeSet<String>, bool)> = self
            .nodes
            .iter()
            .map(|(name, node)| {
                let alone = in_part(node.part, |node| node.up).len() < majority;
                (name.clone(), in_part(node.part, |node| node.engine.is_some()), alone)
            })
            .collect();
        for (name, seen, alone) in views {
            let ring = self.ring_of(&name);
            let Some(node) = self.nodes.get_mut(&name) else { continue };
            if let Some(engine) = &mut node.engine {
                engine.set_ring_members(now, ring);
                engine.set_quorum(now, !alone);
                engine.set_peers(now, seen);
            }
            // A node that boots waits for others; its watchdog bites when it has lost them.
            node.met |= node.up && !alone;
            match (alone && node.met, node.watchdog, node.alone_since) {
                (true, Some(timeout), None) => {
                    node.alone_since = Some(self.now);
                    let event = Event::Watchdog { node: name.clone(), boots: node.boots };
                    self.at(timeout, event);
                }
                (false, _, Some(_)) => node.alone_since = None,
                _ => {}
            }
            self.drain(&name);
        }
    }

    /// Corosync on one node reports another as idle.
    #[cfg(test)]
    pub(in crate::stacks::fencer) fn report_idle(&mut self, name: &str, id: u32) {
        let now = self.time();
        let engine = self.nodes.get_mut(name).and_then(|node| node.engine.as_mut());
        engine.expect("a running fencer").set_idle_members(now, BTreeSet::from([id]));
        self.drain(name);
    }

    /// The Corosync members in a node's partition. The node list has no names.
    fn ring_of(&self, name: &str) -> BTreeMap<u32, Option<String>> {
        let part = self.nodes[name].part;
        let members =
            (1..).zip(self.nodes.values()).filter(|(_, node)| node.up && node.part == part);
        members.map(|(id, _)| (id, None)).collect()
    }

    /// Stops a node's fencer until the node reboots. Corosync keeps running.
    pub(in crate::stacks::fencer) fn stop_fencer(&mut self, name: &str) {
        if let Some(node) = self.nodes.get_mut(name) {
            node.end_fencer();
            node.life += 1;
        }
        self.members();
    }
}
