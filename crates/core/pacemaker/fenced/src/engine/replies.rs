//! Builds the replies to clients and peers, and the notifications for subscribed clients.

use std::collections::VecDeque;

use agents::fence::{AgentCapabilities, effective_action};
use pcmk_proto::fencer::{ActionResult, Message, SERVICE, options};

use super::command::Command;
use super::device::{Device, is_fencing};
use super::requester::Requester;
use super::search::Search;
use super::{Engine, EngineOutput};

/// The kinds of notification to which a client can subscribe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotificationKind {
    /// A fencing operation has succeeded or failed.
    Fence,
    /// The fencing history has changed.
    History,
    /// A synchronization of the history between the peers was requested.
    HistorySynced,
    /// A client has requested the registration of a device.
    DeviceAdded,
    /// A client has requested the removal of a device.
    DeviceRemoved,
    /// A topology level was added by a client or from the CIB, or was rejected.
    LevelAdded,
    /// A client has requested the removal of a topology level.
    LevelRemoved,
    /// A remote node that is connected here must lose its connection, so that its watchdog fires.
    Disconnect,
}

/// Writes a notification's payload into the given element of the message.
type PayloadWriter<'a> = dyn Fn(&mut Message, ha_xml::NodeId) + 'a;

impl NotificationKind {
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

    /// Looks up the name that clients use to subscribe, such as `st_notify_fence`.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::NAMES.iter().find(|(known, _)| *known == name).map(|(_, kind)| *kind)
    }

    /// The name in the `subt` attribute of a notification.
    pub fn name(self) -> &'static str {
        Self::NAMES.iter().find(|(_, kind)| *kind == self).map_or("", |(name, _)| name)
    }
}

impl Engine {
    /// Sends a reply to the peer that sent the request, or else to the local client.
    pub(super) fn send_reply(&mut self, requester: &Requester, reply: &Message) {
        let text = reply.to_xml();
        self.out.push(match &requester.peer {
            Some(peer) => EngineOutput::Send { to: Some(peer.clone()), text },
            None => EngineOutput::Reply {
                client: requester.client_id.clone(),
                sync: requester.options & options::SYNC != 0,
                text,
            },
        });
    }

    /// Notifies the local clients that have subscribed to `kind`.
    pub(super) fn notify(
        &mut self,
        kind: NotificationKind,
        result: &ActionResult,
        data: Option<&PayloadWriter<'_>>,
    ) {
        let mut message = Message::new("notify");
        message.set("t", "st_notify").set("subt", kind.name()).set("st_op", kind.name());
        let root = message.root();
        result.write(&mut message, root);
        if let Some(write_payload) = data {
            let wrapper = message.add_element(root, "st_calldata");
            let data = message.add_element(wrapper, kind.name());
            write_payload(&mut message, data);
        }
        self.out.push(EngineOutput::Notify { notice: kind, text: message.to_xml() });
    }

    pub(super) fn notify_history(&mut self) {
        self.notify(NotificationKind::History, &ActionResult::ok(), None);
    }

    /// Notifies clients of an attempt to add or remove the device or level named `subject`.
    pub(super) fn notify_change(
        &mut self,
        kind: NotificationKind,
        result: &ActionResult,
        subject: &str,
    ) {
        let write_payload =
            |message: &mut Message, node| message.set_on(node, "st_device_id", subject);
        self.notify(kind, result, Some(&write_payload));
    }

    /// Reports the result of a command to its requester.
    ///
    /// If the requester is the target's own fencer, the target may have lost power and cannot
    /// broadcast the final result. This node then broadcasts the result instead (FENCE-9).
    pub(super) fn reply_to_command(
        &mut self,
        requester: &Requester,
        command: &Command,
        result: &ActionResult,
        merged: bool,
    ) {
        let mut reply = Message::new("st-reply");
        reply.set("st_origin", "fencer").set("t", SERVICE);
        reply.set_opt("st_op", requester.op.as_deref());
        reply.set_opt("st_device_id", command.device.as_deref());
        reply.set_opt("st_remote_op", requester.operation_id.as_deref());
        reply.set("st_clientid", &requester.client_id);
        reply.set_opt("st_clientname", requester.client_name.as_deref());
        reply.set_opt("st_target", command.target.as_deref());
        reply.set_opt("st_device_action", requester.op.as_deref());
        reply.set_opt("st_origin", requester.peer.as_deref());
        reply
            .set_opt("st_callid", requester.call_id.as_deref())
            .set_number("st_callopt", requester.options);
        let root = reply.root();
        result.write(&mut reply, root);
        if merged {
            reply.set("st_op_merged", "true");
        }
        let is_from_target = requester.peer.as_deref().zip(command.target.as_deref());
        let is_from_target = is_from_target.is_some_and(|(a, b)| a.eq_ignore_ascii_case(b));
        if is_fencing(&command.action)
            && is_from_target
            && !self.is_part_of_level(command)
            && !self.has_failed_own_level(command, result)
        {
            reply.set("subt", "broadcast").set("st_op", "st_notify");
            return self.out.push(EngineOutput::Send { to: None, text: reply.to_xml() });
        }
        self.send_reply(requester, &reply);
        if self.settings.stand_alone && command.target.is_some() {
            self.notify_stand_alone(requester, command, result);
        }
    }

