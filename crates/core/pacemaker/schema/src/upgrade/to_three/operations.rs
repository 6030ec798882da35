//! Converts operations. `requires` moves to the resource, and meta-attributes that were set as
//! instance attributes move to `meta_attributes`.

use ha_xml::{EditError, Kind, NodeId, NodeRef};

use super::table::OPERATION_META;
use super::{Transform, has_rule, name_of, pairs, resource_has};

const REQUIRES: &str = "requires";
/// The operations whose `requires` moves to the resource.
const REQUIRES_OPERATIONS: [&str; 2] = ["start", "promote"];
/// Pacemaker's prefix for generated IDs.
const ID_PREFIX: &str = "_2TO3_";

pub(super) fn convert_operations(
    transform: &mut Transform<'_>,
    resource: NodeRef<'_>,
    operations: NodeRef<'_>,
) -> Result<(), EditError> {
    for op in operations.elements().filter(|child| child.is("op")) {
        convert_op(transform, resource, op)?;
    }
    Ok(())
}

fn convert_op(
    transform: &mut Transform<'_>,
    resource: NodeRef<'_>,
    op: NodeRef<'_>,
) -> Result<(), EditError> {
    let id = op.xml_id().unwrap_or_default();
    if transform.document.remove_attr(op.id(), REQUIRES) {
        transform.note(format!(
            "operation {id}: dropping {REQUIRES}; for start and promote it moves to the resource"
        ));
    }
    let parameters: Vec<_> = sets(op, "instance_attributes").collect();
    let unconditional: Vec<_> = parameters.iter().copied().filter(|set| !has_rule(*set)).collect();
    let moving: Vec<_> = unconditional.iter().flat_map(|set| moving(resource, *set)).collect();
    for set in &parameters {
        rewrite_set(
            transform,
            *set,
            |name| name != REQUIRES && !OPERATION_META.contains(&name),
            &[],
        )?;
    }
    let mut receiver = None;
    for set in sets(op, "meta_attributes") {
        let receives = receiver.is_none() && !has_rule(set);
        let added: &[NodeRef<'_>] = if receives { &moving } else { &[] };
        rewrite_set(transform, set, |name| name != REQUIRES, added)?;
        if receives {
            receiver = Some(set);
        }
    }
    if receiver.is_none() && !moving.is_empty() {
        let set = transform.document.add_element(op.id(), "meta_attributes")?;
        transform.document.set_attr(set, "id", &format!("{ID_PREFIX}{id}-meta"))?;
        add_pairs(transform, set, &moving)?;
    }
    for set in parameters.into_iter().filter(|set| has_rule(*set)) {
        let moving: Vec<_> = self::moving(resource, set).collect();
        if !moving.is_empty() {
            add_set(transform, op.id(), set, &moving)?;
        }
    }
    Ok(())
}

fn sets<'d>(op: NodeRef<'d>, name: &'static str) -> impl Iterator<Item = NodeRef<'d>> {
    op.elements().filter(move |child| child.is(name))
}

/// Removes the pairs that `stays` rejects from a set, and appends `added`. A set without pairs is
/// removed.
fn rewrite_set(
    transform: &mut Transform<'_>,
    set: NodeRef<'_>,
    stays: impl Fn(&str) -> bool,
    added: &[NodeRef<'_>],
) -> Result<(), EditError> {
    let mut is_empty = added.is_empty();
    let stays_any = pairs(set).any(|pair| stays(name_of(pair)));
    is_empty &= !stays_any;
    if is_empty {
        return transform.document.remove(set.id());
    }
    for pair in pairs(set).filter(|pair| !stays(name_of(*pair))) {
        transform.document.remove(pair.id())?;
    }
    transform.drop_comments(set)?;
    if !stays_any {
        // Pacemaker rebuilds such a set from the added pairs alone.
        let others: Vec<_> = set.children().filter(|child| !child.is("nvpair")).collect();
        for other in others.into_iter().filter(|other| other.kind() != Kind::Comment) {
            transform.document.remove(other.id())?;
        }
    }
    add_pairs(transform, set.id(), added)
}

fn add_pairs(
    transform: &mut Transform<'_>,
    set: NodeId,
    added: &[NodeRef<'_>],
) -> Result<(), EditError> {
    for pair in added {
        let new = transform.document.add_element(set, "nvpair")?;
        for attr in pair.attrs() {
            transform.document.set_attr(new, attr.name, attr.value)?;
        }
    }
    Ok(())
}

/// Appends a `meta_attributes` set with the attributes and rules of `old`, and with these pairs.
fn add_set(
    transform: &mut Transform<'_>,
    parent: NodeId,
    old: NodeRef<'_>,
    pairs: &[NodeRef<'_>],
) -> Result<(), EditError> {
    let set = transform.document.add_element(parent, "meta_attributes")?;
    for attr in old.attrs().filter(|attr| attr.name != "id") {
        transform.document.set_attr(set, attr.name, attr.value)?;
    }
    transform.document.set_attr(
        set,
        "id",
        &format!("{ID_PREFIX}{}", old.xml_id().unwrap_or_default()),
    )?;
    for child in old.children().filter(|child| !child.is("nvpair")) {
        transform.document.insert_copy(set, None, child)?;
    }
    add_pairs(transform, set, pairs)
}

/// The pairs of an instance attribute set that move to the operation's meta-attributes. A pair does
/// not move if the resource has a meta-attribute of that name, or if a later set without a rule has
/// that name.
fn moving<'d>(resource: NodeRef<'d>, set: NodeRef<'d>) -> impl Iterator<Item = NodeRef<'d>> {
    let following = std::iter::successors(set.next_sibling(), |node| node.next_sibling());
    let following = following.filter(|node| node.is("instance_attributes") && !has_rule(*node));
    let later: Vec<_> = following.flat_map(pairs).map(name_of).collect();
    pairs(set).filter(move |pair| {
        let name = name_of(*pair);
        OPERATION_META.contains(&name) && !resource_has(resource, name) && !later.contains(&name)
    })
}

/// Moves `requires` from the start and promote operations to the resource's meta-attributes, unless
/// the resource already sets it.
///
/// The last operation with a `requires` attribute wins. Otherwise the last `meta_attributes` set
/// without a rule does, and otherwise the last such `instance_attributes` set. The sets with rules
/// that follow the winner are moved too, or all of them if there is no winner.
pub(super) fn move_requires(
    transform: &mut Transform<'_>,
    resource: NodeRef<'_>,
) -> Result<(), EditError> {
    if resource_has(resource, REQUIRES) {
        return Ok(());
    }
    let operations = resource.elements().filter(|child| child.is("operations"));
    let ops: Vec<_> = operations.flat_map(NodeRef::elements).filter(|op| op.is("op")).collect();
    let is_relevant =
        |op: &&NodeRef<'_>| REQUIRES_OPERATIONS.contains(&op.attr("name").unwrap_or_default());
    let mut with_requires = ops.iter().filter(is_relevant).filter(|op| op.attr(REQUIRES).is_some());
    if let Some(op) = with_requires.next_back() {
        return move_requires_attribute(transform, resource, *op);
    }
    let all = |name| ops.iter().filter(is_relevant).flat_map(move |op| sets(*op, name));
    let requires = |set: &NodeRef<'_>| pairs(*set).any(|pair| name_of(pair) == REQUIRES);
    let metas: Vec<_> = all("meta_attributes").filter(requires).collect();
    let parameters: Vec<_> = all("instance_attributes").filter(requires).collect();
    let last_unconditional = |sets: &[NodeRef<'_>]| sets.iter().rposition(|set| !has_rule(*set));
    let meta_from = last_unconditional(&metas);
    // A `meta_attributes` set without a rule overrides all instance attributes.
    let parameters_from = if meta_from.is_some() { None } else { last_unconditional(&parameters) };
    let mut chosen: Vec<_> = metas[meta_from.unwrap_or(0)..].to_vec();
    if meta_from.is_none() {
        chosen.extend(&parameters[parameters_from.unwrap_or(0)..]);
    }
    for set in ops
        .iter()
        .flat_map(|op| op.elements())
        .filter(|set| chosen.iter().any(|chosen| chosen.id() == set.id()))
    {
        let required: Vec<_> = pairs(set).filter(|pair| name_of(*pair) == REQUIRES).collect();
        add_set(transform, resource.id(), set, &required)?;
    }
    Ok(())
}

fn move_requires_attribute(
    transform: &mut Transform<'_>,
    resource: NodeRef<'_>,
    op: NodeRef<'_>,
) -> Result<(), EditError> {
    let (owner, id) = (resource.xml_id().unwrap_or_default(), op.xml_id().unwrap_or_default());
    let set = transform.document.add_element(resource.id(), "meta_attributes")?;
    transform.document.set_attr(set, "id", &format!("{ID_PREFIX}{owner}-meta"))?;
    let pair = transform.document.add_element(set, "nvpair")?;
    transform.document.set_attr(pair, "id", &format!("{ID_PREFIX}{id}-meta-{REQUIRES}"))?;
    transform.document.set_attr(pair, "name", REQUIRES)?;
    let value = op.attr(REQUIRES).unwrap_or_default();
    transform.document.set_attr(pair, "value", value)?;
    transform
        .note(format!("{owner}: moving {REQUIRES}={value} from operation {id} to the resource"));
    Ok(())
}
