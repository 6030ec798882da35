//! What clients and peers ask for.

use std::sync::Arc;

use agents::fence::{Definition, Parameters};
use pcmk_proto::fencer::{Message, Verdict, WatchdogReport, integer, options};
use pcmk_types::codes::ExitCode;
use sansio::edge::Level as LogLevel;
use sansio::{Now, mutant};

use super::answers::{Asker, Notice};
use super::command::{Command, CommandId, Purpose};
use super::device::WATCHDOG;
use super::operation::State;
use super::search::{Search, Then};
use super::topology::{Level, Whom};
use super::{Client, Deed, Engine, seconds, targeting};

/// Requests that may wait for the first configuration.
const EARLY_MAX: usize = 100;
/// Operations that this node sees to at the same time.
const OPERATIONS_MAX: usize = 1_000;
/// Questions for devices that may wait for their answers.
const SEARCHES_MAX: usize = 2_000;

/// What becomes of a request at once.
enum Answer {
    /// This.
    Now(Verdict),
    /// This, with data.
    With(Message),
    /// It will be answered when there is something to say.
    Later,
    /// Nobody waits for one.
    Nothing,
}

impl Engine {
    pub(super) fn request(&mut self, now: Now, client: Option<&Client>, message: &Message) {
        let mut asker = Asker::of(message.node(message.root()));
        if let Some(client) = client {
            asker.client.clone_from(&client.id);
            asker.client_name = Some(client.name.clone());
            asker.client_node = Some(self.settings.own.clone());
            asker.peer = None;
        }
        let report = message.with("st_device_id").and_then(WatchdogReport::read);
        if let Some(report) = report.filter(|_| client.is_some_and(|client| client.privileged)) {
            self.on_local_report(report);
        }
        let op = asker.op.clone().unwrap_or_default();
        let answer = match &*op {
            "st_execute" => self.execute(now, &asker, message),
            "st_query" => self.query(now, &asker, message),
            "st_fence" => self.fence(now, client, &asker, message),
            "st_relay" if client.is_none() => self.relayed(now, asker.clone(), message),
            "st_fence_history" => {
                let from = asker.peer.clone();
                match self.history(now, from.as_deref(), message, asker.options) {
                    Some(history) => Answer::With(history),
                    None if asker.options & options::NO_REPLY != 0 => Answer::Nothing,
                    None => Answer::Now(Verdict::ok()),
                }
            }
            "st_device_register" | "st_device_remove" | "st_level_add" | "st_level_remove" => {
                Answer::Now(self.change(now, client, &op, message))
            }
            "st_timeout_update" if client.is_none() => {
                if let Some(call) = &asker.call {
                    self.update_timeout(&asker.client, call, message.number("st_timeout").into());
                }
                Answer::Nothing
            }
            _ => {
                self.log(LogLevel::Error, format!("Unknown request '{op}' from {}", asker.label()));
                let reason = format!("Unknown IPC request type '{op}' (bug?)");
                Answer::Now(Verdict::invalid(ExitCode::PROTOCOL, reason))
            }
        };
        match answer {
            Answer::Later | Answer::Nothing => {}
            Answer::Now(verdict) => self.answer(&asker, &asker.reply(&verdict)),
            Answer::With(data) => {
                let mut reply = asker.reply(&Verdict::ok());
                let wrapper = reply.add(reply.root(), "st_calldata");
                reply.copy(wrapper, data.node(data.root()));
                self.answer(&asker, &reply);
            }
        }
    }

    /// An action of an agent, directly: monitor, list, status.
    fn execute(&mut self, now: Now, asker: &Asker, message: &Message) -> Answer {
        let device = message.with("st_device_id").and_then(|node| node.attr("st_device_id"));
        let node = message.with("st_device_action");
        let action = node.and_then(|node| node.attr("st_device_action"));
        let (Some(id), Some(action)) = (device, action) else {
            return Answer::Now(Verdict::incomplete());
        };
        if id == WATCHDOG {
            match action {
                _ if self.watchdog.timeout_ms == 0 => {
                    return Answer::Now(no_device("Watchdog fence device not configured"));
                }
                "monitor" => return Answer::Now(Verdict::ok()),
                "list" => {
                    let lines = self.watchdog.nodes.iter().map(|node| format!("{node}\n"));
                    let mut verdict = Verdict::ok();
                    verdict.output = Some(lines.collect());
                    return Answer::Now(verdict);
                }
                _ => {}
            }
        }
        let Some(device) = self.devices.get(id) else {
            return Answer::Now(no_device(&format!("'{id}' not found")));
        };
        if action == "monitor" && !device.from_client {
            // Only what was started can be looked after.
            return Answer::Now(no_device(&format!("'{id}' not active")));
        }
        let target = node.and_then(|node| node.attr("st_target"));
        if self.is_overloaded() {
            return Answer::Now(too_many("commands"));
        }
        let command = self.new_command(asker, message, action, target);
        self.schedule(now, command, id);
        Answer::Later
    }

