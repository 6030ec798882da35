//! The report as text.

use std::collections::BTreeMap;

use inspect::audit::{Report, Severity};

/// How many findings of one kind are printed in full. The others are listed by subject.
const DETAILED_MAX: usize = 10;

pub(super) fn lines(report: &Report) -> Vec<String> {
    let mut lines = Vec::new();
    let mut by_kind: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for finding in &report.findings {
        let severity = if finding.severity == Severity::Error { "error" } else { "warning" };
        let state = if finding.acknowledged { "acknowledged " } else { "" };
        let kind = format!("{state}{severity} [{}]", finding.code);
        let subjects = by_kind.entry(kind.clone()).or_default();
        subjects.push(&finding.subject);
        if subjects.len() <= DETAILED_MAX {
            lines.push(format!("{kind}: {}", finding.message));
            lines.extend((!finding.acknowledged).then(|| format!("  {}", finding.next_step)));
            lines.extend([format!("  Subject: {}", finding.subject), String::new()]);
        }
    }
    for (kind, subjects) in by_kind.iter().filter(|(_, it)| it.len() > DETAILED_MAX) {
        let rest = subjects[DETAILED_MAX..].join(", ");
        lines.extend([format!("{kind}: Also for {rest}. --json has the details."), String::new()]);
    }
    let impacts = report.node_failures.iter();
    lines.extend(impacts.map(|it| format!("If {} failed now, {}.", it.node, it.summary())));
    lines.extend(report.failover_time.iter().flat_map(inspect::audit::FailoverTime::lines));
    lines.extend(report.not_checked.iter().map(|what| format!("Not checked: {what}.")));
    lines.push(totals(report));
    lines
}

fn totals(report: &Report) -> String {
    let open = || report.findings.iter().filter(|it| !it.acknowledged);
    let errors = open().filter(|it| it.severity == Severity::Error).count();
    let counts = format!("Errors: {errors}. Warnings: {}.", open().count() - errors);
    match report.findings.len() - open().count() {
        _ if report.findings.is_empty() => "No problems found.".to_owned(),
        0 => counts,
        acknowledged => format!("{counts} Acknowledged: {acknowledged}."),
    }
}
