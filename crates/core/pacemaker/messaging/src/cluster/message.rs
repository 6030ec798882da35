//! The head around each text.
//!
//! ```text
//!    0  i32 class, 0      8  i32 size of all      16  i32 error, 1 ("OK")
//!   24  u32 number       28  i32 whether compressed
//!   32  receiver: u32 node, u32 pid, i32 local, u32 kind, u32 name's length, name[256]
//!  308  sender:   the same; node 0
//!  584  u32 length of the text with its NUL     588  u32 length when compressed, or 0
//!  592  the text with its NUL, or its compressed bytes
//! ```

use std::fmt;

use sansio::cluster::Node;
use sansio::mutant;
use sansio::wire::{Malformed, Reader, Writer};

use crate::cluster::compress::{COMPRESS_FROM, CompressError, TEXT_MAX, compress, decompress};
use crate::cluster::kind::Kind;

/// Bytes before the text.
pub const HEAD_LEN: usize = 592;
/// The longest name of a node that fits, in bytes.
pub const NAME_MAX: usize = NAME_FIELD - 1;

const NAME_FIELD: usize = 256;
/// The one class of messages that there is.
const CLASS_CLUSTER: i32 = 0;
/// Corosync's "OK".
const OK: i32 = 1;

/// Who sends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sender {
    /// As which daemon.
    pub kind: Kind,
    /// Its process.
    pub pid: u32,
    /// Its node's name, at most [`NAME_MAX`] bytes; empty if it does not know it.
    pub name: String,
}

/// To whom a message goes. All members of the group see it; the others drop it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    /// Every member of the group, the sender included.
    All,
    /// One node.
    Node {
        /// Its number; 0 if it is not known.
        node: u32,
        /// Its name, at most [`NAME_MAX`] bytes.
        name: Option<String>,
    },
}

/// A message to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// Counts the messages of a process, from 1.
    pub number: u32,
    /// Who sends it.
    pub from: Sender,
    /// To whom.
    pub to: Destination,
    /// For which daemon there.
    pub kind: Kind,
    /// The text, without a NUL.
    pub text: Vec<u8>,
}

/// Who receives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Local<'a> {
    /// This node.
    pub node: Node,
    /// Its name.
    pub name: &'a str,
}

/// A message that came in and is for us.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Received {
    /// The node it came from, as the membership daemon says.
    pub node: Node,
    /// The process it came from, as the membership daemon says.
    pub pid: u32,
    /// Its sender's count.
    pub number: u32,
    /// As which daemon it was sent.
    pub from_kind: Kind,
    /// The name that the sender gives its node, if it gives one.
    pub name: Option<String>,
    /// For which daemon it is.
    pub kind: Kind,
    /// Whether it was sent to this node alone.
    pub addressed: bool,
    /// The text, without its NUL.
    pub text: Vec<u8>,
}

/// Why a message was dropped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MessageError {
    /// It is cut short.
    Malformed(Malformed),
    /// It claims to come from another node than it does.
    Claims(u32),
    /// Its sender says that it failed, with this number.
    Failed(i32),
    /// It is of a class that nobody knows.
    Class(i32),
    /// Its length does not fit what came, or what it says of its text.
    Length {
        /// Bytes that it claims to have.
        claimed: i64,
        /// Bytes that there are, or that its text would need.
        found: u64,
    },
    /// Its text does not end where it should.
    NoEnd,
    /// Its text cannot be decompressed.
    Compressed(CompressError),
    /// A name in it is too long to send, or is no text.
    Name,
    /// A text that was to be sent has a NUL in it or is too long.
    Text,
}

impl fmt::Display for MessageError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Malformed(why) => write!(f, "{why}"),
            Self::Claims(node) => write!(f, "it claims to come from node {node}"),
            Self::Failed(error) => write!(f, "its sender indicated error {error}"),
            Self::Class(class) => write!(f, "message class {class} is unknown"),
            Self::Length { claimed, found } => {
                write!(f, "the header specifies {claimed} bytes, but {found} were found")
            }
            Self::NoEnd => f.write_str("the payload is not correctly NUL-terminated"),
            Self::Compressed(why) => write!(f, "{why}"),
            Self::Name => write!(f, "a node name is invalid or longer than {NAME_MAX} bytes"),
            Self::Text => write!(f, "the payload exceeds {TEXT_MAX} bytes or contains a NUL byte"),
        }
    }
}

