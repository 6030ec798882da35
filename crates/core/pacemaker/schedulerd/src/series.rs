//! Saved inputs: three series of numbered files.

use ha_xml::NodeRef;
use pcmk_types::boolean::is_true;
use pcmk_types::options::{OptionSpec, cluster};
use pcmk_types::secret::is_secret;
use sansio::edge::FileStep;

use crate::FOLDER;

/// Modes of the files, as Debian's daemon makes them.
const MODE: u32 = 0o640;
/// Members of `haclient` cannot read such a file.
const CONFIDENTIAL_MODE: u32 = 0o600;
/// More digits than a number has; what is longer is no number.
const LAST_MAX: u64 = 64;

/// A series of saved inputs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Series {
    /// Something was wrong.
    Error,
    /// Something needs attention.
    Warning,
    /// Nothing was wrong.
    Input,
}

impl Series {
    /// All, in the order of their numbers.
    pub const ALL: [Self; 3] = [Self::Error, Self::Warning, Self::Input];

    /// Its place in tables.
    pub fn at(self) -> usize {
        self as usize
    }

    /// How its files' names begin.
    pub fn name(self) -> &'static str {
        match self {
            Self::Error => "pe-error",
            Self::Warning => "pe-warn",
            Self::Input => "pe-input",
        }
    }

    /// The cluster's option that limits it.
    pub fn option(self) -> &'static OptionSpec {
        match self {
            Self::Error => &cluster::PE_ERROR_SERIES_MAX,
            Self::Warning => &cluster::PE_WARN_SERIES_MAX,
            Self::Input => &cluster::PE_INPUT_SERIES_MAX,
        }
    }

    /// How many files are kept, given the option's value. -1 means no limit.
    pub(crate) fn max_files(self, configured: Option<&str>) -> i32 {
        i32::try_from(self.option().integer(configured).max(-1)).unwrap_or(i32::MAX)
    }

    /// How many files it has where the configuration does not say: below 0 any number.
    pub fn default_max(self) -> i32 {
        self.max_files(None)
    }

    /// The name of a file of it.
    pub fn file(self, number: u32) -> String {
        format!("{}-{number}.bz2", self.name())
    }

    /// The same with its folder.
    pub fn path(self, number: u32) -> String {
        format!("{FOLDER}/{}", self.file(number))
    }

    /// The file that holds its next number.
    fn last(self) -> String {
        format!("{}.last", self.name())
    }

    /// The number after this one, where so many files are kept.
    pub(crate) fn next(number: u32, max: i32) -> u32 {
        let next = number.checked_add(1).unwrap_or(0);
        match u32::try_from(max) {
            Ok(max) if next >= max => 0,
            _ => next,
        }
    }

    /// The steps that read its next number.
    pub(crate) fn read_next(self) -> FileStep {
        FileStep::Read { name: self.last(), max: LAST_MAX }
    }

    /// What the file with the next number says: 0 where it says nothing, as in the
    /// reference.
    pub(crate) fn parse_next(content: Option<&[u8]>) -> u32 {
        let text = content.and_then(|content| std::str::from_utf8(content).ok());
        let digits = text.map(str::trim_ascii_start).unwrap_or_default();
        let end = digits.find(|c: char| !c.is_ascii_digit()).unwrap_or(digits.len());
        digits[..end].parse().unwrap_or(0)
    }

    /// The steps that keep an input under its number, and note the next.
    pub(crate) fn keep(
        self,
        number: u32,
        next: u32,
        is_confidential: bool,
        bytes: Vec<u8>,
    ) -> Vec<FileStep> {
        let mode = if is_confidential { CONFIDENTIAL_MODE } else { MODE };
        vec![
            FileStep::Create { name: self.file(number), mode, bytes },
            FileStep::Create {
                name: self.last(),
                mode: MODE,
                bytes: next.to_string().into_bytes(),
            },
        ]
    }
}

/// [SCHEDD-11] Whether ACLs may deny a user what the input shows, now or once they are enabled.
pub(crate) fn is_confidential(cib: NodeRef<'_>) -> bool {
    cib.child("configuration").into_iter().flat_map(NodeRef::descendants).any(|pair| {
        let (name, Some(value)) = (pair.attr("name"), pair.attr("value")) else { return false };
        name == Some(cluster::ENABLE_ACL.name()) && is_true(value) || is_secret(name, value)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_input_with_acls_or_a_secret_is_confidential() {
        let is_so = |(name, value)| {
            let text = format!(
                "<cib><configuration><nvpair name='{name}' value='{value}'/></configuration></cib>"
            );
            is_confidential(ha_xml::Document::parse(text.as_bytes()).expect("XML").root())
        };
        let pairs = [("enable-acl", "on"), ("passwd", "x"), ("enable-acl", "false"), ("ip", "x")];
        assert_eq!(pairs.map(is_so), [true, true, false, false]);
    }

    #[test]
    fn numbers_begin_anew_at_the_limit() {
        assert_eq!(Series::next(0, -1), 1);
        assert_eq!(Series::next(1, 3), 2);
        assert_eq!(Series::next(2, 3), 0);
        assert_eq!(Series::next(9, 3), 0, "the limit has been lowered");
        assert_eq!(Series::next(u32::MAX, -1), 0);
        assert_eq!(Series::next(0, 1), 0);
    }

    #[test]
    fn a_file_that_says_nothing_is_0() {
        assert_eq!(Series::parse_next(Some(b"17")), 17);
        assert_eq!(Series::parse_next(Some(b" 17\n")), 17);
        for nothing in
            [None, Some(&b""[..]), Some(b"x"), Some(b"-1"), Some(b"99999999999"), Some(b"\xff")]
        {
            assert_eq!(Series::parse_next(nothing), 0);
        }
    }
}