    fn new_command(
        &mut self,
        asker: &Asker,
        message: &Message,
        action: &str,
        target: Option<&str>,
    ) -> CommandId {
        let mut command = Command::new(Purpose::Request(asker.clone()), action, target);
        let timeout_s = message.number("st_timeout");
        if timeout_s > 0 {
            command.timeout_s = timeout_s.into();
        }
        command.delay_s = message.number("st_delay").into();
        self.add_command(command)
    }

    /// Which devices can do it: asked by the owner of an operation, or by a tool.
    fn query(&mut self, now: Now, asker: &Asker, message: &Message) -> Answer {
        let node = message.with("st_device_action");
        if asker.peer.is_some() {
            let (relay, target) = (message.attr("st_remote_op_relay"), message.attr("st_target"));
            let relay = relay.filter(|_| target.is_some_and(|target| self.is_own(target)));
            // Who was asked in our place has begun: its operation is the one that counts.
            let may = self.may_add_to_history(asker.peer.as_deref());
            let relay = relay.filter(|relay| self.may_replace_forwarded(relay, may));
            let handed = relay.and_then(|relay| self.operations.remove(relay));
            if let Some(node) = message.with("st_target").filter(|_| may) {
                let id = self.record(now, asker.clone(), node, true);
                let operation = id.and_then(|id| self.operations.get_mut(&id));
                if let Some((operation, handed)) = operation.zip(handed) {
                    operation.handed_to = handed.handed_to;
                    operation.duplicates.extend(handed.duplicates);
                }
            }
        }
        let attr = |name: &str| node.and_then(|node| node.attr(name));
        if attr("st_device_id").is_some_and(|id| id.eq_ignore_ascii_case("manual_ack")) {
            return Answer::Nothing;
        }
        let target = attr("st_target")
            .map(|target| self.name_of(target, asker.options & options::NUMBER != 0));
        if self.searches.len() >= SEARCHES_MAX {
            return Answer::Now(too_many("device queries"));
        }
        let mut search =
            Search::new(target.as_deref(), attr("st_device_action"), Then::Tell(asker.clone()));
        search.timeout_s = message.number("st_timeout").into();
        search.on_itself = asker.options & options::SELF_FENCING != 0;
        self.search(now, search);
        Answer::Later
    }

    /// [FENCE-30] Whether a peer's operation may take the place of the request that was forwarded
    /// to it. The client gets its result only through one of the two records.
    fn may_replace_forwarded(&self, id: &str, has_room: bool) -> bool {
        let is_pending =
            self.operations.get(id).is_some_and(|operation| !operation.state.is_over());
        (is_pending && (has_room || mutant::active("FENCE-30/weaken")))
            || mutant::active("FENCE-30/remove")
    }

    /// A target is to be fenced: by this node, if a peer says so, else by whoever can best.
    fn fence(
        &mut self,
        now: Now,
        client: Option<&Client>,
        asker: &Asker,
        message: &Message,
    ) -> Answer {
        let Some(client) = client.filter(|_| !self.settings.alone) else {
            return self.fence_here(now, asker, message);
        };
        if asker.options & options::CONFIRMED != 0 {
            return match self.confirmed(now, asker.clone(), client.privileged, message) {
                Ok(()) => Answer::Later,
                Err(why) => Answer::Now(why),
            };
        }
        let Some(node) = message.with("st_target") else {
            return Answer::Now(Verdict::incomplete());
        };
        let target = node.attr("st_target").unwrap_or_default();
        let action = node.attr("st_device_action").unwrap_or_default();
        if !matches!(action, "on" | "off" | "reboot") || !is_name(target) {
            let reason = format!(
                "Invalid fencing action '{}' or target '{}'",
                printable(action),
                printable(target)
            );
            return Answer::Now(Verdict::invalid(ExitCode::INVALID_PARAM, reason));
        }
        let target = self.name_of(target, asker.options & options::NUMBER != 0);
        let text =
            format!("Client {} wants to fence ({action}) {target} using any device", client.name);
        self.log(LogLevel::Notice, text);
        let tolerance_s = node.attr("st_tolerance").and_then(integer).unwrap_or(0);
        if self.was_fenced(now, &target, action, tolerance_s.into()) {
            return Answer::Now(Verdict::ok());
        }
        if self.is_own(&target)
            && let Some(other) = self.peers.iter().find(|peer| !self.is_own(peer)).cloned()
        {
            return self.hand_on(now, asker, message, &other);
        }
        self.begin_when_read(now, asker.clone(), message)
    }

