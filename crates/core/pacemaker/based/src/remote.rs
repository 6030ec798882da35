//! Remote CIB access up to the login: the TCP listeners, and the checks of users' passwords.
//!
//! A connection whose login is accepted becomes a client; see `clients::remote`.
//!
//! Sources: `daemons/based/based_remote.c` and `lib/cib/cib_remote.c` of Pacemaker 2.1.9.

mod logins;
mod message;
mod ports;

use std::time::Duration;

use ha_xml::NodeRef;
use sansio::edge::{Child, ChildEvent, Conn, Frame, Level, ListenerId};
use sansio::{Mono, Now};

use self::logins::{Logins, PendingLogin};
pub(crate) use self::message::{Message, is_valid_name};
pub use self::ports::PORT_ATTRIBUTES;
pub(crate) use self::ports::Ports;
use crate::login_check;
use crate::outbox::{Outbox, Output};

/// How many connections without a valid login are logged in each [`LOG_PERIOD`].
const MAX_LINES_PER_PERIOD: u32 = 20;
const LOG_PERIOD: Duration = Duration::from_secs(60);

pub(crate) struct RemoteAccess {
    ports: Ports,
    pam_service: String,
    logins: Logins,
    log_limiter: LogLimiter,
}

/// A connection whose login check has succeeded.
pub(crate) struct AcceptedLogin {
    pub(crate) conn: Conn,
    pub(crate) address: String,
    pub(crate) user: String,
    pub(crate) client_name: Option<String>,
}

/// Why a connection is closed before its login has been accepted or refused.
#[derive(Clone, Copy, Debug, thiserror::Error)]
enum Rejection {
    #[error("it did not log in within 10 s")]
    LoginTimeout,
    #[error("PAM did not answer in time, or too many logins are waiting for it")]
    CheckTimeout,
    #[error("its first message is not a valid login")]
    NotALogin,
    #[error("it sent another message before its login was accepted")]
    SecondMessage,
}

impl RemoteAccess {
    pub(crate) fn new() -> Self {
        Self {
            ports: Ports::default(),
            pam_service: "login".into(),
            logins: Logins::default(),
            log_limiter: LogLimiter { period_end: Mono(0), lines: 0 },
        }
    }

    pub(crate) fn set_pam_service(&mut self, service: String) {
        self.pam_service = service;
    }

    /// Takes the ports from the CIB on disk. As with upstream, later changes need a restart.
    pub(crate) fn read_ports(&mut self, cib: NodeRef<'_>) {
        self.ports = Ports::from_cib(cib);
    }

    pub(crate) fn ports(&self) -> &Ports {
        &self.ports
    }

    pub(crate) fn listen(&self, out: &mut Outbox) {
        for (id, port, security) in self.ports.listeners() {
            out.push(Output::Listen { id, address: None, port, security });
        }
    }

    /// Logs that a listener has started, or has failed for the given reason.
    pub(crate) fn on_listen_result(&self, id: ListenerId, failure: Option<&str>, out: &mut Outbox) {
        if let Some((level, text)) = self.ports.report(id, failure) {
            out.log(level, text);
        }
    }

    /// Closes the listeners and the connections that have not logged in.
    pub(crate) fn stop(&mut self, reason: &str, out: &mut Outbox) {
        for (id, ..) in self.ports.listeners() {
            out.push(Output::StopListening(id));
        }
        for conn in self.logins.clear() {
            out.push(Output::Close { conn, why: reason.into() });
        }
    }

    pub(crate) fn on_incoming(&mut self, now: Now, conn: Conn, address: String) {
        self.logins.add(now.mono, conn, address);
    }

    /// Whether this is a remote connection that has not logged in yet.
    pub(crate) fn is_pending(&self, conn: Conn) -> bool {
        self.logins.contains(conn)
    }

