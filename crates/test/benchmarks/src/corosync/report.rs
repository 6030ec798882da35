//! Prints tables that compare the medians of both stacks.

use std::time::Duration;

use super::measure::{self, Measured, Rate};
use super::options::Options;

const THROUGHPUT_TARGET: f64 = 2.0;
/// The target is lowered to this share of the crypto ceiling.
const CEILING_SHARE: f64 = 0.7;

/// A table row: its label, both stacks' values, and their ratio with its target.
struct Row {
    what: String,
    reference: String,
    ours: String,
    ratio: Option<f64>,
    target: Target,
}

#[derive(Clone, Copy)]
enum Target {
    /// The minimum ratio of Systole's value to upstream's.
    AtLeast(f64),
    /// The maximum ratio of Systole's value to upstream's.
    AtMost(f64),
}

/// Prints everything that was measured. `ceiling` is the crypto ceiling in MB/s.
pub(super) fn print(options: &Options, [reference, ours]: &[Measured; 2], ceiling: f64) {
    let rounds = options.rounds;
    let window = options.window.as_secs();
    let print_caption = |text: String| println!("\n{text}\n");
    if options.wants("load") {
        print_caption(format!(
            "Throughput: messages that each of {} nodes delivers to its client in a second; \
             median of {rounds} rounds of {window} s, and the longest time without a delivery. \
             Target: twice, or 70% of the {ceiling:.0} MB/s that aes256 and sha256 allow.",
            super::ring::NODES
        ));
        table(options, &throughput(reference, ours, ceiling));
        print_caption(format!(
            "Latency: one message at a time, from sending to its own delivery; median of {rounds} \
             rounds of {} messages. Target: half at 64 B, else no slower.",
            options.pings
        ));
        table(options, &latency(reference, ours));
    }
    if options.wants("formation") {
        print_caption(format!(
            "Cold start of all daemons until every node reports the complete ring; median of {}. \
             Target: a fifth.",
            options.changes
        ));
        let row = durations("cold start", &reference.cold_starts, &ours.cold_starts, 0.2);
        table(options, &[row]);
    }
    if options.wants("membership") {
        print_caption(format!(
            "Membership (token 1000 ms, consensus 1200 ms): until the last of the others was \
             told; median of {}. Target: no slower.",
            options.changes
        ));
        table(options, &changes(reference, ours));
    }
    if options.wants("idle") {
        print_caption(format!(
            "Cost of an idle ring, mean of the nodes, over {} s. Target: half the CPU time, a \
             quarter of the memory.",
            options.idle.as_secs()
        ));
        table(options, &idle(reference, ours));
    }
}

fn throughput(reference: &Measured, ours: &Measured, ceiling: f64) -> Vec<Row> {
    let mut rows = Vec::new();
    for (key, theirs) in &reference.rates {
        let Some(mine) = ours.rates.get(key) else { continue };
        let (size, writers) = key;
        let of = |rates: &[Rate]| {
            let messages = median(rates.iter().map(|rate| rate.messages));
            let megabytes = median(rates.iter().map(|rate| rate.megabytes));
            let gap = rates.iter().map(|rate| rate.gap.as_millis()).max().unwrap_or_default();
            (megabytes, format!("{messages:.0}/s, {megabytes:.1} MB/s, gap {gap} ms"))
        };
        let ((theirs, reference), (mine, ours)) = (of(theirs), of(mine));
        let senders = if *writers == 1 { "one sends" } else { "all send" };
        let what = format!("{size} B, {senders}");
        let target = Target::AtLeast(THROUGHPUT_TARGET.min(CEILING_SHARE * ceiling / theirs));
        rows.push(Row { what, reference, ours, ratio: Some(mine / theirs), target });
    }
    rows
}

fn latency(reference: &Measured, ours: &Measured) -> Vec<Row> {
    let mut rows = Vec::new();
    for size in measure::PING_SIZES {
        let of = |measured: &Measured| {
            let pings = measured.pings.get(&size).cloned().unwrap_or_default();
            let us = |time: Duration| time.as_secs_f64() * 1e6;
            let p50 = median(pings.iter().map(|(p50, _)| us(*p50)));
            let p99 = median(pings.iter().map(|(_, p99)| us(*p99)));
            (p50, format!("{p50:.0} µs (p99 {p99:.0})"))
        };
        let ((theirs, reference), (mine, ours)) = (of(reference), of(ours));
        let (what, target) =
            (format!("{size} B"), Target::AtMost(if size == 64 { 0.5 } else { 1.0 }));
        rows.push(Row { what, reference, ours, ratio: Some(mine / theirs), target });
    }
    rows
}

