//! Elects one of the active nodes: the DC among the controllers, or the writer among the attribute
//! managers.
//!
//! A candidate broadcasts a `vote` for itself. Each peer either concedes with a `no-vote`, or
//! outranks the candidate and broadcasts its own `vote`.
//!
//! ```text
//!   candidate                          each peer
//!   vote()        ───── "vote" ─────▶  count_vote() ─▶ VoteOutcome::Lost: concedes
//!                                                   or VoteOutcome::LocalIsBetter: calls vote()
//!   count_vote()  ◀─── "no-vote" ────  (if it concedes)
//!     VoteOutcome::Counted
//!   check()       all active nodes have replied ─▶ Output::Won
//! ```
//!
//! Candidates are ranked by these criteria, in this order [ELECT-1]:
//!
//! 1. The lower feature set, because newer versions understand older ones, but not the reverse.
//! 2. More user CPU time, which favours the process that has been doing the work.
//! 3. The node name that sorts first, ignoring case.
//!
//! For two seconds after a loss, a node concedes to every candidate [ELECT-4]. A candidate also
//! wins if no better one appears before the election timeout [ELECT-3].
//!
//! An election does not guarantee a single winner at every moment. The daemon that owns the
//! [`Election`] must detect a second winner and vote again. It also decides when to vote, whether
//! the local node is eligible, and what a winner does. It passes every `vote` and `no-vote` to
//! [`Election::count_vote`], reports lost peers to [`Election::remove_voter`], and drains
//! [`Election::poll_output`] after each call.
//!
//! Sources: `lib/cluster/election.c`, `daemons/controld/controld_election.c` and
//! `daemons/attrd/attrd_elections.c` of Pacemaker 2.1.5 and 2.1.9, and recordings
//! of 2.1.5. The requirements are in `docs/spec/election.md`.

mod ballot;
mod concessions;
#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use ha_xml::NodeRef;
use pcmk_types::FeatureSet;
use sansio::edge::Level;
use sansio::{Mono, Now};

use crate::cluster::PeerCache;
use ballot::{Ballot, BallotKind};
use concessions::HeldConcessions;

/// For this long after a loss, the local node concedes even to weaker candidates [ELECT-4].
const LOSS_DAMPENING: Duration = Duration::from_secs(2);
/// A reading of the CPU time is reused until it has not been needed for this long [ELECT-5].
const CPU_TIME_CACHE_TTL: Duration = Duration::from_secs(2);
/// The window in which won comparisons are counted to detect an election storm.
const STORM_WINDOW: Duration = Duration::from_secs(2);
/// From this many active nodes on, redundant votes are omitted and answers are held [ELECT-7].
const LARGE_CLUSTER: usize = sansio::LARGE_CLUSTER_NODES;
/// Upstream stores the round in a signed `int`.
const MAX_ROUND: u32 = i32::MAX.cast_unsigned();

/// Reads the CPU time by which candidates are ranked. The driver provides it, because a core
/// cannot make system calls.
pub trait CpuTime: Send + Sync {
    /// The CPU time that this process has spent in user mode since it started.
    fn user_time(&self) -> Duration;
}

/// The local candidate and the election in which it takes part.
#[derive(Clone)]
pub struct Config {
    /// Names the election in log messages: `DC` or `attrd`.
    pub election_name: &'static str,
    pub node_name: String,
    /// The local node's ID in the CIB, which is its Corosync node ID in decimal.
    pub node_id: String,
    /// How long a candidate waits for replies: 2 min for the attribute writer, and
    /// `election-timeout` (2 min by default) for the DC.
    pub timeout: Duration,
    pub cpu_time: Arc<dyn CpuTime>,
}

/// The local node's state in the election. Attribute managers send the numeric value to each other
/// as `attr_writer`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ElectionState {
    /// No election has been held, or the local node has outranked a candidate and has not sent its
    /// own vote yet.
    #[default]
    Idle = 0,
    /// The local node has voted for itself and is waiting for replies.
    InProgress = 1,
    /// The local node has conceded to another candidate.
    Lost = 2,
    Won = 3,
}

