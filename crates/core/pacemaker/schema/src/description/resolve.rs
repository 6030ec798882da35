//! Resolves the parsed description into the definitions of one schema version.

use std::collections::{BTreeMap, BTreeSet};

use super::parser::{Definition, Description, Guarded, Join, Quantifier, Term, Type, Word, Words};
use super::{Definitions, DescriptionError, Pattern, ValueSet};
use crate::Version;
use crate::datatype::Datatype;

/// The name of the start pattern.
const START: &str = "cib";

pub(super) fn resolve(
    description: &Description,
    version: Version,
) -> Result<Definitions, DescriptionError> {
    let mut resolver =
        Resolver { description, version, resolved: Definitions::new(), started: BTreeSet::new() };
    resolver.reference(START, &[], 0)?;
    Ok(resolver.resolved)
}

/// The argument for each parameter of the definition that is being resolved.
type Arguments = BTreeMap<String, String>;

struct Resolver<'a> {
    description: &'a Description,
    version: Version,
    resolved: Definitions,
    /// The instances that are finished or in progress, so that recursive definitions terminate.
    started: BTreeSet<String>,
}

impl Resolver<'_> {
    /// Instantiates a definition for these arguments, unless that has been done, and returns the
    /// instance's name, such as `nvset.nv-rule.pair`.
    fn reference(
        &mut self,
        name: &str,
        actual: &[String],
        line: usize,
    ) -> Result<String, DescriptionError> {
        let instance = std::iter::once(name).chain(actual.iter().map(String::as_str));
        let instance = instance.collect::<Vec<_>>().join(".");
        if !self.started.insert(instance.clone()) {
            return Ok(instance);
        }
        let definition = self.description.definitions.get(name);
        let definition = definition
            .filter(|definition| definition.parameters.len() == actual.len())
            .ok_or_else(|| DescriptionError::new(line, format!("{instance} is not defined")))?;
        let arguments = arguments(definition, actual);
        let pattern = self.term(&definition.body, &arguments, definition.line)?;
        self.resolved.insert(instance.clone(), pattern);
        Ok(instance)
    }

    fn term(
        &mut self,
        term: &Term,
        args: &Arguments,
        line: usize,
    ) -> Result<Pattern, DescriptionError> {
        Ok(match term {
            Term::Empty => Pattern::Empty,
            Term::Anything => Pattern::Anything,
            Term::Ref(name, actual) => {
                let substitute = |name: &String| args.get(name).unwrap_or(name).clone();
                let actual: Vec<String> = actual.iter().map(substitute).collect();
                Pattern::Ref(self.reference(&substitute(name), &actual, line)?)
            }
            Term::Attribute(name, value_type) => {
                Pattern::Attribute(name.clone(), self.values(value_type, line)?)
            }
            Term::Element(name, inner) => {
                Pattern::Element(name.clone(), Box::new(self.term(inner, args, line)?))
            }
            Term::Repeated(inner, quantifier) => {
                let inner = Box::new(self.term(inner, args, line)?);
                match quantifier {
                    Quantifier::Optional => Pattern::Optional(inner),
                    Quantifier::ZeroOrMore => Pattern::ZeroOrMore(inner),
                    Quantifier::OneOrMore => Pattern::OneOrMore(inner),
                }
            }
            Term::Joined(join, terms) => self.joined(*join, terms, args)?,
        })
    }

    fn joined(
        &mut self,
        join: Join,
        terms: &[Guarded<Term>],
        args: &Arguments,
    ) -> Result<Pattern, DescriptionError> {
        let mut parts = Vec::new();
        for term in terms {
            if term.guard.is_none_or(|guard| guard.holds(self.version)) {
                parts.push(self.term(&term.inner, args, term.line)?);
            }
        }
        let line = terms.first().map_or(0, |term| term.line);
        Ok(match (join, parts.len()) {
            (Join::Choice, 0) => {
                return Err(DescriptionError::new(line, "nothing is left to choose"));
            }
            (_, 0) => Pattern::Empty,
            (_, 1) => parts.remove(0),
            (Join::Sequence, _) => Pattern::Sequence(parts),
            (Join::Interleave, _) => Pattern::Interleave(parts),
            (Join::Choice, _) => Pattern::Choice(parts),
        })
    }

    fn values(&self, value_type: &Type, line: usize) -> Result<ValueSet, DescriptionError> {
        match value_type {
            Type::Text => Ok(ValueSet::Text),
            Type::Not(words) => Ok(ValueSet::Not(self.words(words)?.0)),
            Type::Words(words) => {
                self.words(words).map(|(words, types)| ValueSet::OneOf(words, types))
            }
            Type::Named(name) => match (self.description.types.get(name), Datatype::named(name)) {
                (Some(words), _) => self.values(&Type::Words(words.clone()), line),
                (None, Some(datatype)) => Ok(ValueSet::OneOf(Vec::new(), vec![datatype])),
                (None, None) => Err(DescriptionError::new(line, format!("{name} is not a type"))),
            },
        }
    }

    fn words(&self, words: &Words) -> Result<(Vec<String>, Vec<Datatype>), DescriptionError> {
        let (mut literals, mut datatypes) = (Vec::new(), Vec::new());
        let applies = |word: &&Guarded<Word>| word.guard.is_none_or(|g| g.holds(self.version));
        for word in words.iter().filter(applies) {
            match &word.inner {
                Word::Literal(literal) => literals.push(literal.clone()),
                Word::Datatype(name) => {
                    let unknown =
                        || DescriptionError::new(word.line, format!("{name} is not a type"));
                    datatypes.push(Datatype::named(name).ok_or_else(unknown)?);
                }
            }
        }
        Ok((literals, datatypes))
    }
}

fn arguments(definition: &Definition, actual: &[String]) -> Arguments {
    definition.parameters.iter().cloned().zip(actual.iter().cloned()).collect()
}
