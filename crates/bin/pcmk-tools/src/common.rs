//! What all tools have in common: help, version, and the options of output.

use crate::arguments::{Opt, Parsed, parse};
use crate::output::Output;
use crate::print::{print, print_error};
use crate::xml::Element;
use ha_types::codes::ExitCode;

/// Behaviour and options are those of this version of Pacemaker.
pub(crate) const VERSION: &str = "2.1.9";
/// What stands for the build where the reference has its commit.
pub(crate) const BUILD: &str = env!("CARGO_PKG_VERSION");
/// What a cluster's option `dc-version` says where the DC is of our version.
pub(crate) fn dc_version() -> String {
    format!("{VERSION}-{BUILD}")
}

const AUTHOR: &str = "the Systole project, after Pacemaker";

const HELP: &[Opt] = &[
    Opt { long: "help", short: Some('h'), value: None, help: "Print this help" },
    Opt { long: "help-all", short: None, value: None, help: "Print the help of all options" },
];

const GENERAL: &[Opt] = &[
    Opt { long: "version", short: Some('$'), value: None, help: "Print the version" },
    Opt { long: "verbose", short: Some('V'), value: None, help: "Say more; also several times" },
];

const OUTPUT: &[Opt] = &[
    Opt {
        long: "output-as",
        short: None,
        value: Some("FORMAT"),
        help: "Format of the output: text (default), xml",
    },
    Opt {
        long: "output-to",
        short: None,
        value: Some("DEST"),
        help: "File for the output, or \"-\" for standard output",
    },
    Opt { long: "text-fancy", short: None, value: None, help: "Decorate the text" },
];

/// Options that belong together, with a help of their own.
pub(crate) struct Group {
    /// The option that prints their help, such as `help-xml`.
    pub(crate) help: &'static str,
    /// What stands above them.
    pub(crate) title: &'static str,
    /// The options.
    pub(crate) options: &'static [Opt],
}

/// The options of output of tools with several formats.
pub(crate) const OUTPUT_GROUP: Group =
    Group { help: "help-output", title: "Output Options", options: OUTPUT };

/// What a tool is, for its help and its parser.
pub(crate) struct Tool<'a> {
    /// What it was called as, perhaps with a path.
    pub(crate) called: &'a str,
    /// Its name.
    pub(crate) name: &'static str,
    /// What stands behind its options.
    pub(crate) arguments: &'static str,
    /// One line about it.
    pub(crate) summary: &'static str,
    /// Groups of options.
    pub(crate) groups: &'static [Group],
    /// Its other options.
    pub(crate) options: &'static [Opt],
}

/// A tool that may run now, with its arguments and its output.
pub(crate) struct Started {
    /// The command line.
    pub(crate) given: Parsed,
    /// Where the results go.
    pub(crate) output: Output,
}

impl Started {
    /// How often `-V` was given.
    pub(crate) fn verbosity(&self) -> usize {
        self.given.options.iter().filter(|(name, _)| *name == "verbose").count()
    }
}

impl Tool<'_> {
    /// Reads the command line, and answers what every tool answers alike.
    ///
    /// # Errors
    /// The tool has ended, with this status.
    pub(crate) fn start(&self, args: &[String]) -> Result<Started, ExitCode> {
        let given = self.given(args)?;
        if let Some(help) = self.help(&given) {
            print(&help);
            return Err(ExitCode::OK);
        }
        let output = self.output(&given, args)?;
        if given.has("version") {
            return Err(version(output));
        }
        Ok(Started { given, output })
    }

    /// As [`Tool::start`], for a tool that has but one format.
    ///
    /// # Errors
    /// The tool has ended, with this status.
    pub(crate) fn start_plain(&self, args: &[String]) -> Result<Parsed, ExitCode> {
        let given = self.given(args)?;
        if let Some(help) = self.help(&given) {
            print(&help);
            return Err(ExitCode::OK);
        }
        if given.has("version") {
            print(&version_text());
            return Err(ExitCode::OK);
        }
        Ok(given)
    }

    fn given(&self, args: &[String]) -> Result<Parsed, ExitCode> {
        let helps: Vec<Opt> = self.groups.iter().map(Group::help).collect();
        // A tool may have a letter of its own for what another has for its help.
        let mut known = vec![self.options];
        known.extend(self.groups.iter().map(|group| group.options));
        known.extend([HELP, GENERAL, &helps]);
        parse(args, &known).map_err(|why| self.fail(ExitCode::USAGE, &why))
    }

    /// Says on standard error why the tool fails.
    pub(crate) fn fail(&self, code: ExitCode, why: &str) -> ExitCode {
        print_error(&format!("{}: {why}\n", self.name));
        code
    }

    fn output(&self, given: &Parsed, args: &[String]) -> Result<Output, ExitCode> {
        let (format, target) = (given.value("output-as"), given.value("output-to"));
        Output::open(format, target, request(self.called, args))
            .map_err(|why| self.fail(ExitCode::ERROR, &why))
    }

    fn help(&self, given: &Parsed) -> Option<String> {
        let all = given.has("help-all");
        let general = all || given.has("help");
        if !general && !self.groups.iter().any(|group| given.has(group.help)) {
            return None;
        }
        let name = self.name;
        let mut text = format!("Usage:\n  {name} [OPTION?] {}\n\n", self.arguments);
        text.push_str(&format!("{name} - {}\n", self.summary));
        if general {
            let groups: Vec<Opt> = self.groups.iter().map(Group::help).collect();
            text.push_str(&described("Help Options", &[HELP, &groups].concat()));
        }
        for group in self.groups {
            if all || given.has(group.help) {
                text.push_str(&described(group.title, group.options));
            }
        }
        if general {
            text.push_str(&described("Application Options", &[GENERAL, self.options].concat()));
        }
        Some(text)
    }
}

impl Group {
    fn help(&self) -> Opt {
        Opt { long: self.help, short: None, value: None, help: "Print the help of these options" }
    }
}

fn described(title: &str, options: &[Opt]) -> String {
    let line = |opt: &Opt| {
        let short = opt.short.map_or(String::new(), |letter| format!("-{letter}, "));
        let value = opt.value.map_or(String::new(), |value| format!("={value}"));
        format!("  {:<22} {}\n", format!("{short}--{}{value}", opt.long), opt.help)
    };
    let shown = options.iter().filter(|opt| !opt.help.is_empty());
    format!("\n{title}:\n{}", shown.map(line).collect::<String>())
}

/// What `--version` prints.
pub(crate) fn version_text() -> String {
    format!("Pacemaker {VERSION}\nWritten by {AUTHOR}\n")
}

fn version(mut output: Output) -> ExitCode {
    output.line(version_text().trim_end());
    let build = BUILD;
    let element = Element::new("version").with("program", "Pacemaker").with("version", VERSION);
    output.element(element.with("author", AUTHOR).with("build", build).with("features", ""));
    output.finish(ExitCode::OK)
}

/// The command line as the XML output repeats it: arguments with blanks are
/// quoted.
pub(crate) fn request(called: &str, args: &[String]) -> String {
    let quoted = |arg: &String| match arg.contains(' ') {
        true => format!("'{}'", arg.replace('\'', "\\'")),
        false => arg.clone(),
    };
    let words = std::iter::once(called.to_string()).chain(args.iter().map(quoted));
    words.collect::<Vec<_>>().join(" ")
}
