//! Operations: what they require goes to their resource, and what stood among
//! their parameters but never was one goes to their meta-attributes.

use ha_xml::{EditError, Kind, NodeId, NodeRef};

use super::table::OF_OPERATIONS;
use super::{Work, has_rule, name_of, pairs, resource_has};

const REQUIRES: &str = "requires";
/// The operations whose requirement counts.
const COUNTED: [&str; 2] = ["start", "promote"];
/// Before the ids of what is new, as Pacemaker has it.
const NEW: &str = "_2TO3_";

pub(super) fn of_operations(
    work: &mut Work<'_>,
    resource: NodeRef<'_>,
    operations: NodeRef<'_>,
) -> Result<(), EditError> {
    for op in operations.elements().filter(|child| child.is("op")) {
        of_op(work, resource, op)?;
    }
    Ok(())
}

fn of_op(work: &mut Work<'_>, resource: NodeRef<'_>, op: NodeRef<'_>) -> Result<(), EditError> {
    let id = op.xml_id().unwrap_or_default();
    if work.document.remove_attr(op.id(), REQUIRES) {
        work.note(format!(
            "operation {id}: dropping {REQUIRES}; for start and promote it moves to the resource"
        ));
    }
    let parameters: Vec<_> = sets(op, "instance_attributes").collect();
    let plain: Vec<_> = parameters.iter().copied().filter(|set| !has_rule(*set)).collect();
    let moving: Vec<_> = plain.iter().flat_map(|set| moving(resource, *set)).collect();
    for set in &parameters {
        keep(work, *set, |name| name != REQUIRES && !OF_OPERATIONS.contains(&name), &[])?;
    }
    let mut receiver = None;
    for set in sets(op, "meta_attributes") {
        let receives = receiver.is_none() && !has_rule(set);
        let added: &[NodeRef<'_>] = if receives { &moving } else { &[] };
        keep(work, set, |name| name != REQUIRES, added)?;
        if receives {
            receiver = Some(set);
        }
    }
    if receiver.is_none() && !moving.is_empty() {
        let set = work.document.add_element(op.id(), "meta_attributes")?;
        work.document.set_attr(set, "id", &format!("{NEW}{id}-meta"))?;
        add(work, set, &moving)?;
    }
    for set in parameters.into_iter().filter(|set| has_rule(*set)) {
        let moving: Vec<_> = self::moving(resource, set).collect();
        if !moving.is_empty() {
            add_set(work, op.id(), set, &moving)?;
        }
    }
    Ok(())
}

fn sets<'d>(op: NodeRef<'d>, name: &'static str) -> impl Iterator<Item = NodeRef<'d>> {
    op.elements().filter(move |child| child.is(name))
}

/// Keeps the pairs of a set that are to stay, and adds others. A set in which
/// nothing is left goes.
fn keep(
    work: &mut Work<'_>,
    set: NodeRef<'_>,
    stays: impl Fn(&str) -> bool,
    added: &[NodeRef<'_>],
) -> Result<(), EditError> {
    let mut is_empty = added.is_empty();
    let stays_any = pairs(set).any(|pair| stays(name_of(pair)));
    is_empty &= !stays_any;
    if is_empty {
        return work.document.remove(set.id());
    }
    for pair in pairs(set).filter(|pair| !stays(name_of(*pair))) {
        work.document.remove(pair.id())?;
    }
    work.drop_comments(set)?;
    if !stays_any {
        // Pacemaker builds such a set anew from what is added alone.
        let others: Vec<_> = set.children().filter(|child| !child.is("nvpair")).collect();
        for other in others.into_iter().filter(|other| other.kind() != Kind::Comment) {
            work.document.remove(other.id())?;
        }
    }
    add(work, set.id(), added)
}

fn add(work: &mut Work<'_>, set: NodeId, added: &[NodeRef<'_>]) -> Result<(), EditError> {
    for pair in added {
        let new = work.document.add_element(set, "nvpair")?;
        for attr in pair.attrs() {
            work.document.set_attr(new, attr.name, attr.value)?;
        }
    }
    Ok(())
}

/// A new set beside or above an old one: its attributes and rules, other pairs.
fn add_set(
    work: &mut Work<'_>,
    parent: NodeId,
    old: NodeRef<'_>,
    pairs: &[NodeRef<'_>],
) -> Result<(), EditError> {
    let set = work.document.add_element(parent, "meta_attributes")?;
    for attr in old.attrs().filter(|attr| attr.name != "id") {
        work.document.set_attr(set, attr.name, attr.value)?;
    }
    work.document.set_attr(set, "id", &format!("{NEW}{}", old.xml_id().unwrap_or_default()))?;
    for child in old.children().filter(|child| !child.is("nvpair")) {
        work.document.insert_copy(set, None, child)?;
    }
    add(work, set, pairs)
}

/// The pairs of a set of parameters that move to the operation's
/// meta-attributes: unless the resource has such a meta-attribute, or a later
/// set of the operation moves one of the same name.
fn moving<'d>(resource: NodeRef<'d>, set: NodeRef<'d>) -> impl Iterator<Item = NodeRef<'d>> {
    let behind = std::iter::successors(set.next_sibling(), |node| node.next_sibling());
    let behind = behind.filter(|node| node.is("instance_attributes") && !has_rule(*node));
    let later: Vec<_> = behind.flat_map(pairs).map(name_of).collect();
    pairs(set).filter(move |pair| {
        let name = name_of(*pair);
        OF_OPERATIONS.contains(&name) && !resource_has(resource, name) && !later.contains(&name)
    })
}

/// What start and promote require becomes a meta-attribute of the resource,
/// unless it has one: the last operation that says so by an attribute wins, then
/// the last set of meta-attributes, then the last of parameters; sets with rules
/// stand for themselves.
pub(super) fn requirements(work: &mut Work<'_>, resource: NodeRef<'_>) -> Result<(), EditError> {
    if resource_has(resource, REQUIRES) {
        return Ok(());
    }
    let operations = resource.elements().filter(|child| child.is("operations"));
    let ops: Vec<_> = operations.flat_map(NodeRef::elements).filter(|op| op.is("op")).collect();
    let counted = |op: &&NodeRef<'_>| COUNTED.contains(&op.attr("name").unwrap_or_default());
    let mut saying = ops.iter().filter(counted).filter(|op| op.attr(REQUIRES).is_some());
    if let Some(op) = saying.next_back() {
        return by_attribute(work, resource, *op);
    }
    let all = |name| ops.iter().filter(counted).flat_map(move |op| sets(*op, name));
    let requires = |set: &NodeRef<'_>| pairs(*set).any(|pair| name_of(pair) == REQUIRES);
    let metas: Vec<_> = all("meta_attributes").filter(requires).collect();
    let parameters: Vec<_> = all("instance_attributes").filter(requires).collect();
    let last_plain = |sets: &[NodeRef<'_>]| sets.iter().rposition(|set| !has_rule(*set));
    let meta_from = last_plain(&metas);
    // A plain set of meta-attributes outdoes all parameters.
    let parameters_from = if meta_from.is_some() { None } else { last_plain(&parameters) };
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
        add_set(work, resource.id(), set, &required)?;
    }
    Ok(())
}

fn by_attribute(
    work: &mut Work<'_>,
    resource: NodeRef<'_>,
    op: NodeRef<'_>,
) -> Result<(), EditError> {
    let (owner, id) = (resource.xml_id().unwrap_or_default(), op.xml_id().unwrap_or_default());
    let set = work.document.add_element(resource.id(), "meta_attributes")?;
    work.document.set_attr(set, "id", &format!("{NEW}{owner}-meta"))?;
    let pair = work.document.add_element(set, "nvpair")?;
    work.document.set_attr(pair, "id", &format!("{NEW}{id}-meta-{REQUIRES}"))?;
    work.document.set_attr(pair, "name", REQUIRES)?;
    let value = op.attr(REQUIRES).unwrap_or_default();
    work.document.set_attr(pair, "value", value)?;
    work.note(format!("{owner}: moving {REQUIRES}={value} from operation {id} to the resource"));
    Ok(())
}
