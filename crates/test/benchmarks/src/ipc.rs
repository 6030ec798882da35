//! `benchmarks ipc [--rounds N] [--quick] [--markdown] [--json FILE]`: IPC round trips, compared
//! with libqb's.
//!
//! Each pair of server and client is measured directly before or after libqb's own pair, in many
//! short rounds of alternating order. It prints the medians of the rates and of the ratios, so
//! other load on the machine slows both sides equally.
//!
//! The arguments `serve`, `blocking` and `async` run Systole's server and clients. These processes
//! inherit the benchmark's priority and CPU affinity.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Command, ExitCode, Stdio};
use std::time::Instant;

use qb_ipc::{
    AsyncClient, BlockingClient, ConnectOptions, Error, Event, Naming, Server, ServerConfig,
    Transport, TrustedServer, allow_all,
};

use crate::{Outcome, samples};

pub(crate) const NAME: &str = "ipc";

/// Body sizes in bytes, and round trips of each in one measurement.
const SIZES: [(usize, u32); 4] = [(64, 5000), (4096, 5000), (65_536, 1500), (1 << 20, 150)];
/// The maximum message size: the largest body, with room for any header.
const MAX_MESSAGE_LEN: u32 = (1 << 20) + 64;

/// A combination of server and client, named in that order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Pair {
    LibqbLibqb,
    OursLibqb,
    LibqbBlocking,
    OursBlocking,
    OursAsync,
}

const PAIRS: [Pair; 5] =
    [Pair::LibqbLibqb, Pair::OursLibqb, Pair::LibqbBlocking, Pair::OursBlocking, Pair::OursAsync];

impl Pair {
    fn name(self) -> &'static str {
        match self {
            Self::LibqbLibqb => "libqb server, libqb client",
            Self::OursLibqb => "our server, libqb client",
            Self::LibqbBlocking => "libqb server, our blocking client",
            Self::OursBlocking => "our server, our blocking client",
            Self::OursAsync => "our server, our async client",
        }
    }

    fn our_server(self) -> bool {
        !matches!(self, Self::LibqbLibqb | Self::LibqbBlocking)
    }
}

pub(crate) fn run(args: &[String]) -> Outcome {
    let words: Vec<&str> = args.iter().map(String::as_str).collect();
    match words.as_slice() {
        ["serve", name, kind] => serve(name, kind),
        [client @ ("blocking" | "async"), name, size, count] => {
            let (size, count) = (size.parse().unwrap(), count.parse().unwrap());
            println!("{}", run_client(client, name, size, count));
        }
        _ => orchestrate(&words),
    }
    Ok(ExitCode::SUCCESS)
}

fn orchestrate(words: &[&str]) {
    let value = |key: &str| words.iter().position(|w| *w == key).and_then(|i| words.get(i + 1));
    let rounds = value("--rounds").map_or(21, |n| n.parse().expect("--rounds takes a number"));
    let divisor = if words.contains(&"--quick") { 5 } else { 1 };
    let programs = ["bench_server", "bench_client"].map(compile);
    let mut samples: BTreeMap<Key, Vec<Sample>> = BTreeMap::new();
    for round in 0..rounds {
        for (k, kind) in ["shm", "socket"].iter().enumerate() {
            for (s, (size, count)) in SIZES.iter().enumerate() {
                let count = (count / divisor).max(10);
                let one = |pair| measure(&programs, pair, kind, *size, count) / f64::from(count);
                for (i, pair) in PAIRS.into_iter().skip(1).enumerate() {
                    let (base, ns) = measure_with_baseline(&one, pair, (round + i) % 2 == 0);
                    let ratio = base / ns;
                    samples.entry((k, s, pair)).or_default().push(Sample { ns, ratio });
                    let base = Sample { ns: base, ratio: 1.0 };
                    samples.entry((k, s, Pair::LibqbLibqb)).or_default().push(base);
                }
            }
        }
    }
    let medians: BTreeMap<_, _> = samples.iter().map(|(key, s)| (*key, median(s))).collect();
    if words.contains(&"--markdown") {
        print_markdown(&samples, rounds);
    } else {
        print(&medians, rounds);
    }
    if let Some(file) = value("--json") {
        std::fs::write(file, json(&medians)).expect("the file of --json can be written");
    }
}

