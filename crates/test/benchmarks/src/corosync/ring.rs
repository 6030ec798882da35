//! Three lab nodes that run only Corosync, and the clients that load or monitor them.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use lab::{Lab, Mix, NODE_PROGRAM, NODE_SHARE, Spec, Stack, procs};

use super::clock;

pub(super) const NODES: u32 = 3;
/// The node IDs.
pub(super) const ALL: [u32; NODES as usize] = [1, 2, 3];
/// The timeout for forming a ring, for a daemon's exit, and for a notification.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The delay from starting the clients until they begin to count.
const WARM_UP: Duration = Duration::from_millis(700);

/// The programs and the transport that a ring uses.
#[derive(Clone, Debug)]
pub(super) struct Programs {
    /// The `lab` executable.
    pub(super) lab: PathBuf,
    /// The tree of Systole's programs.
    pub(super) dist: PathBuf,
    /// The client that is compiled from `load.c`.
    pub(super) load: PathBuf,
    /// The transport of both stacks. The lab's knet has aes256 and sha256.
    pub(super) transport: String,
}

/// A ring of one of the stacks.
pub(super) struct Ring {
    lab: Lab,
}

/// One client's counters.
#[derive(Clone, Debug, Default)]
pub(super) struct ClientCounters {
    /// Messages delivered from all senders during the window.
    pub(super) messages: u64,
    /// The total size of those messages.
    pub(super) bytes: u64,
    /// The longest time without a delivery.
    pub(super) gap: Duration,
    /// The client's CPU time since it started.
    pub(super) cpu: Duration,
    /// Messages delivered since the client started.
    pub(super) all: u64,
}

impl Ring {
    /// Starts the nodes and their daemons, and waits for the complete ring.
    pub(super) fn start(programs: &Programs, stack: Stack) -> Result<Self, String> {
        let mut spec = Spec::new(NODES);
        spec.dist = Some(programs.dist.clone());
        spec.transport.clone_from(&programs.transport);
        if stack == Stack::Ours {
            spec.mix = Mix::parse("all:corosync=ours")?;
        }
        let lab = Lab::start(&programs.lab, None, spec)?;
        let share = lab.dir().path().join("share/load");
        fs::copy(&programs.load, share).map_err(|e| format!("the client: {e}"))?;
        let ring = Self { lab };
        for node in ALL {
            // The probe sends messages of its own, so the ring would not be idle.
            ring.run(node, "pkill -9 -f '^lab-probe' || true")?;
        }
        for node in ALL {
            ring.start_daemon(node)?;
        }
        ring.wait_for_full_ring()?;
        Ok(ring)
    }

    /// Starts a node's daemon after the previous one has exited.
    pub(super) fn start_daemon(&self, node: u32) -> Result<(), String> {
        self.wait_for_exit(node)?;
        self.lab.run_in(node, &[NODE_PROGRAM, "__stack", "start-corosync"]).map(drop)
    }

    /// Stops all daemons, starts them at the same moment, and returns the time until a client on
    /// every node has seen the complete ring.
    pub(super) fn cold_start(&self) -> Result<Duration, String> {
        for node in ALL {
            self.run(node, "pkill -x corosync")?;
        }
        ALL.into_iter().try_for_each(|node| self.wait_for_exit(node))?;
        let start = (clock::now() + WARM_UP).as_nanos().to_string();
        let clients = ALL.map(|node| self.load(node, &["form", &NODES.to_string(), &start]));
        clients.into_iter().try_fold(Duration::ZERO, |longest, client| {
            let printed = finish(client?)?;
            let nanos = printed.trim().parse().map_err(|_| format!("form: \"{printed}\""))?;
            Ok(longest.max(Duration::from_nanos(nanos)))
        })
    }

    fn wait_for_exit(&self, node: u32) -> Result<(), String> {
        let has_exited = || self.run(node, "! pgrep -x corosync").is_ok();
        if procs::wait_until(TIMEOUT, has_exited) {
            return Ok(());
        }
        Err(format!("the daemon of n{node} does not exit"))
    }

