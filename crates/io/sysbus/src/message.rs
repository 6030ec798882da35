//! The D-Bus wire format: encodes method calls, and decodes any message.
//!
//! A message has a fixed header of 16 bytes, an array of header fields, and a body whose types its
//! signature lists. Every value is aligned to its size from the start of the message. The lengths
//! and nesting of incoming data are checked before anything is stored. Source: the D-Bus
//! Specification, "Message Protocol".

/// The size limit of an incoming message. A list of ten thousand units needs a third of it.
pub(crate) const MAX_MESSAGE_BYTES: usize = 16 << 20;
/// The length of the fixed header, which ends with the length of the array of fields.
pub(crate) const HEADER_LEN: usize = 16;
/// The nesting limit of containers.
const MAX_DEPTH: u32 = 16;

const METHOD_CALL: u8 = 1;
const ERROR_REPLY: u8 = 3;
const NO_AUTO_START: u8 = 2;

mod field {
    pub(super) const PATH: u8 = 1;
    pub(super) const INTERFACE: u8 = 2;
    pub(super) const MEMBER: u8 = 3;
    pub(super) const ERROR_NAME: u8 = 4;
    pub(super) const REPLY_SERIAL: u8 = 5;
    pub(super) const DESTINATION: u8 = 6;
    pub(super) const SIGNATURE: u8 = 8;
}

/// Why a message cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DecodeError {
    #[error("unsupported protocol version")]
    UnsupportedVersion,
    #[error("size limit exceeded")]
    TooLarge,
    #[error("too short")]
    TooShort,
    #[error("length does not match the header")]
    LengthMismatch,
    #[error("unknown byte order")]
    UnknownByteOrder,
    #[error("length out of range")]
    LengthOutOfRange,
    #[error("truncated")]
    Truncated,
    #[error("string is not UTF-8")]
    InvalidUtf8,
    #[error("containers are nested too deeply")]
    TooDeep,
    #[error("variant has more than one type")]
    InvalidVariant,
    #[error("unknown type")]
    UnknownType,
    #[error("truncated array")]
    TruncatedArray,
    #[error("array exceeds its declared length")]
    ArrayOverrun,
    #[error("invalid signature")]
    InvalidSignature,
}

/// A method call. Only string arguments are supported.
#[derive(Clone, Debug)]
pub(crate) struct Call<'a> {
    pub(crate) destination: &'a str,
    pub(crate) path: &'a str,
    pub(crate) interface: &'a str,
    pub(crate) member: &'a str,
    pub(crate) args: &'a [&'a str],
}

impl Call<'_> {
    /// Encodes the call. `serial` must not be 0.
    pub(crate) fn encode(&self, serial: u32) -> Vec<u8> {
        let mut body = Encoder::default();
        for arg in self.args {
            body.text(arg);
        }
        let mut out = Encoder::default();
        out.bytes.extend([b'l', METHOD_CALL, NO_AUTO_START, 1]);
        out.u32(length(body.bytes.len()));
        out.u32(serial);
        out.u32(0); // The length of the fields, which is filled in below.
        let begin = out.bytes.len();
        out.field(field::PATH, "o", self.path);
        out.field(field::INTERFACE, "s", self.interface);
        out.field(field::MEMBER, "s", self.member);
        out.field(field::DESTINATION, "s", self.destination);
        if !self.args.is_empty() {
            out.field(field::SIGNATURE, "g", &"s".repeat(self.args.len()));
        }
        let fields = length(out.bytes.len() - begin);
        out.bytes[begin - 4..begin].copy_from_slice(&fields.to_le_bytes());
        out.align(8);
        out.bytes.extend(body.bytes);
        out.bytes
    }
}

fn length(len: usize) -> u32 {
    u32::try_from(len).unwrap_or(u32::MAX)
}

#[derive(Default)]
struct Encoder {
    bytes: Vec<u8>,
}

impl Encoder {
    fn align(&mut self, to: usize) {
        self.bytes.resize(self.bytes.len().next_multiple_of(to), 0);
    }

    fn u32(&mut self, number: u32) {
        self.align(4);
        self.bytes.extend(number.to_le_bytes());
    }

    fn text(&mut self, text: &str) {
        self.u32(length(text.len()));
        self.bytes.extend(text.as_bytes());
        self.bytes.push(0);
    }

    fn signature(&mut self, text: &str) {
        self.bytes.push(u8::try_from(text.len()).unwrap_or(u8::MAX));
        self.bytes.extend(text.as_bytes());
        self.bytes.push(0);
    }