/// The index of the transport, the index into [`SIZES`], and the pair.
type Key = (usize, usize, Pair);

/// The nanoseconds of a round trip, and the speedup over libqb's own pair.
#[derive(Clone, Copy)]
struct Sample {
    ns: f64,
    ratio: f64,
}

/// Measures libqb's own pair and `pair` back to back. Returns libqb's time first in either order.
fn measure_with_baseline(one: &impl Fn(Pair) -> f64, pair: Pair, base_first: bool) -> (f64, f64) {
    if base_first {
        let base = one(Pair::LibqbLibqb);
        return (base, one(pair));
    }
    let ns = one(pair);
    (one(Pair::LibqbLibqb), ns)
}

fn measure(programs: &[PathBuf; 2], pair: Pair, kind: &str, size: usize, count: u32) -> f64 {
    let this = std::env::current_exe().unwrap();
    let name = format!("qb-ipc-bench-{}", std::process::id());
    let mut server = if pair.our_server() {
        let mut command = Command::new(&this);
        command.args([NAME, "serve", &name, kind]);
        command
    } else {
        let mut command = Command::new(&programs[0]);
        command.args([&name, kind]);
        command
    };
    let mut server = server.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut line = String::new();
    BufReader::new(server.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
    assert_eq!(line, "ready\n");
    let (size, count) = (size.to_string(), count.to_string());
    let mut client = match pair {
        Pair::LibqbLibqb | Pair::OursLibqb => {
            let mut command = Command::new(&programs[1]);
            command.args([&name, &MAX_MESSAGE_LEN.to_string(), &size, &count]);
            command
        }
        Pair::LibqbBlocking | Pair::OursBlocking | Pair::OursAsync => {
            let form = if pair == Pair::OursAsync { "async" } else { "blocking" };
            let mut command = Command::new(&this);
            command.args([NAME, form, &name, &size, &count]);
            command
        }
    };
    let output = client.output().unwrap();
    drop(server.stdin.take());
    server.wait().unwrap();
    assert!(output.status.success(), "{}: {output:?}", pair.name());
    String::from_utf8(output.stdout).unwrap().trim().parse().unwrap()
}

/// Runs Systole's server, which echoes requests until its stdin is closed.
fn serve(name: &str, kind: &str) {
    let mut config = ServerConfig::new(name);
    config.naming = Naming::Abstract;
    config.transport = if kind == "shm" { Transport::Shm } else { Transport::Socket };
    let (end, mut ended) = tokio::sync::oneshot::channel::<()>();
    runtime().block_on(async {
        let mut server = Server::listen(config, allow_all()).unwrap();
        println!("ready");
        std::thread::spawn(move || {
            let _ = std::io::stdin().read_line(&mut String::new());
            drop(end);
        });
        loop {
            tokio::select! {
                biased;
                event = server.next_event() => if let Event::Request { conn, frame } = event {
                    server.respond(conn, frame.id, 0, &frame.body).unwrap();
                },
                _ = &mut ended => return,
            }
        }
    });
}

/// Runs Systole's client, and returns the nanoseconds that `count` round trips took.
fn run_client(form: &str, name: &str, size: usize, count: u32) -> u128 {
    let mut options = ConnectOptions::new(MAX_MESSAGE_LEN);
    options.naming = Naming::Abstract;
    options.trusted_server = TrustedServer::Anyone;
    let body = vec![0; size];
    let warm = count / 10 + 1;
    if form == "blocking" {
        let mut client = BlockingClient::connect_with(name, &options).unwrap();
        let mut response = Vec::new();
        let mut round = || {
            // libqb's server responds before it frees the request's buffer space, so retry.
            while let Err(e) = client.send_request(1, &body) {
                assert!(matches!(e, Error::Again), "{e}");
            }
            client.recv_response_into(&mut response, None).unwrap();
            assert_eq!(response.len(), size);
        };
        (0..warm).for_each(|_| round());
        let start = Instant::now();
        (0..count).for_each(|_| round());
        return start.elapsed().as_nanos();
    }
    runtime().block_on(async {
        let mut client = AsyncClient::connect(name, &options).await.unwrap();
        let mut start = Instant::now();
        for i in 0..warm + count {
            if i == warm {
                start = Instant::now();
            }
            assert_eq!(client.request(1, &body).await.unwrap().body.len(), size);
        }
        start.elapsed().as_nanos()
    })
}

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap()
}

