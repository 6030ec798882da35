//! The wire format of cluster messages: a fixed header, followed by the XML payload.
//!
//! ```text
//!    0  i32 class (0)           8  i32 total size        16  i32 error (1, `CS_OK`)
//!   24  u32 sequence number    28  i32 compression flag
//!   32  recipient: u32 node ID, u32 pid, i32 local flag, u32 type, u32 name length, name[256]
//!  308  sender:    the same fields, with node ID 0
//!  584  u32 payload length, including the NUL           588  u32 compressed length, or 0
//!  592  the payload with its NUL, compressed if so flagged
//! ```

use sansio::cluster::Node;
use sansio::mutant;
use sansio::wire::{Malformed, Reader, Writer};

use crate::cluster::compress::{COMPRESS_FROM, CompressError, TEXT_MAX, compress, decompress};
use crate::cluster::kind::DaemonType;

/// The size of the header in bytes.
pub const HEADER_LEN: usize = 592;
/// The longest node name that fits the header, in bytes.
pub const NAME_MAX: usize = NAME_FIELD - 1;

const NAME_FIELD: usize = 256;
/// The only message class that exists.
const CLASS_CLUSTER: i32 = 0;
/// `CS_OK`
const OK: i32 = 1;

/// The sending process, as it describes itself in the header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sender {
    pub kind: DaemonType,
    pub pid: u32,
    /// The name of its node, at most [`NAME_MAX`] bytes. It is empty if the sender does not know
    /// it.
    pub name: String,
}

/// The recipient of a message. CPG delivers every message to all members of the group, and those
/// that are not addressed drop it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    /// Every member of the group, the sender included.
    All,
    /// A single node.
    Node {
        /// The node ID, or 0 if it is unknown.
        node: u32,
        /// The node name, at most [`NAME_MAX`] bytes.
        name: Option<String>,
    },
}

/// An outgoing cluster message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The sequence number. Each process counts its messages from 1.
    pub number: u32,
    pub from: Sender,
    pub to: Destination,
    /// The daemon that the message is addressed to.
    pub kind: DaemonType,
    /// The payload, without a terminating NUL.
    pub text: Vec<u8>,
}

/// The local node's ID and name, which decide whether a message is addressed to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalAddress<'a> {
    pub node: Node,
    pub name: &'a str,
}

/// An incoming cluster message that is addressed to the local node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReceivedMessage {
    /// The sending node, as reported by Corosync.
    pub node: Node,
    /// The sending process, as reported by Corosync.
    pub pid: u32,
    /// The sender's sequence number.
    pub number: u32,
    /// The daemon type of the sender.
    pub from_kind: DaemonType,
    /// The node name in the header, if there is one. Only the sender vouches for it.
    pub name: Option<String>,
    /// The daemon that the message is addressed to.
    pub kind: DaemonType,
    /// Whether the message was addressed to this node, as opposed to broadcast.
    pub addressed: bool,
    /// The payload, without its terminating NUL.
    pub text: Vec<u8>,
}

/// Why a message cannot be decoded or encoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MessageError {
    /// The header is truncated.
    #[error(transparent)]
    Malformed(#[from] Malformed),
    /// The header names another sender than Corosync reports.
    #[error("it claims to come from node {0}")]
    ForgedSender(u32),
    #[error("its sender indicated error {0}")]
    SenderError(i32),
    #[error("message class {0} is unknown")]
    UnknownClass(i32),
    /// The total size in the header conflicts with the data or with the payload length.
    #[error("the header specifies {claimed} bytes, but {found} were found")]
    Length {
        claimed: i64,
        /// The size of the received data, or the size that the payload length implies.
        found: u64,
    },
    #[error("the payload is not correctly NUL-terminated")]
    Unterminated,
    #[error("{0}")]
    Decompression(CompressError),
    #[error("a node name is invalid or longer than {NAME_MAX} bytes")]
    InvalidName,
    /// An outgoing payload cannot be encoded.
    #[error("the payload exceeds {TEXT_MAX} bytes or contains a NUL byte")]
    InvalidPayload,
}

