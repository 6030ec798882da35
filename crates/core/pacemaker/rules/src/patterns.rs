//! The interface to the regular expression matcher, which the io tier provides.

use std::fmt::Debug;
use std::ops::Range;

/// Byte ranges of a match: the whole match, then each group. A group that took no part in
/// the match is `None`.
pub type CaptureGroups = Vec<Option<Range<usize>>>;

/// Matches POSIX extended regular expressions, such as a constraint's `rsc-pattern`.
///
/// The result must depend on the arguments alone, so that cores stay deterministic.
pub trait RegexMatcher: Debug + Sync {
    /// Matches `pattern` against each name. An entry is `None` if that name does not match.
    ///
    /// # Errors
    /// If the pattern is invalid or exceeds a limit.
    fn captures(
        &self,
        pattern: &str,
        names: &[&str],
    ) -> Result<Vec<Option<CaptureGroups>>, PatternError>;
}

/// Why a regular expression cannot be used. Each message is a fragment that the caller embeds.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PatternError {
    /// The C library rejects the pattern. The text is that of `regerror`.
    #[error("{0}")]
    Syntax(String),
    #[error("contains a NUL byte")]
    Nul,
    #[error("longer than {limit} bytes")]
    TooLong { limit: usize },
    #[error("more than {limit} operators")]
    TooManyOperators { limit: usize },
    #[error("groups are nested more than {limit} deep")]
    TooDeep { limit: usize },
    #[error("repetitions expand to more than {limit} items")]
    ExpansionTooLarge { limit: usize },
    #[error(
        "more than {limit} anchors, or repetitions and alternatives of what may be empty, in sequence"
    )]
    TooAmbiguous { limit: usize },
    #[error("more than {limit} groups and optional items in sequence")]
    TooManyOptions { limit: usize },
    #[error("more than 1 back-reference, or one with more than {max_repetitions} repetitions")]
    BackReferenceTooCostly { max_repetitions: usize },
    /// The pattern has a back-reference, and one of the names is too long for that.
    #[error("a back-reference cannot be matched in more than {limit} bytes")]
    NameTooLong { limit: usize },
    /// The core was created without a matcher.
    #[error("this program has no regular expression matcher")]
    NoMatcher,
}
