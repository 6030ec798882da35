//! What a core implements so that its inputs can be recorded and replayed.

use std::collections::BTreeMap;

use crate::Core;

/// An input as the flight recorder stores it. The core chooses the encoding, removes secrets, and
/// may omit a large payload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The input's type, such as `datagram` or `frame`.
    pub kind: &'static str,
    /// The bytes that [`Recorded::restore`] decodes.
    pub body: Vec<u8>,
    /// Describes the omitted payload, if any. A replay cannot restore it.
    pub elided: Option<Elided>,
}

/// The length and hash of a payload that a record omits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Elided {
    pub len: u64,
    /// 64-bit FNV-1a. It is good enough to compare the copies of two nodes, but is not
    /// cryptographic.
    pub hash: u64,
}

impl Elided {
    pub fn of(bytes: &[u8]) -> Self {
        let fold = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
        Self { len: bytes.len() as u64, hash: bytes.iter().fold(0xcbf2_9ce4_8422_2325, fold) }
    }
}

/// Assigns the numbers that replace secrets in a recording.
///
/// Equal secrets get equal numbers. Unlike a hash, a number cannot be used to check a guess.
#[derive(Clone, Debug, Default)]
pub struct Secrets {
    numbers: BTreeMap<Vec<u8>, u64>,
    replacements: u64,
}

impl Secrets {
    /// The number that replaces `secret`. Numbers start at 1.
    pub fn number(&mut self, secret: &[u8]) -> u64 {
        self.replacements += 1;
        if let Some(number) = self.numbers.get(secret) {
            return *number;
        }
        let number = self.numbers.len() as u64 + 1;
        self.numbers.insert(secret.to_vec(), number);
        number
    }

    /// How many different secrets have a number.
    pub fn distinct(&self) -> usize {
        self.numbers.len()
    }

    /// How often a secret has been replaced. If recording an input raises this count, a replay
    /// delivers that input with numbers in place of its secrets.
    pub fn replacements(&self) -> u64 {
        self.replacements
    }
}

impl Drop for Secrets {
    fn drop(&mut self) {
        for (mut secret, _) in std::mem::take(&mut self.numbers) {
            secret.fill(0);
            // Keeps the fill from being optimized away as a dead store.
            std::hint::black_box(&secret);
        }
    }
}

/// Why a record cannot be decoded into an input.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The record omits its payload.
    #[error("its payload was not recorded")]
    Elided,
    /// The bytes are not in this core's encoding.
    #[error(transparent)]
    Malformed(#[from] crate::wire::Malformed),
    /// This version of the core does not know the record's kind.
    #[error("unknown input type \"{0}\"")]
    UnknownKind(String),
}

/// A core whose inputs can be recorded and replayed.
pub trait Recorded: Core + Sized {
    /// Encodes an input without its secrets. There is no default, because each core must decide
    /// what is secret.
    fn redact(input: &Self::Input, secrets: &mut Secrets) -> Record;

    /// Decodes what [`Recorded::redact`] has encoded.
    fn restore(kind: &str, body: &[u8], elided: Option<Elided>)
    -> Result<Self::Input, RecordError>;

    /// A text that replaces `output` when a replay is compared with its recording. With `None`, the
    /// output itself is compared.
    ///
    /// A core needs this for outputs that contain what its recording withholds, and for jobs whose
    /// snapshot is too large to format on the event loop.
    fn summarize(&self, _output: &Self::Output) -> Option<String> {
        None
    }

    /// Serializes the core's whole state, if it can.
    ///
    /// A segment that starts with a snapshot can be replayed without the earlier segments.
    /// Otherwise a replay must start at the start of the process.
    fn snapshot(&self) -> Option<Vec<u8>> {
        None
    }

    /// Builds a core from a snapshot.
    ///
    /// # Errors
    /// The bytes are not a snapshot of this core.
    fn resume(_snapshot: &[u8]) -> Result<Self, RecordError> {
        Err(RecordError::UnknownKind("snapshot".into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_has_one_number_in_a_segment() {
        let mut secrets = Secrets::default();
        assert_eq!(secrets.number(b"alpha"), 1);
        assert_eq!(secrets.number(b"beta"), 2);
        assert_eq!(secrets.number(b"alpha"), 1);
        assert_eq!((secrets.distinct(), secrets.replacements()), (2, 3));
    }

    #[test]
    fn an_elided_payload_keeps_its_length_and_hash() {
        assert_eq!(Elided::of(b""), Elided { len: 0, hash: 0xcbf2_9ce4_8422_2325 });
        assert_ne!(Elided::of(b"a").hash, Elided::of(b"b").hash);
    }
}
