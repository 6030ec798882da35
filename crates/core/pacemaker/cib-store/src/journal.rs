//! The journal and its note, as bytes.
//!
//! ```text
//! journal  "SYSCIBJ1" id[16] base[16] number u64 version 3*i32 check[16]
//!          then records
//! record   the first 4 bytes of id, length u32, body check[16]
//! body     number u64 kind u8 (0 patch, 1 whole) before 3*i32 after 3*i32 text
//! note     "SYSCIBN1" id[16] count u32 (base[16] number u64)* check[16]; one for each
//!          journal that may be there
//! ```
//! Integers are little-endian, texts have their length (u32) before them, checks
//! and bases are MD5. The check of a journal's head covers it; that of a record
//! covers the check before it and the body, so that a record counts only behind
//! the very record that it was written behind: what an older journal left on the
//! same blocks does not fit, for each journal has a random id.
//!
//! `base` is the digest (as in `cib.xml.sig`) of a `cib.xml` that holds all
//! changes up to `number`. Numbers go up by one.

use ha_xml::patchset::Version;
use md5::{Digest, Md5};
use sansio::mutant;
use sansio::wire::{Malformed, Reader, Writer};

/// The random name of a journal.
pub type JournalId = [u8; 16];
/// MD5.
pub type Check = [u8; 16];

const JOURNAL_MAGIC: &[u8; 8] = b"SYSCIBJ1";
const NOTE_MAGIC: &[u8; 8] = b"SYSCIBN1";
/// No text of a record is longer; a longer one is damage.
pub const TEXT_MAX: usize = 256 << 20;
/// Bases that a note can name: the one in force, and attempts since then of
/// which it is not known whether they reached the name.
pub(crate) const BASES_MAX: usize = 16;
/// Where a journal's records begin.
pub const HEAD_LEN: usize = 8 + 16 + 16 + 8 + 12 + 16;

/// A `cib.xml` that a journal goes on from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Base {
    /// Its digest.
    pub digest: Check,
    /// The last change that it holds.
    pub number: u64,
}

/// The beginning of a journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Head {
    /// Its name.
    pub id: JournalId,
    /// What it was begun on.
    pub base: Base,
    /// The version of that.
    pub version: Version,
}

/// What a change did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum What {
    /// A patchset of format 2, without digest and without status.
    Patch(String),
    /// The whole CIB, without status.
    Whole(String),
}

/// A change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// Its number.
    pub number: u64,
    /// The version that it changed.
    pub before: Version,
    /// The version that it made.
    pub after: Version,
    /// What it did.
    pub what: What,
}

/// What stands in a journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Journal {
    /// Its beginning.
    pub head: Head,
    /// Its whole records.
    pub records: Vec<Record>,
    /// What comes behind them.
    pub tail: Tail,
}

/// What comes behind the last whole record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tail {
    /// Nothing.
    None,
    /// So many bytes of a record that was being written.
    Cut(usize),
    /// So many bytes, with what looks like further records in them: not the
    /// end of a write, but damage.
    Damaged(usize),
}

fn md5(parts: &[&[u8]]) -> Check {
    let mut hash = Md5::new();
    for part in parts {
        hash.update(part);
    }
    hash.finalize().into()
}

/// The bytes of a journal's beginning, and the check that the first record
/// goes on from.
pub fn encode_head(head: &Head) -> (Vec<u8>, Check) {
    let mut w = Writer::new();
    w.raw(JOURNAL_MAGIC).raw(&head.id);
    put_version(put_base(&mut w, head.base), head.version);
    let mut bytes = w.finish();
    let check = md5(&[&bytes]);
    bytes.extend(check);
    (bytes, check)
}

/// The body of a record, which does not depend on where it will stand.
pub fn encode_body(record: &Record) -> Vec<u8> {
    let (kind, text) = match &record.what {
        What::Patch(text) => (0, text),
        What::Whole(text) => (1, text),
    };
    let mut w = Writer::new();
    put_version(put_version(w.u64(record.number).u8(kind), record.before), record.after).text(text);
    w.finish()
}

/// Appends a record to `into` behind the one whose check is `last`, and returns
/// its own.
pub fn encode_record(into: &mut Vec<u8>, id: JournalId, last: Check, body: &[u8]) -> Check {
    let check = chained(last, body);
    let mut w = Writer::new();
    w.raw(mark(&id)).blob(body).raw(&check);
    into.extend(w.finish());
    check
}

/// What a record of this journal begins with.
fn mark(id: &JournalId) -> &[u8] {
    &id[..4]
}

/// The check of a record [STO-5].
fn chained(last: Check, body: &[u8]) -> Check {
    if mutant::active("STO-5/weaken") {
        return md5(&[body]);
    }
    md5(&[&last, body])
}

/// The bytes of a note.
pub fn encode_note(id: JournalId, bases: &[Base]) -> Vec<u8> {
    let bases = &bases[bases.len().saturating_sub(BASES_MAX)..];
    let mut w = Writer::new();
    w.raw(NOTE_MAGIC).raw(&id).u32(u32::try_from(bases.len()).unwrap_or(0));
    for base in bases {
        put_base(&mut w, *base);
    }
    let mut bytes = w.finish();
    let check = md5(&[&bytes]);
    bytes.extend(check);
    bytes
}

fn put_base(w: &mut Writer, base: Base) -> &mut Writer {
    w.raw(&base.digest).u64(base.number)
}

fn put_version(w: &mut Writer, version: Version) -> &mut Writer {
    let Version([admin_epoch, epoch, num_updates]) = version;
    w.i32(admin_epoch).i32(epoch).i32(num_updates)
}

