//! Placing a primitive.

use pcmk_types::Task;
use pcmk_types::score::INFINITY;
use sansio::mutant;
use sched_model::failcount::Counting;
use sched_model::role::NoQuorum;
use sched_model::{ActionFlags, NodeIdx, Role, RscFlags, RscIdx};

use crate::causes;
use crate::plan::{ColocationIdx, Plan};

impl Plan {
    pub(crate) fn assign_primitive(
        &mut self,
        rsc: RscIdx,
        prefer: Option<NodeIdx>,
        stop_if_fail: bool,
    ) -> Option<NodeIdx> {
        if let Some(parent) = self[rsc].parent
            && !self[parent].is(RscFlags::ASSIGNING)
        {
            self.assign(parent, prefer, stop_if_fail);
        }
        if !self[rsc].is(RscFlags::UNASSIGNED) {
            return self[rsc].assigned_node();
        }
        if self[rsc].is(RscFlags::ASSIGNING) {
            return None;
        }
        self[rsc].flags.set(RscFlags::ASSIGNING);
        self.apply_lasting_colocations(rsc);
        self.limit_role(rsc);
        self.tell_scores(rsc, "pcmk__primitive_assign");
        if self.options.fencing && !self.options.have_fencing {
            self[rsc].flags.clear(RscFlags::MANAGED);
        }
        if !self[rsc].is(RscFlags::MANAGED) {
            self[rsc].next_role = self[rsc].role;
            let node = self.current_node(rsc);
            let score = node.map_or(0, |node| self[node].score);
            if node.is_none() {
                self.because(|cluster| causes::unmanaged(cluster, rsc));
                self.refuse(rsc);
            }
            self.assign_to(rsc, node.map(|node| (node, score)), true, stop_if_fail);
        } else if self.options.stop_all {
            self.because(causes::stop_all);
            self.refuse(rsc);
            self.assign_to(rsc, None, true, stop_if_fail);
        } else if let Some(cause) = self.connection_hold(rsc) {
            self.because(|_| cause);
            self.refuse(rsc);
            self.assign_to(rsc, None, true, stop_if_fail);
        } else {
            self.assign_best(rsc, prefer, stop_if_fail);
        }
        self.log_assignment(rsc, stop_if_fail);
        self[rsc].flags.clear(RscFlags::ASSIGNING);
        if self[rsc].is_remote_node {
            self.connection_assigned(rsc);
        }
        self[rsc].assigned_node()
    }

    /// Applies colocations: mandatory ones first, and what it depends on before what
    /// depends on it.
    pub(super) fn apply_all_colocations(&mut self, rsc: RscIdx, with_this: &[ColocationIdx]) {
        let this_with = self.this_with(rsc);
        for mandatory in [true, false] {
            let fits = |plan: &Self, index: &ColocationIdx| {
                (plan.colocations[*index].score.abs() >= INFINITY) == mandatory
            };
            for index in
                this_with.iter().filter(|index| fits(self, index)).copied().collect::<Vec<_>>()
            {
                self.apply_this_with(index, rsc);
            }
            if !with_this.is_empty() {
                self.ban_full_nodes(rsc);
            }
            for index in
                with_this.iter().filter(|index| fits(self, index)).copied().collect::<Vec<_>>()
            {
                self.add_dependent_scores(index, rsc);
            }
        }
    }

