//! The lab's private libvirt host. It runs from the image, so the machine needs neither libvirt
//! nor qemu, and its processes end with the hub's PID namespace.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use super::{HYPERVISOR, management_address};
use crate::layout::RunDir;
use crate::node::ENVIRONMENT;
use crate::procs::{self, Pid};
use crate::tool;

/// A running hypervisor.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Hypervisor {
    /// Its first process, in the hub's PID namespace.
    pub(crate) pid: Pid,
}

impl Hypervisor {
    /// Starts libvirtd and sshd in the caller's network namespace.
    pub(crate) fn start(dir: &RunDir, image: &Path, nodes: u32) -> Result<Self, String> {
        let failed = |e: std::io::Error| format!("cannot start the hypervisor: {e}");
        fs::write(dir.path().join("hosts"), hosts(nodes)).map_err(failed)?;
        let mut command = Command::new("unshare");
        command.args(["--mount", "--pid", "--fork", "--kill-child", "bash", "-c"]);
        command.args([include_str!("hypervisor.sh"), "hypervisor.sh"]).arg(image).arg(dir.path());
        command.env_clear().envs(ENVIRONMENT.iter().copied());
        let mut child =
            command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn().map_err(failed)?;
        let mut line = String::new();
        if let Some(stdout) = child.stdout.take() {
            BufReader::new(stdout).read_line(&mut line).map_err(failed)?;
        }
        let parent = Pid::try_from(child.id()).ok();
        match procs::all().into_iter().find(|pid| procs::parent(*pid) == parent) {
            Some(pid) if line == "ready\n" => Ok(Hypervisor { pid }),
            _ => {
                let log = fs::read_to_string(dir.log()).unwrap_or_default();
                Err(format!("cannot start the hypervisor: {}", log.trim()))
            }
        }
    }

    /// The command prefix that runs a program on the hypervisor, from inside the hub's namespaces.
    pub(crate) fn prefix(self) -> Vec<String> {
        let pid = self.pid.to_string();
        ["nsenter", "-t", &pid, "-m", "-p", "-r", "-w", "--"].map(String::from).to_vec()
    }

    pub(crate) fn command<S: AsRef<str>>(self, words: &[S]) -> Command {
        let mut command = Command::new("nsenter");
        command.args(&self.prefix()[1..]).args(words.iter().map(AsRef::as_ref));
        command.env_clear().envs(ENVIRONMENT.iter().copied());
        command
    }

    pub(crate) fn virsh(self, words: &[&str]) -> Result<String, String> {
        tool::run_command(self.command(&[&["virsh", "--quiet"], words].concat()))
    }
}

/// The command line that runs `words` in a guest, from the hypervisor.
pub(crate) fn ssh<S: AsRef<str>>(node: u32, words: &[S], has_terminal: bool) -> Vec<String> {
    let quote = |word: &S| format!("'{}'", word.as_ref().replace('\'', r"'\''"));
    let environment = ENVIRONMENT.iter().map(|(name, value)| format!("{name}={value}"));
    let line: Vec<String> = environment.chain(words.iter().map(quote)).collect();
    let terminal = if has_terminal { "-t" } else { "-T" };
    vec!["ssh".into(), terminal.into(), format!("n{node}"), format!("exec env {}", line.join(" "))]
}

/// On the hypervisor, a node's name stands for its management address.
fn hosts(nodes: u32) -> String {
    let lines = (1..=nodes).map(|node| format!("{} n{node}\n", management_address(node)));
    let own = management_address(HYPERVISOR);
    format!("127.0.0.1 localhost\n{own} hypervisor\n{}", lines.collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_reach_the_guests_program_unchanged() {
        let words = ssh(2, &["printf", "%s|", "a b", "it's", "$HOME;*", ""], false);
        assert_eq!(words[..3], ["ssh", "-T", "n2"]);
        assert_eq!(tool::run("sh", &["-c", &words[3]]).unwrap(), "a b|it's|$HOME;*||");
    }
}
