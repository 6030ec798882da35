//! `lab demo`: kills the node that runs a service with a floating IP address, and prints a live
//! timeline of the failover.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use sansio::observe::{Event, Node, Observation, PowerCause, RingId, Step};

use crate::client::Lab;
use crate::mix::{DAEMONS, Mix};
use crate::runner::{self, Outcome, RunOptions};
use crate::spec::Kind;
use crate::{NET, journal, layout::RunDir, requirements};

const SCENARIO: &str = "\
title     a service fails over after its node is killed and fenced
nodes     3
resource  app ocf:heartbeat:Dummy
resource  vip ocf:heartbeat:IPaddr2 ip=10.{net}.0.100 cidr_netmask=24
group     service app vip

start all
within 30s quorate all
within 60s active service
hold 2s active service
name victim = holder(service)
kill $victim
within 60s fenced $victim
within 60s active service on rest($victim)
within 60s view all
within 60s agree all
hold 1s active service on rest($victim)
";

/// Runs the demo on this mix. Returns whether the scenario passed.
pub fn run(program: &Path, mix: Mix, dist: Option<PathBuf>) -> Result<bool, String> {
    requirements::check_for(Kind::Light, &mix)?;
    println!("This demo starts three nodes on this machine, each with its own processes, network");
    println!(
        "and disk, and a simulated power switch as the fence device. The cluster runs a group"
    );
    println!("of a Dummy resource (app) and the floating IP address {} (vip).", address());
    println!("The demo kills the node that runs the group, and pings the address throughout.");
    println!("{}\n", describe_mix(&mix));
    let scenario = scenario::parse(SCENARIO).map_err(|e| e.to_string())?;
    let timeline = Arc::new(Timeline::new());
    let shared_timeline = Arc::clone(&timeline);
    let mut formatter = EventFormatter::default();
    let observer = Box::new(move |observation: &Observation| {
        if let Some(text) = formatter.describe(observation) {
            shared_timeline.add(observation.at, &text);
        }
    });
    let (mut ping, mut dir) = (None, None);
    let ready = |lab: &Lab| {
        dir = Some(lab.dir().clone());
        ping = Some(Pinger::start(lab, &timeline)?);
        follow_logs(lab.dir().clone(), Arc::clone(&timeline));
        Ok(())
    };
    let options = RunOptions { mix, dist, ..RunOptions::new(program) };
    let mut explanations = None;
    let finish = |lab: &Lab| explanations = lab.spec().mix.is_all_ours().then(|| explain(lab));
    let outcome = runner::run_scenario(&scenario, &options, Some(observer), ready, finish);
    timeline.is_finished.store(true, Ordering::Relaxed);
    drop(ping);
    timeline.print(u64::MAX);
    let outcome = outcome?;
    print_summary(&outcome, &timeline);
    let logged =
        std::mem::take(&mut *timeline.log_entries.lock().unwrap_or_else(PoisonError::into_inner));
    let from_logs = || {
        inspect::failover::last_failover(logged).map(|last| format!("\n{last}")).unwrap_or_default()
    };
    println!("{}", explanations.transpose()?.unwrap_or_else(from_logs));
    match dir {
        Some(dir) if dir.path().exists() => {
            println!("The demo's files remain in {}", dir.path().display());
        }
        _ => println!("The demo's nodes and files have been removed."),
    }
    Ok(outcome.passed())
}

/// What an administrator would run after the failover, and its output.
fn explain(lab: &Lab) -> Result<String, String> {
    let run = |command: &str| {
        let output = lab.run_in(1, &command.split(' ').collect::<Vec<_>>())?;
        Ok(format!("\nn1# {command}\n{}\n", output.trim_end()))
    };
    ["systole why app", "systole timeline"].into_iter().map(run).collect()
}

