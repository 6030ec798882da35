//! Agents, played case by case: what an action ends with, which programs it
//! calls with which arguments, and which files it leaves.
//!
//! A case is a text, a line each:
//!
//! ```text
//! agent NAME                      whom the following lines are about
//! parameters [NAME=VALUE...]      the resource's, from here on
//! answer PROGRAM [EXITS] [TEXT]   there is such a program; it prints the text and
//!                                 ends with each of 0,1,... in turn, then the last
//! file PATH [TEXT]                a file is there; below a folder of the room
//! link PATH TARGET
//! remove PATH
//! mask WORD                       calls that contain it are shown as that word
//! run ACTION [NAME=VALUE...]      with these variables in the environment
//! alert NAME [NAME=VALUE...]      a sample is run so
//! ```
//!
//! Words may be quoted; `\n` in them is a line end. Files are below
//! [`PLACE`]`/run`, where agents keep their state, or in `/sys` and `/run`, which
//! are the room's own.

mod room;
mod words;

pub use room::{PLACE, furnish};

use std::fmt::Write as _;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use words::{pairs, words};

/// Whose agents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// Those of `agents/`.
    Ours,
    /// Those that Debian's packages have installed.
    Theirs,
}

impl Side {
    /// By its name on a command line.
    pub fn named(name: &str) -> Self {
        if name == "ours" { Self::Ours } else { Self::Theirs }
    }

    /// The folder of the agents `ocf:pacemaker:*`.
    pub fn agents(self) -> PathBuf {
        match self {
            Self::Ours => repository().join("agents/ocf/pacemaker"),
            Self::Theirs => "/usr/lib/ocf/resource.d/pacemaker".into(),
        }
    }

    /// The folder of the alert samples.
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

/// What every program of the room is: it writes down its call. How often one that
/// changes nothing is asked is nobody's business.
const FAKE: &str = r#"#!/bin/sh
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

/// A case that is being played.
pub struct Play {
    side: Side,
    agent: String,
    parameters: Vec<(String, String)>,
    masks: Vec<String>,
    told: String,
}

impl Play {
    /// In a room that is furnished.
    pub fn new(side: Side) -> Self {
        let play = Self {
            side,
            agent: String::new(),
            parameters: Vec::new(),
            masks: Vec::new(),
            told: String::new(),
        };
        for program in ["attrd_updater", "crm_attribute"] {
            fake(program);
        }
        play
    }

    /// Plays all lines; returns what happened.
    pub fn play(mut self, case: &str) -> String {
        for line in case.lines().map(str::trim) {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let _ = writeln!(self.told, "> {line}");
            self.line(&words(line));
        }
        self.told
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
        self.end(command, variables);
    }

    fn alert(&mut self, name: &str, variables: &[(String, String)]) {
        let mut command = Command::new(self.side.alerts().join(format!("alert_{name}.sh.sample")));
        command.env_clear();
        self.end(command, variables);
    }

    /// Runs it and writes down what came of it.
    fn end(&mut self, mut command: Command, variables: &[(String, String)]) {
        let bin = format!("{PLACE}/bin");
        command
            .env("PATH", format!("{bin}:/usr/sbin:/usr/bin:/sbin:/bin"))
            .env("HA_SBIN_DIR", bin)
            .env("HA_VARRUN", format!("{PLACE}/run"))
            .env("HA_RSCTMP", format!("{PLACE}/run"))
            .env("HA_LOGFILE", format!("{PLACE}/log"))
            .envs(variables.iter().map(|(name, value)| (name, value)))
            .current_dir(format!("{PLACE}/run"))
            .stdin(Stdio::null());
        let output = command.output().expect("the agent can be run");
        let code = output.status.code().map_or("a signal".to_owned(), |code| code.to_string());
        let _ = writeln!(self.told, "ends with {code}");
        let calls = std::fs::read_to_string(format!("{PLACE}/calls")).unwrap_or_default();
        let _ = std::fs::remove_file(format!("{PLACE}/calls"));
        for call in calls.lines() {
            let mask = self.masks.iter().find(|mask| call.contains(mask.as_str()));
            let _ = writeln!(self.told, "calls {}", mask.map_or(call, String::as_str));
        }
        files(Path::new(&format!("{PLACE}/run")), &mut self.told);
    }
}

/// Lines about all files below a folder.
fn files(folder: &Path, told: &mut String) {
    let entries = std::fs::read_dir(folder).expect("a folder");
    let mut paths: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    paths.sort();
    for path in paths {
        if path.is_dir() {
            files(&path, told);
            continue;
        }
        let text = std::fs::read_to_string(&path).unwrap_or_default();
        let mut lines: Vec<&str> = text.lines().collect();
        if text.contains("CRM_alert") {
            lines.sort_unstable(); // The environment has no order.
        }
        let _ = writeln!(told, "has {} {lines:?}", path.display());
    }
}

fn fake(program: &str) {
    let path = format!("{PLACE}/bin/{program}");
    put(Path::new(&path), FAKE);
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).expect("its mode");
}

/// `answer PROGRAM [EXITS] [TEXT]`
fn answer(program: &str, words: &[String]) {
    fake(program);
    let is_exits = |word: &&String| word.chars().all(|c| c.is_ascii_digit() || c == ',');
    let exits = words.first().filter(is_exits);
    let text = words[usize::from(exits.is_some())..].join(" ");
    put(Path::new(&format!("{PLACE}/answers/{program}")), &text);
    let exits = exits.map_or("0", String::as_str);
    put(Path::new(&format!("{PLACE}/answers/{program}.exits")), &format!("{exits}\n"));
}

fn put(path: &Path, text: &str) {
    std::fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
    std::fs::write(path, text).expect("written");
}

fn link(path: &Path, target: &str) {
    std::fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
    std::os::unix::fs::symlink(target, path).expect("linked");
}
