//! Decodes a local IPC request to a Pacemaker daemon.
#![no_main]

use messaging::ipc::Codec;
use sansio::edge::{Channel, Frame};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let frame = Frame { channel: Channel::Request, id: 1, error: 0, body: bytes.to_vec() };
    if let Ok(read) = Codec::default().read(&frame) {
        assert!(!read.text.contains(&0));
    }
});
