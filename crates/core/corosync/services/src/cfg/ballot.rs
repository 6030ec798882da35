//! [CONF-22] The vote by which a reload takes effect on all members or on none.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use sansio::cluster::Node;
use sansio::wire::{Malformed, Reader, Writer};

/// The longest reason that a ballot carries.
const MAX_REASON_LEN: usize = 1024;

/// The names of the settings that must match on all members, besides the nodes, links and key.
pub const SETTINGS: [&str; 3] = ["addresses", "votes", "token timeouts"];

/// Identifies a reload by the ring's sequence number and the number of the request in that ring.
pub type Round = (u64, u32);

/// One member's message about a reload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ballot {
    pub round: Round,
    pub answer: Answer,
}

/// The result of a member's validation of its files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The member can apply its files.
    Ready(Proposal),
    /// The member cannot apply its files, for this reason.
    Refused(String),
    /// The member's timeout for the other answers has expired.
    TimedOut,
}

/// The parts of a new configuration that the members must share.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Proposal {
    /// Whether an option of the sections `totem`, `nodelist` or `quorum` changes, or the key.
    pub changes_cluster: bool,
    /// Whether a node or a link is added or removed.
    pub changes_topology: bool,
    /// Whether the key, the cipher or the hash changes.
    pub changes_protection: bool,
    /// The nodes of the nodelist.
    pub nodes: BTreeSet<Node>,
    /// One bit for each link number.
    pub links: u8,
    /// A fingerprint of the key, the cipher and the hash.
    pub protection: u64,
    /// For each of [`SETTINGS`], whether it changes, and a fingerprint of its new values.
    pub settings: [(bool, u64); SETTINGS.len()],
    /// Whether the reload was requested on this member.
    pub is_requester: bool,
}

/// Why a reload is not applied everywhere.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Objection {
    /// A member cannot apply its files.
    Refused(Node, String),
    /// The listed members differ from the first node in the settings with this name.
    OtherSettings(&'static str, Node, Vec<Node>),
    /// The listed members differ from the first node in the key, cipher or hash.
    OtherProtection(Node, Vec<Node>),
    /// These members did not answer in time.
    NoAnswer(Vec<Node>),
    /// A new ring has formed during the vote.
    NewMembership,
}

/// The result of a vote, which is the same on all members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// Whether the members that are ready apply their files.
    pub is_applied: bool,
    /// The reason that the command prints.
    pub objection: Option<Objection>,
}

impl Outcome {
    /// The outcome in which no member applies its files.
    pub fn cancelled(objection: Objection) -> Self {
        Self { is_applied: false, objection: Some(objection) }
    }

    /// Returns the outcome, or `None` until every member has answered.
    pub fn decide(members: &BTreeSet<Node>, answers: &BTreeMap<Node, Answer>) -> Option<Self> {
        let proposals = || {
            answers.iter().filter_map(|(node, answer)| match answer {
                Answer::Ready(proposal) => Some((*node, proposal)),
                _ => None,
            })
        };
        // The answer of a node that the change removes is ignored, because that node may never get
        // the new file. There are two exceptions: a removed majority could keep running and stay
        // quorate, and the requester's file is the one that the administrator means to apply.
        let is_dropped = |node: &Node| {
            let mut changes = proposals().filter(|(_, it)| it.changes_topology).peekable();
            changes.peek().is_some() && changes.all(|(_, it)| !it.nodes.contains(node))
        };
        let drops_majority = members.iter().filter(|it| is_dropped(it)).count() * 2 > members.len();
        let is_requester =
            |node: &Node| proposals().any(|(other, it)| other == *node && it.is_requester);
        let is_removed = |node: &Node| is_dropped(node) && !drops_majority && !is_requester(node);
        if !members.iter().all(|node| answers.contains_key(node)) {
            return None;
        }
        let counted = || proposals().filter(|(node, _)| !is_removed(node));
        let refusal = answers.iter().find_map(|(node, answer)| match answer {
            Answer::Refused(reason) if !is_removed(node) => {
                Some(Objection::Refused(*node, reason.clone()))
            }
            _ => None,
        });
        if refusal.is_some() {
            let is_applied =
                counted().next().is_some() && !counted().any(|(_, it)| it.changes_cluster);
            return Some(Self { is_applied, objection: refusal });
        }
        let differing = |changes: &dyn Fn(&Proposal) -> bool,
                         same: &dyn Fn(&Proposal, &Proposal) -> bool| {
            let (first, first_proposal) = counted().find(|(_, it)| changes(it))?;
            let others =
                counted().filter(|(_, it)| !same(first_proposal, it)).map(|(node, _)| node);
            Some((first, Vec::from_iter(others))).filter(|(_, others)| !others.is_empty())
        };
        let protection =
            differing(&|it| it.changes_protection, &|a, b| a.protection == b.protection)
                .map(|(first, others)| Objection::OtherProtection(first, others));
        let topology = differing(&|it| it.changes_topology, &|a, b| {
            (&a.nodes, a.links) == (&b.nodes, b.links)
        })
        .map(|(first, others)| Objection::OtherSettings("nodes or links", first, others));
        let settings = SETTINGS.iter().enumerate().find_map(|(at, name)| {
            differing(&|it| it.settings[at].0, &|a, b| a.settings[at].1 == b.settings[at].1)
                .map(|(first, others)| Objection::OtherSettings(name, first, others))
        });
        let objection = protection.or(topology).or(settings);
        Some(Self { is_applied: objection.is_none(), objection })
    }
}

