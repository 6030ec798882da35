//! Decoding of recorded, corrupted and fuzzed cluster messages.

use super::*;
use sansio::Rng;

const RECORDED: &str = include_str!("../../../testdata/recorded.txt");

fn recorded() -> Vec<(String, Node, u32, Vec<u8>)> {
    let lines = RECORDED.lines().filter(|line| !line.starts_with('#'));
    lines
        .map(|line| {
            let parts: Vec<&str> = line.split(' ').collect();
            let number = |text: &str| text.parse::<u32>().expect("a number");
            let hex = |i: usize| u8::from_str_radix(&parts[3][i..i + 2], 16).expect("hex");
            let bytes = (0..parts[3].len()).step_by(2).map(hex).collect();
            (parts[0].to_string(), Node(number(parts[1])), number(parts[2]), bytes)
        })
        .collect()
}

/// The node that a recorded message is addressed to, or node 1 for a broadcast.
fn receiver(bytes: &[u8]) -> LocalAddress<'static> {
    if bytes[32] == 2 { LocalAddress { node: Node(2), name: "N2" } } else { N1 }
}

const N1: LocalAddress<'static> = LocalAddress { node: Node(1), name: "n1" };

fn sample() -> Message {
    Message {
        number: 7,
        from: Sender { kind: DaemonType::CIB, pid: 4711, name: "n2".into() },
        to: Destination::Node { node: 1, name: Some("n1".into()) },
        kind: DaemonType::CIB,
        text: b"<ping/>".to_vec(),
    }
}

fn encoded(message: &Message) -> Vec<u8> {
    message.encode().expect("well formed")
}

#[test]
fn recorded_messages_are_read_and_written_alike() {
    let recorded = recorded();
    assert_eq!(recorded.len(), 8);
    for (group, node, pid, bytes) in recorded {
        let local = receiver(&bytes);
        let read = Message::decode(&bytes, node, pid, local).expect("well formed");
        let read = read.expect("for us");
        assert_eq!(read.from_kind, DaemonType::from_name(&group));
        assert!(read.text.starts_with(b"<") && read.text.ends_with(b">"));
        let to = match read.addressed {
            true => Destination::Node {
                node: local.node.0,
                name: Some(local.name.to_ascii_lowercase()),
            },
            false => Destination::All,
        };
        let name = read.name.expect("a name");
        let again = Message {
            number: read.number,
            from: Sender { kind: read.from_kind, pid, name },
            to,
            kind: read.kind,
            text: read.text,
        };
        assert!(encoded(&again) == bytes, "message {} of {group}", read.number);
    }
}

#[test]
fn long_texts_are_compressed() {
    for (len, compressed) in [(COMPRESS_FROM - 2, false), (COMPRESS_FROM - 1, true)] {
        let text = vec![b'x'; len];
        let bytes = encoded(&Message { text: text.clone(), ..sample() });
        assert_eq!(bytes[28] != 0, compressed);
        assert_eq!(bytes.len() < 1000, compressed);
        let read = Message::decode(&bytes, Node(2), 4711, N1).expect("well formed");
        assert!(read.expect("for us").text == text);
    }
}

#[test]
fn messages_for_others_are_dropped() {
    let bytes = encoded(&sample());
    let n3 = LocalAddress { node: Node(3), name: "n1" };
    assert_eq!(Message::decode(&bytes, Node(2), 1, n3), Ok(None));
    let renamed = LocalAddress { node: Node(1), name: "other" };
    assert_eq!(Message::decode(&bytes, Node(2), 1, renamed), Ok(None));
    let upper = LocalAddress { node: Node(1), name: "N1" };
    assert!(matches!(Message::decode(&bytes, Node(2), 1, upper), Ok(Some(_))));
    // Without a node ID, the name decides.
    let to = Destination::Node { node: 0, name: Some("n3".into()) };
    let bytes = encoded(&Message { to, ..sample() });
    assert_eq!(Message::decode(&bytes, Node(2), 1, N1), Ok(None));
}

