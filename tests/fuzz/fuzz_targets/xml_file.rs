//! Reads an XML file with the tolerant reader. Anything that is accepted must be written as
//! well-formed XML.
#![no_main]

use ha_xml::{Document, Form, ParseOptions};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    // The limit keeps highly compressed input fast.
    let options = ParseOptions { max_bytes: 1 << 20, ..ParseOptions::default() };
    let argument =
        std::str::from_utf8(bytes).ok().map(|it| ha_xml::file::read_argument(it, options));
    for parsed in argument.into_iter().chain([ha_xml::file::read(bytes, options)]).flatten() {
        let text = parsed.document.to_text(Form::UNFORMATTED);
        Document::parse(text.as_bytes()).expect("the strict parser accepts what was read");
    }
});
