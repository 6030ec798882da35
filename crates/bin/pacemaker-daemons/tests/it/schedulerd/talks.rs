//! Each script of `tests/schedulerd/talks` is said to Debian's scheduler and to ours; what
//! is heard must be the same, and what the file beside it says.
//! `UPDATE_TALKS=1` writes that file from what Debian's says.

use std::path::{Path, PathBuf};

use testkit::{Subprocess, unshare};

use crate::schedulerd::client::Talk;
use crate::schedulerd::sandbox::{OURS, REFERENCE, furnish};

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/schedulerd/talks")
}

/// A client that sends a script to the scheduler named by its argument, and prints the replies.
fn client(name: &str) -> Subprocess {
    Subprocess::new(|program| {
        furnish();
        let script = std::fs::read_to_string(folder().join(format!("{name}.talk")));
        print!("{}", Talk::start(program).run(&script.expect("a script")));
    })
}

fn compare(name: &str) {
    let client = client(name);
    let kept = folder().join(format!("{name}.heard"));
    let (reference, ours) = std::thread::scope(|scope| {
        let reference = scope.spawn(|| client.run(unshare(), REFERENCE));
        let ours = client.run(unshare(), OURS);
        (reference.join().expect("heard"), ours)
    });
    if std::env::var_os("UPDATE_TALKS").is_some() {
        std::fs::write(&kept, &reference).expect("written");
    }
    let kept = std::fs::read_to_string(&kept).expect("a recorded transcript");
    assert_eq!(differences(&reference, &kept), "", "{name}: Debian's (-) and what is kept (+)");
    let (reference, ours) = (alike(&reference), alike(&ours));
    assert_eq!(differences(&reference, &ours), "", "{name}: Debian's (-) and ours (+)");
}

/// 2.1.5 counts what is said of the cluster with what is said of the configuration, 2.1.9
/// tells them apart.
fn alike(text: &str) -> String {
    ["config-errors=", "config-warnings="].iter().fold(text.to_owned(), |text, name| {
        text.replace(&format!("{name}0"), name).replace(&format!("{name}1"), name)
    })
}

/// Lines at the same place that differ.
fn differences(one: &str, other: &str) -> String {
    let lines = one.lines().count().max(other.lines().count());
    let line = |text: &str, at| text.lines().nth(at).unwrap_or_default().to_owned();
    let pairs = (0..lines).map(|at| (line(one, at), line(other, at)));
    pairs.filter(|(a, b)| a != b).map(|(a, b)| format!("\n-{a}\n+{b}")).collect()
}

macro_rules! talks {
    ($($(#[$doc:meta])* $name:ident),+ $(,)?) => {
        $($(#[$doc])* #[test] fn $name() { compare(stringify!($name)); })+
    };
}

talks! {
    replies,
    series,
    strangers,
}

/// What Debian's does otherwise: it repairs what is no XML, answers members of the group,
/// and (as 2.1.5) keeps inputs with a wrong configuration among those without errors.
#[test]
fn ours() {
    let client = client("ours");
    let kept = folder().join("ours.heard");
    let ours = client.run(unshare(), OURS);
    if std::env::var_os("UPDATE_TALKS").is_some() {
        std::fs::write(&kept, &ours).expect("written");
    }
    let kept = std::fs::read_to_string(&kept).expect("a recorded transcript");
    assert_eq!(differences(&kept, &ours), "", "what is kept (-) and ours (+)");
}
