//! What all tools have in common: help, version, and the options of output.

use crate::arguments::{Opt, Parsed, parse};
use crate::output::{Output, Render};
use crate::print::{print, print_error};
use cli_help::section;
use ha_xml::Element;
use pcmk_types::FeatureSet;
use pcmk_types::codes::ExitCode;

/// The release of Pacemaker that the tools report as their own.
pub(crate) fn release() -> &'static str {
    crate::schemas::initial_feature_set().release()
}

/// What stands for the build where the reference has its commit.
pub(crate) const BUILD: &str = env!("CARGO_PKG_VERSION");
/// What a cluster's option `dc-version` says where the DC is of our version.
pub(crate) fn dc_version(feature_set: FeatureSet) -> String {
    format!("{}-{BUILD}", feature_set.release())
}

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
    /// The help of `--verbose`, which every tool accepts.
    pub(crate) verbose_help: &'static str,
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
        self.start_with_html(args, None)
    }

    /// As [`Tool::start`], and accepts `--output-as=html` if `html` can render it.
    ///
    /// # Errors
    /// The tool has finished with this exit status.
    pub(crate) fn start_with_html(
        &self,
        args: &[String],
        html: Option<Render>,
    ) -> Result<Started, ExitCode> {
        let given = self.given(args)?;
        if let Some(help) = self.help(&given) {
            print(&help);
            return Err(ExitCode::OK);
        }
        let mut output = self.output(&given, args, html)?;
        if given.has("version") {
            report_version(&mut output);
            return Err(output.finish(ExitCode::OK));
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
        let helps: Vec<Opt> =
            self.groups.iter().map(|group| Opt::long_only(group.help, "")).collect();
        let general = self.general();
        // A tool may have a letter of its own for what another has for its help.
        let mut known = vec![self.options];
        known.extend(self.groups.iter().map(|group| group.options));
        known.extend([HELP, general.as_slice(), helps.as_slice()]);
        parse(args, &known).map_err(|why| self.fail(ExitCode::USAGE, &why))
    }

    /// Says on standard error why the tool fails.
    pub(crate) fn fail(&self, code: ExitCode, why: &str) -> ExitCode {
        print_error(&format!("{}: {why}\n", self.name));
        code
    }

    fn output(
        &self,
        given: &Parsed,
        args: &[String],
        html: Option<Render>,
    ) -> Result<Output, ExitCode> {
        let (format, target) = (given.value("output-as"), given.value("output-to"));
        let wants_html = format.is_some_and(|name| name.eq_ignore_ascii_case("html"));
        let opened = match html {
            Some(render) if wants_html => Output::open_html(target, render),
            _ => Output::open(format, target, request(self.called, args)),
        };
        opened.map_err(|why| self.fail(ExitCode::ERROR, &why))
    }

    fn help(&self, given: &Parsed) -> Option<String> {
        let all = given.has("help-all");
        let general = all || given.has("help");
        if !general && !self.groups.iter().any(|group| given.has(group.help)) {
            return None;
        }
        let name = self.name;
        let usage = format!("{name} [OPTION...] {}", self.arguments);
        let mut text = format!("Usage:\n  {}\n\n", usage.trim_end());
        text.push_str(&format!("{name} - {}\n", self.summary));
        if general {
            let groups: Vec<Opt> = self.groups.iter().map(Group::help).collect();
            text.push_str(&section("Help Options", &[self.unshadowed(HELP), groups].concat()));
        }
        for group in self.groups {
            if all || given.has(group.help) {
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

impl Group {
    fn help(&self) -> Opt {
        // The table needs a static text, and a process prints its help only once.
        let text = format!("Print the option group \"{}\"", self.title);
        Opt::long_only(self.help, text.leak())
    }
}

/// What `--version` prints.
pub(crate) fn version_text() -> String {
    format!("Pacemaker {}\nWritten by {AUTHOR}\n", release())
}

/// Adds the result of `--version` to an output.
pub(crate) fn report_version(output: &mut Output) {
    output.line(version_text().trim_end());
    let build = BUILD;
    let element = Element::new("version").with("program", "Pacemaker").with("version", release());
    output.element(element.with("author", AUTHOR).with("build", build).with("features", ""));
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_help_omits_a_letter_that_the_tool_uses_otherwise() {
        const LAST: &[Opt] = &[Opt::new("last", 'h', "Print the last")];
        const GROUPS: &[Group] = &[OUTPUT_GROUP];
        let tool = Tool {
            called: "t",
            name: "t",
            arguments: "",
            summary: "",
            verbose_help: VERBOSE_IGNORED,
            groups: GROUPS,
            options: LAST,
        };
        let Ok(given) = tool.given(&["--help-all".to_owned()]) else { panic!("rejected") };
        let help = tool.help(&given).expect("requested");
        assert!(help.contains("\n  --help  ") && help.contains("\n  -h, --last  "), "{help}");
        assert!(help.contains("\n  -V, --verbose  ") && help.contains("--output-as="), "{help}");
    }
}
