//! Runs each script of `tests/talks` with each fencer and each tool.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::mount::{MsFlags, mount};
use testkit::Subprocess;

const DAEMONS: [(&str, &str); 2] = [
    ("Debian's fencer", "/usr/lib/pacemaker/pacemaker-fenced"),
    ("ours", env!("CARGO_BIN_EXE_live-fenced")),
];
const TOOLS: [(&str, &str); 2] =
    [("Debian's tool", "/usr/sbin/stonith_admin"), ("ours", crate::OURS)];

fn test_path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests").join(name)
}

/// A client that runs a script of `tests/talks`. See [`transcript`].
fn client(name: &str) -> Subprocess {
    Subprocess::new(|programs| {
        let (fenced, tool) = programs.split_once('\n').expect("two paths");
        run_script(fenced, tool, &test_path("talks").join(format!("{name}.sh")));
    })
}

fn run_script(fenced: &str, tool: &str, script: &Path) {
    let script = fs::read_to_string(script).expect("a script");
    let agent = fs::read(test_path("agents/fence_test")).expect("an agent");
    let is_ours = fenced != DAEMONS[0].1;
    let wrapper = if is_ours { super::agent::LEGACY } else { "/usr/sbin/fence_legacy" };
    let wrapper = fs::read(wrapper).expect("a wrapper for Linux-HA plugins");
    // Read the programs first, because their directory may be hidden by the mounts below.
    let (fenced, tool) = (fs::read(fenced).expect("a fencer"), fs::read(tool).expect("a tool"));
    compare::execd::sandbox::set_up(&test_path("agents"));
    let layers = "lowerdir=/usr/sbin,upperdir=/tmp/sbin,workdir=/tmp/sbin-work";
    for directory in ["/tmp/sbin", "/tmp/sbin-work", "/run/tools"] {
        fs::create_dir_all(directory).expect("a folder");
    }
    mount(Some("room"), "/usr/sbin", Some("overlay"), MsFlags::empty(), Some(layers))
        .expect("an overlay");
    for (path, content) in [
        ("/usr/sbin/fence_test", agent),
        ("/usr/sbin/fence_legacy", wrapper),
        ("/run/tools/fenced", fenced),
        ("/run/tools/tool", tool),
    ] {
        fs::write(path, content).expect("written");
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).expect("mode");
    }
    symlink("/run/tools/tool", "/run/tools/stonith_admin").expect("a link");
    let mut daemon = Command::new("/run/tools/fenced")
        .args(["-s", "-l", "/tmp/fenced.log"])
        .env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin")
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("it starts");
    await_daemon();
    for line in script.lines().filter(|line| !line.is_empty()) {
        println!("$ {line}");
        let path = format!("/run/tools:{}", std::env::var("PATH").unwrap_or_default());
        let output = Command::new("sh").args(["-c", line]).env("PATH", path).output().expect("sh");
        print!(
            "{}{}",
            String::from_utf8_lossy(&output.stdout),
            String::from_utf8_lossy(&output.stderr)
        );
        println!("status {}", output.status.code().unwrap_or(-1));
    }
    let _ = daemon.kill();
    let _ = daemon.wait();
}

