//! How Pacemaker reads the files, from observation of Debian's pacemaker-based 2.1.5. This shares
//! no code with the store that it checks.

use ha_xml::{Document, Escaping, ParseError, digest};
use testkit::disk::SimDirectory;

/// Why Pacemaker would not use a file.
#[derive(Debug, thiserror::Error)]
pub enum UpstreamError {
    #[error("{name} is missing")]
    Missing { name: String },
    #[error("{name}: {error}")]
    Malformed { name: String, error: ParseError },
    #[error("{name} has digest {calculated}, not {expected}")]
    WrongDigest { name: String, calculated: String, expected: String },
}

/// Reads a CIB file as Pacemaker 2.1.5 does. It must be well-formed XML and, if it has a digest
/// file, match that digest under 2.1.5's escaping.
///
/// # Errors
/// Pacemaker would not use the file.
pub fn read_as_upstream(disk: &SimDirectory, name: &str) -> Result<Document, UpstreamError> {
    let content = disk.content(name).ok_or_else(|| UpstreamError::Missing { name: name.into() })?;
    let cib = Document::parse(content)
        .map_err(|error| UpstreamError::Malformed { name: name.into(), error })?;
    let Some(expected) = disk.content(&format!("{name}.sig")) else { return Ok(cib) };
    let calculated = digest::v1(cib.root(), Escaping::Legacy);
    if expected.eq_ignore_ascii_case(calculated.as_bytes()) {
        return Ok(cib);
    }
    let expected = String::from_utf8_lossy(expected).into_owned();
    Err(UpstreamError::WrongDigest { name: name.into(), calculated, expected })
}
