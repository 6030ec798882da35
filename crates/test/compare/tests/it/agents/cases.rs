//! Runs each case with Debian's agent and with Systole's. The exit statuses, the calls of other
//! programs and the resulting files must match.

use std::path::Path;

use compare::agents::{CaseRunner, Side, set_up_sandbox};
use testkit::{Subprocess, unshare};

#[track_caller]
fn compare(name: &str) {
    let case = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/cases/{name}.case"));
    let text = std::fs::read_to_string(case).expect("a case");
    let runner = Subprocess::new(|side| {
        set_up_sandbox();
        print!("{}", CaseRunner::new(Side::named(side)).run_case(&text));
    });
    let (theirs, ours) = (runner.run(unshare(), "theirs"), runner.run(unshare(), "ours"));
    assert!(theirs.contains("ends with 0"), "{theirs}");
    if theirs == ours {
        return;
    }
    // Report the first difference, with the command that caused it.
    let (mut theirs, mut ours) = (theirs.lines(), ours.lines());
    let mut last_command = "";
    loop {
        let (their, our) = (theirs.next(), ours.next());
        if their != our {
            panic!("{name}, {last_command}\n  theirs {their:?}\n  ours   {our:?}");
        }
        if let Some(line) = our.filter(|line| line.starts_with('>')) {
            last_command = line;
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
