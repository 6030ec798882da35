//! The typed values of cmap keys.

use std::fmt;

use crate::until_nul;

/// The longest value in bytes, not counting a string's NUL.
pub const MAX_VALUE_LEN: usize = 16 * 1024;

/// A value's type, with its number on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Type {
    I8 = 1,
    U8 = 2,
    I16 = 3,
    U16 = 4,
    I32 = 5,
    U32 = 6,
    I64 = 7,
    U64 = 8,
    Float = 9,
    Double = 10,
    /// A string.
    Text = 11,
    Binary = 12,
}

impl Type {
    /// All types, in the order of their numbers.
    pub const ALL: [Self; 12] = [
        Self::I8,
        Self::U8,
        Self::I16,
        Self::U16,
        Self::I32,
        Self::U32,
        Self::I64,
        Self::U64,
        Self::Float,
        Self::Double,
        Self::Text,
        Self::Binary,
    ];

    pub fn from_number(number: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|t| *t as u8 == number)
    }

    /// The size of a value in bytes, or `None` if it varies.
    pub fn fixed_len(self) -> Option<usize> {
        match self {
            Self::I8 | Self::U8 => Some(1),
            Self::I16 | Self::U16 => Some(2),
            Self::I32 | Self::U32 | Self::Float => Some(4),
            Self::I64 | Self::U64 | Self::Double => Some(8),
            Self::Text | Self::Binary => None,
        }
    }

    /// The short name that `corosync-cmapctl` prints.
    pub fn short_name(self) -> &'static str {
        match self {
            Self::I8 => "i8",
            Self::U8 => "u8",
            Self::I16 => "i16",
            Self::U16 => "u16",
            Self::I32 => "i32",
            Self::U32 => "u32",
            Self::I64 => "i64",
            Self::U64 => "u64",
            Self::Float => "flt",
            Self::Double => "dbl",
            Self::Text => "str",
            Self::Binary => "bin",
        }
    }
}

/// A key's value. Values are equal if their types and bytes are, even for floating-point numbers,
/// because that decides whether setting a key is a change [CMAP-4].
#[derive(Clone)]
pub enum Value {
    I8(i8),
    U8(u8),
    I16(i16),
    U16(u16),
    I32(i32),
    U32(u32),
    I64(i64),
    U64(u64),
    Float(f32),
    Double(f64),
    /// A string without its NUL. It is usually UTF-8, but that is not checked.
    Text(Vec<u8>),
    Binary(Vec<u8>),
}

impl Value {
    /// A string value. It ends at the first NUL.
    pub fn text(text: impl AsRef<[u8]>) -> Self {
        Self::Text(until_nul(text.as_ref()).to_vec())
    }

    pub fn value_type(&self) -> Type {
        match self {
            Self::I8(_) => Type::I8,
            Self::U8(_) => Type::U8,
            Self::I16(_) => Type::I16,
            Self::U16(_) => Type::U16,
            Self::I32(_) => Type::I32,
            Self::U32(_) => Type::U32,
            Self::I64(_) => Type::I64,
            Self::U64(_) => Type::U64,
            Self::Float(_) => Type::Float,
            Self::Double(_) => Type::Double,
            Self::Text(_) => Type::Text,
            Self::Binary(_) => Type::Binary,
        }
    }

    /// The value as the daemon sends it. A string includes its NUL.
    pub fn to_bytes(&self) -> Vec<u8> {
        match self {
            Self::I8(v) => v.to_le_bytes().to_vec(),
            Self::U8(v) => vec![*v],
            Self::I16(v) => v.to_le_bytes().to_vec(),
            Self::U16(v) => v.to_le_bytes().to_vec(),
            Self::I32(v) => v.to_le_bytes().to_vec(),
            Self::U32(v) => v.to_le_bytes().to_vec(),
            Self::I64(v) => v.to_le_bytes().to_vec(),
            Self::U64(v) => v.to_le_bytes().to_vec(),
            Self::Float(v) => v.to_le_bytes().to_vec(),
            Self::Double(v) => v.to_le_bytes().to_vec(),
            Self::Text(v) => [v.as_slice(), &[0]].concat(),
            Self::Binary(v) => v.clone(),
        }
    }

    /// The length of [`Value::to_bytes`].
    pub fn wire_len(&self) -> usize {
        match self {
            Self::Text(v) => v.len() + 1,
            Self::Binary(v) => v.len(),
            other => other.value_type().fixed_len().unwrap_or(0),
        }
    }

    /// [CMAP-2] Decodes the value of a set request, in which the client declared the length `len`.
    /// Returns `None` if the length or the bytes do not fit the type.
    pub fn from_client(value_type: Type, len: u64, sent: &[u8]) -> Option<Self> {
        let len = usize::try_from(len).ok().filter(|len| *len <= MAX_VALUE_LEN)?;
        if value_type == Type::Text {
            let text = until_nul(sent);
            // The declared length may omit the NUL or even the end of the string, but must not
            // extend beyond the NUL.
            return (len <= text.len() + 1)
                .then(|| Self::Text(text[..len.min(text.len())].to_vec()));
        }
        Self::from_bytes(value_type, sent.get(..len)?)
    }

