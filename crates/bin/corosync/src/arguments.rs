//! The command line.

use std::ffi::OsString;
use std::path::PathBuf;

use cli_help::{Error, Opt, Reader};

const OPTIONS: &[Opt] = &[
    Opt::letter_only(
        'c',
        "Read the configuration from FILE (default: /etc/corosync/corosync.conf)",
    )
    .takes("FILE"),
    Opt::letter_only('f', "Run in the foreground"),
    Opt::letter_only('l', "Write the process ID to FILE and lock it (default: /run/corosync.pid)")
        .takes("FILE"),
    Opt::letter_only('t', "Validate the configuration, print errors and warnings, and exit"),
    Opt::letter_only('v', "Print the version and exit"),
    Opt::new("help", 'h', "Print this help and exit"),
];

const DEFAULT_FILE: &str = "/etc/corosync/corosync.conf";
const DEFAULT_PID_FILE: &str = "/run/corosync.pid";
const FILE_VARIABLE: &str = "COROSYNC_MAIN_CONFIG_FILE";

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Command {
    Help,
    Version,
    Run { file: PathBuf, pid_file: PathBuf, foreground: bool, test: bool },
}

/// The text that `-h` prints. It also follows a usage error.
pub(crate) fn help() -> String {
    let options = cli_help::section("Options", OPTIONS);
    format!(
        "Usage: corosync [-f] [-t] [-v] [-c FILE] [-l FILE]\n\n\
         Provide membership, quorum and ordered messaging for a cluster.\n{options}"
    )
}

/// The text that `-v` prints. Tools parse the name and the quoted version.
pub(crate) fn version() -> String {
    let (version, release_line) = (cli_help::RELEASE, cli_help::release_line());
    format!(
        "Corosync Cluster Engine, version '3.1.7'\nProvided by Systole {version}\n{release_line}"
    )
}

/// Parses the command line, whose first element is the program's name.
pub(crate) fn parse(arguments: impl IntoIterator<Item = OsString>) -> Result<Command, Error> {
    let mut reader = Reader::new(&[OPTIONS], arguments);
    let (mut file, mut foreground, mut test) = (None, false, false);
    let mut pid_file = PathBuf::from(DEFAULT_PID_FILE);
    while let Some((opt, value)) = reader.next_option()? {
        match opt.short {
            Some('c') => file = Some(PathBuf::from(value)),
            Some('f') => foreground = true,
            Some('l') => pid_file = PathBuf::from(value),
            Some('t') => test = true,
            Some('v') => return Ok(Command::Version),
            _ => return Ok(Command::Help),
        }
    }
    let from_environment = || std::env::var_os(FILE_VARIABLE).filter(|name| !name.is_empty());
    let file = file.or_else(|| from_environment().map(PathBuf::from));
    let file = file.unwrap_or_else(|| DEFAULT_FILE.into());
    Ok(Command::Run { file, pid_file, foreground, test })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str) -> Result<Command, String> {
        let arguments =
            std::iter::once("corosync").chain(line.split_whitespace()).map(OsString::from);
        parse(arguments).map_err(|error| error.to_string())
    }

    #[test]
    fn options_are_those_of_the_reference() {
        let run = |file: &str, foreground, test| Command::Run {
            file: file.into(),
            pid_file: DEFAULT_PID_FILE.into(),
            foreground,
            test,
        };
        assert_eq!(parsed("-f -c /x"), Ok(run("/x", true, false)));
        assert_eq!(parsed("-tc/x"), Ok(run("/x", false, true)));
        assert_eq!(parsed("-v -f"), Ok(Command::Version));
        assert_eq!(parsed("-h"), Ok(Command::Help));
        assert!(parsed("-x").unwrap_err().contains("-x"));
        assert!(parsed("file").unwrap_err().contains("file"));
    }

    #[test]
    fn tools_find_the_version() {
        assert!(version().starts_with("Corosync Cluster Engine, version '3."));
    }
}
