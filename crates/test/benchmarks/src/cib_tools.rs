//! `benchmarks cib-tools PCMK_TOOLS [TOOL...]`: complete runs of the tools on a CIB file, compared
//! with Debian's. Without a `TOOL`, it measures all of them.
//!
//! Debian's `crm_verify` needs 15 s for 1 MB. Slow runs are therefore not repeated, and a run on
//! the largest document is killed after a minute of CPU time.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitCode, Stdio};
use std::time::Duration;

use compare::xml::cib;
use nix::sys::resource::{UsageWho, getrusage};

use crate::Outcome;

/// Each measured run: the tool, its arguments and the row's label.
const RUNS: &[(&str, &[&str], &str)] = &[
    ("cibadmin", &["-Q"], "query all"),
    ("cibadmin", &["-Q", "-A", "//primitive[@id='rsc7']"], "query one by XPath"),
    ("cibadmin", &["-M", "-X", "<nvpair id='rsc7-ia-param1' value='new'/>"], "set one value"),
    (
        "cibadmin",
        &[
            "-C",
            "-o",
            "resources",
            "-X",
            "<primitive id='new' class='ocf' provider='heartbeat' type='Dummy'/>",
        ],
        "create one",
    ),
    ("cibadmin", &["-D", "-X", "<primitive id='rsc7'/>"], "delete one"),
    ("cibadmin", &["-R", "-x", "other.xml"], "replace all"),
    ("crm_diff", &["-c", "-o", "cib.xml", "-n", "other.xml"], "what differs"),
    ("crm_mon", &["-1"], "the cluster at a glance"),
    ("crm_resource", &["-l"], "names of resources"),
    ("crm_verify", &["-x", "cib.xml"], "check all"),
    ("crm_error", &["0"], "start and end"),
];

/// A run that takes longer than this is not repeated.
const SLOW_RUN: Duration = Duration::from_secs(5);
/// The CPU limit for the largest document. A run above `NEAR_CPU_LIMIT_MS` is assumed to have hit
/// it.
const CPU_LIMIT_S: u32 = 60;
const NEAR_CPU_LIMIT_MS: f64 = 50_000.0;

pub(crate) fn run(args: &[String]) -> Outcome {
    let (ours, only) = args.split_first().ok_or("the path of pcmk-tools is missing")?;
    let directory = tempfile::tempdir()?;
    let directory = directory.path();
    println!("CPU time of a whole run, the best of several; ms.\n");
    println!("| CIB | run | ours | Pacemaker's | ratio |\n|---:|---|---:|---:|---:|");
    for size in [90_000, 910_000, 9_000_000] {
        let text = cib::sized(size);
        let other = text.replace("epoch=\"42\"", "epoch=\"43\"").replace("value 3 of 1", "changed");
        std::fs::write(directory.join("other.xml"), other).expect("written");
        let rounds = if size > 5_000_000 { 3 } else { 8 };
        let is_wanted = |tool: &str| only.is_empty() || only.iter().any(|name| name == tool);
        for (tool, args, what) in RUNS.iter().filter(|(tool, ..)| is_wanted(tool)) {
            let best = |program: &Path| {
                let mut best = Duration::MAX;
                for _ in 0..rounds {
                    best = best.min(measure_run(program, tool, args, directory, &text));
                    if best > SLOW_RUN {
                        break;
                    }
                }
                best.as_secs_f64() * 1e3
            };
            let (ours, theirs) = (best(Path::new(ours)), best(&Path::new("/usr/sbin").join(tool)));
            let size = text.len() / 1000;
            let ratio = theirs / ours;
            let more = if theirs > NEAR_CPU_LIMIT_MS { "> " } else { "" };
            println!(
                "| {size} kB | {tool}: {what} | {ours:.1} | {more}{theirs:.1} | {more}{ratio:.1} |"
            );
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// The CPU time of one run on a fresh copy of the CIB.
fn measure_run(
    program: &Path,
    tool: &str,
    args: &[&str],
    directory: &Path,
    text: &str,
) -> Duration {
    std::fs::write(directory.join("cib.xml"), text).expect("written");
    let before = children_cpu_time();
    let mut command = if text.len() > 5_000_000 {
        let link = directory.join(tool);
        let _ = std::fs::remove_file(&link);
        std::os::unix::fs::symlink(program, &link).expect("a link");
        let mut command = Command::new("prlimit");
        command.arg(format!("--cpu={CPU_LIMIT_S}")).arg(link);
        command
    } else {
        let mut command = Command::new(program);
        command.arg0(tool);
        command
    };
    command.args(args).current_dir(directory).env("CIB_file", "cib.xml");
    let output = command.stdin(Stdio::null()).output().expect("it runs");
    let is_right = output.status.success() || tool != "cibadmin";
    assert!(is_right, "{tool} {args:?}: {}", String::from_utf8_lossy(&output.stderr));
    children_cpu_time() - before
}

/// The CPU time of all children so far.
fn children_cpu_time() -> Duration {
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN).expect("of this process");
    let part = |time: nix::sys::time::TimeVal| {
        let micros = time.tv_sec() * 1_000_000 + time.tv_usec();
        Duration::from_micros(u64::try_from(micros).unwrap_or(0))
    };
    part(usage.user_time()) + part(usage.system_time())
}
