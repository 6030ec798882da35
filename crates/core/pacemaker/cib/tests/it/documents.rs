//! The CIBs that the tests start from.

#![allow(clippy::disallowed_methods, reason = "a test reads the shared cases")]

use ha_xml::Document;

/// Documents to start from: valid ones, small ones more often.
pub(crate) fn documents() -> Vec<String> {
    let mut all: Vec<String> = Vec::new();
    for text in [
        include_str!("../../../schema/tests/documents/1.xml"),
        include_str!("../../../schema/tests/documents/2.xml"),
        include_str!("../../../schema/tests/documents/3.xml"),
    ] {
        all.extend(std::iter::repeat_n(text.to_owned(), 8));
    }
    all
}

/// [`documents`], and a sample of upstream's scheduler inputs.
pub(crate) fn with_scheduler_cases() -> Vec<String> {
    [documents(), cases()].concat()
}

/// The shared scheduler cases that are not too large.
fn cases() -> Vec<String> {
    let files = testkit::scheduler_inputs();
    let texts = files.iter().filter_map(|file| std::fs::read_to_string(file).ok());
    let is_fine = |text: &String| text.len() < 20_000 && Document::parse(text.as_bytes()).is_ok();
    texts.filter(is_fine).step_by(20).collect()
}
