//! Builds the standard input of a fence agent (FENCE-14).

use sansio::edge::Secret;

use super::{AgentCapabilities, DeviceDefinition, DeviceSupport, effective_action, parse_host_map};
use crate::linux_ha;
use crate::standard::SECRET;

const AGENT_DIR: &str = "/usr/sbin";
/// The directory of the secrets that `cibsecret` stores.
const SECRETS_DIR: &str = "/var/lib/pacemaker/lrm/secrets";
/// The two names that the fence agents' library has for the outlet to switch.
const OUTLET_PARAMS: [&str; 2] = ["port", "plug"];

/// Parameters that the fencer interprets itself, and does not pass to the agent.
const FENCER_PARAMS: [&str; 9] = [
    "provides",
    "stonith-timeout",
    "pcmk_action_limit",
    "pcmk_delay_base",
    "pcmk_delay_max",
    "pcmk_host_argument",
    "pcmk_host_check",
    "pcmk_host_list",
    "pcmk_host_map",
];

/// The input of a fence agent.
pub struct AgentInput {
    /// One `NAME=VALUE` line for each parameter that is not a secret.
    pub lines: Vec<u8>,
    /// The parameters whose values the driver reads from files and appends.
    pub secrets: Vec<Secret>,
}

/// The path of a fence agent. Directories in the name are ignored, so that a device cannot run a
/// program outside `/usr/sbin`.
pub fn agent_path(agent: &str) -> String {
    format!("{AGENT_DIR}/{}", agent.rsplit('/').next().unwrap_or_default())
}

/// Whether a parameter is meant for the cluster, and is not passed to the agent.
fn is_fencer_param(name: &str) -> bool {
    let is_action_option = || {
        let rest = name.strip_prefix("pcmk_")?.split_once('_')?.1;
        Some(matches!(rest, "action" | "timeout" | "retries"))
    };
    FENCER_PARAMS.contains(&name)
        || name.eq_ignore_ascii_case("action")
        || name == "crm_feature_set"
        || name.contains("CRM_meta")
        || is_action_option().unwrap_or(false)
}

/// Builds the input with which a device's agent executes an action on a target.
///
/// Source: `make_args()` of Pacemaker 2.1.9, and the fence agents' interface.
pub fn agent_input(
    device: &DeviceDefinition,
    capabilities: &AgentCapabilities,
    action: &str,
    target: Option<&str>,
    node_id: Option<u32>,
) -> AgentInput {
    let action = effective_action(capabilities, action);
    let agent_action = device.param(&format!("pcmk_{action}_action")).unwrap_or(action);
    let mut configured: Vec<(&str, &str)> = Vec::new();
    let mut secrets = Vec::new();
    for (name, value) in device.params.iter().filter(|(name, _)| !is_fencer_param(name)) {
        if value == SECRET {
            let file = format!("{SECRETS_DIR}/{}/{name}", device.id);
            secrets.push(Secret { variable: name.clone(), file });
        } else {
            configured.push((name.as_str(), value.as_str()));
        }
    }
    // An agent uses the last of two names for one option. So configured parameters follow those
    // that the fencer adds, and `plug` follows its deprecated name `port`.
    configured.sort_by_key(|(name, _)| *name == "plug");
    let node_id = node_id.map(|node_id| node_id.to_string());
    let ports = parse_host_map(device.param("pcmk_host_map").unwrap_or_default());
    let mut all = vec![("action", agent_action)];
    if let Some(target) = target {
        if device.param("nodename").is_none() {
            all.push(("nodename", target));
        }
        all.extend(node_id.as_deref().map(|node_id| ("nodeid", node_id)));
        let names = host_arguments(device, capabilities);
        configured.retain(|(name, value)| !names.contains(name) || !is_dynamic(value));
        let is_given = |name: &&str| device.param(name).is_some_and(|value| !is_dynamic(value));
        if !names.iter().any(is_given) {
            // Without metadata either name may be the right one, and an agent that gets no
            // target may report success without fencing anything.
            let count = if capabilities.has_metadata { 1 } else { names.len() };
            let outlet = ports.get(&target.to_ascii_lowercase()).map_or(target, String::as_str);
            all.extend(names.iter().take(count).map(|name| (*name, outlet)));
        }
    }
    let lines = all.iter().chain(&configured).map(|(name, value)| format!("{name}={value}\n"));
    AgentInput { lines: lines.collect::<String>().into_bytes(), secrets }
}

/// The parameter that passes the target to the agent, followed by its other name if it has one.
fn host_arguments<'a>(
    device: &'a DeviceDefinition,
    capabilities: &AgentCapabilities,
) -> Vec<&'a str> {
    let has_only_plug =
        capabilities.supports(DeviceSupport::PLUG) && !capabilities.supports(DeviceSupport::PORT);
    let usual = if has_only_plug { "plug" } else { "port" };
    let chosen = device.param("pcmk_host_argument");
    let argument = chosen.unwrap_or(if capabilities.omits_host_argument { "none" } else { usual });
    if device.agent == linux_ha::WRAPPER || argument.eq_ignore_ascii_case("none") {
        return Vec::new();
    }
    let has_both = capabilities.supports(DeviceSupport::PLUG | DeviceSupport::PORT)
        || (!capabilities.has_metadata && chosen.is_none());
    let mut names = vec![argument];
    if has_both && OUTLET_PARAMS.contains(&argument) {
        names.extend(OUTLET_PARAMS.into_iter().filter(|name| *name != argument));
    }
    names
}

