//! The result of reading the files at startup.

use ha_xml::Document;
use sansio::edge::Fingerprint;

/// The CIB that was loaded at startup.
#[derive(Clone, Debug)]
pub struct LoadedCib {
    /// The CIB to run on. It has not been validated, and its status section is normally empty.
    pub cib: Document,
    pub source: CibSource,
    /// How many changes were replayed from the journal.
    pub replayed: usize,
}

/// The file that the CIB was loaded from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CibSource {
    /// `cib.xml`.
    File,
    /// The archive with this name, because `cib.xml` was unusable.
    Archive(String),
    /// There was no usable file, so the configuration is empty.
    Empty,
}

/// What the writer expects to find on disk before it replaces `cib.xml`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ExpectedFiles {
    /// The fingerprints that `cib.xml` may have. There are several after a failed write whose
    /// rename may have taken effect. If there is none, the file should not exist.
    pub(crate) xml: Vec<Fingerprint>,
    /// The fingerprints that `cib.xml.sig` may have. If there is none, the file should not exist.
    pub(crate) sig: Vec<Fingerprint>,
    /// The number of the next archive.
    pub(crate) archive_number: u32,
    /// The kernel refuses hard links to these files, so they are replaced without an archive.
    pub(crate) cannot_link: bool,
}
