//! Runs `crm_simulate`, normalizes its output, and finds the first difference between two runs.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use crate::tree::Element;
use crate::versions;

/// A `crm_simulate` executable, or a multi-call binary that includes it.
#[derive(Debug, Clone)]
pub struct Program {
    pub path: PathBuf,
    /// Arguments that precede all others.
    pub first: Vec<String>,
}

/// How a run terminated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunStatus {
    /// It exited with this status.
    Exit(i32),
    /// A signal killed it, which means that it crashed.
    Killed,
    /// It timed out.
    Hung,
}

/// The normalized output of one run.
#[derive(Debug, Clone)]
pub struct SimulationOutput {
    pub end: RunStatus,
    pub stderr: String,
    /// The named sections of the output, in the order in which the scheduler computes them.
    pub parts: Vec<(&'static str, Vec<String>)>,
}

/// How much of the output is compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Depth {
    /// Everything, including scores and action IDs. The reference must be Pacemaker 2.1.9.
    All,
    /// Only the decisions, with normalized wording. This suits older versions, which print scores
    /// without titles, name their phases differently and assign other action IDs.
    Decisions,
}

const RUN_TIMEOUT: Duration = Duration::from_secs(10);

impl Program {
    /// Systole's multi-call binary, which takes the tool's name as its first argument.
    #[must_use]
    pub fn multi_call(path: &Path) -> Self {
        Self { path: path.to_owned(), first: vec!["crm_simulate".to_owned()] }
    }

    /// A standalone `crm_simulate`.
    #[must_use]
    pub fn standalone(path: &Path) -> Self {
        Self { path: path.to_owned(), first: Vec::new() }
    }

    /// Runs the program, and returns its status, stdout and stderr.
    ///
    /// # Errors
    /// When it cannot be started.
    pub fn run(
        &self,
        args: &[&str],
        scratch: &Path,
    ) -> std::io::Result<(RunStatus, String, String)> {
        let name = |what: &str| scratch.join(what);
        let (out, err) = (name("stdout"), name("stderr"));
        let mut child = Command::new(&self.path)
            .args(&self.first)
            .args(args)
            .env("LC_ALL", "C")
            .env("TZ", std::env::var("TZ").unwrap_or_else(|_| "UTC".to_owned()))
            .env("CIB_shadow_dir", scratch)
            .env("TMPDIR", scratch)
            .stdin(Stdio::null())
            .stdout(std::fs::File::create(&out)?)
            .stderr(std::fs::File::create(&err)?)
            .spawn()?;
        let start = Instant::now();
        let end = loop {
            if let Some(status) = child.try_wait()? {
                break status.code().map_or(RunStatus::Killed, RunStatus::Exit);
            }
            if start.elapsed() > RUN_TIMEOUT {
                child.kill()?;
                child.wait()?;
                break RunStatus::Hung;
            }
            std::thread::sleep(Duration::from_millis(2));
        };
        let text = |path: &Path| {
            std::fs::read(path).map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
        };
        Ok((end, text(&out)?, text(&err)?))
    }

    /// Simulates the CIB in the file `input`, and returns the normalized output.
    ///
    /// # Errors
    /// When it cannot be started.
    pub fn simulate(
        &self,
        input: &Path,
        scratch: &Path,
        depth: Depth,
    ) -> std::io::Result<SimulationOutput> {
        let (graph, dot) = (scratch.join("graph"), scratch.join("dot"));
        let _ = std::fs::remove_file(&graph);
        let _ = std::fs::remove_file(&dot);
        let paths = [input, &graph, &dot].map(|path| path.to_string_lossy().into_owned());
        let what = if depth == Depth::All { "-sS" } else { "-S" };
        let args = ["-x", &paths[0], what, "-G", &paths[1], "-D", &paths[2]];
        let (end, text, stderr) = self.run(&args, scratch)?;
        let file = |path: &Path| std::fs::read_to_string(path).unwrap_or_default();
        let mut parts = parts(&text, &file(&graph), &file(&dot));
        if depth == Depth::Decisions {
            reduce_to_decisions(&mut parts, &file(&graph));
        }
        Ok(SimulationOutput { end, stderr, parts })
    }
}

/// The titles of a summary's sections.
const TITLES: [(&str, &str); 5] = [
    ("Current cluster status", "status"),
    ("Assignment Scores", "scores"),
    ("Transition Summary", "actions"),
    ("Executing Cluster Transition", "executing"),
    ("Revised Cluster Status", "revised"),
];

