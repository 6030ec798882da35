//! The command line of `crm_verify`.

use crate::arguments::{Opt, ParsedArgs};
use crate::input::XmlSource;
use crate::tool::{OUTPUT_GROUP, OptionGroup};

const DATA: &[Opt] = &[
    Opt::new(
        "live-check",
        'L',
        "Check the running cluster's CIB, or CIB_shadow or CIB_file if one is set",
    ),
    Opt::new("xml-file", 'x', "Check the CIB in FILE, which may be compressed with bzip2")
        .takes("FILE"),
    Opt::new("xml-pipe", 'p', "Check the CIB on standard input"),
    Opt::new("xml-text", 'X', "Check the CIB in the string XML").takes("XML"),
];

const ADDITIONAL: &[Opt] =
    &[Opt::new("save-xml", 'S', "Also write the CIB that is checked to FILE").takes("FILE")];

pub(super) const GROUPS: &[OptionGroup] = &[
    OUTPUT_GROUP,
    OptionGroup { help: "help-data", title: "CIB Source", options: DATA },
    OptionGroup { help: "help-additional", title: "Output Files", options: ADDITIONAL },
];

pub(super) const OPTIONS: &[Opt] = &[Opt::new(
    "quiet",
    'q',
    "Omit warnings and the final summary; the exit status gives the result",
)];

/// The CIB to check.
pub(super) enum Input {
    /// The CIB that the environment selects.
    Live,
    Xml(XmlSource),
}

pub(super) struct CrmVerifyArgs {
    pub(super) input: Option<Input>,
    /// Whether `--xml-pipe` was given, even if another input takes precedence.
    pub(super) has_pipe: bool,
    pub(super) save_to: Option<String>,
    pub(super) quiet: bool,
    pub(super) verbosity: usize,
}

impl CrmVerifyArgs {
    pub(super) fn parse(parsed: &ParsedArgs) -> Self {
        let value_of = |name: &str| parsed.value(name).map(str::to_owned);
        let has_pipe = parsed.has("xml-pipe");
        let xml = value_of("xml-file")
            .map(XmlSource::File)
            .or_else(|| value_of("xml-text").map(XmlSource::Text))
            .or(has_pipe.then_some(XmlSource::Stdin));
        Self {
            input: if parsed.has("live-check") { Some(Input::Live) } else { xml.map(Input::Xml) },
            has_pipe,
            save_to: value_of("save-xml"),
            quiet: parsed.has("quiet"),
            verbosity: parsed.verbosity(),
        }
    }

    /// The name of the file that is checked, for messages.
    pub(super) fn file(&self) -> Option<&str> {
        match &self.input {
            Some(Input::Xml(XmlSource::File(name))) => Some(name),
            _ => None,
        }
    }
}
