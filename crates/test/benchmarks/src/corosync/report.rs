//! Prints Markdown tables with the median and range of both stacks.

use std::time::Duration;

use super::measure::{self, Measured, Rate};
use super::options::Options;
use super::ring::NODES;
use crate::samples::{COMPARISON_HEAD, comparison_row};

/// Prints everything that was measured. `ceiling` is the crypto ceiling in MB/s.
pub(super) fn print(options: &Options, both: &[Measured; 2], ceiling: f64) {
    let Options { rounds, pings, changes, .. } = options;
    let print_head = |caption: String| println!("\n{caption}\n\n{COMPARISON_HEAD}");
    if options.wants("load") {
        print_head(format!(
            "Throughput: what each of {NODES} nodes delivers to its client, in {rounds} rounds of \
             {} s. aes256 and sha256 allow {ceiling:.0} MB/s.",
            options.window.as_secs()
        ));
        print_throughput(both);
        print_head(format!(
            "Latency: one message at a time, from sending to its own delivery, in {rounds} rounds \
             of {pings} messages."
        ));
        print_latency(both);
    }
    if options.wants("formation") {
        print_head(format!("Until every node reports the complete ring, in {changes} rounds."));
        print_row("cold start, ms", both, |stack| milliseconds(&stack.cold_starts));
    }
    if options.wants("membership") {
        print_head(format!(
            "Membership (token 1000 ms, consensus 1200 ms): until all other nodes report the \
             change, in {changes} rounds."
        ));
        for change in both[0].changes.keys() {
            print_row(&format!("{change}, ms"), both, |stack| milliseconds(&stack.changes[change]));
        }
    }
    if options.wants("idle") {
        print_head(format!(
            "Cost of each node of an idle ring, over {} s.",
            options.idle.as_secs()
        ));
        print_idle(both);
    }
}

fn print_throughput(both: &[Measured; 2]) {
    let [upstream, systole] = both;
    let measured = if upstream.rates.is_empty() { systole } else { upstream };
    for load @ (size, senders) in measured.rates.keys() {
        let print = |unit: &str, value: fn(&Rate) -> f64| {
            print_row(&format!("{size} B, {senders} sending, {unit}"), both, |stack| {
                stack.rates.get(load).into_iter().flatten().map(value).collect()
            });
        };
        print("messages/s", |rate| rate.messages);
        print("MB/s", |rate| rate.megabytes);
        print("longest pause, ms", |rate| rate.gap.as_secs_f64() * 1e3);
    }
}

fn print_latency(both: &[Measured; 2]) {
    for size in measure::PING_SIZES {
        let print = |name: &str, value: fn(&(Duration, Duration)) -> Duration| {
            print_row(&format!("{size} B, {name}, µs"), both, |stack| {
                let rounds = stack.pings.get(&size).into_iter().flatten();
                rounds.map(|round| value(round).as_secs_f64() * 1e6).collect()
            });
        };
        print("median", |round| round.0);
        print("99th percentile", |round| round.1);
    }
}

fn print_idle(both: &[Measured; 2]) {
    let mib = |values: &[u64]| -> Vec<f64> {
        values.iter().map(|bytes| *bytes as f64 / f64::from(1 << 20)).collect()
    };
    print_row("CPU, %", both, |stack| stack.idle.iter().map(|share| share * 100.0).collect());
    print_row("memory (PSS), MiB", both, |stack| mib(&stack.pss_idle));
    if !both[1].pss_loaded.is_empty() {
        print_row("memory (PSS) 3 s after the loads, MiB", both, |stack| mib(&stack.pss_loaded));
    }
}

fn milliseconds(times: &[Duration]) -> Vec<f64> {
    times.iter().map(|time| time.as_secs_f64() * 1e3).collect()
}

fn print_row(label: &str, both: &[Measured; 2], samples: impl Fn(&Measured) -> Vec<f64>) {
    let [upstream, systole] = both.each_ref().map(samples);
    println!("{}", comparison_row(label, &upstream, &systole));
}