/// A sentence that states which stack the nodes run.
fn describe_mix(mix: &Mix) -> &'static str {
    let ours = (1..=3).map(|node| mix.ours(node).len()).sum::<usize>();
    match ours {
        0 => "The nodes run Debian's Corosync and Pacemaker.",
        ours if ours == 3 * DAEMONS.len() => "The nodes run Systole.",
        _ => "The nodes run a mix of Systole's and Debian's daemons.",
    }
}

fn address() -> String {
    format!("10.{NET}.0.100")
}

/// How long a line is held before it is printed, so that earlier events from other sources can be
/// sorted in front of it.
const SETTLE_NS: u64 = 400_000_000;

/// The timeline that the demo prints. Several threads add lines to it.
struct Timeline {
    started_at: u64,
    is_finished: AtomicBool,
    /// The lines that are not printed yet, with their timestamps.
    pending: Mutex<Vec<(u64, String)>>,
    /// Each time at which the address became reachable or unreachable.
    reachability: Mutex<Vec<(u64, bool)>>,
    /// The parsed entries of the nodes' logs.
    log_entries: Mutex<Vec<inspect::failover::LogEntry>>,
}

impl Timeline {
    fn new() -> Self {
        Timeline {
            started_at: journal::now(),
            is_finished: AtomicBool::new(false),
            pending: Mutex::default(),
            reachability: Mutex::default(),
            log_entries: Mutex::default(),
        }
    }

    fn add(&self, at: u64, text: &str) {
        let mut pending = self.pending.lock().unwrap_or_else(PoisonError::into_inner);
        pending.push((at, text.to_string()));
    }

    /// Prints the lines up to the time `until`, oldest first.
    fn print(&self, until: u64) {
        for (at, text) in take_until(&self.pending, until) {
            let ms = at.saturating_sub(self.started_at) / 1_000_000;
            println!("{:4}.{:02} s  {text}", ms / 1000, ms % 1000 / 10);
        }
    }

    fn record_ping(&self, at: u64, reachable: bool) {
        let mut reachability = self.reachability.lock().unwrap_or_else(PoisonError::into_inner);
        if reachability.last().is_none_or(|(_, last)| *last != reachable) {
            if reachable || !reachability.is_empty() {
                let word = if reachable { "reachable" } else { "UNREACHABLE" };
                self.add(at, &format!("ping    {} is {word}", address()));
            }
            reachability.push((at, reachable));
        }
    }
}

/// Removes and returns the lines up to the time `until`, oldest first.
fn take_until(pending: &Mutex<Vec<(u64, String)>>, until: u64) -> Vec<(u64, String)> {
    let mut pending = pending.lock().unwrap_or_else(PoisonError::into_inner);
    pending.sort_by_key(|(at, _)| *at);
    let count = pending.partition_point(|(at, _)| *at <= until);
    pending.drain(..count).collect()
}

/// Turns observations into timeline text, omitting repeated and uninteresting ones.
#[derive(Default)]
struct EventFormatter {
    views: BTreeMap<Node, RingId>,
    quorate: BTreeMap<Node, bool>,
}

impl EventFormatter {
    fn describe(&mut self, observation: &Observation) -> Option<String> {
        let node = observation.node;
        match &observation.event {
            Event::View { ring, members } => {
                let known = self.views.insert(node, *ring) == Some(*ring);
                let list: Vec<String> = members.iter().map(Node::to_string).collect();
                (!known).then(|| format!("{node}      has a new membership: {}", list.join(" ")))
            }
            Event::Quorum { quorate, .. } => {
                let known = self.quorate.insert(node, *quorate) == Some(*quorate);
                let word = if *quorate { "has quorum" } else { "has no quorum" };
                (!known).then(|| format!("{node}      {word}"))
            }
            Event::Start { rsc, step: Step::Ok } => Some(format!("{node}      started {rsc}")),
            Event::Start { rsc, step: Step::Failed } => {
                Some(format!("{node}      FAILED to start {rsc}"))
            }
            Event::Stop { rsc, step: Step::Ok } => Some(format!("{node}      stopped {rsc}")),
            Event::Power { target, on: false, cause: PowerCause::Fault } => {
                self.quorate.remove(target);
                Some(format!(
                    "power   {target} is KILLED by the demo, with all its processes and interfaces"
                ))
            }
            Event::Power { target, on: false, .. } => {
                Some(format!("power   {target} is powered off"))
            }
            Event::Power { target, on: true, cause: PowerCause::Fence } => {
                Some(format!("power   {target} is powered on again and is booting"))
            }
            Event::Fenced { target, ok } => {
                let word = if *ok {
                    "is fenced, so its resources can safely start elsewhere"
                } else {
                    "could NOT be fenced"
                };
                Some(format!("power   {target} {word}"))
            }
            _ => None,
        }
    }
}

