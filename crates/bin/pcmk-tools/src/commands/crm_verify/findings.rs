//! Prints the errors and warnings that `crm_verify` finds.

use std::collections::BTreeSet;
use std::io::IsTerminal;

use pcmk_types::FeatureSet;
use sched_model::report::{Report, ReportKind, Reports};
use schema::Violation;

use super::options::CrmVerifyArgs;
use crate::output::Output;
use crate::print::{has_printed_error, print, print_error};
use crate::reports::print_report;

pub(super) struct FindingPrinter<'a> {
    output: &'a mut Output,
    /// The number of `-V` options, less one for `--quiet`.
    verbosity: usize,
    quiet: bool,
    /// Pacemaker 3 prints a finding without its source function or element.
    omits_source: bool,
    /// The tolerated warnings, if they are printed at the end.
    deferred: Option<Vec<String>>,
}

impl<'a> FindingPrinter<'a> {
    pub(super) fn new(
        args: &CrmVerifyArgs,
        feature_set: FeatureSet,
        output: &'a mut Output,
    ) -> Self {
        let is_piped = args.has_pipe && !std::io::stderr().is_terminal();
        Self {
            verbosity: args.verbosity.saturating_sub(args.quiet.into()),
            quiet: args.quiet,
            omits_source: feature_set.has_tools_of_3_0_0(),
            deferred: (is_piped && !output.is_xml()).then(Vec::new),
            output,
        }
    }

    pub(super) fn is_xml(&self) -> bool {
        self.output.is_xml()
    }

    /// Whether the messages of [`FindingPrinter::config_error`] appear in the output.
    pub(super) fn shows_errors(&self) -> bool {
        self.verbosity > 0 || self.is_xml()
    }

    /// Prints a message at any verbosity: in the XML document, or else on stderr.
    pub(super) fn message(&mut self, text: &str) {
        match self.output.is_xml() {
            true => self.output.error(text),
            false => print_error(&format!("{text}\n")),
        }
    }

    /// Prints a schema violation in the words of the CIB's release.
    pub(super) fn violation(&mut self, violation: &Violation, file: Option<&str>) {
        let text = format_like_libxml2(violation, file);
        let message = text.split_once(": validity error : ").filter(|_| self.omits_source);
        self.message(message.map_or(&text, |(_, message)| message));
    }

    /// Prints a configuration error that Pacemaker logs in its function `function`.
    pub(super) fn config_error(&mut self, function: &'static str, text: String) {
        let reports = Reports::default();
        reports.config_error(function, text);
        self.reports(&reports);
    }

    /// Prints those of the scheduler's reports that the options select.
    pub(super) fn reports(&mut self, reports: &Reports) {
        // A rule is reported again for each node and resource that it is evaluated for.
        let mut warned = BTreeSet::new();
        for report in reports.list() {
            let Report { kind, function, text, tolerated } = &report;
            if *tolerated && !warned.insert(text.clone()) {
                continue;
            }
            let is_finding =
                *tolerated || matches!(kind, ReportKind::ConfigError | ReportKind::ConfigWarning);
            let severity = if *tolerated { "warning" } else { kind.severity() };
            let is_wanted = if *tolerated { !self.quiet } else { self.verbosity > 0 };
            if !is_finding {
                // The rest is log output, which goes to stderr in every format.
                print_report(&report, self.verbosity);
            } else if let Some(deferred) = self.deferred.as_mut().filter(|_| *tolerated) {
                deferred.extend(is_wanted.then(|| text.clone()));
            } else if self.output.is_xml() || (is_wanted && self.omits_source) {
                self.message(&format!("{severity}: {text}"));
            } else if is_wanted {
                self.message(&format!("({function}) \t{severity}: {text}"));
            }
        }
    }

    /// Prints the deferred warnings. crmsh pipes the CIB to this tool, and shows each line of
    /// stderr after the first as an error. The warnings therefore share one line, which goes to
    /// stdout if stderr already has output.
    pub(super) fn print_deferred(&mut self) {
        if let Some(texts) = self.deferred.take().filter(|texts| !texts.is_empty()) {
            let line = format!("warning: {}\n", texts.join("; "));
            if has_printed_error() { print(&line) } else { print_error(&line) }
        }
    }
}

/// libxml2 names a file by its path, and any other input "Entity". It omits "Entity" for errors
/// about IDs, which it checks apart from the schema.
fn format_like_libxml2(violation: &Violation, file: Option<&str>) -> String {
    let text = violation.to_string();
    let Some(line) = violation.line else { return text };
    let bare = text.strip_prefix(&format!("Entity: line {line}: ")).unwrap_or(&text);
    match file {
        Some(file) => format!("{file}:{line}: {bare}"),
        None if bare.contains(": validity error : ") => bare.to_owned(),
        None => text,
    }
}
