//! Converts the resources that schema 4.0 writes differently, and removes those that it does not
//! support.

use std::collections::BTreeSet;

use super::PREFIX;
use super::tree::Tree;

/// Turns a `master` element into a clone whose first set makes it promotable.
pub(super) fn make_promotable_clone(master: &mut Tree) {
    let set_id = format!("{PREFIX}promotable-legacy-{}-meta_attributes", master.id());
    let pair_id = format!("{set_id}-promotable");
    let pair = [("id", pair_id.as_str()), ("name", "promotable"), ("value", "true")];
    let pairs = vec![Tree::new("nvpair", &pair, Vec::new())];
    let set = Tree::new("meta_attributes", &[("id", &set_id), ("score", "INFINITY")], pairs);
    master.rename("clone");
    master.children.insert(0, set);
}

/// Removes nagios and upstart resources, rkt bundles, and whatever is empty without them.
pub(super) fn remove_unsupported(cib: &mut Tree, notes: &mut Vec<String>) {
    let templates = cib.all().filter(|it| it.is("template") && !has_unsupported_class(it));
    let templates: BTreeSet<String> = templates.map(|it| it.id().to_owned()).collect();
    let removed = cib.all().filter(|element| is_unsupported(element, &templates));
    let removed: BTreeSet<String> = removed.map(|element| element.id().to_owned()).collect();
    for id in &removed {
        notes.push(format!("dropping resource {id}: nagios, upstart and rkt are not supported"));
    }
    cib.visit(&mut |parent| {
        parent.children.retain(|it| !is_unsupported(it, &templates) && !needs_any(it, &removed));
    });
}

fn has_unsupported_class(resource: &Tree) -> bool {
    let class = resource.attr("class").unwrap_or_default();
    ["nagios", "upstart"].iter().any(|name| class.eq_ignore_ascii_case(name))
}

/// Whether a resource or template must be removed because schema 4.0 does not support it.
/// `templates` are the IDs of the templates that remain.
fn is_unsupported(element: &Tree, templates: &BTreeSet<String>) -> bool {
    match element.name() {
        "template" | "primitive" => {
            let lacks_template = element.attr("template").is_some_and(|id| !templates.contains(id));
            has_unsupported_class(element) || lacks_template
        }
        "group" | "clone" => {
            element.all().filter(|it| it.is("primitive")).all(|it| is_unsupported(it, templates))
        }
        "bundle" => element.children_named("rkt").next().is_some(),
        _ => false,
    }
}

/// Whether a constraint, or a part of one, has no meaning without the removed resources.
fn needs_any(element: &Tree, removed: &BTreeSet<String>) -> bool {
    let (attributes, parts): (&[&str], &str) = match element.name() {
        "resource_ref" => return removed.contains(element.id()),
        "resource_set" => (&[], "resource_ref"),
        "rsc_location" | "rsc_ticket" => (&["rsc"], "resource_set"),
        "rsc_colocation" => (&["rsc", "with-rsc"], "resource_set"),
        "rsc_order" => (&["first", "then"], "resource_set"),
        _ => return false,
    };
    let mut resource_ids = attributes.iter().filter_map(|name| element.attr(name));
    let has_parts = element.children_named(parts).next().is_some();
    resource_ids.any(|id| removed.contains(id))
        || (has_parts && element.children_named(parts).all(|part| needs_any(part, removed)))
}
