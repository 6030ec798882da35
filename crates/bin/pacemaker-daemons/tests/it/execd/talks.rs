//! Each script of `tests/execd/talks` is said to Debian's executor and to ours; what
//! is heard must be the same, and what the file beside it says.
//! `UPDATE_TALKS=1` writes that file from what Debian's says.

use std::path::{Path, PathBuf};

use compare::execd::differences;
use testkit::{Subprocess, unshare};

use crate::execd::sandbox::{OURS, REFERENCE, furnish};

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/execd/talks")
}

fn compare(name: &str) {
    let script = folder().join(format!("{name}.talk"));
    let kept = folder().join(format!("{name}.heard"));
    let client = Subprocess::new(|execd| {
        furnish();
        compare::execd::play(execd, &script);
    });
    let heard = |execd: &str| {
        let text = client.run(unshare(), execd);
        compare::execd::heard(&text).unwrap_or_else(|| panic!("{text}")).to_owned()
    };
    let (reference, ours) = std::thread::scope(|scope| {
        let reference = scope.spawn(|| heard(REFERENCE));
        let ours = heard(OURS);
        (reference.join().expect("heard"), ours)
    });
    if std::env::var_os("UPDATE_TALKS").is_some() {
        std::fs::write(&kept, &reference).expect("written");
    }
    let kept = std::fs::read_to_string(&kept).expect("a recorded transcript");
    assert_eq!(differences(&reference, &kept), "", "{name}: Debian's (-) and what is kept (+)");
    assert_eq!(differences(&reference, &ours), "", "{name}: Debian's (-) and ours (+)");
}

macro_rules! talks {
    ($($(#[$doc:meta])* $name:ident),+ $(,)?) => {
        $($(#[$doc])* #[test] fn $name() { compare(stringify!($name)); })+
    };
}

talks! {
    /// Each action of an agent that takes too long, and times that are none.
    actions,
    alerts,
    bad,
    /// On Debian's fencer.
    fencing,
    life,
    queue,
    results,
    secrets,
}
