//! The CIB as it stands in a file: its text, its digest, and what is left out.

use ha_xml::digest;
use ha_xml::file::{Parsed, Repair};
use ha_xml::patchset::Version;
use ha_xml::{Document, Escaping, Form, NodeRef, ParseOptions};
use pcmk_types::FeatureSet;
use sansio::wire::{Malformed, Reader, Writer};

use crate::journal::{Check, TEXT_MAX};

/// What a file is judged by: the document that is in it and its digest.
#[derive(Clone, Debug)]
pub struct Read {
    /// As it stands in the file.
    pub document: Document,
    /// Its digest, by which journals name it.
    pub digest: Check,
    /// The mistakes of a hand edit that were repaired while reading.
    pub repairs: Vec<Repair>,
}

/// Why a file cannot be used, as the reference decides it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unusable {
    /// There is none.
    Missing,
    /// It has no content.
    Empty,
    /// It is no XML.
    Malformed(String),
    /// It was written by hand, no schema validates it, and its resources are not
    /// where the cluster looks for them.
    Misplaced,
    /// The file with its digest has no content.
    NoDigest,
    /// It has another digest.
    WrongDigest {
        /// What the file beside it says.
        expected: String,
        /// What it has.
        calculated: String,
    },
}

/// Reads a CIB file beside the file with its digest, which may be missing. The
/// digest is right when it is that of either way in which Pacemaker's releases
/// write values (`docs/spec/xml.md`).
///
/// # Errors
/// Why it must not be used.
pub fn read(content: Option<&[u8]>, signature: Option<&[u8]>) -> Result<Read, Unusable> {
    let content = content.ok_or(Unusable::Missing)?;
    if content.is_empty() {
        return Err(Unusable::Empty);
    }
    let Parsed { mut document, repairs } = ha_xml::file::read(content, ParseOptions::default())
        .map_err(|error| Unusable::Malformed(error.to_string()))?;
    if document.root().name() != "cib" {
        return Err(Unusable::Malformed(format!(
            "its root element is <{}>, not <cib>",
            document.root().name()
        )));
    }
    let mut calculated = digest_of(&document);
    match signature.map(|signature| (signature, verify(&document, signature, &calculated))) {
        // A daemon that was sent namespace declarations stored and digested them,
        // and the tolerant reader has removed them.
        Some((signature, Err(why))) => {
            document = Document::parse(content).map_err(|_| why.clone())?;
            calculated = digest_of(&document);
            verify(&document, signature, &calculated).map_err(|_| why)?;
        }
        None if has_misplaced_resources(document.root()) => return Err(Unusable::Misplaced),
        Some((_, Ok(()))) | None => {}
    }
    Ok(Read { document, digest: unhex(&calculated), repairs })
}

/// Whether the cluster would find any resource in this CIB.
pub(crate) fn has_resources(cib: NodeRef<'_>) -> bool {
    let resources = cib.child("configuration").and_then(|parent| parent.child("resources"));
    resources.is_some_and(|resources| resources.elements().next().is_some())
}

/// Whether a file is readable and defines no resource, in any place.
pub(crate) fn is_known_without_resources(content: &[u8]) -> bool {
    let parsed = ha_xml::file::read(content, ParseOptions::default());
    parsed.is_ok_and(|parsed| {
        let root = parsed.document.root();
        root.is("cib") && !defines_resources(root)
    })
}

fn defines_resources(cib: NodeRef<'_>) -> bool {
    has_resources(cib) || cib.descendants().any(|node| node.is("primitive") || node.is("bundle"))
}

/// A mistyped section name hides every resource. The schema reports that,
/// unless validation is off.
fn has_misplaced_resources(cib: NodeRef<'_>) -> bool {
    let is_validated =
        cib.attr("validate-with").is_some_and(|schema| !schema.eq_ignore_ascii_case("none"));
    !is_validated && !has_resources(cib) && defines_resources(cib)
}

fn verify(document: &Document, signature: &[u8], calculated: &str) -> Result<(), Unusable> {
    if signature.is_empty() {
        return Err(Unusable::NoDigest);
    }
    // `cibadmin --md5-sum > cib.xml.sig` and editors add a line end.
    let signature = signature.trim_ascii();
    let fits = |digest: &str| signature.eq_ignore_ascii_case(digest.as_bytes());
    let other = |escaping| digest::v1(document.root(), escaping);
    if fits(calculated) || fits(&other(Escaping::Legacy)) || fits(&other(Escaping::Current)) {
        return Ok(());
    }
    let expected = String::from_utf8_lossy(signature).chars().take(40).collect();
    Err(Unusable::WrongDigest { expected, calculated: calculated.to_string() })
}

