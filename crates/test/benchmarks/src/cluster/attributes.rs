//! `benchmarks attributes`: the update rate of `attrd_updater`, and the time until all nodes have a
//! value, on Debian's stack and on Systole in turn.
//!
//! The writer and the watchers keep their connections open and read the same clock. A watcher's
//! timestamp is late by at most its polling interval.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ExitCode, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use ha_xml::{Document, NodeRef};
use lab::Lab;
use lab::Spec;
use lab::layout::MachineLock;
use lab::mix::Mix;
use lab::{journal, procs, requirements};
use pcmk_client::cib::Channel;
use pcmk_proto::cib::{Call, CallOptions};

use super::{NODES, Options, Values, install_client, print_comparison};
use crate::Outcome;

/// The subcommand of the clients that run inside nodes.
pub(crate) const CLIENT: &str = "__attributes";

/// The number of sequential runs of `attrd_updater`.
const UPDATES: u32 = 200;
/// The number of values whose propagation is measured.
const VALUES: u32 = 60;
/// The delay between two values.
const PAUSE: Duration = Duration::from_millis(100);
const POLL_INTERVAL: Duration = Duration::from_millis(1);
const TIMEOUT: Duration = Duration::from_secs(120);
/// The daemons that a watcher can poll. Each is also the name of the attribute that node 1 sets.
const ATTRD: &str = "attrd";
const CIB: &str = "cib";

const OWN_TOOL_RATE: &str = "updates by the stack's own attrd_updater";
const DEBIAN_TOOL_RATE: &str = "updates by Debian's attrd_updater";
const ATTRD_MEDIAN: &str = "until all attribute managers have it, median";
const ATTRD_P90: &str = "the same, 9 of 10 values";
const CIB_MEDIAN: &str = "until it is in the CIB of all nodes, median";
const CIB_P90: &str = "the same, 9 of 10 values ";

/// Each row's label and unit.
const ROWS: &[(&str, &str)] = &[
    (OWN_TOOL_RATE, "a second"),
    (DEBIAN_TOOL_RATE, "a second"),
    (ATTRD_MEDIAN, "ms"),
    (ATTRD_P90, "ms"),
    (CIB_MEDIAN, "ms"),
    (CIB_P90, "ms"),
];

/// Measures both stacks and prints the table.
pub(super) fn run(program: &Path, options: &Options) -> Result<(), String> {
    requirements::check(lab::Kind::Light)?;
    let _machine = MachineLock::acquire()?;
    let own_tool = options.dist.join("usr/sbin/attrd_updater").to_string_lossy().into_owned();
    let stacks =
        [(Mix::default(), "/usr/sbin/attrd_updater"), (options.mix.clone(), own_tool.as_str())];
    let mut both = [Values::new(), Values::new()];
    for round in 0..options.rounds {
        for turn in 0..2 {
            let index = usize::from((round + turn) % 2 == 1);
            let (mix, tool) = &stacks[index];
            eprintln!("round {} of {}: {mix}", round + 1, options.rounds);
            measure(program, options, mix, tool, &mut both[index])?;
        }
    }
    print_comparison(ROWS, &both);
    Ok(())
}

