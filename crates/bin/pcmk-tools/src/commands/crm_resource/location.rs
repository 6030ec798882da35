//! `--move`, `--ban` and `--clear`, which create and remove the location constraints whose IDs
//! begin with `cli-prefer-` and `cli-ban-`.

use std::collections::BTreeSet;

use ha_xml::{Document, EditError, NodeId, NodeRef};
use pcmk_types::codes::ReturnCode;
use pcmk_types::time::{Duration, Time, TimeFormat};
use sched_model::{Cluster, NodeIdx, ResourceKind, RscFlags, RscIdx};
use schema::Version;

use super::args::Args;
use super::effects;
use super::error::{CommandError, EINVAL, UsageError};
use super::session::{Session, ignore_missing, query_cib};
use crate::cib_source::CibSource;
use crate::output::Output;
use crate::resources::promoted_nodes;

const CONSTRAINTS: &str = "constraints";

/// Creates a `<constraints>` with one location for a role.
type Builder = fn(Location<'_>, &str) -> Result<Document, EditError>;

/// The content of a constraint that `--move` or `--ban` creates.
#[derive(Clone, Copy, Debug)]
struct Location<'a> {
    rsc: &'a str,
    node: &'a str,
    /// Whether the constraint applies only to the promoted role.
    promoted: bool,
    /// The expiry time in ISO 8601 format.
    until: Option<&'a str>,
}

/// `--move`: moves a resource to `--node`, or away from its current node.
pub(super) fn relocate(
    session: &mut Session,
    name: &str,
    args: &Args,
    output: &mut Output,
) -> Result<(), CommandError> {
    let name = &constrained_id(session, name, output)?;
    match session.node {
        None => ban_current(session, name, args, output),
        Some(node) => {
            reject_bundled_primitive(session, name, args, node)?;
            move_to(session, name, args, node, output)
        }
    }
}

/// `--ban`: bans a resource from `--node`, or from its current node.
pub(super) fn ban(
    session: &mut Session,
    name: &str,
    args: &Args,
    output: &mut Output,
) -> Result<(), CommandError> {
    let name = &constrained_id(session, name, output)?;
    let Some(node) = session.node else { return ban_current(session, name, args, output) };
    reject_bundled_primitive(session, name, args, node)?;
    let host = session.cluster[node].name.to_string();
    ban_from(session, args, (name, &host), args.promoted, output)
}

/// The scheduler ignores a constraint on the group in an anonymous clone, so this selects the clone.
fn constrained_id(
    session: &mut Session,
    name: &str,
    output: &mut Output,
) -> Result<String, UsageError> {
    let (cluster, rsc) = (&session.cluster, session.resource()?);
    let top = cluster.uber_parent(rsc);
    if cluster[rsc].kind() != ResourceKind::Group || !cluster.is_anonymous_clone(top) {
        return Ok(name.to_owned());
    }
    let id = cluster[top].id.to_string();
    output.info(&format!("Using parent '{id}' instead of '{name}'."));
    session.rsc = Some(top);
    Ok(id)
}

/// A bundle's primitive runs only on bundle nodes, so its scores for other nodes are ignored. Only
/// those for its promoted role apply to the hosts (SCHED-82).
fn reject_bundled_primitive(
    session: &Session,
    name: &str,
    args: &Args,
    node: NodeIdx,
) -> Result<(), CommandError> {
    let (cluster, rsc) = (&session.cluster, session.resource()?);
    let Some(bundle) = bundle_of_primitive(cluster, rsc) else { return Ok(()) };
    let is_for_promotion = args.promoted && promoted_nodes(cluster, bundle).is_some();
    if is_for_promotion || cluster.is_bundle_node(node) {
        return Ok(());
    }
    let (bundle, node) = (cluster[bundle].id.to_string(), cluster[node].name.to_string());
    Err(UsageError::BundledPrimitive { resource: name.into(), bundle, node }.into())
}

fn bundle_of_primitive(cluster: &Cluster, rsc: RscIdx) -> Option<RscIdx> {
    let bundle = cluster.outermost(rsc);
    let clone = cluster.bundled_resource(bundle)?;
    (rsc == clone || cluster.is_inside(rsc, clone)).then_some(bundle)
}