fn compile(name: &str) -> PathBuf {
    // The programs share a header with the C programs of qb-ipc's tests.
    let source = testkit::checkout().join(format!("crates/io/qb-ipc/tests/c/{name}.c"));
    let program = std::env::current_exe().unwrap().with_file_name(format!("qb-ipc-{name}"));
    let mut cc = Command::new("cc");
    let status = cc.args(["-O2", "-o"]).arg(&program).arg(source).arg("-lqb").status();
    let compiled = status.is_ok_and(|status| status.success());
    assert!(compiled, "the C programs need: apt install gcc libqb-dev");
    program
}

fn median(samples: &[Sample]) -> Sample {
    let middle =
        |value: fn(&Sample) -> f64| samples::median(&samples.iter().map(value).collect::<Vec<_>>());
    Sample { ns: middle(|s| s.ns), ratio: middle(|s| s.ratio) }
}

fn print(medians: &BTreeMap<Key, Sample>, rounds: usize) {
    println!("round trips, echoed body; medians of {rounds} rounds; ratio to libqb with itself");
    for (k, kind) in ["SHM", "SOCKET"].iter().enumerate() {
        for (s, (size, _)) in SIZES.iter().enumerate() {
            println!("\n{kind}, {size} bytes");
            for pair in PAIRS {
                let Sample { ns, ratio } = medians[&(k, s, pair)];
                let (per_second, mb) = rates(ns, *size);
                let name = pair.name();
                println!("  {name:36} {per_second:10.0}/s {mb:9.1} MB/s {ratio:7.2}");
            }
        }
    }
}

fn print_markdown(all: &BTreeMap<Key, Vec<Sample>>, rounds: usize) {
    println!("Medians of {rounds} rounds; ratio to libqb with itself, measured right beside.\n");
    println!("| transport | bytes | pair | round trips/s | MB/s | ratio |");
    println!("|---|---:|---|---:|---:|---:|");
    for ((k, s, pair), samples) in all {
        let (kind, size) = (["SHM", "SOCKET"][*k], SIZES[*s].0);
        let (per_second, mb) = rates(median(samples).ns, size);
        let ratio = samples::summary(&samples.iter().map(|it| it.ratio).collect::<Vec<_>>());
        let name = pair.name();
        println!("| {kind} | {size} | {name} | {per_second:.0} | {mb:.1} | {ratio} |");
    }
}

/// Round trips per second, and megabytes per second in each direction.
fn rates(ns: f64, size: usize) -> (f64, f64) {
    (1e9 / ns, size as f64 * 1e3 / ns)
}

fn json(medians: &BTreeMap<Key, Sample>) -> String {
    let mut text = String::from("[\n");
    for (i, ((k, s, pair), Sample { ns, ratio })) in medians.iter().enumerate() {
        let size = SIZES[*s].0;
        let (per_second, mb) = rates(*ns, size);
        let transport = ["shm", "socket"][*k];
        let comma = if i + 1 < medians.len() { "," } else { "" };
        let _ = writeln!(
            text,
            "  {{\"transport\": \"{transport}\", \"bytes\": {size}, \"pair\": \"{}\", \
             \"round_trips_per_s\": {per_second:.0}, \"mb_per_s\": {mb:.1}, \
             \"ratio\": {ratio:.3}}}{comma}",
            pair.name(),
        );
    }
    text.push_str("]\n");
    text
}
