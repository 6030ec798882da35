//! Questions by connecting: who serves a name, if anybody answers there.
//!
//! Nothing is said on such a connection. It ends as soon as it is known who is at
//! the other end, or when the time for an answer is over.

use std::collections::BTreeMap;
use std::time::Duration;

use sansio::edge::{Conn, Credentials, Output};
use sansio::{Mono, NoJob, Now, Outbox};

/// How long the other end has.
const PATIENCE: Duration = Duration::from_secs(2);
/// The first connection of ours, above those of the cluster's conversation.
const FIRST: u64 = 1 << 31;

/// What the answer is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Why {
    /// Does it run already?
    Search,
    /// Does it still answer?
    Check,
    /// Has somebody else taken the place of the one that ended?
    Respawn,
    /// Is the membership daemon there?
    Cluster,
}

/// A question: about which daemon, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Question {
    pub(crate) ward: usize,
    pub(crate) why: Why,
}

/// What came of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Answer {
    /// This process serves the name.
    By(Credentials),
    /// Nobody does, or nobody answers.
    None(String),
}

/// Whether a connection failed for lack of memory. Every connection needs files in `/dev/shm`.
/// `why` is the driver's text for the failure, which ends with the errno. A shortage on our side
/// counts too, because it is no evidence of a hang and killing the daemon would not cure it.
pub fn is_refused_for_memory(why: &str) -> bool {
    const ENOMEM: &str = "(os error 12)";
    const ENOSPC: &str = "(os error 28)";
    why.ends_with(ENOSPC) || why.ends_with(ENOMEM)
}

/// The questions that are open.
#[derive(Clone, Debug)]
pub(crate) struct Probes {
    open: BTreeMap<Conn, (Mono, Question)>,
    next: u64,
}

impl Default for Probes {
    fn default() -> Self {
        Self { open: BTreeMap::new(), next: FIRST }
    }
}

impl Probes {
    /// Asks who serves `service`.
    pub(crate) fn ask(
        &mut self,
        now: Now,
        question: Question,
        service: &str,
        out: &mut Outbox<Output<NoJob>>,
    ) {
        let conn = Conn(self.next);
        self.next += 1;
        self.open.insert(conn, (now.mono + PATIENCE, question));
        out.push(Output::Connect { conn, service: service.to_owned() });
    }

    /// Whether a question about this daemon is open for this reason.
    pub(crate) fn asks(&self, question: Question) -> bool {
        self.open.values().any(|(_, open)| *open == question)
    }

    /// The connection is there: it has served its purpose.
    pub(crate) fn connected(
        &mut self,
        conn: Conn,
        out: &mut Outbox<Output<NoJob>>,
    ) -> Option<Question> {
        let (_, question) = self.open.remove(&conn)?;
        out.push(Output::Close { conn, why: "the liveness check succeeded".into() });
        Some(question)
    }

    /// There is none.
    pub(crate) fn closed(&mut self, conn: Conn) -> Option<Question> {
        self.open.remove(&conn).map(|(_, question)| question)
    }

    /// When the next answer is overdue.
    pub(crate) fn next_end(&self) -> Option<Mono> {
        self.open.values().map(|(end, _)| *end).min()
    }

    /// A question whose time is over.
    pub(crate) fn overdue(
        &mut self,
        now: Now,
        out: &mut Outbox<Output<NoJob>>,
    ) -> Option<Question> {
        let late = self.open.iter().find(|(_, (end, _))| *end <= now.mono);
        let conn = *late?.0;
        out.push(Output::Close { conn, why: "the liveness check timed out".into() });
        self.closed(conn)
    }
}
