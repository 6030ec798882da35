//! Reads a command line by option tables.

use std::ffi::OsString;

use lexopt::{Error, Parser};

use crate::Opt;

/// One element of a command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Arg {
    /// An option from the tables, with its value if one was given.
    Option(Opt, Option<OsString>),
    /// An argument that is not an option.
    Operand(OsString),
}

/// Yields the arguments in order, and rejects every option that is not in its tables.
///
/// Long names cannot be abbreviated, and an optional value must be attached to its option. To give
/// an option a second letter, add a hidden entry with the same long name.
#[derive(Debug)]
pub struct Reader {
    parser: Parser,
    options: Vec<Opt>,
}

impl Reader {
    /// The first of `arguments` is the program's name.
    pub fn new(
        tables: &[&[Opt]],
        arguments: impl IntoIterator<Item = impl Into<OsString>>,
    ) -> Self {
        Self { parser: Parser::from_iter(arguments), options: tables.concat() }
    }

    /// The next option or operand, or `None` at the end.
    ///
    /// # Errors
    /// The option is unknown or lacks its value, or the previous one had a value but takes none.
    pub fn next_argument(&mut self) -> Result<Option<Arg>, Error> {
        let Some(argument) = self.parser.next()? else { return Ok(None) };
        let mut known = self.options.iter().copied();
        let found = match argument {
            lexopt::Arg::Value(operand) => return Ok(Some(Arg::Operand(operand))),
            lexopt::Arg::Short(letter) => known.find(|opt| opt.short == Some(letter)),
            lexopt::Arg::Long(name) => known.find(|opt| !name.is_empty() && opt.long == name),
        };
        let Some(opt) = found else { return Err(argument.unexpected()) };
        let value = match opt.value {
            None => None,
            Some(name) if name.starts_with('[') => self.parser.optional_value(),
            Some(_) => Some(self.parser.value()?),
        };
        Ok(Some(Arg::Option(opt, value)))
    }

    /// The next option, for a program that takes no operands. A value that is absent is empty.
    ///
    /// # Errors
    /// As for [`Reader::next_argument`], or the next argument is an operand.
    pub fn next_option(&mut self) -> Result<Option<(Opt, OsString)>, Error> {
        match self.next_argument()? {
            None => Ok(None),
            Some(Arg::Option(opt, value)) => Ok(Some((opt, value.unwrap_or_default()))),
            Some(Arg::Operand(operand)) => Err(unexpected(operand)),
        }
    }
}

/// The error for an operand that the program does not take.
pub fn unexpected(operand: OsString) -> Error {
    lexopt::Arg::Value(operand).unexpected()
}

#[cfg(test)]
mod tests {
    use super::*;

    const OPTIONS: &[Opt] = &[
        Opt::new("help", 'h', ""),
        Opt::new("help", '?', ""),
        Opt::new("file", 'f', "").takes("FILE"),
        Opt::long_only("settle", "").takes("[DIR]"),
        Opt::letter_only('t', ""),
    ];

    fn read(line: &str) -> Result<Vec<String>, Error> {
        let mut reader = Reader::new(&[OPTIONS], line.split(' '));
        let mut found = Vec::new();
        while let Some(argument) = reader.next_argument()? {
            found.push(match argument {
                Arg::Option(opt, None) => format!("<{}>", opt.long),
                Arg::Option(opt, Some(value)) => format!("<{}={}>", opt.long, value.display()),
                Arg::Operand(operand) => operand.to_string_lossy().into_owned(),
            });
        }
        Ok(found)
    }

    #[test]
    fn the_table_decides_which_options_take_values() {
        assert_eq!(read("x -h?fa --file b").unwrap(), ["<help>", "<help>", "<file=a>", "<file=b>"]);
        assert_eq!(read("x --settle a --settle=b").unwrap(), ["<settle>", "a", "<settle=b>"]);
        assert_eq!(read("x -t -- -h").unwrap(), ["<>", "-h"]);
    }

    #[test]
    fn invalid_arguments_are_named() {
        for (line, named) in
            [("x -z", "-z"), ("x --he", "--he"), ("x -f", "-f"), ("x --help=1", "--help")]
        {
            assert!(read(line).unwrap_err().to_string().contains(named), "{line}");
        }
        assert!(Reader::new(&[OPTIONS], ["x", "--=1"]).next_argument().is_err());
        assert!(Reader::new(&[OPTIONS], ["x", "word"]).next_option().is_err());
    }
}
