//! Recorded cases of the scheduler, and how many of them must be equal at least.
//!
//! The cases are no part of the project: they lie in `../shared/reference/scheduler`, or where
//! `SYSTOLE_SCHEDULER_CASES` says. Each is judged by several names; a file of the repository
//! says for each name how many cases were equal, and fewer are a failure.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::run::Failure;
use crate::test::report::Totals;
use crate::workspace::Workspace;

const CASES: &str = "SYSTOLE_SCHEDULER_CASES";
/// Where the cases lie when nothing else is said, from the root folder.
const BESIDE: &str = "../shared/reference/scheduler";
/// Our tools, in the folder of builds.
const TOOLS: &str = "release/pcmk-tools";
const WORKERS: usize = 4;

/// What was equal of one case, by name.
pub(crate) type Verdicts = BTreeMap<&'static str, bool>;

/// How many cases are equal, by name, and the verdicts on each.
type Judged = (BTreeMap<&'static str, usize>, BTreeMap<String, Verdicts>);

/// What judges all cases.
pub(crate) struct Judge {
    /// How its command is called.
    pub(crate) usage: &'static str,
    /// The file that says how many must be equal, from the root folder.
    pub(crate) ratchet: &'static str,
    /// What is judged of each case.
    pub(crate) names: &'static [&'static str],
    /// Judges a case: our tools, the folder of the cases, the case, a number that no other
    /// worker has.
    pub(crate) judge: fn(&Path, &Path, &str, usize) -> Verdicts,
}

impl Judge {
    /// The command `[--update] [--failed] [CASE ...]`.
    ///
    /// # Errors
    /// No cases, no build, or fewer equal than there must be.
    pub(crate) fn run(&self, workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
        let (mut update, mut failed, mut wanted) = (false, false, Vec::new());
        for arg in args {
            match arg.as_str() {
                "--update" => update = true,
                "--failed" => failed = true,
                name if !name.starts_with('-') => wanted.push(name.to_owned()),
                _ => return Err(Failure::new(self.usage)),
            }
        }
        let (counts, results) = self.judge_cases(workspace, &build(workspace)?, &wanted)?;
        print!("{}", table(&counts, &results, failed || !wanted.is_empty()));
        if !wanted.is_empty() {
            return Ok(());
        }
        let path = workspace.root.join(self.ratchet);
        if update {
            return std::fs::write(&path, self.ratchet_text(&counts))
                .map_err(|why| Failure::new(format!("{}: {why}", self.ratchet)));
        }
        compare(&counts, &std::fs::read_to_string(&path).unwrap_or_default())
    }

    /// The tier of `cargo xtask test`: each name is a test, which passes when not fewer cases
    /// than before are equal in it.
    ///
    /// # Errors
    /// No cases, or no build.
    pub(crate) fn tier(&self, workspace: &Workspace) -> Result<Totals, Failure> {
        // Alone the tools would be built a second time, with fewer features of their libraries.
        crate::dist::build(workspace, &["--release"])?;
        let (counts, results) =
            self.judge_cases(workspace, &workspace.target().join(TOOLS), &[])?;
        print!("{}", table(&counts, &results, true));
        let ratchet = std::fs::read_to_string(workspace.root.join(self.ratchet));
        let ratchet = ratchet.unwrap_or_default();
        let mut totals = Totals::default();
        for name in counts.keys() {
            let least = ratchet
                .lines()
                .filter(|line| line.split_once(' ').is_some_and(|(of, _)| of == *name));
            let verdict = compare(&counts, &least.collect::<String>());
            if let Err(failure) = &verdict {
                println!("    FAILED: {failure}");
            }
            totals += Totals::of(verdict.is_ok());
        }
        Ok(totals)
    }

    fn judge_cases(
        &self,
        workspace: &Workspace,
        tools: &Path,
        wanted: &[String],
    ) -> Result<Judged, Failure> {
        let folder = folder(workspace)?;
        let cases = cases(&folder, wanted)?;
        let results = self.judge_all(tools, &folder, &cases);
        Ok((self.counts(&results), results))
    }

