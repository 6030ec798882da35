//! Ranking, dampening, timeouts and invalid messages, with one or several simulated nodes.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::cluster::{MembershipState, Processes};
use ha_xml::Document;
use sansio::Wall;

use super::*;

struct FixedCpuTime(AtomicU64);

impl CpuTime for FixedCpuTime {
    fn user_time(&self) -> Duration {
        Duration::from_micros(self.0.load(Ordering::Relaxed))
    }
}

const LEVEL: FeatureSet = FeatureSet::PACEMAKER_2_1_5;

fn at(ms: u64) -> Now {
    Now {
        mono: Mono(10_000_000_000 + ms * 1_000_000),
        wall: Wall(1_700_000_000 * 1_000_000_000),
        utc_offset_s: 0,
    }
}

fn peers(active: &[u32]) -> PeerCache {
    let mut peers = PeerCache::new(false);
    for node in active {
        let key = peers.get_or_insert(*node, Some(&format!("n{node}")));
        peers.set_state(at(0), key, MembershipState::Member, 1);
        peers.set_processes(at(0), key, Processes::CPG, true);
    }
    peers
}

fn election(node: u32, age_us: u64) -> Election {
    Election::new(Config {
        election_name: "DC",
        node_name: format!("n{node}"),
        node_id: node.to_string(),
        timeout: Duration::from_secs(60),
        cpu_time: Arc::new(FixedCpuTime(AtomicU64::new(age_us))),
    })
}

/// Drains the outputs and returns the messages to send. A win appears as the text `WON`.
fn sent(election: &mut Election) -> Vec<(Option<String>, String)> {
    let outputs = std::iter::from_fn(|| election.poll_output());
    outputs
        .filter_map(|output| match output {
            Output::Send { to, text } => Some((to, text)),
            Output::Won => Some((None, "WON".into())),
            Output::Log { .. } => None,
        })
        .collect()
}

/// Delivers messages until no node sends any more, and returns the nodes that end up as winners.
fn run_to_completion(nodes: &mut [(u32, Election)], now: Now) -> Vec<u32> {
    let names: Vec<u32> = nodes.iter().map(|(node, _)| *node).collect();
    let peers = peers(&names);
    let mut won = std::collections::BTreeSet::new();
    for _ in 0..100 {
        let mut in_flight = Vec::new();
        for (node, election) in nodes.iter_mut() {
            in_flight.extend(sent(election).into_iter().map(|(to, text)| (*node, to, text)));
        }
        if in_flight.is_empty() {
            break;
        }
        for (from, to, text) in in_flight {
            if text == "WON" {
                won.insert(from);
                continue;
            }
            let doc = Document::parse(text.as_bytes()).expect("XML");
            for (node, election) in nodes.iter_mut() {
                if to.as_ref().is_some_and(|to| *to != format!("n{node}")) {
                    continue;
                }
                let from = format!("n{from}");
                match election.count_vote(now, &peers, LEVEL, &from, doc.root(), true) {
                    VoteOutcome::LocalIsBetter => election.vote(now, &peers, LEVEL),
                    VoteOutcome::Counted => election.check(&peers),
                    VoteOutcome::Lost => {
                        won.remove(node);
                    }
                    VoteOutcome::Ignored => {}
                }
            }
        }
    }
    won.into_iter()
        .filter(|node| nodes.iter().any(|(n, e)| n == node && e.state() == ElectionState::Won))
        .collect()
}

fn message(text: &str) -> Document {
    Document::parse(text.as_bytes()).expect("XML")
}

#[test]
fn a_vote_is_the_controllers_request() {
    let mut election = election(2, 1_234_567);
    election.vote(at(0), &peers(&[1, 2]), LEVEL);
    let text = r#"<create_request_adv origin="election" t="crmd" version="3.16.1" subt="request" reference="vote-crmd-1700000000-1" crm_task="vote" crm_sys_to="crmd" crm_sys_from="crmd" election-owner="2" election-id="1" election-age-sec="1" election-age-nano-sec="234567"/>"#;
    assert_eq!(sent(&mut election), [(None, text.to_string())]);
    assert_eq!(
        (election.state(), election.poll_timeout()),
        (ElectionState::InProgress, Some(at(60_000).mono))
    );
}

#[test]
fn the_oldest_wins_then_the_first_name() {
    let mut nodes = [(1, election(1, 5)), (2, election(2, 900_000)), (3, election(3, 5))];
    nodes[0].1.vote(at(0), &peers(&[1, 2, 3]), LEVEL);
    assert_eq!(run_to_completion(&mut nodes, at(0)), [2]);
    let mut nodes = [(1, election(1, 5)), (2, election(2, 5)), (3, election(3, 5))];
    nodes[2].1.vote(at(0), &peers(&[1, 2, 3]), LEVEL);
    assert_eq!(run_to_completion(&mut nodes, at(0)), [1]);
}

#[test]
fn all_vote_at_once_and_one_wins() {
    let peers = peers(&[1, 2, 3, 4, 5]);
    let mut nodes: Vec<_> = (1..=5).map(|node| (node, election(node, u64::from(node)))).collect();
    for (_, election) in &mut nodes {
        election.vote(at(0), &peers, LEVEL);
    }
    assert_eq!(run_to_completion(&mut nodes, at(0)), [5]);
}

