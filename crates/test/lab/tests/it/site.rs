//! A live cluster for running command lines with either stack's tools, and the normalization that
//! makes their output comparable.

use std::process::Stdio;
use std::time::Duration;

use lab::{Kind, Lab, Mix, Spec, Suite};

use crate::support::{program, tree, tree_in_nodes, wait_for};

pub(crate) const TIMEOUT: Duration = Duration::from_secs(120);
/// The search path of a node's installed tools, which are Debian's unless the mix selects
/// Systole's.
pub(crate) const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// A command's exit status, stdout and stderr, and the cluster's state afterwards.
pub(crate) type CommandResult = [String; 4];

/// A cluster of three nodes on which both stacks' tools are available.
pub(crate) struct ToolCluster {
    pub(crate) lab: Lab,
    /// A search path with Systole's tools before Debian's.
    pub(crate) ours: String,
}

impl ToolCluster {
    /// Starts three nodes on this mix, and waits until all are online.
    pub(crate) fn start(mix: &str) -> Self {
        Self::start_on(mix, None)
    }

    /// Like [`ToolCluster::start`]. With a suite, they are full nodes.
    pub(crate) fn start_on(mix: &str, suite: Option<Suite>) -> Self {
        let mut spec = Spec::new(3);
        spec.mix = Mix::parse(mix).unwrap();
        spec.dist = Some(tree());
        if let Some(suite) = suite {
            (spec.kind, spec.suites) = (Kind::Full, suite.on_all(3));
            spec.provision().unwrap();
        }
        let lab = Lab::start(program(), None, spec).unwrap();
        let ours = format!("{0}/usr/sbin:{0}/usr/bin:{PATH}", tree_in_nodes(&lab));
        lab.start_stack(&[1, 2, 3]).unwrap();
        let cluster = ToolCluster { lab, ours };
        cluster.wait_until_online();
        cluster
    }

    /// Runs a command on n1 with this search path. Returns its exit status, and its normalized
    /// stdout and stderr.
    pub(crate) fn run(&self, path: &str, line: &str) -> [String; 3] {
        let words = ["env", &format!("PATH={path}"), "timeout", "60", "sh", "-c", line];
        let mut command = self.lab.command_in(1, &words.map(String::from)).unwrap();
        let output = command.stdin(Stdio::null()).output().unwrap();
        let text = |bytes: &[u8]| comparable(&String::from_utf8_lossy(bytes));
        [format!("{:?}", output.status.code()), text(&output.stdout), text(&output.stderr)]
    }

    pub(crate) fn wait_until_online(&self) {
        let online = || {
            let [_, stdout, _] = self.run(PATH, "crm_mon -1 && crm_node -l && stonith_admin -L");
            stdout.contains("Online: [ n1 n2 n3 ]") && stdout.contains("1 n1 member")
        };
        wait_for("all nodes online", TIMEOUT, online);
    }

    /// Runs a command that must succeed with the installed tools, and returns its stdout.
    pub(crate) fn run_ok(&self, line: &str) -> String {
        let [status, stdout, stderr] = self.run(PATH, line);
        assert_eq!(status, "Some(0)", "{line}: {stderr}");
        stdout
    }

    pub(crate) fn wait_until_idle(&self) {
        self.run_ok("crm_resource --wait --timeout=60");
    }
}

/// Describes how two results of a command differ, if they do.
pub(crate) fn difference(line: &str, theirs: &[String], ours: &[String]) -> Option<String> {
    let parts = theirs.iter().zip(ours).filter(|(theirs, ours)| theirs != ours);
    let parts = parts.map(|(theirs, ours)| {
        let (theirs, ours): (Vec<_>, Vec<_>) = (theirs.lines().collect(), ours.lines().collect());
        let head = theirs.iter().zip(&ours).take_while(|(a, b)| a == b).count();
        let (theirs, ours) = (&theirs[head..], &ours[head..]);
        let tail = theirs.iter().rev().zip(ours.iter().rev()).take_while(|(a, b)| a == b).count();
        let middle = |lines: &[&str]| lines[..lines.len() - tail].join("\n");
        format!("Debian's: {}\nours: {}", middle(theirs), middle(ours))
    });
    (theirs != ours).then(|| format!("## {line}\n{}", parts.collect::<Vec<_>>().join("\n")))
}

