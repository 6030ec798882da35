//! The content of `cib.xml`: parsing and verifying it, and formatting a CIB for it.

use ha_xml::digest;
use ha_xml::file::{Parsed, Repair};
use ha_xml::patchset::Version;
use ha_xml::{Document, Escaping, Form, NodeRef, ParseOptions};
use pcmk_types::FeatureSet;
use sansio::wire::{Malformed, Reader, Writer};
use sansio::{Cancel, Job};

use crate::journal::{Checksum, MAX_TEXT_BYTES};

/// A CIB file that has passed its integrity check.
#[derive(Clone, Debug)]
pub struct VerifiedFile {
    pub document: Document,
    /// The digest, by which a journal identifies its base.
    pub digest: Checksum,
    /// The errors from manual editing that were repaired while reading.
    pub repairs: Vec<Repair>,
}

/// Why a CIB file cannot be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnusableFile {
    Missing,
    Empty,
    /// It is not well-formed XML. The text is the parser's message.
    Malformed(String),
    /// Its root element is not `cib`.
    WrongRoot {
        name: String,
    },
    /// It was edited by hand, validation is off, and its resources are not where the cluster looks
    /// for them.
    Misplaced,
    /// Its digest file is empty.
    NoDigest,
    WrongDigest {
        /// The content of the digest file.
        expected: String,
        calculated: String,
    },
}

/// Parses a CIB file, and verifies it against its digest file if there is one. A digest is accepted
/// for either of the ways in which Pacemaker releases escape values; see `docs/spec/xml.md`.
///
/// # Errors
/// The file must not be used.
pub fn read(
    content: Option<&[u8]>,
    signature: Option<&[u8]>,
) -> Result<VerifiedFile, UnusableFile> {
    let content = content.ok_or(UnusableFile::Missing)?;
    if content.is_empty() {
        return Err(UnusableFile::Empty);
    }
    let Parsed { mut document, repairs } = ha_xml::file::read(content, ParseOptions::default())
        .map_err(|error| UnusableFile::Malformed(error.to_string()))?;
    if document.root().name() != "cib" {
        return Err(UnusableFile::WrongRoot { name: document.root().name().to_owned() });
    }
    let mut calculated = digest_of(&document);
    match signature.map(|signature| (signature, verify(&document, signature, &calculated))) {
        // The tolerant reader removes namespace declarations, but a daemon that received some has
        // stored and digested them. Try again with the strict parser.
        Some((signature, Err(error))) => {
            document = Document::parse(content).map_err(|_| error.clone())?;
            calculated = digest_of(&document);
            verify(&document, signature, &calculated).map_err(|_| error)?;
        }
        None if has_misplaced_resources(document.root()) => return Err(UnusableFile::Misplaced),
        Some((_, Ok(()))) | None => {}
    }
    Ok(VerifiedFile { document, digest: unhex(&calculated), repairs })
}

/// Whether the cluster would find any resource in this CIB.
pub(crate) fn has_resources(cib: NodeRef<'_>) -> bool {
    let resources = cib.child("configuration").and_then(|parent| parent.child("resources"));
    resources.is_some_and(|resources| resources.elements().next().is_some())
}

/// Whether a file can be parsed as a CIB and defines no resource, not even outside the `resources`
/// section.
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

/// Whether a CIB that is not validated defines resources only outside the `resources` section, as
/// after a mistyped section name. In a validated CIB, the schema reports that error instead.
fn has_misplaced_resources(cib: NodeRef<'_>) -> bool {
    let is_validated =
        cib.attr("validate-with").is_some_and(|schema| !schema.eq_ignore_ascii_case("none"));
    !is_validated && !has_resources(cib) && defines_resources(cib)
}

fn verify(document: &Document, signature: &[u8], calculated: &str) -> Result<(), UnusableFile> {
    if signature.is_empty() {
        return Err(UnusableFile::NoDigest);
    }
    // `cibadmin --md5-sum > cib.xml.sig` and editors add a newline.
    let signature = signature.trim_ascii();
    let matches_signature = |digest: &str| signature.eq_ignore_ascii_case(digest.as_bytes());
    let other = |escaping| digest::v1(document.root(), escaping);
    if matches_signature(calculated)
        || matches_signature(&other(Escaping::Legacy))
        || matches_signature(&other(Escaping::Current))
    {
        return Ok(());
    }
    let expected = String::from_utf8_lossy(signature).chars().take(40).collect();
    Err(UnusableFile::WrongDigest { expected, calculated: calculated.to_string() })
}

