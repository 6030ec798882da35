//! Debian's real agents through Debian's executor and ours: the same starts,
//! monitors, stops, validations and descriptions, with the same results.
//!
//! Each talk of `tests/execd/real` has lines of [`compare::execd::Talk`], and beside them
//!
//! ```text
//! sh COMMAND LINE     something is done in the place, where it must succeed
//! try COMMAND LINE    the same, where it may fail
//! needs PROGRAM       the lines that follow need this program
//! ```
//!
//! Folders of the machine are there as copies: what a service writes is gone with
//! its place. A talk fails if a program that it needs is not installed.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use compare::execd::Talk;
use nix::mount::{MsFlags, mount};
use testkit::Subprocess;

use crate::execd::sandbox::{OURS, REFERENCE, furnish};

/// What services write below.
const COPIES: [&str; 4] = ["/etc", "/var", "/usr/bin", "/srv"];
/// Where the copies keep what differs.
const KEPT: &str = "/mnt";

/// Puts a layer of this place's own over folders.
fn copy_folders() {
    let none = None::<&str>;
    mount(Some("room"), KEPT, Some("tmpfs"), MsFlags::empty(), none).expect(KEPT);
    for folder in COPIES {
        let name = folder.replace('/', "-");
        let (upper, work) = (format!("{KEPT}/{name}/upper"), format!("{KEPT}/{name}/work"));
        for made in [&upper, &work] {
            std::fs::create_dir_all(made).expect("a folder");
        }
        let layers = format!("lowerdir={folder},upperdir={upper},workdir={work}");
        mount(Some("room"), folder, Some("overlay"), MsFlags::empty(), Some(layers.as_str()))
            .expect(folder);
    }
}

fn play(execd: &str, script: &str) -> String {
    let mut talk = Talk::start(execd);
    let mut heard = String::new();
    for line in script.lines().map(str::trim) {
        if let Some(program) = line.strip_prefix("needs ") {
            assert!(is_installed(program), "{program} is missing: run `cargo xtask setup --long`");
        } else if let Some(command) = line.strip_prefix("sh ") {
            if !shell(command) {
                let _ = writeln!(heard, "! it failed: {command}");
            }
        } else if let Some(command) = line.strip_prefix("try ") {
            shell(command);
        } else {
            heard.push_str(&talk.run(line));
        }
    }
    heard
}

fn is_installed(program: &str) -> bool {
    ["/usr/sbin", "/usr/bin"].iter().any(|folder| Path::new(folder).join(program).exists())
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

/// Without numbers of processes, dates and times: each row of digits is one sign.
fn masked(text: &str) -> Vec<String> {
    text.lines().map(masked_line).collect()
}

/// pgsql sees that a file is there and then reads it: whether the server, which ends meanwhile,
/// has removed it by then is chance.
const CHANCE: &str =
    r"head: cannot open '/srv/pg/postmaster.pid' for reading: No such file or directory\n";

/// Statuses stay as they are: they stand before the output. Tabs in it are four blanks in 2.1.5.
fn masked_line(line: &str) -> String {
    let line = &line.replace(CHANCE, "").replace(" rsc_output=\"\"", "").replace(r"\t", "    ");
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

/// Both in turn: what they start may share ports, devices and the kernel's tables.
fn compare(name: &str) {
    let script = std::fs::read_to_string(talk_file(name)).expect("a script");
    let client = Subprocess::new(|execd| {
        testkit::keeping_checkout(copy_folders);
        furnish();
        print!("{}", play(execd, &script));
    });
    let (theirs, ours) = (client.run(launcher(), REFERENCE), client.run(launcher(), OURS));
    if std::env::var_os("SYSTOLE_SHOW_TALKS").is_some() {
        eprintln!("{theirs}");
    }
    assert!(theirs.contains("exec_rc=\"0\""), "nothing succeeds with Debian's:\n{theirs}");
    assert!(!theirs.contains("\n! "), "it is not as it should be with Debian's:\n{theirs}");
    let (theirs, ours) = (masked(&theirs), masked(&ours));
    let pairs = theirs.iter().zip(&ours).filter(|(their, our)| their != our);
    let different: String = pairs.map(|(their, our)| format!("\n-{their}\n+{our}")).collect();
    assert_eq!(different, "", "{name}: Debian's (-) and ours (+)");
    assert_eq!(theirs.len(), ours.len(), "{name}");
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
fn every_agent_describes_and_judges() {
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
