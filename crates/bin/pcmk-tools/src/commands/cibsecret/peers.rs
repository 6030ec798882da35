//! Finds the other nodes that are up, and copies secrets to them.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::console::Console;
use super::error::SecretError;
use crate::cib_source::CibLocation;

const SSH_OPTION: &str = "StrictHostKeyChecking=no";

/// The program that runs commands on other nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RemoteShell {
    /// Works on all nodes in parallel.
    Pssh {
        /// Whether it accepts `-q`, which only the packages of some distributions do.
        quiet: bool,
    },
    /// Works on all nodes in parallel.
    Pdsh,
    /// Works on one node after another, and stops at the first failure.
    Ssh,
}

impl RemoteShell {
    /// The first of pssh, pdsh and ssh that is installed.
    pub(super) fn detect() -> Option<Self> {
        if find_program("pssh").is_some() {
            let output = Command::new("pssh").arg("-q").stdin(Stdio::null()).output();
            let text = output.map(|output| [output.stdout, output.stderr].concat());
            let text = String::from_utf8_lossy(&text.unwrap_or_default()).into_owned();
            return Some(Self::Pssh { quiet: !text.contains("no such option: -q") });
        }
        if find_program("pdsh").is_some() {
            return Some(Self::Pdsh);
        }
        find_program("ssh").map(|_| Self::Ssh)
    }

    /// Copies one secret to all nodes that are up, or removes it there if it does not exist
    /// locally. `is_deletion` only selects the progress message.
    pub(super) fn sync_secret(
        self,
        console: &Console,
        file: &Path,
        is_deletion: bool,
    ) -> Result<(), SecretError> {
        let Some(LivePeers { nodes, display_list }) = live_peers(console)? else { return Ok(()) };
        let (verb, preposition) =
            if is_deletion { ("deleting", "from") } else { ("syncing", "to") };
        console.info(&format!("{verb} {} {preposition} {display_list} ...", file.display()));
        let directory = file.parent().unwrap_or(file).display().to_string();
        let (file, digest) = (file.display().to_string(), format!("{}.sign", file.display()));
        self.run(console, &nodes, &["mkdir", "-p", &directory])?;
        match Path::new(&file).is_file() {
            true => self.copy(console, &nodes, &directory, &[&file, &digest]),
            false => self.run(console, &nodes, &["rm", "-f", &file, &digest]),
        }
    }

    /// Replaces the whole directory of secrets on all nodes that are up.
    pub(super) fn sync_all(self, console: &Console, directory: &Path) -> Result<(), SecretError> {
        let Some(LivePeers { nodes, display_list }) = live_peers(console)? else { return Ok(()) };
        console.info(&format!("syncing {} to {display_list} ...", directory.display()));
        let parent = directory.parent().unwrap_or(directory).display().to_string();
        let directory = directory.display().to_string();
        self.run(console, &nodes, &["rm", "-rf", &directory])?;
        self.run(console, &nodes, &["mkdir", "-p", &parent])?;
        self.copy(console, &nodes, &parent, &[&directory])
    }

    /// Runs a command on each of the nodes.
    fn run(self, console: &Console, nodes: &[String], argv: &[&str]) -> Result<(), SecretError> {
        match self {
            Self::Pssh { quiet } => {
                let mut command = Command::new("pssh");
                command.args(quiet.then_some("-q")).args(["-i", "-H", &nodes.join(" ")]);
                command.args(["-x", &format!("-o {SSH_OPTION}"), "--"]).args(argv);
                console.run(command)
            }
            Self::Pdsh => {
                let mut command = pdsh("pdsh", nodes);
                command.arg("--").args(argv);
                console.run(command)
            }
            Self::Ssh => nodes.iter().try_for_each(|node| {
                let mut command = Command::new("ssh");
                command.args(["-o", SSH_OPTION, node, "--"]).args(argv).stdin(Stdio::null());
                console.run(command)
            }),
        }
    }

