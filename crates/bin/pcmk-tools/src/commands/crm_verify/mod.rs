//! `crm_verify`: checks whether the cluster can use a configuration.
//!
//! It validates the CIB against its schema, and then runs the scheduler to find what the schema
//! cannot, such as missing fencing, constraints on unknown resources and invalid option values. If
//! the CIB has a status section, the scheduler's messages about the cluster's state are shown too.
//!
//! The first `-V` shows errors and all configuration problems, the second other warnings, and the
//! third notices. As in Pacemaker 2.1.9, XML output lists all configuration problems in its status.
//!
//! Deprecated or invalid input with which the cluster still works is printed as a warning and
//! does not fail the check, because crmsh commits nothing while `crm_verify` fails.

mod findings;
mod options;

use ha_xml::{Document, Form};
use pcmk_types::FeatureSet;
use pcmk_types::codes::{ExitCode, ReturnCode};
use sched_model::report::ReportKind;
use sched_model::{Cluster, UnpackOptions};
use scheduler::ScoreLogOptions;
use schema::Version;

use crate::cib_source::{self, QueryError};
use crate::errno::{EBADMSG, ENODATA};
use crate::input::{InputError, XmlSource};
use crate::output::Output;
use crate::planning;
use crate::print::print_error;
use crate::schemas::{self, Validation};
use crate::tool::{Invocation, Tool};
use findings::FindingPrinter;
use options::{CrmVerifyArgs, Input};

const TOOL: &str = "crm_verify";

/// The daemons can use a CIB only if it can be upgraded to at least this schema.
const OLDEST_USABLE: Version = Version::new(3, 0);

pub(crate) fn run(argv0: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        argv0,
        name: TOOL,
        operands: "",
        summary: "check a cluster configuration for errors",
        verbose_help: "Print the errors found; repeat to add warnings and notices",
        groups: options::GROUPS,
        options: options::OPTIONS,
    };
    let Invocation { parsed, mut output } = match tool.start(args) {
        Ok(started) => started,
        Err(code) => return code,
    };
    let args = CrmVerifyArgs::parse(&parsed);
    let Err(error) = verify(&args, &mut output) else { return output.finish(ExitCode::OK) };
    let code = error.code();
    let is_silent = args.quiet && code == ReturnCode::SCHEMA_VALIDATION;
    match error {
        _ if is_silent => {}
        // Pacemaker 3 prints its verdict without the tool's name.
        VerifyError::Invalid { .. } => output.error(&error.to_string()),
        _ if output.is_xml() => output.error(&error.to_string()),
        _ => print_error(&format!("{TOOL}: {error}\n")),
    }
    output.finish(code.exit())
}

/// The worst kind of problem that was found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Severity {
    Warnings,
    Errors,
}

#[derive(Debug, thiserror::Error)]
enum VerifyError {
    #[error("No configuration source specified.  Use --help for usage information.")]
    NoInput,
    #[error(transparent)]
    Query(#[from] QueryError),
    #[error("Couldn't parse input {}\ncrm_verify: {cause}", describe_input(.input))]
    Unreadable { input: XmlSource, cause: InputError, code: ReturnCode },
    #[error("This tool can only check complete configurations (i.e. those starting with <cib>).")]
    NotACib(ReturnCode),
    /// The verdict of Pacemaker 2.
    #[error(
        "{} found during check: config not valid{}",
        if *.severity == Severity::Errors { "Errors" } else { "Warnings" },
        if *.suggests_verbose { "\n-V may provide more details" } else { "" }
    )]
    LegacyInvalid { severity: Severity, suggests_verbose: bool },
    /// The verdict of Pacemaker 3.
    #[error(
        "Configuration {}{}",
        verdict_text(*.severity, *.feature_set),
        if *.suggests_verbose { " (-V may provide more detail)" } else { "" }
    )]
    Invalid { severity: Severity, feature_set: FeatureSet, suggests_verbose: bool },
}

impl VerifyError {
    fn code(&self) -> ReturnCode {
        match self {
            Self::NoInput => ENODATA,
            Self::Query(error) => error.code,
            Self::Unreadable { code, .. } | Self::NotACib(code) => *code,
            Self::LegacyInvalid { .. } | Self::Invalid { .. } => ReturnCode::SCHEMA_VALIDATION,
        }
    }
}

fn describe_input(input: &XmlSource) -> String {
    match input {
        XmlSource::File(file) => format!("file: {file}"),
        XmlSource::Text(text) => format!("string: {text}"),
        XmlSource::Stdin => "from STDIN.".to_owned(),
    }
}

fn verdict_text(severity: Severity, feature_set: FeatureSet) -> &'static str {
    match (severity, feature_set.has_tools_of_3_0_2()) {
        (Severity::Errors, false) => "invalid (with errors)",
        (Severity::Warnings, false) => "invalid (with warnings)",
        (Severity::Errors, true) => "invalid",
        (Severity::Warnings, true) => "may need attention",
    }
}