/// The effect of a received `vote` or `no-vote`, and what the owner must do next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VoteOutcome {
    /// The local node outranks the sender. The owner must call [`Election::vote`].
    LocalIsBetter,
    /// The local node has conceded. If the message was a `vote`, a `no-vote` is queued in reply.
    Lost,
    /// A reply to the local node's vote was recorded. The owner must call [`Election::check`].
    Counted,
    /// The message is invalid, belongs to another round, or comes from an inactive node.
    Ignored,
}

/// An action for the owner to perform.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send a message to the owner's process group. It must be addressed to `DaemonType::CRMD`,
    /// even among attribute managers.
    Send {
        /// The recipient's node name, or `None` for a broadcast.
        to: Option<String>,
        text: String,
    },
    /// The local node has won the election.
    Won,
    Log {
        level: Level,
        text: String,
    },
}

/// One node's part in an election.
pub struct Election {
    config: Config,
    state: ElectionState,
    /// Numbers the local node's votes, so that a reply to an earlier one can be ignored.
    round: u32,
    /// The lowercase names of the nodes that have replied in this round.
    replied: BTreeSet<String>,
    /// When the local node wins without further replies.
    deadline: Option<Mono>,
    /// The rank in the local node's vote, until CPG has delivered that vote or the node has lost.
    vote_in_flight: Option<(FeatureSet, Duration)>,
    held: HeldConcessions,
    last_loss: Option<Mono>,
    cached_cpu_time: Option<CachedCpuTime>,
    ranks_last: bool,
    storm: StormWindow,
    /// Makes the `reference` of each message unique.
    messages_sent: u32,
    out: VecDeque<Output>,
}

#[derive(Clone, Copy, Debug)]
struct CachedCpuTime {
    value: Duration,
    expires: Mono,
}

/// Counts the comparisons that the local node has won. Each of them starts another round.
#[derive(Clone, Copy, Debug, Default)]
struct StormWindow {
    wins: usize,
    ends: Mono,
}

/// How the local node ranks against another candidate.
#[derive(Clone, Copy, Debug)]
struct Comparison {
    local_is_better: bool,
    /// The deciding criterion, for the log.
    reason: &'static str,
}

impl Election {
    pub fn new(config: Config) -> Self {
        Self {
            config,
            state: ElectionState::Idle,
            round: 0,
            replied: BTreeSet::new(),
            deadline: None,
            vote_in_flight: None,
            held: HeldConcessions::default(),
            last_loss: None,
            cached_cpu_time: None,
            ranks_last: false,
            storm: StormWindow::default(),
            messages_sent: 0,
            out: VecDeque::new(),
        }
    }

    pub fn state(&self) -> ElectionState {
        self.state
    }

    /// Sets the timeout of later rounds. A round in progress keeps its deadline.
    pub fn set_timeout(&mut self, timeout: Duration) {
        self.config.timeout = timeout;
    }

    /// Starts a new round by broadcasting a vote for the local node, whose feature set is
    /// `feature_set`. Does nothing unless the local node is an active peer.
    pub fn vote(&mut self, now: Now, peers: &PeerCache, feature_set: FeatureSet) {
        if !is_active(peers, &self.config.node_name) {
            let text = format!("Cannot vote in {} yet: not connected to the cluster", self.label());
            return self.log(Level::Debug, text);
        }
        self.reset();
        self.state = ElectionState::InProgress;
        self.deadline = Some(now.mono + self.config.timeout);
        // A candidate concedes nothing. Its vote ends the rounds that these would answer.
        self.held = HeldConcessions::default();
        let cpu_time = self.cpu_time(now);
        let is_large = peers.active_count() >= LARGE_CLUSTER;
        let previous = self.vote_in_flight.replace((feature_set, cpu_time));
        // [ELECT-7] A vote that is in flight is ordered after everything that this node has seen.
        if previous == self.vote_in_flight && is_large {
            return;
        }
        self.round = crate::counter::next_up_to(self.round, MAX_ROUND);
        let ballot = Ballot {
            kind: BallotKind::Vote { cpu_time, accepts_late_answers: is_large },
            owner: self.config.node_id.clone(),
            round: self.round,
            feature_set,
        };
        self.send(now, None, &ballot);
        self.log(Level::Debug, format!("Started {} round {}", self.label(), self.round));
    }

