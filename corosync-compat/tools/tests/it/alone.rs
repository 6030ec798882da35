//! Tests with a single node, with and without a quorum provider.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::process::Child;

use crate::node::{Node, User, VOTEQUORUM, Vendor, configuration};
use crate::same::{Outcome, same, same_after, same_as};

fn alone() -> Node {
    let mut node = Node::new();
    node.start(&configuration("udpu", &["127.0.0.1"], VOTEQUORUM));
    node
}

#[test]
fn state_is_shown_like_upstream() {
    let node = alone();
    for line in [
        "corosync-quorumtool",
        "corosync-quorumtool -s",
        "corosync-quorumtool -l",
        "corosync-quorumtool -i",
        "corosync-quorumtool -a",
        "corosync-quorumtool -a -i -l",
        "corosync-quorumtool -p",
        "corosync-quorumtool -H",
        "corosync-quorumtool -lHp -o n",
        "corosync-quorumtool -o i",
        "corosync-quorumtool -f",
        "corosync-cfgtool -s",
        "corosync-cfgtool -sb",
        "corosync-cfgtool -i 0 -s",
        "corosync-cfgtool --status --brief",
        "corosync-cfgtool -n",
        "corosync-cfgtool -a 1",
        "corosync-cfgtool -L",
        "corosync-cpgtool",
        "corosync-cpgtool -n",
        "corosync-cpgtool -d ,",
    ] {
        assert_eq!(same(&node, line).status, Some(0), "{line}");
    }
    assert_eq!(same(&node, "corosync-cfgtool -a 4000000000").status, Some(1));
    assert!(same(&node, "corosync-quorumtool").stdout.contains("Quorate:          Yes"));
}

#[test]
fn unauthorized_users_are_refused_like_upstream() {
    let node = alone();
    for line in [
        "corosync-quorumtool",
        "corosync-cfgtool -s",
        "corosync-cfgtool -R",
        "corosync-cfgtool -H",
        "corosync-cmapctl",
        "corosync-cmapctl -s a.b u8 1",
        "corosync-cpgtool",
    ] {
        let outcome = same_as(&node, User::Unauthorized, line, "");
        assert_eq!(outcome.status, Some(1), "{line}: {outcome:?}");
    }
    // A `uidgid` key authorizes the user immediately.
    same(&node, "corosync-cmapctl -s uidgid.uid.64002 u8 1");
    assert_eq!(same_as(&node, User::Unauthorized, "corosync-quorumtool", "").status, Some(0));
}

#[test]
fn keys_of_every_type_are_set_and_shown_like_upstream() {
    let node = alone();
    for (kind, values) in [
        ("i8", &["-128", "127", "128", "x", "7y", "+5"][..]),
        ("u8", &["0", "255", "256", "-1"]),
        ("i16", &["-32768", "32768"]),
        ("u16", &["65535", "65536"]),
        ("i32", &["-2147483648", "2147483648"]),
        ("u32", &["4294967295", "4294967296"]),
        ("i64", &["-9223372036854775808", "99999999999999999999"]),
        ("u64", &["18446744073709551615", "99999999999999999999", "-1"]),
        ("flt", &["0.1", "-1e10", "1e400", "inf", "nan", "x", "1e", ".", ".5", "3.", "1e+"]),
        (
            "dbl",
            &[
                "0.1",
                "1e300",
                "-inf",
                "123456789.123456789",
                "1e-320",
                "infinit",
                "infinityx",
                "infx",
                "nanx",
                "x",
            ],
        ),
        ("str", &["text", "1"]),
        ("bin", &["/nonexistent", "/etc", "/etc/hostname", "/dev/null"]),
        ("nix", &["1"]),
    ] {
        for value in values {
            same(&node, &format!("corosync-cmapctl -s test.{kind} {kind} {value}"));
            for show in ["-g", "-b -g", "-q -g", "-b", "-q"] {
                same(&node, &format!("corosync-cmapctl {show} test.{kind}"));
            }
        }
    }
    same_as(&node, User::Root, "corosync-cmapctl -s test.bin bin -", "a\\\u{1}\u{7f}é\0");
    let shown = same(&node, "corosync-cmapctl -b -g test.bin").stdout;
    assert_eq!(shown, "test.bin (bin) = a\\\\\\x01\\x7F\\xFFFFFFC3\\xFFFFFFA9\\x00\n");
    let listed = same(&node, "corosync-cmapctl -b test.").stdout;
    assert_eq!(listed.lines().count(), 10, "{listed}");
}

