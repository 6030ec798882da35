//! `crm_verify`: whether a configuration is one that the cluster can use.
//!
//! It checks what the schema says, and what the scheduler says of a configuration
//! that the schema allows: missing fencing, constraints that name nothing, options
//! that are none. Where there is a status section, what is said of the cluster is
//! shown too: the first `-V` shows errors and what is wrong with the configuration, the second
//! other warnings, the third facts. XML has all that is wrong with the configuration beside its
//! status, as in 2.1.9.
//!
//! Deprecated or invalid input with which the cluster still works is printed as a warning and
//! does not fail the check, because crmsh commits nothing while `crm_verify` fails.

use std::collections::BTreeSet;
use std::io::IsTerminal;

use ha_xml::{Document, Form};
use pcmk_types::FeatureSet;
use pcmk_types::codes::{ExitCode, ReturnCode};
use sched_model::report::{Kind, Report, Reports};
use sched_model::{Cluster, View};
use scheduler::Telling;
use schema::{Version, Violation};

use crate::arguments::{Opt, Parsed};
use crate::cib_source;
use crate::common::{Group, OUTPUT_GROUP, Started, Tool};
use crate::input::Origin;
use crate::output::Output;
use crate::print::{has_printed_error, print, print_error};
use crate::reports::tell_one;
use crate::schemas::{self, Verdict};

const DATA: &[Opt] = &[
    Opt {
        long: "live-check",
        short: Some('L'),
        value: None,
        help: "Check the running cluster's CIB, or CIB_shadow or CIB_file if one is set",
    },
    Opt {
        long: "xml-file",
        short: Some('x'),
        value: Some("FILE"),
        help: "Check the CIB in FILE, which may be compressed with bzip2",
    },
    Opt {
        long: "xml-pipe",
        short: Some('p'),
        value: None,
        help: "Check the CIB on standard input",
    },
    Opt {
        long: "xml-text",
        short: Some('X'),
        value: Some("XML"),
        help: "Check the CIB in the string XML",
    },
];

const ADDITIONAL: &[Opt] = &[Opt {
    long: "save-xml",
    short: Some('S'),
    value: Some("FILE"),
    help: "Also write the CIB that is checked to FILE",
}];

const GROUPS: &[Group] = &[
    OUTPUT_GROUP,
    Group { help: "help-data", title: "CIB Source", options: DATA },
    Group { help: "help-additional", title: "Output Files", options: ADDITIONAL },
];

/// The language that everything is upgraded to at least.
const OLDEST_USABLE: Version = Version::new(3, 0);
const ENODATA: ReturnCode = ReturnCode(61);
const EBADMSG: ReturnCode = ReturnCode(74);

pub(crate) fn run(called: &str, args: &[String]) -> ExitCode {
    let tool = Tool {
        called,
        name: "crm_verify",
        arguments: "",
        summary: "check a cluster configuration for errors",
        verbose_help: "Print the errors found; repeat to add warnings and notices",
        groups: GROUPS,
        options: &[Opt {
            long: "quiet",
            short: Some('q'),
            value: None,
            help: "Omit warnings and the final summary; the exit status gives the result",
        }],
    };
    let mut started = match tool.start(args) {
        Ok(started) => started,
        Err(ended) => return ended,
    };
    let code = match verify(&mut started) {
        Ok(()) => ExitCode::OK,
        Err((code @ ReturnCode::SCHEMA_VALIDATION, _)) if started.given.has("quiet") => code.exit(),
        Err((code, why)) if why.is_empty() => code.exit(),
        Err((code, why)) if started.output.is_xml() => {
            started.output.error(&why);
            code.exit()
        }
        Err((code, why)) => tool.fail(code.exit(), &why),
    };
    started.output.finish(code)
}

/// The code of a failure, and its message unless that has been printed.
type Failure = (ReturnCode, String);

fn verify(started: &mut Started) -> Result<(), Failure> {
    let mut cib = read(&started.given)?;
    if !cib.root().name().eq_ignore_ascii_case("cib") {
        let what = "This tool can only check complete configurations (i.e. those starting with \
                    <cib>).";
        return Err((bad_input(EBADMSG), what.into()));
    }
    if let Some(file) = started.given.value("save-xml") {
        // As in the reference, the verdict does not depend on it.
        if let Err(why) = std::fs::write(file, cib.to_text(Form::FORMATTED)) {
            print_error(&format!("crm_verify: {file}: {why}\n"));
        }
    }
    let without_status = cib.root().child("status").is_none();
    if without_status {
        let root = cib.root().id();
        // A CIB of a permitted size has room for it.
        let _ = cib.add_element(root, "status");
    }
    let file = started.given.value("xml-file").filter(|_| !started.given.has("live-check"));
    let verbosity = started.verbosity().saturating_sub(started.given.has("quiet").into());
    let quiet = started.given.has("quiet");
    let feature_set = FeatureSet::parse_or_zero(cib.root().attr("crm_feature_set"));
    let is_bare = feature_set.has_tools_of_3_0_0();
    let is_piped = started.given.has("xml-pipe") && !std::io::stderr().is_terminal();
    let deferred = (is_piped && !started.output.is_xml()).then(Vec::new);
    let findings =
        &mut Findings { output: &mut started.output, verbosity, quiet, is_bare, deferred };
    let is_valid = judge(&cib, file, findings);
    let is_usable = is_valid && can_be_used(&mut cib, findings);
    let found = if is_usable { schedule(&cib, without_status, findings) } else { Found::Errors };
    // The XML output of 2.1.9 has this line after every error, whatever found it.
    if !is_valid || (found == Found::Errors && findings.output.is_xml()) {
        findings.error("main", "CIB did not pass schema validation".into());
    }
    findings.print_deferred();
    summarize(found, feature_set, started)
}

