//! Membership changes, and the resolution of node IDs and names in the peer cache.

use super::*;

const NOW: Now = Now { mono: Mono(0), wall: Wall(7), utc_offset_s: 0 };

fn at(seconds: u64) -> Now {
    Now { mono: Mono(seconds * 1_000_000_000), ..NOW }
}

fn member(node: u32, pid: u32) -> GroupMember {
    GroupMember { node: Node(node), pid }
}

fn left(node: u32, pid: u32, reason: ChangeReason) -> MemberChange {
    MemberChange { member: member(node, pid), reason }
}

fn list(nodes: &[(u32, &str)]) -> Vec<(Node, Option<String>)> {
    nodes.iter().map(|(node, name)| (Node(*node), Some((*name).to_string()))).collect()
}

/// Drains the events and describes each in one line.
fn events(peers: &mut PeerCache) -> Vec<String> {
    std::iter::from_fn(|| peers.poll_event())
        .filter_map(|event| match event {
            PeerEvent::Named { peer, .. } => Some(format!("named {}", peer.label())),
            PeerEvent::State { peer, .. } => {
                Some(format!("{} {}", peer.label(), peer.state.expect("a state").name()))
            }
            PeerEvent::Processes { peer, .. } => {
                Some(format!("{} processes {:x}", peer.label(), peer.processes.0))
            }
            PeerEvent::Removed { peer } => Some(format!("removed {}", peer.label())),
            PeerEvent::Log { level: Level::Critical, text } => Some(format!("crit {text}")),
            PeerEvent::Log { level: Level::Error, text } => Some(format!("error {text}")),
            PeerEvent::Log { .. } => None,
        })
        .collect()
}

fn two_nodes(reaping: bool) -> PeerCache {
    let mut peers = PeerCache::new(reaping);
    peers.load_nodelist(&list(&[(1, "n1"), (2, "n2")])).expect("unique names");
    assert_eq!(events(&mut peers), ["named n1", "named n2"]);
    peers
}

#[test]
fn a_peer_is_a_member_until_it_leaves_the_group() {
    let mut peers = two_nodes(true);
    let own = member(1, 10);
    assert!(peers.group_changed(
        NOW,
        own,
        &[own, member(2, 20)],
        &[],
        &[left(1, 10, ChangeReason::Join)]
    ));
    let expected = ["n1 processes 4000000", "n1 member", "n2 processes 4000000", "n2 member"];
    assert_eq!(events(&mut peers), expected);
    assert_eq!(peers.active_count(), 2);
    assert!(peers.group_changed(NOW, own, &[own], &[left(2, 20, ChangeReason::NodeDown)], &[]));
    assert_eq!(events(&mut peers), ["n2 processes 0", "n2 lost", "removed n2"]);
    assert_eq!(peers.active_count(), 1);
}

#[test]
fn a_second_process_of_a_node_does_not_take_the_first_along() {
    let mut peers = two_nodes(true);
    let (own, peer) = (member(1, 10), member(2, 20));
    let all = [own, member(1, 11), peer, member(2, 21)];
    assert!(peers.group_changed(NOW, own, &all, &[], &[]));
    events(&mut peers);
    let gone = [left(1, 11, ChangeReason::ProcessDown), left(2, 21, ChangeReason::ProcessDown)];
    assert!(peers.group_changed(NOW, own, &[own, peer], &gone, &[]));
    assert_eq!(events(&mut peers), [""; 0]);
    assert_eq!(peers.active_count(), 2);
}

#[test]
fn a_local_process_missing_from_the_group_was_evicted() {
    let mut peers = two_nodes(true);
    let own = member(1, 10);
    assert!(!peers.group_changed(NOW, own, &[member(2, 20)], &[], &[]));
    // Another process on the local node does not count as the local process.
    assert!(!peers.group_changed(NOW, own, &[member(1, 11)], &[], &[]));
}