/// Pings the floating address continuously from the bridge.
struct Pinger {
    child: Child,
}

impl Pinger {
    fn start(lab: &Lab, timeline: &Arc<Timeline>) -> Result<Self, String> {
        let address = address();
        let words = ["ping", "-n", "-O", "-i", "0.1", "-W", "1", address.as_str()];
        let mut command = lab.command_on_switch(&words)?;
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = command.spawn().map_err(|e| format!("ping: {e}"))?;
        let lines = child.stdout.take().map(|out| BufReader::new(out).lines());
        let timeline = Arc::clone(timeline);
        thread::spawn(move || {
            for line in lines.into_iter().flatten().map_while(Result::ok) {
                if timeline.is_finished.load(Ordering::Relaxed) {
                    return;
                }
                if line.contains("bytes from") && line.contains("time=") {
                    timeline.record_ping(journal::now(), true);
                } else if line.contains("no answer yet") || line.contains("Unreachable") {
                    timeline.record_ping(journal::now(), false);
                }
            }
        });
        Ok(Pinger { child })
    }
}

impl Drop for Pinger {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Phrases that mark the lines in upstream's log that explain a decision.
const REASONS: &[&str] = &[
    "will be fenced:",
    "Actions: Fence",
    "Actions: Move",
    "Actions: Recover",
    "Actions: Start",
    "Requesting fencing (reboot)",
    "state is now lost",
];

/// Starts a thread that adds explanations from the nodes' logs to the timeline, and prints it.
fn follow_logs(dir: RunDir, timeline: Arc<Timeline>) {
    thread::spawn(move || {
        let mut offsets: BTreeMap<PathBuf, u64> = BTreeMap::new();
        let mut reported = Vec::new();
        while !timeline.is_finished.load(Ordering::Relaxed) {
            timeline.print(journal::now().saturating_sub(SETTLE_NS));
            let log_files = ["pacemaker/pacemaker.log", "corosync/corosync.log"];
            for (node, log_file) in
                (1..=3).flat_map(|node| log_files.map(|log_file| (node, log_file)))
            {
                let log = dir.node(node).join("disk/var/log").join(log_file);
                for line in new_lines(&log, offsets.entry(log.clone()).or_default()) {
                    timeline
                        .log_entries
                        .lock()
                        .unwrap_or_else(PoisonError::into_inner)
                        .extend(inspect::failover::parse_log(&line));
                    if let Some(reason) = reason(&line).filter(|r| !reported.contains(r)) {
                        timeline.add(journal::now(), &format!("n{node} log  {reason}"));
                        reported.push(reason);
                    }
                }
            }
            // Poll often: the logs have only whole seconds, so lines are timestamped when read.
            thread::sleep(Duration::from_millis(5));
        }
    });
}

/// Returns the complete lines after `offset` in a log, and advances the offset.
pub(crate) fn new_lines(path: &Path, offset: &mut u64) -> Vec<String> {
    let Ok(mut file) = File::open(path) else { return Vec::new() };
    let mut text = Vec::new();
    if file.seek(SeekFrom::Start(*offset)).and_then(|_| file.read_to_end(&mut text)).is_err() {
        return Vec::new();
    }
    let complete_len = text.iter().rposition(|b| *b == b'\n').map_or(0, |end| end + 1);
    *offset += complete_len as u64;
    String::from_utf8_lossy(&text[..complete_len]).lines().map(String::from).collect()
}

/// Returns the message of a log line that explains a decision, without the line's prefix.
fn reason(line: &str) -> Option<String> {
    let reported = ["notice: ", "warning: "].iter().find_map(|level| line.split_once(level));
    let (origin, message) = reported?;
    let is_not_duplicate = !message.contains("state is now lost") || origin.contains("controld");
    let wanted = REASONS.iter().any(|word| message.contains(word)) && is_not_duplicate;
    let message = message.split(" | ").next().unwrap_or(message);
    wanted.then(|| message.split_whitespace().collect::<Vec<_>>().join(" "))
}

fn print_summary(outcome: &Outcome, timeline: &Timeline) {
    println!();
    if let Some(failure) = &outcome.failure {
        println!("The demo FAILED: {failure}");
    }
    for violation in &outcome.violations {
        println!("A safety check failed: {violation}");
    }
    let killed = outcome.trace.iter().find(|observation| {
        matches!(observation.event, Event::Power { on: false, cause: PowerCause::Fault, .. })
    });
    let reachability = timeline.reachability.lock().unwrap_or_else(PoisonError::into_inner);
    let Some(killed) = killed else { return };
    let seconds = |ns: u64| format!("{}.{:02} s", ns / 1_000_000_000, ns / 10_000_000 % 100);
    let after = |pick: &dyn Fn(&Event) -> bool| {
        let found = outcome.trace.iter().find(|s| s.at > killed.at && pick(&s.event));
        found.map_or("never".into(), |s| seconds(s.at - killed.at))
    };
    println!("Time from the kill until:");
    println!("  a new membership formed           {}", after(&|e| matches!(e, Event::View { .. })));
    println!(
        "  the node was fenced               {}",
        after(&|e| matches!(e, Event::Fenced { ok: true, .. }))
    );
    println!(
        "  the group started elsewhere       {}",
        after(&|e| matches!(e, Event::Start { rsc, step: Step::Ok } if rsc == "vip"))
    );
    let back = reachability.iter().find(|(at, reachable)| *at > killed.at && *reachable);
    match back {
        Some((at, _)) => println!(
            "  the address was reachable again   {}  <- the outage that clients saw",
            seconds(at - killed.at)
        ),
        None => println!("  the address was reachable again   never"),
    }
    let word = if outcome.passed() { "passed" } else { "FAILED" };
    println!("Checks (one active instance, fencing before start, quorum, order, state): {word}.");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_demo_is_a_scenario() {
        scenario::parse(SCENARIO).unwrap();
    }

    #[test]
    fn lines_are_printed_in_time_order() {
        let line_at = |at: u64| (at, at.to_string());
        let pending = Mutex::new(vec![line_at(30), line_at(10), line_at(40), line_at(20)]);
        assert_eq!(take_until(&pending, 30), [line_at(10), line_at(20), line_at(30)]);
        pending.lock().unwrap().push(line_at(35));
        assert_eq!(take_until(&pending, u64::MAX), [line_at(35), line_at(40)]);
    }

    #[test]
    fn reasons_are_found_in_log_lines() {
        let line = "Nov 21 10:15:49 n3 pacemaker-schedulerd[22] (pe_fence_node) \twarning: Cluster node n2 will be fenced: peer is no longer part of the cluster | x=1";
        let wanted = "Cluster node n2 will be fenced: peer is no longer part of the cluster";
        assert_eq!(reason(line).as_deref(), Some(wanted));
        assert_eq!(reason("x info: Actions: Move"), None);
    }
}
