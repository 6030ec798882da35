//! The results of both stacks, and their table.

use std::collections::BTreeMap;
use std::fmt::Write;

use lab::mix::Stack;

use super::options::Sizes;
use crate::samples::{median, summary};

/// A row of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Metric {
    ConnectMs,
    RemotedPssMib,
    RemotedRssMib,
    RemotedAnonymousMib,
    PingMedianMs,
    PingMaximumMs,
    StartAllS,
    NodePssMib,
    NodeIdleCpuPercent,
    HighestNodePssMib,
}

impl Metric {
    fn title(self, sizes: &Sizes) -> String {
        let (nodes, scale) = (sizes.frozen_part_nodes, sizes.scale_nodes);
        let frozen = nodes / 2;
        match self {
            Self::ConnectMs => "Start of a connection, ms".into(),
            Self::RemotedPssMib => "Memory (PSS) of pacemaker-remoted, MiB".into(),
            Self::RemotedRssMib => "Its resident memory (RSS), MiB".into(),
            Self::RemotedAnonymousMib => "Its anonymous memory, MiB".into(),
            Self::PingMedianMs => format!("DC's answer, {frozen} of {nodes} frozen, median, ms"),
            Self::PingMaximumMs => format!("DC's answer, {frozen} of {nodes} frozen, maximum, ms"),
            Self::StartAllS => format!("Starting {scale} remote nodes and their resources, s"),
            Self::NodePssMib => "Memory (PSS) of a cluster node's daemons, MiB".into(),
            Self::NodeIdleCpuPercent => "Their idle CPU use, % of one core".into(),
            Self::HighestNodePssMib => "Highest memory (PSS) of a cluster node, MiB".into(),
        }
    }
}

/// The samples of one metric, and a description of each sample that has no value.
#[derive(Debug, Default)]
struct Samples {
    values: Vec<f64>,
    missing: Vec<String>,
}

impl Samples {
    /// There is no median if a sample is missing, because the others would flatter the stack.
    fn median(&self) -> Option<f64> {
        (self.missing.is_empty() && !self.values.is_empty()).then(|| median(&self.values))
    }

    fn cell(&self) -> String {
        let figures = match self.values.as_slice() {
            [] => None,
            [value] => Some(format!("{value:.2}")),
            values => Some(summary(values)),
        };
        figures.into_iter().chain(self.missing.iter().cloned()).collect::<Vec<_>>().join("; ")
    }
}

/// What was measured on one stack.
#[derive(Debug, Default)]
pub(super) struct Results {
    samples: BTreeMap<Metric, Samples>,
    notes: Vec<String>,
}

impl Results {
    pub(super) fn add(&mut self, metric: Metric, value: f64) {
        self.samples.entry(metric).or_default().values.push(value);
    }

    pub(super) fn add_missing(&mut self, metric: Metric, reason: String) {
        self.samples.entry(metric).or_default().missing.push(reason);
    }

    /// Adds a line below the table.
    pub(super) fn note(&mut self, text: String) {
        self.notes.push(text);
    }
}

#[derive(Debug, Default)]
pub(super) struct Report {
    upstream: Results,
    systole: Results,
}

impl Report {
    pub(super) fn of(&mut self, stack: Stack) -> &mut Results {
        match stack {
            Stack::Reference => &mut self.upstream,
            Stack::Ours => &mut self.systole,
        }
    }

    pub(super) fn render(&self, sizes: &Sizes) -> String {
        let mut text = "| Measurement | Upstream | Systole | Ratio |\n".to_owned();
        text += "|---|---:|---:|---:|\n";
        let mut metrics: Vec<&Metric> =
            self.upstream.samples.keys().chain(self.systole.samples.keys()).collect();
        metrics.sort();
        metrics.dedup();
        for metric in metrics {
            let _ = writeln!(text, "| {} | {} |", metric.title(sizes), self.cells(*metric));
        }
        text += "\n";
        for (stack, results) in [("Upstream", &self.upstream), ("Systole", &self.systole)] {
            for note in &results.notes {
                let _ = writeln!(text, "- {stack}, {note}");
            }
        }
        text
    }

    fn cells(&self, metric: Metric) -> String {
        let none = Samples::default();
        let upstream = self.upstream.samples.get(&metric).unwrap_or(&none);
        let systole = self.systole.samples.get(&metric).unwrap_or(&none);
        let ratio = systole.median().zip(upstream.median()).map(|(a, b)| a / b);
        let ratio = ratio.map(|ratio| format!("{ratio:.3}")).unwrap_or_default();
        format!("{} | {} | {ratio}", upstream.cell(), systole.cell())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_has_medians_ranges_and_a_ratio() {
        let mut report = Report::default();
        report.of(Stack::Reference).add(Metric::ConnectMs, 100.0);
        for value in [40.0, 10.0, 30.0] {
            report.of(Stack::Ours).add(Metric::ConnectMs, value);
        }
        let row = "| 100.00 | 30.00 (10.00–40.00) | 0.300 |\n";
        assert!(report.render(&Sizes::FULL).contains(row));
    }

    #[test]
    fn a_missing_sample_leaves_no_ratio() {
        let mut report = Report::default();
        report.of(Stack::Reference).add(Metric::StartAllS, 90.0);
        report.of(Stack::Ours).add(Metric::StartAllS, 9.0);
        report.of(Stack::Ours).add_missing(Metric::StartAllS, "not reached".into());
        let row = "90.00 | 9.00; not reached | ";
        assert_eq!(report.cells(Metric::StartAllS), row);
    }
}
