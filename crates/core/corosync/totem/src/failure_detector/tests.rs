use super::*;

const RING: RingId = RingId { rep: Node(1), seq: 8 };

/// Four detectors with two links and a token timeout of 1 s. A datagram takes a millisecond.
#[derive(Default)]
struct Cluster {
    nodes: BTreeMap<u32, FailureDetector>,
    now: Mono,
    in_flight: Vec<(u32, Vec<u8>)>,
    paused: Vec<u32>,
    /// These nodes and node 4 cannot reach each other.
    cut_off: Vec<u32>,
    /// On these links, every datagram to node 4 causes an ICMP message.
    refusing: Vec<u8>,
    sent: u32,
}

impl Cluster {
    fn new() -> Self {
        let members = (1..=4).map(Node).collect();
        let ring = WatchedRing { id: RING, members, token: Duration::from_secs(1), links: 2 };
        let mut cluster = Self::default();
        for id in 1..=4 {
            let node = cluster.nodes.entry(id).or_insert(FailureDetector::new(Node(id)));
            node.watch(Mono(0), Some(ring.clone()));
        }
        assert_eq!(cluster.run(1000), None);
        cluster
    }

    /// Runs for `ms` milliseconds, or until a detector reports failed nodes, which it returns.
    fn run(&mut self, ms: u32) -> Option<Vec<u32>> {
        (0..ms).find_map(|_| self.step())
    }

    fn step(&mut self) -> Option<Vec<u32>> {
        self.now = self.now + Duration::from_millis(1);
        let (now, mut sent) = (self.now, Vec::new());
        for (id, node) in self.nodes.iter_mut().filter(|(id, _)| !self.paused.contains(id)) {
            if node.poll_timeout().is_some_and(|at| at <= now) {
                node.handle_timeout(now);
            }
            for (_, datagram) in self.in_flight.extract_if(.., |(to, _)| to == id) {
                node.receive(now, &datagram).unwrap();
            }
            while let Some(output) = node.poll_output() {
                let (to, datagram) = match output {
                    Output::Failed(_, nodes) => return Some(nodes.iter().map(|n| n.0).collect()),
                    Output::Send(to, datagram) => (to.0, datagram),
                };
                self.sent += 1;
                for link in self.refusing.iter().filter(|_| to == 4) {
                    node.on_refusal(now, Node(4), *link);
                }
                if to.max(*id) != 4 || !self.cut_off.contains(&to.min(*id)) {
                    sent.push((to, datagram));
                }
            }
        }
        self.in_flight.extend(sent);
        None
    }
}

#[test]
fn a_healthy_ring_probes_only_successors() {
    assert_eq!(Cluster::new().sent, 4 * 20 * 2);
}

#[test]
fn silent_nodes_fail_shortly_after_the_token_timeout() {
    for paused in [vec![4], vec![1], vec![2, 3]] {
        let mut cluster = Cluster { paused: paused.clone(), ..Cluster::new() };
        assert_eq!((cluster.run(1000), cluster.run(150)), (None, Some(paused)));
    }
}

#[test]
fn a_closed_port_on_all_links_shortens_the_wait() {
    let mut cluster = Cluster { paused: vec![4], refusing: vec![0, 1], ..Cluster::new() };
    assert_eq!((cluster.run(300), cluster.run(60)), (None, Some(vec![4])));
}

#[test]
fn icmp_messages_alone_are_no_evidence() {
    assert_eq!(Cluster { refusing: vec![0, 1], ..Cluster::new() }.run(5000), None);
}

#[test]
fn a_short_pause_is_no_failure_even_with_a_firewall_on_one_link() {
    let mut cluster = Cluster { refusing: vec![0], ..Cluster::new() };
    for gap in 2..250 {
        cluster.paused = vec![4];
        assert_eq!(cluster.run(999), None);
        cluster.paused.clear();
        assert_eq!(cluster.run(gap), None);
    }
}

#[test]
fn a_node_does_not_count_its_own_pause_against_others() {
    // The ICMP messages keep all probes going, and the pause begins while they are in flight.
    for offset in 0..50 {
        let mut cluster = Cluster { refusing: vec![0, 1], ..Cluster::new() };
        assert_eq!(cluster.run(200 + offset), None);
        cluster.paused = vec![1, 2, 3, 4];
        assert_eq!(cluster.run(3000), None);
        cluster.paused.clear();
        assert_eq!(cluster.run(500), None);
    }
}

#[test]
fn a_node_that_one_member_reaches_has_not_failed() {
    assert_eq!(Cluster { cut_off: vec![2, 3], ..Cluster::new() }.run(5000), None);
}

#[test]
fn a_broken_path_does_not_keep_all_members_probing() {
    let mut cluster = Cluster { cut_off: vec![3], ..Cluster::new() };
    assert_eq!(cluster.run(3000), None);
    cluster.sent = 0;
    // Each round has four probes of successors, and three answers.
    assert_eq!((cluster.run(1000), cluster.sent), (None, 20 * 7));
}

#[test]
fn a_minority_excludes_no_member() {
    assert_eq!(Cluster { paused: vec![1, 2, 3], ..Cluster::new() }.run(5000), None);
}

#[test]
fn a_member_that_has_stopped_watching_answers_but_confirms_nothing() {
    let mut cluster = Cluster { paused: vec![4], ..Cluster::new() };
    cluster.nodes.get_mut(&2).unwrap().watch(cluster.now, None);
    assert_eq!(cluster.run(5000), None);
}

#[test]
fn a_message_of_the_wrong_length_is_refused() {
    let mut detector = FailureDetector::new(Node(1));
    let message = ProbeMessage { failed: [Node(3)].into(), ..detector.next_message(true, true) };
    let mut bytes = message.encode(Node(2));
    assert_eq!(ProbeMessage::decode(&bytes), Ok(message));
    assert!((0..bytes.len()).all(|len| detector.receive(Mono(0), &bytes[..len]).is_err()));
    bytes.push(0);
    assert!(detector.receive(Mono(0), &bytes).is_err() && detector.poll_output().is_none());
}

#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_detected() {
    for name in ["FAST-1/remove", "FAST-1/weaken", "FAST-2/remove", "FAST-2/weaken"] {
        mutant::set(Some(name));
        let result = std::panic::catch_unwind(|| {
            a_short_pause_is_no_failure_even_with_a_firewall_on_one_link();
            a_node_that_one_member_reaches_has_not_failed();
        });
        mutant::set(None);
        assert!(result.is_err(), "{name} survives");
    }
}