impl fmt::Display for Objection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |nodes: &[Node]| {
            Vec::from_iter(nodes.iter().map(|node| format!("node {}", node.0))).join(", ")
        };
        match self {
            Self::Refused(node, reason) => write!(f, "node {} refuses its files: {reason}", node.0),
            Self::OtherSettings(name, first, others) => write!(
                f,
                "the {name} in corosync.conf on {} differ from those on node {}. Copy the \
                 file to all nodes, then reload again",
                list(others),
                first.0
            ),
            Self::OtherProtection(first, others) => write!(
                f,
                "the key, cipher or hash on {} differs from that on node {}. Copy the key and \
                 corosync.conf to all nodes, then reload again",
                list(others),
                first.0
            ),
            Self::NoAnswer(nodes) => write!(
                f,
                "{} did not read the files in time. Check the disk and the name server there",
                list(nodes)
            ),
            Self::NewMembership => write!(f, "the membership changed meanwhile. Reload again"),
        }
    }
}

impl Ballot {
    /// Encodes the payload of the cfg service's ring message.
    pub fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        w.u64(self.round.0).u32(self.round.1);
        match &self.answer {
            Answer::Ready(it) => {
                w.u8(0).u8(it.changes_cluster.into()).u8(it.changes_topology.into());
                w.u8(it.changes_protection.into()).u8(it.links).u64(it.protection);
                w.u32(u32::try_from(it.nodes.len()).unwrap_or(u32::MAX));
                it.nodes.iter().for_each(|node| _ = w.u32(node.0));
                for (changes, fingerprint) in it.settings {
                    w.u8(changes.into()).u64(fingerprint);
                }
                w.u8(it.is_requester.into());
            }
            Answer::Refused(reason) => {
                let fits =
                    |(at, character): &(usize, char)| at + character.len_utf8() <= MAX_REASON_LEN;
                w.u8(1).text(&String::from_iter(
                    reason.char_indices().take_while(fits).map(|it| it.1),
                ));
            }
            Answer::TimedOut => _ = w.u8(2),
        }
        w.finish()
    }

    /// Decodes a payload. Later versions may append fields.
    ///
    /// # Errors
    /// The payload is truncated, or has an unknown answer.
    pub fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut r = Reader::new(bytes);
        let round = (r.u64("a ring sequence")?, r.u32("a reload number")?);
        let answer = match r.u8("an answer")? {
            0 => Answer::Ready(Proposal {
                changes_cluster: r.u8("a flag")? != 0,
                changes_topology: r.u8("a flag")? != 0,
                changes_protection: r.u8("a flag")? != 0,
                links: r.u8("the links")?,
                protection: r.u64("a fingerprint")?,
                nodes: (0..r.u32("a count")?)
                    .map(|_| r.u32("a node").map(Node))
                    .collect::<Result<_, _>>()?,
                settings: [setting(&mut r)?, setting(&mut r)?, setting(&mut r)?],
                is_requester: r.u8("a flag")? != 0,
            }),
            1 => Answer::Refused(r.text(MAX_REASON_LEN, "a reason")?.to_owned()),
            2 => Answer::TimedOut,
            _ => return Err(r.refuse("a known answer")),
        };
        Ok(Self { round, answer })
    }
}

