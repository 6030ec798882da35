//! The names of the files. They all match `cib.*` or `cib-*`, so `pcs cluster destroy` removes
//! them. crmsh removes everything in the directory.

/// The configuration.
pub const XML: &str = "cib.xml";
/// The digest of `cib.xml`.
pub const SIG: &str = "cib.xml.sig";
/// The number of the next archive.
pub const LAST: &str = "cib.last";
/// Changes that `cib.xml` may not have yet.
pub const JOURNAL: &str = "cib.journal";
/// The base entries, which identify the versions of `cib.xml` that the journal applies to.
pub const JOURNAL_BASE: &str = "cib.journal.base";
/// The prefix of a file that was set aside, as in Pacemaker. Six random characters follow.
pub const SET_ASIDE_PREFIX: &str = "cib.auto.";

pub(crate) const NEW_XML: &str = "cib.new";
pub(crate) const NEW_SIG: &str = "cib.new.sig";
pub(crate) const NEW_LAST: &str = "cib.last.new";
pub(crate) const NEW_JOURNAL: &str = "cib.journal.new";
pub(crate) const NEW_JOURNAL_BASE: &str = "cib.journal.base.new";
pub(crate) const OLD_XML: &str = "cib.old";
pub(crate) const OLD_SIG: &str = "cib.old.sig";

/// The files that exist only during a write.
pub(crate) const TEMPORARY: [&str; 7] =
    [NEW_XML, NEW_SIG, NEW_LAST, NEW_JOURNAL, NEW_JOURNAL_BASE, OLD_XML, OLD_SIG];

/// The number of archives, after which the first is overwritten.
pub const MAX_ARCHIVES: u32 = 100;

/// The name of the archive with this number.
pub fn archive(number: u32) -> String {
    format!("cib-{number}.raw")
}

/// The name of a file's digest.
pub fn signature(name: &str) -> String {
    format!("{name}.sig")
}

/// Whether Pacemaker would try this file if `cib.xml` is unusable.
pub(crate) fn is_archive(name: &str) -> bool {
    name.starts_with("cib-") && !name.ends_with(".sig")
}
