//! Runs the same `attrd_updater` commands against both attribute managers.

use crate::attrd::node::{OURS, REFERENCE, TestNode, wait_for};

const COMMANDS: &[&str] = &[
    "attrd_updater -n foo -U 1",
    "attrd_updater -n foo -Q",
    "attrd_updater -n foo -Q -A",
    "attrd_updater -n foo -Q -N lone",
    "attrd_updater -n foo -Q -N localhost",
    "attrd_updater -n foo -Q -N nobody",
    "attrd_updater -n foo -Q --output-as=xml",
    "attrd_updater -n foo -U value++",
    "attrd_updater -n foo -Q",
    "attrd_updater -n foo -U value+=5",
    "attrd_updater -n foo -Q",
    "attrd_updater -n foo -U value+=INFINITY",
    "attrd_updater -n foo -Q",
    "attrd_updater -n set -s my-set -U x",
    "attrd_updater -n with:colon#5 -U x",
    "attrd_updater -n private -p -U secret",
    "attrd_updater -n private -Q",
    "attrd_updater -n damped -B 5 -d 1",
    "attrd_updater -n damped -Q",
    "attrd_updater -n damped -Y -d 0",
    "attrd_updater -n damped -B 6", // ignored: there is no delay
    "attrd_updater -n damped -Q",
    "attrd_updater -n nothing -Q",
    "attrd_updater -n nothing -Y -d 5",
    "attrd_updater -n nothing -Q",
    "attrd_updater -n nothing -D",
    "attrd_updater -n nothing -Q",
    "attrd_updater -n gone -U 1",
    "attrd_updater -n gone -D",
    "attrd_updater -n gone -Q",
    "attrd_updater -n fail-count-r#start_0 -U 2",
    "attrd_updater -n foo -U <&\"'>",
    "attrd_updater -n foo -Q",
    "attrd_updater -n far -N other -U 1",
    "attrd_updater -n far -Q -N other",
    "attrd_updater -n far -Q -A",
    "attrd_updater -R",
    "attrd_updater -n FOO -Q",
    "attrd_updater -n foo -U VALUE",
    "attrd_updater -n foo -U value",
    "attrd_updater -n foo -Q",
];

#[test]
fn debians_tools_get_the_same_replies_from_both_daemons() {
    let (upstream, ours) = (TestNode::new(REFERENCE), TestNode::new(OURS));
    let mut different = String::new();
    for (number, line) in COMMANDS.iter().enumerate() {
        if line.contains(" -Q") {
            catch_up(&upstream, number);
            catch_up(&ours, number);
        }
        let (upstream, ours) = (upstream.run(line), ours.run(line));
        if upstream != ours {
            different.push_str(&format!("{line}\nDebian's: {upstream}ours:     {ours}"));
        }
    }
    assert!(different.is_empty(), "{different}");
    // The dampened attribute is written last.
    let last = r#"name="damped" value="5""#;
    wait_for("Debian's last write", || upstream.status().contains(last));
    wait_for("our last write", || ours.status().contains(last));
    wait_for("the same status", || ours.status() == upstream.status());
}

/// Waits until all earlier updates are applied. An update is acknowledged before CPG has delivered
/// it, but deliveries are in order.
fn catch_up(node: &TestNode, mark: usize) {
    node.run(&format!("attrd_updater -n mark -p -U {mark}"));
    let value = format!("value=\"{mark}\"");
    wait_for("earlier updates", || node.run("attrd_updater -n mark -Q").contains(&value));
}