#[test]
fn invalid_keys_are_refused_like_upstream() {
    let node = alone();
    let long = "k".repeat(256);
    let longest = "k".repeat(255);
    for line in [
        "corosync-cmapctl -g no.such.key",
        "corosync-cmapctl -g totem.transport no.such.key totem.version",
        "corosync-cmapctl -d no.such.key",
        "corosync-cmapctl -d no.such.key test.x",
        "corosync-cmapctl no.such.prefix",
        "corosync-cmapctl no.such.prefix totem.",
        "corosync-cmapctl -D no.such.prefix",
        "corosync-cmapctl -s a.b u8",
        "corosync-cmapctl -s ab u8 1",
        "corosync-cmapctl -s bad!key u8 1",
        "corosync-cmapctl -s runtime.config.totem.token u32 5",
        "corosync-cmapctl -d runtime.config.totem.token",
        "corosync-cmapctl -D runtime.votequorum.",
        "corosync-cmapctl -t bad!key",
        "corosync-cmapctl -m stats -g no.such.key",
        "corosync-cmapctl -m stats -s stats.srp.token u32 1",
        "corosync-cmapctl -m stats -d stats.srp.firewall_enabled_or_nic_failure",
    ] {
        same(&node, line);
    }
    for key in [&long, &longest] {
        for line in ["-g", "-d", "-D", "-t", ""] {
            same(&node, &format!("corosync-cmapctl {line} {key}"));
        }
        same(&node, &format!("corosync-cmapctl -s {key} u8 1"));
    }
}

#[test]
fn keys_are_deleted_like_upstream() {
    let node = alone();
    let fill = || {
        for key in ["test.a.one", "test.a.two", "test.b"] {
            same(&node, &format!("corosync-cmapctl -s {key} u8 1"));
        }
    };
    fill();
    assert_eq!(same_after(&node, "corosync-cmapctl -d test.b test.a.one", fill).status, Some(0));
    fill();
    same_after(&node, "corosync-cmapctl -D test.a. no.such", fill);
    assert_eq!(same(&node, "corosync-cmapctl test.").stdout, "test.b (u8) = 1\n");
}

#[test]
fn a_file_is_loaded_like_upstream() {
    let node = alone();
    let files = [
        (
            "good",
            "# comment\n\n \t\ntest.one u8 1\n  test.two  str  word more\n^test.one\n^^test.t\n",
        ),
        ("halves", "test.a u8 1\n^no.such.key\ntest.b\ntest.c u8 3\n"),
        ("wrong", "test.d u8 300\n"),
        ("unknown", "test.d u128 3\n"),
        ("tab", "test.e\tu8 1\n"),
        ("blank", "   "),
        ("open", "test.f u8 7"),
        ("long", &format!("test.g str {}\n", "x".repeat(1500))),
        ("empty", ""),
    ];
    for (name, text) in files {
        std::fs::write(node.directory.join("etc").join(name), text).unwrap();
        let load = format!("corosync-cmapctl -p /etc/corosync/{name}");
        let clear = || {
            node.run(Vendor::Debian, User::Root, "corosync-cmapctl -D test.", "");
        };
        clear();
        let theirs = Outcome::of(&node.run(Vendor::Debian, User::Root, &load, ""));
        let left = same(&node, "corosync-cmapctl test.");
        clear();
        let ours = Outcome::of(&node.run(Vendor::Ours, User::Root, &load, ""));
        assert_eq!(ours, theirs, "{name}");
        assert_eq!(same(&node, "corosync-cmapctl test."), left, "{name}");
    }
    same_as(&node, User::Unauthorized, "corosync-cmapctl -p /etc/corosync/good", "");
}

/// Upstream exits with 0 after each of these.
#[test]
fn a_change_that_is_not_made_is_a_failure() {
    let node = alone();
    let file = "^runtime.config.totem.token\ntest.after u8 1\n";
    std::fs::write(node.directory.join("etc/keys"), file).unwrap();
    for (line, text) in [
        ("corosync-cmapctl -D runtime.config.", "CS_ERR_ACCESS"),
        ("corosync-cmapctl -p /etc/corosync/keys", "CS_ERR_ACCESS"),
        ("corosync-cfgtool -R -s", "-R cannot be followed"),
        ("corosync-cfgtool -k 2 -k 3", "-k cannot be followed"),
        ("corosync-quorumtool -v 2 -s", "-v cannot be followed"),
    ] {
        let outcome = Outcome::of(&node.run(Vendor::Ours, User::Root, line, ""));
        assert!(outcome.status == Some(1) && outcome.stderr.contains(text), "{line}: {outcome:?}");
    }
    assert_eq!(same(&node, "corosync-cmapctl -q -g test.after").stdout, "1\n");
}

/// Upstream exits with 0 in both cases.
#[test]
fn a_file_that_cannot_be_read_is_a_failure() {
    let node = alone();
    let load = |vendor: Vendor, path: &str| {
        Outcome::of(&node.run(vendor, User::Root, &format!("corosync-cmapctl -p {path}"), ""))
    };
    let theirs = load(Vendor::Debian, "/nonexistent");
    assert_eq!(load(Vendor::Ours, "/nonexistent"), Outcome { status: Some(1), ..theirs });
    let directory = load(Vendor::Ours, "/etc/corosync");
    assert_eq!(directory.stderr, "Could not read file: Is a directory\n");
    assert_eq!(directory.status, Some(1));
}

