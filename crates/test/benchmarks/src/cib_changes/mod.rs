//! `benchmarks cib-changes PROGRAM [KB [SECONDS]]`: configuration changes per second on three
//! nodes, with the CIB manager `PROGRAM` and with Debian's. Both run on Debian's Corosync, and the
//! clients keep their connections open. It needs root.
//!
//! `benchmarks cib-changes client NUMBER SECONDS` is one of those clients.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, Stdio};
use std::time::{Duration, Instant};

use compare::based::REFERENCE;
use ha_xml::Document;
use pcmk_client::cib::{Channel, Client};
use pcmk_proto::cib::{Call, CallOptions};
use pcmk_types::codes::LegacyCode;
use tempfile::TempDir;

use crate::Outcome;
use crate::common::dummy_cib;

pub(crate) const NAME: &str = "cib-changes";

const NODES: usize = 3;
const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/cib_changes/ring-of-three.sh");
const TIMEOUT: Duration = Duration::from_secs(90);

pub(crate) fn run(args: &[String]) -> Outcome {
    let words: Vec<&str> = args.iter().map(String::as_str).collect();
    let number = |at: usize, default| words.get(at).map_or(Some(default), |n| n.parse().ok());
    match (words.first(), number(1, 1000), number(2, 4)) {
        (Some(&"client"), Some(client), Some(seconds)) => write(client, seconds),
        (Some(program), Some(kb), Some(seconds)) => measure(program.as_ref(), kb, seconds),
        _ => Err("which pacemaker-based is to be measured beside Debian's?".into()),
    }?;
    Ok(ExitCode::SUCCESS)
}

/// Changes one value repeatedly. Prints the number of changes and the longest latency in ms.
fn write(client: u64, seconds: u64) -> Result<(), String> {
    let mut connection =
        Client::connect(Channel::Command, "changes").map_err(|why| format!("{why:?}"))?;
    let (mut changes, mut longest) = (0_u64, Duration::ZERO);
    let end = Instant::now() + Duration::from_secs(seconds);
    while Instant::now() < end {
        let text = format!(
            "<crm_config><cluster_property_set id=\"c\"><nvpair id=\"c-{client}\" \
             name=\"c-{client}\" value=\"{changes}\"/></cluster_property_set></crm_config>"
        );
        let input = Document::parse(text.as_bytes()).map_err(|why| why.to_string())?;
        let mut modify = Call::new("cib_modify");
        modify.section = Some("crm_config");
        modify.data = Some(input.root());
        modify.options = CallOptions::SYNC_CALL;
        let began = Instant::now();
        let reply = connection.call(modify).map_err(|why| format!("{why:?}"))?;
        if reply.code != LegacyCode(0) {
            return Err(format!("refused: {}", reply.code.0));
        }
        longest = longest.max(began.elapsed());
        changes += 1;
    }
    println!("{changes} {}", longest.as_millis());
    Ok(())
}

fn measure(ours: &Path, kb: u64, seconds: u64) -> Result<(), String> {
    let ours = ours.canonicalize().map_err(|why| format!("{}: {why}", ours.display()))?;
    println!(
        "| CIB | clients | daemon | changes/s | longest | CPU of the three daemons a change |"
    );
    println!("|---:|---:|---|---:|---:|---:|");
    for (name, program) in [("Pacemaker 2.1.5", Path::new(REFERENCE)), ("ours", &ours)] {
        let ring = Ring::start(program, kb)?;
        for clients in [1, 8] {
            let run = ring.run(clients, seconds)?;
            let changes = f64::from(u32::try_from(run.changes.max(1)).unwrap_or(u32::MAX));
            let rate = changes / run.elapsed.as_secs_f64();
            let cpu = run.cpu.as_secs_f64() * 1000.0 / changes;
            let longest = run.longest_ms;
            println!("| {kb} kB | {clients} | {name} | {rate:.1} | {longest} ms | {cpu:.2} ms |");
        }
    }
    Ok(())
}

/// Three nodes in namespaces, which `ring-of-three.sh` runs.
struct Ring {
    directory: TempDir,
    process: Child,
}

struct Run {
    changes: u64,
    /// The time until the last client received its last reply.
    elapsed: Duration,
    longest_ms: u64,
    cpu: Duration,
}

