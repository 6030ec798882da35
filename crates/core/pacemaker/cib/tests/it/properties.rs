//! Properties of generated requests that need no comparison with Pacemaker.

use cib::{Call, CallOptions, Cib, Operation};
use ha_xml::{Document, Escaping, Form, patchset};
use pcmk_types::FeatureSet;
use sansio::Rng;

use crate::requests::{Request, request};

const NEWEST: schema::Version = schema::Version::new(3, 9);

#[test]
fn requests_leave_a_valid_document_a_patchset_to_it_or_no_trace() {
    check_requests(&crate::documents::documents());
}

#[test]
#[ignore = "needs upstream's scheduler cases"]
fn requests_on_scheduler_cases_leave_a_valid_document_a_patchset_to_it_or_no_trace() {
    check_requests(&crate::documents::with_scheduler_cases());
}

fn check_requests(documents: &[String]) {
    let (mut changed, mut refused) = (0, 0);
    for seed in 0..120 {
        let mut rng = Rng::new(seed);
        let text = rng.pick(documents).unwrap();
        let level = if rng.chance(500) { FeatureSet::PACEMAKER_2_1_5 } else { FeatureSet::HIGHEST };
        let mut cib = Cib::parse(text.as_bytes()).unwrap();
        if cib.validate(NEWEST).is_err() {
            continue;
        }
        cib.index_ids(seed);
        for _ in 0..8 {
            let mut request = request(cib.document(), &mut rng);
            let options =
                [CallOptions::SCORE_UPDATE, CallOptions::MULTIPLE, CallOptions::MIXED_UPDATE];
            if rng.chance(100) {
                request.options = request.options.union(*rng.pick(&options).unwrap());
            }
            match step(&mut cib, &request, level) {
                Ok(is_other) => changed += usize::from(is_other),
                Err(()) => refused += 1,
            }
        }
    }
    assert!(changed > 80 && refused > 80, "{changed} changed something, {refused} were refused");
}

/// Returns whether a successful request changed the CIB.
fn step(cib: &mut Cib, request: &Request, level: FeatureSet) -> Result<bool, ()> {
    let call = Call {
        section: request.section.as_deref(),
        options: request.options.union(CallOptions::NO_MTIME),
        input: request.input.as_ref().map(Document::root),
        level,
        newest_schema: NEWEST,
        wants_digest: true,
        ..Call::new(request.operation)
    };
    cib.ensure_status();
    let before = cib.document().snapshot();
    // A freshly parsed CIB has no validation cache and no index, and must give the same result.
    let mut fresh = Cib::new(before.snapshot());
    let outcome = cib.perform(&call);
    let again = fresh.perform(&call);
    assert_eq!(outcome.code, again.code, "{request}");
    assert!(
        cib.document().same_as(fresh.document()),
        "what was known made a difference: {request}"
    );
    if !outcome.is_ok() {
        assert!(cib.document().same_as(&before) && outcome.reason.is_some(), "{request}");
        return Err(());
    }
    let text = cib.document().to_text(Form::FORMATTED);
    let mut read = Cib::parse(text.as_bytes()).unwrap();
    assert!(read.validate(NEWEST).is_ok(), "it is not valid after {request}\n{text}");
    if let Some(patch) = &outcome.patch {
        applies(before, patch, cib.document(), request, level);
    } else if level == FeatureSet::HIGHEST {
        assert!(cib.document().same_as(&before), "changed without a patchset: {request}");
    }
    Ok(outcome.changed)
}

/// Checks that the patchset transforms the old document into the new one. If siblings without IDs
/// make a path ambiguous, the digest must detect the mismatch.
fn applies(
    mut before: Document,
    patch: &Document,
    after: &Document,
    request: &Request,
    level: FeatureSet,
) {
    let check = patchset::ApplyChecks { version: true, digest: Some(Escaping::of(level)) };
    match patchset::apply(&mut before, patch.root(), check) {
        Ok(()) => assert!(before.same_as(after), "{request}"),
        Err(error) => {
            assert!(
                has_twins(&before) || has_twins(after),
                "{request}: {error}\n{}",
                patch.to_text(Form::FORMATTED)
            );
        }
    }
}

fn has_twins(document: &Document) -> bool {
    let mut all = std::iter::once(document.root()).chain(document.root().descendants());
    all.any(|node| {
        let mut seen = std::collections::BTreeSet::new();
        node.children().any(|child| !seen.insert((child.name(), child.xml_id())))
    })
}

/// The operation table covers the operations of `cibadmin`.
#[test]
fn every_operation_has_a_name_and_leads_back_from_it() {
    for name in ["cib_query", "cib_create", "cib_modify", "cib_replace", "cib_delete", "cib_erase"]
    {
        assert_eq!(Operation::from_wire(name).map(Operation::name), Some(name));
    }
    assert_eq!(Operation::from_wire("CIB_QUERY"), None);
}
