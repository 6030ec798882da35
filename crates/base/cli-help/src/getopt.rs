//! Parses a command line as glibc's getopt(3) and getopt_long(3) do, with the same messages.

use std::fmt;

use crate::Opt;

/// Yields the options of a command line in order, and continues after an error.
///
/// Operands may appear between options, letters may share a dash, and a long name may be
/// abbreviated to any unique prefix. An optional value must be attached to its option. If no option
/// has a long name, `--word` is a group of letters.
#[derive(Debug)]
pub struct Getopt {
    options: Vec<Opt>,
    arguments: Vec<Vec<u8>>,
    /// The argument to read next, which getopt calls `optind`.
    index: usize,
    /// The position of the next letter in that argument, or 0 between arguments.
    offset: usize,
    /// Whether a letter is a UTF-8 character instead of a byte.
    is_text: bool,
    operands: Vec<Vec<u8>>,
}

/// An option that was found on the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Match {
    /// Its entry in the tables.
    pub opt: Opt,
    pub value: Option<Vec<u8>>,
    /// Whether it was given as a letter instead of a long name.
    pub is_letter: bool,
}

impl Match {
    /// The value as text. Nothing is lost if the parser came from [`Getopt::from_text`].
    pub fn text(&self) -> Option<String> {
        self.value.as_deref().map(text)
    }
}

