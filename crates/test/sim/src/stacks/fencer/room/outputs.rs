//! What the fencers want done, and what becomes of it: messages, answers, agents.

use std::collections::BTreeSet;
use std::time::Duration;

use fenced::Engine;
use fenced::engine::EngineOutput;
use pcmk_proto::fencer::Message;
use sansio::edge::{ChildEvent, ChildOutput, Spawn};

use super::{Event, LATENCY, Manner, Overheard, Room, Told, Truth};
use crate::stacks::fencer::NAME;

const POWER: &str = "<resource-agent><parameters><parameter name='plug'/></parameters><actions>\
    <action name='on'/><action name='off'/><action name='reboot'/><action name='list'/>\
    <action name='status'/><action name='monitor'/></actions></resource-agent>";
const SCSI: &str = "<resource-agent><parameters><parameter name='plug'/></parameters><actions>\
    <action name='on' automatic='1' on_target='1'/><action name='off'/><action name='monitor'/>\
    </actions></resource-agent>";

impl Room {
    pub(super) fn drain_all(&mut self) {
        for name in self.nodes.keys().cloned().collect::<Vec<_>>() {
            self.drain(&name);
        }
    }

    pub(super) fn drain(&mut self, name: &str) {
        while let Some(deed) = self
            .nodes
            .get_mut(name)
            .and_then(|node| node.engine.as_mut())
            .and_then(Engine::poll_output)
        {
            match deed {
                EngineOutput::Send { to, text } => self.send(name, to.as_deref(), &text),
                EngineOutput::Reply { text, .. } => self.answered(name, &text),
                EngineOutput::Notify { notice, .. } => {
                    self.notes.push(format!("{name} {}", notice.name()))
                }
                EngineOutput::Spawn(spawn) => self.spawned(name, &spawn),
                EngineOutput::Panic if self.manners.get("panic") == Some(&Manner::Hangs) => {}
                EngineOutput::Panic => {
                    self.done(format!("panic off {name}"));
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

    /// The switches, or a node's own watchdog, do something.
    pub(super) fn done(&mut self, deed: String) {
        self.trace.line(format_args!("{} {deed}", self.now));
        self.deeds.push(deed);
    }

    /// What a node says to another one, or to all.
    pub(in crate::stacks::fencer) fn send(&mut self, from: &str, to: Option<&str>, text: &str) {
        self.overhear(to, text);
        let Some(part) = self.nodes.get(from).map(|node| node.part) else { return };
        let heard: Vec<(String, u32)> = self
            .nodes
            .iter()
            .filter(|(name, node)| node.part == part && to.is_none_or(|to| to == *name))
            .map(|(name, node)| (name.clone(), node.life))
            .collect();
        for (name, life) in heard {
            let (from, text) = (from.to_owned(), text.to_owned());
            self.at(LATENCY, Event::Deliver { to: name, life, from, text });
        }
    }

    fn overhear(&mut self, to: Option<&str>, text: &str) {
        let message = Message::parse(text.as_bytes()).expect("peers write XML");
        let attr = |what: &str| message.attr(what).unwrap_or_default().to_owned();
        let id = attr("st_remote_op");
        match message.attr("st_op") {
            Some("st_query") if to.is_none() => {
                let (origin, target) = (attr("st_origin"), attr("st_target"));
                self.overheard = Overheard { id, origin, target, asked: BTreeSet::new() };
            }
            Some("st_fence") if id == self.overheard.id => {
                self.overheard.asked.extend(to.map(str::to_owned));
            }
            _ => {}
        }
    }

    fn answered(&mut self, name: &str, text: &str) {
        let message = Message::parse(text.as_bytes()).expect("clients are told XML");
        self.trace.bytes(text.as_bytes());
        let attr = |what: &str| message.attr(what).unwrap_or_default().to_owned();
        let of_client = attr("st_clientid").ends_with(&format!("-on-{name}"));
        if message.attr("t") == Some("stonith-ng") && of_client {
            let ok = attr("rc-code") == "0" && attr("op-status") == "0";
            let truth = self.nodes.iter().map(|(name, n)| {
                let idle = n.boots > 0 && !n.met;
                (name.clone(), Truth { boots: n.boots, powered: n.powered, idle })
            });
            self.told.push(Told {
                at: self.now,
                node: name.into(),
                call: attr("st_callid"),
                ok,
                status: attr("op-status"),
                reason: attr("exit-reason"),
                delegate: attr("st_delegate"),
                truth: truth.collect(),
                deeds: self.deeds.len(),
                entries: text.matches("<st_execute ").count(),
            });
        } else if let (Some("st-async-timeout-value"), Ok(limit_s)) =
            (message.attr("t"), attr("st_timeout").parse())
        {
            self.limits.insert(attr("st_callid"), limit_s);
        }
    }

    /// An agent runs: what it says is not always what it does.
    fn spawned(&mut self, name: &str, spawn: &Spawn) {
        let input = String::from_utf8(spawn.stdin.clone()).expect("text");
        let value = |key: &str| {
            let mut lines = input.lines().filter_map(|line| line.split_once('='));
            lines.find(|(name, _)| *name == key).map(|(_, value)| value.to_owned())
        };
        let (action, target) =
            (value("action").unwrap_or_default(), value("plug").unwrap_or_default());
        let by = value("switch").unwrap_or_else(|| "power".into());
        let manner = self.manners.get(&by).copied().unwrap_or(Manner::Works);
        let said = |text: &str| ChildOutput { pid: 9, stdout: text.into(), stderr: Vec::new() };
        let exited = |code, text: &str| ChildEvent::Exited { code, output: said(text) };
        let fails =
            manner == Manner::FailsOnce && self.failed_once.insert(format!("{by} {target}"));
        self.lists += usize::from(action == "list");
        let acts = matches!(&*action, "off" | "on" | "reboot");
        let event = match (&*action, manner) {
            ("metadata", _) if self.manners.get("metadata") == Some(&Manner::Fails) => {
                exited(1, "")
            }
            ("metadata", _) if spawn.program.ends_with("scsi") => exited(0, SCSI),
            ("metadata", _) => exited(0, POWER),
            (_, Manner::Hangs) => ChildEvent::TimedOut { output: said("") },
            (_, Manner::Rants) => {
                let noise = ChildOutput {
                    pid: 9,
                    stdout: vec![0xff; 1 << 16],
                    stderr: vec![b'x'; 1 << 16],
                };
                ChildEvent::Signalled { signal: 11, output: noise }
            }
            (_, Manner::Fails) => exited(1, ""),
            _ if fails && acts => exited(1, ""),
            ("list", _) => {
                let all: Vec<&str> = self.nodes.keys().map(String::as_str).collect();
                exited(0, &all.join("\n"))
            }
            _ => exited(0, "done"),
        };
        let timeout = Duration::from_millis(spawn.timeout_ms);
        let takes = match event {
            ChildEvent::TimedOut { .. } => timeout,
            _ => self.takes.min(timeout),
        };
        let works = matches!(event, ChildEvent::Exited { code: 0, .. }) && manner != Manner::Lies;
        if works && acts {
            let reboot = action == "reboot";
            let event = Event::Switch { target, on: action == "on", reboot, by };
            self.at(takes / 2, event);
        } else if manner == Manner::Lies && acts {
            self.done(format!("{by} lie {target}"));
        }
        let life = self.nodes.get(name).map_or(0, |node| node.life);
        let child = spawn.child;
        self.at(takes, Event::Child { node: name.into(), life, child, event });
    }
}
