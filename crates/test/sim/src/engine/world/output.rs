//! Executes the outputs of daemons, and implements local connections and disk completions.

use sansio::edge::{Conn, Credentials, Frame, Input, Lane, Level, Output, UnitAnswer, UnitError};
use sansio::observe::Node;

use super::node::InboxItem;
use super::{World, WorldEvent};
use crate::engine::disk::CrashEffects;
use crate::engine::local::{Endpoint, Pid, PushResult};

/// The base of the numbers of accepted connections.
pub(super) const ACCEPTED: u64 = 1 << 32;

impl World {
    pub(super) fn perform(&mut self, pid: Pid, output: Output<&'static str>) {
        match output {
            Output::Send { link, to, bytes } => self.send(pid, link, to, &bytes),
            Output::Network(command) => self.change_network(pid.node, &command),
            Output::Connect { conn, service } => {
                let delay = self.local_delay(pid.node);
                self.schedule(delay, WorldEvent::Connect { pid, conn, service });
            }
            Output::Dial { conn, host, port, security, timeout } => {
                self.dial(Endpoint { pid, conn }, (&host, port), security, timeout);
            }
            Output::Listen { id, port, security, .. } => self.listen(pid, id, port, security),
            Output::StopListening(id) => self.stop_listening(pid, id),
            Output::Frame { conn, frame } => self.queue_frame(pid, conn, frame),
            Output::FlowControl { conn, level } => self.flow_control(pid, conn, level),
            Output::Close { conn, why } => self.close(pid, conn, why),
            Output::Spawn(spawn) => self.spawn(pid, &spawn),
            Output::Kill(child) => self.kill_child(pid, child),
            Output::Persist { id, name, bytes } => {
                let (now, slot) = (self.now, pid.slot);
                let node = self.nodes.get_mut(&pid.node).expect("it runs there");
                let end = node.disk.begin(&mut self.rng.disk, now, slot, (id, name, bytes));
                self.schedule(end - now, WorldEvent::DiskDone { pid });
            }
            Output::Files { id, lane, steps } => {
                let (now, slot) = (self.now, pid.slot);
                let node = self.nodes.get_mut(&pid.node).expect("it runs there");
                let end = node.disk.begin_files(&mut self.rng.disk, now, (slot, lane), (id, steps));
                self.schedule(end - now, WorldEvent::FilesDone { pid, lane });
            }
            Output::Job { id, job } => self.start_job(pid, id, job),
            Output::CancelJob(id) => self.cancel_job(pid, id),
            Output::Log { level, text, .. } => self.log(pid, level, &text),
            Output::ReadConfig => {
                let number = self.node(pid.node).configuration;
                self.node(pid.node).read_key = self.stack.key(number);
                let read = self.stack.configuration(pid.node, &self.layout, number);
                let input = Input::ConfigRead(read);
                let delay = self.local_delay(pid.node);
                self.schedule(delay, WorldEvent::Input { pid, input });
            }
            Output::Unit { id, .. } => {
                let why = "simulated nodes have no service manager".into();
                let answer = UnitAnswer::Refused(UnitError::Unreachable(why));
                let delay = self.local_delay(pid.node);
                self.schedule(delay, WorldEvent::Input { pid, input: Input::Unit { id, answer } });
            }
            // These outputs have no simulated effect. For example, every client is root and no log
            // has a file.
            Output::Allow { .. }
            | Output::ReopenLogs
            | Output::SetLogs(_)
            | Output::DumpRecording
            | Output::ReadLoad
            | Output::Watchdog(_)
            | Output::Process(_)
            | Output::Reset(_)
            | Output::SyncDisks
            | Output::CheckLinks => {}
            Output::Journal(event) => self.record_event(pid, event),
            Output::Observe(event) => self.observe(pid.node, event),
            Output::Ready => {
                if let Some(slot) = self.slot(pid) {
                    slot.ready = true;
                }
            }
            Output::Exit { .. } => unreachable!("whoever drains ends the daemon"),
        }
    }

    fn log(&mut self, pid: Pid, level: Level, text: &str) {
        self.keyed_line(pid, (level as u32, text), format_args!("{level:?}: {text}"));
    }

    fn record_event(&mut self, pid: Pid, event: String) {
        self.keyed_line(pid, &event, format_args!("records {event}"));
        self.journal.push((self.now, pid.node, event));
    }