/// Bans a resource from the only node on which it is active, or else on which it is promoted.
fn ban_current(
    session: &mut Session,
    name: &str,
    args: &Args,
    output: &mut Output,
) -> Result<(), CommandError> {
    let (cluster, named) = (&session.cluster, session.resource()?);
    // The name of a cloned resource has selected an arbitrary instance.
    let top = cluster.uber_parent(named);
    let rsc = match bundle_of_primitive(cluster, named) {
        Some(bundle) => bundle,
        None if cluster.is_anonymous_clone(top) => top,
        None => named,
    };
    let active = cluster.active_count(rsc);
    let node = if active == 1 {
        cluster.current_node(rsc)
    } else if let Some(promoted) = promoted_nodes(cluster, rsc)
        && (args.promoted || cluster[rsc].is(RscFlags::PROMOTABLE))
    {
        if promoted.len() != 1 {
            let (resource, promoted) = (name.into(), promoted.len());
            return Err(UsageError::NoSinglePromotedNode { resource, active, promoted }.into());
        }
        promoted[0]
    } else {
        None
    };
    let Some(node) = node else {
        return Err(UsageError::NoSingleActiveNode { resource: name.into(), active }.into());
    };
    reject_bundled_primitive(session, name, args, node)?;
    let host = cluster[node].name.to_string();
    ban_from(session, args, (name, &host), args.promoted, output)
}

fn ban_from(
    session: &mut Session,
    args: &Args,
    (rsc, node): (&str, &str),
    promoted: bool,
    output: &mut Output,
) -> Result<(), CommandError> {
    let until = expiry_time(args.lifetime.as_deref(), output)?;
    let what = if promoted { "being promoted" } else { "running" };
    output.info(&format!(
        "WARNING: Creating rsc_location constraint 'cli-ban-{rsc}-on-{node}' with a score of \
         -INFINITY for resource {rsc} on {node}.\n\
         \tThis will prevent {rsc} from {what} on {node} until the constraint is removed using the \
         clear option or by editing the CIB with an appropriate tool.\n\
         \tThis will be the case even if {node} is the last node in the cluster"
    ));
    add_ban(session, Location { rsc, node, promoted, until: until.as_deref() })?;
    Ok(())
}

/// Bans a resource from a node for `--restart`. Returns the constraint with the same ID that
/// existed before, if any.
pub(super) fn ban_for_restart(
    session: &mut Session,
    (rsc, node): (&str, &str),
    args: &Args,
    output: &mut Output,
) -> Result<Option<Document>, ReturnCode> {
    let section = session
        .cluster
        .document
        .root()
        .child("configuration")
        .and_then(|all| all.child(CONSTRAINTS));
    let before = section.and_then(|all| all.child_with_id("rsc_location", &ban_id(rsc, node)));
    let before = before.map(Document::from_node);
    let until = expiry_time(args.lifetime.as_deref(), output).map_err(|_| EINVAL)?;
    add_ban(session, Location { rsc, node, promoted: args.promoted, until: until.as_deref() })?;
    Ok(before)
}

/// Reverts [`ban_for_restart`], and leaves all other constraints as they are.
pub(super) fn lift_ban(
    session: &mut Session,
    (rsc, node): (&str, &str),
    before: Option<&Document>,
) -> Result<(), ReturnCode> {
    match before {
        Some(ban) => session.update_cib("cib_replace", CONSTRAINTS, ban.root()),
        None => session.delete_by_xpath(&format!("//rsc_location[@id='{}']", ban_id(rsc, node))),
    }
}

pub(super) fn ban_id(rsc: &str, node: &str) -> String {
    format!("cli-ban-{rsc}-on-{node}")
}

