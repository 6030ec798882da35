//! Processes: how a daemon is run, started, paused, killed and stopped.

use sansio::edge::Input;
use sansio::observe::Node;
use sansio::{JobId, Now};

use super::impediments::Impediment;
use super::node::{InboxItem, Slot};
use super::{World, WorldEvent};
use crate::Machine;
use crate::engine::local::Pid;
use crate::engine::stack::BootContext;

/// The number of datagrams that a socket buffers for a paused process.
const SOCKET_BUFFER: usize = 200;
/// A core that has this many expired deadlines in a row is considered to be looping.
const MAX_DEADLINES: u32 = 10_000;

/// The delays and fault rates of processes, jobs and local IPC.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessWeather {
    /// The maximum delay between a deadline and the wake-up of its process.
    pub wake_late_ns: u64,
    /// The minimum and maximum duration of a job.
    pub job_ns: (u64, u64),
    /// The rate of lost jobs, per mille.
    pub job_lost: u32,
    /// The minimum and maximum time until a dead daemon is respawned.
    pub respawn_ns: (u64, u64),
    /// The minimum and maximum delay of a local IPC message.
    pub local_ns: (u64, u64),
}

impl Default for ProcessWeather {
    fn default() -> Self {
        Self {
            wake_late_ns: 100_000,
            job_ns: (10_000, 5_000_000),
            job_lost: 0,
            respawn_ns: (100_000_000, 400_000_000),
            local_ns: (5_000, 60_000),
        }
    }
}

impl World {
    /// The slot of this incarnation, or `None` if it has exited.
    pub(super) fn slot(&mut self, pid: Pid) -> Option<&mut Slot> {
        let node = self.nodes.get_mut(&pid.node)?;
        node.slots.get_mut(pid.slot).filter(|slot| slot.life == Some(pid.life))
    }

    /// The daemon that currently runs in a slot.
    pub(super) fn pid(&self, node: Node, slot: usize) -> Option<Pid> {
        let life = self.nodes.get(&node)?.slots.get(slot)?.life?;
        Some(Pid { node, slot, life })
    }

    pub(super) fn location(&self, pid: Pid) -> TraceLocation {
        TraceLocation { node: pid.node, daemon: self.stack.daemons()[pid.slot].name }
    }

    /// Delivers an item to a daemon, or queues it if the daemon is paused.
    pub(super) fn deliver_item(&mut self, pid: Pid, item: InboxItem) {
        let Some(slot) = self.slot(pid) else { return };
        if slot.paused_at.is_none() {
            return self.run(pid, item);
        }
        let is_datagram = matches!(item, InboxItem::Input(Input::Datagram { .. }));
        if is_datagram && slot.inbox.len() >= SOCKET_BUFFER {
            self.counters.count("fault: socket buffer full");
            return;
        }
        slot.inbox.push_back(item);
    }

    pub(super) fn deliver_input(&mut self, pid: Pid, input: Input<sansio::NoJob>) {
        if self.slot(pid).is_some() {
            // Hashing the variant is enough, because the world derives the content from its seed
            // and from the daemons' outputs.
            self.keyed_line(pid, std::mem::discriminant(&input), format_args!("{input:?}"));
            self.deliver_item(pid, InboxItem::Input(input));
        }
    }

    pub(super) fn wake(&mut self, pid: Pid) {
        let now = self.now;
        let Some(slot) = self.slot(pid) else { return };
        if slot.wake.is_some_and(|(_, at)| at <= now) {
            slot.wake = None;
        }
        if slot.paused_at.is_none() {
            self.run_with(pid, |_, _| {});
        }
    }

    /// Lets the daemon handle an item, by the driver rules.
    fn run(&mut self, pid: Pid, item: InboxItem) {
        self.run_with(pid, |machine, now| match item {
            InboxItem::Input(input) => machine.handle(now, input),
            InboxItem::Ring(event) => {
                machine.as_ideal().expect("it is on the ideal ring").on_ring_event(now, event);
            }
            InboxItem::Job(id, lost) => machine.end_job(now, id, lost),
        });
    }

