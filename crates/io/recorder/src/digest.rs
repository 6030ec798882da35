//! The digest of a core's outputs, which a replay compares with the recorded one.
//!
//! The algorithm and the texts that it hashes are part of the recording format. Most outputs are
//! hashed as their `Debug` text, which `sansio` keeps stable.

use std::fmt::{self, Debug, Write};

use sansio::edge::{Daemon, FileStep, Output};

/// A 64-bit hash of a sequence of outputs. It is not cryptographic, because it only compares a
/// program with itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Digest {
    pub(crate) count: u64,
    pub(crate) hash: u64,
    /// Whether an output had a text for the log, which the hash leaves out.
    pub(crate) has_log_text: bool,
}

impl Default for Digest {
    fn default() -> Self {
        Self { count: 0, hash: 0x9e37_79b9_7f4a_7c15, has_log_text: false }
    }
}

impl Digest {
    /// Adds an output of `core`, or the summary that the core gives in its place.
    pub fn add_from<D: Daemon>(&mut self, core: &D, output: &D::Output) {
        // Journal events have no effect on the cluster, and older releases emitted none.
        if matches!(output, Output::Journal(_)) {
            return;
        }
        let Some(summary) = core.summarize(output) else { return self.add(output) };
        self.count += 1;
        self.bytes(summary.as_bytes());
    }

    /// Adds an output with all its fields except log texts, so that rewording a message does not
    /// invalidate recordings. The payloads of frequent outputs are hashed directly, which is faster
    /// than formatting them.
    fn add<J: Debug>(&mut self, output: &Output<J>) {
        self.count += 1;
        match output {
            Output::Send { link, to, bytes } => {
                self.text(format_args!("send {} {to}", link.0));
                self.bytes(bytes);
            }
            Output::Frame { conn, frame } => {
                let (channel, id, error) = (frame.channel, frame.id, frame.error);
                self.text(format_args!("frame {} {channel:?} {id} {error}", conn.0));
                self.bytes(&frame.body);
            }
            Output::Persist { id, name, bytes } => {
                self.text(format_args!("persist {} {name}", id.0));
                self.bytes(bytes);
            }
            Output::Files { id, lane, steps } => self.files(id.0, lane.0, steps),
            Output::Log { part, level, .. } => {
                self.has_log_text = true;
                self.text(format_args!("log {part} {level:?}"));
            }
            Output::Close { conn, .. } => {
                self.has_log_text = true;
                self.text(format_args!("close {}", conn.0));
            }
            other => self.text(format_args!("{other:?}")),
        }
    }

    fn files(&mut self, id: u64, lane: u8, steps: &[FileStep]) {
        self.text(format_args!("files {id} {lane} {}", steps.len()));
        for step in steps {
            match step {
                FileStep::Create { name, mode, bytes } => {
                    self.text(format_args!("create {name} {mode}"));
                    self.bytes(bytes);
                }
                FileStep::Append { name, at, bytes } => {
                    self.text(format_args!("append {name} {at}"));
                    self.bytes(bytes);
                }
                other => self.text(format_args!("{other:?}")),
            }
        }
    }

    fn text(&mut self, text: fmt::Arguments<'_>) {
        // Only a core's own `Debug` impl can fail, and it fails in the same way in a replay.
        let _ = self.write_fmt(text);
        self.word(0x1f);
    }

    fn bytes(&mut self, bytes: &[u8]) {
        self.word(bytes.len() as u64);
        for chunk in bytes.chunks(8) {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            self.word(u64::from_le_bytes(word));
        }
    }

    fn word(&mut self, word: u64) {
        let mixed = (self.hash ^ word).wrapping_mul(0xff51_afd7_ed55_8ccd);
        self.hash = (mixed ^ (mixed >> 32)).wrapping_add(1);
    }
}

impl Write for Digest {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        // Hash byte by byte, because `Debug` may split the same text into different pieces.
        text.bytes().for_each(|byte| self.word(u64::from(byte)));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use sansio::edge::{Conn, Level, Link, PersistId};

    use super::*;

    fn digest_of(outputs: &[Output<u8>]) -> Digest {
        let mut digest = Digest::default();
        outputs.iter().for_each(|output| digest.add(output));
        digest
    }

    #[test]
    fn only_the_wording_of_log_texts_is_left_out() {
        let log =
            |part, level, text: &str| digest_of(&[Output::Log { part, level, text: text.into() }]);
        assert_eq!(log("MAIN", Level::Error, "old"), log("MAIN", Level::Error, "new"));
        assert_ne!(log("MAIN", Level::Error, "old"), log("MAIN", Level::Notice, "old"));
        assert_ne!(log("MAIN", Level::Error, "old"), log("TOTEM", Level::Error, "old"));
        let close =
            |conn, why: &str| digest_of(&[Output::Close { conn: Conn(conn), why: why.into() }]);
        assert_eq!(close(1, "old"), close(1, "new"));
        assert_ne!(close(1, "old"), close(2, "old"));
        assert!(close(1, "old").has_log_text && !digest_of(&[Output::Ready]).has_log_text);
    }

    #[test]
    fn every_field_counts() {
        let send = |port, bytes: &[u8]| Output::Send {
            link: Link(0),
            to: ([127, 0, 0, 1], port).into(),
            bytes: bytes.to_vec(),
        };
        let persist = |id| Output::Persist { id: PersistId(id), name: "a".into(), bytes: vec![] };
        let all = [
            digest_of(&[]),
            digest_of(&[send(1, b"x")]),
            digest_of(&[send(2, b"x")]),
            digest_of(&[send(1, b"y")]),
            digest_of(&[send(1, b"x\0")]),
            digest_of(&[send(1, b"x"), send(1, b"x")]),
            digest_of(&[persist(1)]),
            digest_of(&[persist(2)]),
            digest_of(&[Output::Ready]),
            digest_of(&[Output::Exit { code: 0 }]),
        ];
        for (i, a) in all.iter().enumerate() {
            for (j, b) in all.iter().enumerate() {
                assert_eq!(a == b, i == j, "{i} {j}");
            }
        }
    }
}