fn await_daemon() {
    let end = Instant::now() + Duration::from_secs(60);
    let ask = || Command::new("/usr/sbin/stonith_admin").arg("-L").output().expect("it runs");
    while !ask().status.success() {
        assert!(Instant::now() < end, "the fencer does not serve");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// The output of the client's script with this fencer and this `stonith_admin`.
fn transcript(client: &Subprocess, fenced: &str, tool: &str) -> String {
    let mut launcher = testkit::unshare();
    // Systole's fencer records its inputs; a script searches the recording for passwords.
    launcher.env("SYSTOLE_RECORDING", "/tmp/recording");
    let output = client.run(launcher, &format!("{fenced}\n{tool}"));
    output.lines().map(normalize).collect::<Vec<_>>().join("\n")
}

/// Removes the API version and trailing white space.
fn normalize(line: &str) -> String {
    let line = line.replace("api-version=\"2.25\"", "api-version=\"X\"");
    line.trim_end().to_owned()
}

/// Checks that all combinations print the same, and returns it.
fn compare(name: &str) -> String {
    let client = &client(name);
    let all: Vec<(String, String)> = std::thread::scope(|scope| {
        let mut threads = Vec::new();
        for (daemon, fenced) in DAEMONS {
            for (by, tool) in TOOLS {
                threads.push(scope.spawn(move || {
                    (format!("{daemon} by {by}"), transcript(client, fenced, tool))
                }));
            }
        }
        threads.into_iter().map(|thread| thread.join().expect("heard")).collect()
    });
    let reference = &all[0].1;
    println!("{reference}");
    for (combination, text) in &all[1..] {
        assert_eq!(
            compare::execd::differences(reference, text),
            "",
            "{name}: Debian's (-) and {combination} (+)"
        );
    }
    reference.clone()
}

/// Unlimited output from an agent neither exhausts the fencer's memory nor loses the result. An
/// agent that validates parameters receives the device's secrets, which Debian's tool does not
/// find.
#[test]
fn torrents_and_secrets() {
    let output = transcript(&client("torrent"), DAEMONS[1].1, TOOLS[1].1);
    println!("{output}");
    let peak =
        output.lines().find_map(|line| line.strip_prefix("VmHWM:")?.split_whitespace().next());
    let peak_kib: u64 = peak.and_then(|kib| kib.parse().ok()).expect("the fencer's peak");
    assert!(peak_kib < 64 << 10, "{peak_kib} KiB");
    let statuses: Vec<&str> = output.lines().filter(|line| line.starts_with("status ")).collect();
    assert!(statuses.iter().all(|end| *end == "status 0"), "{statuses:?}");
}

/// A running agent receives its device's password, but no command line, log or recording has it.
#[test]
fn passwords_are_nowhere_else() {
    let output = transcript(&client("secrets"), DAEMONS[1].1, TOOLS[1].1);
    let lines: Vec<&str> = output.lines().filter(|line| !line.starts_with(['$', 's'])).collect();
    assert_eq!(lines, ["0", "1"], "processes, recordings and files that know it: {output}");
}

#[test]
fn devices() {
    compare("devices");
}

#[test]
fn fencing() {
    compare("fencing");
}

#[test]
fn told() {
    compare("told");
}

#[test]
fn offline() {
    compare("offline");
}

#[test]
fn odd() {
    compare("odd");
}

#[test]
fn the_agents_library_switches_the_configured_plug_without_its_own_timeouts() {
    let output = transcript(&client("plug"), DAEMONS[1].1, TOOLS[1].1);
    assert!(output.contains("\nreboot vm-seven\ndisable-timeout 1\n"), "{output}");
}

#[test]
fn parameters_whose_names_are_not_xml_names_reach_the_agent() {
    for (daemon, fenced) in DAEMONS {
        let output = transcript(&client("names"), fenced, TOOLS[1].1);
        assert!(output.contains("\n2nd=b action=off ip=a "), "{daemon}: {output}");
    }
}

/// The plugin has the name of a fence agent, which must not run in its place.
#[test]
fn linux_ha_plugins() {
    let output = compare("plugins");
    assert!(output.contains("plugin reset n1 with a $(b) c\nplugin on n1"), "{output}");
    assert!(output.contains("ls: cannot access"), "the fence agent ran: {output}");
}

#[test]
#[ignore = "long: runs every agent of fence-agents, four times"]
fn installed_agents_have_the_same_capabilities_and_input() {
    let output = compare("installed");
    let rebooted = output.lines().filter(|line| line.contains(" action=reboot "));
    assert!(rebooted.count() > 50, "{output}");
    assert!(output.contains("'recorded_fence_scsi' requires unfencing"), "{output}");
}
