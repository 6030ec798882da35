//! Constraints that move resources, keep them from nodes, and are removed again.

use std::collections::BTreeSet;

use ha_xml::{Document, EditError, NodeId, NodeRef};
use pcmk_types::codes::{ExitCode, ReturnCode};
use pcmk_types::time::{Duration, Here, Style, Time};
use sched_model::{Cluster, NodeIdx, Role, RscFlags, RscIdx};
use schema::Version;

use super::End;
use super::options::Asked;
use super::session::{Scene, forgiving, query};
use crate::cib_source::CibSource;
use crate::output::Output;

const EINVAL: ReturnCode = ReturnCode(22);
const CONSTRAINTS: &str = "constraints";

fn refused(code: ReturnCode) -> End {
    End::code(code.exit())
}

/// What a constraint of a tool says.
#[derive(Clone, Copy, Debug)]
struct Wish<'a> {
    rsc: &'a str,
    node: &'a str,
    /// About the promoted role alone.
    promoted: bool,
    /// When it ends.
    until: Option<&'a str>,
}

/// `--move`
pub(super) fn move_away_or_to(
    scene: &mut Scene,
    asked: &Asked,
    output: &mut Output,
) -> Result<ExitCode, End> {
    match scene.node {
        None => ban_current(scene, asked, output),
        Some(node) => move_to(scene, asked, node, output),
    }
}

/// `--ban`
pub(super) fn ban(scene: &mut Scene, asked: &Asked, output: &mut Output) -> Result<ExitCode, End> {
    let Some(node) = scene.node else { return ban_current(scene, asked, output) };
    let name = asked.resource.clone().unwrap_or_default();
    let host = scene.cluster[node].name.to_string();
    ban_from(scene, asked, (&name, &host), asked.promoted, output)
}

/// Keeps a resource from the one node that it is on, or is promoted on.
fn ban_current(scene: &mut Scene, asked: &Asked, output: &mut Output) -> Result<ExitCode, End> {
    let rsc = scene.resource()?;
    let cluster = &scene.cluster;
    let name = asked.resource.clone().unwrap_or_default();
    let active = cluster.active_count(rsc);
    let node = if active == 1 {
        cluster.current_node(rsc)
    } else if cluster[rsc].is(RscFlags::PROMOTABLE) {
        let promoted = promoted_in(cluster, rsc);
        if promoted.len() != 1 {
            return Err(End::usage(format!(
                "Resource '{name}' not moved: active in {active} locations (promoted in {}).\n\
                 To prevent '{name}' from running on a specific location, specify a node.\
                 To prevent '{name}' from being promoted at a specific location, specify a node \
                 and the --promoted option.",
                promoted.len()
            )));
        }
        cluster.current_node(promoted[0])
    } else {
        None
    };
    let Some(node) = node else {
        return Err(End::usage(format!(
            "Resource '{name}' not moved: active in {active} locations.\n\
             To prevent '{name}' from running on a specific location, specify a node."
        )));
    };
    let host = cluster[node].name.to_string();
    ban_from(scene, asked, (&name, &host), asked.promoted, output)
}

fn promoted_in(cluster: &Cluster, rsc: RscIdx) -> Vec<RscIdx> {
    let children = cluster[rsc].children.iter().copied();
    children.filter(|child| cluster.state(*child, true) == Role::Promoted).collect()
}

fn ban_from(
    scene: &mut Scene,
    asked: &Asked,
    (rsc, node): (&str, &str),
    promoted: bool,
    output: &mut Output,
) -> Result<ExitCode, End> {
    let until = end_of(asked.lifetime.as_deref(), output)?;
    let what = if promoted { "being promoted" } else { "running" };
    output.info(&format!(
        "WARNING: Creating rsc_location constraint 'cli-ban-{rsc}-on-{node}' with a score of \
         -INFINITY for resource {rsc} on {node}.\n\
         \tThis will prevent {rsc} from {what} on {node} until the constraint is removed using the \
         clear option or by editing the CIB with an appropriate tool.\n\
         \tThis will be the case even if {node} is the last node in the cluster"
    ));
    let wish = Wish { rsc, node, promoted, until: until.as_deref() };
    add(scene, wish, ban_constraint).map_err(refused)?;
    Ok(ExitCode::OK)
}

