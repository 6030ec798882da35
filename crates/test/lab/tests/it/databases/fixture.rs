//! A lab with power fencing, on which a database is installed.

use std::fmt::Debug;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use lab::layout::MachineLock;
use lab::{Lab, Mix, NODE_SHARE, Spec};

use crate::support::{light, tree};

pub(super) const NODES: [u32; 3] = [1, 2, 3];

/// The limit of every command and wait. It exceeds the timeouts of the resource operations.
pub(super) const TIMEOUT: Duration = Duration::from_secs(180);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A running lab. If a test fails, it saves the logs and scheduler inputs of all nodes.
pub(crate) struct DatabaseLab {
    lab: Lab,
    evidence: PathBuf,
    _machine: MachineLock,
}

impl DatabaseLab {
    /// Boots three nodes and installs the database. Nothing is started.
    pub(super) fn boot(database: &str) -> Self {
        let lab = Self::boot_empty(database, Spec::new(3));
        lab.install(database);
        lab
    }

    /// Boots nodes with Systole and without a database. The saved logs are named after `test`.
    pub(crate) fn boot_empty(test: &str, mut spec: Spec) -> Self {
        spec.mix = Mix::parse("ours").unwrap();
        spec.dist = Some(tree());
        // Corosync's default. The lab's shorter timeout does not suit nodes that run databases.
        spec.corosync.push(("totem.token".into(), "3000".into()));
        let (lab, machine) = light(spec);
        let files = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/databases");
        let copy = lab.dir().share().join("databases");
        assert!(Command::new("cp").arg("-aT").arg(files).arg(copy).status().unwrap().success());

        let directory = format!("{test}-{}", lab.dir().name());
        let evidence = Path::new(env!("CARGO_TARGET_TMPDIR")).join(directory);
        DatabaseLab { lab, evidence, _machine: machine }
    }

    /// Creates the database on n1, and copies it to the other cluster nodes.
    pub(crate) fn install(&self, database: &str) {
        for &node in &self.lab.spec().members {
            self.run_script(node, database, if node == 1 { "create" } else { "copy" });
        }
    }

    pub(crate) fn inner(&self) -> &Lab {
        &self.lab
    }

    #[track_caller]
    pub(crate) fn order(&self, words: &[&str]) {
        self.lab.request(words).unwrap();
    }

    /// Starts the cluster software, but does not enable it at boot. A fenced node therefore stays
    /// out of the cluster until its database has been repaired.
    pub(crate) fn start_cluster(&self, nodes: &[u32]) {
        self.lab.start_stack(nodes).unwrap();
        for node in nodes {
            self.ok(*node, &format!("rm {NODE_SHARE}/autostart/n{node}"));
        }
    }

    /// Adds the resources and constraints of an XML file in `tests/databases`.
    pub(crate) fn configure(&self, name: &str) {
        let xml = format!("sed s/@NETWORK@/{}/ {NODE_SHARE}/databases/{name}.xml", network());
        self.ok(1, &format!("{xml} | cibadmin --modify --allow-create -o configuration -p"));
    }

    /// Runs a script in `tests/databases`.
    pub(super) fn run_script(&self, node: u32, name: &str, action: &str) {
        self.ok(node, &format!("{NODE_SHARE}/databases/{name}.sh {action} {}", network()));
    }

    /// Runs a shell command and returns its trimmed output. The error has its status and stderr.
    pub(crate) fn run(&self, node: u32, command: &str) -> Result<String, String> {
        let seconds = TIMEOUT.as_secs().to_string();
        let output = self.lab.run_in(node, &["timeout", &seconds, "sh", "-c", command])?;
        Ok(output.trim().to_owned())
    }

    /// Runs a shell command that must succeed.
    #[track_caller]
    pub(crate) fn ok(&self, node: u32, command: &str) -> String {
        self.run(node, command).unwrap()
    }

    /// Checks that the agent has made the node eligible for promotion.
    pub(super) fn check_promotion_score(&self, node: u32, lifetime: &str) -> Result<(), String> {
        let query = format!("crm_attribute -N n{node} -n master-db -l {lifetime} --query --quiet");
        match self.run(node, &query)?.parse::<i32>() {
            Ok(1..) => Ok(()),
            score => Err(format!("the promotion score of n{node} is {score:?}")),
        }
    }

    fn save_evidence(&self) -> std::io::Result<()> {
        fs::create_dir_all(&self.evidence)?;
        let share = self.lab.dir().share();
        let observations = self.lab.observations().unwrap_or_default();
        let trace = Vec::from_iter(observations.iter().map(ToString::to_string));
        fs::write(self.evidence.join("trace"), trace.join("\n"))?;
        for node in 1..=self.lab.spec().nodes {
            let files = "log/pacemaker log/corosync log/*.out log/*/lab.log lib/pacemaker \
                         lib/corosync";
            let archive = format!("n{node}.tar");
            // tar reports an error for a log that grows, but still writes the archive.
            let _ = self.run(node, &format!("cd /var && tar -cf {NODE_SHARE}/{archive} {files}"));
            if fs::copy(share.join(&archive), self.evidence.join(&archive)).is_err() {
                fs::copy(self.lab.pacemaker_log(node), self.evidence.join(format!("n{node}.log")))?;
            }
        }
        fs::copy(share.join("acknowledged"), self.evidence.join("acknowledged")).map(drop)
    }
}

impl Drop for DatabaseLab {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", lab::diagnosis::collect(&self.lab));
            eprintln!("saving logs in {}: {:?}", self.evidence.display(), self.save_evidence());
        }
    }
}

/// The first three octets of the nodes' addresses.
pub(super) fn network() -> String {
    format!("10.{}.0", lab::NET)
}

/// Waits until `check` succeeds, and fails with its last error.
#[track_caller]
pub(crate) fn wait_until<T>(mut check: impl FnMut() -> Result<T, String>) -> T {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match check() {
            Ok(value) => return value,
            Err(error) => assert!(Instant::now() < deadline, "after {TIMEOUT:?}: {error}"),
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

pub(crate) fn expect_equal<T: Debug + PartialEq + ?Sized>(
    what: &str,
    found: &T,
    expected: &T,
) -> Result<(), String> {
    if found == expected {
        return Ok(());
    }
    Err(format!("{what}: expected {expected:?}, but found {found:?}"))
}
