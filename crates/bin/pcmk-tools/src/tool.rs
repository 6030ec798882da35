//! The start-up that tools share: parsing, `--help`, `--version` and the output options.

use crate::arguments::{Opt, ParsedArgs, parse};
use crate::output::{Output, Render};
use crate::print::{print, print_error};
use cli_help::section;
use ha_xml::Element;
use pcmk_types::codes::ExitCode;

/// The release of Pacemaker that the tools report as their own.
pub(crate) fn release() -> &'static str {
    crate::schemas::initial_feature_set().release()
}

/// The build identifier. Pacemaker uses its commit hash.
pub(crate) const BUILD: &str = cli_help::RELEASE;

const AUTHOR: &str = "the Systole project, after Pacemaker";

const HELP: &[Opt] = &[
    Opt::new("help", 'h', "Print the main options and the names of the option groups"),
    Opt::new("help", '?', ""),
    Opt::long_only("help-all", "Print all options"),
];

/// The help of `--verbose` in a tool that has nothing more to print.
pub(crate) const VERBOSE_IGNORED: &str = "Accepted for compatibility; has no effect";

pub(crate) const OUTPUT_AS: Opt =
    Opt::long_only("output-as", "Set the output format: text (default), xml or none")
        .takes("FORMAT");
pub(crate) const OUTPUT_TO: Opt =
    Opt::long_only("output-to", "Write the output to the file DEST (default: -, standard output)")
        .takes("DEST");

const OUTPUT: &[Opt] = &[
    OUTPUT_AS,
    OUTPUT_TO,
    Opt::long_only("text-fancy", "Add headings and bullets to lists in text output, if supported"),
];

/// The values of `--output-as` and `--output-to`.
#[derive(Clone, Debug, Default)]
pub(crate) struct OutputOptions {
    pub(crate) format: Option<String>,
    pub(crate) destination: Option<String>,
}

impl OutputOptions {
    /// Whether either option was given.
    pub(crate) fn is_set(&self) -> bool {
        self.format.is_some() || self.destination.is_some()
    }
}

/// A titled group of options with a `--help-GROUP` option of its own.
pub(crate) struct OptionGroup {
    /// The long option that prints the group's help, such as `help-xml`.
    pub(crate) help: &'static str,
    pub(crate) title: &'static str,
    pub(crate) options: &'static [Opt],
}

/// The output options of tools that have several formats.
pub(crate) const OUTPUT_GROUP: OptionGroup =
    OptionGroup { help: "help-output", title: "Output Options", options: OUTPUT };

/// A tool's description, from which its parser and its help are derived.
pub(crate) struct Tool<'a> {
    /// The name by which the tool was invoked, possibly with a path.
    pub(crate) argv0: &'a str,
    /// The name in the help and in error messages.
    pub(crate) name: &'static str,
    /// The operands in the usage line, such as `[CODE...]`.
    pub(crate) operands: &'static str,
    /// A one-line description for the help.
    pub(crate) summary: &'static str,
    /// The help of `--verbose`, which every tool accepts.
    pub(crate) verbose_help: &'static str,
    pub(crate) groups: &'static [OptionGroup],
    /// The options that are in no group.
    pub(crate) options: &'static [Opt],
}

/// A tool that is ready to run: its command line is parsed, and its output is open.
pub(crate) struct Invocation {
    pub(crate) parsed: ParsedArgs,
    pub(crate) output: Output,
}

