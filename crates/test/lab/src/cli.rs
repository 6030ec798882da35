//! The `lab` command line, and the hidden commands with which the program starts its own helpers.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use crate::client::{self, Lab};
use crate::layout::{self, RunDir};
use crate::mix::Mix;
use crate::runner::{self, Outcome, RunOptions};
use crate::spec::{Kind, Spec};
use crate::vm::{dlm, libvirt, sbd};
use crate::{demo, fence, hub, image, intruder, keeper, node, probe, requirements, suite};

const USAGE: &str = "\
lab: clusters of real nodes on this machine, in namespaces or virtual machines

  lab up N [OPTIONS]          make N nodes, start the cluster software, leave them running
  lab exec NODE [CMD...]      run a command inside a node or the hypervisor (none: a shell)
  lab status                  all labs: nodes, programs, cluster
  lab down                    end a lab
  lab run FILE... [OPTIONS]   run scenario files, with all checkers
  lab demo [--mix MIX]        a service moves because its node is killed and fenced
  lab dlm [--mix MIX]         the lock manager's dlm_controld on corosync, in two emulated guests
  lab sbd [--mix MIX]         Debian's sbd on a watchdog: a node, emulated, that ends itself
  lab bench --dist DIR        what users wait for and what it costs, on Debian's stack and ours
  lab bench attributes --dist DIR   how fast attributes are set and seen on all nodes
  lab bench remote --dist DIR   remote nodes: connecting, memory, frozen peers and scale
  lab bench scale --dist DIR    probing and starting many resources on many nodes
  lab clean                   remove what killed labs left
  lab image [SUITE]           make the system of full nodes (done on demand, too)

options
  --name NAME                 the lab's name (up, exec, status, down, run --keep; else lab)
  --kind light|full|libvirt   namespaces only, with systemd as pid 1, or virtual machines
  --suite SUITES              the Debian suite of full nodes or dlm: trixie, forky, sid, n3=trixie
  --transport udpu|udp|knet   of totem; run: whatever the scenario says
  --mix MIX                   whose programs: reference, ours, n2=ours, n2:pacemaker-attrd=ours,
                              all:corosync=ours, all:tools=ours; the last that applies wins
                              (run: several --transport and --mix mean each with each)
  --upgrade MIX               whose programs nodes get that the scenario upgrades; none: it
                              stops and starts them as they are (run)
  --dist DIR                  our programs, as cargo xtask dist DIR lays them out
  --packages DIR              our Debian packages, for --kind libvirt
  --selinux                   enforce Debian's SELinux policy, for --kind libvirt
  --rounds N                  how often each stack is measured; 5 (bench)
  --idle SECONDS              how long it rests for the cost of doing nothing; 30 (bench)
  --keep                      leave the nodes running after the scenario (run)
  --verbose                   print every observation (run)
";

/// Runs the command. If the program is invoked as `fence_lab`, it runs the fence agent.
pub fn main() -> ExitCode {
    let mut words: Vec<String> = std::env::args().collect();
    let invoked_as = words.first().map(|w| Path::new(w).file_name().unwrap_or_default().to_owned());
    words.remove(0);
    if invoked_as.is_some_and(|name| name == "fence_lab") {
        return ExitCode::from(fence::main(&words));
    }
    let (command, args) = words.split_first().map_or(("", &[][..]), |(c, a)| (c.as_str(), a));
    match run_hidden_command(command, args).unwrap_or_else(|| run_user_command(command, args)) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(why) => {
            eprintln!("lab: {why}");
            ExitCode::FAILURE
        }
    }
}

/// Runs a hidden command, such as `__hub`. Returns `None` for any other command.
fn run_hidden_command(command: &str, args: &[String]) -> Option<Result<bool, String>> {
    let dir = || RunDir::at(args.first().map_or("", String::as_str));
    let number = || args.get(1).and_then(|n| n.parse().ok()).unwrap_or(0);
    let done = match command {
        "__keeper" => keeper::main(&dir()),
        "__hub" => hub::main(&dir()),
        "__node" => node::monitor(&dir(), number()),
        "__init" => node::init(&dir(), number()),
        "__probe" => probe::main(),
        "__guest" => libvirt::guest::main(args),
        "__intruder" => intruder::main(args),
        "__stack" => node::stack_command(args.first().map_or("", String::as_str)),
        _ => return None,
    };
    // The hub reads a node's startup error from the monitor's stdout.
    if let (Err(why), "__node" | "__init") = (&done, command) {
        println!("{why}");
    }
    Some(done.map(|()| true))
}