#[test]
fn quorum_decides_where_lost_nodes_are_kept() {
    let mut peers = two_nodes(false);
    let own = member(1, 10);
    assert!(peers.group_changed(NOW, own, &[own, member(2, 20)], &[], &[]));
    assert_eq!(events(&mut peers), ["n1 processes 4000000", "n2 processes 4000000"]);
    peers.apply_quorum_view(NOW, &[Node(1), Node(2)], 8);
    assert_eq!(events(&mut peers), ["n1 member", "n2 member"]);
    peers.apply_quorum_view(NOW, &[Node(1)], 12);
    assert_eq!(events(&mut peers), ["n2 lost"]);
    let key = peers.find(2, None).expect("kept");
    assert!(!peers.peer(key).expect("kept").is_active());
    // Its process is still in the group. The conflict is tolerated for a minute.
    for (seconds, expected) in [(1, None), (61, None), (62, Some("n2 member"))] {
        assert!(peers.group_changed(at(seconds), own, &[own, member(2, 20)], &[], &[]));
        let expected: Vec<&str> = expected.into_iter().collect();
        assert_eq!(events(&mut peers), expected, "{seconds}");
    }
}

#[test]
fn a_node_that_was_never_seen_stays_unknown() {
    let mut peers = two_nodes(false);
    peers.apply_quorum_view(NOW, &[Node(1)], 4);
    assert_eq!(events(&mut peers), ["n1 member"]);
    let key = peers.find(2, None).expect("listed");
    assert_eq!(peers.peer(key).expect("listed").state, None);
}

#[test]
fn two_numbers_for_one_name_stop_the_start() {
    let mut peers = PeerCache::new(false);
    let refused = peers.load_nodelist(&list(&[(1, "n1"), (2, "N1")]));
    assert_eq!(
        refused.map_err(|error| error.to_string()),
        Err("Nodes 1 and 2 share the same name 'N1'".into())
    );
}

#[test]
fn a_name_alone_becomes_the_entry_of_its_node() {
    let mut peers = PeerCache::new(true);
    let by_name = peers.get_or_insert(0, Some("n3"));
    assert_eq!(peers.get_or_insert(3, Some("N3")), by_name);
    assert_eq!(peers.peer(by_name).expect("there").uuid.as_deref(), Some("3"));
    assert_eq!(events(&mut peers), ["named n3"]);
}

#[test]
fn number_and_name_that_prove_to_be_one_node_are_merged() {
    let mut peers = PeerCache::new(true);
    let (by_node, by_name) = (peers.get_or_insert(4, None), peers.get_or_insert(0, Some("n4")));
    assert_ne!(by_node, by_name);
    assert_eq!(peers.get_or_insert(4, Some("n4")), by_node);
    assert_eq!(events(&mut peers), ["named n4", "removed n4", "named n4"]);
    assert_eq!(peers.iter().count(), 1);
}

#[test]
fn a_renumbered_node_loses_its_old_entry() {
    let mut peers = two_nodes(false);
    peers.apply_quorum_view(NOW, &[Node(1)], 4);
    events(&mut peers);
    let new = peers.get_or_insert(5, Some("n2"));
    let share = "crit Node 5 and 2 share the same name 'n2'";
    assert_eq!(events(&mut peers), [share, "named n2", "removed n2"]);
    assert_eq!(peers.find(0, Some("n2")), Some(new));
}

#[test]
fn an_active_namesake_is_kept_and_the_number_decides() {
    let mut peers = two_nodes(true);
    assert!(peers.group_changed(NOW, member(1, 1), &[member(1, 1), member(2, 2)], &[], &[]));
    events(&mut peers);
    let second = peers.get_or_insert(5, Some("n2"));
    let first = peers.find(2, None).expect("kept");
    assert_ne!(first, second);
    assert_eq!(peers.find(5, Some("n2")), Some(second));
}

#[test]
fn another_name_for_a_number_is_reported_and_not_taken_over() {
    let mut peers = two_nodes(true);
    let key = peers.get_or_insert(2, Some("x"));
    let text = "crit Node 'x' and 'n2' share the same cluster nodeid 2: assuming 'x' is correct";
    assert_eq!(events(&mut peers), [text]);
    assert_eq!(peers.peer(key).expect("there").name.as_deref(), Some("n2"));
}