    /// Sets whether the local node claims no CPU time, so that every other candidate with the same
    /// feature set outranks it. The node's rank does not rise during an election [ELECT-5].
    pub fn set_ranks_last(&mut self, ranks_last: bool) {
        self.ranks_last = ranks_last;
    }

    /// Handles a `vote` or `no-vote` from the node `from`. `is_eligible` is false while the local
    /// daemon is starting or shutting down, and the local node then concedes to every sender.
    pub fn count_vote(
        &mut self,
        now: Now,
        peers: &PeerCache,
        feature_set: FeatureSet,
        from: &str,
        message: NodeRef<'_>,
        is_eligible: bool,
    ) -> VoteOutcome {
        self.assert_invariants();
        let ballot = match Ballot::parse(message) {
            Ok(ballot) => ballot,
            Err(error) => {
                let label = self.label();
                let text = format!("Ignoring invalid {label} message from {from}: {error}");
                self.log(Level::Warning, text);
                return VoteOutcome::Ignored;
            }
        };
        if ballot.owner == self.config.node_id && ballot.round == self.round {
            self.vote_in_flight = None;
        }
        let comparison = if ballot.kind == BallotKind::NoVote && self.state == ElectionState::Lost {
            return VoteOutcome::Ignored;
        } else if !is_eligible {
            Comparison { local_is_better: false, reason: "Not eligible" }
        } else if !is_active(peers, &self.config.node_name) {
            Comparison { local_is_better: false, reason: "We are not part of the cluster" }
        } else if ballot.owner == self.config.node_id && ballot.round != self.round {
            // [ELECT-3] A peer that conceded in an earlier round may have become a candidate since.
            return VoteOutcome::Ignored;
        } else if !is_active(peers, from) {
            let text = format!(
                "Ignoring {} vote from {from}: the node is not an active cluster member",
                self.label()
            );
            self.log(Level::Warning, text);
            return VoteOutcome::Ignored;
        } else if let BallotKind::Vote { cpu_time, .. } = ballot.kind
            && !from.eq_ignore_ascii_case(&self.config.node_name)
        {
            self.compare(now, feature_set, from, ballot.feature_set, cpu_time)
        } else {
            return self.record_reply(from, &ballot);
        };
        self.contest_or_concede(now, peers, feature_set, from, &ballot, comparison)
    }

    /// Records a reply to the local node's vote. CPG also delivers that vote to its sender, where
    /// it counts as the local node's reply.
    fn record_reply(&mut self, from: &str, ballot: &Ballot) -> VoteOutcome {
        if ballot.owner != self.config.node_id {
            let text = format!(
                "Cannot count {} round {} answer from {from}: it is for node {}",
                self.label(),
                ballot.round,
                ballot.owner
            );
            self.log(Level::Warning, text);
            return VoteOutcome::Ignored;
        }
        if self.state != ElectionState::InProgress {
            // The round is over, usually because the local node has lost in the meantime.
            return VoteOutcome::Ignored;
        }
        debug_assert_eq!(ballot.round, self.round, "the caller drops replies to other rounds");
        self.replied.insert(from.to_ascii_lowercase());
        VoteOutcome::Counted
    }

    /// [ELECT-1] Ranks the local node against a peer. Both nodes must reach opposite results.
    fn compare(
        &mut self,
        now: Now,
        local_feature_set: FeatureSet,
        peer_name: &str,
        peer_feature_set: FeatureSet,
        peer_cpu_time: Duration,
    ) -> Comparison {
        if local_feature_set != peer_feature_set {
            let local_is_better = local_feature_set < peer_feature_set;
            return Comparison { local_is_better, reason: "Version" };
        }
        let local_cpu_time = self.cpu_time(now);
        if local_cpu_time != peer_cpu_time {
            // Upstream calls the CPU time "uptime".
            let local_is_better = local_cpu_time > peer_cpu_time;
            return Comparison { local_is_better, reason: "Uptime" };
        }
        let local_name = self.config.node_name.to_ascii_lowercase();
        let local_is_better = local_name <= peer_name.to_ascii_lowercase();
        Comparison { local_is_better, reason: "Host name" }
    }

