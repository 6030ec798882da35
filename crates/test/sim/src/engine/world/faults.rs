//! The operations with which a runner starts and stops nodes and injects faults.

use sansio::edge::Input;
use sansio::observe::{Event, Node, PowerCause};

use super::impediments::Impediment;
use super::{World, WorldEvent};
use crate::engine::disk::DiskWeather;

impl World {
    /// Starts the node's cluster software, now if it has power and at each boot.
    pub fn start(&mut self, node: Node) {
        let state = self.node(node);
        state.enabled = true;
        state.stopping = false;
        if state.power {
            self.start_daemons(node);
        }
    }

    /// Starts the node's cluster software as the service manager does: a stop that is in progress
    /// completes first.
    pub fn start_after_stop(&mut self, node: Node) {
        if self.node(node).stopping {
            self.node(node).enabled = true;
        } else {
            self.start(node);
        }
    }

    pub(super) fn start_daemons(&mut self, node: Node) {
        let boot = self.node(node).boot;
        for slot in 0..self.stack.daemons().len() {
            if !self.stack.runs(node, slot) {
                continue;
            }
            self.node(node).slots[slot].awaits_respawn = false;
            let gap = self.rng.processes.range(1_000_000, 80_000_000);
            let delay = gap + slot as u64 * 100_000_000;
            self.schedule(delay, WorldEvent::StartDaemon { node, slot, boot });
        }
    }

    /// Stops the node's cluster software cleanly, in the reverse of the start order.
    pub fn stop(&mut self, node: Node) {
        let state = self.node(node);
        let running = state.power && !state.stopping;
        state.enabled = false;
        if running {
            state.stopping = true;
            self.counters.count("fault: node leaves in good order");
            self.stop_next(node);
        }
    }

    /// Whether the node's cluster software is meant to run.
    pub fn is_enabled(&self, node: Node) -> bool {
        self.nodes.get(&node).is_some_and(|state| state.enabled)
    }

    pub fn has_power(&self, node: Node) -> bool {
        self.nodes.get(&node).is_some_and(|state| state.power)
    }

    pub fn is_frozen(&self, node: Node) -> bool {
        self.nodes.get(&node).is_some_and(|state| state.frozen)
    }

    /// Cuts the node's power. It loses everything that is not durable on its disk.
    pub fn power_off(&mut self, node: Node, cause: PowerCause) {
        if !self.node(node).power {
            return;
        }
        self.counters.count(match cause {
            PowerCause::Fence => "power: lost by fencing",
            PowerCause::Fault | PowerCause::Operator => "fault: node killed",
        });
        self.remove_power(node, cause);
    }

    pub(super) fn remove_power(&mut self, node: Node, cause: PowerCause) {
        self.observe(Node(0), Event::Power { target: node, on: false, cause });
        self.end_guests(node);
        self.forget_sockets(node);
        self.ring.needs_review = true;
        for slot in 0..self.stack.daemons().len() {
            if let Some(pid) = self.pid(node, slot) {
                self.forget_connections(pid);
            }
        }
        self.clear_impediments(node);
        let is_remote = self.is_remote(node);
        let state = self.nodes.get_mut(&node).expect("it was there a moment ago");
        let crash = state.disk.power_lost(&mut self.rng.disk);
        state.power = false;
        state.frozen = false;
        state.stopping = false;
        state.boot += 1;
        state.slots.iter_mut().for_each(|slot| *slot = super::node::Slot::default());
        state.agents.clear();
        state.calls.clear();
        state.active.clear();
        // A remote node joins no membership when it returns. The cluster learns from probes which
        // resources it has lost, and `monitor_unpromoted` needs these two sets to report that.
        if !is_remote {
            state.promoting.clear();
            state.starting.clear();
        }
        state.running_unreported.clear();
        state.stalled.clear();
        state.plants.held = None;
        state.last = super::node::LastReported::default();
        self.count_crash(crash);
    }

    /// Powers the node on, and starts its cluster software if that is enabled. A guest gets power
    /// only through its container.
    pub fn power_on(&mut self, node: Node, cause: PowerCause) {
        let uptime = self.rng.processes.range(500_000_000, 3_000_000_000);
        let now = self.now;
        let state = self.node(node);
        if state.power || state.container.is_some() && state.host.is_none() {
            return;
        }
        state.power = true;
        state.clock.booted_at = now;
        state.clock.uptime_ns = uptime;
        let enabled = state.enabled;
        self.observe(Node(0), Event::Power { target: node, on: true, cause });
        if enabled {
            self.start_daemons(node);
        }
    }

    /// Suspends all processes of the node and of its guests.
    pub fn freeze(&mut self, node: Node) {
        let state = self.node(node);
        if !state.power || state.frozen {
            return;
        }
        state.frozen = true;
        self.counters.count("fault: node frozen");
        self.add_impediment(node, Impediment::Frozen);
        for slot in 0..self.stack.daemons().len() {
            if let Some(pid) = self.pid(node, slot) {
                self.pause(pid);
            }
        }
        self.guests_on(node).into_iter().for_each(|guest| self.freeze(guest));
    }

    /// Resumes a frozen node, unless it is the guest of a frozen node.
    pub fn thaw(&mut self, node: Node) {
        let is_held = self.node(node).host.is_some_and(|host| self.is_frozen(host));
        let state = self.node(node);
        if !state.frozen || is_held {
            return;
        }
        state.frozen = false;
        let stalled = std::mem::take(&mut state.stalled);
        for event in stalled {
            self.schedule(0, event);
        }
        self.remove_impediment(node, Impediment::Frozen);
        for slot in 0..self.stack.daemons().len() {
            if let Some(pid) = self.pid(node, slot) {
                self.resume(pid);
            }
        }
        self.guests_on(node).into_iter().for_each(|guest| self.thaw(guest));
    }