impl Message {
    /// Encodes the message for a CPG multicast, compressing a large payload [MSG-5].
    ///
    /// # Errors
    /// [`MessageError::InvalidName`] or [`MessageError::InvalidPayload`].
    pub fn encode(&self) -> Result<Vec<u8>, MessageError> {
        if self.text.len() >= TEXT_MAX || self.text.contains(&0) {
            return Err(MessageError::InvalidPayload);
        }
        let text = [&self.text[..], &[0]].concat();
        let text_len = u32::try_from(text.len()).map_err(|_| MessageError::InvalidPayload)?;
        let compressed = (text.len() >= COMPRESS_FROM).then(|| compress(&text));
        let compressed_len = compressed.as_ref().map_or(0, Vec::len);
        let payload = compressed.as_deref().unwrap_or(&text);
        let size =
            u32::try_from(HEADER_LEN + payload.len()).map_err(|_| MessageError::InvalidPayload)?;
        let mut out = Writer::new();
        out.i32(CLASS_CLUSTER).u32(0).u32(size).u32(0).i32(OK).u32(0);
        out.u32(self.number).i32(i32::from(compressed.is_some()));
        let (node, name) = match &self.to {
            Destination::All => (0, ""),
            Destination::Node { node, name } => (*node, name.as_deref().unwrap_or_default()),
        };
        write_address(&mut out, node, 0, self.kind, name)?;
        write_address(&mut out, 0, self.from.pid, self.from.kind, &self.from.name)?;
        out.u32(text_len).u32(u32::try_from(compressed_len).unwrap_or(u32::MAX)).raw(payload);
        Ok(out.finish())
    }

    /// Decodes a message that Corosync has delivered from process `pid` on `node`. Returns `None`
    /// if it is addressed to another node.
    ///
    /// # Errors
    /// The message is invalid and must be dropped [MSG-6]. The checks run in upstream's order: the
    /// sender, the recipient, the lengths, and the payload.
    pub fn decode(
        bytes: &[u8],
        node: Node,
        pid: u32,
        local: LocalAddress<'_>,
    ) -> Result<Option<ReceivedMessage>, MessageError> {
        let mut r = Reader::new(bytes);
        let header = Header::read(&mut r)?;
        if !header.sender.matches_sender(node) {
            return Err(MessageError::ForgedSender(header.sender.node));
        }
        if !header.is_for(local)? {
            return Ok(None);
        }
        let text = header.text(bytes)?;
        let name = header.sender.name()?.filter(|_| header.sender.name_len > 0);
        Ok(Some(ReceivedMessage {
            node,
            pid,
            number: header.number,
            from_kind: DaemonType(header.sender.kind),
            name: name.map(str::to_string),
            kind: DaemonType(header.recipient.kind),
            addressed: header.recipient.node != 0 || header.recipient.name_len > 0,
            text,
        }))
    }
}

struct Header<'a> {
    class: i32,
    size: i32,
    error: i32,
    number: u32,
    compressed: bool,
    recipient: Address<'a>,
    sender: Address<'a>,
    text_len: u32,
    compressed_len: u32,
}

/// The sender or recipient in a header.
struct Address<'a> {
    node: u32,
    kind: u32,
    name_len: u32,
    name: &'a [u8],
}