    fn apply_this_with(&mut self, index: ColocationIdx, rsc: RscIdx) {
        let colocation = &self.colocations[index];
        let (primary, score) = (colocation.primary, colocation.score);
        let optional =
            colocation.dependent_role >= Role::Promoted || (score < 0 && score > -INFINITY);
        let mut archive = optional.then(|| self[rsc].allowed.clone());
        if self[primary].is(RscFlags::UNASSIGNED) {
            self.assign(primary, None, true);
        }
        if score.abs() < INFINITY && self.ban_full_nodes(rsc) {
            archive = optional.then(|| self[rsc].allowed.clone());
        }
        let mark = self.mark(rsc);
        self.apply_coloc_to(rsc, primary, index);
        self.because_of_colocation(index);
        self.settle(rsc);
        if let Some(archive) = archive
            && !self.any_usable(&self[rsc].allowed)
        {
            self[rsc].allowed = archive;
            self.take_back(rsc, mark);
            self.reports.info("apply_this_with", || {
                let (rsc, primary) = (&self[rsc].id, &self[primary].id);
                format!(
                    "{rsc}: Reverting scores from colocation with {primary} because no nodes \
                     allowed"
                )
            });
        }
    }

    fn limit_role(&mut self, rsc: RscIdx) {
        let (role, next_role) = (self[rsc].role, self[rsc].next_role);
        if next_role == Role::Stopped {
            self.because(|cluster| causes::stopped(cluster, rsc));
            self.add_score_everywhere(rsc, -INFINITY);
        } else if next_role > role && !self.quorate && self.options.no_quorum == NoQuorum::Freeze {
            self.reports.log_notice("pcmk__primitive_assign", || {
                let (id, from, to) = (&self[rsc].id, role.text(), next_role.text());
                format!(
                    "Resource {id} cannot be elevated from {from} to {to} due to \
                     no-quorum-policy=freeze"
                )
            });
            self[rsc].next_role = role;
        }
    }

    /// Places a resource on the best node there is.
    fn assign_best(&mut self, rsc: RscIdx, prefer: Option<NodeIdx>, stop_if_fail: bool) {
        let most_free = self.ban_insufficient_capacity(rsc);
        let prefer = prefer.or(most_free);
        if !self[rsc].is(RscFlags::UNASSIGNED) {
            return;
        }
        let current = self.current_node(rsc);
        let score = |plan: &Self, node: NodeIdx| {
            plan[rsc].allowed.get(node).map_or(-INFINITY, |entry| entry.score)
        };
        let best = self.best_node(&self[rsc].allowed, current);
        let mut chosen = prefer.filter(|prefer| {
            best.is_some_and(|best| {
                self[rsc].allowed.get(*prefer).is_some_and(|entry| {
                    entry.score >= score(self, best) && self.is_usable(*prefer, entry)
                })
            })
        });
        if let (None, Some(best)) = (chosen, best) {
            chosen = Some(self.stay_if_as_good(rsc, best, current));
        }
        let chosen = chosen.map(|node| (node, score(self, node)));
        self.assign_to(rsc, chosen, false, stop_if_fail);
    }

    /// The node that a resource is on, if none is better than that.
    fn stay_if_as_good(&self, rsc: RscIdx, best: NodeIdx, current: Option<NodeIdx>) -> NodeIdx {
        let allowed = &self[rsc].allowed;
        let score = |node: NodeIdx| allowed.get(node).map_or(-INFINITY, |entry| entry.score);
        let in_unique = self[rsc].parent.is_some_and(|parent| self.is_unique_clone(parent));
        if in_unique || score(best) <= 0 || !self.is_available(best) {
            return best;
        }
        // Where it runs counts with the node's own score, not the resource's there.
        let Some(running) =
            current.filter(|node| self.is_available(*node) && self[*node].score >= 0)
        else {
            return best;
        };
        if score(running) == score(best) { running } else { best }
    }

    /// A guest comes online when its container starts. [SCHED-50] That does not end its standby.
    fn may_become_available(&self, node: NodeIdx) -> bool {
        let is_withdrawn = self[node].standby || self[node].maintenance;
        self.is_guest(node) && !(self.verdict.is_planned && is_withdrawn)
    }

