//! Sends the same requests for systemd units to Debian's executor and Systole's, on two full nodes,
//! and compares the replies.

use std::path::{Path, PathBuf};

use compare::execd::{differences, extract_transcript, print_transcript};
use lab::{Kind, Lab, Spec};
use testkit::Subprocess;

use crate::support::{program, require, tree};

const REFERENCE: &str = "/usr/lib/pacemaker/pacemaker-execd";

fn units_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/units")
}

/// Boots two full nodes, and installs the test units and the clients' files.
fn boot_nodes() -> Lab {
    let mut spec = Spec::new(2);
    spec.kind = Kind::Full;
    spec.image = Some(lab::image::ensure_built().unwrap());
    let lab = Lab::start(program(), None, spec).unwrap();
    let share = lab.dir().share();
    let copy = |from: PathBuf, to: &str| std::fs::copy(from, share.join(to)).unwrap();
    copy(std::env::current_exe().unwrap(), "client");
    copy(units_dir().join("units.talk"), "units.talk");
    copy(units_dir().join("make.sh"), "make.sh");
    copy(tree().join(&REFERENCE[1..]), "execd");
    copy(tree().join("usr/sbin/crm_resource"), "crm_resource");
    for node in [1, 2] {
        lab.run_in(node, &["sh", &format!("{}/make.sh", lab::NODE_SHARE)]).unwrap();
    }
    lab
}

/// Runs the client's script against an executor on a node, and returns the transcript.
fn run_client(client: &Subprocess, lab: &Lab, node: u32, execd: &str) -> String {
    let words = client.command_line(&format!("{}/client", lab::NODE_SHARE), execd);
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let output = Subprocess::printed(&lab.run_in(node, &words).unwrap());
    extract_transcript(&output).unwrap_or_else(|| panic!("{output}")).to_owned()
}

/// Removes start delays. After a start or stop, Debian's executor reports the time between its last
/// two polls of the unit.
fn without_delays(transcript: &str) -> String {
    let mut text = String::new();
    for part in transcript.split_inclusive("rsc_start_delay=\"") {
        text.push_str(part.trim_start_matches(|c: char| c.is_ascii_digit()));
    }
    text
}

/// Removes the message of systemd that Systole appends to the exit reason of a refused job.
fn without_systemd_messages(transcript: &str) -> String {
    let parts = transcript.split_inclusive("Unable to invoke systemd DBus method");
    let rest = |part: &'_ str| Some(part.strip_prefix(": ")?.find('"')? + ": ".len());
    parts.map(|part| &part[rest(part).unwrap_or(0)..]).collect()
}

/// Replaces both exit reasons of a timeout with one. The executors distinguish a job that systemd
/// has not accepted yet from one that is still running, and which occurs depends on the load.
fn normalize_timeouts(transcript: &str) -> String {
    let late = "did not complete in time\"";
    let lines = transcript.split_inclusive('\n').map(|line| {
        let Some((head, tail)) = line.split_once(late) else { return line.to_owned() };
        let at = head.rfind("rsc_exit_reason=").unwrap_or(head.len());
        format!("{}rsc_exit_reason=\"{TIMEOUT_REASON}\"{tail}", &head[..at])
    });
    lines.collect()
}

/// The exit reason for a job that systemd accepted but did not complete in time.
const TIMEOUT_REASON: &str =
    "Investigate reason for timeout, and adjust configured operation timeout if necessary";

#[test]
fn a_time_that_ran_out_has_one_reason() {
    let late =
        "* op rsc_exit_reason=\"stop action for systemd unit a did not complete in time\" x\n";
    let one = format!("* op rsc_exit_reason=\"{TIMEOUT_REASON}\" x\n");
    assert_eq!(normalize_timeouts(late), one);
    assert_eq!(normalize_timeouts(&one), one);
}

/// `crm_resource` options that query units.
const QUERIES: [&str; 13] = [
    "--list-standards",
    "--list-agents systemd",
    "--list-agents service",
    "--list-agents systemd --output-as=xml",
    "--show-metadata systemd:exec-simple",
    "--show-metadata systemd:exec-template@",
    "--show-metadata systemd:exec-time.timer",
    "--show-metadata systemd:exec-masked",
    "--show-metadata systemd:nobody",
    "--show-metadata service:exec-script",
    "--show-metadata service:exec-simple",
    "--validate --class systemd --agent exec-simple",
    "--validate --class systemd --agent nobody",
];

/// The output of a `crm_resource` for all [`QUERIES`] on n2.
fn run_queries(lab: &Lab, tool: &str) -> String {
    let ask = |line: &&str| {
        let script = format!("{tool} {line} 2>&1; echo \"status $?\"");
        let output = lab.run_in(2, &["sh", "-c", &script]).unwrap();
        format!("> {line}\n{}", output.replace(tool, "crm_resource"))
    };
    QUERIES.iter().map(ask).collect()
}

