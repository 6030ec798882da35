//! Runs the same commands with Debian's tools and Systole's on one live cluster. Compares their
//! output, exit status, and effects on the configuration and node attributes.
//!
//! `tests/live/lines.txt` has the command lines. `LIVE_LINES=crm_ticket` selects the lines that
//! contain that text.

use lab::Kind;
use lab::layout::MachineLock;

use crate::site::{CommandResult, PATH, TIMEOUT, ToolCluster, difference};
use crate::support::{matrix, require, wait_for};

const CONFIGURATION: &str = include_str!("../live/site.xml");
const LINES: &str = include_str!("../live/lines.txt");

impl ToolCluster {
    /// Waits until the cluster is idle, and returns the configuration and transient attributes.
    fn state(&self) -> String {
        self.wait_until_idle();
        // An empty attribute set remains after its last attribute is deleted, so it is ignored.
        let attributes = "cibadmin -Q -A //transient_attributes | sort | grep -v '<instance.*/>'";
        self.run_ok(&format!("cibadmin -Q -o configuration; {attributes}"))
    }

    /// Runs a command that changes the cluster, and then restores the state `before`.
    fn change(&self, path: &str, line: &str, undo: Option<&str>, before: &str) -> CommandResult {
        let [status, stdout, stderr] = self.run(path, line);
        let after = self.state();
        if let Some(undo) = undo {
            self.run_ok(undo);
        }
        self.run_ok("cibadmin -R -o configuration -x /tmp/before.xml");
        wait_for(&format!("the way back from {line}"), TIMEOUT, || self.state() == before);
        [status, stdout, stderr, after]
    }
}

/// Starts three nodes on this mix, with the configuration that the command lines expect.
fn start_cluster(mix: &str) -> ToolCluster {
    let cluster = ToolCluster::start(mix);
    std::fs::write(cluster.lab.dir().share().join("site.xml"), CONFIGURATION).unwrap();
    cluster.run_ok(&format!("cibadmin -M -c -x {}/site.xml", lab::NODE_SHARE));
    cluster
}

/// The lines are split among this many tests, because each line that changes something waits
/// several times for its cluster to settle.
const SHARDS: usize = 6;

matrix! {
    run compare_shard;
    mixes { on_upstream_daemons: "reference", on_our_daemons: "ours,all:tools=reference", }
    files { shard_0: 0, shard_1: 1, shard_2: 2, shard_3: 3, shard_4: 4, shard_5: 5, }
}

fn compare_shard(shard: usize, mix: &str) {
    require(Kind::Light);
    let _machine = MachineLock::acquire().unwrap();
    let only = std::env::var("LIVE_LINES").unwrap_or_default();
    let is_selected =
        |line: &&str| !line.is_empty() && !line.starts_with('#') && line.contains(&only);
    let cluster = start_cluster(mix);
    let before = cluster.state();
    cluster.run_ok("cibadmin -Q -o configuration >/tmp/before.xml");
    let lines = LINES.lines().filter(is_selected).skip(shard).step_by(SHARDS);
    let found: Vec<String> = lines.filter_map(|line| compare(&cluster, line, &before)).collect();
    assert!(found.is_empty(), "{} lines differ\n{}", found.len(), found.join("\n\n"));
}

/// Runs a line with Debian's tools and then with Systole's, and describes any difference. A line
/// that changes the cluster has the form `+ COMMAND [< UNDO]`.
fn compare(cluster: &ToolCluster, line: &str, before: &str) -> Option<String> {
    let Some(change) = line.strip_prefix("+ ") else {
        return difference(line, &cluster.run(PATH, line), &cluster.run(&cluster.ours, line));
    };
    let (change, undo) = change.split_once(" < ").unwrap_or((change, ""));
    let undo = Some(undo).filter(|undo| !undo.is_empty());
    let run_with = |path: &str| cluster.change(path, change, undo, before);
    difference(line, &run_with(PATH), &run_with(&cluster.ours))
}

/// Commands, each with the daemon that is killed before it can reply.
const UNANSWERED: &[(&str, &str)] = &[
    ("pacemaker-controld", "crm_node -l"),
    ("pacemaker-controld", "crm_node -n"),
    ("pacemaker-controld", "crmadmin -S n1"),
    ("pacemaker-controld", "crm_resource --refresh"),
    ("pacemaker-controld", "crm_resource -F -r app -N n1"),
    ("pacemaker-based", "cibadmin -Q"),
    ("pacemaker-based", "cibadmin -B"),
    ("pacemaker-based", "crm_mon -1"),
    ("pacemaker-based", "crm_resource -l"),
    ("pacemaker-based", "crm_attribute -n cluster-name -G"),
    ("pacemaker-based", "crm_ticket -l"),
    ("pacemaker-based", "crm_verify -L"),
    ("pacemaker-attrd", "attrd_updater -Q -n a"),
    ("pacemaker-attrd", "attrd_updater -n a -U 1"),
    ("pacemaker-attrd", "crm_attribute -l reboot -N n1 -n a -v 1"),
    ("pacemaker-fenced", "stonith_admin -L"),
    ("pacemaker-fenced", "stonith_admin -H n1"),
];

/// The tool must connect within the second before the daemon is killed.
#[test]
fn tools_report_a_lost_daemon_and_exit() {
    // Systole's daemons are used because Debian's exit when another one dies.
    require(Kind::Light);
    let _machine = MachineLock::acquire().unwrap();
    let cluster = start_cluster("ours,all:tools=reference");
    cluster.run_ok("crm_attribute --name stonith-enabled --update false");
    let run_unanswered = |path: &str, daemon: &str, line: &str| {
        cluster.wait_until_online();
        let freeze =
            format!("p=$(pidof {daemon} | tr ' ' '\\n' | sort -n | head -1); kill -STOP $p");
        let end = "{ sleep 1; kill -9 $p; } >/dev/null 2>&1 &";
        cluster.run(path, &format!("{freeze}; {end} timeout 20 {line}"))
    };
    let mut found = Vec::new();
    for (daemon, line) in UNANSWERED {
        let (mut theirs, ours) =
            (run_unanswered(PATH, daemon, line), run_unanswered(&cluster.ours, daemon, line));
        if line.starts_with("crm_mon ") && theirs[0] == "Some(0)" {
            // Upstream exits with 0 although it could not read the CIB.
            assert_ne!(ours[0], "Some(0)", "{line} succeeds without {daemon}");
            theirs[0].clone_from(&ours[0]);
        }
        found.extend(difference(&format!("{line} without {daemon}"), &theirs, &ours));
        assert_ne!(ours[0], "Some(124)", "{line} hangs without {daemon}");
    }
    assert!(found.is_empty(), "{} lines differ\n{}", found.len(), found.join("\n\n"));
}
