//! Decodes the stream of a Pacemaker Remote or remote CIB connection. The result must not depend on
//! how the stream is split into reads.
#![no_main]

use pcmk_types::remote_frame::{Decoder, FrameError, MAX_BYTES, Message};

fn decode_all(bytes: &[u8], step: usize) -> Result<Vec<Message>, FrameError> {
    let mut decoder = Decoder::new(MAX_BYTES);
    let mut messages = Vec::new();
    for mut piece in bytes.chunks(step) {
        while !piece.is_empty() {
            messages.extend(decoder.decode(&mut piece)?);
        }
    }
    Ok(messages)
}

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let whole = decode_all(bytes, usize::MAX);
    assert_eq!(whole, decode_all(bytes, 7));
    assert!(whole.iter().flatten().all(|message| !message.text.contains(&0)));
});
