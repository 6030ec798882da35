//! A registered fence device: its definition, the `pcmk_*` parameters that the fencer interprets,
//! and its state on this node.

use std::collections::{BTreeMap, VecDeque};

use agents::fence::{
    AgentCapabilities, DeviceDefinition, DeviceSupport, effective_action, parse_host_list,
    parse_host_map, split_entries,
};
use pcmk_proto::fencer::parse_int;
use pcmk_types::interval::interval_ms_or_zero;

use super::ids::CommandId;

/// The ID of the device through which a node fences itself with its watchdog.
pub const WATCHDOG: &str = "watchdog";
/// The agent names of that device. The fencer implements their actions and never runs them.
const WATCHDOG_AGENTS: [&str; 2] = ["fence_watchdog", "#watchdog"];
/// How long the output of an agent's `list` action is cached.
const LIST_CACHE_S: i64 = 60;

/// How the fencer determines a device's targets (`pcmk_host_check`, FENCE-13).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum HostCheck {
    /// `static-list`: the nodes in `pcmk_host_list` and `pcmk_host_map`.
    StaticList,
    /// `dynamic-list`: the output of the agent's `list` action.
    DynamicList,
    /// `status`: the agent's `status` action is run for each target.
    Status,
    /// `none`: the device can fence every node.
    None,
    /// An invalid value. The device fences no node.
    Invalid(String),
}

/// The cached output of an agent's `list` action.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct TargetList {
    targets: Vec<String>,
    listed_at_s: i64,
}

/// The source of a device's registration. A device exists while it has at least one (FENCE-11).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Registrant {
    /// The CIB configures the device, and allows it on this node.
    Cib,
    /// The executor or a tool. Starting a fence device's resource registers it in this way.
    Client,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Device {
    pub(crate) def: DeviceDefinition,
    /// The commands that are waiting for their delay or for a free slot.
    pub(crate) queue: VecDeque<CommandId>,
    /// The names in `pcmk_host_list`.
    host_list: Vec<String>,
    /// The port of each node in `pcmk_host_map`, by lowercase node name.
    host_map: BTreeMap<String, String>,
    cached_targets: Option<TargetList>,
    /// The agent's `list` action failed without a cached list, so the default host check is
    /// `status`.
    list_failed: bool,
    is_verified: bool,
    from_cib: bool,
    from_client: bool,
}

impl Device {
    /// Creates a device that has no registration yet.
    pub(crate) fn new(def: DeviceDefinition) -> Self {
        let param = |name: &str| def.params.get(name).map_or("", String::as_str);
        let host_list = parse_host_list(param("pcmk_host_list"));
        let host_map = parse_host_map(param("pcmk_host_map"));
        Self { host_list, host_map, def, ..Self::default() }
    }

    /// Copies the registrations and the queued commands from the device's previous definition.
    pub(crate) fn inherit(&mut self, previous: Self) {
        (self.from_cib, self.from_client) = (previous.from_cib, previous.from_client);
        self.queue = previous.queue;
    }

    pub(crate) fn register(&mut self, registrant: Registrant) {
        match registrant {
            Registrant::Cib => self.from_cib = true,
            Registrant::Client => self.from_client = true,
        }
    }

    /// Removes one registration. A device that a client has stopped is no longer verified.
    pub(crate) fn unregister(&mut self, registrant: Registrant) {
        debug_assert!(self.is_registered(), "a device without a registration is removed at once");
        match registrant {
            Registrant::Cib => self.from_cib = false,
            Registrant::Client => (self.from_client, self.is_verified) = (false, false),
        }
    }

    pub(crate) fn is_registered(&self) -> bool {
        self.from_cib || self.from_client
    }

    pub(crate) fn is_registered_by(&self, registrant: Registrant) -> bool {
        match registrant {
            Registrant::Cib => self.from_cib,
            Registrant::Client => self.from_client,
        }
    }

    /// Whether a `monitor`, `list` or `status` action has succeeded on this node. Originators
    /// prefer delegates with verified devices.
    pub(crate) fn is_verified(&self) -> bool {
        self.is_verified
    }

    pub(crate) fn record_success(&mut self, action: &str) {
        self.is_verified |= matches!(action, "list" | "monitor" | "status");
    }

    /// Stores the output of a successful `list` action.
    pub(crate) fn cache_targets(&mut self, targets: Vec<String>, now_s: i64) {
        self.cached_targets = Some(TargetList { targets, listed_at_s: now_s });
    }

    pub(crate) fn has_cached_targets(&self) -> bool {
        self.cached_targets.is_some()
    }

    /// Whether the cached list makes another `list` action unnecessary. An empty list does not,
    /// because the device may not have been ready yet.
    pub(crate) fn has_fresh_targets(&self, now_s: i64) -> bool {
        self.cached_targets.as_ref().is_some_and(|list| {
            !list.targets.is_empty() && list.listed_at_s + LIST_CACHE_S >= now_s
        })
    }