fn parts(text: &str, graph: &str, dot: &str) -> Vec<(&'static str, Vec<String>)> {
    let mut parts: Vec<(&'static str, Vec<String>)> =
        ["head", "status", "scores", "graph", "actions", "executing", "revised", "dot"]
            .into_iter()
            .map(|name| (name, Vec::new()))
            .collect();
    let mut at = "head";
    for line in text.lines().filter(|line| !line.trim().is_empty()) {
        if let Some((_, name)) = TITLES.iter().find(|(title, _)| line.starts_with(title)) {
            at = name;
        }
        append_line(&mut parts, at, collapse_spaces(line));
    }
    for line in graph.lines() {
        append_line(&mut parts, "graph", collapse_spaces(&strip_version_attributes(line)));
    }
    let mut lines: Vec<&str> = dot.lines().collect();
    lines.sort_unstable();
    lines.dedup();
    for line in lines {
        append_line(&mut parts, "dot", collapse_spaces(line));
    }
    for (name, lines) in &mut parts {
        if *name == "scores" {
            lines.sort_unstable();
        }
    }
    parts
}

/// Reduces the output to decisions: removes action IDs, sorts the executed actions, and normalizes
/// the wording.
fn reduce_to_decisions(parts: &mut [(&'static str, Vec<String>)], graph: &str) {
    for (name, lines) in parts {
        match *name {
            "graph" => *lines = graph_without_ids(graph),
            "executing" => lines.sort_unstable(),
            _ => {}
        }
        for line in lines {
            *line = versions::normalize_line(line);
        }
    }
}

/// Describes a graph without action IDs, as one sorted line for each synapse with its inputs.
fn graph_without_ids(graph: &str) -> Vec<String> {
    let Ok(graph) = Element::parse(graph.as_bytes()) else { return Vec::new() };
    let sets = |name: &'static str| {
        graph.children.iter().map(move |synapse| {
            let sets = synapse.children.iter().filter(move |set| set.name == name);
            sets.flat_map(|set| &set.children).collect::<Vec<_>>()
        })
    };
    let name = |action: &Element| {
        let of = |name| action.get(name).unwrap_or_default();
        format!("{} {} {}", action.name, of("operation_key"), of("on_node"))
    };
    let names: BTreeMap<&str, String> = sets("action_set")
        .flatten()
        .map(|it| (it.get("id").unwrap_or_default(), name(it)))
        .collect();
    let mut lines = Vec::new();
    for (actions, triggers) in sets("action_set").zip(sets("inputs")) {
        let mut line = String::new();
        for action in actions {
            let mut action = action.clone();
            action.attrs.retain(|(name, _)| name != "id");
            line.push_str(&collapse_spaces(&strip_version_attributes(&action.text())));
        }
        let before = triggers.iter().flat_map(|trigger| &trigger.children);
        let mut before: Vec<&str> =
            before.filter_map(|action| names.get(action.get("id")?).map(String::as_str)).collect();
        before.sort_unstable();
        lines.push(format!("{line} after {}", before.join(", ")));
    }
    lines.sort_unstable();
    lines
}

fn append_line(parts: &mut [(&'static str, Vec<String>)], name: &str, line: String) {
    if let Some((_, lines)) = parts.iter_mut().find(|(have, _)| *have == name) {
        lines.push(line);
    }
}

/// Collapses white space.
fn collapse_spaces(line: &str) -> String {
    line.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Removes attributes that depend on the version and are not scheduling decisions.
fn strip_version_attributes(line: &str) -> String {
    let mut line = line.to_owned();
    for noise in ["crm_feature_set=\"", "batch-limit=\""] {
        while let Some(at) = line.find(noise) {
            let rest = at + noise.len();
            let end = line[rest..].find('"').map_or(line.len(), |end| rest + end + 1);
            line.replace_range(at..end, "");
        }
    }
    line
}

/// The first difference between two outputs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    /// The section of the output, or `exit` if the statuses differ.
    pub part: &'static str,
    /// The reference's line, which is empty if only Systole has one.
    pub theirs: String,
    /// Systole's line.
    pub ours: String,
}

impl Difference {
    /// A key that groups differences with a probable common cause: the section, and the first 70
    /// characters of both lines without digits.
    #[must_use]
    pub fn class(&self) -> String {
        let plain = |line: &str| {
            let line: String = line.chars().filter(|c| !c.is_ascii_digit()).collect();
            line.chars().take(70).collect::<String>()
        };
        format!("{}: {} | {}", self.part, plain(&self.theirs), plain(&self.ours))
    }
}

/// Returns the first difference between the reference's output and Systole's.
#[must_use]
pub fn difference(theirs: &SimulationOutput, ours: &SimulationOutput) -> Option<Difference> {
    if theirs.end != ours.end {
        let of = |output: &SimulationOutput| {
            let last = output.stderr.lines().rev().find(|line| line.contains("panicked"));
            format!("{:?} {}", output.end, last.unwrap_or_default())
        };
        return Some(Difference { part: "exit", theirs: of(theirs), ours: of(ours) });
    }
    theirs.parts.iter().zip(&ours.parts).find_map(|((part, theirs), (_, ours))| {
        let at = (0..theirs.len().max(ours.len())).find(|at| theirs.get(*at) != ours.get(*at))?;
        let line = |lines: &[String]| lines.get(at).cloned().unwrap_or_default();
        Some(Difference { part, theirs: line(theirs), ours: line(ours) })
    })
}
