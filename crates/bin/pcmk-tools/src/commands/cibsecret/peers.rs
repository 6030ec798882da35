//! The other nodes: which of them live, and how files get there.

use std::path::Path;
use std::process::{Command, Stdio};

use pcmk_types::codes::ExitCode;

use super::{Console, Done, End, Failed, find_program};
use crate::cib_source::Place;

const SSH_OPTION: &str = "StrictHostKeyChecking=no";

/// By which program other nodes are reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Remote {
    /// All at once; with an option of some distributions, or without.
    Pssh {
        /// `-q` is known.
        quiet: bool,
    },
    /// All at once.
    Pdsh,
    /// One after the other.
    Ssh,
}

impl Remote {
    /// The first that is installed.
    pub(super) fn installed() -> Option<Self> {
        if find_program("pssh").is_some() {
            let output = Command::new("pssh").arg("-q").stdin(Stdio::null()).output();
            let said = output.map(|output| [output.stdout, output.stderr].concat());
            let said = String::from_utf8_lossy(&said.unwrap_or_default()).into_owned();
            return Some(Self::Pssh { quiet: !said.contains("no such option: -q") });
        }
        if find_program("pdsh").is_some() {
            return Some(Self::Pdsh);
        }
        find_program("ssh").map(|_| Self::Ssh)
    }

    /// Brings one secret to all nodes that live, or removes it there if it is not
    /// here.
    pub(super) fn sync_one(self, console: &Console, file: &Path, is_deletion: bool) -> Done {
        let Some(Live { nodes, shown }) = live_peers(console)? else { return Ok(()) };
        let what = if is_deletion { ("deleting", "from") } else { ("syncing", "to") };
        console.info(&format!("{} {} {} {} ...", what.0, file.display(), what.1, shown));
        let folder = file.parent().unwrap_or(file).display().to_string();
        let (file, digest) = (file.display().to_string(), format!("{}.sign", file.display()));
        self.run(console, &nodes, &["mkdir", "-p", &folder])?;
        match Path::new(&file).is_file() {
            true => self.copy(console, &nodes, &folder, &[&file, &digest]),
            false => self.run(console, &nodes, &["rm", "-f", &file, &digest]),
        }
    }

    /// Sends all secrets to all nodes that live.
    pub(super) fn sync_all(self, console: &Console, folder: &Path) -> Done {
        let Some(Live { nodes, shown }) = live_peers(console)? else { return Ok(()) };
        console.info(&format!("syncing {} to {shown} ...", folder.display()));
        let above = folder.parent().unwrap_or(folder).display().to_string();
        let folder = folder.display().to_string();
        self.run(console, &nodes, &["rm", "-rf", &folder])?;
        self.run(console, &nodes, &["mkdir", "-p", &above])?;
        self.copy(console, &nodes, &above, &[&folder])
    }

    /// Runs a command on nodes.
    fn run(self, console: &Console, nodes: &[String], words: &[&str]) -> Done {
        match self {
            Self::Pssh { quiet } => {
                let mut command = Command::new("pssh");
                command.args(quiet.then_some("-q")).args(["-i", "-H", &nodes.join(" ")]);
                command.args(["-x", &format!("-o {SSH_OPTION}"), "--"]).args(words);
                console.status(command)
            }
            Self::Pdsh => {
                let mut command = pdsh("pdsh", nodes);
                command.arg("--").args(words);
                console.status(command)
            }
            Self::Ssh => nodes.iter().try_for_each(|node| {
                let mut command = Command::new("ssh");
                command.args(["-o", SSH_OPTION, node, "--"]).args(words).stdin(Stdio::null());
                console.status(command)
            }),
        }
    }

