//! Runs scripted test cases on resource agents. The transcript has each action's exit status, the
//! programs that it calls with their arguments, and the files that it leaves.
//!
//! A case has one command per line:
//!
//! ```text
//! agent NAME                      selects the agent for the following lines
//! parameters [NAME=VALUE...]      sets the resource's parameters
//! answer PROGRAM [EXITS] [TEXT]   installs a fake program that prints TEXT and exits with
//!                                 each status of the list EXITS in turn, repeating the last
//! file PATH [TEXT]                creates a file in the sandbox
//! link PATH TARGET                creates a symbolic link
//! remove PATH                     removes a file
//! mask WORD                       logs calls that contain WORD as just that word
//! run ACTION [NAME=VALUE...]      runs the agent with these environment variables
//! alert NAME [NAME=VALUE...]      runs a sample alert agent with these variables
//! ```
//!
//! Words may be quoted, and a backslash followed by `n` is a newline. Files belong in
//! [`SANDBOX_DIR`]`/run`, where agents keep their state, or in the sandbox's private `/sys` and
//! `/run`.

mod sandbox;
mod words;

pub use sandbox::{SANDBOX_DIR, set_up_sandbox};

use std::fmt::Write as _;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use words::{pairs, words};

/// Selects Systole's agents or Debian's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The agents in this repository's `agents/`.
    Ours,
    /// The agents that Debian's packages have installed.
    Theirs,
}

impl Side {
    /// Parses a command-line argument. Anything but "ours" selects Debian's agents.
    pub fn named(name: &str) -> Self {
        if name == "ours" { Self::Ours } else { Self::Theirs }
    }

    /// The directory of the `ocf:pacemaker` agents.
    pub fn agents(self) -> PathBuf {
        match self {
            Self::Ours => repository().join("agents/ocf/pacemaker"),
            Self::Theirs => "/usr/lib/ocf/resource.d/pacemaker".into(),
        }
    }

    /// The directory of the sample alert agents.
    pub fn alerts(self) -> PathBuf {
        match self {
            Self::Ours => repository().join("agents/alerts"),
            Self::Theirs => "/usr/share/pacemaker/alerts".into(),
        }
    }
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..")
}

/// The script behind every fake program. It logs its arguments, and replies as the `answer` command
/// specified. Read-only programs are not logged, because their call count is irrelevant.
const FAKE_PROGRAM: &str = r#"#!/bin/sh
name=${0##*/}
case $name in
df | ip | top | uname) ;;
*) {
    printf '%s' "$name"
    for word; do printf ' [%s]' "$word"; done
    echo
    [ "$name" = sendmail ] && sort
} >>/tmp/room/calls ;;
esac
cd /tmp/room/answers || exit
[ -f "$name" ] && cat "$name"
[ -f "$name.exits" ] || exit 0
read -r exits <"$name.exits"
case $exits in
*,*) echo "${exits#*,}" >"$name.exits" ;;
esac
exit "${exits%%,*}"
"#;

/// Runs one test case, and collects its transcript.
pub struct CaseRunner {
    side: Side,
    agent: String,
    parameters: Vec<(String, String)>,
    masks: Vec<String>,
    transcript: String,
}

impl CaseRunner {
    /// Requires a sandbox that [`set_up_sandbox`] has prepared.
    pub fn new(side: Side) -> Self {
        let runner = Self {
            side,
            agent: String::new(),
            parameters: Vec::new(),
            masks: Vec::new(),
            transcript: String::new(),
        };
        for program in ["attrd_updater", "crm_attribute"] {
            install_fake(program);
        }
        runner
    }

    /// Runs all lines of a case, and returns the transcript.
    pub fn run_case(mut self, case: &str) -> String {
        for line in case.lines().map(str::trim) {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let _ = writeln!(self.transcript, "> {line}");
            self.line(&words(line));
        }
        self.transcript
    }

    fn line(&mut self, words: &[String]) {
        let rest = words.get(2..).unwrap_or_default();
        match words[0].as_str() {
            "agent" => self.agent = words[1].clone(),
            "parameters" => self.parameters = pairs(&words[1..]),
            "answer" => answer(&words[1], rest),
            "file" => put(Path::new(&words[1]), &rest.join(" ")),
            "link" => link(Path::new(&words[1]), &words[2]),
            "remove" => std::fs::remove_file(&words[1]).expect("it was there"),
            "mask" => self.masks.push(words[1].clone()),
            "run" => self.run(&words[1], &pairs(rest)),
            "alert" => self.alert(&words[1], &pairs(rest)),
            other => panic!("no line of a case begins with {other}"),
        }
    }

