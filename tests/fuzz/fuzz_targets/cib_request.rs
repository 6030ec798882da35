//! Executes a request on a CIB. The first line is the CIB, and the rest is the request. A failed
//! request must leave the CIB unchanged.
#![no_main]

use cib::{Call, Cib, Operation};
use ha_xml::{Document, Form};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let Some(line) = bytes.iter().position(|b| *b == b'\n') else { return };
    let (Ok(mut cib), Ok(request)) = (Cib::parse(&bytes[..line]), Document::parse(&bytes[line..]))
    else {
        return;
    };
    cib.index_ids(1);
    for user in [None, Some("alice")] {
        let like = Call { user, stamp: "now", ..Call::new(Operation::Query) };
        let Some(call) = Call::from_request(request.root(), &like) else { return };
        let before = cib.document().to_text(Form::UNFORMATTED);
        if !cib.perform(&call).is_ok() {
            assert_eq!(cib.document().to_text(Form::UNFORMATTED), before);
        }
    }
});