    /// Copies files into a directory on each of the nodes, preserving their modes.
    fn copy(
        self,
        console: &Console,
        nodes: &[String],
        directory: &str,
        files: &[&str],
    ) -> Result<(), SecretError> {
        match self {
            Self::Pssh { quiet } => {
                let mut command = Command::new("pscp");
                command.args(quiet.then_some("-q")).args(["-H", &nodes.join(" "), "-x", "-pr"]);
                command.args(["-x", &format!("-o {SSH_OPTION}"), "--"]).args(files).arg(directory);
                console.run(command)
            }
            Self::Pdsh => {
                let mut command = pdsh("pdcp", nodes);
                command.arg("-pr").arg("--").args(files).arg(directory);
                console.run(command)
            }
            Self::Ssh => nodes.iter().try_for_each(|node| {
                let mut command = Command::new("scp");
                command.args(["-pqr", "-o", SSH_OPTION]).args(files);
                command.arg(format!("{node}:{directory}")).stdin(Stdio::null());
                console.run(command)
            }),
        }
    }
}

fn pdsh(program: &str, nodes: &[String]) -> Command {
    let mut command = Command::new(program);
    command.env("PDSH_SSH_ARGS_APPEND", format!("-o {SSH_OPTION}"));
    command.args(["-w", &nodes.join(",")]);
    command
}

/// The other nodes that answer a ping.
struct LivePeers {
    nodes: Vec<String>,
    /// The list for messages. As in Pacemaker's script, it has a leading space unless `fping` was
    /// used.
    display_list: String,
}

/// Appends a space to each name, and joins them.
fn space_terminated(nodes: &[String]) -> String {
    nodes.iter().map(|node| format!("{node} ")).collect()
}

/// The other nodes that are up, or `None` if there is nothing to update. Warns of nodes that are
/// down.
fn live_peers(console: &Console) -> Result<Option<LivePeers>, SecretError> {
    if !console.is_script && CibLocation::from_environment() != CibLocation::Live {
        console.info("the CIB is a file, so no other node is updated");
        return Ok(None);
    }
    let local = stdout_of("crm_node", &["-n"]).ok_or(SecretError::NoLocalNodeName)?;
    let all = stdout_of("crmadmin", &["-N", "-q"]).ok_or(SecretError::NoNodeList)?;
    let peers = all.split_whitespace().filter(|node| *node != local.trim()).map(str::to_owned);
    let peers: Vec<String> = peers.collect();
    let (live, prefix) = match has_fping() {
        true => (reachable_by_fping(&peers), ""),
        false => (reachable_by_ping(&peers), " "),
    };
    let down: Vec<String> = peers.into_iter().filter(|node| !live.contains(node)).collect();
    match down.as_slice() {
        [] => {}
        [node] => {
            console.warn(&format!("node {node} is down"));
            console.warn("you'll need to update it using \"cibsecret sync\" later");
        }
        nodes => {
            console.warn(&format!("nodes {}are down", space_terminated(nodes)));
            console.warn("you'll need to update them using \"cibsecret sync\" later");
        }
    }
    if live.is_empty() {
        console.info("no other nodes live");
        return Ok(None);
    }
    let display_list = format!("{prefix}{}", space_terminated(&live));
    Ok(Some(LivePeers { nodes: live, display_list }))
}

/// `fping` needs a raw socket, so only root uses it.
fn has_fping() -> bool {
    nix::unistd::getuid().is_root() && find_program("fping").is_some()
}

/// Pings all nodes in parallel, and returns those that answer.
fn reachable_by_fping(peers: &[String]) -> Vec<String> {
    let output = Command::new("fping").arg("-a").args(peers).stderr(Stdio::null()).output();
    let text = output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned());
    text.unwrap_or_default().split_whitespace().map(str::to_owned).collect()
}

/// Pings one node after another, and returns those that answer.
fn reachable_by_ping(peers: &[String]) -> Vec<String> {
    let answers = |node: &&String| {
        let mut ping = Command::new("ping");
        ping.args(["-c", "2", "-q", node]).stdin(Stdio::null());
        ping.stdout(Stdio::null()).stderr(Stdio::null());
        ping.status().is_ok_and(|status| status.success())
    };
    peers.iter().filter(answers).cloned().collect()
}

/// Runs a program, and returns its standard output if it succeeds. Its stderr is passed through.
fn stdout_of(program: &str, args: &[&str]) -> Option<String> {
    let output = Command::new(program).args(args).stderr(Stdio::inherit()).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Searches `PATH` for a program.
fn find_program(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|directory| directory.join(name)).find(|file| file.is_file())
}
