//! The command line of Pacemaker's daemons. Each daemon describes itself as a [`Program`], whose
//! option table drives both the parser and the help.
//!
//! Source: the options of Pacemaker 2.1.9's daemons.

use std::ffi::{OsStr, OsString};
use std::process::ExitCode;

use cli_help::{Arg, Error, Opt, Reader, ValueExt};

use crate::LogOptions;

/// The exit statuses (`crm_exit_t`) for an invalid command line, and for an output file that cannot
/// be written.
const EXIT_USAGE: u8 = 64;
const EXIT_CANNOT_CREATE: u8 = 73;

/// The options of every daemon, including pacemakerd.
pub const COMMON_OPTIONS: &[Opt] = &[
    Opt::new("help", 'h', "Print this help and exit"),
    Opt::new("help", '?', ""),
    Opt::new("version", '$', "Print the version and exit"),
    Opt::new("verbose", 'V', "Also log to standard error; each repetition raises the log level"),
];

const QUIET: &[Opt] = &[Opt::new("quiet", 'Q', "Accepted for compatibility; has no effect")];

/// The option that sets [`LogOptions::log_files`].
pub const LOGFILE_OPTION: Opt =
    Opt::new("logfile", 'l', "Log to FILE instead of the detail log; may be repeated")
        .takes("FILE");

/// The options that control how a [`PrintCommand`] is printed.
pub const OUTPUT_OPTIONS: &[Opt] = &[
    Opt::long_only("output-as", "Print nothing with none; text and xml give the same output")
        .takes("FORMAT"),
    Opt::long_only("output-to", "Write the command's output to FILE (default: -, standard output)")
        .takes("FILE"),
];

/// A command, such as `metadata`, that makes the program print a text instead of running.
#[derive(Clone, Copy, Debug)]
pub struct PrintCommand {
    /// The operand that selects the command, matched without regard to case.
    pub name: &'static str,
    /// What the command prints, to complete the sentence "The NAME command prints ...".
    pub help: &'static str,
    /// Produces the text.
    pub text: fn() -> String,
}

/// A daemon's command-line interface.
#[derive(Clone, Copy, Debug)]
pub struct Program {
    pub name: &'static str,
    /// What the daemon does, for `--help`.
    pub purpose: &'static str,
    /// The daemon's options, apart from [`COMMON_OPTIONS`] and `--quiet`.
    pub options: &'static [Opt],
    pub commands: &'static [PrintCommand],
    /// Whether a second operand is an error, as in the controller and the scheduler. These check
    /// operands after all options. The other daemons reject an unknown operand at once.
    pub single_operand: bool,
}

/// What a command line requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Invocation {
    /// Run the daemon.
    Serve(Arguments),
    /// Print a text, to the named file or else to standard output.
    Print(String, Option<String>),
}

/// The options that a daemon was started with.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Arguments {
    /// The result of `--verbose` and `--logfile`.
    pub logs: LogOptions,
    /// The daemon's own options by long name, in the order given.
    daemon_options: Vec<(&'static str, Option<OsString>)>,
}

impl Arguments {
    /// Whether one of the daemon's own options was given.
    pub fn has(&self, long: &str) -> bool {
        self.daemon_options.iter().any(|(name, _)| *name == long)
    }

    /// The value that came with the option's last occurrence.
    pub fn value(&self, long: &str) -> Option<&OsStr> {
        self.daemon_options.iter().rfind(|(name, _)| *name == long)?.1.as_deref()
    }
}

impl Program {
    /// Prints the text that the command line requests, or calls `serve`. The first of `arguments`
    /// is the program's name. Returns the exit status.
    pub fn run(
        &self,
        arguments: impl IntoIterator<Item = OsString>,
        serve: impl FnOnce(&Arguments) -> ExitCode,
    ) -> ExitCode {
        match self.parse(arguments) {
            Ok(Invocation::Serve(args)) => serve(&args),
            Ok(Invocation::Print(text, None)) => {
                print!("{text}");
                ExitCode::SUCCESS
            }
            Ok(Invocation::Print(text, Some(file))) => match std::fs::write(&file, text) {
                Ok(()) => ExitCode::SUCCESS,
                Err(error) => {
                    eprintln!("{}: cannot write {file}: {error}", self.name);
                    ExitCode::from(EXIT_CANNOT_CREATE)
                }
            },
            Err(error) => {
                eprint!("{}: {error}\n{}", self.name, self.help());
                ExitCode::from(EXIT_USAGE)
            }
        }
    }

