//! Looks up the agents of a CIB on this machine.

use std::collections::BTreeMap;
use std::path::Path;

use ha_xml::Document;
use inspect::audit::{AgentLookup, AgentSpec, agent_name, agents_in, similar_name};
use pcmk_client::local_agents::{InstalledAgents, NoUnits};

const INSTALLED: InstalledAgents<'_, NoUnits> = InstalledAgents { units: &NoUnits };

/// Looks up each agent that is not yet in `known`.
pub(super) fn add(cib: &Document, known: &mut BTreeMap<String, AgentLookup>) {
    for agent in agents_in(cib) {
        known
            .entry(agent_name(agent))
            .or_insert_with(|| look_up(agent).unwrap_or(AgentLookup::Unavailable));
    }
}

fn look_up(agent @ (class, provider, name): AgentSpec<'_>) -> Option<AgentLookup> {
    // A CIB from elsewhere must not be able to run a program that is not an agent.
    let is_plain = |name: &str| Path::new(name).file_name().is_some_and(|file| file == name);
    let is_agent = match class {
        "ocf" => provider.is_some_and(is_plain) && is_plain(name),
        "stonith" => {
            (name.starts_with("fence_") && is_plain(name)) || agents::linux_ha::is_plugin(name)
        }
        "lsb" => is_plain(name),
        // All units have the same parameters and actions.
        "systemd" => return AgentLookup::parse(&agents::unit::metadata(name, "")),
        _ => false,
    };
    if !is_agent {
        return None;
    }
    let environment = [("PATH".to_owned(), "/usr/sbin:/usr/bin:/sbin:/bin".to_owned())];
    match INSTALLED.metadata(class, provider, name, &environment) {
        Some(text) => AgentLookup::parse(&text),
        None if INSTALLED.exists(class, provider, name) => None,
        None => unknown(agent),
    }
}

/// Returns `None` if the agent may come from a package that only the cluster's nodes have.
fn unknown((class, provider, name): AgentSpec<'_>) -> Option<AgentLookup> {
    let siblings = INSTALLED.agents(class, provider);
    let misspelt =
        similar_name(name, siblings.iter().map(String::as_str)).map(|it| (class, provider, it));
    let misplaced = ["heartbeat", "pacemaker"]
        .into_iter()
        .filter(|other| {
            provider.is_some_and(|it| !siblings.is_empty() || similar_name(it, [*other]).is_some())
        })
        .find(|other| INSTALLED.exists(class, Some(other), name))
        .map(|other| (class, Some(other), name));
    let similar = misplaced.or(misspelt).map(agent_name);
    // booth installs its agent into the directory of another package.
    let has_provider = class == "ocf" && !siblings.is_empty() && name != "booth-site";
    (has_provider || similar.is_some()).then_some(AgentLookup::Unknown { similar })
}
