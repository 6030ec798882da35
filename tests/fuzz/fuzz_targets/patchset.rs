//! Applies a patchset to a document. The first line is the document, and the rest is the patchset.
//! A failure must leave the document unchanged.
#![no_main]

use ha_xml::patchset::{self, ApplyChecks};
use ha_xml::{Document, Form};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let Some(line) = bytes.iter().position(|b| *b == b'\n') else { return };
    let (Ok(mut doc), Ok(patch)) =
        (Document::parse(&bytes[..line]), Document::parse(&bytes[line..]))
    else {
        return;
    };
    let before = doc.to_text(Form::UNFORMATTED);
    let count = doc.count();
    if patchset::apply(&mut doc, patch.root(), ApplyChecks::default()).is_err() {
        assert_eq!(doc.to_text(Form::UNFORMATTED), before);
    }
    assert!(doc.count() <= count + patch.count());
});
