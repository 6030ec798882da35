//! Constraints on a resource, and why resources do not run.

use std::collections::BTreeSet;
use std::io::IsTerminal;

use pcmk_types::codes::ExitCode;
use pcmk_types::score::readable_score;
use sched_model::options::Health;
use sched_model::{Cluster, NodeIdx, Role, RscFlags, RscIdx, Whence};
use scheduler::{ConfiguredColocation, Plan};
use status::Entry;

use super::End;
use super::options::Asked;
use super::session::Scene;
use crate::explain::Asked as Wanted;
use crate::output::{Format, Output};
use ha_xml::Element;

/// `--constraints`, of what the resource is in unless `--force` is given.
pub(super) fn constraints(
    scene: Scene,
    asked: &Asked,
    output: &mut Output,
) -> Result<ExitCode, End> {
    let mut rsc = scene.resource()?;
    if !asked.force {
        rsc = scene.cluster.uber_parent(rsc);
    }
    let plan = Plan::check(scene.cluster);
    let mut told = Told { plan: &plan, recursive: asked.recursive, seen: BTreeSet::new() };
    let mut entries = told.locations(rsc);
    entries.extend(told.chain(rsc, true));
    told.seen.clear();
    entries.extend(told.chain(rsc, false));
    let mut text = String::new();
    entries.iter().for_each(|entry| entry.write(0, &mut text));
    output.text(&text);
    let mut elements = told.locations_xml(rsc);
    for dependents in [true, false] {
        told.seen.clear();
        told.chain_xml(rsc, dependents, &mut elements);
    }
    output.element(Element::new("constraints").with_children(elements));
    Ok(ExitCode::OK)
}

/// Constraints in the telling.
struct Told<'a> {
    plan: &'a Plan,
    /// Those of resources on the other side, too.
    recursive: bool,
    /// Whose colocations have been told.
    seen: BTreeSet<RscIdx>,
}

impl<'a> Told<'a> {
    fn id(&self, rsc: RscIdx) -> &'a str {
        &self.plan.cluster()[rsc].id
    }

    fn locations(&self, rsc: RscIdx) -> Vec<Entry> {
        let lines = self.plan.locations_of(rsc).flat_map(|location| {
            let of_node = move |(node, score): &(NodeIdx, i32)| {
                let name = &self.plan.cluster()[*node].name;
                let (score, id) = (readable_score(*score), location.id);
                let rsc = self.id(rsc);
                item(format!("Node {name} (score={score}, id={id}, rsc={rsc})"))
            };
            location.nodes.iter().rev().map(of_node)
        });
        let lines: Vec<Entry> = lines.collect();
        if lines.is_empty() { lines } else { vec![Entry::list("Locations", lines)] }
    }

    /// What is placed with a resource, or what it is placed with, and so on.
    fn chain(&mut self, rsc: RscIdx, dependents: bool) -> Vec<Entry> {
        if !self.seen.insert(rsc) {
            return Vec::new();
        }
        let mut lines = Vec::new();
        for (other, colocation) in self.colocations(rsc, dependents) {
            let id = colocation.id;
            if self.seen.contains(&other) {
                lines.push(item(format!("{} (id={id} - loop)", self.id(other))));
                continue;
            }
            let role = colocation.primary.1;
            let needs = if dependents { "needs" } else { "with" };
            let role = match role > Role::Started {
                true => format!(" {needs} role={},", role.text()),
                false => String::new(),
            };
            let score = readable_score(colocation.score);
            lines.push(item(format!("{} (score={score},{role} id={id})", self.id(other))));
            let mut inside = self.locations(other);
            if self.recursive {
                inside.extend(self.chain(other, dependents));
            }
            if !inside.is_empty() {
                lines.push(Entry::Part { title: None, entries: inside });
            }
        }
        let title = match dependents {
            true => format!("Resources colocated with {}", self.id(rsc)),
            false => format!("Resources {} is colocated with", self.id(rsc)),
        };
        if lines.is_empty() { lines } else { vec![Entry::list(title, lines)] }
    }

    /// Colocations of a resource, each with the resource on the other side.
    fn colocations(
        &self,
        rsc: RscIdx,
        dependents: bool,
    ) -> Vec<(RscIdx, ConfiguredColocation<'a>)> {
        let plan = self.plan;
        if dependents {
            plan.dependents_of(rsc).map(|one| (one.dependent.0, one)).collect()
        } else {
            plan.placed_with(rsc).map(|one| (one.primary.0, one)).collect()
        }
    }

    fn locations_xml(&self, rsc: RscIdx) -> Vec<Element> {
        let elements = self.plan.locations_of(rsc).flat_map(|location| {
            location.nodes.iter().rev().map(move |(node, score)| {
                Element::new("rsc_location")
                    .with("node", &*self.plan.cluster()[*node].name)
                    .with("rsc", self.id(rsc))
                    .with("id", location.id)
                    .with("score", readable_score(*score))
            })
        });
        elements.collect()
    }

    fn chain_xml(&mut self, rsc: RscIdx, dependents: bool, into: &mut Vec<Element>) {
        if !self.seen.insert(rsc) {
            return;
        }
        // Pacemaker 2.1.9 prints the default attribute too (6c642c207c).
        let shows_default = crate::output::api_is_newer();
        let is_shown = |attribute: &&str| shows_default || *attribute != "#uname";
        let found: Vec<(RscIdx, Element)> = self
            .colocations(rsc, dependents)
            .into_iter()
            .map(|(other, one)| {
                let role = |role: Role| (role != Role::Unknown).then(|| role.text());
                let element = Element::new("rsc_colocation")
                    .with("id", one.id)
                    .with("rsc", self.id(one.dependent.0))
                    .with("with-rsc", self.id(one.primary.0))
                    .with("score", readable_score(one.score))
                    .with_opt("node-attribute", Some(one.attribute).filter(is_shown))
                    .with_opt("rsc-role", role(one.dependent.1))
                    .with_opt("with-rsc-role", role(one.primary.1));
                (other, element)
            })
            .collect();
        for (other, element) in found {
            into.push(element);
            if self.seen.contains(&other) {
                continue;
            }
            into.extend(self.locations_xml(other));
            if self.recursive {
                self.chain_xml(other, dependents, into);
            }
        }
    }
}

