//! From the definitions of a version to the compiled language.

use std::collections::BTreeMap;

use super::pattern::{Arena, AttributeId, Pattern as Compiled, PatternId};
use super::{Attribute, Element, ElementId, Grammar};
use crate::description::{Language, Pattern, Values};

/// The most kinds of values that attributes of one name in one element have: a
/// bit for each.
const MOST_KINDS: usize = 32;

pub(super) fn build(language: &Language) -> Grammar {
    let mut builder = Builder {
        language,
        arena: Arena::new(),
        elements: Vec::new(),
        bodies: Vec::new(),
        known: BTreeMap::new(),
        attributes: Vec::new(),
        numbers: BTreeMap::new(),
    };
    let root = builder.compile(&Pattern::Ref("cib".into()));
    // Compiling a body finds elements whose bodies are compiled in turn.
    let mut done = 0;
    while done < builder.bodies.len() {
        builder.complete(done);
        done += 1;
    }
    let Compiled::Element(root) = builder.arena.at(root) else {
        unreachable!("a document is an element");
    };
    Grammar {
        arena: builder.arena,
        elements: builder.elements.into(),
        attributes: builder.attributes.into(),
        steps: BTreeMap::new(),
        root,
    }
}

struct Builder<'a> {
    language: &'a Language,
    arena: Arena,
    elements: Vec<Element>,
    /// The description of each element's body.
    bodies: Vec<Pattern>,
    known: BTreeMap<(String, Pattern), ElementId>,
    attributes: Vec<Attribute>,
    numbers: BTreeMap<(String, Values), AttributeId>,
}

impl Builder<'_> {
    fn complete(&mut self, index: usize) {
        let description = self.bodies[index].clone();
        let is_open = description == Pattern::Anything;
        let body = if is_open { PatternId::EMPTY } else { self.compile(&description) };
        let (mut attributes, mut children) = (BTreeMap::new(), BTreeMap::new());
        self.collect(body, &mut attributes, &mut children);
        let element = &mut self.elements[index];
        (element.body, element.is_open) = (body, is_open);
        (element.attributes, element.children) = (attributes, children);
    }

    fn compile(&mut self, pattern: &Pattern) -> PatternId {
        match pattern {
            Pattern::Empty => PatternId::EMPTY,
            Pattern::Anything => unreachable!("anything is the whole body of an element"),
            Pattern::Ref(name) => {
                let language = self.language;
                self.compile(&language[name])
            }
            Pattern::Attribute(name, values) => {
                let id = self.attribute(name, values);
                self.arena.attribute(id)
            }
            Pattern::Element(name, body) => {
                let id = self.element(name, body);
                self.arena.element(id)
            }
            Pattern::Sequence(parts) => self.fold(parts, PatternId::EMPTY, Arena::sequence),
            Pattern::Interleave(parts) => self.fold(parts, PatternId::EMPTY, Arena::interleave),
            Pattern::Choice(parts) => self.fold(parts, PatternId::NOTHING, Arena::choice),
            Pattern::Optional(inner) => {
                let inner = self.compile(inner);
                self.arena.optional(inner)
            }
            Pattern::Any(inner) => {
                let inner = self.compile(inner);
                let some = self.arena.at_least_one(inner);
                self.arena.optional(some)
            }
            Pattern::AtLeastOne(inner) => {
                let inner = self.compile(inner);
                self.arena.at_least_one(inner)
            }
        }
    }

    fn fold(
        &mut self,
        parts: &[Pattern],
        neutral: PatternId,
        join: fn(&mut Arena, PatternId, PatternId) -> PatternId,
    ) -> PatternId {
        let parts: Vec<_> = parts.iter().map(|part| self.compile(part)).collect();
        parts.into_iter().rev().fold(neutral, |rest, part| join(&mut self.arena, part, rest))
    }

    fn attribute(&mut self, name: &str, values: &Values) -> AttributeId {
        let next = AttributeId::new(self.attributes.len());
        let id = *self.numbers.entry((name.into(), values.clone())).or_insert(next);
        if id == next {
            self.attributes.push(Attribute { name: name.into(), values: values.clone() });
        }
        id
    }

    fn element(&mut self, name: &str, body: &Pattern) -> ElementId {
        let next = ElementId(u32::try_from(self.elements.len()).expect("the language is small"));
        let id = *self.known.entry((name.into(), body.clone())).or_insert(next);
        if id == next {
            self.bodies.push(body.clone());
            self.elements.push(Element {
                name: name.into(),
                body: PatternId::NOTHING,
                is_open: false,
                attributes: BTreeMap::new(),
                children: BTreeMap::new(),
            });
        }
        id
    }

    /// What occurs in a body, not looking into its children.
    fn collect(
        &self,
        id: PatternId,
        attributes: &mut BTreeMap<String, Vec<AttributeId>>,
        children: &mut BTreeMap<String, ElementId>,
    ) {
        match self.arena.at(id) {
            Compiled::Nothing | Compiled::Empty => {}
            Compiled::Attribute(attribute) => {
                let name = &self.attributes[attribute.index()].name;
                let kinds = attributes.entry(name.clone()).or_default();
                if !kinds.contains(&attribute) {
                    kinds.push(attribute);
                }
                assert!(kinds.len() <= MOST_KINDS, "{name} has too many kinds of values");
            }
            Compiled::Element(element) => {
                let name = &self.elements[element.0 as usize].name;
                let other = children.insert(name.clone(), element);
                // What a child may hold is to depend on its name alone.
                assert!(other.is_none_or(|other| other == element), "{name} is ambiguous");
            }
            Compiled::Sequence(a, b) | Compiled::Interleave(a, b) | Compiled::Choice(a, b) => {
                self.collect(a, attributes, children);
                self.collect(b, attributes, children);
            }
            Compiled::AtLeastOne(inner) => self.collect(inner, attributes, children),
        }
    }
}