    /// Whether the cached list, however old, contains a target or its port.
    pub(crate) fn is_cached_target(&self, target: &str) -> bool {
        let name = self.port_for(target).unwrap_or(target);
        self.cached_targets.as_ref().is_some_and(|list| contains_ignore_case(&list.targets, name))
    }

    /// Makes `status` the default host check, for an agent whose `list` action does not work.
    pub(crate) fn fall_back_to_status(&mut self) {
        self.list_failed = true;
    }

    pub(crate) fn has_host_list(&self) -> bool {
        !self.host_list.is_empty()
    }

    pub(crate) fn param(&self, name: &str) -> Option<&str> {
        self.def.param(name)
    }

    /// The name by which the agent knows a target, if `pcmk_host_map` has one.
    pub(crate) fn port_for(&self, target: &str) -> Option<&str> {
        self.host_map.get(&target.to_ascii_lowercase()).map(String::as_str)
    }

    pub(crate) fn host_check(&self, capabilities: &AgentCapabilities) -> HostCheck {
        match self.param("pcmk_host_check") {
            Some(value) => match value.to_ascii_lowercase().as_str() {
                "static-list" => HostCheck::StaticList,
                "dynamic-list" => HostCheck::DynamicList,
                "status" => HostCheck::Status,
                "none" => HostCheck::None,
                _ => HostCheck::Invalid(value.to_owned()),
            },
            None if self.param("pcmk_host_list").is_some() => HostCheck::StaticList,
            None if self.param("pcmk_host_map").is_some() => HostCheck::StaticList,
            None if capabilities.supports(DeviceSupport::LIST) && !self.list_failed => {
                HostCheck::DynamicList
            }
            None if capabilities.supports(DeviceSupport::STATUS) || self.list_failed => {
                HostCheck::Status
            }
            None => HostCheck::None,
        }
    }

    /// [FENCE-8] Whether `pcmk_host_list` or `pcmk_host_map` names a target. A port in the map does
    /// not count. Pacemaker takes it for a node name, and would fence the node behind that port.
    pub(crate) fn lists_target(&self, target: &str) -> bool {
        contains_ignore_case(&self.host_list, target) || self.port_for(target).is_some()
    }

    /// Whether an operation can succeed only if this device executes the action. That applies only
    /// to unfencing (FENCE-2).
    pub(crate) fn is_required(&self, capabilities: &AgentCapabilities, action: &str) -> bool {
        action == "on" && (capabilities.automatic_unfencing || self.def.provides_unfencing)
    }

    /// Whether the device is known to be able to fence a target, without running its agent.
    pub(crate) fn is_known_to_fence(&self, capabilities: &AgentCapabilities, target: &str) -> bool {
        match self.host_check(capabilities) {
            HostCheck::StaticList => self.lists_target(target),
            HostCheck::DynamicList => self.is_cached_target(target),
            HostCheck::None => true,
            HostCheck::Status | HostCheck::Invalid(_) => false,
        }
    }

    /// `pcmk_ACTION_timeout` in seconds, where a reboot that the agent does not support is an
    /// `off`. A value below one second counts as unset, because it would kill the agent as soon as
    /// it starts.
    pub(crate) fn action_timeout_s(
        &self,
        capabilities: &AgentCapabilities,
        action: &str,
    ) -> Option<i64> {
        let action = effective_action(capabilities, action);
        let timeout_ms = interval_ms_or_zero(self.param(&format!("pcmk_{action}_timeout")));
        Some(i64::from(timeout_ms / 1000)).filter(|timeout_s| *timeout_s > 0)
    }

    /// The configured delay of an action. Only fencing actions are delayed.
    pub(crate) fn delay(&self, action: &str, target: Option<&str>) -> Delay {
        if !is_fencing(action) {
            return Delay::default();
        }
        let seconds = |value: Option<&str>| i64::from(interval_ms_or_zero(value) / 1000);
        let max_s = seconds(self.param("pcmk_delay_max"));
        let base = self.param("pcmk_delay_base").unwrap_or_default();
        let base_s = seconds(Some(delay_for_target(base, target)));
        Delay { base_s, max_s }
    }

    /// How many commands may run at once (`pcmk_action_limit`), or `None` for no limit.
    pub(crate) fn action_limit(&self) -> Option<usize> {
        match self.param("pcmk_action_limit").and_then(parse_int) {
            None | Some(0) => Some(1),
            Some(limit) => usize::try_from(limit).ok(),
        }
    }
}

/// The bounds of a device's random delay: `pcmk_delay_base` and `pcmk_delay_max`. 0 means unset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Delay {
    pub(crate) base_s: i64,
    pub(crate) max_s: i64,
}

