//! The same files through Systole's tools and Pacemaker 3's, which run from a suite's image.

use std::fs;
use std::path::{Path, PathBuf};

use lab::Suite;
use sched_cases::campaign::{Campaign, Outcome};
use sched_cases::compare::{Depth, Difference, Program, RunStatus, difference};

use crate::support::{tests, tree};

/// The one scheduler case that Pacemaker 3 misreads. Its history has no `on_node`, so upstream
/// compares the call IDs of two nodes. It then takes an old migration for the latest event, and
/// shows a resource as started on a node where a later probe found it stopped [MIGRATE-1].
const MISREAD_CASE: &str = "utilization-order4.xml";

/// The generated clusters that meet a deliberate difference of `docs/spec/scheduler.md`, each with
/// the first part of the output that differs.
const DIFFERING_SEEDS: &[(u64, &str)] = &[
    (43, "graph"),   // SCHED-19
    (66, "graph"),   // SCHED-37
    (67, "graph"),   // SCHED-41
    (75, "dot"),     // SCHED-38
    (86, "graph"),   // SCHED-20
    (131, "graph"),  // SCHED-20
    (147, "graph"),  // SCHED-20, SCHED-41
    (217, "exit"),   // SCHED-41
    (233, "exit"),   // SCHED-29
    (235, "graph"),  // SCHED-20
    (239, "graph"),  // SCHED-35
    (243, "exit"),   // Upstream's graph has a loop through a remote connection's restart.
    (267, "status"), // SCHED-26
    (283, "graph"),  // SCHED-30
    (294, "graph"),  // SCHED-27
    (345, "graph"),  // SCHED-30
    (387, "status"), // SCHED-15, SCHED-26
];

/// The difference that a scheduler case must have.
fn known_difference(case: &Path) -> Option<Difference> {
    let line = |state| format!("* degllx63-vm (ocf:heartbeat:Xen): {state} (disabled)");
    let (theirs, ours) = (line("Started deglxen002"), line("Stopped"));
    case.ends_with(MISREAD_CASE).then_some(Difference { part: "status", theirs, ours })
}

/// Both programs use the image's schema directory.
fn program(suite: Suite, words: &[String]) -> Program {
    let image = lab::image::ensure_suite_built(suite).unwrap();
    let schemas = format!("PCMK_schema_directory={}/usr/share/pacemaker", image.display());
    Program { path: "env".into(), first: [&[schemas], words].concat() }
}

fn upstreams(suite: Suite, tool: &str) -> Program {
    let image = lab::image::ensure_suite_built(suite).unwrap();
    let libraries = format!("{}/usr/lib/x86_64-linux-gnu", image.display());
    let loader = format!("{libraries}/ld-linux-x86-64.so.2");
    let tool = format!("{}/usr/sbin/{tool}", image.display());
    program(suite, &[loader, "--library-path".into(), libraries, tool])
}

fn ours(suite: Suite, tool: &str) -> Program {
    program(suite, &[format!("{}/usr/sbin/{tool}", tree().display())])
}

/// Upstream's `crm_simulate` and ours, at a fixed time.
fn simulators(suite: Suite) -> [Program; 2] {
    let [mut theirs, mut ours] = [upstreams, ours].map(|of| of(suite, "crm_simulate"));
    ours.first.push(format!("--feature-set={}", suite.feature_set()));
    for program in [&mut theirs, &mut ours] {
        program.first.push("--set-datetime=2026-01-01 00:00:00Z".into());
    }
    [theirs, ours]
}

fn scratch() -> PathBuf {
    let name = std::thread::current().name().unwrap().replace(':', "_");
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    fs::create_dir_all(&directory).unwrap();
    directory
}

/// The text of a CIB after `cibadmin --upgrade`, if that succeeds.
fn upgraded(mut cibadmin: Program, cib: &str, scratch: &Path) -> Option<String> {
    let file = scratch.join("upgraded.xml");
    fs::write(&file, cib).unwrap();
    cibadmin.first.insert(0, format!("CIB_file={}", file.display()));
    let (end, ..) = cibadmin.run(&["--upgrade", "--force"], scratch).unwrap();
    (end == RunStatus::Exit(0)).then(|| fs::read_to_string(file).unwrap())
}

/// A case as a cluster at 3.20.0 would hold it.
fn at_3_20_0(case: &Path) -> String {
    let mut cib = sched_cases::tree::Element::parse(&fs::read(case).unwrap()).unwrap();
    cib.set("crm_feature_set", "3.20.0");
    cib.text()
}

#[test]
#[ignore = "long: needs upstream's scheduler cases"]
fn scheduler_cases_are_upgraded_and_planned_as_by_pacemaker_3() {
    let (scratch, mut found) = (scratch(), Vec::new());
    let input = scratch.join("input.xml");
    for case in testkit::scheduler_inputs() {
        let cib = at_3_20_0(&case);
        let [theirs, ours] =
            [upstreams, ours].map(|of| upgraded(of(Suite::Trixie, "cibadmin"), &cib, &scratch));
        if theirs != ours {
            found.push(format!("{}: the upgrades differ", case.display()));
        }
        fs::write(&input, theirs.unwrap_or(cib)).unwrap();
        for suite in [Suite::Trixie, Suite::Sid] {
            let [theirs, ours] =
                simulators(suite).map(|it| it.simulate(&input, &scratch, Depth::All).unwrap());
            let differs = difference(&theirs, &ours);
            if differs != known_difference(&case) {
                found.push(format!("{} on {suite:?}: {differs:?}", case.display()));
            }
        }
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}

tests! {
    generated_clusters_are_planned_as_by_debian_13: generated(Suite::Trixie);
    generated_clusters_are_planned_as_by_unstable: generated(Suite::Sid);
}

fn generated(suite: Suite) {
    let [reference, ours] = simulators(suite);
    let (depth, scratch) = (Depth::All, scratch());
    let campaign =
        Campaign { reference, ours, newer: None, recorded: None, depth, scratch, budget: 0 };
    let mut found = Vec::new();
    let mut record = |seed: u64, outcome: &Outcome| {
        if let Outcome::Differs(difference, _) = outcome {
            found.push((seed, difference.clone()));
        }
    };
    let counts = campaign.run(0..400, None, &mut record).unwrap();
    let parts = Vec::from_iter(found.iter().map(|(seed, difference)| (*seed, difference.part)));
    assert_eq!(parts, DIFFERING_SEEDS, "{found:#?}");
    for (seed, difference) in found.iter().filter(|(_, difference)| difference.part == "exit") {
        assert_eq!(difference.ours, "Exit(0) ", "only upstream's simulation may fail: {seed}");
    }
    assert!(counts.same > 350, "{counts:?}");
}
