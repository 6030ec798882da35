//! Adapts [`Getopt`] for the tools, which identify an option by its letter and, like C programs,
//! leave it to the parser to print errors.

use cli_help::{Getopt, Match, Opt};

use crate::output::{Exit, eprint, fail};

/// The letter reported for an option that has only a long name. A command can have one such option.
pub(crate) const NO_LETTER: char = '\0';

/// The result of parsing one option.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Found {
    /// An option with its argument, which is empty if it has none.
    Option(char, Vec<u8>),
    /// An error, whose message has been printed.
    Invalid,
}

/// An iterator over the options of a command line.
pub(crate) struct Options {
    program: Vec<u8>,
    getopt: Getopt,
    /// Prints an error message.
    print_error: fn(&[u8]),
}

impl Options {
    /// The first of `arguments` is the program's name.
    pub(crate) fn new(tables: &[&[Opt]], arguments: Vec<Vec<u8>>) -> Self {
        let mut arguments = arguments.into_iter();
        let program = arguments.next().unwrap_or_default();
        let getopt = Getopt::new(tables, arguments.collect());
        Self { program, getopt, print_error: |text| eprint(text) }
    }

    /// The program's name as it was called.
    pub(crate) fn program(&self) -> &[u8] {
        &self.program
    }

    /// The next option, `None` at the end.
    pub(crate) fn next(&mut self) -> Option<Found> {
        Some(match self.getopt.next()? {
            Ok(Match { opt, value, .. }) => {
                Found::Option(opt.short.unwrap_or(NO_LETTER), value.unwrap_or_default())
            }
            Err(error) => {
                let message = error.message();
                (self.print_error)(&[&self.program, b": ".as_slice(), &message, b"\n"].concat());
                Found::Invalid
            }
        })
    }

    /// The operands. Call it after the last option.
    pub(crate) fn operands(self) -> Vec<Vec<u8>> {
        self.getopt.operands()
    }
}

/// Fails if a command that changes something is followed by a different one, which would replace it.
/// `commands` has each command with its letter, in the order of the command line.
pub(crate) fn check_dropped<C: PartialEq>(
    commands: &[(char, C)],
    is_change: fn(&C) -> bool,
) -> Result<(), Exit> {
    let last = commands.last().map(|(_, command)| command);
    match commands.iter().find(|(_, command)| is_change(command) && Some(command) != last) {
        Some((letter, _)) => Err(fail(format!(
            "-{letter} cannot be followed by another command. Run them separately\n"
        ))),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests;
