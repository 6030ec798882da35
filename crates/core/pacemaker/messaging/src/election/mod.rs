//! One of the nodes that are active is chosen: the controllers' DC, the
//! attribute managers' writer.
//!
//! ```text
//!   vote()   ── "vote" to all ──▶  count() there: Verdict::Lost, and a "no-vote" comes back
//!                                              or Verdict::Better: they vote themselves
//!   count()  ◀─ "no-vote" ────────  Verdict::Counted
//!   check()  all active nodes have answered: Output::Won
//! ```
//!
//! Who speaks the older feature set wins, as the younger understands it; among
//! equals the one whose process has used more time of its processor, which is the
//! one that was at work before; then the one whose name sorts first. Who has lost
//! does not try again for two seconds. A vote that nobody has beaten when the time
//! is over has won, too.
//!
//! The owner keeps what follows from it: when to vote, whether this node may win,
//! what a winner does. It hands every `vote` and `no-vote` to [`Election::count`],
//! drains [`Election::poll_output`] after each call, and tells of lost peers
//! ([`Election::remove`]).
//!
//! Sources: `lib/cluster/election.c`, `daemons/controld/controld_election.c` and
//! `daemons/attrd/attrd_elections.c` of Pacemaker 2.1.5 and 2.1.9, and recordings
//! of 2.1.5. `docs/spec/election.md` has the rules.

mod ballot;
#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use crate::cluster::Peers;
use ha_xml::NodeRef;
use pcmk_types::FeatureSet;
use sansio::edge;
use sansio::{Mono, Now};

use ballot::{Ballot, Kind};

/// How long after a loss no election is begun.
const DAMPENING: Duration = Duration::from_secs(2);
/// For how long a time of the processor counts after it was last asked for, so
/// that all comparisons of one round agree.
const AGE_KEPT: Duration = Duration::from_secs(2);
/// Over which time victories are counted to notice a storm.
const STORM: Duration = Duration::from_secs(2);

/// How much time of the processor this process has used in user mode: what makes
/// one candidate older than another. Handed in, as a core cannot ask the system.
pub trait ProcessorTime: Send + Sync {
    /// Since the process began.
    fn user_time(&self) -> Duration;
}

/// Who elects what.
#[derive(Clone)]
pub struct Config {
    /// For the log: `DC`, `attrd`.
    pub office: &'static str,
    /// This node's name.
    pub name: String,
    /// This node's id in the CIB: its number in decimal.
    pub uuid: String,
    /// How long a vote waits for answers: 2 min for attributes, `election-timeout`
    /// (2 min) for the DC.
    pub timeout: Duration,
    /// What makes one candidate older than another.
    pub age: Arc<dyn ProcessorTime>,
}

/// How it stands, by the numbers that attribute managers tell each other as
/// `attr_writer`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum State {
    /// There was none yet, or a better candidate than the last winner has shown.
    #[default]
    Open = 0,
    /// We have voted for ourselves; not all have answered.
    Voting = 1,
    /// Another is better.
    Lost = 2,
    /// We are elected.
    Won = 3,
}

/// What a vote that came in means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// We are the better candidate: the owner is to call [`Election::vote`].
    Better,
    /// The sender is, and has been told.
    Lost,
    /// It is an answer to our vote: the owner is to call [`Election::check`].
    Counted,
    /// It changes nothing: answers to an earlier round, strangers, nonsense.
    Nothing,
}

/// What it wants done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send a message to the daemons of our kind, addressed to `Kind::CRMD`
    /// whoever they are.
    Send {
        /// To this node; to all if there is none.
        to: Option<String>,
        /// The message.
        text: String,
    },
    /// We are elected.
    Won,
    /// Say something to the administrator.
    Log {
        /// How important it is.
        level: edge::Level,
        /// What.
        text: String,
    },
}

/// An election. See the crate's header.
pub struct Election {
    config: Config,
    state: State,
    round: u32,
    /// Who has answered our vote, in lower case.
    answered: BTreeSet<String>,
    timeout: Option<Mono>,
    last_loss: Option<Mono>,
    age: Option<(Duration, Mono)>,
    storm: Storm,
    messages: u32,
    out: VecDeque<Output>,
}

/// Victories in a row; each makes another election.
#[derive(Clone, Copy, Debug, Default)]
struct Storm {
    wins: usize,
    until: Mono,
}

impl Election {
    /// Nobody has voted.
    pub fn new(config: Config) -> Self {
        Self {
            config,
            state: State::Open,
            round: 0,
            answered: BTreeSet::new(),
            timeout: None,
            last_loss: None,
            age: None,
            storm: Storm::default(),
            messages: 0,
            out: VecDeque::new(),
        }
    }