/// The digest that the Pacemaker release with this CIB's feature set would write.
fn digest_of(document: &Document) -> String {
    digest::v1(document.root(), escaping(document.root()))
}

/// How values are escaped for this CIB's digest. That changed with feature set 3.19.5 (Pacemaker
/// 2.1.8).
pub fn escaping(cib: NodeRef<'_>) -> Escaping {
    cib.attr("crm_feature_set").map(FeatureSet::parse).map_or(Escaping::Current, Escaping::of)
}

/// Decodes 32 hexadecimal digits.
pub(crate) fn unhex(digest: &str) -> Checksum {
    let mut bytes = [0; 16];
    for (byte, at) in bytes.iter_mut().zip((0..digest.len()).step_by(2)) {
        *byte =
            digest.get(at..at + 2).and_then(|two| u8::from_str_radix(two, 16).ok()).unwrap_or(0);
    }
    bytes
}

/// The content of `cib.xml` and `cib.xml.sig`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BaseText {
    /// The formatted XML.
    pub text: Vec<u8>,
    /// The digest, as 32 hexadecimal digits.
    pub digest: String,
    /// The CIB's version, in which `num_updates` is 0.
    pub version: Version,
    /// Whether the configuration is empty.
    pub is_empty: bool,
}

impl BaseText {
    /// Encodes the value for a flight recording.
    pub fn encode(&self) -> Vec<u8> {
        let Version([admin_epoch, epoch, num_updates]) = self.version;
        let mut w = Writer::new();
        w.blob(&self.text).text(&self.digest).u8(u8::from(self.is_empty));
        w.i32(admin_epoch).i32(epoch).i32(num_updates);
        w.finish()
    }

    /// Decodes a value from a flight recording.
    ///
    /// # Errors
    /// The data is truncated or malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut r = Reader::new(bytes);
        let text = r.blob(MAX_TEXT_BYTES, "a text")?.to_vec();
        let digest = r.text(64, "a digest")?.to_string();
        let is_empty = r.u8("the empty flag")? != 0;
        let mut number = || r.i32("a version number");
        let version = Version([number()?, number()?, number()?]);
        r.end()?;
        Ok(Self { text, digest, version, is_empty })
    }
}

/// Formats and digests a snapshot of the CIB, outside the event loop.
#[derive(Clone, Debug)]
pub struct BaseJob {
    cib: Document,
}

impl BaseJob {
    pub(crate) fn new(cib: &Document) -> Self {
        Self { cib: cib.snapshot() }
    }
}

impl PartialEq for BaseJob {
    fn eq(&self, other: &Self) -> bool {
        self.cib.same_as(&other.cib)
    }
}

impl Job for BaseJob {
    type Outcome = BaseText;

    fn kind(&self) -> &'static str {
        "cib-text"
    }

    fn run(&self, _: &Cancel<'_>) -> BaseText {
        base_text(&self.cib)
    }
}

/// Formats a CIB for `cib.xml`: without the status section, and with `num_updates="0"` [STO-10].
pub fn base_text(cib: &Document) -> BaseText {
    let file = stored_form(cib);
    let root = file.root();
    BaseText {
        text: root.to_text(Form::FORMATTED).into_bytes(),
        digest: digest_of(&file),
        version: Version::of(root),
        is_empty: is_empty(root),
    }
}

/// A whole CIB as a journal record stores it.
pub(crate) fn whole_text(cib: &Document) -> String {
    stored_form(cib).root().to_text(Form::UNFORMATTED)
}

fn stored_form(cib: &Document) -> Document {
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

/// Whether a CIB configures nothing. Two unrelated CIBs can then have the same digest.
pub fn is_empty(cib: NodeRef<'_>) -> bool {
    let Some(configuration) = cib.child("configuration") else { return true };
    configuration.elements().all(|section| section.elements().next().is_none())
}

/// Parses the empty CIB from the store's configuration.
pub(crate) fn parse_empty_cib(template: &str) -> Document {
    Document::parse(template.as_bytes())
        .or_else(|_| Document::new("cib"))
        .expect("a name without blanks")
}

/// Prepares a stored CIB for the daemon: it gets an empty status section and all three version
/// numbers, and names no DC. Returns the version attributes that were missing.
pub(crate) fn prepare_for_use(cib: &mut Document, keep_status: bool) -> Vec<&'static str> {
    if !keep_status {
        remove_status(cib);
    }
    if cib.root().child("status").is_none() {
        let root = cib.root().id();
        // This fails only for a CIB at the limit on distinct names, which its schema rejects
        // anyway.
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