    fn field(&mut self, code: u8, kind: &str, value: &str) {
        self.align(8);
        self.bytes.push(code);
        self.signature(kind);
        if kind == "g" { self.signature(value) } else { self.text(value) }
    }
}

/// A decoded value. Only the distinctions that the callers need are kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Value {
    /// Any fixed-size type: an integer, a boolean, a descriptor index or the bits of a double.
    Number(u64),
    /// A string, an object path or a signature.
    Text(String),
    /// An array, a structure or a dictionary entry.
    List(Vec<Value>),
    Variant(Box<Value>),
}

impl Value {
    /// The string, looking through variants.
    pub(crate) fn text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            Self::Variant(inner) => inner.text(),
            Self::Number(_) | Self::List(_) => None,
        }
    }

    /// The number, looking through variants.
    pub(crate) fn number(&self) -> Option<u64> {
        match self {
            Self::Number(number) => Some(*number),
            Self::Variant(inner) => inner.number(),
            Self::Text(_) | Self::List(_) => None,
        }
    }

    /// The elements of a container, looking through variants.
    pub(crate) fn list(&self) -> &[Value] {
        match self {
            Self::List(list) => list,
            Self::Variant(inner) => inner.list(),
            Self::Text(_) | Self::Number(_) => &[],
        }
    }
}

/// An incoming message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Message {
    /// The serial of the call that this message replies to.
    pub(crate) reply_serial: Option<u32>,
    /// The error name, if this is an error reply.
    pub(crate) error: Option<String>,
    pub(crate) body: Vec<Value>,
}

/// The total length of the message that starts with this header.
pub(crate) fn message_len(header: &[u8; HEADER_LEN]) -> Result<usize, DecodeError> {
    let order = ByteOrder::from_marker(header[0])?;
    if header[3] != 1 {
        return Err(DecodeError::UnsupportedVersion);
    }
    let number =
        |at: usize| order.u32([header[at], header[at + 1], header[at + 2], header[at + 3]]);
    let (body, fields) = (number(4) as usize, number(12) as usize);
    if body > MAX_MESSAGE_BYTES || fields > MAX_MESSAGE_BYTES {
        return Err(DecodeError::TooLarge);
    }
    let whole = (HEADER_LEN + fields).next_multiple_of(8) + body;
    if whole > MAX_MESSAGE_BYTES { Err(DecodeError::TooLarge) } else { Ok(whole) }
}

impl Message {
    /// Decodes a complete message.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let header = bytes.first_chunk::<HEADER_LEN>().ok_or(DecodeError::TooShort)?;
        if message_len(header)? != bytes.len() {
            return Err(DecodeError::LengthMismatch);
        }
        let is_error = header[1] == ERROR_REPLY;
        let mut cursor = Decoder { bytes, at: 12, order: ByteOrder::from_marker(header[0])? };
        let fields = cursor.values("a(yv)", 0)?;
        let field = |code: u8| {
            let all = fields.first().map_or(&[][..], Value::list).iter();
            let mut found = all.filter_map(|field| match field.list() {
                [number, value] if number.number() == Some(code.into()) => Some(value),
                _ => None,
            });
            found.next()
        };
        cursor.align(8)?;
        let signature = field(field::SIGNATURE).and_then(Value::text).unwrap_or_default();
        let body = cursor.values(signature, 0)?;
        let reply_serial = field(field::REPLY_SERIAL).and_then(Value::number);
        let name = field(field::ERROR_NAME).and_then(Value::text).unwrap_or("an error");
        Ok(Self {
            reply_serial: reply_serial.and_then(|number| u32::try_from(number).ok()),
            error: is_error.then(|| name.to_owned()),
            body,
        })
    }
}

#[derive(Clone, Copy)]
enum ByteOrder {
    Little,
    Big,
}

impl ByteOrder {
    fn from_marker(byte: u8) -> Result<Self, DecodeError> {
        match byte {
            b'l' => Ok(Self::Little),
            b'B' => Ok(Self::Big),
            _ => Err(DecodeError::UnknownByteOrder),
        }
    }

    fn u32(self, bytes: [u8; 4]) -> u32 {
        match self {
            Self::Little => u32::from_le_bytes(bytes),
            Self::Big => u32::from_be_bytes(bytes),
        }
    }
}

struct Decoder<'a> {
    bytes: &'a [u8],
    at: usize,
    order: ByteOrder,
}

