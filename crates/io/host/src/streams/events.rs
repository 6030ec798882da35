//! The events that the tasks of streams and listeners send to the event loop.

use sansio::edge::{Conn, DialError, Frame, ListenerId};
use tokio::sync::mpsc;

use super::setup::Established;

/// What a task reports about a stream.
pub(super) enum StreamEvent {
    Dialed(Box<Established>),
    DialFailed(DialError, String),
    Frame(Frame),
    Blocked,
    Writable,
    Closed(String),
}

/// What a task reports about a listener.
pub(super) enum ListenerEvent {
    Listening,
    Failed(String),
    Accepted(Box<Established>),
}

/// Distinguishes two uses of the same ID, so that late events of the first are dropped.
pub(super) type Serial = u64;

pub(super) enum Event {
    Stream(Conn, Serial, StreamEvent),
    Listener(ListenerId, Serial, ListenerEvent),
}

/// The sender through which a task reports its events to the event loop.
#[derive(Clone)]
pub(super) struct Reporter<Id> {
    pub(super) id: Id,
    pub(super) serial: Serial,
    pub(super) events: mpsc::Sender<Event>,
}

// Sending fails only while the daemon exits, when no event matters.
impl Reporter<Conn> {
    pub(super) async fn report(&self, event: StreamEvent) {
        let _ = self.events.send(Event::Stream(self.id, self.serial, event)).await;
    }
}

impl Reporter<ListenerId> {
    pub(super) async fn report(&self, event: ListenerEvent) {
        let _ = self.events.send(Event::Listener(self.id, self.serial, event)).await;
    }
}
