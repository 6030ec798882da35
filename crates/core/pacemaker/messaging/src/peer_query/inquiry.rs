//! The client side of a query [QUERY-1, QUERY-2].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::cluster::GroupMember;
use crate::cpg::{SideEvent, SideGroup};
use sansio::cluster::Node;
use sansio::edge::{Conn, Input, Output};
use sansio::{Core, Mono, NoJob, Now};

use crate::peer_query::message::QueryMessage;
use crate::peer_query::{GROUP, wall_ms};

const RESEND_INTERVAL: Duration = Duration::from_secs(1);

/// A node's successful reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// The output of the node's `systole answer-peer` process.
    pub bytes: Vec<u8>,
    /// How far its clock is ahead of the local one.
    pub clock: ClockOffset,
}

/// A measured difference between two clocks [QUERY-4].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClockOffset {
    /// The estimate.
    pub ahead_ms: i64,
    /// The true offset is within this distance of the estimate.
    pub error_ms: i64,
}

impl ClockOffset {
    /// Estimates the offset as NTP does, from the times at which the request was sent and received,
    /// and at which the reply was sent and returned.
    fn measure([sent, received, replied]: [i64; 3], returned: i64) -> Self {
        let (half_upper, half_lower) =
            (received.saturating_sub(sent) / 2, replied.saturating_sub(returned) / 2);
        // Each time was rounded down, and so was each half.
        let error_ms = (half_upper - half_lower).saturating_abs().saturating_add(3);
        Self { ahead_ms: half_upper + half_lower, error_ms }
    }

    /// Whether the clocks certainly differ by more than `limit_ms`.
    pub fn exceeds(self, limit_ms: i64) -> bool {
        self.ahead_ms.saturating_abs() - self.error_ms > limit_ms
    }
}

/// Why a node that was in the group has not given an answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum QueryFailure {
    #[error("the query timed out")]
    TimedOut,
    #[error("the node left the cluster during the query")]
    Left,
    /// The node replied with this error message.
    #[error("{0}")]
    Failed(String),
}

/// One question to all nodes. It is complete when `poll_timeout` returns `None`.
#[derive(Debug)]
pub struct PeerQuery {
    group: SideGroup,
    id: u64,
    question: Vec<u8>,
    deadline: Option<Mono>,
    /// When the request is sent again. `None` until the group has been joined.
    resend_at: Option<Mono>,
    pending: BTreeSet<Node>,
    results: BTreeMap<Node, Result<Answer, QueryFailure>>,
}

impl PeerQuery {
    /// Creates a query. `id` must be random, because nothing else relates a reply to this question.
    pub fn new(now: Now, pid: u32, id: u64, question: Vec<u8>, timeout: Duration) -> Self {
        Self {
            group: SideGroup::new(now.mono, GROUP, pid, Conn(0)),
            id,
            question,
            deadline: Some(now.mono + timeout),
            resend_at: None,
            pending: BTreeSet::new(),
            results: BTreeMap::new(),
        }
    }

    /// The result of each node that was in the group, or `None` if the group could not be joined.
    pub fn into_results(self) -> Option<BTreeMap<Node, Result<Answer, QueryFailure>>> {
        self.resend_at.map(|_| self.results)
    }

    fn on_members(&mut self, now: Now, members: &[GroupMember]) {
        let others = members.iter().filter(|member| Some(**member) != self.group.local());
        let present: BTreeSet<Node> = others.map(|member| member.node).collect();
        if self.resend_at.is_none() {
            self.results =
                present.iter().map(|node| (*node, Err(QueryFailure::TimedOut))).collect();
            self.pending = present;
            return self.send(now);
        }
        self.results
            .extend(self.pending.difference(&present).map(|node| (*node, Err(QueryFailure::Left))));
        self.pending.retain(|node| present.contains(node));
    }

    fn on_message(&mut self, now: Now, from: Node, bytes: &[u8]) {
        if let Ok(QueryMessage::Reply { id, times_ms, result }) = QueryMessage::decode(bytes)
            && id == self.id
            && self.pending.remove(&from)
        {
            let clock = ClockOffset::measure(times_ms, wall_ms(now));
            let result = result.map(|bytes| Answer { bytes, clock }).map_err(QueryFailure::Failed);
            self.results.insert(from, result);
        }
    }

    fn send(&mut self, now: Now) {
        let (nodes, question) = (self.pending.iter().copied().collect(), self.question.clone());
        let request = QueryMessage::Request { id: self.id, sent_ms: wall_ms(now), nodes, question };
        self.group.send(&request.encode());
        self.resend_at = Some(now.mono + RESEND_INTERVAL);
    }
}

impl Core for PeerQuery {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        match self.group.handle(now.mono, &input) {
            Some(SideEvent::Members(members)) => self.on_members(now, &members),
            Some(SideEvent::Message(from, bytes)) => self.on_message(now, from.node, &bytes),
            None => {}
        }
        if self.resend_at.is_some() && self.pending.is_empty() {
            self.deadline = None;
        }
    }

    fn handle_timeout(&mut self, now: Now) {
        self.deadline = self.deadline.filter(|deadline| *deadline > now.mono);
        if self.deadline.is_some() {
            self.group.handle_timeout(now.mono);
            if self.resend_at.is_some_and(|resend_at| resend_at <= now.mono) {
                self.send(now);
            }
        }
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.group.poll_output()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        [Some(self.deadline?), self.resend_at, self.group.poll_timeout()]
            .into_iter()
            .flatten()
            .min()
    }
}