#[test]
fn the_lower_feature_set_wins() {
    let peers = peers(&[1, 2]);
    let vote = |version: &str| {
        message(&format!(
            r#"<x crm_task="vote" version="{version}" election-owner="2" election-id="1" election-age-sec="9" election-age-nano-sec="0"/>"#
        ))
    };
    for (peer_version, verdict) in [
        ("3.16.1", VoteOutcome::LocalIsBetter),
        ("3.1.0", VoteOutcome::Lost),
        ("3.19.6", VoteOutcome::LocalIsBetter),
    ] {
        let mut election = election(1, 10_000_000);
        let vote = vote(peer_version);
        assert_eq!(
            election.count_vote(at(0), &peers, LEVEL, "n2", vote.root(), true),
            verdict,
            "{peer_version}"
        );
    }
    let mut election = election(1, 1);
    assert_eq!(
        election.count_vote(at(0), &peers, LEVEL, "n2", vote("3.19.6").root(), true),
        VoteOutcome::LocalIsBetter
    );
    assert_eq!(
        election.count_vote(at(0), &peers, LEVEL, "n2", vote("3.16.1").root(), true),
        VoteOutcome::Lost
    );
    let (to, text) = sent(&mut election).pop().expect("consent");
    assert_eq!(to.as_deref(), Some("n2"));
    assert!(
        text.contains(r#"crm_task="no-vote""#)
            && text.contains(r#"crm_host_to="n2" election-owner="2" election-id="1"/>"#)
    );
}

#[test]
fn a_loser_concedes_until_the_winner_is_gone() {
    let peers = peers(&[1, 2, 3]);
    let vote = |age: u32| {
        message(&format!(
            r#"<x crm_task="vote" version="3.16.1" election-owner="2" election-id="1" election-age-sec="{age}" election-age-nano-sec="0"/>"#
        ))
    };
    let mut election = election(1, 5_000_000);
    let mut count =
        |ms, age| election.count_vote(at(ms), &peers, LEVEL, "n2", vote(age).root(), true);
    assert_eq!(
        (count(0, 9), count(100, 1), count(2050, 1)),
        (VoteOutcome::Lost, VoteOutcome::Lost, VoteOutcome::Lost)
    );
    assert_eq!(count(4100, 1), VoteOutcome::LocalIsBetter);
    assert_eq!(count(4200, 9), VoteOutcome::Lost);
    election.clear_dampening();
    assert_eq!(
        election.count_vote(at(4300), &peers, LEVEL, "n3", vote(1).root(), true),
        VoteOutcome::LocalIsBetter
    );
}

#[test]
fn an_ineligible_node_concedes_to_every_candidate() {
    let peers = peers(&[1, 2]);
    let vote = message(
        r#"<x crm_task="vote" version="3.16.1" election-owner="2" election-id="1" election-age-sec="0" election-age-nano-sec="0"/>"#,
    );
    let mut election = election(1, 5_000_000);
    assert_eq!(
        election.count_vote(at(0), &peers, LEVEL, "n2", vote.root(), false),
        VoteOutcome::Lost
    );
    assert_eq!(sent(&mut election).len(), 1);
}

#[test]
fn a_no_vote_is_never_answered() {
    let no_vote =
        message(r#"<x crm_task="no-vote" version="3.16.1" election-owner="1" election-id="1"/>"#);
    // After its vote, the candidate begins to shut down or drops out of the membership.
    for (from, active, is_eligible) in
        [("n1", [1, 2], false), ("n2", [1, 2], false), ("n2", [2, 3], true)]
    {
        let mut election = election(1, 1);
        election.vote(at(0), &peers(&[1, 2]), LEVEL);
        sent(&mut election);
        election.count_vote(at(0), &peers(&active), LEVEL, from, no_vote.root(), is_eligible);
        assert_eq!(sent(&mut election), []);
        assert_eq!((election.state(), election.poll_timeout()), (ElectionState::Lost, None));
    }
}

#[test]
fn answers_count_once_for_this_round_and_from_members() {
    let members = peers(&[1, 2, 3]);
    let answer = |owner: u32, round: u32| {
        message(&format!(
            r#"<x crm_task="no-vote" version="3.16.1" election-owner="{owner}" election-id="{round}"/>"#
        ))
    };
    let mut election = election(1, 1);
    election.vote(at(0), &members, LEVEL);
    election.vote(at(0), &members, LEVEL);
    let mut count =
        |from, doc: Document| election.count_vote(at(0), &members, LEVEL, from, doc.root(), true);
    assert_eq!(count("n2", answer(1, 1)), VoteOutcome::Ignored);
    assert_eq!(count("n9", answer(1, 2)), VoteOutcome::Ignored);
    assert_eq!(count("n2", answer(2, 2)), VoteOutcome::Ignored);
    assert_eq!(count("n2", answer(1, 2)), VoteOutcome::Counted);
    assert_eq!(count("N2", answer(1, 2)), VoteOutcome::Counted);
    assert_eq!(count("n3", answer(1, 2)), VoteOutcome::Counted);
    election.check(&members);
    assert_eq!(election.state(), ElectionState::InProgress);
    // The node whose reply was missing has left.
    election.check(&peers(&[1, 2]));
    assert_eq!(election.state(), ElectionState::Won);
    let outputs: Vec<_> = sent(&mut election);
    assert_eq!(outputs.last(), Some(&(None, "WON".to_string())));
}

#[test]
fn a_candidate_wins_when_the_election_times_out() {
    let members = peers(&[1, 2]);
    let mut election = election(1, 1);
    election.vote(at(0), &members, LEVEL);
    election.handle_timeout(at(59_000));
    assert_eq!(election.state(), ElectionState::InProgress);
    election.handle_timeout(at(60_000));
    assert_eq!((election.state(), election.poll_timeout()), (ElectionState::Won, None));
}

#[test]
fn invalid_input_changes_nothing() {
    let members = peers(&[1, 2]);
    let mut election = election(1, 1);
    election.vote(at(0), &members, LEVEL);
    for text in [
        "<x/>",
        r#"<x crm_task="vote" version="3.16.1" election-owner="2" election-id="1"/>"#,
        r#"<x crm_task="vote" version="3.16.1" election-owner="2" election-id="-1" election-age-sec="0" election-age-nano-sec="0"/>"#,
        r#"<x crm_task="vote" version="3.16.1" election-owner="2" election-id="1" election-age-sec="-1" election-age-nano-sec="0"/>"#,
        r#"<x crm_task="vote" version="3.16.1" election-owner="2" election-id="1" election-age-sec="18446744073709551615" election-age-nano-sec="18446744073709551615"/>"#,
        r#"<x crm_task="join_offer" version="3.16.1" election-owner="2" election-id="1"/>"#,
        r#"<x crm_task="vote" election-owner="2" election-id="1" election-age-sec="0" election-age-nano-sec="0"/>"#,
    ] {
        let doc = message(text);
        assert_eq!(
            election.count_vote(at(0), &members, LEVEL, "n2", doc.root(), true),
            VoteOutcome::Ignored,
            "{text}"
        );
    }
    assert_eq!(election.state(), ElectionState::InProgress);
}

#[test]
fn a_node_outside_the_cluster_does_not_vote() {
    let mut election = election(1, 1);
    election.vote(at(0), &peers(&[2]), LEVEL);
    assert_eq!((election.state(), sent(&mut election)), (ElectionState::Idle, vec![]));
}

/// [ELECT-7] All nodes vote at once, and receive the messages in one order.
#[test]
fn a_large_cluster_needs_few_messages_to_find_the_winner() {
    let names = Vec::from_iter(1..=32);
    let peers = peers(&names);
    let mut nodes = Vec::from_iter(names.iter().map(|n| (*n, election(*n, (n * 13 % 32).into()))));
    nodes.iter_mut().for_each(|(_, election)| election.vote(at(0), &peers, LEVEL));
    let mut messages = 0;
    for now in (0..150).map(at) {
        let mut in_flight = Vec::new();
        for (node, election) in &mut nodes {
            election.handle_timeout(now);
            in_flight.extend(sent(election).into_iter().map(|it| (format!("n{node}"), it)));
        }
        for (from, (to, text)) in in_flight.into_iter().filter(|(_, (_, text))| text != "WON") {
            messages += 1;
            let message = Document::parse(text.as_bytes()).unwrap();
            let is_for = |node: u32| to.as_ref().is_none_or(|to| *to == format!("n{node}"));
            for (_, election) in nodes.iter_mut().filter(|(node, _)| is_for(*node)) {
                match election.count_vote(now, &peers, LEVEL, &from, message.root(), true) {
                    VoteOutcome::LocalIsBetter => election.vote(now, &peers, LEVEL),
                    _ => election.check(&peers),
                }
            }
        }
    }
    let winners = nodes.iter().filter(|(_, election)| election.state() == ElectionState::Won);
    assert_eq!(Vec::from_iter(winners.map(|(node, _)| *node)), [27]);
    assert!(messages < 3 * 32, "{messages}");
    nodes[0].1.handle_timeout(at(1100));
    assert!(sent(&mut nodes[0].1).len() > 20, "the other candidates get their answers later");
}

/// [ELECT-7]
#[test]
fn the_vote_of_an_upstream_node_is_answered_at_once() {
    let (peers, mut candidate) = (peers(&[1, 2, 3, 4, 5, 6]), election(1, 9));
    candidate.vote(at(0), &peers, LEVEL);
    let vote = sent(&mut candidate).remove(0).1;
    for (text, answers) in [(vote.replace("election-late-answers", "other"), 1), (vote, 0)] {
        let (mut voter, vote) = (election(2, 1), Document::parse(text.as_bytes()).unwrap());
        voter.count_vote(at(0), &peers, LEVEL, "n1", vote.root(), true);
        assert_eq!(sent(&mut voter).len(), answers);
    }
}
