//! Interned patterns and their derivatives.
//!
//! The constructors normalize their operands, so that equivalent patterns get the same ID and the
//! number of states stays finite.

use std::collections::{BTreeMap, BTreeSet};

use super::ElementId;

/// An interned pattern. Equal patterns have equal IDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PatternId(u32);

impl PatternId {
    /// Matches no input at all (RELAX NG's `notAllowed`).
    pub(super) const NOTHING: Self = Self(0);
    /// Matches only empty input.
    pub(super) const EMPTY: Self = Self(1);
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct AttributeId(u32);

impl AttributeId {
    pub(super) fn new(index: usize) -> Self {
        Self(u32::try_from(index).expect("the schema is small"))
    }

    pub(super) fn index(self) -> usize {
        self.0 as usize
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Pattern {
    Nothing,
    Empty,
    Attribute(AttributeId),
    Element(ElementId),
    Sequence(PatternId, PatternId),
    Interleave(PatternId, PatternId),
    Choice(PatternId, PatternId),
    OneOrMore(PatternId),
}

#[derive(Clone, Debug)]
pub(super) struct Arena {
    patterns: Vec<Pattern>,
    nullable: Vec<bool>,
    ids: BTreeMap<Pattern, PatternId>,
}

impl Arena {
    pub(super) fn new() -> Self {
        let mut arena = Self { patterns: Vec::new(), nullable: Vec::new(), ids: BTreeMap::new() };
        arena.intern(Pattern::Nothing);
        arena.intern(Pattern::Empty);
        arena
    }

    pub(super) fn at(&self, id: PatternId) -> Pattern {
        self.patterns[id.0 as usize]
    }

    /// Whether the pattern matches empty input.
    pub(super) fn is_nullable(&self, id: PatternId) -> bool {
        self.nullable[id.0 as usize]
    }

    fn intern(&mut self, pattern: Pattern) -> PatternId {
        if let Some(id) = self.ids.get(&pattern) {
            return *id;
        }
        let id = PatternId(u32::try_from(self.patterns.len()).expect("patterns are few"));
        self.nullable.push(match pattern {
            Pattern::Empty => true,
            Pattern::Nothing | Pattern::Attribute(_) | Pattern::Element(_) => false,
            Pattern::Sequence(a, b) | Pattern::Interleave(a, b) => {
                self.is_nullable(a) && self.is_nullable(b)
            }
            Pattern::Choice(a, b) => self.is_nullable(a) || self.is_nullable(b),
            Pattern::OneOrMore(inner) => self.is_nullable(inner),
        });
        self.patterns.push(pattern);
        self.ids.insert(pattern, id);
        id
    }

    pub(super) fn attribute(&mut self, id: AttributeId) -> PatternId {
        self.intern(Pattern::Attribute(id))
    }

    pub(super) fn element(&mut self, id: ElementId) -> PatternId {
        self.intern(Pattern::Element(id))
    }

    pub(super) fn sequence(&mut self, a: PatternId, b: PatternId) -> PatternId {
        match (a, b) {
            (PatternId::NOTHING, _) | (_, PatternId::NOTHING) => PatternId::NOTHING,
            (PatternId::EMPTY, other) | (other, PatternId::EMPTY) => other,
            (a, b) => match self.at(a) {
                // Nest to the right, so that equal sequences get the same ID.
                Pattern::Sequence(first, second) => {
                    let rest = self.sequence(second, b);
                    self.sequence(first, rest)
                }
                _ => self.intern(Pattern::Sequence(a, b)),
            },
        }
    }

    pub(super) fn interleave(&mut self, a: PatternId, b: PatternId) -> PatternId {
        if a == PatternId::NOTHING || b == PatternId::NOTHING {
            return PatternId::NOTHING;
        }
        let mut parts = Vec::new();
        self.parts_of_interleave(a, &mut parts);
        self.parts_of_interleave(b, &mut parts);
        parts.sort_unstable();
        let mut parts = parts.into_iter().rev();
        let last = parts.next().unwrap_or(PatternId::EMPTY);
        parts.fold(last, |rest, part| self.intern(Pattern::Interleave(part, rest)))
    }

    fn parts_of_interleave(&self, id: PatternId, parts: &mut Vec<PatternId>) {
        match self.at(id) {
            Pattern::Empty => {}
            Pattern::Interleave(a, b) => {
                self.parts_of_interleave(a, parts);
                self.parts_of_interleave(b, parts);
            }
            _ => parts.push(id),
        }
    }

    pub(super) fn choice(&mut self, a: PatternId, b: PatternId) -> PatternId {
        let mut parts = BTreeSet::new();
        self.parts_of_choice(a, &mut parts);
        self.parts_of_choice(b, &mut parts);
        let mut parts = parts.into_iter().rev();
        let last = parts.next().unwrap_or(PatternId::NOTHING);
        parts.fold(last, |rest, part| self.intern(Pattern::Choice(part, rest)))
    }

    fn parts_of_choice(&self, id: PatternId, parts: &mut BTreeSet<PatternId>) {
        match self.at(id) {
            Pattern::Nothing => {}
            Pattern::Choice(a, b) => {
                self.parts_of_choice(a, parts);
                self.parts_of_choice(b, parts);
            }
            _ => {
                parts.insert(id);
            }
        }
    }

    pub(super) fn one_or_more(&mut self, inner: PatternId) -> PatternId {
        match self.at(inner) {
            Pattern::Nothing | Pattern::Empty | Pattern::OneOrMore(_) => inner,
            _ => self.intern(Pattern::OneOrMore(inner)),
        }
    }

    pub(super) fn optional(&mut self, inner: PatternId) -> PatternId {
        self.choice(inner, PatternId::EMPTY)
    }

    /// The derivative for an attribute that matches any of these declarations. Attributes are
    /// unordered, so it may match either half of a sequence.
    pub(super) fn after_attribute(&mut self, id: PatternId, any_of: &[AttributeId]) -> PatternId {
        match self.at(id) {
            Pattern::Nothing | Pattern::Empty | Pattern::Element(_) => PatternId::NOTHING,
            Pattern::Attribute(attribute) => {
                if any_of.contains(&attribute) {
                    PatternId::EMPTY
                } else {
                    PatternId::NOTHING
                }
            }
            Pattern::Choice(a, b) => {
                let (a, b) = (self.after_attribute(a, any_of), self.after_attribute(b, any_of));
                self.choice(a, b)
            }
            Pattern::Sequence(a, b) => {
                let (left, right) =
                    (self.after_attribute(a, any_of), self.after_attribute(b, any_of));
                let (left, right) = (self.sequence(left, b), self.sequence(a, right));
                self.choice(left, right)
            }
            Pattern::Interleave(a, b) => {
                let (left, right) =
                    (self.after_attribute(a, any_of), self.after_attribute(b, any_of));
                let (left, right) = (self.interleave(left, b), self.interleave(a, right));
                self.choice(left, right)
            }
            Pattern::OneOrMore(inner) => {
                let first = self.after_attribute(inner, any_of);
                let more = self.optional(id);
                self.sequence(first, more)
            }
        }
    }

    /// The derivative for the end of the start tag, after which no attribute can match.
    pub(super) fn without_attributes(&mut self, id: PatternId) -> PatternId {
        match self.at(id) {
            Pattern::Nothing | Pattern::Empty | Pattern::Element(_) => id,
            Pattern::Attribute(_) => PatternId::NOTHING,
            Pattern::Choice(a, b) => {
                let (a, b) = (self.without_attributes(a), self.without_attributes(b));
                self.choice(a, b)
            }
            Pattern::Sequence(a, b) => {
                let (a, b) = (self.without_attributes(a), self.without_attributes(b));
                self.sequence(a, b)
            }
            Pattern::Interleave(a, b) => {
                let (a, b) = (self.without_attributes(a), self.without_attributes(b));
                self.interleave(a, b)
            }
            Pattern::OneOrMore(inner) => {
                let inner = self.without_attributes(inner);
                self.one_or_more(inner)
            }
        }
    }

    /// The derivative for a child element.
    pub(super) fn after_child(&mut self, id: PatternId, child: ElementId) -> PatternId {
        match self.at(id) {
            Pattern::Nothing | Pattern::Empty | Pattern::Attribute(_) => PatternId::NOTHING,
            Pattern::Element(element) => {
                if element == child {
                    PatternId::EMPTY
                } else {
                    PatternId::NOTHING
                }
            }
            Pattern::Choice(a, b) => {
                let (a, b) = (self.after_child(a, child), self.after_child(b, child));
                self.choice(a, b)
            }
            Pattern::Sequence(a, b) => {
                let first = self.after_child(a, child);
                let in_first = self.sequence(first, b);
                if !self.is_nullable(a) {
                    return in_first;
                }
                let in_second = self.after_child(b, child);
                self.choice(in_first, in_second)
            }
            Pattern::Interleave(a, b) => {
                let (left, right) = (self.after_child(a, child), self.after_child(b, child));
                let (left, right) = (self.interleave(left, b), self.interleave(a, right));
                self.choice(left, right)
            }
            Pattern::OneOrMore(inner) => {
                let first = self.after_child(inner, child);
                let more = self.optional(id);
                self.sequence(first, more)
            }
        }
    }
}