    /// [FENCE-25] What is to be fenced waits for the levels of its devices.
    fn begin_when_read(&mut self, now: Now, asker: Asker, message: &Message) -> Answer {
        if !self.knows_levels {
            if self.early.len() >= EARLY_MAX {
                let reason = "Too many requests are waiting for the fencer to read the CIB";
                return Answer::Now(Verdict::failed(pcmk_types::ExecStatus::Error, reason));
            }
            let text = "Delaying fencing request until the CIB has been read";
            self.log(LogLevel::Notice, text);
            self.early.push((asker, message.clone()));
            return Answer::Later;
        }
        if self.own_operations() >= OPERATIONS_MAX {
            return Answer::Now(too_many("operations"));
        }
        match self.begin_operation(now, asker, message) {
            Ok(_) => Answer::Later,
            Err(why) => Answer::Now(why),
        }
    }

    /// Whether the same was done a short time ago, which is as good for the client.
    fn was_fenced(&mut self, now: Now, target: &str, action: &str, tolerance_s: i64) -> bool {
        let is_recent = |operation: &&super::operation::Operation| {
            operation.state == State::Done
                && operation.action == action
                && operation.target.as_deref().is_some_and(|own| own.eq_ignore_ascii_case(target))
                // A peer whose clock is ahead does not make it a short time for ever.
                && operation.completed.0.abs_diff(seconds(now)) <= tolerance_s.unsigned_abs()
        };
        let recent = self.operations.values().find(is_recent).filter(|_| tolerance_s > 0);
        let Some(recent) = recent else { return false };
        let text = format!(
            "Target {target} was fenced ({action}) less than {tolerance_s}s ago by {} on behalf of {}",
            recent.delegate.as_deref().unwrap_or("unknown node"),
            recent.origin
        );
        self.log(LogLevel::Notice, text);
        true
    }

    /// A node that is to fence itself has another one see to it: it could not tell the end.
    fn hand_on(&mut self, now: Now, asker: &Asker, message: &Message, other: &str) -> Answer {
        self.log(LogLevel::Notice, format!("Forwarding self-fencing request to {other}"));
        let Some(node) = message.with("st_target") else {
            return Answer::Now(Verdict::incomplete());
        };
        let Some(id) = self.record(now, asker.clone(), node, false) else {
            return Answer::Now(Verdict::incomplete());
        };
        self.handed_on(&id, other);
        let mut relay = message.clone();
        relay.set("st_op", "st_relay").set("st_clientid", &asker.client);
        relay.set_some("st_clientname", asker.client_name.as_deref());
        relay.set_some("st_clientnode", asker.client_node.as_deref()).set("st_remote_op", &id);
        self.out.push(Deed::Send { to: Some(other.to_owned()), text: relay.text() });
        Answer::Later
    }

    /// A peer is to fence itself and has asked us to see to it.
    fn relayed(&mut self, now: Now, asker: Asker, message: &Message) -> Answer {
        let node = message.with("st_target");
        let attr = |name: &str| node.and_then(|node| node.attr(name)).unwrap_or_default();
        let text = format!(
            "Received forwarded fencing request from peer {} to fence ({}) peer {}",
            asker.peer.as_deref().unwrap_or_default(),
            attr("st_device_action"),
            attr("st_target")
        );
        self.log(LogLevel::Notice, text);
        self.begin_when_read(now, asker, message)
    }

    /// The owner of an operation has chosen this node to do it.
    fn fence_here(&mut self, now: Now, asker: &Asker, message: &Message) -> Answer {
        let Some(node) = message.with("st_target") else {
            return Answer::Now(Verdict::incomplete());
        };
        let target = node.attr("st_target").unwrap_or_default();
        let target = self.name_of(target, asker.options & options::NUMBER != 0);
        if target.is_empty() {
            return Answer::Now(no_device("No device configured for target ''"));
        }
        let Some(action) = node.attr("st_device_action").filter(|_| is_name(&target)) else {
            return Answer::Now(Verdict::incomplete());
        };
        let device = node.attr("st_device_id");
        if let Some(device) = device.filter(|device| !self.devices.contains_key(*device)) {
            let text = format!("Requested device '{device}' is not available");
            self.log(LogLevel::Error, text);
            return Answer::Now(no_device(&format!("Requested device '{device}' not found")));
        }
        if self.is_overloaded() {
            return Answer::Now(too_many("commands"));
        }
        let command = self.new_command(asker, message, action, Some(&target));
        match device {
            Some(device) => self.schedule(now, command, device),
            None => {
                let mut search = Search::new(Some(&target), Some(action), Then::Do(command));
                search.timeout_s = message.number("st_timeout").into();
                (search.on_itself, search.only_on) = (true, action == "on");
                self.search(now, search);
            }
        }
        let text = format!(
            "Received request for '{action}' action{} from {}",
            targeting(Some(&target)),
            asker.label()
        );
        self.log(LogLevel::Debug, text);
        Answer::Later
    }

