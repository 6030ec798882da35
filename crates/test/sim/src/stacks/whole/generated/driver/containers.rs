//! The containers of bundles. Their agent is the usual one, and a replica's node has power while its
//! container runs.

use pcmk_types::ocf;
use sansio::observe::Node;

use super::{Driver, Timer};
use crate::stacks::whole::REMOTED;
use crate::stacks::whole::generated::case::{ContainerFault, Which};
use crate::stacks::whole::generated::config::{MILLI, Role};
use crate::stacks::whole::generated::replica::Replica;
use crate::stacks::whole::generated::truth::Failure;

/// The time in which the kernel closes the sockets of a container whose first process has exited.
const TEARDOWN_NS: u64 = 20 * MILLI;

impl Driver {
    /// Applies a fault to the container that has the primitive's highest role.
    pub(super) fn disturb_container(&mut self, which: &Which, fault: ContainerFault) -> Option<()> {
        let rsc = self.primitive(which)?;
        let (host, instance) = self.truth.instances_of(&rsc).max_by_key(|(_, it)| it.held)?;
        let replica = instance.replica?;
        self.narrate(host, format_args!("the fault hits {} on {host}", replica.container()));
        self.world.counters.count("fault: container");
        match fault {
            ContainerFault::Exit => {
                self.world.kill_daemon(replica.node(), REMOTED).expect("the stack has this daemon");
                self.record_container_fault(replica, host);
                self.on_container_end(replica);
                self.after(TEARDOWN_NS, Timer::EndContainer(replica));
            }
            ContainerFault::PauseMs(ms) => {
                self.world
                    .pause_daemon(replica.node(), REMOTED)
                    .expect("the stack has this daemon");
                self.record_container_fault(replica, host);
                self.after(ms * MILLI, Timer::Resume(replica.node(), REMOTED));
            }
            ContainerFault::FailNext(verb, code) => {
                self.agents.armed.insert((replica.container(), verb), code);
            }
        }
        Some(())
    }

    /// The cluster sees such a fault as a failure of the connection, and of the actions in flight.
    fn record_container_fault(&mut self, replica: Replica, node: Node) {
        let (rsc, verb) = (replica.primitive(), super::Verb::Monitor);
        self.truth.episode.lost.insert(rsc.clone());
        self.truth.episode.has_daemon_fault = true;
        self.truth.node(node).may_have_lost_results = true;
        self.truth.record_failure(Failure { rsc, node, verb, code: ocf::UNKNOWN_ERROR });
    }

    /// The service and its agents end with their container.
    pub(super) fn on_container_end(&mut self, replica: Replica) {
        self.children.retain(|_, child| child.parent.node != replica.node());
        let lost = self.truth.instances.extract_if(.., |_, it| it.replica == Some(replica));
        self.truth.episode.lost.extend(lost.map(|(_, it)| it.rsc));
    }

    pub(super) fn end_container(&mut self, replica: Replica) {
        let (host, container) = (self.world.machine_of(replica.node()), replica.container());
        let all = self.truth.instances.iter_mut();
        for (_, instance) in all.filter(|(id, it)| id.node == host && it.rsc == container) {
            instance.crash(ocf::NOT_RUNNING);
        }
        self.world.set_container(host, &container, false);
    }

    /// The replicas that run on a cluster node.
    pub(super) fn replicas_on(&self, host: Node) -> Vec<Replica> {
        let all = self.truth.instances.iter();
        let here = all.filter(|(id, it)| id.node == host && it.held > Role::Stopped);
        here.filter_map(|(_, it)| Replica::of_container(&it.rsc)).collect()
    }
}
