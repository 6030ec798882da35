//! Queries, sets and deletes attributes directly in the CIB.

use ha_xml::Element;
use pcmk_proto::cib::CallOptions;
use pcmk_types::FeatureSet;
use pcmk_types::codes::ReturnCode;
use system_libs::regex::Regex;

use super::options::{Command, CrmAttributeArgs};
use super::target::TargetNode;
use crate::attributes::{self, AttributeError, AttributeSelector, Matches, NvPair};
use crate::cib_source::CibSource;
use crate::errno::{EINVAL, ENOTUNIQ, ENXIO};
use crate::output::{Format, Output};
use crate::print::print_error;

pub(super) fn execute(
    args: &CrmAttributeArgs,
    target: Option<&TargetNode>,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<(), ReturnCode> {
    let selector = AttributeSelector {
        section: args.section(),
        node: target.map(|target| target.node.id.as_str()),
        is_remote: target.is_some_and(|target| target.node.is_remote),
        set_kind: args.set_kind,
        set: args.set.as_deref(),
        id: args.id.as_deref(),
        name: args.name.as_deref(),
    };
    match (&args.command, &args.pattern) {
        (Command::Query | Command::ListOptions(_), _) => query(args, selector, target, cib, output),
        (Command::Delete, None) => delete(args, selector, cib, output),
        (Command::Delete, Some(pattern)) => match find_matching(cib, selector, pattern) {
            // There is nothing to delete, which is a success.
            Err(ENXIO) => Ok(()),
            pairs => pairs?.iter().try_for_each(|pair| {
                delete(
                    args,
                    AttributeSelector { name: pair.name.as_deref(), ..selector },
                    cib,
                    output,
                )
            }),
        },
        (Command::Update(value), None) => update(args, selector, value, cib, output),
        (Command::Update(value), Some(pattern)) => {
            find_matching(cib, selector, pattern)?.iter().try_for_each(|pair| {
                update(
                    args,
                    AttributeSelector { name: pair.name.as_deref(), ..selector },
                    value,
                    cib,
                    output,
                )
            })
        }
    }
}

/// The pairs in the selected sets whose names match the pattern.
fn find_matching(
    cib: &mut CibSource,
    selector: AttributeSelector<'_>,
    pattern: &str,
) -> Result<Vec<NvPair>, ReturnCode> {
    let found = attributes::find(cib, AttributeSelector { id: None, name: None, ..selector })?;
    Ok(filter_by_name(found.pairs(), pattern))
}

/// An invalid pattern matches nothing.
fn filter_by_name(pairs: &[NvPair], pattern: &str) -> Vec<NvPair> {
    let Ok(regex) = Regex::new(pattern, false) else { return Vec::new() };
    let matches = |pair: &&NvPair| pair.name.as_deref().is_some_and(|name| regex.matches(name));
    pairs.iter().filter(matches).cloned().collect()
}

fn query(
    args: &CrmAttributeArgs,
    selector: AttributeSelector<'_>,
    target: Option<&TargetNode>,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<(), ReturnCode> {
    let is_compact = !args.quiet && cib.feature_set().is_some_and(FeatureSet::has_tools_of_3_0_0);
    let all = AttributeSelector { id: None, name: None, ..selector };
    let found = match attributes::find(cib, if args.pattern.is_some() { all } else { selector }) {
        Err(ENXIO) if args.default.is_some() => {
            let name = args.pattern.clone().or_else(|| args.name.clone());
            let pair = NvPair { id: None, name, value: args.default.clone() };
            let host = target.map(|target| target.name.as_str()).or(args.node.as_deref());
            print_pair(args, &pair, host, is_compact, output);
            return Ok(());
        }
        found => found?,
    };
    let pairs = match &args.pattern {
        Some(pattern) => filter_by_name(found.pairs(), pattern),
        None => found.pairs().to_vec(),
    };
    pairs.iter().for_each(|pair| print_pair(args, pair, None, is_compact, output));
    if args.pattern.is_none() && !args.quiet {
        warn_if_ruled_out(selector, cib, output);
    }
    // If the set has only one pair, a pattern that does not match it is still a success.
    let is_missing = pairs.is_empty() && matches!(found, Matches::Several(_));
    if is_missing { Err(ENXIO) } else { Ok(()) }
}

/// Warns if the pair is in a set that does not apply, such as that of a past maintenance window.
fn warn_if_ruled_out(selector: AttributeSelector<'_>, cib: &mut CibSource, output: &Output) {
    // Agents write to the status section, which has no rules.
    if selector.section == "status" || output.format() == Format::None {
        return;
    }
    if let Some(set) = attributes::ruled_out_set(cib, selector) {
        let name = selector.name.or(selector.id).unwrap_or_default();
        print_error(&format!(
            "crm_attribute: warning: {name} has no effect now, because the rule of its set {set} is \
             not satisfied. Edit or delete that set.\n"
        ));
    }
}

/// Prints an attribute. Unless `is_compact`, a missing field leaves its separating space.
fn print_pair(
    args: &CrmAttributeArgs,
    pair: &NvPair,
    host: Option<&str>,
    is_compact: bool,
    output: &mut Output,
) {
    let (section, id) = (args.section(), args.id.as_deref());
    if args.quiet {
        if let Some(value) = &pair.value {
            output.line(value);
        }
    } else {
        let part = |label: &str, text: Option<&str>| {
            let gap = if is_compact { "" } else { " " };
            text.map_or_else(|| gap.to_owned(), |text| format!("{label}={text} "))
        };
        output.line(&format!(
            "scope={section} {}{}value={}",
            part("id", id),
            part("name", pair.name.as_deref()),
            pair.value.as_deref().unwrap_or("(null)"),
        ));
    }
    let mut element = Element::new("attribute");
    if let Some(name) = &pair.name {
        element = element.with("name", name.as_str());
        element = element.with("value", pair.value.as_deref().unwrap_or_default());
    }
    element = element.with("scope", section);
    for (name, text) in [("id", id), ("host", host)] {
        if let Some(text) = text.filter(|text| !text.is_empty()) {
            element = element.with(name, text);
        }
    }
    output.element(element);
}

/// Lists the pairs that match a selector, so that the user can choose one by its ID.
fn print_ambiguous(selector: AttributeSelector<'_>, pairs: &[NvPair], output: &mut Output) {
    let or_null = |text: Option<&str>| text.unwrap_or("(null)").to_owned();
    output.info(&format!("Multiple attributes match name={}", or_null(selector.name)));
    for pair in pairs {
        let (value, id) = (or_null(pair.value.as_deref()), or_null(pair.id.as_deref()));
        output.info(&format!("  Value: {value} \t(id={id})"));
    }
}

fn delete(
    args: &CrmAttributeArgs,
    selector: AttributeSelector<'_>,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<(), ReturnCode> {
    let id = match attributes::delete(cib, selector, args.call_options) {
        Ok(id) => id,
        // There is nothing to delete, which is a success.
        Err(AttributeError::Code(ENXIO)) => return Ok(()),
        Err(AttributeError::Several(pairs)) => {
            print_ambiguous(selector, &pairs, output);
            return Err(ENOTUNIQ);
        }
        Err(AttributeError::Code(code) | AttributeError::Refused(code, ..)) => return Err(code),
    };
    let kind = if selector.node.is_some() { "attribute" } else { "option" };
    let part = |label: &str, text: Option<&str>| {
        text.map_or_else(String::new, |text| format!(" {label}={text}"))
    };
    output.info(&format!(
        "Deleted {} {kind}: id={}{}{}",
        selector.section,
        id.as_deref().unwrap_or("(null)"),
        part("set", selector.set),
        part("name", selector.name)
    ));
    Ok(())
}

fn update(
    args: &CrmAttributeArgs,
    selector: AttributeSelector<'_>,
    value: &str,
    cib: &mut CibSource,
    output: &mut Output,
) -> Result<(), ReturnCode> {
    if selector.name.is_none() && selector.id.is_none() {
        return Err(EINVAL);
    }
    match attributes::update(cib, selector, value, args.call_options | CallOptions::SCORE_UPDATE) {
        Ok(()) => {
            warn_if_ruled_out(selector, cib, output);
            Ok(())
        }
        Err(AttributeError::Several(pairs)) => {
            print_ambiguous(selector, &pairs, output);
            Err(ENOTUNIQ)
        }
        Err(AttributeError::Code(code)) => Err(code),
        Err(AttributeError::Refused(code, section, set)) => {
            output.error(&format!(
                "Error setting {}={value} (section={section}, set={}): {}",
                selector.name.or(selector.id).unwrap_or("(null)"),
                set.as_deref().unwrap_or("<null>"),
                code.text()
            ));
            Err(code)
        }
    }
}
