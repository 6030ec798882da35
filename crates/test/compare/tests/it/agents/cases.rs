//! Each case is played with Debian's agent and with ours: the same exit statuses,
//! the same calls of other programs, the same files.

use std::path::Path;

use compare::agents::{Play, Side, furnish};
use testkit::{Subprocess, unshare};

#[track_caller]
fn compare(name: &str) {
    let case = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/cases/{name}.case"));
    let text = std::fs::read_to_string(case).expect("a case");
    let player = Subprocess::new(|side| {
        furnish();
        print!("{}", Play::new(Side::named(side)).play(&text));
    });
    let (theirs, ours) = (player.run(unshare(), "theirs"), player.run(unshare(), "ours"));
    assert!(theirs.contains("ends with 0"), "{theirs}");
    if theirs == ours {
        return;
    }
    // The line that was played last before both part.
    let (mut theirs, mut ours) = (theirs.lines(), ours.lines());
    let mut played = "";
    loop {
        let (their, our) = (theirs.next(), ours.next());
        if their != our {
            panic!("{name}, {played}\n  theirs {their:?}\n  ours   {our:?}");
        }
        if let Some(line) = our.filter(|line| line.starts_with('>')) {
            played = line;
        }
    }
}

macro_rules! cases {
    ($($name:ident),+ $(,)?) => {
        $(#[test] fn $name() { compare(stringify!($name)); })+
    };
}

cases! {
    alerts,
    attribute,
    cluster_mon,
    controld,
    dummy,
    health_cpu,
    health_io_wait,
    health_smart,
    ifspeed,
    ping,
    remote,
    stateful,
    sys_info,
}
