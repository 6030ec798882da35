//! What could have stood where something is wrong, for messages.

use std::collections::BTreeSet;

use super::pattern::{Pattern, PatternId};
use super::{ElementId, Grammar, State};
use crate::description::Values;

/// What may come next, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Expected {
    /// Attributes, or children.
    pub(crate) names: BTreeSet<String>,
    /// Whether all of them are needed, or one of them.
    pub(crate) all: bool,
}

impl Grammar {
    /// Attributes that are missing in a state.
    pub(crate) fn missing_attributes(&self, state: State) -> Expected {
        let all = self.needed(state.0, true);
        self.or_any_of(all, |this, names| this.occurring(state.0, true, names))
    }

    /// Children that are missing in a state.
    pub(crate) fn missing_children(&self, state: State) -> Expected {
        let all = self.needed(state.0, false);
        self.or_any_of(all, |this, names| this.occurring(state.0, false, names))
    }

    /// Names of the attributes that an element may have at all.
    pub(crate) fn attributes_of(&self, element: ElementId) -> impl Iterator<Item = &str> {
        self.element(element).attributes.keys().map(String::as_str)
    }

    /// Names of the children that an element may have at all.
    pub(crate) fn children_of(&self, element: ElementId) -> impl Iterator<Item = &str> {
        self.element(element).children.keys().map(String::as_str)
    }

    /// What an attribute may hold, in words.
    pub(crate) fn values_of(&self, element: ElementId, attribute: &str) -> String {
        let kinds = self.element(element).attributes.get(attribute);
        let kinds = kinds.into_iter().flatten();
        let texts: Vec<_> =
            kinds.map(|kind| described(&self.attributes[kind.index()].values)).collect();
        texts.join(", or ")
    }

    fn or_any_of(
        &self,
        all: BTreeSet<String>,
        occurring: impl FnOnce(&Self, &mut BTreeSet<String>),
    ) -> Expected {
        if !all.is_empty() {
            return Expected { names: all, all: true };
        }
        let mut names = BTreeSet::new();
        occurring(self, &mut names);
        Expected { names, all: false }
    }

    /// What every way to match a pattern has in it.
    fn needed(&self, id: PatternId, attributes: bool) -> BTreeSet<String> {
        match self.arena.at(id) {
            Pattern::Nothing | Pattern::Empty => BTreeSet::new(),
            Pattern::Attribute(_) | Pattern::Element(_) => {
                self.name_at(id, attributes).map(String::from).into_iter().collect()
            }
            Pattern::Sequence(a, b) | Pattern::Interleave(a, b) => {
                &self.needed(a, attributes) | &self.needed(b, attributes)
            }
            Pattern::Choice(a, b) => &self.needed(a, attributes) & &self.needed(b, attributes),
            Pattern::AtLeastOne(inner) => self.needed(inner, attributes),
        }
    }

    fn occurring(&self, id: PatternId, attributes: bool, names: &mut BTreeSet<String>) {
        match self.arena.at(id) {
            Pattern::Nothing | Pattern::Empty => {}
            Pattern::Attribute(_) | Pattern::Element(_) => {
                names.extend(self.name_at(id, attributes).map(String::from));
            }
            Pattern::Sequence(a, b) | Pattern::Interleave(a, b) | Pattern::Choice(a, b) => {
                self.occurring(a, attributes, names);
                self.occurring(b, attributes, names);
            }
            Pattern::AtLeastOne(inner) => self.occurring(inner, attributes, names),
        }
    }

    fn name_at(&self, id: PatternId, attributes: bool) -> Option<&str> {
        match self.arena.at(id) {
            Pattern::Attribute(id) if attributes => Some(&self.attributes[id.index()].name),
            Pattern::Element(id) if !attributes => Some(self.name(id)),
            _ => None,
        }
    }
}

fn described(values: &Values) -> String {
    match values {
        Values::Text => "any text".into(),
        Values::Not(words) => format!("any text except {}", words.join(", ")),
        Values::OneOf(words, datatypes) => {
            let datatypes = datatypes.iter().map(|datatype| datatype.described());
            let all: Vec<_> = datatypes.chain(words.iter().map(String::as_str)).collect();
            match all.as_slice() {
                [one] => (*one).to_string(),
                several => format!("one of {}", several.join(", ")),
            }
        }
    }
}
