//! The interface to the regular expression matcher, which the io tier provides.

use std::fmt::Debug;
use std::ops::Range;

/// Byte ranges of a match: the whole match, then each group. A group that took no part in
/// the match is `None`.
pub type Groups = Vec<Option<Range<usize>>>;

/// Matches POSIX extended regular expressions, such as a constraint's `rsc-pattern`.
///
/// The result must depend on the arguments alone, so that cores stay deterministic.
pub trait Patterns: Debug + Sync {
    /// Matches `pattern` against each name. An entry is `None` if that name does not match.
    ///
    /// # Errors
    /// Why the pattern is invalid, or the limit that it exceeds.
    fn captures(&self, pattern: &str, names: &[&str]) -> Result<Vec<Option<Groups>>, String>;
}
