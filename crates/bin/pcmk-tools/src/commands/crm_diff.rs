//! `crm_diff`: prints the difference between two documents as a patchset, or applies a patchset.
//!
//! Options, messages and exit statuses are those of Pacemaker 2.1.5, except that patchsets always
//! have format 2. `--output-as` is that of Pacemaker 3.0.2.

use ha_xml::patchset::{self, ApplyChecks, AttrOrder, PatchError};
use ha_xml::{Document, EditError, Escaping, Form};
use pcmk_types::FeatureSet;
use pcmk_types::codes::{ExitCode, ReturnCode};

use crate::arguments::{Opt, ParsedArgs};
use crate::errno::EINVAL;
use crate::input::{InputError, XmlSource};
use crate::output::Output;
use crate::print::print_error;
use crate::tool::{Invocation, OUTPUT_GROUP, OptionGroup, Tool, VERBOSE_IGNORED};

/// The exit status if the inputs differ, as with diff(1).
const DIFFERENT: ExitCode = ExitCode::ERROR;

const XML: &[Opt] = &[
    Opt::new("original", 'o', "Read the original XML from this file (- for standard input)")
        .takes("FILE"),
    Opt::new("original-string", 'O', "Use this string as the original XML").takes("XML"),
];

const OPERATION: &[Opt] = &[
    Opt::new("new", 'n', "Compare the original with the XML in this file (- for standard input)")
        .takes("FILE"),
    Opt::new("new-string", 'N', "Compare the original with this XML string").takes("XML"),
    Opt::new("patch", 'p', "Apply the patchset in this file to the original and print the result")
        .takes("FILE"),
];

const ADDITIONAL: &[Opt] = &[
    Opt::new(
        "cib",
        'c',
        "Treat the inputs as CIBs: add a digest to a new patchset, or check the version before \
         patching",
    ),
    Opt::new("stdin", 's', "Read each input that is not given as a string from standard input"),
    Opt::new("no-version", 'u', "Ignore the CIB versions and omit them from the patchset"),
];

const GROUPS: &[OptionGroup] = &[
    OptionGroup { help: "help-xml", title: "Original XML", options: XML },
    OptionGroup { help: "help-operation", title: "Commands", options: OPERATION },
    OptionGroup { help: "help-additional", title: "Command Modifiers", options: ADDITIONAL },
    OUTPUT_GROUP,
];

pub(crate) fn run(argv0: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        argv0,
        name: "crm_diff",
        operands: "",
        summary: "compare two XML configurations, or apply a patchset to one",
        verbose_help: VERBOSE_IGNORED,
        groups: GROUPS,
        options: &[],
    };
    let Invocation { parsed, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(code) => return code,
    };
    output.use_newest_api();
    let args = CrmDiffArgs::parse(&parsed);
    let code = execute(&args, &mut output).unwrap_or_else(|error| {
        output.error(&error.to_string());
        if let DiffError::Input { cause: Some(cause), .. } = &error {
            output.error(&format!("crm_diff: {cause}"));
        }
        error.exit_code()
    });
    // Status 1 means that the inputs differ, so it must not accompany a truncated patchset.
    let is_result = code == ExitCode::OK || (code == DIFFERENT && args.command == Command::Compare);
    output.finish_or(code, if is_result { ExitCode::IOERR } else { code })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Command {
    Compare,
    Patch,
}

struct CrmDiffArgs {
    command: Command,
    original: Option<XmlSource>,
    /// The document to compare with, or the patchset to apply.
    second: Option<XmlSource>,
    as_cib: bool,
    no_version: bool,
    /// Whether `--output-as` or `--output-to` was given. A missing input is then a usage error, as
    /// in Pacemaker 3.0.2, from which these options come.
    has_output_options: bool,
}

impl CrmDiffArgs {
    fn parse(parsed: &ParsedArgs) -> Self {
        Self {
            command: if parsed.has("patch") { Command::Patch } else { Command::Compare },
            original: input_source(parsed, &["original"], "original-string"),
            second: input_source(parsed, &["new", "patch"], "new-string"),
            as_cib: parsed.has("cib"),
            no_version: parsed.has("no-version"),
            has_output_options: parsed.has("output-as") || parsed.has("output-to"),
        }
    }
}

/// The source of one input. A string takes precedence over `--stdin`, and `--stdin` over a file.
/// The value comes from the last file or string option, so `-O XML -o FILE` parses the name `FILE`
/// as XML.
fn input_source(
    parsed: &ParsedArgs,
    file_options: &[&str],
    string_option: &str,
) -> Option<XmlSource> {
    let mut options = parsed.options.iter().rev();
    let last = options.find(|(name, _)| file_options.contains(name) || *name == string_option);
    match last.map(|(_, value)| value.clone()) {
        Some(value) if parsed.has(string_option) => Some(XmlSource::Text(value)),
        _ if parsed.has("stdin") => Some(XmlSource::Stdin),
        value => value.map(XmlSource::File),
    }
}

