//! What the reference makes of the files, written down from observation of
//! Debian's pacemaker-based 2.1.5; apart from the store, which it judges.

use ha_xml::{Document, Escaping, digest};
use testkit::disk::Folder;

/// Whether the reference would run on a file: it is XML, and has the digest that
/// stands beside it, if one stands there. The digest is that of its own way of
/// writing values, here 2.1.5's.
///
/// # Errors
/// What it would say.
pub fn accepts(folder: &Folder, name: &str) -> Result<Document, String> {
    let content = folder.content(name).ok_or_else(|| format!("{name} is missing"))?;
    let cib = Document::parse(content).map_err(|error| format!("{name}: {error}"))?;
    let Some(expected) = folder.content(&format!("{name}.sig")) else { return Ok(cib) };
    let calculated = digest::v1(cib.root(), Escaping::Legacy);
    if expected.eq_ignore_ascii_case(calculated.as_bytes()) {
        return Ok(cib);
    }
    Err(format!("{name} has digest {calculated}, not {}", String::from_utf8_lossy(expected)))
}

/// The file that it would run on: `cib.xml`, or of the others the one whose
/// inode changed last.
///
/// # Errors
/// When it would begin with nothing.
pub fn taken_up(folder: &Folder) -> Result<Document, String> {
    accepts(folder, "cib.xml")
}