    /// Decodes a value that the daemon has sent. Any bytes after a number are ignored.
    pub fn from_daemon(value_type: Type, bytes: &[u8]) -> Option<Self> {
        let len = value_type.fixed_len().unwrap_or(bytes.len());
        Self::from_bytes(value_type, bytes.get(..len)?)
    }

    /// The inverse of [`Value::to_bytes`]. A number must have its exact size.
    pub fn from_bytes(value_type: Type, bytes: &[u8]) -> Option<Self> {
        Some(match value_type {
            Type::I8 => Self::I8(i8::from_le_bytes(bytes.try_into().ok()?)),
            Type::U8 => Self::U8(u8::from_le_bytes(bytes.try_into().ok()?)),
            Type::I16 => Self::I16(i16::from_le_bytes(bytes.try_into().ok()?)),
            Type::U16 => Self::U16(u16::from_le_bytes(bytes.try_into().ok()?)),
            Type::I32 => Self::I32(i32::from_le_bytes(bytes.try_into().ok()?)),
            Type::U32 => Self::U32(u32::from_le_bytes(bytes.try_into().ok()?)),
            Type::I64 => Self::I64(i64::from_le_bytes(bytes.try_into().ok()?)),
            Type::U64 => Self::U64(u64::from_le_bytes(bytes.try_into().ok()?)),
            Type::Float => Self::Float(f32::from_le_bytes(bytes.try_into().ok()?)),
            Type::Double => Self::Double(f64::from_le_bytes(bytes.try_into().ok()?)),
            Type::Text => Self::text(bytes),
            Type::Binary => Self::Binary(bytes.to_vec()),
        })
    }

    /// The string, if this is one and it is UTF-8.
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Self::Text(bytes) => std::str::from_utf8(bytes).ok(),
            _ => None,
        }
    }

    pub fn as_u8(&self) -> Option<u8> {
        if let Self::U8(v) = self { Some(*v) } else { None }
    }

    pub fn as_u16(&self) -> Option<u16> {
        if let Self::U16(v) = self { Some(*v) } else { None }
    }

    pub fn as_u32(&self) -> Option<u32> {
        if let Self::U32(v) = self { Some(*v) } else { None }
    }

    pub fn as_u64(&self) -> Option<u64> {
        if let Self::U64(v) = self { Some(*v) } else { None }
    }

    /// Returns the value plus `step`, wrapping around in its type, or `None` if it is not an
    /// integer.
    pub fn adjusted(&self, step: i32) -> Option<Self> {
        let wide = i64::from(step).to_le_bytes();
        Some(match self {
            Self::I8(v) => Self::I8(v.wrapping_add(i8::from_le_bytes([wide[0]]))),
            Self::U8(v) => Self::U8(v.wrapping_add(wide[0])),
            Self::I16(v) => Self::I16(v.wrapping_add(i16::from_le_bytes([wide[0], wide[1]]))),
            Self::U16(v) => Self::U16(v.wrapping_add(u16::from_le_bytes([wide[0], wide[1]]))),
            Self::I32(v) => Self::I32(v.wrapping_add(step)),
            Self::U32(v) => Self::U32(v.wrapping_add_signed(step)),
            Self::I64(v) => Self::I64(v.wrapping_add(i64::from(step))),
            Self::U64(v) => Self::U64(v.wrapping_add_signed(i64::from(step))),
            Self::Float(_) | Self::Double(_) | Self::Text(_) | Self::Binary(_) => return None,
        })
    }
}

impl PartialEq for Value {
    fn eq(&self, other: &Self) -> bool {
        self.value_type() == other.value_type() && self.to_bytes() == other.to_bytes()
    }
}

impl Eq for Value {}

/// Uses the format of `corosync-cmapctl`: `(type) = value`.
impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "({}) = {self}", self.value_type().short_name())
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::I8(v) => write!(f, "{v}"),
            Self::U8(v) => write!(f, "{v}"),
            Self::I16(v) => write!(f, "{v}"),
            Self::U16(v) => write!(f, "{v}"),
            Self::I32(v) => write!(f, "{v}"),
            Self::U32(v) => write!(f, "{v}"),
            Self::I64(v) => write!(f, "{v}"),
            Self::U64(v) => write!(f, "{v}"),
            Self::Float(v) => write!(f, "{v:.6}"),
            Self::Double(v) => write!(f, "{v:.6}"),
            Self::Text(v) => f.write_str(&String::from_utf8_lossy(v)),
            Self::Binary(v) if v.is_empty() => f.write_str("*empty*"),
            Self::Binary(_) => f.write_str("*binary*"),
        }
    }
}

#[cfg(test)]
mod tests;