impl Tool<'_> {
    /// Parses the command line, handles `--help` and `--version`, and opens the output.
    ///
    /// # Errors
    /// The tool must exit with this status, which is `OK` after `--help` or `--version`.
    pub(crate) fn start(&self, args: &[String]) -> Result<Invocation, ExitCode> {
        self.start_with_html(args, None)
    }

    /// As [`Tool::start`], and accepts `--output-as=html` if `html` can render it.
    pub(crate) fn start_with_html(
        &self,
        args: &[String],
        html: Option<Render>,
    ) -> Result<Invocation, ExitCode> {
        let parsed = self.parse(args)?;
        if let Some(help) = self.help(&parsed) {
            print(&help);
            return Err(ExitCode::OK);
        }
        let mut output = self.open_output(&parsed, args, html)?;
        if parsed.has("version") {
            report_version(&mut output);
            return Err(output.finish(ExitCode::OK));
        }
        Ok(Invocation { parsed, output })
    }

    /// As [`Tool::start`], for a tool that opens its output itself.
    pub(crate) fn start_plain(&self, args: &[String]) -> Result<ParsedArgs, ExitCode> {
        let parsed = self.parse(args)?;
        if let Some(help) = self.help(&parsed) {
            print(&help);
            return Err(ExitCode::OK);
        }
        if parsed.has("version") {
            print(&version_text());
            return Err(ExitCode::OK);
        }
        Ok(parsed)
    }

    fn parse(&self, args: &[String]) -> Result<ParsedArgs, ExitCode> {
        let helps: Vec<Opt> =
            self.groups.iter().map(|group| Opt::long_only(group.help, "")).collect();
        let general = self.general();
        // The tool's own options come first, because some reuse a common letter such as `-h`.
        let mut known = vec![self.options];
        known.extend(self.groups.iter().map(|group| group.options));
        known.extend([HELP, general.as_slice(), helps.as_slice()]);
        parse(args, &known).map_err(|error| self.fail(ExitCode::USAGE, &error.to_string()))
    }

    /// Prints an error on stderr, whatever the output format, and returns `code`.
    pub(crate) fn fail(&self, code: ExitCode, message: &str) -> ExitCode {
        print_error(&format!("{}: {message}\n", self.name));
        code
    }

    fn open_output(
        &self,
        parsed: &ParsedArgs,
        args: &[String],
        html: Option<Render>,
    ) -> Result<Output, ExitCode> {
        let (format, target) = (parsed.value("output-as"), parsed.value("output-to"));
        let wants_html = format.is_some_and(|name| name.eq_ignore_ascii_case("html"));
        let opened = match html {
            Some(render) if wants_html => Output::open_html(target, render),
            _ => Output::open(format, target, command_line(self.argv0, args)),
        };
        opened.map_err(|error| self.fail(ExitCode::ERROR, &error.to_string()))
    }

    fn help(&self, parsed: &ParsedArgs) -> Option<String> {
        let all = parsed.has("help-all");
        let general = all || parsed.has("help");
        if !general && !self.groups.iter().any(|group| parsed.has(group.help)) {
            return None;
        }
        let name = self.name;
        let usage = format!("{name} [OPTION...] {}", self.operands);
        let mut text = format!("Usage:\n  {}\n\n", usage.trim_end());
        text.push_str(&format!("{name} - {}\n", self.summary));
        if general {
            let groups: Vec<Opt> = self.groups.iter().map(OptionGroup::help).collect();
            text.push_str(&section("Help Options", &[self.unshadowed(HELP), groups].concat()));
        }
        for group in self.groups {
            if all || parsed.has(group.help) {
                text.push_str(&section(group.title, group.options));
            }
        }
        if general {
            let options = [self.unshadowed(&self.general()), self.options.to_vec()].concat();
            text.push_str(&section("Application Options", &options));
        }
        Some(text)
    }

    fn general(&self) -> [Opt; 2] {
        [
            Opt::new("version", '$', "Print the version and exit"),
            Opt::new("verbose", 'V', self.verbose_help),
        ]
    }

    /// The common options, without the letters that this tool uses for options of its own.
    fn unshadowed(&self, common: &[Opt]) -> Vec<Opt> {
        let is_free = |letter: &char| {
            let grouped = self.groups.iter().flat_map(|group| group.options);
            grouped.chain(self.options).all(|own| own.short != Some(*letter))
        };
        common.iter().map(|opt| Opt { short: opt.short.filter(is_free), ..*opt }).collect()
    }
}

impl OptionGroup {
    fn help(&self) -> Opt {
        // The table needs a static text, and a process prints its help only once.
        let text = format!("Print the option group \"{}\"", self.title);
        Opt::long_only(self.help, text.leak())
    }
}

/// Opens the output of a tool that has its own parser instead of [`Tool::start`].
///
/// # Errors
/// The tool must exit with this status. The reason has been printed.
pub(crate) fn open_output(
    tool: &str,
    options: &OutputOptions,
    command_line: String,
) -> Result<Output, ExitCode> {
    let (format, destination) = (options.format.as_deref(), options.destination.as_deref());
    Output::open(format, destination, command_line).map_err(|error| {
        print_error(&format!("{tool}: {error}\n"));
        ExitCode::ERROR
    })
}

/// What `--version` prints.
pub(crate) fn version_text() -> String {
    format!("Pacemaker {}\nWritten by {AUTHOR}\n{}", release(), cli_help::release_line())
}

/// Adds the result of `--version` to an output.
pub(crate) fn report_version(output: &mut Output) {
    output.line(version_text().trim_end());
    let build = BUILD;
    let element = Element::new("version").with("program", "Pacemaker").with("version", release());
    output.element(element.with("author", AUTHOR).with("build", build).with("features", ""));
}

/// The command line as XML output repeats it. Arguments that contain a space are quoted.
pub(crate) fn command_line(argv0: &str, args: &[String]) -> String {
    let quoted = |arg: &String| match arg.contains(' ') {
        true => format!("'{}'", arg.replace('\'', "\\'")),
        false => arg.clone(),
    };
    let words = std::iter::once(argv0.to_string()).chain(args.iter().map(quoted));
    words.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_help_omits_a_letter_that_the_tool_uses_otherwise() {
        const LAST: &[Opt] = &[Opt::new("last", 'h', "Print the last")];
        const GROUPS: &[OptionGroup] = &[OUTPUT_GROUP];
        let tool = Tool {
            argv0: "t",
            name: "t",
            operands: "",
            summary: "",
            verbose_help: VERBOSE_IGNORED,
            groups: GROUPS,
            options: LAST,
        };
        let Ok(parsed) = tool.parse(&["--help-all".to_owned()]) else { panic!("rejected") };
        let help = tool.help(&parsed).expect("requested");
        assert!(help.contains("\n  --help  ") && help.contains("\n  -h, --last  "), "{help}");
        assert!(help.contains("\n  -V, --verbose  ") && help.contains("--output-as="), "{help}");
    }
}
