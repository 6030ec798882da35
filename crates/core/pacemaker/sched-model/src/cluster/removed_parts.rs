//! [SCHED-81] Relates the parts that an edit has removed from a bundle to the
//! rest of that bundle. They are orphans, so only their IDs show where they belonged.

use pcmk_types::key::clone_zero;

use super::Cluster;
use crate::bundle::ContainerAgent;
use crate::bundle::part_ids::{bundle_of_address, bundle_of_part, split_container_id};
use crate::definition::ResourceKind;
use crate::flags::RscFlags;
use crate::ids::{NodeIdx, RscIdx};

impl Cluster {
    /// The active containers that a replica had with another runtime, such as `web-docker-0` for
    /// `web-podman-0`.
    pub fn former_containers(&self, container: RscIdx) -> Vec<RscIdx> {
        let applies = self[container].is(RscFlags::REPLICA_CONTAINER);
        let Some((bundle, number)) = split_container_id(&self[container].id).filter(|_| applies)
        else {
            return Vec::new();
        };
        let all = ContainerAgent::ALL
            .map(|agent| self.find(&format!("{bundle}-{}-{number}", agent.name())));
        all.into_iter().flatten().filter(|rsc| self.is_active_orphan(*rsc)).collect()
    }

    /// The resource in which the guest of `container` runs now.
    pub fn current_container(&self, container: RscIdx) -> RscIdx {
        match self[container].running_on.is_empty() {
            true => self.former_containers(container).first().copied().unwrap_or(container),
            false => container,
        }
    }

    /// Like [`Self::guest_container`], for questions about where the guest runs now.
    pub fn current_guest_container(&self, node: NodeIdx) -> Option<RscIdx> {
        self.guest_container(node).map(|container| self.current_container(container))
    }

    /// The configured bundle from which an edit has removed the orphan `id`. That may be a replica's
    /// container, address, connection or primitive.
    pub fn former_bundle(&self, id: &str) -> Option<RscIdx> {
        let is_bundle = |rsc: &RscIdx| self[*rsc].kind() == ResourceKind::Bundle;
        let by_name = bundle_of_part(id).and_then(|bundle| self.find(bundle)).filter(is_bundle);
        by_name.or_else(|| Some(self.outermost(self.find(&clone_zero(id))?)).filter(is_bundle))
    }

    /// If `rsc` is a removed address of a bundle, the containers of that bundle on the same node.
    pub fn users_of_removed_address(&self, rsc: RscIdx) -> Vec<RscIdx> {
        let applies = self.verdict.is_planned && self.is_active_orphan(rsc);
        let Some(bundle) = bundle_of_address(&self[rsc].id).filter(|_| applies) else {
            return Vec::new();
        };
        let active = self[rsc].running_on.iter().flat_map(|node| &self[*node].running);
        let is_container =
            |it: &RscIdx| split_container_id(&self[*it].id).is_some_and(|(own, _)| own == bundle);
        active.copied().filter(is_container).collect()
    }

    /// The active containers of the replicas that an edit has removed from a bundle.
    pub fn removed_containers(&self, bundle: RscIdx) -> Vec<RscIdx> {
        let is_own = |rsc: &RscIdx| {
            self.is_active_orphan(*rsc)
                && split_container_id(&self[*rsc].id).is_some_and(|(id, _)| id == &*self[bundle].id)
        };
        self.top_level.iter().copied().filter(is_own).collect()
    }

    fn is_active_orphan(&self, rsc: RscIdx) -> bool {
        self[rsc].is(RscFlags::REMOVED) && !self[rsc].running_on.is_empty()
    }
}
