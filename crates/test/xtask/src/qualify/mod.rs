//! `cargo xtask qualify`: runs everything that a release must pass, in parts, and records each
//! result in the repository. `docs/QUALIFICATION.md` describes the rules.

mod parts;
mod product;
mod records;
mod status;

use std::fs::{self, File, TryLockError};
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use crate::fuzz::{self, targets};
use crate::run::{Failure, capture, run as run_program, take_flag};
use crate::workspace::Workspace;
use parts::Part;
use product::Checkout;
use records::RunRecord;
use status::PartStatus;

pub(crate) const ARGUMENTS: &str = "[--status | --list] [PART | PREFIX* ...]";

/// Patterns of the environment variables that make tests do less. Parts run without them.
const TEST_SETTINGS: &[&str] = &[
    "_SEED",
    "COURSE_CHAPTERS",
    "CRM_RULE_",
    "CRM_SIMULATE_",
    "ISO8601_",
    "LIVE_LINES",
    "ROUTINE_",
    "SOAK_",
    "UPDATE_TALKS",
    "WHOLE_",
];

/// Runs the selected parts and prints their status. A part that has passed runs again only if it is
/// named in full.
///
/// # Errors
/// Unless all selected parts have passed on the current product code.
pub(crate) fn run(workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
    let mut names = args.to_vec();
    let (only_status, list) = (take_flag(&mut names, "--status"), take_flag(&mut names, "--list"));
    let checkout = Checkout::read(workspace)?;
    let mut parts = parts::all(checkout.fingerprint, &targets::read(&workspace.root)?);
    if let Some(name) = names.iter().find(|name| parts.iter().all(|part| !part.matches(name))) {
        return Err(Failure(format!("unknown part {name:?}; --list shows the parts")));
    }
    parts.retain(|part| names.is_empty() || names.iter().any(|name| part.matches(name)));
    if list {
        for part in &parts {
            println!("{:<24} {}", part.name, part.command_line());
        }
        return Ok(());
    }
    if !only_status {
        run_parts(workspace, &parts, checkout.fingerprint, &names)?;
    }
    print_status(workspace, &parts, &checkout)
}

fn run_parts(
    workspace: &Workspace,
    parts: &[Part],
    fingerprint: u64,
    names: &[String],
) -> Result<(), Failure> {
    let mut pending = Vec::new();
    for part in parts {
        let runs = records::read(&workspace.root, &part.name)?;
        let known_runs = runs.len();
        if names.contains(&part.name) || !PartStatus::new(part, fingerprint, runs).has_passed() {
            pending.push((part, known_runs));
        }
    }
    while !pending.is_empty() {
        let locks: Vec<&str> = pending.iter().map(|(part, _)| part.lock.as_str()).collect();
        let (index, _lock) = lock_any(&workspace.target().join("qualify"), &locks)?;
        let (part, known_runs) = pending.remove(index);
        // Another invocation may have run the part meanwhile, and its failure is not retried.
        if records::read(&workspace.root, &part.name)?.len() == known_runs {
            run_part(workspace, part, fingerprint)?;
        }
    }
    Ok(())
}

/// Takes the first free lock, or else waits for the first one. Returns its index.
fn lock_any(directory: &Path, names: &[&str]) -> Result<(usize, File), Failure> {
    fs::create_dir_all(directory)?;
    let open = |name: &str| File::create(directory.join(format!("{name}.lock")));
    for (index, name) in names.iter().enumerate() {
        let file = open(name)?;
        match file.try_lock() {
            Ok(()) => return Ok((index, file)),
            Err(TryLockError::WouldBlock) => {}
            Err(TryLockError::Error(error)) => return Err(error.into()),
        }
    }
    println!("qualify: waiting for another invocation, which runs {}", names[0]);
    let file = open(names[0])?;
    file.lock()?;
    Ok((0, file))
}