    /// Parses a command line, whose first element is the program's name.
    ///
    /// # Errors
    /// An option or operand is invalid.
    pub fn parse(
        &self,
        arguments: impl IntoIterator<Item = impl Into<OsString>>,
    ) -> Result<Invocation, Error> {
        let mut reader = Reader::new(&self.tables(), arguments);
        let mut args = Arguments::default();
        let mut operands: Vec<String> = Vec::new();
        let mut file: Option<String> = None;
        let (mut version, mut silent) = (false, false);
        while let Some(argument) = reader.next_argument()? {
            let (opt, value) = match argument {
                Arg::Option(opt, value) => (opt, value),
                Arg::Operand(operand)
                    if self.single_operand || self.find_command(&operand).is_some() =>
                {
                    operands.push(operand.string()?);
                    continue;
                }
                Arg::Operand(other) => return Err(cli_help::unexpected(other)),
            };
            match (opt.long, value) {
                ("help", _) => return Ok(Invocation::Print(self.help(), None)),
                ("version", _) => version = true,
                ("verbose", _) => args.logs.verbosity += 1,
                ("quiet", _) => {}
                ("logfile", Some(path)) => args.logs.log_files.push(path.string()?),
                ("output-as", Some(format)) => silent = is_silent(&format.string()?)?,
                ("output-to", Some(path)) => file = Some(path.string()?),
                other => args.daemon_options.push(other),
            }
        }
        let text = if version {
            crate::version()
        } else {
            let Some(first) = operands.first() else { return Ok(Invocation::Serve(args)) };
            match self.find_command(OsStr::new(first)) {
                Some(command) if operands.len() == 1 || !self.single_operand => (command.text)(),
                _ => return Err("Unsupported extra command line parameters".into()),
            }
        };
        let text = if silent { String::new() } else { text };
        Ok(Invocation::Print(text, file.filter(|file| file != "-")))
    }

    /// What `--help` prints.
    pub fn help(&self) -> String {
        let Self { name, purpose, commands, .. } = self;
        let names: Vec<&str> = commands.iter().map(|command| command.name).collect();
        let operands =
            if names.is_empty() { String::new() } else { format!(" [{}]", names.join("|")) };
        let mut text = format!("Usage: {name} [OPTION...]{operands}\n\n{purpose}\n");
        for command in *commands {
            text.push_str(&format!("The {} command prints {}.\n", command.name, command.help));
        }
        text + &cli_help::section("Options", &self.tables().concat())
    }

    fn tables(&self) -> [&'static [Opt]; 3] {
        [self.options, COMMON_OPTIONS, QUIET]
    }

    fn find_command(&self, operand: &OsStr) -> Option<&'static PrintCommand> {
        self.commands.iter().find(|command| operand.eq_ignore_ascii_case(command.name))
    }
}

/// Whether this value of `--output-as` suppresses the output.
fn is_silent(format: &str) -> Result<bool, Error> {
    match format {
        "text" | "xml" => Ok(false),
        "none" => Ok(true),
        _ => Err(format!("Error creating output format {format}").into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROGRAM: Program = Program {
        name: "daemon",
        purpose: "Serves.",
        options: OUTPUT_OPTIONS,
        commands: &[PrintCommand { name: "metadata", help: "the options", text: || "<x/>".into() }],
        single_operand: true,
    };

    fn parse_with(program: &Program, line: &str) -> Result<Invocation, String> {
        let arguments = ["daemon"].into_iter().chain(line.split_whitespace());
        program.parse(arguments).map_err(|error| error.to_string())
    }

    fn printed(text: &str, to: Option<&str>) -> Result<Invocation, String> {
        Ok(Invocation::Print(text.to_owned(), to.map(str::to_owned)))
    }

    #[test]
    fn options_are_those_of_the_reference() {
        let parsed = |line: &str| parse_with(&PROGRAM, line);
        let served = |verbosity: u32| -> Result<Invocation, String> {
            let logs = LogOptions { verbosity, log_files: Vec::new() };
            Ok(Invocation::Serve(Arguments { logs, daemon_options: Vec::new() }))
        };
        assert_eq!(parsed(""), served(0));
        assert_eq!(parsed("-VV -Q"), served(2));
        assert_eq!(parsed("metadata"), printed("<x/>", None));
        assert_eq!(parsed("--output-as xml METADATA --output-to -"), printed("<x/>", None));
        assert_eq!(parsed("metadata --output-to=/x"), printed("<x/>", Some("/x")));
        for line in ["metadata --output-as=none", "--version --output-as=none"] {
            assert_eq!(parsed(line), printed("", None), "{line}");
        }
        for line in ["--version", "-$"] {
            assert_eq!(parsed(line), printed(&crate::version(), None), "{line}");
        }
        for line in ["-?", "-h", "--help", "file --help"] {
            assert_eq!(parsed(line), printed(&PROGRAM.help(), None), "{line}");
        }
        assert!(PROGRAM.help().contains("\nThe metadata command prints the options.\n"));
        for line in ["--bogus", "file", "metadata more", "--output-as=html metadata", "-l /x"] {
            assert!(parsed(line).is_err(), "{line}");
        }
    }

    #[test]
    fn only_some_daemons_accept_a_repeated_word() {
        let lenient = Program { single_operand: false, ..PROGRAM };
        assert!(parse_with(&PROGRAM, "metadata metadata").is_err());
        assert_eq!(parse_with(&lenient, "metadata metadata"), printed("<x/>", None));
        assert!(parse_with(&lenient, "file --help").is_err());
    }
}