fn verify(args: &CrmVerifyArgs, output: &mut Output) -> Result<(), VerifyError> {
    let mut cib = read_input(args)?;
    if let Some(file) = &args.save_to {
        // As in Pacemaker, a failure to save does not change the verdict.
        if let Err(error) = std::fs::write(file, cib.to_text(Form::FORMATTED)) {
            print_error(&format!("{TOOL}: {file}: {error}\n"));
        }
    }
    let without_status = cib.root().child("status").is_none();
    if without_status {
        let root = cib.root().id();
        // This cannot fail, because the size limit of the input leaves room for one more element.
        let _ = cib.add_element(root, "status");
    }
    let feature_set = FeatureSet::parse_or_zero(cib.root().attr("crm_feature_set"));
    let printer = &mut FindingPrinter::new(args, feature_set, output);
    let is_valid = check_schema(&cib, args.file(), printer);
    let severity = match is_valid && upgrade(&mut cib, printer) {
        true => run_scheduler(&cib, without_status, printer),
        false => Some(Severity::Errors),
    };
    // The XML output of 2.1.9 has this line after every error, whatever found it.
    if !is_valid || (severity == Some(Severity::Errors) && printer.is_xml()) {
        printer.config_error("main", "CIB did not pass schema validation".into());
    }
    printer.print_deferred();
    let Some(severity) = severity else { return Ok(()) };
    let suggests_verbose = args.verbosity == 0 && !output.is_xml();
    Err(match feature_set.has_tools_of_3_0_0() {
        true => VerifyError::Invalid { severity, feature_set, suggests_verbose },
        false => VerifyError::LegacyInvalid { severity, suggests_verbose },
    })
}

/// Reads the input, which must be a whole CIB.
fn read_input(args: &CrmVerifyArgs) -> Result<Document, VerifyError> {
    let document = match args.input.as_ref().ok_or(VerifyError::NoInput)? {
        Input::Live => cib_source::read_cib(TOOL)?,
        Input::Xml(input) => input.read().map_err(|cause| VerifyError::Unreadable {
            input: input.clone(),
            cause,
            code: bad_input_code(ENODATA),
        })?,
    };
    if !document.root().name().eq_ignore_ascii_case("cib") {
        return Err(VerifyError::NotACib(bad_input_code(EBADMSG)));
    }
    Ok(document)
}

/// The code for an input that is not a CIB. Pacemaker 3 treats it as an invalid configuration.
fn bad_input_code(legacy: ReturnCode) -> ReturnCode {
    let is_pacemaker_3 = cib_source::feature_set(TOOL).has_tools_of_3_0_0();
    if is_pacemaker_3 { ReturnCode::UNPACK_ERROR } else { legacy }
}

/// Validates the CIB against its own schema, prints the violations, and returns whether it passed.
fn check_schema(cib: &Document, file: Option<&str>, printer: &mut FindingPrinter<'_>) -> bool {
    match schemas::validate(cib) {
        Validation::Valid => return true,
        Validation::Unchecked => {
            printer.message(
                "Schema validation of configuration is disabled (enabling is encouraged and \
                 prevents common misconfigurations)",
            );
            return true;
        }
        Validation::UnknownSchema(name) => {
            let newest = schemas::newest_for(cib.root()).name();
            let reason = cib::too_new(cib.root()).unwrap_or_else(|| {
                format!(
                    "the schema '{name}' is not installed; the newest installed schema is {newest}"
                )
            });
            printer.message(&format!("{TOOL}: {reason}"));
        }
        Validation::Invalid(violations) => {
            violations.iter().for_each(|violation| printer.violation(violation, file));
        }
    }
    false
}

/// Upgrades the CIB in memory as the daemons would, and returns whether they can use the result.
fn upgrade(cib: &mut Document, printer: &mut FindingPrinter<'_>) -> bool {
    if cib.root().attr("validate-with").is_none() {
        return true;
    }
    let newest = schemas::newest_for(cib.root());
    let upgraded = schema::upgrade(cib, newest);
    if let Some(report) = upgraded.as_ref().ok().filter(|it| it.to == Some(Version::V4_0)) {
        let reports = sched_model::report::Reports::default();
        report.notes.iter().for_each(|note| reports.tolerated_warning("main", note.clone()));
        printer.reports(&reports);
    }
    let to = match &upgraded {
        Ok(upgraded) => upgraded.to,
        Err(_) => cib.root().attr("validate-with").and_then(Version::from_name),
    };
    let is_unchecked = cib.root().attr("validate-with").is_some_and(schema::disables_validation);
    if is_unchecked || to.is_some_and(|to| to >= OLDEST_USABLE) {
        return true;
    }
    if let Err(error) = upgraded {
        printer.message(&format!("{TOOL}: {error}"));
    }
    printer.message(&format!(
        "The cluster will NOT be able to use this configuration.\n\
         Please manually update the configuration to conform to the {} syntax.",
        newest.name()
    ));
    false
}

/// Runs the scheduler, prints its reports, and returns the worst that is not tolerated.
fn run_scheduler(
    cib: &Document,
    without_status: bool,
    printer: &mut FindingPrinter<'_>,
) -> Option<Severity> {
    let now = crate::times::local_now();
    let options = UnpackOptions {
        now: now.epoch_s,
        utc_offset_s: now.utc_offset_s,
        without_status,
        ..planning::unpack_options()
    };
    let cluster = match Cluster::unpack_with_options(cib, options) {
        Ok(cluster) => cluster,
        Err(error) if printer.shows_errors() => {
            let text = format!(
                "Can't process CIB with feature set '{}' greater than our own '{}'",
                error.feature_set,
                FeatureSet::HIGHEST
            );
            printer.config_error("cluster_status", text);
            return Some(Severity::Errors);
        }
        // Without this message, a CIB that is too new would look like a configuration error.
        Err(error) => {
            printer.message(&format!("{TOOL}: {error}"));
            return Some(Severity::Errors);
        }
    };
    let plan = if without_status {
        planning::check(cluster)
    } else {
        planning::plan(cluster, ScoreLogOptions::default())
    };
    let reports = &plan.cluster().reports;
    printer.reports(reports);
    let list = reports.list();
    let fails_with = |kind| list.iter().any(|report| report.kind == kind && !report.tolerated);
    if fails_with(ReportKind::ConfigError) {
        Some(Severity::Errors)
    } else {
        fails_with(ReportKind::ConfigWarning).then_some(Severity::Warnings)
    }
}
