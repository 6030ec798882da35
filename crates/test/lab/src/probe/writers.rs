//! A client that changes the configuration again and again, on the nodes that
//! the scenario chose: each change sets the node's own property to a number that
//! grows, so that any copy shows which of them it has.

use std::fs;
use std::path::Path;
use std::time::Duration;

use sansio::observe::{Event, Node, Step};
use scenario::NodeSet;

use super::Reporter;
use crate::layout::RunDir;
use crate::{NODE_SHARE, journal, tool};

/// Below the share: the numbers of the nodes that write.
const CHOSEN: &str = "writers";
/// Between two changes, so that others get their turn on the machine's processors.
const PAUSE: Duration = Duration::from_millis(50);
/// All nodes write at the same time, this long, and then rest together until the
/// period ends: the reference's controller starts anew at each change of the
/// configuration, and as long as they come once a second it neither fences nor
/// starts anything.
const BURST_S: u64 = 4;
const PERIOD_S: u64 = 9;
/// Until the scenario is asked again, and until a node that cannot write tries again.
const WAIT: Duration = Duration::from_millis(200);
/// The properties' names begin so, and go on with the node's name.
const PREFIX: &str = "lab-writes-of-";

/// Chooses which nodes write from now on.
pub(crate) fn choose(dir: &RunDir, nodes: &NodeSet) -> Result<(), String> {
    let path = dir.share().join(CHOSEN);
    let lines: String = nodes.iter().map(|Node(n)| format!("{n}\n")).collect();
    let fresh = path.with_extension("new");
    let written = fs::write(&fresh, lines).and_then(|()| fs::rename(&fresh, &path));
    written.map_err(|e| format!("{}: {e}", path.display()))
}

/// Writes whenever this node is chosen.
pub(super) fn write(reporter: &Reporter) {
    loop {
        if reporter.planted().as_deref() == Some("false-ack") {
            reporter.report(step(reporter, journal::now(), Step::Ok));
            reporter.planted_is_done();
        }
        if !is_burst(journal::now()) || !is_chosen(reporter.node) {
            reporter.pause(WAIT);
            continue;
        }
        let number = journal::now() / 1000;
        reporter.report(step(reporter, number, Step::Begin));
        let is_done = change(reporter.node, number).is_ok();
        reporter.report(step(reporter, number, if is_done { Step::Ok } else { Step::Failed }));
        reporter.pause(if is_done { PAUSE } else { WAIT });
    }
}

fn is_burst(now: u64) -> bool {
    now / 1_000_000_000 % PERIOD_S < BURST_S
}

fn is_chosen(node: u32) -> bool {
    let chosen = fs::read_to_string(Path::new(NODE_SHARE).join(CHOSEN)).unwrap_or_default();
    chosen.lines().any(|line| line.parse() == Ok(node))
}

fn step(reporter: &Reporter, number: u64, step: Step) -> Event {
    Event::Write { key: format!("n{}", reporter.node), number, step }
}

/// One change, by the tool that an administrator would use.
fn change(node: u32, number: u64) -> Result<(), String> {
    let name = format!("{PREFIX}n{node}");
    let property = format!(
        "<cluster_property_set id=\"lab-writes\"><nvpair id=\"{name}\" name=\"{name}\" value=\"{number}\"/></cluster_property_set>"
    );
    let words = ["--modify", "--allow-create", "--scope", "crm_config", "--xml-text", &property];
    tool::run("cibadmin", &words).map(drop)
}

/// The writers' keys in a CIB, each with its number.
pub(super) fn held(cib: &str) -> Vec<(String, u64)> {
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
    use super::held;

    #[test]
    fn the_numbers_are_found_in_a_copy() {
        let cib = "<cib><nvpair id=\"lab-writes-of-n1\" name=\"lab-writes-of-n1\" value=\"17\"/>\
                   <nvpair name=\"lab-writes-of-n12\" value=\"5\" id=\"x\"/><nvpair name=\"lab-writes-of-n3\"/></cib>";
        assert_eq!(held(cib), [("n1".to_string(), 17), ("n12".to_string(), 5)]);
        assert_eq!(held("<cib/>"), []);
    }
}
