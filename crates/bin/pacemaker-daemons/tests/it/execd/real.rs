//! Runs Debian's resource agents through Debian's executor and Systole's. Start, monitor, stop,
//! validation and metadata actions must have the same results.
//!
//! Each script in `tests/execd/real` has commands of [`compare::execd::ExecdSession`], and these:
//!
//! ```text
//! sh COMMAND LINE     run a shell command in the sandbox; it must succeed
//! try COMMAND LINE    the same, but it may fail
//! needs PROGRAM       the lines that follow need this program
//! ```
//!
//! The host's directories are overlaid, so whatever a service writes is discarded with the sandbox.
//! A script fails if a program that it needs is not installed.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use compare::execd::ExecdSession;
use nix::mount::{MsFlags, mount};
use testkit::Subprocess;

use crate::execd::sandbox::{OURS, REFERENCE, furnish};

/// The directories that services write to.
const OVERLAID: [&str; 4] = ["/etc", "/var", "/usr/bin", "/srv"];
/// Where the overlays store their changes.
const OVERLAY_DIR: &str = "/mnt";

/// Mounts a private overlay on each of those directories.
fn mount_overlays() {
    let none = None::<&str>;
    mount(Some("room"), OVERLAY_DIR, Some("tmpfs"), MsFlags::empty(), none).expect(OVERLAY_DIR);
    for directory in OVERLAID {
        let name = directory.replace('/', "-");
        let (upper, work) =
            (format!("{OVERLAY_DIR}/{name}/upper"), format!("{OVERLAY_DIR}/{name}/work"));
        for made in [&upper, &work] {
            std::fs::create_dir_all(made).expect("a folder");
        }
        let layers = format!("lowerdir={directory},upperdir={upper},workdir={work}");
        mount(Some("room"), directory, Some("overlay"), MsFlags::empty(), Some(layers.as_str()))
            .expect(directory);
    }
}

fn play(execd: &str, script: &str) -> String {
    let mut talk = ExecdSession::start(execd);
    let mut transcript = String::new();
    for line in script.lines().map(str::trim) {
        if let Some(program) = line.strip_prefix("needs ") {
            assert!(is_installed(program), "{program} is missing: run `cargo xtask setup --long`");
        } else if let Some(command) = line.strip_prefix("sh ") {
            if !shell(command) {
                let _ = writeln!(transcript, "! it failed: {command}");
            }
        } else if let Some(command) = line.strip_prefix("try ") {
            shell(command);
        } else {
            transcript.push_str(&talk.run(line));
        }
    }
    transcript
}

fn is_installed(program: &str) -> bool {
    ["/usr/sbin", "/usr/bin"].iter().any(|directory| Path::new(directory).join(program).exists())
}

fn shell(command: &str) -> bool {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", command]).env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
    shell.stdin(Stdio::null()).stdout(Stdio::null());
    shell.status().expect("a shell").success()
}

/// Namespaces whose first process reaps orphans, because agents check that the processes
/// they stopped are gone.
fn launcher() -> Command {
    let mut command = testkit::unshare();
    command.args(["bash", "-c", "\"$@\" & wait $!", "bash"]);
    command
}

/// Masks process IDs, dates and times by replacing each run of digits with `#`.
fn masked(text: &str) -> Vec<String> {
    text.lines().map(masked_line).collect()
}

/// The pgsql agent checks that this file exists and then reads it, while the stopping server
/// removes it. The message appears only if the agent loses that race.
const PGSQL_RACE: &str =
    r"head: cannot open '/srv/pg/postmaster.pid' for reading: No such file or directory\n";

/// The statuses precede the output and are not masked. 2.1.5 replaces a tab with four spaces.
fn masked_line(line: &str) -> String {
    let line = &line.replace(PGSQL_RACE, "").replace(" rsc_output=\"\"", "").replace(r"\t", "    ");
    let Some((before, output)) = line.split_once(" rsc_output=") else { return line.to_owned() };
    let (output, behind) = match output.split_once("\" ") {
        Some((output, behind)) => (output, behind),
        None => (output, ""),
    };
    let mut text = String::new();
    for c in output.chars() {
        match c {
            '0'..='9' if text.ends_with('#') => {}
            '0'..='9' => text.push('#'),
            c => text.push(c),
        }
    }
    format!("{before} rsc_output={text}\" {behind}")
}

fn talk_file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/execd/real/{name}.talk"))
}

/// Runs the two executors one after the other, because their services may share ports, devices and
/// kernel tables.
fn compare(name: &str) {
    let script = std::fs::read_to_string(talk_file(name)).expect("a script");
    let client = Subprocess::new(|execd| {
        testkit::keeping_checkout(mount_overlays);
        furnish();
        print!("{}", play(execd, &script));
    });
    let (upstream, ours) = (client.run(launcher(), REFERENCE), client.run(launcher(), OURS));
    if std::env::var_os("SYSTOLE_SHOW_TALKS").is_some() {
        eprintln!("{upstream}");
    }
    assert!(upstream.contains("exec_rc=\"0\""), "nothing succeeds with Debian's:\n{upstream}");
    assert!(!upstream.contains("\n! "), "it is not as it should be with Debian's:\n{upstream}");
    let (upstream, ours) = (masked(&upstream), masked(&ours));
    let pairs = upstream.iter().zip(&ours).filter(|(their, our)| their != our);
    let different: String = pairs.map(|(their, our)| format!("\n-{their}\n+{our}")).collect();
    assert_eq!(different, "", "{name}: Debian's (-) and ours (+)");
    assert_eq!(upstream.len(), ours.len(), "{name}");
}

#[test]
fn plain_agents() {
    compare("plain");
}

#[test]
fn addresses() {
    compare("addresses");
}

#[test]
#[ignore = "long: runs Debian's programs hundreds of times"]
fn every_agent_runs_metadata_and_validation() {
    compare("all");
}

#[test]
#[ignore = "long: runs real services"]
fn web_servers() {
    compare("web");
}

#[test]
#[ignore = "long: runs real services"]
fn databases() {
    compare("databases");
}

#[test]
#[ignore = "long: runs real services"]
fn storage() {
    compare("storage");
}

#[test]
#[ignore = "long: runs real services"]
fn other_services() {
    compare("others");
}
