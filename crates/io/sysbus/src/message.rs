//! Messages of D-Bus: method calls as we send them, and whatever a bus sends.
//!
//! A message is a fixed head of 16 bytes, an array of header fields, and a body
//! whose types its signature names. Every value is aligned to its size from the
//! start of the message. Lengths and depths of what comes in are bounded before
//! anything is kept. Source: the D-Bus Specification, "Message Protocol".

use std::fmt;

/// The longest message that is read, in bytes; a list of all units of a machine
/// with ten thousand is a third of it.
pub(crate) const MESSAGE_MAX: usize = 16 << 20;
/// Bytes before the header fields, with the length of their array.
pub(crate) const HEAD: usize = 16;
/// Containers within containers.
const DEPTH_MAX: u32 = 16;

const METHOD_CALL: u8 = 1;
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

/// Why bytes are no message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Malformed(&'static str);

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invalid D-Bus message: {}", self.0)
    }
}

/// A method call. All arguments of the calls that are made here are texts.
#[derive(Clone, Debug)]
pub(crate) struct Call<'a> {
    pub(crate) destination: &'a str,
    pub(crate) path: &'a str,
    pub(crate) interface: &'a str,
    pub(crate) member: &'a str,
    pub(crate) args: &'a [&'a str],
}

impl Call<'_> {
    /// Its bytes. `serial` is not 0.
    pub(crate) fn bytes(&self, serial: u32) -> Vec<u8> {
        let mut body = Out::default();
        for arg in self.args {
            body.text(arg);
        }
        let mut out = Out::default();
        out.bytes.extend([b'l', METHOD_CALL, NO_AUTO_START, 1]);
        out.u32(length(body.bytes.len()));
        out.u32(serial);
        out.u32(0); // The length of the fields, once it is known.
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
struct Out {
    bytes: Vec<u8>,
}

impl Out {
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

/// A value of a body, as far as somebody here looks at it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Value {
    /// Every kind of integer, and descriptors' numbers.
    Number(u64),
    /// Texts, paths and signatures.
    Text(String),
    /// Arrays, structures, dictionary entries.
    List(Vec<Value>),
    Variant(Box<Value>),
}

impl Value {
    /// A text, also within a variant.
    pub(crate) fn text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            Self::Variant(inner) => inner.text(),
            Self::Number(_) | Self::List(_) => None,
        }
    }

    /// A number, also within a variant.
    pub(crate) fn number(&self) -> Option<u64> {
        match self {
            Self::Number(number) => Some(*number),
            Self::Variant(inner) => inner.number(),
            Self::Text(_) | Self::List(_) => None,
        }
    }

    /// The elements of a list, also within a variant.
    pub(crate) fn list(&self) -> &[Value] {
        match self {
            Self::List(list) => list,
            Self::Variant(inner) => inner.list(),
            Self::Text(_) | Self::Number(_) => &[],
        }
    }
}

/// A message that came in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Message {
    /// Which of our calls it answers.
    pub(crate) answers: Option<u32>,
    /// The name of an error, if it is one.
    pub(crate) error: Option<String>,
    pub(crate) body: Vec<Value>,
}

/// How long the message is that begins with this head.
pub(crate) fn whole_length(head: &[u8; HEAD]) -> Result<usize, Malformed> {
    let order = Order::of(head[0])?;
    if head[3] != 1 {
        return Err(Malformed("unsupported protocol version"));
    }
    let number = |at: usize| order.u32([head[at], head[at + 1], head[at + 2], head[at + 3]]);
    let (body, fields) = (number(4) as usize, number(12) as usize);
    if body > MESSAGE_MAX || fields > MESSAGE_MAX {
        return Err(Malformed("size limit exceeded"));
    }
    let whole = (HEAD + fields).next_multiple_of(8) + body;
    if whole > MESSAGE_MAX { Err(Malformed("size limit exceeded")) } else { Ok(whole) }
}

impl Message {
    /// Reads a whole message.
    pub(crate) fn read(bytes: &[u8]) -> Result<Self, Malformed> {
        let head = bytes.first_chunk::<HEAD>().ok_or(Malformed("too short"))?;
        if whole_length(head)? != bytes.len() {
            return Err(Malformed("length does not match the header"));
        }
        let is_error = head[1] == 3;
        let mut cursor = In { bytes, at: 12, order: Order::of(head[0])? };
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
        let answers = field(field::REPLY_SERIAL).and_then(Value::number);
        let name = field(field::ERROR_NAME).and_then(Value::text).unwrap_or("an error");
        Ok(Self {
            answers: answers.and_then(|number| u32::try_from(number).ok()),
            error: is_error.then(|| name.to_owned()),
            body,
        })
    }
}

#[derive(Clone, Copy)]
enum Order {
    Little,
    Big,
}

impl Order {
    fn of(byte: u8) -> Result<Self, Malformed> {
        match byte {
            b'l' => Ok(Self::Little),
            b'B' => Ok(Self::Big),
            _ => Err(Malformed("unknown byte order")),
        }
    }

    fn u32(self, bytes: [u8; 4]) -> u32 {
        match self {
            Self::Little => u32::from_le_bytes(bytes),
            Self::Big => u32::from_be_bytes(bytes),
        }
    }
}

