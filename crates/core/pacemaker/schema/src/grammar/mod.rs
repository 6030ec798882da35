//! A schema version as a lazily built automaton.
//!
//! A state is the pattern that the rest of an element must match. Each attribute or child leads to
//! a new pattern (Brzozowski derivatives, as James Clark applied them to RELAX NG). Patterns are
//! interned and each transition is cached, so validating an element is mostly table lookups.

mod build;
mod explain;
mod pattern;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use crate::datatype::{Datatype, collapse_space};
use crate::description::{ValueSet, definitions};
use crate::{VERSIONS, Version};
use pattern::{Arena, AttributeId, PatternId};

pub(crate) use explain::Expected;

/// An element definition. The same name can have different definitions under different parents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ElementId(u32);

/// The pattern that the rest of an element must match.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct State(PatternId);

#[derive(Clone, Debug)]
struct Element {
    name: String,
    body: PatternId,
    /// Whether the element may contain anything, so that its content is not validated.
    is_open: bool,
    /// The declarations of each attribute. Several of one name differ in their values.
    attributes: BTreeMap<String, Vec<AttributeId>>,
    children: BTreeMap<String, ElementId>,
}

#[derive(Clone, Debug)]
struct Attribute {
    name: String,
    values: ValueSet,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    /// An attribute, identified by its first declaration, with a bit for each declaration that
    /// accepts its value.
    Attribute(AttributeId, u32),
    /// The end of the start tag.
    Close,
    Child(ElementId),
}

/// Why an attribute is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AttributeError {
    /// The element does not allow it at all.
    Unknown,
    /// No declaration accepts its value.
    Value,
    /// It conflicts with the attributes before it.
    Combination,
}

/// The compiled grammar of one schema version, with its cache of transitions.
#[derive(Clone, Debug)]
pub(crate) struct Grammar {
    arena: Arena,
    elements: Arc<[Element]>,
    attributes: Arc<[Attribute]>,
    steps: BTreeMap<(PatternId, Step), PatternId>,
    root: ElementId,
}

impl Grammar {
    /// Returns the grammar of a version. Each known version is compiled only once in a process,
    /// because compiling costs more than most validations.
    pub(crate) fn new(version: Version) -> Self {
        static COMPILED: [OnceLock<Grammar>; VERSIONS.len()] = [const { OnceLock::new() }; _];
        let compile = || build::build(&definitions(version));
        match VERSIONS.binary_search(&version) {
            Ok(index) => COMPILED[index].get_or_init(compile).clone(),
            Err(_) => compile(),
        }
    }

    /// The definition of the root element.
    pub(crate) fn root(&self) -> ElementId {
        self.root
    }

    pub(crate) fn name(&self, element: ElementId) -> &str {
        &self.element(element).name
    }

    /// Whether an element may contain anything.
    pub(crate) fn is_open(&self, element: ElementId) -> bool {
        self.element(element).is_open
    }

    /// The definition of an element's child with this name.
    pub(crate) fn child(&self, element: ElementId, name: &str) -> Option<ElementId> {
        self.element(element).children.get(name).copied()
    }

    /// Whether an attribute has the type `xs:ID`.
    pub(crate) fn is_id(&self, element: ElementId, attribute: &str) -> bool {
        self.has_datatype(element, attribute, Datatype::Id)
    }

    /// Whether an attribute has the type `xs:IDREF`.
    pub(crate) fn is_reference(&self, element: ElementId, attribute: &str) -> bool {
        self.has_datatype(element, attribute, Datatype::IdRef)
    }

    fn has_datatype(&self, element: ElementId, attribute: &str, datatype: Datatype) -> bool {
        let declarations = self.element(element).attributes.get(attribute);
        let has_type =
            |declaration: &AttributeId| match &self.attributes[declaration.index()].values {
                ValueSet::OneOf(_, datatypes) => datatypes.contains(&datatype),
                ValueSet::Text | ValueSet::Not(_) => false,
            };
        declarations.is_some_and(|declarations| declarations.iter().any(has_type))
    }

    /// The initial state of an element.
    pub(crate) fn begin(&self, element: ElementId) -> State {
        State(self.element(element).body)
    }

    /// The state after an attribute.
    pub(crate) fn attribute(
        &mut self,
        element: ElementId,
        state: State,
        name: &str,
        value: &str,
    ) -> Result<State, AttributeError> {
        let declarations =
            self.element(element).attributes.get(name).ok_or(AttributeError::Unknown)?;
        let accepts = |declaration: &AttributeId| {
            accepts(&self.attributes[declaration.index()].values, value)
        };
        let bits = declarations.iter().enumerate().filter(|(_, declaration)| accepts(declaration));
        let mask = bits.fold(0_u32, |mask, (index, _)| mask | 1 << index);
        if mask == 0 {
            return Err(AttributeError::Value);
        }
        let first = declarations[0];
        let matching = |this: &Self| {
            let declarations = &this.element(element).attributes[name];
            let is_set = |index: usize| mask & (1 << index) != 0;
            declarations.iter().enumerate().filter(|(i, _)| is_set(*i)).map(|(_, k)| *k).collect()
        };
        let next = self.step(state, Step::Attribute(first, mask), |this| {
            let matching: Vec<AttributeId> = matching(this);
            this.arena.after_attribute(state.0, &matching)
        });
        if next == State(PatternId::NOTHING) { Err(AttributeError::Combination) } else { Ok(next) }
    }

    /// The state after the last attribute, or `None` if a required one is missing.
    pub(crate) fn close(&mut self, state: State) -> Option<State> {
        let next = self.step(state, Step::Close, |this| this.arena.without_attributes(state.0));
        (next != State(PatternId::NOTHING)).then_some(next)
    }

    /// The state after a child, or `None` if the child is not allowed there.
    pub(crate) fn after(&mut self, state: State, child: ElementId) -> Option<State> {
        let next =
            self.step(state, Step::Child(child), |this| this.arena.after_child(state.0, child));
        (next != State(PatternId::NOTHING)).then_some(next)
    }

    /// Whether the element is complete in this state.
    pub(crate) fn may_end(&self, state: State) -> bool {
        self.arena.is_nullable(state.0)
    }

    fn step(
        &mut self,
        state: State,
        step: Step,
        compute: impl FnOnce(&mut Self) -> PatternId,
    ) -> State {
        if let Some(known) = self.steps.get(&(state.0, step)) {
            return State(*known);
        }
        let next = compute(self);
        self.steps.insert((state.0, step), next);
        State(next)
    }

    fn element(&self, element: ElementId) -> &Element {
        &self.elements[element.0 as usize]
    }
}

fn accepts(values: &ValueSet, value: &str) -> bool {
    match values {
        ValueSet::Text => true,
        ValueSet::Not(words) => !words.contains(&collapse_space(value)),
        ValueSet::OneOf(words, datatypes) => {
            datatypes.iter().any(|datatype| datatype.accepts(value))
                || words.iter().any(|word| *word == value)
                || words.contains(&collapse_space(value))
        }
    }
}

#[cfg(test)]
mod tests;
