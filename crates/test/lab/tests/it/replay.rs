//! The flight recordings of a working cluster replay on every daemon's core.

use std::path::Path;

use lab::mix::DAEMONS;
use lab::{Lab, Mix, NODE_PROGRAM, NODE_SHARE, Spec};
use recorder::format::{Kind, MAGIC, encode};
use recorder::replay::{Segment, read, segments};

use crate::support::{light, tree};

/// The value of a variable that every daemon inherits and that no recording may contain.
const TOKEN: &str = "hush-8f3b9d";

/// Defines `await CONDITION`, and what the daemons inherit.
const PRELUDE: &str = r#"
await() { timeout 60 sh -c "until $1; do sleep 0.1; done" >/dev/null 2>&1 || { echo "timed out: $1" >&2; exit 1; }; }
export SYSTOLE_RECORDING_MAX_INPUT=1048576
"#;

/// An election, joins, transitions, agents, an alert and clients of each daemon.
const WORK: &str = r#"
await 'crm_mon -1 | grep -q "Online: . n1 n2"'
cibadmin -C -o configuration -X '<alerts><alert id="alert" path="/bin/true"/></alerts>'
cibadmin -C -o resources -X '<primitive id="app" class="ocf" provider="pacemaker" type="Dummy"/>'
await 'crm_resource -W -r app | grep -q "running on"'
await 'crm_resource -W -r fencing | grep -q "running on"'
attrd_updater -n colour -U blue
await 'cibadmin -Q | grep -q colour'
stonith_admin --list-registered
crm_node --list
crmadmin -P
"#;

/// A parameter, which the fencer's recording replaces with a placeholder.
const PARAMETER: &str = r#"
crm_resource -r app -p fake -v changed
crm_resource --wait --timeout 60s
"#;

fn shell(lab: &Lab, node: u32, script: &str) -> String {
    // The lab takes a command as a single line.
    let lines = PRELUDE.lines().chain(script.lines()).filter(|line| !line.is_empty());
    let script = lines.collect::<Vec<_>>().join("; ");
    lab.run_in(node, &["sh", "-euc", &script]).unwrap_or_else(|why| panic!("{script}\n{why}"))
}

/// Runs two recording nodes through [`WORK`] and `more`, and stops them. The recordings are in the
/// shared directory, under `n1` and `n2`. Returns the name of the DC.
fn record(lab: &Lab, more: &str) -> String {
    let start = |node: u32, directory: &str, command: &str| {
        let variables = format!("CLOUD_TOKEN={TOKEN} SYSTOLE_RECORDING=/tmp/recordings{directory}");
        let prepare = "mkdir -p -m 755 /tmp/recordings";
        shell(lab, node, &format!("{prepare}; {variables} {command} </dev/null >/dev/null 2>&1"));
    };
    for node in [1, 2] {
        start(node, "/corosync", "corosync");
    }
    shell(lab, 1, "await 'corosync-quorumtool -s | grep -q \"^Nodes: *2\"'");
    for node in [1, 2] {
        start(node, "", "setsid -f pacemakerd");
    }
    shell(lab, 1, &format!("{WORK}{more}"));
    let dc = shell(lab, 1, "crmadmin --dc_lookup --quiet").trim().to_owned();
    for node in [2, 1] {
        shell(lab, node, &format!("{NODE_PROGRAM} __stack stop"));
        shell(lab, node, &format!("cp -r /tmp/recordings {NODE_SHARE}/n{node}"));
    }
    dc
}

fn two_nodes() -> Spec {
    let mut spec = Spec::new(2);
    spec.mix = Mix::parse("ours").unwrap();
    spec.dist = Some(tree());
    spec
}

/// What a replay prints, followed by its exit status.
fn replay(lab: &Lab, node: &str, daemon: &str) -> String {
    let command = format!("systole-replay run --quiet {NODE_SHARE}/{node}/{daemon} 2>&1");
    shell(lab, 1, &format!("{command} && echo status 0 || echo status $?")).trim().to_owned()
}

/// Replays every recording, and returns the daemons whose replay had placeholders.
fn replay_all(lab: &Lab) -> Vec<&'static str> {
    let mut redacted = Vec::new();
    for node in ["n1", "n2"] {
        for daemon in DAEMONS.iter().map(|daemon| daemon.name) {
            let printed = replay(lab, node, daemon);
            let is_same = printed.ends_with("; 0 differences, 0 gaps\nstatus 0");
            assert!(is_same && !printed.starts_with("0 inputs"), "{daemon} on {node}: {printed}");
            if printed.contains("placeholders") {
                redacted.push(daemon);
            }
        }
    }
    redacted
}

/// Changes the recorded CPU time, which a controller sends in its votes.
fn change_user_time(recording: &Path) {
    let mut changed = 0;
    for file in segments(recording).unwrap() {
        let Segment { header, entries, .. } = read(&file).unwrap();
        let mut bytes = MAGIC.to_vec();
        encode(Kind::Header(header), &mut bytes);
        for mut entry in entries {
            if let Kind::Outputs(outputs) = &mut entry {
                for answer in outputs.answers.iter_mut().filter(|a| a.query.contains("user time")) {
                    answer.values = vec!["12345678901".to_owned()];
                    changed += 1;
                }
            }
            encode(entry, &mut bytes);
        }
        std::fs::write(file, bytes).unwrap();
    }
    assert!(changed > 0, "the controller's recording has no CPU time");
}

#[test]
fn the_whole_stack_replays_and_a_changed_answer_is_found() {
    let (lab, _machine) = light(two_nodes());
    let dc = record(&lab, "");
    assert_eq!(replay_all(&lab), [""; 0]);
    let leaks = shell(&lab, 1, &format!("grep -rla {TOKEN} {NODE_SHARE}/n1 {NODE_SHARE}/n2 || :"));
    assert_eq!(leaks.trim(), "");

    change_user_time(&lab.dir().share().join(&dc).join("pacemaker-controld"));
    let printed = replay(&lab, &dc, "pacemaker-controld");
    assert!(printed.ends_with("; 1 differences, 0 gaps\nstatus 1"), "{printed}");
}

#[test]
fn the_fencer_replays_with_placeholders_and_reports_them() {
    let (lab, _machine) = light(two_nodes());
    record(&lab, PARAMETER);
    assert_eq!(replay_all(&lab), ["pacemaker-fenced"; 2]);
}
