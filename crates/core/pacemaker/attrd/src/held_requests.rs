//! Holds the requests of clients until the local node's old attributes are erased [ATTR-11].
//!
//! The writer is usually on another node, so its write of a new value could overtake the erasure.

use crate::message::Message;
use crate::sync_points::ReplyTo;

/// With this many requests, the daemon stops waiting.
const MAX_HELD: usize = 10_000;

#[derive(Debug, Default)]
pub(crate) struct HeldRequests {
    /// The ID of the pending CIB call that erases the attributes.
    erasure: Option<i32>,
    requests: Vec<(ReplyTo, Message)>,
}

impl HeldRequests {
    pub(crate) fn hold_until(&mut self, erasure: Option<i32>) {
        self.erasure = erasure;
    }

    pub(crate) fn awaits(&self, call_id: i32) -> bool {
        self.erasure == Some(call_id)
    }

    /// Adds a request, and returns those that must be executed now.
    pub(crate) fn push(&mut self, reply_to: ReplyTo, request: Message) -> Vec<(ReplyTo, Message)> {
        self.requests.push((reply_to, request));
        match self.erasure {
            Some(_) if self.requests.len() < MAX_HELD => Vec::new(),
            _ => self.release(),
        }
    }

    /// Ends the wait, and returns the requests in the order of their arrival.
    pub(crate) fn release(&mut self) -> Vec<(ReplyTo, Message)> {
        std::mem::take(self).requests
    }
}
