//! Changes of the CIB beside Pacemaker's in one run: `cargo xtask bench cib`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use cib::{Call, Cib, Operation};
use ha_xml::Document;
use nix::time::{ClockId, clock_gettime};
use pcmk_types::FeatureSet;

/// Debian 12 knows no newer one.
const NEWEST: schema::Version = schema::Version::new(3, 9);

const CONFIGURATION: &str = "<nvpair id='rsc4-ia-param1' value='%d'/>";
const STATUS: &str = "<node_state id='5'><lrm id='5'><lrm_resources><lrm_resource id='rsc4'>\
    <lrm_rsc_op id='rsc4_last_0' rc-code='%d'/></lrm_resource></lrm_resources></lrm></node_state>";

fn main() {
    let folder = std::env::temp_dir().join(format!("cib-bench-{}", std::process::id()));
    std::fs::create_dir_all(&folder).expect("a folder");
    let reference = build_reference(&folder);
    // The program of all tools, which goes by the name that it is called by.
    let cibadmin = std::env::args().nth(1).map(|tools| {
        let link = folder.join("cibadmin");
        std::os::unix::fs::symlink(tools, &link).expect("a link");
        link
    });
    println!("| CIB | change | ours | Pacemaker 2.1.5 | ratio |\n|---:|---|---:|---:|---:|");
    for size in [90_000, 910_000, 9_000_000] {
        let text = compare::xml::cib::sized(size);
        let path = folder.join("cib.xml");
        std::fs::write(&path, &text).expect("a file");
        let rounds = if size > 5_000_000 { 10 } else { 30 };
        let theirs = reference.as_ref().map(|program| run_reference(program, &path, rounds));
        let mut cib = Cib::parse(text.as_bytes()).expect("well-formed");
        cib.index_ids(1);
        cib.validate(NEWEST).expect("valid");
        for (at, (what, section, input)) in
            [("configuration", "resources", CONFIGURATION), ("status", "status", STATUS)]
                .into_iter()
                .enumerate()
        {
            let ours = (1..=1000).map(|round| change(&mut cib, section, input, round)).min();
            let ours = ours.unwrap_or_default().as_secs_f64() * 1e6;
            row(text.len(), what, ours, theirs.as_ref().map(|theirs| theirs[at]), "us");
        }
        if let Some(cibadmin) = &cibadmin {
            tools(cibadmin, &path, text.len());
        }
    }
    std::fs::remove_dir_all(&folder).expect("the folder");
}

/// One change, validated, counted, with its patchset; what the caller holds of
/// the outcome is given up outside.
fn change(cib: &mut Cib, section: &str, input: &str, round: usize) -> Duration {
    let input = Document::parse(input.replace("%d", &round.to_string()).as_bytes()).expect("XML");
    let call = Call {
        section: Some(section),
        input: Some(input.root()),
        origin: Some("node01"),
        stamp: "Sat Nov 28 12:00:00 2026",
        level: FeatureSet::LOWEST,
        limit: Some(FeatureSet::LOWEST),
        newest_schema: NEWEST,
        ..Call::new(Operation::Modify)
    };
    let start = cpu();
    let outcome = cib.perform(&call);
    let used = cpu() - start;
    assert!(outcome.is_ok() && outcome.patch.is_some(), "{:?}", outcome.reason);
    used
}

/// Whole runs of the tool on a file, the best of some by the clock.
fn tools(ours: &Path, file: &Path, size: usize) {
    let modify = ["-M", "-o", "resources", "-X", "<nvpair id='rsc4-ia-param1' value='new'/>"];
    for (what, args) in [
        ("cibadmin, a query by id", &["-Q", "-A", "//primitive[@id='rsc4']"][..]),
        ("cibadmin, a modification", &modify),
    ] {
        let best = |program: &Path| {
            let run = || {
                let start = Instant::now();
                let mut command = Command::new(program);
                command.args(args).env("CIB_file", file).stdout(std::process::Stdio::null());
                assert!(command.status().expect("the tool runs").success(), "{program:?} {args:?}");
                start.elapsed()
            };
            (0..7).map(|_| run()).min().unwrap_or_default().as_secs_f64() * 1e3
        };
        row(size, what, best(ours), Some(best(Path::new("cibadmin"))), "ms");
    }
}

/// What the process has used: other load of the machine counts little.
fn cpu() -> Duration {
    let now = clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).expect("the clock is there");
    Duration::from(now)
}

fn row(size: usize, what: &str, ours: f64, theirs: Option<f64>, unit: &str) {
    let (theirs, ratio) = match theirs {
        Some(theirs) => (format!("{theirs:.0} {unit}"), format!("{:.1}", theirs / ours)),
        None => ("-".to_owned(), "-".to_owned()),
    };
    println!("| {:.2} MB | {what} | {ours:.1} {unit} | {theirs} | {ratio} |", size as f64 / 1e6);
}

fn build_reference(folder: &Path) -> Option<PathBuf> {
    let source = folder.join("libcib.c");
    std::fs::write(&source, include_str!("libcib.c")).expect("a file");
    let program = folder.join("libcib");
    let built = Command::new("cc")
        .args(["-O2", "-I/usr/include/libxml2", "-o"])
        .args([&program, &source])
        .args(["-l:libcib.so.27", "-l:libcrmcommon.so.34", "-lxml2"])
        .status();
    match built {
        Ok(status) if status.success() => Some(program),
        _ => {
            println!("libxml2-dev, pacemaker 2.1.5 or a C compiler is missing: ours alone\n");
            None
        }
    }
}

/// Microseconds of a change of the configuration and of one of the status.
fn run_reference(program: &Path, file: &Path, rounds: usize) -> Vec<f64> {
    let mut command = Command::new(program);
    command.arg(file).arg(rounds.to_string()).args([CONFIGURATION, STATUS]);
    let output = command.output().expect("it runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).expect("numbers");
    text.split_whitespace().map(|n| n.parse().expect("a number")).collect()
}
