//! Saved inputs: three series of numbered files.

use ha_xml::NodeRef;
use pcmk_types::boolean::is_true;
use pcmk_types::options::{OptionSpec, cluster};
use pcmk_types::secret::is_secret;
use sansio::edge::FileStep;

use crate::INPUT_DIR;

/// The mode of the files, as Debian's daemon creates them.
const MODE: u32 = 0o640;
/// The mode of a confidential input, which members of `haclient` cannot read.
const CONFIDENTIAL_MODE: u32 = 0o600;
/// The size limit for reading `SERIES.last`, which is ample for any number.
const MAX_LAST_FILE_BYTES: u64 = 64;

/// A series of saved inputs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Series {
    /// The scheduler reported errors.
    Error,
    /// The scheduler reported only warnings.
    Warning,
    /// The scheduler reported neither.
    Input,
}

impl Series {
    /// All series, in the order of [`Series::index`].
    pub const ALL: [Self; 3] = [Self::Error, Self::Warning, Self::Input];

    /// The position in [`Series::ALL`], and in other arrays with an entry for each series.
    pub fn index(self) -> usize {
        self as usize
    }

    /// The prefix of the file names.
    pub fn name(self) -> &'static str {
        match self {
            Self::Error => "pe-error",
            Self::Warning => "pe-warn",
            Self::Input => "pe-input",
        }
    }

    /// The cluster option that limits the number of files.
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

    /// The default limit on the number of files. A negative value means no limit.
    pub fn default_max(self) -> i32 {
        self.max_files(None)
    }

    pub fn file_name(self, number: u32) -> String {
        format!("{}-{number}.bz2", self.name())
    }

    pub fn path(self, number: u32) -> String {
        format!("{INPUT_DIR}/{}", self.file_name(number))
    }

    /// The name of the file that holds the next number.
    fn last_file_name(self) -> String {
        format!("{}.last", self.name())
    }

    /// The number that follows `number` in a series of `max` files.
    pub(crate) fn next_number(number: u32, max: i32) -> u32 {
        let next = number.checked_add(1).unwrap_or(0);
        match u32::try_from(max) {
            Ok(max) if next >= max => 0,
            _ => next,
        }
    }

    /// The file step that reads `SERIES.last`.
    pub(crate) fn read_next(self) -> FileStep {
        FileStep::Read { name: self.last_file_name(), max: MAX_LAST_FILE_BYTES }
    }

    /// Parses `SERIES.last`. As upstream, a missing or invalid file gives 0.
    pub(crate) fn parse_next(content: Option<&[u8]>) -> u32 {
        let text = content.and_then(|content| std::str::from_utf8(content).ok());
        let digits = text.map(str::trim_ascii_start).unwrap_or_default();
        let end = digits.find(|c: char| !c.is_ascii_digit()).unwrap_or(digits.len());
        digits[..end].parse().unwrap_or(0)
    }

    /// The file steps that write an input under `number`, and then `next` to `SERIES.last`.
    pub(crate) fn write_steps(
        self,
        number: u32,
        next: u32,
        is_confidential: bool,
        bytes: Vec<u8>,
    ) -> Vec<FileStep> {
        let mode = if is_confidential { CONFIDENTIAL_MODE } else { MODE };
        vec![
            FileStep::Create { name: self.file_name(number), mode, bytes },
            FileStep::Create {
                name: self.last_file_name(),
                mode: MODE,
                bytes: next.to_string().into_bytes(),
            },
        ]
    }
}

/// [SCHEDD-11] Whether an input must be hidden from members of `haclient`: it has ACLs enabled, or
/// contains a secret that ACLs could hide once they are enabled.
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
        let check = |(name, value)| {
            let text = format!(
                "<cib><configuration><nvpair name='{name}' value='{value}'/></configuration></cib>"
            );
            is_confidential(ha_xml::Document::parse(text.as_bytes()).expect("XML").root())
        };
        let pairs = [("enable-acl", "on"), ("passwd", "x"), ("enable-acl", "false"), ("ip", "x")];
        assert_eq!(pairs.map(check), [true, true, false, false]);
    }

    #[test]
    fn numbers_wrap_at_the_limit() {
        assert_eq!(Series::next_number(0, -1), 1);
        assert_eq!(Series::next_number(1, 3), 2);
        assert_eq!(Series::next_number(2, 3), 0);
        assert_eq!(Series::next_number(9, 3), 0, "the limit has been lowered");
        assert_eq!(Series::next_number(u32::MAX, -1), 0);
        assert_eq!(Series::next_number(0, 1), 0);
    }

    #[test]
    fn a_missing_or_invalid_last_file_gives_0() {
        assert_eq!(Series::parse_next(Some(b"17")), 17);
        assert_eq!(Series::parse_next(Some(b" 17\n")), 17);
        for nothing in
            [None, Some(&b""[..]), Some(b"x"), Some(b"-1"), Some(b"99999999999"), Some(b"\xff")]
        {
            assert_eq!(Series::parse_next(nothing), 0);
        }
    }
}