/// A line whose value is the same in two runs of Debian's tool must be the same in Systole's. For
/// the others, such as counters and times, only the key and the type must match.
#[test]
fn all_keys_are_listed_like_upstream() {
    let node = alone();
    for line in ["corosync-cmapctl", "corosync-cmapctl -m stats", "corosync-cmapctl -b -m default"]
    {
        let list =
            |vendor| connections(&Outcome::of(&node.run(vendor, User::Root, line, "")).stdout);
        let (before, ours, after) =
            (list(Vendor::Debian), list(Vendor::Ours), list(Vendor::Debian));
        let key = |line: &String| line.split(" = ").next().unwrap_or_default().to_owned();
        let keys = |lines: &[String]| lines.iter().map(key).collect::<Vec<_>>();
        assert_eq!(keys(&ours), keys(&before), "{line}");
        assert!(ours.len() > 40, "{line}: {ours:?}");
        let stable: BTreeSet<_> = before.iter().filter(|line| after.contains(line)).collect();
        let missing: Vec<_> = stable.iter().filter(|line| !ours.contains(line)).collect();
        assert!(missing.is_empty(), "{line}: {missing:?}");
        assert!(stable.len() > before.len() / 2, "{line}");
    }
    same(&node, "corosync-cmapctl -C all");
    same(&node, "corosync-cmapctl -C knet");
}

/// A connection's keys contain its PID and address, which differ in each run. The number of
/// requests also differs, because Debian's tool queries a string's length first, and Systole's
/// takes it from the iteration.
fn connections(list: &str) -> Vec<String> {
    let mask = |line: &str| match line.strip_prefix("stats.ipcs.service") {
        Some(rest) if rest.contains(".0x") => {
            let service = rest.split('.').next().unwrap_or_default();
            let (key, value) = rest.split_once(" = ").unwrap_or((rest, ""));
            let name = key.rsplit('.').next().unwrap_or_default();
            let own = ["client_pid", "requests (u64)", "responses (u64)"];
            let value = if own.iter().any(|own| name.starts_with(own)) { "N" } else { value };
            format!("stats.ipcs.service{service}.PID.CONNECTION.{name} = {value}")
        }
        _ => line.to_owned(),
    };
    list.lines().map(mask).collect()
}

/// A tracking tool, which exits on a line of input.
struct Watcher(Child);

impl Watcher {
    fn end(mut self, input: &str) -> Outcome {
        let mut stdin = self.0.stdin.take().unwrap();
        stdin.write_all(input.as_bytes()).unwrap();
        let output = self.0.wait_with_output().unwrap();
        Outcome::of(&output)
    }
}

#[test]
fn tracked_changes_are_printed_like_upstream() {
    let node = alone();
    std::fs::write(node.directory.join("etc/bytes"), [1, 2, 255]).unwrap();
    for line in [
        "corosync-cmapctl -T test.",
        "corosync-cmapctl -b -T test.",
        "corosync-cmapctl -q -T test.",
        "corosync-cmapctl -t test.number",
        "corosync-cmapctl -t test.number test.text",
    ] {
        let watch = |vendor| Watcher(node.spawn(vendor, User::Root, line));
        let (theirs, ours) = (watch(Vendor::Debian), watch(Vendor::Ours));
        // A change is reported only to existing trackers, so wait until both tools track.
        until_tracking(&node, 2, line.matches("test.").count());
        for change in [
            "-s test.number u8 1",
            "-s test.number u8 2",
            "-s test.number u16 2",
            "-s test.text str one",
            "-s test.text str two",
            "-s test.bytes bin /etc/corosync/bytes",
            "-d test.number",
            "-D test.",
        ] {
            node.run(Vendor::Debian, User::Root, &format!("corosync-cmapctl {change}"), "");
        }
        let (theirs, ours) = (theirs.end("q\n"), ours.end("q\n"));
        assert_eq!(ours, theirs, "{line}");
        assert!(theirs.stdout.lines().count() >= 4, "{line}: {theirs:?}");
    }
}

/// Waits until `count` other connections of `corosync-cmapctl` have selected their map and added
/// their trackers.
fn until_tracking(node: &Node, count: usize, trackers: usize) {
    crate::node::until("the trackers are added", || {
        let list = Outcome::of(&node.run(
            Vendor::Debian,
            User::Root,
            "corosync-cmapctl -m stats stats.ipcs.",
            "",
        ));
        let requests = list.stdout.lines().filter(|line| line.contains(".requests (u64) = "));
        let ready = requests.filter(|line| line.ends_with(&format!(" = {}", trackers + 1)));
        ready.count() >= count
    });
}

