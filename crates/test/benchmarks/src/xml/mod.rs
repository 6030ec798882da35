//! `benchmarks xml`: parses, writes, changes and searches CIBs, and compares the CPU time with
//! libxml2's in the same run.

use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::Duration;

use compare::xml::cib;
use ha_xml::xpath::XPath;
use ha_xml::{Document, Form, patchset};

use crate::Outcome;
use crate::common::{compile_reference, cpu_time, print_row};

/// XPath queries that are typical of the daemons and tools.
const EXPRESSIONS: [&str; 5] = [
    "//primitive[@id='rsc100']",
    "/cib/configuration/resources/primitive[@id='rsc100']",
    "/cib/status/node_state[@uname='node05']//lrm_rsc_op[@op-status='0' and @rc-code!='0']",
    "//nvpair[starts-with(@name,'param') and contains(@value,'77')]",
    "//*[@id]",
];

pub(crate) fn run(_: &[String]) -> Outcome {
    let sizes = [90_000, 910_000, 9_000_000];
    let directory = tempfile::tempdir()?;
    let directory = directory.path();
    let reference = compile_reference(directory, include_str!("libxml2.c"), &[]);
    if reference.is_none() {
        println!("libxml2-dev or a C compiler is missing: ours alone\n");
    }
    println!("| document | step | ours | libxml2 | ratio |\n|---:|---|---:|---:|---:|");
    for size in sizes {
        let text = cib::sized(size);
        let path = directory.join("cib.xml");
        std::fs::write(&path, &text).expect("a file");
        let rounds = if size > 5_000_000 { 9 } else { 30 };
        let theirs = reference.as_ref().map(|program| run_reference(program, &path, rounds));
        compare(&text, rounds, theirs.as_deref());
        search(&text, rounds, theirs.as_deref());
        measure_changes(&text);
    }
    Ok(ExitCode::SUCCESS)
}

fn best(rounds: usize, mut step: impl FnMut() -> Duration) -> f64 {
    (0..rounds).map(|_| step()).min().unwrap_or_default().as_secs_f64() * 1e6
}

fn timed<T>(step: impl FnOnce() -> T) -> (T, Duration) {
    let start = cpu_time();
    let result = step();
    (result, cpu_time() - start)
}

fn compare(text: &str, rounds: usize, theirs: Option<&[f64]>) {
    let parse = best(rounds, || timed(|| Document::parse(text.as_bytes()).expect("well-formed")).1);
    let doc = Document::parse(text.as_bytes()).expect("well-formed");
    let write = best(rounds, || timed(|| doc.to_text(Form::FORMATTED)).1);
    let size = text.len();
    print_row(size, "parse", parse, theirs.map(|t| t[0]), "us");
    print_row(size, "write", write, theirs.map(|t| t[1]), "us");
    print_row(size, "parse and write", parse + write, theirs.map(|t| t[0] + t[1]), "us");
    let memory = doc.memory() as f64 / 1e3;
    print_row(size, "memory of the tree", memory, theirs.map(|t| t[2] / 1e3), "kB");
}

fn search(text: &str, rounds: usize, theirs: Option<&[f64]>) {
    let mut doc = Document::parse(text.as_bytes()).expect("well-formed");
    doc.index_ids(1);
    for (at, expression) in EXPRESSIONS.iter().enumerate() {
        let find = || XPath::parse(expression).expect("known").select(&doc).expect("nodes");
        let ours = best(rounds, || timed(find).1);
        let theirs = theirs.map(|numbers| &numbers[3 + 2 * at..]);
        if let Some([_, found, ..]) = theirs {
            assert_eq!(*found, find().len() as f64, "{expression}");
        }
        let step = format!("`{}`", expression.replace('|', "\\|"));
        print_row(text.len(), &step, ours, theirs.map(|numbers| numbers[0]), "us");
    }
}

fn measure_changes(text: &str) {
    let mut doc = Document::parse(text.as_bytes()).expect("well-formed");
    let size = text.len();
    doc.index_ids(1);
    print_row(size, "snapshot", best(1000, || timed(|| doc.snapshot()).1), None, "us");
    let mut number = 0;
    let mut change = |doc: &mut Document| {
        number += 1;
        doc.begin();
        let node = doc.by_id("rsc1-ia-param0").next().expect("there").id();
        doc.set_attr(node, "value", &number.to_string()).expect("a value");
        doc.commit().expect("open")
    };
    let mut patch_size = 0;
    let mut patched = || {
        let before = doc.snapshot();
        let changes = change(&mut doc);
        let patch = patchset::from_changes(&changes, &doc).expect("a change");
        patch_size = patch.count();
        drop(before);
    };
    print_row(
        size,
        "change, snapshot and patchset",
        best(1000, || timed(&mut patched).1),
        None,
        "us",
    );
    assert_eq!(patch_size, 9);
    print_row(
        size,
        "change of an attribute, logged",
        best(1000, || timed(|| change(&mut doc)).1),
        None,
        "us",
    );
}

/// Returns libxml2's parse time, write time and tree size in bytes, followed by the time and the
/// number of matches for each expression. Times are in microseconds.
fn run_reference(program: &Path, file: &Path, rounds: usize) -> Vec<f64> {
    let mut command = Command::new(program);
    command.arg(file).arg(rounds.to_string()).args(EXPRESSIONS);
    let text = String::from_utf8(command.output().expect("it runs").stdout).expect("numbers");
    text.split_whitespace().map(|n| n.parse().expect("a number")).collect()
}