    /// Waits until every node reports the complete membership.
    pub(super) fn wait_for_full_ring(&self) -> Result<(), String> {
        let whole = |node: &u32| {
            let output = self.run(*node, "corosync-quorumtool -s 2>&1 || true").unwrap_or_default();
            let wanted = format!("Nodes:            {NODES}");
            output.lines().any(|line| line.trim() == wanted)
        };
        if procs::wait_until(TIMEOUT, || ALL.iter().all(whole)) {
            return Ok(());
        }
        Err(format!("the ring does not form within {} s", TIMEOUT.as_secs()))
    }

    /// Runs a shell script on a node and returns its output.
    pub(super) fn run(&self, node: u32, script: &str) -> Result<String, String> {
        self.lab.run_in(node, &["sh", "-c", script])
    }

    /// Floods the ring from the first `writers` nodes. With `all_receive`, the other nodes also run
    /// a receiving client. Returns each client's counters and the total CPU time of the daemons.
    pub(super) fn flood(
        &self,
        size: usize,
        writers: u32,
        window: Duration,
        all_receive: bool,
    ) -> Result<(Vec<ClientCounters>, Duration), String> {
        let daemons = || ALL.iter().map(|node| self.cpu(*node)).sum::<Result<Duration, String>>();
        let before = daemons()?;
        let start = (clock::now() + WARM_UP).as_nanos().to_string();
        let window = window.as_nanos().to_string();
        let receivers = ALL.into_iter().filter(|node| *node <= writers || all_receive);
        let clients: Vec<_> = receivers
            .map(|node| {
                let writes = if node <= writers { "1" } else { "0" };
                self.load(node, &["flood", &size.to_string(), writes, &start, &window])
            })
            .collect();
        let counters = clients.into_iter().map(|client| ClientCounters::read(&finish(client?)?));
        let counters = counters.collect::<Result<_, String>>()?;
        Ok((counters, daemons()? - before))
    }

    /// The median and 99th percentile of the time from sending a message to its local delivery.
    pub(super) fn ping(&self, size: usize, count: u32) -> Result<(Duration, Duration), String> {
        let client = self.load(1, &["ping", &size.to_string(), &count.to_string()])?;
        let output = finish(client)?;
        let mut took = output.trim().strip_prefix("took ").unwrap_or_default().split(' ');
        let mut next = || took.next().and_then(|n| n.parse().ok()).map(Duration::from_nanos);
        next().zip(next()).ok_or_else(|| format!("the client printed \"{output}\""))
    }

    /// Starts a client that reports membership changes.
    pub(super) fn watch(&self, node: u32) -> Result<Watch, String> {
        Watch::of(self.load(node, &["watch"])?)
    }

    /// Sends a signal to a node's daemon, and returns the time on the clients' shared clock.
    pub(super) fn signal(&self, node: u32, signal: i32) -> Result<Duration, String> {
        let load = format!("{NODE_SHARE}/load");
        let output = self.run(node, &format!("{load} kill $(pgrep -x corosync) {signal}"))?;
        output.trim().parse().map(Duration::from_nanos).map_err(|_| format!("kill: \"{output}\""))
    }

    /// Processor time of all threads of a node's daemon since its start.
    pub(super) fn cpu(&self, node: u32) -> Result<Duration, String> {
        let output = self.run(node, "cat /proc/$(pgrep -x corosync)/task/*/schedstat")?;
        let on_cpu = |line: &str| line.split(' ').next()?.parse::<u64>().ok();
        Ok(Duration::from_nanos(output.lines().filter_map(on_cpu).sum()))
    }

    /// Proportional set size of a node's daemon, in bytes.
    pub(super) fn pss(&self, node: u32) -> Result<u64, String> {
        let output = self.run(node, "grep ^Pss: /proc/$(pgrep -x corosync)/smaps_rollup")?;
        let kib = output.split_whitespace().nth(1).and_then(|n| n.parse::<u64>().ok());
        kib.map(|kib| kib * 1024).ok_or_else(|| format!("smaps_rollup: \"{output}\""))
    }

