//! Compares the commands of `crm_resource` that need no cluster with Pacemaker 2.1.5. Each command
//! line runs in its own namespaces, so that the agents cannot affect the machine.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Output};

use compare::based::ScratchDir;

use crate::beside::words;

/// The agents of the provider `testing`, which succeed and fail in different ways.
/// [`install_agents`] makes `noexec` not executable, and `folder` a directory.
const AGENTS: &[(&str, &str)] = &[
    ("fails", "#!/bin/sh\nexit 1\n"),
    ("silent", "#!/bin/sh\nexit 0\n"),
    ("plain", "#!/bin/sh\necho not xml\necho err >&2\n"),
    ("xml", "#!/bin/sh\necho '<a/>'\necho bad >&2\nexit 3\n"),
    ("xmlok", "#!/bin/sh\necho '<a x=\"1\">]]</a>'\n"),
    ("killed", "#!/bin/sh\nkill -9 $$\n"),
    ("slow", "#!/bin/sh\nsleep 60\n"),
    (
        "why",
        "#!/bin/sh\necho 'ocf-exit-reason:first' >&2\necho 'ocf-exit-reason:it is so' >&2\nexit 5\n",
    ),
    ("high", "#!/bin/sh\nexit 77\n"),
    (
        "told",
        "#!/bin/sh\necho \"$*\"\nenv | grep -E '^(OCF_|HA_debug|PCMK_service)' | grep -v TRACE | sort\n",
    ),
    ("nohead", "exit 5\n"),
    ("nointerpreter", "#!/nope\n"),
    ("noexec", "#!/bin/sh\n"),
    ("folder", ""),
];

/// Command lines that list agents or print metadata.
const QUERIES: &[&str] = &[
    "--list-standards",
    "--list-ocf-providers",
    "--list-agents ocf",
    "--list-agents OCF",
    "--list-agents ocf:pacemaker",
    "--list-agents ocf:testing",
    "--list-agents ocf:nobody",
    "--list-agents ocf:",
    "--list-agents ocf:pacemaker:x",
    "--list-agents lsb",
    "--list-agents service",
    "--list-agents systemd",
    "--list-agents stonith",
    "--list-agents nonsense",
    "--list-agents=",
    "--list-agents :",
    "--list-agents",
    "--list-ocf-alternatives Dummy",
    "--list-ocf-alternatives dummy",
    "--list-ocf-alternatives nobody",
    "--show-metadata ocf:pacemaker:remote",
    "--show-metadata OCF:heartbeat:Dummy",
    "--show-metadata ocf:pacemaker:nobody",
    "--show-metadata ocf:Dummy",
    "--show-metadata ocf::Dummy",
    "--show-metadata ocf:pacemaker:",
    "--show-metadata :x:y",
    "--show-metadata nonsense",
    "--show-metadata",
    "--show-metadata lsb:procps",
    "--show-metadata lsb:nobody",
    "--show-metadata service:procps",
    "--show-metadata systemd:nobody",
    "--show-metadata stonith:fence_dummy",
    "--show-metadata stonith:fence_nobody",
    "--show-metadata ocf:testing:fails",
    "--show-metadata ocf:testing:silent",
    "--show-metadata ocf:testing:plain",
    "--show-metadata ocf:testing:told",
    "--show-metadata ocf:testing:xmlok",
    "--show-metadata ocf:testing:killed",
    "--show-metadata ocf:testing:noexec",
    "--show-metadata ocf:testing:folder",
    "--show-metadata ocf:testing:nointerpreter",
    "--list-standards --list-ocf-providers",
    "--list-standards -Q",
    "--list-standards -r x",
    "--list-standards more words",
    "--expired --list-standards",
    "--output-as=json --list-standards",
    "--output-to=- --list-standards",
];

