//! `cargo xtask bench`: measures Systole and upstream in the same run, and describes the machine.
//! Ratios are printed, never asserted.

use std::process::Command;

use crate::dist::{self, Profile};
use crate::run::{Failure, run as run_program};
use crate::sim;
use crate::workspace::Workspace;

const USAGE: &str = "usage: cargo xtask bench [ipc|sim|xml|cib|cib-tools|execd|all] [--markdown]
       cargo xtask bench sched [--quick] [--ours-only] [--keep DIR] [--reference PROGRAM]
       cargo xtask bench cluster [--rounds N] [--idle SECONDS]
       cargo xtask bench attributes|failover|max-pause [--rounds N]
       cargo xtask bench remote [--rounds N] [--quick] [--only connect,memory,frozen,scale]
                                [--remotes N] [--stack reference|ours] [--limit SECONDS]
                                [--logs DIR]
       cargo xtask bench scale [--sizes NODES[+REMOTES]xRESOURCES,...] [--compare SIZES]
                               [--transport NAME] [--soak SECONDS] [--limit SECONDS] [--logs DIR]
       cargo xtask bench corosync [--quick] [OPTIONS]; --help lists them";

/// The package with all benchmarks, and its only program.
const PROGRAM: &str = "benchmarks";

/// The upstream packages whose versions are printed with the results.
const UPSTREAM_PACKAGES: &[&str] = &["libqb100", "libqb-dev", "corosync", "pacemaker", "libxml2"];

/// `cargo xtask bench [ipc|sim|xml|cib|cib-tools|execd|all] [--markdown]`, and `cluster`,
/// `attributes`, `failover`, `remote`, `scale`, `corosync` and `sched` with options of their own.
///
/// # Errors
/// When a benchmark cannot be built or fails.
pub(crate) fn run(workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
    if let Some((_, options)) = args.split_first().filter(|(name, _)| *name == "corosync") {
        println!("{}", describe_machine());
        return corosync_bench(workspace, options);
    }
    if let Some((_, options)) = args.split_first().filter(|(name, _)| *name == "cluster") {
        println!("{}", describe_machine());
        return cluster_bench(workspace, options);
    }
    if args.first().is_some_and(|name| {
        ["attributes", "failover", "max-pause", "remote", "scale"].contains(&name.as_str())
    }) {
        println!("{}", describe_machine());
        return cluster_bench(workspace, args);
    }
    if let Some((_, options)) = args.split_first().filter(|(name, _)| *name == "sched") {
        println!("{}", describe_machine());
        return sched_bench(workspace, options);
    }
    let markdown: Vec<String> = args.iter().filter(|arg| *arg == "--markdown").cloned().collect();
    let names: Vec<&str> =
        args.iter().filter(|arg| *arg != "--markdown").map(String::as_str).collect();
    let known = |name: &str| ["ipc", "sim", "xml", "cib", "cib-tools", "execd"].contains(&name);
    let wanted = match names.as_slice() {
        [] | ["all"] => "all",
        [name] if known(name) => name,
        _ => return Err(Failure::new(USAGE)),
    };
    println!("{}", describe_machine());
    let programs = Profile::Release.directory(workspace);
    let wants = |name: &str| wanted == "all" || wanted == name;
    if wants("ipc") {
        println!("\n## IPC compared with libqb (`cargo xtask bench ipc`)\n");
        run_program(benchmark(workspace, "ipc", None)?.args(&markdown))?;
    }
    if wants("xml") {
        println!("\n## XML compared with libxml2 (`cargo xtask bench xml`)\n");
        run_program(&mut benchmark(workspace, "xml", None)?)?;
    }
    if wants("cib") {
        println!("\n## CIB changes compared with Pacemaker (`cargo xtask bench cib`)\n");
        let mut bench = benchmark(workspace, "cib", Some("pcmk-tools"))?;
        run_program(bench.arg(programs.join("pcmk-tools")))?;
    }
    if wants("cib-tools") {
        println!("\n## CIB tools compared with Pacemaker (`cargo xtask bench cib-tools`)\n");
        let mut bench = benchmark(workspace, "cib-tools", Some("pcmk-tools"))?;
        run_program(bench.arg(programs.join("pcmk-tools")))?;
    }
    if wants("execd") {
        println!("\n## The executor compared with Pacemaker (`cargo xtask bench execd`)\n");
        let mut bench = benchmark(workspace, "execd", Some("pacemaker-daemons"))?;
        run_program(bench.arg("--ours").arg(programs.join("pacemaker-execd")))?;
    }
    if wants("sim") {
        println!("\n## Simulator (`cargo xtask bench sim`)\n");
        let fence = if markdown.is_empty() { "" } else { "```" };
        println!("{fence}");
        sim::run(workspace, &["--bench".to_owned()])?;
        println!("{fence}");
    }
    Ok(())
}

