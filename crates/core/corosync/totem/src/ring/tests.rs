use super::*;
use crate::message::{CommitEntry, CommitToken};

/// Node 2 after its start.
fn started() -> Totem {
    let mut totem = Totem::new(Now::default(), Config::new(Node(2)));
    totem.handle(Now::default(), Input::Persisted(PersistId(1)));
    totem.handle(Now::default(), Input::Interface { up: true });
    totem
}

fn receive_join(totem: &mut Totem, from: u32, proc_list: &[u32]) {
    let proc_list = proc_list.iter().map(|id| Node(*id)).collect();
    let from = Node(from);
    let join = Join { from, leaving: false, ring_seq: 8, proc_list, failed_list: Vec::new() };
    totem.handle(Now::default(), Input::Datagram(join.encode()));
}

/// Node 2 in GATHER, after a join from node 1 with this proc list.
fn gathering(proc_list: &[u32]) -> Totem {
    let mut totem = started();
    receive_join(&mut totem, 1, proc_list);
    assert_eq!(totem.state(), "gather");
    totem
}

/// The state of node 2 after it receives a commit token with these members.
fn after_commit_token(mut totem: Totem, members: &[u32], filled: usize, seq: u64) -> &'static str {
    let entry = CommitEntry { aru: 3, ..CommitEntry::EMPTY };
    let token = CommitToken {
        token_seq: 1,
        ring: RingId { rep: Node(members[0]), seq },
        retrans_flg: 0,
        filled,
        members: members.iter().map(|id| Node(*id)).collect(),
        entries: vec![entry; members.len()],
    };
    let bytes = token.encode(Node(1), Node(2));
    totem.handle(Now::default(), Input::Datagram(bytes));
    totem.state()
}

/// [TOTEM-7] Whether commit tokens with more or fewer members than agreed are both ignored.
fn only_agreed_members() -> bool {
    let more = after_commit_token(gathering(&[1, 2]), &[1, 2, 3], 1, 12);
    let fewer = after_commit_token(gathering(&[1, 2, 3]), &[1, 2], 1, 12);
    more == "gather" && fewer == "gather"
}

#[test]
fn a_commit_token_is_taken_for_the_agreed_members_only() {
    assert!(only_agreed_members());
    assert_eq!(after_commit_token(gathering(&[1, 2]), &[1, 2], 1, 12), "commit");
}

#[test]
fn an_inconsistent_commit_token_is_ignored() {
    for (members, filled, seq) in [
        (&[1, 2][..], 0, 12),
        (&[1, 2], 2, 12),
        (&[1, 2], 1, 1),
        (&[1, 2, 2], 1, 12),
        (&[1, 2], 1, 1 << 40),
    ] {
        let state = after_commit_token(gathering(&[1, 2]), members, filled, seq);
        assert_eq!(state, "gather", "{members:?} {filled} {seq}");
    }
}

#[cfg(debug_assertions)]
#[test]
fn agreement_mutants_are_detected() {
    for mutant in ["TOTEM-7/remove", "TOTEM-7/weaken"] {
        sansio::mutant::set(Some(mutant));
        let holds = only_agreed_members();
        sansio::mutant::set(None);
        assert!(!holds, "{mutant} survives");
    }
}

/// [TOTEM-2]
#[test]
fn a_repeated_node_in_a_join_does_not_stand_for_a_missing_one() {
    let mut totem = started();
    // The first join extends the lists, and the second agrees with them.
    receive_join(&mut totem, 3, &[2, 3, 4]);
    receive_join(&mut totem, 3, &[2, 3, 4]);
    receive_join(&mut totem, 4, &[2, 4, 4]);
    assert_eq!(totem.state(), "gather");
    receive_join(&mut totem, 4, &[4, 3, 2]);
    assert_eq!(totem.state(), "commit");
}

#[test]
fn the_count_of_consecutive_gathers_stays_at_its_limit() {
    let mut totem = gathering(&[1, 2]);
    totem.ctx.stats.continuous_gather = u32::MAX - 1;
    for _ in 0..2 {
        totem.dispatch(Mono(0), |phase, ctx, now| {
            let Phase::Gather(gather) = phase else { panic!("not in GATHER") };
            gather.on_timeout(ctx, now, Timer::Token)
        });
        assert_eq!(totem.stats().continuous_gather, u32::MAX);
        assert!(totem.stats().is_firewall_likely());
    }
}
