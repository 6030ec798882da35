//! The formats of `cib.journal` and `cib.journal.base`.
//!
//! ```text
//! journal     header, then records
//! header      "SYSCIBJ1" id[16] base version checksum[16]
//! record      id[..4] length:u32 body checksum[16]
//! body        number:u64 kind:u8 (0 patch, 1 whole CIB) before:version after:version text
//! base entry  "SYSCIBN1" id[16] count:u32 base* checksum[16]
//! base        digest[16] number:u64
//! version     admin_epoch:i32 epoch:i32 num_updates:i32
//! ```
//!
//! Integers are little-endian, a text is preceded by its length as a u32, and checksums and digests
//! are MD5. The checksum of a header or a base entry covers the bytes before it. That of a record
//! covers the previous checksum and the body. Each journal has a random ID, so records that an
//! older journal left in the same blocks never continue the chain.
//!
//! A base is the digest of a `cib.xml` that contains all changes up to `number`.
//! `cib.journal.base` has one base entry for each journal that may be on disk.

use ha_xml::patchset::Version;
use md5::{Digest, Md5};
use sansio::mutant;
use sansio::wire::{Malformed, Reader, Writer};

/// The random ID of a journal.
pub type JournalId = [u8; 16];
/// An MD5 digest.
pub type Checksum = [u8; 16];

const JOURNAL_MAGIC: &[u8; 8] = b"SYSCIBJ1";
const BASE_ENTRY_MAGIC: &[u8; 8] = b"SYSCIBN1";
/// The longest text in a record. A greater length indicates corruption.
pub const MAX_TEXT_BYTES: usize = 256 << 20;
/// The most bases in one base entry: the current `cib.xml`, and the failed attempts since then, any
/// of which may have replaced it.
pub(crate) const MAX_BASES: usize = 16;
/// The offset of the first record.
pub const HEADER_BYTES: usize = 8 + 16 + 16 + 8 + 12 + 16;

/// A `cib.xml` that a journal's changes apply to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Base {
    /// The digest, as in `cib.xml.sig`.
    pub digest: Checksum,
    /// The number of the last change that the file contains.
    pub number: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    pub id: JournalId,
    /// The `cib.xml` that was current when the journal was created.
    pub base: Base,
    /// The version of that file.
    pub version: Version,
}

/// The content of a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Payload {
    /// A format 2 patchset, without a digest and without changes to the status section.
    Patch(String),
    /// The whole CIB, without the status section.
    Whole(String),
}

/// One configuration change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// Changes are numbered consecutively.
    pub number: u64,
    /// The CIB's version before the change.
    pub before: Version,
    /// The CIB's version after the change.
    pub after: Version,
    pub payload: Payload,
}

/// A decoded journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Journal {
    pub header: Header,
    /// The valid records.
    pub records: Vec<Record>,
    pub tail: Tail,
}

/// What follows the last valid record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tail {
    None,
    /// This many bytes of a record whose write was interrupted.
    Truncated(usize),
    /// This many bytes, in which an invalid record is followed by another record. An interrupted
    /// write cannot leave that.
    Corrupt(usize),
}

fn md5(parts: &[&[u8]]) -> Checksum {
    let mut hash = Md5::new();
    for part in parts {
        hash.update(part);
    }
    hash.finalize().into()
}

/// Encodes a journal's header. Also returns its checksum, which the first record is chained to.
pub fn encode_header(header: &Header) -> (Vec<u8>, Checksum) {
    let mut w = Writer::new();
    w.raw(JOURNAL_MAGIC).raw(&header.id);
    put_version(put_base(&mut w, header.base), header.version);
    let mut bytes = w.finish();
    let checksum = md5(&[&bytes]);
    bytes.extend(checksum);
    (bytes, checksum)
}

