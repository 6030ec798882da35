//! Sends each script in `tests/execd/talks` to Debian's executor and to Systole's. Both transcripts
//! must equal the `.heard` file next to the script. `UPDATE_TALKS=1` rewrites that file from
//! Debian's transcript.

use std::path::{Path, PathBuf};

use compare::execd::differences;
use testkit::{Subprocess, unshare};

use crate::execd::sandbox::{OURS, REFERENCE, furnish};

fn script_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/execd/talks")
}

fn compare(name: &str) {
    let script = script_dir().join(format!("{name}.talk"));
    let recorded = script_dir().join(format!("{name}.heard"));
    let client = Subprocess::new(|execd| {
        furnish();
        compare::execd::print_transcript(execd, &script);
    });
    let heard = |execd: &str| {
        let text = client.run(unshare(), execd);
        compare::execd::extract_transcript(&text).unwrap_or_else(|| panic!("{text}")).to_owned()
    };
    let (reference, ours) = std::thread::scope(|scope| {
        let reference = scope.spawn(|| heard(REFERENCE));
        let ours = heard(OURS);
        (reference.join().expect("heard"), ours)
    });
    if std::env::var_os("UPDATE_TALKS").is_some() {
        std::fs::write(&recorded, &reference).expect("written");
    }
    let recorded = std::fs::read_to_string(&recorded).expect("a recorded transcript");
    assert_eq!(differences(&reference, &recorded), "", "{name}: Debian's (-) and what is kept (+)");
    assert_eq!(differences(&reference, &ours), "", "{name}: Debian's (-) and ours (+)");
}

macro_rules! talks {
    ($($(#[$doc:meta])* $name:ident),+ $(,)?) => {
        $($(#[$doc])* #[test] fn $name() { compare(stringify!($name)); })+
    };
}

talks! {
    /// A timeout in each agent action, and invalid time values.
    actions,
    alerts,
    bad,
    /// With Debian's fencer.
    fencing,
    life,
    queue,
    results,
    secrets,
}
