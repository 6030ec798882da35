//! All benchmarks, as the subcommands of one program. docs/BENCHMARKS.md has methods and results.
//!
//! `cargo xtask bench` builds the programs that a benchmark measures, and then runs it. Load clients
//! and servers in Rust are further copies of this program. Those that use upstream's libraries are
//! C files, which the benchmark compiles.

mod cib_changes;
mod cib_journal;
mod cib_modify;
mod cib_tools;
mod cluster;
mod common;
mod corosync;
mod execd;
mod ipc;
mod samples;
mod sched;
mod seal;
mod totem_core;
mod xml;

use std::error::Error;
use std::process::ExitCode;

type Outcome = Result<ExitCode, Box<dyn Error>>;

/// Runs a subcommand with the arguments that follow its name.
type Run = fn(&[String]) -> Outcome;

/// Each subcommand with its line in the help. Those without one are for internal use.
const SUBCOMMANDS: &[(&str, &str, Run)] = &[
    ("cluster", "Startup, failover and idle cost of a cluster", cluster::run),
    ("attributes", "Rate and latency of attribute updates", cluster::run_attributes),
    ("failover", "Failover with totem.fast_failover", cluster::run_failover),
    ("max-pause", "Failover with totem.max_pause", cluster::run_max_pause),
    ("remote", "Connection time, memory and scale of remote nodes", cluster::remote::run),
    ("scale", "Probes and starts of many resources on many nodes", cluster::scale::run),
    ("corosync", "Throughput, latency and membership changes of a ring", corosync::run),
    ("totem", "CPU cost of a message in the totem core", totem_core::run),
    ("seal", "CPU cost of protecting and verifying a datagram", seal::run),
    (ipc::NAME, "IPC round trips, compared with libqb", ipc::run),
    ("xml", "Parsing, writing and XPath, compared with libxml2", xml::run),
    ("cib", "One CIB change in process, compared with libcib", cib_modify::run),
    ("cib-tools", "Complete runs of the tools on a CIB file", cib_tools::run),
    (cib_changes::NAME, "CIB changes per second on three nodes", cib_changes::run),
    ("cib-journal", "Durable changes per second of the CIB store", cib_journal::run),
    (execd::NAME, "Throughput and monitor latency of the executor", execd::run),
    (sched::NAME, "CPU time and memory of crm_simulate", sched::run),
    (cluster::attributes::CLIENT, "", cluster::attributes::run_client),
    (cluster::remote::PING_CLIENT, "", cluster::remote::run_ping_client),
];

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let name = args.first().map_or("", String::as_str);
    if matches!(name, "help" | "--help" | "-h") {
        print!("{}", usage());
        return ExitCode::SUCCESS;
    }
    let Some((_, _, run)) = SUBCOMMANDS.iter().find(|(known, ..)| *known == name) else {
        eprint!("{}", usage());
        return ExitCode::from(2);
    };
    run(&args[1..]).unwrap_or_else(|error| {
        eprintln!("benchmarks {name}: {error}");
        ExitCode::FAILURE
    })
}

fn usage() -> String {
    let listed = SUBCOMMANDS.iter().filter(|(_, help, _)| !help.is_empty());
    let lines: String = listed.map(|(name, help, _)| format!("  {name:12} {help}\n")).collect();
    format!("usage: benchmarks NAME [ARGUMENTS]\n\n{lines}")
}