    /// Devices and levels come and go by request. Who may not change the configuration has
    /// to go through the CIB, where access control lists are.
    fn change(
        &mut self,
        now: Now,
        client: Option<&Client>,
        op: &str,
        message: &Message,
    ) -> Verdict {
        let may = client.is_some_and(|client| client.privileged);
        let is_level = op.starts_with("st_level");
        let mut level = message.element("fencing-level").map(Level::read);
        if let Some(level) = &mut level
            && self.settings.alone
        {
            // There is no CIB that says which attributes nodes have.
            level.whom.take_if(|whom| matches!(whom, Whom::Attribute(..)));
        }
        let device = message.element("st_device_id");
        let id = device.and_then(|node| node.attr("id")).unwrap_or_default().to_owned();
        let what = if is_level {
            level.as_ref().map_or("missing".into(), Level::label)
        } else {
            id.clone()
        };
        let verdict = match (op, level, device) {
            _ if !may => {
                let text = match client {
                    Some(Client { name, .. }) => {
                        format!("Rejecting IPC request '{op}' from unprivileged client {name}")
                    }
                    None => {
                        format!("Rejecting '{op}' from a peer: only local clients may request it")
                    }
                };
                self.log(LogLevel::Warning, text);
                let (verb, noun) = match op {
                    "st_device_register" => ("register", "device"),
                    "st_device_remove" => ("delete", "device"),
                    "st_level_add" => ("add", "level"),
                    _ => ("delete", "level"),
                };
                let reason = format!("Unprivileged users must {verb} {noun} via CIB");
                Verdict::invalid(ExitCode::INSUFFICIENT_PRIV, reason)
            }
            ("st_level_add", Some(level), _) => self.change_level(&level, true),
            ("st_level_remove", Some(level), _) => self.change_level(&level, false),
            ("st_device_register", _, Some(node)) => match definition(node) {
                Some(def) => match self.register(now, def, false) {
                    Ok(()) => Verdict::ok(),
                    Err(why) => {
                        self.log(LogLevel::Error, why.clone());
                        no_device(&why)
                    }
                },
                None => Verdict::incomplete(),
            },
            ("st_device_remove", _, Some(_)) => {
                self.unregister(now, &id, false);
                Verdict::ok()
            }
            _ => Verdict::incomplete(),
        };
        if let Some(notice) = Notice::named(op) {
            self.notify_change(notice, &verdict, &what);
        }
        verdict
    }

    fn handed_on(&mut self, id: &Arc<str>, to: &str) {
        if let Some(operation) = self.operations.get_mut(id) {
            operation.handed_to = Some(to.to_owned());
        }
    }
}

/// A device as a client registers it.
fn definition(node: ha_xml::NodeRef<'_>) -> Option<Definition> {
    let mut params: Parameters = node
        .child("attributes")
        .into_iter()
        .flat_map(ha_xml::NodeRef::attrs)
        .map(|attr| (attr.name.to_owned(), attr.value.to_owned()))
        .collect();
    let more = node.child("attributes").into_iter().flat_map(ha_xml::NodeRef::elements);
    for param in more.filter(|node| node.is("param")) {
        if let Some((name, value)) = param.attr("name").zip(param.attr("value")) {
            params.insert(name.to_owned(), value.to_owned());
        }
    }
    Some(Definition {
        id: node.attr("id").filter(|id| !id.is_empty())?.to_owned(),
        agent: node.attr("agent").filter(|agent| !agent.is_empty())?.to_owned(),
        namespace: node.attr("namespace").map(str::to_owned),
        params,
        unfences: node
            .attr("rsc_provides")
            .is_some_and(|what| what.eq_ignore_ascii_case("unfencing")),
    })
}

fn too_many(what: &str) -> Verdict {
    let reason = format!("Too many {what} are pending on this node");
    Verdict::failed(pcmk_types::ExecStatus::Error, reason)
}

fn no_device(reason: &str) -> Verdict {
    Verdict::failed(pcmk_types::ExecStatus::NoFenceDevice, reason)
}

/// Whether agents can be told a target: they read lines.
fn is_name(target: &str) -> bool {
    !target.is_empty() && target.len() <= 1024 && !target.chars().any(char::is_control)
}

fn printable(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).take(100).collect()
}
