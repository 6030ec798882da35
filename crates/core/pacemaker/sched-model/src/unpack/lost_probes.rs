//! [REM-29] Probes that failed because the connection to their remote node was lost.

use pcmk_types::Task;
use pcmk_types::score::INFINITY;

use crate::cluster::Cluster;
use crate::flags::RscFlags;
use crate::history::RscHistory;
use crate::ids::{NodeIdx, RscIdx};
use crate::reasons::Cause;
use crate::role::Role;

impl Cluster {
    /// Unpacks such a probe as a failure of the connection only, and returns whether it has done
    /// so. That is safe only while the planner holds the resource's start for this node.
    pub(super) fn unpack_lost_probe(
        &mut self,
        rsc: RscIdx,
        node: NodeIdx,
        history: &RscHistory,
    ) -> bool {
        let Some(connection) = self[node].connection else { return false };
        let is_held = self.verdict.holds.iter().any(|hold| {
            hold.node() == Some(&self[node].name) && hold.covers(&Task::Start, &self[rsc].id)
        });
        let is_managed = self[rsc].is(RscFlags::MANAGED)
            && self[connection].is(RscFlags::MANAGED)
            && !self[node].maintenance;
        if !is_held || !is_managed || !history.is_lost_probe() {
            return false;
        }
        self[connection].flags.insert(RscFlags::FAILED | RscFlags::STOP_IF_FAILED);
        self[rsc].role = self[rsc].role.max(Role::Stopped);
        self.apply_target_role(rsc);
        if self[node].online {
            // The restart of the connection erases the entry. A probe or a move to the node before
            // then would fail.
            self.mark_known(rsc, node);
            self.set_cause(|cluster| {
                Cause::new("failure", "the connection was lost during its probe there")
                    .with_resource_origin(cluster, connection)
            });
            let banned = if self[rsc].is(RscFlags::UNIQUE) { rsc } else { self.uber_parent(rsc) };
            self.add_score(banned, node, -INFINITY);
        } else {
            let reason = format!("the connection was lost during the probe of {}", self[rsc].id);
            self.fence_node_for(node, rsc, &reason);
        }
        true
    }
}