fn setting(r: &mut Reader<'_>) -> Result<(bool, u64), Malformed> {
    Ok((r.u8("a flag")? != 0, r.u64("a fingerprint")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ready(nodes: &[u32], edit: fn(&mut Proposal)) -> Answer {
        let nodes = nodes.iter().copied().map(Node).collect();
        let mut proposal = Proposal { nodes, ..Proposal::default() };
        edit(&mut proposal);
        Answer::Ready(proposal)
    }

    fn new_key(proposal: &mut Proposal) {
        (proposal.changes_cluster, proposal.changes_protection) = (true, true);
        proposal.protection = 7;
    }

    fn new_list(proposal: &mut Proposal) {
        (proposal.changes_cluster, proposal.changes_topology) = (true, true);
    }

    fn outcome(first: Answer, second: Answer) -> (bool, String) {
        let answers = BTreeMap::from([(Node(1), first), (Node(2), second)]);
        let outcome =
            Outcome::decide(&answers.keys().copied().collect(), &answers).expect("complete");
        (outcome.is_applied, outcome.objection.map(|it| it.to_string()).unwrap_or_default())
    }

    #[test]
    fn a_refusal_cancels_only_a_change_of_the_cluster() {
        let refused = || Answer::Refused("no key".into());
        let message = "node 2 refuses its files: no key".to_owned();
        assert_eq!(outcome(ready(&[1, 2], new_key), refused()), (false, message.clone()));
        assert_eq!(outcome(ready(&[1, 2], |_| ()), refused()), (true, message));
        assert!(!outcome(refused(), refused()).0);
    }

    #[test]
    fn a_member_with_the_old_key_or_list_is_named() {
        for (edit, nodes) in [(new_key as fn(&mut Proposal), &[1, 2][..]), (new_list, &[1, 2, 3])] {
            assert_eq!(outcome(ready(nodes, edit), ready(nodes, edit)), (true, String::new()));
            let (is_applied, message) = outcome(ready(nodes, edit), ready(&[1, 2], |_| ()));
            assert!(!is_applied && message.contains("on node 2 differ"), "{message}");
        }
    }

    #[test]
    fn a_removed_member_has_no_say() {
        for second in [ready(&[1, 2], |_| ()), Answer::Refused("not listed".into())] {
            assert_eq!(outcome(ready(&[1], new_list), second), (true, String::new()));
        }
    }

    #[test]
    fn one_file_removes_neither_the_requester_nor_a_majority() {
        assert!(!outcome(ready(&[1], new_list), ready(&[1, 2], |it| it.is_requester = true)).0);
        let old = || ready(&[1, 2, 3], |_| ());
        let answers =
            BTreeMap::from([(Node(1), ready(&[1], new_list)), (Node(2), old()), (Node(3), old())]);
        let outcome = Outcome::decide(&answers.keys().copied().collect(), &answers);
        assert!(outcome.is_some_and(|it| !it.is_applied));
    }

    #[test]
    fn a_setting_is_compared_only_if_it_changes() {
        let other = |edit| outcome(ready(&[1, 2], edit), ready(&[1, 2], |_| ()));
        assert_eq!(other(|it| it.settings[1] = (false, 5)), (true, String::new()));
        let (is_applied, message) = other(|it| it.settings[1] = (true, 5));
        assert!(
            !is_applied && message.starts_with("the votes in corosync.conf on node 2"),
            "{message}"
        );
    }

    #[test]
    fn a_ballot_survives_encoding_and_no_prefix_of_it_decodes() {
        for answer in [ready(&[1, 9], new_key), Answer::Refused("é".into()), Answer::TimedOut] {
            let ballot = Ballot { round: (8, 2), answer };
            let bytes = ballot.encode();
            assert!((0..bytes.len()).all(|len| Ballot::decode(&bytes[..len]).is_err()));
            assert_eq!(Ballot::decode(&bytes), Ok(ballot));
        }
    }
}
