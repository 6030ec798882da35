//! Probes of IPC endpoints: connection attempts that show which process serves an endpoint, if any.
//!
//! Nothing is sent on such a connection. It is closed as soon as the peer's credentials are known,
//! or when the probe times out.

use std::collections::BTreeMap;
use std::time::Duration;

use sansio::edge::{Conn, Credentials, Output};
use sansio::{Mono, Now};

use crate::runtime::Runtime;
use crate::subdaemon::SUBDAEMONS;

const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// How much longer the connection of a failed liveness check stays open for a late answer.
const LATE_TIMEOUT: Duration = Duration::from_secs(8);
/// The first connection number for probes, which lies above those of the Corosync link and of the
/// query responder.
const FIRST_CONN: u64 = 1 << 31;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProbePurpose {
    /// At startup: is the subdaemon already running?
    Discovery,
    /// Does the subdaemon still respond?
    Liveness,
    /// A liveness check has timed out: is the subdaemon only slow?
    LateAnswer,
    /// Before a respawn: has another instance taken the place of the one that exited?
    Replacement,
    /// Before a respawn: does Corosync accept connections?
    Corosync,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Probe {
    /// The index in [`SUBDAEMONS`] of the subdaemon that the probe is made for.
    pub(crate) subdaemon: usize,
    pub(crate) purpose: ProbePurpose,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ProbeResult {
    /// This process serves the endpoint.
    Served(Credentials),
    /// The connection failed for this reason.
    Failed(String),
}

/// The reason of a probe that has had no answer.
pub(crate) const TIMED_OUT: &str = "the connection timed out";

/// Whether a connection failed for lack of memory. Every connection needs files in `/dev/shm`.
/// `reason` is the driver's text for the failure, which ends with the errno. A shortage on our side
/// counts too, because it is no evidence of a hang and killing the daemon would not cure it.
pub fn is_refused_for_memory(reason: &str) -> bool {
    const ENOMEM: &str = "(os error 12)";
    const ENOSPC: &str = "(os error 28)";
    reason.ends_with(ENOSPC) || reason.ends_with(ENOMEM)
}

#[derive(Clone, Debug)]
pub(crate) struct Probes {
    /// Each pending probe, with its deadline.
    pending: BTreeMap<Conn, (Mono, Probe)>,
    next_conn: u64,
}

impl Probes {
    pub(crate) fn new() -> Self {
        Self { pending: BTreeMap::new(), next_conn: FIRST_CONN }
    }

    pub(crate) fn start(
        &mut self,
        rt: &mut Runtime,
        now: Now,
        subdaemon: usize,
        purpose: ProbePurpose,
    ) {
        let service =
            if purpose == ProbePurpose::Corosync { "cpg" } else { SUBDAEMONS[subdaemon].service };
        let conn = Conn(self.next_conn);
        self.next_conn += 1;
        self.pending.insert(conn, (now.mono + PROBE_TIMEOUT, Probe { subdaemon, purpose }));
        rt.push(Output::Connect { conn, service: service.to_owned() });
    }

    pub(crate) fn is_pending(&self, subdaemon: usize, purpose: ProbePurpose) -> bool {
        self.pending.values().any(|(_, probe)| *probe == Probe { subdaemon, purpose })
    }

    /// Closes a connection that was established, and returns its probe.
    pub(crate) fn on_connected(&mut self, rt: &mut Runtime, conn: Conn) -> Option<Probe> {
        let probe = self.remove(conn)?;
        rt.push(Output::Close { conn, why: "the liveness check succeeded".into() });
        Some(probe)
    }

    /// Removes and returns the probe that uses this connection, if there is one.
    pub(crate) fn remove(&mut self, conn: Conn) -> Option<Probe> {
        self.pending.remove(&conn).map(|(_, probe)| probe)
    }

    pub(crate) fn next_deadline(&self) -> Option<Mono> {
        self.pending.values().map(|(deadline, _)| *deadline).min()
    }

    /// Returns one probe that has timed out.
    pub(crate) fn pop_expired(&mut self, rt: &mut Runtime, now: Now) -> Option<Probe> {
        let (&conn, &(_, probe)) =
            self.pending.iter().find(|(_, (deadline, _))| *deadline <= now.mono)?;
        if probe.purpose == ProbePurpose::Liveness {
            let late = Probe { purpose: ProbePurpose::LateAnswer, ..probe };
            self.pending.insert(conn, (now.mono + LATE_TIMEOUT, late));
            return Some(probe);
        }
        rt.push(Output::Close { conn, why: "the liveness check timed out".into() });
        self.remove(conn)
    }
}