    /// How it stands.
    pub fn state(&self) -> State {
        self.state
    }

    /// How long votes wait for answers from now on.
    pub fn set_timeout(&mut self, timeout: Duration) {
        self.config.timeout = timeout;
    }

    /// Votes for this node, which asks all others; nothing while it is not active
    /// itself. `level` is the feature set that this node speaks.
    pub fn vote(&mut self, now: Now, peers: &Peers, level: FeatureSet) {
        if !is_active(peers, &self.config.name) {
            let text = format!("Cannot vote in {} yet: not connected to the cluster", self.label());
            return self.log(edge::Level::Debug, text);
        }
        self.reset();
        self.state = State::Voting;
        self.round = self.round.wrapping_add(1) & i32::MAX.cast_unsigned();
        let age = self.age(now);
        let ballot = Ballot {
            kind: Kind::Vote { age },
            owner: self.config.uuid.clone(),
            round: self.round,
            level,
        };
        self.send(now, None, &ballot, level);
        self.timeout = Some(now.mono + self.config.timeout);
        self.log(edge::Level::Debug, format!("Started {} round {}", self.label(), self.round));
    }

    /// Judges a vote or an answer to one, which `from` has sent. Without `may_win`
    /// every other candidate is better: a node that is starting or leaving.
    pub fn count(
        &mut self,
        now: Now,
        peers: &Peers,
        level: FeatureSet,
        from: &str,
        message: NodeRef<'_>,
        may_win: bool,
    ) -> Verdict {
        let ballot = match Ballot::read(message) {
            Ok(ballot) => ballot,
            Err(why) => {
                let text = format!("Ignoring invalid {} message from {from}: {why}", self.label());
                self.log(edge::Level::Warning, text);
                return Verdict::Nothing;
            }
        };
        let ours = ballot.owner == self.config.uuid;
        if may_win && is_active(peers, &self.config.name) {
            if ours && ballot.round != self.round {
                return Verdict::Nothing;
            }
            if !is_active(peers, from) {
                let text = format!(
                    "Ignoring {} vote from {from}: the node is not an active cluster member",
                    self.label()
                );
                self.log(edge::Level::Warning, text);
                return Verdict::Nothing;
            }
            let own_vote = from.eq_ignore_ascii_case(&self.config.name);
            if own_vote || ballot.kind == Kind::NoVote {
                return self.answer(from, &ballot, ours);
            }
        }
        self.judge(now, peers, level, from, &ballot, may_win)
    }

    /// An answer to our vote; our own vote, which comes back to us, is one.
    fn answer(&mut self, from: &str, ballot: &Ballot, ours: bool) -> Verdict {
        if !ours {
            let text = format!(
                "Cannot count {} round {} answer from {from}: it is for node {}",
                self.label(),
                ballot.round,
                ballot.owner
            );
            self.log(edge::Level::Warning, text);
            return Verdict::Nothing;
        }
        if self.state != State::Voting {
            // We have lost to somebody already.
            return Verdict::Nothing;
        }
        self.answered.insert(from.to_ascii_lowercase());
        Verdict::Counted
    }

    fn judge(
        &mut self,
        now: Now,
        peers: &Peers,
        level: FeatureSet,
        from: &str,
        ballot: &Ballot,
        may_win: bool,
    ) -> Verdict {
        let (better, reason) = if !may_win {
            (false, "Not eligible")
        } else if !is_active(peers, &self.config.name) {
            (false, "We are not part of the cluster")
        } else {
            self.compare(now, level, from, ballot)
        };
        let text = |outcome: &str| {
            format!(
                "{} round {} (owner node ID {}) {outcome}: vote from {from} ({reason})",
                self.label(),
                ballot.round,
                ballot.owner
            )
        };
        let rested = self.last_loss.is_none_or(|loss| now.mono - loss > DAMPENING);
        if better && rested {
            self.log(edge::Level::Info, text("pass"));
            self.watch_storm(now, peers);
            self.last_loss = None;
            self.timeout = None;
            self.state = State::Open;
            return Verdict::Better;
        }
        let outcome = if better { "lost (dampened after a recent loss)" } else { "lost" };
        self.log(edge::Level::Info, text(outcome));
        self.last_loss = Some(now.mono);
        self.reset();
        self.state = State::Lost;
        let consent = Ballot {
            kind: Kind::NoVote,
            owner: ballot.owner.clone(),
            round: ballot.round,
            level: ballot.level,
        };
        self.send(now, Some(from), &consent, level);
        Verdict::Lost
    }