    /// [BASED-25] A pending connection may send one login. Anything else closes it.
    pub(crate) fn on_frame(&mut self, now: Now, conn: Conn, frame: &Frame, out: &mut Outbox) {
        if let Message::Login(login) = Message::parse(&frame.body)
            && self.logins.submit(now.mono, conn, login)
        {
            return self.start_checks(out);
        }
        let Some(pending) = self.logins.remove(conn) else { return };
        let reason = match pending.user {
            Some(_) => Rejection::SecondMessage,
            None => Rejection::NotALogin,
        };
        self.reject(now, conn, &pending, reason, out);
    }

    /// Handles the disconnection of a client that has not logged in.
    pub(crate) fn on_closed(&mut self, now: Now, conn: Conn, reason: &str, out: &mut Outbox) {
        self.logins.remove(conn);
        let text = format!("A remote client disconnected before its login: {reason}");
        self.log_limiter.log(now, Level::Info, text, out);
    }

    /// The pending connection that times out next.
    pub(crate) fn next_deadline(&self) -> Option<(Mono, Conn)> {
        self.logins.next_deadline()
    }

    pub(crate) fn on_timeout(&mut self, now: Now, conn: Conn, out: &mut Outbox) {
        let Some(pending) = self.logins.remove(conn) else { return };
        let reason = match pending.user {
            Some(_) => Rejection::CheckTimeout,
            None => Rejection::LoginTimeout,
        };
        self.reject(now, conn, &pending, reason, out);
    }

    /// Starts as many of the queued login checks as the limits allow.
    pub(crate) fn start_checks(&mut self, out: &mut Outbox) {
        while let Some(spawn) = self.logins.start_check(&self.pam_service) {
            out.push(Output::Spawn(spawn));
        }
    }

    /// Handles the end of a login check. Returns the login if it was accepted and its connection is
    /// still open.
    pub(crate) fn finish_check(
        &mut self,
        child: Child,
        event: &ChildEvent,
        out: &mut Outbox,
    ) -> Option<AcceptedLogin> {
        let (conn, address) = self.logins.finish_check(child)?;
        let pending = self.logins.remove(conn);
        // These lines bypass the log limiter. Every wrong password must be logged, and the limit on
        // concurrent checks already bounds their rate.
        match (login_check::verdict(event), pending) {
            (Ok(()), Some(PendingLogin { address, user, client_name, .. })) => {
                let user = user.unwrap_or_default();
                return Some(AcceptedLogin { conn, address, user, client_name });
            }
            (Ok(()), None) => {}
            (Err(error), Some(PendingLogin { user, .. })) => {
                let user = user.unwrap_or_default();
                let text = format!("Refused the remote login of {user} from {address}: {error}");
                out.log(Level::Warning, text);
                out.push(Output::Close { conn, why: error.to_string() });
            }
            (Err(error), None) => {
                out.log(Level::Warning, format!("Refused a remote login from {address}: {error}"));
            }
        }
        None
    }

    fn reject(
        &mut self,
        now: Now,
        conn: Conn,
        pending: &PendingLogin,
        reason: Rejection,
        out: &mut Outbox,
    ) {
        let text = format!("Closing the remote connection from {}: {reason}", pending.address);
        self.log_limiter.log(now, Level::Warning, text, out);
        out.push(Output::Close { conn, why: reason.to_string() });
    }
}

/// Limits the rate of the log lines that any host on the network can cause.
struct LogLimiter {
    period_end: Mono,
    /// The lines in the current period, including the suppressed ones.
    lines: u32,
}

impl LogLimiter {
    fn log(&mut self, now: Now, level: Level, mut text: String, out: &mut Outbox) {
        if now.mono >= self.period_end {
            *self = Self { period_end: now.mono + LOG_PERIOD, lines: 0 };
        }
        self.lines = self.lines.saturating_add(1);
        if self.lines == MAX_LINES_PER_PERIOD {
            text.push_str(" (similar messages are suppressed for up to a minute)");
        }
        if self.lines <= MAX_LINES_PER_PERIOD {
            out.log(level, text);
        }
    }
}