#[test]
fn full_units_are_as_under_upstream() {
    let client = Subprocess::new(|execd| {
        print_transcript(execd, &Path::new(lab::NODE_SHARE).join("units.talk"));
    });
    require(Kind::Full);
    let _machine = lab::layout::MachineLock::acquire().unwrap();
    let lab = boot_nodes();
    let ours = format!("{}/execd", lab::NODE_SHARE);
    let (reference, ours) = std::thread::scope(|scope| {
        let reference = scope.spawn(|| run_client(&client, &lab, 1, REFERENCE));
        let ours = run_client(&client, &lab, 2, &ours);
        (reference.join().unwrap(), ours)
    });
    let tool = format!("{}/crm_resource", lab::NODE_SHARE);
    let (theirs, own) = (run_queries(&lab, "crm_resource"), run_queries(&lab, &tool));
    assert_eq!(differences(&theirs, &own), "", "Debian's crm_resource (-) and ours (+)");
    let expected = units_dir().join("units.heard");
    assert!(ours.contains("DBus method: Unit exec-masked.service is masked."), "{ours}");
    let normalize = |transcript: &str| {
        normalize_timeouts(&without_delays(&without_systemd_messages(transcript)))
    };
    let (reference, ours) = (normalize(&reference), normalize(&ours));
    if std::env::var_os("UPDATE_TALKS").is_some() {
        std::fs::write(&expected, &reference).unwrap();
    }
    let expected = std::fs::read_to_string(&expected).unwrap();
    assert_eq!(differences(&reference, &expected), "", "Debian's (-) and what is kept (+)");
    assert_eq!(differences(&reference, &ours), "", "Debian's (-) and ours (+)");
}

/// Each monitor has five calls pending at once, and the system bus allows 128.
#[test]
fn full_units_pass_two_hundred_simultaneous_monitors() {
    const COUNT: usize = 200;
    let client = Subprocess::new(|execd| {
        print_transcript(execd, &Path::new(lab::NODE_SHARE).join("many.talk"));
    });
    require(Kind::Full);
    let _machine = lab::layout::MachineLock::acquire().unwrap();
    let lab = boot_nodes();
    let each = |line: fn(usize) -> String| (0..COUNT).map(line).collect::<String>();
    let register = each(|n| format!("register u{n} systemd:exec-simple\nawait 1\n"));
    let monitor = each(|n| format!("exec u{n} monitor\n"));
    // The monitors pile up while the bus is stopped.
    let script = format!(
        "do systemctl start dbus exec-simple; systemctl show -P MainPID dbus >/run/bus.pid\n\
         {register}do kill -STOP $(cat /run/bus.pid)\n\
         {monitor}do kill -CONT $(cat /run/bus.pid)\nawait {COUNT}\n"
    );
    std::fs::write(lab.dir().share().join("many.talk"), script).unwrap();
    let transcript = run_client(&client, &lab, 2, &format!("{}/execd", lab::NODE_SHARE));
    assert_eq!(
        transcript.matches("exec_op_status=\"0\" exec_rc=\"0\"").count(),
        COUNT,
        "{transcript}"
    );
}

/// systemd gives up on the process, and calls the unit failed.
#[test]
fn full_unit_whose_process_survives_its_stop_is_not_stopped() {
    let client = Subprocess::new(|execd| {
        print_transcript(execd, &Path::new(lab::NODE_SHARE).join("stubborn.talk"));
    });
    require(Kind::Full);
    let _machine = lab::layout::MachineLock::acquire().unwrap();
    let lab = boot_nodes();
    let unit = "[Service]\nExecStart=/usr/bin/env --ignore-signal=TERM sleep 1000\n\
                TimeoutStopSec=1\nSendSIGKILL=no\n";
    let script = format!(
        "do cp {}/stubborn.service /etc/systemd/system; systemctl start dbus stubborn\n\
         register u systemd:stubborn\nawait 1\nexec u stop timeout=5000\nawait 1\n\
         do pkill -KILL -xf 'sleep 1000'\nexec u stop\nawait 1\n",
        lab::NODE_SHARE
    );
    std::fs::write(lab.dir().share().join("stubborn.service"), unit).unwrap();
    std::fs::write(lab.dir().share().join("stubborn.talk"), script).unwrap();
    let transcript = run_client(&client, &lab, 2, &format!("{}/execd", lab::NODE_SHARE));
    let results = transcript.split("exec_op_status=\"").skip(1).map(|rest| &rest[..1]);
    assert_eq!(Vec::from_iter(results), ["2", "0"], "a timeout, then a success: {transcript}");
}

/// [EXE-15] The order before Pacemaker would make the stop wait for Pacemaker's own shutdown.
#[test]
fn full_upstream_executor_ends_the_drop_in_that_systole_has_written() {
    let client = Subprocess::new(|execd| {
        print_transcript(execd, &Path::new(lab::NODE_SHARE).join("rollback.talk"));
    });
    require(Kind::Full);
    let _machine = lab::layout::MachineLock::acquire().unwrap();
    let lab = boot_nodes();
    let run = |execd: &str, action: &str| {
        let script = format!(
            "do systemctl start dbus\nregister u systemd:exec-simple.service\nawait 1\n\
             exec u {action}\nawait 1\n"
        );
        std::fs::write(lab.dir().share().join("rollback.talk"), script).unwrap();
        let transcript = run_client(&client, &lab, 2, execd);
        assert!(transcript.contains("exec_op_status=\"0\" exec_rc=\"0\""), "{transcript}");
        lab.run_in(2, &["systemctl", "show", "-P", "Before", "exec-simple"]).unwrap()
    };
    let started = run(&format!("{}/execd", lab::NODE_SHARE), "start");
    assert!(started.contains("pacemaker.service"), "{started}");
    let stopped = run(REFERENCE, "stop");
    assert!(!stopped.contains("pacemaker.service"), "{stopped}");
}

