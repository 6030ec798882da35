//! The command line.

use std::ffi::OsString;

use lexopt::{Arg, Error, Parser, ValueExt};

/// What `--help` prints, and what follows a mistake.
pub(crate) const USAGE: &str = "\
pacemaker-attrd - keeps the attributes of nodes alike on all of them, and in the CIB's status
Usage: pacemaker-attrd [options]
Options:
 -?, --help             print this text
 -$, --version          print the version
 -V, --verbose          log more; may be repeated
 -s, --stand-alone      run without the CIB, as the invoking user (for tests)
 -l, --logfile=FILE     log to FILE; may be repeated
 -Q, --quiet            accepted, as other daemons of the suite have it
";

/// How to run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Run {
    pub(crate) stand_alone: bool,
    pub(crate) verbose: u32,
    pub(crate) log_files: Vec<String>,
}

/// What to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Command {
    Help,
    Version,
    Run(Run),
}

/// Reads the command line, the program's name first.
pub(crate) fn parse(arguments: impl IntoIterator<Item = OsString>) -> Result<Command, Error> {
    let mut parser = Parser::from_iter(arguments);
    let mut run = Run::default();
    while let Some(argument) = parser.next()? {
        match argument {
            Arg::Short('s') | Arg::Long("stand-alone") => run.stand_alone = true,
            Arg::Short('V') | Arg::Long("verbose") => run.verbose += 1,
            Arg::Short('Q') | Arg::Long("quiet") => {}
            Arg::Short('l') | Arg::Long("logfile") => run.log_files.push(parser.value()?.string()?),
            Arg::Short('$') | Arg::Long("version") => return Ok(Command::Version),
            Arg::Short('?' | 'h') | Arg::Long("help") => return Ok(Command::Help),
            other => return Err(other.unexpected()),
        }
    }
    Ok(Command::Run(run))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_those_of_the_reference() {
        let parsed = |line: &str| {
            let words = ["attrd"].into_iter().chain(line.split_whitespace()).map(OsString::from);
            parse(words).map_err(|error| error.to_string())
        };
        assert_eq!(parsed(""), Ok(Command::Run(Run::default())));
        let log_files = vec!["/a".to_owned(), "/b".to_owned()];
        let run = Run { stand_alone: true, verbose: 2, log_files };
        assert_eq!(parsed("-sVV -l /a --logfile=/b"), Ok(Command::Run(run)));
        assert_eq!(parsed("-$"), Ok(Command::Version));
        assert_eq!(parsed("--help"), Ok(Command::Help));
        assert!(parsed("metadata").is_err() && parsed("--bogus").is_err());
    }
}