#[test]
fn a_changed_node_id_is_no_duplicate_and_applies_when_the_node_joins() {
    let mut peers = two_nodes(true);
    peers.load_nodelist(&list(&[(9, "n2"), (1, "n1"), (3, "n3")])).expect("unique names");
    let ids = |peers: &PeerCache| Vec::from_iter(peers.iter().map(|(_, peer)| peer.number()));
    assert_eq!(ids(&peers), [1, 2, 3]);
    peers.get_or_insert(9, None);
    assert_eq!(ids(&peers), [1, 3, 9]);
}

#[test]
fn a_node_is_renamed_by_its_own_message_and_not_by_the_node_list() {
    let mut peers = two_nodes(true);
    let name =
        |peers: &mut PeerCache| peers.find(2, None).and_then(|key| peers.peer(key)?.name.clone());
    peers.load_nodelist(&[(Node(2), Some("m2".into()))]).expect("unique names");
    assert_eq!((name(&mut peers).as_deref(), events(&mut peers)), (Some("n2"), Vec::new()));
    peers.sender(2, Some("n1"));
    assert_eq!(name(&mut peers).as_deref(), Some("n2"), "that name is taken");
    peers.sender(2, Some("m2"));
    assert_eq!(name(&mut peers).as_deref(), Some("m2"));
}

#[test]
fn names_come_from_the_node_list() {
    let named = |name, address| name_from_nodelist(name, address);
    assert_eq!(named(Some("n1"), Some("10.0.0.1")).as_deref(), Some("n1"));
    assert_eq!(named(None, Some("n1.example")).as_deref(), Some("n1.example"));
    for address in ["10.0.0.1", "10.0.0.1x", "fe80::1", " 1.2.3.4"] {
        assert_eq!(named(None, Some(address)), None, "{address}");
    }
    assert_eq!(named(None, Some("10.0.0.x")).as_deref(), Some("10.0.0.x"));
    assert_eq!(named(None, None), None);
}

#[test]
fn remote_nodes_follow_the_cib_and_are_never_active() {
    let remote = |name: &str, state| RemoteNode { name: name.into(), state };
    let mut peers = PeerCache::new(true);
    peers.get_or_insert(0, Some("r1"));
    events(&mut peers);
    peers.set_remotes(NOW, &[remote("r1", Some(MembershipState::Member)), remote("r2", None)]);
    assert_eq!(events(&mut peers), ["removed r1", "named r1", "r1 member", "named r2"]);
    peers.set_remotes(
        NOW,
        &[remote("R1", Some(MembershipState::Lost)), remote("r1", Some(MembershipState::Member))],
    );
    assert_eq!(events(&mut peers), ["r1 lost", "removed r2"]);
    assert_eq!(peers.active_count(), 0);
    assert_eq!(peers.name_for_uuid("r1").as_deref(), Some("r1"));
}

#[test]
fn nodes_of_the_configuration_are_found_when_they_agree() {
    let node = |uuid: &str, name: &str| ConfiguredNode { uuid: uuid.into(), name: name.into() };
    let mut peers = two_nodes(true);
    peers.set_configured(&[node("1", "n1"), node("7", "n7"), node("8", "n8")]);
    assert!(matches!(peers.find_known(1, None, false), Some(KnownNode::Peer(_))));
    assert_eq!(peers.find_known(7, None, false), Some(KnownNode::Configured(node("7", "n7"))));
    assert_eq!(
        peers.find_known(0, Some("N8"), false),
        Some(KnownNode::Configured(node("8", "n8")))
    );
    assert_eq!(peers.find_known(7, Some("n8"), false), None);
    assert_eq!(peers.find_known(7, Some("n9"), false), None);
    assert_eq!(peers.name_for_uuid("2").as_deref(), Some("n2"));
    assert_eq!(peers.name_for_uuid("nonsense"), None);
}

/// The tests that must detect the mutants.
#[cfg(debug_assertions)]
pub(crate) const RULES: &[fn()] = &[
    a_second_process_of_a_node_does_not_take_the_first_along,
    a_local_process_missing_from_the_group_was_evicted,
];
