//! A fence device: how it is configured, and what its agent says of itself.

use std::collections::{BTreeMap, VecDeque};

use agents::fence::{Definition, Traits, can, entries, host_list, host_map, remapped};
use pcmk_proto::fencer::integer;
use pcmk_types::interval::interval_ms_or_zero;

use super::command::CommandId;

/// The device by which nodes end themselves.
pub const WATCHDOG: &str = "watchdog";
/// Its agents, which are never run: the fencer knows what they say.
const WATCHDOG_AGENTS: [&str; 2] = ["fence_watchdog", "#watchdog"];

/// How a device's targets are found out (`pcmk_host_check`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Check {
    /// The configuration lists them.
    Static,
    /// The agent lists them.
    Dynamic,
    /// The agent is asked about one.
    Status,
    /// It can fence all.
    None,
    /// A value that is none.
    Unknown(String),
}

/// What an agent last listed, and when.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Listed {
    pub(crate) targets: Vec<String>,
    pub(crate) at_s: i64,
}

/// A device.
#[derive(Clone, Debug, Default)]
pub(crate) struct Device {
    pub(crate) def: Definition,
    /// Names in `pcmk_host_list`.
    pub(crate) hosts: Vec<String>,
    /// Ports by names in lower case (`pcmk_host_map`).
    aliases: BTreeMap<String, String>,
    pub(crate) listed: Option<Listed>,
    /// The agent cannot list, though nobody has said that it must.
    pub(crate) falls_back: bool,
    /// Something was heard of it since it was registered here.
    pub(crate) verified: bool,
    pub(crate) from_cib: bool,
    /// The executor or a tool has registered it: it is "started".
    pub(crate) from_client: bool,
    /// What waits for it.
    pub(crate) pending: VecDeque<CommandId>,
}

impl Device {
    pub(crate) fn new(def: Definition) -> Self {
        let param = |name: &str| def.params.get(name).map_or("", String::as_str);
        let hosts = host_list(param("pcmk_host_list"));
        let aliases = host_map(param("pcmk_host_map"));
        Self { hosts, aliases, def, ..Self::default() }
    }

    pub(crate) fn param(&self, name: &str) -> Option<&str> {
        self.def.param(name)
    }

    /// The agent's name for a target.
    pub(crate) fn alias(&self, target: &str) -> Option<&str> {
        self.aliases.get(&target.to_ascii_lowercase()).map(String::as_str)
    }

    pub(crate) fn check(&self, traits: &Traits) -> Check {
        match self.param("pcmk_host_check") {
            Some(word) => match word.to_ascii_lowercase().as_str() {
                "static-list" => Check::Static,
                "dynamic-list" => Check::Dynamic,
                "status" => Check::Status,
                "none" => Check::None,
                _ => Check::Unknown(word.to_owned()),
            },
            None if self.param("pcmk_host_list").is_some() => Check::Static,
            None if self.param("pcmk_host_map").is_some() => Check::Static,
            None if traits.has(can::LIST) && !self.falls_back => Check::Dynamic,
            None if traits.has(can::STATUS) || self.falls_back => Check::Status,
            None => Check::None,
        }
    }

    /// Whether the configuration lists a target. What a port is called is no name of a
    /// node: the reference takes it for one, and would fence the node behind the port.
    pub(crate) fn lists(&self, target: &str) -> bool {
        contains(&self.hosts, target) || self.alias(target).is_some()
    }

    /// Whether the action must be carried out by every such device for success.
    pub(crate) fn is_required(&self, traits: &Traits, action: &str) -> bool {
        action == "on" && (traits.automatic || self.def.unfences)
    }

    /// Whether a target is its to switch on, as far as that is known without its agent.
    pub(crate) fn covers(&self, traits: &Traits, target: &str) -> bool {
        match self.check(traits) {
            Check::Static => self.lists(target),
            Check::Dynamic => {
                let name = self.alias(target).unwrap_or(target);
                self.listed.as_ref().is_some_and(|listed| contains(&listed.targets, name))
            }
            Check::None => true,
            Check::Status | Check::Unknown(_) => false,
        }
    }

    /// `pcmk_ACTION_timeout` in seconds. A reboot that the agent cannot do is an off. A value
    /// below one second counts as unset, because it would kill the agent as soon as it starts.
    pub(crate) fn own_timeout_s(&self, traits: &Traits, action: &str) -> Option<i64> {
        let action = remapped(traits, action);
        let timeout_ms = interval_ms_or_zero(self.param(&format!("pcmk_{action}_timeout")));
        Some(i64::from(timeout_ms / 1000)).filter(|timeout_s| *timeout_s > 0)
    }

    /// The least and the most that an action against a target is put off, in seconds.
    pub(crate) fn delay_s(&self, action: &str, target: Option<&str>) -> Delay {
        if !is_fencing(action) {
            return Delay::default();
        }
        let seconds = |value: Option<&str>| i64::from(interval_ms_or_zero(value) / 1000);
        let max_s = seconds(self.param("pcmk_delay_max"));
        let base = self.param("pcmk_delay_base").unwrap_or_default();
        let base_s = seconds(Some(for_target(base, target)));
        Delay { base_s, max_s }
    }

