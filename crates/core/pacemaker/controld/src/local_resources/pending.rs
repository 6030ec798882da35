//! The CIB requests and metadata queries that await their results.

use std::collections::{BTreeMap, BTreeSet};

use agents::AgentName;

use crate::local_resources::request::{Deletion, Requester};

/// A request that waits for the CIB manager to check its user's ACLs.
#[derive(Clone, Debug)]
pub(crate) enum UncheckedRequest {
    Deletion(Box<Deletion>),
    Reprobe(Requester),
}

/// The requests to the CIB manager that have no reply yet.
#[derive(Clone, Debug, Default)]
pub(crate) struct CibRequests {
    /// The ID of the latest request.
    last_id: u64,
    /// The requests that change the CIB.
    pending: BTreeSet<u64>,
    /// The dry runs that check whether a user may delete history entries.
    permission_checks: BTreeMap<u64, UncheckedRequest>,
}

impl CibRequests {
    /// Returns the ID for a new request, and counts it as a pending change unless it is a dry run.
    pub(crate) fn begin(&mut self, is_dry_run: bool) -> u64 {
        self.last_id += 1;
        if !is_dry_run {
            self.pending.insert(self.last_id);
        }
        self.last_id
    }

    /// Holds a request until the dry run `id` has its reply.
    pub(crate) fn await_permission(&mut self, id: u64, request: UncheckedRequest) {
        self.permission_checks.insert(id, request);
    }

    /// Removes a request that has its reply, and returns the one that waited for it, if any.
    pub(crate) fn complete(&mut self, id: u64) -> Option<UncheckedRequest> {
        self.pending.remove(&id);
        self.permission_checks.remove(&id)
    }

    pub(crate) fn has_pending_changes(&self) -> bool {
        !self.pending.is_empty()
    }

    pub(crate) fn last_id(&self) -> u64 {
        self.last_id
    }
}

/// The metadata queries that are running, with their agents.
#[derive(Clone, Debug, Default)]
pub(crate) struct RunningQueries {
    last_id: u64,
    running: BTreeMap<u64, AgentName>,
}

impl RunningQueries {
    /// Adds a query for this agent, and returns its ID.
    pub(crate) fn begin(&mut self, agent: AgentName) -> u64 {
        self.last_id += 1;
        self.running.insert(self.last_id, agent);
        self.last_id
    }

    /// Removes a query, and returns its agent if it was running.
    pub(crate) fn complete(&mut self, id: u64) -> Option<AgentName> {
        self.running.remove(&id)
    }

    /// The ID of the running query for this agent.
    pub(crate) fn running_for(&self, agent: &AgentName) -> Option<u64> {
        self.running.iter().find(|(_, name)| *name == agent).map(|(id, _)| *id)
    }

    pub(crate) fn is_running(&self, id: u64) -> bool {
        self.running.contains_key(&id)
    }
}
