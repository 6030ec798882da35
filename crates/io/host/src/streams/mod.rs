//! TCP streams: the driver's side of `Dial` and `Listen` (docs/spec/remote-transport.md).
//!
//! Listeners, dials and all handshakes run on a setup thread that starts at first use, so that
//! unauthenticated peers take no time from the event loop. An established stream moves to a task on
//! the event loop's thread. All these tasks report through one bounded queue, which admits waiting
//! senders in order.

mod dial;
mod established;
mod events;
mod listen;
mod resolve;
mod setup;

use std::collections::{BTreeMap, VecDeque};
use std::task::{Context, Poll};
use std::time::Duration;

use sansio::edge::{Conn, DialError, Frame, Input, ListenerId};
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinHandle, JoinSet};

use events::{Event, ListenerEvent, Reporter, Serial, StreamEvent};
pub use setup::StreamSettings;
pub(crate) use setup::Target;
use setup::{Established, Setup};

/// Accepted streams are numbered from here, far above accepted local connections.
const FIRST_ACCEPTED: u64 = 1 << 48;

/// How many events may wait for the loop before their senders stop reading.
const QUEUED_EVENTS: usize = 64;

/// The limit for the number of streams in [`Streams::untrusted`].
const MAX_UNTRUSTED: usize = 128;

enum Stream {
    Dialing(AbortHandle),
    /// Dropping the sender makes the task flush and close.
    Open(mpsc::UnboundedSender<Frame>),
}

/// The daemon's streams and listeners.
pub(crate) struct Streams<R> {
    settings: StreamSettings,
    setup: Option<Setup>,
    streams: BTreeMap<Conn, (Serial, Stream)>,
    /// The accepted streams whose peers have not logged in, oldest first. A peer without a
    /// pre-shared key counts as logged in once the core sends it a frame.
    untrusted: Vec<(Conn, std::net::IpAddr)>,
    listeners: BTreeMap<ListenerId, (Serial, JoinHandle<()>)>,
    /// Stopped listeners whose sockets may still be open.
    stopped: Vec<JoinHandle<()>>,
    tasks: JoinSet<()>,
    sender: mpsc::Sender<Event>,
    events: mpsc::Receiver<Event>,
    /// An event that was received while waiting.
    held: Option<Event>,
    /// Inputs that this module produces itself, without a task.
    inputs: VecDeque<Input<R>>,
    last_serial: Serial,
    next_accepted: u64,
}

impl<R> Streams<R> {
    pub(crate) fn new(settings: StreamSettings) -> Self {
        let (sender, events) = mpsc::channel(QUEUED_EVENTS);
        Self {
            settings,
            setup: None,
            streams: BTreeMap::new(),
            untrusted: Vec::new(),
            listeners: BTreeMap::new(),
            stopped: Vec::new(),
            tasks: JoinSet::new(),
            sender,
            events,
            held: None,
            inputs: VecDeque::new(),
            last_serial: 0,
            next_accepted: FIRST_ACCEPTED,
        }
    }

    pub(crate) fn owns(&self, conn: Conn) -> bool {
        self.streams.contains_key(&conn)
    }

    pub(crate) fn dial(&mut self, conn: Conn, target: Target, timeout: Duration) {
        if self.owns(conn) {
            tracing::error!("Not opening connection {} to {target}: this ID is in use", conn.0);
            return;
        }
        let reporter = self.reporter(conn);
        match self.setup() {
            Ok(setup) => {
                let serial = reporter.serial;
                let task = setup.spawn(dial::run(setup.clone(), target, timeout, reporter));
                self.streams.insert(conn, (serial, Stream::Dialing(task.abort_handle())));
            }
            Err(error) => {
                let why = format!("cannot connect to {target}: {error}");
                let error = DialError::Unreachable;
                self.inputs.push_back(Input::DialFailed { conn, error, why });
            }
        }
    }

    /// Starts a listener. It replaces one with the same ID.
    pub(crate) fn listen(&mut self, id: ListenerId, target: Target) {
        self.stop_listening(id);
        let reporter = self.reporter(id);
        match self.setup() {
            Ok(setup) => {
                let (serial, stopped) = (reporter.serial, std::mem::take(&mut self.stopped));
                let task = setup.spawn(listen::run(setup.clone(), target, stopped, reporter));
                self.listeners.insert(id, (serial, task));
            }
            Err(error) => {
                let why = format!("cannot listen on {target}: {error}");
                self.inputs.push_back(Input::ListenFailed { id, why });
            }
        }
    }

    pub(crate) fn stop_listening(&mut self, id: ListenerId) {
        if let Some((_, task)) = self.listeners.remove(&id) {
            task.abort();
            self.stopped.push(task);
        }
    }