    fn load(&self, node: u32, words: &[&str]) -> Result<Child, String> {
        let program = format!("{NODE_SHARE}/load");
        // Raise the clients' priority, so that other load on the machine affects them no more than
        // the real-time daemons.
        let first = "echo -20 > /proc/self/autogroup; exec nice -n -20 \"$@\"";
        let all = ["setsid", "sh", "-c", first, "load", &program];
        let words: Vec<String> =
            all.into_iter().chain(words.iter().copied()).map(str::to_owned).collect();
        let mut command = self.lab.command_in(node, &words)?;
        command.stdin(Stdio::null()).stdout(Stdio::piped());
        command.spawn().map_err(|e| format!("n{node}: the client: {e}"))
    }
}

fn finish(client: Child) -> Result<String, String> {
    let output = client.wait_with_output().map_err(|e| e.to_string())?;
    if !output.status.success() {
        return Err(format!("the client failed: {}", output.status));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

impl ClientCounters {
    fn read(output: &str) -> Result<Self, String> {
        let mut counters = Self::default();
        for line in output.lines() {
            let words: Vec<&str> = line.split(' ').collect();
            let number = |at: usize| words.get(at).and_then(|word| word.parse::<u64>().ok());
            match (words.first(), number(1), number(2), number(3)) {
                (Some(&"gap"), Some(gap), ..) => counters.gap = Duration::from_nanos(gap),
                (Some(&"cpu"), Some(cpu), Some(all), _) => {
                    (counters.cpu, counters.all) = (Duration::from_nanos(cpu), all);
                }
                (Some(&"from"), Some(_), Some(messages), Some(bytes)) => {
                    counters.messages += messages;
                    counters.bytes += bytes;
                }
                _ => return Err(format!("the client printed \"{line}\"")),
            }
        }
        Ok(counters)
    }
}

/// A running `load watch`.
pub(super) struct Watch {
    client: Child,
    lines: Receiver<String>,
}

impl Watch {
    fn of(mut client: Child) -> Result<Self, String> {
        let output = client.stdout.take().ok_or("no pipe")?;
        let (to, lines) = mpsc::channel();
        std::thread::spawn(move || {
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                if to.send(line).is_err() {
                    return;
                }
            }
        });
        Ok(Self { client, lines })
    }

    /// Waits for each kind of notification in `what` to report `nodes` members, in any order.
    /// Returns the time of the first of each kind at or after `after`.
    pub(super) fn wait_for_notifications<const N: usize>(
        &self,
        what: [&str; N],
        nodes: u32,
        after: Duration,
    ) -> Result<[Duration; N], String> {
        let mut times = [None; N];
        while times.contains(&None) {
            let line = self.lines.recv_timeout(TIMEOUT);
            let line =
                line.map_err(|_| format!("timed out waiting for {what:?} of {nodes} nodes"))?;
            let mut words = line.split(' ');
            let kind = words.next();
            let at = words.next().and_then(|n| n.parse().ok()).map(Duration::from_nanos);
            let count = words.next().and_then(|n| n.parse::<u32>().ok());
            let index = what.iter().position(|what| kind == Some(what));
            let is_recent = at.is_some_and(|at| at >= after);
            if let Some(index) = index.filter(|_| count == Some(nodes) && is_recent) {
                times[index] = times[index].or(at);
            }
        }
        Ok(times.map(Option::unwrap_or_default))
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        let _ = self.client.kill();
        let _ = self.client.wait();
    }
}

/// Compiles the client.
pub(super) fn compile(to: &Path) -> Result<(), String> {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/corosync/load.c");
    let mut command = Command::new("gcc");
    command.args(["-O2", "-Wall", "-o"]).arg(to).arg(source);
    command.args(["-lcpg", "-lquorum", "-lcorosync_common"]);
    match command.status() {
        Ok(status) if status.success() => Ok(()),
        Ok(_) => Err("the client does not compile: libcpg-dev and libquorum-dev are needed; \
                      cargo xtask setup installs them"
            .into()),
        Err(e) => Err(format!("gcc: {e}; cargo xtask setup installs it")),
    }
}
