//! Resources and templates: their parameters and meta-attributes.

use ha_xml::{EditError, NodeId, NodeRef};

use super::table::{META, PARAMETERS, Rule, Target, rule};
use super::{Work, has_rule, name_of, operations, pairs};

/// Fence devices once mapped all arguments in one parameter; the name of the
/// port is what is left of it.
const ARGUMENT_MAP: &str = "pcmk_arg_map";
const PORT: &str = "port:";

pub(super) fn of_resource(work: &mut Work<'_>, resource: NodeRef<'_>) -> Result<(), EditError> {
    for child in resource.elements() {
        match child.name() {
            "instance_attributes" => of_parameters(work, resource, child)?,
            "meta_attributes" => of_meta(work, resource, child)?,
            "operations" => operations::of_operations(work, resource, child)?,
            _ => {}
        }
    }
    operations::requirements(work, resource)
}

fn of_parameters(
    work: &mut Work<'_>,
    resource: NodeRef<'_>,
    set: NodeRef<'_>,
) -> Result<(), EditError> {
    let owner = resource.xml_id().unwrap_or_default();
    let mut is_empty = true;
    for pair in pairs(set) {
        let (name, value) = (name_of(pair), pair.attr("value").unwrap_or_default());
        if name == ARGUMENT_MAP {
            let Some(port) = value.strip_prefix(PORT).filter(|_| !value.contains(',')) else {
                work.document.remove(pair.id())?;
                work.note(format!("{owner}: dropping {name}, use pcmk_host_argument"));
                continue;
            };
            work.document.set_attr(pair.id(), "name", "pcmk_host_argument")?;
            work.document.set_attr(pair.id(), "value", port)?;
            work.note(format!("{owner}: renaming {name} to pcmk_host_argument"));
        } else if let Some(Rule { target: Target::Here(new), .. }) = rule(PARAMETERS, name, value) {
            work.document.set_attr(pair.id(), "name", new)?;
            work.note(format!("{owner}: renaming {name} to {new}"));
        }
        is_empty = false;
    }
    if is_empty { work.document.remove(set.id()) } else { Ok(()) }
}

/// What a pair of meta-attributes becomes.
enum Meta {
    Kept,
    Renamed(&'static Rule, &'static str),
    Gone,
}

fn meta(pair: NodeRef<'_>) -> Meta {
    let found = rule(META, name_of(pair), pair.attr("value").unwrap_or_default());
    match found.map(|rule| (rule, rule.target)) {
        None => Meta::Kept,
        Some((rule, Target::Here(new))) => Meta::Renamed(rule, new),
        Some((_, Target::Gone | Target::Defaults(..))) => Meta::Gone,
    }
}

fn of_meta(work: &mut Work<'_>, resource: NodeRef<'_>, set: NodeRef<'_>) -> Result<(), EditError> {
    let owner = resource.xml_id().unwrap_or_default();
    let mut is_empty = true;
    for pair in pairs(set) {
        let name = name_of(pair);
        match meta(pair) {
            Meta::Kept => is_empty = false,
            Meta::Renamed(rule, new) => {
                is_empty = false;
                if is_the_one(set, pair.id(), new) {
                    work.rename(pair.id(), rule, new)?;
                    let value = rule.new_value.unwrap_or_default();
                    work.note(format!("{owner}: {name} becomes {new}={value}"));
                } else {
                    work.document.remove(pair.id())?;
                }
            }
            Meta::Gone => {
                work.document.remove(pair.id())?;
                work.note(format!("{owner}: dropping {name}, use migration-threshold"));
            }
        }
    }
    if is_empty { work.document.remove(set.id()) } else { Ok(()) }
}

/// Of several pairs that get one name, in a set and those behind it, only the
/// very first is taken; and, as with Pacemaker, only when nothing that stays
/// comes before it.
fn is_the_one(set: NodeRef<'_>, pair: NodeId, new: &str) -> bool {
    let behind = std::iter::successors(set.next_sibling(), |node| node.next_sibling());
    let sets = std::iter::once(set).chain(behind.filter(|node| node.is("meta_attributes")));
    let mut is_first = true;
    for candidate in sets.filter(|set| !has_rule(*set)).flat_map(pairs) {
        match meta(candidate) {
            Meta::Renamed(_, name) if name == new => return is_first && candidate.id() == pair,
            Meta::Gone => {}
            Meta::Renamed(..) | Meta::Kept => is_first = false,
        }
    }
    true
}
