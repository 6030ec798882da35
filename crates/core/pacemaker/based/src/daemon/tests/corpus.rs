//! The fuzz corpus: what clients and peers say, a line each, also mutated. The
//! daemon goes on, its CIB stays one that the schema allows and does not go back,
//! and who may not read a value does not get it.

use cib::Cib;
use messaging::ipc::Flags;
use sansio::Rng;
use sansio::edge::Conn;
use schema::Version;

use super::clients::RESTRICTED;
use super::kit::{Got, Kit, MEMBER, ROOT};

macro_rules! corpus {
    ($($name:literal),*) => {
        [$(($name, include_bytes!(concat!("../../../../../../../tests/fuzz/corpus/cib_manager/", $name))
            as &[u8])),*]
    };
}

const SECRET: &str = "swordfish";

/// The daemon with a client of each kind, who answer as they come.
struct Scene {
    kit: Kit,
    root: Conn,
    reader: Conn,
    member: Conn,
}

impl Scene {
    fn new() -> Self {
        let cib = Cib::parse(RESTRICTED.as_bytes()).expect("XML");
        let mut kit = Kit::on(cib.document(), |_| {});
        let (root, reader) = (kit.connect("cib_rw", ROOT), kit.connect("cib_ro", ROOT));
        let member = kit.connect("cib_rw", MEMBER);
        Self { kit, root, reader, member }
    }

    fn say(&mut self, line: &[u8]) {
        let space = line.iter().position(|byte| *byte == b' ').unwrap_or(line.len());
        let (who, text) = line.split_at(space);
        let text = text.get(1..).unwrap_or_default();
        // A NUL ends a text on its way.
        let text = text.split(|byte| *byte == 0).next().unwrap_or_default();
        let before = self.kit.based.cib().version();
        let wants = if text.len() % 2 == 0 { Flags::CLIENT_RESPONSE } else { Flags::NONE };
        match who {
            b"root" => self.kit.send(self.root, wants, text),
            b"reader" => self.kit.send(self.reader, wants, text),
            b"member" => self.kit.send(self.member, wants, text),
            _ => self.kit.message("n2", &String::from_utf8_lossy(text)),
        }
        let cib = self.kit.based.cib();
        assert!(cib.version() >= before, "the version goes back");
    }

    fn end(&self) {
        let mut copy = self.kit.based.cib().clone();
        assert!(copy.validate(Version::new(3, 9)).is_ok(), "the schema does not allow it");
    }

    /// Whether the last input let the member see what is hidden from her.
    fn is_told(&self) -> bool {
        self.kit.got(self.member).iter().any(|got| match got {
            Got::Response(_, text) | Got::Event(text) => text.contains(SECRET),
            Got::Closed => false,
        })
    }
}

/// Plays a file; what only the member says tells her nothing.
fn play(file: &[u8]) {
    let mut scene = Scene::new();
    let lines = || file.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    let hers = lines().all(|line| line.starts_with(b"member "));
    for line in lines() {
        scene.say(line);
        assert!(!(hers && scene.is_told()), "{}", String::from_utf8_lossy(line));
    }
    scene.end();
    assert!(!hers || scene.kit.cib().contains(SECRET), "she changed what she may not");
}

/// A file with some bytes changed, left out, repeated, or taken from elsewhere.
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
                let words = WORDS[at(rng, WORDS.len())];
                bytes.splice(one..one, words.bytes());
            }
            4 => {
                let words = WORDS[at(rng, WORDS.len())];
                bytes.splice(from..to, words.bytes());
            }
            5 => {
                // One quoted value for another.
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

const WORDS: [&str; 24] = [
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
