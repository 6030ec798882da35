//! The language of a version as states: what may still come in an element.
//!
//! A state is a pattern, and each attribute or child leads to the pattern of
//! what may follow (Brzozowski's derivatives, as James Clark applied them to
//! RELAX NG). Equal patterns are one number, and each step is computed once,
//! so that checking an element is a walk through a table that fills itself.

mod build;
mod explain;
mod pattern;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use crate::datatype::{Datatype, as_word};
use crate::description::{Values, language};
use crate::{VERSIONS, Version};
use pattern::{Arena, AttributeId, PatternId};

pub(crate) use explain::Expected;

/// An element of the language: a name at a place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ElementId(u32);

/// What may still come in an element.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct State(PatternId);

#[derive(Clone, Debug)]
struct Element {
    name: String,
    body: PatternId,
    /// Whether it may hold anything, which nobody looks at then.
    is_open: bool,
    /// Attributes of the body by name: those of one name differ in values.
    attributes: BTreeMap<String, Vec<AttributeId>>,
    /// Children of the body by name.
    children: BTreeMap<String, ElementId>,
}

#[derive(Clone, Debug)]
struct Attribute {
    name: String,
    values: Values,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    /// One attribute; a bit for each of its kinds of values that admits it.
    Attribute(AttributeId, u32),
    /// No more attributes.
    Close,
    Child(ElementId),
}

/// Why an attribute is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refused {
    /// The element never has it.
    Unknown,
    /// Its value is of none of the kinds that it may have.
    Value,
    /// Not together with what was there before it.
    Combination,
}

/// The language of one version, compiled.
#[derive(Clone, Debug)]
pub(crate) struct Grammar {
    arena: Arena,
    elements: Arc<[Element]>,
    attributes: Arc<[Attribute]>,
    steps: BTreeMap<(PatternId, Step), PatternId>,
    root: ElementId,
}

impl Grammar {
    /// Each version is compiled once in a process, because that costs more than most validations.
    pub(crate) fn new(version: Version) -> Self {
        static COMPILED: [OnceLock<Grammar>; VERSIONS.len()] = [const { OnceLock::new() }; _];
        let compile = || build::build(&language(version));
        match VERSIONS.binary_search(&version) {
            Ok(index) => COMPILED[index].get_or_init(compile).clone(),
            Err(_) => compile(),
        }
    }

    /// The element that a document begins with.
    pub(crate) fn root(&self) -> ElementId {
        self.root
    }

    pub(crate) fn name(&self, element: ElementId) -> &str {
        &self.element(element).name
    }

    /// Whether an element may hold anything.
    pub(crate) fn is_open(&self, element: ElementId) -> bool {
        self.element(element).is_open
    }

    /// The child of an element that has a name.
    pub(crate) fn child(&self, element: ElementId, name: &str) -> Option<ElementId> {
        self.element(element).children.get(name).copied()
    }

    /// Whether an attribute of an element is a name that no other may have.
    pub(crate) fn is_id(&self, element: ElementId, attribute: &str) -> bool {
        self.may_be(element, attribute, Datatype::Id)
    }

    /// Whether an attribute of an element is a name that some element must have.
    pub(crate) fn is_reference(&self, element: ElementId, attribute: &str) -> bool {
        self.may_be(element, attribute, Datatype::IdRef)
    }

    fn may_be(&self, element: ElementId, attribute: &str, datatype: Datatype) -> bool {
        let kinds = self.element(element).attributes.get(attribute);
        let is_so = |kind: &AttributeId| match &self.attributes[kind.index()].values {
            Values::OneOf(_, datatypes) => datatypes.contains(&datatype),
            Values::Text | Values::Not(_) => false,
        };
        kinds.is_some_and(|kinds| kinds.iter().any(is_so))
    }

    /// The state of an element of which nothing was seen yet.
    pub(crate) fn begin(&self, element: ElementId) -> State {
        State(self.element(element).body)
    }

    /// The state behind an attribute.
    pub(crate) fn attribute(
        &mut self,
        element: ElementId,
        state: State,
        name: &str,
        value: &str,
    ) -> Result<State, Refused> {
        let kinds = self.element(element).attributes.get(name).ok_or(Refused::Unknown)?;
        let admits = |kind: &AttributeId| admits(&self.attributes[kind.index()].values, value);
        let bits = kinds.iter().enumerate().filter(|(_, kind)| admits(kind));
        let mask = bits.fold(0_u32, |mask, (index, _)| mask | 1 << index);
        if mask == 0 {
            return Err(Refused::Value);
        }
        let first = kinds[0];
        let matching = |this: &Self| {
            let kinds = &this.element(element).attributes[name];
            let is_set = |index: usize| mask & (1 << index) != 0;
            kinds.iter().enumerate().filter(|(i, _)| is_set(*i)).map(|(_, k)| *k).collect()
        };
        let next = self.step(state, Step::Attribute(first, mask), |this| {
            let matching: Vec<AttributeId> = matching(this);
            this.arena.after_attribute(state.0, &matching)
        });
        if next == State(PatternId::NOTHING) { Err(Refused::Combination) } else { Ok(next) }
    }

    /// The state behind the last attribute; None: one is missing.
    pub(crate) fn close(&mut self, state: State) -> Option<State> {
        let next = self.step(state, Step::Close, |this| this.arena.without_attributes(state.0));
        (next != State(PatternId::NOTHING)).then_some(next)
    }

    /// The state behind a child; None: it may not stand there.
    pub(crate) fn after(&mut self, state: State, child: ElementId) -> Option<State> {
        let next =
            self.step(state, Step::Child(child), |this| this.arena.after_child(state.0, child));
        (next != State(PatternId::NOTHING)).then_some(next)
    }

    /// Whether the element may end here.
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

fn admits(values: &Values, value: &str) -> bool {
    match values {
        Values::Text => true,
        Values::Not(words) => !words.contains(&as_word(value)),
        Values::OneOf(words, datatypes) => {
            datatypes.iter().any(|datatype| datatype.admits(value))
                || words.iter().any(|word| *word == value)
                || words.contains(&as_word(value))
        }
    }
}

#[cfg(test)]
mod tests;