impl std::error::Error for MessageError {}

impl From<Malformed> for MessageError {
    fn from(why: Malformed) -> Self {
        Self::Malformed(why)
    }
}

impl Message {
    /// The bytes to hand to the membership daemon.
    ///
    /// # Errors
    /// [`MessageError::Name`] and [`MessageError::Text`].
    pub fn encode(&self) -> Result<Vec<u8>, MessageError> {
        if self.text.len() >= TEXT_MAX || self.text.contains(&0) {
            return Err(MessageError::Text);
        }
        let text = [&self.text[..], &[0]].concat();
        let text_len = u32::try_from(text.len()).map_err(|_| MessageError::Text)?;
        let packed = (text.len() >= COMPRESS_FROM).then(|| compress(&text));
        let packed_len = packed.as_ref().map_or(0, Vec::len);
        let payload = packed.as_deref().unwrap_or(&text);
        let size = u32::try_from(HEAD_LEN + payload.len()).map_err(|_| MessageError::Text)?;
        let mut out = Writer::new();
        out.i32(CLASS_CLUSTER).u32(0).u32(size).u32(0).i32(OK).u32(0);
        out.u32(self.number).i32(i32::from(packed.is_some()));
        let (node, name) = match &self.to {
            Destination::All => (0, ""),
            Destination::Node { node, name } => (*node, name.as_deref().unwrap_or_default()),
        };
        put_end(&mut out, node, 0, self.kind, name)?;
        put_end(&mut out, 0, self.from.pid, self.from.kind, &self.from.name)?;
        out.u32(text_len).u32(u32::try_from(packed_len).unwrap_or(u32::MAX)).raw(payload);
        Ok(out.finish())
    }

    /// Reads what a member of the group at `node` with process `pid` has sent.
    /// `None` if it is for another node.
    ///
    /// # Errors
    /// It is to be dropped, and why. In the reference's order: who it is from,
    /// whether it is for us, its lengths, its text.
    pub fn decode(
        bytes: &[u8],
        node: Node,
        pid: u32,
        local: Local<'_>,
    ) -> Result<Option<Received>, MessageError> {
        let mut r = Reader::new(bytes);
        let head = Head::read(&mut r)?;
        if !head.sender.is(node) {
            return Err(MessageError::Claims(head.sender.node));
        }
        if !head.is_for(local)? {
            return Ok(None);
        }
        let text = head.text(bytes)?;
        let name = head.sender.name()?.filter(|_| head.sender.name_len > 0);
        Ok(Some(Received {
            node,
            pid,
            number: head.number,
            from_kind: Kind(head.sender.kind),
            name: name.map(str::to_string),
            kind: Kind(head.host.kind),
            addressed: head.host.node != 0 || head.host.name_len > 0,
            text,
        }))
    }
}

struct Head<'a> {
    class: i32,
    size: i32,
    error: i32,
    number: u32,
    compressed: bool,
    host: End<'a>,
    sender: End<'a>,
    text_len: u32,
    packed_len: u32,
}

/// One of the two ends of a message.
struct End<'a> {
    node: u32,
    kind: u32,
    name_len: u32,
    name: &'a [u8],
}

impl<'a> Head<'a> {
    fn read(r: &mut Reader<'a>) -> Result<Self, Malformed> {
        let class = r.i32("a class")?;
        r.u32("padding")?;
        let size = r.i32("a size")?;
        r.u32("padding")?;
        let error = r.i32("an error")?;
        r.u32("padding")?;
        Ok(Self {
            class,
            size,
            error,
            number: r.u32("a number")?,
            compressed: r.i32("the compression flag")? != 0,
            host: End::read(r)?,
            sender: End::read(r)?,
            text_len: r.u32("the payload length")?,
            packed_len: r.u32("a compressed length")?,
        })
    }

