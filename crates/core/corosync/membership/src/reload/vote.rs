//! [CONF-22] This node's part in the vote on a reload.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use corosync_conf::Config;
use corosync_conf::link::Link;
use corosync_conf::reload::{Change, Plan};
use corosync_proto::{Group, Guarantee, Status};
use sansio::Now;
use sansio::cluster::Node;
use sansio::edge::{Conn, Level};
use services::cfg::ballot::{Answer, Ballot, Objection, Outcome, Proposal, Round};
use services::cmap::Value;

use super::Request;
use crate::{Membership, Timer};

/// In the cmap service's synchronization message: the sender takes part in votes.
const VOTER_ITEM: &str = "systole.votes_on_reload";
/// Longer than a member waits for its name server.
const TIMEOUT: Duration = Duration::from_secs(30);
const CLUSTER_SECTIONS: [&str; 3] = ["totem.", "nodelist.", "quorum."];

/// The members of the current ring, and those of them that vote.
#[derive(Clone, Debug, Default)]
pub(super) struct Electorate {
    members: BTreeSet<Node>,
    voters: BTreeSet<Node>,
    /// The latest reload.
    round: Round,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Vote {
    askers: Vec<Conn>,
    answers: BTreeMap<Node, Answer>,
    /// The files that this node has voted with.
    read: Option<Result<Vec<u8>, String>>,
}

impl Vote {
    pub(super) fn is_cast(&self) -> bool {
        self.read.is_some()
    }
}

impl Membership {
    /// A member has asked all members to reload.
    pub(crate) fn on_cluster_reload(&mut self, now: Now, asker: Option<Conn>) {
        let Electorate { members, voters, round } = &mut self.reloads.electorate;
        if members.len() < 2 || !members.is_subset(voters) {
            return self.reload(asker);
        }
        round.1 = round.1.wrapping_add(1);
        let request = Request { round: Some(*round), ..Request::default() };
        let mut askers = self.reloads.vote.take().unwrap_or_default().askers;
        askers.extend(asker);
        self.reloads.vote = Some(Vote { askers, ..Vote::default() });
        self.timers.arm(Timer::ReloadVote, now.mono + TIMEOUT);
        self.request_files(request);
    }

    pub(crate) fn announce_voter(&self, message: &mut services::cmap::sync::Message) {
        if self.reloads.is_voter {
            message.items.push((VOTER_ITEM.to_owned(), Some(Value::U8(1))));
        }
    }

    pub(crate) fn note_voter(&mut self, from: Node, message: &services::cmap::sync::Message) {
        if message.items.iter().any(|(key, _)| key == VOTER_ITEM) {
            self.reloads.electorate.voters.insert(from);
        }
    }

    pub(crate) fn renew_electorate(&mut self, now: Now, seq: u64, members: &BTreeSet<Node>) {
        self.reloads.electorate =
            Electorate { members: members.clone(), voters: BTreeSet::new(), round: (seq, 0) };
        self.end_vote(now, Outcome::cancelled(Objection::NewMembership));
    }

    pub(super) fn is_voting_in(&self, round: Option<Round>) -> bool {
        self.reloads.vote.is_some() && round == Some(self.reloads.electorate.round)
    }

    pub(super) fn cast(&mut self, now: Now, askers: Vec<Conn>, read: Result<Vec<u8>, String>) {
        let has_asked = !askers.is_empty()
            || self.reloads.vote.as_ref().is_some_and(|it| !it.askers.is_empty());
        let answer = match self.prepare(read.clone()) {
            Ok(it) => match self.stranded_by(&it.config) {
                Some(Node(id)) => Answer::Refused(format!(
                    "they remove the only working link to node {id}. Repair another link first"
                )),
                None => {
                    let proposal = proposal(&self.config, &it.config, &it.plan, it.key_fingerprint);
                    Answer::Ready(Proposal { has_asked, ..proposal })
                }
            },
            Err(why) => Answer::Refused(why),
        };
        if let Some(vote) = &mut self.reloads.vote {
            vote.askers.extend(askers);
            // Files that this node has refused are not applied, whatever the others do.
            vote.read =
                Some(if let Answer::Refused(why) = &answer { Err(why.clone()) } else { read });
        }
        self.send_ballot(now, answer);
    }

    /// A listed member to which a configuration that adds no link leaves no working one.
    fn stranded_by(&self, new: &Config) -> Option<Node> {
        let has = |config: &Config, number: u8| config.links.iter().any(|it| it.number == number);
        let knet = self
            .knet
            .as_ref()
            .filter(|_| new.links.iter().all(|it| has(&self.config, it.number)))?;
        let mut listed = new.nodes.iter().map(|entry| entry.node);
        listed.find(|node| {
            let working = knet.working_links(*node);
            !working.is_empty() && !working.iter().any(|number| has(new, *number))
        })
    }

