//! `cargo xtask golden`: compares Systole's `crm_simulate` with the expected results of upstream's
//! scheduler cases.
//!
//! Each case is run twice, and the exit status, stderr, graph, dot file, scores and summary are
//! compared separately. White space and empty lines are ignored. `crates/test/xtask/golden.txt`
//! lists the cases that must be equal.

use std::path::Path;
use std::process::{Command, Output};

use crate::comparison::{Comparison, Verdicts};

const ARTEFACTS: [&str; 6] = ["exit", "stderr", "graph", "dot", "scores", "summary"];

/// The cases that must be run at a specific time.
const TIMES: [(&str, &str); 4] = [
    ("date-1", "2005-020"),
    ("date-2", "2005-020T12:30"),
    ("date-3", "2005-020T11:30"),
    ("origin", "2014-05-07 00:28:00"),
];

/// Legacy terms in the expected summaries, and their replacements.
const LEGACY_TERMS: [(&str, &str); 3] =
    [("ocf::", "ocf:"), ("Masters:", "Promoted:"), ("Slaves:", "Unpromoted:")];

/// The comparison with the results that upstream recorded.
pub(crate) const COMPARISON: Comparison =
    Comparison { name: "golden", artefacts: &ARTEFACTS, sample: 1, compare_case };

fn compare_case(tools: &Path, cases_dir: &Path, case: &str, worker: usize) -> Verdicts {
    let input = cases_dir.join("xml").join(format!("{case}.xml"));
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
    let expected = |kind: &str, suffix: &str| {
        let path = cases_dir.join(kind).join(format!("{case}.{suffix}"));
        String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default()).into_owned()
    };
    let take_file = |path: &Path| {
        let text = std::fs::read(path).unwrap_or_default();
        let _ = std::fs::remove_file(path);
        String::from_utf8_lossy(&text).into_owned()
    };
    let (dot, graph) = (take_file(&dot), take_file(&graph));
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let whole = summary.map_or(String::new(), |out| text(&out.stderr) + &text(&out.stdout));
    let (exit, scores, stderr) = second.map_or((false, String::new(), String::new()), |out| {
        (out.status.success(), text(&out.stdout), text(&out.stderr))
    });
    Verdicts::from([
        ("exit", exit),
        (
            "stderr",
            strip_whitespace(stderr.lines())
                == strip_whitespace(expected("stderr", "stderr").lines()),
        ),
        ("graph", graph_lines(&graph) == graph_lines(&expected("exp", "exp"))),
        ("dot", sorted(&dot, true) == sorted(&expected("dot", "dot"), true)),
        ("scores", sorted(&scores, false) == sorted(&expected("scores", "scores"), false)),
        ("summary", summary_lines(&whole) == summary_lines(&expected("summary", "summary"))),
    ])
}

/// Removes all white space and drops empty lines.
fn strip_whitespace<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<String> {
    let line = |line: &str| line.chars().filter(|c| !c.is_whitespace()).collect::<String>();
    lines.map(line).filter(|line| !line.is_empty()).collect()
}

fn sorted(text: &str, dedup: bool) -> Vec<String> {
    let mut lines: Vec<&str> = text.lines().collect();
    lines.sort_unstable();
    if dedup {
        lines.dedup();
    }
    strip_whitespace(lines.into_iter())
}

/// The lines of a graph, without the attributes that depend on the scheduler's version.
fn graph_lines(text: &str) -> Vec<String> {
    let mut text = text.to_owned();
    for attribute in ["crm_feature_set=\"", "batch-limit=\""] {
        while let Some(at) = text.find(attribute) {
            let rest = at + attribute.len();
            let end = text[rest..].find('"').map_or(text.len(), |end| rest + end + 1);
            text.replace_range(at..end, "");
        }
    }
    strip_whitespace(text.lines())
}

fn summary_lines(text: &str) -> Vec<String> {
    let modernize = |line: &str| {
        let mut line = line.to_owned();
        for (old, new) in LEGACY_TERMS {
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
    let lines: Vec<String> = text.lines().map(modernize).collect();
    strip_whitespace(lines.iter().map(String::as_str))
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