#[test]
fn the_end_of_input_ends_the_watch_like_upstream() {
    let node = alone();
    let outcome = same(&node, "corosync-cmapctl -t test.x");
    assert_eq!(outcome.stdout, "Type \"q\" to finish\n");
    assert_eq!(outcome.status, Some(0));
}

#[test]
fn a_daemon_exit_ends_the_watch_like_upstream() {
    let mut node = alone();
    let spawn = |vendor, line| Watcher(node.spawn(vendor, User::Root, line));
    let watchers =
        [Vendor::Debian, Vendor::Ours].map(|vendor| spawn(vendor, "corosync-cmapctl -T test."));
    until_tracking(&node, 2, 1);
    node.run(Vendor::Debian, User::Root, "corosync-cfgtool -H --force", "");
    node.wait_for_exit();
    let [theirs, ours] =
        watchers.map(|watcher| Outcome::of(&watcher.0.wait_with_output().unwrap()));
    assert_eq!(ours, theirs);
    assert_eq!(ours.stderr, "Dispatch error CS_ERR_LIBRARY\n");
}

/// Changes are printed immediately, even if stdout is not a terminal.
#[test]
fn changes_are_seen_when_they_happen() {
    let node = alone();
    let mut child = node.spawn(Vendor::Ours, User::Root, "corosync-cmapctl -T test.");
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    assert_eq!(lines.next().unwrap().unwrap(), "Type \"q\" to finish");
    node.run(Vendor::Ours, User::Root, "corosync-cmapctl -s test.now u8 1", "");
    assert_eq!(lines.next().unwrap().unwrap(), "create> test.now (u8) = 1");
    child.stdin.as_mut().unwrap().write_all(b"quit\n").unwrap();
    let mut stderr = String::new();
    assert!(child.wait().unwrap().success());
    child.stderr.take().unwrap().read_to_string(&mut stderr).unwrap();
    assert_eq!(stderr, "");
}

#[test]
fn a_closed_stdout_prints_no_error() {
    let node = alone();
    let mut child = node.spawn(Vendor::Ours, User::Root, "corosync-cmapctl");
    drop(child.stdout.take());
    let outcome = Outcome::of(&child.wait_with_output().unwrap());
    assert_eq!((outcome.stderr.as_str(), outcome.status), ("", Some(141)));
}

#[test]
fn votes_are_set_like_upstream() {
    let node = alone();
    for (line, status) in [
        ("corosync-quorumtool -e 2", Some(1)),
        ("corosync-quorumtool -v 3", Some(0)),
        ("corosync-quorumtool -v 1 -n 1", None),
        ("corosync-quorumtool -v 1 -n 77", Some(1)),
        ("corosync-quorumtool -e 100", Some(1)),
        ("corosync-quorumtool -v 0", None),
        ("corosync-quorumtool", None),
        ("corosync-quorumtool -v 1", None),
    ] {
        let outcome = same(&node, line);
        if status.is_some() {
            assert_eq!(outcome.status, status, "{line}: {outcome:?}");
        }
        same(&node, "corosync-quorumtool");
    }
}

#[test]
fn quorumtool_fails_without_a_quorum_provider() {
    let mut node = Node::new();
    node.start(&configuration("udpu", &["127.0.0.1"], ""));
    for line in ["corosync-quorumtool", "corosync-quorumtool -m"] {
        assert_eq!(same(&node, line).status, Some(1), "{line}");
    }
    assert_eq!(same(&node, "corosync-quorumtool -l -H").status, Some(0));
    for line in ["-e 1", "-v 1", "-f"] {
        let outcome = same(&node, &format!("corosync-quorumtool {line}"));
        assert_eq!(outcome.status, Some(1), "{line}");
    }
}

#[test]
fn a_reload_is_reported_like_upstream() {
    let node = alone();
    assert_eq!(same(&node, "corosync-cfgtool -R").stdout, "Reloading corosync.conf...\nDone\n");
    node.configure("totem {\n nonsense\n");
    let refused = same(&node, "corosync-cfgtool -R");
    assert_ne!(refused.status, Some(0), "{refused:?}");
}

#[test]
fn a_shutdown_is_asked_for_like_upstream() {
    for line in ["corosync-cfgtool -H", "corosync-cfgtool --shutdown --force"] {
        let [theirs, ours] = [Vendor::Debian, Vendor::Ours].map(|vendor| {
            let mut node = alone();
            let outcome = Outcome::of(&node.run(vendor, User::Root, line, ""));
            node.wait_for_exit();
            outcome
        });
        assert_eq!(ours, theirs);
        assert_eq!(ours.stdout, "Shutting down corosync\n");
    }
}