fn measure(
    program: &Path,
    options: &Options,
    mix: &Mix,
    tool: &str,
    values: &mut Values,
) -> Result<(), String> {
    let mut spec = Spec::new(NODES);
    (spec.mix, spec.dist) = (mix.clone(), Some(options.dist.clone()));
    let lab = Lab::start(program, None, spec)?;
    let client = install_client(&lab).map_err(text)?;
    lab.start_stack(&(1..=NODES).collect::<Vec<_>>())?;
    let online = || lab.run_in(1, &["crm_mon", "-1"]).is_ok_and(|s| s.contains("[ n1 n2 n3 ]"));
    if !procs::wait_until(TIMEOUT, online) {
        return Err("the nodes do not come online".into());
    }
    lab.run_in(1, &["crm_resource", "--wait"])?;
    let mut record = |what: &'static str, value: f64| values.entry(what).or_default().push(value);
    record(OWN_TOOL_RATE, rate(&lab, tool)?);
    record(DEBIAN_TOOL_RATE, rate(&lab, "/usr/sbin/attrd_updater")?);
    // Measure these separately, because both sets of watchers together would saturate the CPUs.
    let (attrd_ms, cib_ms) =
        (propagation_ms(&lab, &client, ATTRD)?, propagation_ms(&lab, &client, CIB)?);
    record(ATTRD_MEDIAN, quantile(&attrd_ms, 0.5));
    record(ATTRD_P90, quantile(&attrd_ms, 0.9));
    record(CIB_MEDIAN, quantile(&cib_ms, 0.5));
    record(CIB_P90, quantile(&cib_ms, 0.9));
    Ok(())
}

/// Updates per second, with one run of the tool for each.
fn rate(lab: &Lab, tool: &str) -> Result<f64, String> {
    let script = format!(
        "i=0; while [ $i -lt {UPDATES} ]; do {tool} -n load -U $i || exit 1; i=$((i+1)); done"
    );
    let began = Instant::now();
    lab.run_in(1, &["sh", "-c", &script])?;
    Ok(f64::from(UPDATES) / began.elapsed().as_secs_f64())
}

/// For each value, the time in ms until the last node saw it in `source`.
fn propagation_ms(lab: &Lab, program: &str, source: &str) -> Result<Vec<f64>, String> {
    let start = |node: u32, role: &str| -> Result<Child, String> {
        let words = [program, CLIENT, role, source].map(String::from);
        let mut command = lab.command_in(node, &words)?;
        command.stdin(Stdio::null()).stdout(Stdio::piped());
        command.spawn().map_err(|e| format!("{role}: {e}"))
    };
    let mut watchers = Vec::new();
    for node in 1..=NODES {
        let mut child = start(node, "watch")?;
        let mut lines = BufReader::new(child.stdout.take().ok_or("no output")?).lines();
        // The first line signals that the watcher has started polling.
        lines.next().ok_or_else(|| format!("the watcher of n{node} ends"))?.map_err(text)?;
        watchers.push((child, lines));
    }
    let sent = start(1, "set")?.wait_with_output().map_err(text)?;
    let mut last = BTreeMap::<u32, u64>::new();
    for (mut child, lines) in watchers {
        for line in lines {
            let (value, at) = parse(&line.map_err(text)?)?;
            let latest = last.entry(value).or_default();
            *latest = at.max(*latest);
        }
        child.wait().map_err(text)?;
    }
    let sent = String::from_utf8_lossy(&sent.stdout);
    let times = sent.lines().map(|line| {
        let (value, began) = parse(line)?;
        let seen = last.get(&value);
        let seen = seen.ok_or_else(|| format!("no node saw value {value} in {source}"))?;
        Ok(super::seconds(began, *seen) * 1000.0)
    });
    times.collect()
}

#[expect(clippy::needless_pass_by_value, reason = "as map_err hands it over")]
fn text(why: std::io::Error) -> String {
    why.to_string()
}

/// Parses a line from a watcher or the writer into the value and its timestamp.
fn parse(line: &str) -> Result<(u32, u64), String> {
    let (value, at) =
        line.split_once(' ').ok_or_else(|| format!("\"{line}\" is no observation"))?;
    let number = |_| format!("\"{line}\" has no numbers");
    Ok((value.parse().map_err(number)?, at.parse().map_err(number)?))
}

/// The quantile at `part`, which is between 0 and 1.
fn quantile(values: &[f64], part: f64) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    #[expect(clippy::cast_precision_loss, reason = "some dozen values")]
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "an index")]
    let index = (sorted.len() as f64 * part) as usize;
    sorted.get(index).copied().unwrap_or(f64::NAN)
}