/// Runs a part and records whether it passed. It is an error only if nothing can be recorded.
fn run_part(workspace: &Workspace, part: &Part, fingerprint: u64) -> Result<(), Failure> {
    let checkout = unchanged_checkout(workspace, fingerprint)?;
    if let Some(path) = checkout.uncommitted.first() {
        return Err(Failure(format!("{path} is not committed; only a clean tree is qualified")));
    }
    println!("\n##### {}: {}", part.name, part.command_line());
    let summary = part.fuzz_target().map(|target| fuzz::summary_path(workspace, target));
    // If the driver does not build, an earlier run's measurements must not be recorded.
    summary.iter().filter(|path| path.exists()).try_for_each(fs::remove_file)?;
    let (machine, start) = (machine()?, Instant::now());
    let result = part.commands.iter().try_for_each(|args| run_program(&mut xtask(workspace, args)));
    if let Err(failure) = &result {
        println!("{failure}");
    }
    unchanged_checkout(workspace, fingerprint)?;
    let summary = summary.filter(|path| path.exists()).map(fs::read_to_string).transpose()?;
    let record = RunRecord {
        part: part.name.clone(),
        passed: result.is_ok(),
        commit: checkout.commit,
        fingerprint,
        date: capture(Command::new("date").args(["-u", "+%FT%TZ"]))?.trim().to_owned(),
        seconds: start.elapsed().as_secs(),
        command_line: part.command_line(),
        machine,
        measurements: summary.map(|text| text.trim().to_owned()),
    };
    println!("##### {record}\n");
    records::append(&workspace.root, &record)
}

fn unchanged_checkout(workspace: &Workspace, fingerprint: u64) -> Result<Checkout, Failure> {
    let checkout = Checkout::read(workspace)?;
    if checkout.has_product(fingerprint) {
        return Ok(checkout);
    }
    Err(Failure::new("the product code has changed, so no result is recorded; commit and rerun"))
}

fn xtask(workspace: &Workspace, args: &str) -> Command {
    let mut cargo = workspace.cargo();
    cargo.arg("xtask").args(args.split(' '));
    for (name, _) in std::env::vars_os() {
        if TEST_SETTINGS.iter().any(|pattern| name.to_string_lossy().contains(pattern)) {
            cargo.env_remove(name);
        }
    }
    cargo
}

/// Describes the hardware. The results are published, so they do not name the host.
fn machine() -> Result<String, Failure> {
    let cpuinfo = fs::read_to_string("/proc/cpuinfo")?;
    let model = cpuinfo.lines().find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    let model = model.map_or(std::env::consts::ARCH, |(_, model)| model.trim());
    Ok(format!("{} cores, {model}", std::thread::available_parallelism()?))
}

fn print_status(workspace: &Workspace, parts: &[Part], checkout: &Checkout) -> Result<(), Failure> {
    let Checkout { commit, fingerprint, .. } = checkout;
    println!("{}", PartStatus::heading());
    let (mut passed, total) = (0, parts.len());
    let mut measurements = Vec::<String>::new();
    for part in parts {
        let runs = records::read(&workspace.root, &part.name)?;
        let status = PartStatus::new(part, *fingerprint, runs);
        passed += usize::from(status.has_passed());
        println!("{}", status.row());
        measurements.extend(status.measurements());
    }
    if !measurements.is_empty() {
        println!("\n{}", measurements.join("\n"));
    }
    println!(
        "\n{passed} of {total} parts passed on the product code of {commit} ({fingerprint:016x})"
    );
    if !checkout.has_product(*fingerprint) {
        return Err(Failure::new("the results do not cover the uncommitted product code"));
    }
    if passed == total { Ok(()) } else { Err(Failure::already_reported()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_invocation_takes_the_next_free_part() {
        let directory = tempfile::tempdir().unwrap();
        let take = || lock_any(directory.path(), &["tests", "tests", "fuzz-xml"]).unwrap();
        let (first, second) = (take(), take());
        assert_eq!((first.0, second.0), (0, 2));
    }
}
