//! Runs this crate's server in a thread, with the same test protocol as the C server.

use std::collections::BTreeMap;
use std::sync::{Arc, Condvar, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use qb_ipc::{
    AccessRule, Conn, ConnectionStats, Event, Frame, SendError, Server, ServerConfig, ServiceStats,
};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::{ASK_CLOSE, ASK_DIE, ASK_EVENTS, ASK_FLOW, ECHO_ERROR, pattern};

/// The queue length at which the service reports `Blocked`.
const BLOCKED_MESSAGES: usize = 256;

/// A summary of one event of the server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Log {
    Accepted(Conn, u32, u32),
    Closed(Conn, String),
    Blocked(Conn),
    Writable(Conn),
}

enum Command {
    Flow(u8),
    Stats(std::sync::mpsc::Sender<(ServiceStats, Vec<ConnectionStats>)>),
    Event(i32, Vec<u8>),
    Stop,
}

/// A running service.
pub(crate) struct Service {
    commands: UnboundedSender<Command>,
    thread: Option<JoinHandle<()>>,
    log: Arc<(Mutex<Vec<Log>>, Condvar)>,
}

impl Service {
    pub(crate) fn start(config: ServerConfig, rule: AccessRule) -> Self {
        let (commands, receiver) = unbounded_channel();
        let log = Arc::<(Mutex<Vec<Log>>, Condvar)>::default();
        let thread_log = Arc::clone(&log);
        let (ready, is_ready) = std::sync::mpsc::channel();
        let thread = std::thread::spawn(move || {
            super::block_on(run(config, rule, thread_log, receiver, || ready.send(()).unwrap()));
        });
        is_ready.recv().unwrap();
        Self { commands, thread: Some(thread), log }
    }

    /// Sets the flow control level of every client.
    pub(crate) fn flow(&self, level: u8) {
        self.commands.send(Command::Flow(level)).unwrap();
    }

    /// Sends an event to every client, and ignores errors.
    pub(crate) fn event(&self, id: i32, body: Vec<u8>) {
        self.commands.send(Command::Event(id, body)).unwrap();
    }

    pub(crate) fn stats(&self) -> (ServiceStats, Vec<ConnectionStats>) {
        let (send, receive) = std::sync::mpsc::channel();
        self.commands.send(Command::Stats(send)).unwrap();
        receive.recv_timeout(Duration::from_secs(60)).unwrap()
    }

    /// Everything that has happened so far.
    pub(crate) fn log(&self) -> Vec<Log> {
        self.log.0.lock().unwrap().clone()
    }

    /// Waits until the log has a matching entry.
    #[track_caller]
    pub(crate) fn wait_for(&self, what: impl Fn(&Log) -> bool) -> Log {
        let (log, changed) = &*self.log;
        let log = log.lock().unwrap();
        let found = |log: &Vec<Log>| log.iter().find(|entry| what(entry)).cloned();
        let (log, timeout) = changed
            .wait_timeout_while(log, Duration::from_secs(60), |log| found(log).is_none())
            .unwrap();
        assert!(!timeout.timed_out(), "it did not happen: {log:#?}");
        found(&log).unwrap()
    }

    /// Waits until `count` connections have closed, and returns the reason for the last one.
    #[track_caller]
    pub(crate) fn wait_closed(&self, count: usize) -> String {
        super::eventually("connections to end", || self.closed().len() >= count);
        self.closed().pop().unwrap()
    }

    pub(crate) fn closed(&self) -> Vec<String> {
        let why = |entry| if let Log::Closed(_, why) = entry { Some(why) } else { None };
        self.log().into_iter().filter_map(why).collect()
    }

    pub(crate) fn accepted(&self) -> usize {
        self.log().iter().filter(|e| matches!(e, Log::Accepted(..))).count()
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        let _ = self.commands.send(Command::Stop);
        let result = self.thread.take().unwrap().join();
        assert!(result.is_ok() || std::thread::panicking(), "the service panicked");
    }
}

/// Serves forever in this thread, for a process that will be killed.
pub(crate) fn serve(config: ServerConfig, rule: AccessRule, ready: impl FnOnce()) {
    let (_commands, receiver) = unbounded_channel();
    super::block_on(run(config, rule, Arc::default(), receiver, ready));
}