/// Whether a configured value asks the fencer to fill in the target.
fn is_dynamic(value: &str) -> bool {
    value.eq_ignore_ascii_case("dynamic")
}

/// Builds the input of an agent's `validate-all` action. The agent's `metadata` determines which
/// parameter names the target, and the secrets are those of `device`.
pub fn validation_input(
    agent: &str,
    metadata: &str,
    params: &[(String, String)],
    target: &str,
    device: Option<&str>,
) -> (String, Vec<Secret>) {
    let (capabilities, _) = AgentCapabilities::parse(metadata.as_bytes()).unwrap_or_default();
    let params = params.iter().cloned().collect();
    let id = device.unwrap_or("(null)").to_owned();
    let def =
        DeviceDefinition { id, agent: agent.to_owned(), params, ..DeviceDefinition::default() };
    let built = agent_input(&def, &capabilities, "validate-all", Some(target), None);
    (String::from_utf8_lossy(&built.lines).into_owned(), built.secrets)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn input(params: &[(&str, &str)], support: DeviceSupport, action: &str) -> String {
        let params = params.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
        let def = DeviceDefinition {
            id: "f".into(),
            agent: "fence_x".into(),
            params,
            ..DeviceDefinition::default()
        };
        let capabilities =
            AgentCapabilities { support, has_metadata: true, ..AgentCapabilities::default() };
        let built = agent_input(&def, &capabilities, action, Some("n1"), None);
        assert!(built.secrets.iter().all(|secret| secret.file.ends_with("/secrets/f/passwd")));
        String::from_utf8(built.lines).expect("text").trim_end().replace('\n', " ")
    }

    #[test]
    fn fencer_parameters_are_not_passed_to_the_agent() {
        let all = DeviceSupport::REBOOT | DeviceSupport::PLUG | DeviceSupport::PORT;
        assert_eq!(input(&[("ip", "x")], all, "reboot"), "action=reboot nodename=n1 port=n1 ip=x");
        assert_eq!(input(&[], DeviceSupport::PLUG, "reboot"), "action=off nodename=n1 plug=n1");
        let own = [
            ("pcmk_host_map", "n1:7"),
            ("pcmk_off_action", "cut"),
            ("pcmk_off_timeout", "5"),
            ("pcmk_odd_name", "kept"),
            ("CRM_meta_x", "y"),
            ("passwd", "lrm://"),
        ];
        assert_eq!(input(&own, all, "off"), "action=cut nodename=n1 port=7 pcmk_odd_name=kept");
    }

    #[test]
    fn how_the_target_is_named() {
        assert_eq!(
            input(&[("port", "3")], DeviceSupport::empty(), "off"),
            "action=off nodename=n1 port=3"
        );
        assert_eq!(
            input(&[("port", "dynamic")], DeviceSupport::empty(), "off"),
            "action=off nodename=n1 port=n1"
        );
        assert_eq!(
            input(&[("pcmk_host_argument", "none")], DeviceSupport::empty(), "off"),
            "action=off nodename=n1"
        );
        assert_eq!(
            input(&[("pcmk_host_argument", "vm")], DeviceSupport::empty(), "off"),
            "action=off nodename=n1 vm=n1"
        );
    }

    #[test]
    fn plug_and_port_are_one_option() {
        let both = |params: &[(&str, &str)]| {
            input(params, DeviceSupport::PLUG | DeviceSupport::PORT, "off")
                .replace("action=off nodename=n1 ", "")
        };
        assert_eq!(both(&[("plug", "7")]), "plug=7");
        assert_eq!(both(&[("port", "7")]), "port=7");
        assert_eq!(both(&[("plug", "7"), ("port", "dynamic")]), "plug=7");
        assert_eq!(both(&[("plug", "7"), ("port", "8")]), "port=8 plug=7", "the last one wins");
        assert_eq!(both(&[("plug", "dynamic"), ("pcmk_host_map", "n1:3")]), "port=3");
        assert_eq!(both(&[("port", "7"), ("pcmk_host_argument", "plug")]), "port=7");
        assert_eq!(both(&[("plug", "7"), ("pcmk_host_argument", "vm")]), "vm=n1 plug=7");
        // For an agent that declares only one of them, the other is an unrelated parameter.
        let plug_only = input(&[("port", "623")], DeviceSupport::PLUG, "off");
        assert_eq!(plug_only, "action=off nodename=n1 plug=n1 port=623");
    }

    #[test]
    fn an_agent_without_metadata_gets_port_and_plug() {
        let def = DeviceDefinition {
            id: "f".into(),
            agent: "fence_x".into(),
            ..DeviceDefinition::default()
        };
        let built = agent_input(&def, &AgentCapabilities::default(), "off", Some("n1"), None);
        assert_eq!(built.lines, b"action=off\nnodename=n1\nport=n1\nplug=n1\n");
    }

    #[test]
    fn a_path_is_no_agent() {
        assert_eq!(agent_path("../../bin/fence_x"), "/usr/sbin/fence_x");
    }
}
