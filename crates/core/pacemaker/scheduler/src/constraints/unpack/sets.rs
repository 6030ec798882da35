//! Reads the resource sets of constraints, and expands the tags and templates in them.

use ha_xml::NodeRef;
use pcmk_types::boolean::parse_boolean;
use sched_model::RscIdx;
use sched_model::attributes::resolve_id_ref;

use super::ConstraintUnpacker;

/// Tags are no longer expanded once a set has this many members. Nested tags could yield any
/// number.
const MAX_SET_MEMBERS: usize = 100_000;

#[derive(Debug, Clone, Default)]
pub(super) struct ResourceSet {
    /// The `resource_set` element. `None` if the set stands for a tag or template in the
    /// constraint.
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

/// The resources that a constraint applies to.
pub(super) enum Operands {
    /// The constraint's own attributes name the resources.
    Simple,
    Sets(Vec<ResourceSet>),
    /// A reference is invalid, which has been reported.
    Invalid,
}

#[derive(Debug, thiserror::Error)]
enum MemberError {
    #[error("'{name}' is not a valid resource or tag")]
    Unknown { name: String },
}

fn parse_set(node: NodeRef<'_>) -> ResourceSet {
    let owned = |name| node.attr(name).map(str::to_owned);
    let flag = |name| node.attr(name).and_then(parse_boolean);
    let members = node.elements().filter(|n| n.is("resource_ref"));
    ResourceSet {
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
    /// The sets of a constraint, with tags and templates expanded. `None` if it has no set, or if
    /// an `id-ref` is invalid. If a member is unknown, no set is expanded, except under SCHED-79.
    pub(super) fn read_sets(&self, constraint: NodeRef<'_>) -> Option<Vec<ResourceSet>> {
        let document = constraint.document();
        let elements = constraint.elements().filter(|n| n.is("resource_set"));
        let mut sets = Vec::new();
        for set in elements {
            let Some(resolved) = resolve_id_ref(document, set) else {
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
            if resolved.attr("id").is_none_or(str::is_empty) {
                self.cluster
                    .reports
                    .config_error("unpack_constraint_set", "Ignoring resource_set without id");
            }
            sets.push(parse_set(resolved));
        }

        if sets.is_empty() {
            return None;
        }
        let expanded: Result<Vec<Vec<String>>, MemberError> =
            sets.iter().map(|set| self.expand_members(&set.members)).collect();
        match expanded {
            Ok(all) => {
                for (set, members) in sets.iter_mut().zip(all) {
                    set.members = members;
                }
                // [SCHED-79] An order continues across an empty set, and an anti-colocation does not.
                if self.cluster.verdict.is_planned && constraint.is("rsc_order") {
                    sets.retain(|set| !set.members.is_empty());
                }
            }
            Err(error) => {
                let MemberError::Unknown { name } = &error;
                self.report_unknown_name(name);
                let id = constraint.attr("id").unwrap_or_default();
                let text = format!("Ignoring resource sets for constraint '{id}' because {error}");
                self.cluster.reports.config_error("pcmk__expand_tags_in_sets", text);
            }
        }
        Some(sets)
    }

    /// Replaces tags and templates with their resources, recursively. A tag that contains itself is
    /// expanded only once.
    fn expand_members(&self, names: &[String]) -> Result<Vec<String>, MemberError> {
        let (mut members, mut open_tags) = (Vec::new(), Vec::<String>::new());
        // `None` marks the end of a tag's members.
        let mut waiting: Vec<Option<String>> = names.iter().rev().cloned().map(Some).collect();
        while let Some(next) = waiting.pop() {
            let Some(name) = next else {
                open_tags.pop();
                continue;
            };
            if self.find_resource(&name).is_some() {
                members.push(name);
            } else if let Some(refs) = self.expand_tag(&name) {
                if !open_tags.contains(&name) && members.len() < MAX_SET_MEMBERS {
                    waiting.push(None);
                    waiting.extend(refs.iter().rev().map(|inner| Some(inner.to_string())));
                    open_tags.push(name);
                }
            } else if self.cluster.verdict.is_planned {
                // [SCHED-79] The schema lets a set name an empty tag or an unused template.
                self.report_unknown_name(&name);
            } else {
                return Err(MemberError::Unknown { name });
            }
        }
        Ok(members)
    }

    /// Looks up a member of a set, and reports it if it does not exist.
    pub(super) fn find_member(
        &self,
        set: &ResourceSet,
        name: &str,
        function: &'static str,
    ) -> Option<RscIdx> {
        let found = self.find_resource(name);
        if found.is_none() {
            let text = format!("{}: No resource found for {name}", set.id);
            self.cluster.reports.config_error(function, text);
        }
        found
    }

    /// Turns one side of a constraint into a set. `value` is that side's action if `is_action` is
    /// set, and otherwise its role.
    pub(super) fn side_as_set(
        &self,
        name: &str,
        value: Option<&str>,
        is_action: bool,
    ) -> Option<ResourceSet> {
        let value = value.map(str::to_owned);
        let (role, action) = if is_action { (None, value) } else { (value, None) };
        let set = ResourceSet { id: name.to_owned(), role, action, ..ResourceSet::default() };
        if self.find_resource(name).is_some() {
            return Some(ResourceSet { members: vec![name.to_owned()], ..set });
        }
        let members = self.expand_tag(name)?.iter().map(ToString::to_string).collect();
        Some(ResourceSet { members, sequential: Some(false), ..set })
    }
}
