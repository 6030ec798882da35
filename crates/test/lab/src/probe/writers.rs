//! A client that changes the CIB repeatedly on the nodes that the scenario selects. Each change
//! sets the node's own cluster property to a higher number, so any copy of the CIB shows which
//! changes it includes.

use std::fs;
use std::path::Path;
use std::time::Duration;

use sansio::observe::{Event, Node, Step};
use scenario::NodeSet;

use super::Reporter;
use crate::layout::RunDir;
use crate::{NODE_SHARE, journal, tool};

/// A file in the share that lists the nodes that write.
const WRITERS_FILE: &str = "writers";
/// The pause between changes, which leaves CPU time for other processes.
const WRITE_INTERVAL: Duration = Duration::from_millis(50);
/// All nodes write for this long at the same time, and then pause until the period ends. Upstream's
/// controller aborts its transition at each configuration change, so it neither fences nor starts
/// anything while changes arrive once a second.
const BURST_S: u64 = 4;
const PERIOD_S: u64 = 9;
/// The pause while the node is not writing, and after a failed write.
const IDLE_INTERVAL: Duration = Duration::from_millis(200);
/// A property's name is this prefix followed by the node's name.
const PREFIX: &str = "lab-writes-of-";

/// Chooses which nodes write from now on.
pub(crate) fn choose(dir: &RunDir, nodes: &NodeSet) -> Result<(), String> {
    let path = dir.share().join(WRITERS_FILE);
    let lines: String = nodes.iter().map(|Node(n)| format!("{n}\n")).collect();
    let temporary = path.with_extension("new");
    let written = fs::write(&temporary, lines).and_then(|()| fs::rename(&temporary, &path));
    written.map_err(|e| format!("{}: {e}", path.display()))
}

/// Writes whenever this node is chosen.
pub(super) fn write(reporter: &Reporter) {
    loop {
        if reporter.pending_plant().as_deref() == Some("false-ack") {
            reporter.report(step(reporter, journal::now(), Step::Ok));
            reporter.clear_plant();
        }
        if !is_burst(journal::now()) || !is_chosen(reporter.node) {
            reporter.pause(IDLE_INTERVAL);
            continue;
        }
        let number = journal::now() / 1000;
        reporter.report(step(reporter, number, Step::Begin));
        let is_done = change(reporter.node, number).is_ok();
        reporter.report(step(reporter, number, if is_done { Step::Ok } else { Step::Failed }));
        reporter.pause(if is_done { WRITE_INTERVAL } else { IDLE_INTERVAL });
    }
}

fn is_burst(now: u64) -> bool {
    now / 1_000_000_000 % PERIOD_S < BURST_S
}

fn is_chosen(node: u32) -> bool {
    let chosen = fs::read_to_string(Path::new(NODE_SHARE).join(WRITERS_FILE)).unwrap_or_default();
    chosen.lines().any(|line| line.parse() == Ok(node))
}

fn step(reporter: &Reporter, number: u64, step: Step) -> Event {
    Event::Write { key: format!("n{}", reporter.node), number, step }
}

/// Makes one change with cibadmin, as an administrator would.
fn change(node: u32, number: u64) -> Result<(), String> {
    let name = format!("{PREFIX}n{node}");
    let property = format!(
        "<cluster_property_set id=\"lab-writes\"><nvpair id=\"{name}\" name=\"{name}\" value=\"{number}\"/></cluster_property_set>"
    );
    let words = ["--modify", "--allow-create", "--scope", "crm_config", "--xml-text", &property];
    tool::run("cibadmin", &words).map(drop)
}

/// Returns the number that a CIB contains for each writer.
pub(super) fn written_numbers(cib: &str) -> Vec<(String, u64)> {
    let wanted = format!("name=\"{PREFIX}");
    let found = cib.match_indices(&wanted).filter_map(|(at, _)| {
        let rest = &cib[at + wanted.len()..];
        let (key, rest) = rest.split_once('"')?;
        let value = rest.split('>').next()?.split_once("value=\"")?.1;
        Some((key.to_string(), value.split('"').next()?.parse().ok()?))
    });
    found.collect()
}

#[cfg(test)]
mod tests {
    use super::written_numbers;

    #[test]
    fn the_numbers_are_found_in_a_copy() {
        let cib = "<cib><nvpair id=\"lab-writes-of-n1\" name=\"lab-writes-of-n1\" value=\"17\"/>\
                   <nvpair name=\"lab-writes-of-n12\" value=\"5\" id=\"x\"/><nvpair name=\"lab-writes-of-n3\"/></cib>";
        assert_eq!(written_numbers(cib), [("n1".to_string(), 17), ("n12".to_string(), 5)]);
        assert_eq!(written_numbers("<cib/>"), []);
    }
}
