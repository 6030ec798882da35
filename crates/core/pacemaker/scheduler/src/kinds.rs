//! Kinds of resources and what is done with each: the table.
//!
//! | operation | primitive | group | clone | bundle |
//! |---|---|---|---|---|
//! | assign | primitive | members in turn | instances | replicas |
//! | create actions | roles | members, pseudo | instances, pseudo | replicas, pseudo |
//! | probe | one | members | one or all instances | replicas |
//! | internal constraints | own, container | members in turn | instances | replicas |
//! | colocation score | scores or priority | first, last or all members | instances | containers |
//! | colocations | own, parent's | own, members' | own, parent's | own, or of what is inside |
//! | location | own | own, first member | own, all instances | own, containers, addresses |
//! | flags of actions | own | members' summed | instances' summed | of either |
//! | relations of actions | own | and members' | interleaved, or all instances' | as clones |
//! | graph | actions | actions, members | notifications, instances, actions | inside, replicas |
//! | utilization | own | all members, or one | one instance | one container |
//! | shutdown lock | own | members' | none | none |

use sched_model::{ActionFlags, ActionIdx, Kind, NodeIdx, Relation, RscIdx};

use crate::assignment::colocation::Gather;
use crate::ordering::Changed;
use crate::plan::{ColocationIdx, Plan};

/// Declares the operations that differ from kind to kind.
macro_rules! by_kind {
    ($(
        $(#[$about:meta])*
        fn $name:ident(&mut self, $rsc:ident $(, $arg:ident: $type:ty)*) $(-> $out:ty)? {
            $primitive:ident, $group:ident, $clone:ident, $bundle:ident
        }
    )*) => {
        impl Plan {
            $(
                $(#[$about])*
                pub(crate) fn $name(&mut self, $rsc: RscIdx $(, $arg: $type)*) $(-> $out)? {
                    match self[$rsc].kind() {
                        Kind::Primitive => self.$primitive($rsc $(, $arg)*),
                        Kind::Group => self.$group($rsc $(, $arg)*),
                        Kind::Clone => self.$clone($rsc $(, $arg)*),
                        Kind::Bundle => self.$bundle($rsc $(, $arg)*),
                    }
                }
            )*
        }
    };
}

by_kind! {
    /// Places a resource; says where, if that is one node.
    fn assign(&mut self, rsc, prefer: Option<NodeIdx>, stop_if_fail: bool) -> Option<NodeIdx> {
        assign_primitive, assign_group, assign_clone, assign_bundle
    }

    /// Makes the actions that bring a resource to its next role.
    fn create_actions(&mut self, rsc) {
        create_primitive_actions, create_group_actions, create_clone_actions, create_bundle_actions
    }

    /// Looks for a resource on a node; says whether that needs an action.
    fn create_probe(&mut self, rsc, node: NodeIdx) -> bool {
        probe_on_node, probe_on_node, probe_clone, probe_bundle
    }

    /// Relates what a resource is made of.
    fn internal_constraints(&mut self, rsc) {
        primitive_constraints, group_constraints, clone_constraints, bundle_constraints
    }

    /// Applies a location to a resource.
    fn apply_location(&mut self, rsc, location: usize) {
        apply_own_location, apply_group_location, apply_clone_location, apply_bundle_location
    }

    /// Adds what is colocated with a resource to its scores.
    fn add_coloc_scores(&mut self, rsc, gather: &mut Gather) {
        add_own_coloc_scores, add_group_coloc_scores, add_own_coloc_scores, add_own_coloc_scores
    }

    /// Locks what a node that is shut down has been running to it.
    fn lock_for_shutdown(&mut self, rsc) {
        lock_primitive, lock_group, lock_nothing, lock_nothing
    }

    /// Adds actions to the graph.
    fn add_actions_to_graph(&mut self, rsc) {
        add_own_to_graph, add_own_to_graph, add_clone_to_graph, add_bundle_to_graph
    }
}

impl Plan {
    /// What a colocation adds to a resource's scores or priority, seen from the dependent.
    pub(crate) fn apply_coloc_to(
        &mut self,
        dependent: RscIdx,
        primary: RscIdx,
        colocation: ColocationIdx,
    ) -> i32 {
        match self[dependent].kind() {
            Kind::Group => self.colocate_group_with(dependent, primary, colocation),
            _ => self.apply_coloc_from(dependent, primary, colocation),
        }
    }

    /// What a colocation adds to a resource's scores or priority, seen from the other.
    pub(crate) fn apply_coloc_from(
        &mut self,
        dependent: RscIdx,
        primary: RscIdx,
        colocation: ColocationIdx,
    ) -> i32 {
        match self[primary].kind() {
            Kind::Primitive => self.colocate_primitives(dependent, primary, colocation),
            Kind::Group => self.colocate_with_group(dependent, primary, colocation),
            Kind::Clone => self.colocate_with_clone(dependent, primary, colocation),
            Kind::Bundle => self.colocate_with_bundle(dependent, primary, colocation),
        }
    }

    /// The flags of an action, summed up where its resource is made of others.
    pub(crate) fn action_flags(
        &mut self,
        rsc: RscIdx,
        action: ActionIdx,
        node: Option<NodeIdx>,
    ) -> ActionFlags {
        match self[rsc].kind() {
            Kind::Primitive => self.actions[action].flags,
            Kind::Group => self.group_action_flags(rsc, action, node),
            Kind::Clone => {
                let instances = self[rsc].children.clone();
                self.collective_action_flags(action, &instances, node)
            }
            Kind::Bundle => self.bundle_action_flags(rsc, action, node),
        }
    }

    /// Draws from one of two related actions what it means for the other.
    #[expect(clippy::too_many_arguments, reason = "what the relation is looked at with")]
    pub(crate) fn update_ordered(
        &mut self,
        rsc: RscIdx,
        first: ActionIdx,
        then: ActionIdx,
        node: Option<NodeIdx>,
        flags: ActionFlags,
        filter: ActionFlags,
        how: Relation,
    ) -> Changed {
        match self[rsc].kind() {
            Kind::Primitive => self.update_own_ordered(first, then, flags, filter, how),
            Kind::Group => self.update_group_ordered(first, then, node, flags, filter, how),
            Kind::Clone | Kind::Bundle => {
                self.update_instances_ordered(first, then, node, flags, filter, how)
            }
        }
    }
}
