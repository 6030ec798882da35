//! Requests to the fencer.

use agents::linux_ha;
use ha_xml::NodeId;

use super::SERVICE;
use crate::xml::XmlBuilder;

const COMMAND: &str = "stonith_command";
const DEVICE: &str = "st_device_id";

/// The program that sends a request. Their XML differs in details that the fencer ignores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sender {
    /// `pacemaker-controld`
    Controller,
    /// `pacemaker-execd`
    Executor,
    /// `stonith_admin`
    StonithAdmin,
    /// `crm_mon`
    Monitor,
}

impl Sender {
    /// The value of `st_origin` in requests about a device.
    fn origin(self) -> Option<&'static str> {
        (self == Self::Executor).then_some("execd")
    }

    /// The name of the element that holds a target.
    fn target_element(self) -> &'static str {
        if self == Self::StonithAdmin { "stonith_admin" } else { "stonith_api_fence" }
    }
}

/// A request to fence or unfence a node.
#[derive(Clone, Copy, Debug)]
pub struct Fencing<'a> {
    /// The node's name.
    pub target: &'a str,
    /// `reboot`, `off` or `on`.
    pub action: &'a str,
    /// If the same action succeeded within this time, the request succeeds without repeating it.
    pub tolerance_s: i64,
    /// The delay before the action. -1 also disables the delays of the devices.
    pub delay_s: i64,
}

