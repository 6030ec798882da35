//! `benchmarks cib [PCMK_TOOLS]`: the CPU time of one CIB change, compared with libcib's in the
//! same run. Given the path of `pcmk-tools`, it also times complete runs of `cibadmin`.

use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

use cib::{Call, Cib, Operation};
use ha_xml::Document;
use pcmk_types::FeatureSet;

use crate::Outcome;
use crate::common::{compile_reference, cpu_time, print_row};

/// The newest schema that Debian 12 has.
const NEWEST: schema::Version = schema::Version::new(3, 9);

const CONFIGURATION: &str = "<nvpair id='rsc4-ia-param1' value='%d'/>";
const STATUS: &str = "<node_state id='5'><lrm id='5'><lrm_resources><lrm_resource id='rsc4'>\
    <lrm_rsc_op id='rsc4_last_0' rc-code='%d'/></lrm_resource></lrm_resources></lrm></node_state>";

pub(crate) fn run(args: &[String]) -> Outcome {
    let directory = tempfile::tempdir()?;
    let directory = directory.path();
    let reference = compile_reference(
        directory,
        include_str!("libcib.c"),
        &["-l:libcib.so.27", "-l:libcrmcommon.so.34"],
    );
    if reference.is_none() {
        println!("libxml2-dev, pacemaker 2.1.5 or a C compiler is missing: ours alone\n");
    }
    // `pcmk-tools` selects the tool by the name that it is invoked with.
    let cibadmin = args.first().map(|tools| {
        let link = directory.join("cibadmin");
        std::os::unix::fs::symlink(tools, &link).expect("a link");
        link
    });
    println!("| CIB | change | ours | Pacemaker 2.1.5 | ratio |\n|---:|---|---:|---:|---:|");
    for size in [90_000, 910_000, 9_000_000] {
        let text = compare::xml::cib::sized(size);
        let path = directory.join("cib.xml");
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
            print_row(text.len(), what, ours, theirs.as_ref().map(|theirs| theirs[at]), "us");
        }
        if let Some(cibadmin) = &cibadmin {
            tools(cibadmin, &path, text.len());
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// The CPU time of one change, including validation, the version update and the patchset. Dropping
/// the outcome is not measured.
fn change(cib: &mut Cib, section: &str, input: &str, round: usize) -> Duration {
    let input = Document::parse(input.replace("%d", &round.to_string()).as_bytes()).expect("XML");
    let call = Call {
        section: Some(section),
        input: Some(input.root()),
        origin: Some("node01"),
        stamp: "Sat Nov 28 12:00:00 2026",
        level: FeatureSet::PACEMAKER_2_1_5,
        max_feature_set: Some(FeatureSet::PACEMAKER_2_1_5),
        newest_schema: NEWEST,
        ..Call::new(Operation::Modify)
    };
    let start = cpu_time();
    let outcome = cib.perform(&call);
    let used = cpu_time() - start;
    assert!(outcome.is_ok() && outcome.patch.is_some(), "{:?}", outcome.reason);
    used
}

/// Times complete runs of `cibadmin` on a file, and prints the best wall time of seven.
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
        print_row(size, what, best(ours), Some(best(Path::new("cibadmin"))), "ms");
    }
}

/// Returns libcib's time in microseconds for a configuration change and for a status change.
fn run_reference(program: &Path, file: &Path, rounds: usize) -> Vec<f64> {
    let mut command = Command::new(program);
    command.arg(file).arg(rounds.to_string()).args([CONFIGURATION, STATUS]);
    let output = command.output().expect("it runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).expect("numbers");
    text.split_whitespace().map(|n| n.parse().expect("a number")).collect()
}
