//! Helpers shared by the lab's tests.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use lab::layout::MachineLock;
use lab::{Kind, Lab, Mix, Outcome, RunOptions, Spec};

/// The binary under test.
pub(crate) fn program() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_lab"))
}

/// A number from the environment.
pub(crate) fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |text| text.parse().expect("a number"))
}

/// A file of `tests/scenarios`.
pub(crate) fn scenario(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/scenarios").join(name)
}

/// The installation tree of Systole's programs.
pub(crate) fn tree() -> PathBuf {
    let tree = std::env::var_os("SYSTOLE_DIST");
    let remedy = "set SYSTOLE_DIST to a tree from `cargo xtask dist --debug DIR`";
    PathBuf::from(tree.expect(remedy))
}

/// A copy of the tree in the directory that nodes share, by its path in a node. The tree itself
/// may be in a directory that nodes hide, such as `/tmp`.
pub(crate) fn tree_in_nodes(lab: &Lab) -> String {
    let copy = lab.dir().share().join("dist");
    let copied = Command::new("cp").arg("-aT").arg(tree()).arg(copy).status().unwrap();
    assert!(copied.success(), "cannot copy the tree into the lab");
    format!("{}/dist", lab::NODE_SHARE)
}

/// Defines a module for each mix, with a test for each scenario file that calls `run(file, mix)`.
/// Each test is one lab, so labs run in parallel and fail one by one.
macro_rules! matrix {
    (run $run:path; mixes { $($module:ident: $mix:expr,)+ } files $files:tt) => {
        $(mod $module {
            use super::*;
            $crate::support::matrix!(@tests $run, $mix, $files);
        })+
    };
    (@tests $run:path, $mix:expr, { $($name:ident: $file:expr,)+ }) => {
        $(#[test]
        fn $name() {
            $run($file, &$mix);
        })+
    };
}
pub(crate) use matrix;

/// Defines a test for each expression.
macro_rules! tests {
    ($($name:ident: $body:expr;)+) => {
        $(#[test]
        fn $name() {
            $body;
        })+
    };
}
pub(crate) use tests;

/// Compiles a program of `tests/c` with these libraries. Its path is unique to this process.
pub(crate) fn compiled(name: &str, libraries: &[&str]) -> PathBuf {
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let program = directory.join(format!("{name}-{}", std::process::id()));
    let source = format!("{}/tests/c/{name}.c", env!("CARGO_MANIFEST_DIR"));
    let mut gcc = Command::new("gcc");
    gcc.args(["-O2", "-Wall", "-Wextra", "-Werror", "-o"]).arg(&program).arg(source);
    let built = gcc.args(libraries).output().expect("gcc is needed: apt install gcc");
    let remedy = "the C programs need libcpg-dev libcfg-dev libcmap-dev libquorum-dev";
    assert!(built.status.success(), "{remedy}: {}", String::from_utf8_lossy(&built.stderr));
    program
}

/// Panics with the missing requirement, before a test can fail obscurely because of it.
pub(crate) fn require(kind: Kind) {
    if let Err(error) = lab::requirements::check(kind) {
        panic!("{error}");
    }
}

pub(crate) fn options() -> RunOptions {
    require(Kind::Light);
    RunOptions::new(program())
}

/// Runs a scenario, given as text, on upstream's stack.
pub(crate) fn run(text: &str) -> Outcome {
    lab::run_text(text, &options()).unwrap()
}

#[track_caller]
pub(crate) fn assert_passed(outcome: &Outcome) {
    assert!(
        outcome.passed(),
        "{:?}\n{}\n{}\n{}\n{}",
        outcome.failure,
        outcome.violations.join("\n"),
        outcome.audit_table,
        trace(outcome),
        outcome.diagnosis
    );
}

/// Runs a scenario file on a mix. The lab audits that each daemon comes from the right stack.
pub(crate) fn on_mix(file: &str, mix: &str) -> Outcome {
    let mut options = options();
    options.mix = Mix::parse(mix).unwrap();
    options.dist = mix.contains("ours").then(tree);
    eprintln!("{file} on {mix}");
    let outcome = lab::run_file(&scenario(file), &options).unwrap();
    assert_passed(&outcome);
    outcome
}

/// Like [`on_mix`], and every daemon that the mix names must be running at the end.
pub(crate) fn on_ours(file: &str, mix: &str) -> Outcome {
    let outcome = on_mix(file, mix);
    let nodes = scenario::parse(&std::fs::read_to_string(scenario(file)).unwrap()).unwrap().nodes;
    let mix = Mix::parse(mix).unwrap();
    let ours: usize = (1..=nodes).map(|node| mix.ours(node).len()).sum();
    assert_eq!(outcome.audit_table.matches(" ours ").count(), ours, "{}", outcome.audit_table);
    outcome
}

/// The observations as text, without the many message deliveries.
pub(crate) fn trace(outcome: &Outcome) -> String {
    let lines = outcome.trace.iter().map(ToString::to_string);
    lines.filter(|line| !line.contains(" deliver ")).collect::<Vec<_>>().join("\n")
}

/// Boots a lab of light nodes, and holds the lock that gives it the machine to itself.
pub(crate) fn light(spec: Spec) -> (Lab, MachineLock) {
    require(Kind::Light);
    let machine = MachineLock::acquire().unwrap();
    (Lab::start(program(), None, spec).unwrap(), machine)
}

/// Waits for a condition. On timeout, it panics with `what`.
#[track_caller]
pub(crate) fn wait_for(what: &str, timeout: Duration, mut done: impl FnMut() -> bool) {
    let deadline = Instant::now() + timeout;
    while !done() {
        assert!(Instant::now() < deadline, "not within {timeout:?}: {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Gives both stacks the lines that the lab otherwise adds only for upstream's corosync.
pub(crate) fn use_same_corosync_conf(spec: &mut Spec) {
    let lines = [("system.sched_rr", "no"), ("system.priority", "max")];
    spec.corosync.extend(lines.map(|(name, value)| (name.to_owned(), value.to_owned())));
}

/// Asserts that the lab's power switch has turned no node off.
#[track_caller]
pub(crate) fn assert_no_power_off(lab: &Lab) {
    let mut all = lab.observations().unwrap();
    all.retain(|it| matches!(it.event, sansio::observe::Event::Power { on: false, .. }));
    assert!(all.is_empty(), "{all:#?}");
}