    fn run(&mut self, action: &str, variables: &[(String, String)]) {
        let mut command = Command::new(self.side.agents().join(&self.agent));
        command.arg(action);
        let own = [
            ("OCF_ROOT", "/usr/lib/ocf"),
            ("OCF_RA_VERSION_MAJOR", "1"),
            ("OCF_RA_VERSION_MINOR", "1"),
            ("OCF_RESOURCE_INSTANCE", "rsc"),
            ("OCF_RESOURCE_TYPE", self.agent.as_str()),
            ("OCF_RESOURCE_PROVIDER", "pacemaker"),
        ];
        let parameters =
            self.parameters.iter().map(|(name, value)| (format!("OCF_RESKEY_{name}"), value));
        command.env_clear().envs(own).envs(parameters);
        self.run_and_log(command, variables);
    }

    fn alert(&mut self, name: &str, variables: &[(String, String)]) {
        let mut command = Command::new(self.side.alerts().join(format!("alert_{name}.sh.sample")));
        command.env_clear();
        self.run_and_log(command, variables);
    }

    /// Runs an agent, and logs its exit status, calls and files.
    fn run_and_log(&mut self, mut command: Command, variables: &[(String, String)]) {
        let bin = format!("{SANDBOX_DIR}/bin");
        command
            .env("PATH", format!("{bin}:/usr/sbin:/usr/bin:/sbin:/bin"))
            .env("HA_SBIN_DIR", bin)
            .env("HA_VARRUN", format!("{SANDBOX_DIR}/run"))
            .env("HA_RSCTMP", format!("{SANDBOX_DIR}/run"))
            .env("HA_LOGFILE", format!("{SANDBOX_DIR}/log"))
            .envs(variables.iter().map(|(name, value)| (name, value)))
            .current_dir(format!("{SANDBOX_DIR}/run"))
            .stdin(Stdio::null());
        let output = command.output().expect("the agent can be run");
        let code = output.status.code().map_or("a signal".to_owned(), |code| code.to_string());
        let _ = writeln!(self.transcript, "ends with {code}");
        let calls = std::fs::read_to_string(format!("{SANDBOX_DIR}/calls")).unwrap_or_default();
        let _ = std::fs::remove_file(format!("{SANDBOX_DIR}/calls"));
        for call in calls.lines() {
            let mask = self.masks.iter().find(|mask| call.contains(mask.as_str()));
            let _ = writeln!(self.transcript, "calls {}", mask.map_or(call, String::as_str));
        }
        log_files(Path::new(&format!("{SANDBOX_DIR}/run")), &mut self.transcript);
    }
}

/// Appends a line for each file below a directory.
fn log_files(directory: &Path, transcript: &mut String) {
    let entries = std::fs::read_dir(directory).expect("a folder");
    let mut paths: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    paths.sort();
    for path in paths {
        if path.is_dir() {
            log_files(&path, transcript);
            continue;
        }
        let text = std::fs::read_to_string(&path).unwrap_or_default();
        let mut lines: Vec<&str> = text.lines().collect();
        if text.contains("CRM_alert") {
            lines.sort_unstable(); // The environment has no order.
        }
        let _ = writeln!(transcript, "has {} {lines:?}", path.display());
    }
}

fn install_fake(program: &str) {
    let path = format!("{SANDBOX_DIR}/bin/{program}");
    put(Path::new(&path), FAKE_PROGRAM);
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).expect("its mode");
}

/// Implements `answer PROGRAM [EXITS] [TEXT]`.
fn answer(program: &str, words: &[String]) {
    install_fake(program);
    let is_exits = |word: &&String| word.chars().all(|c| c.is_ascii_digit() || c == ',');
    let exits = words.first().filter(is_exits);
    let text = words[usize::from(exits.is_some())..].join(" ");
    put(Path::new(&format!("{SANDBOX_DIR}/answers/{program}")), &text);
    let exits = exits.map_or("0", String::as_str);
    put(Path::new(&format!("{SANDBOX_DIR}/answers/{program}.exits")), &format!("{exits}\n"));
}

fn put(path: &Path, text: &str) {
    std::fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
    std::fs::write(path, text).expect("written");
}

fn link(path: &Path, target: &str) {
    std::fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
    std::os::unix::fs::symlink(target, path).expect("linked");
}