    pub(crate) fn on_vote_timeout(&mut self, now: Now) {
        self.send_ballot(now, Answer::TimedOut);
    }

    fn send_ballot(&mut self, now: Now, answer: Answer) {
        let ballot = Ballot { round: self.reloads.electorate.round, answer };
        let message = services::cfg::Message::Ballot(ballot.encode()).encode(self.me);
        self.submit(now, Group::Services, Guarantee::Agreed, message);
    }

    pub(crate) fn on_ballot(&mut self, now: Now, from: Node, bytes: &[u8]) {
        let Ballot { round, answer } = match Ballot::decode(bytes) {
            Ok(ballot) => ballot,
            Err(why) => {
                let text = format!("Dropping a vote on a reload from node {}: {why}", from.0);
                return self.log("CFG", Level::Warning, text);
            }
        };
        let Electorate { members, round: current, .. } = &self.reloads.electorate;
        let Some(vote) = self.reloads.vote.as_mut().filter(|_| round == *current) else { return };
        let outcome = if answer == Answer::TimedOut {
            let silent = members.iter().copied().filter(|it| !vote.answers.contains_key(it));
            Some(Outcome::cancelled(Objection::Silent(silent.collect())))
        } else {
            vote.answers.insert(from, answer);
            Outcome::of(members, &vote.answers)
        };
        if let Some(outcome) = outcome {
            self.end_vote(now, outcome);
        }
    }

    fn end_vote(&mut self, now: Now, Outcome { is_applied, objection }: Outcome) {
        let Some(Vote { askers, read, .. }) = self.reloads.vote.take() else { return };
        self.timers.disarm(Timer::ReloadVote);
        let failure = objection.map(|objection| {
            let status = match objection {
                Objection::Refused(..) => Status::InvalidParam,
                Objection::Silent(_) => Status::Timeout,
                // The files may still be on their way.
                _ => Status::TryAgain,
            };
            let extent = if is_applied { "Not all nodes have" } else { "No node has" };
            (status, format!("{extent} reloaded, because {objection}"))
        });
        self.conclude_reload(now, askers, read.filter(|_| is_applied), failure);
        self.read_next(now);
    }
}

fn proposal(old: &Config, new: &Config, plan: &Plan, key_fingerprint: u64) -> Proposal {
    let topology = |config: &Config| {
        let links = config.links.iter().fold(0, |bits, link| bits | 1 << (link.number % 8));
        (BTreeSet::from_iter(config.nodes.iter().map(|entry| entry.node)), links)
    };
    let is_of_cluster = |(Change::Delete(key) | Change::Set(key, _)): &Change| {
        CLUSTER_SECTIONS.iter().any(|section| key.starts_with(section))
    };
    let (nodes, links) = topology(new);
    let algorithms = &new.totem.protection;
    Proposal {
        changes_cluster: plan.changes_protection || plan.changes.iter().any(is_of_cluster),
        changes_topology: topology(old) != topology(new),
        changes_protection: plan.changes_protection,
        nodes,
        links,
        protection: key_fingerprint ^ ((algorithms.cipher as u64) << 8 | algorithms.hash as u64),
        settings: [addresses, votes, token_timeouts]
            .map(|of| (of(old) != of(new), fingerprint(&of(new)))),
        has_asked: false,
    }
}

fn addresses(config: &Config) -> BTreeSet<String> {
    let of = |link: &Link| {
        let number = link.number;
        Vec::from_iter(
            link.members.iter().map(|it| format!("{number} {} {}", it.node.0, it.address)),
        )
    };
    config.links.iter().flat_map(of).collect()
}

fn votes(config: &Config) -> BTreeSet<String> {
    let unusual = config.nodes.iter().filter(|entry| entry.votes != 1);
    let mut votes = numbers(config, &["quorum.expected_votes", "quorum.two_node"]);
    votes.extend(unusual.map(|entry| format!("{} {}", entry.node.0, entry.votes)));
    votes
}

fn token_timeouts(config: &Config) -> BTreeSet<String> {
    numbers(config, &["totem.token", "totem.token_coefficient", "totem.consensus"])
}

fn numbers(config: &Config, keys: &[&str]) -> BTreeSet<String> {
    let number = |key: &str| config.keys.u32(key).or(config.keys.u8(key).map(u32::from));
    keys.iter().filter_map(|key| Some(format!("{key} {}", number(key)?))).collect()
}

/// FNV-1a, which must stay the same in all versions.
fn fingerprint(lines: &BTreeSet<String>) -> u64 {
    let bytes = lines.iter().flat_map(|line| line.bytes().chain([b'\n']));
    bytes.fold(0xcbf2_9ce4_8422_2325, |sum, byte| {
        (sum ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)
    })
}
