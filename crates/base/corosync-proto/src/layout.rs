//! Writes and reads C structures by offset.

use sansio::cluster::{Node, RingId};
use sansio::wire::{Malformed, Reader};

pub(crate) const REQUEST_HEADER: usize = 16;
pub(crate) const RESPONSE_HEADER: usize = 24;
const SHORT_PAYLOAD: usize = 96;

/// The size of a ring ID in a message between nodes.
pub const RING_ID_LEN: usize = 12;

/// A structure that is being written. Offsets count from the start of the C structure, including
/// the header. Unwritten bytes are zero.
#[derive(Clone, Debug)]
pub struct Layout {
    bytes: Vec<u8>,
    base: usize,
}

impl Layout {
    /// A message between nodes. `size` includes the header.
    #[inline]
    pub fn message(id: i32, size: usize) -> Self {
        let layout = Self { bytes: zeros(size), base: 0 };
        let total = u32::try_from(size).expect("messages are bounded far below 4 GiB");
        layout.raw(0, &id.to_le_bytes()).u32(8, total)
    }

    /// The body of a request. `size` includes the header, which the transport writes.
    pub fn request(size: usize) -> Self {
        Self { bytes: zeros(size - REQUEST_HEADER), base: REQUEST_HEADER }
    }

    pub(crate) fn empty_request() -> Self {
        Self { bytes: Vec::new(), base: REQUEST_HEADER }
    }

    /// Reserves space for `more` bytes that [`Layout::append`] will add.
    #[must_use]
    pub fn reserve(mut self, more: usize) -> Self {
        self.bytes.reserve_exact(more);
        self
    }

    /// The body of a response or event. `size` includes the header, which the transport writes.
    pub fn response(size: usize) -> Self {
        Self { bytes: zeros(size - RESPONSE_HEADER), base: RESPONSE_HEADER }
    }

    #[must_use]
    pub fn u8(self, at: usize, value: u8) -> Self {
        self.raw(at, &[value])
    }

    #[must_use]
    #[inline]
    pub fn u32(self, at: usize, value: u32) -> Self {
        self.raw(at, &value.to_le_bytes())
    }

    /// Writes a count or a length as a `u32`, saturating.
    #[must_use]
    #[inline]
    pub fn count(self, at: usize, count: usize) -> Self {
        self.u32(at, u32::try_from(count).unwrap_or(u32::MAX))
    }

    #[must_use]
    pub(crate) fn i32(self, at: usize, value: i32) -> Self {
        self.raw(at, &value.to_le_bytes())
    }

    #[must_use]
    #[inline]
    pub fn u64(self, at: usize, value: u64) -> Self {
        self.raw(at, &value.to_le_bytes())
    }

    /// # Panics
    /// If the bytes lie outside the structure, which is a bug in the encoder.
    #[must_use]
    #[inline]
    pub fn raw(mut self, at: usize, bytes: &[u8]) -> Self {
        let at = at - self.base;
        self.bytes[at..at + bytes.len()].copy_from_slice(bytes);
        self
    }

    /// Writes at most `field_len - 1` bytes of a string, so that a NUL follows it.
    #[must_use]
    pub fn text(self, at: usize, field_len: usize, text: impl AsRef<[u8]>) -> Self {
        self.padded(at, field_len - 1, text.as_ref())
    }

    /// Writes at most `field_len` bytes.
    #[must_use]
    pub(crate) fn padded(self, at: usize, field_len: usize, bytes: &[u8]) -> Self {
        self.raw(at, &bytes[..bytes.len().min(field_len)])
    }

    /// Writes a ring ID in the 16-byte form of the client IPC.
    #[must_use]
    pub fn ring(self, at: usize, ring: RingId) -> Self {
        self.u32(at, ring.rep.0).u64(at + 8, ring.seq)
    }

    /// Writes a ring ID in the packed form that nodes exchange, which has [`RING_ID_LEN`] bytes.
    #[must_use]
    pub fn packed_ring(self, at: usize, ring: RingId) -> Self {
        self.u32(at, ring.rep.0).u64(at + 4, ring.seq)
    }

