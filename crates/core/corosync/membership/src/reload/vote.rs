//! [CONF-22] This node's part in the vote on a reload.
//!
//! Requests and ballots are agreed messages, so all members see them in the same order, number the
//! rounds alike, and reach the same outcome.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use corosync_proto::Status;
use sansio::Mono;
use sansio::cluster::Node;
use sansio::edge::{Conn, Level};
use services::cfg::ballot::{Answer, Ballot, Objection, Outcome, Round};
use services::cmap::Value;
use services::cmap::sync::Message;

use super::conclusion::{Conclusion, VoteFailure};
use super::prepare::{ReadResult, ReloadFailure};
use crate::outbox::Outbox;
use crate::timer::{Timer, Timers};

/// The item in cmap's version message by which a member announces that it votes.
const VOTER_ITEM: &str = "systole.votes_on_reload";
/// How long a vote may take. It is longer than a member's DNS lookups can block its reading of the
/// files.
const VOTE_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Debug)]
pub(super) struct ReloadVote {
    me: Node,
    /// False only when a recording of an earlier release is replayed.
    is_voter: bool,
    /// The members of the installed ring.
    members: BTreeSet<Node>,
    /// The members that have announced in this ring that they vote.
    voters: BTreeSet<Node>,
    /// The ring's sequence number, and the number of the latest vote in that ring.
    round: Round,
    open: Option<OpenVote>,
}

#[derive(Clone, Debug, Default)]
struct OpenVote {
    /// The local clients that wait for the result.
    clients: Vec<Conn>,
    answers: BTreeMap<Node, Answer>,
    /// The files that this node has voted on. `None` until it has cast its ballot.
    files: Option<ReadResult>,
}

impl ReloadVote {
    pub(super) fn new(me: Node, is_voter: bool) -> Self {
        let (members, voters) = (BTreeSet::new(), BTreeSet::new());
        Self { me, is_voter, members, voters, round: Round::default(), open: None }
    }

    pub(super) fn members(&self) -> &BTreeSet<Node> {
        &self.members
    }

    pub(super) fn open_round(&self) -> Option<Round> {
        self.open.is_some().then_some(self.round)
    }

    /// Whether this node has cast its ballot in the open vote.
    pub(super) fn has_voted(&self) -> bool {
        self.open.as_ref().is_some_and(|vote| vote.files.is_some())
    }

    pub(super) fn announce(&self, message: &mut Message) {
        if self.is_voter {
            message.items.push((VOTER_ITEM.to_owned(), Some(Value::U8(1))));
        }
    }

    pub(super) fn on_announcement(&mut self, from: Node, message: &Message) {
        if message.items.iter().any(|(key, _)| key == VOTER_ITEM) {
            self.voters.insert(from);
        }
    }

    pub(super) fn on_new_ring(
        &mut self,
        ring_seq: u64,
        members: &BTreeSet<Node>,
        timers: &mut Timers,
    ) -> Option<Conclusion> {
        self.members.clone_from(members);
        self.voters.clear();
        self.round = (ring_seq, 0);
        self.close(Outcome::cancelled(Objection::NewMembership), timers)
    }

    /// Begins a round, unless the node is alone or a member does not vote. The new round replaces
    /// an open one, and its result also answers the clients of that one.
    pub(super) fn open(
        &mut self,
        now: Mono,
        client: Option<Conn>,
        timers: &mut Timers,
    ) -> Option<Round> {
        if self.members.len() < 2 || !self.members.is_subset(&self.voters) {
            return None;
        }
        self.round.1 = self.round.1.wrapping_add(1);
        let mut clients = self.open.take().unwrap_or_default().clients;
        clients.extend(client);
        self.open = Some(OpenVote { clients, ..OpenVote::default() });
        timers.arm(Timer::ReloadVote, now + VOTE_TIMEOUT);
        Some(self.round)
    }

