//! Resources that are known to be active only from a probe or a claim.

use pcmk_types::Task;

use crate::cluster::Cluster;
use crate::history::{HistoryEntry, RscHistory};
use crate::ids::{NodeIdx, RscIdx};

impl Cluster {
    /// [SCHED-118] Whether a guest's container or virtual machine is known to be active only from a
    /// probe, as after a restart of Pacemaker on its host.
    pub fn was_found_running(&self, guest: NodeIdx) -> bool {
        let Some(container) = self.guest_container(guest) else { return false };
        self[container].running_on.iter().any(|host| self.was_found_on(container, *host))
    }

    /// Whether a resource is known to be active on a node only from a probe or a claim.
    pub fn was_found_on(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        self.is_active_with_only(rsc, node, |entry| entry.task == Some(Task::Monitor))
    }

    /// Like [`Self::was_found_on`], until a recurring monitor has returned.
    pub fn was_only_probed_on(&self, rsc: RscIdx, node: NodeIdx) -> bool {
        self.was_found_on(rsc, node)
            && self.is_active_with_only(rsc, node, |entry| entry.is_probe() || entry.is_pending())
    }

    fn is_active_with_only(
        &self,
        rsc: RscIdx,
        node: NodeIdx,
        accepts: fn(&HistoryEntry) -> bool,
    ) -> bool {
        self[rsc].running_on.contains(&node) && {
            let name = self.name_in_history(rsc);
            let histories = self.histories.for_resource(&self[node].name, &name);
            histories.flat_map(RscHistory::entries).all(|it| accepts(&self.histories[it]))
        }
    }

    /// Whether a guest was found running and is not connected yet, so that nothing in it is probed.
    pub fn is_unprobed_guest(&self, guest: NodeIdx) -> bool {
        self[guest].connection.is_some_and(|it| self[it].running_on.is_empty())
            && self[guest].running.is_empty()
            && self.was_found_running(guest)
    }
}