/// Whether an action fences its target. Unfencing (`on`) does not.
pub(crate) fn is_fencing(action: &str) -> bool {
    matches!(action, "off" | "reboot" | "poweroff")
}

/// Whether an agent's metadata allows only the target to execute an action (`on_target`).
pub(crate) fn runs_on_target_only(capabilities: &AgentCapabilities, action: &str) -> bool {
    contains_ignore_case(&capabilities.on_target_actions, action)
}

pub(crate) fn is_watchdog_agent(agent: &str) -> bool {
    WATCHDOG_AGENTS.contains(&agent)
}

pub(crate) fn contains_ignore_case(list: &[String], name: &str) -> bool {
    list.iter().any(|known| known.eq_ignore_ascii_case(name))
}

/// The delay of a target in `pcmk_delay_base`. In `5s;node1:10s`, `node1` also matches the target
/// `node1.example.com`, and the entry without a name is for all other targets.
fn delay_for_target<'a>(value: &'a str, target: Option<&str>) -> &'a str {
    if !value.contains(':') {
        return value;
    }
    let delay_of = |node: &str| {
        let mut pairs = split_entries(value).filter_map(|entry| entry.split_once(':'));
        pairs.find(|(name, _)| name.eq_ignore_ascii_case(node)).map(|(_, delay)| delay)
    };
    let specific =
        target.and_then(|target| delay_of(target).or_else(|| delay_of(target.split_once('.')?.0)));
    specific
        .or_else(|| split_entries(value).next().filter(|entry| !entry.contains(':')))
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn device(params: &[(&str, &str)]) -> Device {
        let params = params.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
        Device::new(DeviceDefinition {
            id: "f".into(),
            agent: "fence_x".into(),
            params,
            ..DeviceDefinition::default()
        })
    }

    #[test]
    fn the_host_check_follows_parameters_and_capabilities() {
        let check = |params: &[(&str, &str)], support| {
            device(params)
                .host_check(&AgentCapabilities { support, ..AgentCapabilities::default() })
        };
        let all = DeviceSupport::LIST | DeviceSupport::STATUS;
        assert_eq!(check(&[("pcmk_host_list", "n1")], all), HostCheck::StaticList);
        assert_eq!(check(&[("pcmk_host_map", "n1:1")], all), HostCheck::StaticList);
        assert_eq!(
            check(&[("pcmk_host_list", "n1"), ("pcmk_host_check", "none")], all),
            HostCheck::None
        );
        assert_eq!(check(&[], all), HostCheck::DynamicList);
        assert_eq!(check(&[], DeviceSupport::STATUS), HostCheck::Status);
        assert_eq!(check(&[], DeviceSupport::empty()), HostCheck::None);
        assert_eq!(
            check(&[("pcmk_host_check", "x")], DeviceSupport::empty()),
            HostCheck::Invalid("x".into())
        );
    }

    #[test]
    fn a_mapped_port_is_not_a_target() {
        let device = device(&[("pcmk_host_map", "N1:n2;c\\:d=5 ;bad;=x")]);
        assert_eq!((device.port_for("n1"), device.port_for("c:d")), (Some("n2"), Some("5")));
        assert!(
            device.lists_target("n1") && !device.lists_target("n2") && !device.lists_target("bad")
        );
    }

    #[test]
    fn configured_lists_lose_no_node() {
        let listed = device(&[("pcmk_host_list", "n1,n2.invalid variable-db")]);
        assert_eq!(listed.host_list, ["n1", "n2.invalid", "variable-db"]);
        let mapped = device(&[("pcmk_host_map", "n1:1;\r\nn2:2\nn3:3")]);
        assert_eq!(
            ["n1", "n2", "n3"].map(|n| mapped.port_for(n)),
            [Some("1"), Some("2"), Some("3")]
        );
    }

    #[test]
    fn delays_of_the_device_and_of_a_target() {
        let delay = |device: &Device, action, target| {
            let Delay { base_s, max_s } = device.delay(action, Some(target));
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
        let limit = |value| device(&[("pcmk_action_limit", value)]).action_limit();
        assert_eq!(
            (device(&[]).action_limit(), limit("0"), limit("x")),
            (Some(1), Some(1), Some(1))
        );
        assert_eq!((limit("3"), limit("-1")), (Some(3), None));
        let device = device(&[("pcmk_off_timeout", "90s"), ("pcmk_reboot_timeout", "bad")]);
        let timeout = |support| {
            device.action_timeout_s(
                &AgentCapabilities { support, ..AgentCapabilities::default() },
                "reboot",
            )
        };
        assert_eq!(
            (timeout(DeviceSupport::empty()), timeout(DeviceSupport::REBOOT)),
            (Some(90), None)
        );
    }
}
