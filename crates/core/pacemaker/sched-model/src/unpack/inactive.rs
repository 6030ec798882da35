//! A shortcut for a history that consists of one probe with the expected result "not running".
//!
//! Nearly all histories of a large cluster are of this kind. The shortcut has the same effect as
//! [`Cluster::unpack_rsc_history`], but examines each resource's configuration only once.

use pcmk_types::Task;

use crate::cluster::Cluster;
use crate::definition::ResourceKind;
use crate::flags::RscFlags;
use crate::ids::{NodeIdx, RscIdx};
use crate::role::Role;

/// A configured primitive outside clones and bundles.
#[derive(Debug, Clone, Copy)]
pub(super) struct PlainPrimitive {
    rsc: RscIdx,
    has_target_role: bool,
}

impl Cluster {
    /// The resource for a history ID, if its configuration allows the shortcut.
    pub(super) fn plain_primitive(&self, name: &str) -> Option<PlainPrimitive> {
        let rsc = self.find(name)?;
        let resource = &self[rsc];
        let is_plain = resource.kind() == ResourceKind::Primitive
            && self[self.outermost(rsc)].kind() <= ResourceKind::Group
            && resource.is(RscFlags::UNIQUE)
            && !resource.is(RscFlags::REMOVED)
            && !resource.is_remote_connection
            && !self.options.shutdown_lock;
        is_plain.then(|| PlainPrimitive {
            rsc,
            has_target_role: resource.meta("target-role").is_some(),
        })
    }

    /// Records that a resource is inactive on a node. Returns false, and changes nothing, if earlier
    /// histories have left a stop or a partial migration that this one may affect, or if a fail
    /// count may expire.
    pub(super) fn unpack_inactive(&mut self, plain: PlainPrimitive, node: NodeIdx) -> bool {
        let resource = &self[plain.rsc];
        if resource.partial_source.is_some()
            || resource.history_name.is_some()
            || (resource.failure_timeout > 0 && self.has_failures(node))
            || resource.actions.iter().any(|action| self.actions[*action].task == Task::Stop)
        {
            return false;
        }
        let resource = &mut self[plain.rsc];
        resource.known_on.insert(node);
        resource.role = resource.role.max(Role::Stopped);
        resource.next_role = Role::Unknown;
        if plain.has_target_role {
            self.apply_target_role(plain.rsc);
        }
        true
    }
}
