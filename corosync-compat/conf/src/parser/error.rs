//! Why the parser refuses a line. The messages are upstream's, where upstream prints one.

use services::cmap::Status;

use crate::grammar::GrammarError;

#[derive(Debug, thiserror::Error)]
pub(super) enum SyntaxError {
    #[error(transparent)]
    Grammar(#[from] GrammarError),
    #[error("Can't store key \"{0}\" into icmap, returned error is {status}", status = Status::NameTooLong)]
    InvalidKey(String),
    #[error(
        "Value of key \"{key}\" is expected to be integer in range ({min}..{max}), \
         but \"{text}\" was given"
    )]
    InvalidInteger { key: String, min: i128, max: i128, text: String },
    /// Carries the message from the option table.
    #[error("{0}")]
    InvalidKeyword(&'static str),
    #[error("Only memberaddr is allowed in member section")]
    NotMemberaddr,
    #[error("No subsys key in logger_subsys directive")]
    MissingSubsys,
    #[error("No name key in logging_daemon directive")]
    MissingDaemonName,
    #[error("uidgid: Can't add subsection different than uidgid")]
    NotUidgidSection,
    #[error("uidgid: Only uid and gid are allowed items")]
    NotUidOrGid,
    /// `kind` is "user" or "group", here and in the next variant.
    #[error("{key} {name} is not a valid {kind} ID")]
    InvalidId { key: &'static str, name: String, kind: &'static str },
    #[error("The '{name}' {kind} is not found in {database}, please read the documentation.")]
    UnknownAccount { name: String, kind: &'static str, database: &'static str },
}

impl SyntaxError {
    /// Explains an error whose upstream message does not name the cause.
    pub(super) fn hint(&self) -> Option<&'static str> {
        matches!(self, Self::InvalidKey(_)).then_some(
            "a key must have 3 to 255 characters, and only letters, digits and . _ - / :",
        )
    }
}