    /// How many actions it can do at once; nothing: any number.
    pub(crate) fn limit(&self) -> Option<usize> {
        match self.param("pcmk_action_limit").and_then(integer) {
            None | Some(0) => Some(1),
            Some(limit) => usize::try_from(limit).ok(),
        }
    }
}

/// How long an action is put off.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Delay {
    pub(crate) base_s: i64,
    pub(crate) max_s: i64,
}

/// Whether an action takes a node's power.
pub(crate) fn is_fencing(action: &str) -> bool {
    matches!(action, "off" | "reboot" | "poweroff")
}

pub(crate) fn is_watchdog_agent(agent: &str) -> bool {
    WATCHDOG_AGENTS.contains(&agent)
}

/// Whether a list has a name, whatever its case.
pub(crate) fn contains(list: &[String], name: &str) -> bool {
    list.iter().any(|known| known.eq_ignore_ascii_case(name))
}

/// The delay of a target in `pcmk_delay_base`. In `5s;node1:10s`, `node1` also matches the target
/// `node1.example.com`, and the entry without a name is for all other targets.
fn for_target<'a>(value: &'a str, target: Option<&str>) -> &'a str {
    if !value.contains(':') {
        return value;
    }
    let named = |wanted: &str| {
        let mut pairs = entries(value).filter_map(|entry| entry.split_once(':'));
        pairs.find(|(name, _)| name.eq_ignore_ascii_case(wanted)).map(|(_, delay)| delay)
    };
    let own = target.and_then(|target| named(target).or_else(|| named(target.split_once('.')?.0)));
    own.or_else(|| entries(value).next().filter(|entry| !entry.contains(':'))).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn device(params: &[(&str, &str)]) -> Device {
        let params = params.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
        Device::new(Definition {
            id: "f".into(),
            agent: "fence_x".into(),
            params,
            ..Definition::default()
        })
    }

    #[test]
    fn which_check_is_made() {
        let check = |params: &[(&str, &str)], can| {
            device(params).check(&Traits { can, ..Traits::default() })
        };
        let all = can::LIST | can::STATUS;
        assert_eq!(check(&[("pcmk_host_list", "n1")], all), Check::Static);
        assert_eq!(check(&[("pcmk_host_map", "n1:1")], all), Check::Static);
        assert_eq!(
            check(&[("pcmk_host_list", "n1"), ("pcmk_host_check", "none")], all),
            Check::None
        );
        assert_eq!(check(&[], all), Check::Dynamic);
        assert_eq!(check(&[], can::STATUS), Check::Status);
        assert_eq!(check(&[], 0), Check::None);
        assert_eq!(check(&[("pcmk_host_check", "x")], 0), Check::Unknown("x".into()));
    }

    #[test]
    fn ports_are_no_nodes() {
        let device = device(&[("pcmk_host_map", "N1:n2;c\\:d=5 ;bad;=x")]);
        assert_eq!((device.alias("n1"), device.alias("c:d")), (Some("n2"), Some("5")));
        assert!(device.lists("n1") && !device.lists("n2") && !device.lists("bad"));
    }

    #[test]
    fn configured_lists_lose_no_node() {
        let listed = device(&[("pcmk_host_list", "n1,n2.invalid variable-db")]);
        assert_eq!(listed.hosts, ["n1", "n2.invalid", "variable-db"]);
        let mapped = device(&[("pcmk_host_map", "n1:1;\r\nn2:2\nn3:3")]);
        assert_eq!(["n1", "n2", "n3"].map(|n| mapped.alias(n)), [Some("1"), Some("2"), Some("3")]);
    }

    #[test]
    fn delays_of_the_device_and_of_a_target() {
        let delay = |device: &Device, action, target| {
            let Delay { base_s, max_s } = device.delay_s(action, Some(target));
            (base_s, max_s)
        };
        let plain = device(&[("pcmk_delay_base", "5s"), ("pcmk_delay_max", "PT1M")]);
        assert_eq!(delay(&plain, "reboot", "n1"), (5, 60));
        assert_eq!(delay(&plain, "monitor", "n1"), (0, 0));
        let of_nodes = device(&[("pcmk_delay_base", "node1:10s;node2:0s")]);
        assert_eq!(delay(&of_nodes, "off", "NODE1"), (10, 0));
        assert_eq!(delay(&of_nodes, "off", "node10"), (0, 0), "no node but that one");
        assert_eq!(delay(&of_nodes, "off", "node1.example.com"), (10, 0));
        let mixed = device(&[("pcmk_delay_base", "5s;n1:10s n1.b:0")]);
        let bases = ["n1", "n1.a", "n1.b", "n2"].map(|target| delay(&mixed, "off", target).0);
        assert_eq!(bases, [10, 10, 0, 5]);
    }

    #[test]
    fn limits_and_timeouts() {
        let limit = |value| device(&[("pcmk_action_limit", value)]).limit();
        assert_eq!((device(&[]).limit(), limit("0"), limit("x")), (Some(1), Some(1), Some(1)));
        assert_eq!((limit("3"), limit("-1")), (Some(3), None));
        let device = device(&[("pcmk_off_timeout", "90s"), ("pcmk_reboot_timeout", "bad")]);
        let timeout = |can| device.own_timeout_s(&Traits { can, ..Traits::default() }, "reboot");
        assert_eq!((timeout(0), timeout(can::REBOOT)), (Some(90), None));
    }
}
