//! Which agents there are, and what one says of itself.

use pcmk_types::codes::ExitCode;

use super::agent::environment;
use super::{End, installed};
use crate::output::Output;
use ha_xml::Element;

pub(super) fn standards(output: &mut Output) -> Result<ExitCode, End> {
    let all = installed().standards();
    let list = Element::new("list").with("name", "standards").with("count", all.len().to_string());
    all.iter().for_each(|name| output.line(name));
    output.element(all.iter().fold(list, |list, name| list.child(Element::new("item").text(name))));
    Ok(ExitCode::OK)
}

/// Providers of OCF agents, or of one agent.
pub(super) fn providers(output: &mut Output, agent: Option<&str>) -> Result<ExitCode, End> {
    let all = installed().providers(agent);
    if all.is_empty() {
        let of = agent.map(|agent| format!(" for {agent}")).unwrap_or_default();
        return Err(End::failed(ExitCode::NOSUCH, format!("No OCF providers found{of}")));
    }
    let list = match agent {
        Some(agent) => Element::new("providers").with("for", agent),
        None => Element::new("providers").with("standard", "ocf"),
    };
    all.iter().for_each(|name| output.line(name));
    let child = |list: Element, name: &String| list.child(Element::new("provider").text(name));
    output.element(all.iter().fold(list, child));
    Ok(ExitCode::OK)
}

/// `STD[:PROV]`
pub(super) fn agents(output: &mut Output, spec: &str) -> Result<ExitCode, End> {
    let (standard, provider) = match spec.split_once(':') {
        Some((standard, provider)) => (standard, Some(provider)),
        None => (spec, None),
    };
    let all = installed().agents(standard, provider);
    if all.is_empty() {
        let of = provider.map(|name| format!(" and provider '{name}'")).unwrap_or_default();
        let text = format!("No agents found for standard '{standard}'{of}");
        return Err(End::failed(ExitCode::ERROR, text));
    }
    let mut list = Element::new("agents").with("standard", standard);
    if let Some(provider) = provider {
        list = list.with("provider", provider);
    }
    all.iter().for_each(|name| output.line(name));
    let child = |list: Element, name: &String| list.child(Element::new("agent").text(name));
    output.element(all.iter().fold(list, child));
    Ok(ExitCode::OK)
}

/// `STD[:PROV]:AGENT`
pub(super) fn metadata(output: &mut Output, spec: &str) -> Result<ExitCode, End> {
    let Some((standard, provider, agent)) = parse(spec) else {
        let text = format!("'{spec}' is not a valid agent specification");
        return Err(End::failed(ExitCode::NOSUCH, text));
    };
    match installed().metadata(standard, provider, agent, &environment(output.format())) {
        Some(text) => {
            output.text(&text);
            output.element(Element::new("metadata").cdata(&text));
            Ok(ExitCode::OK)
        }
        None => {
            let why = pcmk_types::codes::ReturnCode(ENXIO).text();
            let text = format!("Metadata query for {spec} failed: {why}");
            Err(End::failed(ExitCode::NOSUCH, text))
        }
    }
}

const ENXIO: i32 = 6;

/// Standard, provider and agent; OCF agents alone have a provider, and must.
fn parse(spec: &str) -> Option<(&str, Option<&str>, &str)> {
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
    use super::parse;

    #[test]
    fn specifications() {
        assert_eq!(parse("ocf:a:b"), Some(("ocf", Some("a"), "b")));
        assert_eq!(parse("lsb:b"), Some(("lsb", None, "b")));
        assert_eq!(parse("systemd:a:b"), Some(("systemd", None, "a:b")));
        for bad in ["", "ocf", "ocf:", "ocf:b", "ocf::b", "ocf:a:", ":a:b", ":b", "lsb:"] {
            assert_eq!(parse(bad), None, "{bad}");
        }
    }
}
