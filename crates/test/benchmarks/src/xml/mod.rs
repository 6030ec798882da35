//! Parsing, writing, changing and searching beside libxml2 in one run:
//! `cargo xtask bench xml`.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use compare::xml::cib;
use ha_xml::xpath::XPath;
use ha_xml::{Document, Form, patchset};
use nix::time::{ClockId, clock_gettime};

/// What daemons and tools ask.
const EXPRESSIONS: [&str; 5] = [
    "//primitive[@id='rsc100']",
    "/cib/configuration/resources/primitive[@id='rsc100']",
    "/cib/status/node_state[@uname='node05']//lrm_rsc_op[@op-status='0' and @rc-code!='0']",
    "//nvpair[starts-with(@name,'param') and contains(@value,'77')]",
    "//*[@id]",
];

fn main() {
    let sizes = [90_000, 910_000, 9_000_000];
    let folder = std::env::temp_dir().join(format!("xml-bench-{}", std::process::id()));
    std::fs::create_dir_all(&folder).expect("a folder");
    let reference = build_reference(&folder);
    println!("| document | step | ours | libxml2 | ratio |\n|---:|---|---:|---:|---:|");
    for size in sizes {
        let text = cib::sized(size);
        let path = folder.join("cib.xml");
        std::fs::write(&path, &text).expect("a file");
        let rounds = if size > 5_000_000 { 9 } else { 30 };
        let theirs = reference.as_ref().map(|program| run_reference(program, &path, rounds));
        compare(&text, rounds, theirs.as_deref());
        search(&text, rounds, theirs.as_deref());
        alone(&text);
    }
    std::fs::remove_dir_all(&folder).expect("the folder");
}

fn best(rounds: usize, mut step: impl FnMut() -> Duration) -> f64 {
    (0..rounds).map(|_| step()).min().unwrap_or_default().as_secs_f64() * 1e6
}

fn timed<T>(step: impl FnOnce() -> T) -> (T, Duration) {
    let start = cpu();
    let result = step();
    (result, cpu() - start)
}

/// What the process has used: other load of the machine counts little.
fn cpu() -> Duration {
    let now = clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).expect("the clock is there");
    Duration::from(now)
}

fn row(size: usize, step: &str, ours: f64, theirs: Option<f64>, unit: &str) {
    let (theirs, ratio) = match theirs {
        Some(theirs) => (format!("{theirs:.0} {unit}"), format!("{:.1}", theirs / ours)),
        None => ("-".to_owned(), "-".to_owned()),
    };
    println!("| {:.2} MB | {step} | {ours:.1} {unit} | {theirs} | {ratio} |", size as f64 / 1e6);
}

fn compare(text: &str, rounds: usize, theirs: Option<&[f64]>) {
    let parse = best(rounds, || timed(|| Document::parse(text.as_bytes()).expect("well-formed")).1);
    let doc = Document::parse(text.as_bytes()).expect("well-formed");
    let write = best(rounds, || timed(|| doc.to_text(Form::FORMATTED)).1);
    let size = text.len();
    row(size, "parse", parse, theirs.map(|t| t[0]), "us");
    row(size, "write", write, theirs.map(|t| t[1]), "us");
    row(size, "parse and write", parse + write, theirs.map(|t| t[0] + t[1]), "us");
    let memory = doc.memory() as f64 / 1e3;
    row(size, "memory of the tree", memory, theirs.map(|t| t[2] / 1e3), "kB");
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
        row(text.len(), &step, ours, theirs.map(|numbers| numbers[0]), "us");
    }
}

fn alone(text: &str) {
    let mut doc = Document::parse(text.as_bytes()).expect("well-formed");
    let size = text.len();
    doc.index_ids(1);
    row(size, "snapshot", best(1000, || timed(|| doc.snapshot()).1), None, "us");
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
    row(size, "change, snapshot and patchset", best(1000, || timed(&mut patched).1), None, "us");
    assert_eq!(patch_size, 9);
    row(
        size,
        "change of an attribute, logged",
        best(1000, || timed(|| change(&mut doc)).1),
        None,
        "us",
    );
}

fn build_reference(folder: &Path) -> Option<std::path::PathBuf> {
    let source = folder.join("libxml2.c");
    std::fs::write(&source, include_str!("libxml2.c")).expect("a file");
    let program = folder.join("libxml2");
    let built = Command::new("cc")
        .args(["-O2", "-I/usr/include/libxml2", "-o"])
        .args([&program, &source])
        .arg("-lxml2")
        .status();
    match built {
        Ok(status) if status.success() => Some(program),
        _ => {
            println!("libxml2-dev or a C compiler is missing: ours alone\n");
            None
        }
    }
}

/// Microseconds to parse and to write, bytes of the tree; then microseconds
/// and the number of nodes of each expression.
fn run_reference(program: &Path, file: &Path, rounds: usize) -> Vec<f64> {
    let mut command = Command::new(program);
    command.arg(file).arg(rounds.to_string()).args(EXPRESSIONS);
    let text = String::from_utf8(command.output().expect("it runs").stdout).expect("numbers");
    text.split_whitespace().map(|n| n.parse().expect("a number")).collect()
}