#[derive(Debug, thiserror::Error)]
enum DiffError {
    #[error("error: -u/--no-version incompatible with -c/--cib")]
    NoVersionWithCib,
    #[error("crm_diff: two inputs are needed: -o or -O, and one of -n, -N and -p")]
    MissingInput,
    /// There is no `cause` if the input was not given.
    #[error("Could not parse the {ordinal} XML fragment")]
    Input { ordinal: &'static str, cause: Option<InputError> },
    #[error("crm_diff: cannot compare different root elements: {old} and {new}")]
    DifferentRoots { old: String, new: String },
    #[error("crm_diff: {0}")]
    Edit(#[from] EditError),
    #[error("Could not apply patch: {}\ncrm_diff: {cause}", patch_error_code(.cause).text())]
    Patch { cause: PatchError },
}

impl DiffError {
    fn exit_code(&self) -> ExitCode {
        match self {
            Self::NoVersionWithCib | Self::MissingInput => ExitCode::USAGE,
            Self::Input { .. } | Self::DifferentRoots { .. } => ExitCode::DATAERR,
            Self::Edit(_) => ExitCode::SOFTWARE,
            Self::Patch { cause } => patch_error_code(cause).exit(),
        }
    }
}

/// The code that Pacemaker returns for the same failure.
fn patch_error_code(error: &PatchError) -> ReturnCode {
    match error {
        PatchError::TooNew { .. } => ReturnCode::DIFF_RESYNC,
        PatchError::TooOld { .. } => ReturnCode::OLD_DATA,
        PatchError::UnknownFormat(_) => EINVAL,
        PatchError::NotFound { .. } | PatchError::Malformed(_) | PatchError::WrongDigest { .. } => {
            ReturnCode::DIFF_FAILED
        }
    }
}

fn execute(args: &CrmDiffArgs, output: &mut Output) -> Result<ExitCode, DiffError> {
    if args.command == Command::Patch && args.no_version {
        output.error("warning: -u/--no-version ignored with -p/--patch");
    } else if args.as_cib && args.no_version {
        return Err(DiffError::NoVersionWithCib);
    }
    if args.has_output_options && (args.original.is_none() || args.second.is_none()) {
        return Err(DiffError::MissingInput);
    }
    // Both inputs are read before an error in either is reported.
    let original = read_input(args.original.as_ref(), "first");
    let second = read_input(args.second.as_ref(), "second");
    let (original, second) = (original?, second?);
    match args.command {
        Command::Compare => compare(args, &original, second, output),
        Command::Patch => apply(args, original, &second, output),
    }
}

fn read_input(source: Option<&XmlSource>, ordinal: &'static str) -> Result<Document, DiffError> {
    let source = source.ok_or(DiffError::Input { ordinal, cause: None })?;
    if *source == XmlSource::Stdin {
        print_error(&format!("Input {ordinal} XML fragment:"));
    }
    source.read().map_err(|cause| DiffError::Input { ordinal, cause: Some(cause) })
}

fn compare(
    args: &CrmDiffArgs,
    old: &Document,
    mut new: Document,
    output: &mut Output,
) -> Result<ExitCode, DiffError> {
    let (old_root, new_root) = (old.root(), new.root());
    if !old_root.name().eq_ignore_ascii_case(new_root.name())
        || old_root.xml_id() != new_root.xml_id()
    {
        return Err(DiffError::DifferentRoots { old: old_root.path(), new: new_root.path() });
    }
    if args.no_version {
        copy_version(old, &mut new)?;
    }
    let order = if args.as_cib { AttrOrder::Ignored } else { AttrOrder::Significant };
    let Some(mut patch) = patchset::diff(old, &new, order) else { return Ok(ExitCode::OK) };
    if args.as_cib {
        let level = old.root().attr("crm_feature_set");
        let digest =
            patchset::digest_for(new.root(), level, Escaping::of(FeatureSet::parse_or_zero(level)));
        patchset::set_digest(&mut patch, &digest);
    } else if args.no_version
        && let Some(version) = patch.root().child("version")
    {
        let version = version.id();
        patch.remove(version)?;
    }
    output.embedded("patchset", &patch.to_text(Form::FORMATTED));
    Ok(DIFFERENT)
}

/// Gives `new` the version of `old`, so that the version does not appear in the patchset.
fn copy_version(old: &Document, new: &mut Document) -> Result<(), EditError> {
    let root = new.root().id();
    for field in ["admin_epoch", "epoch", "num_updates"] {
        if let Some(value) = old.root().attr(field) {
            new.set_attr(root, field, value)?;
        }
    }
    Ok(())
}

fn apply(
    args: &CrmDiffArgs,
    mut document: Document,
    patch: &Document,
    output: &mut Output,
) -> Result<ExitCode, DiffError> {
    let level = FeatureSet::parse_or_zero(document.root().attr("crm_feature_set"));
    let check = ApplyChecks { version: args.as_cib, digest: Some(Escaping::of(level)) };
    patchset::apply(&mut document, patch.root(), check)
        .map_err(|cause| DiffError::Patch { cause })?;
    output.embedded("updated", &document.to_text(Form::FORMATTED));
    Ok(ExitCode::OK)
}