#[test]
fn a_sender_cannot_claim_to_be_another_node() {
    let mut bytes = encoded(&sample());
    bytes[308] = 3;
    assert_eq!(Message::decode(&bytes, Node(2), 1, N1), Err(MessageError::ForgedSender(3)));
    assert!(matches!(Message::decode(&bytes, Node(3), 1, N1), Ok(Some(_))));
}

#[test]
fn lengths_must_agree() {
    let good = encoded(&sample());
    let refused = |change: &dyn Fn(&mut Vec<u8>)| {
        let mut bytes = good.clone();
        change(&mut bytes);
        Message::decode(&bytes, Node(2), 1, N1).expect_err("refused")
    };
    let short = |bytes: &mut Vec<u8>| bytes.truncate(600 - 1);
    assert_eq!(refused(&short), MessageError::Length { claimed: 600, found: 599 });
    assert!(matches!(refused(&|b| b.truncate(591)), MessageError::Malformed(_)));
    assert!(matches!(refused(&|b| b[11] = 0x80), MessageError::Length { .. }));
    assert!(matches!(refused(&|b| b[8] = 0x50), MessageError::Length { .. }));
    assert!(matches!(refused(&|b| b[584] = 9), MessageError::Length { found: 601, .. }));
    assert_eq!(refused(&|b| b[16] = 2), MessageError::SenderError(2));
    assert_eq!(refused(&|b| b[0] = 1), MessageError::UnknownClass(1));
    assert_eq!(refused(&|b| b[599] = b'x'), MessageError::Unterminated);
    assert_eq!(refused(&|b| b[598] = 0), MessageError::Unterminated);
    assert_eq!(refused(&|b| b[328..584].fill(b'n')), MessageError::InvalidName);
    assert_eq!(refused(&|b| b[328] = 0xff), MessageError::InvalidName);
    assert!(matches!(refused(&|b| b[28] = 1), MessageError::Length { .. }));
    let mark_compressed = |b: &mut Vec<u8>| {
        b[28] = 1;
        b[588] = 8;
    };
    assert_eq!(refused(&mark_compressed), MessageError::Decompression(CompressError::Corrupt));
}

#[test]
fn an_invalid_payload_or_name_cannot_be_encoded() {
    let nul = Message { text: b"a\0b".to_vec(), ..sample() };
    assert_eq!(nul.encode(), Err(MessageError::InvalidPayload));
    let to = Destination::Node { node: 1, name: Some("n".repeat(256)) };
    assert_eq!(Message { to, ..sample() }.encode(), Err(MessageError::InvalidName));
}

/// Seeds and findings of the fuzzer.
const CORPUS: &[&[u8]] = &[
    include_bytes!("../../../../../../../tests/fuzz/corpus/cluster_message/attrd-3"),
    include_bytes!("../../../../../../../tests/fuzz/corpus/cluster_message/cib-10"),
    include_bytes!("../../../../../../../tests/fuzz/corpus/cluster_message/cib-20"),
];

#[test]
fn mutations_never_panic_and_never_claim_another_node() {
    let mut rng = Rng::new(0x6d65_7373);
    let packed = Message { text: vec![b'x'; COMPRESS_FROM], ..sample() };
    let recorded = recorded().into_iter().map(|r| r.3).chain([encoded(&packed)]);
    let seeds: Vec<Vec<u8>> = recorded.chain(CORPUS.iter().map(|bytes| bytes.to_vec())).collect();
    for round in 0..4000 {
        let mut bytes = seeds[round % seeds.len()].clone();
        for _ in 0..=rng.below(4) {
            let at = usize::try_from(rng.below(bytes.len() as u64)).expect("small");
            match rng.below(3) {
                0 => bytes[at] = u8::try_from(rng.below(256)).expect("a byte"),
                1 => bytes[at] ^= 1 << rng.below(8),
                _ => bytes.truncate(at.max(1)),
            }
        }
        if let Ok(Some(read)) = Message::decode(&bytes, Node(2), 1, N1) {
            assert_eq!(read.node, Node(2));
            assert!(read.text.len() < TEXT_MAX && !read.text.contains(&0));
        }
    }
}

/// The tests that must detect the mutants.
#[cfg(debug_assertions)]
pub(crate) const RULES: &[fn()] =
    &[messages_for_others_are_dropped, a_sender_cannot_claim_to_be_another_node];
