//! A running cluster in which command lines are tried, and how their answers are compared.

use std::process::Stdio;
use std::time::Duration;

use lab::{Kind, Lab, Mix, Spec, Suite};

use crate::support::{program, tree, tree_in_nodes, wait_for};

pub(crate) const PATIENCE: Duration = Duration::from_secs(120);
/// Where a node's tools are: Debian's, unless the mix says otherwise.
pub(crate) const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// What a line did: its status, what it printed and said, and the cluster afterwards.
pub(crate) type Did = [String; 4];

/// The cluster in which both are asked.
pub(crate) struct Site {
    pub(crate) lab: Lab,
    /// Where our tools are, before Debian's.
    pub(crate) ours: String,
}

impl Site {
    /// Three nodes with these programs, all online.
    pub(crate) fn start(mix: &str) -> Self {
        Self::start_on(mix, None)
    }

    /// Like [`Site::start`]. With a suite, they are full nodes.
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
        let site = Site { lab, ours };
        site.wait_until_online();
        site
    }

    /// Runs a line with the tools of that path.
    pub(crate) fn run(&self, path: &str, line: &str) -> [String; 3] {
        let words = ["env", &format!("PATH={path}"), "timeout", "60", "sh", "-c", line];
        let mut command = self.lab.command_in(1, &words.map(String::from)).unwrap();
        let output = command.stdin(Stdio::null()).output().unwrap();
        let text = |bytes: &[u8]| comparable(&String::from_utf8_lossy(bytes));
        [format!("{:?}", output.status.code()), text(&output.stdout), text(&output.stderr)]
    }

    pub(crate) fn wait_until_online(&self) {
        let online = || {
            let [_, printed, _] = self.run(PATH, "crm_mon -1 && crm_node -l && stonith_admin -L");
            printed.contains("Online: [ n1 n2 n3 ]") && printed.contains("1 n1 member")
        };
        wait_for("all nodes online", PATIENCE, online);
    }

    pub(crate) fn print(&self, line: &str) -> String {
        let [status, printed, said] = self.run(PATH, line);
        assert_eq!(status, "Some(0)", "{line}: {said}");
        printed
    }

    /// Waits until the cluster has nothing more to do.
    pub(crate) fn rest(&self) {
        self.print("crm_resource --wait --timeout=60");
    }
}

/// Where the answers to a line differ, if they do.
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

/// Of what is said, what both say alike: without times, numbers of the moment, usage
/// (which are our own words), and where 2.1.9 says another thing than Debian's 2.1.5.
pub(crate) fn comparable(text: &str) -> String {
    let mut lines = Vec::new();
    for line in text.lines() {
        let line = line.trim_end();
        // Of the help everybody has his own words.
        if line.starts_with("Usage:") || line.starts_with("cibadmin - ") {
            lines.push("Usage".to_owned());
            break;
        }
        // 5cc11bb6be: `crm_node -p` ends without a blank, as above. b4121ef374: the state
        // of pacemakerd is behind the stack, and the time has the node.
        let is_moved = ["Status of pacemakerd:", "<li>Status of pacemakerd:", "<pacemakerd "];
        // Replies come when they come; 2.1.9 warns of a DC of another version.
        let is_chance = ["... got reply", "Waiting for ", "warning: wait option may not work"];
        if is_moved.iter().chain(&is_chance).any(|start| line.trim_start().starts_with(start)) {
            continue;
        }
        let page = "<span> (</span><span>Pacemaker is running</span><span>)</span>";
        let line = line.replace(" (Pacemaker is running)", "").replace(page, "");
        let line = line.replace(" pacemakerd-state=\"running\"", "");
        // 25f5eaa35a: there are patterns, too.
        let line = line.replace("--name or --pattern argument", "--name argument");
        // 2.1.9 ends this sentence of the warning about a ban with a period.
        let line = line.replace("an appropriate tool.", "an appropriate tool");
        // pcs shortens that sentence and keeps the period.
        let line = match line.strip_suffix("until the constraint is removed.") {
            Some(start) => format!("{start}until the constraint is removed"),
            None => line,
        };
        lines.push(without_moments(&as_api_2_25(line)));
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

/// Masks what is another at each run.
fn without_moments(line: &str) -> String {
    // The node is new in b4121ef374.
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
    // 2.1.9 has fractions of seconds.
    line = masked(&line, "last-failed='", "'");
    line = masked(&masked(&line, "last-granted='", "'"), "last-granted=\"", "\"");
    masked(&masked(&line, " at 20", "Z"), " until: 20", "Z")
}

/// The text without what stands between the two.
fn masked(line: &str, before: &str, after: &str) -> String {
    let mut parts = line.split(before);
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let rest = part.find(after).map_or("", |end| &part[end..]);
        text = text + before + rest;
    }
    text
}