/// Encodes a record's body, which does not depend on its journal or its position.
pub fn encode_body(record: &Record) -> Vec<u8> {
    let (kind, text) = match &record.payload {
        Payload::Patch(text) => (0, text),
        Payload::Whole(text) => (1, text),
    };
    let mut w = Writer::new();
    put_version(put_version(w.u64(record.number).u8(kind), record.before), record.after).text(text);
    w.finish()
}

/// Appends a record to `into`, chained to the checksum `last`. Returns the record's own checksum.
pub fn encode_record(into: &mut Vec<u8>, id: JournalId, last: Checksum, body: &[u8]) -> Checksum {
    let checksum = chained_checksum(last, body);
    let mut w = Writer::new();
    w.raw(record_marker(&id)).blob(body).raw(&checksum);
    into.extend(w.finish());
    checksum
}

/// The bytes that start each record of this journal.
fn record_marker(id: &JournalId) -> &[u8] {
    &id[..4]
}

/// [STO-5] A record's checksum. It covers the previous one, so a record is valid only directly
/// after the record that preceded it when it was written.
fn chained_checksum(last: Checksum, body: &[u8]) -> Checksum {
    if mutant::active("STO-5/weaken") {
        return md5(&[body]);
    }
    md5(&[&last, body])
}

/// Encodes a base entry for one journal. Only the newest `MAX_BASES` bases are kept.
pub fn encode_base_entry(id: JournalId, bases: &[Base]) -> Vec<u8> {
    let bases = &bases[bases.len().saturating_sub(MAX_BASES)..];
    let mut w = Writer::new();
    w.raw(BASE_ENTRY_MAGIC).raw(&id).u32(u32::try_from(bases.len()).unwrap_or(0));
    for base in bases {
        put_base(&mut w, *base);
    }
    let mut bytes = w.finish();
    let checksum = md5(&[&bytes]);
    bytes.extend(checksum);
    bytes
}

fn put_base(w: &mut Writer, base: Base) -> &mut Writer {
    w.raw(&base.digest).u64(base.number)
}

fn put_version(w: &mut Writer, version: Version) -> &mut Writer {
    let Version([admin_epoch, epoch, num_updates]) = version;
    w.i32(admin_epoch).i32(epoch).i32(num_updates)
}

/// Decodes a single base entry.
///
/// # Errors
/// The entry is truncated or corrupt, or other bytes follow it.
pub fn decode_base_entry(bytes: &[u8]) -> Result<(JournalId, Vec<Base>), Malformed> {
    let mut r = Reader::new(bytes);
    let entry = read_base_entry(&mut r, bytes)?;
    r.end()?;
    Ok(entry)
}

/// The bases in the first entry for this journal. Reading stops at an invalid entry.
pub(crate) fn find_base_entry(bytes: &[u8], id: &JournalId) -> Option<Vec<Base>> {
    let mut r = Reader::new(bytes);
    std::iter::from_fn(|| read_base_entry(&mut r, bytes).ok())
        .find(|(journal_id, _)| journal_id == id)
        .map(|(_, bases)| bases)
}

fn read_base_entry(r: &mut Reader<'_>, bytes: &[u8]) -> Result<(JournalId, Vec<Base>), Malformed> {
    let start = r.offset();
    if r.take(8, "the magic number of a base entry")? != BASE_ENTRY_MAGIC {
        return Err(r.refuse("the magic number of a base entry"));
    }
    let id = read_16_bytes(r, "a journal ID")?;
    let count = r.u32("the number of base files")?;
    if count as usize > MAX_BASES {
        return Err(r.refuse("at most 16 base files"));
    }
    let bases = (0..count).map(|_| read_base(r)).collect::<Result<_, _>>()?;
    let covered = r.offset();
    if read_16_bytes(r, "a checksum")? != md5(&[&bytes[start..covered]]) {
        return Err(r.refuse("a matching checksum"));
    }
    Ok((id, bases))
}

