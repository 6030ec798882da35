//! CPG group names.

use std::fmt;

use crate::{Layout, View};
use sansio::wire::Malformed;

const MAX_LEN: usize = 128;

/// A group's name, which may contain any bytes. Whether it includes a terminating NUL is up to the
/// client.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct GroupName(Vec<u8>);

impl GroupName {
    /// The size of a name in a structure: a padded length, and a field of 128 bytes.
    pub const ENCODED_LEN: usize = 8 + MAX_LEN;

    /// A name that includes its terminating NUL, as those of Pacemaker's daemons do. A longer text
    /// is truncated to fit.
    pub fn with_nul(text: &str) -> Self {
        Self(text.bytes().take(MAX_LEN - 1).chain([0]).collect())
    }

    /// Returns `None` if there are more than 128 bytes.
    pub fn new(bytes: &[u8]) -> Option<Self> {
        (bytes.len() <= MAX_LEN).then(|| Self(bytes.to_vec()))
    }

    pub fn bytes(&self) -> &[u8] {
        &self.0
    }

    pub fn read(view: &View<'_>, at: usize) -> Result<Self, Malformed> {
        let len = view.count(at, "a name's length")?;
        let value = view.raw(at + 8, MAX_LEN, "a name")?;
        let bytes = value.get(..len).ok_or(Malformed { at, wanted: "a name of at most 128 bytes" });
        Ok(Self(bytes?.to_vec()))
    }

    pub fn write(&self, layout: Layout, at: usize) -> Layout {
        layout.count(at, self.0.len()).raw(at + 8, &self.0)
    }
}

impl fmt::Display for GroupName {
    /// Escapes a backslash as `\\`, and bytes that are not printable ASCII as `\xNN`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for byte in &self.0 {
            match byte {
                b'\\' => f.write_str("\\\\")?,
                b' '..=b'~' => write!(f, "{}", char::from(*byte))?,
                _ => write!(f, "\\x{byte:02X}")?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_shown_without_control_characters() {
        let name = GroupName::new(b"a b\\\0\xff").expect("short");
        assert_eq!(name.to_string(), "a b\\\\\\x00\\xFF");
        assert_eq!(GroupName::new(&[b'x'; 129]), None);
    }
}