fn item(text: String) -> Entry {
    Entry::Item { text, class: None }
}

/// `--why`
pub(super) fn why(scene: &Scene, asked: &Asked, output: &mut Output) -> Result<ExitCode, End> {
    let cluster = &scene.cluster;
    let is_running = |rsc: RscIdx| !cluster.locations(rsc, Whence::Current).is_empty();
    let runs = |rsc: RscIdx| if is_running(rsc) { "running" } else { "not running" };
    let mut reason = Element::new("reason");
    match (scene.rsc, scene.node) {
        (None, None) => {
            let mut elements = Vec::new();
            for rsc in &cluster.top {
                let id = &cluster[*rsc].id;
                output.line(&format!("Resource {id} is {}", runs(*rsc)));
                let element = Element::new("resource").with("id", &**id);
                let element = element.flag("running", is_running(*rsc));
                elements.push(element.child(check(cluster, *rsc, None, output)));
            }
            reason = reason.child(Element::new("resources").with_children(elements));
        }
        (Some(rsc), None) => {
            output.line(&format!("Resource {} is {}", cluster[rsc].id, runs(rsc)));
            reason = reason.flag("running", is_running(rsc));
            reason = reason.child(check(cluster, rsc, None, output));
        }
        (Some(rsc), Some(node)) => {
            let is_here = cluster.locations(rsc, Whence::Current).contains(&node);
            let not = if is_here { "" } else { "not " };
            let (id, host) = (&cluster[rsc].id, &cluster[node].name);
            output.line(&format!("Resource {id} is {not}running on host {host}"));
            reason = reason.with_opt("running_on", is_here.then_some(&**host));
            reason = reason.child(check(cluster, rsc, Some(node), output));
        }
        (None, Some(node)) => {
            let host = &cluster[node].name;
            let mut elements = Vec::new();
            for rsc in &cluster[node].running {
                let id = &cluster[*rsc].id;
                output.line(&format!("Resource {id} is running on host {host}"));
                let element = Element::new("resource").with("id", &**id).flag("running", true);
                let checked = check(cluster, *rsc, Some(node), output);
                elements.push(element.with("host", &**host).child(checked));
            }
            reason = reason.child(Element::new("resources").with_children(elements));
        }
    }
    output.element(reason);
    if asked.explain {
        return explain(scene, asked, output);
    }
    point_to_explain(scene, output);
    Ok(ExitCode::OK)
}

