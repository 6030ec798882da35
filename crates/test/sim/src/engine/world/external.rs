//! The interface for a driver that simulates the agents itself and steps the world.

use std::fmt;

use sansio::NoJob;
use sansio::edge::Input;
use sansio::observe::Node;

use super::World;

impl World {
    /// Handles the next event if it is due by `at`. Otherwise advances the time to `at` and
    /// returns false.
    pub fn step_until(&mut self, at: u64) -> bool {
        let is_due = self.next_event_at().is_some_and(|next| next <= at);
        if is_due {
            self.step();
        } else {
            self.run_until(at);
        }
        is_due
    }

    /// Delivers an input to the daemon that started with this [`crate::BootContext::epoch`], unless it has
    /// exited. Returns whether it was delivered.
    pub fn deliver(&mut self, node: Node, epoch: u64, input: Input<NoJob>) -> bool {
        let slots = 0..self.stack.daemons().len();
        let found = slots.filter_map(|slot| self.pid(node, slot)).find(|pid| pid.life == epoch);
        if let Some(pid) = found {
            self.deliver_input(pid, input);
        }
        found.is_some()
    }

    /// The core of type `D` that runs on the node.
    pub fn core<D: 'static>(&self, node: Node) -> Option<&D> {
        let mut slots = self.nodes.get(&node)?.slots.iter();
        slots.find_map(|slot| slot.machine.as_ref()?.any_core()?.downcast_ref())
    }

    /// The current readings of the node's clocks.
    pub fn clock(&self, node: Node) -> sansio::Now {
        self.nodes[&node].clock.now(self.now)
    }

    /// Discards the observations and journal records, which would fill the memory of a long run.
    #[cfg(test)]
    pub(crate) fn discard_records(&mut self) {
        self.observations.clear();
        self.journal.clear();
    }

    /// Makes the directory entries of all disks durable. The scheduler never syncs its saved inputs,
    /// and a power loss builds several copies of a directory for each entry that is not durable.
    #[cfg(test)]
    pub(crate) fn write_back_disks(&mut self) {
        self.nodes.values_mut().for_each(|node| node.disk.write_back());
    }

    /// Adds a line to the trace.
    pub fn annotate(&mut self, node: Node, text: fmt::Arguments<'_>) {
        self.trace_line(node, format_args!("== {text}"));
    }

    /// Switches a guest on or off, if `rsc` is its container.
    pub fn set_container(&mut self, host: Node, rsc: &str, is_active: bool) {
        if is_active {
            self.node(host).active.insert(rsc.to_owned());
        } else {
            self.node(host).active.remove(rsc);
        }
        self.follow_container(host, rsc, true);
    }

    /// Makes another host name resolve to a node.
    pub fn set_alias(&mut self, node: Node, name: &str) {
        self.node(node).alias = Some(name.to_owned());
    }

    /// Whether packets from one node reach another.
    pub fn reaches(&self, from: Node, to: Node) -> bool {
        self.network.connects(self.machine_of(from), self.machine_of(to))
    }
}
