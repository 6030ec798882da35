//! The connection to the executor, which runs alert agents. It is opened for the first alert.

use std::collections::VecDeque;
use std::time::Duration;

use agents::alerts::AlertInvocation;
use messaging::ipc::{Codec, Flags, IpcError, STARTUP_TIMEOUT_S};
use pcmk_proto::executor::{self, Request};
use sansio::edge::{Channel, Conn, Input, Level, Output};
use sansio::{Mono, NoJob, Now};

use crate::outputs::Outputs;

const CLIENT_NAME: &str = "attrd";
/// Further alerts are dropped while this many are waiting for the connection.
const MAX_QUEUED: usize = 1000;
/// One second apart, the attempts span the time that the executor may take to start.
const MAX_CONNECT_ATTEMPTS: u32 = STARTUP_TIMEOUT_S + 1;
const RECONNECT_DELAY: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Disconnected,
    Connecting,
    Registering,
    Ready,
}

pub(super) struct ExecutorLink {
    state: State,
    /// The current or last connection. Each attempt uses the next number.
    conn: Conn,
    codec: Codec,
    last_request_id: i32,
    failed_attempts: u32,
    retry_at: Option<Mono>,
    /// Serialized requests that wait for the connection.
    queue: VecDeque<String>,
}

impl ExecutorLink {
    pub(super) fn new(codec: Codec, first_conn: u64) -> Self {
        Self {
            state: State::Disconnected,
            conn: Conn(first_conn),
            codec,
            last_request_id: 0,
            failed_attempts: 0,
            retry_at: None,
            queue: VecDeque::new(),
        }
    }

    /// Asks the executor to run an alert agent, connecting first if necessary.
    pub(super) fn submit(&mut self, out: &mut Outputs, alert: &AlertInvocation) {
        let (id, path, variables) = (&alert.id, &alert.path, &alert.variables);
        if self.queue.len() >= MAX_QUEUED || out.is_crowded() {
            let text = format!(
                "Dropping alert {id}: the limit of {MAX_QUEUED} alerts queued for the executor is \
                 reached"
            );
            return out.log(Level::Warning, text);
        }
        let timeout_ms = i32::try_from(alert.timeout_ms).unwrap_or(i32::MAX);
        self.queue
            .push_back(Request::Alert { id, path, timeout_ms, variables }.to_xml(CLIENT_NAME));
        match self.state {
            State::Disconnected if self.retry_at.is_none() => self.connect(out),
            State::Ready => self.flush(out),
            State::Disconnected | State::Connecting | State::Registering => {}
        }
    }

    /// Handles an input from the executor, or returns any other input.
    pub(super) fn handle_input(
        &mut self,
        out: &mut Outputs,
        now: Now,
        input: Input<NoJob>,
    ) -> Option<Input<NoJob>> {
        match input {
            Input::Connected { conn, .. } if self.owns(conn) => {
                self.state = State::Registering;
                // A registration is far below the size limit, which is the only cause of an error.
                let _ = self.send(out, &executor::registration(CLIENT_NAME));
            }
            Input::Frame { conn, frame } if self.owns(conn) => {
                // The first response completes the registration. Later frames report the results
                // of alerts, which are not needed.
                if frame.channel == Channel::Response && self.state == State::Registering {
                    self.state = State::Ready;
                    self.failed_attempts = 0;
                    self.flush(out);
                }
            }
            Input::Closed { conn, why } if self.owns(conn) => self.on_closed(out, now, &why),
            other => return Some(other),
        }
        None
    }

    pub(super) fn poll_timeout(&self) -> Option<Mono> {
        self.retry_at
    }

    pub(super) fn handle_timeout(&mut self, out: &mut Outputs, now: Now) {
        if self.retry_at.take_if(|deadline| *deadline <= now.mono).is_some() {
            self.connect(out);
        }
    }

    fn owns(&self, conn: Conn) -> bool {
        self.state != State::Disconnected && conn == self.conn
    }

    fn connect(&mut self, out: &mut Outputs) {
        debug_assert_eq!(self.state, State::Disconnected, "there is at most one connection");
        self.conn = Conn(self.conn.0 + 1);
        self.state = State::Connecting;
        out.push(Output::Connect { conn: self.conn, service: executor::SERVICE.to_owned() });
    }

    fn on_closed(&mut self, out: &mut Outputs, now: Now, reason: &str) {
        self.state = State::Disconnected;
        if self.queue.is_empty() {
            return;
        }
        self.failed_attempts += 1;
        if self.failed_attempts < MAX_CONNECT_ATTEMPTS {
            self.retry_at = Some(now.mono + RECONNECT_DELAY);
            return;
        }
        let count = self.queue.len();
        self.queue.clear();
        self.failed_attempts = 0;
        let text = format!("Dropping {count} alerts: could not connect to the executor: {reason}");
        out.log(Level::Error, text);
    }

    fn flush(&mut self, out: &mut Outputs) {
        while let Some(request) = self.queue.pop_front() {
            if let Err(error) = self.send(out, &request) {
                out.log(Level::Error, format!("Could not send an alert to the executor: {error}"));
            }
        }
    }

    fn send(&mut self, out: &mut Outputs, request: &str) -> Result<(), IpcError> {
        self.last_request_id = messaging::counter::next(self.last_request_id);
        let frame =
            self.codec.request(self.last_request_id, Flags::CLIENT_RESPONSE, request.as_bytes())?;
        out.push(Output::Frame { conn: self.conn, frame });
        Ok(())
    }
}
