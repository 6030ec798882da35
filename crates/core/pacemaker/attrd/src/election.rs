//! Who writes to the CIB: the attribute managers elect one of them.

use std::time::Duration;

use messaging::cluster::{Destination, Kind};
use messaging::election::{Election, Output, State, Verdict};
use pcmk_types::FeatureSet;
use sansio::cluster::Node;
use sansio::edge::Level;
use sansio::{Mono, Now, mutant};

use crate::Attrs;
use crate::config::Config;
use crate::message::{Message, number};

/// How long a vote waits for answers.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The writer, as far as it is known.
#[derive(Default)]
pub(crate) struct Writer {
    election: Option<Election>,
    /// The feature set with which this process first took part in an election.
    election_level: Option<FeatureSet>,
    /// Its name; who has beaten us counts as the writer until another one shows.
    name: Option<String>,
}

impl Writer {
    pub(crate) fn begin(&mut self, config: &Config, node: Node, name: &str) {
        self.election = Some(Election::new(messaging::election::Config {
            office: "attrd",
            name: name.to_owned(),
            uuid: node.0.to_string(),
            timeout: TIMEOUT,
            age: config.age.clone(),
        }));
    }

    pub(crate) fn state(&self) -> State {
        self.election.as_ref().map_or(State::Open, Election::state)
    }

    /// Whether it is this node.
    pub(crate) fn is_us(&self) -> bool {
        self.state() == State::Won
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

    fn name(&self) -> &str {
        self.name.as_deref().unwrap_or("unset")
    }

    fn is(&self, name: &str) -> bool {
        self.name.as_deref().is_some_and(|writer| writer.eq_ignore_ascii_case(name))
    }
}

impl Attrs {
    pub(crate) fn election_output(&mut self, now: Now, output: Output) {
        match output {
            Output::Send { to, text } => {
                let to = to.map_or(Destination::All, |name| self.node(&name));
                self.send_text(now, to, Kind::CRMD, &text);
            }
            Output::Won => self.won(now),
            Output::Log { level, text } => self.log(level, text),
        }
    }

    /// All peers and the CIB learn what we know.
    fn won(&mut self, now: Now) {
        let text = format!("Recorded local node as attribute writer (was {})", self.writer.name());
        self.log(Level::Notice, text);
        self.writer.name = Some(self.own_name().to_owned());
        self.tell_all_values(now, Destination::All);
        self.erase_all_that_left(now);
        self.write_all(now, false);
    }

    /// [ATTR-22] Candidates agree on a winner only if none of them changes its rank.
    fn election_level(&mut self) -> FeatureSet {
        let first = *self.writer.election_level.get_or_insert(self.level);
        let follows_cib = mutant::active("ATTR-22/remove")
            || self.level > first && mutant::active("ATTR-22/weaken");
        if follows_cib { self.level } else { first }
    }

    fn vote(&mut self, now: Now) {
        let level = self.election_level();
        if let Some(election) = &mut self.writer.election {
            election.vote(now, self.cluster.peers(), level);
        }
    }

    /// Somebody must write, and nobody is known who does.
    pub(crate) fn elect_if_needed(&mut self, now: Now) {
        if self.writer.name.is_none() && self.writer.state() != State::Voting && !self.leaving {
            self.log(Level::Info, "Starting an election to determine the writer".into());
            self.vote(now);
        }
    }

    /// A vote, or an answer to one.
    pub(crate) fn count_vote(&mut self, now: Now, from: &str, message: &Message) {
        let level = self.election_level();
        let Some(election) = &mut self.writer.election else { return };
        let before = election.state();
        let peers = self.cluster.peers();
        match election.count(now, peers, level, from, message.root(), !self.leaving) {
            Verdict::Better => {
                self.writer.name = None;
                self.vote(now);
            }
            Verdict::Lost => {
                if self.writer.name.is_none() || before != State::Lost {
                    self.log(
                        Level::Debug,
                        format!("Election lost, presuming {from} is writer for now"),
                    );
                    self.writer.name = Some(from.to_owned());
                }
            }
            Verdict::Counted => election.check(peers),
            Verdict::Nothing => {}
        }
    }

    /// Whether a peer says that it is the writer. Two of them elect anew.
    pub(crate) fn hear_of_writer(&mut self, now: Now, from: &str, message: &Message) -> bool {
        if number(message.attr("attr_writer")) != Some(State::Won as i32) {
            return false;
        }
        if self.writer.is_us() && !self.is_own(from) {
            let text = format!("Detected another attribute writer ({from}), starting new election");
            self.log(Level::Notice, text);
            self.vote(now);
        } else if !self.writer.is(from) {
            let was = self.writer.name();
            let text = format!("Recorded new attribute writer: {from} (was {was})");
            self.log(Level::Notice, text);
            self.writer.name = Some(from.to_owned());
        }
        true
    }

    /// [ATTR-21] A peer that joins during an election has missed the vote, and would not reply.
    pub(crate) fn add_voter(&mut self, now: Now) {
        let is_skipped = mutant::active("ATTR-21/remove")
            || self.writer.name.is_none() && mutant::active("ATTR-21/weaken");
        if self.writer.state() == State::Voting && !is_skipped {
            self.vote(now);
        }
    }

    /// A peer's attribute manager is gone. When it was the writer all that see it go
    /// elect another: what it has not written must be written by somebody.
    pub(crate) fn lose_voter(&mut self, now: Now, name: &str) {
        let was_writer = self.writer.is(name);
        let Some(election) = &mut self.writer.election else { return };
        election.remove(name);
        if was_writer {
            election.clear_dampening();
            self.writer.name = None;
            self.log(Level::Notice, format!("Lost attribute writer {name}"));
            self.elect_if_needed(now);
        } else if election.state() == State::Voting {
            election.check(self.cluster.peers());
        }
    }
}
