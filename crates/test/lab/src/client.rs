//! The handle with which a process starts and controls a lab.

use std::fs;
use std::io::{BufRead, BufReader, IsTerminal, Read, Write, stdin};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use sansio::observe::{Node, Observation};

use crate::layout::{self, RunDir};
use crate::node::ENVIRONMENT;
use crate::procs::Pid;
use crate::spec::{Kind, Spec};
use crate::vm::libvirt::hypervisor::{Hypervisor, ssh};
use crate::{hub, journal, keeper, probe};

/// A running lab. The process that started it is its owner. Dropping the owner's handle stops the
/// lab and waits until it is cleaned up. The lab also stops if the owner is killed by any signal.
#[derive(Debug)]
pub struct Lab {
    dir: RunDir,
    spec: Spec,
    keeper: Option<(Child, ChildStdin)>,
}

impl Lab {
    /// Cleans up after dead labs, then creates and boots the nodes. `program` is the `lab` binary.
    /// Without a `name`, a unique one is generated.
    pub fn start(program: &Path, name: Option<&str>, spec: Spec) -> Result<Self, String> {
        layout::reap()?;
        let dir = RunDir::named(name.unwrap_or(&new_name()))?;
        let root = layout::root()?;
        let failed = |e: std::io::Error| format!("cannot make {}: {e}", dir.path().display());
        fs::create_dir_all(&root).map_err(failed)?;
        fs::create_dir(dir.path()).map_err(|e| match e.kind() {
            std::io::ErrorKind::AlreadyExists => {
                let name = dir.name();
                format!(
                    "there is a lab \"{name}\" already: end it by lab down --name {name}, or \
                     give this one another --name"
                )
            }
            _ => failed(e),
        })?;
        spec.save(&dir)?;
        let log = fs::File::create(dir.log()).map_err(failed)?;
        let mut command = Command::new(program);
        command.arg("__keeper").arg(dir.path());
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log);
        let mut child =
            command.spawn().map_err(|e| format!("cannot run {}: {e}", program.display()))?;
        let (stdin, stdout) = (child.stdin.take(), child.stdout.take());
        let lifeline = stdin.ok_or("no lifeline to the keeper")?;
        let mut line = String::new();
        if let Some(stdout) = stdout {
            // The keeper holds the pipe open until it exits, so read to the end only after a
            // failure. The keeper then exits, and the error message may have several lines.
            let mut stdout = BufReader::new(stdout);
            stdout.read_line(&mut line).map_err(failed)?;
            if line != "ready\n" {
                stdout.read_to_string(&mut line).map_err(failed)?;
            }
        }
        let lab = Lab { dir, spec, keeper: Some((child, lifeline)) };
        match line.strip_prefix("failed ") {
            _ if line == "ready\n" => Ok(lab),
            Some(why) => Err(why.trim_end().to_string()),
            None => {
                let log = fs::read_to_string(lab.dir.log()).unwrap_or_default();
                Err(format!("the lab's hub ended before it was ready: {}", log.trim()))
            }
        }
    }

    /// Connects to a lab that another process started.
    pub fn open(name: &str) -> Result<Self, String> {
        let dir = RunDir::named(name)?;
        if !dir.path().is_dir() || !dir.is_alive() {
            return Err(format!("there is no lab \"{name}\" (lab status lists them)"));
        }
        Ok(Lab { spec: Spec::load(&dir)?, dir, keeper: None })
    }

    /// Leaves the lab running after this handle is dropped.
    pub fn detach(mut self) -> Result<(), String> {
        let Some((_, lifeline)) = &mut self.keeper else { return Ok(()) };
        lifeline.write_all(&[keeper::DETACH]).map_err(|e| format!("keeper: {e}"))?;
        self.keeper = None;
        Ok(())
    }

    /// Stops a lab that this handle does not own, and waits until it is gone.
    pub fn down(self) -> Result<(), String> {
        // A dead hub cannot reply. Its files are removed below.
        if let Err(why) = self.request(&["down"])
            && !nix::unistd::geteuid().is_root()
        {
            return Err(format!("only root can end a lab: {why}"));
        }
        let dir = self.dir.clone();
        drop(self);
        let gone = || !dir.path().exists() || !dir.is_alive();
        if !crate::procs::wait_until(std::time::Duration::from_secs(30), gone) {
            return Err(format!("lab {} does not end", dir.name()));
        }
        if dir.path().exists() { dir.remove() } else { Ok(()) }
    }

    pub fn dir(&self) -> &RunDir {
        &self.dir
    }

    /// The host's path of a node's Pacemaker log. The log of a virtual machine has no such path.
    pub fn pacemaker_log(&self, node: u32) -> PathBuf {
        hub::disk(&self.dir, self.spec.kind, node).join("var/log/pacemaker/pacemaker.log")
    }

    pub fn spec(&self) -> &Spec {
        &self.spec
    }

    /// The keeper's process id, if this handle owns the lab.
    pub fn keeper_pid(&self) -> Option<Pid> {
        self.keeper.as_ref().and_then(|(child, _)| Pid::try_from(child.id()).ok())
    }

    /// The hub's process id on the host.
    pub fn hub_pid(&self) -> Result<Pid, String> {
        let text = fs::read_to_string(self.dir.hub_pid()).map_err(|e| format!("hub: {e}"))?;
        text.trim().parse().map_err(|_| format!("hub: \"{text}\" is no process id"))
    }

    /// Sends a control request to the hub, and returns the text of its reply.
    ///
    /// The words resemble scenario steps, for example `kill 1` or `cut 1,2 3`.
    pub fn request(&self, words: &[&str]) -> Result<String, String> {
        hub::send(&self.dir, words)
    }

    /// Runs a command in a node and returns what it printed.
    pub fn run_in(&self, node: u32, words: &[&str]) -> Result<String, String> {
        let node = node.to_string();
        let order: Vec<&str> = ["run", &node].into_iter().chain(words.iter().copied()).collect();
        self.request(&order)
    }

    /// Builds a command that runs inside a node with the caller's stdin and stdout. It enters the
    /// hub's namespaces first, because the PID of the node's init process is valid only there.
    pub fn command_in(&self, node: u32, words: &[String]) -> Result<Command, String> {
        let leader = self.request(&["leader", &node.to_string()])?;
        if self.spec.kind == Kind::Libvirt {
            return self.command_on_hypervisor(&ssh(node, words, stdin().is_terminal()));
        }
        let hub = self.hub_pid()?.to_string();
        let mut command = Command::new("nsenter");
        command.args(["-t", &hub, "-m", "-p", "-n", "--", "nsenter", "-t", &leader]);
        command.args(["-m", "-u", "-i", "-n", "-p"]);
        if self.spec.kind == Kind::Full {
            command.args(["-C", "-r", "-w"]);
        }
        command.args(["--", "/usr/bin/env", "-i"]);
        let terminal = std::env::var("TERM").unwrap_or_else(|_| "dumb".into());
        command.arg(format!("TERM={terminal}"));
        command.args(ENVIRONMENT.iter().map(|(name, value)| format!("{name}={value}")));
        command.args(words);
        Ok(command)
    }

    /// A command that runs on the libvirt host of a lab of virtual machines. There, `virsh` and
    /// `ssh n1` work, and the lab's directory has its usual path.
    pub fn command_on_hypervisor(&self, words: &[String]) -> Result<Command, String> {
        let pid = self.request(&["hypervisor"])?.parse().map_err(|e| format!("hypervisor: {e}"))?;
        let mut command = self.command_on_switch(&[])?;
        command.args(Hypervisor { pid }.prefix()).args(words);
        command.envs(ENVIRONMENT.iter().copied());
        Ok(command)
    }

    /// A command that runs on the switch, in the hub's network namespace.
    pub fn command_on_switch(&self, words: &[&str]) -> Result<Command, String> {
        let hub = self.hub_pid()?.to_string();
        let mut command = Command::new("nsenter");
        // Enter the hub's PID namespace too, so that the command is killed with the lab.
        command.args(["-t", &hub, "-m", "-p", "-n", "--"]).args(words);
        Ok(command)
    }

    /// Starts the cluster stack on these nodes in parallel.
    pub fn start_stack(&self, nodes: &[u32]) -> Result<(), String> {
        self.request(&["start", &format_nodes(nodes)]).map(drop)
    }

    /// Returns a table of the executable that each daemon runs.
    ///
    /// # Errors
    /// A daemon does not match the mix, or was respawned without an injected fault. The error is a
    /// pair of the problems and the table.
    pub fn audit(&self) -> Result<String, (String, String)> {
        let answer = self.request(&["audit"]).map_err(|why| (why, String::new()))?;
        let (problems, table) = answer.split_once('\n').unwrap_or((&answer, ""));
        if problems.is_empty() {
            return Ok(table.to_string());
        }
        Err((problems.to_string(), table.to_string()))
    }

    /// Returns all that the power switch, the agents and the probes have journalled, sorted by
    /// time.
    pub fn observations(&self) -> Result<Vec<Observation>, String> {
        self.journal_reader().read()
    }

    /// Follows the observations from the lab's start, without parsing any of them twice.
    pub fn journal_reader(&self) -> journal::Reader {
        journal::Reader::new(self.dir.power_journal(), self.dir.journals())
    }

    /// Makes the probes of exactly these nodes keep changing the configuration.
    pub fn choose_writers(&self, nodes: &[u32]) -> Result<(), String> {
        probe::choose_writers(&self.dir, &nodes.iter().copied().map(Node).collect())
    }

    /// Whether the lab's keeper is still running.
    pub(crate) fn is_running(&mut self) -> bool {
        match &mut self.keeper {
            Some((child, _)) => matches!(child.try_wait(), Ok(None)),
            None => self.dir.is_alive(),
        }
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        if let Some((mut child, lifeline)) = self.keeper.take() {
            drop(lifeline);
            let _ = child.wait();
        }
    }
}

/// Formats nodes as an argument of a control request, such as `1,2`.
pub fn format_nodes(nodes: &[u32]) -> String {
    nodes.iter().map(u32::to_string).collect::<Vec<_>>().join(",")
}

fn new_name() -> String {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    format!("run-{}-{}", std::process::id(), COUNT.fetch_add(1, Ordering::Relaxed))
}

/// The path of the current executable, for callers that run inside the `lab` binary.
pub(crate) fn own_program() -> Result<PathBuf, String> {
    std::env::current_exe().map_err(|e| format!("cannot find the program lab: {e}"))
}
