//! The error for a configuration that is refused.

use std::fmt;

/// The class of an error. It selects the exit status and the prefix of upstream's message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// A line cannot be parsed, or a value has the wrong type.
    Syntax,
    /// A value in the `logging` section is invalid.
    Logging,
    /// The `totem` section or the nodelist does not describe a working cluster.
    Totem,
    /// Like `Totem`, for the errors that upstream prints without a prefix.
    Unprefixed,
    /// Votequorum cannot start with the `quorum` section.
    Quorum,
    /// Upstream accepts the configuration, but Systole does not implement it.
    Unsupported,
}

/// Why a configuration is refused, and where.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigError {
    pub kind: ErrorKind,
    pub file: String,
    /// The line number, from 1, if one line is at fault.
    pub line: Option<u32>,
    /// The message, which is upstream's if upstream has the same check.
    pub reason: String,
    /// A likely cause that `reason` does not name, such as an invisible character.
    pub hint: Option<String>,
}

impl ConfigError {
    /// The message as upstream prints it. `Display` adds the location and the hint.
    pub fn upstream_text(&self) -> String {
        let Self { file, reason, .. } = self;
        match self.kind {
            ErrorKind::Syntax => {
                format!("parser error: {file}:{}: {reason}", self.line.unwrap_or(0))
            }
            ErrorKind::Logging => format!("parse error in config: {reason}."),
            ErrorKind::Totem => format!("parse error in config: {reason}"),
            ErrorKind::Unprefixed | ErrorKind::Quorum | ErrorKind::Unsupported => reason.clone(),
        }
    }

    /// The line that a running daemon logs when this error makes a reload fail.
    pub fn reload_text(&self) -> String {
        let prefix = match self.kind {
            ErrorKind::Syntax => "Unable to reload config file",
            _ => "Configuration is not valid",
        };
        format!("{prefix}: {self}")
    }

    /// The exit status of a daemon that cannot start because of this error.
    pub fn exit_code(&self) -> u8 {
        match self.kind {
            ErrorKind::Logging => 7,
            ErrorKind::Syntax
            | ErrorKind::Totem
            | ErrorKind::Unprefixed
            | ErrorKind::Unsupported => 8,
            ErrorKind::Quorum => 20,
        }
    }
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.upstream_text())?;
        match (self.kind, self.line) {
            (ErrorKind::Syntax, _) => {}
            (_, Some(line)) => write!(f, " ({}:{line})", self.file)?,
            (_, None) => write!(f, " ({})", self.file)?,
        }
        self.hint.as_ref().map_or(Ok(()), |hint| write!(f, "; {hint}"))
    }
}

impl std::error::Error for ConfigError {}