    /// Whether the command's device is one of several in a topology level of the target. Its
    /// success alone does not fence the target, so it must not be broadcast as the final result.
    /// The target still has power, and can receive the reply.
    fn is_part_of_level(&self, command: &Command) -> bool {
        let (Some(target), Some(device)) = (&command.target, &command.device) else { return false };
        let levels = self.levels_for(target);
        let mut levels = levels.into_iter().flat_map(std::collections::BTreeMap::values);
        levels.any(|devices| devices.len() > 1 && devices.contains(device))
    }

    /// Whether this node has failed to fence itself with a device of its topology. That result is
    /// not final, because the node still runs and can try the next level.
    fn has_failed_own_level(&self, command: &Command, result: &ActionResult) -> bool {
        let target = command.target.as_deref().filter(|target| self.is_local(target));
        !result.is_ok() && target.is_some_and(|target| self.levels_for(target).is_some())
    }

    /// Notifies clients of a command's result in stand-alone mode, where there is no operation
    /// whose final result would cause the notification.
    fn notify_stand_alone(
        &mut self,
        requester: &Requester,
        command: &Command,
        result: &ActionResult,
    ) {
        let write_payload = |message: &mut Message, node| {
            result.write(message, node);
            let some = |value: &Option<String>| value.clone().unwrap_or_default();
            for (name, value) in [
                ("st_target", some(&command.target)),
                ("st_device_action", command.action.clone()),
                ("st_op", some(&requester.op)),
                ("st_delegate", "localhost".to_owned()),
                ("st_device_id", some(&command.device)),
                ("st_remote_op", some(&requester.operation_id)),
                ("st_origin", requester.client_id.clone()),
            ] {
                message.set_on(node, name, &value);
            }
        };
        self.notify(NotificationKind::Fence, result, Some(&write_payload));
        self.notify_history();
    }

    /// Answers a query with the local devices that can execute its action, and with their timeouts
    /// and delays.
    pub(super) fn reply_to_query(
        &mut self,
        requester: &Requester,
        search: &Search,
        capable: &VecDeque<String>,
        allows_self_fencing: bool,
    ) {
        let mut reply = requester.reply(&ActionResult::ok());
        let wrapper = reply.add_element(reply.root(), "st_calldata");
        let list = reply.add_element(wrapper, "devices");
        if let Some(target) = &search.target {
            reply.set_on(list, "st_target", target);
        }
        let mut count = 0;
        for id in capable {
            let Some(device) = self.devices.get(id) else { continue };
            let Some(capabilities) = self.metadata.capabilities(&device.def) else { continue };
            count += 1;
            let node = reply.add_element(list, "st_device_id");
            let mut writer =
                DeviceWriter { message: &mut reply, node, device, capabilities: &capabilities };
            writer.write_identity();
            let action = search.action.as_deref().unwrap_or_default();
            let Some(target) = search.target.as_deref() else {
                writer.write_action(effective_action(&capabilities, action), None);
                writer.write_parameters();
                continue;
            };
            let allowed = |action, allows_self_fencing| {
                self.may_execute(id, action, target, allows_self_fencing)
            };
            writer.write_action(effective_action(&capabilities, action), Some(target));
            if action == "reboot" {
                // A topology can remap the reboot to `off` and `on`, so describe all three actions.
                writer.write_allowed(allowed(
                    effective_action(&capabilities, action),
                    allows_self_fencing,
                ));
                for (action, allows_self_fencing) in [("off", allows_self_fencing), ("on", false)] {
                    let node = writer.message.add_element(node, "st_device_action");
                    writer.message.set_on(node, "id", action);
                    let mut writer = DeviceWriter {
                        message: writer.message,
                        node,
                        device,
                        capabilities: &capabilities,
                    };
                    writer.write_action(action, Some(target));
                    writer.write_allowed(allowed(action, allows_self_fencing));
                }
            }
        }
        reply.set_on(list, "st-available-devices", &count.to_string());
        self.send_reply(requester, &reply);
    }
}

/// Writes the element for one device, or for one of its actions, in a query reply.
struct DeviceWriter<'a> {
    message: &'a mut Message,
    node: ha_xml::NodeId,
    device: &'a Device,
    capabilities: &'a AgentCapabilities,
}

impl DeviceWriter<'_> {
    fn set(&mut self, name: &str, value: &str) {
        self.message.set_on(self.node, name, value);
    }

    fn write_identity(&mut self) {
        let device = self.device;
        self.set("id", &device.def.id);
        if let Some(namespace) = &device.def.namespace {
            self.set("namespace", namespace);
        }
        self.set("agent", &device.def.agent);
        self.set("st_monitor_verified", if device.is_verified() { "1" } else { "0" });
        self.set("st_device_support_flags", &self.capabilities.support.bits().to_string());
    }

    /// Writes whether the device is required for `action`, and the action's timeout and delays.
    fn write_action(&mut self, action: &str, target: Option<&str>) {
        if self.device.is_required(self.capabilities, action) {
            self.set("st_required", "1");
        }
        if let Some(timeout_s) = self.device.action_timeout_s(self.capabilities, action) {
            self.set("st_action_timeout", &timeout_s.to_string());
        }
        let delay = self.device.delay(action, target);
        for (name, value) in [("st_delay_max", delay.max_s), ("st_delay_base", delay.base_s)] {
            if value > 0 {
                self.set(name, &value.to_string());
            }
        }
    }

    fn write_allowed(&mut self, allowed: bool) {
        if !allowed {
            self.set("st_action_disallowed", "true");
        }
    }

    /// Lists the device's parameters, which only a query without a target receives.
    fn write_parameters(&mut self) {
        let list = self.message.add_element(self.node, "attributes");
        for (name, value) in &self.device.def.params {
            self.message.set_on(list, name, value);
        }
    }
}