/// Command lines that run an agent.
const ACTIONS: &[&str] = &[
    "--validate --class ocf --provider pacemaker --agent Dummy",
    "--validate --class ocf --provider pacemaker --agent Dummy --option op_sleep=some",
    "--validate=10 --class ocf --provider pacemaker --agent Dummy --option state=/nope/x",
    "--validate 10 --class ocf --provider pacemaker --agent Dummy --option state=/nope/x",
    "--validate=-1 --class ocf --provider pacemaker --agent Dummy",
    "--validate=x --class ocf --provider pacemaker --agent Dummy",
    "--validate --class ocf --provider pacemaker --agent attribute --option active_value=0",
    "--validate --class ocf --provider pacemaker --agent ClusterMon",
    "--validate --class ocf --agent Dummy",
    "--validate --class ocf --provider pacemaker",
    "--validate --class lsb --agent procps",
    "--validate --class stonith --agent fence_dummy",
    "--validate --class nonsense --agent Dummy",
    "--validate --class OCF --provider pacemaker --agent Dummy",
    "--validate --class ocf --provider pacemaker --agent nobody",
    "--validate --class ocf --provider pacemaker --agent Dummy --option novalue",
    "--validate --class ocf --provider pacemaker --agent Dummy --option a=",
    // The invalid argument comes first, because 2.1.5 always names the first argument.
    "extra --validate --class ocf --provider pacemaker --agent Dummy",
    "extra= --validate --class ocf --provider pacemaker --agent Dummy",
    "--validate",
    "--validate -r x",
    "--force-start --class ocf --provider pacemaker --agent Dummy",
    "--force-start --class ocf --provider pacemaker --agent Dummy fake=1",
    "--force-stop -Q --class ocf --provider pacemaker --agent Dummy",
    "--force-check --class ocf --provider testing --agent fails",
    "--force-check --class ocf --provider testing --agent plain",
    "--force-check --class ocf --provider testing --agent xml",
    "--force-check --class ocf --provider testing --agent xmlok",
    "--force-check --class ocf --provider testing --agent killed",
    "--force-check --class ocf --provider testing --agent why",
    "--force-check --class ocf --provider testing --agent high",
    "--force-check --class ocf --provider testing --agent nohead",
    "--force-check --class ocf --provider testing --agent nointerpreter",
    "--force-check --class ocf --provider testing --agent noexec",
    "--force-check --class ocf --provider testing --agent folder",
    "--force-check --class ocf --provider testing --agent slow --timeout 300ms",
    "--force-check=7 --class ocf --provider testing --agent told --option a=b --option 'c=d e'",
    "--force-check --class ocf --provider testing --agent told --option a=b a=c --timeout 5",
    "--force-promote --class ocf --provider testing --agent told",
    "--force-demote --class ocf --provider testing --agent told",
    "--validate --class ocf --provider testing --agent told --option a=b=c",
    "--force-check --class lsb --agent procps",
    "--force-check --class service --agent procps",
    "--force-check --class service --agent nobody",
    "--force-check --class lsb --provider x --agent procps",
    "--force-check --class stonith --agent fence_nobody",
    "--force-check --class stonith --provider x --agent fence_dummy",
    "--force-check --class systemd --agent nobody",
    "--force-check --class ocf --provider pacemaker --agent Dummy -r x",
    "--class ocf --provider pacemaker --agent Dummy",
    "--class ocf",
    "--list --class ocf",
];

/// Command lines that need a cluster. They run without one.
const CLUSTER_COMMANDS: &[&str] = &[
    "",
    "-L",
    "-l",
    "-c",
    "-W -r x",
    "-W",
    "--nonsense",
    "-p",
    "--move",
    "--option a=b",
    "--wait",
    "--wait a=b",
    "--restart -r x a=b",
    "--fail -r x",
    "--fail -r x -N y",
    "--digests -r x",
    "--digests -r x -N y a=b",
    "a --digests -r x -N y",
    "--cleanup",
    "--set-parameter a -r x -v 1",
    "--output-as=xml -L",
    "--output-as=xml --move",
];

/// Prepares the namespaces with an empty `/run` and the test agents, and runs the tool.
const SANDBOX_SCRIPT: &str = "mount --make-rprivate / && mount -t tmpfs room /run && mkdir /run/up /run/work \
    && mount -t overlay -o lowerdir=$0:/usr/lib/ocf/resource.d,upperdir=/run/up,workdir=/run/work room \
       /usr/lib/ocf/resource.d && cd /run && program=$1 && shift && exec -a crm_resource $program \"$@\"";

