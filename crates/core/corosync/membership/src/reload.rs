//! Reloads of corosync.conf [CONF-12].
//!
//! SIGHUP, a member's `corosync-cfgtool -R` or the join of an unlisted node requests a reload. The
//! driver reads the files outside the event loop. The result is validated here and, if the whole
//! cluster reloads, put to a vote. A [`Conclusion`] then has the daemon apply it.

mod conclusion;
mod prepare;
mod proposal;
mod vote;

use std::collections::BTreeSet;
use std::time::Duration;

use sansio::Mono;
use sansio::cluster::Node;
use sansio::edge::{Conn, Level, Output};
use services::cfg::ballot::{Answer, Round};
use services::cmap::sync::Message;

pub(crate) use self::conclusion::Conclusion;
pub(crate) use self::prepare::{PreparedReload, ReadResult, ReloadFailure, Running};
use self::vote::ReloadVote;
use crate::kronosnet::KnetTransport;
use crate::outbox::Outbox;
use crate::timer::Timers;

/// How often the files are read because of nodes that are not in the nodelist.
const UNLISTED_READ_INTERVAL: Duration = Duration::from_secs(2);
const UNLISTED_LOG_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Clone, Debug)]
pub(crate) struct Reloader {
    /// The request for which the driver is reading the files.
    reading: Option<ReloadRequest>,
    /// The requests that have arrived since, merged into one. They may need newer files.
    queued: Option<ReloadRequest>,
    vote: ReloadVote,
    next_unlisted_read: Mono,
    next_unlisted_log: Mono,
}

/// The reasons for reading the files once.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReloadRequest {
    /// This node applies the files without a vote.
    is_local: bool,
    /// The local clients that wait for the result.
    clients: Vec<Conn>,
    /// This node votes in this round, based on the files.
    round: Option<Round>,
    /// This node applies the files if they list this other node.
    unlisted: Option<Node>,
}

impl ReloadRequest {
    /// A reload of this node alone.
    pub(crate) fn local(client: Option<Conn>) -> Self {
        Self { is_local: true, clients: client.into_iter().collect(), ..Self::default() }
    }
}

/// What the daemon must do with the files that the driver has read.
pub(crate) enum AfterRead {
    /// Multicast this message with the node's ballot.
    Vote(Vec<u8>),
    Conclude(Conclusion),
    Discard,
}

impl Reloader {
    pub(crate) fn new(me: Node, is_voter: bool) -> Self {
        Self {
            reading: None,
            queued: None,
            vote: ReloadVote::new(me, is_voter),
            next_unlisted_read: Mono::default(),
            next_unlisted_log: Mono::default(),
        }
    }

    /// Handles a member's request that all members reload. The returned request is for a vote if
    /// all members support voting, and otherwise for a local reload.
    pub(crate) fn on_cluster_reload(
        &mut self,
        now: Mono,
        client: Option<Conn>,
        timers: &mut Timers,
    ) -> ReloadRequest {
        match self.vote.open(now, client, timers) {
            Some(round) => ReloadRequest { round: Some(round), ..ReloadRequest::default() },
            None => ReloadRequest::local(client),
        }
    }

    /// [CONF-23] Handles a member's join that names a node outside the nodelist, and returns a
    /// rate-limited request to read the files again. The file that adds the node may have reached
    /// this host only after the last reload.
    pub(crate) fn on_unlisted_node(
        &mut self,
        now: Mono,
        node: Node,
        named_by: Node,
        out: &mut Outbox,
    ) -> Option<ReloadRequest> {
        if self.next_unlisted_log <= now {
            self.next_unlisted_log = now + UNLISTED_LOG_INTERVAL;
            let text = format!(
                "Node {} wants a ring with node {}, which is not in this node's nodelist. Copy \
                 the current corosync.conf to this node",
                named_by.0, node.0
            );
            out.log("TOTEM", Level::Warning, text);
        }
        (self.next_unlisted_read <= now).then(|| {
            self.next_unlisted_read = now + UNLISTED_READ_INTERVAL;
            ReloadRequest { unlisted: Some(node), ..ReloadRequest::default() }
        })
    }

    pub(crate) fn enqueue(&mut self, request: ReloadRequest, out: &mut Outbox) {
        let queued = self.queued.get_or_insert_default();
        queued.is_local |= request.is_local;
        queued.clients.extend(request.clients);
        queued.round = request.round.or(queued.round);
        queued.unlisted = request.unlisted.or(queued.unlisted);
        self.start_queued_read(out);
    }

    /// Asks the driver to read the files for the queued request, unless a read is in progress or
    /// this node has voted in the open vote. The driver keeps only the crypto key that it has read
    /// last, and the vote may still apply that key.
    pub(crate) fn start_queued_read(&mut self, out: &mut Outbox) {
        if self.reading.is_none() && self.queued.is_some() && !self.vote.has_voted() {
            self.reading = self.queued.take();
            out.push(Output::ReadConfig);
        }
    }

    /// Whether no read and no vote is in progress.
    pub(crate) fn is_idle(&self) -> bool {
        self.reading.is_none() && self.vote.open_round().is_none()
    }

    /// Decides what to do with the files that the driver has read. Returns `None` if no read was
    /// requested.
    pub(crate) fn on_files_read(
        &mut self,
        files: ReadResult,
        running: Running<'_>,
        knet: Option<&KnetTransport>,
        out: &mut Outbox,
    ) -> Option<AfterRead> {
        let request = self.reading.take()?;
        debug_assert!(!self.vote.has_voted(), "no read follows a ballot");
        if request.round.is_some() && request.round == self.vote.open_round() {
            let answer = match PreparedReload::new(files.clone(), running, out) {
                Ok(prepared) => {
                    proposal::answer(running.config, &prepared, self.vote.members(), knet)
                }
                Err(failure) => Answer::Refused(failure.to_string()),
            };
            return Some(AfterRead::Vote(self.vote.cast(answer, files, request.clients)));
        }
        if request.is_local {
            return Some(AfterRead::Conclude(Conclusion::local(request.clients, files)));
        }
        let Some(node) = request.unlisted else { return Some(AfterRead::Discard) };
        if !PreparedReload::new(files.clone(), running, out).is_ok_and(|it| it.only_adds(node)) {
            return Some(AfterRead::Discard);
        }
        let text = format!("Reloading, because corosync.conf now lists node {}", node.0);
        out.log("CFG", Level::Notice, text);
        Some(AfterRead::Conclude(Conclusion::local(Vec::new(), files)))
    }

    /// Announces in cmap's version message that this node votes on reloads.
    pub(crate) fn announce(&self, message: &mut Message) {
        self.vote.announce(message);
    }

    pub(crate) fn on_announcement(&mut self, from: Node, message: &Message) {
        self.vote.on_announcement(from, message);
    }

    /// Cancels the open vote, if there is one, and returns its conclusion.
    pub(crate) fn on_new_ring(
        &mut self,
        ring_seq: u64,
        members: &BTreeSet<Node>,
        timers: &mut Timers,
    ) -> Option<Conclusion> {
        self.vote.on_new_ring(ring_seq, members, timers)
    }

    /// Returns the conclusion if this ballot ends the vote.
    pub(crate) fn on_ballot(
        &mut self,
        from: Node,
        ballot: &[u8],
        timers: &mut Timers,
        out: &mut Outbox,
    ) -> Option<Conclusion> {
        self.vote.on_ballot(from, ballot, timers, out)
    }

    /// Returns the message to multicast, which cancels the vote on all members.
    pub(crate) fn on_vote_timeout(&self) -> Vec<u8> {
        self.vote.on_timeout()
    }
}
