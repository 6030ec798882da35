//! The key that datagrams are protected with.

use std::fmt;

use services::cmap::Value;

use crate::parser::Document;
use crate::{Kind, Refused};

/// Shortest key, in bytes.
pub const MIN_LEN: usize = 128;
/// Longest key, in bytes.
pub const MAX_LEN: usize = 4096;
/// The file that holds the key unless another is named.
pub const DEFAULT_FILE: &str = "/etc/corosync/authkey";

/// Where the key is.
#[derive(Clone, PartialEq, Eq)]
pub enum KeySource {
    /// In this file.
    File(String),
    /// In the configuration itself.
    Inline(Vec<u8>),
}

/// Says where, never what.
impl fmt::Debug for KeySource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(name) => write!(f, "File({name:?})"),
            Self::Inline(key) => write!(f, "Inline({} bytes)", key.len()),
        }
    }
}

impl KeySource {
    /// `keyfile`, else `key`, else the default file.
    pub(crate) fn of(document: &Document) -> Result<Self, Refused> {
        let keys = &document.keys;
        if let Some(file) = keys.text("totem.keyfile") {
            return Ok(Self::File(file.to_owned()));
        }
        let Some(value) = keys.value("totem.key") else {
            return Ok(Self::File(DEFAULT_FILE.to_owned()));
        };
        let refuse = |reason: &str| Err(document.refuse(Kind::Plain, "totem.key", reason));
        // The reference counts the NUL at the end of the text.
        match value {
            Value::Text(text) if text.len() + 1 > MAX_LEN => refuse("key is too long"),
            Value::Text(text) if text.len() + 1 < MIN_LEN => refuse("key is too short"),
            Value::Text(_) => Ok(Self::Inline(value.to_bytes())),
            _ => refuse("can't load private key"),
        }
    }
}
