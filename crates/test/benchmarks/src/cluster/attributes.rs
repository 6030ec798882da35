//! `benchmarks attributes`: how many updates `attrd_updater` gets done, and how long it
//! takes until all nodes have a value, on Debian's stack and on ours in turn.
//!
//! Who sets and who watches hold their connections open, and read the same clock. What
//! a watcher says is late by at most the pause between two of its looks.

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

use super::{NODES, Options, install_client, median};
use crate::Outcome;

/// The subcommand of the clients that run inside nodes.
pub(crate) const CLIENT: &str = "__attributes";

/// Runs of `attrd_updater`, one after the other.
const UPDATES: u32 = 200;
/// Values whose way to all nodes is measured.
const VALUES: u32 = 60;
/// Between two of them.
const PAUSE: Duration = Duration::from_millis(100);
/// Between two looks of a watcher.
const LOOK: Duration = Duration::from_millis(1);
const PATIENCE: Duration = Duration::from_secs(120);
/// Where a watcher looks: the node's attribute manager, its CIB. The attribute that
/// node 1 sets meanwhile has the same name.
const ATTRD: &str = "attrd";
const CIB: &str = "cib";

const OWN: &str = "updates by the stack's own attrd_updater";
const DEBIANS: &str = "updates by Debian's attrd_updater";
const TOLD: &str = "until all attribute managers have it, median";
const TOLD_LATE: &str = "the same, 9 of 10 values";
const WRITTEN: &str = "until it is in the CIB of all nodes, median";
const WRITTEN_LATE: &str = "the same, 9 of 10 values ";

/// What is measured, its unit, and whether more is better.
const ROWS: &[(&str, &str, bool)] = &[
    (OWN, "a second", true),
    (DEBIANS, "a second", true),
    (TOLD, "ms", false),
    (TOLD_LATE, "ms", false),
    (WRITTEN, "ms", false),
    (WRITTEN_LATE, "ms", false),
];

type Values = BTreeMap<&'static str, Vec<f64>>;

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
    print(&both);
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
    if !procs::wait_until(PATIENCE, online) {
        return Err("the nodes do not come online".into());
    }
    lab.run_in(1, &["crm_resource", "--wait"])?;
    let mut note = |what: &'static str, value: f64| values.entry(what).or_default().push(value);
    note(OWN, rate(&lab, tool)?);
    note(DEBIANS, rate(&lab, "/usr/sbin/attrd_updater")?);
    // One after the other: watchers of both would keep the processors busy.
    let (told, written) = (ways(&lab, &client, ATTRD)?, ways(&lab, &client, CIB)?);
    note(TOLD, share(&told, 0.5));
    note(TOLD_LATE, share(&told, 0.9));
    note(WRITTEN, share(&written, 0.5));
    note(WRITTEN_LATE, share(&written, 0.9));
    Ok(())
}

/// Updates in a second, each by a run of the tool.
fn rate(lab: &Lab, tool: &str) -> Result<f64, String> {
    let script = format!(
        "i=0; while [ $i -lt {UPDATES} ]; do {tool} -n load -U $i || exit 1; i=$((i+1)); done"
    );
    let began = Instant::now();
    lab.run_in(1, &["sh", "-c", &script])?;
    Ok(f64::from(UPDATES) / began.elapsed().as_secs_f64())
}

/// For each value the time, in ms, until it was seen in this place on the last node.
fn ways(lab: &Lab, program: &str, place: &str) -> Result<Vec<f64>, String> {
    let start = |node: u32, role: &str| -> Result<Child, String> {
        let words = [program, CLIENT, role, place].map(String::from);
        let mut command = lab.command_in(node, &words)?;
        command.stdin(Stdio::null()).stdout(Stdio::piped());
        command.spawn().map_err(|e| format!("{role}: {e}"))
    };
    let mut watchers = Vec::new();
    for node in 1..=NODES {
        let mut child = start(node, "watch")?;
        let mut lines = BufReader::new(child.stdout.take().ok_or("no output")?).lines();
        // Its first line says that it looks.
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
        let seen = seen.ok_or_else(|| format!("nobody saw value {value} in {place}"))?;
        Ok(super::seconds(began, *seen) * 1000.0)
    });
    times.collect()
}

#[expect(clippy::needless_pass_by_value, reason = "as map_err hands it over")]
fn text(why: std::io::Error) -> String {
    why.to_string()
}