impl Ring {
    fn start(program: &Path, kb: u64) -> Result<Self, String> {
        let text = |why: std::io::Error| why.to_string();
        let directory = TempDir::new().map_err(text)?;
        fs::write(directory.path().join("cib.xml"), dummy_cib(kb)).map_err(text)?;
        let client = std::env::current_exe().map_err(text)?;
        fs::copy(client, directory.path().join("client")).map_err(text)?;
        let mut command = Command::new("unshare");
        command.args(["--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"]);
        command.args(["bash", SCRIPT]).arg(directory.path()).arg(program).stdin(Stdio::null());
        command.env("PCMK_logfile", "none").env("PCMK_logfacility", "none");
        let process = command.stdout(Stdio::null()).spawn().map_err(text)?;
        let mut ring = Self { directory, process };
        for node in 1..=NODES {
            ring.wait_for(&format!("ready.{node}"))?;
        }
        Ok(ring)
    }

    fn wait_for(&mut self, name: &str) -> Result<PathBuf, String> {
        let path = self.directory.path().join(name);
        let end = Instant::now() + TIMEOUT;
        while !path.exists() {
            if Instant::now() > end || self.process.try_wait().is_ok_and(|ended| ended.is_some()) {
                return Err(format!("there is no {name}"));
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(path)
    }
}

impl Drop for Ring {
    fn drop(&mut self) {
        // Killing `unshare` kills all processes in its namespaces.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Ring {
    /// Runs a shell command on every node, and returns each node's output.
    fn run_on_all(&self, line: impl Fn(usize) -> String) -> Result<Vec<String>, String> {
        let path = |name: &str, node: usize| self.directory.path().join(format!("{name}.{node}"));
        let text = |why: std::io::Error| why.to_string();
        for node in 1..=NODES {
            let _ = fs::remove_file(path("done", node));
        }
        for node in 1..=NODES {
            let mut fifo =
                fs::OpenOptions::new().write(true).open(path("do", node)).map_err(text)?;
            writeln!(fifo, "{}", line(node)).map_err(text)?;
            // Keep the FIFO open, because the node's shell stops reading at end of file.
            std::mem::forget(fifo);
        }
        let answer = |node| {
            let end = Instant::now() + TIMEOUT;
            while !path("done", node).exists() {
                if Instant::now() > end {
                    return Err(format!("n{node} does not answer"));
                }
                std::thread::sleep(Duration::from_millis(5));
            }
            fs::read_to_string(path("done", node)).map_err(text)
        };
        (1..=NODES).map(answer).collect()
    }

    fn cpu(&self) -> Result<Duration, String> {
        let used = self.run_on_all(|_| "cpu".into())?;
        let used = used.iter().map(|output| {
            output.trim().parse::<u64>().map_err(|_| format!("processor time: {output}"))
        });
        Ok(Duration::from_nanos(used.sum::<Result<u64, _>>()?))
    }

    /// Runs `clients` writers for `seconds`, distributed over the nodes.
    fn run(&self, clients: usize, seconds: u64) -> Result<Run, String> {
        let before = self.cpu()?;
        let began = Instant::now();
        let output = self.run_on_all(|node| {
            let of_node = (0..clients).filter(|client| client % NODES + 1 == node);
            let starts = of_node.map(|client| {
                format!("/run/shared/client {NAME} client {client} {seconds} & pids=\"$pids $!\"; ")
            });
            format!("pids=; {} for pid in $pids; do wait $pid; done", starts.collect::<String>())
        })?;
        let elapsed = began.elapsed();
        let cpu = self.cpu()?.saturating_sub(before);
        let mut run = Run { changes: 0, elapsed, longest_ms: 0, cpu };
        for line in output.iter().flat_map(|output| output.lines()) {
            let counted = line.split_once(' ');
            let counted = counted.and_then(|(n, ms)| Some((n.parse().ok()?, ms.parse().ok()?)));
            let (changes, longest): (u64, u64) =
                counted.ok_or_else(|| format!("a client: {line}"))?;
            run.changes += changes;
            run.longest_ms = run.longest_ms.max(longest);
        }
        Ok(run)
    }
}
