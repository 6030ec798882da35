//! The remote connections that have not logged in, and the checks of their passwords [BASED-26].
//!
//! The driver bounds the number of these connections and the size of their messages (RTP-2, RTP-7).

use std::collections::BTreeMap;
use std::time::Duration;

use sansio::Mono;
use sansio::edge::{Child, Conn, Spawn};

use super::message::Login;
use crate::login_check;

/// How long a client may take to send its login.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a login may wait for its check, and how long the check may run.
const CHECK_TIMEOUT: Duration = Duration::from_secs(20);

/// How many checks may run at a time.
const MAX_CHECKS: usize = 16;

/// How many checks may run at a time for one address, so that one host cannot occupy all of them
/// with wrong passwords.
const MAX_CHECKS_PER_ADDRESS: usize = 4;

/// A connection that has not logged in.
pub(super) struct PendingLogin {
    pub(super) address: String,
    /// The user's name, once the login message has arrived.
    pub(super) user: Option<String>,
    pub(super) client_name: Option<String>,
    /// The standard input of the check, which contains the password. It is taken when the check
    /// starts.
    credentials: Option<Vec<u8>>,
    deadline: Mono,
}

/// A running check. It outlives its connection, so that hanging up does not shorten the delay
/// after a wrong password.
struct RunningCheck {
    conn: Conn,
    address: String,
}

#[derive(Default)]
pub(super) struct Logins {
    pending: BTreeMap<Conn, PendingLogin>,
    checks: BTreeMap<Child, RunningCheck>,
    last_child: u64,
}

impl Logins {
    pub(super) fn add(&mut self, now: Mono, conn: Conn, address: String) {
        let deadline = now + LOGIN_TIMEOUT;
        let pending =
            PendingLogin { address, user: None, client_name: None, credentials: None, deadline };
        self.pending.insert(conn, pending);
    }

    pub(super) fn contains(&self, conn: Conn) -> bool {
        self.pending.contains_key(&conn)
    }

    pub(super) fn remove(&mut self, conn: Conn) -> Option<PendingLogin> {
        self.pending.remove(&conn)
    }

    /// Queues the check of a login. Returns false if the connection has sent one already.
    pub(super) fn submit(&mut self, now: Mono, conn: Conn, login: Login) -> bool {
        let Some(pending) = self.pending.get_mut(&conn).filter(|pending| pending.user.is_none())
        else {
            return false;
        };
        pending.credentials = Some(login_check::encode(&login.user, &login.password));
        pending.user = Some(login.user);
        pending.client_name = login.client_name;
        pending.deadline = now + CHECK_TIMEOUT;
        true
    }

    /// Starts the check of the oldest connection that the limits allow.
    pub(super) fn start_check(&mut self, service: &str) -> Option<Spawn> {
        if self.checks.len() >= MAX_CHECKS {
            return None;
        }
        let running = |address: &str| self.checks.values().filter(|c| c.address == address).count();
        let (conn, pending) = self.pending.iter_mut().find(|(_, pending)| {
            pending.credentials.is_some() && running(&pending.address) < MAX_CHECKS_PER_ADDRESS
        })?;
        let credentials = pending.credentials.take()?;
        self.last_child += 1;
        let child = Child(self.last_child);
        self.checks.insert(child, RunningCheck { conn: *conn, address: pending.address.clone() });
        Some(login_check::spawn(child, service, &pending.address, credentials, CHECK_TIMEOUT))
    }

    /// Ends a check, and returns its connection and that connection's address.
    pub(super) fn finish_check(&mut self, child: Child) -> Option<(Conn, String)> {
        self.checks.remove(&child).map(|check| (check.conn, check.address))
    }

    /// The connection that times out next.
    pub(super) fn next_deadline(&self) -> Option<(Mono, Conn)> {
        self.pending.iter().map(|(conn, pending)| (pending.deadline, *conn)).min()
    }

    /// Removes all connections. Running checks exit with the daemon.
    pub(super) fn clear(&mut self) -> Vec<Conn> {
        std::mem::take(&mut self.pending).into_keys().collect()
    }
}
