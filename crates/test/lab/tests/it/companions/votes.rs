//! The quorum state of a node, as `corosync-quorumtool` prints it.

use super::fixture::{CompanionLab, wait_for_value};

/// Waits until all listed nodes have their [`summary`] at the same time.
#[track_caller]
pub(super) fn expect(lab: &CompanionLab, groups: &[(&[u32], &str)]) {
    let mut expected = Vec::new();
    for (nodes, summary) in groups {
        expected.extend(nodes.iter().map(|node| (*node, (*summary).to_owned())));
    }
    let read = || expected.iter().map(|(node, _)| (*node, summary(lab, *node))).collect();
    wait_for_value(&expected, read);
}

/// The total and expected votes, the flags, and the members with the state of their quorum device:
/// `2/3 Quorate Qdevice: n1=A,V`. The device is alive (`A`, `NA`) and votes (`V`, `NV`), or is not
/// registered (`NR`).
fn summary(lab: &CompanionLab, node: u32) -> String {
    // The tool's exit status is 2 without quorum.
    let status = lab.ok(node, "corosync-quorumtool -s 2>&1; true");
    let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
    let (Some(total), Some(expected), Some(flags)) =
        (field("Total votes:"), field("Expected votes:"), field("Flags:"))
    else {
        return status;
    };
    let rows = status.lines().skip_while(|line| !line.contains("Nodeid")).skip(1);
    let members: Vec<String> = rows.filter_map(member).collect();
    format!("{}: {}", format!("{total}/{expected} {flags}").trim_end(), members.join(" "))
}

fn member(row: &str) -> Option<String> {
    let columns: Vec<&str> = row.split_whitespace().filter(|word| *word != "(local)").collect();
    match columns[..] {
        // The row of the device itself.
        ["0", ..] => None,
        [_, _, name] => Some(name.to_owned()),
        [_, _, device, name] => Some(format!("{name}={}", device.trim_end_matches(",NMW"))),
        _ => Some(row.to_owned()),
    }
}
