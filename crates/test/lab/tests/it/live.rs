//! Debian's tools and ours are asked the same in one running cluster: what they print,
//! their statuses, and what they make of the configuration and of nodes' attributes.
//!
//! `tests/live/lines.txt` has the command lines. `LIVE_LINES=crm_ticket` selects the lines that
//! contain that text.

use lab::Kind;
use lab::layout::MachineLock;

use crate::site::{Did, PATH, PATIENCE, Site, difference};
use crate::support::{matrix, require, wait_for};

const SITE: &str = include_str!("../live/site.xml");
const LINES: &str = include_str!("../live/lines.txt");

impl Site {
    /// What tools can change, when all that follows has happened.
    fn state(&self) -> String {
        self.rest();
        // A set of attributes stays when its last one is gone.
        let attributes = "cibadmin -Q -A //transient_attributes | sort | grep -v '<instance.*/>'";
        self.print(&format!("cibadmin -Q -o configuration; {attributes}"))
    }

    /// Runs a line that changes something, and takes it back.
    fn change(&self, path: &str, line: &str, back: Option<&str>, before: &str) -> Did {
        let [status, printed, said] = self.run(path, line);
        let after = self.state();
        if let Some(back) = back {
            self.print(back);
        }
        self.print("cibadmin -R -o configuration -x /tmp/before.xml");
        wait_for(&format!("the way back from {line}"), PATIENCE, || self.state() == before);
        [status, printed, said, after]
    }
}

/// A running cluster of three nodes with these daemons, and the configuration of the lines.
fn site(mix: &str) -> Site {
    let site = Site::start(mix);
    std::fs::write(site.lab.dir().share().join("site.xml"), SITE).unwrap();
    site.print(&format!("cibadmin -M -c -x {}/site.xml", lab::NODE_SHARE));
    site
}

/// The lines are split among this many tests, because each line that changes something waits
/// several times for its cluster to settle.
const SHARDS: usize = 6;

matrix! {
    run tools_of_both_say_and_do_the_same;
    mixes { on_upstream_daemons: "reference", on_our_daemons: "ours,all:tools=reference", }
    files { shard_0: 0, shard_1: 1, shard_2: 2, shard_3: 3, shard_4: 4, shard_5: 5, }
}

fn tools_of_both_say_and_do_the_same(shard: usize, mix: &str) {
    require(Kind::Light);
    let _machine = MachineLock::acquire().unwrap();
    let only = std::env::var("LIVE_LINES").unwrap_or_default();
    let is_asked = |line: &&str| !line.is_empty() && !line.starts_with('#') && line.contains(&only);
    let site = site(mix);
    let before = site.state();
    site.print("cibadmin -Q -o configuration >/tmp/before.xml");
    let lines = LINES.lines().filter(is_asked).skip(shard).step_by(SHARDS);
    let found: Vec<String> = lines.filter_map(|line| compare(&site, line, &before)).collect();
    assert!(found.is_empty(), "{} lines differ\n{}", found.len(), found.join("\n\n"));
}

/// Runs a line with Debian's tools and then with ours, and returns how they differ.
fn compare(site: &Site, line: &str, before: &str) -> Option<String> {
    let Some(change) = line.strip_prefix("+ ") else {
        return difference(line, &site.run(PATH, line), &site.run(&site.ours, line));
    };
    let (change, back) = change.split_once(" < ").unwrap_or((change, ""));
    let back = Some(back).filter(|back| !back.is_empty());
    let did = |path: &str| site.change(path, change, back, before);
    difference(line, &did(PATH), &did(&site.ours))
}

/// Questions, and the daemon that dies before it can answer.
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
fn tools_whose_daemon_vanishes_say_so_and_end() {
    // Debian's daemons take each other along.
    require(Kind::Light);
    let _machine = MachineLock::acquire().unwrap();
    let site = site("ours,all:tools=reference");
    site.print("crm_attribute --name stonith-enabled --update false");
    let ask = |path: &str, daemon: &str, line: &str| {
        site.wait_until_online();
        let freeze =
            format!("p=$(pidof {daemon} | tr ' ' '\\n' | sort -n | head -1); kill -STOP $p");
        let end = "{ sleep 1; kill -9 $p; } >/dev/null 2>&1 &";
        site.run(path, &format!("{freeze}; {end} timeout 20 {line}"))
    };
    let mut found = Vec::new();
    for (daemon, line) in UNANSWERED {
        let (mut theirs, ours) = (ask(PATH, daemon, line), ask(&site.ours, daemon, line));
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