/// Adds a preference for `dest`. With `--force`, also bans the resource from its current node.
fn move_to(
    session: &mut Session,
    name: &str,
    args: &Args,
    dest: NodeIdx,
    output: &mut Output,
) -> Result<(), CommandError> {
    let mut rsc = session.resource()?;
    let mut name = name.to_owned();
    let cluster = &session.cluster;
    let mut promoted = args.promoted;
    if promoted && promoted_nodes(cluster, rsc).is_none() {
        let top = cluster.uber_parent(rsc);
        if cluster[top].is(RscFlags::PROMOTABLE) {
            let id = &cluster[rsc].id;
            output.info(&format!("Using parent '{id}' for move instead of '{name}'."));
            (rsc, name) = (top, cluster[top].id.to_string());
        } else {
            output.info(&format!("Ignoring --promoted option: {name} is not promotable"));
            promoted = false;
        }
    }
    let (current, count) = move_source(cluster, rsc, promoted)?;
    let is_on_dest = current == Some(dest);
    if is_on_dest && !args.force {
        return Err(ReturnCode::ALREADY.into());
    }
    let host = cluster[dest].name.to_string();
    let from = current.map(|node| cluster[node].name.to_string());
    let until = expiry_time(args.lifetime.as_deref(), output)?;
    let spec = Location { rsc: &name, node: &host, promoted, until: until.as_deref() };
    prefer(session, spec, args.force)?;
    if args.force && !is_on_dest {
        match from {
            Some(from) => {
                ban_from(session, args, (&name, &from), promoted, output)?;
            }
            None if count > 1 => {
                let what = if promoted { "promoted" } else { "active" };
                output.info(&format!(
                    "Resource '{name}' is currently {what} in {count} locations. One may now move \
                     to {host}"
                ));
                output.info(&format!(
                    "To prevent '{name}' from being {what} at a specific location, specify a node."
                ));
            }
            None => {}
        }
    }
    effects::warn_if_not_moved(session, (&name, &host), promoted, output);
    Ok(())
}

/// Makes a node the preferred one, and removes a ban from it.
fn prefer(session: &mut Session, spec: Location<'_>, force: bool) -> Result<(), ReturnCode> {
    let Location { rsc, node, .. } = spec;
    let id = format!("cli-prefer-{rsc}");
    if session.cib.is_live() && location_ids(&session.cluster).contains(&id) {
        // Without any preference, the DC could begin to move the resource to a third node.
        for node in spellings(session, rsc, node) {
            session.delete_by_xpath(&format!("//rsc_location[@id='{}']", ban_id(rsc, &node)))?;
        }
        if write_constraint(session, "cib_replace", spec, prefer_constraint).is_ok() {
            return Ok(());
        }
    }
    // An old preference that cannot be removed is overwritten below, but a ban from the
    // destination that stays would defeat the move.
    let _ = clear_everywhere(session, rsc, false, force);
    clear_on(session, rsc, node, true, force)?;
    write_constraint(session, "cib_modify", spec, prefer_constraint)
}

/// The single node that a move leaves, if there is one, and the number of active instances. A
/// promotable clone counts only its promoted instances if it has any, or with `promoted`.
///
/// # Errors
/// There are several, and they are not ordinary clone instances.
fn move_source(
    cluster: &Cluster,
    rsc: RscIdx,
    promoted: bool,
) -> Result<(Option<NodeIdx>, usize), ReturnCode> {
    let (mut current, mut count) = (cluster.current_node(rsc), cluster.active_count(rsc));
    let mut is_clone = cluster[rsc].kind() == sched_model::ResourceKind::Clone;
    if let Some(nodes) = promoted_nodes(cluster, rsc)
        && (promoted || is_clone && !nodes.is_empty())
    {
        (count, current) = (nodes.len(), nodes.last().copied().flatten());
        is_clone &= nodes.is_empty();
    }
    match count {
        0 | 1 => Ok((current, count)),
        _ if is_clone => Ok((None, count)),
        _ => Err(ReturnCode::MULTIPLE),
    }
}

/// The expiry time of a constraint that is created now, or `None` if it has no lifetime.
fn expiry_time(
    lifetime: Option<&str>,
    output: &mut Output,
) -> Result<Option<String>, CommandError> {
    let Some(lifetime) = lifetime else { return Ok(None) };
    let Ok(duration) = Duration::parse(lifetime) else {
        output.error(&format!(
            "Invalid duration specified: {lifetime}\nPlease refer to \
             https://en.wikipedia.org/wiki/ISO_8601#Durations for examples of valid durations"
        ));
        return Err(CommandError::InvalidLifetime);
    };
    let end = Time::at(crate::times::local_now()).plus(duration).format(TimeFormat::LOCAL);
    output.info(&format!("Migration will take effect until: {end}"));
    Ok(Some(end))
}

