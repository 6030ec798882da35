//! The demonstration: a service with a floating address survives the death of
//! its node, told as it happens.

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

/// Runs it on these stacks; false when it did not go as it should.
pub fn run(program: &Path, mix: Mix, dist: Option<PathBuf>) -> Result<bool, String> {
    requirements::check_for(Kind::Light, &mix)?;
    println!("This demo starts three nodes on this machine, each with its own processes, network");
    println!(
        "and disk, and a simulated power switch as the fence device. The cluster runs a group"
    );
    println!("of a Dummy resource (app) and the floating IP address {} (vip).", address());
    println!("The demo kills the node that runs the group, and pings the address throughout.");
    println!("{}\n", whose(&mix));
    let scenario = scenario::parse(SCENARIO).map_err(|e| e.to_string())?;
    let story = Arc::new(Story::new());
    let teller = Arc::clone(&story);
    let mut narrator = Narrator::default();
    let watch = Box::new(move |seen: &Observation| {
        if let Some(text) = narrator.tell(seen) {
            teller.say(seen.at, &text);
        }
    });
    let (mut ping, mut dir) = (None, None);
    let ready = |lab: &Lab| {
        dir = Some(lab.dir().clone());
        ping = Some(Pinger::start(lab, &story)?);
        follow_logs(lab.dir().clone(), Arc::clone(&story));
        Ok(())
    };
    let options = RunOptions { mix, dist, ..RunOptions::new(program) };
    let mut explanations = None;
    let finish = |lab: &Lab| explanations = lab.spec().mix.is_all_ours().then(|| explain(lab));
    let outcome = runner::run_scenario(&scenario, &options, Some(watch), ready, finish);
    story.over.store(true, Ordering::Relaxed);
    drop(ping);
    story.print(u64::MAX);
    let outcome = outcome?;
    conclude(&outcome, &story);
    let logged = std::mem::take(&mut *story.said.lock().unwrap_or_else(PoisonError::into_inner));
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

/// Says whose daemons are seen at work.
fn whose(mix: &Mix) -> &'static str {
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

/// A line is kept so long before it is printed: what comes from another source
/// and happened earlier still gets its place.
const SETTLE_NS: u64 = 400_000_000;

/// The timeline on the screen, in order of time; several threads tell it.
struct Story {
    began: u64,
    over: AtomicBool,
    /// What is told and not printed yet.
    waiting: Mutex<Vec<(u64, String)>>,
    /// When the address answered, and when it did not: first time of each stretch.
    answers: Mutex<Vec<(u64, bool)>>,
    /// What the nodes' own logs say.
    said: Mutex<Vec<inspect::failover::LogEntry>>,
}

impl Story {
    fn new() -> Self {
        Story {
            began: journal::now(),
            over: AtomicBool::new(false),
            waiting: Mutex::default(),
            answers: Mutex::default(),
            said: Mutex::default(),
        }
    }

    fn say(&self, at: u64, text: &str) {
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        waiting.push((at, text.to_string()));
    }

    /// Prints what happened up to that time, the earliest first.
    fn print(&self, until: u64) {
        for (at, text) in settled(&self.waiting, until) {
            let ms = at.saturating_sub(self.began) / 1_000_000;
            println!("{:4}.{:02} s  {text}", ms / 1000, ms % 1000 / 10);
        }
    }

    fn answer(&self, at: u64, reachable: bool) {
        let mut answers = self.answers.lock().unwrap_or_else(PoisonError::into_inner);
        if answers.last().is_none_or(|(_, last)| *last != reachable) {
            if reachable || !answers.is_empty() {
                let word = if reachable { "reachable" } else { "UNREACHABLE" };
                self.say(at, &format!("ping    {} is {word}", address()));
            }
            answers.push((at, reachable));
        }
    }
}

/// Takes out what happened up to that time, the earliest first.
fn settled(waiting: &Mutex<Vec<(u64, String)>>, until: u64) -> Vec<(u64, String)> {
    let mut waiting = waiting.lock().unwrap_or_else(PoisonError::into_inner);
    waiting.sort_by_key(|(at, _)| *at);
    let count = waiting.partition_point(|(at, _)| *at <= until);
    waiting.drain(..count).collect()
}

/// Says in words what was observed; repetitions and background are left out.
#[derive(Default)]
struct Narrator {
    views: BTreeMap<Node, RingId>,
    quorate: BTreeMap<Node, bool>,
}

impl Narrator {
    fn tell(&mut self, seen: &Observation) -> Option<String> {
        let node = seen.node;
        match &seen.event {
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

/// Tries the floating address from the switch all the time.
struct Pinger {
    child: Child,
}

impl Pinger {
    fn start(lab: &Lab, story: &Arc<Story>) -> Result<Self, String> {
        let address = address();
        let words = ["ping", "-n", "-O", "-i", "0.1", "-W", "1", address.as_str()];
        let mut command = lab.command_on_switch(&words)?;
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = command.spawn().map_err(|e| format!("ping: {e}"))?;
        let lines = child.stdout.take().map(|out| BufReader::new(out).lines());
        let story = Arc::clone(story);
        thread::spawn(move || {
            for line in lines.into_iter().flatten().map_while(Result::ok) {
                if story.over.load(Ordering::Relaxed) {
                    return;
                }
                if line.contains("bytes from") && line.contains("time=") {
                    story.answer(journal::now(), true);
                } else if line.contains("no answer yet") || line.contains("Unreachable") {
                    story.answer(journal::now(), false);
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

/// Words by which the reference's log says why something is done.
const REASONS: &[&str] = &[
    "will be fenced:",
    "Actions: Fence",
    "Actions: Move",
    "Actions: Recover",
    "Actions: Start",
    "Requesting fencing (reboot)",
    "state is now lost",
];

/// Tells what the nodes' own logs give as reasons, and prints the story.
fn follow_logs(dir: RunDir, story: Arc<Story>) {
    thread::spawn(move || {
        let mut offsets: BTreeMap<PathBuf, u64> = BTreeMap::new();
        let mut told = Vec::new();
        while !story.over.load(Ordering::Relaxed) {
            story.print(journal::now().saturating_sub(SETTLE_NS));
            let places = ["pacemaker/pacemaker.log", "corosync/corosync.log"];
            for (node, place) in (1..=3).flat_map(|node| places.map(|place| (node, place))) {
                let log = dir.node(node).join("disk/var/log").join(place);
                for line in new_lines(&log, offsets.entry(log.clone()).or_default()) {
                    story
                        .said
                        .lock()
                        .unwrap_or_else(PoisonError::into_inner)
                        .extend(inspect::failover::parse_log(&line));
                    if let Some(reason) = reason(&line).filter(|r| !told.contains(r)) {
                        story.say(journal::now(), &format!("n{node} log  {reason}"));
                        told.push(reason);
                    }
                }
            }
            // The log's own times are whole seconds: a line is as old as its reading.
            thread::sleep(Duration::from_millis(5));
        }
    });
}

/// What was added to a log since the offset, in whole lines.
pub(crate) fn new_lines(path: &Path, offset: &mut u64) -> Vec<String> {
    let Ok(mut file) = File::open(path) else { return Vec::new() };
    let mut text = Vec::new();
    if file.seek(SeekFrom::Start(*offset)).and_then(|_| file.read_to_end(&mut text)).is_err() {
        return Vec::new();
    }
    let whole = text.iter().rposition(|b| *b == b'\n').map_or(0, |end| end + 1);
    *offset += whole as u64;
    String::from_utf8_lossy(&text[..whole]).lines().map(String::from).collect()
}

/// The message of a log line that gives a reason, without its origin.
fn reason(line: &str) -> Option<String> {
    let told = ["notice: ", "warning: "].iter().find_map(|level| line.split_once(level));
    let (origin, message) = told?;
    let by_one = !message.contains("state is now lost") || origin.contains("controld");
    let wanted = REASONS.iter().any(|word| message.contains(word)) && by_one;
    let message = message.split(" | ").next().unwrap_or(message);
    wanted.then(|| message.split_whitespace().collect::<Vec<_>>().join(" "))
}

fn conclude(outcome: &Outcome, story: &Story) {
    println!();
    if let Some(failure) = &outcome.failure {
        println!("The demo FAILED: {failure}");
    }
    for violation in &outcome.violations {
        println!("A safety check failed: {violation}");
    }
    let killed = outcome.trace.iter().find(|seen| {
        matches!(seen.event, Event::Power { on: false, cause: PowerCause::Fault, .. })
    });
    let answers = story.answers.lock().unwrap_or_else(PoisonError::into_inner);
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
    let back = answers.iter().find(|(at, reachable)| *at > killed.at && *reachable);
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
    fn the_story_is_told_in_order_of_time() {
        let told = |at: u64| (at, at.to_string());
        let waiting = Mutex::new(vec![told(30), told(10), told(40), told(20)]);
        assert_eq!(settled(&waiting, 30), [told(10), told(20), told(30)]);
        waiting.lock().unwrap().push(told(35));
        assert_eq!(settled(&waiting, u64::MAX), [told(35), told(40)]);
    }

    #[test]
    fn reasons_are_found_in_log_lines() {
        let line = "Nov 21 10:15:49 n3 pacemaker-schedulerd[22] (pe_fence_node) \twarning: Cluster node n2 will be fenced: peer is no longer part of the cluster | x=1";
        let wanted = "Cluster node n2 will be fenced: peer is no longer part of the cluster";
        assert_eq!(reason(line).as_deref(), Some(wanted));
        assert_eq!(reason("x info: Actions: Move"), None);
    }
}
