//! Links resources to their containers. [SCHED-8] The links never form a cycle, so other code can
//! follow them recursively.

use std::collections::BTreeSet;

use crate::cluster::Cluster;
use crate::flags::RscFlags;
use crate::ids::RscIdx;

const FUNCTION: &str = "setup_container";

impl Cluster {
    /// Applies the `container` meta-attribute of every configured resource.
    pub(super) fn link_containers(&mut self) {
        // The last link of a cycle is ignored. Connections go first, because a guest node without
        // its link would be treated as a remote node.
        let mut resources = self.top_level.clone();
        resources.sort_by_key(|rsc| !self[*rsc].is_remote_connection);
        for rsc in resources {
            self.link_container(rsc);
        }
    }

    /// Links a resource, or each of its descendants, to the container that its meta-attributes
    /// name.
    fn link_container(&mut self, rsc: RscIdx) {
        if !self[rsc].children.is_empty() {
            for child in self[rsc].children.clone() {
                self.link_container(child);
            }
            return;
        }
        let Some(name) = self[rsc].meta("container") else { return };
        // A container can inherit the meta-attribute from its group, so this is not an error.
        if name.eq_ignore_ascii_case(&self[rsc].id) {
            return;
        }
        let Some(container) = self.find(name) else {
            let text = format!("Resource {}: Unknown resource container ({name})", self[rsc].id);
            self.reports.config_error(FUNCTION, text);
            return;
        };
        if self.try_set_container(rsc, container) {
            self[container].flags.insert(RscFlags::HAS_FILLER);
            self.inherit_migration(rsc, container);
        }
    }

    /// [MIGRATE-10] Lets a guest's connection migrate with its virtual machine.
    fn inherit_migration(&mut self, rsc: RscIdx, container: RscIdx) {
        if self.verdict.is_planned
            && self[rsc].is_remote_connection
            && self[rsc].meta("allow-migrate").is_none()
            && self[container].is(RscFlags::MIGRATABLE)
        {
            self[rsc].flags.insert(RscFlags::MIGRATABLE);
        }
    }

    /// Puts a resource in a container. If that would close a cycle, reports it and returns false.
    pub(super) fn try_set_container(&mut self, rsc: RscIdx, container: RscIdx) -> bool {
        if self.would_contain_itself(rsc, container) {
            let (id, name) = (&self[rsc].id, &self[container].id);
            let text =
                format!("Ignoring container {name} of {id} because {id} would run inside itself");
            self.reports.config_error(FUNCTION, text);
            return false;
        }
        self[rsc].container = Some(container);
        self[container].fillers.push(rsc);
        true
    }

    /// Whether `container` leads back to `rsc`. A collective resource stands for all its members.
    fn would_contain_itself(&self, rsc: RscIdx, container: RscIdx) -> bool {
        let (mut worklist, mut seen) = (vec![container], BTreeSet::new());
        while let Some(outer) = worklist.pop() {
            if seen.insert(outer) {
                worklist.extend(self[outer].container);
                worklist.extend_from_slice(&self[outer].children);
            }
        }
        seen.contains(&rsc)
    }
}