/// Adds a ban. It replaces an earlier one from that node, whose rule or score would otherwise stay.
fn add_ban(session: &mut Session, spec: Location<'_>) -> Result<(), ReturnCode> {
    let exists = location_ids(&session.cluster).contains(&ban_id(spec.rsc, spec.node));
    if exists && write_constraint(session, "cib_replace", spec, ban_constraint).is_ok() {
        return Ok(());
    }
    write_constraint(session, "cib_modify", spec, ban_constraint)
}

/// Writes the constraint that `build` creates. If the CIB refuses the role `Promoted`, this retries
/// with the legacy name `Master`. If both fail, the first error is returned.
fn write_constraint(
    session: &mut Session,
    operation: &'static str,
    spec: Location<'_>,
    build: Builder,
) -> Result<(), ReturnCode> {
    let roles: &[&str] = match spec.promoted {
        false => &["Started"],
        // An older schema is not tried with the new name, because it would print validation errors.
        true if schema_has_promoted_role(&mut session.cib) => &["Promoted", "Master"],
        true => &["Master"],
    };
    let mut result = Ok(());
    for role in roles {
        let document = build(spec, role).map_err(|_| EINVAL)?;
        // Replacing the section would remove all other constraints.
        let location = document.root().child("rsc_location").filter(|_| operation == "cib_replace");
        let attempt =
            session.update_cib(operation, CONSTRAINTS, location.unwrap_or(document.root()));
        if attempt.is_ok() {
            return Ok(());
        }
        result = result.and(attempt);
    }
    result
}

/// Whether the CIB's schema accepts the role `Promoted`, which `pacemaker-3.7` introduced.
fn schema_has_promoted_role(cib: &mut CibSource) -> bool {
    let document = query_cib(cib).ok();
    let schema =
        document.as_ref().and_then(|cib| Version::from_name(cib.root().attr("validate-with")?));
    schema.is_none_or(|schema| Some(schema) >= Version::from_name("pacemaker-3.7"))
}

fn set_attrs(
    document: &mut Document,
    node: NodeId,
    attributes: &[(&str, &str)],
) -> Result<(), EditError> {
    attributes.iter().try_for_each(|(name, value)| document.set_attr(node, name, value).map(drop))
}

fn ban_constraint(spec: Location<'_>, role: &str) -> Result<Document, EditError> {
    let id = ban_id(spec.rsc, spec.node);
    let ids = [format!("{id}-rule"), format!("{id}-expr"), format!("{id}-lifetime")];
    build_location(spec, role, "-INFINITY", &id, &ids)
}

fn prefer_constraint(spec: Location<'_>, role: &str) -> Result<Document, EditError> {
    let rsc = spec.rsc;
    let ids = ["rule", "expr", "lifetime-end"].map(|what| format!("cli-prefer-{what}-{rsc}"));
    build_location(spec, role, "INFINITY", &format!("cli-prefer-{rsc}"), &ids)
}

/// Builds an `rsc_location`. One that expires has a rule instead of a node and a score. The last
/// argument has the IDs of that rule, of its node expression and of its date expression.
fn build_location(
    spec: Location<'_>,
    role: &str,
    score: &str,
    id: &str,
    [rule_id, node_id, date_id]: &[String; 3],
) -> Result<Document, EditError> {
    let mut document = Document::new(CONSTRAINTS)?;
    let root = document.root().id();
    let location = document.add_element(root, "rsc_location")?;
    set_attrs(&mut document, location, &[("id", id), ("rsc", spec.rsc), ("role", role)])?;
    let Some(until) = spec.until else {
        set_attrs(&mut document, location, &[("node", spec.node), ("score", score)])?;
        return Ok(document);
    };
    let rule = document.add_element(location, "rule")?;
    set_attrs(&mut document, rule, &[("id", rule_id), ("score", score), ("boolean-op", "and")])?;
    if spec.promoted {
        // The scheduler ignores the role of a constraint that has a rule.
        set_attrs(&mut document, rule, &[("role", role)])?;
    }
    let expression = document.add_element(rule, "expression")?;
    let test = [("id", node_id.as_str()), ("attribute", "#uname"), ("operation", "eq")];
    set_attrs(&mut document, expression, &test)?;
    set_attrs(&mut document, expression, &[("value", spec.node), ("type", "string")])?;
    let date = document.add_element(rule, "date_expression")?;
    set_attrs(&mut document, date, &[("id", date_id), ("operation", "lt"), ("end", until)])?;
    Ok(document)
}

