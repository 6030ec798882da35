//! The parts of a qualification.

use crate::fuzz::targets::FuzzTarget;
use crate::test::groups;

/// The fresh seeds of each simulated stack of the product. Cheaper stacks get more.
const SEEDS: &[(&str, u64)] = &[
    ("corosync", 1_500),
    ("knet", 1_500),
    ("cib", 1_500),
    ("fencer", 40_000),
    ("whole", 4_000),
    ("whole-ideal", 2_000),
    ("remote", 2_500),
    ("fast-failover", 4_000),
    ("usual-failover", 4_000),
    ("max-pause", 12_000),
    ("generated", 18_000),
    ("incidents", 3_000),
    ("forecasts", 6_000),
];

/// The CPU time of one fuzz part. On two cores, it leaves half an hour to build the driver.
const FUZZ_PART_SECONDS: u64 = 80 * 60;

/// The lock of the parts that share the installation tree, nextest's reports and the lab.
const TESTS_LOCK: &str = "tests";

#[derive(Debug)]
pub(super) struct Part {
    pub(super) name: String,
    /// The arguments of each `cargo xtask` command.
    pub(super) commands: Vec<String>,
    /// Parts with the same lock do not run at the same time in one checkout.
    pub(super) lock: String,
}

impl Part {
    pub(super) fn independent(name: &str, command: String) -> Self {
        Self { name: name.to_owned(), commands: vec![command], lock: name.to_owned() }
    }

    fn tests(name: &str, commands: &[&str]) -> Self {
        let commands = commands.iter().copied().map(str::to_owned).collect();
        Self { name: name.to_owned(), commands, lock: TESTS_LOCK.to_owned() }
    }

    /// The commands on one line, as they are recorded.
    pub(super) fn command_line(&self) -> String {
        self.commands.join("; ")
    }
}

pub(super) fn all(fingerprint: u64, targets: &[FuzzTarget]) -> Vec<Part> {
    let mut parts = vec![Part::tests("default", &["test --strict"])];
    for group in groups::names() {
        parts.push(Part::tests(group, &[&format!("test --strict --group {group}")]));
    }
    parts.extend([
        Part::tests("guest-sbd", &["setup --guests", "lab sbd --mix ours"]),
        Part::tests("guest-dlm", &["setup --guests", "lab dlm --mix all:corosync=ours"]),
        Part::independent("source", "release source target/qualify/source --verify".to_owned()),
    ]);
    parts.extend(simulations(fingerprint));
    parts.extend(fuzzing(targets));
    parts
}

/// The fingerprint selects a block of a million seeds, above those that development uses.
fn simulations(fingerprint: u64) -> Vec<Part> {
    let mut first = (1_000 + fingerprint % 1_000_000) * 1_000_000;
    let mut parts = Vec::new();
    for (stack, count) in SEEDS {
        let command =
            format!("sim --stack {stack} --alone --from {first} --seeds {count} --keep-going");
        parts.push(Part::independent(&format!("sim-{stack}"), command));
        first += count;
    }
    let sweep = format!("sim --stack sweep --from {first} --keep-going");
    parts.push(Part::independent("sim-sweep", sweep));
    parts
}

fn fuzzing(targets: &[FuzzTarget]) -> Vec<Part> {
    let mut batches = Vec::<(u64, Vec<&str>)>::new();
    for target in targets {
        match batches.last_mut() {
            Some((seconds, names)) if *seconds + target.cpu_seconds <= FUZZ_PART_SECONDS => {
                *seconds += target.cpu_seconds;
                names.push(&target.name);
            }
            _ => batches.push((target.cpu_seconds, vec![target.name.as_str()])),
        }
    }
    let parts = batches.iter().enumerate().map(|(index, (_, names))| {
        Part::independent(&format!("fuzz-{}", index + 1), format!("fuzz {}", names.join(" ")))
    });
    parts.collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::fuzz::targets;

    #[test]
    fn names_are_unique_and_include_every_group() {
        let parts = all(u64::MAX, &[]);
        let names: BTreeSet<&str> = parts.iter().map(|part| part.name.as_str()).collect();
        assert_eq!(names.len(), parts.len());
        assert!(groups::names().all(|group| names.contains(group)));
    }

    #[test]
    fn each_product_gets_100_000_seeds_of_its_own() {
        assert_eq!(SEEDS.iter().map(|(_, count)| count).sum::<u64>(), 100_000);
        assert!(simulations(7)[0].command_line().contains("--from 1007000000 "));
        assert!(simulations(7)[SEEDS.len()].command_line().contains("--from 1007100000 "));
        assert!(simulations(8)[0].command_line().contains("--from 1008000000 "));
    }

    #[test]
    fn fuzz_targets_fill_parts_up_to_the_time_limit() {
        let network = ["b", "c", "d", "e", "f"].map(|name| format!("{name} network 1 x\n"));
        let targets = targets::parse(&(network.concat() + "a local 1 x")).unwrap();
        let commands: Vec<String> = fuzzing(&targets).iter().map(Part::command_line).collect();
        assert_eq!(commands, ["fuzz b c d e", "fuzz f a"]);
    }
}
