//! pcs and crmsh, with either kind of tools in their place.

use std::process::Stdio;

use compare::based::Mode;

use super::lines::{ALL_SHELLS, SHELLS};
use super::pairs::{Pair, Pairs, none};
use crate::OURS;
use crate::beside::{RunResult, Side, normalize_loosely, words};

/// What pcs and crmsh call.
const TOOLS: &[&str] = &["cibadmin", "crm_diff", "crm_shadow", "crm_verify"];

/// Runs a program of the system beside the manager, in the pair's folder.
fn shell(pair: &Pair, line: &str) -> RunResult {
    let (place, line) = (&pair.place, words(line));
    let mut command = place.based().command("env");
    command.arg("-C").arg(place.path()).args(line).env("HOME", place.path());
    command.env("LC_ALL", "C.UTF-8").env("TERM", "dumb");
    let output = command.stdin(Stdio::null()).output().expect("it runs");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let (out, err) = (text(&output.stdout), text(&output.stderr));
    RunResult { code: output.status.code(), out, err, files: Default::default() }
}

/// Puts our tools in the place of Debian's, for what runs beside this manager.
fn take_their_place(pair: &Pair) {
    for tool in TOOLS.iter().filter(|_| pair.tools == Side::Ours) {
        let did = shell(pair, &format!("mount --bind {OURS} /usr/sbin/{tool}"));
        assert_eq!(did.code, Some(0), "{did:?}");
    }
}

/// Without what changes from call to call.
fn settled(did: RunResult) -> RunResult {
    let mut did = normalize_loosely("none", did);
    // What the scheduler says in crm_verify, and the words of the schema.
    let theirs_alone = ["validity error", "(unpack_config)", "(cluster_status)"];
    let settle = |text: &str| -> String {
        let lines = text.lines().filter(|line| !theirs_alone.iter().any(|it| line.contains(it)));
        lines.map(|line| format!("{line}\n")).collect()
    };
    (did.out, did.err) = (settle(&did.out), settle(&did.err));
    did
}

#[test]
fn pcs_and_crmsh() {
    compare(SHELLS);
}

#[test]
#[ignore = "long: runs Debian's programs hundreds of times"]
fn all_lines_of_pcs_and_crmsh() {
    compare(ALL_SHELLS);
}

fn compare(lines: &[&str]) {
    let pairs = Pairs::new(Mode::Cluster);
    pairs.each(take_their_place);
    none(&pairs.differences(lines, |pair, line| settled(shell(pair, line))));
}
