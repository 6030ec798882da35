//! Describes the state of a resource before the transition.

use pcmk_types::Task;
use sched_model::reasons::Cause;
use sched_model::{NodeIdx, Role, RscFlags, RscIdx};

use crate::common::resources::replicas;
use crate::plan::Plan;

impl Plan {
    /// Describes the current state, as in "is running on n1".
    pub(super) fn present_state(&self, rsc: RscIdx) -> String {
        let resource = &self[rsc];
        let nodes = &resource.running_on;
        let state = if nodes.is_empty() {
            let mut replicas = replicas(self, self.outermost(rsc)).into_iter();
            let guest = replicas.find(|it| it.child == Some(rsc)).and_then(|it| it.node);
            if guest.is_some_and(|it| self.is_unprobed_guest(it)) {
                return "has not been probed in its running container".to_owned();
            }
            if resource.pending_task == Some(Task::Stop) {
                return "is stopping".to_owned();
            }
            let state =
                if self.is_isolated() { "is not active in this partition" } else { "is stopped" };
            return state.to_owned();
        } else if nodes.iter().all(|node| self.is_out_of_reach(*node)) {
            "was running"
        } else if let Some((source, target)) = self.continued_migration(rsc) {
            return format!("is migrating from {} to {}", self[source].name, self[target].name);
        } else if resource.is(RscFlags::BLOCKED) {
            "is blocked"
        } else if resource.is(RscFlags::FAILED) {
            "has failed"
        } else if self.is_starting(rsc) {
            "is starting"
        } else if resource.pending_task == Some(Task::Stop) {
            "is stopping"
        } else if resource.pending_task == Some(Task::Promote) {
            "is being promoted"
        } else if self.is_presumed_active(rsc) {
            if resource.role == Role::Promoted { "may be promoted" } else { "may be running" }
        } else if resource.role == Role::Promoted {
            "is promoted"
        } else {
            "is running"
        };
        format!("{state} on {}", self.node_list(nodes))
    }

    /// Whether a node is offline, or has lost its connection.
    fn is_out_of_reach(&self, node: NodeIdx) -> bool {
        !self[node].online || self.unmonitored_cause(node).is_some()
    }

    /// The offline node that has held the connection to a remote node.
    fn lost_host(&self, node: NodeIdx) -> Option<NodeIdx> {
        self[self[node].connection?].running_on.iter().copied().find(|it| !self[*it].online)
    }

    /// The cause, if nothing monitors the resources on a remote node because its host is lost,
    /// or its connection cannot start again.
    pub fn unmonitored_cause(&self, node: NodeIdx) -> Option<Cause> {
        let Some(host) = self.lost_host(node) else { return self.blocked_connection(node) };
        let (name, host_name) = (&self[node].name, &self[host].name);
        let text = format!("the connection to {name} was on the lost node {host_name}");
        let cause = Cause::new("fencing", text).with_node_origin(self, host);
        Some(cause.with_remedy(format!("Run `systole why {host_name}`.")))
    }

    fn blocked_connection(&self, node: NodeIdx) -> Option<Cause> {
        let connection = self[node].connection.filter(|_| self[node].online)?;
        let start =
            self.unrunnable_start(connection).filter(|_| self[connection].running_on.is_empty())?;
        let name = &self[node].name;
        let text = format!("the connection to {name} is not active and cannot start");
        let cause = Cause::new("node", text).with_node_origin(self, node);
        Some(Cause { remedy: self.blocker(connection, start).remedy, ..cause })
    }
}
