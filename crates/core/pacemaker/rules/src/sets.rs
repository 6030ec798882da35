//! Merges attribute sets (`instance_attributes`, `meta_attributes`, `utilization` and
//! `cluster_property_set`) according to their rules and scores.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use ha_xml::NodeRef;
use pcmk_types::score::parse_score;

use crate::{Findings, RuleInput, evaluate_all, resolve};

/// The destination of the merged name-value pairs.
pub trait AttributeTable<'d> {
    fn has(&self, name: &str) -> bool;
    fn set(&mut self, name: &'d str, value: &'d str);
    fn remove(&mut self, name: &str);
}

impl<'d> AttributeTable<'d> for BTreeMap<&'d str, &'d str> {
    fn has(&self, name: &str) -> bool {
        self.contains_key(name)
    }

    fn set(&mut self, name: &'d str, value: &'d str) {
        self.insert(name, value);
    }

    fn remove(&mut self, name: &str) {
        BTreeMap::remove(self, name);
    }
}

impl<'d> AttributeTable<'d> for BTreeMap<String, String> {
    fn has(&self, name: &str) -> bool {
        self.contains_key(name)
    }

    fn set(&mut self, name: &'d str, value: &'d str) {
        self.insert(name.to_string(), value.to_string());
    }

    fn remove(&mut self, name: &str) {
        BTreeMap::remove(self, name);
    }
}

/// Selects an element's attribute sets, and specifies how they are merged.
#[derive(Clone, Copy, Debug)]
pub struct AttributeSets<'a> {
    name: &'a str,
    first: Option<&'a str>,
    overwrite: bool,
}

impl<'a> AttributeSets<'a> {
    /// Selects the child elements with this name. By default, a value that the table already has is
    /// kept, and the set with the highest score wins [RULE-20].
    pub fn new(name: &'a str) -> Self {
        Self { name, first: None, overwrite: false }
    }

    /// Applies the set with this ID before all others.
    #[must_use]
    pub fn first(self, id: &'a str) -> Self {
        Self { first: Some(id), ..self }
    }

    /// Replaces values that the table already has [RULE-21].
    #[must_use]
    pub fn overwriting(self) -> Self {
        Self { overwrite: true, ..self }
    }

    /// Merges the sets whose rules pass into `table`. The value `#default` removes the name from
    /// the table [RULE-22].
    ///
    /// Among sets with equal scores, the last in the document wins, or the first with
    /// [`AttributeSets::overwriting`].
    pub fn unpack<'d>(
        &self,
        element: NodeRef<'d>,
        input: &RuleInput<'_>,
        findings: &mut Findings,
        table: &mut impl AttributeTable<'d>,
    ) {
        for set in self.in_order(element, findings) {
            if evaluate_all(set, input, findings) {
                self.apply_set(set, findings, table);
            }
        }
    }

    /// The sets in the order in which they are applied.
    fn in_order<'d>(&self, element: NodeRef<'d>, findings: &mut Findings) -> Vec<NodeRef<'d>> {
        let sets = element.elements().filter(|child| child.is(self.name));
        let mut sets: Vec<(i32, NodeRef<'d>)> = sets
            .filter_map(|set| resolve(set, findings))
            .collect::<Vec<_>>()
            .into_iter()
            .map(|set| (score_of(set, findings), set))
            .collect();
        // The sort is stable, so sets with equal scores stay in reverse document order.
        sets.reverse();
        sets.sort_by(|(left_score, left), (right_score, right)| {
            let first = |set: &NodeRef<'_>| self.first.is_some() && set.xml_id() == self.first;
            match (first(left), first(right)) {
                (true, false) => Ordering::Less,
                (false, true) => Ordering::Greater,
                _ if self.overwrite => left_score.cmp(right_score),
                _ => right_score.cmp(left_score),
            }
        });
        sets.into_iter().map(|(_, set)| set).collect()
    }

    fn apply_set<'d>(
        &self,
        set: NodeRef<'d>,
        findings: &mut Findings,
        table: &mut impl AttributeTable<'d>,
    ) {
        // Old configurations wrap the pairs in an `attributes` element.
        let wrapper = set.elements().next().filter(|first| first.is("attributes"));
        for pair in wrapper.unwrap_or(set).elements().filter(|child| child.is("nvpair")) {
            let target = resolve(pair, findings);
            let attr =
                |name| pair.attr(name).or_else(|| target.and_then(|target| target.attr(name)));
            let (Some(name), Some(value)) = (attr("name"), attr("value")) else { continue };
            if value.eq_ignore_ascii_case("#default") {
                findings.warn(format!(
                    "Support for setting meta-attributes (such as {name}) to the explicit value \
                     '#default' is deprecated and will be removed in a future release"
                ));
                table.remove(name);
            } else if self.overwrite || !table.has(name) {
                table.set(name, value);
            }
        }
    }
}

fn score_of(set: NodeRef<'_>, findings: &mut Findings) -> i32 {
    let Some(text) = set.attr("score") else { return 0 };
    parse_score(text).unwrap_or_else(|| {
        findings.warn(format!(
            "Using 0 as {} score because '{text}' is not a valid score: Invalid argument",
            set.xml_id().unwrap_or_default()
        ));
        0
    })
}

#[cfg(test)]
mod tests;
