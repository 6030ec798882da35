//! The names of the files, all of which `pcs cluster destroy` removes (`cib.*`,
//! `cib-*`), as do crmsh's scripts (all of the directory).

/// The configuration.
pub const XML: &str = "cib.xml";
/// Its digest.
pub const SIG: &str = "cib.xml.sig";
/// The number of the next archive.
pub const LAST: &str = "cib.last";
/// Changes that `cib.xml` may not have yet.
pub const JOURNAL: &str = "cib.journal";
/// Which files the journal's changes go on from.
pub const NOTE: &str = "cib.journal.base";
/// What the reference calls a file that it has set aside, before six letters.
pub const ASIDE: &str = "cib.auto.";

pub(crate) const NEW_XML: &str = "cib.new";
pub(crate) const NEW_SIG: &str = "cib.new.sig";
pub(crate) const NEW_LAST: &str = "cib.last.new";
pub(crate) const NEW_JOURNAL: &str = "cib.journal.new";
pub(crate) const NEW_NOTE: &str = "cib.journal.base.new";
pub(crate) const OLD_XML: &str = "cib.old";
pub(crate) const OLD_SIG: &str = "cib.old.sig";

/// What only stands there while something is written.
pub(crate) const TEMPORARY: [&str; 7] =
    [NEW_XML, NEW_SIG, NEW_LAST, NEW_JOURNAL, NEW_NOTE, OLD_XML, OLD_SIG];

/// How many archives there are before the first is written over.
pub const SERIES_MAX: u32 = 100;

/// The archive of a number.
pub fn archive(number: u32) -> String {
    format!("cib-{number}.raw")
}

/// The digest beside a file.
pub fn signature(name: &str) -> String {
    format!("{name}.sig")
}

/// Whether the reference would try this file when `cib.xml` is of no use:
/// whatever begins with `cib-` and is no digest.
pub(crate) fn is_archive(name: &str) -> bool {
    name.starts_with("cib-") && !name.ends_with(".sig")
}
