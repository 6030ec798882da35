//! Answers and notifications, as clients and peers read them.

use std::collections::VecDeque;

use agents::fence::{Traits, remapped};
use ha_xml::NodeRef;
use pcmk_proto::fencer::{Message, SERVICE, Verdict, integer, options};

use super::command::Command;
use super::device::{Device, is_fencing};
use super::search::Search;
use super::{Deed, Engine};

/// What clients can ask to be told of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice {
    /// A node was fenced, or could not be.
    Fence,
    /// The history has changed.
    History,
    /// Peers have been asked for their history.
    HistorySynced,
    /// A device was registered.
    DeviceAdded,
    /// A device was removed.
    DeviceRemoved,
    /// A level of the topology was registered.
    LevelAdded,
    /// One was removed.
    LevelRemoved,
    /// A remote node that is connected here must lose its connection, so that its watchdog fires.
    Disconnect,
}

/// Writes what a notification is about below its element.
type Fill<'a> = dyn Fn(&mut Message, ha_xml::NodeId) + 'a;

impl Notice {
    const NAMES: [(&'static str, Self); 8] = [
        ("st_notify_fence", Self::Fence),
        ("st_notify_history", Self::History),
        ("st_notify_history_synced", Self::HistorySynced),
        ("st_device_register", Self::DeviceAdded),
        ("st_device_remove", Self::DeviceRemoved),
        ("st_level_add", Self::LevelAdded),
        ("st_level_remove", Self::LevelRemoved),
        (pcmk_proto::fencer::NOTIFY_DISCONNECT, Self::Disconnect),
    ];

    /// By its name in requests.
    pub fn named(name: &str) -> Option<Self> {
        Self::NAMES.iter().find(|(known, _)| *known == name).map(|(_, notice)| *notice)
    }

    /// Its name in notifications.
    pub fn name(self) -> &'static str {
        Self::NAMES.iter().find(|(_, notice)| *notice == self).map_or("", |(name, _)| name)
    }
}

/// Who has asked, and what an answer repeats of the request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Asker {
    pub(super) op: Option<String>,
    pub(super) call: Option<String>,
    pub(super) options: i32,
    /// The client's id, on its own node.
    pub(super) client: String,
    pub(super) client_name: Option<String>,
    /// The node that the client is on, where it was said.
    pub(super) client_node: Option<String>,
    /// The operation that it is about.
    pub(super) operation: Option<String>,
    /// The peer that handed the request on.
    pub(super) peer: Option<String>,
}

impl Asker {
    pub(super) fn of(node: NodeRef<'_>) -> Self {
        let attr = |name: &str| node.attr(name).map(str::to_owned);
        Self {
            op: attr("st_op"),
            call: attr("st_callid"),
            options: node.attr("st_callopt").and_then(integer).unwrap_or(0),
            client: attr("st_clientid").unwrap_or_default(),
            client_name: attr("st_clientname"),
            client_node: attr("st_clientnode"),
            operation: attr("st_remote_op"),
            peer: attr("src"),
        }
    }

    /// For logs.
    pub(super) fn label(&self) -> &str {
        self.client_name.as_deref().unwrap_or(&self.client)
    }

    /// The answer to its request, without data.
    pub(super) fn reply(&self, verdict: &Verdict) -> Message {
        let mut reply = Message::new("st-reply");
        reply.set("st_origin", "fencer").set("t", SERVICE);
        let root = reply.root();
        verdict.write(&mut reply, root);
        reply.set_some("st_op", self.op.as_deref()).set_some("st_callid", self.call.as_deref());
        reply.set("st_clientid", &self.client);
        reply.set_some("st_clientname", self.client_name.as_deref());
        reply.set_some("st_remote_op", self.operation.as_deref());
        reply.set_number("st_callopt", self.options);
        reply
    }
}

impl Engine {
    /// Sends an answer to whoever asked.
    pub(super) fn answer(&mut self, asker: &Asker, reply: &Message) {
        let text = reply.text();
        self.out.push(match &asker.peer {
            Some(peer) => Deed::Send { to: Some(peer.clone()), text },
            None => Deed::Answer {
                client: asker.client.clone(),
                sync: asker.options & options::SYNC != 0,
                text,
            },
        });
    }

    /// Tells clients that want to know.
    pub(super) fn notify(&mut self, notice: Notice, verdict: &Verdict, data: Option<&Fill<'_>>) {
        let mut message = Message::new("notify");
        message.set("t", "st_notify").set("subt", notice.name()).set("st_op", notice.name());
        let root = message.root();
        verdict.write(&mut message, root);
        if let Some(fill) = data {
            let wrapper = message.add(root, "st_calldata");
            let data = message.add(wrapper, notice.name());
            fill(&mut message, data);
        }
        self.out.push(Deed::Notify { notice, text: message.text() });
    }

    /// The history has changed.
    pub(super) fn notify_history(&mut self) {
        self.notify(Notice::History, &Verdict::ok(), None);
    }

    /// A device or level has come or gone, or was to.
    pub(super) fn notify_change(&mut self, notice: Notice, verdict: &Verdict, what: &str) {
        let fill = |message: &mut Message, node| message.set_of(node, "st_device_id", what);
        self.notify(notice, verdict, Some(&fill));
    }