    /// Whether we are the better candidate, and by what.
    fn compare(
        &mut self,
        now: Now,
        level: FeatureSet,
        from: &str,
        ballot: &Ballot,
    ) -> (bool, &'static str) {
        let theirs = match ballot.kind {
            Kind::Vote { age } => age,
            Kind::NoVote => Duration::ZERO,
        };
        if ballot.level != level {
            return (ballot.level > level, "Version");
        }
        let ours = self.age(now);
        if ours != theirs {
            return (ours > theirs, "Uptime");
        }
        let (own, other) = (self.config.name.to_ascii_lowercase(), from.to_ascii_lowercase());
        (own <= other, "Host name")
    }

    /// Ends the election if all that are active have answered our vote. Owners who
    /// do not call it win when the time is over.
    pub fn check(&mut self, peers: &Peers) {
        if self.state != State::Voting || self.answered.is_empty() {
            return;
        }
        let (answered, active) = (self.answered.len(), peers.active());
        if answered < active {
            let text = format!(
                "{} still waiting on {} of {active} votes",
                self.label(),
                active - answered
            );
            return self.log(edge::Level::Debug, text);
        }
        if answered > active {
            let names: Vec<&str> = self.answered.iter().map(String::as_str).collect();
            let text = format!(
                "Received too many votes in {}: {} for {active} active nodes",
                self.label(),
                names.join(" ")
            );
            self.log(edge::Level::Warning, text);
        }
        self.log(edge::Level::Info, format!("{} won by local node", self.label()));
        self.win();
    }

    fn win(&mut self) {
        self.reset();
        self.state = State::Won;
        self.out.push_back(Output::Won);
    }

    /// Forgets votes and the time that they have; how it stands remains.
    pub fn reset(&mut self) {
        self.timeout = None;
        self.answered.clear();
    }

    /// The election ends only when all have answered.
    pub fn stop_timeout(&mut self) {
        self.timeout = None;
    }

    /// A peer is not active any more: its answer does not count. The owner may want
    /// to [`Election::check`], as it may have been the last that was awaited.
    pub fn remove(&mut self, name: &str) {
        self.answered.remove(&name.to_ascii_lowercase());
    }

    /// Whoever has won is gone: a loss to it shall not keep this node from voting,
    /// or there would be no winner at all.
    pub fn clear_dampening(&mut self) {
        self.last_loss = None;
    }

    /// When [`Election::handle_timeout`] wants to be called.
    pub fn poll_timeout(&self) -> Option<Mono> {
        self.timeout
    }

    /// Ends the election if its time is over: nobody was better.
    pub fn handle_timeout(&mut self, now: Now) {
        if self.timeout.is_some_and(|at| at <= now.mono) {
            let text = format!("{} timed out, declaring local node as winner", self.label());
            self.log(edge::Level::Info, text);
            self.win();
        }
    }

    /// The next thing to do.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    fn send(&mut self, now: Now, to: Option<&str>, ballot: &Ballot, level: FeatureSet) {
        self.messages = self.messages.wrapping_add(1);
        let text = ballot.to_text(to, now.wall, self.messages, level);
        self.out.push_back(Output::Send { to: to.map(str::to_owned), text });
    }

    fn age(&mut self, now: Now) -> Duration {
        let kept = self.age.filter(|(_, until)| *until >= now.mono);
        let age = kept.map_or_else(|| self.config.age.user_time(), |(age, _)| age);
        // What is sent has whole microseconds.
        let age = Duration::new(age.as_secs(), age.subsec_micros() * 1000);
        self.age = Some((age, now.mono + AGE_KEPT));
        age
    }

    /// If each node had to vote down each other there would be n * (n - 1)
    /// elections; more are a sign that nodes disagree about who is there.
    fn watch_storm(&mut self, now: Now, peers: &Peers) {
        if self.storm.until < now.mono {
            self.storm = Storm { wins: 0, until: now.mono + STORM };
            return;
        }
        self.storm.wins += 1;
        let nodes = 1 + peers.iter().count();
        if self.storm.wins > nodes * nodes {
            let text = format!(
                "{} election storm detected: {} wins in {} seconds",
                self.label(),
                self.storm.wins,
                STORM.as_secs()
            );
            self.log(edge::Level::Warning, text);
            self.storm = Storm { wins: 0, until: now.mono + STORM };
        }
    }

    fn label(&self) -> String {
        format!("election-{}", self.config.office)
    }

    fn log(&mut self, level: edge::Level, text: String) {
        self.out.push_back(Output::Log { level, text });
    }
}

fn is_active(peers: &Peers, name: &str) -> bool {
    let is = |own: &str| own.eq_ignore_ascii_case(name);
    peers.iter().any(|(_, peer)| peer.is_active() && peer.name.as_deref().is_some_and(is))
}
