//! Targets for libqb's IPC, flight recordings and the formats of the test tools.

use sansio::observe::Observation;

const MAX_MESSAGE_LEN: u16 = 4096;

targets! {
    "qb_ipc" => libqb,
    "recording" => recording,
    "observation" => observation,
    "scenario" => scenario_file,
}

/// Gives the input to every decoder of libqb's IPC.
fn libqb(bytes: &[u8]) -> bool {
    let max_len = usize::from(MAX_MESSAGE_LEN);
    if qb_ipc::decode_connection_request(bytes).is_ok() {
        assert_eq!(bytes.len(), qb_ipc::CONNECTION_REQUEST_SIZE);
    }
    if let Ok(response) = qb_ipc::decode_connection_response(bytes) {
        assert!(response.error != 0 || (0..=1).contains(&response.kind));
    }
    assert_eq!(qb_ipc::decode_control(bytes).is_ok(), bytes.len() == qb_ipc::CONTROL_SIZE);
    follow_chunks(bytes);
    if let Ok((_, body)) = qb_ipc::decode_response(bytes, max_len) {
        assert!(body.len() + 24 <= bytes.len().min(max_len));
    }
    let Ok((_, body)) = qb_ipc::decode_request(bytes, max_len) else { return false };
    assert!(body.len() + 16 <= bytes.len().min(max_len));
    true
}

/// Follows the chunks of a shared-memory ring. The first four bytes are the start position.
fn follow_chunks(bytes: &[u8]) {
    let Some((at, ring)) = bytes.split_first_chunk::<4>() else { return };
    let (words, max_len) = (ring.len() as u64 / 4, u32::from(MAX_MESSAGE_LEN));
    let mut at = u32::from_ne_bytes(*at);
    for _ in 0..64 {
        let Ok(chunk) = qb_ipc::decode_chunk(ring, at, max_len) else { return };
        assert!(u64::from(chunk.payload) < words && u64::from(chunk.next) < words);
        assert!(chunk.len <= max_len && u64::from(chunk.len) + 12 <= words * 4);
        at = chunk.next;
    }
}

/// Decodes and describes a segment of a flight recording.
fn recording(bytes: &[u8]) -> bool {
    let Ok(entries) = recorder::format::Entries::of(bytes) else { return false };
    let mut is_damaged = false;
    for entry in entries {
        assert!(!is_damaged, "an entry follows an error");
        match entry {
            Ok(entry) => assert!(!recorder::replay::describe(&entry).is_empty()),
            Err(_) => is_damaged = true,
        }
    }
    !is_damaged
}

/// An observation must survive a round trip through its text form.
fn observation(bytes: &[u8]) -> bool {
    let Ok(Ok(parsed)) = str::from_utf8(bytes).map(str::parse::<Observation>) else { return false };
    assert_eq!(parsed.to_string().parse::<Observation>().ok(), Some(parsed));
    true
}

fn scenario_file(bytes: &[u8]) -> bool {
    str::from_utf8(bytes).is_ok_and(|text| scenario::parse(text).is_ok())
}