/// The nodes that a topology level applies to.
#[derive(Clone, Copy, Debug)]
pub enum LevelTarget<'a> {
    /// The node of this name.
    Name(&'a str),
    /// The nodes whose names match this regular expression.
    Pattern(&'a str),
    /// The nodes that have an attribute of this name and value.
    Attribute(&'a str, &'a str),
}

/// The operation of a request, with its arguments.
#[derive(Clone, Copy, Debug)]
pub enum Command<'a> {
    /// Fences or unfences a node.
    Fence(Fencing<'a>),
    /// Runs an action of a device that has no target, such as `monitor` or `list`.
    Execute {
        /// The device's ID.
        device: &'a str,
        /// The action's name.
        action: &'a str,
    },
    /// Reports which nodes have a watchdog. A fencer without this extension treats it as a `list`
    /// action of the watchdog device.
    ReportWatchdogs(&'a super::WatchdogReport),
    /// Registers a device. A Linux-HA plugin is replaced with its wrapper agent.
    RegisterDevice {
        /// The device's ID.
        id: &'a str,
        /// The fence agent or plugin.
        agent: &'a str,
        /// The kind of the agent, if it is known.
        namespace: Option<&'a str>,
        /// The device's parameters.
        parameters: &'a [(String, String)],
    },
    /// Unregisters the device with this ID.
    RemoveDevice(&'a str),
    /// Lists the devices that can fence this node, or all devices.
    ListDevices(Option<&'a str>),
    /// Adds a topology level.
    AddLevel {
        /// The nodes that the level applies to.
        target: LevelTarget<'a>,
        /// The level's position in the target's topology.
        index: i32,
        /// The IDs of the level's devices, separated by commas.
        devices: &'a str,
    },
    /// Removes a topology level.
    RemoveLevel {
        /// The nodes that the level applies to.
        target: LevelTarget<'a>,
        /// The level's position in the target's topology.
        index: i32,
    },
    /// Queries, clears or synchronizes the history of this node, or of all nodes.
    History(Option<&'a str>),
}

/// A request of a registered client.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    pub command: Command<'a>,
    /// Bits of [`super::options`].
    pub options: i32,
    /// How long the command may take.
    pub timeout_s: i64,
}

impl Request<'_> {
    /// The request's XML.
    pub fn to_xml(self, sender: Sender, call_id: i32) -> String {
        let mut xml = command(self.command.operation());
        xml.set_number("st_callid", call_id).set_number("st_callopt", self.options);
        xml.set_number("st_timeout", self.timeout_s);
        // The fencer reads the delay from the command, not from its data.
        if let Command::Fence(Fencing { delay_s, .. }) = self.command
            && (delay_s != 0 || sender == Sender::Controller)
        {
            xml.set_number("st_delay", delay_s);
        }
        if !matches!(self.command, Command::History(None)) || sender == Sender::StonithAdmin {
            let wrapper = xml.add_element(xml.root(), "st_calldata");
            self.add_data(&mut xml, wrapper, sender);
        }
        xml.to_xml()
    }

    fn add_data(self, xml: &mut XmlBuilder, wrapper: NodeId, sender: Sender) {
        let origin = ("st_origin", sender.origin());
        match self.command {
            Command::Fence(fencing) => {
                let data = xml.add_element(wrapper, sender.target_element());
                xml.set_on(data, "st_target", fencing.target);
                xml.set_on(data, "st_device_action", fencing.action);
                xml.set_on(data, "st_timeout", &self.timeout_s.to_string());
                xml.set_on(data, "st_tolerance", &fencing.tolerance_s.to_string());
                xml.set_on(data, "st_delay", &fencing.delay_s.to_string());
            }
            Command::Execute { device, action } => {
                let data = xml.add_element(wrapper, DEVICE);
                xml.set_all(data, &[origin, ("st_device_id", Some(device))]);
                xml.set_on(data, "st_device_action", action);
            }
            Command::ReportWatchdogs(report) => {
                let data = xml.add_element(wrapper, DEVICE);
                xml.set_all(data, &[origin, ("st_device_id", Some("watchdog"))]);
                xml.set_on(data, "st_device_action", "list");
                for (name, value) in report.attributes() {
                    xml.set_on(data, name, &value);
                }
            }
            Command::RegisterDevice { id, agent, namespace, parameters } => {
                let data = xml.add_element(wrapper, DEVICE);
                xml.set_all(data, &[("id", Some(id)), origin]);
                set_agent(xml, data, agent, namespace, parameters);
            }
            Command::RemoveDevice(id) => {
                let data = xml.add_element(wrapper, DEVICE);
                xml.set_all(data, &[origin, ("id", Some(id))]);
            }
            Command::ListDevices(target) => {
                let data = xml.add_element(wrapper, DEVICE);
                xml.set_all(data, &[("st_target", target), ("st_device_action", Some("off"))]);
            }
            Command::AddLevel { target, index, devices } => {
                add_level(xml, wrapper, target, index, devices);
            }
            Command::RemoveLevel { target, index } => add_level(xml, wrapper, target, index, ""),
            Command::History(Some(target)) => {
                let data = xml.add_element(wrapper, sender.target_element());
                xml.set_on(data, "st_target", target);
            }
            Command::History(None) => {}
        }
    }
}

impl Command<'_> {
    fn operation(self) -> &'static str {
        match self {
            Self::Fence(_) => "st_fence",
            Self::Execute { .. } | Self::ReportWatchdogs(_) => "st_execute",
            Self::RegisterDevice { .. } => "st_device_register",
            Self::RemoveDevice(_) => "st_device_remove",
            Self::ListDevices(_) => "st_query",
            Self::AddLevel { .. } => "st_level_add",
            Self::RemoveLevel { .. } => "st_level_remove",
            Self::History(_) => "st_fence_history",
        }
    }
}

/// The first request on a connection. The fencer appends the process ID to the name.
pub fn registration(client_name: &str) -> String {
    command("register").set("st_clientname", client_name).to_xml()
}

/// Turns a kind of notification on, such as [`super::NOTIFY_FENCE`].
pub fn subscription(sender: Sender, kind: &str) -> String {
    let mut xml = match sender {
        Sender::StonithAdmin => {
            XmlBuilder::with_attrs("stonith_set_notification", &[("st_op", Some("st_notify"))])
        }
        Sender::Controller | Sender::Executor | Sender::Monitor => command("st_notify"),
    };
    xml.set("st_notify_activate", kind).to_xml()
}

fn command(operation: &str) -> XmlBuilder {
    XmlBuilder::with_attrs(COMMAND, &[("t", Some(SERVICE)), ("st_op", Some(operation))])
}

fn set_agent(
    xml: &mut XmlBuilder,
    device: NodeId,
    agent: &str,
    namespace: Option<&str>,
    parameters: &[(String, String)],
) {
    if !linux_ha::is_plugin(agent) {
        xml.set_all(device, &[("agent", Some(agent)), ("namespace", namespace)]);
        return xml.add_parameters(device, parameters);
    }
    // Pacemaker's fencer expects its clients to wrap Linux-HA plugins.
    let mut parameters = parameters.to_vec();
    parameters.retain(|(name, _)| name != linux_ha::PARAMETER);
    parameters.push((linux_ha::PARAMETER.to_owned(), agent.to_owned()));
    xml.set_on(device, "agent", linux_ha::WRAPPER);
    xml.set_on(device, "namespace", linux_ha::NAMESPACE);
    xml.add_parameters(device, &parameters);
}

fn add_level(
    xml: &mut XmlBuilder,
    parent: NodeId,
    target: LevelTarget<'_>,
    index: i32,
    devices: &str,
) {
    let level = xml.add_element(parent, "fencing-level");
    xml.set_on(level, "id", &index.to_string());
    xml.set_on(level, "index", &index.to_string());
    match target {
        LevelTarget::Name(name) => xml.set_on(level, "target", name),
        LevelTarget::Pattern(pattern) => xml.set_on(level, "target-pattern", pattern),
        LevelTarget::Attribute(name, value) => {
            xml.set_on(level, "target-attribute", name);
            xml.set_on(level, "target-value", value);
        }
    }
    xml.set_on(level, "devices", devices);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn xml(sender: Sender, command: Command<'_>) -> String {
        Request { command, options: 2, timeout_s: 60 }.to_xml(sender, 7).replace('"', "'")
    }

    #[test]
    fn only_the_controller_states_a_delay_of_zero() {
        let fencing = Fencing { target: "n2", action: "off", tolerance_s: 0, delay_s: 0 };
        let expected = "<stonith_command t='stonith-ng' st_op='st_fence' st_callid='7' \
            st_callopt='2' st_timeout='60' st_delay='0'><st_calldata><stonith_api_fence \
            st_target='n2' st_device_action='off' st_timeout='60' st_tolerance='0' \
            st_delay='0'/></st_calldata></stonith_command>";
        assert_eq!(xml(Sender::Controller, Command::Fence(fencing)), expected);
        let of_tool = xml(Sender::StonithAdmin, Command::Fence(fencing));
        assert!(of_tool.contains("st_timeout='60'><st_calldata><stonith_admin "), "{of_tool}");
    }

    #[test]
    fn a_plugin_is_registered_through_its_wrapper() {
        let parameters = &[("plugin".into(), "x".into()), ("a".into(), "b".into())];
        let command =
            Command::RegisterDevice { id: "f", agent: "external/ssh", namespace: None, parameters };
        let expected = "<st_device_id id='f' st_origin='execd' agent='fence_legacy' \
            namespace='heartbeat'><attributes a='b' plugin='external/ssh'/></st_device_id>";
        assert!(xml(Sender::Executor, command).contains(expected));
    }
}