/// An error in the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GetoptError {
    /// No option has this letter.
    UnknownLetter(Vec<u8>),
    /// No long name starts with this word, which excludes the dashes and includes any `=VALUE`.
    UnknownName(Vec<u8>),
    /// The word is a prefix of all of these long names.
    AmbiguousName(Vec<u8>, Vec<&'static str>),
    /// The option with this letter needs a value, but the command line ends.
    LetterNeedsValue(char),
    /// The option with this long name needs a value, but the command line ends.
    NameNeedsValue(&'static str),
    /// The option with this long name takes no value, but one is attached.
    UnexpectedValue(&'static str),
}

impl Getopt {
    /// Parses arguments in any encoding. They exclude the program's name.
    pub fn new(tables: &[&[Opt]], arguments: Vec<Vec<u8>>) -> Self {
        let options = tables.concat();
        Self { options, arguments, index: 0, offset: 0, is_text: false, operands: Vec::new() }
    }

    /// Like [`Getopt::new`], but an unknown letter outside ASCII is one error instead of one for
    /// each byte, so that every message is valid UTF-8.
    pub fn from_text(tables: &[&[Opt]], arguments: &[String]) -> Self {
        let arguments = arguments.iter().map(|argument| argument.as_bytes().to_vec()).collect();
        Self { is_text: true, ..Self::new(tables, arguments) }
    }

    /// The argument that a C program finds at `argv[optind]`: the one after the last option, or
    /// the current one while it has more letters.
    pub fn peek_text(&self) -> Option<String> {
        self.arguments.get(self.index).map(|argument| text(argument))
    }

    /// The operands that were skipped, followed by the arguments that have not been read.
    pub fn operands(mut self) -> Vec<Vec<u8>> {
        self.operands.extend(self.arguments.drain(self.index..));
        self.operands
    }

    /// [`Getopt::operands`] as text.
    pub fn text_operands(self) -> Vec<String> {
        self.operands().iter().map(|operand| text(operand)).collect()
    }

    fn letter(&mut self) -> Result<Match, GetoptError> {
        let unread = &self.arguments[self.index][self.offset..];
        let is_continuation = |byte: &&u8| self.is_text && **byte & 0xc0 == 0x80;
        let length = 1 + unread[1..].iter().take_while(is_continuation).count();
        let (given, rest) = (unread[..length].to_vec(), unread[length..].to_vec());
        let letter = char::from(given[0]);
        let found = self.options.iter().copied().find(|opt| opt.short == Some(letter));

        // A value takes up the rest of the argument.
        if rest.is_empty() || found.is_some_and(|opt| opt.value.is_some()) {
            self.index += 1;
            self.offset = 0;
        } else {
            self.offset += length;
        }

        let opt = found.ok_or(GetoptError::UnknownLetter(given))?;
        let value = if opt.value.is_some() && !rest.is_empty() {
            Some(rest)
        } else if opt.needs_value() {
            Some(self.take_argument().ok_or(GetoptError::LetterNeedsValue(letter))?)
        } else {
            None
        };
        Ok(Match { opt, value, is_letter: true })
    }

    fn long(&mut self, word: &[u8]) -> Result<Match, GetoptError> {
        let (name, attached) = match word.iter().position(|byte| *byte == b'=') {
            Some(at) => (&word[..at], Some(word[at + 1..].to_vec())),
            None => (word, None),
        };
        let opt = self.find_long(name, word)?;
        let value = match attached {
            Some(_) if opt.value.is_none() => return Err(GetoptError::UnexpectedValue(opt.long)),
            None if opt.needs_value() => {
                Some(self.take_argument().ok_or(GetoptError::NameNeedsValue(opt.long))?)
            }
            attached => attached,
        };
        Ok(Match { opt, value, is_letter: false })
    }

    /// An exact match wins even if the name is also a prefix of other names.
    fn find_long(&self, name: &[u8], word: &[u8]) -> Result<Opt, GetoptError> {
        if let Some(exact) = self.long_options().find(|opt| opt.long.as_bytes() == name) {
            return Ok(*exact);
        }
        let candidates: Vec<&Opt> =
            self.long_options().filter(|opt| opt.long.as_bytes().starts_with(name)).collect();
        match candidates.as_slice() {
            [] => Err(GetoptError::UnknownName(word.to_vec())),
            [only] => Ok(**only),
            several => {
                let names = several.iter().map(|opt| opt.long).collect();
                Err(GetoptError::AmbiguousName(word.to_vec(), names))
            }
        }
    }

    fn long_options(&self) -> impl Iterator<Item = &Opt> {
        self.options.iter().filter(|opt| !opt.long.is_empty())
    }

    fn take_argument(&mut self) -> Option<Vec<u8>> {
        let argument = self.arguments.get(self.index)?.clone();
        self.index += 1;
        Some(argument)
    }
}

impl Iterator for Getopt {
    type Item = Result<Match, GetoptError>;

    fn next(&mut self) -> Option<Self::Item> {
        while self.offset == 0 {
            let argument = self.take_argument()?;
            match argument.as_slice() {
                b"--" => self.operands.extend(self.arguments.drain(self.index..)),
                [b'-', b'-', word @ ..] if self.long_options().next().is_some() => {
                    return Some(self.long(word));
                }
                // The argument stays current until its last letter has been read.
                [b'-', _, ..] => (self.index, self.offset) = (self.index - 1, 1),
                _ => self.operands.push(argument),
            }
        }
        Some(self.letter())
    }
}

impl GetoptError {
    /// The message that glibc prints after the program's name. Unlike the `Display` form, it
    /// repeats bytes that are not UTF-8 unchanged.
    pub fn message(&self) -> Vec<u8> {
        let around = |before: &str, given: &[u8], after: &str| {
            [before.as_bytes(), given, after.as_bytes()].concat()
        };
        match self {
            Self::UnknownLetter(letter) => around("invalid option -- '", letter, "'"),
            Self::UnknownName(word) => around("unrecognized option '--", word, "'"),
            Self::AmbiguousName(word, names) => {
                let names: String = names.iter().map(|name| format!(" '--{name}'")).collect();
                around("option '--", word, &format!("' is ambiguous; possibilities:{names}"))
            }
            Self::LetterNeedsValue(letter) => {
                format!("option requires an argument -- '{letter}'").into()
            }
            Self::NameNeedsValue(name) => format!("option '--{name}' requires an argument").into(),
            Self::UnexpectedValue(name) => {
                format!("option '--{name}' doesn't allow an argument").into()
            }
        }
    }
}

impl fmt::Display for GetoptError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&text(&self.message()))
    }
}

impl std::error::Error for GetoptError {}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[cfg(test)]
mod tests;