fn run_in_sandbox(agents: &Path, program: &str, args: &[String]) -> Output {
    let mut command = Command::new("unshare");
    command.args(["--net", "--mount", "--pid", "--ipc", "--fork", "--kill-child", "--mount-proc"]);
    command.args(["bash", "-c", SANDBOX_SCRIPT]).arg(agents).arg(program).args(args);
    command.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin").output().expect("unshare runs")
}

fn install_agents() -> ScratchDir {
    use std::os::unix::fs::PermissionsExt;
    let directory = ScratchDir::new().expect("a directory");
    let provider = directory.path().join("testing");
    std::fs::create_dir(&provider).expect("a directory");
    for (name, text) in AGENTS {
        let path = provider.join(name);
        if *name == "folder" {
            std::fs::create_dir(&path).expect("a directory");
            continue;
        }
        std::fs::write(&path, text).expect("written");
        let mode = if *name == "noexec" { 0o644 } else { 0o755 };
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).expect("its mode");
    }
    directory
}

/// Runs a command line with both tools, and describes the difference if there is one.
fn difference(agents: &Path, line: &str) -> Option<String> {
    let args = words(line);
    let [ours, theirs] =
        [env!("CARGO_BIN_EXE_pcmk-tools"), "/usr/sbin/crm_resource"].map(|program| {
            let output = run_in_sandbox(agents, program, &args);
            let text = |bytes: &[u8]| {
                // The two versions pass different feature sets to agents.
                String::from_utf8_lossy(bytes).replace("3.19.6", "3.16.1")
            };
            (output.status.code(), text(&output.stdout), text(&output.stderr))
        });
    (ours != theirs).then(|| format!("{line}\n  ours   {ours:?}\n  theirs {theirs:?}\n"))
}

fn compare(lines: &[&str]) {
    let agents = install_agents();
    let mut different = String::new();
    for line in lines {
        different.extend(difference(agents.path(), line));
    }
    assert!(different.is_empty(), "{different}");
}

#[test]
fn questions_as_text() {
    compare(QUERIES);
}

#[test]
fn questions_as_xml() {
    let lines = QUERIES.iter().filter(|line| !line.starts_with("--output"));
    let lines: Vec<String> = lines.map(|line| format!("--output-as=xml {line}")).collect();
    compare(&lines.iter().map(String::as_str).collect::<Vec<_>>());
}

#[test]
fn actions_as_text() {
    compare(ACTIONS);
}

#[test]
fn actions_as_xml() {
    let lines: Vec<String> = ACTIONS.iter().map(|line| format!("{line} --output-as=xml")).collect();
    compare(&lines.iter().map(String::as_str).collect::<Vec<_>>());
}

#[test]
fn without_a_cluster() {
    compare(CLUSTER_COMMANDS);
}

#[test]
fn an_invalid_override_is_named() {
    let args = words("--digests -r x -N y a=b wrong c=d");
    let output = run_in_sandbox(install_agents().path(), crate::OURS, &args);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(stderr, "crm_resource: Error parsing 'wrong' as a name=value pair\n");
    assert_eq!(output.status.code(), Some(64));
}

/// Upstream uses only the first word.
#[test]
fn an_override_keeps_all_its_words() {
    let args = words("--force-start --class ocf --provider pacemaker --agent Dummy 'fake=a b'");
    let output = run_in_sandbox(install_agents().path(), crate::OURS, &args);
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(stdout.contains("'fake' = 'a b'"), "{stdout}");
}

/// Commands of pcs and crmsh that call `crm_resource`.
const SHELL_COMMANDS: &[&str] = &[
    "pcs resource standards",
    "pcs resource agents ocf:pacemaker",
    "pcs resource describe ocf:heartbeat:IPaddr2",
    "pcs resource describe ocf:pacemaker:nobody",
    "pcs stonith describe fence_dummy",
    "crm ra classes",
    "crm ra info ocf:pacemaker:Dummy",
];