    /// Queues a frame. It is dropped unless the stream is established.
    pub(crate) fn send(&mut self, conn: Conn, frame: Frame) {
        if let Some((_, Stream::Open(frames))) = self.streams.get(&conn) {
            // If the task has ended, its `Closed` is on the way.
            let _ = frames.send(frame);
            self.untrusted.retain(|(other, _)| *other != conn);
        }
    }

    /// Cancels a dial, or closes a stream after flushing it. No further input names it.
    pub(crate) fn close(&mut self, conn: Conn) {
        if let Some((_, Stream::Dialing(task))) = self.streams.remove(&conn) {
            task.abort();
        }
        self.untrusted.retain(|(other, _)| *other != conn);
        self.inputs.retain(|input| {
            !matches!(input, Input::Closed { conn: c, .. } | Input::DialFailed { conn: c, .. } if *c == conn)
        });
    }

    /// Ready if [`Streams::take`] may have an input. Otherwise the task is woken when it has one.
    pub(crate) fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.held.is_some() || !self.inputs.is_empty() {
            return Poll::Ready(());
        }
        self.events.poll_recv(cx).map(|event| self.held = event)
    }

    /// The next input, without waiting.
    pub(crate) fn take(&mut self) -> Option<Input<R>> {
        while self.inputs.is_empty() {
            let input = match self.held.take().or_else(|| self.events.try_recv().ok())? {
                Event::Stream(conn, serial, event) => self.on_stream(conn, serial, event),
                Event::Listener(id, serial, event) => self.on_listener(id, serial, event),
            };
            self.inputs.extend(input);
        }
        self.inputs.pop_front()
    }

    /// Flushes and closes all streams, but waits no longer than `timeout`.
    pub(crate) async fn finish(&mut self, timeout: Duration) {
        self.listeners.values().for_each(|(_, task)| task.abort());
        self.streams.clear();
        self.events.close();
        let flushed = async { while self.tasks.join_next().await.is_some() {} };
        let _ = tokio::time::timeout(timeout, flushed).await;
    }

    fn on_stream(&mut self, conn: Conn, serial: Serial, event: StreamEvent) -> Option<Input<R>> {
        self.streams.get(&conn).filter(|(current, _)| *current == serial)?;
        Some(match event {
            StreamEvent::Dialed(stream) => {
                self.open(conn, *stream);
                Input::Dialed { conn }
            }
            StreamEvent::DialFailed(error, why) => {
                self.close(conn);
                Input::DialFailed { conn, error, why }
            }
            StreamEvent::Frame(frame) => Input::Frame { conn, frame },
            StreamEvent::Blocked => Input::Blocked(conn),
            StreamEvent::Writable => Input::Writable(conn),
            StreamEvent::Closed(why) => {
                self.close(conn);
                Input::Closed { conn, why }
            }
        })
    }

    fn on_listener(
        &mut self,
        id: ListenerId,
        serial: Serial,
        event: ListenerEvent,
    ) -> Option<Input<R>> {
        self.listeners.get(&id).filter(|(current, _)| *current == serial)?;
        Some(match event {
            ListenerEvent::Listening => Input::Listening(id),
            ListenerEvent::Failed(why) => {
                self.listeners.remove(&id);
                Input::ListenFailed { id, why }
            }
            ListenerEvent::Accepted(stream) => {
                let (conn, address) = (Conn(self.next_accepted), stream.peer);
                self.next_accepted += 1;
                if !stream.connection.is_trusted() {
                    self.evict_untrusted_if_full();
                    self.untrusted.push((conn, address));
                    debug_assert!(self.untrusted.len() <= MAX_UNTRUSTED);
                }
                self.open(conn, *stream);
                Input::Incoming { conn, listener: id, address: address.to_string() }
            }
        })
    }

    fn evict_untrusted_if_full(&mut self) {
        if self.untrusted.len() >= MAX_UNTRUSTED
            && let Some(index) = listen::choose_victim(&self.untrusted)
        {
            let (conn, _) = self.untrusted[index];
            self.close(conn);
            let why = "too many connections have not logged in".into();
            self.inputs.push_back(Input::Closed { conn, why });
        }
    }

    fn open(&mut self, conn: Conn, stream: Established) {
        while self.tasks.try_join_next().is_some() {}
        let (sender, frames) = mpsc::unbounded_channel();
        let reporter = self.reporter(conn);
        self.streams.insert(conn, (reporter.serial, Stream::Open(sender)));
        self.tasks.spawn(established::run(stream, frames, reporter));
    }

    fn reporter<Id>(&mut self, id: Id) -> Reporter<Id> {
        self.last_serial += 1;
        Reporter { id, serial: self.last_serial, events: self.sender.clone() }
    }

    fn setup(&mut self) -> std::io::Result<Setup> {
        match &self.setup {
            Some(setup) => Ok(setup.clone()),
            None => Ok(self.setup.insert(Setup::start(self.settings.clone())?).clone()),
        }
    }
}
