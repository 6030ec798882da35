//! Sets of names and values (`instance_attributes`, `meta_attributes`,
//! `utilization`, `cluster_property_set`): which count, in which order.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use ha_xml::NodeRef;
use pcmk_types::score::parse_score;

use crate::{Facts, Findings, evaluate_all, resolve};

/// Where the values of sets go.
pub trait Table<'d> {
    /// Whether a name has a value.
    fn has(&self, name: &str) -> bool;
    /// Gives a name a value.
    fn set(&mut self, name: &'d str, value: &'d str);
    /// Takes a name away.
    fn remove(&mut self, name: &str);
}

impl<'d> Table<'d> for BTreeMap<&'d str, &'d str> {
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

impl<'d> Table<'d> for BTreeMap<String, String> {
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

/// Which sets of an element are meant, and how they are put together.
#[derive(Clone, Copy, Debug)]
pub struct Sets<'a> {
    name: &'a str,
    first: Option<&'a str>,
    overwrite: bool,
}

impl<'a> Sets<'a> {
    /// Sets by the name of their element. What a table already has stays, and of
    /// several sets the one with the highest score counts.
    pub fn new(name: &'a str) -> Self {
        Self { name, first: None, overwrite: false }
    }

    /// The set with this id counts before all others.
    #[must_use]
    pub fn first(self, id: &'a str) -> Self {
        Self { first: Some(id), ..self }
    }

    /// What a table already has is replaced.
    #[must_use]
    pub fn overwriting(self) -> Self {
        Self { overwrite: true, ..self }
    }

    /// Puts what the sets in an element give into a table, from those sets whose
    /// rules hold. A value of `#default` takes its name out of the table.
    ///
    /// Of sets with equal scores the one that stands last counts, or with
    /// [`Sets::overwriting`] the one that stands first.
    pub fn unpack<'d>(
        &self,
        element: NodeRef<'d>,
        facts: &Facts<'_>,
        findings: &mut Findings,
        table: &mut impl Table<'d>,
    ) {
        for set in self.in_order(element, findings) {
            if evaluate_all(set, facts, findings) {
                self.fill(set, findings, table);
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

    fn fill<'d>(&self, set: NodeRef<'d>, findings: &mut Findings, table: &mut impl Table<'d>) {
        // Configurations of old wrapped the values.
        let wrapper = set.elements().next().filter(|first| first.is("attributes"));
        for pair in wrapper.unwrap_or(set).elements().filter(|child| child.is("nvpair")) {
            let meant = resolve(pair, findings);
            let attr = |name| pair.attr(name).or_else(|| meant.and_then(|meant| meant.attr(name)));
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