/// Runs a command of a cluster shell, optionally with Systole's tool mounted over upstream's.
fn run_shell(line: &str, with_systole: bool) -> (Option<i32>, String, String) {
    let mount = if with_systole { "mount --bind $1 /usr/sbin/crm_resource && " } else { "" };
    let script = format!(
        "mount --make-rprivate / && mount -t tmpfs room /run && {mount} shift && exec \"$@\""
    );
    let home = ScratchDir::new().expect("a directory");
    let mut command = Command::new("unshare");
    command.args(["--net", "--mount", "--pid", "--ipc", "--fork", "--kill-child", "--mount-proc"]);
    command.args(["bash", "-c", &script, "bash", env!("CARGO_BIN_EXE_pcmk-tools")]);
    command.args(words(line)).env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
    command.env("HOME", home.path()).env("LC_ALL", "C.UTF-8").env("TERM", "dumb");
    let output = command.output().expect("unshare runs");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (output.status.code(), text(&output.stdout), text(&output.stderr))
}

#[test]
fn shells_see_no_difference() {
    let mut different = String::new();
    for line in SHELL_COMMANDS {
        let (ours, theirs) = (run_shell(line, true), run_shell(line, false));
        if ours != theirs {
            different.push_str(&format!("{line}\n  ours   {ours:?}\n  theirs {theirs:?}\n"));
        }
    }
    assert!(different.is_empty(), "{different}");
}

/// `--explain` gives the scheduler's reasons, which upstream cannot.
#[test]
fn why_a_resource_stays_stopped_is_explained() {
    let cib = |more: &str| {
        format!(
            "<cib validate-with=\"pacemaker-3.7\" crm_feature_set=\"3.16.1\" have-quorum=\"1\" \
             admin_epoch=\"0\" epoch=\"1\" num_updates=\"0\" \
             dc-uuid=\"1\"><configuration><crm_config><cluster_property_set id=\"o\"><nvpair \
             id=\"f\" name=\"stonith-enabled\" value=\"false\"/></cluster_property_set></crm_config><nodes><node id=\"1\" uname=\"n1\"/></nodes>\
             <resources><primitive id=\"web\" class=\"ocf\" provider=\"heartbeat\" type=\"Dummy\"/>\
             </resources><constraints>{more}</constraints></configuration><status>\
             <node_state id=\"1\" uname=\"n1\" in_ccm=\"true\" crmd=\"online\" join=\"member\" \
             expected=\"member\"/></status></cib>"
        )
    };
    let ban = "<rsc_location id=\"keep-away\" rsc=\"web\" node=\"n1\" score=\"-INFINITY\"/>";
    let directory = ScratchDir::new().expect("a directory");
    for (name, text) in [("in.xml", cib(ban)), ("free.xml", cib(""))] {
        std::fs::write(directory.path().join(name), text).expect("a file");
    }
    let stdout_of = |tool: &str, line: &str, file: &str| {
        let mut command = Command::new(crate::OURS);
        command.arg0(tool).args(line.split(' ')).env("CIB_file", directory.path().join(file));
        String::from_utf8(command.output().expect("it runs").stdout).expect("text")
    };
    let why = stdout_of("crm_resource", "--why -r web --explain", "in.xml");
    assert!(why.starts_with("Resource web is not running\n"), "{why}");
    assert!(why.contains("location constraint keep-away bans it from n1."), "{why}");
    assert_eq!(stdout_of("crm_resource", "-r web --explain", "in.xml"), why);
    let cloned = cib("").replace("<primitive", "<clone id=\"c\"><primitive");
    let cloned = cloned.replace("</resources>", "</clone></resources>");
    let cloned = cloned.replace("</nodes>", "<node id=\"2\" uname=\"n2\"/></nodes>");
    std::fs::write(directory.path().join("clone.xml"), cloned).expect("a file");
    let all = stdout_of("crm_resource", "-r web --explain", "clone.xml");
    assert!(all.contains("* web:0 is ") && all.contains("* web:1 is "), "{all}");
    let shown = stdout_of("crm_mon", "-1 --explain", "in.xml");
    assert!(shown.contains("\nExplanation:\n  * web is stopped") && shown.contains("keep-away"));
    let shown = stdout_of("crm_mon", "--output-as=xml --explain", "in.xml");
    assert!(shown.contains("<explanation>") && shown.contains("keep-away"), "{shown}");
    assert!(!stdout_of("crm_mon", "-1 --explain", "free.xml").contains("Explanation"));
}
