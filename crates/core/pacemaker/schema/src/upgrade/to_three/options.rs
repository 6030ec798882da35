//! Cluster options, and what moves from them to the defaults.

use ha_xml::{EditError, NodeRef};

use super::table::{OPTIONS, Rule, Target, rule};
use super::{Work, has_rule, name_of, pairs};

fn rule_of(pair: NodeRef<'_>) -> Option<&'static Rule> {
    rule(OPTIONS, name_of(pair), pair.attr("value").unwrap_or_default())
}

/// A set of options: pairs are renamed or go; one without any pair goes.
pub(super) fn of_set(work: &mut Work<'_>, set: NodeRef<'_>) -> Result<(), EditError> {
    let mut is_empty = true;
    for pair in pairs(set) {
        let name = name_of(pair);
        match rule_of(pair).map(|rule| (rule, rule.target)) {
            None => is_empty = false,
            Some((rule, Target::Here(new))) => {
                is_empty = false;
                work.rename(pair.id(), rule, new)?;
                work.note(format!("cluster options: renaming {name} to {new}"));
            }
            Some((_, Target::Defaults(defaults, new))) => {
                work.document.remove(pair.id())?;
                let what = format!("moving {name} to {defaults} as {new}, unless it is set there");
                work.note(format!("cluster options: {what}"));
            }
            Some((_, Target::Gone)) => {
                work.document.remove(pair.id())?;
                work.note(format!("cluster options: dropping {name}"));
            }
        }
    }
    if is_empty {
        return work.document.remove(set.id());
    }
    work.drop_comments(set)
}

/// The options that move to the defaults of operations and resources. They go
/// into the first set without a rule; where there are defaults but no such set,
/// they are lost, as they are with Pacemaker. Options in sets with rules are
/// lost likewise.
pub(super) fn of_defaults(
    work: &mut Work<'_>,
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
                work.note(format!(
                    "{defaults} has no set without a rule; dropping the options meant for it"
                ));
                continue;
            }
            (None, None) => {
                let element = work.document.add_element(configuration.id(), defaults)?;
                let set = work.document.add_element(element, "meta_attributes")?;
                work.document.set_attr(set, "id", id)?;
                set
            }
        };
        for (pair, rule, name) in moved {
            let new = work.document.insert_copy(set, None, pair)?;
            work.rename(new, rule, name)?;
        }
    }
    Ok(())
}

fn moved_to<'d>(
    configuration: NodeRef<'d>,
    defaults: &str,
    sets: &[NodeRef<'d>],
) -> Vec<(NodeRef<'d>, &'static Rule, &'static str)> {
    let options = configuration.elements().filter(|node| node.is("crm_config"));
    let options = options.flat_map(NodeRef::elements);
    let options = options.filter(|set| set.is("cluster_property_set") && !has_rule(*set));
    let is_set = |name: &str| sets.iter().any(|set| pairs(*set).any(|pair| name_of(pair) == name));
    let moved = options.flat_map(pairs).filter_map(|pair| {
        let rule = rule_of(pair)?;
        match rule.target {
            Target::Defaults(to, name) if to == defaults && !is_set(name) => {
                Some((pair, rule, name))
            }
            _ => None,
        }
    });
    moved.collect()
}