/// Suggests `--explain` if `--why` gave no reason for the resource that was named, or for one
/// that is stopped. The hint goes only to a terminal, so that scripts read the same stdout and
/// stderr as from Pacemaker's tool.
fn point_to_explain(scene: &Scene, output: &mut Output) {
    if output.format() != Format::Text || output.is_quiet() || !std::io::stderr().is_terminal() {
        return;
    }
    let cluster = &scene.cluster;
    let has_no_reason = |rsc: RscIdx| findings(cluster, rsc, scene.node).0.is_empty();
    let is_stopped = |rsc: RscIdx| cluster.locations(rsc, Whence::Current).is_empty();
    let needs_hint = match (scene.rsc, scene.node) {
        (Some(rsc), _) => has_no_reason(rsc),
        (None, None) => cluster.top.iter().any(|rsc| is_stopped(*rsc) && has_no_reason(*rsc)),
        (None, Some(_)) => false,
    };
    if needs_hint {
        output.error("Add --explain to see the scheduler's reasons and the next step.");
    }
}

/// What the scheduler makes of the resource, or of all, and from what.
fn explain(scene: &Scene, asked: &Asked, output: &mut Output) -> Result<ExitCode, End> {
    let cluster = &scene.cluster;
    // Without an instance number, the name of a cloned resource means all of its instances.
    let is_instance = asked.resource.as_deref().is_some_and(|name| name.contains(':'));
    let wanted = match scene.rsc {
        Some(rsc) if is_instance => Wanted::Only(vec![cluster[rsc].id.to_string()]),
        Some(rsc) => Wanted::Only(vec![cluster[rsc].shown_id().to_owned()]),
        None => Wanted::All,
    };
    let told = crate::explain::of_cib(&cluster.document, super::session::view(), &wanted);
    if let Some((entry, element)) = told.map_err(|why| End::failed(ExitCode::CONFIG, why))? {
        let mut text = String::new();
        entry.write(0, &mut text);
        output.text(&text);
        output.element(element);
    }
    Ok(ExitCode::OK)
}

/// Says what of the configuration may keep a resource from running, or from starting and
/// stopping.
pub(super) fn check(
    cluster: &Cluster,
    rsc: RscIdx,
    node: Option<NodeIdx>,
    output: &mut Output,
) -> Element {
    let (lines, element) = findings(cluster, rsc, node);
    for line in &lines {
        output.line(line);
    }
    element
}

/// The results of [`check`], as lines of text and as XML.
fn findings(cluster: &Cluster, rsc: RscIdx, node: Option<NodeIdx>) -> (Vec<String>, Element) {
    let mut lines = Vec::new();
    let resource = &cluster[rsc];
    let top = cluster.uber_parent(rsc);
    let name = &cluster[top].id;
    let mut element = Element::new("check").with("id", &**name);
    match Role::parse(resource.meta("target-role")) {
        Role::Stopped => {
            lines.push(format!("Configuration specifies '{name}' should remain stopped"));
            element = element.flag("remain_stopped", true);
        }
        Role::Unpromoted if cluster[top].is(RscFlags::PROMOTABLE) => {
            lines.push(format!("Configuration specifies '{name}' should not be promoted"));
            element = element.flag("promotable", false);
        }
        _ => {}
    }
    if resource.meta("is-managed").is_some_and(|word| !pcmk_types::boolean::is_true(word)) {
        lines.push(format!(
            "Configuration prevents cluster from stopping or starting unmanaged '{name}'"
        ));
        element = element.flag("unmanaged", true);
    }
    if let Some(lock) = resource.lock_node {
        let lock = &cluster[lock].name;
        lines.push(format!("'{name}' is locked to node {lock} due to shutdown"));
        element = element.with("locked-to", &**lock);
    }
    if is_unhealthy(cluster, rsc, node) {
        let strategy = &cluster.options.health_name;
        lines.push(format!(
            "'{name}' cannot run on unhealthy nodes due to node-health-strategy='{strategy}'"
        ));
        element = element.flag("unhealthy", true);
    }
    (lines, element)
}

/// Whether the health of a node, or of all where the resource may run, keeps it away.
fn is_unhealthy(cluster: &Cluster, rsc: RscIdx, node: Option<NodeIdx>) -> bool {
    let is_ill = |node: NodeIdx| match cluster.options.health {
        Health::MigrateOnRed => cluster.health(node) < 0,
        Health::OnlyGreen => cluster.health(node) <= 0,
        Health::None | Health::Progressive | Health::Custom => false,
    };
    match node {
        Some(node) => is_ill(node),
        None => {
            let mut allowed = cluster[rsc].allowed.iter().peekable();
            allowed.peek().is_some() && allowed.all(|(node, _)| is_ill(node))
        }
    }
}
