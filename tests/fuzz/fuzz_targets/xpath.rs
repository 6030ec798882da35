//! Evaluates an XPath expression on a small document with a low step limit.
#![no_main]

use ha_xml::Document;
use ha_xml::xpath::{Evaluation, XPath};

libfuzzer_sys::fuzz_target!(|text: &str| {
    let Ok(xpath) = XPath::parse(text) else { return };
    let doc = b"<cib a='1'><b id='x'><!--c--><c/></b><b id='y' n='2'>t</b></cib>";
    let mut doc = Document::parse(doc).expect("well-formed");
    let _ = Evaluation::new(&doc, 20_000).value(&xpath);
    doc.index_ids(1);
    let _ = Evaluation::new(&doc, 20_000).value(&xpath);
});