    /// Records the files that this node votes on, and returns the message with its ballot.
    /// `clients` are further clients that wait for the result.
    pub(super) fn cast(
        &mut self,
        mut answer: Answer,
        files: ReadResult,
        clients: Vec<Conn>,
    ) -> Vec<u8> {
        debug_assert!(self.open.is_some(), "a ballot belongs to an open vote");
        if let Some(vote) = &mut self.open {
            vote.clients.extend(clients);
            if let Answer::Ready(proposal) = &mut answer {
                proposal.is_requester = !vote.clients.is_empty();
            }
            // Files that this node has refused are not applied, whatever the others do.
            vote.files = Some(match &answer {
                Answer::Refused(reason) => Err(ReloadFailure::RefusedInVote(reason.clone())),
                _ => files,
            });
        }
        self.ballot_message(answer)
    }

    /// Returns a ballot that reports the timeout, so that all members end the vote at the same
    /// message.
    pub(super) fn on_timeout(&self) -> Vec<u8> {
        debug_assert!(self.open.is_some(), "the timer runs only during a vote");
        self.ballot_message(Answer::TimedOut)
    }

    pub(super) fn on_ballot(
        &mut self,
        from: Node,
        ballot: &[u8],
        timers: &mut Timers,
        out: &mut Outbox,
    ) -> Option<Conclusion> {
        let Ballot { round, answer } = match Ballot::decode(ballot) {
            Ok(ballot) => ballot,
            Err(error) => {
                let text = format!("Dropping a vote on a reload from node {}: {error}", from.0);
                out.log("CFG", Level::Warning, text);
                return None;
            }
        };
        let vote = self.open.as_mut().filter(|_| round == self.round)?;
        let outcome = if answer == Answer::TimedOut {
            let silent = self.members.iter().copied().filter(|it| !vote.answers.contains_key(it));
            Outcome::cancelled(Objection::NoAnswer(silent.collect()))
        } else {
            vote.answers.insert(from, answer);
            Outcome::decide(&self.members, &vote.answers)?
        };
        self.close(outcome, timers)
    }

    fn close(&mut self, outcome: Outcome, timers: &mut Timers) -> Option<Conclusion> {
        let OpenVote { clients, files, .. } = self.open.take()?;
        timers.disarm(Timer::ReloadVote);
        let Outcome { is_applied, objection } = outcome;
        let failure = objection.map(|objection| {
            let status = match objection {
                Objection::Refused(..) => Status::InvalidParam,
                Objection::NoAnswer(_) => Status::Timeout,
                // The files may still be being copied to the nodes.
                _ => Status::TryAgain,
            };
            let extent = if is_applied { "Not all nodes have" } else { "No node has" };
            VoteFailure { status, text: format!("{extent} reloaded, because {objection}") }
        });
        Some(Conclusion::of_vote(clients, files.filter(|_| is_applied), failure))
    }

    fn ballot_message(&self, answer: Answer) -> Vec<u8> {
        let ballot = Ballot { round: self.round, answer };
        services::cfg::Message::Ballot(ballot.encode()).encode(self.me)
    }
}

#[cfg(test)]
mod tests {
    use services::cfg::ballot::Proposal;

    use super::*;

    #[test]
    fn a_vote_after_the_wrap_counts_only_its_own_ballots() {
        let (mut timers, mut out) = (Timers::new(), Outbox::default());
        let members = BTreeSet::from([Node(1), Node(2)]);
        let mut vote = ReloadVote::new(Node(1), true);
        vote.on_new_ring(8, &members, &mut timers);
        (vote.voters, vote.round.1) = (members, u32::MAX - 1);
        let (old, new) = ((8, u32::MAX), (8, 0));
        assert_eq!(vote.open(Mono(0), None, &mut timers), Some(old));
        assert_eq!(vote.open(Mono(0), None, &mut timers), Some(new));
        let concludes = [(1, new), (2, old), (2, new)].map(|(from, round)| {
            let ballot = Ballot { round, answer: Answer::Ready(Proposal::default()) };
            vote.on_ballot(Node(from), &ballot.encode(), &mut timers, &mut out).is_some()
        });
        assert_eq!(concludes, [false, false, true]);
    }
}
