//! Systole's fence agents: `fence_watchdog` compared with Debian's, and `fence_legacy`.

use std::io::Write;
use std::process::{Command, Stdio};

const AGENTS: [&str; 2] = [
    "/usr/sbin/fence_watchdog",
    concat!(env!("CARGO_MANIFEST_DIR"), "/../../../agents/fence/fence_watchdog"),
];

pub(crate) const LEGACY: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../../../agents/fence/fence_legacy");

/// Runs an agent, and returns its stdout and exit status.
fn run_agent(agent: &str, args: &[&str], input: &str) -> (String, Option<i32>) {
    let mut child = Command::new(agent)
        .args(args)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .expect("it runs");
    // The agent may exit before it has read all input.
    let _ = child.stdin.take().expect("piped").write_all(input.as_bytes());
    let output = child.wait_with_output().expect("it ends");
    (String::from_utf8_lossy(&output.stdout).into_owned(), output.status.code())
}

#[test]
fn the_watchdog_agents_exit_statuses_match_upstream() {
    let calls: [(&[&str], &str); 8] = [
        (&[], "action=off\nplug=n1\n"),
        (&[], "action=monitor\n"),
        (&[], "action=metadata\n"),
        (&["-o", "metadata"], ""),
        (&["-o", "reboot", "-n", "n1"], ""),
        (&["-V"], ""),
        (&["-h"], ""),
        (&["-x"], ""),
    ];
    for (args, input) in calls {
        let [theirs, ours] = AGENTS.map(|agent| run_agent(agent, args, input).1);
        assert_eq!(theirs, ours, "{args:?} {input:?}");
    }
}

#[test]
fn the_watchdogs_agent_has_the_same_parameters_and_actions() {
    let names = |agent| {
        let (text, _) = run_agent(agent, &["-o", "metadata"], "");
        let names = text
            .split(['<', '>'])
            .filter(|part| part.starts_with("parameter name=") || part.starts_with("action name="));
        names.map(|part| part.trim_end_matches(['/', ' ']).to_owned()).collect::<Vec<_>>()
    };
    let [theirs, ours] = AGENTS.map(names);
    assert_eq!(theirs, ours);
    assert!(!ours.is_empty());
}

/// With `echo` in the place of `stonith`, the output is the command line.
fn legacy_command(input: &str) -> (String, Option<i32>) {
    run_agent(LEGACY, &[], &format!("stonith=/bin/echo\npassword=secret\n{input}\n"))
}

#[test]
fn fence_legacy_keeps_parameters_off_the_command_line() {
    for (action, arguments) in
        [("reboot", "-T reset n1"), ("OFF", "-T off n1"), ("list", "-l"), ("monitor", "-S")]
    {
        let input = format!("action={action}\nplugin=external/x\nnodename=n1");
        let expected = format!("-t external/x -E {arguments}\n");
        assert_eq!(legacy_command(&input), (expected, Some(0)));
    }
}

#[test]
fn fence_legacy_refuses_names_that_a_shell_would_interpret() {
    for input in [
        "action=off\nplugin=null\nnodename=n1;n2",
        "action=off\nplugin=null\nnodename=-l",
        "action=off\nplugin=null",
        "action=list\nplugin=external/../x",
        "action=list\nplugin=external/x y",
        "action=unknown\nplugin=null",
    ] {
        assert_eq!(legacy_command(input), (String::new(), Some(1)), "{input}");
    }
}
