//! Lists the differences between two configurations, each of which can be undone alone.
//!
//! An edit never quotes a value, because only the administrator knows which values are secret.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::{Document, NodeRef};

/// One difference.
pub(super) struct Edit<'a> {
    /// For example "changes the parameter ip of primitive vip".
    pub(super) text: String,
    difference: Difference<'a>,
}

enum Difference<'a> {
    Added(NodeRef<'a>),
    /// `parent` is in the new configuration.
    Removed {
        old: NodeRef<'a>,
        parent: NodeRef<'a>,
    },
    Attributes {
        old: NodeRef<'a>,
        new: NodeRef<'a>,
    },
    Order {
        old: NodeRef<'a>,
        new: NodeRef<'a>,
    },
}

pub(super) fn between<'a>(old: &'a Document, new: &'a Document) -> Vec<Edit<'a>> {
    let mut edits = Vec::new();
    if let [Some(old), Some(new)] = [old, new].map(|cib| cib.root().child("configuration")) {
        compare(old, new, &mut edits);
    }
    edits
}

impl Edit<'_> {
    /// The new CIB without this edit. It is `None` for one half of a resource's move into or out of
    /// a group or clone, because the resource would be missing or defined twice.
    pub(super) fn undone(&self, old_cib: &Document, new_cib: &Document) -> Option<Document> {
        let mut cib = new_cib.snapshot();
        let twin = |parent: NodeRef<'_>, old: NodeRef<'_>| {
            parent.elements().find(|it| key(*it) == key(old)).map(NodeRef::id)
        };
        match self.difference {
            Difference::Added(new) if has_primitive_of(new, old_cib) => return None,
            Difference::Removed { old, .. } if has_primitive_of(old, new_cib) => return None,
            Difference::Added(new) => cib.remove(new.id()).ok()?,
            Difference::Removed { old, parent } => {
                let mut later = std::iter::successors(old.next_sibling(), |it| it.next_sibling());
                cib.insert_copy(parent.id(), later.find_map(|it| twin(parent, it)), old).ok()?;
            }
            Difference::Attributes { old, new } => {
                cib.replace_attrs(new.id(), old.attrs().map(|it| (it.name, it.value))).ok()?;
            }
            Difference::Order { old, new } => {
                for child in old.elements().filter_map(|it| twin(new, it)) {
                    cib.reorder(child, None).ok()?;
                }
            }
        }
        Some(cib)
    }
}

fn compare<'a>(old: NodeRef<'a>, new: NodeRef<'a>, edits: &mut Vec<Edit<'a>>) {
    let names = old.attrs().chain(new.attrs()).map(|it| it.name);
    let changed =
        BTreeSet::from_iter(names.filter(|it| *it != "id" && old.attr(it) != new.attr(it)));
    if !changed.is_empty() {
        let text = match new.is("nvpair") {
            true => format!("changes {}", label(new, "of")),
            false => {
                format!("changes {} of {}", Vec::from_iter(changed).join(", "), label(new, "of"))
            }
        };
        edits.push(Edit { text, difference: Difference::Attributes { old, new } });
    }
    let mut unmatched: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (position, child) in old.elements().enumerate() {
        unmatched.entry(key(child)).or_default().insert(0, (position, child));
    }
    let mut positions = Vec::new();
    for child in new.elements() {
        if let Some((position, twin)) = unmatched.get_mut(&key(child)).and_then(Vec::pop) {
            positions.extend(has_position(child).then_some(position));
            compare(twin, child, edits);
        } else {
            edits.extend(parts(child).into_iter().map(|part| Edit {
                text: format!("adds {}", label(part, "to")),
                difference: Difference::Added(part),
            }));
        }
    }
    for (_, child) in unmatched.into_values().flatten() {
        let labels: Vec<String> = parts(child).into_iter().map(|it| label(it, "from")).collect();
        edits.extend((!labels.is_empty()).then(|| Edit {
            text: format!("removes {}", labels.join(", ")),
            difference: Difference::Removed { old: child, parent: new },
        }));
    }
    if !positions.is_sorted() {
        let text = format!("changes the order within {}", label(new, "of"));
        edits.push(Edit { text, difference: Difference::Order { old, new } });
    }
}

/// What identifies an element among its siblings. Tools differ in the IDs that they give to pairs.
fn key(element: NodeRef<'_>) -> (&str, Option<&str>) {
    let name = element.attr("name").filter(|_| element.is("nvpair"));
    (element.name(), name.or(element.xml_id()).or(element.attr("id-ref")))
}

/// Whether the position of an element among its siblings can affect the scheduler.
fn has_position(element: NodeRef<'_>) -> bool {
    element.xml_id().is_some() && !matches!(element.name(), "nvpair" | "op" | "node")
}

/// Whether an element only holds others, so that its name would tell the administrator nothing.
fn is_wrapper(element: NodeRef<'_>) -> bool {
    let sets = ["instance_attributes", "meta_attributes", "utilization", "cluster_property_set"];
    let holds = sets.contains(&element.name()) || element.attrs().next().is_none();
    holds && element.attr("id-ref").is_none()
}

/// An element, or the contents of a wrapper.
fn parts(element: NodeRef<'_>) -> Vec<NodeRef<'_>> {
    if is_wrapper(element) { element.elements().flat_map(parts).collect() } else { vec![element] }
}

/// Names an element and its owner, as in "the parameter ip of primitive vip".
fn label(element: NodeRef<'_>, preposition: &str) -> String {
    let name = |it: NodeRef<'_>, noun: &str| match it.attr("uname").or(key(it).1) {
        Some(id) => format!("{noun} {id}"),
        None => noun.to_owned(),
    };
    let is_owner = |it: &NodeRef<'_>| !is_wrapper(*it) || it.name().ends_with("_defaults");
    let mut owners = element.ancestors().take_while(|it| !it.is("configuration")).filter(is_owner);
    let owner = owners.find(|it| !it.is("rule") && !it.is("resource_set"));
    let noun = match element.parent().filter(|_| element.is("nvpair")).map(NodeRef::name) {
        Some("cluster_property_set") => "the cluster option",
        Some("meta_attributes") => "the meta-attribute",
        Some("utilization") => "the utilization",
        Some(_) if owner.is_some_and(|it| it.is("node")) => "the attribute",
        Some(_) => "the parameter",
        None => element.name(),
    };
    match owner {
        Some(owner) => {
            format!("{} {preposition} {}", name(element, noun), name(owner, owner.name()))
        }
        None if element.is("primitive") && preposition != "of" => {
            format!("{} {preposition} resources", name(element, noun))
        }
        None => name(element, noun),
    }
}

/// Whether `element` is or contains a primitive that `cib` defines too.
fn has_primitive_of(element: NodeRef<'_>, cib: &Document) -> bool {
    fn ids(top: NodeRef<'_>) -> BTreeSet<&str> {
        let all = std::iter::once(top).chain(top.descendants());
        all.filter(|it| it.is("primitive")).filter_map(NodeRef::xml_id).collect()
    }
    super::section(cib, "resources").is_some_and(|all| !ids(all).is_disjoint(&ids(element)))
}
