//! Queues outgoing messages and packs them into frames. Small messages share a frame, and large
//! ones are fragmented.
//!
//! Frames are built only while this node has the token. Queued messages therefore stay whole, and
//! at most one message in each queue is partly sent when the membership changes.

use std::collections::VecDeque;

use bytes::Bytes;

use super::{FRAME_HEADER_LEN, Group};

/// Whether a message may be sent during the synchronization after a membership change [TOTEM-9].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MessageClass {
    /// It waits until the synchronization is complete.
    Ordinary,
    /// It is part of the synchronization, and does not wait.
    Sync,
}

/// How full the queue of outgoing messages is, with upstream's thresholds. In the gaps between the
/// ranges, the level stays as it was.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum QueueLevel {
    /// Below 30 %.
    Low,
    /// Between 40 and 50 %.
    Good,
    /// Between 60 and 70 %.
    High,
    /// 75 % or more. Client requests must be refused.
    Critical,
}

/// Why a message was not queued.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// The caller may retry when the [`QueueLevel`] has dropped.
    #[error("the queue of outgoing messages is full")]
    Full,
    #[error("the message exceeds the maximum size")]
    TooLong,
    #[error("this node has left the ring")]
    Stopped,
}

/// A message that a service has submitted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Submission {
    pub(crate) group: Group,
    pub(crate) safe: bool,
    pub(crate) bytes: Bytes,
}

impl Submission {
    /// The length including the group address.
    fn len(&self) -> usize {
        self.group.prefix().len() + self.bytes.len()
    }

    /// Appends `len` bytes from offset `at`, where offsets include the group address.
    fn copy(&self, at: usize, len: usize, to: &mut Vec<u8>) {
        let prefix = self.group.prefix();
        let end = at + len;
        to.extend_from_slice(&prefix[at.min(prefix.len())..end.min(prefix.len())]);
        let skip = |offset: usize| offset.saturating_sub(prefix.len());
        to.extend_from_slice(&self.bytes[skip(at)..skip(end)]);
    }
}

/// The queues of outgoing ordinary and synchronization messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SendQueues {
    ordinary: SendQueue,
    sync: SendQueue,
    /// Whether frames are taken from `sync` instead of `ordinary`.
    is_syncing: bool,
    frame_capacity: usize,
    /// The frame length that `netmtu` allows.
    max_frame_capacity: usize,
    max_queue_bytes: usize,
    max_message_len: usize,
    level: QueueLevel,
}

impl SendQueues {
    pub(crate) fn new(
        frame_capacity: usize,
        max_queue_bytes: usize,
        max_message_len: usize,
    ) -> Self {
        let level = QueueLevel::Low;
        let (ordinary, sync) = (SendQueue::default(), SendQueue::default());
        let max_frame_capacity = frame_capacity;
        Self {
            ordinary,
            sync,
            is_syncing: true,
            frame_capacity,
            max_frame_capacity,
            max_queue_bytes,
            max_message_len,
            level,
        }
    }

    /// Limits the length of the following frames.
    pub(crate) fn limit_frames(&mut self, capacity: usize) {
        self.frame_capacity = capacity.max(FRAME_HEADER_LEN + 256).min(self.max_frame_capacity);
    }

    pub(crate) fn submit(
        &mut self,
        class: MessageClass,
        message: Submission,
    ) -> Result<(), SubmitError> {
        // Receivers count the group address against their limit, so leave room for it.
        if message.bytes.len() > self.max_message_len.min(super::MAX_ASSEMBLY_LEN - 64) {
            return Err(SubmitError::TooLong);
        }
        let queue = match class {
            MessageClass::Sync if self.is_syncing => &mut self.sync,
            MessageClass::Sync | MessageClass::Ordinary => &mut self.ordinary,
        };
        // An empty queue accepts any message, even one that is longer than the queue's limit.
        if queue.queued_bytes > 0 && queue.queued_bytes + message.len() > self.max_queue_bytes {
            return Err(SubmitError::Full);
        }
        queue.queued_bytes += message.len();
        queue.messages.push_back(message);
        Ok(())
    }

    /// The level of the ordinary queue, if it has changed since the last call.
    pub(crate) fn level_change(&mut self) -> Option<QueueLevel> {
        let used = self.ordinary.queued_bytes * 100 / self.max_queue_bytes.max(1);
        let level = match used {
            75.. => QueueLevel::Critical,
            61..70 => QueueLevel::High,
            41..50 => QueueLevel::Good,
            0..30 => QueueLevel::Low,
            _ => self.level,
        };
        (std::mem::replace(&mut self.level, level) != level).then_some(level)
    }

