//! What is said of a cluster while it is read, for those who ask for more by `-V`: errors, then
//! warnings, then facts.

use sched_model::report::{Report, ReportKind, Reports};

use crate::print::print_error;

/// As libraries of the reference tell it: where from, and how bad it is.
pub(crate) fn tell(reports: &Reports, verbosity: usize) {
    tell_from(reports, 0, verbosity);
}

/// The same without the first `known`.
pub(crate) fn tell_from(reports: &Reports, known: usize, verbosity: usize) {
    if verbosity > 0 || logs_to_stderr() {
        reports.list().iter().skip(known).for_each(|report| tell_one(report, verbosity));
    }
}

/// Prints a report if the verbosity asks for its severity.
pub(crate) fn tell_one(Report { kind, function: place, text, .. }: &Report, verbosity: usize) {
    let wanted = match kind {
        ReportKind::ConfigError | ReportKind::Error | ReportKind::LogOnlyError => 1,
        ReportKind::ConfigWarning | ReportKind::Warning | ReportKind::LogOnlyWarning => 2,
        ReportKind::Notice => 3,
        ReportKind::Info => 4,
    };
    let severity = kind.severity();
    if logs_to_stderr() && verbosity + 1 >= wanted {
        print_error(&format!("{place} \t{severity}: {text}\n"));
    } else if verbosity >= wanted {
        print_error(&format!("({place}) \t{severity}: {text}\n"));
    }
}

/// Whether `PCMK_stderr` is set, which counts as one `-V`.
fn logs_to_stderr() -> bool {
    pcmk_types::boolean::is_true(std::env::var("PCMK_stderr").ok().as_deref())
}
