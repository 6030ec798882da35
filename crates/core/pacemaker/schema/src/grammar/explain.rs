//! Derives from the grammar what was expected, for error messages.

use std::collections::BTreeSet;

use super::pattern::{Pattern, PatternId};
use super::{ElementId, Grammar, State};
use crate::description::ValueSet;

/// The attributes or children that an element lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Expected {
    pub(crate) names: BTreeSet<String>,
    /// Whether all of the names are required, as opposed to any one of them.
    pub(crate) all: bool,
}

impl Grammar {
    /// The attributes that are still required in a state.
    pub(crate) fn missing_attributes(&self, state: State) -> Expected {
        let all = self.required_names(state.0, true);
        self.or_any_of(all, |this, names| this.occurring(state.0, true, names))
    }

    /// The children that are still required in a state.
    pub(crate) fn missing_children(&self, state: State) -> Expected {
        let all = self.required_names(state.0, false);
        self.or_any_of(all, |this, names| this.occurring(state.0, false, names))
    }

    /// The names of all attributes that an element may have.
    pub(crate) fn attributes_of(&self, element: ElementId) -> impl Iterator<Item = &str> {
        self.element(element).attributes.keys().map(String::as_str)
    }

    /// The names of all children that an element may have.
    pub(crate) fn children_of(&self, element: ElementId) -> impl Iterator<Item = &str> {
        self.element(element).children.keys().map(String::as_str)
    }

    /// A description of the values that an attribute may have.
    pub(crate) fn values_of(&self, element: ElementId, attribute: &str) -> String {
        let declarations = self.element(element).attributes.get(attribute);
        let declarations = declarations.into_iter().flatten();
        let texts: Vec<_> = declarations
            .map(|declaration| describe_values(&self.attributes[declaration.index()].values))
            .collect();
        texts.join(", or ")
    }

    /// Expects all of the names in `all`. If it is empty, expects any one of the names that
    /// `occurring` collects.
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

    /// The names that every match of the pattern contains: attribute names if `attributes` is true,
    /// and otherwise element names.
    fn required_names(&self, id: PatternId, attributes: bool) -> BTreeSet<String> {
        match self.arena.at(id) {
            Pattern::Nothing | Pattern::Empty => BTreeSet::new(),
            Pattern::Attribute(_) | Pattern::Element(_) => {
                self.name_at(id, attributes).map(String::from).into_iter().collect()
            }
            Pattern::Sequence(a, b) | Pattern::Interleave(a, b) => {
                &self.required_names(a, attributes) | &self.required_names(b, attributes)
            }
            Pattern::Choice(a, b) => {
                &self.required_names(a, attributes) & &self.required_names(b, attributes)
            }
            Pattern::OneOrMore(inner) => self.required_names(inner, attributes),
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
            Pattern::OneOrMore(inner) => self.occurring(inner, attributes, names),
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

fn describe_values(values: &ValueSet) -> String {
    match values {
        ValueSet::Text => "any text".into(),
        ValueSet::Not(words) => format!("any text except {}", words.join(", ")),
        ValueSet::OneOf(words, datatypes) => {
            let datatypes = datatypes.iter().map(|datatype| datatype.description());
            let all: Vec<_> = datatypes.chain(words.iter().map(String::as_str)).collect();
            match all.as_slice() {
                [one] => (*one).to_string(),
                several => format!("one of {}", several.join(", ")),
            }
        }
    }
}
