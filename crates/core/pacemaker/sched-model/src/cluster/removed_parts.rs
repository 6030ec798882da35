//! [SCHED-81] Relates the containers and addresses that an edit has removed from a bundle to the
//! rest of that bundle. They are orphans, so only their IDs show where they belonged.

use super::Cluster;
use crate::bundle::ContainerAgent;
use crate::flags::RscFlags;
use crate::ids::RscIdx;

const AGENTS: [ContainerAgent; 3] =
    [ContainerAgent::Docker, ContainerAgent::Rkt, ContainerAgent::Podman];

impl Cluster {
    /// The active containers that a replica had with another runtime, such as `web-docker-0` for
    /// `web-podman-0`.
    pub fn former_containers(&self, container: RscIdx) -> Vec<RscIdx> {
        let applies = self.verdict.is_planned && self[container].is(RscFlags::REPLICA_CONTAINER);
        let Some((bundle, number)) = split_container_id(&self[container].id).filter(|_| applies)
        else {
            return Vec::new();
        };
        let all = AGENTS.map(|agent| self.find(&format!("{bundle}-{}-{number}", agent.name())));
        all.into_iter().flatten().filter(|rsc| self.is_active_orphan(*rsc)).collect()
    }

    /// The resource in which the guest of `container` runs now.
    pub fn current_container(&self, container: RscIdx) -> RscIdx {
        match self[container].running_on.is_empty() {
            true => self.former_containers(container).first().copied().unwrap_or(container),
            false => container,
        }
    }

    /// If `rsc` is a removed address of a bundle, the containers of that bundle on the same node.
    pub fn users_of_removed_address(&self, rsc: RscIdx) -> Vec<RscIdx> {
        let applies = self.verdict.is_planned && self.is_active_orphan(rsc);
        let Some((bundle, _)) = self[rsc].id.rsplit_once("-ip-").filter(|_| applies) else {
            return Vec::new();
        };
        let active = self[rsc].running_on.iter().flat_map(|node| &self[*node].running);
        let is_container =
            |it: &RscIdx| split_container_id(&self[*it].id).is_some_and(|(own, _)| own == bundle);
        active.copied().filter(is_container).collect()
    }

    fn is_active_orphan(&self, rsc: RscIdx) -> bool {
        self[rsc].is(RscFlags::REMOVED) && !self[rsc].running_on.is_empty()
    }
}

/// Splits `web-podman-0` into `web` and `0`.
fn split_container_id(id: &str) -> Option<(&str, &str)> {
    let (rest, number) = id.rsplit_once('-')?;
    let (bundle, agent) = rest.rsplit_once('-')?;
    AGENTS.iter().any(|it| it.name() == agent).then_some((bundle, number))
}