async fn run(
    config: ServerConfig,
    rule: AccessRule,
    log: Arc<(Mutex<Vec<Log>>, Condvar)>,
    commands: UnboundedReceiver<Command>,
    ready: impl FnOnce(),
) {
    let mut config = config;
    config.limits.queue_blocked_messages = BLOCKED_MESSAGES;
    let server = Server::listen(config, rule).unwrap();
    ready();
    EchoLoop { server, log, events: BTreeMap::new() }.run(commands).await;
}

struct EchoLoop {
    server: Server,
    log: Arc<(Mutex<Vec<Log>>, Condvar)>,
    /// The events that remain to be sent to each client: the next number, the count and the length.
    events: BTreeMap<Conn, (u32, u32, u32)>,
}

impl EchoLoop {
    async fn run(mut self, mut commands: UnboundedReceiver<Command>) {
        loop {
            tokio::select! {
                command = commands.recv() => match command {
                    Some(Command::Flow(level)) => self.flow(level),
                    Some(Command::Event(id, body)) => self.event(id, &body),
                    Some(Command::Stats(to)) => self.stats(&to),
                    Some(Command::Stop) | None => return,
                },
                event = self.server.next_event() => self.handle(event),
            }
        }
    }

    fn flow(&mut self, level: u8) {
        for conn in self.server.connections().collect::<Vec<_>>() {
            self.server.set_flow_control(conn, level);
        }
    }

    fn event(&mut self, id: i32, body: &[u8]) {
        for conn in self.server.connections().collect::<Vec<_>>() {
            let _ = self.server.send_event(conn, id, 0, body);
        }
    }

    fn stats(&self, to: &std::sync::mpsc::Sender<(ServiceStats, Vec<ConnectionStats>)>) {
        let each = self.server.connections().filter_map(|c| self.server.connection_stats(c));
        let _ = to.send((self.server.stats(), each.collect()));
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Request { conn, frame } => self.request(conn, frame),
            Event::Accepted { conn, peer } => {
                let (uid, gid) = (peer.credentials.uid, peer.credentials.gid);
                self.note(Log::Accepted(conn, uid, gid));
            }
            Event::Closed { conn, why } => {
                self.events.remove(&conn);
                self.note(Log::Closed(conn, why));
            }
            Event::Blocked(conn) => self.note(Log::Blocked(conn)),
            Event::Writable(conn) => {
                self.note(Log::Writable(conn));
                self.send_events(conn);
            }
        }
    }

    fn note(&self, entry: Log) {
        self.log.0.lock().unwrap().push(entry);
        self.log.1.notify_all();
    }

    fn request(&mut self, conn: Conn, frame: Frame) {
        let word = |at: usize| {
            frame.body.get(at..at + 4).map_or(0, |b| u32::from_ne_bytes(b.try_into().unwrap()))
        };
        match frame.id {
            ASK_EVENTS => {
                let _ = self.server.respond(conn, frame.id, 0, &[]);
                self.events.insert(conn, (0, word(0), word(4)));
                self.send_events(conn);
            }
            ASK_FLOW => {
                self.server.set_flow_control(conn, u8::try_from(word(0)).unwrap_or(9));
                let _ = self.server.respond(conn, frame.id, 0, &[]);
            }
            ASK_CLOSE => self.server.close(conn, "asked to"),
            ASK_DIE => std::process::exit(3),
            id => {
                // A response is eight bytes longer than its request, and may not fit.
                let answer = self.server.respond(conn, id, ECHO_ERROR, &frame.body);
                assert!(answer.is_ok() || answer != Err(SendError::Gone) || self.has_ended(conn));
            }
        }
    }

    fn has_ended(&self, conn: Conn) -> bool {
        self.server.peer(conn).is_none()
    }

    /// Sends events until the queue is blocked. The rest follow after `Writable`.
    fn send_events(&mut self, conn: Conn) {
        let Some((mut next, count, len)) = self.events.remove(&conn) else { return };
        while next < count {
            if self.is_blocked(conn) {
                self.events.insert(conn, (next, count, len));
                return;
            }
            let body = pattern(next, len as usize);
            if self.server.send_event(conn, next.cast_signed(), 0, &body).is_err() {
                return;
            }
            next += 1;
        }
    }

    /// The `Blocked` event is not returned until the server is polled again, so this compares the
    /// queue length with the same threshold.
    fn is_blocked(&self, conn: Conn) -> bool {
        let queued = self.server.connection_stats(conn).map_or(0, |s| s.queued);
        queued >= BLOCKED_MESSAGES as u64
    }
}
