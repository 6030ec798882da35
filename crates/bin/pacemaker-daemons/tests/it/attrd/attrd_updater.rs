use crate::attrd::node::{OURS, Place, REFERENCE, wait_for};

const LINES: &[&str] = &[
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
fn debians_tools_hear_the_same_of_both() {
    let (theirs, ours) = (Place::new(REFERENCE), Place::new(OURS));
    let mut different = String::new();
    for (number, line) in LINES.iter().enumerate() {
        if line.contains(" -Q") {
            catch_up(&theirs, number);
            catch_up(&ours, number);
        }
        let (theirs, ours) = (theirs.run(line), ours.run(line));
        if theirs != ours {
            different.push_str(&format!("{line}\nDebian's: {theirs}ours:     {ours}"));
        }
    }
    assert!(different.is_empty(), "{different}");
    // What is dampened comes later.
    let last = r#"name="damped" value="5""#;
    wait_for("Debian's last write", || theirs.status().contains(last));
    wait_for("our last write", || ours.status().contains(last));
    wait_for("the same status", || ours.status() == theirs.status());
}

/// An update is acknowledged before it has gone round the ring; they arrive in their order.
fn catch_up(place: &Place, mark: usize) {
    place.run(&format!("attrd_updater -n mark -p -U {mark}"));
    let value = format!("value=\"{mark}\"");
    wait_for("earlier updates", || place.run("attrd_updater -n mark -Q").contains(&value));
}
