//! Sets of resources in constraints.

use ha_xml::NodeRef;
use pcmk_types::boolean::parse_boolean;
use sched_model::RscIdx;
use sched_model::attributes::referenced;

use super::ConstraintUnpacker;

/// How many resources a set may have; tags of tags could make any number.
const MEMBERS: usize = 100_000;

/// A set of resources.
#[derive(Debug, Clone, Default)]
pub(super) struct Set {
    /// Its element; nothing where the constraint itself names a tag or template.
    pub(super) source: Option<ha_xml::NodeId>,
    pub(super) id: String,
    pub(super) role: Option<String>,
    pub(super) action: Option<String>,
    pub(super) score: Option<String>,
    pub(super) kind: Option<String>,
    pub(super) symmetrical: Option<bool>,
    pub(super) sequential: Option<bool>,
    pub(super) require_all: Option<bool>,
    pub(super) ordering: Option<String>,
    pub(super) members: Vec<String>,
}

/// What a constraint names: one resource on each side, or sets.
pub(super) enum Named {
    /// As it stands.
    Simple,
    /// Sets.
    Sets(Vec<Set>),
    /// Something that is not there.
    Nothing,
}

fn read(node: NodeRef<'_>) -> Set {
    let owned = |name| node.attr(name).map(str::to_owned);
    let flag = |name| node.attr(name).and_then(parse_boolean);
    let members = node.elements().filter(|n| n.is("resource_ref"));
    Set {
        source: Some(node.id()),
        id: owned("id").unwrap_or_default(),
        role: owned("role"),
        action: owned("action"),
        score: owned("score"),
        kind: owned("kind"),
        symmetrical: flag("symmetrical"),
        sequential: flag("sequential"),
        require_all: flag("require-all"),
        ordering: owned("ordering"),
        members: members.filter_map(|m| m.attr("id")).map(str::to_owned).collect(),
    }
}

impl ConstraintUnpacker<'_> {
    /// The sets of a constraint, tags and templates in them spelled out; nothing where it
    /// has none, or one that points nowhere.
    pub(super) fn read_sets(&self, constraint: NodeRef<'_>) -> Option<Vec<Set>> {
        let document = constraint.document();
        let sets = constraint.elements().filter(|n| n.is("resource_set"));
        let mut read_all = Vec::new();
        for set in sets {
            let Some(meant) = referenced(document, set) else {
                let text = format!(
                    "Ignoring invalid {} configuration: id-ref '{}' does not reference a valid \
                     object | xpath=//{}[@id='{}']",
                    set.name(),
                    set.attr("id-ref").unwrap_or_default(),
                    set.name(),
                    set.attr("id-ref").unwrap_or_default()
                );
                self.cluster.reports.config_error("expand_idref", text);
                return None;
            };
            if meant.attr("id").is_none_or(str::is_empty) {
                self.cluster
                    .reports
                    .config_error("unpack_constraint_set", "Ignoring resource_set without id");
            }
            read_all.push(read(meant));
        }
        let mut sets = read_all;
        if sets.is_empty() {
            return None;
        }
        let spelled_out: Result<Vec<Vec<String>>, String> =
            sets.iter().map(|set| self.spelled_out(&set.members)).collect();
        match spelled_out {
            Ok(all) => {
                for (set, members) in sets.iter_mut().zip(all) {
                    set.members = members;
                }
            }
            Err(name) => {
                self.no_such_name(&name);
                let id = constraint.attr("id").unwrap_or_default();
                let text = format!(
                    "Ignoring resource sets for constraint '{id}' because '{name}' is not a valid \
                     resource or tag"
                );
                self.cluster.reports.config_error("pcmk__expand_tags_in_sets", text);
            }
        }
        Some(sets)
    }

    /// The resources that names mean. What stands for others may itself be among what
    /// something stands for; one that leads back to itself adds nothing more.
    ///
    /// # Errors
    /// The first name that means nothing.
    fn spelled_out(&self, names: &[String]) -> Result<Vec<String>, String> {
        let (mut members, mut within) = (Vec::new(), Vec::<String>::new());
        let mut waiting: Vec<Option<String>> = names.iter().rev().cloned().map(Some).collect();
        while let Some(next) = waiting.pop() {
            let Some(name) = next else {
                within.pop();
                continue;
            };
            if self.constrained(&name).is_some() {
                members.push(name);
            } else if let Some(refs) = self.stands_for(&name) {
                if !within.contains(&name) && members.len() < MEMBERS {
                    waiting.push(None);
                    waiting.extend(refs.iter().rev().map(|inner| Some(inner.to_string())));
                    within.push(name);
                }
            } else {
                return Err(name);
            }
        }
        Ok(members)
    }

    /// A member of a set, which is told of where it is not there.
    pub(super) fn member(&self, set: &Set, name: &str, place: &'static str) -> Option<RscIdx> {
        let found = self.constrained(name);
        if found.is_none() {
            let text = format!("{}: No resource found for {name}", set.id);
            self.cluster.reports.config_error(place, text);
        }
        found
    }

    /// The set that one side of a constraint becomes since a side is a tag.
    pub(super) fn side_as_set(&self, name: &str, role: Option<&str>, action: bool) -> Option<Set> {
        let said = role.map(str::to_owned);
        let (role, action) = if action { (None, said) } else { (said, None) };
        let set = Set { id: name.to_owned(), role, action, ..Set::default() };
        if self.constrained(name).is_some() {
            return Some(Set { members: vec![name.to_owned()], ..set });
        }
        let members = self.stands_for(name)?.iter().map(ToString::to_string).collect();
        Some(Set { members, sequential: Some(false), ..set })
    }
}