/// The digest that the reference of this CIB's feature set would write.
fn digest_of(document: &Document) -> String {
    digest::v1(document.root(), escaping(document.root()))
}

/// From feature set 3.19.5 on (2.1.8) values are written in another way.
pub fn escaping(cib: NodeRef<'_>) -> Escaping {
    cib.attr("crm_feature_set").map(FeatureSet::parse).map_or(Escaping::Current, Escaping::of)
}

/// The bytes behind 32 hexadecimal digits.
pub(crate) fn unhex(digest: &str) -> Check {
    let mut bytes = [0; 16];
    for (byte, at) in bytes.iter_mut().zip((0..digest.len()).step_by(2)) {
        *byte =
            digest.get(at..at + 2).and_then(|two| u8::from_str_radix(two, 16).ok()).unwrap_or(0);
    }
    bytes
}

/// What `cib.xml` and `cib.xml.sig` will hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BaseText {
    /// The text, formatted.
    pub text: Vec<u8>,
    /// Its digest, 32 hexadecimal digits.
    pub digest: String,
    /// Its version; the third number is 0.
    pub version: Version,
    /// Whether there is nothing in its configuration.
    pub is_empty: bool,
}

impl BaseText {
    /// For a recording.
    pub fn encode(&self) -> Vec<u8> {
        let Version([admin_epoch, epoch, num_updates]) = self.version;
        let mut w = Writer::new();
        w.blob(&self.text).text(&self.digest).u8(u8::from(self.is_empty));
        w.i32(admin_epoch).i32(epoch).i32(num_updates);
        w.finish()
    }

    /// Reads one of a recording.
    ///
    /// # Errors
    /// When it is not whole.
    pub fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut r = Reader::new(bytes);
        let text = r.blob(TEXT_MAX, "a text")?.to_vec();
        let digest = r.text(64, "a digest")?.to_string();
        let is_empty = r.u8("the empty flag")? != 0;
        let mut number = || r.i32("a version number");
        let version = Version([number()?, number()?, number()?]);
        r.end()?;
        Ok(Self { text, digest, version, is_empty })
    }
}

/// Prepares a CIB for its file: without status, with `num_updates="0"` [STO-10].
pub fn base_text(cib: &Document) -> BaseText {
    let file = stored(cib);
    let root = file.root();
    BaseText {
        text: root.to_text(Form::FORMATTED).into_bytes(),
        digest: digest_of(&file),
        version: Version::of(root),
        is_empty: is_empty(root),
    }
}

/// A whole CIB as a record holds it.
pub(crate) fn whole_text(cib: &Document) -> String {
    stored(cib).root().to_text(Form::UNFORMATTED)
}

fn stored(cib: &Document) -> Document {
    let mut file = cib.snapshot();
    file.commit();
    remove_status(&mut file);
    set(&mut file, "num_updates", "0");
    file
}

pub(crate) fn remove_status(cib: &mut Document) {
    while let Some(status) = cib.root().child("status").map(NodeRef::id) {
        cib.remove(status).expect("the root's child");
    }
}

pub(crate) fn set(cib: &mut Document, name: &str, value: &str) {
    let root = cib.root().id();
    cib.set_attr(root, name, value).expect("a name of the CIB's own, and a number");
}

/// Whether a CIB configures nothing, so that two of them can have the same
/// digest although they have nothing to do with each other.
pub fn is_empty(cib: NodeRef<'_>) -> bool {
    let Some(configuration) = cib.child("configuration") else { return true };
    configuration.elements().all(|section| section.elements().next().is_none())
}

/// A CIB with nothing in it, of version 0.0.0.
pub(crate) fn nothing(template: &str) -> Document {
    Document::parse(template.as_bytes())
        .or_else(|_| Document::new("cib"))
        .expect("a name without blanks")
}

/// Makes what a file holds the CIB of a daemon: an empty status, all three
/// numbers, no controller. Returns which numbers were missing.
pub(crate) fn take_up(cib: &mut Document, keep_status: bool) -> Vec<&'static str> {
    if !keep_status {
        remove_status(cib);
    }
    if cib.root().child("status").is_none() {
        let root = cib.root().id();
        // A CIB with as many names as a document can have is refused by its schema.
        let _ = cib.add_element(root, "status");
    }
    let missing = ["admin_epoch", "epoch", "num_updates"]
        .into_iter()
        .filter(|field| cib.root().attr(field).is_none())
        .collect::<Vec<_>>();
    for field in &missing {
        set(cib, field, "0");
    }
    let root = cib.root().id();
    cib.remove_attr(root, "dc-uuid");
    missing
}
