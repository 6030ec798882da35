use sansio::Rng;

use super::*;

macro_rules! corpus {
    ($name:literal) => {
        include_bytes!(concat!("../../../../../tests/fuzz/corpus/remote_frame/", $name)).as_slice()
    };
}

const TEXT: &[u8] = b"<lrmd_command/>";

/// The messages of a stream that arrives in pieces of `step` bytes, and the error that ends it.
fn decode_all(bytes: &[u8], step: usize) -> (Vec<Message>, Option<FrameError>) {
    let mut decoder = Decoder::new(MAX_BYTES);
    let mut messages = Vec::new();
    for mut piece in bytes.chunks(step) {
        while !piece.is_empty() {
            match decoder.decode(&mut piece) {
                Ok(message) => messages.extend(message),
                Err(error) => return (messages, Some(error)),
            }
        }
        assert!(decoder.buffer.capacity() <= 2 * bytes.len().max(HEADER_BYTES));
    }
    (messages, None)
}

fn header_of(size: usize) -> [u8; HEADER_BYTES] {
    encode(1, vec![b'x'; size - HEADER_BYTES - 1]).unwrap().0
}

#[test]
fn the_encoder_writes_the_documented_layout() {
    let (header, payload) = encode(7, TEXT.to_vec()).unwrap();
    assert_eq!([&header[..], &payload].concat(), corpus!("little"));
    assert!(matches!(encode(1, vec![b'x'; MAX_BYTES - 40]), Err(FrameError::TooLarge { .. })));
}

#[test]
fn both_byte_orders_are_decoded_in_pieces_of_any_size() {
    let message = Message { id: 7, text: TEXT.to_vec() };
    for step in 1..110 {
        for bytes in [corpus!("little"), corpus!("big"), corpus!("extended")] {
            assert_eq!(decode_all(bytes, step), (vec![message.clone()], None));
        }
        let second = Message { id: 8, text: b"<b/>".to_vec() };
        assert_eq!(decode_all(corpus!("two"), step), (vec![message.clone(), second], None));
    }
}

#[test]
fn invalid_messages_are_refused() {
    let too_large = FrameError::TooLarge { size: 0xffff_ffff, limit: MAX_BYTES };
    for (bytes, error) in [
        (corpus!("compressed"), Some(FrameError::Compressed)),
        (corpus!("oversized"), Some(too_large)),
        (corpus!("unterminated"), Some(FrameError::BadTerminator)),
        (corpus!("inconsistent"), Some(FrameError::BadSizes)),
        (&[b'G'; 40], Some(FrameError::BadMagic)),
        (corpus!("half"), None),
    ] {
        assert_eq!(decode_all(bytes, 9), (vec![], error));
    }
}

#[test]
fn an_error_is_final() {
    let mut decoder = Decoder::new(MAX_BYTES);
    for mut bytes in [corpus!("unterminated"), corpus!("little")] {
        assert_eq!(decoder.decode(&mut bytes), Err(FrameError::BadTerminator));
    }
}

#[test]
fn an_announced_size_allocates_nothing() {
    let mut decoder = Decoder::new(MAX_UNAUTHENTICATED_BYTES);
    decoder.lift_limit();
    assert_eq!(decoder.decode(&mut &header_of(MAX_BYTES)[..]), Ok(None));
    assert!(decoder.buffer.capacity() <= 2 * HEADER_BYTES);
}

fn enforces_the_small_limit() -> bool {
    let limit = MAX_UNAUTHENTICATED_BYTES;
    let accepts = |size| Decoder::new(limit).decode(&mut &header_of(size)[..]).is_ok();
    accepts(limit) && !accepts(limit + 1)
}

#[test]
fn the_limit_is_checked_in_the_header() {
    assert!(enforces_the_small_limit());
}

#[test]
#[cfg(debug_assertions)]
fn the_mutants_of_the_limit_are_caught() {
    for name in ["RTP-2/remove", "RTP-2/weaken"] {
        mutant::set(Some(name));
        assert!(!enforces_the_small_limit(), "{name}");
    }
    mutant::set(None);
}

#[test]
fn mutated_streams_decode_alike_however_they_are_cut() {
    let originals = [corpus!("two"), corpus!("big"), corpus!("extended"), corpus!("compressed")];
    for seed in 0..20_000 {
        let mut rng = Rng::new(seed);
        let mut below = |bound: usize| usize::try_from(rng.below(bound as u64)).unwrap();
        let mut bytes = originals[below(originals.len())].to_vec();
        for _ in 0..=below(4) {
            let at = below(bytes.len());
            match below(4) {
                0 => bytes.truncate(at + 1),
                1 => bytes.insert(at, 0),
                2 => bytes[at] = 0xff,
                _ => bytes[at] ^= 1 << below(8),
            }
        }
        let whole = decode_all(&bytes, bytes.len());
        assert_eq!(decode_all(&bytes, 1 + below(50)), whole, "seed {seed}");
        assert!(whole.0.iter().all(|message| !message.text.contains(&0)), "seed {seed}");
    }
}
