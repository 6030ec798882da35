//! The regular expression matchers that daemons and their replays give to cores.
//!
//! Their results depend only on their arguments, so recordings do not store them.

use system_libs::regex::Regex;

/// Whether each of `names` matches an extended regular expression.
///
/// # Errors
/// What is wrong with the pattern, in the C library's words.
pub fn matching(pattern: &str, names: &[&str]) -> Result<Vec<bool>, String> {
    let pattern = Regex::new(pattern, false).map_err(|error| error.to_string())?;
    Ok(names.iter().map(|name| pattern.matches(name)).collect())
}

/// Whether `text` matches an extended regular expression. None: the pattern is invalid.
pub fn matches(pattern: &str, text: &str) -> Option<bool> {
    Some(Regex::new(pattern, false).ok()?.matches(text))
}
