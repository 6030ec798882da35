//! Elects the writer: the one attribute manager that writes changes to the CIB [ATTR-7].

use std::sync::Arc;
use std::time::Duration;

use messaging::cluster::PeerCache;
use messaging::election::{Config, CpuTime, Election, ElectionState, Output, VoteOutcome};
use pcmk_types::FeatureSet;
use sansio::edge::Level;
use sansio::{Mono, Now, mutant};

use crate::message::{Message, parse_number};
use crate::outputs::Outputs;
use crate::peers::LocalNode;

const ELECTION_TIMEOUT: Duration = Duration::from_secs(120);

/// The local node's part in the election, and its knowledge of the result.
#[derive(Default)]
pub(crate) struct WriterElection {
    /// `None` until the daemon has joined its process group.
    election: Option<Election>,
    /// The feature set with which this process first took part in an election.
    first_feature_set: Option<FeatureSet>,
    /// The writer's node name. A candidate that has beaten the local node is presumed to be the
    /// writer until another node claims the role.
    writer: Option<String>,
}

impl WriterElection {
    pub(crate) fn init(&mut self, local: &LocalNode, cpu_time: Arc<dyn CpuTime>) {
        self.election = Some(Election::new(Config {
            election_name: "attrd",
            node_name: local.name.clone(),
            node_id: local.id.0.to_string(),
            timeout: ELECTION_TIMEOUT,
            cpu_time,
        }));
    }

    pub(crate) fn state(&self) -> ElectionState {
        self.election.as_ref().map_or(ElectionState::Idle, Election::state)
    }

    /// Whether the local node is the writer.
    pub(crate) fn is_writer(&self) -> bool {
        self.state() == ElectionState::Won
    }

    pub(crate) fn record_win(&mut self, out: &mut Outputs, local_name: &str) {
        let text = format!("Recorded local node as attribute writer (was {})", self.writer_label());
        out.log(Level::Notice, text);
        self.writer = Some(local_name.to_owned());
    }

    pub(crate) fn poll_output(&mut self) -> Option<Output> {
        self.election.as_mut()?.poll_output()
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.election.as_ref()?.poll_timeout()
    }

    pub(crate) fn handle_timeout(&mut self, now: Now) {
        if let Some(election) = &mut self.election {
            election.handle_timeout(now);
        }
    }

    fn writer_label(&self) -> &str {
        self.writer.as_deref().unwrap_or("unset")
    }

    fn writer_is(&self, name: &str) -> bool {
        self.writer.as_deref().is_some_and(|writer| writer.eq_ignore_ascii_case(name))
    }

    /// [ATTR-22] The feature set by which the local node is ranked. It stays fixed even if the
    /// `current` one changes, because candidates agree on a winner only if no rank changes.
    fn election_feature_set(&mut self, current: FeatureSet) -> FeatureSet {
        let first = *self.first_feature_set.get_or_insert(current);
        let follows_cib =
            mutant::active("ATTR-22/remove") || current > first && mutant::active("ATTR-22/weaken");
        if follows_cib { current } else { first }
    }
}

/// The election, together with what it needs to send and count votes.
pub(crate) struct Voter<'a> {
    pub(crate) writer_election: &'a mut WriterElection,
    pub(crate) out: &'a mut Outputs,
    pub(crate) peers: &'a PeerCache,
    pub(crate) now: Now,
    /// The daemon's current feature set.
    pub(crate) feature_set: FeatureSet,
    /// Whether the local node may become the writer. It may not while the daemon is shutting down.
    pub(crate) is_eligible: bool,
}

impl Voter<'_> {
    /// Starts an election if no writer is known and none is being elected.
    pub(crate) fn elect_if_needed(&mut self) {
        if self.writer_election.writer.is_none() && !self.is_candidate() && self.is_eligible {
            self.out.log(Level::Info, "Starting an election to determine the writer");
            self.vote();
        }
    }

    /// Handles a `vote` or `no-vote` message.
    pub(crate) fn on_vote(&mut self, from: &str, message: &Message) {
        let feature_set = self.writer_election.election_feature_set(self.feature_set);
        let Some(election) = &mut self.writer_election.election else { return };
        let had_lost = election.state() == ElectionState::Lost;
        let root = message.root();
        match election.count_vote(self.now, self.peers, feature_set, from, root, self.is_eligible) {
            VoteOutcome::LocalIsBetter => {
                self.writer_election.writer = None;
                self.vote();
            }
            // After a loss, dampening makes this node concede to weaker candidates too. Those must
            // not replace the presumed writer.
            VoteOutcome::Lost if had_lost && self.writer_election.writer.is_some() => {}
            VoteOutcome::Lost => {
                let text = format!("Election lost, presuming {from} is writer for now");
                self.out.log(Level::Debug, text);
                self.writer_election.writer = Some(from.to_owned());
            }
            VoteOutcome::Counted => election.check(self.peers),
            VoteOutcome::Ignored => {}
        }
    }

    /// Returns whether the sender of a message claims to be the writer, and records it if so. If
    /// the local node is the writer too, it starts a new election instead.
    pub(crate) fn check_writer_claim(
        &mut self,
        from: &str,
        is_local: bool,
        message: &Message,
    ) -> bool {
        if parse_number(message.attr("attr_writer")) != Some(ElectionState::Won as i32) {
            return false;
        }
        if self.writer_election.is_writer() && !is_local {
            let text = format!("Detected another attribute writer ({from}), starting new election");
            self.out.log(Level::Notice, text);
            self.vote();
        } else if !self.writer_election.writer_is(from) {
            let previous = self.writer_election.writer_label();
            let text = format!("Recorded new attribute writer: {from} (was {previous})");
            self.out.log(Level::Notice, text);
            self.writer_election.writer = Some(from.to_owned());
        }
        true
    }

    /// [ATTR-21] Handles a peer's attribute manager that has joined. A candidate repeats its vote,
    /// because the peer has missed the first one and would never reply.
    pub(crate) fn add_voter(&mut self) {
        let is_skipped = mutant::active("ATTR-21/remove")
            || self.writer_election.writer.is_none() && mutant::active("ATTR-21/weaken");
        if self.is_candidate() && !is_skipped {
            self.vote();
        }
    }

    /// Handles the loss of a peer's attribute manager. If that was the writer, every node that
    /// notices starts an election, because the writer may have left changes unwritten.
    pub(crate) fn remove_voter(&mut self, name: &str) {
        let was_writer = self.writer_election.writer_is(name);
        let Some(election) = &mut self.writer_election.election else { return };
        election.remove_voter(name);
        if was_writer {
            election.clear_dampening();
            self.writer_election.writer = None;
            self.out.log(Level::Notice, format!("Lost attribute writer {name}"));
            self.elect_if_needed();
        } else if election.state() == ElectionState::InProgress {
            election.check(self.peers);
        }
    }

    fn is_candidate(&self) -> bool {
        self.writer_election.state() == ElectionState::InProgress
    }

    fn vote(&mut self) {
        let feature_set = self.writer_election.election_feature_set(self.feature_set);
        if let Some(election) = &mut self.writer_election.election {
            election.vote(self.now, self.peers, feature_set);
        }
    }
}
