//! Runs a typical administration session with Debian's pcs and another with crmsh, both on a CIB
//! file and on a live cluster. Each command's output and exit status, and the resulting
//! configuration and resource placement, must be the same with Systole's programs as with Debian's.
//!
//! The commands are in `tests/live/pcs.txt` and `crm.txt`. The prefix `~ ` marks a command that
//! needs a live cluster, and `! ` one that must fail.

use lab::layout::MachineLock;
use lab::{Kind, Suite};

use crate::site::{CommandResult, PATH, ToolCluster, difference};
use crate::support::require;

const PCS: &str = include_str!("../live/pcs.txt");
const CRM: &str = include_str!("../live/crm.txt");

/// Systole's tools with Debian's daemons.
const OUR_TOOLS: &str = "all:tools=ours";

/// What pcs or crmsh operates on.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Target {
    /// A copy of the CIB.
    File,
    /// The live cluster.
    Cluster,
}

/// One command of a session.
struct SessionCommand {
    command: &'static str,
    is_refused: bool,
}

#[test]
fn a_day_with_pcs_on_a_cluster() {
    compare_session(PCS, None, Target::Cluster, &["ours", OUR_TOOLS]);
}

#[test]
fn a_day_with_crmsh_on_a_cluster() {
    compare_session(CRM, None, Target::Cluster, &[OUR_TOOLS, "ours"]);
}

#[test]
fn a_day_with_pcs_on_a_file() {
    compare_session(PCS, None, Target::File, &[OUR_TOOLS]);
}

#[test]
fn a_day_with_crmsh_on_a_file() {
    compare_session(CRM, None, Target::File, &[OUR_TOOLS]);
}

#[test]
#[ignore = "long: runs pcs 0.12 on both stacks"]
fn full_day_with_pcs_on_debian_13() {
    compare_session(PCS, Some(Suite::Trixie), Target::Cluster, &["ours"]);
}

#[test]
#[ignore = "long: runs crmsh 5 on both stacks"]
fn full_day_with_crmsh_on_debian_13() {
    compare_session(CRM, Some(Suite::Trixie), Target::Cluster, &["ours"]);
}

/// Runs a session with Debian's programs and then on each mix, and compares the results.
fn compare_session(script: &'static str, suite: Option<Suite>, target: Target, mixes: &[&str]) {
    require(Kind::Light);
    let _machine = MachineLock::acquire().unwrap();
    let lines = lines(script, target);
    let theirs = run_session("reference", suite, &lines, target);
    let mut found = Vec::new();
    for (line, result) in lines.iter().zip(&theirs) {
        // crmsh 5 turns this into `crm cluster remove`, which needs the node to exist.
        let is_obsolete = suite.is_some() && line.command == "crm node delete n9";
        if (line.is_refused || is_obsolete) == (result[0] == "Some(0)") {
            found.push(format!("## {}: not so on Debian's: {:?}", line.command, &result[..3]));
        }
    }
    for mix in mixes {
        let both = theirs.iter().zip(run_session(mix, suite, &lines, target));
        for (line, (theirs, ours)) in lines.iter().zip(both) {
            found.extend(difference(&format!("{} on {mix}", line.command), theirs, &ours));
        }
    }
    assert!(found.is_empty(), "{} lines differ\n{}", found.len(), found.join("\n\n"));
}

fn lines(script: &'static str, target: Target) -> Vec<SessionCommand> {
    let lines = script.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let lines = lines.filter(|line| target == Target::Cluster || !line.starts_with("~ "));
    let line = |text: &'static str| {
        let text = text.trim_start_matches("~ ");
        SessionCommand {
            command: text.trim_start_matches("! "),
            is_refused: text.starts_with("! "),
        }
    };
    lines.map(line).collect()
}

fn run_session(
    mix: &str,
    suite: Option<Suite>,
    lines: &[SessionCommand],
    target: Target,
) -> Vec<CommandResult> {
    let cluster = ToolCluster::start_on(mix, suite);
    cluster.run_ok("cibadmin -C -o constraints -X '<rsc_location id=\"f\" rsc=\"fencing\" node=\"n3\" score=\"9\"/>'");
    cluster.wait_until_idle();
    cluster.run_ok("cibadmin --query >/tmp/day.xml");
    let setting = match target {
        Target::File => "export CIB_file=/tmp/day.xml; pcs() { command pcs -f $CIB_file \"$@\"; };",
        Target::Cluster => "",
    };
    let run_line = |line: &SessionCommand| {
        let command = format!("cd /tmp; export HOME=/tmp; {setting} {}", line.command);
        let [status, stdout, stderr] = cluster.run(PATH, &command);
        if target == Target::Cluster {
            cluster.wait_until_idle();
        }
        let after = "cibadmin -Q -o configuration; crm_mon -1r --include=none,resources";
        let after = cluster.run_ok(&format!("{setting} {after}"));
        [status, stdout, stderr, after].map(|text| normalize(&text))
    };
    lines.iter().map(run_line).collect()
}

/// Removes what may differ between two clusters: the DC and its version.
fn normalize(text: &str) -> String {
    let is_common =
        |line: &&str| !["Current DC: ", "dc-version"].iter().any(|it| line.contains(it));
    // Since upstream's 87ad7d1da5, resources are marked "maintenance" instead of "unmanaged".
    let text = text.replace("maintenance)", "unmanaged)");
    text.lines().filter(is_common).collect::<Vec<_>>().join("\n")
}