/// [EXE-14] The unit's start is queued behind another unit, as it can be at boot.
#[test]
fn full_probe_finds_a_unit_whose_start_is_queued() {
    let client = Subprocess::new(|execd| {
        print_transcript(execd, &Path::new(lab::NODE_SHARE).join("queued.talk"));
    });
    require(Kind::Full);
    let _machine = lab::layout::MachineLock::acquire().unwrap();
    let lab = boot_nodes();
    let late = "[Unit]\nWants=slow.service\nAfter=slow.service\n[Service]\nExecStart=sleep 1000\n";
    let script = format!(
        "do cp {0}/late.service {0}/slow.service /etc/systemd/system; systemctl start dbus\n\
         register u systemd:late\nawait 1\ndo systemctl start --no-block late\n\
         exec u monitor\nawait 1\n\
         register v systemd:needy\nawait 1\n\
         do cp {0}/needy.service /etc/systemd/system\nexec v start\nawait 1\n",
        lab::NODE_SHARE
    );
    for (name, text) in [
        ("late.service", late),
        ("slow.service", "[Service]\nType=oneshot\nExecStart=sleep 3\n"),
        ("needy.service", "[Unit]\nRequires=absent.service\n[Service]\nExecStart=sleep 1000\n"),
        ("queued.talk", &script),
    ] {
        std::fs::write(lab.dir().share().join(name), text).unwrap();
    }
    let transcript = run_client(&client, &lab, 2, &format!("{}/execd", lab::NODE_SHARE));
    let results = transcript.split("exec_rc=\"").skip(1).map(|rest| &rest[..1]);
    assert_eq!(Vec::from_iter(results), ["0", "5"], "{transcript}");
    assert!(transcript.contains("cannot start: Unit absent.service not found"), "{transcript}");
}

/// [EXE-14]
#[test]
fn full_stop_covers_the_parts_of_a_unit_and_fails_with_its_command() {
    let client = Subprocess::new(|execd| {
        print_transcript(execd, &Path::new(lab::NODE_SHARE).join("stops.talk"));
    });
    require(Kind::Full);
    let _machine = lab::layout::MachineLock::acquire().unwrap();
    let lab = boot_nodes();
    let oneshot = "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=true\n";
    let part = "[Unit]\nPartOf=whole.service\n[Service]\nExecStart=sleep 1000\n\
                ExecStop=sh -c 'sleep 2; touch /run/part-has-stopped'\n";
    let mut script = "do systemctl start dbus\n".to_owned();
    for (name, text) in [
        ("failing", format!("{oneshot}ExecStop=false\nExecStopPost=systemctl daemon-reload\n")),
        ("tolerant", format!("{oneshot}ExecStop=-false\n")),
        ("killed", "[Service]\nExecStart=sleep 1000\nExecStop=false\n".to_owned()),
        ("part", part.to_owned()),
        ("whole", format!("[Unit]\nWants=part.service\n{oneshot}")),
        // The stop of `database` stays queued until `pool` has stopped.
        ("database", part.replace("whole", "wrapper").replace("part-has", "database-has")),
        (
            "pool",
            format!(
                "[Unit]\nRequires=database.service\nAfter=database.service\n{oneshot}ExecStop=sleep 2\n"
            ),
        ),
        ("wrapper", format!("[Unit]\nWants=pool.service\n{oneshot}")),
    ] {
        std::fs::write(lab.dir().share().join(format!("{name}.service")), text).unwrap();
        script += &format!("do cp {}/{name}.service /etc/systemd/system\n", lab::NODE_SHARE);
    }
    for name in ["failing", "tolerant", "killed", "whole", "wrapper"] {
        script += &format!(
            "register {name} systemd:{name}\nawait 1\nexec {name} start\nawait 1\n\
             exec {name} stop\nawait 1\n\
             do echo after {name}: $(cd /run; ls | grep has-stopped)\n"
        );
    }
    std::fs::write(lab.dir().share().join("stops.talk"), script).unwrap();
    let transcript = run_client(&client, &lab, 2, &format!("{}/execd", lab::NODE_SHARE));
    let results = transcript.split("exec_rc=\"").skip(1).map(|rest| &rest[..1]);
    assert_eq!(String::from_iter(results), "0100000000", "{transcript}");
    for expected in ["after whole: part-has-stopped", "after wrapper: database-has-stopped"] {
        assert!(transcript.contains(expected), "{transcript}");
    }
}
