//! The description as it is written: with guards and parameters.

use std::collections::BTreeMap;

use super::Mistake;
use super::lexer::{Placed, Token, tokens};
use crate::Version;

/// The versions in which something exists, both ends included.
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

/// Something that exists in some versions, and the line that it begins in.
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

#[derive(Clone, Debug)]
pub(super) enum Term {
    /// Terms joined by the same sign.
    Joined(Join, Vec<Guarded<Term>>),
    /// `x?`, `x*`, `x+`
    Repeated(Box<Term>, char),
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

pub(super) fn parse(text: &str) -> Result<Description, Mistake> {
    let mut parser = Parser { tokens: tokens(text)?, at: 0 };
    let mut description = Description::default();
    while parser.at < parser.tokens.len() {
        parser.definition(&mut description)?;
    }
    Ok(description)
}

struct Parser {
    tokens: Vec<Placed>,
    at: usize,
}

impl Parser {
    fn definition(&mut self, description: &mut Description) -> Result<(), Mistake> {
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
        if is_new { Ok(()) } else { Err(Mistake::new(line, format!("{name} is defined twice"))) }
    }

    /// `(A, B)` after a name, or nothing.
    fn names(&mut self) -> Result<Vec<String>, Mistake> {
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

    fn pattern(&mut self) -> Result<Term, Mistake> {
        let mut terms = vec![self.guarded(Self::term)?];
        let mut join = None;
        while let Some(next) = self.join() {
            if *join.get_or_insert(next) != next {
                return Err(self.mistake("different joins side by side: use parentheses"));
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
            Token::Sign(',') => Some(Join::Sequence),
            Token::Sign('&') => Some(Join::Interleave),
            Token::Sign('|') => Some(Join::Choice),
            _ => None,
        }
    }

    fn guarded<T>(
        &mut self,
        inner: impl FnOnce(&mut Self) -> Result<T, Mistake>,
    ) -> Result<Guarded<T>, Mistake> {
        let line = self.line();
        let guard = match self.peek() {
            Some(Token::Guard(text)) => {
                let guard = Guard::parse(text).ok_or_else(|| self.mistake("odd versions"))?;
                self.at += 1;
                Some(guard)
            }
            _ => None,
        };
        Ok(Guarded { guard, inner: inner(self)?, line })
    }

    fn term(&mut self) -> Result<Term, Mistake> {
        let term = self.primary()?;
        match self.peek() {
            Some(Token::Sign(sign @ ('?' | '*' | '+'))) => {
                let sign = *sign;
                self.at += 1;
                Ok(Term::Repeated(Box::new(term), sign))
            }
            _ => Ok(term),
        }
    }

    fn primary(&mut self) -> Result<Term, Mistake> {
        match self.next()? {
            Token::Attribute(name) => {
                let of = if self.take(':') { self.of_attribute()? } else { Type::Text };
                Ok(Term::Attribute(name, of))
            }
            Token::Sign('(') => {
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
                Err(self.mistake("a pattern is missing"))
            }
        }
    }

    fn of_attribute(&mut self) -> Result<Type, Mistake> {
        if self.peek() == Some(&Token::Sign('(')) {
            return Ok(Type::Words(self.words()?));
        }
        match self.word()? {
            not if not == "not" => Ok(Type::Not(self.words()?)),
            name => Ok(Type::Named(name)),
        }
    }

    fn words(&mut self) -> Result<Words, Mistake> {
        self.expect('(')?;
        let mut words = vec![self.guarded(Self::literal)?];
        while self.take('|') {
            words.push(self.guarded(Self::literal)?);
        }
        self.expect(')')?;
        Ok(words)
    }

    fn literal(&mut self) -> Result<Word, Mistake> {
        match self.next()? {
            Token::Word(word) => Ok(Word::Literal(word)),
            Token::Datatype(name) => Ok(Word::Datatype(name)),
            _ => {
                self.at -= 1;
                Err(self.mistake("a word is missing"))
            }
        }
    }

    fn peek(&self) -> Option<&Token> {
        self.tokens.get(self.at).map(|(token, _)| token)
    }

    fn next(&mut self) -> Result<Token, Mistake> {
        let token = self.peek().cloned().ok_or_else(|| self.mistake("it ends too early"))?;
        self.at += 1;
        Ok(token)
    }

    fn take(&mut self, sign: char) -> bool {
        let found = self.peek() == Some(&Token::Sign(sign));
        self.at += usize::from(found);
        found
    }

    fn expect(&mut self, sign: char) -> Result<(), Mistake> {
        if self.take(sign) { Ok(()) } else { Err(self.mistake(format!("{sign:?} is missing"))) }
    }

    fn word(&mut self) -> Result<String, Mistake> {
        match self.next()? {
            Token::Word(word) => Ok(word),
            _ => {
                self.at -= 1;
                Err(self.mistake("a name is missing"))
            }
        }
    }

    fn line(&self) -> usize {
        let at = self.at.min(self.tokens.len().saturating_sub(1));
        self.tokens.get(at).map_or(0, |(_, line)| *line)
    }

    fn mistake(&self, what: impl Into<String>) -> Mistake {
        Mistake::new(self.line(), what)
    }
}
