//! Runs the fuzz corpus and mutations of it. Each line is a message from a client or a peer. The
//! daemon must not panic, its CIB must stay valid, its version must not decrease, and a restricted
//! user must not receive a hidden value.

use cib::Cib;
use messaging::ipc::Flags;
use sansio::Rng;
use sansio::edge::Conn;
use schema::Version;

use super::clients::RESTRICTED;
use super::kit::{ClientMessage, Kit, MEMBER, ROOT};

macro_rules! corpus {
    ($($name:literal),*) => {
        [$(($name, include_bytes!(concat!("../../../../../../../tests/fuzz/corpus/cib_manager/", $name))
            as &[u8])),*]
    };
}

const SECRET: &str = "swordfish";

/// A daemon with one client of each kind.
struct Fixture {
    kit: Kit,
    root: Conn,
    reader: Conn,
    member: Conn,
}

impl Fixture {
    fn new() -> Self {
        let cib = Cib::parse(RESTRICTED.as_bytes()).expect("XML");
        let mut kit = Kit::on(cib.document(), |_| {});
        let (root, reader) = (kit.connect("cib_rw", ROOT), kit.connect("cib_ro", ROOT));
        let member = kit.connect("cib_rw", MEMBER);
        Self { kit, root, reader, member }
    }

    fn send_line(&mut self, line: &[u8]) {
        let space = line.iter().position(|byte| *byte == b' ').unwrap_or(line.len());
        let (sender, text) = line.split_at(space);
        let text = text.get(1..).unwrap_or_default();
        // A NUL terminates the text of a message.
        let text = text.split(|byte| *byte == 0).next().unwrap_or_default();
        let before = self.kit.based.cib().version();
        let flags = if text.len() % 2 == 0 { Flags::CLIENT_RESPONSE } else { Flags::NONE };
        match sender {
            b"root" => self.kit.send(self.root, flags, text),
            b"reader" => self.kit.send(self.reader, flags, text),
            b"member" => self.kit.send(self.member, flags, text),
            _ => self.kit.message("n2", &String::from_utf8_lossy(text)),
        }
        let cib = self.kit.based.cib();
        assert!(cib.version() >= before, "the version goes back");
    }

    fn assert_valid(&self) {
        let mut copy = self.kit.based.cib().clone();
        assert!(copy.validate(Version::new(3, 9)).is_ok(), "the schema does not allow it");
    }

    /// Whether the last input revealed the hidden value to the restricted user.
    fn has_leaked(&self) -> bool {
        self.kit.got(self.member).iter().any(|got| match got {
            ClientMessage::Response(_, text) | ClientMessage::Event(text) => text.contains(SECRET),
            ClientMessage::Closed => false,
        })
    }
}

/// Runs a file. If all its messages come from the restricted user, the secret must stay hidden and
/// unchanged.
fn play(file: &[u8]) {
    let mut fixture = Fixture::new();
    let lines = || file.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    let is_member_only = lines().all(|line| line.starts_with(b"member "));
    for line in lines() {
        fixture.send_line(line);
        assert!(!(is_member_only && fixture.has_leaked()), "{}", String::from_utf8_lossy(line));
    }
    fixture.assert_valid();
    assert!(!is_member_only || fixture.kit.cib().contains(SECRET), "she changed what she may not");
}

/// A file with some bytes changed, removed, repeated or inserted.
fn mutated(file: &[u8], rng: &mut Rng) -> Vec<u8> {
    let mut bytes = file.to_vec();
    let at = |rng: &mut Rng, len: usize| usize::try_from(rng.below(len.max(1) as u64)).unwrap_or(0);
    for _ in 0..rng.range(1, 6) {
        let (one, other) = (at(rng, bytes.len()), at(rng, bytes.len()));
        let (from, to) = (one.min(other), one.max(other));
        let to = to.min(from + 64);
        match rng.below(7) {
            0 if !bytes.is_empty() => bytes[one] ^= 1 << rng.below(8),
            1 => drop(bytes.drain(from..to)),
            2 => {
                let part = bytes[from..to].to_vec();
                bytes.splice(other.min(bytes.len())..other.min(bytes.len()), part);
            }
            3 => {
                let token = TOKENS[at(rng, TOKENS.len())];
                bytes.splice(one..one, token.bytes());
            }
            4 => {
                let token = TOKENS[at(rng, TOKENS.len())];
                bytes.splice(from..to, token.bytes());
            }
            5 => {
                // Replace one quoted value with another.
                let text = String::from_utf8_lossy(&bytes).into_owned();
                let values: Vec<&str> = text.split('"').skip(1).step_by(2).collect();
                if !values.is_empty() {
                    let (old, new) = (values[at(rng, values.len())], values[at(rng, values.len())]);
                    bytes = text.replacen(old, new, 1).into_bytes();
                }
            }
            _ => bytes.truncate(to.max(1)),
        }
    }
    bytes
}

const TOKENS: [&str; 24] = [
    "cib",
    "status",
    "all",
    "//*",
    "//nvpair[@id='o-2']",
    "/cib",
    "-1",
    "99999999999999999999",
    "4098",
    "cib_update=\"true\" ",
    "cib_isreplyto=\"localhost\" ",
    "cib_host=\"localhost\" ",
    "root",
    "alice",
    "<cib_calldata>",
    "</cib_calldata>",
    "epoch=\"0\" ",
    "<!--",
    "<![CDATA[",
    "&lt;",
    "&#x0;",
    "xml:id",
    "admin_epoch=\"2147483647\" ",
    "\u{fffd}",
];

const FILES: [(&str, &[u8]); 5] = corpus!("client", "reader", "member", "peer", "mixed");

#[test]
fn the_corpus_and_mutations_of_it_leave_the_daemon_well() {
    let seeds = option_env!("FUZZ_SEEDS").and_then(|text| text.parse().ok()).unwrap_or(20);
    for (name, file) in FILES {
        play(file);
        for seed in 0..seeds {
            let bytes = mutated(file, &mut Rng::new(seed));
            let played = std::panic::catch_unwind(|| play(&bytes));
            assert!(played.is_ok(), "{name}, seed {seed}: {}", String::from_utf8_lossy(&bytes));
        }
    }
}