/// A line of a watcher or of who sets: the value, the time.
fn parse(line: &str) -> Result<(u32, u64), String> {
    let (value, at) =
        line.split_once(' ').ok_or_else(|| format!("\"{line}\" is no observation"))?;
    let number = |_| format!("\"{line}\" has no numbers");
    Ok((value.parse().map_err(number)?, at.parse().map_err(number)?))
}

/// The value that so many are not above.
fn share(values: &[f64], part: f64) -> f64 {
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
        [role, place] if role == "set" => set(place),
        [role, place] if role == "watch" && place == ATTRD => watch(told()?),
        [role, place] if role == "watch" && place == CIB => watch(written()?),
        _ => Err(format!("__attributes: {args:?}")),
    }?;
    Ok(ExitCode::SUCCESS)
}

/// Sets the values, and says when.
fn set(name: &str) -> Result<(), String> {
    let mut attrd = connect()?;
    for value in 1..=VALUES {
        let task = format!("task=\"update\" attr_value=\"{value}\" attr_is_private=\"0\"");
        println!("{value} {}", journal::now());
        attrd
            .request(question(name, &task).as_bytes(), Some(PATIENCE))
            .map_err(|e| e.to_string())?;
        thread::sleep(PAUSE);
    }
    Ok(())
}

fn connect() -> Result<pcmk_client::ipc::Client, String> {
    pcmk_client::ipc::Client::connect("attrd").map_err(|why| format!("attrd: {why}"))
}

fn question(name: &str, task: &str) -> String {
    format!("<attrd t=\"attrd\" src=\"lab\" attr_name=\"{name}\" {task}/>")
}

/// Says when each value is first seen. One that comes late may hide those before it,
/// which it replaces.
fn watch(mut look: impl FnMut() -> Result<Option<u32>, String>) -> Result<(), String> {
    println!("looks");
    let end = Instant::now() + PATIENCE;
    let mut seen = 0;
    while seen < VALUES && Instant::now() < end {
        let value = look()?.unwrap_or(0);
        let now = journal::now();
        while seen < value {
            seen += 1;
            writeln!(std::io::stdout(), "{seen} {now}").map_err(text)?;
        }
        thread::sleep(LOOK);
    }
    Ok(())
}

/// What this node's attribute manager has for node 1.
fn told() -> Result<impl FnMut() -> Result<Option<u32>, String>, String> {
    let mut attrd = connect()?;
    let question = question(ATTRD, "task=\"query\" attr_host=\"n1\"");
    Ok(move || {
        let answer = attrd.request(question.as_bytes(), Some(PATIENCE));
        let answer = Document::parse(&answer.map_err(|e| e.to_string())?.text);
        let answer = answer.map_err(|e| e.to_string())?;
        Ok(answer.root().elements().find_map(|node| number(node, "attr_value")))
    })
}

/// What this node's CIB has.
fn written() -> Result<impl FnMut() -> Result<Option<u32>, String>, String> {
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

fn print([theirs, ours]: &[Values; 2]) {
    println!("| | unit | Debian's | ours | ratio | |\n|---|---|---:|---:|---:|---|");
    for (what, unit, more_is_better) in ROWS {
        let of = |values: &Values| {
            let all = values.get(what).cloned().unwrap_or_default();
            let list: Vec<String> = all.iter().map(|value| format!("{value:.1}")).collect();
            (median(&all), list.join(", "))
        };
        let ((theirs, list), (ours, own_list)) = (of(theirs), of(ours));
        let ratio = ours / theirs;
        let is_met = if *more_is_better { ratio >= 1.0 } else { ratio <= 1.0 };
        let word = if is_met { "met" } else { "missed" };
        println!(
            "| {} | {unit} | {theirs:.1} ({list}) | {ours:.1} ({own_list}) | {ratio:.2} | {word} |",
            what.trim()
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_and_shares() {
        assert_eq!(parse("7 123"), Ok((7, 123)));
        assert!(parse("cib seven").is_err() && parse("").is_err());
        let values: Vec<f64> = (1..=10).map(f64::from).collect();
        assert!((share(&values, 0.5) - 6.0).abs() < 1e-9);
        assert!((share(&values, 0.9) - 10.0).abs() < 1e-9);
        assert!(share(&[], 0.5).is_nan());
    }
}
