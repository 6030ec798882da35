//! Where to find the key that protects the cluster's datagrams.

use std::fmt;

use services::cmap::Value;

use crate::document::Document;
use crate::error::{ConfigError, ErrorKind};

/// The minimum length of a key, in bytes.
pub const MIN_LEN: usize = 128;
/// The maximum length of a key, in bytes.
pub const MAX_LEN: usize = 4096;
/// The key file that is used unless `keyfile` or `key` is set.
pub const DEFAULT_FILE: &str = "/etc/corosync/authkey";

#[derive(Clone, PartialEq, Eq)]
pub enum KeySource {
    File(String),
    /// The value of `totem.key`.
    Inline(Vec<u8>),
}

/// Hides the key itself.
impl fmt::Debug for KeySource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(name) => write!(f, "File({name:?})"),
            Self::Inline(key) => write!(f, "Inline({} bytes)", key.len()),
        }
    }
}

impl KeySource {
    /// Determines where the key comes from. `keyfile` takes precedence over `key`.
    pub(crate) fn of(document: &Document) -> Result<Self, ConfigError> {
        let keys = &document.keys;
        if let Some(file) = keys.text("totem.keyfile") {
            return Ok(Self::File(file.to_owned()));
        }
        let Some(value) = keys.value("totem.key") else {
            return Ok(Self::File(DEFAULT_FILE.to_owned()));
        };
        let refuse =
            |reason: &str| Err(document.error_at(ErrorKind::Unprefixed, "totem.key", reason));
        // Upstream counts the terminating NUL as part of the key.
        match value {
            Value::Text(text) if text.len() + 1 > MAX_LEN => refuse("key is too long"),
            Value::Text(text) if text.len() + 1 < MIN_LEN => refuse("key is too short"),
            Value::Text(_) => Ok(Self::Inline(value.to_bytes())),
            _ => refuse("can't load private key"),
        }
    }
}