    fn judge_all(
        &self,
        tools: &Path,
        folder: &Path,
        cases: &[String],
    ) -> BTreeMap<String, Verdicts> {
        let next = AtomicUsize::new(0);
        let results = Mutex::new(BTreeMap::new());
        std::thread::scope(|scope| {
            for worker in 0..WORKERS {
                let (next, results) = (&next, &results);
                scope.spawn(move || {
                    while let Some(case) = cases.get(next.fetch_add(1, Ordering::Relaxed)) {
                        let verdicts = (self.judge)(tools, folder, case, worker);
                        let mut results =
                            results.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
                        results.insert(case.clone(), verdicts);
                    }
                });
            }
        });
        results.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    fn counts(&self, results: &BTreeMap<String, Verdicts>) -> BTreeMap<&'static str, usize> {
        let equal = |name: &str| results.values().filter(|verdicts| verdicts[name]).count();
        let mut counts: BTreeMap<_, _> =
            self.names.iter().map(|name| (*name, equal(name))).collect();
        let whole = results.values().filter(|verdicts| verdicts.values().all(|equal| *equal));
        counts.insert("all", whole.count());
        counts
    }

    fn ratchet_text(&self, counts: &BTreeMap<&str, usize>) -> String {
        let command =
            self.usage.trim_start_matches("usage: ").split(" [").next().unwrap_or_default();
        let mut text =
            format!("# How many recorded cases are equal at least; `{command} --update`.\n");
        for (artefact, equal) in counts {
            let _ = writeln!(text, "{artefact} {equal}");
        }
        text
    }
}

/// The folder of the cases.
fn folder(workspace: &Workspace) -> Result<PathBuf, Failure> {
    let said = std::env::var_os(CASES).map(PathBuf::from);
    let folder = said.unwrap_or_else(|| workspace.root.join(BESIDE));
    if folder.join("xml").is_dir() {
        return Ok(folder);
    }
    Err(Failure::new(format!(
        "there are no recorded cases of the scheduler in {}: {CASES} names the folder that has them",
        folder.display()
    )))
}

fn build(workspace: &Workspace) -> Result<PathBuf, Failure> {
    let mut cargo = workspace.cargo();
    cargo.args(["build", "--locked", "--release", "--package", "pcmk-tools"]);
    crate::run::run(&mut cargo)?;
    Ok(workspace.target().join(TOOLS))
}

fn cases(folder: &Path, wanted: &[String]) -> Result<Vec<String>, Failure> {
    let listed = std::fs::read_dir(folder.join("xml"))
        .map_err(|why| Failure::new(format!("{}: {why}", folder.display())))?;
    let names = listed.flatten().filter_map(|entry| {
        let name = entry.file_name().into_string().ok()?;
        name.strip_suffix(".xml").map(str::to_owned)
    });
    let mut names: Vec<String> =
        names.filter(|name| wanted.is_empty() || wanted.contains(name)).collect();
    names.sort();
    Ok(names)
}

fn table(
    counts: &BTreeMap<&str, usize>,
    results: &BTreeMap<String, Verdicts>,
    with_failed: bool,
) -> String {
    let mut text = String::new();
    for (case, verdicts) in results.iter().filter(|_| with_failed) {
        let differs = verdicts.iter().filter(|(_, equal)| !**equal).map(|(name, _)| *name);
        let differs: Vec<&str> = differs.collect();
        if !differs.is_empty() {
            let _ = writeln!(text, "{case}: {}", differs.join(" "));
        }
    }
    for (artefact, equal) in counts {
        let _ = writeln!(text, "{artefact:<20} {equal:>4} of {}", results.len());
    }
    text
}

fn compare(counts: &BTreeMap<&str, usize>, ratchet: &str) -> Result<(), Failure> {
    let fewer = ratchet.lines().filter_map(|line| {
        let (artefact, least) = line.split_once(' ')?;
        let least: usize = least.parse().ok()?;
        let equal = counts.get(artefact).copied()?;
        (equal < least).then(|| format!("{artefact}: {equal}, and must be {least}"))
    });
    let fewer: Vec<String> = fewer.collect();
    if fewer.is_empty() { Ok(()) } else { Err(Failure::new(fewer.join("\n"))) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fewer_than_before_is_a_failure() {
        let counts = BTreeMap::from([("graph", 7)]);
        assert!(compare(&counts, "# text\ngraph 7\n").is_ok());
        assert!(compare(&counts, "graph 8\n").is_err());
    }
}
