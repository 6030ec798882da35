//! What the description says of one version.

use std::collections::{BTreeMap, BTreeSet};

use super::parser::{Definition, Description, Guarded, Join, Term, Type, Word, Words};
use super::{Language, Mistake, Pattern, Values};
use crate::Version;
use crate::datatype::Datatype;

/// Where a document begins.
const START: &str = "cib";

pub(super) fn resolve(description: &Description, version: Version) -> Result<Language, Mistake> {
    let mut resolver =
        Resolver { description, version, done: Language::new(), begun: BTreeSet::new() };
    resolver.reference(START, &[], 0)?;
    Ok(resolver.done)
}

/// What the parameters of the definition at hand stand for.
type Arguments = BTreeMap<String, String>;

struct Resolver<'a> {
    description: &'a Description,
    version: Version,
    done: Language,
    begun: BTreeSet<String>,
}

impl Resolver<'_> {
    /// Makes the definition for these arguments, if it was not made yet, and
    /// gives its name.
    fn reference(&mut self, name: &str, given: &[String], line: usize) -> Result<String, Mistake> {
        let full = std::iter::once(name).chain(given.iter().map(String::as_str));
        let full = full.collect::<Vec<_>>().join(".");
        if !self.begun.insert(full.clone()) {
            return Ok(full);
        }
        let definition = self.description.definitions.get(name);
        let definition = definition
            .filter(|definition| definition.parameters.len() == given.len())
            .ok_or_else(|| Mistake::new(line, format!("{full} is not defined")))?;
        let arguments = arguments(definition, given);
        let pattern = self.term(&definition.body, &arguments, definition.line)?;
        self.done.insert(full.clone(), pattern);
        Ok(full)
    }

    fn term(&mut self, term: &Term, args: &Arguments, line: usize) -> Result<Pattern, Mistake> {
        Ok(match term {
            Term::Empty => Pattern::Empty,
            Term::Anything => Pattern::Anything,
            Term::Ref(name, given) => {
                let meant = |name: &String| args.get(name).unwrap_or(name).clone();
                let given: Vec<String> = given.iter().map(meant).collect();
                Pattern::Ref(self.reference(&meant(name), &given, line)?)
            }
            Term::Attribute(name, of) => Pattern::Attribute(name.clone(), self.values(of, line)?),
            Term::Element(name, inner) => {
                Pattern::Element(name.clone(), Box::new(self.term(inner, args, line)?))
            }
            Term::Repeated(inner, sign) => {
                let inner = Box::new(self.term(inner, args, line)?);
                match sign {
                    '?' => Pattern::Optional(inner),
                    '*' => Pattern::Any(inner),
                    _ => Pattern::AtLeastOne(inner),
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
    ) -> Result<Pattern, Mistake> {
        let mut parts = Vec::new();
        for term in terms {
            if term.guard.is_none_or(|guard| guard.holds(self.version)) {
                parts.push(self.term(&term.inner, args, term.line)?);
            }
        }
        let line = terms.first().map_or(0, |term| term.line);
        Ok(match (join, parts.len()) {
            (Join::Choice, 0) => return Err(Mistake::new(line, "nothing is left to choose")),
            (_, 0) => Pattern::Empty,
            (_, 1) => parts.remove(0),
            (Join::Sequence, _) => Pattern::Sequence(parts),
            (Join::Interleave, _) => Pattern::Interleave(parts),
            (Join::Choice, _) => Pattern::Choice(parts),
        })
    }

    fn values(&self, of: &Type, line: usize) -> Result<Values, Mistake> {
        match of {
            Type::Text => Ok(Values::Text),
            Type::Not(words) => Ok(Values::Not(self.words(words)?.0)),
            Type::Words(words) => {
                self.words(words).map(|(words, types)| Values::OneOf(words, types))
            }
            Type::Named(name) => match (self.description.types.get(name), Datatype::named(name)) {
                (Some(words), _) => self.values(&Type::Words(words.clone()), line),
                (None, Some(datatype)) => Ok(Values::OneOf(Vec::new(), vec![datatype])),
                (None, None) => Err(Mistake::new(line, format!("{name} is not a type"))),
            },
        }
    }

    fn words(&self, words: &Words) -> Result<(Vec<String>, Vec<Datatype>), Mistake> {
        let (mut literals, mut datatypes) = (Vec::new(), Vec::new());
        let is_there = |word: &&Guarded<Word>| word.guard.is_none_or(|g| g.holds(self.version));
        for word in words.iter().filter(is_there) {
            match &word.inner {
                Word::Literal(literal) => literals.push(literal.clone()),
                Word::Datatype(name) => {
                    let unknown = || Mistake::new(word.line, format!("{name} is not a type"));
                    datatypes.push(Datatype::named(name).ok_or_else(unknown)?);
                }
            }
        }
        Ok((literals, datatypes))
    }
}

fn arguments(definition: &Definition, given: &[String]) -> Arguments {
    definition.parameters.iter().cloned().zip(given.iter().cloned()).collect()
}