fn changes(reference: &Measured, ours: &Measured) -> Vec<Row> {
    let pairs = reference.changes.iter().zip(ours.changes.values());
    pairs.map(|((what, upstream), own)| durations(what, upstream, own, 1.0)).collect()
}

fn durations(what: &str, upstream: &[Duration], own: &[Duration], target: f64) -> Row {
    let of = |times: &[Duration]| median(times.iter().map(|time| time.as_secs_f64() * 1e3));
    let (upstream, own) = (of(upstream), of(own));
    Row {
        what: what.to_owned(),
        reference: format!("{upstream:.0} ms"),
        ours: format!("{own:.0} ms"),
        ratio: Some(own / upstream),
        target: Target::AtMost(target),
    }
}

fn idle(reference: &Measured, ours: &Measured) -> Vec<Row> {
    let mean = |values: &[f64]| values.iter().sum::<f64>() / values.len().max(1) as f64;
    let mib = |values: &[u64]| {
        mean(&values.iter().map(|bytes| *bytes as f64 / f64::from(1 << 20)).collect::<Vec<_>>())
    };
    let row = |what: &str, theirs: f64, mine: f64, unit: &str| Row {
        what: what.to_owned(),
        reference: format!("{theirs:.3} {unit}"),
        ours: format!("{mine:.3} {unit}"),
        ratio: Some(mine / theirs),
        target: Target::AtMost(if unit == "MiB" { 0.25 } else { 0.5 }),
    };
    let share = |measured: &Measured| 100.0 * mean(&measured.idle);
    let mut rows = vec![
        row("processor time", share(reference), share(ours), "%"),
        row("memory (PSS)", mib(&reference.pss_idle), mib(&ours.pss_idle), "MiB"),
    ];
    if !ours.pss_loaded.is_empty() {
        let (theirs, mine) = (mib(&reference.pss_loaded), mib(&ours.pss_loaded));
        rows.push(row("memory (PSS) 3 s after the loads", theirs, mine, "MiB"));
    }
    rows
}

fn table(options: &Options, rows: &[Row]) {
    let header = ["", "corosync", "ours", "ratio", ""].map(str::to_owned);
    let lines: Vec<[String; 5]> = std::iter::once(header)
        .chain(rows.iter().map(|row| {
            let ratio = row.ratio.map_or(String::new(), |ratio| format!("{ratio:.2}"));
            let (what, verdict) = (row.what.clone(), row.verdict().to_owned());
            [what, row.reference.clone(), row.ours.clone(), ratio, verdict]
        }))
        .collect();
    let width = |column: usize| lines.iter().map(|l| l[column].chars().count()).max().unwrap_or(0);
    let widths = [0, 1, 2, 3, 4].map(width);
    for (number, line) in lines.iter().enumerate() {
        let cells: Vec<String> =
            line.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}")).collect();
        if !options.markdown {
            println!("{}", cells.join("  ").trim_end());
            continue;
        }
        println!("| {} |", cells.join(" | "));
        if number == 0 {
            println!("|---|---:|---:|---:|---|");
        }
    }
}

impl Row {
    fn verdict(&self) -> &'static str {
        // Compare the ratio as it is printed, rounded to two decimals.
        let Some(ratio) = self.ratio.map(|ratio| (ratio * 100.0).round() / 100.0) else {
            return "";
        };
        let met = match self.target {
            Target::AtLeast(least) => ratio >= least,
            Target::AtMost(most) => ratio <= most,
        };
        if met { "met" } else { "missed" }
    }
}

fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    let middle = values.len() / 2;
    match values.len() {
        0 => f64::NAN,
        odd if odd % 2 == 1 => values[middle],
        _ => (values[middle - 1] + values[middle]) / 2.0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn medians_of_odd_and_even_counts() {
        assert!((median([3.0, 1.0, 2.0].into_iter()) - 2.0).abs() < 1e-9);
        assert!((median([4.0, 1.0, 2.0, 3.0].into_iter()) - 2.5).abs() < 1e-9);
        assert!(median(std::iter::empty()).is_nan());
    }

    #[test]
    fn targets_are_judged_in_their_direction() {
        let row = |ratio, target| Row {
            what: String::new(),
            reference: String::new(),
            ours: String::new(),
            ratio: Some(ratio),
            target,
        };
        assert_eq!(row(1.6, Target::AtLeast(1.5)).verdict(), "met");
        assert_eq!(row(1.4, Target::AtLeast(1.5)).verdict(), "missed");
        assert_eq!(row(0.6, Target::AtMost(0.5)).verdict(), "missed");
    }
}
