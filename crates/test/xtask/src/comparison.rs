//! Runs a comparison on upstream's scheduler cases and checks it against its ratchet file.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::cases;
use crate::dist::Profile;
use crate::ratchet::{Differences, Ratchet};
use crate::run::{Failure, run as run_program};
use crate::test::report::Results;
use crate::test::selection::{NEEDS_CASES, Selection};
use crate::workspace::Workspace;

const WORKERS: usize = 4;

/// Whether each artefact of a case was equal.
pub(crate) type Verdicts = BTreeMap<&'static str, bool>;

/// A comparison with upstream that runs on every scheduler case.
pub(crate) struct Comparison {
    /// The name of its command and tier. Its ratchet file is `crates/test/xtask/NAME.txt`.
    pub(crate) name: &'static str,
    /// What is compared for each case.
    pub(crate) artefacts: &'static [&'static str],
    /// The default run compares one case in this many, and `--long` compares all of them.
    pub(crate) sample: usize,
    /// Compares one case. The arguments are the path of `pcmk-tools`, the directory of the cases,
    /// the case's name, and a number that is unique to the worker thread.
    pub(crate) compare_case: fn(&Path, &Path, &str, usize) -> Verdicts,
}

impl Comparison {
    /// The command `[--update] [--failed] [CASE ...]`.
    ///
    /// # Errors
    /// When the cases are missing, the build fails, or a case violates the ratchet.
    pub(crate) fn run(&self, workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
        let (mut update, mut failed, mut wanted) = (false, false, Vec::new());
        for arg in args {
            match arg.as_str() {
                "--update" => update = true,
                "--failed" => failed = true,
                name if !name.starts_with('-') => wanted.push(name.to_owned()),
                _ => {
                    let options = "[--update] [--failed] [CASE ...]";
                    return Err(Failure(format!("usage: cargo xtask {} {options}", self.name)));
                }
            }
        }
        let present = cases::names(&cases::directory(workspace)?)?;
        if let Some(unknown) = wanted.iter().find(|name| !present.contains(name)) {
            return Err(Failure(format!("unknown case {unknown:?}")));
        }
        let ratchet = Ratchet::read(&self.ratchet_path(workspace))?;
        run_program(workspace.cargo().args(["build", "--locked", "--package", "pcmk-tools"]))?;
        let found = self.compare(workspace, if wanted.is_empty() { &present } else { &wanted })?;
        self.print_table(&found, failed || !wanted.is_empty());
        if update {
            return Ok(std::fs::write(self.ratchet_path(workspace), ratchet.updated(&found))?);
        }
        let mut results = Results::default();
        let listed = ratchet.cases().filter(|case| wanted.is_empty() || wanted.contains(case));
        self.record(&ratchet, listed, &found, &mut results);
        if results.totals().failed == 0 { Ok(()) } else { Err(Failure::already_reported()) }
    }

    /// The tier of `cargo xtask test`, in which each listed case is a test.
    ///
    /// # Errors
    /// When the ratchet file or the cases cannot be read.
    pub(crate) fn tier(
        &self,
        workspace: &Workspace,
        selection: &Selection,
        results: &mut Results,
    ) -> Result<(), Failure> {
        let ratchet = Ratchet::read(&self.ratchet_path(workspace))?;
        let all: Vec<String> = ratchet.cases().cloned().collect();
        let sample: Vec<String> = all.iter().step_by(self.sample).cloned().collect();
        let long = format!("long: runs each tool thousands of times, and {NEEDS_CASES}");
        let name =
            |cases: &[String]| format!("{} {} of {} cases", self.name, cases.len(), all.len());
        let wanted = if selection.should_run(&name(&sample), Some(NEEDS_CASES), results) {
            sample.as_slice()
        } else {
            &[]
        };
        let is_all = self.sample > 1 && selection.should_run(&name(&all), Some(&long), results);
        let wanted = if is_all { &all } else { wanted };
        if !wanted.is_empty() {
            let found = self.compare(workspace, wanted)?;
            self.print_table(&found, true);
            self.record(&ratchet, wanted.iter(), &found, results);
            let reason =
                format!("not listed in {0}.txt; see `cargo xtask {0} --failed`", self.name);
            for case in cases::names(&cases::directory(workspace)?)? {
                if !all.contains(&case) {
                    results.skip(&format!("{} {case}", self.name), &reason);
                }
            }
        }
        Ok(())
    }

    fn ratchet_path(&self, workspace: &Workspace) -> std::path::PathBuf {
        workspace.root.join(format!("crates/test/xtask/{}.txt", self.name))
    }

    /// Compares the wanted cases in parallel and returns their differences. Missing cases are
    /// omitted.
    fn compare(
        &self,
        workspace: &Workspace,
        wanted: &[String],
    ) -> Result<BTreeMap<String, Differences>, Failure> {
        let tools = Profile::Dev.directory(workspace).join("pcmk-tools");
        let directory = cases::directory(workspace)?;
        let mut names = cases::names(&directory)?;
        names.retain(|name| wanted.contains(name));
        let next = AtomicUsize::new(0);
        let work = |worker: usize| {
            let claimed = std::iter::from_fn(|| names.get(next.fetch_add(1, Ordering::Relaxed)));
            let compare = |case: &String| {
                let verdicts = (self.compare_case)(&tools, &directory, case, worker);
                let differs = |name: &&str| verdicts.get(name) != Some(&true);
                (case.clone(), self.artefacts.iter().copied().filter(differs).collect())
            };
            claimed.map(compare).collect::<Vec<_>>()
        };
        std::thread::scope(|scope| {
            let workers: Vec<_> = (0..WORKERS).map(|n| scope.spawn(move || work(n))).collect();
            let mut found = BTreeMap::new();
            for worker in workers {
                found.extend(worker.join().map_err(|_| Failure::new("a comparison panicked"))?);
            }
            Ok(found)
        })
    }

    fn record<'a>(
        &self,
        ratchet: &Ratchet,
        listed: impl Iterator<Item = &'a String>,
        found: &BTreeMap<String, Differences>,
        results: &mut Results,
    ) {
        for case in listed {
            let differences = found.get(case).ok_or_else(|| Failure::new("its input is missing"));
            let result = differences.and_then(|differences| ratchet.check(case, differences));
            results.record(&format!("{} {case}", self.name), result);
        }
    }

    fn print_table(&self, found: &BTreeMap<String, Differences>, with_cases: bool) {
        for (case, differences) in found.iter().filter(|(_, d)| with_cases && !d.is_empty()) {
            println!("{case}: {}", Vec::from_iter(differences.iter().copied()).join(" "));
        }
        let row = |name: &str, equal: usize| println!("{name:<20} {equal:>4} of {}", found.len());
        row("all", found.values().filter(|differences| differences.is_empty()).count());
        for name in self.artefacts {
            row(name, found.values().filter(|differences| !differences.contains(name)).count());
        }
    }
}