    /// Copies files with their owners and modes into a folder on nodes.
    fn copy(self, console: &Console, nodes: &[String], folder: &str, files: &[&str]) -> Done {
        match self {
            Self::Pssh { quiet } => {
                let mut command = Command::new("pscp");
                command.args(quiet.then_some("-q")).args(["-H", &nodes.join(" "), "-x", "-pr"]);
                command.args(["-x", &format!("-o {SSH_OPTION}"), "--"]).args(files).arg(folder);
                console.status(command)
            }
            Self::Pdsh => {
                let mut command = pdsh("pdcp", nodes);
                command.arg("-pr").arg("--").args(files).arg(folder);
                console.status(command)
            }
            Self::Ssh => nodes.iter().try_for_each(|node| {
                let mut command = Command::new("scp");
                command.args(["-pqr", "-o", SSH_OPTION]).args(files);
                command.arg(format!("{node}:{folder}")).stdin(Stdio::null());
                console.status(command)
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

/// The other nodes that answer.
struct Live {
    nodes: Vec<String>,
    /// As the reference shows them: by `ping` with a blank before the first one, too.
    shown: String,
}

/// With a blank behind each.
fn listed(nodes: &[String]) -> String {
    nodes.iter().map(|node| format!("{node} ")).collect()
}

/// The other nodes that answer, or `None` if there is nothing to update. Warns of the rest.
fn live_peers(console: &Console) -> Result<Option<Live>, Failed> {
    if !console.is_script && Place::of_environment() != Place::Live {
        console.info("the CIB is a file, so no other node is updated");
        return Ok(None);
    }
    let unavailable = |why: &str| Failed::Told(End::new(ExitCode::UNAVAILABLE, why));
    let local =
        said("crm_node", &["-n"]).ok_or_else(|| unavailable("couldn't get local node name"))?;
    let all = said("crmadmin", &["-N", "-q"])
        .ok_or_else(|| unavailable("couldn't determine cluster nodes"))?;
    let peers = all.split_whitespace().filter(|node| *node != local.trim()).map(str::to_owned);
    let peers: Vec<String> = peers.collect();
    let (live, before) = match has_fping() {
        true => (asked_by_fping(&peers), ""),
        false => (asked_by_ping(&peers), " "),
    };
    let down: Vec<String> = peers.into_iter().filter(|node| !live.contains(node)).collect();
    match down.as_slice() {
        [] => {}
        [node] => {
            console.warn(&format!("node {node} is down"));
            console.warn("you'll need to update it using \"cibsecret sync\" later");
        }
        nodes => {
            console.warn(&format!("nodes {}are down", listed(nodes)));
            console.warn("you'll need to update them using \"cibsecret sync\" later");
        }
    }
    if live.is_empty() {
        console.info("no other nodes live");
        return Ok(None);
    }
    let shown = format!("{before}{}", listed(&live));
    Ok(Some(Live { nodes: live, shown }))
}

/// It sends packets of its own kind, which root alone may.
fn has_fping() -> bool {
    nix::unistd::getuid().is_root() && find_program("fping").is_some()
}

/// Which of these nodes answer, asked all at once.
fn asked_by_fping(peers: &[String]) -> Vec<String> {
    let output = Command::new("fping").arg("-a").args(peers).stderr(Stdio::null()).output();
    let text = output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned());
    text.unwrap_or_default().split_whitespace().map(str::to_owned).collect()
}

/// Which of these nodes answer, asked one after the other.
fn asked_by_ping(peers: &[String]) -> Vec<String> {
    let answers = |node: &&String| {
        let mut ping = Command::new("ping");
        ping.args(["-c", "2", "-q", node]).stdin(Stdio::null());
        ping.stdout(Stdio::null()).stderr(Stdio::null());
        ping.status().is_ok_and(|status| status.success())
    };
    peers.iter().filter(answers).cloned().collect()
}

/// What a program prints, if it succeeds; what it complains of is shown.
fn said(program: &str, args: &[&str]) -> Option<String> {
    let output = Command::new(program).args(args).stderr(Stdio::inherit()).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}
