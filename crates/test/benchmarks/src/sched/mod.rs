//! `benchmarks sched`: compares the CPU time and memory of `crm_simulate` with Debian's on
//! generated clusters.

mod clusters;
mod measure;

use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use crate::Outcome;
use crate::samples::{median, summary};
use clusters::{Size, cold};
use measure::{Cost, cost, run_alone};

pub(crate) const NAME: &str = "sched";

const ROUNDS: usize = 5;

const USAGE: &str = "usage: benchmarks sched OUR_CRM_SIMULATE [--reference PROGRAM] [--quick] [--ours-only] [--keep DIR]";

/// The scheduler's task in a case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Workload {
    /// Schedule a cluster whose resources all run and have a history, so no action is needed.
    Steady,
    /// Schedule a cluster in which no resource runs.
    Cold,
    /// Schedule a cold cluster and also simulate the transition.
    Simulated,
}

struct Case {
    workload: Workload,
    size: Size,
    /// Whether the reference takes minutes for this case.
    long: bool,
}

const fn case(
    workload: Workload,
    nodes: usize,
    resources: usize,
    guests: usize,
    long: bool,
) -> Case {
    Case { workload, size: Size { nodes, resources, guests }, long }
}

const CASES: &[Case] = &[
    case(Workload::Cold, 16, 1000, 0, false),
    case(Workload::Simulated, 16, 400, 0, true),
    case(Workload::Steady, 16, 100, 0, false),
    case(Workload::Steady, 16, 1000, 0, false),
    case(Workload::Steady, 32, 2000, 0, false),
    case(Workload::Steady, 64, 5000, 0, true),
    case(Workload::Steady, 16, 128 + 64, 64, false),
];

struct Options {
    ours: PathBuf,
    reference: PathBuf,
    quick: bool,
    ours_only: bool,
    /// Where the generated inputs are written.
    directory: PathBuf,
}