    /// Handles the daemon's expired deadlines and then calls `step`. Outputs are drained after
    /// each.
    fn run_with(&mut self, pid: Pid, step: impl FnOnce(&mut dyn Machine, Now)) {
        let at = self.now;
        let now = self.node(pid.node).clock.now(at);
        let Some(mut machine) = self.slot(pid).and_then(|slot| slot.machine.take()) else { return };
        let is_alive = self.run_due(pid, machine.as_mut(), now) && {
            step(machine.as_mut(), now);
            self.drain(pid, machine.as_mut())
        };
        if is_alive {
            self.counters.state(self.stack.daemons()[pid.slot].name, machine.state());
            self.schedule_wake(pid, machine.as_ref());
            if let Some(slot) = self.slot(pid) {
                slot.machine = Some(machine);
            }
        }
    }

    fn run_due(&mut self, pid: Pid, machine: &mut dyn Machine, now: Now) -> bool {
        let mut handled = 0;
        while machine.poll_timeout().is_some_and(|at| at <= now.mono) {
            handled += 1;
            assert!(handled < MAX_DEADLINES, "{pid:?} arms deadlines that have passed");
            machine.handle_timeout(now);
            if let Some(timer) = machine.last_timer() {
                self.counters.timer(self.stack.daemons()[pid.slot].name, timer);
                self.trace.bytes(timer.as_bytes());
            }
            if !self.drain(pid, machine) {
                return false;
            }
        }
        true
    }

    /// Executes all outputs. Returns false if the daemon has exited.
    fn drain(&mut self, pid: Pid, machine: &mut dyn Machine) -> bool {
        while let Some(output) = machine.poll_output() {
            if let sansio::edge::Output::Exit { code } = output {
                let location = self.location(pid);
                self.trace_line(location, format_args!("exits with status {code}"));
                if code == 0 {
                    self.leave_ring(pid, machine);
                }
                self.node(pid.node).was_left_idle |= is_idle_corosync(machine);
                self.ended(pid);
                return false;
            }
            self.perform(pid, output);
        }
        self.poll_ring_member(pid, machine);
        true
    }

    fn schedule_wake(&mut self, pid: Pid, machine: &dyn Machine) {
        let Some(deadline) = machine.poll_timeout() else { return };
        let late = self.processes.wake_late_ns;
        let late = self.rng.processes.range(0, late);
        let now = self.now;
        let at = self.node(pid.node).clock.when(deadline).max(now).saturating_add(late);
        let Some(slot) = self.slot(pid) else { return };
        if slot.wake.is_none_or(|(earlier, _)| deadline < earlier) {
            slot.wake = Some((deadline, at));
            self.queue.push(at, self.current, WorldEvent::Wake(pid));
        }
    }

    pub(super) fn start_daemon(&mut self, node: Node, index: usize, boot: u64) {
        let (at, is_needed) = (self.now, self.is_needed_for_stop(node, index));
        let runs = self.stack.runs(node, index);
        let state = self.node(node);
        let is_needed = is_needed && state.slots[index].awaits_respawn;
        let wanted = state.power && (state.enabled || is_needed) && state.boot == boot;
        if !wanted || !runs || state.slots[index].life.is_some() {
            return;
        }
        if state.frozen {
            return state.stalled.push(WorldEvent::StartDaemon { node, slot: index, boot });
        }
        self.kill_orphaned_agents(node, index);
        let state = self.node(node);
        state.last_process_id += 1;
        let life = state.last_process_id;
        let was_left_idle = std::mem::take(&mut state.was_left_idle);
        let (now, is_respawn) = (state.clock.now(at), state.slots[index].awaits_respawn);
        let disk = &self.nodes[&node].disk;
        let read = |name: &str| disk.read(index, name).map(<[u8]>::to_vec);
        let layout = &self.layout;
        let (configuration, shadow) = (self.nodes[&node].configuration, self.shadow);
        let boot = BootContext {
            node,
            now,
            epoch: life,
            layout,
            read: &read,
            configuration,
            shadow,
            is_respawn,
            is_idle: was_left_idle || disk.is_runtime_empty(),
        };
        let machine = self.stack.boot(index, &boot);
        if self.stack.daemons()[index].datagrams {
            self.node(node).keys = knet::Keyring::new(self.stack.key(configuration));
            self.node(node).watches_refusals = false;
        }
        let pid = Pid { node, slot: index, life };
        let slot = &mut self.node(node).slots[index];
        *slot = Slot { life: Some(life), machine: Some(machine), ..Slot::default() };
        let location = self.location(pid);
        self.trace_line(location, format_args!("starts (life {life})"));
        self.remove_impediment(node, Impediment::Down(index));
        // Execute the outputs that the core queued in its constructor.
        if let Some(mut machine) = self.slot(pid).and_then(|slot| slot.machine.take())
            && self.drain(pid, machine.as_mut())
        {
            self.counters.state(location.daemon, machine.state());
            self.schedule_wake(pid, machine.as_ref());
            if let Some(slot) = self.slot(pid) {
                slot.machine = Some(machine);
            }
        }
    }