    /// Appends bytes to the structure. In a message between nodes, also updates the header's size.
    #[must_use]
    pub fn append(mut self, tail: &[u8]) -> Self {
        self.bytes.extend_from_slice(tail);
        if self.base > 0 {
            return self;
        }
        let total = u32::try_from(self.bytes.len()).expect("messages are bounded far below 4 GiB");
        self.u32(8, total)
    }

    #[must_use]
    pub(crate) fn append_nodes<'a>(self, nodes: impl IntoIterator<Item = &'a Node>) -> Self {
        self.append(&node_ids(nodes))
    }

    /// Appends a flexible array of node IDs that starts at `at`, inside the structure's trailing
    /// padding. Upstream sends the size of the structure plus that of the array, so the padding
    /// ends up after the array.
    #[must_use]
    pub(crate) fn overlapping_nodes<'a>(
        self,
        at: usize,
        nodes: impl IntoIterator<Item = &'a Node>,
    ) -> Self {
        let list = node_ids(nodes);
        self.append(&vec![0; list.len()]).raw(at, &list)
    }

    pub fn finish(self) -> Vec<u8> {
        self.bytes
    }
}

/// Leaves room for a short payload. `vec![0; len]` would call calloc(3), which bypasses glibc's
/// thread cache, and would need a second allocation for the payload.
fn zeros(len: usize) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(len + SHORT_PAYLOAD);
    bytes.resize(len, 0);
    bytes
}

fn node_ids<'a>(nodes: impl IntoIterator<Item = &'a Node>) -> Vec<u8> {
    nodes.into_iter().flat_map(|node| node.0.to_le_bytes()).collect()
}

/// Returns the bytes before the first NUL, or all of them if there is none.
pub fn until_nul(bytes: &[u8]) -> &[u8] {
    bytes.split(|byte| *byte == 0).next().unwrap_or_default()
}

/// A structure that is being read, with the same offsets as in [`Layout`].
///
/// Each method fails if its field is incomplete. `wanted` describes the field in the error.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    bytes: &'a [u8],
    base: usize,
}

impl<'a> View<'a> {
    /// Returns the ID and the contents of a message between nodes.
    ///
    /// # Errors
    /// The header is truncated, or its size differs from that of `bytes`.
    #[inline]
    pub fn message(bytes: &'a [u8]) -> Result<(i32, Self), Malformed> {
        let view = Self { bytes, base: 0 };
        let id = view.i32(0, "a message id")?;
        let size = view.u32(8, "a message size")?;
        if usize::try_from(size) != Ok(bytes.len()) {
            return Err(Malformed { at: 8, wanted: "the size of the message" });
        }
        Ok((id, view))
    }

    /// Like [`View::message`], but returns the message's number within its service. This is the
    /// inverse of [`crate::Service::message_id`].
    #[inline]
    pub fn service_message(bytes: &'a [u8]) -> Result<(u16, Self), Malformed> {
        let (id, view) = Self::message(bytes)?;
        Ok((u16::try_from(id & 0xffff).unwrap_or(u16::MAX), view))
    }

    /// A request's body, without the header.
    pub fn request(body: &'a [u8]) -> Self {
        Self { bytes: body, base: REQUEST_HEADER }
    }

    /// A response's or event's body, without the header.
    pub fn response(body: &'a [u8]) -> Self {
        Self { bytes: body, base: RESPONSE_HEADER }
    }