/// Inside a node: `benchmarks __attributes set|watch attrd|cib`.
pub(crate) fn run_client(args: &[String]) -> Outcome {
    match args {
        [role, source] if role == "set" => set(source),
        [role, source] if role == "watch" && source == ATTRD => watch(attrd_poller()?),
        [role, source] if role == "watch" && source == CIB => watch(cib_poller()?),
        _ => Err(format!("__attributes: {args:?}")),
    }?;
    Ok(ExitCode::SUCCESS)
}

/// Sets each value and prints it with its timestamp.
fn set(name: &str) -> Result<(), String> {
    let mut attrd = connect()?;
    for value in 1..=VALUES {
        let task = format!("task=\"update\" attr_value=\"{value}\" attr_is_private=\"0\"");
        println!("{value} {}", journal::now());
        attrd
            .request(attrd_request(name, &task).as_bytes(), Some(TIMEOUT))
            .map_err(|e| e.to_string())?;
        thread::sleep(PAUSE);
    }
    Ok(())
}

fn connect() -> Result<pcmk_client::ipc::Client, String> {
    pcmk_client::ipc::Client::connect("attrd").map_err(|why| format!("attrd: {why}"))
}

fn attrd_request(name: &str, task: &str) -> String {
    format!("<attrd t=\"attrd\" src=\"lab\" attr_name=\"{name}\" {task}/>")
}

/// Prints when each value first appears. A value that was overwritten between two polls gets the
/// timestamp of its successor.
fn watch(mut poll: impl FnMut() -> Result<Option<u32>, String>) -> Result<(), String> {
    println!("looks");
    let end = Instant::now() + TIMEOUT;
    let mut seen = 0;
    while seen < VALUES && Instant::now() < end {
        let value = poll()?.unwrap_or(0);
        let now = journal::now();
        while seen < value {
            seen += 1;
            writeln!(std::io::stdout(), "{seen} {now}").map_err(text)?;
        }
        thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Returns a function that queries the local attrd for node 1's value.
fn attrd_poller() -> Result<impl FnMut() -> Result<Option<u32>, String>, String> {
    let mut attrd = connect()?;
    let attrd_request = attrd_request(ATTRD, "task=\"query\" attr_host=\"n1\"");
    Ok(move || {
        let reply = attrd.request(attrd_request.as_bytes(), Some(TIMEOUT));
        let reply = Document::parse(&reply.map_err(|e| e.to_string())?.text);
        let reply = reply.map_err(|e| e.to_string())?;
        Ok(reply.root().elements().find_map(|node| number(node, "attr_value")))
    })
}

/// Returns a function that queries the local CIB for the value.
fn cib_poller() -> Result<impl FnMut() -> Result<Option<u32>, String>, String> {
    let cib = pcmk_client::cib::Client::connect(Channel::Query, "lab");
    let mut cib = cib.map_err(|why| format!("cib: {why}"))?;
    let options = CallOptions::SYNC_CALL.union(CallOptions::SCOPE_LOCAL).union(CallOptions::XPATH);
    let path = format!("//transient_attributes//nvpair[@name='{CIB}']");
    Ok(move || {
        let call = Call { section: Some(&path), options, ..Call::new("cib_query") };
        let reply = cib.call(call).map_err(|why| format!("cib: {why}"))?;
        Ok(reply.output().and_then(|pair| number(pair, "value")))
    })
}

fn number(node: NodeRef<'_>, name: &str) -> Option<u32> {
    node.attr(name)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_and_shares() {
        assert_eq!(parse("7 123"), Ok((7, 123)));
        assert!(parse("cib seven").is_err() && parse("").is_err());
        let values: Vec<f64> = (1..=10).map(f64::from).collect();
        assert!((quantile(&values, 0.5) - 6.0).abs() < 1e-9);
        assert!((quantile(&values, 0.9) - 10.0).abs() < 1e-9);
        assert!(quantile(&[], 0.5).is_nan());
    }
}
