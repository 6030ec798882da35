//! Flow control for the IPC proxy's messages to one remote node. It limits the unacknowledged bytes
//! on the stream, so that actions and pokes do not wait behind many copies of the CIB.

use std::collections::VecDeque;

use ha_xml::Document;

/// No further message is sent while this many bytes are unacknowledged.
const WINDOW: usize = 1 << 20;
/// The backlog is full when more than this many bytes are waiting to be sent.
const WAITING_MAX: usize = 128 << 20;
/// The bytes that are counted for each message in addition to its body.
const OVERHEAD: usize = 512;

/// An `ipc_fwd` request, and the text of the element that it carries.
#[derive(Debug)]
pub(super) struct Forward {
    pub(super) request: Document,
    pub(super) body: Option<Vec<u8>>,
}

impl Forward {
    pub(super) fn size(&self) -> usize {
        OVERHEAD + self.body.as_ref().map_or(0, Vec::len)
    }
}

#[derive(Debug, Default)]
pub(super) struct Backlog {
    waiting: VecDeque<Forward>,
    waiting_bytes: usize,
    /// The ID and size of each message that the node has not replied to.
    in_flight: VecDeque<(i32, usize)>,
    in_flight_bytes: usize,
}

impl Backlog {
    pub(super) fn push(&mut self, message: Forward) {
        self.waiting_bytes += message.size();
        self.waiting.push_back(message);
    }

    /// The next message, if the window has room. The caller reports it with [`Self::on_sent`].
    pub(super) fn pop(&mut self) -> Option<Forward> {
        let message = self.waiting.pop_front_if(|_| self.in_flight_bytes < WINDOW)?;
        self.waiting_bytes -= message.size();
        Some(message)
    }

    pub(super) fn on_sent(&mut self, id: i32, size: usize) {
        self.in_flight.push_back((id, size));
        self.in_flight_bytes += size;
    }

    /// The node handles requests in order, so a reply also acknowledges all earlier ones.
    pub(super) fn on_reply(&mut self, id: i32) {
        while let Some((_, size)) = self.in_flight.pop_front_if(|(sent, _)| !is_after(*sent, id)) {
            self.in_flight_bytes -= size;
        }
    }

    pub(super) fn is_full(&self) -> bool {
        self.waiting_bytes > WAITING_MAX
    }

    /// Drops the waiting responses and events. The messages that end sessions stay, up to half of
    /// [`WAITING_MAX`], because clients would wait for ever without them.
    pub(super) fn discard_bodies(&mut self) {
        self.waiting.retain(|message| message.body.is_none());
        self.waiting.truncate(WAITING_MAX / OVERHEAD / 2);
        self.waiting_bytes = self.waiting.len() * OVERHEAD;
    }
}

/// Compares message IDs, which start again at 1 after the largest one.
pub(super) fn is_after(id: i32, other: i32) -> bool {
    id.wrapping_sub(other).wrapping_mul(2) > 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_ordered_across_their_wraparound() {
        assert!(is_after(2, 1) && !is_after(1, 2) && !is_after(1, 1));
        assert!(is_after(1, i32::MAX) && !is_after(i32::MAX, 1));
    }
}