/// Bans a resource for its restart; gives the constraint that had the same id before.
pub(super) fn ban_briefly(
    scene: &mut Scene,
    (rsc, node): (&str, &str),
    asked: &Asked,
    output: &mut Output,
) -> Result<Option<Document>, ReturnCode> {
    let section =
        scene.cluster.document.root().child("configuration").and_then(|all| all.child(CONSTRAINTS));
    let before = section.and_then(|all| all.child_with_id("rsc_location", &ban_id(rsc, node)));
    let before = before.map(Document::from_node);
    let until = end_of(asked.lifetime.as_deref(), output).map_err(|_| EINVAL)?;
    add(
        scene,
        Wish { rsc, node, promoted: asked.promoted, until: until.as_deref() },
        ban_constraint,
    )?;
    Ok(before)
}

/// Takes [`ban_briefly`] back, and nothing else.
pub(super) fn lift_ban(
    scene: &mut Scene,
    (rsc, node): (&str, &str),
    before: Option<Document>,
) -> Result<(), ReturnCode> {
    match before {
        Some(ban) => scene.change("cib_replace", CONSTRAINTS, ban.root()),
        None => scene.delete_selected(&format!("//rsc_location[@id='{}']", ban_id(rsc, node))),
    }
}

fn ban_id(rsc: &str, node: &str) -> String {
    format!("cli-ban-{rsc}-on-{node}")
}

