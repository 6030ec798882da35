//! An administrator's day with Debian's pcs, and one with its crmsh, on a file and on a
//! cluster that runs: what each line prints, its status, the configuration after it and
//! where the resources then are must be the same on our programs as on Debian's.
//!
//! `tests/live/pcs.txt` and `crm.txt` have the lines.

use lab::layout::MachineLock;
use lab::{Kind, Suite};

use crate::site::{Did, PATH, Site, difference};
use crate::support::require;

const PCS: &str = include_str!("../live/pcs.txt");
const CRM: &str = include_str!("../live/crm.txt");

/// Our tools on Debian's daemons.
const OUR_TOOLS: &str = "all:tools=ours";

/// What the shells work on.
#[derive(Clone, Copy, PartialEq, Eq)]
enum On {
    /// A copy of the CIB.
    File,
    /// The cluster.
    Cluster,
}

/// One command of a day.
struct Line {
    command: &'static str,
    is_refused: bool,
}

#[test]
fn a_day_with_pcs_on_a_cluster() {
    same_day(PCS, None, On::Cluster, &["ours", OUR_TOOLS]);
}

#[test]
fn a_day_with_crmsh_on_a_cluster() {
    same_day(CRM, None, On::Cluster, &[OUR_TOOLS, "ours"]);
}

#[test]
fn a_day_with_pcs_on_a_file() {
    same_day(PCS, None, On::File, &[OUR_TOOLS]);
}

#[test]
fn a_day_with_crmsh_on_a_file() {
    same_day(CRM, None, On::File, &[OUR_TOOLS]);
}

#[test]
#[ignore = "long: runs pcs 0.12 on both stacks"]
fn full_day_with_pcs_on_debian_13() {
    same_day(PCS, Some(Suite::Trixie), On::Cluster, &["ours"]);
}

#[test]
#[ignore = "long: runs crmsh 5 on both stacks"]
fn full_day_with_crmsh_on_debian_13() {
    same_day(CRM, Some(Suite::Trixie), On::Cluster, &["ours"]);
}

/// Plays the day on Debian's programs, then on each of the mixes.
fn same_day(day: &'static str, suite: Option<Suite>, on: On, mixes: &[&str]) {
    require(Kind::Light);
    let _machine = MachineLock::acquire().unwrap();
    let lines = lines(day, on);
    let theirs = play("reference", suite, &lines, on);
    let mut found = Vec::new();
    for (line, did) in lines.iter().zip(&theirs) {
        // crmsh 5 turns this into `crm cluster remove`, which needs the node to exist.
        let is_obsolete = suite.is_some() && line.command == "crm node delete n9";
        if (line.is_refused || is_obsolete) == (did[0] == "Some(0)") {
            found.push(format!("## {}: not so on Debian's: {:?}", line.command, &did[..3]));
        }
    }
    for mix in mixes {
        let both = theirs.iter().zip(play(mix, suite, &lines, on));
        for (line, (theirs, ours)) in lines.iter().zip(both) {
            found.extend(difference(&format!("{} on {mix}", line.command), theirs, &ours));
        }
    }
    assert!(found.is_empty(), "{} lines differ\n{}", found.len(), found.join("\n\n"));
}

fn lines(day: &'static str, on: On) -> Vec<Line> {
    let lines = day.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let lines = lines.filter(|line| on == On::Cluster || !line.starts_with("~ "));
    let line = |text: &'static str| {
        let text = text.trim_start_matches("~ ");
        Line { command: text.trim_start_matches("! "), is_refused: text.starts_with("! ") }
    };
    lines.map(line).collect()
}

fn play(mix: &str, suite: Option<Suite>, lines: &[Line], on: On) -> Vec<Did> {
    let site = Site::start_on(mix, suite);
    site.print("cibadmin -C -o constraints -X '<rsc_location id=\"f\" rsc=\"fencing\" node=\"n3\" score=\"9\"/>'");
    site.rest();
    site.print("cibadmin --query >/tmp/day.xml");
    let setting = match on {
        On::File => "export CIB_file=/tmp/day.xml; pcs() { command pcs -f $CIB_file \"$@\"; };",
        On::Cluster => "",
    };
    let did = |line: &Line| {
        let command = format!("cd /tmp; export HOME=/tmp; {setting} {}", line.command);
        let [status, printed, said] = site.run(PATH, &command);
        if on == On::Cluster {
            site.rest();
        }
        let after = "cibadmin -Q -o configuration; crm_mon -1r --include=none,resources";
        let after = site.print(&format!("{setting} {after}"));
        [status, printed, said, after].map(|text| in_any_cluster(&text))
    };
    lines.iter().map(did).collect()
}

/// Without what two clusters need not have in common.
fn in_any_cluster(text: &str) -> String {
    let is_common =
        |line: &&str| !["Current DC: ", "dc-version"].iter().any(|it| line.contains(it));
    // 87ad7d1da5: maintenance has a word of its own.
    let text = text.replace("maintenance)", "unmanaged)");
    text.lines().filter(is_common).collect::<Vec<_>>().join("\n")
}