/// Compares the corosync daemon with upstream's on lab nodes.
fn corosync_bench(workspace: &Workspace, options: &[String]) -> Result<(), Failure> {
    let dist = dist::build_and_lay_out(workspace, Profile::Release, &[])?;
    let mut bench = benchmark(workspace, "corosync", Some("lab"))?;
    let programs = Profile::Release.directory(workspace);
    bench.arg("--lab").arg(programs.join("lab")).arg("--dist").arg(dist);
    bench.arg("--client").arg(programs.join("ring-bench-load")).args(options);
    run_program(&mut bench)
}

/// Compares whole clusters with Debian's packages on lab nodes.
fn cluster_bench(workspace: &Workspace, options: &[String]) -> Result<(), Failure> {
    let dist = dist::build_and_lay_out(workspace, Profile::Release, &[])?;
    run_program(cluster_command(workspace)?.args(options).arg("--dist").arg(dist))
}

/// Builds the lab and the benchmarks, and returns the command `benchmarks cluster`. These two only
/// drive the measured programs, so they use the dev profile.
///
/// # Errors
/// When they do not build.
pub(crate) fn cluster_command(workspace: &Workspace) -> Result<Command, Failure> {
    let mut build = workspace.cargo();
    build.args(["build", "--locked", "-p", "lab", "--bin", "lab"]);
    run_program(build.args(["-p", PROGRAM, "--bin", PROGRAM]))?;
    let mut command = workspace.program(&Profile::Dev.directory(workspace).join(PROGRAM));
    command.arg("cluster");
    Ok(command)
}

/// Compares the scheduler with Pacemaker's on generated clusters.
fn sched_bench(workspace: &Workspace, options: &[String]) -> Result<(), Failure> {
    let mut bench = benchmark(workspace, "sched", Some("pcmk-tools"))?;
    let programs = Profile::Release.directory(workspace);
    // The multi-call program selects the tool by the name under which it is invoked.
    let ours = programs.join("crm_simulate");
    let _ = std::fs::remove_file(&ours);
    std::os::unix::fs::symlink("pcmk-tools", &ours)?;
    run_program(bench.arg(ours).args(options))
}

/// Builds the benchmarks and the package whose programs the subcommand `name` runs, in the release
/// profile. Returns the command without its arguments.
fn benchmark(workspace: &Workspace, name: &str, package: Option<&str>) -> Result<Command, Failure> {
    for package in [PROGRAM].into_iter().chain(package) {
        run_program(workspace.cargo().args(["build", "--locked", "--release", "-p", package]))?;
    }
    let mut command = workspace.program(&Profile::Release.directory(workspace).join(PROGRAM));
    command.arg(name);
    Ok(command)
}

/// Describes the processor, the kernel and the installed upstream packages in one paragraph.
fn describe_machine() -> String {
    let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default();
    let info = read("/proc/cpuinfo");
    let model = info.lines().find_map(|line| line.strip_prefix("model name")).unwrap_or("unknown");
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let mut facts = vec![
        format!("Processor: {}, {cores} cores", model.trim_matches([':', '\t', ' '])),
        format!("kernel {}", read("/proc/sys/kernel/osrelease").trim()),
    ];
    for package in UPSTREAM_PACKAGES {
        let mut query = Command::new("dpkg-query");
        query.args(["-W", "-f=${Version}", package]).stderr(std::process::Stdio::null());
        match query.output() {
            Ok(output) if output.status.success() => {
                facts.push(format!("{package} {}", String::from_utf8_lossy(&output.stdout)));
            }
            _ => facts.push(format!("{package} is not installed")),
        }
    }
    format!("{}.", facts.join("; "))
}
