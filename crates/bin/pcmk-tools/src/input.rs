//! Reads a tool's XML input from a file, an argument or standard input.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use ha_xml::file::{Parsed, ReadError, RepairKind};
use ha_xml::{Document, ParseError, ParseOptions};

use crate::errno;
use crate::journal::{self, JournalError};
use crate::print::print_error;

/// Where a document comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum XmlSource {
    /// A file, which may be compressed. The name `-` means standard input.
    File(String),
    /// The XML itself, from the command line.
    Text(String),
    Stdin,
}

/// Why an input could not be read. `name` is a path, "standard input" or "XML argument".
#[derive(Debug, thiserror::Error)]
pub(crate) enum InputError {
    #[error("{name}: {}", errno::strerror(.source))]
    Io { name: String, source: io::Error },
    #[error("{name}, {source}")]
    Malformed { name: String, source: ParseError },
    /// The input is too large, or cannot be decompressed.
    #[error("{name}: {source}")]
    Undecodable { name: String, source: ReadError },
    #[error(transparent)]
    Journal(#[from] JournalError),
}

impl XmlSource {
    pub(crate) fn read(&self) -> Result<Document, InputError> {
        match self {
            Self::Text(text) => {
                let parsed = ha_xml::file::read_argument(text, ParseOptions::keeping_text());
                into_document(parsed, "XML argument")
            }
            Self::Stdin => read_stream(io::stdin().lock(), "standard input", 0),
            Self::File(name) => read_file(Path::new(name)),
        }
    }
}

/// Reads an XML file and drops its character data, as Pacemaker does. The path `-` means standard
/// input. For the CIB manager's `cib.xml`, the result includes the changes in its journal.
pub(crate) fn read_file(path: &Path) -> Result<Document, InputError> {
    if path == Path::new("-") {
        return XmlSource::Stdin.read();
    }
    // libxml2 opens file URLs too.
    let url = path.to_str().and_then(|text| text.strip_prefix("file://"));
    let path = url.map_or(path, Path::new);
    if let Some(document) = journal::read(path)? {
        return Ok(document);
    }
    let name = path.display().to_string();
    let opened =
        File::open(path).map_err(|source| InputError::Io { name: name.clone(), source })?;
    let limit = ParseOptions::default().max_bytes;
    let len = opened.metadata().map_or(0, |meta| usize::try_from(meta.len()).unwrap_or(usize::MAX));
    if len > limit {
        return Err(InputError::Undecodable { name, source: ReadError::TooLarge { limit } });
    }
    read_stream(opened, &name, len)
}

fn read_stream(reader: impl Read, name: &str, expected_len: usize) -> Result<Document, InputError> {
    let options = ParseOptions::default();
    let mut content = Vec::with_capacity(expected_len + 1);
    // One byte beyond the limit is enough to refuse an endless pipe.
    let read = reader.take(options.max_bytes as u64 + 1).read_to_end(&mut content);
    read.map_err(|source| InputError::Io { name: name.to_owned(), source })?;
    into_document(ha_xml::file::read_owned(content, options), name)
}

/// Warns only of repairs that involve a guess, because scripts take any output on stderr for a
/// failure.
fn into_document(result: Result<Parsed, ReadError>, name: &str) -> Result<Document, InputError> {
    let parsed = result.map_err(|error| match error {
        ReadError::Malformed(source) => InputError::Malformed { name: name.to_owned(), source },
        source => InputError::Undecodable { name: name.to_owned(), source },
    })?;
    for repair in parsed.repairs.iter().filter(|it| it.kind == RepairKind::GuessedEncoding) {
        print_error(&format!("warning: {name}, {repair}\n"));
    }
    Ok(parsed.document)
}
