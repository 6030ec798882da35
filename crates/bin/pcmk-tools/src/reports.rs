//! Prints the scheduler's log messages on stderr. Each `-V` adds a level: errors, warnings,
//! notices, and then informational messages.

use sched_model::report::{Report, ReportKind, Reports};

use crate::print::print_error;

/// Prints the reports that the verbosity selects. As in Pacemaker's libraries, each line has the
/// name of the upstream function and the severity.
pub(crate) fn print_reports(reports: &Reports, verbosity: usize) {
    print_reports_from(reports, 0, verbosity);
}

/// Like [`print_reports`], but skips the first `skipped` reports.
pub(crate) fn print_reports_from(reports: &Reports, skipped: usize, verbosity: usize) {
    if verbosity > 0 || logs_to_stderr() {
        reports.list().iter().skip(skipped).for_each(|report| print_report(report, verbosity));
    }
}

/// Prints one report if the verbosity selects its severity.
pub(crate) fn print_report(Report { kind, function, text, .. }: &Report, verbosity: usize) {
    let min_verbosity = match kind {
        ReportKind::ConfigError | ReportKind::Error | ReportKind::LogOnlyError => 1,
        ReportKind::ConfigWarning | ReportKind::Warning | ReportKind::LogOnlyWarning => 2,
        ReportKind::Notice => 3,
        ReportKind::Info => 4,
    };
    let severity = kind.severity();
    if logs_to_stderr() && verbosity + 1 >= min_verbosity {
        print_error(&format!("{function} \t{severity}: {text}\n"));
    } else if verbosity >= min_verbosity {
        print_error(&format!("({function}) \t{severity}: {text}\n"));
    }
}

/// Whether `PCMK_stderr` is set, which counts as one `-V`.
fn logs_to_stderr() -> bool {
    pcmk_types::boolean::is_true(std::env::var("PCMK_stderr").ok().as_deref())
}