/// The options after a command.
struct Options {
    name: Option<String>,
    kind: Kind,
    suites: String,
    transports: Vec<String>,
    mixes: Vec<Mix>,
    upgrade: Option<Mix>,
    dist: Option<PathBuf>,
    packages: Option<PathBuf>,
    selinux: bool,
    keep: bool,
    verbose: bool,
    words: Vec<String>,
}

/// Parses a command's arguments. Rejects options that are not in `known`, and more than `max_words`
/// positional arguments: `lab down b` must not stop the default lab.
fn parse_options(args: &[String], known: &[&str], max_words: usize) -> Result<Options, String> {
    let mut options = Options {
        name: None,
        kind: Kind::Light,
        suites: String::new(),
        transports: Vec::new(),
        mixes: Vec::new(),
        upgrade: None,
        dist: None,
        packages: None,
        selinux: false,
        keep: false,
        verbose: false,
        words: Vec::new(),
    };
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        if arg.starts_with('-') && !known.contains(&arg.as_str()) {
            return Err(format!("{arg} is no option of this command; lab help lists them"));
        }
        let mut value = || args.next().cloned().ok_or_else(|| format!("{arg} wants a value"));
        match arg.as_str() {
            "--name" => options.name = Some(value()?),
            "--kind" => options.kind = value()?.parse()?,
            "--suite" => options.suites = value()?,
            "--transport" => options.transports.push(parse_transport(value()?)?),
            "--mix" => options.mixes.push(Mix::parse(&value()?)?),
            "--upgrade" => options.upgrade = Some(Mix::parse(&value()?)?),
            "--dist" => options.dist = Some(absolute(&value()?)?),
            "--packages" => options.packages = Some(absolute(&value()?)?),
            "--selinux" => options.selinux = true,
            "--keep" => options.keep = true,
            "--verbose" => options.verbose = true,
            word if options.words.len() == max_words => {
                return Err(format!("\"{word}\" is one word too many; lab help says what fits"));
            }
            word => options.words.push(word.to_string()),
        }
    }
    Ok(options)
}

fn parse_transport(word: String) -> Result<String, String> {
    match word.as_str() {
        "udpu" | "udp" | "knet" => Ok(word),
        _ => Err(format!("\"{word}\": a transport is udpu, udp or knet")),
    }
}

/// Returns the value of an option that may be given at most once.
fn at_most_one<T: Clone>(name: &str, given: &[T]) -> Result<Option<T>, String> {
    match given {
        [_, _, ..] => Err(format!("{name} makes sense once here")),
        other => Ok(other.first().cloned()),
    }
}

/// Parses the arguments of a command that has no options.
fn parse_positional(args: &[String], max_words: usize) -> Result<Vec<String>, String> {
    parse_options(args, &[], max_words).map(|options| options.words)
}

fn absolute(path: &str) -> Result<PathBuf, String> {
    std::path::absolute(path).map_err(|e| format!("{path}: {e}"))
}

/// The options of `up`.
const UP_OPTIONS: &[&str] =
    &["--name", "--kind", "--suite", "--transport", "--mix", "--dist", "--packages", "--selinux"];

/// The options of `run`.
const RUN_OPTIONS: &[&str] = &[
    "--name",
    "--kind",
    "--suite",
    "--transport",
    "--mix",
    "--upgrade",
    "--dist",
    "--packages",
    "--selinux",
    "--keep",
    "--verbose",
];

/// Runs a documented command. Returns whether it succeeded.
fn run_user_command(command: &str, args: &[String]) -> Result<bool, String> {
    match command {
        "exec" => exec(args),
        "up" => up(&parse_options(args, UP_OPTIONS, 1)?),
        "status" => status(&parse_options(args, &["--name"], 0)?),
        "down" => down(&parse_options(args, &["--name"], 0)?),
        "run" => run(&parse_options(args, RUN_OPTIONS, usize::MAX)?),
        "dlm" => {
            let options = parse_options(args, &["--mix", "--dist", "--suite"], 0)?;
            let mix = at_most_one("--mix", &options.mixes)?.unwrap_or_default();
            let passed =
                dlm::run(&mix, options.dist.as_deref(), &suite::assign(&options.suites, 2)?)?;
            println!("{}", if passed { "passed" } else { "FAILED" });
            Ok(passed)
        }
        "sbd" => {
            let options = parse_options(args, &["--mix", "--dist"], 0)?;
            let mix = at_most_one("--mix", &options.mixes)?.unwrap_or_default();
            let passed = sbd::run(&client::own_program()?, &mix, options.dist.as_deref())?;
            println!("{}", if passed { "passed" } else { "FAILED" });
            Ok(passed)
        }
        "demo" => {
            let options = parse_options(args, &["--mix", "--dist"], 0)?;
            let mix = at_most_one("--mix", &options.mixes)?.unwrap_or_default();
            demo::run(&client::own_program()?, mix, options.dist)
        }
        // xtask passes this command to the program `benchmarks`.
        "bench" => Err("run the benchmarks with `cargo xtask lab bench`".into()),
        "clean" => {
            parse_positional(args, 0)?;
            let reaped = layout::reap()?;
            println!(
                "removed: {}",
                if reaped.is_empty() { "nothing".into() } else { reaped.join(" ") }
            );
            Ok(true)
        }
        "image" => {
            let suite = parse_positional(args, 1)?.first().map(|name| name.parse()).transpose()?;
            requirements::check(Kind::Full)?;
            println!(
                "{}",
                suite.map_or_else(image::ensure_built, image::ensure_suite_built)?.display()
            );
            Ok(true)
        }
        "" | "help" | "--help" | "-h" => {
            print!("{USAGE}");
            Ok(true)
        }
        _ => Err(format!("there is no command \"{command}\"; lab help lists them")),
    }
}

