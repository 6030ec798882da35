//! The queue of messages for a client whose channels are full.
//!
//! Responses and events are queued separately, because their channels fill independently. The
//! limits apply to their sum.

use std::collections::VecDeque;

use sansio::edge::Channel;

use super::config::Limits;
use crate::message::RESPONSE_HEADER_SIZE;

#[derive(Debug)]
pub(super) struct QueuedMessage {
    pub(super) id: i32,
    pub(super) error: i32,
    pub(super) body: Vec<u8>,
}

impl QueuedMessage {
    fn len(&self) -> usize {
        RESPONSE_HEADER_SIZE + self.body.len()
    }
}

/// Whether a queue has crossed a threshold that must be reported to the application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PressureChange {
    Unchanged,
    Blocked,
    Writable,
}

#[derive(Debug, Default)]
pub(super) struct SendQueue {
    responses: VecDeque<QueuedMessage>,
    events: VecDeque<QueuedMessage>,
    bytes: usize,
    blocked: bool,
}

impl SendQueue {
    pub(super) fn len(&self) -> usize {
        self.responses.len() + self.events.len()
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn is_empty(&self) -> bool {
        self.responses.is_empty() && self.events.is_empty()
    }

    pub(super) fn front(&self, channel: Channel) -> Option<&QueuedMessage> {
        self.channel_queue(channel).front()
    }

    /// Adds a message, or returns `None` if it would exceed a hard limit.
    pub(super) fn push(
        &mut self,
        channel: Channel,
        message: QueuedMessage,
        limits: &Limits,
    ) -> Option<PressureChange> {
        let bytes = self.bytes + message.len();
        if bytes > limits.queue_bytes || self.len() >= limits.queue_messages {
            return None;
        }
        self.bytes = bytes;
        match channel {
            Channel::Event => self.events.push_back(message),
            Channel::Response | Channel::Request => self.responses.push_back(message),
        }
        let is_full =
            self.bytes >= limits.queue_blocked_bytes || self.len() >= limits.queue_blocked_messages;
        if is_full && !self.blocked {
            self.blocked = true;
            return Some(PressureChange::Blocked);
        }
        Some(PressureChange::Unchanged)
    }

    /// Removes the first message of a channel, after it has been sent.
    pub(super) fn pop(&mut self, channel: Channel, limits: &Limits) -> PressureChange {
        let popped = match channel {
            Channel::Event => self.events.pop_front(),
            Channel::Response | Channel::Request => self.responses.pop_front(),
        };
        self.bytes -= popped.map_or(0, |message| message.len());
        debug_assert_eq!(self.bytes == 0, self.is_empty());
        let has_drained = self.bytes <= limits.queue_blocked_bytes / 2
            && self.len() <= limits.queue_blocked_messages / 2;
        if has_drained && self.blocked {
            self.blocked = false;
            return PressureChange::Writable;
        }
        PressureChange::Unchanged
    }

    fn channel_queue(&self, channel: Channel) -> &VecDeque<QueuedMessage> {
        match channel {
            Channel::Event => &self.events,
            Channel::Response | Channel::Request => &self.responses,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(len: usize) -> QueuedMessage {
        QueuedMessage { id: 0, error: 0, body: vec![0; len] }
    }

    #[test]
    fn it_says_blocked_once_and_writable_once() {
        let limits = Limits { queue_blocked_messages: 4, queue_messages: 6, ..Limits::default() };
        let mut queue = SendQueue::default();
        let mut reported = Vec::new();
        for i in 0..6 {
            let channel = if i % 2 == 0 { Channel::Event } else { Channel::Response };
            reported.push(queue.push(channel, message(1), &limits).unwrap());
        }
        use PressureChange::{Blocked, Unchanged, Writable};
        assert_eq!(reported, [Unchanged, Unchanged, Unchanged, Blocked, Unchanged, Unchanged]);
        assert_eq!(queue.push(Channel::Event, message(1), &limits), None);
        assert_eq!(queue.len(), 6);
        let mut reported = Vec::new();
        for i in 0..6 {
            let channel = if i % 2 == 0 { Channel::Event } else { Channel::Response };
            reported.push(queue.pop(channel, &limits));
        }
        assert_eq!(reported, [Unchanged, Unchanged, Unchanged, Writable, Unchanged, Unchanged]);
        assert!(queue.is_empty() && queue.bytes == 0);
    }

    #[test]
    fn bytes_are_bounded_too() {
        let limits = Limits { queue_blocked_bytes: 100, queue_bytes: 200, ..Limits::default() };
        let mut queue = SendQueue::default();
        assert_eq!(queue.push(Channel::Event, message(90), &limits), Some(PressureChange::Blocked));
        assert_eq!(queue.push(Channel::Event, message(90), &limits), None);
        assert_eq!(
            queue.push(Channel::Response, message(50), &limits),
            Some(PressureChange::Unchanged)
        );
        assert_eq!(queue.pop(Channel::Event, &limits), PressureChange::Unchanged);
        assert_eq!(queue.pop(Channel::Response, &limits), PressureChange::Writable);
    }
}