impl Decoder<'_> {
    fn take(&mut self, len: usize) -> Result<&[u8], DecodeError> {
        let end = self.at.checked_add(len).ok_or(DecodeError::LengthOutOfRange)?;
        let taken = self.bytes.get(self.at..end).ok_or(DecodeError::Truncated)?;
        self.at = end;
        Ok(taken)
    }

    fn align(&mut self, to: usize) -> Result<(), DecodeError> {
        let gap = self.at.next_multiple_of(to) - self.at;
        self.take(gap).map(drop)
    }

    /// An unsigned integer of `len` bytes.
    fn number(&mut self, len: usize) -> Result<u64, DecodeError> {
        self.align(len)?;
        let order = self.order;
        let raw = self.take(len)?;
        let fold = |number: u64, byte: &u8| number << 8 | u64::from(*byte);
        Ok(match order {
            ByteOrder::Little => raw.iter().rev().fold(0, fold),
            ByteOrder::Big => raw.iter().fold(0, fold),
        })
    }

    fn text(&mut self, len: usize) -> Result<String, DecodeError> {
        let text = self.take(len)?;
        let text = std::str::from_utf8(text).map_err(|_| DecodeError::InvalidUtf8)?;
        let text = text.to_owned();
        self.take(1)?;
        Ok(text)
    }

    /// Decodes one value for each complete type of a signature.
    fn values(&mut self, signature: &str, depth: u32) -> Result<Vec<Value>, DecodeError> {
        let mut rest = signature;
        let mut values = Vec::new();
        while !rest.is_empty() {
            let (first, others) = split_signature(rest)?;
            values.push(self.value(first, depth)?);
            rest = others;
        }
        Ok(values)
    }

    /// Decodes one value of a complete type.
    fn value(&mut self, kind: &str, depth: u32) -> Result<Value, DecodeError> {
        if depth > MAX_DEPTH {
            return Err(DecodeError::TooDeep);
        }
        let inner = kind.get(1..kind.len().saturating_sub(1)).unwrap_or_default();
        Ok(match kind.as_bytes().first() {
            Some(b'y') => Value::Number(self.number(1)?),
            Some(b'n' | b'q') => Value::Number(self.number(2)?),
            Some(b'b' | b'i' | b'u' | b'h') => Value::Number(self.number(4)?),
            Some(b'x' | b't' | b'd') => Value::Number(self.number(8)?),
            Some(b's' | b'o') => {
                let len = self.number(4)?;
                Value::Text(self.text(usize::try_from(len).unwrap_or(usize::MAX))?)
            }
            Some(b'g') => {
                let len = self.number(1)?;
                Value::Text(self.text(usize::try_from(len).unwrap_or(usize::MAX))?)
            }
            Some(b'v') => {
                let len = self.number(1)?;
                let signature = self.text(usize::try_from(len).unwrap_or(usize::MAX))?;
                let (first, others) = split_signature(&signature)?;
                if !others.is_empty() {
                    return Err(DecodeError::InvalidVariant);
                }
                Value::Variant(Box::new(self.value(first, depth + 1)?))
            }
            // An empty structure occupies no bytes, so an array of them would never end.
            Some(b'(' | b'{') if inner.is_empty() => return Err(DecodeError::InvalidSignature),
            Some(b'(' | b'{') => {
                self.align(8)?;
                Value::List(self.values(inner, depth + 1)?)
            }
            Some(b'a') => self.array(&kind[1..], depth + 1)?,
            _ => return Err(DecodeError::UnknownType),
        })
    }

    fn array(&mut self, element_type: &str, depth: u32) -> Result<Value, DecodeError> {
        let len = usize::try_from(self.number(4)?).unwrap_or(usize::MAX);
        self.align(alignment(element_type))?;
        let end = self.at.checked_add(len).filter(|end| *end <= self.bytes.len());
        let end = end.ok_or(DecodeError::TruncatedArray)?;
        let mut list = Vec::new();
        while self.at < end {
            list.push(self.value(element_type, depth)?);
        }
        if self.at == end { Ok(Value::List(list)) } else { Err(DecodeError::ArrayOverrun) }
    }
}

fn alignment(kind: &str) -> usize {
    match kind.as_bytes().first() {
        Some(b'n' | b'q') => 2,
        Some(b'b' | b'i' | b'u' | b'h' | b's' | b'o' | b'a') => 4,
        Some(b'x' | b't' | b'd' | b'(' | b'{') => 8,
        _ => 1,
    }
}