fn lab_name(options: &Options) -> String {
    options.name.clone().unwrap_or_else(|| "lab".into())
}

fn up(options: &Options) -> Result<bool, String> {
    requirements::check(options.kind)?;
    let count = options.words.first().and_then(|n| n.parse().ok());
    let count = count.filter(|n| (1..=64).contains(n));
    let count = count.ok_or("lab up N [OPTIONS]: N is the number of nodes, 1 to 64")?;
    let mut spec = Spec::new(count);
    spec.kind = options.kind;
    spec.suites = suite::assign(&options.suites, count)?;
    spec.mix = at_most_one("--mix", &options.mixes)?.unwrap_or_default();
    (spec.dist, spec.packages) = (options.dist.clone(), options.packages.clone());
    spec.selinux = options.selinux;
    if let Some(transport) = at_most_one("--transport", &options.transports)? {
        spec.transport = transport;
    }
    spec.provision()?;
    let name = lab_name(options);
    let lab = Lab::start(&client::own_program()?, Some(&name), spec)?;
    lab.start_stack(&(1..=count).collect::<Vec<_>>())?;
    let explain = |(why, table)| format!("{why}\n{table}\n{}", crate::diagnosis::collect(&lab));
    print!("{}", lab.audit().map_err(explain)?);
    let of = options.name.as_ref().map_or(String::new(), |name| format!(" --name {name}"));
    println!("lab {name} runs; its nodes take some seconds to agree on a coordinator. To go on:");
    println!("  lab exec{of} n1 crm_mon -1\n  lab status{of}\n  lab down{of}");
    lab.detach().map(|()| true)
}

fn down(options: &Options) -> Result<bool, String> {
    let name = lab_name(options);
    Lab::open(&name)?.down()?;
    println!("lab {name} is gone: no process, namespace or file of it is left");
    Ok(true)
}

fn exec(args: &[String]) -> Result<bool, String> {
    let (name, rest) = match args {
        [option, name, rest @ ..] if option == "--name" => (name.as_str(), rest),
        _ => ("lab", args),
    };
    let (node, command) = rest.split_first().ok_or("lab exec [--name NAME] NODE [CMD...]")?;
    let shell = ["bash".to_string()];
    let command = if command.is_empty() { &shell[..] } else { command };
    let mut command = match node.strip_prefix('n').unwrap_or(node).parse() {
        Ok(number) => Lab::open(name)?.command_in(number, command)?,
        Err(_) if node == "hypervisor" => Lab::open(name)?.command_on_hypervisor(command)?,
        Err(_) => return Err(format!("\"{node}\" is no node (n1)")),
    };
    match command.status().map_err(|e| e.to_string())?.code() {
        Some(0) => Ok(true),
        Some(code) => std::process::exit(code),
        None => Ok(false),
    }
}

fn status(options: &Options) -> Result<bool, String> {
    let labs = layout::labs()?;
    if let Some(name) = &options.name
        && !labs.iter().any(|dir| dir.name() == *name)
    {
        return Err(format!("there is no lab \"{name}\""));
    }
    if labs.is_empty() {
        println!("no lab runs");
    }
    for dir in labs {
        if options.name.as_ref().is_some_and(|name| *name != dir.name()) {
            continue;
        }
        if !dir.is_alive() {
            println!("lab {}: dead; lab clean removes it", dir.name());
            continue;
        }
        let lab = Lab::open(&dir.name())?;
        let spec = lab.spec();
        println!(
            "lab {}: {} {} nodes, {}, mix \"{}\"",
            dir.name(),
            spec.nodes,
            spec.kind,
            spec.transport,
            spec.mix
        );
        match lab.audit() {
            Ok(table) => print!("{table}"),
            Err((why, table)) => println!("{table}{why}"),
        }
        for node in 1..=spec.nodes {
            if let Ok(text) = lab.run_in(node, &["crm_mon", "-1"]) {
                println!("{text}");
                break;
            }
        }
    }
    Ok(true)
}