/// `--clear`: removes the constraints, and lists those that have disappeared from the CIB.
pub(super) fn clear(
    session: &mut Session,
    resource: Option<&str>,
    args: &Args,
    output: &mut Output,
) -> Result<(), CommandError> {
    let before = location_ids(&session.cluster);
    let node = session.node.map(|node| session.cluster[node].name.to_string());
    let names = Vec::from_iter(resource.map(str::to_owned).into_iter().chain(clone_alias(session)));
    let cleared = match args.expired {
        true => clear_expired(session, &names, args),
        false => names.iter().try_for_each(|name| match &node {
            Some(node) => clear_on(session, name, node, true, args.force),
            None => clear_everywhere(session, name, true, args.force),
        }),
    };
    if args.quiet {
        return Ok(cleared?);
    }
    session.reload().map_err(CommandError::RereadCib)?;
    let after = location_ids(&session.cluster);
    for id in before.iter().filter(|id| !after.contains(id)) {
        output.info(&format!("Removing constraint: {id}"));
    }
    Ok(cleared?)
}

/// The ID of the resource in the selected clone, or of the selected resource's clone. A ban applies
/// to the same instances under either ID.
fn clone_alias(session: &Session) -> Option<String> {
    let (cluster, rsc) = (&session.cluster, session.rsc?);
    let clone = Some(cluster.uber_parent(rsc)).filter(|it| cluster.is_anonymous_clone(*it))?;
    let alias = match rsc == clone {
        true => *cluster[clone].children.first()?,
        false => cluster[rsc].parent.filter(|parent| *parent == clone)?,
    };
    (!cluster.is_bundled(alias)).then(|| cluster[alias].def.id.to_string())
}

/// The IDs of all location constraints, sorted.
fn location_ids(cluster: &Cluster) -> Vec<String> {
    let section = cluster.document.root().child("configuration");
    let section = section.and_then(|configuration| configuration.child(CONSTRAINTS));
    let locations = section.into_iter().flat_map(NodeRef::elements);
    let locations = locations.filter(|constraint| constraint.is("rsc_location"));
    let mut ids: Vec<String> =
        locations.filter_map(|location| location.attr("id").map(str::to_owned)).collect();
    ids.sort();
    ids
}

/// Removes a resource's preference, and with `with_bans` its bans, for all nodes.
fn clear_everywhere(
    session: &mut Session,
    rsc: &str,
    with_bans: bool,
    force: bool,
) -> Result<(), ReturnCode> {
    let nodes =
        session.cluster.node_order.iter().map(|node| session.cluster[*node].name.to_string());
    let nodes: Vec<String> = nodes.collect();
    nodes.iter().try_for_each(|node| clear_on(session, rsc, node, with_bans, force))
}

/// Removes the constraints of `--move` and `--ban` for a resource and a node, however they spell
/// the node's name.
fn clear_on(
    session: &mut Session,
    rsc: &str,
    node: &str,
    with_bans: bool,
    force: bool,
) -> Result<(), ReturnCode> {
    let all = spellings(session, rsc, node);
    all.iter().try_for_each(|node| clear_spelling(session, rsc, node, with_bans, force))
}

/// The node's name, and the other ways in which the resource's locations spell it.
fn spellings(session: &Session, rsc: &str, node: &str) -> BTreeSet<String> {
    let configuration = session.cluster.document.root().child("configuration");
    let section = configuration.and_then(|all| all.child(CONSTRAINTS));
    let locations = section.into_iter().flat_map(NodeRef::elements);
    let locations = locations.filter(|location| location.attr("rsc") == Some(rsc));
    let names = locations.flat_map(node_names).filter(|name| name.eq_ignore_ascii_case(node));
    names.chain([node]).map(str::to_owned).collect()
}

