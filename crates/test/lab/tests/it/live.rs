//! Debian's tools and ours are asked the same in one running cluster: what they print,
//! their statuses, and what they make of the configuration and of nodes' attributes.
//!
//! `tests/live/lines.txt` has the command lines. Those that change nothing are compared
//! in any run; the others only by hand, as the cluster has to come to rest after each
//! (`LIVE_LINES=crm_ticket` has those alone in which that stands).

use std::sync::Mutex;

use lab::Kind;
use lab::layout::MachineLock;

use crate::site::{Did, PATH, PATIENCE, Site, difference};
use crate::support::{long, require, wait_for};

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

/// Clusters among which lines that change something are dealt: they wait for theirs to
/// come to rest much longer than they work.
const CLUSTERS: usize = 4;

/// Asks both on these daemons; the lines in which they differ.
fn differences(mix: &str, changes: bool) -> Vec<String> {
    require(Kind::Light);
    let _machine = MachineLock::acquire().unwrap();
    let only = std::env::var("LIVE_LINES").unwrap_or_default();
    let is_asked = |line: &&str| {
        let is_line = !line.is_empty() && !line.starts_with('#');
        is_line && line.contains(&only) && (changes || !line.starts_with("+ "))
    };
    let lines: Mutex<Vec<&str>> = Mutex::new(LINES.lines().filter(is_asked).rev().collect());
    let next = || lines.lock().unwrap().pop();
    std::thread::scope(|scope| {
        let clusters = if changes { CLUSTERS } else { 1 };
        let ask = || differences_of(&site(mix), next);
        let clusters: Vec<_> = (0..clusters).map(|_| scope.spawn(ask)).collect();
        clusters.into_iter().flat_map(|cluster| cluster.join().unwrap()).collect()
    })
}

/// Asks both in this cluster, as long as there are lines.
fn differences_of(site: &Site, next: impl Fn() -> Option<&'static str>) -> Vec<String> {
    let before = site.state();
    site.print("cibadmin -Q -o configuration >/tmp/before.xml");
    let mut found = Vec::new();
    while let Some(line) = next() {
        let both = || -> (Vec<String>, Vec<String>) {
            let Some(line) = line.strip_prefix("+ ") else {
                return (site.run(PATH, line).into(), site.run(&site.ours, line).into());
            };
            let (line, back) = line.split_once(" < ").unwrap_or((line, ""));
            let back = Some(back).filter(|back| !back.is_empty());
            let did = |path: &str| site.change(path, line, back, &before).into();
            (did(PATH), did(&site.ours))
        };
        let (mut theirs, mut ours) = both();
        // Daemons remember what cannot be taken back, as that an attribute has existed: who
        // is first may hear less of it. The second time both come after others.
        if theirs != ours {
            (theirs, ours) = both();
        }
        if let Some(difference) = difference(line, &theirs, &ours) {
            // Said at once: a run with all lines takes long.
            eprintln!("{difference}");
            found.push(difference);
        }
    }
    found
}

#[test]
fn tools_of_both_say_and_do_the_same() {
    let mut found = differences("reference", long());
    if long() {
        found.extend(differences("ours,all:tools=reference", true));
    }
    assert!(found.is_empty(), "{} lines differ\n{}", found.len(), found.join("\n\n"));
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

/// By hand: who asks must have connected in the second before the daemon's end, which a
/// busy machine may deny it.
#[test]
fn tools_whose_daemon_vanishes_say_so_and_end() {
    if !long() {
        return;
    }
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
        let (theirs, ours) = (ask(PATH, daemon, line), ask(&site.ours, daemon, line));
        found.extend(difference(&format!("{line} without {daemon}"), &theirs, &ours));
        assert_ne!(ours[0], "Some(124)", "{line} hangs without {daemon}");
    }
    assert!(found.is_empty(), "{} lines differ\n{}", found.len(), found.join("\n\n"));
}
