//! The file format of a recording.
//!
//! A recording is a directory of segment files. A segment is [`MAGIC`] followed by entries. Each
//! entry is a varint length, a protobuf [`Entry`] of that length, and the little-endian CRC-32
//! (IEEE 802.3) of the protobuf bytes. The first entry is a [`Header`], and the second is a
//! [`Snapshot`] if the core provided one. Inputs and deadlines are called *records*.
//!
//! Segments often come from machines that crashed, so the reader trusts no length, and reports
//! where and why it stopped.

use prost::Message;

/// The first bytes of a segment: the name and version of the format.
pub const MAGIC: &[u8; 8] = b"SYSFLR1\n";

/// The longest entry. A greater length indicates damage.
const MAX_ENTRY_LEN: usize = 64 << 20;

/// The [`End::why`] of a segment that another one follows.
pub(crate) const CONTINUED: &str = "continued in the next segment";

/// The [`End::why`] of a daemon that is unwinding from a panic.
pub(crate) const PANICKED: &str = "the daemon panicked";

/// One entry of a segment.
#[derive(Clone, PartialEq, Message)]
pub struct Entry {
    /// `None` if the entry is of a type that a newer version has added.
    #[prost(oneof = "Kind", tags = "1, 2, 3, 4, 5, 6, 7")]
    pub kind: Option<Kind>,
}

/// The types of entry.
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum Kind {
    #[prost(message, tag = "1")]
    Header(Header),
    #[prost(message, tag = "2")]
    Snapshot(Snapshot),
    #[prost(message, tag = "3")]
    Input(Input),
    #[prost(message, tag = "4")]
    Deadline(Deadline),
    /// The outputs of the preceding record. It is omitted if there were no outputs and no queries.
    #[prost(message, tag = "5")]
    Outputs(Outputs),
    /// Records were lost before this segment.
    #[prost(message, tag = "6")]
    Dropped(Dropped),
    /// The daemon exited, or the recording continues in the next segment.
    #[prost(message, tag = "7")]
    End(End),
}

/// Identifies the daemon and the segment.
#[derive(Clone, PartialEq, Message)]
pub struct Header {
    #[prost(string, tag = "1")]
    pub daemon: String,
    /// The daemon's version, followed by its build ID if it has one.
    #[prost(string, tag = "2")]
    pub version: String,
    #[prost(string, tag = "3")]
    pub host: String,
    /// The node ID, or 0 if the daemon has none.
    #[prost(uint32, tag = "4")]
    pub node: u32,
    /// Together with `started_wall`, this identifies one run of the daemon.
    #[prost(uint32, tag = "5")]
    pub pid: u32,
    /// When the process started, in nanoseconds since 1970 UTC.
    #[prost(fixed64, tag = "6")]
    pub started_wall: u64,
    /// The number of this segment in this run of the daemon, from 0.
    #[prost(uint64, tag = "7")]
    pub segment: u64,
    /// When the segment started.
    #[prost(message, optional, tag = "8")]
    pub at: Option<Time>,
    /// Whether a snapshot follows.
    #[prost(bool, tag = "9")]
    pub has_snapshot: bool,
    /// The daemon's setup in its own encoding, without secrets. A replay that starts at the start
    /// of the process builds the core from it.
    #[prost(bytes = "vec", tag = "10")]
    pub setup: Vec<u8>,
    /// Why the snapshot that the core provided was omitted.
    #[prost(string, tag = "11")]
    pub snapshot_missing: String,
    /// Whether records were lost between the previous segment and this one.
    #[prost(bool, tag = "12")]
    pub after_loss: bool,
    /// Whether [`Outputs::digest`] leaves out texts for the log. Where it includes them, it depends
    /// on the wording of the version that made the recording.
    #[prost(bool, tag = "13")]
    pub digests_omit_log_text: bool,
}

/// The time that the core received with an input; see [`sansio::Now`].
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Time {
    /// Nanoseconds of CLOCK_BOOTTIME.
    #[prost(fixed64, tag = "1")]
    pub mono: u64,
    /// Nanoseconds since 1970 UTC.
    #[prost(sfixed64, tag = "2")]
    pub wall: i64,
    /// Seconds east of UTC.
    #[prost(sint32, tag = "3")]
    pub utc_offset_s: i32,
}

/// See [`sansio::Recorded::snapshot`].
#[derive(Clone, PartialEq, Message)]
pub struct Snapshot {
    #[prost(bytes = "vec", tag = "1")]
    pub state: Vec<u8>,
}