    /// Cleans up after a daemon has exited or was killed, and then respawns it or continues the
    /// node's shutdown.
    pub(super) fn ended(&mut self, pid: Pid) {
        let Some(slot) = self.slot(pid) else { return };
        *slot = Slot::default();
        self.ring.needs_review = true;
        self.end_connections(pid);
        self.close_sockets(pid);
        let crash = {
            let rng = &mut self.rng.disk;
            let node = self.nodes.get_mut(&pid.node).expect("it lived there");
            node.disk.killed(rng, pid.slot)
        };
        self.count_crash(crash);
        let state = self.node(pid.node);
        let (boot, stopping, enabled) = (state.boot, state.stopping, state.enabled);
        if !stopping {
            self.add_impediment(pid.node, Impediment::Down(pid.slot));
        }
        self.remove_impediment(pid.node, Impediment::Paused(pid.slot));
        if stopping && !self.is_needed_for_stop(pid.node, pid.slot) {
            return self.stop_next(pid.node);
        }
        if enabled || stopping {
            self.node(pid.node).slots[pid.slot].awaits_respawn = true;
            let (min, max) = self.processes.respawn_ns;
            let delay = self.rng.processes.range(min, max);
            self.schedule(delay, WorldEvent::StartDaemon { node: pid.node, slot: pid.slot, boot });
        }
    }

    /// Whether the node is shutting down, and a daemon that still runs needs the one in `slot`.
    fn is_needed_for_stop(&self, node: Node, slot: usize) -> bool {
        let dependent = self.stack.needed_by(slot).and_then(|slot| self.pid(node, slot));
        self.nodes[&node].stopping && dependent.is_some()
    }

    /// Sends a stop request to the last daemon that still runs.
    pub(super) fn stop_next(&mut self, node: Node) {
        let slots = self.stack.daemons().len();
        let last = (0..slots).rev().find_map(|slot| self.pid(node, slot));
        match last {
            Some(pid) => {
                self.schedule(0, WorldEvent::Input { pid, input: Input::Stop });
                self.schedule(
                    self.stack.stop_timeout_ns(pid.slot),
                    WorldEvent::StopTimeout { pid },
                );
            }
            None => {
                self.node(node).stopping = false;
                if self.is_enabled(node) {
                    self.start_daemons(node);
                }
            }
        }
    }

    pub(super) fn stop_timeout(&mut self, pid: Pid) {
        if self.slot(pid).is_some() && self.node(pid.node).stopping {
            let location = self.location(pid);
            self.trace_line(location, format_args!("is killed: it did not stop in time"));
            self.ended(pid);
        }
    }

    pub(super) fn pause(&mut self, pid: Pid) {
        let now = self.now;
        if let Some(slot) = self.slot(pid).filter(|slot| slot.paused_at.is_none()) {
            slot.paused_at = Some(now);
            self.ring.needs_review = true;
            self.add_impediment(pid.node, Impediment::Paused(pid.slot));
        }
    }