/// The nodes that a location names, directly or in a rule about `#uname`.
fn node_names(location: NodeRef<'_>) -> impl Iterator<Item = &str> {
    let tests = location
        .descendants()
        .filter(|element| element.is("expression") && element.attr("attribute") == Some("#uname"));
    location.attr("node").into_iter().chain(tests.filter_map(|element| element.attr("value")))
}

/// Removes the constraints that spell the node's name exactly like `node`. With `force`, a
/// preference without a lifetime is removed whichever node it names.
fn clear_spelling(
    session: &mut Session,
    rsc: &str,
    node: &str,
    with_bans: bool,
    force: bool,
) -> Result<(), ReturnCode> {
    // A preference with a lifetime names its node in a rule, which only XPath can match.
    session.delete_by_xpath(&format!(
        "//rsc_location[@id='cli-prefer-{rsc}'][rule[@id='cli-prefer-rule-{rsc}']\
         /expression[@attribute='#uname' and @value='{node}']]"
    ))?;
    let pattern = || {
        let mut document = Document::new(CONSTRAINTS)?;
        let root = document.root().id();
        if with_bans {
            let ban = document.add_element(root, "rsc_location")?;
            set_attrs(&mut document, ban, &[("id", &format!("cli-ban-{rsc}-on-{node}"))])?;
        }
        let preference = document.add_element(root, "rsc_location")?;
        set_attrs(&mut document, preference, &[("id", &format!("cli-prefer-{rsc}"))])?;
        if !force {
            set_attrs(&mut document, preference, &[("node", node)])?;
        }
        Ok::<Document, EditError>(document)
    };
    let document = pattern().map_err(|_| EINVAL)?;
    ignore_missing(session.update_cib("cib_delete", CONSTRAINTS, document.root()))
}

/// Removes the expired constraints of `--move` and `--ban`, for all resources if none is named.
fn clear_expired(
    session: &mut Session,
    resources: &[String],
    args: &Args,
) -> Result<(), ReturnCode> {
    let now = crate::times::local_now();
    let document = std::sync::Arc::clone(&session.cluster.document);
    let section = document.root().child("configuration").and_then(|all| all.child(CONSTRAINTS));
    let locations = section.into_iter().flat_map(NodeRef::elements);
    for location in locations.filter(|constraint| constraint.is("rsc_location")) {
        let Some(id) = location.attr("id") else { continue };
        if !matches_filters(location, resources, args) {
            continue;
        }
        let end_id = match id.starts_with("cli-ban-") {
            true => format!("{id}-lifetime"),
            false if id.starts_with("cli-prefer-") => {
                format!("cli-prefer-lifetime-end-{}", location.attr("rsc").unwrap_or_default())
            }
            false => continue,
        };
        let mut dates = location.descendants().filter(|element| element.is("date_expression"));
        let end = dates.find(|date| date.attr("id") == Some(&end_id));
        let end = end.and_then(|date| Time::parse(date.attr("end")?, now).ok());
        if end.is_none_or(|end| end.epoch_s() >= now.epoch_s) {
            continue;
        }
        let mut pattern = Document::new(CONSTRAINTS).map_err(|_| EINVAL)?;
        let root = pattern.root().id();
        let element = pattern.add_element(root, "rsc_location").map_err(|_| EINVAL)?;
        set_attrs(&mut pattern, element, &[("id", id)]).map_err(|_| EINVAL)?;
        session.update_cib("cib_delete", CONSTRAINTS, pattern.root())?;
    }
    Ok(())
}

/// Whether a location constraint matches `--resource`, `--node` and `--promoted`.
fn matches_filters(location: NodeRef<'_>, resources: &[String], args: &Args) -> bool {
    let role = location.attr("role");
    let names_node =
        |node: &String| node_names(location).any(|name| name.eq_ignore_ascii_case(node));
    (resources.is_empty() || resources.iter().any(|rsc| location.attr("rsc") == Some(rsc)))
        && (!args.promoted || matches!(role, Some("Promoted" | "Master")))
        && args.node.as_ref().is_none_or(names_node)
}