    fn slot_named(&self, daemon: &str) -> Result<usize, String> {
        let daemons = self.stack.daemons();
        let found = daemons.iter().position(|spec| spec.name == daemon);
        found.ok_or_else(|| {
            let names: Vec<&str> = daemons.iter().map(|spec| spec.name).collect();
            format!("no daemon is called \"{daemon}\"; there are {}", names.join(", "))
        })
    }

    /// The name of the daemon's current state, if it runs.
    pub fn daemon_state(&self, node: Node, daemon: &str) -> Option<&'static str> {
        let slot = self.slot_named(daemon).ok()?;
        Some(self.nodes.get(&node)?.slots.get(slot)?.machine.as_ref()?.state())
    }

    /// Sends SIGKILL to one daemon, which is then respawned.
    pub fn kill_daemon(&mut self, node: Node, daemon: &str) -> Result<(), String> {
        let slot = self.slot_named(daemon)?;
        if let Some(pid) = self.pid(node, slot) {
            let location = self.location(pid);
            self.trace_line(location, format_args!("is killed"));
            self.counters.count("fault: daemon killed");
            self.ended(pid);
        }
        Ok(())
    }

    /// Sends SIGSTOP to one daemon.
    pub fn pause_daemon(&mut self, node: Node, daemon: &str) -> Result<(), String> {
        let slot = self.slot_named(daemon)?;
        if let Some(pid) = self.pid(node, slot) {
            self.counters.count("fault: daemon paused");
            self.pause(pid);
        }
        Ok(())
    }

    /// Sends SIGCONT to one daemon, unless the whole node is frozen.
    pub fn resume_daemon(&mut self, node: Node, daemon: &str) -> Result<(), String> {
        let slot = self.slot_named(daemon)?;
        if let Some(pid) = self.pid(node, slot).filter(|_| !self.is_frozen(node)) {
            self.resume(pid);
        }
        Ok(())
    }

    /// Sends SIGHUP to all daemons of a node.
    pub fn reload(&mut self, node: Node) {
        for slot in 0..self.stack.daemons().len() {
            if let Some(pid) = self.pid(node, slot) {
                self.counters.count("fault: reload");
                self.deliver_input(pid, Input::Reload);
            }
        }
    }

    /// Replaces the configuration in the node's files, without notifying its daemons.
    pub fn configure(&mut self, node: Node, configuration: u32) {
        self.node(node).configuration = configuration;
    }

    /// Sends an *order*, which is a text command, to a simulated client. It arrives as an
    /// unsolicited `Input::ConfigRead`, so it must not be sent to a daemon under test.
    pub fn order(&mut self, node: Node, daemon: &str, order: &str) -> Result<(), String> {
        let slot = self.slot_named(daemon)?;
        if let Some(pid) = self.pid(node, slot) {
            self.deliver_input(pid, Input::ConfigRead(Ok(order.as_bytes().to_vec())));
        }
        Ok(())
    }

    /// Steps the node's wall clock.
    pub fn jump_wall_clock(&mut self, node: Node, by_ns: i64) {
        self.counters.count("fault: calendar jumps");
        let clock = &mut self.node(node).clock;
        clock.wall_offset_ns = clock.wall_offset_ns.saturating_add(by_ns);
    }

    /// Replaces the disk of a node that has no power. The membership daemon's state is kept,
    /// because an administrator would have to restore it.
    pub fn lose_disk(&mut self, node: Node) {
        self.counters.count("fault: disk lost");
        self.stack.disk_lost(node);
        for slot in 0..self.stack.daemons().len() {
            if !self.stack.daemons()[slot].datagrams {
                self.node(node).disk.erase(slot);
            }
        }
        self.write_initial_files(node);
    }

    /// Writes the stack's initial files to a new disk.
    pub(super) fn write_initial_files(&mut self, node: Node) {
        for (daemon, file, bytes) in self.stack.initial_files(node) {
            let slot = self.slot_named(daemon).expect("it is a daemon of the stack");
            self.node(node).disk.directory(slot).put(file, &bytes);
        }
    }

    pub fn set_disk(&mut self, node: Node, weather: DiskWeather) {
        self.node(node).disk.weather = weather;
    }

    /// Adds up to `max_ns` to the delay of local IPC messages on the node.
    pub fn slow_local(&mut self, node: Node, max_ns: u64) {
        if max_ns > 0 {
            self.counters.count("fault: slow local messages");
        }
        self.node(node).local_slow_ns = max_ns;
    }

    /// Repairs the network, disks, agents, process scheduling and the power switch. Nodes stay
    /// frozen or without power, and a lying disk keeps lying.
    pub fn heal(&mut self) {
        self.network.heal();
        self.locals.set_bound(super::LOCAL_BOUND);
        self.agents = super::AgentWeather::default();
        self.processes = super::ProcessWeather::default();
        for state in self.nodes.values_mut() {
            let lying = state.disk.weather.lying;
            state.local_slow_ns = 0;
            state.disk.weather = DiskWeather { lying, ..DiskWeather::default() };
        }
    }

    /// Whether the disks are idle, and disks and network have no faults other than a partition.
    /// Nodes may be frozen or without power.
    pub fn is_calm(&self) -> bool {
        self.network.is_calm() && self.nodes.values().all(|state| state.disk.is_calm())
    }
}
