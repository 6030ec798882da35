//! The command line.

use std::ffi::OsString;

use cli_help::{Error, Opt, Reader, ValueExt};
use pcmk_daemon::COMMON_OPTIONS;

const OPTIONS: &[Opt] = &[
    Opt::new("standby", 's', "Start this node in standby mode"),
    Opt::new("shutdown", 'S', "Shut down Pacemaker on this node and wait up to 30 minutes for it"),
    Opt::new("features", 'F', "Print the version, feature set and build features, and exit"),
    Opt::long_only("output-as", "Select the format: text (default), xml (for --features) or none")
        .takes("FORMAT"),
    Opt::long_only(
        "output-to",
        "Write the output of --features or --version to FILE (default: -, standard output)",
    )
    .takes("FILE"),
    Opt::new("foreground", 'f', "Has no effect: pacemakerd always runs in the foreground"),
    Opt::new("pid-file", 'p', "Has no effect: pacemakerd writes no PID file").takes("FILE"),
    Opt::long_only("text-fancy", ""),
];

const HELP_ALIASES: &[Opt] = &[
    Opt::long_only("help-all", "Same as --help"),
    Opt::long_only("help-output", "Same as --help"),
];

const TABLES: &[&[Opt]] = &[OPTIONS, COMMON_OPTIONS, HELP_ALIASES];

pub(crate) fn help() -> String {
    let options = cli_help::section("Options", &TABLES.concat());
    format!(
        "Usage: pacemakerd [OPTION...]\n\n\
         Start, monitor and stop Pacemaker's daemons on this node.\n{options}"
    )
}

/// The options for running as a daemon.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RunOptions {
    pub(crate) verbose: u32,
    pub(crate) standby: bool,
}

/// The value of `--output-as`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Format {
    #[default]
    Text,
    Xml,
    None,
}

/// The format and destination of `--version` and `--features`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct OutputOptions {
    pub(crate) format: Format,
    /// The output file, or `None` for stdout.
    pub(crate) file: Option<String>,
    /// The command line, which the XML output repeats.
    pub(crate) request: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Command {
    Help,
    Version(OutputOptions),
    Features(OutputOptions),
    ShutDown,
    Run(RunOptions),
}

/// Parses the command line, which starts with the program's name.
pub(crate) fn parse(arguments: impl IntoIterator<Item = OsString>) -> Result<Command, Error> {
    let words: Vec<OsString> = arguments.into_iter().collect();
    let request: Vec<_> = words.iter().map(|word| word.to_string_lossy()).collect();
    let mut output = OutputOptions { request: request.join(" "), ..OutputOptions::default() };
    let mut reader = Reader::new(TABLES, words.iter().cloned());
    let mut run = RunOptions::default();
    let (mut features, mut version, mut shutdown) = (false, false, false);
    while let Some((opt, value)) = reader.next_option()? {
        match opt.long {
            "verbose" => run.verbose += 1,
            "standby" => run.standby = true,
            "features" => features = true,
            "shutdown" => shutdown = true,
            "version" => version = true,
            "output-as" => output.format = parse_format(&value.string()?)?,
            "output-to" => output.file = Some(value.string()?).filter(|file| file != "-"),
            "help" | "help-all" | "help-output" => return Ok(Command::Help),
            // The remaining options have no effect.
            _ => {}
        }
    }
    Ok(match (features, version, shutdown) {
        (true, ..) => Command::Features(output),
        (_, true, _) => Command::Version(output),
        (.., true) => Command::ShutDown,
        _ => Command::Run(run),
    })
}

fn parse_format(name: &str) -> Result<Format, Error> {
    match name {
        "text" => Ok(Format::Text),
        "xml" => Ok(Format::Xml),
        "none" => Ok(Format::None),
        other => Err(format!("Error creating output format {other}").into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str) -> Result<Command, String> {
        let words = ["pacemakerd"].into_iter().chain(line.split_whitespace()).map(OsString::from);
        parse(words).map_err(|error| error.to_string())
    }

    #[test]
    fn options_are_those_of_the_reference() {
        let run = |verbose, standby| Ok(Command::Run(RunOptions { verbose, standby }));
        assert_eq!(parsed(""), run(0, false));
        assert_eq!(parsed("-f -p /run/x.pid -VV"), run(2, false));
        assert_eq!(parsed("--standby --pid-file=/x --foreground"), run(0, true));
        assert_eq!(parsed("-S"), Ok(Command::ShutDown));
        assert!(matches!(parsed("-$"), Ok(Command::Version(_))));
        assert_eq!(parsed("--help-all"), Ok(Command::Help));
        let request = "pacemakerd -F --output-as=xml --output-to=/x".to_owned();
        let output = OutputOptions { format: Format::Xml, file: Some("/x".into()), request };
        assert_eq!(parsed("-F --output-as=xml --output-to=/x"), Ok(Command::Features(output)));
        for line in ["--bogus", "word", "--output-as=html -F", "-p"] {
            assert!(parsed(line).is_err(), "{line}");
        }
    }
}
