//! Lists the resource agents that are installed on this node, and prints their metadata.

use ha_xml::Element;

use super::agent::base_environment;
use super::error::CommandError;
use super::units::installed_agents;
use crate::output::Output;

pub(super) fn list_standards(output: &mut Output) {
    let all = installed_agents().standards();
    let list = Element::new("list").with("name", "standards").with("count", all.len().to_string());
    all.iter().for_each(|name| output.line(name));
    output.element(all.iter().fold(list, |list, name| list.child(Element::new("item").text(name))));
}

/// Lists the providers of all OCF agents, or of one agent.
pub(super) fn list_providers(output: &mut Output, agent: Option<&str>) -> Result<(), CommandError> {
    let all = installed_agents().providers(agent);
    if all.is_empty() {
        return Err(CommandError::NoProviders { agent: agent.map(Into::into) });
    }
    let list = match agent {
        Some(agent) => Element::new("providers").with("for", agent),
        None => Element::new("providers").with("standard", "ocf"),
    };
    all.iter().for_each(|name| output.line(name));
    let child = |list: Element, name: &String| list.child(Element::new("provider").text(name));
    output.element(all.iter().fold(list, child));
    Ok(())
}

/// Lists the agents that match `STANDARD[:PROVIDER]`.
pub(super) fn list_agents(output: &mut Output, spec: &str) -> Result<(), CommandError> {
    let (standard, provider) = match spec.split_once(':') {
        Some((standard, provider)) => (standard, Some(provider)),
        None => (spec, None),
    };
    let all = installed_agents().agents(standard, provider);
    if all.is_empty() {
        let (standard, provider) = (standard.into(), provider.map(Into::into));
        return Err(CommandError::NoAgents { standard, provider });
    }
    let mut list = Element::new("agents").with("standard", standard);
    if let Some(provider) = provider {
        list = list.with("provider", provider);
    }
    all.iter().for_each(|name| output.line(name));
    let child = |list: Element, name: &String| list.child(Element::new("agent").text(name));
    output.element(all.iter().fold(list, child));
    Ok(())
}

/// Prints the metadata of the agent `STANDARD[:PROVIDER]:AGENT`.
pub(super) fn show_metadata(output: &mut Output, spec: &str) -> Result<(), CommandError> {
    let Some((standard, provider, agent)) = parse_spec(spec) else {
        return Err(CommandError::InvalidAgentSpec { spec: spec.into() });
    };
    match installed_agents().metadata(standard, provider, agent, &base_environment(output.format()))
    {
        Some(text) => {
            output.text(&text);
            output.element(Element::new("metadata").cdata(&text));
            Ok(())
        }
        None => Err(CommandError::NoMetadata { spec: spec.into() }),
    }
}

/// Splits a specification into standard, provider and agent. An OCF agent must have a provider, and
/// no other agent has one.
fn parse_spec(spec: &str) -> Option<(&str, Option<&str>, &str)> {
    let (standard, rest) = spec.split_once(':')?;
    let has_provider = standard.eq_ignore_ascii_case("ocf");
    let (provider, agent) = match has_provider {
        true => rest.split_once(':').map(|(provider, agent)| (Some(provider), agent))?,
        false => (None, rest),
    };
    let is_given = !standard.is_empty() && !agent.is_empty() && provider != Some("");
    is_given.then_some((standard, provider, agent))
}

#[cfg(test)]
mod tests {
    use super::parse_spec;

    #[test]
    fn only_ocf_agent_specs_have_a_provider() {
        assert_eq!(parse_spec("ocf:a:b"), Some(("ocf", Some("a"), "b")));
        assert_eq!(parse_spec("lsb:b"), Some(("lsb", None, "b")));
        assert_eq!(parse_spec("systemd:a:b"), Some(("systemd", None, "a:b")));
        for bad in ["", "ocf", "ocf:", "ocf:b", "ocf::b", "ocf:a:", ":a:b", ":b", "lsb:"] {
            assert_eq!(parse_spec(bad), None, "{bad}");
        }
    }
}
