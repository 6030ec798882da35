//! The observations of the whole run, and the checkers that judge them.

use std::collections::BTreeSet;

use lab::{Lab, journal};
use sansio::observe::{Event, Node, Observation};
use scenario::checkers::{self, Losses, Settings};

/// How long a joining node's CIB may differ from the others, as in the lab's scenarios.
const JOIN_NS: u64 = 10_000_000_000;

pub(super) struct Trace {
    reader: journal::Reader,
    observations: Vec<Observation>,
    settings: Settings,
    /// The nodes that were fenced during the current step.
    fenced: BTreeSet<u32>,
    /// The nodes that the current step has given the cluster a reason to fence.
    victims: BTreeSet<u32>,
}

impl Trace {
    pub(super) fn new(lab: &Lab) -> Self {
        let mut settings = Settings::majority(lab.spec().members.len().try_into().unwrap());
        settings.join_ns = JOIN_NS;
        settings.late_observers = true;
        settings.may_restart_lower = settings.votes.keys().copied().collect();
        Self {
            reader: lab.journal_reader(),
            observations: Vec::new(),
            settings,
            fenced: BTreeSet::new(),
            victims: BTreeSet::new(),
        }
    }

    pub(super) fn allow_fencing(&mut self, nodes: &[u32]) {
        self.victims.extend(nodes);
    }

    pub(super) fn expect_cib_restart(&mut self, node: u32) {
        self.settings.state_restarts.push((journal::now(), Node(node)));
    }

    /// Whether the node was fenced during the current step.
    pub(super) fn is_fenced(&mut self, node: u32) -> bool {
        self.update();
        self.fenced.contains(&node)
    }

    /// Reads the new observations, and fails at a fencing that no fault justifies.
    pub(super) fn update(&mut self) {
        for seen in self.reader.read().unwrap() {
            if let Event::Fenced { target: Node(node), ok } = seen.event {
                eprintln!("  {seen}");
                assert!(ok, "the power switch has failed");
                assert!(self.victims.contains(&node), "no fault justifies fencing n{node}");
                self.fenced.insert(node);
            }
            self.observations.push(seen);
        }
    }

    /// Runs all checkers. Once at the end would not suffice, because `lost-write` judges only the
    /// final CIB, in which a later write hides a lost one.
    pub(super) fn end_step(&mut self) {
        self.update();
        // Two reads can overlap in time, and the checkers would copy an unsorted trace.
        self.observations.sort_by_key(|seen| seen.at);
        let violations = checkers::check(&self.settings, &self.observations);
        let lines = Vec::from_iter(violations.iter().map(ToString::to_string));
        assert!(lines.is_empty(), "{}", lines.join("\n"));
        self.fenced.clear();
        self.victims.clear();
    }

    /// The checkers would also pass if the probes or the agents' wrappers had reported nothing.
    pub(super) fn assert_complete(&self) {
        let writes = Losses::of(&self.settings, &self.observations);
        eprintln!("{} observations; {writes}", self.observations.len());
        assert!(writes.acknowledged > 0);
        let events = || self.observations.iter().map(|seen| &seen.event);
        assert!(events().any(|it| matches!(it, Event::Deliver { .. })));
        assert!(events().any(|it| matches!(it, Event::State { .. })));
        assert!(events().any(|it| matches!(it, Event::Start { rsc, .. } if rsc == "db@promoted")));
    }
}