/// Decodes a journal up to its last valid record.
///
/// # Errors
/// The header is invalid. That is always corruption, because a new journal is synced under a
/// temporary name before it is renamed.
pub fn decode(bytes: &[u8]) -> Result<Journal, Malformed> {
    let mut r = Reader::new(bytes);
    if r.take(8, "the journal's magic number")? != JOURNAL_MAGIC {
        return Err(r.refuse("the journal's magic number"));
    }
    let id = read_16_bytes(&mut r, "a journal ID")?;
    let base = read_base(&mut r)?;
    let header = Header { id, base, version: read_version(&mut r)? };
    let covered = r.offset();
    let mut last = read_16_bytes(&mut r, "a checksum")?;
    if last != md5(&[&bytes[..covered]]) {
        return Err(r.refuse("a matching checksum"));
    }
    let mut journal = Journal { header, records: Vec::new(), tail: Tail::None };
    let mut number = header.base.number;
    loop {
        let rest = &bytes[r.offset()..];
        if rest.is_empty() {
            return Ok(journal);
        }
        let Some((record, checksum)) =
            read_record(&mut r, &id, last).filter(|(record, _)| follows(record, number))
        else {
            journal.tail = classify_tail(rest, &id);
            return Ok(journal);
        };
        number = record.number;
        last = checksum;
        journal.records.push(record);
    }
}

fn follows(record: &Record, number: u64) -> bool {
    number.checked_add(1) == Some(record.number)
}

/// [STO-5] Reads the next record, if it is complete and was written after the previous one.
fn read_record(r: &mut Reader<'_>, id: &JournalId, last: Checksum) -> Option<(Record, Checksum)> {
    let (body, checksum) = read_frame(r, id).ok()?;
    let is_valid = checksum == chained_checksum(last, body) || mutant::active("STO-5/remove");
    if !is_valid {
        return None;
    }
    Some((decode_body(body).ok()?, checksum))
}

fn read_frame<'a>(r: &mut Reader<'a>, id: &JournalId) -> Result<(&'a [u8], Checksum), Malformed> {
    if r.take(4, "a record marker")? != record_marker(id) {
        return Err(r.refuse("a record marker"));
    }
    let body = r.blob(MAX_TEXT_BYTES, "a record")?;
    Ok((body, read_16_bytes(r, "a checksum")?))
}

fn decode_body(body: &[u8]) -> Result<Record, Malformed> {
    let mut r = Reader::new(body);
    let number = r.u64("a number")?;
    let kind = r.u8("a record type")?;
    let before = read_version(&mut r)?;
    let after = read_version(&mut r)?;
    let text = r.text(MAX_TEXT_BYTES, "a text")?.to_string();
    let payload = match kind {
        0 => Payload::Patch(text),
        1 => Payload::Whole(text),
        _ => return Err(r.refuse("a patch or a whole CIB")),
    };
    r.end()?;
    Ok(Record { number, before, after, payload })
}

/// Distinguishes an interrupted write from corruption. Nothing is appended before the previous
/// write has been synced, so no record follows an interrupted one. Data that an older journal left
/// in the same blocks has a different marker.
fn classify_tail(rest: &[u8], id: &JournalId) -> Tail {
    let mut r = Reader::new(rest);
    let has_next_record =
        read_frame(&mut r, id).is_ok() && r.take(4, "a mark").is_ok_and(|m| m == record_marker(id));
    if has_next_record { Tail::Corrupt(rest.len()) } else { Tail::Truncated(rest.len()) }
}

fn read_base(r: &mut Reader<'_>) -> Result<Base, Malformed> {
    Ok(Base { digest: read_16_bytes(r, "a digest")?, number: r.u64("a number")? })
}

fn read_version(r: &mut Reader<'_>) -> Result<Version, Malformed> {
    Ok(Version([r.i32("admin_epoch")?, r.i32("epoch")?, r.i32("num_updates")?]))
}

fn read_16_bytes(r: &mut Reader<'_>, description: &'static str) -> Result<[u8; 16], Malformed> {
    let mut bytes = [0; 16];
    bytes.copy_from_slice(r.take(16, description)?);
    Ok(bytes)
}

#[cfg(test)]
mod tests;