/// Reads a note.
///
/// # Errors
/// When it is not whole.
pub fn decode_note(bytes: &[u8]) -> Result<(JournalId, Vec<Base>), Malformed> {
    let mut r = Reader::new(bytes);
    let note = note(&mut r, bytes)?;
    r.end()?;
    Ok(note)
}

/// The bases of the first of several notes that speaks of this journal. One that is not whole
/// is none, nor is what stands behind it.
pub(crate) fn noted(bytes: &[u8], id: &JournalId) -> Option<Vec<Base>> {
    let mut r = Reader::new(bytes);
    std::iter::from_fn(|| note(&mut r, bytes).ok()).find(|(of, _)| of == id).map(|(_, bases)| bases)
}

fn note(r: &mut Reader<'_>, bytes: &[u8]) -> Result<(JournalId, Vec<Base>), Malformed> {
    let begins = r.offset();
    if r.take(8, "the magic number of a base entry")? != NOTE_MAGIC {
        return Err(r.refuse("the magic number of a base entry"));
    }
    let id = take16(r, "a journal ID")?;
    let count = r.u32("the number of base files")?;
    if count as usize > BASES_MAX {
        return Err(r.refuse("at most 16 base files"));
    }
    let bases = (0..count).map(|_| base(r)).collect::<Result<_, _>>()?;
    let covered = r.offset();
    if take16(r, "a checksum")? != md5(&[&bytes[begins..covered]]) {
        return Err(r.refuse("a matching checksum"));
    }
    Ok((id, bases))
}

/// Reads a journal up to its last whole record.
///
/// # Errors
/// When its beginning is not whole. It is written under another name and gets
/// this one when it is safe, so that this is damage, never a write cut short.
pub fn decode(bytes: &[u8]) -> Result<Journal, Malformed> {
    let mut r = Reader::new(bytes);
    if r.take(8, "the journal's magic number")? != JOURNAL_MAGIC {
        return Err(r.refuse("the journal's magic number"));
    }
    let id = take16(&mut r, "a journal ID")?;
    let base = base(&mut r)?;
    let head = Head { id, base, version: version(&mut r)? };
    let covered = r.offset();
    let mut last = take16(&mut r, "a checksum")?;
    if last != md5(&[&bytes[..covered]]) {
        return Err(r.refuse("a matching checksum"));
    }
    let mut journal = Journal { head, records: Vec::new(), tail: Tail::None };
    let mut number = head.base.number;
    loop {
        let rest = &bytes[r.offset()..];
        if rest.is_empty() {
            return Ok(journal);
        }
        let Some((record, check)) =
            whole(&mut r, &id, last).filter(|(record, _)| follows(record, number))
        else {
            journal.tail = tail(rest, &id);
            return Ok(journal);
        };
        number = record.number;
        last = check;
        journal.records.push(record);
    }
}

fn follows(record: &Record, number: u64) -> bool {
    number.checked_add(1) == Some(record.number)
}

/// The next record, if it is whole and was written behind the one before it
/// [STO-5].
fn whole(r: &mut Reader<'_>, id: &JournalId, last: Check) -> Option<(Record, Check)> {
    let (body, check) = framed(r, id).ok()?;
    let is_whole = check == chained(last, body) || mutant::active("STO-5/remove");
    if !is_whole {
        return None;
    }
    Some((decode_body(body).ok()?, check))
}

fn framed<'a>(r: &mut Reader<'a>, id: &JournalId) -> Result<(&'a [u8], Check), Malformed> {
    if r.take(4, "a record marker")? != mark(id) {
        return Err(r.refuse("a record marker"));
    }
    let body = r.blob(TEXT_MAX, "a record")?;
    Ok((body, take16(r, "a checksum")?))
}

fn decode_body(body: &[u8]) -> Result<Record, Malformed> {
    let mut r = Reader::new(body);
    let number = r.u64("a number")?;
    let kind = r.u8("a record type")?;
    let before = version(&mut r)?;
    let after = version(&mut r)?;
    let text = r.text(TEXT_MAX, "a text")?.to_string();
    let what = match kind {
        0 => What::Patch(text),
        1 => What::Whole(text),
        _ => return Err(r.refuse("a patch or a whole CIB")),
    };
    r.end()?;
    Ok(Record { number, before, after, what })
}

/// A record that is not whole has none behind it when it was being written: a
/// journal grows at its end, and not before what was asked for is safe. What an
/// older journal has left there has another mark.
fn tail(rest: &[u8], id: &JournalId) -> Tail {
    let mut r = Reader::new(rest);
    let goes_on = framed(&mut r, id).is_ok() && r.take(4, "a mark").is_ok_and(|m| m == mark(id));
    if goes_on { Tail::Damaged(rest.len()) } else { Tail::Cut(rest.len()) }
}

fn base(r: &mut Reader<'_>) -> Result<Base, Malformed> {
    Ok(Base { digest: take16(r, "a digest")?, number: r.u64("a number")? })
}

fn version(r: &mut Reader<'_>) -> Result<Version, Malformed> {
    Ok(Version([r.i32("admin_epoch")?, r.i32("epoch")?, r.i32("num_updates")?]))
}

fn take16(r: &mut Reader<'_>, wanted: &'static str) -> Result<[u8; 16], Malformed> {
    let mut taken = [0; 16];
    taken.copy_from_slice(r.take(16, wanted)?);
    Ok(taken)
}

#[cfg(test)]
mod tests;
