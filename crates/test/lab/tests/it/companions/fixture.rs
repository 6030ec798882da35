//! A lab whose nodes have Debian's companion packages installed.

use std::fmt::Debug;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use lab::layout::MachineLock;
use lab::{Lab, Mix, NODE_SHARE, Spec};
use sansio::observe::{Event, Node, Observation, Step};

use crate::support::{program, require, tree};

/// The limit of every command and wait.
const TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A running lab. If a test fails, it prints the logs of all nodes.
pub(super) struct CompanionLab {
    lab: Lab,
    _machine: MachineLock,
}

/// Light nodes on the given mix, which journal the calls of the `Dummy` agent.
pub(super) fn spec(nodes: u32, mix: &str) -> Spec {
    let mut spec = Spec::new(nodes);
    spec.mix = Mix::parse(mix).unwrap();
    spec.dist = mix.contains("ours").then(tree);
    // Corosync's default. On a busy machine, upstream's daemons miss the lab's shorter timeout.
    spec.corosync.push(("totem.token".into(), "3000".into()));
    spec.agents.push("ocf:heartbeat:Dummy".into());
    spec
}

/// A node's address.
pub(super) fn address(node: u32) -> String {
    format!("10.{}.0.{node}", lab::NET)
}

impl CompanionLab {
    /// Boots the nodes, installs the packages and starts no daemon.
    pub(super) fn boot(spec: Spec) -> Self {
        require(spec.kind);
        let packages = packages();
        let machine = MachineLock::acquire().unwrap();
        let lab = Lab::start(program(), None, spec).unwrap();
        let scripts = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/companions");
        for (source, name) in [(packages, "packages"), (scripts, "companions")] {
            let copy = lab.dir().share().join(name);
            assert!(
                Command::new("cp").arg("-aT").arg(source).arg(copy).status().unwrap().success()
            );
        }
        let lab = CompanionLab { lab, _machine: machine };
        for node in 1..=lab.lab.spec().nodes {
            lab.ok(node, &format!("{NODE_SHARE}/companions/install.sh {NODE_SHARE}/packages"));
        }
        lab
    }

    #[track_caller]
    pub(super) fn order(&self, words: &[&str]) {
        self.lab.request(words).unwrap();
    }

    /// Runs a shell command. The error has its exit status and its stderr.
    pub(super) fn run(&self, node: u32, command: &str) -> Result<String, String> {
        let seconds = TIMEOUT.as_secs().to_string();
        self.lab.run_in(node, &["timeout", &seconds, "sh", "-c", command])
    }

    /// Runs a shell command that must succeed, and returns its trimmed output.
    #[track_caller]
    pub(super) fn ok(&self, node: u32, command: &str) -> String {
        self.run(node, command).unwrap().trim().to_owned()
    }

    /// Starts a program in the background, with its output in `/var/log/companion-NAME.log`.
    #[track_caller]
    pub(super) fn spawn(&self, node: u32, name: &str, command: &str) {
        let log = format!("/var/log/companion-{name}.log");
        self.ok(node, &format!("setsid --fork {command} >>{log} 2>&1 </dev/null"));
    }

    /// Repeats a shell command until it succeeds.
    #[track_caller]
    pub(super) fn wait(&self, node: u32, command: &str) {
        wait_for_value(&Ok(()), || self.run(node, command).map(drop));
    }

    /// Adds the resources and constraints of an XML file in one update.
    #[track_caller]
    pub(super) fn configure(&self, node: u32, file: &str) {
        self.wait(node, "crm_mon -1 | grep 'partition with quorum'");
        self.ok(node, &format!("cibadmin --modify --allow-create -o configuration -x {file}"));
    }

    /// Every start and stop that an agent began and every fencing, in order, such as
    /// `["start n1", "fence n1", "start n2"]`.
    pub(super) fn history(&self) -> Vec<String> {
        let describe = |seen: Observation| match (seen.event, seen.node) {
            (Event::Start { step: Step::Begin, .. }, Node(node)) => Some(format!("start n{node}")),
            (Event::Stop { step: Step::Begin, .. }, Node(node)) => Some(format!("stop n{node}")),
            (Event::Fenced { target: Node(node), .. }, _) => Some(format!("fence n{node}")),
            _ => None,
        };
        self.lab.observations().unwrap().into_iter().filter_map(describe).collect()
    }

    /// Waits until the [history](Self::history) is exactly this.
    #[track_caller]
    pub(super) fn expect_history(&self, expected: &[&str]) {
        wait_for_value(&expected.join(", "), || self.history().join(", "));
    }

    /// Checks that each daemon is the one that the mix names, and that none was respawned.
    #[track_caller]
    pub(super) fn audit(&self) {
        self.lab.audit().unwrap();
    }
}

impl Drop for CompanionLab {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{:?}\n{}", self.history(), lab::diagnosis::collect(&self.lab));
            for node in 1..=self.lab.spec().nodes {
                let logs = self.run(node, "tail -v -n 40 /var/log/companion-*.log");
                eprintln!("--- companions on n{node}\n{}", logs.unwrap_or_default());
            }
        }
    }
}

/// Waits until `read` returns the expected value, and fails with the last value that it returned.
#[track_caller]
pub(super) fn wait_for_value<T: Debug + PartialEq>(expected: &T, mut read: impl FnMut() -> T) {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let found = read();
        if found == *expected {
            return;
        }
        assert!(Instant::now() < deadline, "expected {expected:#?}\nbut found {found:#?}");
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// The directory into which `cargo xtask setup --long` unpacks the packages.
fn packages() -> PathBuf {
    let cache = std::env::var_os("SYSTOLE_LAB_CACHE");
    let directory = PathBuf::from(cache.unwrap_or("/var/cache/systole".into())).join("companions");
    let remedy = "run \"cargo xtask setup --long\"";
    assert!(directory.is_dir(), "{} is missing: {remedy}", directory.display());
    directory
}