impl<'a> Header<'a> {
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
            recipient: Address::read(r)?,
            sender: Address::read(r)?,
            text_len: r.u32("the payload length")?,
            compressed_len: r.u32("a compressed length")?,
        })
    }

    /// [MSG-2] Whether the message is addressed to the local node. The recipient's node ID and name
    /// must each match if they are set.
    fn is_for(&self, local: LocalAddress<'_>) -> Result<bool, MessageError> {
        if mutant::active("MSG-2/remove") {
            return Ok(true);
        }
        if self.recipient.node != 0 && self.recipient.node != local.node.0 {
            return Ok(false);
        }
        let unnamed = self.recipient.name_len == 0 || mutant::active("MSG-2/weaken");
        let name = self.recipient.name()?.unwrap_or_default();
        Ok(unnamed || name.eq_ignore_ascii_case(local.name))
    }

    /// Validates the rest of the header, and returns the decompressed payload without its NUL.
    fn text(&self, bytes: &[u8]) -> Result<Vec<u8>, MessageError> {
        if self.error != OK {
            return Err(MessageError::SenderError(self.error));
        }
        if self.class != CLASS_CLUSTER {
            return Err(MessageError::UnknownClass(self.class));
        }
        let payload = self.payload(bytes)?;
        if self.compressed {
            let announced = usize::try_from(self.text_len).unwrap_or(usize::MAX);
            let text = decompress(payload, announced, TEXT_MAX);
            return until_nul(text.map_err(MessageError::Decompression)?);
        }
        // The byte before the final NUL must not be a NUL. This is how upstream detects most wrong
        // lengths.
        if payload.len() > 1 && payload[payload.len() - 2] == 0 {
            return Err(MessageError::Unterminated);
        }
        until_nul(payload.to_vec())
    }

    /// Returns the raw payload if the lengths in the header agree with each other and with the
    /// data.
    fn payload<'b>(&self, bytes: &'b [u8]) -> Result<&'b [u8], MessageError> {
        let mismatch =
            MessageError::Length { claimed: self.size.into(), found: bytes.len() as u64 };
        let size = usize::try_from(self.size).map_err(|_| mismatch.clone())?;
        let payload = bytes.get(HEADER_LEN..size).filter(|payload| !payload.is_empty());
        let payload = payload.ok_or(mismatch)?;
        let expected_len = if self.compressed { self.compressed_len } else { self.text_len };
        if u32::try_from(payload.len()) == Ok(expected_len) {
            return Ok(payload);
        }
        let found = HEADER_LEN as u64 + u64::from(expected_len);
        Err(MessageError::Length { claimed: self.size.into(), found })
    }
}

impl<'a> Address<'a> {
    fn read(r: &mut Reader<'a>) -> Result<Self, Malformed> {
        let node = r.u32("a node ID")?;
        r.u32("a process ID")?;
        r.i32("the local flag")?;
        let kind = r.u32("a daemon type")?;
        let name_len = r.u32("a name's length")?;
        Ok(Self { node, kind, name_len, name: r.take(NAME_FIELD, "a name")? })
    }

    /// [MSG-1] Whether this sender address is consistent with the `node` that Corosync reports. The
    /// sender may omit its node ID, but must not claim another one.
    fn matches_sender(&self, node: Node) -> bool {
        let trusted =
            mutant::active("MSG-1/remove") || (self.name_len > 0 && mutant::active("MSG-1/weaken"));
        self.node == 0 || self.node == node.0 || trusted
    }

    /// The name up to its NUL. The length field is ignored.
    fn name(&self) -> Result<Option<&'a str>, MessageError> {
        let bytes = self.name.split(|byte| *byte == 0).next().unwrap_or_default();
        if bytes.len() == NAME_FIELD {
            return Err(MessageError::InvalidName);
        }
        let name = std::str::from_utf8(bytes).map_err(|_| MessageError::InvalidName)?;
        Ok((!name.is_empty()).then_some(name))
    }
}

fn write_address(
    out: &mut Writer,
    node: u32,
    pid: u32,
    kind: DaemonType,
    name: &str,
) -> Result<(), MessageError> {
    if name.len() > NAME_MAX || name.contains('\0') {
        return Err(MessageError::InvalidName);
    }
    let len = u32::try_from(name.len()).map_err(|_| MessageError::InvalidName)?;
    out.u32(node).u32(pid).i32(0).u32(kind.0).u32(len);
    out.raw(name.as_bytes()).raw(&vec![0; NAME_FIELD - name.len()]);
    Ok(())
}

/// Truncates a payload at its first NUL. Its last byte must be a NUL.
fn until_nul(mut text: Vec<u8>) -> Result<Vec<u8>, MessageError> {
    if text.last() != Some(&0) {
        return Err(MessageError::Unterminated);
    }
    let end = text.iter().position(|byte| *byte == 0).unwrap_or_default();
    text.truncate(end);
    Ok(text)
}

#[cfg(test)]
mod tests;
#[cfg(all(test, debug_assertions))]
pub(crate) use tests::RULES;
