//! `cargo xtask golden`: our `crm_simulate` on recorded cases of the reference.
//!
//! Each case is run twice, and the exit status, stderr, graph, drawing, scores and summary are
//! compared separately. White space and empty lines do not count. `crates/test/xtask/golden.txt`
//! lists the cases that must be equal.

use std::path::Path;
use std::process::{Command, Output};

use crate::comparison::{Judge, Verdicts};

const ARTEFACTS: [&str; 6] = ["exit", "stderr", "graph", "dot", "scores", "summary"];

/// The times that some cases are worked out at.
const TIMES: [(&str, &str); 4] = [
    ("date-1", "2005-020"),
    ("date-2", "2005-020T12:30"),
    ("date-3", "2005-020T11:30"),
    ("origin", "2014-05-07 00:28:00"),
];

/// Old words of recorded summaries, and those of today.
const OLD_WORDS: [(&str, &str); 3] =
    [("ocf::", "ocf:"), ("Masters:", "Promoted:"), ("Slaves:", "Unpromoted:")];

/// The comparison with the results that upstream recorded.
pub(crate) const JUDGE: Judge = Judge { name: "golden", artefacts: &ARTEFACTS, sample: 1, judge };

fn judge(tools: &Path, folder: &Path, case: &str, worker: usize) -> Verdicts {
    let input = folder.join("xml").join(format!("{case}.xml"));
    let scratch = |name: &str| {
        let unique = format!("golden-{}-{worker}.{name}", std::process::id());
        std::env::temp_dir().join(unique)
    };
    let (dot, graph) = (scratch("dot"), scratch("graph"));
    let simulate = |args: &[&str]| -> Option<Output> {
        let mut tool = Command::new(tools);
        tool.arg("crm_simulate").arg("-x").arg(&input).args(args).env("LC_ALL", "C");
        tool.output().ok()
    };
    let summary = simulate(&["-S"]);
    let (dot_path, graph_path) = (dot.to_string_lossy(), graph.to_string_lossy());
    let mut args = vec!["-D", &*dot_path, "-G", &*graph_path, "-sSQ"];
    if let Some((_, time)) = TIMES.iter().find(|(name, _)| *name == case) {
        args.extend(["-t", time]);
    }
    let second = simulate(&args);
    let stored = |kind: &str, suffix: &str| {
        let path = folder.join(kind).join(format!("{case}.{suffix}"));
        String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default()).into_owned()
    };
    let made = |path: &Path| {
        let text = std::fs::read(path).unwrap_or_default();
        let _ = std::fs::remove_file(path);
        String::from_utf8_lossy(&text).into_owned()
    };
    let (dot, graph) = (made(&dot), made(&graph));
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let whole = summary.map_or(String::new(), |out| text(&out.stderr) + &text(&out.stdout));
    let (exit, scores, stderr) = second.map_or((false, String::new(), String::new()), |out| {
        (out.status.success(), text(&out.stdout), text(&out.stderr))
    });
    Verdicts::from([
        ("exit", exit),
        ("stderr", squeezed(stderr.lines()) == squeezed(stored("stderr", "stderr").lines())),
        ("graph", graph_lines(&graph) == graph_lines(&stored("exp", "exp"))),
        ("dot", sorted(&dot, true) == sorted(&stored("dot", "dot"), true)),
        ("scores", sorted(&scores, false) == sorted(&stored("scores", "scores"), false)),
        ("summary", summary_lines(&whole) == summary_lines(&stored("summary", "summary"))),
    ])
}

/// Lines without white space, and no empty ones.
fn squeezed<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<String> {
    let line = |line: &str| line.chars().filter(|c| !c.is_whitespace()).collect::<String>();
    lines.map(line).filter(|line| !line.is_empty()).collect()
}

fn sorted(text: &str, once: bool) -> Vec<String> {
    let mut lines: Vec<&str> = text.lines().collect();
    lines.sort_unstable();
    if once {
        lines.dedup();
    }
    squeezed(lines.into_iter())
}

/// A graph's lines without the attributes that say who made it.
fn graph_lines(text: &str) -> Vec<String> {
    let mut text = text.to_owned();
    for noise in ["crm_feature_set=\"", "batch-limit=\""] {
        while let Some(at) = text.find(noise) {
            let rest = at + noise.len();
            let end = text[rest..].find('"').map_or(text.len(), |end| rest + end + 1);
            text.replace_range(at..end, "");
        }
    }
    squeezed(text.lines())
}

fn summary_lines(text: &str) -> Vec<String> {
    let today = |line: &str| {
        let mut line = line.to_owned();
        for (old, new) in OLD_WORDS {
            line = line.replace(old, new);
        }
        for end in [" ", "["] {
            line = line.replacen(&format!(" Master{end}"), &format!(" Promoted{end}"), 1);
        }
        if let Some(head) = line.strip_suffix(" Master") {
            line = format!("{head} Promoted");
        }
        line.replacen(" Slave ", " Unpromoted ", 1)
    };
    let lines: Vec<String> = text.lines().map(today).collect();
    squeezed(lines.iter().map(String::as_str))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn noise_does_not_count() {
        let one = "<a crm_feature_set=\"3\" b=\"1\"/>\n\n  <c batch-limit=\"0\"/>";
        assert_eq!(graph_lines(one), ["<ab=\"1\"/>", "<c/>"]);
    }

    #[test]
    fn old_words_become_those_of_today() {
        assert_eq!(summary_lines("  * Masters: [ a ]"), ["*Promoted:[a]"]);
        assert_eq!(summary_lines("db (ocf::x:y): Master b"), ["db(ocf:x:y):Promotedb"]);
    }
}
