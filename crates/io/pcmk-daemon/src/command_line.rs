//! The command line of Pacemaker's daemons. Each daemon describes itself as a [`Program`], whose
//! option table drives both the parser and the help.
//!
//! Source: the options of Pacemaker 2.1.9's daemons.

use std::ffi::{OsStr, OsString};
use std::process::ExitCode;

use cli_help::{Arg, Error, Opt, Reader, ValueExt};

use crate::Options;

/// `crm_exit_t` for an invalid command line, and for an output file that cannot be written.
const USAGE: u8 = 64;
const CANNOT_CREATE: u8 = 73;

/// The options of every daemon, including pacemakerd.
pub const COMMON_OPTIONS: &[Opt] = &[
    Opt::new("help", 'h', "Print this help and exit"),
    Opt::new("help", '?', ""),
    Opt::new("version", '$', "Print the version and exit"),
    Opt::new("verbose", 'V', "Also log to standard error; each repetition raises the log level"),
];

const QUIET: &[Opt] = &[Opt::new("quiet", 'Q', "Accepted for compatibility; has no effect")];

/// The option that sets [`Options::log_files`].
pub const LOGFILE_OPTION: Opt =
    Opt::new("logfile", 'l', "Log to FILE instead of the detail log; may be repeated")
        .takes("FILE");

/// The options that control how a [`Word`] is printed.
pub const OUTPUT_OPTIONS: &[Opt] = &[
    Opt::long_only("output-as", "Print nothing with none; text and xml give the same output")
        .takes("FORMAT"),
    Opt::long_only("output-to", "Write the command's output to FILE (default: -, standard output)")
        .takes("FILE"),
];

/// A command, such as `metadata`, that makes the program print a text instead of running.
#[derive(Clone, Copy, Debug)]
pub struct Word {
    /// The word on the command line, matched without regard to case.
    pub name: &'static str,
    /// What the command prints, to complete the sentence "The NAME command prints ...".
    pub help: &'static str,
    /// Produces the text.
    pub text: fn() -> String,
}

/// A daemon's command-line interface.
#[derive(Clone, Copy, Debug)]
pub struct Program {
    /// The program's name.
    pub name: &'static str,
    /// What the daemon does, for `--help`.
    pub purpose: &'static str,
    /// The daemon's options, apart from [`COMMON_OPTIONS`] and `--quiet`.
    pub options: &'static [Opt],
    /// The daemon's commands.
    pub words: &'static [Word],
    /// Whether a second operand is an error, as in the controller and the scheduler. These check
    /// operands after all options. The other daemons reject an unknown operand at once.
    pub single_word: bool,
}

/// What a command line asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Run the daemon.
    Serve(Arguments),
    /// Print a text, to the file if one is named.
    Print(String, Option<String>),
}

/// The options that a daemon was started with.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Arguments {
    /// The result of `--verbose` and `--logfile`.
    pub logs: Options,
    /// The daemon's own options by long name, in the order given.
    own: Vec<(&'static str, Option<OsString>)>,
}

impl Arguments {
    /// Whether one of the daemon's own options was given.
    pub fn has(&self, long: &str) -> bool {
        self.own.iter().any(|(name, _)| *name == long)
    }

    /// The value that came with the option's last occurrence.
    pub fn value(&self, long: &str) -> Option<&OsStr> {
        self.own.iter().rfind(|(name, _)| *name == long)?.1.as_deref()
    }
}

