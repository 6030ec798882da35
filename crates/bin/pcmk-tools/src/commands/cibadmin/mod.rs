//! `cibadmin`: queries and changes the CIB as XML.
//!
//! Options, messages and exit statuses are those of Pacemaker 2.1.5. `--output-as` is that of
//! Pacemaker 3.0.2.

mod access;
mod call;
mod error;
mod only_records;
mod options;

use ha_xml::{Document, Element, Escaping, Form, NodeRef, digest, patchset};
use pcmk_types::FeatureSet;
use pcmk_types::codes::ExitCode;

use crate::output::{Format, Output};
use crate::print::print_error;
use crate::schemas;
use crate::tool::{self, OutputOptions};
use error::CibadminError;
use options::{Action, CibadminArgs, Command, DigestKind, Modifiers, follows_3_0_2};

const TOOL: &str = "cibadmin";

pub(crate) fn run(argv0: &str, arguments: &[String]) -> ExitCode {
    let args = match CibadminArgs::parse(argv0, arguments) {
        Ok(args) => args,
        Err(code) => return code,
    };
    let mut output =
        match tool::open_output(TOOL, &args.output, tool::command_line(argv0, arguments)) {
            Ok(output) => output,
            Err(code) => return code,
        };
    output.use_newest_api();
    let code = execute(&args, &mut output).unwrap_or_else(|error| error.report(&mut output));
    output.finish(code)
}

fn execute(args: &CibadminArgs, output: &mut Output) -> Result<ExitCode, CibadminError> {
    match &args.command {
        Command::Version => tool::report_version(output),
        Command::ExtendedVersion => {
            output.text(&format!("Pacemaker {} (Build: {}):\n", tool::release(), tool::BUILD));
        }
        Command::Empty { schema } => {
            let empty = schemas::empty_cib(1, schema.as_deref())?;
            output.embedded("output", &empty.to_text(Form::FORMATTED));
        }
        Command::Request(action, modifiers) => {
            if modifiers.is_dangerous && !modifiers.force {
                return Err(CibadminError::ForceRequired);
            }
            if modifiers.erases_more_than_named(*action) {
                return Err(CibadminError::PartialErase);
            }
            let input = read_input(*action, modifiers, &args.output)?;
            match *action {
                Action::Cib(operation) => {
                    return call::execute(operation, modifiers, input, output);
                }
                Action::Digest(kind) => {
                    print_digest(kind, input.ok_or(CibadminError::NoDigestInput)?.root(), output);
                }
            }
        }
    }
    Ok(ExitCode::OK)
}

fn read_input(
    action: Action,
    modifiers: &Modifiers,
    output_options: &OutputOptions,
) -> Result<Option<Document>, CibadminError> {
    let Some(input) = &modifiers.input else {
        // Earlier releases send the request without input, and leave the refusal to the CIB.
        let is_missing = modifiers.needs_input(action) && follows_3_0_2(output_options);
        return if is_missing { Err(CibadminError::NoInput) } else { Ok(None) };
    };
    input.read().map(Some).map_err(|cause| {
        let code = if follows_3_0_2(output_options) { ExitCode::DATAERR } else { ExitCode::CONFIG };
        CibadminError::Unreadable { input: input.clone(), cause, code }
    })
}

/// Prints the input's digest. Older releases print a label first, on stderr, so that standard
/// output has only the digest.
fn print_digest(kind: DigestKind, input: NodeRef<'_>, output: &mut Output) {
    // Pacemaker 3 has only one digest format, even for a fragment without a feature set.
    let assumed =
        || Some(crate::cib_source::feature_set(TOOL)).filter(|it| it.has_tools_of_3_0_0());
    let level = input
        .attr("crm_feature_set")
        .map(str::to_owned)
        .or_else(|| assumed().map(|it| it.to_string()));
    let level = level.as_deref();
    let feature_set = FeatureSet::parse_or_zero(level);
    let escaping = Escaping::of(feature_set);
    let (label, digest) = match kind {
        DigestKind::OnDisk => {
            let label = (!feature_set.has_tools_of_3_0_2()).then(|| "Digest: ".to_owned());
            (label, digest::v1(input, escaping))
        }
        DigestKind::Versioned => {
            let label = format!("Versioned ({}) digest: ", level.unwrap_or("(null)"));
            let label = (!feature_set.has_tools_of_3_0_0()).then_some(label);
            (label, patchset::digest_for(input, level, escaping))
        }
    };
    if let Some(label) = label.filter(|_| output.format() == Format::Text) {
        print_error(&label);
    }
    output.line(&digest);
    output.element(Element::new("md5-sum").with("digest", digest));
}