    /// Notes where a resource was placed; says whether that is new.
    pub(crate) fn assign_to(
        &mut self,
        rsc: RscIdx,
        node: Option<(NodeIdx, i32)>,
        force: bool,
        stop_if_fail: bool,
    ) -> bool {
        if !self[rsc].children.is_empty() {
            let mut changed = false;
            for child in self[rsc].children.clone() {
                changed |= self.assign_to(child, node, force, stop_if_fail);
            }
            return changed;
        }
        let unusable = |plan: &Self, (node, score): (NodeIdx, i32)| {
            score < 0 || (!plan.is_available(node) && !plan.may_become_available(node))
        };
        let mut node = node;
        if !force && node.is_some_and(|node| unusable(self, node)) {
            if stop_if_fail {
                self[rsc].next_role = Role::Stopped;
            }
            node = None;
        }
        let changed = self[rsc].assigned_node() != node.map(|(node, _)| node);
        self.unassign(rsc);
        self[rsc].flags.clear(RscFlags::UNASSIGNED);
        match node {
            Some((node, score)) => {
                self[rsc].assigned = Some((node, score));
                self[node].placed += 1;
                self.consume_capacity(node, rsc);
                self.tell_utilization(rsc, node);
            }
            None if stop_if_fail => {
                self[rsc].next_role = Role::Stopped;
                self.adjust_actions_of_stopped(rsc);
            }
            None => {}
        }
        changed
    }

    fn adjust_actions_of_stopped(&mut self, rsc: RscIdx) {
        for action in self[rsc].actions.clone() {
            let action = &mut self.actions[action];
            match action.task {
                Task::Stop => action.flags.clear(ActionFlags::OPTIONAL),
                Task::Start => action.flags.clear(ActionFlags::RUNNABLE),
                // [SCHED-22] A demotion waits for the cancellation of the promoted role's monitor.
                Task::Cancel if !action.after.is_empty() && !mutant::active("SCHED-22/remove") => {}
                _ => {
                    let recurs = action.meta("interval").is_some_and(|interval| interval != "0");
                    if recurs && action.expected_rc != Some("7") {
                        action.flags.clear(ActionFlags::RUNNABLE);
                    }
                }
            }
        }
    }

    /// Takes back where a resource, or all that is in it, was placed.
    pub(crate) fn unassign(&mut self, rsc: RscIdx) {
        self[rsc].flags.set(RscFlags::UNASSIGNED);
        if !self[rsc].children.is_empty() {
            for child in self[rsc].children.clone() {
                self.unassign(child);
            }
        } else if let Some((node, _)) = self[rsc].assigned.take() {
            self[node].placed = self[node].placed.saturating_sub(1);
            self.release_capacity(node, rsc);
        }
    }

    /// A node whose connection has a place is as good as online.
    fn connection_assigned(&mut self, rsc: RscIdx) {
        let Some(node) = self.node_named(&self[rsc].id) else { return };
        let will_run = self[rsc].assigned.is_some() && self[rsc].next_role != Role::Stopped;
        let is_expected = will_run && !self.may_stay_away(rsc, node);
        // Attempts that come and go must not displace other resources.
        if let Some(host) = self[rsc].assigned_node().filter(|_| will_run && !is_expected) {
            self[host].placed = self[host].placed.saturating_sub(1);
        }
        let node = &mut self[node];
        if will_run {
            node.online |= is_expected;
            if node.unseen {
                node.unclean = false;
            }
        } else {
            node.shutdown = true;
        }
    }

    /// [SCHED-54] Whether a remote node is empty, and was fenced or has failed a connection. The
    /// resources that were assigned to it would be down during every attempt to connect.
    fn may_stay_away(&mut self, connection: RscIdx, node: NodeIdx) -> bool {
        let is_empty = !self[node].unseen && self[node].running.is_empty();
        if !self.verdict.is_planned || !is_empty || self.is_guest(node) {
            return false;
        }
        let mut hosts = self.node_order.clone().into_iter();
        self[node].remote_was_fenced
            || hosts
                .any(|host| self.failures(host, connection, Counting::default(), None).count > 0)
    }
}
