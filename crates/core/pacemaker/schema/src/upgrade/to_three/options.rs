//! Converts cluster options, some of which move to the operation or resource defaults.

use ha_xml::{EditError, NodeRef};

use super::table::{Action, Migration, OPTIONS, find_migration};
use super::{Transform, has_rule, name_of, pairs};

fn migration_of(pair: NodeRef<'_>) -> Option<&'static Migration> {
    find_migration(OPTIONS, name_of(pair), pair.attr("value").unwrap_or_default())
}

/// Renames or removes the legacy options of a `cluster_property_set`. A set without pairs is
/// removed.
pub(super) fn convert_set(
    transform: &mut Transform<'_>,
    set: NodeRef<'_>,
) -> Result<(), EditError> {
    let mut is_empty = true;
    for pair in pairs(set) {
        let name = name_of(pair);
        match migration_of(pair).map(|migration| (migration, migration.action)) {
            None => is_empty = false,
            Some((migration, Action::Rename(new))) => {
                is_empty = false;
                transform.rename(pair.id(), migration, new)?;
                transform.note(format!("cluster options: renaming {name} to {new}"));
            }
            Some((_, Action::MoveToDefaults(defaults, new))) => {
                transform.document.remove(pair.id())?;
                let message =
                    format!("moving {name} to {defaults} as {new}, unless it is set there");
                transform.note(format!("cluster options: {message}"));
            }
            Some((_, Action::Drop)) => {
                transform.document.remove(pair.id())?;
                transform.note(format!("cluster options: dropping {name}"));
            }
        }
    }
    if is_empty {
        return transform.document.remove(set.id());
    }
    transform.drop_comments(set)
}

/// Adds the options that move to `op_defaults` and `rsc_defaults` to the first set there that has
/// no rule.
///
/// As in Pacemaker, they are lost if the defaults exist but have no such set, and so are options
/// from sets with rules.
pub(super) fn fill_defaults(
    transform: &mut Transform<'_>,
    configuration: NodeRef<'_>,
) -> Result<(), EditError> {
    for (defaults, id) in
        [("op_defaults", "_2TO3_-op-defaults"), ("rsc_defaults", "_2TO3_-rsc-defaults")]
    {
        let element = configuration.child(defaults);
        let sets: Vec<_> = element.map_or_else(Vec::new, |element| {
            element.elements().filter(|set| set.is("meta_attributes") && !has_rule(*set)).collect()
        });
        let moved = moved_to(configuration, defaults, &sets);
        if moved.is_empty() {
            continue;
        }
        let set = match (element, sets.first()) {
            (_, Some(set)) => set.id(),
            (Some(_), None) => {
                transform.note(format!(
                    "{defaults} has no set without a rule; dropping the options meant for it"
                ));
                continue;
            }
            (None, None) => {
                let element = transform.document.add_element(configuration.id(), defaults)?;
                let set = transform.document.add_element(element, "meta_attributes")?;
                transform.document.set_attr(set, "id", id)?;
                set
            }
        };
        for (pair, migration, name) in moved {
            let new = transform.document.insert_copy(set, None, pair)?;
            transform.rename(new, migration, name)?;
        }
    }
    Ok(())
}

fn moved_to<'d>(
    configuration: NodeRef<'d>,
    defaults: &str,
    sets: &[NodeRef<'d>],
) -> Vec<(NodeRef<'d>, &'static Migration, &'static str)> {
    let options = configuration.elements().filter(|node| node.is("crm_config"));
    let options = options.flat_map(NodeRef::elements);
    let options = options.filter(|set| set.is("cluster_property_set") && !has_rule(*set));
    let is_set = |name: &str| sets.iter().any(|set| pairs(*set).any(|pair| name_of(pair) == name));
    let moved = options.flat_map(pairs).filter_map(|pair| {
        let migration = migration_of(pair)?;
        match migration.action {
            Action::MoveToDefaults(to, name) if to == defaults && !is_set(name) => {
                Some((pair, migration, name))
            }
            _ => None,
        }
    });
    moved.collect()
}