    /// Resumes a paused daemon. It handles its expired deadlines, then `Input::Paused` if the pause
    /// exceeded its limit, and then the queued items.
    pub(super) fn resume(&mut self, pid: Pid) {
        let now = self.now;
        let Some(slot) = self.slot(pid) else { return };
        let Some(since) = slot.paused_at.take() else { return };
        self.ring.needs_review = true;
        if self.stack.daemons()[pid.slot].datagrams {
            self.paused.push(scenario::checkers::Interval { node: pid.node, from: since, to: now });
        }
        let Some(slot) = self.slot(pid) else { return };
        let inbox = std::mem::take(&mut slot.inbox);
        let limit = slot.machine.as_ref().and_then(|machine| machine.pause_limit());
        self.remove_impediment(pid.node, Impediment::Paused(pid.slot));
        let gap = std::time::Duration::from_nanos(now - since);
        if limit.is_some_and(|limit| gap > limit) {
            let ms = u64::try_from(gap.as_millis()).unwrap_or(u64::MAX);
            self.counters.count("input: paused");
            self.deliver_input(pid, Input::Paused { ms });
        }
        for item in inbox {
            self.deliver_item(pid, item);
        }
        if let Some(slot) = self.slot(pid) {
            slot.wake = None;
            self.schedule(0, WorldEvent::Wake(pid));
            self.resume_connections(pid);
            self.resume_streams(pid.node);
        }
    }

    pub(super) fn start_job(&mut self, pid: Pid, id: JobId, kind: &'static str) {
        let Some(slot) = self.slot(pid) else { return };
        let waiting = slot.jobs.entry(kind).or_default();
        waiting.push_back(id);
        if waiting.len() == 1 {
            self.run_job(pid, id);
        } else {
            // A newer job of this kind is waiting, so the running one may be cancelled.
            let running = waiting[0];
            slot.cancelled.insert(running);
            self.counters.count("job: overtaken by a newer one");
        }
    }

    fn run_job(&mut self, pid: Pid, id: JobId) {
        let (min, max) = self.processes.job_ns;
        let time = self.rng.processes.range(min, max);
        self.schedule(time, WorldEvent::JobEnd { pid, id });
    }

    pub(super) fn cancel_job(&mut self, pid: Pid, id: JobId) {
        if let Some(slot) = self.slot(pid) {
            slot.cancelled.insert(id);
        }
    }

    pub(super) fn job_end(&mut self, pid: Pid, id: JobId) {
        let (lost, noticed) = {
            let rng = &mut self.rng.processes;
            (rng.chance(self.processes.job_lost), rng.chance(500))
        };
        let Some(slot) = self.slot(pid) else { return };
        let cancelled = slot.cancelled.remove(&id);
        let mut next = None;
        for waiting in slot.jobs.values_mut() {
            if waiting.front() == Some(&id) {
                waiting.pop_front();
                next = waiting.front().copied();
            }
        }
        let why = if cancelled && noticed {
            Some("cancelled")
        } else if lost {
            self.counters.count("fault: job lost");
            Some("lost")
        } else {
            self.counters.count("job: done");
            None
        };
        let location = self.location(pid);
        self.trace_line(location, format_args!("job {} ends ({})", id.0, why.unwrap_or("done")));
        if let Some(next) = next {
            self.run_job(pid, next);
        }
        self.deliver_item(pid, InboxItem::Job(id, why));
    }
}

/// The node and daemon that a trace line refers to.
#[derive(Clone, Copy)]
pub(super) struct TraceLocation {
    pub(super) node: Node,
    pub(super) daemon: &'static str,
}

impl std::fmt::Display for TraceLocation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {}", self.node, self.daemon)
    }
}

/// [VQ-17] Whether a daemon is a Corosync that reports its own node as idle.
fn is_idle_corosync(machine: &mut dyn Machine) -> bool {
    let real = machine.any_core().and_then(|core| core.downcast_ref::<membership::Membership>());
    real.is_some_and(|it| it.services().is_idle())
        || machine.as_ideal().is_some_and(|it| it.is_idle())
}