    /// The approximate number of frames that could be sent now, for the token's `backlog`.
    pub(crate) fn backlog(&self) -> u32 {
        let queued_bytes = self.current().queued_bytes;
        u32::try_from(queued_bytes.div_ceil(self.frame_capacity)).unwrap_or(u32::MAX)
    }

    /// Builds the next frame, or returns `None` if no queued message may be sent now.
    pub(crate) fn next_frame(&mut self) -> Option<Frame> {
        let capacity = self.frame_capacity;
        let queue = if self.is_syncing { &mut self.sync } else { &mut self.ordinary };
        queue.next_frame(capacity)
    }

    /// Holds back ordinary messages until [`Self::sync_done`].
    ///
    /// [TOTEM-8] No other message may share a frame with the end of one that began in an older
    /// ring, because members that joined since then discard that whole frame.
    pub(crate) fn membership_changed(&mut self) {
        self.is_syncing = true;
        for queue in [&mut self.ordinary, &mut self.sync] {
            queue.must_end_alone = queue.continuation != 0;
        }
    }

    /// Resumes sending ordinary messages.
    pub(crate) fn sync_done(&mut self) {
        self.is_syncing = false;
        // Unsent synchronization messages move to the ordinary queue. A partly sent one is dropped,
        // because the receivers no longer use the assembly that has its beginning.
        let mut rest = std::mem::take(&mut self.sync);
        if rest.sent_bytes > 0 {
            rest.messages.pop_front();
        }
        for message in rest.messages {
            self.ordinary.queued_bytes += message.len();
            self.ordinary.messages.push_back(message);
        }
    }

    fn current(&self) -> &SendQueue {
        if self.is_syncing { &self.sync } else { &self.ordinary }
    }
}

/// The content of one ordered message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Frame {
    /// Whether any message in it requires safe delivery.
    pub(crate) safe: bool,
    pub(crate) body: Vec<u8>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct SendQueue {
    messages: VecDeque<Submission>,
    /// The number of bytes that have not been sent.
    queued_bytes: usize,
    /// How much of the first message has been sent.
    sent_bytes: usize,
    /// The fragment number in the previous frame, or 0 if the first message has not begun.
    continuation: u8,
    /// Whether the last fragment of the message in progress needs a frame of its own.
    must_end_alone: bool,
}

impl SendQueue {
    fn next_frame(&mut self, capacity: usize) -> Option<Frame> {
        let lens = self.piece_lengths(capacity - FRAME_HEADER_LEN);
        let last = lens.len().checked_sub(1)?;
        // The offset within its message at which the last piece ends.
        let end = if last == 0 { self.sent_bytes } else { 0 } + usize::from(lens[last]);
        let fragmented =
            if end < self.messages[last].len() { self.next_fragment_number(last) } else { 0 };
        let mut body = Vec::with_capacity(capacity);
        body.extend_from_slice(&[0, 0, 0, 0, fragmented, self.continuation]);
        let count = u16::try_from(lens.len()).expect("a frame has room for fewer");
        body.extend_from_slice(&count.to_le_bytes());
        for len in &lens {
            body.extend_from_slice(&len.to_le_bytes());
        }
        let safe = self.copy_out(&lens, &mut body);
        self.sent_bytes = if fragmented == 0 { 0 } else { end };
        self.continuation = fragmented;
        self.must_end_alone &= fragmented != 0;
        debug_assert!(body.len() <= capacity);
        debug_assert_eq!(self.sent_bytes == 0, self.continuation == 0);
        debug_assert_eq!(self.queued_bytes == 0, self.messages.is_empty());
        Some(Frame { safe, body })
    }

    /// The lengths of the pieces that fill `free_len`. Each piece also needs two bytes for its length.
    fn piece_lengths(&self, mut free_len: usize) -> Vec<u16> {
        // A first fragment that is shorter than this is not worth the copy that reassembly costs
        // every receiver.
        const MIN_FRAGMENT_LEN: usize = 64;
        let mut lens = Vec::new();
        for (index, message) in self.messages.iter().enumerate() {
            let rest = message.len() - if index == 0 { self.sent_bytes } else { 0 };
            let piece = rest.min(free_len.saturating_sub(2)).min(usize::from(u16::MAX));
            if piece < rest && index > 0 && piece < MIN_FRAGMENT_LEN {
                break;
            }
            lens.push(u16::try_from(piece).expect("bounded above"));
            free_len -= piece + 2;
            if piece < rest || (index == 0 && self.must_end_alone) {
                break;
            }
        }
        lens
    }

