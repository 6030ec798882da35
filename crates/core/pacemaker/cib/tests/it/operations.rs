//! Sends the same generated requests to Debian's `cibadmin` and to this crate, and compares the
//! document, exit status and output.
//!
//! `CIB_COMPARE_SEEDS` sets the number of seeds, and `CIB_COMPARE_FROM` the first one.

#![allow(clippy::disallowed_methods, reason = "a test's shell runs the judge")]

use cib::{Call, CallOptions, Cib, Operation, Outcome};
use ha_xml::{Document, Escaping, Form, ParseOptions};
use pcmk_types::FeatureSet;
use pcmk_types::codes::{ExitCode, ReturnCode};
use sansio::Rng;

use crate::documents::{documents, with_scheduler_cases};
use crate::reference::{Answer, Reference, printed};
use crate::requests::{Request, request};

/// Debian 12 knows no newer schema.
const NEWEST: schema::Version = schema::Version::new(3, 9);
const STEPS: usize = 8;

#[test]
fn generated_requests_match_upstream() {
    compare_seeds(&documents());
}

#[test]
#[ignore = "long: needs upstream's scheduler cases"]
fn requests_on_scheduler_cases_match_upstream() {
    compare_seeds(&with_scheduler_cases());
}

fn compare_seeds(documents: &[String]) {
    let number = |name: &str, default: u64| {
        std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(default)
    };
    let (from, seeds) = (number("CIB_COMPARE_FROM", 0), number("CIB_COMPARE_SEEDS", 30));
    let (mut carried_out, mut different) = (0, Vec::new());
    for seed in from..from + seeds {
        match run(seed, documents) {
            Ok(more) => carried_out += more,
            Err(difference) => different.push(difference),
        }
    }
    assert!(different.is_empty(), "{} differ:\n{}", different.len(), different.join("\n"));
    assert!(
        carried_out * 5 > seeds,
        "of {seeds} seeds only {carried_out} requests changed something"
    );
}

fn run(seed: u64, documents: &[String]) -> Result<u64, String> {
    let mut rng = Rng::new(seed);
    let mut cib = Cib::parse(rng.pick(documents).unwrap().as_bytes()).unwrap();
    let reference = Reference::new(&format!("seed{seed}"), &file(&cib));
    if rng.chance(500) {
        cib.index_ids(seed);
    }
    let mut written = file(&cib);
    let mut carried_out = 0;
    for step in 0..STEPS {
        let request = request(cib.document(), &mut rng);
        if request.is_about_the_document() {
            return Ok(carried_out);
        }
        let Some(theirs) = reference.perform(&request) else { return Ok(carried_out) };
        if cib.document().root().descendants().any(|node| node.is("cib")) {
            // A nested `cib` element hides all sections from Pacemaker, but not from Systole.
            return Ok(carried_out);
        }
        // `cibadmin` adds a missing status section whenever it reads the file.
        cib.ensure_status();
        let before = cib.document().snapshot();
        let ours = perform(&mut cib, &request, &written);
        written.clone_from(&ours.document);
        if ours != theirs {
            let differs = difference(&ours, &theirs);
            let before =
                if seeds_are_few() { before.to_text(Form::FORMATTED) } else { String::new() };
            return Err(format!("seed {seed}, step {step}: {request}\n{differs}{before}"));
        }
        carried_out += u64::from(!cib.document().same_as(&before));
    }
    Ok(carried_out)
}

/// Whether only a few seeds were selected, for debugging.
fn seeds_are_few() -> bool {
    std::env::var("CIB_COMPARE_SEEDS").is_ok_and(|seeds| seeds == "1")
}

/// Executes a request with this crate, and formats the result as `cibadmin` would.
fn perform(cib: &mut Cib, request: &Request, written: &str) -> Answer {
    let valid = cib.validate(NEWEST);
    let call = Call {
        section: request.section.as_deref(),
        options: request.options.union(CallOptions::NO_MTIME),
        level: FeatureSet::PACEMAKER_2_1_5,
        max_feature_set: Some(FeatureSet::PACEMAKER_2_1_5),
        newest_schema: NEWEST,
        ..Call::new(request.operation)
    };
    let input = request.input.as_ref().map(|input| as_read(input, request));
    let call = Call { input: input.as_ref().map(Document::root), ..call };
    let outcome = match valid {
        Ok(()) => cib.perform(&call),
        Err(refused) => *refused,
    };
    let is_written = outcome.is_ok() && request.operation.modifies();
    let document = if is_written { file(cib) } else { written.to_owned() };
    Answer { exit: exit(&outcome), output: output(&outcome, request), document }
}

fn file(cib: &Cib) -> String {
    cib.document().to_text(Form::FORMATTED.escaped(Escaping::Legacy))
}

/// The lines that only one of the two answers has.
fn difference(ours: &Answer, theirs: &Answer) -> String {
    let mut text = format!("exit: ours {}, theirs {}\n", ours.exit, theirs.exit);
    for (ours, theirs) in [(&ours.output, &theirs.output), (&ours.document, &theirs.document)] {
        let (ours, theirs): (Vec<_>, Vec<_>) = (ours.lines().collect(), theirs.lines().collect());
        let only = |some: &[&str], others: &[&str], mark: char| -> String {
            let only = some.iter().filter(|line| !others.contains(line));
            only.map(|line| format!("{mark} {line}\n")).collect()
        };
        text += &only(&ours, &theirs, '+');
        text += &only(&theirs, &ours, '-');
        if ours != theirs {
            text += "(the order may differ, too)\n";
        }
    }
    text
}

/// The input as cibadmin reads it from a file.
fn as_read(input: &Document, request: &Request) -> Document {
    let text = input.to_text(Form::FORMATTED);
    let mut read = Document::parse_with(text.as_bytes(), ParseOptions::default()).unwrap();
    if request.operation == Operation::Replace
        && read.root().is("cib")
        && read.root().child("status").is_none()
    {
        let root = read.root().id();
        read.add_element(root, "status").unwrap();
    }
    read
}

fn exit(outcome: &Outcome) -> i32 {
    let code = outcome.code.modern();
    if outcome.is_ok() { ExitCode::OK.0 } else { code.exit().0 }
}

fn output(outcome: &Outcome, request: &Request) -> String {
    match &outcome.answer {
        Some(answer) if outcome.code != ReturnCode::SCHEMA_VALIDATION.legacy() => {
            printed(answer, request)
        }
        _ => String::new(),
    }
}