    /// Answers a command. Where the target itself has asked, it cannot hear, and everybody is
    /// told in its place.
    pub(super) fn answer_command(
        &mut self,
        asker: &Asker,
        command: &Command,
        verdict: &Verdict,
        merged: bool,
    ) {
        let mut reply = Message::new("st-reply");
        reply.set("st_origin", "fencer").set("t", SERVICE);
        reply.set_some("st_op", asker.op.as_deref());
        reply.set_some("st_device_id", command.device.as_deref());
        reply.set_some("st_remote_op", asker.operation.as_deref());
        reply.set("st_clientid", &asker.client);
        reply.set_some("st_clientname", asker.client_name.as_deref());
        reply.set_some("st_target", command.target.as_deref());
        reply.set_some("st_device_action", asker.op.as_deref());
        reply.set_some("st_origin", asker.peer.as_deref());
        reply.set_some("st_callid", asker.call.as_deref()).set_number("st_callopt", asker.options);
        let root = reply.root();
        verdict.write(&mut reply, root);
        if merged {
            reply.set("st_op_merged", "true");
        }
        let for_itself = asker.peer.as_deref().zip(command.target.as_deref());
        let for_itself = for_itself.is_some_and(|(a, b)| a.eq_ignore_ascii_case(b));
        if is_fencing(&command.action) && for_itself && !self.is_part(command) {
            reply.set("subt", "broadcast").set("st_op", "st_notify");
            return self.out.push(Deed::Send { to: None, text: reply.text() });
        }
        self.answer(asker, &reply);
        if self.settings.alone && command.target.is_some() {
            self.notify_alone(asker, command, verdict);
        }
    }

    /// Whether the target loses its power only when others do their work, too: then it is
    /// there to be told.
    fn is_part(&self, command: &Command) -> bool {
        let (Some(target), Some(device)) = (&command.target, &command.device) else { return false };
        let levels = self.topology.of(target, self.settings.matches, &self.nodes.attributes);
        let mut levels = levels.into_iter().flat_map(std::collections::BTreeMap::values);
        levels.any(|devices| devices.len() > 1 && devices.contains(device))
    }

    /// Without peers nobody broadcasts a result.
    fn notify_alone(&mut self, asker: &Asker, command: &Command, verdict: &Verdict) {
        let fill = |message: &mut Message, node| {
            verdict.write(message, node);
            let some = |value: &Option<String>| value.clone().unwrap_or_default();
            for (name, value) in [
                ("st_target", some(&command.target)),
                ("st_device_action", command.action.clone()),
                ("st_op", some(&asker.op)),
                ("st_delegate", "localhost".to_owned()),
                ("st_device_id", some(&command.device)),
                ("st_remote_op", some(&asker.operation)),
                ("st_origin", asker.client.clone()),
            ] {
                message.set_of(node, name, &value);
            }
        };
        self.notify(Notice::Fence, verdict, Some(&fill));
        self.notify_history();
    }

    /// Tells which devices of this node can do what was asked for, and how.
    pub(super) fn tell_devices(
        &mut self,
        asker: &Asker,
        search: &Search,
        capable: &VecDeque<String>,
        on_itself: bool,
    ) {
        let mut reply = asker.reply(&Verdict::ok());
        let wrapper = reply.add(reply.root(), "st_calldata");
        let list = reply.add(wrapper, "devices");
        if let Some(target) = &search.target {
            reply.set_of(list, "st_target", target);
        }
        let mut count = 0;
        for id in capable {
            let Some(device) = self.devices.get(id) else { continue };
            let Some(traits) = self.agents.traits(&device.def) else { continue };
            count += 1;
            let node = reply.add(list, "st_device_id");
            let mut row = Row { message: &mut reply, node, device, traits: &traits };
            row.describe();
            let action = search.action.as_deref().unwrap_or_default();
            let Some(target) = search.target.as_deref() else {
                row.action(remapped(&traits, action), None);
                row.parameters();
                continue;
            };
            let allowed = |action, on_itself| self.may_here(id, action, target, on_itself);
            row.action(remapped(&traits, action), Some(target));
            if action == "reboot" {
                // It may become an off and an on: all three are told.
                row.disallow(allowed(remapped(&traits, action), on_itself));
                for (action, on_itself) in [("off", on_itself), ("on", false)] {
                    let node = row.message.add(node, "st_device_action");
                    row.message.set_of(node, "id", action);
                    let mut row = Row { message: row.message, node, device, traits: &traits };
                    row.action(action, Some(target));
                    row.disallow(allowed(action, on_itself));
                }
            }
        }
        reply.set_of(list, "st-available-devices", &count.to_string());
        self.answer(asker, &reply);
    }
}

/// One device in an answer.
struct Row<'a> {
    message: &'a mut Message,
    node: ha_xml::NodeId,
    device: &'a Device,
    traits: &'a Traits,
}

impl Row<'_> {
    fn set(&mut self, name: &str, value: &str) {
        self.message.set_of(self.node, name, value);
    }

    fn describe(&mut self) {
        let device = self.device;
        self.set("id", &device.def.id);
        if let Some(namespace) = &device.def.namespace {
            self.set("namespace", namespace);
        }
        self.set("agent", &device.def.agent);
        self.set("st_monitor_verified", if device.verified { "1" } else { "0" });
        self.set("st_device_support_flags", &self.traits.can.to_string());
    }

    fn action(&mut self, action: &str, target: Option<&str>) {
        if self.device.is_required(self.traits, action) {
            self.set("st_required", "1");
        }
        if let Some(timeout_s) = self.device.own_timeout_s(self.traits, action) {
            self.set("st_action_timeout", &timeout_s.to_string());
        }
        let delay = self.device.delay_s(action, target);
        for (name, value) in [("st_delay_max", delay.max_s), ("st_delay_base", delay.base_s)] {
            if value > 0 {
                self.set(name, &value.to_string());
            }
        }
    }

    fn disallow(&mut self, allowed: bool) {
        if !allowed {
            self.set("st_action_disallowed", "true");
        }
    }

    /// Without a target the parameters are wanted.
    fn parameters(&mut self) {
        let list = self.message.add(self.node, "attributes");
        for (name, value) in &self.device.def.params {
            self.message.set_of(list, name, value);
        }
    }
}