struct In<'a> {
    bytes: &'a [u8],
    at: usize,
    order: Order,
}

impl In<'_> {
    fn take(&mut self, len: usize) -> Result<&[u8], Malformed> {
        let end = self.at.checked_add(len).ok_or(Malformed("length out of range"))?;
        let taken = self.bytes.get(self.at..end).ok_or(Malformed("truncated"))?;
        self.at = end;
        Ok(taken)
    }

    fn align(&mut self, to: usize) -> Result<(), Malformed> {
        let gap = self.at.next_multiple_of(to) - self.at;
        self.take(gap).map(drop)
    }

    /// An unsigned number of so many bytes.
    fn number(&mut self, len: usize) -> Result<u64, Malformed> {
        self.align(len)?;
        let order = self.order;
        let raw = self.take(len)?;
        let fold = |number: u64, byte: &u8| number << 8 | u64::from(*byte);
        Ok(match order {
            Order::Little => raw.iter().rev().fold(0, fold),
            Order::Big => raw.iter().fold(0, fold),
        })
    }

    fn text(&mut self, len: usize) -> Result<String, Malformed> {
        let text = self.take(len)?;
        let text = std::str::from_utf8(text).map_err(|_| Malformed("string is not UTF-8"))?;
        let text = text.to_owned();
        self.take(1)?;
        Ok(text)
    }

    /// The values of a signature.
    fn values(&mut self, signature: &str, depth: u32) -> Result<Vec<Value>, Malformed> {
        let mut rest = signature;
        let mut values = Vec::new();
        while !rest.is_empty() {
            let (first, others) = split(rest)?;
            values.push(self.value(first, depth)?);
            rest = others;
        }
        Ok(values)
    }

    /// One value of a complete type.
    fn value(&mut self, kind: &str, depth: u32) -> Result<Value, Malformed> {
        if depth > DEPTH_MAX {
            return Err(Malformed("containers are nested too deeply"));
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
                let (first, others) = split(&signature)?;
                if !others.is_empty() {
                    return Err(Malformed("variant has more than one type"));
                }
                Value::Variant(Box::new(self.value(first, depth + 1)?))
            }
            Some(b'(' | b'{') => {
                self.align(8)?;
                Value::List(self.values(inner, depth + 1)?)
            }
            Some(b'a') => self.array(&kind[1..], depth + 1)?,
            _ => return Err(Malformed("unknown type")),
        })
    }

    fn array(&mut self, of: &str, depth: u32) -> Result<Value, Malformed> {
        let len = usize::try_from(self.number(4)?).unwrap_or(usize::MAX);
        self.align(alignment(of))?;
        let end = self.at.checked_add(len).filter(|end| *end <= self.bytes.len());
        let end = end.ok_or(Malformed("truncated array"))?;
        let mut list = Vec::new();
        while self.at < end {
            list.push(self.value(of, depth)?);
        }
        if self.at == end {
            Ok(Value::List(list))
        } else {
            Err(Malformed("array exceeds its declared length"))
        }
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

/// The first complete type of a signature, and what follows.
fn split(signature: &str) -> Result<(&str, &str), Malformed> {
    let broken = Malformed("invalid signature");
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

    /// A reply as systemd sends it: a variant with a text.
    fn reply() -> Vec<u8> {
        let mut out = Out::default();
        out.bytes.extend([b'l', 2, 1, 1]);
        let mut body = Out::default();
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
        let fields = length(out.bytes.len() - HEAD);
        out.bytes[12..16].copy_from_slice(&fields.to_le_bytes());
        out.align(8);
        out.bytes.extend(body.bytes);
        out.bytes
    }

    #[test]
    fn replies_are_read() {
        let message = Message::read(&reply()).expect("a message");
        assert_eq!((message.answers, message.error), (Some(3), None));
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
        let bytes = call.bytes(5);
        let message = Message::read(&bytes).expect("a message");
        let texts: Vec<_> = message.body.iter().filter_map(Value::text).collect();
        assert_eq!(texts, ["x.service", "replace"]);
        let none = Call { args: &[], ..call }.bytes(6);
        assert_eq!(Message::read(&none).map(|message| message.body), Ok(Vec::new()));
    }

    #[test]
    fn signatures_are_split_into_types() {
        assert_eq!(split("sa(ss)u"), Ok(("s", "a(ss)u")));
        assert_eq!(split("a(ss)u"), Ok(("a(ss)", "u")));
        assert_eq!(split("aa{sv}"), Ok(("aa{sv}", "")));
        for broken in ["a", "(s", "}", "a(", ")", "1"] {
            assert!(split(broken).is_err(), "{broken}");
        }
    }

    #[test]
    fn hostile_bytes_are_refused_without_panic_or_much_memory() {
        let good = reply();
        for cut in 0..good.len() {
            assert!(Message::read(&good[..cut]).is_err(), "{cut}");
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
            let _ = Message::read(&bytes);
        }
        let deep = In { bytes: &[1; 4096], at: 0, order: Order::Little }.value(&"a".repeat(300), 0);
        assert!(deep.is_err());
        let mut huge = [0; HEAD];
        huge[..4].copy_from_slice(b"l\x02\x00\x01");
        huge[4..8].fill(0xff);
        assert!(whole_length(&huge).is_err());
    }
}