    /// [MSG-2] A number and a name must both be ours, where they are given.
    fn is_for(&self, local: Local<'_>) -> Result<bool, MessageError> {
        if mutant::active("MSG-2/remove") {
            return Ok(true);
        }
        if self.host.node != 0 && self.host.node != local.node.0 {
            return Ok(false);
        }
        let unnamed = self.host.name_len == 0 || mutant::active("MSG-2/weaken");
        let name = self.host.name()?.unwrap_or_default();
        Ok(unnamed || name.eq_ignore_ascii_case(local.name))
    }

    /// The text behind the head, without its NUL.
    fn text(&self, bytes: &[u8]) -> Result<Vec<u8>, MessageError> {
        if self.error != OK {
            return Err(MessageError::Failed(self.error));
        }
        if self.class != CLASS_CLUSTER {
            return Err(MessageError::Class(self.class));
        }
        let payload = self.payload(bytes)?;
        if self.compressed {
            let announced = usize::try_from(self.text_len).unwrap_or(usize::MAX);
            let text = decompress(payload, announced, TEXT_MAX);
            return until_nul(text.map_err(MessageError::Compressed)?);
        }
        // A second NUL before the last is how the reference notices most
        // lengths that are wrong.
        if payload.len() > 1 && payload[payload.len() - 2] == 0 {
            return Err(MessageError::NoEnd);
        }
        until_nul(payload.to_vec())
    }

    /// All lengths agree with each other and with what came.
    fn payload<'b>(&self, bytes: &'b [u8]) -> Result<&'b [u8], MessageError> {
        let wrong = MessageError::Length { claimed: self.size.into(), found: bytes.len() as u64 };
        let size = usize::try_from(self.size).map_err(|_| wrong.clone())?;
        let payload = bytes.get(HEAD_LEN..size).filter(|payload| !payload.is_empty());
        let payload = payload.ok_or(wrong)?;
        let text = if self.compressed { self.packed_len } else { self.text_len };
        if u32::try_from(payload.len()) == Ok(text) {
            return Ok(payload);
        }
        let found = HEAD_LEN as u64 + u64::from(text);
        Err(MessageError::Length { claimed: self.size.into(), found })
    }
}

impl<'a> End<'a> {
    fn read(r: &mut Reader<'a>) -> Result<Self, Malformed> {
        let node = r.u32("a node ID")?;
        r.u32("a process ID")?;
        r.i32("the local flag")?;
        let kind = r.u32("a daemon type")?;
        let name_len = r.u32("a name's length")?;
        Ok(Self { node, kind, name_len, name: r.take(NAME_FIELD, "a name")? })
    }

    /// [MSG-1] Whether it may be `node`: it leaves its number out or gives that one.
    fn is(&self, node: Node) -> bool {
        let trusted =
            mutant::active("MSG-1/remove") || (self.name_len > 0 && mutant::active("MSG-1/weaken"));
        self.node == 0 || self.node == node.0 || trusted
    }

    /// The text in the field, whatever the length beside it says.
    fn name(&self) -> Result<Option<&'a str>, MessageError> {
        let bytes = self.name.split(|byte| *byte == 0).next().unwrap_or_default();
        if bytes.len() == NAME_FIELD {
            return Err(MessageError::Name);
        }
        let name = std::str::from_utf8(bytes).map_err(|_| MessageError::Name)?;
        Ok((!name.is_empty()).then_some(name))
    }
}

fn put_end(
    out: &mut Writer,
    node: u32,
    pid: u32,
    kind: Kind,
    name: &str,
) -> Result<(), MessageError> {
    if name.len() > NAME_MAX || name.contains('\0') {
        return Err(MessageError::Name);
    }
    let len = u32::try_from(name.len()).map_err(|_| MessageError::Name)?;
    out.u32(node).u32(pid).i32(0).u32(kind.0).u32(len);
    out.raw(name.as_bytes()).raw(&vec![0; NAME_FIELD - name.len()]);
    Ok(())
}

/// What stands before the first NUL; there must be one.
fn until_nul(mut text: Vec<u8>) -> Result<Vec<u8>, MessageError> {
    if text.last() != Some(&0) {
        return Err(MessageError::NoEnd);
    }
    let end = text.iter().position(|byte| *byte == 0).unwrap_or_default();
    text.truncate(end);
    Ok(text)
}

#[cfg(test)]
mod tests;
#[cfg(all(test, debug_assertions))]
pub(crate) use tests::RULES;