    /// [ELECT-2] Acts on a comparison. Either result ends the local node's current round or term.
    fn contest_or_concede(
        &mut self,
        now: Now,
        peers: &PeerCache,
        feature_set: FeatureSet,
        from: &str,
        ballot: &Ballot,
        Comparison { local_is_better, reason }: Comparison,
    ) -> VoteOutcome {
        let describe = |outcome: &str| {
            format!(
                "{} round {} (owner node ID {}) {outcome}: vote from {from} ({reason})",
                self.label(),
                ballot.round,
                ballot.owner
            )
        };
        // [ELECT-4] The node that beat the local one also outranks every weaker candidate, so
        // contesting those would only cause more rounds.
        let is_dampened = self.last_loss.is_some_and(|loss| now.mono - loss <= LOSS_DAMPENING);
        if local_is_better && !is_dampened {
            self.log(Level::Info, describe("pass"));
            self.detect_storm(now, peers);
            self.last_loss = None;
            self.deadline = None;
            self.state = ElectionState::Idle;
            return VoteOutcome::LocalIsBetter;
        }
        let outcome = if local_is_better { "lost (dampened after a recent loss)" } else { "lost" };
        self.log(Level::Info, describe(outcome));
        self.last_loss = Some(now.mono);
        self.vote_in_flight = None;
        self.reset();
        self.state = ElectionState::Lost;
        // Two ineligible nodes would otherwise answer each other's `no-vote` indefinitely.
        if ballot.kind == BallotKind::NoVote {
            return VoteOutcome::Lost;
        }
        let concession = Ballot {
            kind: BallotKind::NoVote,
            owner: ballot.owner.clone(),
            round: ballot.round,
            feature_set,
        };
        if matches!(ballot.kind, BallotKind::Vote { accepts_late_answers: true, .. }) {
            self.held.hold(now.mono, peers.active_count(), from, concession);
        } else {
            self.send(now, Some(from), &concession);
        }
        VoteOutcome::Lost
    }

    /// [ELECT-3] Declares the local node the winner if all active nodes have replied to its vote.
    /// Without this call, a candidate wins only when the election times out.
    pub fn check(&mut self, peers: &PeerCache) {
        self.assert_invariants();
        if self.state != ElectionState::InProgress || self.replied.is_empty() {
            return;
        }
        // Counting is enough, because only active nodes are recorded and the owner removes those
        // that leave.
        let (replied, active) = (self.replied.len(), peers.active_count());
        if replied < active {
            let missing = active - replied;
            let text = format!("{} still waiting on {missing} of {active} votes", self.label());
            return self.log(Level::Debug, text);
        }
        if replied > active {
            let names: Vec<&str> = self.replied.iter().map(String::as_str).collect();
            let text = format!(
                "Received too many votes in {}: {} for {active} active nodes",
                self.label(),
                names.join(" ")
            );
            self.log(Level::Warning, text);
        }
        self.log(Level::Info, format!("{} won by local node", self.label()));
        self.win();
    }

    fn win(&mut self) {
        debug_assert_eq!(self.state, ElectionState::InProgress, "only a candidate can win");
        self.reset();
        self.state = ElectionState::Won;
        self.out.push_back(Output::Won);
    }

    /// Discards the replies and the deadline of the current round. The state does not change.
    pub fn reset(&mut self) {
        self.deadline = None;
        self.replied.clear();
    }

    /// Cancels the deadline, so that the current round can be won only through replies.
    pub fn stop_timeout(&mut self) {
        self.deadline = None;
    }

    /// Discards the reply of a peer that is no longer active. The owner should then call
    /// [`Election::check`], because this peer's reply may have been the last one missing.
    pub fn remove_voter(&mut self, name: &str) {
        self.held.remove(name);
        self.replied.remove(&name.to_ascii_lowercase());
    }

