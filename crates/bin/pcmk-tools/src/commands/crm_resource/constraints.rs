//! `--constraints`: shows the location and colocation constraints that affect a resource.

use std::collections::BTreeSet;

use ha_xml::Element;
use pcmk_types::score::readable_score;
use sched_model::{NodeIdx, Role, RscIdx};
use scheduler::{ConfiguredColocation, Plan};
use status::OutputItem;

use super::args::Args;
use super::error::CommandError;
use super::session::Session;
use crate::output::Output;

/// The side of a resource's colocations that is listed.
#[derive(Clone, Copy)]
enum Direction {
    /// The resources that are placed with it.
    Dependents,
    /// The resources that it is placed with.
    Primaries,
}

/// Prints the constraints of the resource's top-level parent, or with `--force` of the resource
/// itself.
pub(super) fn show(session: Session, args: &Args, output: &mut Output) -> Result<(), CommandError> {
    let mut rsc = session.resource()?;
    if !args.force {
        rsc = session.cluster.uber_parent(rsc);
    }
    let plan = Plan::check(session.cluster);
    let mut lister =
        ConstraintLister { plan: &plan, recursive: args.recursive, visited: BTreeSet::new() };
    let mut entries = lister.locations(rsc);
    entries.extend(lister.colocation_chain(rsc, Direction::Dependents));
    lister.visited.clear();
    entries.extend(lister.colocation_chain(rsc, Direction::Primaries));
    let mut text = String::new();
    entries.iter().for_each(|entry| entry.write(0, &mut text));
    output.text(&text);
    let mut elements = lister.locations_xml(rsc);
    for direction in [Direction::Dependents, Direction::Primaries] {
        lister.visited.clear();
        lister.colocation_chain_xml(rsc, direction, &mut elements);
    }
    output.element(Element::new("constraints").with_children(elements));
    Ok(())
}

/// Follows the colocations of a resource, and formats the constraints that it finds.
struct ConstraintLister<'a> {
    plan: &'a Plan,
    /// Whether to follow the colocations of the colocated resources too.
    recursive: bool,
    /// The resources whose colocations have been listed. This breaks loops.
    visited: BTreeSet<RscIdx>,
}

impl<'a> ConstraintLister<'a> {
    fn id(&self, rsc: RscIdx) -> &'a str {
        &self.plan.cluster()[rsc].id
    }

    fn locations(&self, rsc: RscIdx) -> Vec<OutputItem> {
        let lines = self.plan.locations_of(rsc).flat_map(|location| {
            let of_node = move |(node, score): &(NodeIdx, i32)| {
                let name = &self.plan.cluster()[*node].name;
                let (score, id) = (readable_score(*score), location.id);
                let rsc = self.id(rsc);
                item(format!("Node {name} (score={score}, id={id}, rsc={rsc})"))
            };
            location.nodes.iter().rev().map(of_node)
        });
        let lines: Vec<OutputItem> = lines.collect();
        if lines.is_empty() { lines } else { vec![OutputItem::list("Locations", lines)] }
    }

    /// Lists the colocations of a resource in one direction, each with the location constraints of
    /// the other resource.
    fn colocation_chain(&mut self, rsc: RscIdx, direction: Direction) -> Vec<OutputItem> {
        if !self.visited.insert(rsc) {
            return Vec::new();
        }
        let mut lines = Vec::new();
        for (other, colocation) in self.colocations(rsc, direction) {
            let id = colocation.id;
            if self.visited.contains(&other) {
                lines.push(item(format!("{} (id={id} - loop)", self.id(other))));
                continue;
            }
            let role = colocation.primary.1;
            let needs = match direction {
                Direction::Dependents => "needs",
                Direction::Primaries => "with",
            };
            let role = match role > Role::Started {
                true => format!(" {needs} role={},", role.text()),
                false => String::new(),
            };
            let score = readable_score(colocation.score);
            lines.push(item(format!("{} (score={score},{role} id={id})", self.id(other))));
            let mut inside = self.locations(other);
            if self.recursive {
                inside.extend(self.colocation_chain(other, direction));
            }
            if !inside.is_empty() {
                lines.push(OutputItem::Sublist { title: None, entries: inside });
            }
        }
        let title = match direction {
            Direction::Dependents => format!("Resources colocated with {}", self.id(rsc)),
            Direction::Primaries => format!("Resources {} is colocated with", self.id(rsc)),
        };
        if lines.is_empty() { lines } else { vec![OutputItem::list(title, lines)] }
    }

    /// The colocations of a resource in one direction, each with the other resource.
    fn colocations(
        &self,
        rsc: RscIdx,
        direction: Direction,
    ) -> Vec<(RscIdx, ConfiguredColocation<'a>)> {
        let plan = self.plan;
        match direction {
            Direction::Dependents => {
                plan.dependents_of(rsc).map(|it| (it.dependent.0, it)).collect()
            }
            Direction::Primaries => plan.primaries_of(rsc).map(|it| (it.primary.0, it)).collect(),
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

    fn colocation_chain_xml(&mut self, rsc: RscIdx, direction: Direction, into: &mut Vec<Element>) {
        if !self.visited.insert(rsc) {
            return;
        }
        // Pacemaker 2.1.9 prints the default attribute too (upstream commit 6c642c207c).
        let shows_default = crate::output::has_newer_api_schema();
        let is_shown = |attribute: &&str| shows_default || *attribute != "#uname";
        let found: Vec<(RscIdx, Element)> = self
            .colocations(rsc, direction)
            .into_iter()
            .map(|(other, colocation)| {
                let role = |role: Role| (role != Role::Unknown).then(|| role.text());
                let element = Element::new("rsc_colocation")
                    .with("id", colocation.id)
                    .with("rsc", self.id(colocation.dependent.0))
                    .with("with-rsc", self.id(colocation.primary.0))
                    .with("score", readable_score(colocation.score))
                    .with_opt("node-attribute", Some(colocation.attribute).filter(is_shown))
                    .with_opt("rsc-role", role(colocation.dependent.1))
                    .with_opt("with-rsc-role", role(colocation.primary.1));
                (other, element)
            })
            .collect();
        for (other, element) in found {
            into.push(element);
            if self.visited.contains(&other) {
                continue;
            }
            into.extend(self.locations_xml(other));
            if self.recursive {
                self.colocation_chain_xml(other, direction, into);
            }
        }
    }
}

fn item(text: String) -> OutputItem {
    OutputItem::Item { text, class: None }
}
