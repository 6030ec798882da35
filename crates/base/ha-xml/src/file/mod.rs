//! Reads XML that a person or an editor wrote: a file, standard input or a command-line argument.
//! IPC and network input must use [`Document::parse`] instead.
//!
//! The input is decompressed and decoded, unambiguous errors are repaired in the text, and the
//! strict parser then reads the result. The document is therefore always well-formed. No repair
//! drops an element, no entity is expanded and no DTD is loaded. `docs/spec/xml.md` lists the
//! repairs.
//!
//! ```
//! use ha_xml::ParseOptions;
//!
//! let text = b"\n<?xml version='1.0'?><!DOCTYPE xml><a b='R&D'/>";
//! let parsed = ha_xml::file::read(text, ParseOptions::default()).unwrap();
//! assert_eq!(parsed.document.root().attr("b"), Some("R&D"));
//! assert_eq!(parsed.repairs.len(), 3);
//! ```

mod compression;
mod encoding;
mod error;
mod namespaces;
mod repair;

use crate::{Document, ParseOptions};

pub use error::{ReadError, Repair, RepairKind};

/// A document, and what had to be repaired to read it.
#[derive(Clone, Debug)]
pub struct Parsed {
    pub document: Document,
    /// The first repair of each kind.
    pub repairs: Vec<Repair>,
}

/// Whether the end of the input can be missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ending {
    /// A file or pipe. If it ends inside an element, more elements may be lost.
    MayBeTruncated,
    /// An argument, which arrives whole.
    Complete,
}

/// Reads the content of a file or pipe. `options.max_bytes` also bounds the
/// decompressed size.
///
/// # Errors
/// The cause, with its line where it has one.
pub fn read(content: &[u8], options: ParseOptions) -> Result<Parsed, ReadError> {
    let bytes = compression::decompress(content, options.max_bytes)?;
    parse(&bytes, options, Ending::MayBeTruncated)
}

/// As [`read`], but keeps the buffer of a file that Pacemaker wrote instead of copying it.
///
/// # Errors
/// The cause, with its line.
pub fn read_owned(content: Vec<u8>, options: ParseOptions) -> Result<Parsed, ReadError> {
    match Document::adopt(content, options) {
        Ok(mut document) => {
            namespaces::remove_unused(&mut document);
            Ok(Parsed { document, repairs: Vec::new() })
        }
        Err(content) => read(&content, options),
    }
}

/// Reads a command-line argument. Unlike a file, it may lack the root's end tag.
///
/// # Errors
/// The cause, with its line.
pub fn read_argument(text: &str, options: ParseOptions) -> Result<Parsed, ReadError> {
    parse(text.as_bytes(), options, Ending::Complete)
}

fn parse(bytes: &[u8], options: ParseOptions, ending: Ending) -> Result<Parsed, ReadError> {
    let mut repairs = Vec::new();
    // Most files need no repair. After a byte order mark the declaration may be
    // wrong, and the strict parser would believe it.
    let strict = match bytes.starts_with(encoding::UTF8_BOM) {
        true => None,
        false => Document::parse_with(bytes, options).ok(),
    };
    let mut document = match strict {
        Some(document) => document,
        None => {
            let text = encoding::decode(bytes, &mut repairs)?;
            let repaired = repair::repair(&text, ending, &mut repairs)?;
            Document::parse_with(repaired.as_bytes(), options)?
        }
    };
    namespaces::remove_unused(&mut document);
    Ok(Parsed { document, repairs })
}

#[cfg(test)]
mod tests;
