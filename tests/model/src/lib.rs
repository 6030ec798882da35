//! A model of one resource on three nodes, for stateright.
//!
//! The ledgers are the product's. The DC may take any action that its view allows, so it covers
//! every placement. Faults are not limited in number. `docs/TESTING.md` says what is left out.

mod node;

use stateright::{Model, Property};

use node::{End, Node, Service, Shown, Task, Version};

/// The name of the safety property.
pub const NEVER_TWICE: &str = "the service is on at most one node";

/// The model.
#[derive(Debug)]
pub struct Protocol;

/// A state of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Cluster {
    nodes: [Node; 3],
    configured: Version,
}

/// An event on the node with this index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step(usize, Event);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    Begin(Task, Version),
    End(End),
    Report,
    RestartDaemons,
    Refresh,
    StopByHand,
    Edit,
    Lose,
    Return,
    Fence,
}

impl Cluster {
    fn is_safe(&self) -> bool {
        self.nodes.iter().filter(|node| node.service != Service::Stopped).count() <= 1
    }

    /// The actions that the DC may send to a node.
    fn tasks(&self, at: usize) -> Vec<(Task, Version)> {
        let node = &self.nodes[at];
        let others = || self.nodes.iter().enumerate().filter(|it| it.0 != at).map(|it| it.1.shown);
        let count = |shown| others().filter(|it| *it == shown).count();
        // [LRM-6] An action on an instance gets the parameters of that instance.
        let own = node.claimed_version().unwrap_or(self.configured);
        match (node.shown, count(Shown::Stopped), count(Shown::Departed)) {
            (Shown::Stopped, 2, _) => vec![(Task::Start, self.configured)],
            (Shown::Stopped, 1, 1) => vec![(Task::MigrateFrom, self.configured)],
            (Shown::Stopped | Shown::Pending, ..) => Vec::new(),
            (Shown::Claimed, ..) => vec![(Task::Probe, own), (Task::Probe, self.configured)],
            (Shown::Started, 2, _) => vec![(Task::Stop, own), (Task::MigrateTo, own)],
            (Shown::Started | Shown::Failed | Shown::Departed, ..) => vec![(Task::Stop, own)],
        }
    }
}

impl Model for Protocol {
    type State = Cluster;
    type Action = Step;

    fn init_states(&self) -> Vec<Cluster> {
        vec![Cluster::default()]
    }

    fn actions(&self, cluster: &Cluster, steps: &mut Vec<Step>) {
        steps.push(Step(0, Event::Edit));
        for (at, node) in cluster.nodes.iter().enumerate() {
            let is_running = matches!(node.service, Service::Running(_));
            let events = [
                (Event::End(End::Success), node.agent.is_some()),
                (Event::End(End::Error), node.agent.is_some()),
                (Event::End(End::Timeout), node.agent.is_some()),
                (Event::Report, node.unreported.is_some() && !node.is_lost),
                (Event::RestartDaemons, !node.is_lost),
                (Event::Refresh, node.may_refresh()),
                (Event::StopByHand, is_running && node.agent.is_none()),
                (Event::Lose, !node.is_lost),
                (Event::Return, node.is_lost),
                (Event::Fence, true),
            ];
            steps.extend(events.into_iter().filter(|it| it.1).map(|it| Step(at, it.0)));
            let tasks = cluster.tasks(at).into_iter().filter(|_| node.is_ready());
            steps.extend(tasks.map(|(task, version)| Step(at, Event::Begin(task, version))));
        }
    }

    fn next_state(&self, before: &Cluster, Step(at, event): Step) -> Option<Cluster> {
        let mut cluster = before.clone();
        let node = &mut cluster.nodes[at];
        match event {
            Event::Begin(task, version) => node.begin(task, version),
            Event::End(end) => node.end(end),
            Event::Report => node.shown = node.unreported.take()?,
            Event::RestartDaemons => node.restart_daemons(),
            Event::Refresh => node.refresh(),
            Event::StopByHand => node.service = Service::Stopped,
            Event::Edit => cluster.configured ^= 1,
            Event::Lose | Event::Return => node.is_lost = event == Event::Lose,
            Event::Fence => *node = Node::default(),
        }
        Some(cluster)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(NEVER_TWICE, |_, cluster: &Cluster| cluster.is_safe()),
            Property::sometimes("the service migrates", |_, cluster: &Cluster| {
                let has = |shown| cluster.nodes.iter().any(|node| node.shown == shown);
                has(Shown::Departed) && has(Shown::Started)
            }),
        ]
    }
}

#[cfg(test)]
mod tests {
    use stateright::Checker;

    use super::*;

    #[test]
    fn the_service_never_runs_twice() {
        let checker = Protocol.checker().spawn_bfs().join();
        println!("{} states", checker.unique_state_count());
        checker.assert_properties();
    }

    /// Sets the mutant on the checker's threads.
    #[cfg(debug_assertions)]
    struct Mutated(&'static str);

    #[cfg(debug_assertions)]
    impl Model for Mutated {
        type State = Cluster;
        type Action = Step;

        fn init_states(&self) -> Vec<Cluster> {
            Protocol.init_states()
        }

        fn actions(&self, cluster: &Cluster, steps: &mut Vec<Step>) {
            Protocol.actions(cluster, steps);
        }

        fn next_state(&self, cluster: &Cluster, step: Step) -> Option<Cluster> {
            sansio::mutant::set(Some(self.0));
            Protocol.next_state(cluster, step)
        }

        fn properties(&self) -> Vec<Property<Self>> {
            vec![Property::always(NEVER_TWICE, |_, cluster: &Cluster| cluster.is_safe())]
        }
    }

    #[cfg(debug_assertions)]
    #[test]
    fn every_mutant_makes_a_resource_run_twice() {
        for mutant in claims::MUTANTS {
            let checker = Mutated(mutant).checker().spawn_bfs().join();
            let path =
                checker.discovery(NEVER_TWICE).unwrap_or_else(|| panic!("{mutant} survives"));
            println!("{mutant}: {:?}", path.into_actions());
        }
    }
}
