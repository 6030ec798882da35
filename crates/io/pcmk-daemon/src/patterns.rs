//! The regular expression matchers that daemons and their replays give to cores.
//!
//! Their results depend only on their arguments, so recordings do not store them.

use rules::PatternError;
use system_libs::regex::Regex;

/// Whether each of `names` matches an extended regular expression.
///
/// # Errors
/// The pattern is invalid.
pub fn match_each(pattern: &str, names: &[&str]) -> Result<Vec<bool>, PatternError> {
    let pattern = Regex::new(pattern, false)?;
    Ok(names.iter().map(|name| pattern.matches(name)).collect())
}

/// Whether `text` matches an extended regular expression, or `None` if the pattern is invalid.
pub fn matches(pattern: &str, text: &str) -> Option<bool> {
    Some(Regex::new(pattern, false).ok()?.matches(text))
}