pub(crate) fn run(args: &[String]) -> Outcome {
    if let [first, program, rest @ ..] = args
        && first == "run-alone"
    {
        run_alone(Path::new(program), rest)?;
        return Ok(ExitCode::SUCCESS);
    }
    let scratch = tempfile::tempdir()?;
    match options(args, scratch.path()) {
        Ok(options) => bench(&options)?,
        Err(why) => {
            eprintln!("{why}\n{USAGE}");
            return Ok(ExitCode::from(64));
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// The inputs go to `scratch` unless `--keep` names a directory.
fn options(args: &[String], scratch: &Path) -> Result<Options, lexopt::Error> {
    use lexopt::prelude::*;
    let mut parser = lexopt::Parser::from_args(args);
    let mut ours = None;
    let mut options = Options {
        ours: PathBuf::new(),
        reference: PathBuf::from("/usr/sbin/crm_simulate"),
        quick: false,
        ours_only: false,
        directory: scratch.to_owned(),
    };
    while let Some(arg) = parser.next()? {
        match arg {
            Long("reference") => options.reference = parser.value()?.into(),
            Long("quick") => options.quick = true,
            Long("ours-only") => options.ours_only = true,
            Long("keep") => options.directory = parser.value()?.into(),
            Value(program) if ours.is_none() => ours = Some(program),
            _ => return Err(arg.unexpected()),
        }
    }
    options.ours = ours.ok_or("our crm_simulate is not named")?.into();
    Ok(options)
}

fn bench(options: &Options) -> io::Result<()> {
    std::fs::create_dir_all(&options.directory)?;
    println!("| cluster | input | ours, CPU | memory | Pacemaker, CPU | memory | ratio | memory |");
    println!("|---|---:|---:|---:|---:|---:|---:|---:|");
    CASES.iter().try_for_each(|case| row(options, case))
}

fn row(options: &Options, case: &Case) -> io::Result<()> {
    let input = input(options, case)?;
    let size = std::fs::metadata(&input)?.len();
    let path = input.to_string_lossy();
    let args = match case.workload {
        Workload::Steady | Workload::Cold => ["-x", &path, "-R", "-Q"],
        Workload::Simulated => ["-x", &path, "-S", "-Q"],
    };
    let ours = Rounds::measure(&options.ours, &args, ROUNDS)?;
    let head = format!("| {} | {:.1} MB | {} |", name(case), megabytes(size), ours.cells());
    if options.ours_only || (options.quick && case.long) {
        println!("{head} | | | |");
        return Ok(());
    }
    let theirs = Rounds::measure(&options.reference, &args, if case.long { 1 } else { ROUNDS })?;
    let memory = median(&ours.memory_mib) / median(&theirs.memory_mib);
    let ratio = median(&theirs.cpu_ms) / median(&ours.cpu_ms);
    println!("{head} {} | {ratio:.1} | {memory:.2} |", theirs.cells());
    Ok(())
}

fn name(case: &Case) -> String {
    let Size { nodes, resources, guests } = case.size;
    let what = match case.workload {
        Workload::Steady => "steady, -R",
        Workload::Cold => "cold start, -R",
        Workload::Simulated => "cold start, -S",
    };
    let guests = if guests > 0 { format!(" + {guests} guests") } else { String::new() };
    format!("{what}: {nodes} nodes{guests} x {resources}")
}

#[allow(clippy::cast_precision_loss)] // sizes of files
fn megabytes(bytes: u64) -> f64 {
    bytes as f64 / 1e6
}

/// The costs of repeated runs of one program.
struct Rounds {
    cpu_ms: Vec<f64>,
    memory_mib: Vec<f64>,
}

impl Rounds {
    #[allow(clippy::cast_precision_loss)] // KiB of a process
    fn measure(program: &Path, args: &[&str], count: usize) -> io::Result<Self> {
        let costs: Vec<Cost> = (0..count).map(|_| cost(program, args)).collect::<Result<_, _>>()?;
        Ok(Self {
            cpu_ms: costs.iter().map(|cost| cost.cpu_s * 1e3).collect(),
            memory_mib: costs.iter().map(|cost| cost.resident_kib as f64 / 1024.0).collect(),
        })
    }

    fn cells(&self) -> String {
        format!("{} ms | {:.0} MiB", summary(&self.cpu_ms), median(&self.memory_mib))
    }
}

/// Writes a case's CIB and returns its path. A steady CIB is the result of simulating a cold start.
fn input(options: &Options, case: &Case) -> io::Result<PathBuf> {
    let Size { nodes, resources, guests } = case.size;
    let file =
        |what: &str| options.directory.join(format!("{what}-{nodes}-{resources}-{guests}.xml"));
    let start = file("cold");
    std::fs::write(&start, cold(case.size))?;
    if case.workload != Workload::Steady {
        return Ok(start);
    }
    let (mut from, steady) = (start, file("steady"));
    // One transition may not be enough: a guest is probed only after it has started, and promotion
    // scores are not simulated. Later runs execute any remaining actions.
    for _ in 0..3 {
        let mut tool = Command::new(&options.ours);
        tool.arg("-x").arg(&from).args(["-S", "-Q", "-O"]).arg(&steady);
        let status = tool.stdout(std::process::Stdio::null()).status()?;
        if !status.success() {
            return Err(io::Error::other(format!("{tool:?}: {status}")));
        }
        from.clone_from(&steady);
    }
    check_steady(&options.ours, &steady)?;
    Ok(steady)
}

fn check_steady(ours: &Path, steady: &Path) -> io::Result<()> {
    let out = Command::new(ours).arg("-x").arg(steady).args(["-R"]).output()?;
    let text = String::from_utf8_lossy(&out.stdout);
    let planned = text.split_once("Transition Summary:").map_or("", |(_, planned)| planned);
    match planned.lines().find(|line| line.trim_start().starts_with("* ")) {
        None => Ok(()),
        Some(line) => Err(io::Error::other(format!("{} is not steady: {line}", steady.display()))),
    }
}
