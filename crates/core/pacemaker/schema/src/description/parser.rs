//! Parses `cib.schema` into a syntax tree that still has its version guards and parameters.

use std::collections::BTreeMap;

use super::DescriptionError;
use super::lexer::{LineToken, Token, tokens};
use crate::Version;

/// The inclusive range of schema versions in which a term exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Guard {
    from: Option<Version>,
    to: Option<Version>,
}

impl Guard {
    pub(super) fn holds(self, version: Version) -> bool {
        self.from.is_none_or(|from| from <= version) && self.to.is_none_or(|to| version <= to)
    }

    fn parse(text: &str) -> Option<Self> {
        let (from, to) = text.split_once("..")?;
        let end = |text: &str| match text {
            "" => Some(None),
            text => text.parse().ok().map(Some),
        };
        Some(Self { from: end(from)?, to: end(to)? })
    }
}

/// A term or literal with its optional version guard and its line number.
#[derive(Clone, Debug)]
pub(super) struct Guarded<T> {
    pub(super) guard: Option<Guard>,
    pub(super) inner: T,
    pub(super) line: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Join {
    Sequence,
    Interleave,
    Choice,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Quantifier {
    /// `x?`
    Optional,
    /// `x*`
    ZeroOrMore,
    /// `x+`
    OneOrMore,
}

#[derive(Clone, Debug)]
pub(super) enum Term {
    /// Terms joined by the same operator.
    Joined(Join, Vec<Guarded<Term>>),
    Repeated(Box<Term>, Quantifier),
    Ref(String, Vec<String>),
    Attribute(String, Type),
    Element(String, Box<Term>),
    Empty,
    Anything,
}

#[derive(Clone, Debug)]
pub(super) enum Type {
    Text,
    Named(String),
    Words(Words),
    Not(Words),
}

pub(super) type Words = Vec<Guarded<Word>>;

#[derive(Clone, Debug)]
pub(super) enum Word {
    Literal(String),
    Datatype(String),
}

#[derive(Clone, Debug)]
pub(super) struct Definition {
    pub(super) parameters: Vec<String>,
    pub(super) body: Term,
    pub(super) line: usize,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Description {
    pub(super) definitions: BTreeMap<String, Definition>,
    pub(super) types: BTreeMap<String, Words>,
}

pub(super) fn parse(text: &str) -> Result<Description, DescriptionError> {
    let mut parser = Parser { tokens: tokens(text)?, at: 0 };
    let mut description = Description::default();
    while parser.at < parser.tokens.len() {
        parser.definition(&mut description)?;
    }
    Ok(description)
}

struct Parser {
    tokens: Vec<LineToken>,
    at: usize,
}

impl Parser {
    fn definition(&mut self, description: &mut Description) -> Result<(), DescriptionError> {
        let line = self.line();
        let mut name = self.word()?;
        let is_type = name == "type";
        if is_type {
            name = self.word()?;
        }
        let parameters = self.names()?;
        self.expect('=')?;
        let is_new = if is_type {
            let words = self.words()?;
            description.types.insert(name.clone(), words).is_none()
        } else {
            let body = self.pattern()?;
            let definition = Definition { parameters, body, line };
            description.definitions.insert(name.clone(), definition).is_none()
        };
        if is_new {
            Ok(())
        } else {
            Err(DescriptionError::new(line, format!("{name} is defined twice")))
        }
    }

    /// The optional parameter or argument list `(A, B)` after a name.
    fn names(&mut self) -> Result<Vec<String>, DescriptionError> {
        let mut names = Vec::new();
        if self.take('(') {
            names.push(self.word()?);
            while self.take(',') {
                names.push(self.word()?);
            }
            self.expect(')')?;
        }
        Ok(names)
    }

    fn pattern(&mut self) -> Result<Term, DescriptionError> {
        let mut terms = vec![self.guarded(Self::term)?];
        let mut join = None;
        while let Some(next) = self.join() {
            if *join.get_or_insert(next) != next {
                return Err(self.error("different joins side by side: use parentheses"));
            }
            self.at += 1;
            terms.push(self.guarded(Self::term)?);
        }
        match (join, terms.len()) {
            (None, 1) if terms[0].guard.is_none() => Ok(terms.remove(0).inner),
            (join, _) => Ok(Term::Joined(join.unwrap_or(Join::Sequence), terms)),
        }
    }

    fn join(&self) -> Option<Join> {
        match self.peek()? {
            Token::Symbol(',') => Some(Join::Sequence),
            Token::Symbol('&') => Some(Join::Interleave),
            Token::Symbol('|') => Some(Join::Choice),
            _ => None,
        }
    }

    fn guarded<T>(
        &mut self,
        inner: impl FnOnce(&mut Self) -> Result<T, DescriptionError>,
    ) -> Result<Guarded<T>, DescriptionError> {
        let line = self.line();
        let guard = match self.peek() {
            Some(Token::Guard(text)) => {
                let guard = Guard::parse(text).ok_or_else(|| self.error("odd versions"))?;
                self.at += 1;
                Some(guard)
            }
            _ => None,
        };
        Ok(Guarded { guard, inner: inner(self)?, line })
    }

    fn term(&mut self) -> Result<Term, DescriptionError> {
        let term = self.primary()?;
        let quantifier = match self.peek() {
            Some(Token::Symbol('?')) => Quantifier::Optional,
            Some(Token::Symbol('*')) => Quantifier::ZeroOrMore,
            Some(Token::Symbol('+')) => Quantifier::OneOrMore,
            _ => return Ok(term),
        };
        self.at += 1;
        Ok(Term::Repeated(Box::new(term), quantifier))
    }

    fn primary(&mut self) -> Result<Term, DescriptionError> {
        match self.next()? {
            Token::Attribute(name) => {
                let value_type = if self.take(':') { self.attribute_type()? } else { Type::Text };
                Ok(Term::Attribute(name, value_type))
            }
            Token::Symbol('(') => {
                let inner = self.pattern()?;
                self.expect(')')?;
                Ok(inner)
            }
            Token::Word(word) => match word.as_str() {
                "element" => {
                    let name = self.word()?;
                    self.expect('{')?;
                    let inner = self.pattern()?;
                    self.expect('}')?;
                    Ok(Term::Element(name, Box::new(inner)))
                }
                "empty" => Ok(Term::Empty),
                "anything" => Ok(Term::Anything),
                _ => Ok(Term::Ref(word, self.names()?)),
            },
            _ => {
                self.at -= 1;
                Err(self.error("a pattern is missing"))
            }
        }
    }

    fn attribute_type(&mut self) -> Result<Type, DescriptionError> {
        if self.peek() == Some(&Token::Symbol('(')) {
            return Ok(Type::Words(self.words()?));
        }
        match self.word()? {
            not if not == "not" => Ok(Type::Not(self.words()?)),
            name => Ok(Type::Named(name)),
        }
    }

    fn words(&mut self) -> Result<Words, DescriptionError> {
        self.expect('(')?;
        let mut words = vec![self.guarded(Self::literal)?];
        while self.take('|') {
            words.push(self.guarded(Self::literal)?);
        }
        self.expect(')')?;
        Ok(words)
    }

    fn literal(&mut self) -> Result<Word, DescriptionError> {
        match self.next()? {
            Token::Word(word) => Ok(Word::Literal(word)),
            Token::Datatype(name) => Ok(Word::Datatype(name)),
            _ => {
                self.at -= 1;
                Err(self.error("a word is missing"))
            }
        }
    }

    fn peek(&self) -> Option<&Token> {
        self.tokens.get(self.at).map(|(token, _)| token)
    }

    fn next(&mut self) -> Result<Token, DescriptionError> {
        let token = self.peek().cloned().ok_or_else(|| self.error("it ends too early"))?;
        self.at += 1;
        Ok(token)
    }

    fn take(&mut self, symbol: char) -> bool {
        let found = self.peek() == Some(&Token::Symbol(symbol));
        self.at += usize::from(found);
        found
    }

    fn expect(&mut self, symbol: char) -> Result<(), DescriptionError> {
        if self.take(symbol) { Ok(()) } else { Err(self.error(format!("{symbol:?} is missing"))) }
    }

    fn word(&mut self) -> Result<String, DescriptionError> {
        match self.next()? {
            Token::Word(word) => Ok(word),
            _ => {
                self.at -= 1;
                Err(self.error("a name is missing"))
            }
        }
    }

    fn line(&self) -> usize {
        let at = self.at.min(self.tokens.len().saturating_sub(1));
        self.tokens.get(at).map_or(0, |(_, line)| *line)
    }

    fn error(&self, reason: impl Into<String>) -> DescriptionError {
        DescriptionError::new(self.line(), reason)
    }
}
