//! Metric families, and their text in the OpenMetrics and Prometheus formats.

use std::collections::BTreeMap;
use std::fmt::Write;

use serde::Serialize;

const BOUNDS_MS: [u64; 10] = [10, 50, 250, 1000, 2500, 5000, 15_000, 60_000, 300_000, 1_200_000];

/// A text format for metrics. The two formats differ only in how they declare a counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricsFormat {
    /// OpenMetrics 1.0.0.
    OpenMetrics,
    /// Prometheus's text format 0.0.4.
    Prometheus,
}

/// A list of metric families.
#[derive(Debug, Default, Serialize)]
pub struct Metrics {
    families: Vec<Family>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Family {
    name: String,
    #[serde(rename = "type")]
    kind: &'static str,
    help: &'static str,
    samples: Vec<Sample>,
}

#[derive(Debug, Serialize)]
struct Sample {
    #[serde(skip_serializing_if = "str::is_empty")]
    suffix: &'static str,
    labels: BTreeMap<&'static str, String>,
    value: f64,
}

/// A distribution of durations.
#[derive(Debug, Default)]
pub(crate) struct Histogram {
    /// The cumulative count for each bound.
    buckets: [u64; BOUNDS_MS.len()],
    count: u64,
    sum_ms: u64,
}

type Labels<'a> = &'a [(&'static str, &'a str)];

impl Histogram {
    pub(crate) fn observe(&mut self, duration_ms: u64) {
        for (bucket, bound) in self.buckets.iter_mut().zip(BOUNDS_MS) {
            *bucket += u64::from(duration_ms <= bound);
        }
        self.count += 1;
        self.sum_ms += duration_ms;
    }
}

impl Metrics {
    /// Formats all metrics as text. The last line, `# EOF`, is required by OpenMetrics and is a
    /// comment in Prometheus's format.
    pub fn to_text(&self, format: MetricsFormat) -> String {
        let mut text = String::new();
        for Family { name, kind, help, samples } in &self.families {
            let total = if *kind == "counter" && format == MetricsFormat::Prometheus {
                "_total"
            } else {
                ""
            };
            let _ = writeln!(text, "# HELP {name}{total} {help}\n# TYPE {name}{total} {kind}");
            for Sample { suffix, labels, value } in samples {
                let labels: Vec<String> = labels
                    .iter()
                    .map(|(name, value)| format!("{name}=\"{}\"", escape(value)))
                    .collect();
                let _ = match labels.is_empty() {
                    true => writeln!(text, "{name}{suffix} {value}"),
                    false => writeln!(text, "{name}{suffix}{{{}}} {value}", labels.join(",")),
                };
            }
        }
        text + "# EOF\n"
    }

    pub(crate) fn gauge(&mut self, name: &str, help: &'static str) -> &mut Family {
        self.family("gauge", name, help)
    }

    pub(crate) fn family(
        &mut self,
        kind: &'static str,
        name: &str,
        help: &'static str,
    ) -> &mut Family {
        self.families.push_mut(Family {
            name: format!("systole_{name}"),
            kind,
            help,
            samples: Vec::new(),
        })
    }
}

impl Family {
    pub(crate) fn set(&mut self, labels: Labels<'_>, value: impl Into<f64>) {
        self.add(if self.kind == "counter" { "_total" } else { "" }, labels, value.into());
    }

    pub(crate) fn set_histogram(&mut self, labels: Labels<'_>, histogram: &Histogram) {
        let bounds = BOUNDS_MS.iter().map(|bound| format!("{:?}", seconds(*bound)));
        for (bound, count) in
            bounds.zip(histogram.buckets).chain([("+Inf".into(), histogram.count)])
        {
            self.add("_bucket", &[labels, &[("le", &bound)]].concat(), count as f64);
        }
        self.add("_count", labels, histogram.count as f64);
        self.add("_sum", labels, seconds(histogram.sum_ms));
    }

    fn add(&mut self, suffix: &'static str, labels: Labels<'_>, value: f64) {
        let labels = labels.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        self.samples.push(Sample { suffix, labels, value });
    }
}

pub(crate) fn seconds(ms: u64) -> f64 {
    ms as f64 / 1000.0
}

fn escape(value: &str) -> String {
    value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_stay_text_and_counters_follow_the_format() {
        let mut metrics = Metrics::default();
        metrics.family("counter", "x", "Help.").set(&[("node", "a\"} 1\nb\\")], 2);
        let sample = "systole_x_total{node=\"a\\\"} 1\\nb\\\\\"} 2\n# EOF\n";
        for (format, name) in [
            (MetricsFormat::OpenMetrics, "systole_x"),
            (MetricsFormat::Prometheus, "systole_x_total"),
        ] {
            assert_eq!(
                metrics.to_text(format),
                format!("# HELP {name} Help.\n# TYPE {name} counter\n{sample}")
            );
        }
    }
}
