//! `crm_diff`: what differs between two documents as a patchset, or a document
//! with a patchset applied.
//!
//! Options, messages and exit statuses are those of Pacemaker 2.1.5; patchsets
//! are always of format 2. `--output-as` is that of Pacemaker 3.0.2.

use ha_xml::patchset::{self, ApplyChecks, AttrOrder, PatchError};
use ha_xml::{Document, EditError, Escaping, Form};
use pcmk_types::FeatureSet;
use pcmk_types::codes::{ExitCode, ReturnCode};

use crate::arguments::{Opt, Parsed};
use crate::common::{Group, OUTPUT_GROUP, Started, Tool, VERBOSE_IGNORED};
use crate::input::Origin;
use crate::output::Output;
use crate::print::print_error;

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

const GROUPS: &[Group] = &[
    Group { help: "help-xml", title: "Original XML", options: XML },
    Group { help: "help-operation", title: "Commands", options: OPERATION },
    Group { help: "help-additional", title: "Command Modifiers", options: ADDITIONAL },
    OUTPUT_GROUP,
];

pub(crate) fn run(called: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        called,
        name: "crm_diff",
        arguments: "",
        summary: "compare two XML configurations, or apply a patchset to one",
        verbose_help: VERBOSE_IGNORED,
        groups: GROUPS,
        options: &[],
    };
    let Started { given, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(code) => return code,
    };
    output.use_newest_api();
    let (Ok(code) | Err(code)) = compare(&given, &mut output);
    // Status 1 means that the inputs differ, so it must not accompany a truncated patchset.
    let is_result = code == ExitCode::OK || (code == ExitCode::ERROR && !given.has("patch"));
    output.finish_or(code, if is_result { ExitCode::IOERR } else { code })
}

fn compare(given: &Parsed, out: &mut Output) -> Result<ExitCode, ExitCode> {
    let (as_cib, no_version) = (given.has("cib"), given.has("no-version"));
    let applies = given.has("patch");
    if applies && no_version {
        out.error("warning: -u/--no-version ignored with -p/--patch");
    } else if as_cib && no_version {
        out.error("error: -u/--no-version incompatible with -c/--cib");
        return Err(ExitCode::USAGE);
    }
    let has_any = |names: &[&str]| names.iter().any(|name| given.has(name));
    let has_both = has_any(&["stdin", "original", "original-string"])
        && has_any(&["stdin", "new", "new-string", "patch"]);
    if !has_both && has_any(&["output-as", "output-to"]) {
        out.error("crm_diff: two inputs are needed: -o or -O, and one of -n, -N and -p");
        return Err(ExitCode::USAGE);
    }
    // Both are read before either is complained about.
    let first = read(given, "first", &["original"], "original-string");
    let second = read(given, "second", &["new", "patch"], "new-string");
    let first = first.map_err(|why| unreadable("first", &why, out))?;
    let second = second.map_err(|why| unreadable("second", &why, out))?;
    if applies {
        apply(first, &second, as_cib, out)
    } else {
        make(&first, second, as_cib, no_version, out)
    }
}

/// One of the two. A string goes before standard input, that before a file;
/// of several the last one counts.
fn read(given: &Parsed, which: &str, files: &[&str], string: &str) -> Result<Document, String> {
    let last = given.options.iter().rev();
    let mut last = last.filter(|(name, _)| files.contains(name) || *name == string);
    let value = last.next().map(|(_, value)| value.clone());
    let origin = match value {
        Some(value) if given.has(string) => Some(Origin::Text(value)),
        _ if given.has("stdin") => {
            print_error(&format!("Input {which} XML fragment:"));
            Some(Origin::Standard)
        }
        Some(value) => Some(Origin::File(value)),
        None => None,
    };
    origin.ok_or_else(String::new)?.read()
}

fn unreadable(which: &str, why: &str, out: &mut Output) -> ExitCode {
    out.error(&format!("Could not parse the {which} XML fragment"));
    if !why.is_empty() {
        out.error(&format!("crm_diff: {why}"));
    }
    ExitCode::DATAERR
}

fn make(
    old: &Document,
    mut new: Document,
    as_cib: bool,
    no_version: bool,
    out: &mut Output,
) -> Result<ExitCode, ExitCode> {
    let (was, is) = (old.root(), new.root());
    if !was.name().eq_ignore_ascii_case(is.name()) || was.xml_id() != is.xml_id() {
        let (was, is) = (was.path(), is.path());
        out.error(&format!("crm_diff: cannot compare different root elements: {was} and {is}"));
        return Err(ExitCode::DATAERR);
    }
    if no_version {
        copy_version(old, &mut new).map_err(|why| software(&why, out))?;
    }
    let order = if as_cib { AttrOrder::Ignored } else { AttrOrder::Significant };
    let Some(mut patch) = patchset::diff(old, &new, order) else { return Ok(ExitCode::OK) };
    if as_cib {
        let level = old.root().attr("crm_feature_set");
        let digest =
            patchset::digest_for(new.root(), level, Escaping::of(FeatureSet::parse_or_zero(level)));
        patchset::set_digest(&mut patch, &digest);
    } else if no_version && let Some(version) = patch.root().child("version") {
        let version = version.id();
        patch.remove(version).map_err(|why| software(&why, out))?;
    }
    out.embedded("patchset", &patch.to_text(Form::FORMATTED));
    Ok(ExitCode::ERROR)
}

/// Makes the versions alike, so that they are no difference.
fn copy_version(old: &Document, new: &mut Document) -> Result<(), EditError> {
    let root = new.root().id();
    for field in ["admin_epoch", "epoch", "num_updates"] {
        if let Some(value) = old.root().attr(field) {
            new.set_attr(root, field, value)?;
        }
    }
    Ok(())
}

fn software(why: &EditError, out: &mut Output) -> ExitCode {
    out.error(&format!("crm_diff: {why}"));
    ExitCode::SOFTWARE
}

fn apply(
    mut document: Document,
    patch: &Document,
    as_cib: bool,
    out: &mut Output,
) -> Result<ExitCode, ExitCode> {
    let level = document.root().attr("crm_feature_set").map(str::to_string);
    let digest = Some(Escaping::of(FeatureSet::parse_or_zero(level.as_deref())));
    let check = ApplyChecks { version: as_cib, digest };
    if let Err(why) = patchset::apply(&mut document, patch.root(), check) {
        let code = code_of(&why);
        out.error(&format!("Could not apply patch: {}\ncrm_diff: {why}", code.text()));
        return Err(code.exit());
    }
    out.embedded("updated", &document.to_text(Form::FORMATTED));
    Ok(ExitCode::OK)
}

/// The code that the reference gives in this case.
fn code_of(why: &PatchError) -> ReturnCode {
    const EINVAL: ReturnCode = ReturnCode(22);
    match why {
        PatchError::TooNew { .. } => ReturnCode::DIFF_RESYNC,
        PatchError::TooOld { .. } => ReturnCode::OLD_DATA,
        PatchError::UnknownFormat(_) => EINVAL,
        PatchError::NotFound { .. } | PatchError::Malformed(_) | PatchError::WrongDigest { .. } => {
            ReturnCode::DIFF_FAILED
        }
    }
}
