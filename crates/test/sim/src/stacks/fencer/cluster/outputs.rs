//! Executes the fencers' outputs: messages to peers, replies to clients and agent runs.

use std::collections::BTreeSet;
use std::time::Duration;

use fenced::Engine;
use fenced::engine::EngineOutput;
use pcmk_proto::fencer::Message;
use sansio::edge::{Child, ChildEvent, ChildOutput, Spawn};

use super::{
    ClientReply, DeviceBehaviour, Event, FencerCluster, LATENCY, ObservedOperation, PowerState,
};
use crate::stacks::fencer::NAME;

const POWER_METADATA: &str = "<resource-agent><parameters><parameter name='plug'/></parameters><actions>\
    <action name='on'/><action name='off'/><action name='reboot'/><action name='list'/>\
    <action name='status'/><action name='monitor'/></actions></resource-agent>";
const SCSI_METADATA: &str = "<resource-agent><parameters><parameter name='plug'/></parameters><actions>\
    <action name='on' automatic='1' on_target='1'/><action name='off'/><action name='monitor'/>\
    </actions></resource-agent>";

impl FencerCluster {
    pub(super) fn drain_all(&mut self) {
        for name in self.nodes.keys().cloned().collect::<Vec<_>>() {
            self.drain(&name);
        }
    }

    pub(super) fn drain(&mut self, name: &str) {
        while let Some(output) = self
            .nodes
            .get_mut(name)
            .and_then(|node| node.engine.as_mut())
            .and_then(Engine::poll_output)
        {
            match output {
                EngineOutput::Send { to, text } => self.send(name, to.as_deref(), &text),
                EngineOutput::Reply { text, .. } => self.record_reply(name, &text),
                EngineOutput::Notify { notice, .. } => {
                    self.notifications.push(format!("{name} {}", notice.name()));
                }
                EngineOutput::Spawn(spawn) => self.run_agent(name, &spawn),
                EngineOutput::Kill(child) => self.kill_agent(name, child),
                EngineOutput::Journal(_) => {}
                EngineOutput::Panic
                    if self.behaviours.get("panic") == Some(&DeviceBehaviour::Hangs) => {}
                EngineOutput::Panic => {
                    self.log_power_action(format!("panic off {name}"));
                    self.kill(name);
                    self.power_on(name);
                }
                EngineOutput::Log { text, .. } => {
                    self.trace.line(format_args!("{} {name}: {text}", self.now));
                }
            }
        }
        let engine = self.nodes.get(name).and_then(|node| node.engine.as_ref());
        for state in engine.into_iter().flat_map(Engine::operation_states) {
            self.counters.state(NAME, state);
        }
    }

    /// Records an action of a switch, or a node's self-fencing.
    pub(super) fn log_power_action(&mut self, entry: String) {
        self.trace.line(format_args!("{} {entry}", self.now));
        self.power_log.push(entry);
    }

    /// Sends a message to one node, or to all nodes of the sender's partition.
    pub(in crate::stacks::fencer) fn send(&mut self, from: &str, to: Option<&str>, text: &str) {
        let message = Message::parse(text.as_bytes()).expect("peers write XML");
        self.track_operation(to, &message);
        self.track_relay(&message);
        let Some(part) = self.nodes.get(from).map(|node| node.partition) else { return };
        let recipients: Vec<(String, u32)> = self
            .nodes
            .iter()
            .filter(|(name, node)| node.partition == part && to.is_none_or(|to| to == *name))
            .map(|(name, node)| (name.clone(), node.incarnation))
            .collect();
        for (name, incarnation) in recipients {
            let (from, text) = (from.to_owned(), text.to_owned());
            self.schedule(LATENCY, Event::Deliver { to: name, incarnation, from, text });
        }
    }

    /// Tracks the latest operation, so that plans can forge messages about it.
    fn track_operation(&mut self, to: Option<&str>, message: &Message) {
        let attr = |what: &str| message.attr(what).unwrap_or_default().to_owned();
        let id = attr("st_remote_op");
        match message.attr("st_op") {
            Some("st_query") if to.is_none() => {
                let (origin, target) = (attr("st_origin"), attr("st_target"));
                self.last_operation =
                    ObservedOperation { id, origin, target, delegates: BTreeSet::new() };
            }
            Some("st_fence") if id == self.last_operation.id => {
                self.last_operation.delegates.extend(to.map(str::to_owned));
            }
            _ => {}
        }
    }

    /// Records when the operation for a relayed request ends.
    fn track_relay(&mut self, message: &Message) {
        let Some(relay) = message.attr("st_remote_op_relay") else { return };
        match (message.attr("st_op"), message.attr("st_callid")) {
            (Some("st_query"), Some(call)) => {
                self.relayed_calls.insert(relay.to_owned(), call.to_owned());
            }
            (Some("st_notify"), _) => {
                if let Some(call) = self.relayed_calls.remove(relay) {
                    self.relay_ends.insert(call, self.now);
                }
            }
            _ => {}
        }
    }