    fn local_delay(&mut self, node: Node) -> u64 {
        let (min, max) = self.processes.local_ns;
        let max = max + self.node(node).local_slow_ns;
        self.rng.local.range(min, max)
    }

    pub(super) fn connect(&mut self, pid: Pid, conn: Conn, service: String) {
        if self.slot(pid).is_none() {
            return;
        }
        let serves = |(slot, spec): (usize, &crate::DaemonSpec)| {
            spec.services.contains(&service.as_str()) && self.stack.runs(pid.node, slot)
        };
        let server = self.stack.daemons().iter().enumerate().position(serves);
        let server = server.and_then(|slot| self.pid(pid.node, slot));
        let ready = |world: &mut Self, pid| world.slot(pid).is_some_and(|slot| slot.ready);
        let Some(server) = server.filter(|server| *server == pid || ready(self, *server)) else {
            self.counters.count("fault: connection refused");
            return self
                .deliver_input(pid, Input::Closed { conn, why: "connection refused".into() });
        };
        let number = {
            let Some(slot) = self.slot(server) else { return };
            slot.accepted += 1;
            Conn(ACCEPTED + slot.accepted)
        };
        let credentials = |pid: Pid| Credentials {
            pid: 100 + u32::try_from(pid.life).unwrap_or(u32::MAX - 100),
            ..Credentials::default()
        };
        self.locals.open(Endpoint { pid, conn }, Endpoint { pid: server, conn: number });
        let accepted = Input::Accepted { conn: number, service, peer: credentials(pid) };
        self.deliver_input(server, accepted);
        self.schedule(
            0,
            WorldEvent::Input { pid, input: Input::Connected { conn, peer: credentials(server) } },
        );
    }

    fn queue_frame(&mut self, pid: Pid, conn: Conn, frame: Frame) {
        if let Some((stream, end)) = self.tcp.find(pid, conn) {
            return self.send_on_stream(stream, end, frame);
        }
        let Some((local, end)) = self.locals.find(pid, conn) else {
            return self.answer_cfgtool(pid, conn, &frame);
        };
        self.trace.bytes(&frame.body);
        match self.locals.push(local, end, frame) {
            PushResult::Accepted => {}
            PushResult::NowBlocked => {
                self.counters.count("ipc: blocked");
                self.schedule(0, WorldEvent::Input { pid, input: Input::Blocked(conn) });
            }
            PushResult::Overflow => {
                self.counters.count("ipc: dropped, its queue was full");
                return self.drop_connection(local, "its queue was full");
            }
        }
        self.schedule_transfer(local, end);
    }

    fn schedule_transfer(&mut self, local: u64, end: usize) {
        let Some(entry) = self.locals.entry(local) else { return };
        let node = entry.ends[end].pid.node;
        let held = end == 0 && entry.held;
        let flow = &mut entry.flows[end];
        let has_work = !flow.queue.is_empty() && !held || flow.close_reason.is_some();
        if has_work && !flow.scheduled {
            flow.scheduled = true;
            let delay = self.local_delay(node);
            self.schedule(delay, WorldEvent::Transfer { local, end });
        }
    }

    pub(super) fn transfer(&mut self, local: u64, end: usize) {
        let Some(entry) = self.locals.entry(local) else { return };
        entry.flows[end].scheduled = false;
        let (sender, receiver) = (entry.ends[end], entry.ends[1 - end]);
        let held = end == 0 && entry.held && entry.flows[end].close_reason.is_none();
        let paused = self.slot(receiver.pid).is_some_and(|slot| slot.paused_at.is_some());
        if held || paused {
            return; // Rescheduled when flow control ends or the receiver resumes.
        }
        let Some((frame, writable)) = self.locals.pop(local, end) else {
            return self.end_of_flow(local, end);
        };
        if writable {
            self.counters.count("ipc: writable again");
            let input = Input::Writable(sender.conn);
            self.schedule(0, WorldEvent::Input { pid: sender.pid, input });
        }
        self.schedule_transfer(local, end);
        let (channel, id, len) = (frame.channel, frame.id, frame.body.len());
        let text = format_args!("gets {channel:?} {id} of {len} bytes");
        self.keyed_line(receiver.pid, (channel as u32, id, len), text);
        self.deliver_item(
            receiver.pid,
            InboxItem::Input(Input::Frame { conn: receiver.conn, frame }),
        );
    }

