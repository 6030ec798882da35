//! Assigns a primitive to its best node, and records or undoes an assignment.

use cib_status::Held;
use pcmk_types::Task;
use pcmk_types::score::INFINITY;
use sansio::mutant;
use sched_model::failcount::FailCountOptions;
use sched_model::reasons::Cause;
use sched_model::role::NoQuorumPolicy;
use sched_model::{ActionFlags, Cluster, NodeIdx, Role, RscFlags, RscIdx};

use super::Assigner;
use super::utilization::{consume_capacity, release_capacity};
use crate::causes;
use crate::causes::from_hold;
use crate::common::nodes::{any_usable, best_node};
use crate::common::remote::{has_failed_attempt, is_known_to_be_down};
use crate::constraints::ColocationIdx;
use crate::detail_log::log_assignment;

impl Assigner<'_> {
    pub(super) fn assign_primitive(
        &mut self,
        rsc: RscIdx,
        prefer: Option<NodeIdx>,
        stop_if_fail: bool,
    ) -> Option<NodeIdx> {
        if let Some(parent) = self.cluster[rsc].parent
            && !self.cluster[parent].is(RscFlags::ASSIGNING)
        {
            self.assign(parent, prefer, stop_if_fail);
        }
        if !self.cluster[rsc].is(RscFlags::UNASSIGNED) {
            return self.cluster[rsc].assigned_node();
        }
        if self.cluster[rsc].is(RscFlags::ASSIGNING) {
            return None;
        }
        self.cluster[rsc].flags.insert(RscFlags::ASSIGNING);
        self.apply_lasting_colocations(rsc);
        self.limit_role(rsc);
        self.score_log.record_scores(self.cluster, rsc, "pcmk__primitive_assign");
        if self.cluster.options.fencing_enabled && !self.cluster.options.has_fence_device {
            self.cluster[rsc].flags.remove(RscFlags::MANAGED);
        }
        if !self.cluster[rsc].is(RscFlags::MANAGED) {
            self.cluster[rsc].next_role = self.cluster[rsc].role;
            let node = self.cluster.current_node(rsc);
            let score = node.map_or(0, |node| self.cluster[node].score);
            if node.is_none() {
                self.cluster.set_cause(|cluster| causes::unmanaged(cluster, rsc));
                self.cluster.record_blocker(rsc);
            }
            self.assign_to(rsc, node.map(|node| (node, score)), true, stop_if_fail);
        } else if self.cluster.options.stop_all {
            self.cluster.set_cause(causes::stop_all);
            self.cluster.record_blocker(rsc);
            self.assign_to(rsc, None, true, stop_if_fail);
        } else if let Some(cause) = self.connection_hold(rsc) {
            self.cluster.set_cause(|_| cause);
            self.cluster.record_blocker(rsc);
            self.assign_to(rsc, None, true, stop_if_fail);
        } else {
            self.assign_best(rsc, prefer, stop_if_fail);
        }
        log_assignment(self.cluster, rsc, stop_if_fail);
        self.cluster[rsc].flags.remove(RscFlags::ASSIGNING);
        if self.cluster[rsc].is_remote_connection {
            self.update_remote_node(rsc);
        }
        self.cluster[rsc].assigned_node()
    }

    /// Applies the resource's own colocations, and those of its dependents in `with_this`.
    pub(super) fn apply_all_colocations(&mut self, rsc: RscIdx, with_this: &[ColocationIdx]) {
        let may_retry = !with_this.is_empty() && self.checks_capacity_early(rsc);
        let before = may_retry
            .then(|| (self.cluster[rsc].allowed.clone(), self.cluster.score_checkpoint(rsc)));
        self.apply_colocations_once(rsc, with_this);
        // [SCHED-43] An optional primary may have filled the only node that the dependents have left.
        // It is assigned now, so the second attempt bans that node first.
        if let Some((scores, checkpoint)) = before
            && !any_usable(self.cluster, &self.cluster[rsc].allowed)
        {
            self.cluster[rsc].allowed = scores;
            self.cluster.rollback_score_history(rsc, checkpoint);
            self.apply_colocations_once(rsc, with_this);
        }
    }

    /// Applies the mandatory colocations and then the optional ones. In each pass, the resource's
    /// primaries come before the dependents.
    fn apply_colocations_once(&mut self, rsc: RscIdx, with_this: &[ColocationIdx]) {
        let mut this_with = self.guiding_colocations(rsc);
        // [SCHED-90] A colocation of the promoted role may choose only among the nodes that remain.
        if self.cluster.verdict.is_planned {
            this_with.sort_by_key(|it| self.colocations[*it].dependent_role == Role::Promoted);
        }
        for mandatory in [true, false] {
            let fits = |this: &Self, index: &ColocationIdx| {
                (this.colocations[*index].score.abs() >= INFINITY) == mandatory
            };
            let own: Vec<_> = this_with.iter().filter(|index| fits(self, index)).copied().collect();
            if let Some(excluded) = self.apply_by_member(&own, rsc) {
                this_with.retain(|it| self.members_until_dependent(*it, rsc).len() < excluded);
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

    /// Assigns a colocation's primary if necessary, and applies the colocation to `rsc`. An
    /// optional anti-colocation, one for the promoted role, or one of a later group member is undone
    /// if it leaves no node. Returns whether it stays applied.
    pub(super) fn apply_this_with(&mut self, index: ColocationIdx, rsc: RscIdx) -> bool {
        let colocation = &self.colocations[index];
        let (primary, score) = (colocation.primary, colocation.score);
        let members = self.members_until_dependent(index, rsc).to_vec();
        let is_borrowed = !members.is_empty();
        let optional = is_borrowed
            || colocation.dependent_role >= Role::Promoted
            || (score < 0 && score > -INFINITY);
        let mut saved_scores = optional.then(|| self.cluster[rsc].allowed.clone());
        if self.cluster[primary].is(RscFlags::UNASSIGNED) {
            self.assign(primary, None, true);
        }
        self.release_link(rsc);
        if (is_borrowed || score.abs() < INFINITY) && self.ban_full_nodes(rsc) {
            saved_scores = optional.then(|| self.cluster[rsc].allowed.clone());
        }
        let checkpoint = self.cluster.score_checkpoint(rsc);
        self.apply_colocation(rsc, primary, index);
        self.because_of_colocation(index);
        self.cluster.record_score_changes(rsc);
        if let Some(saved_scores) = saved_scores
            && (!any_usable(self.cluster, &self.cluster[rsc].allowed)
                || is_borrowed && !self.has_node_with(rsc, &members))
        {
            self.cluster[rsc].allowed = saved_scores;
            self.cluster.rollback_score_history(rsc, checkpoint);
            self.cluster.reports.info("apply_this_with", || {
                let (rsc, primary) = (&self.cluster[rsc].id, &self.cluster[primary].id);
                format!(
                    "{rsc}: Reverting scores from colocation with {primary} because no nodes \
                     allowed"
                )
            });
            return false;
        }
        true
    }

    /// Bans a resource that must be stopped, and keeps one from starting or being promoted under
    /// `no-quorum-policy=freeze`.
    fn limit_role(&mut self, rsc: RscIdx) {
        let (role, next_role) = (self.cluster[rsc].role, self.cluster[rsc].next_role);
        if next_role == Role::Stopped {
            self.cluster.set_cause(|cluster| causes::stopped(cluster, rsc));
            self.cluster.add_score_everywhere(rsc, -INFINITY);
        } else if next_role > role
            && !self.cluster.quorate
            && self.cluster.options.no_quorum == NoQuorumPolicy::Freeze
        {
            self.cluster.reports.daemon_notice("pcmk__primitive_assign", || {
                let (id, from, to) = (&self.cluster[rsc].id, role.text(), next_role.text());
                format!(
                    "Resource {id} cannot be elevated from {from} to {to} due to \
                     no-quorum-policy=freeze"
                )
            });
            self.cluster[rsc].next_role = role;
        }
    }

    /// Assigns the resource to its best allowed node, or to `prefer` if that is as good.
    fn assign_best(&mut self, rsc: RscIdx, prefer: Option<NodeIdx>, stop_if_fail: bool) {
        let most_free = self.ban_insufficient_capacity(rsc);
        let prefer = prefer.or(most_free);
        if !self.cluster[rsc].is(RscFlags::UNASSIGNED) {
            return;
        }
        let current = self.cluster.current_node(rsc);
        let score = |this: &Self, node: NodeIdx| {
            this.cluster[rsc].allowed.get(node).map_or(-INFINITY, |entry| entry.score)
        };
        let best = best_node(self.cluster, &self.cluster[rsc].allowed, current);
        let mut chosen = prefer.filter(|prefer| {
            best.is_some_and(|best| {
                self.cluster[rsc].allowed.get(*prefer).is_some_and(|entry| {
                    entry.score >= score(self, best) && self.cluster.is_usable(*prefer, entry)
                })
            })
        });
        if let (None, Some(best)) = (chosen, best) {
            chosen = Some(self.stay_if_as_good(rsc, best, current));
        }
        let chosen = chosen.map(|node| (node, score(self, node)));
        self.assign_to(rsc, chosen, false, stop_if_fail);
    }

    /// Returns the current node if its score equals that of `best`, and otherwise `best`.
    fn stay_if_as_good(&self, rsc: RscIdx, best: NodeIdx, current: Option<NodeIdx>) -> NodeIdx {
        let allowed = &self.cluster[rsc].allowed;
        let score = |node: NodeIdx| allowed.get(node).map_or(-INFINITY, |entry| entry.score);
        let in_unique =
            self.cluster[rsc].parent.is_some_and(|parent| self.cluster.is_unique_clone(parent));
        if in_unique || score(best) <= 0 || !self.cluster.is_available(best) {
            return best;
        }
        // [NODE-1] Upstream tests the node's own score here, not the resource's score on that node.
        let Some(running) = current
            .filter(|node| self.cluster.is_available(*node) && self.cluster[*node].score >= 0)
        else {
            return best;
        };
        if score(running) == score(best) { running } else { best }
    }

    /// Whether a node is a guest, which comes online when its container starts. [SCHED-50] A guest
    /// in standby or maintenance does not count, because starting its container does not end that.
    /// [REM-28] Nor does a guest whose connection is held.
    fn may_become_available(&self, node: NodeIdx) -> bool {
        let mut holds = self.cluster.verdict.holds.iter();
        let is_withdrawn = self.cluster[node].standby
            || self.cluster[node].maintenance
            || self.is_blocked_guest(node)
            || holds.any(|hold| hold.covers(&Task::Connect, &self.cluster[node].name));
        self.cluster.is_guest(node) && !(self.cluster.verdict.is_planned && is_withdrawn)
    }

    /// [SCHED-50] Whether a guest runs no resources, and cannot return before its blocked virtual
    /// machine has been cleaned up. A bundle's primitive has no other node to run on.
    fn is_blocked_guest(&self, node: NodeIdx) -> bool {
        let is_blocked =
            |vm: RscIdx| self.cluster[vm].is(RscFlags::BLOCKED) && !self.cluster.is_bundled(vm);
        (self.cluster[node].remote_requires_reset || !self.cluster[node].online)
            && self.cluster[node].running.is_empty()
            && self.cluster.guest_container(node).is_some_and(is_blocked)
    }

    /// Records the assignment of a resource and its children, and returns whether it has changed.
    /// Unless `force` is set, an unavailable node or a negative score counts as no node.
    fn assign_to(
        &mut self,
        rsc: RscIdx,
        node: Option<(NodeIdx, i32)>,
        force: bool,
        stop_if_fail: bool,
    ) -> bool {
        if !self.cluster[rsc].children.is_empty() {
            let mut changed = false;
            for child in self.cluster[rsc].children.clone() {
                changed |= self.assign_to(child, node, force, stop_if_fail);
            }
            return changed;
        }
        let unusable = |this: &Self, (node, score): (NodeIdx, i32)| {
            score < 0 || (!this.cluster.is_available(node) && !this.may_become_available(node))
        };
        let mut node = node;
        if !force && node.is_some_and(|node| unusable(self, node)) {
            if stop_if_fail {
                self.cluster[rsc].next_role = Role::Stopped;
            }
            node = None;
        }
        let changed = self.cluster[rsc].assigned_node() != node.map(|(node, _)| node);
        unassign(self.cluster, rsc);
        self.cluster[rsc].flags.remove(RscFlags::UNASSIGNED);
        match node {
            Some((node, score)) => {
                self.cluster[rsc].assigned = Some((node, score));
                self.cluster[node].assigned_count += 1;
                consume_capacity(self.cluster, node, rsc);
                self.score_log.record_utilization(self.cluster, rsc, node);
            }
            None if stop_if_fail => {
                self.cluster[rsc].next_role = Role::Stopped;
                adjust_actions_of_stopped(self.cluster, rsc);
            }
            None => {}
        }
        changed
    }

    /// Updates the node of a remote connection that has just been assigned. The node counts as
    /// online if the connection will run and is expected to succeed, and as shutting down if the
    /// connection will not run.
    fn update_remote_node(&mut self, rsc: RscIdx) {
        let Some(node) = self.cluster.node_named(&self.cluster[rsc].id) else { return };
        let will_run =
            self.cluster[rsc].assigned.is_some() && self.cluster[rsc].next_role != Role::Stopped;
        let is_expected = will_run && !self.may_fail_to_connect(rsc, node);
        // [SCHED-54] A connection that keeps failing must not displace other resources.
        let is_doubtful = will_run && (!is_expected || has_failed_attempt(self.cluster, rsc));
        if let Some(host) = self.cluster[rsc].assigned_node().filter(|_| is_doubtful) {
            self.cluster[host].assigned_count = self.cluster[host].assigned_count.saturating_sub(1);
        }
        let node = &mut self.cluster[node];
        if will_run {
            node.awaits_connection |= is_expected && !node.online;
            node.online |= is_expected;
            if node.unseen {
                node.unclean = false;
            }
        } else {
            node.shutdown = true;
        }
    }

    /// [SCHED-54] Whether a disconnected remote node runs no resources, and either was fenced or
    /// its connection has a fail count. Resources that were assigned to such a node would be down
    /// during every attempt to connect. A guest's return depends only on its virtual machine.
    fn may_fail_to_connect(&mut self, connection: RscIdx, node: NodeIdx) -> bool {
        if !self.cluster.verdict.is_planned {
            return false;
        }
        if self.cluster.is_guest(node) {
            return self.is_blocked_guest(node);
        }
        // [PLAN-14] Without fencing, every disconnected remote node is unseen.
        let is_unreachable = self.cluster.verdict.unreachable.contains(&*self.cluster[node].name);
        let is_empty =
            (is_unreachable || !self.cluster[node].unseen) && self.cluster[node].running.is_empty();
        let is_connected = self.cluster[node].online && !self.cluster[node].remote_was_fenced;
        if !is_empty || is_connected {
            return false;
        }
        let mut hosts = self.cluster.node_order.clone().into_iter();
        is_unreachable
            || self.cluster[node].remote_was_fenced
            || hosts.any(|host| {
                self.cluster.fail_count(host, connection, FailCountOptions::default(), None).count
                    > 0
            })
    }

    /// [REM-28, REM-36] The cause if a hold keeps a remote connection that is down from starting, although the
    /// configuration would start it.
    fn connection_hold(&self, rsc: RscIdx) -> Option<Cause> {
        let resource = &self.cluster[rsc];
        let is_down = resource.running_on.is_empty()
            || resource.is_remote_connection && is_known_to_be_down(self.cluster, rsc);
        let is_wanted = is_down && resource.next_role != Role::Stopped;
        let mut holds = self.cluster.verdict.holds.iter().filter(|_| is_wanted);
        let hold = holds.find(|hold| hold.covers(&Held::Connection.task(), &resource.id))?;
        Some(from_hold(self.cluster, hold))
    }
}

/// Updates the existing actions of a resource that got no node: stops become required, and starts
/// and the monitors that expect it to run become unrunnable.
fn adjust_actions_of_stopped(cluster: &mut Cluster, rsc: RscIdx) {
    for action in cluster[rsc].actions.clone() {
        let action = &mut cluster.actions[action];
        match action.task {
            Task::Stop => action.flags.remove(ActionFlags::OPTIONAL),
            Task::Start => action.flags.remove(ActionFlags::RUNNABLE),
            // [SCHED-22] A demotion waits for the cancellation of the promoted role's monitor.
            Task::Cancel if !action.after.is_empty() && !mutant::active("SCHED-22/remove") => {}
            _ => {
                let recurs = action.meta("interval").is_some_and(|interval| interval != "0");
                if recurs && action.expected_rc != Some("7") {
                    action.flags.remove(ActionFlags::RUNNABLE);
                }
            }
        }
    }
}

/// Undoes the assignment of a resource and its children, and releases their capacity.
pub(super) fn unassign(cluster: &mut Cluster, rsc: RscIdx) {
    cluster[rsc].flags.insert(RscFlags::UNASSIGNED);
    if !cluster[rsc].children.is_empty() {
        for child in cluster[rsc].children.clone() {
            unassign(cluster, child);
        }
    } else if let Some((node, _)) = cluster[rsc].assigned.take() {
        cluster[node].assigned_count = cluster[node].assigned_count.saturating_sub(1);
        release_capacity(cluster, node, rsc);
    }
}

/// Assigns a resource and its children to no node, and makes `Stopped` their next role. Returns
/// whether any of them had a node.
pub(crate) fn force_stop(cluster: &mut Cluster, rsc: RscIdx) -> bool {
    if !cluster[rsc].children.is_empty() {
        let mut changed = false;
        for child in cluster[rsc].children.clone() {
            changed |= force_stop(cluster, child);
        }
        return changed;
    }
    let changed = cluster[rsc].assigned.is_some();
    unassign(cluster, rsc);
    cluster[rsc].flags.remove(RscFlags::UNASSIGNED);
    cluster[rsc].next_role = Role::Stopped;
    adjust_actions_of_stopped(cluster, rsc);
    changed
}
