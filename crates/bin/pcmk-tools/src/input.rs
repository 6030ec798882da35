//! XML that a tool is given: in a file, in an argument, on standard input.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use ha_xml::file::{Parsed, ReadError, RepairKind};
use ha_xml::{Document, ParseOptions};

use crate::journal;
use crate::output::of_system;
use crate::print::print_error;

/// Where a document comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// A file; `-` is standard input, and the content may be compressed.
    File(String),
    /// The text itself.
    Text(String),
    /// Standard input.
    Standard,
}

impl Origin {
    /// Reads the document.
    ///
    /// # Errors
    /// Why not, with file and line.
    pub(crate) fn read(&self) -> Result<Document, String> {
        match self {
            Self::Text(text) => accept(
                ha_xml::file::read_argument(text, ParseOptions::keeping_text()),
                "XML argument",
            ),
            Self::Standard => stream(std::io::stdin().lock(), "standard input", 0),
            Self::File(name) => file(Path::new(name)),
        }
    }
}

/// Reads a document's file, as Pacemaker reads them: without character data. A
/// CIB manager's file comes with what is in the journal beside it. `-` is
/// standard input.
///
/// # Errors
/// Why not, with file and line.
pub(crate) fn file(path: &Path) -> Result<Document, String> {
    if path == Path::new("-") {
        return Origin::Standard.read();
    }
    // libxml2 opens file URLs too.
    let url = path.to_str().and_then(|text| text.strip_prefix("file://"));
    let path = url.map_or(path, Path::new);
    if let Some(document) = journal::read(path)? {
        return Ok(document);
    }
    let name = path.display().to_string();
    let file = File::open(path).map_err(|why| format!("{name}: {}", of_system(&why)))?;
    let limit = ParseOptions::default().max_bytes;
    let len = file.metadata().map_or(0, |file| usize::try_from(file.len()).unwrap_or(usize::MAX));
    if len > limit {
        return accept(Err(ReadError::TooLarge { limit }), &name);
    }
    stream(file, &name, len)
}

fn stream(source: impl Read, name: &str, expected_len: usize) -> Result<Document, String> {
    let options = ParseOptions::default();
    let mut content = Vec::with_capacity(expected_len + 1);
    // One byte beyond the limit is enough to refuse an endless pipe.
    let read = source.take(options.max_bytes as u64 + 1).read_to_end(&mut content);
    read.map_err(|why| format!("{name}: {}", of_system(&why)))?;
    accept(ha_xml::file::read_owned(content, options), name)
}

/// The document, or the message for its error. Only a repair that involves a
/// guess is reported, because scripts take any output on stderr for a failure.
fn accept(read: Result<Parsed, ReadError>, name: &str) -> Result<Document, String> {
    let parsed = read.map_err(|error| match error {
        ReadError::Malformed(error) => format!("{name}, {error}"),
        other => format!("{name}: {other}"),
    })?;
    for repair in parsed.repairs.iter().filter(|it| it.kind == RepairKind::GuessedEncoding) {
        print_error(&format!("warning: {name}, {repair}\n"));
    }
    Ok(parsed.document)
}
