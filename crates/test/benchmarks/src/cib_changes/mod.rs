//! How many changes of the configuration a second three nodes make: our CIB manager
//! on all of them beside Debian's, both on Debian's corosync, by connections that
//! stay.
//!
//! `cargo run --release -p benchmarks --example changes -- PROGRAM [KB [SECONDS]]`;
//! with `client NUMBER SECONDS` it is one of the clients. Needs root.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use compare::based::{Folder, REFERENCE};
use ha_xml::Document;
use pcmk_client::cib::{Channel, Client};
use pcmk_proto::cib::{Call, CallOptions};
use pcmk_types::codes::LegacyCode;

const NODES: usize = 3;
const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/changes/ring-of-three.sh");
const PATIENCE: Duration = Duration::from_secs(90);

fn main() {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let number = |at: usize, default| words.get(at).map_or(Some(default), |n| n.parse().ok());
    let done = match (words.first(), number(1, 1000), number(2, 4)) {
        (Some(&"client"), Some(client), Some(seconds)) => write(client, seconds),
        (Some(program), Some(kb), Some(seconds)) => measure(program.as_ref(), kb, seconds),
        _ => Err("which pacemaker-based is to be measured beside Debian's?".into()),
    };
    if let Err(why) = done {
        eprintln!("changes: {why}");
        std::process::exit(1);
    }
}

/// Changes one value again and again; prints how often.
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
            let rate = changes / run.took.as_secs_f64();
            let cpu = run.cpu.as_secs_f64() * 1000.0 / changes;
            let longest = run.longest_ms;
            println!("| {kb} kB | {clients} | {name} | {rate:.1} | {longest} ms | {cpu:.2} ms |");
        }
    }
    Ok(())
}

/// Three nodes.
struct Ring {
    folder: Folder,
    process: Child,
}

struct Run {
    changes: u64,
    /// Until the last client had its last answer.
    took: Duration,
    longest_ms: u64,
    cpu: Duration,
}

impl Ring {
    fn start(program: &Path, kb: u64) -> Result<Self, String> {
        let text = |why: std::io::Error| why.to_string();
        let folder = Folder::new().map_err(text)?;
        fs::write(folder.path().join("cib.xml"), cib(kb)).map_err(text)?;
        let client = std::env::current_exe().map_err(text)?;
        fs::copy(client, folder.path().join("client")).map_err(text)?;
        let mut command = Command::new("unshare");
        command.args(["--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"]);
        command.args(["bash", SCRIPT]).arg(folder.path()).arg(program).stdin(Stdio::null());
        command.env("PCMK_logfile", "none").env("PCMK_logfacility", "none");
        let process = command.stdout(Stdio::null()).spawn().map_err(text)?;
        let mut ring = Self { folder, process };
        for node in 1..=NODES {
            ring.wait_for(&format!("ready.{node}"))?;
        }
        Ok(ring)
    }

    fn wait_for(&mut self, name: &str) -> Result<PathBuf, String> {
        let path = self.folder.path().join(name);
        let end = Instant::now() + PATIENCE;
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
        // `unshare` takes everything in the namespaces with it.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// A CIB of about this size, of resources.
fn cib(kb: u64) -> String {
    let mut cib = String::from(
        "<cib crm_feature_set=\"3.16.1\" validate-with=\"pacemaker-3.9\" epoch=\"1\" num_updates=\"0\" \
         admin_epoch=\"0\"><configuration><crm_config/><nodes/><resources>",
    );
    let mut number = 0;
    while u64::try_from(cib.len()).is_ok_and(|len| len < kb * 1000) {
        number += 1;
        cib += &format!(
            "<primitive id=\"r{number}\" class=\"ocf\" provider=\"heartbeat\" type=\"Dummy\">\
             <meta_attributes id=\"r{number}-m\"><nvpair id=\"r{number}-m-p\" name=\"priority\" \
             value=\"1\"/></meta_attributes></primitive>"
        );
    }
    cib + "</resources><constraints/></configuration></cib>"
}

impl Ring {
    /// Has every node do a line, and returns what each printed.
    fn each(&self, line: impl Fn(usize) -> String) -> Result<Vec<String>, String> {
        let path = |name: &str, node: usize| self.folder.path().join(format!("{name}.{node}"));
        let text = |why: std::io::Error| why.to_string();
        for node in 1..=NODES {
            let _ = fs::remove_file(path("done", node));
        }
        for node in 1..=NODES {
            let mut fifo =
                fs::OpenOptions::new().write(true).open(path("do", node)).map_err(text)?;
            writeln!(fifo, "{}", line(node)).map_err(text)?;
            // The shell reads on as long as somebody has it open.
            std::mem::forget(fifo);
        }
        let answer = |node| {
            let end = Instant::now() + PATIENCE;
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
        let used = self.each(|_| "cpu".into())?;
        let used = used
            .iter()
            .map(|said| said.trim().parse::<u64>().map_err(|_| format!("processor time: {said}")));
        Ok(Duration::from_nanos(used.sum::<Result<u64, _>>()?))
    }

    /// Lets clients, spread over the nodes, change the configuration for a while.
    fn run(&self, clients: usize, seconds: u64) -> Result<Run, String> {
        let before = self.cpu()?;
        let began = Instant::now();
        let said = self.each(|node| {
            let of_node = (0..clients).filter(|client| client % NODES + 1 == node);
            let starts = of_node.map(|client| {
                format!("/run/shared/client client {client} {seconds} & pids=\"$pids $!\"; ")
            });
            format!("pids=; {} for pid in $pids; do wait $pid; done", starts.collect::<String>())
        })?;
        let took = began.elapsed();
        let cpu = self.cpu()?.saturating_sub(before);
        let mut run = Run { changes: 0, took, longest_ms: 0, cpu };
        for line in said.iter().flat_map(|said| said.lines()) {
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
