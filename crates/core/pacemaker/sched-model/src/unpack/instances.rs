//! Finds the resource or clone instance to which a history belongs.

use pcmk_types::key::{clone_strip, clone_zero};
use pcmk_types::number::integer;

use crate::cluster::{Cluster, LocationKind};
use crate::definition::ResourceKind;
use crate::flags::RscFlags;
use crate::ids::{NodeIdx, RscIdx};

impl Cluster {
    /// Finds the resource for a history ID on a node. For an anonymous clone, this chooses an
    /// instance.
    pub(super) fn find_for_history(&mut self, node: NodeIdx, name: &str) -> Option<RscIdx> {
        // [SCHED-81] The primitive of a removed replica is an orphan with the same name.
        let own = self.guest_container(node).and_then(|it| self.primitive_in_container(it));
        let own = own.filter(|rsc| &*self[*rsc].def.id == name && !self[*rsc].is(RscFlags::UNIQUE));
        let mut rsc = own.or_else(|| self.find(name)).or_else(|| self.add_surplus_instance(name));
        let parent = match rsc {
            Some(found) if self[found].kind() > ResourceKind::Primitive => return None,
            Some(found) => Some(self.uber_parent(found)),
            None => {
                let zero = self.find(&clone_zero(name));
                rsc = zero.filter(|zero| !self[*zero].is(RscFlags::UNIQUE));
                rsc.map(|zero| self.uber_parent(zero))
            }
        };
        if let Some(parent) = parent
            && self.is_anonymous_clone(parent)
        {
            rsc = match self[parent].parent {
                Some(bundle) => {
                    self.replica_on(bundle, node).or_else(|| self.add_removed_replica(parent, node))
                }
                None => self.find_anonymous(node, parent, clone_strip(name)),
            };
        }
        let found = rsc?;
        if name != &*self[found].id && self[found].history_name.as_deref() != Some(name) {
            self.set_history_name(found, Some(name));
        }
        Some(found)
    }

    /// [SCHED-49] If `name` is an instance of a unique clone beyond `clone-max`, adds instances to
    /// the clone up to that number and returns it. Upstream makes it a separate orphan, which stops
    /// without the clone's orderings and notifications.
    fn add_surplus_instance(&mut self, name: &str) -> Option<RscIdx> {
        const MAX_SURPLUS: i64 = 1024;
        let number = integer(name.rsplit_once(':')?.1)?;
        let clone = self.uber_parent(self.find(&clone_zero(name))?);
        let applies =
            self.verdict.is_planned && self.is_unique_clone(clone) && self[clone].parent.is_none();
        let data = self[clone].as_clone().copied().filter(|_| applies)?;
        if number >= i64::from(data.max) + MAX_SURPLUS {
            return None;
        }
        for _ in i64::from(data.total)..=number {
            let instance = self.add_instance(clone).ok()?;
            if !self.options.stop_removed {
                self.clear_all(instance, RscFlags::MANAGED);
            }
        }
        self.find(name)
    }

    /// [SCHED-81] Adds an instance to a bundle's clone for the primitive in a removed replica. A
    /// separate orphan would stop without the clone's orders, notifications and timeouts.
    fn add_removed_replica(&mut self, clone: RscIdx, node: NodeIdx) -> Option<RscIdx> {
        let applies = self.verdict.is_planned
            && self.options.stop_removed
            && self[node].is_remote()
            && self.former_bundle(&self[node].name) == self[clone].parent;
        applies.then(|| self.add_instance(clone).ok())?
    }

    fn replica_on(&self, bundle: RscIdx, node: NodeIdx) -> Option<RscIdx> {
        let bundle = self[bundle].as_bundle()?;
        bundle.replicas.iter().find(|replica| replica.node == Some(node))?.child
    }

    /// Finds the resource with this name in a clone instance, which may be a group.
    pub fn find_in_instance(&self, instance: RscIdx, name: &str) -> Option<RscIdx> {
        let resource = &self[instance];
        let in_clone = self[self.uber_parent(instance)].kind() == ResourceKind::Clone;
        if in_clone && (&*resource.id == name || &*resource.def.id == name) {
            return Some(instance);
        }
        resource.children.iter().find_map(|child| self.find_in_instance(*child, name))
    }

    /// Chooses the instance of an anonymous clone for a node's history: the one that is already
    /// partly active or pending there, or else the first inactive one, or else a new orphan.
    fn find_anonymous(&mut self, node: NodeIdx, clone: RscIdx, name: &str) -> Option<RscIdx> {
        // [MIGRATE-7] The source keeps the configured instance. If both ends took one, a healthy
        // instance on another node would become the orphan.
        let mut skip_inactive = self.options.stop_removed && self.is_failed_target(name, node);
        let (mut found, mut inactive) = (None, None);
        for child in self[clone].children.clone() {
            if found.is_some() {
                break;
            }
            let locations = self.locations(child, LocationKind::CurrentOrPending);
            if let Some(first) = locations.first() {
                // [MIGRATE-8] An interrupted migration lists its target first.
                if *first == node || self.verdict.is_planned && locations.contains(&node) {
                    found = self.find_in_instance(child, name);
                    if found.is_some_and(|rsc| !self[rsc].running_on.is_empty()) {
                        (found, skip_inactive) = (None, skip_inactive || *first == node);
                    }
                }
            } else if !skip_inactive && inactive.is_none() && !self[child].is(RscFlags::BLOCKED) {
                inactive = self
                    .find_in_instance(child, name)
                    .filter(|rsc| self[*rsc].pending_node.is_none_or(|pending| pending == node));
            }
        }
        if found.is_none() && !skip_inactive {
            found = inactive;
        }
        let lost = (!self[node].online || self[node].unclean) && !self.awaits_disconnect(node);
        let has_instance_per_node = self[clone]
            .as_clone()
            .is_some_and(|data| usize::try_from(data.max).is_ok_and(|max| max == self.nodes.len()));
        // An instance that does not require fencing may start elsewhere at once, so a lost node's
        // history is given to a new orphan instead of occupying a configured instance.
        let found = found.filter(|rsc| {
            self[*rsc].is(RscFlags::NEEDS_FENCING)
                || !lost
                || self.is_guest(node)
                || has_instance_per_node
                || self.has_left_alone(node, *rsc)
        });
        found.or_else(|| {
            let orphan = self.add_instance(clone).ok()?;
            self.find_in_instance(orphan, name)
        })
    }

    /// [SCHED-65] Whether `node` is a remote node that cannot be fenced, and whose connection has
    /// yet to be stopped.
    fn awaits_disconnect(&self, node: NodeIdx) -> bool {
        let is_connected = |rsc: RscIdx| self[rsc].running_on.iter().any(|it| self[*it].online);
        self.verdict.is_planned
            && !self.options.fencing_enabled
            && self[node].connection.is_some_and(is_connected)
    }
}
