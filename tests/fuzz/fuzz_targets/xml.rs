//! Parses an XML document. Anything that is accepted must survive a round trip.
#![no_main]

use ha_xml::{Document, Form, ParseOptions};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    for options in [ParseOptions::default(), ParseOptions::keeping_text()] {
        let Ok(doc) = Document::parse_with(bytes, options) else { continue };
        let text = doc.to_text(Form::UNFORMATTED.with_text());
        let again = Document::parse_with(text.as_bytes(), options).expect("what we wrote");
        assert_eq!(again.to_text(Form::UNFORMATTED.with_text()), text);
    }
});