/// Splits a signature after its first complete type.
fn split_signature(signature: &str) -> Result<(&str, &str), DecodeError> {
    let broken = DecodeError::InvalidSignature;
    let bytes = signature.as_bytes();
    let arrays = bytes.iter().take_while(|byte| **byte == b'a').count();
    let mut open = 0_usize;
    for (at, byte) in bytes.iter().enumerate().skip(arrays) {
        match byte {
            b'(' | b'{' => open += 1,
            b')' | b'}' => open = open.checked_sub(1).ok_or(broken)?,
            byte if !byte.is_ascii_alphabetic() => return Err(broken),
            _ => {}
        }
        if open == 0 {
            return Ok(signature.split_at(at + 1));
        }
    }
    Err(broken)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A reply in systemd's form: a variant that holds a structure.
    fn reply() -> Vec<u8> {
        let mut out = Encoder::default();
        out.bytes.extend([b'l', 2, 1, 1]);
        let mut body = Encoder::default();
        body.signature("(su)");
        body.align(8);
        body.text("active");
        body.u32(7);
        out.u32(length(body.bytes.len()));
        out.u32(99);
        out.u32(0);
        out.bytes.extend([field::REPLY_SERIAL, 1, b'u', 0]);
        out.u32(3);
        out.field(field::SIGNATURE, "g", "v");
        let fields = length(out.bytes.len() - HEADER_LEN);
        out.bytes[12..16].copy_from_slice(&fields.to_le_bytes());
        out.align(8);
        out.bytes.extend(body.bytes);
        out.bytes
    }

    #[test]
    fn replies_are_read() {
        let message = Message::decode(&reply()).expect("a message");
        assert_eq!((message.reply_serial, message.error), (Some(3), None));
        let [Value::Variant(inner)] = &message.body[..] else { panic!("one variant") };
        assert_eq!(inner.list()[0].text(), Some("active"));
        assert_eq!(inner.list()[1].number(), Some(7));
    }

    #[test]
    fn calls_are_messages_of_the_length_that_they_say() {
        let call = Call {
            destination: "org.freedesktop.systemd1",
            path: "/org/freedesktop/systemd1",
            interface: "org.freedesktop.systemd1.Manager",
            member: "StartUnit",
            args: &["x.service", "replace"],
        };
        let bytes = call.encode(5);
        let message = Message::decode(&bytes).expect("a message");
        let texts: Vec<_> = message.body.iter().filter_map(Value::text).collect();
        assert_eq!(texts, ["x.service", "replace"]);
        let none = Call { args: &[], ..call }.encode(6);
        assert_eq!(Message::decode(&none).map(|message| message.body), Ok(Vec::new()));
    }

    #[test]
    fn signatures_are_split_into_types() {
        assert_eq!(split_signature("sa(ss)u"), Ok(("s", "a(ss)u")));
        assert_eq!(split_signature("a(ss)u"), Ok(("a(ss)", "u")));
        assert_eq!(split_signature("aa{sv}"), Ok(("aa{sv}", "")));
        for broken in ["a", "(s", "}", "a(", ")", "1"] {
            assert!(split_signature(broken).is_err(), "{broken}");
        }
    }

    #[test]
    fn empty_structures_are_rejected() {
        let bytes = [1, 0, 0, 0, 0, 0, 0, 0, 0];
        for signature in ["()", "a()", "a{}", "a(())"] {
            let mut decoder = Decoder { bytes: &bytes, at: 0, order: ByteOrder::Little };
            assert_eq!(decoder.values(signature, 0), Err(DecodeError::InvalidSignature));
        }
    }

    #[test]
    fn hostile_bytes_are_refused_without_panic_or_much_memory() {
        let good = reply();
        for cut in 0..good.len() {
            assert!(Message::decode(&good[..cut]).is_err(), "{cut}");
        }
        let mut state = 0x9e37_79b9_7f4a_7c15_u64;
        for _ in 0..20_000 {
            let mut bytes = good.clone();
            for _ in 0..3 {
                state ^= state << 13;
                state ^= state >> 7;
                state ^= state << 17;
                let at = usize::try_from(state % good.len() as u64).unwrap_or(0);
                bytes[at] = state.to_le_bytes()[5];
            }
            let _ = Message::decode(&bytes);
        }
        let deep = Decoder { bytes: &[1; 4096], at: 0, order: ByteOrder::Little }
            .value(&"a".repeat(300), 0);
        assert!(deep.is_err());
        let mut huge = [0; HEADER_LEN];
        huge[..4].copy_from_slice(b"l\x02\x00\x01");
        huge[4..8].fill(0xff);
        assert!(message_len(&huge).is_err());
    }
}