/// Gives the verdict in the words of the CIB's release.
fn summarize(found: Found, feature_set: FeatureSet, started: &mut Started) -> Result<(), Failure> {
    if feature_set.has_tools_of_3_0_0() && !started.given.has("quiet") {
        let verdict = match (found, feature_set.has_tools_of_3_0_2()) {
            (Found::Nothing, _) => return Ok(()),
            (Found::Errors, false) => "invalid (with errors)",
            (Found::Warnings, false) => "invalid (with warnings)",
            (Found::Errors, true) => "invalid",
            (Found::Warnings, true) => "may need attention",
        };
        let is_brief = started.verbosity() == 0 && !started.output.is_xml();
        let hint = if is_brief { " (-V may provide more detail)" } else { "" };
        started.output.error(&format!("Configuration {verdict}{hint}"));
        return Err((ReturnCode::SCHEMA_VALIDATION, String::new()));
    }
    let mut what = match found {
        Found::Nothing => return Ok(()),
        Found::Errors => "Errors found during check: config not valid".to_string(),
        Found::Warnings => "Warnings found during check: config not valid".to_string(),
    };
    if started.verbosity() == 0 && !started.output.is_xml() {
        what.push_str("\n-V may provide more details");
    }
    Err((ReturnCode::SCHEMA_VALIDATION, what))
}

/// Where it is said what is wrong.
struct Findings<'a> {
    output: &'a mut Output,
    verbosity: usize,
    quiet: bool,
    /// Pacemaker 3 prints a finding without its source function or element.
    is_bare: bool,
    /// The tolerated warnings, if they are printed at the end.
    deferred: Option<Vec<String>>,
}

impl Findings<'_> {
    /// crmsh pipes the CIB, and shows each line of stderr after the first as an error. So the
    /// warnings share one line, which goes to stdout if it would not be the first.
    fn print_deferred(&mut self) {
        if let Some(texts) = self.deferred.take().filter(|texts| !texts.is_empty()) {
            let line = format!("warning: {}\n", texts.join("; "));
            if has_printed_error() { print(&line) } else { print_error(&line) }
        }
    }

    fn say(&mut self, text: &str) {
        match self.output.is_xml() {
            true => self.output.error(text),
            false => print_error(&format!("{text}\n")),
        }
    }

    fn report(&mut self, reports: &Reports) {
        // A rule is reported again for each node and resource that it is evaluated for.
        let mut warned = BTreeSet::new();
        for report in reports.list() {
            let Report { kind, place, text, tolerated } = &report;
            if *tolerated && !warned.insert(text.clone()) {
                continue;
            }
            let is_finding = *tolerated || matches!(kind, Kind::ConfigError | Kind::ConfigWarning);
            let severity = if *tolerated { "warning" } else { kind.severity() };
            let is_wanted = if *tolerated { !self.quiet } else { self.verbosity > 0 };
            if !is_finding {
                // The rest is log output, which goes to stderr in every format.
                tell_one(&report, self.verbosity);
            } else if let Some(deferred) = self.deferred.as_mut().filter(|_| *tolerated) {
                deferred.extend(is_wanted.then(|| text.clone()));
            } else if self.output.is_xml() || (is_wanted && self.is_bare) {
                self.say(&format!("{severity}: {text}"));
            } else if is_wanted {
                self.say(&format!("({place}) \t{severity}: {text}"));
            }
        }
    }

    /// An error that the reference logs in the function `place`.
    fn error(&mut self, place: &'static str, text: String) {
        let reports = Reports::default();
        reports.config_error(place, text);
        self.report(&reports);
    }
}

/// How bad what the scheduler says is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Found {
    Nothing,
    Warnings,
    Errors,
}