    /// The fragment number of the frame's last piece, whose index is `last`. Fragments are numbered
    /// from 1 in each message. The number wraps from 255 to 2, because receivers take 1 as the
    /// beginning of a message.
    fn next_fragment_number(&self, last: usize) -> u8 {
        if last > 0 || self.continuation == 0 {
            return 1;
        }
        self.continuation.checked_add(1).unwrap_or(2)
    }

    /// Copies the pieces into `body`, and removes the messages that they complete. Returns whether
    /// any piece belongs to a safe message.
    fn copy_out(&mut self, lens: &[u16], body: &mut Vec<u8>) -> bool {
        let mut safe = false;
        let mut at = self.sent_bytes;
        for len in lens {
            let len = usize::from(*len);
            let message = &self.messages[0];
            message.copy(at, len, body);
            safe |= message.safe;
            if at + len == message.len() {
                self.messages.pop_front();
            }
            self.queued_bytes -= len;
            at = 0;
        }
        safe
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(len: usize) -> Submission {
        Submission { group: Group::Services, safe: false, bytes: vec![7; len].into() }
    }

    fn send_queues() -> SendQueues {
        let mut send_queues = SendQueues::new(200, 10_000, 5_000);
        send_queues.sync_done();
        send_queues
    }

    /// The `fragmented` and `continuation` fields of the next frame, and the lengths of its pieces.
    fn next(send_queues: &mut SendQueues) -> Option<(u8, u8, Vec<u16>)> {
        let body = send_queues.next_frame()?.body;
        assert!(body.len() <= 200);
        let count = usize::from(u16::from_le_bytes([body[6], body[7]]));
        let lens = body[8..8 + 2 * count].chunks(2).map(|b| u16::from_le_bytes([b[0], b[1]]));
        Some((body[4], body[5], lens.collect()))
    }

    #[test]
    fn small_messages_share_a_frame_and_large_ones_are_cut() {
        let mut send_queues = send_queues();
        for len in [5, 5, 300, 5] {
            send_queues.submit(MessageClass::Ordinary, message(len)).unwrap();
        }
        assert_eq!(next(&mut send_queues), Some((1, 0, vec![10, 10, 166])));
        assert_eq!(next(&mut send_queues), Some((0, 1, vec![139, 10])));
        assert_eq!(next(&mut send_queues), None);
    }

    #[test]
    fn fragment_numbers_wrap_from_255_to_2() {
        let mut send_queues = send_queues();
        send_queues.frame_capacity = 12;
        send_queues.submit(MessageClass::Ordinary, message(600)).unwrap();
        let marks: Vec<u8> = std::iter::from_fn(|| next(&mut send_queues)).map(|f| f.0).collect();
        assert_eq!(marks[..3], [1, 2, 3]);
        assert_eq!(marks[253..257], [254, 255, 2, 3]);
        assert_eq!(marks.last(), Some(&0));
    }

    #[test]
    fn the_rest_of_a_message_of_an_older_ring_travels_alone() {
        let mut send_queues = send_queues();
        send_queues.submit(MessageClass::Ordinary, message(300)).unwrap();
        send_queues.submit(MessageClass::Ordinary, message(5)).unwrap();
        assert_eq!(next(&mut send_queues), Some((1, 0, vec![190])));
        send_queues.membership_changed();
        assert_eq!(next(&mut send_queues), None, "synchronizing");
        send_queues.submit(MessageClass::Sync, message(1)).unwrap();
        assert_eq!(next(&mut send_queues), Some((0, 0, vec![6])));
        send_queues.sync_done();
        assert_eq!(next(&mut send_queues), Some((0, 1, vec![115])));
        assert_eq!(next(&mut send_queues), Some((0, 0, vec![10])));
    }

    #[test]
    fn the_queue_is_bounded_and_tells_its_level() {
        let mut send_queues = send_queues();
        assert_eq!(
            send_queues.submit(MessageClass::Ordinary, message(5_001)),
            Err(SubmitError::TooLong)
        );
        assert_eq!(send_queues.level_change(), None);
        send_queues.submit(MessageClass::Ordinary, message(5_000)).unwrap();
        send_queues.submit(MessageClass::Ordinary, message(4_000)).unwrap();
        assert_eq!(send_queues.level_change(), Some(QueueLevel::Critical));
        assert_eq!(
            send_queues.submit(MessageClass::Ordinary, message(4_000)),
            Err(SubmitError::Full)
        );
        while next(&mut send_queues).is_some() {}
        assert_eq!(send_queues.level_change(), Some(QueueLevel::Low));
        assert_eq!(send_queues.backlog(), 0);
    }
}