/// Makes a resource that is elsewhere go to a node.
fn move_to(
    scene: &mut Scene,
    asked: &Asked,
    dest: NodeIdx,
    output: &mut Output,
) -> Result<ExitCode, End> {
    let mut rsc = scene.resource()?;
    let mut name = asked.resource.clone().unwrap_or_default();
    let cluster = &scene.cluster;
    let mut promoted = asked.promoted;
    if promoted && !cluster[rsc].is(RscFlags::PROMOTABLE) {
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
    let (mut current, mut count) = (cluster.current_node(rsc), cluster.active_count(rsc));
    let mut is_clone = cluster[rsc].kind() == sched_model::Kind::Clone;
    if cluster[rsc].is(RscFlags::PROMOTABLE) {
        let instances = promoted_in(cluster, rsc);
        if promoted || !instances.is_empty() {
            count = instances.len();
            current = instances.last().and_then(|last| cluster.current_node(*last));
            is_clone &= instances.is_empty();
        }
    }
    if count > 1 {
        if !is_clone {
            return Err(refused(ReturnCode::MULTIPLE));
        }
        current = None;
    }
    let is_there = current == Some(dest);
    if is_there && !asked.force {
        return Err(refused(ReturnCode::ALREADY));
    }
    let host = cluster[dest].name.to_string();
    let from = current.map(|node| cluster[node].name.to_string());
    let until = end_of(asked.lifetime.as_deref(), output)?;
    // An old preference that cannot be removed is overwritten below, but a ban from the
    // destination that stays would defeat the move.
    let _ = clear_everywhere(scene, &name, false, asked.force);
    clear_on(scene, &name, &host, true, asked.force).map_err(refused)?;
    let wish = Wish { rsc: &name, node: &host, promoted, until: until.as_deref() };
    add(scene, wish, preference).map_err(refused)?;
    if asked.force && !is_there {
        match from {
            Some(from) => {
                ban_from(scene, asked, (&name, &from), promoted, output)?;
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
    Ok(ExitCode::OK)
}

/// When a constraint ends that is made now; nothing for never.
fn end_of(lifetime: Option<&str>, output: &mut Output) -> Result<Option<String>, End> {
    let Some(lifetime) = lifetime else { return Ok(None) };
    let Ok(duration) = Duration::parse(lifetime) else {
        output.error(&format!(
            "Invalid duration specified: {lifetime}\nPlease refer to \
             https://en.wikipedia.org/wiki/ISO_8601#Durations for examples of valid durations"
        ));
        return Err(End::silent(ExitCode::USAGE));
    };
    let here: Here = crate::times::here();
    let end = Time::at(here).plus(duration).show(Style::LOCAL);
    output.info(&format!("Migration will take effect until: {end}"));
    Ok(Some(end))
}

/// Adds a constraint; clusters that do not know the role of today get its old name.
fn add(
    scene: &mut Scene,
    wish: Wish<'_>,
    make: fn(Wish<'_>, &str) -> Result<Document, EditError>,
) -> Result<(), ReturnCode> {
    let roles: &[&str] = match wish.promoted {
        false => &["Started"],
        // A schema that would refuse the new name would also say so.
        true if knows_promoted(&mut scene.cib) => &["Promoted", "Master"],
        true => &["Master"],
    };
    let mut result = Ok(());
    for role in roles {
        let document = make(wish, role).map_err(|_| EINVAL)?;
        let tried = scene.change("cib_modify", CONSTRAINTS, document.root());
        if tried.is_ok() {
            return Ok(());
        }
        result = result.and(tried);
    }
    result
}

/// Whether the CIB's schema has roles by their names of today, as from 3.7 on.
fn knows_promoted(cib: &mut CibSource) -> bool {
    let document = query(cib).ok();
    let schema =
        document.as_ref().and_then(|cib| Version::named(cib.root().attr("validate-with")?));
    schema.is_none_or(|schema| Some(schema) >= Version::named("pacemaker-3.7"))
}

fn set(
    document: &mut Document,
    node: NodeId,
    attributes: &[(&str, &str)],
) -> Result<(), EditError> {
    attributes.iter().try_for_each(|(name, value)| document.set_attr(node, name, value).map(drop))
}

fn ban_constraint(wish: Wish<'_>, role: &str) -> Result<Document, EditError> {
    let id = ban_id(wish.rsc, wish.node);
    let ids = [format!("{id}-rule"), format!("{id}-expr"), format!("{id}-lifetime")];
    constraint(wish, role, "-INFINITY", &id, &ids)
}

fn preference(wish: Wish<'_>, role: &str) -> Result<Document, EditError> {
    let rsc = wish.rsc;
    let ids = ["rule", "expr", "lifetime-end"].map(|what| format!("cli-prefer-{what}-{rsc}"));
    constraint(wish, role, "INFINITY", &format!("cli-prefer-{rsc}"), &ids)
}

/// A location; one that ends has a rule with these ids of rule, expression and date.
fn constraint(
    wish: Wish<'_>,
    role: &str,
    score: &str,
    id: &str,
    [rule_id, node_id, date_id]: &[String; 3],
) -> Result<Document, EditError> {
    let mut document = Document::new(CONSTRAINTS)?;
    let root = document.root().id();
    let location = document.add_element(root, "rsc_location")?;
    set(&mut document, location, &[("id", id), ("rsc", wish.rsc), ("role", role)])?;
    let Some(until) = wish.until else {
        set(&mut document, location, &[("node", wish.node), ("score", score)])?;
        return Ok(document);
    };
    let rule = document.add_element(location, "rule")?;
    set(&mut document, rule, &[("id", rule_id), ("score", score), ("boolean-op", "and")])?;
    let here = document.add_element(rule, "expression")?;
    let is = [("id", node_id.as_str()), ("attribute", "#uname"), ("operation", "eq")];
    set(&mut document, here, &is)?;
    set(&mut document, here, &[("value", wish.node), ("type", "string")])?;
    let date = document.add_element(rule, "date_expression")?;
    set(&mut document, date, &[("id", date_id), ("operation", "lt"), ("end", until)])?;
    Ok(document)
}

/// `--clear`
pub(super) fn clear(
    scene: &mut Scene,
    asked: &Asked,
    output: &mut Output,
) -> Result<ExitCode, End> {
    let before = locations(&scene.cluster);
    let name = asked.resource.clone().unwrap_or_default();
    let node = scene.node.map(|node| scene.cluster[node].name.to_string());
    let cleared = match node {
        _ if asked.expired => clear_expired(scene, asked),
        Some(node) => clear_on(scene, &name, &node, true, asked.force),
        None => clear_everywhere(scene, &name, true, asked.force),
    };
    if asked.quiet {
        return cleared.map(|()| ExitCode::OK).map_err(refused);
    }
    scene.refresh().map_err(|code| {
        End::failed(code.exit(), format!("Could not get modified CIB: {}\n", code.text()))
    })?;
    let after = locations(&scene.cluster);
    for id in before.iter().filter(|id| !after.contains(id)) {
        output.info(&format!("Removing constraint: {id}"));
    }
    cleared.map(|()| ExitCode::OK).map_err(refused)
}

/// The ids of all locations, sorted.
fn locations(cluster: &Cluster) -> Vec<String> {
    let section = cluster.document.root().child("configuration");
    let section = section.and_then(|configuration| configuration.child(CONSTRAINTS));
    let locations = section.into_iter().flat_map(NodeRef::elements);
    let locations = locations.filter(|constraint| constraint.is("rsc_location"));
    let mut ids: Vec<String> =
        locations.filter_map(|location| location.attr("id").map(str::to_owned)).collect();
    ids.sort();
    ids
}

/// Removes what tools have said of a resource and all nodes.
pub(super) fn clear_everywhere(
    scene: &mut Scene,
    rsc: &str,
    with_bans: bool,
    force: bool,
) -> Result<(), ReturnCode> {
    let nodes = scene.cluster.node_order.iter().map(|node| scene.cluster[*node].name.to_string());
    let nodes: Vec<String> = nodes.collect();
    nodes.iter().try_for_each(|node| clear_on(scene, rsc, node, with_bans, force))
}

/// Removes the constraints of `--move` and `--ban` for a resource and a node, however they spell
/// the node's name.
fn clear_on(
    scene: &mut Scene,
    rsc: &str,
    node: &str,
    with_bans: bool,
    force: bool,
) -> Result<(), ReturnCode> {
    let configuration = scene.cluster.document.root().child("configuration");
    let section = configuration.and_then(|all| all.child(CONSTRAINTS));
    let locations = section.into_iter().flat_map(NodeRef::elements);
    let locations = locations.filter(|location| location.attr("rsc") == Some(rsc));
    let names = locations.flat_map(node_names).filter(|name| name.eq_ignore_ascii_case(node));
    let spellings: BTreeSet<String> = names.chain([node]).map(str::to_owned).collect();
    spellings.iter().try_for_each(|node| clear_spelling(scene, rsc, node, with_bans, force))
}

/// The nodes that a location names, directly or in a rule about `#uname`.
fn node_names(location: NodeRef<'_>) -> impl Iterator<Item = &str> {
    let tests = location
        .descendants()
        .filter(|element| element.is("expression") && element.attr("attribute") == Some("#uname"));
    location.attr("node").into_iter().chain(tests.filter_map(|element| element.attr("value")))
}

fn clear_spelling(
    scene: &mut Scene,
    rsc: &str,
    node: &str,
    with_bans: bool,
    force: bool,
) -> Result<(), ReturnCode> {
    scene.delete_selected(&format!(
        "//rsc_location[@id='cli-prefer-{rsc}'][rule[@id='cli-prefer-rule-{rsc}']\
         /expression[@attribute='#uname' and @value='{node}']]"
    ))?;
    let wanted = || {
        let mut document = Document::new(CONSTRAINTS)?;
        let root = document.root().id();
        if with_bans {
            let ban = document.add_element(root, "rsc_location")?;
            set(&mut document, ban, &[("id", &format!("cli-ban-{rsc}-on-{node}"))])?;
        }
        let preference = document.add_element(root, "rsc_location")?;
        set(&mut document, preference, &[("id", &format!("cli-prefer-{rsc}"))])?;
        if !force {
            set(&mut document, preference, &[("node", node)])?;
        }
        Ok::<Document, EditError>(document)
    };
    let document = wanted().map_err(|_| EINVAL)?;
    forgiving(scene.change("cib_delete", CONSTRAINTS, document.root()))
}

/// Removes constraints of tools whose time is over.
fn clear_expired(scene: &mut Scene, asked: &Asked) -> Result<(), ReturnCode> {
    let here = crate::times::here();
    let document = std::sync::Arc::clone(&scene.cluster.document);
    let section = document.root().child("configuration").and_then(|all| all.child(CONSTRAINTS));
    let locations = section.into_iter().flat_map(NodeRef::elements);
    for location in locations.filter(|constraint| constraint.is("rsc_location")) {
        let Some(id) = location.attr("id") else { continue };
        if !is_meant(location, asked) {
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
        let end = end.and_then(|date| Time::parse(date.attr("end")?, here).ok());
        if end.is_none_or(|end| end.epoch_s() >= here.epoch_s) {
            continue;
        }
        let mut wanted = Document::new(CONSTRAINTS).map_err(|_| EINVAL)?;
        let root = wanted.root().id();
        let element = wanted.add_element(root, "rsc_location").map_err(|_| EINVAL)?;
        set(&mut wanted, element, &[("id", id)]).map_err(|_| EINVAL)?;
        scene.change("cib_delete", CONSTRAINTS, wanted.root())?;
    }
    Ok(())
}

/// Whether a location is about the resource, the node and the role that were named.
fn is_meant(location: NodeRef<'_>, asked: &Asked) -> bool {
    let role = location.attr("role");
    let here = |node: &String| node_names(location).any(|name| name.eq_ignore_ascii_case(node));
    asked.resource.as_deref().is_none_or(|rsc| location.attr("rsc") == Some(rsc))
        && (!asked.promoted || matches!(role, Some("Promoted" | "Master")))
        && asked.node.as_ref().is_none_or(here)
}