/// What the scheduler says.
fn schedule(cib: &Document, without_status: bool, findings: &mut Findings<'_>) -> Found {
    let now = host::now();
    let view = View {
        now: now.wall.0.div_euclid(1_000_000_000),
        utc_offset_s: now.utc_offset_s,
        without_status,
        ..crate::sched_view::base()
    };
    let cluster = match Cluster::unpack_at(cib, view) {
        Ok(cluster) => cluster,
        Err(why) => {
            let text = format!(
                "Can't process CIB with feature set '{}' greater than our own '{}'",
                why.feature_set,
                FeatureSet::HIGHEST
            );
            // Without -V, this would look like a configuration error.
            match findings.verbosity {
                0 if !findings.output.is_xml() => findings.say(&format!("crm_verify: {why}")),
                _ => findings.error("cluster_status", text),
            }
            return Found::Errors;
        }
    };
    let plan = if without_status {
        crate::planning::check(cluster)
    } else {
        crate::planning::plan(cluster, Telling::default())
    };
    let reports = &plan.cluster().reports;
    findings.report(reports);
    let list = reports.list();
    let fails_with = |kind| list.iter().any(|report| report.kind == kind && !report.tolerated);
    if fails_with(Kind::ConfigError) {
        Found::Errors
    } else if fails_with(Kind::ConfigWarning) {
        Found::Warnings
    } else {
        Found::Nothing
    }
}

fn read(given: &Parsed) -> Result<Document, Failure> {
    if given.has("live-check") {
        return cib_source::whole("crm_verify");
    }
    let (origin, complaint) = if let Some(file) = given.value("xml-file") {
        (Origin::File(file.into()), format!("Couldn't parse input file: {file}"))
    } else if let Some(text) = given.value("xml-text") {
        (Origin::Text(text.into()), format!("Couldn't parse input string: {text}"))
    } else if given.has("xml-pipe") {
        (Origin::Standard, "Couldn't parse input from STDIN.".to_string())
    } else {
        let what = "No configuration source specified.  Use --help for usage information.";
        return Err((ENODATA, what.into()));
    };
    origin.read().map_err(|why| (bad_input(ENODATA), format!("{complaint}\ncrm_verify: {why}")))
}

/// The code for an input that is not a CIB. Pacemaker 3 treats it as an invalid configuration.
fn bad_input(legacy: ReturnCode) -> ReturnCode {
    let is_invalid = cib_source::feature_set("crm_verify").has_tools_of_3_0_0();
    if is_invalid { ReturnCode::UNPACK_ERROR } else { legacy }
}

/// Whether the document's own schema allows it; says what not.
fn judge(cib: &Document, file: Option<&str>, findings: &mut Findings<'_>) -> bool {
    match schemas::judge(cib) {
        Verdict::Valid => return true,
        Verdict::Unchecked => {
            findings.say(
                "Schema validation of configuration is disabled (enabling is encouraged and \
                 prevents common misconfigurations)",
            );
            return true;
        }
        Verdict::UnknownSchema(name) => {
            let newest = schemas::newest_for(cib.root()).name();
            let why = cib::too_new(cib.root()).unwrap_or_else(|| {
                format!(
                    "the schema '{name}' is not installed; the newest installed schema is {newest}"
                )
            });
            findings.say(&format!("crm_verify: {why}"));
        }
        Verdict::Invalid(violations) => {
            for violation in &violations {
                let text = told(violation, file);
                let message = text.split_once(": validity error : ").filter(|_| findings.is_bare);
                findings.say(message.map_or(&text, |(_, message)| message));
            }
        }
    }
    false
}

/// As libxml2 tells it: a file by its name, anything else as an entity; but of ids, which are
/// not the grammar's business, it names no entity.
fn told(violation: &Violation, file: Option<&str>) -> String {
    let text = violation.to_string();
    let Some(line) = violation.line else { return text };
    let bare = text.strip_prefix(&format!("Entity: line {line}: ")).unwrap_or(&text);
    match file {
        Some(file) => format!("{file}:{line}: {bare}"),
        None if bare.contains(": validity error : ") => bare.to_owned(),
        None => text,
    }
}

/// Whether it can be brought to the language that the daemons work with.
fn can_be_used(cib: &mut Document, findings: &mut Findings<'_>) -> bool {
    if cib.root().attr("validate-with").is_none() {
        return true;
    }
    let newest = schemas::newest_for(cib.root());
    let upgraded = schema::upgrade(cib, newest);
    let to = match &upgraded {
        Ok(upgraded) => upgraded.to,
        Err(_) => cib.root().attr("validate-with").and_then(Version::named),
    };
    let is_unchecked = cib.root().attr("validate-with").is_some_and(schema::disables_validation);
    if is_unchecked || to.is_some_and(|to| to >= OLDEST_USABLE) {
        return true;
    }
    if let Err(why) = upgraded {
        findings.say(&format!("crm_verify: {why}"));
    }
    findings.say(&format!(
        "The cluster will NOT be able to use this configuration.\n\
         Please manually update the configuration to conform to the {} syntax.",
        newest.name()
    ));
    false
}