impl Program {
    /// Prints what the command line asks for, or calls `serve`. The first of `arguments` is the
    /// program's name. Returns the exit status.
    pub fn run(
        &self,
        arguments: impl IntoIterator<Item = OsString>,
        serve: impl FnOnce(&Arguments) -> ExitCode,
    ) -> ExitCode {
        match self.parse(arguments) {
            Ok(Request::Serve(given)) => serve(&given),
            Ok(Request::Print(text, None)) => {
                print!("{text}");
                ExitCode::SUCCESS
            }
            Ok(Request::Print(text, Some(file))) => match std::fs::write(&file, text) {
                Ok(()) => ExitCode::SUCCESS,
                Err(why) => {
                    eprintln!("{}: cannot write {file}: {why}", self.name);
                    ExitCode::from(CANNOT_CREATE)
                }
            },
            Err(why) => {
                eprint!("{}: {why}\n{}", self.name, self.help());
                ExitCode::from(USAGE)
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
    ) -> Result<Request, Error> {
        let mut reader = Reader::new(&self.tables(), arguments);
        let mut given = Arguments::default();
        let mut words: Vec<String> = Vec::new();
        let mut file: Option<String> = None;
        let (mut version, mut silent) = (false, false);
        while let Some(argument) = reader.next_argument()? {
            let (opt, value) = match argument {
                Arg::Option(opt, value) => (opt, value),
                Arg::Operand(word) if self.single_word || self.word(&word).is_some() => {
                    words.push(word.string()?);
                    continue;
                }
                Arg::Operand(other) => return Err(cli_help::unexpected(other)),
            };
            match (opt.long, value) {
                ("help", _) => return Ok(Request::Print(self.help(), None)),
                ("version", _) => version = true,
                ("verbose", _) => given.logs.verbosity += 1,
                ("quiet", _) => {}
                ("logfile", Some(path)) => given.logs.log_files.push(path.string()?),
                ("output-as", Some(format)) => silent = is_silent(&format.string()?)?,
                ("output-to", Some(path)) => file = Some(path.string()?),
                other => given.own.push(other),
            }
        }
        let text = if version {
            crate::version()
        } else {
            let Some(first) = words.first() else { return Ok(Request::Serve(given)) };
            match self.word(OsStr::new(first)) {
                Some(word) if words.len() == 1 || !self.single_word => (word.text)(),
                _ => return Err("Unsupported extra command line parameters".into()),
            }
        };
        let text = if silent { String::new() } else { text };
        Ok(Request::Print(text, file.filter(|file| file != "-")))
    }

    /// What `--help` prints.
    pub fn help(&self) -> String {
        let Self { name, purpose, words, .. } = self;
        let names: Vec<&str> = words.iter().map(|word| word.name).collect();
        let operands =
            if names.is_empty() { String::new() } else { format!(" [{}]", names.join("|")) };
        let mut text = format!("Usage: {name} [OPTION...]{operands}\n\n{purpose}\n");
        for word in *words {
            text.push_str(&format!("The {} command prints {}.\n", word.name, word.help));
        }
        text + &cli_help::section("Options", &self.tables().concat())
    }

    fn tables(&self) -> [&'static [Opt]; 3] {
        [self.options, COMMON_OPTIONS, QUIET]
    }

    fn word(&self, operand: &OsStr) -> Option<&'static Word> {
        self.words.iter().find(|word| operand.eq_ignore_ascii_case(word.name))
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
        words: &[Word { name: "metadata", help: "the options", text: || "<x/>".into() }],
        single_word: true,
    };

    fn parse_with(program: &Program, line: &str) -> Result<Request, String> {
        let words = ["daemon"].into_iter().chain(line.split_whitespace());
        program.parse(words).map_err(|error| error.to_string())
    }

    fn printed(text: &str, to: Option<&str>) -> Result<Request, String> {
        Ok(Request::Print(text.to_owned(), to.map(str::to_owned)))
    }

    #[test]
    fn options_are_those_of_the_reference() {
        let parsed = |line: &str| parse_with(&PROGRAM, line);
        let served = |verbosity: u32| -> Result<Request, String> {
            let logs = Options { verbosity, log_files: Vec::new() };
            Ok(Request::Serve(Arguments { logs, own: Vec::new() }))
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
        let lenient = Program { single_word: false, ..PROGRAM };
        assert!(parse_with(&PROGRAM, "metadata metadata").is_err());
        assert_eq!(parse_with(&lenient, "metadata metadata"), printed("<x/>", None));
        assert!(parse_with(&lenient, "file --help").is_err());
    }
}
