//! Validates the `--pattern` of a command that changes node attributes.

use system_libs::regex::Regex;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PatternError {
    /// An unset shell variable is the likely cause.
    #[error("Error: an empty --pattern would match every attribute. If that is intended, use '.'")]
    Empty,
    #[error("Error: --pattern '{0}' is not a valid extended regular expression")]
    Invalid(String),
}

pub(crate) fn validate(pattern: &str) -> Result<(), PatternError> {
    if pattern.is_empty() {
        return Err(PatternError::Empty);
    }
    Regex::new(pattern, false).map(drop).map_err(|_| PatternError::Invalid(pattern.to_owned()))
}
