//! Compiles the definitions of a schema version into a [`Grammar`].

use std::collections::BTreeMap;

use super::pattern::{Arena, AttributeId, Pattern as Compiled, PatternId};
use super::{Attribute, Element, ElementId, Grammar};
use crate::description::{Definitions, Pattern, ValueSet};

/// The limit of declarations of one attribute in an element, which may differ in their values.
/// `Step::Attribute` has one bit for each declaration.
const MAX_DECLARATIONS: usize = 32;

pub(super) fn build(definitions: &Definitions) -> Grammar {
    let mut builder = Builder {
        definitions,
        arena: Arena::new(),
        elements: Vec::new(),
        bodies: Vec::new(),
        element_ids: BTreeMap::new(),
        attributes: Vec::new(),
        attribute_ids: BTreeMap::new(),
    };
    let root = builder.compile(&Pattern::Ref("cib".into()));
    // Compiling an element's body discovers further elements, which are compiled in turn.
    let mut done = 0;
    while done < builder.bodies.len() {
        builder.compile_body(done);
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
    definitions: &'a Definitions,
    arena: Arena,
    elements: Vec<Element>,
    /// The uncompiled body of each element.
    bodies: Vec<Pattern>,
    element_ids: BTreeMap<(String, Pattern), ElementId>,
    attributes: Vec<Attribute>,
    attribute_ids: BTreeMap<(String, ValueSet), AttributeId>,
}

impl Builder<'_> {
    fn compile_body(&mut self, index: usize) {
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
                let definitions = self.definitions;
                self.compile(&definitions[name])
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
            Pattern::ZeroOrMore(inner) => {
                let inner = self.compile(inner);
                let some = self.arena.one_or_more(inner);
                self.arena.optional(some)
            }
            Pattern::OneOrMore(inner) => {
                let inner = self.compile(inner);
                self.arena.one_or_more(inner)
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

    fn attribute(&mut self, name: &str, values: &ValueSet) -> AttributeId {
        let next = AttributeId::new(self.attributes.len());
        let id = *self.attribute_ids.entry((name.into(), values.clone())).or_insert(next);
        if id == next {
            self.attributes.push(Attribute { name: name.into(), values: values.clone() });
        }
        id
    }

    fn element(&mut self, name: &str, body: &Pattern) -> ElementId {
        let next = ElementId(u32::try_from(self.elements.len()).expect("the schema is small"));
        let id = *self.element_ids.entry((name.into(), body.clone())).or_insert(next);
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

    /// Collects the attributes and children that occur in a body, without descending into the
    /// children.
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
                let declarations = attributes.entry(name.clone()).or_default();
                if !declarations.contains(&attribute) {
                    declarations.push(attribute);
                }
                assert!(
                    declarations.len() <= MAX_DECLARATIONS,
                    "{name} has too many kinds of values"
                );
            }
            Compiled::Element(element) => {
                let name = &self.elements[element.0 as usize].name;
                let other = children.insert(name.clone(), element);
                // Incremental validation needs a child's definition to follow from its name alone.
                assert!(other.is_none_or(|other| other == element), "{name} is ambiguous");
            }
            Compiled::Sequence(a, b) | Compiled::Interleave(a, b) | Compiled::Choice(a, b) => {
                self.collect(a, attributes, children);
                self.collect(b, attributes, children);
            }
            Compiled::OneOrMore(inner) => self.collect(inner, attributes, children),
        }
    }
}