    fn record_reply(&mut self, name: &str, text: &str) {
        let message = Message::parse(text.as_bytes()).expect("clients are told XML");
        self.trace.bytes(text.as_bytes());
        let attr = |what: &str| message.attr(what).unwrap_or_default().to_owned();
        let of_client = attr("st_clientid").ends_with(&format!("-on-{name}"));
        if message.attr("t") == Some("stonith-ng") && of_client {
            let ok = attr("rc-code") == "0" && attr("op-status") == "0";
            let truth = self.nodes.iter().map(|(name, n)| {
                let idle = n.boots > 0 && !n.had_quorum;
                (name.clone(), PowerState { boots: n.boots, powered: n.powered, idle })
            });
            self.replies.push(ClientReply {
                at: self.now,
                node: name.into(),
                call: attr("st_callid"),
                ok,
                status: attr("op-status"),
                reason: attr("exit-reason"),
                delegate: attr("st_delegate"),
                truth: truth.collect(),
                deeds: self.power_log.len(),
                entries: text.matches("<st_execute ").count(),
            });
        } else if let (Some("st-async-timeout-value"), Ok(limit_s)) =
            (message.attr("t"), attr("st_timeout").parse())
        {
            self.timeouts.insert(attr("st_callid"), limit_s);
        }
    }

    /// Ends an agent at once. It no longer switches the power.
    fn kill_agent(&mut self, name: &str, killed: Child) {
        let incarnation = self.nodes.get(name).map_or(0, |node| node.incarnation);
        let exit = self.events.iter().find(|(_, event)| {
            matches!(event, Event::Child { node, incarnation: of, child, .. }
                if node == name && *of == incarnation && *child == killed)
        });
        let Some(exit) = exit.map(|((_, sequence), _)| *sequence) else { return };
        // `run_agent` schedules the switching right before the exit.
        self.events.retain(|(_, at), event| {
            *at != exit && !(*at + 1 == exit && matches!(event, Event::Switch { .. }))
        });
        let output = ChildOutput { pid: 9, stdout: Vec::new(), stderr: Vec::new() };
        let event = ChildEvent::Signalled { signal: 9, output };
        self.schedule(
            LATENCY,
            Event::Child { node: name.into(), incarnation, child: killed, event },
        );
    }

    /// Simulates a fence agent. Its exit status need not match what it does to the power.
    fn run_agent(&mut self, name: &str, spawn: &Spawn) {
        let input = String::from_utf8(spawn.stdin.clone()).expect("text");
        let value = |key: &str| {
            let mut lines = input.lines().filter_map(|line| line.split_once('='));
            lines.find(|(name, _)| *name == key).map(|(_, value)| value.to_owned())
        };
        let (action, target) =
            (value("action").unwrap_or_default(), value("plug").unwrap_or_default());
        let by = value("switch").unwrap_or_else(|| "power".into());
        let behaviour = self.behaviours.get(&by).copied().unwrap_or(DeviceBehaviour::Works);
        let output_of =
            |text: &str| ChildOutput { pid: 9, stdout: text.into(), stderr: Vec::new() };
        let exited = |code, text: &str| ChildEvent::Exited { code, output: output_of(text) };
        let fails = behaviour == DeviceBehaviour::FailsOnce
            && self.failed_once.insert(format!("{by} {target}"));
        self.list_count += usize::from(action == "list");
        let switches_power = matches!(&*action, "off" | "on" | "reboot");
        let event = match (&*action, behaviour) {
            ("metadata", _) if self.behaviours.get("metadata") == Some(&DeviceBehaviour::Fails) => {
                exited(1, "")
            }
            ("metadata", _) if spawn.program.ends_with("scsi") => exited(0, SCSI_METADATA),
            ("metadata", _) => exited(0, POWER_METADATA),
            (_, DeviceBehaviour::Hangs) => ChildEvent::TimedOut { output: output_of("") },
            (_, DeviceBehaviour::Rants) => {
                let noise = ChildOutput {
                    pid: 9,
                    stdout: vec![0xff; 1 << 16],
                    stderr: vec![b'x'; 1 << 16],
                };
                ChildEvent::Signalled { signal: 11, output: noise }
            }
            (_, DeviceBehaviour::Fails) => exited(1, ""),
            _ if fails && switches_power => exited(1, ""),
            ("list", _) => {
                let all: Vec<&str> = self.nodes.keys().map(String::as_str).collect();
                exited(0, &all.join("\n"))
            }
            _ => exited(0, "done"),
        };
        let timeout = Duration::from_millis(spawn.timeout_ms);
        let takes = match event {
            ChildEvent::TimedOut { .. } => timeout,
            _ => self.agent_time.min(timeout),
        };
        let works = matches!(event, ChildEvent::Exited { code: 0, .. })
            && behaviour != DeviceBehaviour::Lies;
        if works && switches_power {
            let reboot = action == "reboot";
            let event = Event::Switch { target, on: action == "on", reboot, by };
            self.schedule(takes / 2, event);
        } else if behaviour == DeviceBehaviour::Lies && switches_power {
            self.log_power_action(format!("{by} lie {target}"));
        }
        let incarnation = self.nodes.get(name).map_or(0, |node| node.incarnation);
        let child = spawn.child;
        self.schedule(takes, Event::Child { node: name.into(), incarnation, child, event });
    }
}
