//! Converts the instance attributes and meta-attributes of resources and templates.

use ha_xml::{EditError, NodeId, NodeRef};

use super::table::{Action, META, Migration, PARAMETERS, find_migration};
use super::{Transform, has_rule, name_of, operations, pairs};

/// An obsolete fence device parameter that mapped several arguments. Only a mapping of `port` alone
/// can be converted, to `pcmk_host_argument`.
const ARGUMENT_MAP: &str = "pcmk_arg_map";
const PORT: &str = "port:";

pub(super) fn convert_resource(
    transform: &mut Transform<'_>,
    resource: NodeRef<'_>,
) -> Result<(), EditError> {
    for child in resource.elements() {
        match child.name() {
            "instance_attributes" => convert_parameters(transform, resource, child)?,
            "meta_attributes" => convert_meta(transform, resource, child)?,
            "operations" => operations::convert_operations(transform, resource, child)?,
            _ => {}
        }
    }
    operations::move_requires(transform, resource)
}

fn convert_parameters(
    transform: &mut Transform<'_>,
    resource: NodeRef<'_>,
    set: NodeRef<'_>,
) -> Result<(), EditError> {
    let owner = resource.xml_id().unwrap_or_default();
    let mut is_empty = true;
    for pair in pairs(set) {
        let (name, value) = (name_of(pair), pair.attr("value").unwrap_or_default());
        if name == ARGUMENT_MAP {
            let Some(port) = value.strip_prefix(PORT).filter(|_| !value.contains(',')) else {
                transform.document.remove(pair.id())?;
                transform.note(format!("{owner}: dropping {name}, use pcmk_host_argument"));
                continue;
            };
            transform.document.set_attr(pair.id(), "name", "pcmk_host_argument")?;
            transform.document.set_attr(pair.id(), "value", port)?;
            transform.note(format!("{owner}: renaming {name} to pcmk_host_argument"));
        } else if let Some(Migration { action: Action::Rename(new), .. }) =
            find_migration(PARAMETERS, name, value)
        {
            transform.document.set_attr(pair.id(), "name", new)?;
            transform.note(format!("{owner}: renaming {name} to {new}"));
        }
        is_empty = false;
    }
    if is_empty { transform.document.remove(set.id()) } else { Ok(()) }
}

/// What happens to a meta-attribute.
enum MetaAction {
    Kept,
    Renamed(&'static Migration, &'static str),
    Dropped,
}

fn meta_action(pair: NodeRef<'_>) -> MetaAction {
    let found = find_migration(META, name_of(pair), pair.attr("value").unwrap_or_default());
    match found.map(|migration| (migration, migration.action)) {
        None => MetaAction::Kept,
        Some((migration, Action::Rename(new))) => MetaAction::Renamed(migration, new),
        Some((_, Action::Drop | Action::MoveToDefaults(..))) => MetaAction::Dropped,
    }
}

fn convert_meta(
    transform: &mut Transform<'_>,
    resource: NodeRef<'_>,
    set: NodeRef<'_>,
) -> Result<(), EditError> {
    let owner = resource.xml_id().unwrap_or_default();
    let mut is_empty = true;
    for pair in pairs(set) {
        let name = name_of(pair);
        match meta_action(pair) {
            MetaAction::Kept => is_empty = false,
            MetaAction::Renamed(migration, new) => {
                is_empty = false;
                if is_kept_rename(set, pair.id(), new) {
                    transform.rename(pair.id(), migration, new)?;
                    let value = migration.new_value.unwrap_or_default();
                    transform.note(format!("{owner}: {name} becomes {new}={value}"));
                } else {
                    transform.document.remove(pair.id())?;
                }
            }
            MetaAction::Dropped => {
                transform.document.remove(pair.id())?;
                transform.note(format!("{owner}: dropping {name}, use migration-threshold"));
            }
        }
    }
    if is_empty { transform.document.remove(set.id()) } else { Ok(()) }
}

/// Whether `pair` is the one that keeps the name `new`. Among this set and the following ones, only
/// the first pair that is renamed to `new` is kept. As in Pacemaker, even that one is dropped if
/// another remaining pair precedes it.
fn is_kept_rename(set: NodeRef<'_>, pair: NodeId, new: &str) -> bool {
    let following = std::iter::successors(set.next_sibling(), |node| node.next_sibling());
    let sets = std::iter::once(set).chain(following.filter(|node| node.is("meta_attributes")));
    let mut is_first = true;
    for candidate in sets.filter(|set| !has_rule(*set)).flat_map(pairs) {
        match meta_action(candidate) {
            MetaAction::Renamed(_, name) if name == new => {
                return is_first && candidate.id() == pair;
            }
            MetaAction::Dropped => {}
            MetaAction::Renamed(..) | MetaAction::Kept => is_first = false,
        }
    }
    true
}
