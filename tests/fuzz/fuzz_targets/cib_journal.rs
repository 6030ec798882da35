//! Decodes a CIB journal or its base entry. The complete records must encode to the same bytes.
#![no_main]

use cib_store::journal::{self, HEADER_BYTES};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Ok((id, bases)) = journal::decode_base_entry(bytes) {
        assert_eq!(journal::encode_base_entry(id, &bases), bytes);
    }
    let Ok(journal) = journal::decode(bytes) else { return };
    let (mut again, mut last) = journal::encode_header(&journal.header);
    assert_eq!(again.len(), HEADER_BYTES);
    for record in &journal.records {
        let body = journal::encode_body(record);
        last = journal::encode_record(&mut again, journal.header.id, last, &body);
    }
    assert!(bytes.starts_with(&again));
});