    /// [ELECT-4] Ends the period after a loss in which the local node concedes to every candidate.
    /// Call this when the winner has left. Otherwise all remaining nodes could concede to each
    /// other, and none would win.
    pub fn clear_dampening(&mut self) {
        self.last_loss = None;
    }

    /// When [`Election::handle_timeout`] must be called next.
    pub fn poll_timeout(&self) -> Option<Mono> {
        self.deadline.into_iter().chain(self.held.deadline()).min()
    }

    /// [ELECT-3] Declares the local node the winner if its deadline has passed. A better candidate
    /// would have cancelled the deadline.
    pub fn handle_timeout(&mut self, now: Now) {
        self.assert_invariants();
        while let Some((candidate, concession)) = self.held.pop_due(now.mono) {
            self.send(now, Some(&candidate), &concession);
        }
        if self.deadline.is_some_and(|deadline| deadline <= now.mono) {
            let text = format!("{} timed out, declaring local node as winner", self.label());
            self.log(Level::Info, text);
            self.win();
        }
    }

    pub fn poll_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    fn assert_invariants(&self) {
        debug_assert!(
            self.deadline.is_none() || self.state == ElectionState::InProgress,
            "only a candidate can win by timeout"
        );
        let is_decided = matches!(self.state, ElectionState::Won | ElectionState::Lost);
        debug_assert!(!is_decided || self.replied.is_empty(), "a result discards the replies");
    }

    fn send(&mut self, now: Now, to: Option<&str>, ballot: &Ballot) {
        self.messages_sent = crate::counter::next_up_to(self.messages_sent, u32::MAX);
        let text = ballot.to_xml(to, now.wall, self.messages_sent);
        self.out.push_back(Output::Send { to: to.map(str::to_owned), text });
    }

    /// [ELECT-5] The local CPU time, frozen while an election is going on. If it grew between
    /// comparisons, two nodes with similar values could outrank each other indefinitely.
    fn cpu_time(&mut self, now: Now) -> Duration {
        let cached = self.cached_cpu_time.filter(|cached| cached.expires >= now.mono);
        let value = cached.map_or_else(|| self.config.cpu_time.user_time(), |cached| cached.value);
        // Votes carry whole microseconds, and both nodes must compare the same values.
        let value = Duration::new(value.as_secs(), value.subsec_micros() * 1000);
        let value = if self.ranks_last { Duration::ZERO } else { value };
        let expires = now.mono + CPU_TIME_CACHE_TTL;
        self.cached_cpu_time = Some(CachedCpuTime { value, expires });
        value
    }

    /// Logs a warning if the local node outranks candidates unusually often. There are
    /// n * (n - 1) rounds if every node has to outvote every other. More than that suggests that
    /// the nodes disagree about the membership.
    fn detect_storm(&mut self, now: Now, peers: &PeerCache) {
        let new_window = StormWindow { wins: 0, ends: now.mono + STORM_WINDOW };
        if self.storm.ends < now.mono {
            self.storm = new_window;
            return;
        }
        self.storm.wins += 1;
        let nodes = 1 + peers.iter().count();
        if self.storm.wins > nodes * nodes {
            let text = format!(
                "{} election storm detected: {} wins in {} seconds",
                self.label(),
                self.storm.wins,
                STORM_WINDOW.as_secs()
            );
            self.log(Level::Warning, text);
            self.storm = new_window;
        }
    }

    fn label(&self) -> String {
        format!("election-{}", self.config.election_name)
    }

    fn log(&mut self, level: Level, text: String) {
        self.out.push_back(Output::Log { level, text });
    }
}

/// Whether the named node is a cluster member whose daemon is in the process group.
fn is_active(peers: &PeerCache, name: &str) -> bool {
    let matches = |other: &str| other.eq_ignore_ascii_case(name);
    peers.iter().any(|(_, peer)| peer.is_active() && peer.name.as_deref().is_some_and(matches))
}
