//! Reading recordings from disk.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use crate::format::{Damage, DamageCause, Entries, Header, Kind, MAGIC};
use crate::writer::{segment_name, segment_numbers};

/// The size limit for reading a segment. No recorder writes a larger one.
const MAX_SEGMENT_BYTES: u64 = 1 << 30;

/// The readable part of a segment file.
#[derive(Clone, Debug)]
pub struct Segment {
    pub path: PathBuf,
    pub header: Header,
    /// The entries after the header.
    pub entries: Vec<Kind>,
    /// Where and why reading stopped, if that was before the end of the file.
    pub damage: Option<Damage>,
}

/// Why a file cannot be read as a segment.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The magic number or the header is invalid.
    #[error(transparent)]
    Damage(#[from] Damage),
    #[error("the file is too large for a segment ({0} bytes)")]
    TooLong(u64),
}

/// Lists the segments in a recording directory, oldest first. If `path` is a file, it is the only
/// segment.
pub fn segments(path: &Path) -> io::Result<Vec<PathBuf>> {
    if !fs::metadata(path)?.is_dir() {
        return Ok(vec![path.into()]);
    }
    let numbers = segment_numbers(path)?;
    Ok(numbers.into_iter().map(|number| path.join(segment_name(number))).collect())
}

/// Reads a segment. Damage after the header is not an error, because the entries before it are
/// valid and often the interesting ones.
pub fn read(path: &Path) -> Result<Segment, ReadError> {
    if !fs::metadata(path)?.is_file() {
        // Opening a FIFO would block until it has a writer.
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "not a regular file").into());
    }
    let mut bytes = Vec::new();
    let file = File::open(path)?;
    let len = file.metadata()?.len();
    if len > MAX_SEGMENT_BYTES {
        return Err(ReadError::TooLong(len));
    }
    file.take(MAX_SEGMENT_BYTES).read_to_end(&mut bytes)?;
    let mut entries = Entries::of(&bytes)?;
    let header = match entries.next() {
        Some(Ok(Kind::Header(header))) => header,
        Some(Err(damage)) => return Err(damage.into()),
        Some(Ok(_)) | None => {
            return Err(Damage { at: MAGIC.len(), cause: DamageCause::MissingHeader }.into());
        }
    };
    let mut segment = Segment { path: path.into(), header, entries: Vec::new(), damage: None };
    for entry in entries {
        match entry {
            Ok(entry) => segment.entries.push(entry),
            Err(damage) => segment.damage = Some(damage),
        }
    }
    Ok(segment)
}
