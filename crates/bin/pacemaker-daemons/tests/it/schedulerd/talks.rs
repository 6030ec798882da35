//! Sends each script in `tests/schedulerd/talks` to Debian's scheduler and to Systole's. Both
//! transcripts must match the `.heard` file next to the script. `UPDATE_TALKS=1` rewrites that file
//! from Debian's transcript.

use std::path::{Path, PathBuf};

use testkit::{Subprocess, unshare};

use crate::schedulerd::client::ScriptedClient;
use crate::schedulerd::sandbox::{OURS, REFERENCE, furnish};

fn script_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/schedulerd/talks")
}

/// A client that sends a script to the scheduler named by its argument, and prints the replies.
fn client(name: &str) -> Subprocess {
    Subprocess::new(|program| {
        furnish();
        let script = std::fs::read_to_string(script_dir().join(format!("{name}.talk")));
        print!("{}", ScriptedClient::start(program).run(&script.expect("a script")));
    })
}

fn compare(name: &str) {
    let client = client(name);
    let recorded = script_dir().join(format!("{name}.heard"));
    let (reference, ours) = std::thread::scope(|scope| {
        let reference = scope.spawn(|| client.run(unshare(), REFERENCE));
        let ours = client.run(unshare(), OURS);
        (reference.join().expect("heard"), ours)
    });
    if std::env::var_os("UPDATE_TALKS").is_some() {
        std::fs::write(&recorded, &reference).expect("written");
    }
    let recorded = std::fs::read_to_string(&recorded).expect("a recorded transcript");
    assert_eq!(differences(&reference, &recorded), "", "{name}: Debian's (-) and what is kept (+)");
    let (reference, ours) = (masked(&reference), masked(&ours));
    assert_eq!(differences(&reference, &ours), "", "{name}: Debian's (-) and ours (+)");
}

/// Masks the flags for configuration errors and warnings. 2.1.5 also sets them for problems of the
/// cluster's state, and 2.1.9 does not.
fn masked(text: &str) -> String {
    ["config-errors=", "config-warnings="].iter().fold(text.to_owned(), |text, name| {
        text.replace(&format!("{name}0"), name).replace(&format!("{name}1"), name)
    })
}

/// The pairs of lines at the same position that differ.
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

/// The cases in which Debian's scheduler differs: it repairs invalid XML, answers members of the
/// cluster group, and (being 2.1.5) saves inputs with configuration errors in the series without
/// errors.
#[test]
fn ours() {
    let client = client("ours");
    let recorded = script_dir().join("ours.heard");
    let ours = client.run(unshare(), OURS);
    if std::env::var_os("UPDATE_TALKS").is_some() {
        std::fs::write(&recorded, &ours).expect("written");
    }
    let recorded = std::fs::read_to_string(&recorded).expect("a recorded transcript");
    assert_eq!(differences(&recorded, &ours), "", "what is kept (-) and ours (+)");
}