/// An input, as encoded by [`sansio::Recorded::redact`].
#[derive(Clone, PartialEq, Message)]
pub struct Input {
    /// The number of the record in this run of the daemon. Inputs and deadlines share one sequence,
    /// which starts at 1.
    #[prost(uint64, tag = "1")]
    pub number: u64,
    #[prost(message, optional, tag = "2")]
    pub at: Option<Time>,
    /// The input's type, such as `datagram`.
    #[prost(string, tag = "3")]
    pub kind: String,
    /// The bytes that [`sansio::Recorded::restore`] decodes.
    #[prost(bytes = "vec", tag = "4")]
    pub body: Vec<u8>,
    /// Describes the payload if it was omitted.
    #[prost(message, optional, tag = "5")]
    pub elided: Option<Elided>,
    /// Whether placeholders replace values that may be secret.
    #[prost(bool, tag = "6")]
    pub redacted: bool,
}

/// The length and hash of an omitted payload.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Elided {
    #[prost(uint64, tag = "1")]
    pub len: u64,
    /// 64-bit FNV-1a, or 0 if the payload may contain a secret.
    #[prost(fixed64, tag = "2")]
    pub hash: u64,
}

/// A deadline that the core handled.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Deadline {
    /// See [`Input::number`].
    #[prost(uint64, tag = "1")]
    pub number: u64,
    /// When it was handled.
    #[prost(message, optional, tag = "2")]
    pub at: Option<Time>,
    /// When it was due. The difference from `at` shows how late the event loop was.
    #[prost(fixed64, tag = "3")]
    pub due: u64,
}

/// The outputs after one input or deadline, and the machine's answers that led to them.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Outputs {
    #[prost(uint64, tag = "1")]
    pub count: u64,
    /// See [`crate::Digest`].
    #[prost(fixed64, tag = "2")]
    pub digest: u64,
    /// The answers, in the order of the core's queries. They are a field and not an entry of their
    /// own, because older readers skip unknown fields but stop at unknown entries.
    #[prost(message, repeated, tag = "3")]
    pub answers: Vec<Answer>,
}

/// The machine's answer to a query of the core; see [`crate::tape`].
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Answer {
    /// The query with its arguments, such as `name of user 0`.
    #[prost(string, tag = "1")]
    pub query: String,
    /// The values as text. The list is empty if the machine had no answer.
    #[prost(string, repeated, tag = "2")]
    pub values: Vec<String>,
}

/// A count of lost records.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Dropped {
    #[prost(uint64, tag = "1")]
    pub count: u64,
}

/// The last entry of a segment.
#[derive(Clone, PartialEq, Message)]
pub struct End {
    #[prost(string, tag = "1")]
    pub why: String,
}

/// Appends an entry with its length and checksum to `out`.
pub fn encode(kind: Kind, out: &mut Vec<u8>) {
    let entry = Entry { kind: Some(kind) };
    let len = entry.encoded_len();
    prost::encoding::encode_varint(len as u64, out);
    let start = out.len();
    entry.encode(out).expect("a Vec grows");
    let sum = crc32fast::hash(&out[start..]);
    out.extend_from_slice(&sum.to_le_bytes());
}

/// The place where a segment stops being readable.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("damaged at byte {at}: {cause}")]
pub struct Damage {
    /// The offset of the damaged entry in the file.
    pub at: usize,
    pub cause: DamageCause,
}

/// What is wrong with a damaged segment.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DamageCause {
    #[error("not a flight recording (wrong magic number)")]
    WrongMagic,
    #[error("an entry's length is truncated or invalid")]
    InvalidLength,
    #[error("an entry exceeds the limit of 64 MiB")]
    EntryTooLong,
    #[error("an entry of {len} bytes is truncated")]
    TruncatedEntry { len: usize },
    #[error("a checksum is truncated")]
    TruncatedChecksum,
    #[error("an entry does not match its checksum")]
    ChecksumMismatch,
    #[error(transparent)]
    Protobuf(#[from] prost::DecodeError),
    #[error("an entry has an unknown type")]
    UnknownType,
    #[error("the first entry is not a header")]
    MissingHeader,
}

/// An iterator over the entries of a segment. It ends after the first error.
#[derive(Debug)]
pub struct Entries<'a> {
    bytes: &'a [u8],
    at: usize,
    done: bool,
}

impl<'a> Entries<'a> {
    /// Checks the magic number, and starts at the first entry.
    pub fn of(bytes: &'a [u8]) -> Result<Self, Damage> {
        if !bytes.starts_with(MAGIC) {
            return Err(Damage { at: 0, cause: DamageCause::WrongMagic });
        }
        Ok(Self { bytes, at: MAGIC.len(), done: false })
    }

