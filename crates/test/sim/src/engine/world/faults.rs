//! What a runner does to a cluster: power, freezing, killing, clocks.

use sansio::edge::Input;
use sansio::observe::{Event, Node, PowerCause};

use super::impediments::Impediment;
use super::{What, World};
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

    /// Starts the node's cluster software as an administrator does: the system first ends
    /// the stop that is under way.
    pub fn start_in_order(&mut self, node: Node) {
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
            self.after(delay, What::StartDaemon { node, slot, boot });
        }
    }

    /// Stops the node's cluster software in good order, the last daemon first.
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

    /// Whether the node's cluster software runs, or is meant to.
    pub fn is_enabled(&self, node: Node) -> bool {
        self.nodes.get(&node).is_some_and(|state| state.enabled)
    }

    /// Whether the node has power.
    pub fn has_power(&self, node: Node) -> bool {
        self.nodes.get(&node).is_some_and(|state| state.power)
    }

    /// Whether the node is frozen.
    pub fn is_frozen(&self, node: Node) -> bool {
        self.nodes.get(&node).is_some_and(|state| state.frozen)
    }

    /// Takes the node's power away: all that is not on its disk is gone.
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
        // A remote node joins no membership when it is back. The cluster learns what it has lost
        // from probes, and `found` reports their results from these two sets.
        if !is_remote {
            state.promoting.clear();
            state.starting.clear();
        }
        state.running_unsaid.clear();
        state.stalled.clear();
        state.plants.held = None;
        state.last = super::node::Last::default();
        self.count_crash(crash);
    }

    /// Gives the node power; what was started before starts again. A guest gets power only
    /// through its container.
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

    /// Stops all processes of the node without killing them.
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

    /// Lets a frozen node go on, unless it is the guest of a frozen node.
    pub fn thaw(&mut self, node: Node) {
        let is_held = self.node(node).host.is_some_and(|host| self.is_frozen(host));
        let state = self.node(node);
        if !state.frozen || is_held {
            return;
        }
        state.frozen = false;
        let stalled = std::mem::take(&mut state.stalled);
        for what in stalled {
            self.after(0, what);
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

    /// The state that a daemon says it is in, if it runs.
    pub fn daemon_state(&self, node: Node, daemon: &str) -> Option<&'static str> {
        let slot = self.slot_named(daemon).ok()?;
        Some(self.nodes.get(&node)?.slots.get(slot)?.machine.as_ref()?.state())
    }

    /// SIGKILL to one daemon; it is started again soon.
    pub fn kill_daemon(&mut self, node: Node, daemon: &str) -> Result<(), String> {
        let slot = self.slot_named(daemon)?;
        if let Some(pid) = self.pid(node, slot) {
            let place = self.place(pid);
            self.line(place, format_args!("is killed"));
            self.counters.count("fault: daemon killed");
            self.ended(pid);
        }
        Ok(())
    }

    /// SIGSTOP to one daemon.
    pub fn pause_daemon(&mut self, node: Node, daemon: &str) -> Result<(), String> {
        let slot = self.slot_named(daemon)?;
        if let Some(pid) = self.pid(node, slot) {
            self.counters.count("fault: daemon paused");
            self.pause(pid);
        }
        Ok(())
    }

    /// SIGCONT to one daemon, unless the whole node is frozen.
    pub fn resume_daemon(&mut self, node: Node, daemon: &str) -> Result<(), String> {
        let slot = self.slot_named(daemon)?;
        if let Some(pid) = self.pid(node, slot).filter(|_| !self.is_frozen(node)) {
            self.resume(pid);
        }
        Ok(())
    }

    /// SIGHUP to all daemons of a node.
    pub fn reload(&mut self, node: Node) {
        for slot in 0..self.stack.daemons().len() {
            if let Some(pid) = self.pid(node, slot) {
                self.counters.count("fault: reload");
                self.tell(pid, Input::Reload);
            }
        }
    }

    /// Which configuration the node's files hold from now on.
    pub fn configure(&mut self, node: Node, configuration: u32) {
        self.node(node).configuration = configuration;
    }

    /// Tells a daemon that is no part of what is tested what to do; it arrives as
    /// a configuration that it never asked for.
    pub fn order(&mut self, node: Node, daemon: &str, order: &str) -> Result<(), String> {
        let slot = self.slot_named(daemon)?;
        if let Some(pid) = self.pid(node, slot) {
            self.tell(pid, Input::ConfigRead(Ok(order.as_bytes().to_vec())));
        }
        Ok(())
    }

    /// The node's calendar jumps.
    pub fn jump_calendar(&mut self, node: Node, by_ns: i64) {
        self.counters.count("fault: calendar jumps");
        let clock = &mut self.node(node).clock;
        clock.wall_offset_ns = clock.wall_offset_ns.saturating_add(by_ns);
    }

    /// The node, which has no power, gets a new disk; but for what the membership
    /// service must remember, as an administrator sees to.
    pub fn lose_disk(&mut self, node: Node) {
        self.counters.count("fault: disk lost");
        self.stack.disk_lost(node);
        for slot in 0..self.stack.daemons().len() {
            if !self.stack.daemons()[slot].datagrams {
                self.node(node).disk.lose(slot);
            }
        }
        self.first_files(node);
    }

    /// Puts on a new disk what every node begins with.
    pub(super) fn first_files(&mut self, node: Node) {
        for (daemon, file, bytes) in self.stack.first_files(node) {
            let slot = self.slot_named(daemon).expect("it is a daemon of the stack");
            self.node(node).disk.folder(slot).put(file, &bytes);
        }
    }

    /// How the node's disk behaves from now on.
    pub fn set_disk(&mut self, node: Node, weather: DiskWeather) {
        self.node(node).disk.weather = weather;
    }

    /// Local messages on the node take up to so many nanoseconds more.
    pub fn slow_local(&mut self, node: Node, most_ns: u64) {
        if most_ns > 0 {
            self.counters.count("fault: slow local messages");
        }
        self.node(node).local_slow_ns = most_ns;
    }

    /// Ends every fault that is not a state of a node: network, disks, agents,
    /// processes and the power switch are as they should be.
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

    /// Whether nothing is amiss now but that sides are apart, and nodes frozen or
    /// without power.
    pub fn is_calm(&self) -> bool {
        self.network.is_calm() && self.nodes.values().all(|state| state.disk.is_calm())
    }
}
