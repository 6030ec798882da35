//! Fence agents: a device's definition, the agent's capabilities, and the input that it reads.

mod input;
mod lists;

use std::collections::BTreeMap;

use ha_xml::NodeRef;
use pcmk_types::boolean::is_true;

use pcmk_types::FeatureSet;

pub use self::input::{AgentInput, agent_input, program, validation};
pub use self::lists::{entries, host_list, host_map, targets};
use crate::{Broken, Recovered, linux_ha, recover};

/// Parameters by name.
pub type Parameters = BTreeMap<String, String>;

/// What makes a device another one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Definition {
    /// Its id.
    pub id: String,
    /// Its agent.
    pub agent: String,
    /// The kind of its agent, where it was said.
    pub namespace: Option<String>,
    /// Its parameters.
    pub params: Parameters,
    /// Whether nodes need it to be switched on before they may run anything.
    pub unfences: bool,
}

impl Definition {
    /// The value of a parameter.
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

/// Bits by which peers say what a device can.
pub mod can {
    /// The agent has the `list` action.
    pub const LIST: u32 = 1;
    /// The agent has the `status` action.
    pub const STATUS: u32 = 2;
    /// The agent has the `reboot` action.
    pub const REBOOT: u32 = 4;
    /// The agent has the `plug` parameter.
    pub const PLUG: u32 = 8;
    /// The agent has the `port` parameter.
    pub const PORT: u32 = 16;
    /// The agent has the `on` action.
    pub const ON: u32 = 32;
}

/// What an agent says of itself, as far as it matters here.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Traits {
    /// Some of [`can`].
    pub can: u32,
    /// Nodes are to be switched on by it when they join.
    pub automatic: bool,
    /// Actions that only the target itself may run.
    pub on_target: Vec<String>,
    /// It wants the target's number.
    pub wants_number: bool,
    /// It has said all this; else nothing is known of it.
    pub described: bool,
    /// It gets the target only as `nodename`, unless `pcmk_host_argument` is set.
    pub omits_outlet: bool,
}

impl Traits {
    /// How the agent is called in a cluster with this feature set.
    #[must_use]
    pub fn at(&self, feature_set: FeatureSet) -> Self {
        let lacks_outlet = self.described && !self.has(can::PLUG) && !self.has(can::PORT);
        Self {
            wants_number: self.wants_number && !feature_set.omits_fence_nodeid(),
            omits_outlet: lacks_outlet && feature_set.has_pacemaker_3_defaults(),
            ..self.clone()
        }
    }

    /// Parses an agent's metadata. Also returns what had to be repaired in it.
    pub fn parse(output: &[u8]) -> Result<(Self, Option<&'static str>), Broken> {
        let Recovered { document, repair } = recover(output)?;
        let root = document.root();
        // A usage message with a `<placeholder>` in it is not metadata.
        if root.is("resource-agent") || root.child("actions").is_some() {
            return Ok((Self::read(root), repair));
        }
        Err(Broken::wrong_root(root.name()))
    }

    fn read(metadata: NodeRef<'_>) -> Self {
        let mut traits = Self { described: true, ..Self::default() };
        for node in metadata.descendants().filter(|node| node.is_element()) {
            let name = node.attr("name").unwrap_or_default();
            if node.is("parameter") {
                match name.to_ascii_lowercase().as_str() {
                    "plug" => traits.can |= can::PLUG,
                    "port" => traits.can |= can::PORT,
                    _ => traits.wants_number |= name == "nodeid",
                }
            } else if node.is("action") {
                traits.can |= match name {
                    "list" => can::LIST,
                    "status" => can::STATUS,
                    "reboot" => can::REBOOT,
                    "on" => can::ON,
                    _ => 0,
                };
                // `required` is what `automatic` was called before.
                traits.automatic |= name == "on"
                    && (is_true(node.attr("automatic")) || is_true(node.attr("required")));
                if is_true(node.attr("on_target")) {
                    traits.on_target.push(name.to_owned());
                }
            }
        }
        traits
    }

    /// Of the watchdog's agents.
    pub fn of_watchdog() -> Self {
        Self { can: can::REBOOT | can::LIST, described: true, ..Self::default() }
    }

    /// Whether the agent has all of these bits of [`can`].
    pub fn has(&self, what: u32) -> bool {
        self.can & what == what
    }
}

/// The action that an agent is asked for.
pub fn remapped<'a>(traits: &Traits, action: &'a str) -> &'a str {
    if action == "reboot" && !traits.has(can::REBOOT) { "off" } else { action }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn traits(text: &str) -> Traits {
        Traits::parse(text.as_bytes()).expect("metadata").0
    }

    #[test]
    fn agents_describe_themselves() {
        let text = "<resource-agent><parameters><parameter name='plug'/><parameter name='nodeid'/>\
            </parameters><actions><action name='on' automatic='1' on_target='1'/><action name='off'/>\
            <action name='reboot'/><action name='list'/><action name='status'/></actions></resource-agent>";
        let read = traits(text);
        assert_eq!(read.can, can::LIST | can::STATUS | can::REBOOT | can::PLUG | can::ON);
        assert!(read.automatic && read.wants_number);
        assert_eq!(read.on_target, ["on"]);
        assert!(traits("<a><actions><action name='on' required='1'/></actions></a>").automatic);
    }
}