    /// Reads one entry, and advances only if it is valid.
    fn read(&mut self) -> Result<Kind, DamageCause> {
        let mut rest = &self.bytes[self.at..];
        let len = prost::encoding::decode_varint(&mut rest);
        let len = len.map_err(|_| DamageCause::InvalidLength)?;
        let len = usize::try_from(len).ok().filter(|len| *len <= MAX_ENTRY_LEN);
        let len = len.ok_or(DamageCause::EntryTooLong)?;
        let body = rest.get(..len).ok_or(DamageCause::TruncatedEntry { len })?;
        let sum = rest.get(len..len + 4).ok_or(DamageCause::TruncatedChecksum)?;
        if sum != crc32fast::hash(body).to_le_bytes() {
            return Err(DamageCause::ChecksumMismatch);
        }
        let kind = Entry::decode(body)?.kind.ok_or(DamageCause::UnknownType)?;
        self.at = self.bytes.len() - (rest.len() - len - 4);
        Ok(kind)
    }
}

impl Iterator for Entries<'_> {
    type Item = Result<Kind, Damage>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.done || self.at == self.bytes.len() {
            return None;
        }
        let entry = self.read().map_err(|cause| Damage { at: self.at, cause });
        self.done = entry.is_err();
        Some(entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn segment() -> Vec<u8> {
        let at = Some(Time { mono: 5, wall: -6, utc_offset_s: 3600 });
        let mut bytes = MAGIC.to_vec();
        let header = Header { daemon: "mini".into(), node: 2, at, ..Header::default() };
        encode(Kind::Header(header), &mut bytes);
        encode(Kind::Snapshot(Snapshot { state: vec![7; 300] }), &mut bytes);
        let elided = Some(Elided { len: 9, hash: 10 });
        let (kind, body) = ("frame".into(), vec![1, 2]);
        let input = Input { number: 1, at, kind, body, elided, redacted: true };
        encode(Kind::Input(input), &mut bytes);
        let answers = vec![Answer { query: "load".into(), values: vec!["0.5".into()] }];
        encode(Kind::Outputs(Outputs { count: 1, digest: 77, answers }), &mut bytes);
        encode(Kind::Deadline(Deadline { number: 2, at, due: 4 }), &mut bytes);
        encode(Kind::Dropped(Dropped { count: 3 }), &mut bytes);
        encode(Kind::End(End { why: "stopped".into() }), &mut bytes);
        bytes
    }

    fn read(bytes: &[u8]) -> (usize, Option<Damage>) {
        let entries = match Entries::of(bytes) {
            Ok(entries) => entries,
            Err(damage) => return (0, Some(damage)),
        };
        let mut good = 0;
        for entry in entries {
            match entry {
                Ok(_) => good += 1,
                Err(damage) => return (good, Some(damage)),
            }
        }
        (good, None)
    }

    #[test]
    fn the_checksum_is_the_usual_one() {
        assert_eq!(crc32fast::hash(b"123456789"), 0xcbf4_3926);
    }

    #[test]
    fn what_is_written_is_read() {
        assert_eq!(read(&segment()), (7, None));
    }

    #[test]
    fn a_cut_is_found_wherever_it_is() {
        let whole = segment();
        let mut ends = 0;
        for cut in 0..whole.len() {
            let (good, damage) = read(&whole[..cut]);
            assert!(good < 7);
            match damage {
                Some(damage) => assert!(damage.at <= cut),
                // A cut exactly between two entries leaves a valid segment.
                None => ends += 1,
            }
        }
        assert_eq!(ends, 7, "behind the magic and behind each entry but the last");
    }

    #[test]
    fn every_flipped_bit_is_found() {
        let whole = segment();
        for bit in 0..whole.len() * 8 {
            let mut bytes = whole.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            let (good, damage) = read(&bytes);
            assert!(good < 7 && damage.is_some(), "bit {bit}");
        }
    }

    #[test]
    fn random_damage_causes_no_panic_or_large_allocation() {
        let mut rng = sansio::Rng::new(1);
        for round in 0..20_000 {
            let mut bytes = if round % 2 == 0 { segment() } else { MAGIC.to_vec() };
            for _ in 0..rng.range(1, 20) {
                let at = usize::try_from(rng.below(bytes.len() as u64 + 1)).unwrap();
                let value = rng.next_u64().to_le_bytes()[0];
                match rng.below(3) {
                    0 => bytes.insert(at, value),
                    1 if at < bytes.len() => bytes[at] = value,
                    _ => bytes.truncate(at),
                }
            }
            let (good, _) = read(&bytes);
            assert!(good <= 7);
        }
        let mut huge = MAGIC.to_vec();
        prost::encoding::encode_varint(u64::MAX, &mut huge);
        let damage = read(&huge).1.unwrap();
        assert_eq!((damage.at, damage.cause.to_string().contains("64 MiB")), (8, true));
    }
}
