//! Runs the fuzz corpus of requests, and variants with every third byte removed or changed.

use ha_xml::{Document, Form};

use crate::{Call, Cib, Operation};

macro_rules! corpus {
    ($($name:literal),*) => {
        [$(include_bytes!(concat!("../../../../../../tests/fuzz/corpus/cib_request/", $name))
            as &[u8]),*]
    };
}

#[test]
fn requests_succeed_or_leave_the_cib_unchanged() {
    for file in corpus!("modify", "xpath", "patch", "transaction", "replace") {
        let line = file.iter().position(|b| *b == b'\n').unwrap();
        let (text, request) = file.split_at(line);
        let mut cib = Cib::parse(text).unwrap();
        cib.index_ids(1);
        // The clones share the validation cache.
        cib.validate(super::NEWEST).unwrap();
        assert!(run(&cib, request), "{}", String::from_utf8_lossy(request));
        for at in (1..request.len()).step_by(3) {
            let mut without = request.to_vec();
            without.remove(at);
            run(&cib, &without);
            let mut flipped = request.to_vec();
            flipped[at] ^= 1 << (at % 7);
            run(&cib, &flipped);
        }
    }
}

/// Returns whether the request succeeds for an unrestricted user.
fn run(cib: &Cib, request: &[u8]) -> bool {
    let Ok(request) = Document::parse(request) else { return false };
    let mut fine = false;
    for user in [None, Some("alice")] {
        let mut cib = cib.clone();
        let like = Call { user, newest_schema: super::NEWEST, ..Call::new(Operation::Query) };
        let Some(call) = Call::from_request(request.root(), &like) else { return false };
        let before = cib.document().to_text(Form::UNFORMATTED);
        let outcome = cib.perform(&call);
        assert!(outcome.is_ok() || cib.document().to_text(Form::UNFORMATTED) == before);
        fine |= outcome.is_ok() && user.is_none();
    }
    fine
}