    #[inline]
    pub fn raw(&self, at: usize, len: usize, wanted: &'static str) -> Result<&'a [u8], Malformed> {
        let mut reader = Reader::new(self.bytes);
        reader.take(at - self.base, wanted)?;
        reader.take(len, wanted)
    }

    pub fn u8(&self, at: usize, wanted: &'static str) -> Result<u8, Malformed> {
        Ok(self.raw(at, 1, wanted)?[0])
    }

    pub(crate) fn u16(&self, at: usize, wanted: &'static str) -> Result<u16, Malformed> {
        Reader::new(self.raw(at, 2, wanted)?).u16(wanted)
    }

    #[inline]
    pub fn u32(&self, at: usize, wanted: &'static str) -> Result<u32, Malformed> {
        Reader::new(self.raw(at, 4, wanted)?).u32(wanted)
    }

    #[inline]
    pub fn i32(&self, at: usize, wanted: &'static str) -> Result<i32, Malformed> {
        Reader::new(self.raw(at, 4, wanted)?).i32(wanted)
    }

    #[inline]
    pub fn u64(&self, at: usize, wanted: &'static str) -> Result<u64, Malformed> {
        Reader::new(self.raw(at, 8, wanted)?).u64(wanted)
    }

    /// Reads a count or a length from a `u32`.
    #[inline]
    pub fn count(&self, at: usize, wanted: &'static str) -> Result<usize, Malformed> {
        Ok(usize::try_from(self.u32(at, wanted)?).unwrap_or(usize::MAX))
    }

    /// Reads a length from a `u64`, saturating.
    pub(crate) fn long_count(&self, at: usize, wanted: &'static str) -> Result<usize, Malformed> {
        Ok(usize::try_from(self.u64(at, wanted)?).unwrap_or(usize::MAX))
    }

    /// Reads an array of `count` node IDs.
    pub fn nodes(&self, at: usize, count: usize) -> Result<Vec<Node>, Malformed> {
        (0..count).map(|i| self.u32(at + 4 * i, "a node").map(Node)).collect()
    }

    #[inline]
    pub(crate) fn nonzero_node(&self, at: usize) -> Result<Node, Malformed> {
        let wanted = "a nonzero node ID";
        match self.u32(at, wanted)? {
            0 => Err(Malformed { at, wanted }),
            id => Ok(Node(id)),
        }
    }

    /// Reads a ring ID in the 16-byte form of the client IPC.
    pub(crate) fn ring(&self, at: usize) -> Result<RingId, Malformed> {
        let rep = Node(self.u32(at, "a representative")?);
        Ok(RingId { rep, seq: self.u64(at + 8, "a ring's sequence")? })
    }

    /// Reads a NUL-terminated UTF-8 string from a field of `field_len` bytes.
    pub fn text(
        &self,
        at: usize,
        field_len: usize,
        wanted: &'static str,
    ) -> Result<&'a str, Malformed> {
        let bytes = self.raw(at, field_len, wanted)?;
        let error = Malformed { at: at - self.base, wanted };
        let end = bytes.iter().position(|byte| *byte == 0).ok_or_else(|| error.clone())?;
        std::str::from_utf8(&bytes[..end]).map_err(|_| error)
    }

    /// Reads a ring ID in the packed form that nodes exchange.
    pub fn packed_ring(&self, at: usize) -> Result<RingId, Malformed> {
        let rep = Node(self.u32(at, "a representative")?);
        Ok(RingId { rep, seq: self.u64(at + 4, "a ring's sequence")? })
    }

    /// Returns all bytes from offset `at` to the end.
    pub fn tail(&self, at: usize, wanted: &'static str) -> Result<&'a [u8], Malformed> {
        let len = (self.base + self.bytes.len()).checked_sub(at);
        self.raw(at, len.ok_or(Malformed { at: self.bytes.len(), wanted })?, wanted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_written_is_read_at_the_same_offsets() {
        let ring = RingId { rep: Node(7), seq: 9 };
        let bytes = Layout::message(0x2_0003, 32).packed_ring(16, ring).append(b"abc").finish();
        let (id, view) = View::message(&bytes).expect("well formed");
        assert_eq!((id, bytes.len()), (0x2_0003, 35));
        assert_eq!(view.packed_ring(16), Ok(ring));
        assert_eq!(view.tail(32, "text"), Ok(&b"abc"[..]));
        assert_eq!(view.tail(35, "text"), Ok(&b""[..]));
        assert!(view.tail(36, "text").is_err());
        assert!(view.u64(31, "number").is_err());
    }

    #[test]
    fn a_size_that_lies_is_refused() {
        let mut bytes = Layout::message(1, 24).finish();
        bytes.push(0);
        assert!(View::message(&bytes).is_err());
        assert!(View::message(&bytes[..7]).is_err());
    }

    #[test]
    fn texts_need_their_nul() {
        let body = [b'a', b'b', 0, b'c'];
        let view = View::request(&body);
        assert_eq!(view.text(16, 4, "name"), Ok("ab"));
        assert!(view.text(18, 3, "name").is_err());
        assert!(View::request(b"abcd").text(16, 4, "name").is_err());
    }
}