/// Normalizes a tool's output. Removes times, counters, usage text, and the known differences
/// between Pacemaker 2.1.9, which Systole follows, and Debian's 2.1.5. The hashes in the comments
/// are upstream's commits.
pub(crate) fn comparable(text: &str) -> String {
    let mut lines = Vec::new();
    for line in text.lines() {
        let line = line.trim_end();
        // Systole's help texts are worded differently.
        if line.starts_with("Usage:") || line.starts_with("cibadmin - ") {
            lines.push("Usage".to_owned());
            break;
        }
        // 5cc11bb6be: `crm_node -p` has no trailing space, hence the trimming above. b4121ef374:
        // the state of pacemakerd follows the stack's name, and the update time names the node.
        let moved_lines = ["Status of pacemakerd:", "<li>Status of pacemakerd:", "<pacemakerd "];
        // Progress lines depend on timing, and 2.1.9 warns about a DC of another version.
        let volatile_lines = ["... got reply", "Waiting for ", "warning: wait option may not work"];
        if moved_lines
            .iter()
            .chain(&volatile_lines)
            .any(|start| line.trim_start().starts_with(start))
        {
            continue;
        }
        let page = "<span> (</span><span>Pacemaker is running</span><span>)</span>";
        let line = line.replace(" (Pacemaker is running)", "").replace(page, "");
        let line = line.replace(" pacemakerd-state=\"running\"", "");
        // 25f5eaa35a: the message also mentions `--pattern`.
        let line = line.replace("--name or --pattern argument", "--name argument");
        // 2.1.9 ends this sentence of the warning about a ban with a period.
        let line = line.replace("an appropriate tool.", "an appropriate tool");
        // pcs shortens that sentence and keeps the period.
        let line = match line.strip_suffix("until the constraint is removed.") {
            Some(start) => format!("{start}until the constraint is removed"),
            None => line,
        };
        lines.push(mask_volatile_values(&as_api_2_25(line)));
    }
    lines.join("\n").trim_end().to_owned()
}

/// Removes the attributes that API version 2.38 adds to resources (87ad7d1da5) and to
/// colocations (6c642c207c).
fn as_api_2_25(line: String) -> String {
    match line.trim_start().split(' ').next() {
        Some("<resource" | "<group" | "<clone" | "<bundle") => {
            line.replace(" maintenance=\"false\"", "").replace(" maintenance=\"true\"", "")
        }
        Some("<rsc_colocation") => line.replace(" node-attribute=\"#uname\"", ""),
        _ => line,
    }
}

/// Masks the times, counters and versions that differ between runs.
fn mask_volatile_values(line: &str) -> String {
    // The rest of these lines is dropped, including the node name that b4121ef374 added.
    for head in ["Last updated:", "Last change:", "<last_update "] {
        if let Some(start) = line.find(head) {
            return line[..start + head.len()].to_owned();
        }
    }
    const ATTRIBUTES: &[&str] = &[
        "last_updated",
        "execution-date",
        "time",
        "epoch",
        "num_updates",
        "cib-last-written",
        "update-client",
        "update-origin",
        "last-rc-change",
        "exec-time",
        "queue-time",
        "call",
        "end",
        "version",
        "api-version",
        "completed",
    ];
    let mut line = line.to_owned();
    for name in ATTRIBUTES {
        line = masked(&line, &format!(" {name}=\""), "\"");
    }
    if line.contains(" name=\"last-failure-") {
        line = masked(&line, " value=\"", "\"");
    }
    for (before, after) in
        [("last-lrm-refresh\" value=\"", "\""), ("exec=", "ms"), ("queue=", "ms")]
    {
        line = masked(&line, before, after);
    }
    // 2.1.9 prints fractions of seconds.
    line = masked(&line, "last-failed='", "'");
    line = masked(&masked(&line, "last-granted='", "'"), "last-granted=\"", "\"");
    masked(&masked(&line, " at 20", "Z"), " until: 20", "Z")
}

/// Removes the text between each `before` and the next `after`.
fn masked(line: &str, before: &str, after: &str) -> String {
    let mut parts = line.split(before);
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let rest = part.find(after).map_or("", |end| &part[end..]);
        text = text + before + rest;
    }
    text
}
