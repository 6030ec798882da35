//! Fence agents: a device's definition, the agent's capabilities, and the input that it reads.

mod input;
mod lists;

use std::collections::BTreeMap;

use ha_xml::NodeRef;
use pcmk_types::boolean::is_true;

use pcmk_types::FeatureSet;

pub use self::input::{AgentInput, agent_input, agent_path, validation_input};
pub use self::lists::{parse_host_list, parse_host_map, parse_targets, split_entries};
use crate::{MetadataError, Recovered, linux_ha, recover};

/// Parameters by name.
pub type Parameters = BTreeMap<String, String>;

/// The configuration of a fence device, from the CIB or from a client's registration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeviceDefinition {
    pub id: String,
    /// The resource's type, such as `fence_ipmilan`.
    pub agent: String,
    /// The agent's namespace, such as `heartbeat` for Linux-HA plugins, if it was specified.
    pub namespace: Option<String>,
    pub params: Parameters,
    /// Whether the device has `provides=unfencing`: a node must be unfenced with it before it runs
    /// resources.
    pub provides_unfencing: bool,
}

impl DeviceDefinition {
    pub fn param(&self, name: &str) -> Option<&str> {
        self.params.get(name).map(String::as_str)
    }

    /// Rewrites the definition of a Linux-HA plugin's device to use the wrapper agent, as
    /// Pacemaker's client library does before it registers one. Other devices are unchanged.
    #[must_use]
    pub fn with_plugin_wrapped(mut self) -> Self {
        if linux_ha::is_plugin(&self.agent) {
            let plugin = std::mem::replace(&mut self.agent, linux_ha::WRAPPER.to_owned());
            self.params.insert(linux_ha::PARAMETER.to_owned(), plugin);
            self.namespace = Some(linux_ha::NAMESPACE.to_owned());
        }
        self
    }
}

bitflags::bitflags! {
    /// The actions and parameters that a fence agent declares. Peers exchange these bits as
    /// `st_device_support_flags`.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub struct DeviceSupport: u32 {
        /// The `list` action.
        const LIST = 1;
        /// The `status` action.
        const STATUS = 2;
        /// The `reboot` action.
        const REBOOT = 4;
        /// The `plug` parameter.
        const PLUG = 8;
        /// The `port` parameter.
        const PORT = 16;
        /// The `on` action.
        const ON = 32;
    }
}

/// The properties in a fence agent's metadata that affect how the fencer uses it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AgentCapabilities {
    pub support: DeviceSupport,
    /// The `on` action is marked `automatic`, so nodes must be unfenced with this agent when they
    /// join.
    pub automatic_unfencing: bool,
    /// Actions that only the target itself may run.
    pub on_target_actions: Vec<String>,
    /// The agent has the `nodeid` parameter.
    pub takes_node_id: bool,
    /// Whether these values come from metadata. If not, they are only assumptions.
    pub has_metadata: bool,
    /// The agent gets the target only as `nodename`, unless `pcmk_host_argument` is set.
    pub omits_host_argument: bool,
}

impl AgentCapabilities {
    /// Applies the defaults of a cluster with this feature set.
    #[must_use]
    pub fn for_feature_set(&self, feature_set: FeatureSet) -> Self {
        let lacks_outlet = self.has_metadata
            && !self.supports(DeviceSupport::PLUG)
            && !self.supports(DeviceSupport::PORT);
        Self {
            takes_node_id: self.takes_node_id && !feature_set.omits_fence_nodeid(),
            omits_host_argument: lacks_outlet && feature_set.has_pacemaker_3_defaults(),
            ..self.clone()
        }
    }

    /// Parses an agent's metadata. Also returns what had to be repaired in it.
    pub fn parse(output: &[u8]) -> Result<(Self, Option<&'static str>), MetadataError> {
        let Recovered { document, repair } = recover(output)?;
        let root = document.root();
        // A usage message with a `<placeholder>` in it is not metadata.
        if root.is("resource-agent") || root.child("actions").is_some() {
            return Ok((Self::from_metadata(root), repair));
        }
        Err(MetadataError::WrongRoot { name: root.name().to_owned() })
    }

    fn from_metadata(metadata: NodeRef<'_>) -> Self {
        let mut capabilities = Self { has_metadata: true, ..Self::default() };
        for node in metadata.descendants().filter(|node| node.is_element()) {
            let name = node.attr("name").unwrap_or_default();
            if node.is("parameter") {
                match name.to_ascii_lowercase().as_str() {
                    "plug" => capabilities.support |= DeviceSupport::PLUG,
                    "port" => capabilities.support |= DeviceSupport::PORT,
                    _ => capabilities.takes_node_id |= name == "nodeid",
                }
            } else if node.is("action") {
                capabilities.support |= match name {
                    "list" => DeviceSupport::LIST,
                    "status" => DeviceSupport::STATUS,
                    "reboot" => DeviceSupport::REBOOT,
                    "on" => DeviceSupport::ON,
                    _ => DeviceSupport::empty(),
                };
                // `required` is the deprecated name of `automatic`.
                capabilities.automatic_unfencing |= name == "on"
                    && (is_true(node.attr("automatic")) || is_true(node.attr("required")));
                if is_true(node.attr("on_target")) {
                    capabilities.on_target_actions.push(name.to_owned());
                }
            }
        }
        capabilities
    }

    /// The capabilities of the watchdog agent, which the fencer implements itself.
    pub fn watchdog() -> Self {
        Self {
            support: DeviceSupport::REBOOT | DeviceSupport::LIST,
            has_metadata: true,
            ..Self::default()
        }
    }

    /// Whether the agent has all of these flags.
    pub fn supports(&self, flags: DeviceSupport) -> bool {
        self.support.contains(flags)
    }
}

/// The action that the agent executes: a reboot becomes `off` if the agent does not support it.
pub fn effective_action<'a>(capabilities: &AgentCapabilities, action: &'a str) -> &'a str {
    if action == "reboot" && !capabilities.supports(DeviceSupport::REBOOT) { "off" } else { action }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn capabilities(text: &str) -> AgentCapabilities {
        AgentCapabilities::parse(text.as_bytes()).expect("metadata").0
    }

    #[test]
    fn capabilities_are_read_from_metadata() {
        let text = "<resource-agent><parameters><parameter name='plug'/><parameter name='nodeid'/>\
            </parameters><actions><action name='on' automatic='1' on_target='1'/><action name='off'/>\
            <action name='reboot'/><action name='list'/><action name='status'/></actions></resource-agent>";
        let read = capabilities(text);
        assert_eq!(
            read.support,
            DeviceSupport::LIST
                | DeviceSupport::STATUS
                | DeviceSupport::REBOOT
                | DeviceSupport::PLUG
                | DeviceSupport::ON
        );
        assert!(read.automatic_unfencing && read.takes_node_id);
        assert_eq!(read.on_target_actions, ["on"]);
        assert!(
            capabilities("<a><actions><action name='on' required='1'/></actions></a>")
                .automatic_unfencing
        );
    }
}