    /// Notifies the receiver of the close, once it has read everything that the sender queued.
    fn end_of_flow(&mut self, local: u64, end: usize) {
        let Some(entry) = self.locals.entry(local) else { return };
        let Some(why) = entry.flows[end].close_reason.clone() else { return };
        let receiver = entry.ends[1 - end];
        self.locals.remove(local);
        self.deliver_input(receiver.pid, Input::Closed { conn: receiver.conn, why });
    }

    fn flow_control(&mut self, pid: Pid, conn: Conn, level: u8) {
        let Some((local, 1)) = self.locals.find(pid, conn) else { return };
        if let Some(entry) = self.locals.entry(local) {
            entry.held = level > 0;
        }
        self.counters.count(if level > 0 { "ipc: held back" } else { "ipc: served again" });
        self.schedule_transfer(local, 0);
    }

    fn close(&mut self, pid: Pid, conn: Conn, why: String) {
        if let Some((local, end)) = self.locals.find(pid, conn) {
            self.finish_flow(local, end, why);
        } else if let Some((stream, end)) = self.tcp.find(pid, conn) {
            self.close_socket(stream, end);
        }
    }

    /// Closes one end of a connection, which then neither sends nor reads.
    fn finish_flow(&mut self, local: u64, end: usize, why: String) {
        let Some(entry) = self.locals.entry(local) else { return };
        entry.flows[1 - end].queue.clear();
        if entry.flows[1 - end].close_reason.is_some() {
            self.locals.remove(local); // Both ends are closed.
            return;
        }
        entry.flows[end].close_reason = Some(why);
        self.schedule_transfer(local, end);
    }

    /// Drops a connection with its queued messages, and notifies both ends.
    fn drop_connection(&mut self, local: u64, why: &str) {
        let Some(entry) = self.locals.remove(local) else { return };
        for end in entry.ends {
            let input = Input::Closed { conn: end.conn, why: why.to_string() };
            self.schedule(0, WorldEvent::Input { pid: end.pid, input });
        }
    }

    /// Closes the connections of a daemon that has exited. The peers first read what it had queued.
    pub(super) fn end_connections(&mut self, pid: Pid) {
        for (local, end) in self.locals.of(pid) {
            self.finish_flow(local, end, "the other side is gone".into());
        }
    }

    /// Removes a daemon's connections without notifying anyone, because its node has lost power.
    pub(super) fn forget_connections(&mut self, pid: Pid) {
        for (local, _) in self.locals.of(pid) {
            self.locals.remove(local);
        }
    }

    pub(super) fn resume_connections(&mut self, pid: Pid) {
        for (local, end) in self.locals.of(pid) {
            self.schedule_transfer(local, 1 - end);
        }
    }

    pub(super) fn disk_done(&mut self, pid: Pid) {
        if self.slot(pid).is_none() {
            return;
        }
        let node = self.nodes.get_mut(&pid.node).expect("it runs there");
        let Some((id, errno)) = node.disk.finish(&mut self.rng.disk, pid.slot) else { return };
        let input =
            if errno == 0 { Input::Persisted(id) } else { Input::PersistFailed { id, errno } };
        self.counters.count(match errno {
            0 => "disk: written",
            28 => "fault: disk full",
            _ => "fault: disk write failed",
        });
        self.deliver_input(pid, input);
    }

    pub(super) fn files_done(&mut self, pid: Pid, lane: Lane) {
        if self.slot(pid).is_none() {
            return;
        }
        let node = self.nodes.get_mut(&pid.node).expect("it runs there");
        let at = (pid.slot, lane);
        let Some((id, outcome)) = node.disk.finish_files(&mut self.rng.disk, at) else { return };
        self.counters.count(match &outcome {
            Ok(_) => "disk: steps done",
            Err(_) => "fault: steps failed",
        });
        self.deliver_input(pid, Input::FilesDone { id, outcome });
    }

    pub(super) fn count_crash(&mut self, crash: CrashEffects) {
        self.counters.add("fault: unsynced write lost", crash.lost);
        self.counters.add("disk: unanswered write kept", crash.kept);
        self.counters.add("fault: answered write lost", crash.acknowledged_lost);
    }
}