fn run(options: &Options) -> Result<bool, String> {
    if options.words.is_empty() {
        return Err("lab run FILE... [OPTIONS]: which scenario? There are some in \
                    tests/scenarios"
            .into());
    }
    let mut run = RunOptions::new(client::own_program()?);
    run.kind = options.kind;
    run.suites.clone_from(&options.suites);
    run.dist.clone_from(&options.dist);
    run.packages.clone_from(&options.packages);
    run.upgrade.clone_from(&options.upgrade);
    run.selinux = options.selinux;
    run.verbose = options.verbose;
    run.keep = options.keep.then(|| lab_name(options));
    let mixes = or_default(&options.mixes, Mix::default());
    let given = options.transports.iter().cloned().map(Some).collect::<Vec<_>>();
    let transports = or_default(&given, None);
    if run.keep.is_some() && mixes.len() * transports.len() * options.words.len() > 1 {
        return Err("--keep leaves one run's nodes: name one file, mix and transport".into());
    }
    let mut all_passed = true;
    for mix in &mixes {
        for transport in &transports {
            (run.mix, run.transport) = (mix.clone(), transport.clone());
            for file in &options.words {
                all_passed &= run_one(file, &run);
            }
        }
    }
    Ok(all_passed)
}

fn or_default<T: Clone>(given: &[T], default: T) -> Vec<T> {
    if given.is_empty() { vec![default] } else { given.to_vec() }
}

/// Runs a scenario file and prints the outcome. Returns whether it passed.
fn run_one(file: &str, run: &RunOptions) -> bool {
    let on = match &run.transport {
        Some(transport) => format!("{file} ({}, {transport})", run.mix),
        None if run.mix == Mix::default() => file.to_string(),
        None => format!("{file} ({})", run.mix),
    };
    match runner::run_file(Path::new(file), run) {
        Ok(outcome) => {
            print_outcome(&on, &outcome);
            outcome.passed()
        }
        Err(why) => {
            eprintln!("lab: {why}");
            println!("FAILED {on}: it could not be run");
            false
        }
    }
}

fn print_outcome(file: &str, outcome: &Outcome) {
    print!("{}", outcome.audit_table);
    for off in &outcome.disabled_checkers {
        println!("  checker off: {off}");
    }
    for caught in &outcome.caught {
        println!("  caught, as planted: {caught}");
    }
    if outcome.writes.requested > 0 {
        println!("  writers: {}", outcome.writes);
    }
    for violation in &outcome.violations {
        println!("  {violation}");
    }
    if let Some(failure) = &outcome.failure {
        println!("  {failure}");
    }
    if !outcome.passed() {
        eprint!("{}", outcome.diagnosis);
        println!("  --verbose shows all that was observed; --keep leaves the nodes to look at");
    }
    let word = if outcome.passed() { "passed" } else { "FAILED" };
    println!("{word} {file}: {} ({:.1} s)", outcome.title, outcome.duration.as_secs_f32());
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str, known: &[&str], max_words: usize) -> Result<Options, String> {
        parse_options(
            &line.split_whitespace().map(String::from).collect::<Vec<_>>(),
            known,
            max_words,
        )
    }

    #[test]
    fn a_command_takes_its_own_options_and_words_alone() {
        let up = parsed("3 --name a --transport knet", UP_OPTIONS, 1).unwrap();
        assert_eq!((up.words, up.name.as_deref()), (vec!["3".to_string()], Some("a")));
        let run = parsed("a.scn --mix ours --transport udp --mix n1=ours", RUN_OPTIONS, 9).unwrap();
        assert_eq!((run.mixes.len(), run.transports.len()), (2, 1));
        assert!(at_most_one("--mix", &run.mixes).is_err());
        let why = |line, known, max_words| parsed(line, known, max_words).err().unwrap();
        assert!(
            why("--transport rdma", RUN_OPTIONS, 9).contains("a transport is udpu, udp or knet")
        );
        assert!(why("a.scn --size 2", RUN_OPTIONS, usize::MAX).contains("--size is no option"));
        assert!(why("3 -v", UP_OPTIONS, 1).contains("-v is no option"));
        assert!(why("b", &["--name"], 0).contains("\"b\" is one word too many"));
        assert!(why("3 --name", UP_OPTIONS, 1).contains("--name wants a value"));
    }
}
