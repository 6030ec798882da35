//! Unpacks `rsc_order` constraints.

use ha_xml::NodeRef;
use pcmk_types::Task;
use pcmk_types::boolean::{is_true, parse_boolean};
use pcmk_types::number::int_at_least;
use pcmk_types::score::parse_score;
use sansio::mutant;
use sched_model::report::WarnOnce;
use sched_model::{ActionFlags, ActionIdx, OrderingFlags, ResourceKind, RscIdx, report};

use super::ConstraintUnpacker;
use super::sets::{Operands, ResourceSet};
use crate::common::resources::has_instances;
use crate::common::resources::service_of;
use crate::constraints::{AddOrderings, Endpoint};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum OrderKind {
    Optional,
    Mandatory,
    Serialize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Symmetry {
    /// The constraint applies only in the configured direction.
    Asymmetric,
    /// The configured direction of a symmetrical constraint.
    Symmetric,
    /// The inverse direction of a symmetrical constraint.
    Inverse,
}

fn inverse_task(task: &Task) -> Option<Task> {
    Some(match task {
        Task::Start => Task::Stop,
        Task::Stop => Task::Start,
        Task::Promote => Task::Demote,
        Task::Demote => Task::Promote,
        Task::Promoted => Task::Demoted,
        Task::Demoted => Task::Promoted,
        Task::Running => Task::Stopped,
        Task::Stopped => Task::Running,
        _ => return None,
    })
}

/// Parses `kind`, or derives it from the deprecated `score`.
fn order_kind(kind: Option<&str>, score: Option<&str>) -> OrderKind {
    match (kind, score) {
        (None, Some(score)) => {
            let score = parse_score(score).unwrap_or(0);
            if score == 0 { OrderKind::Optional } else { OrderKind::Mandatory }
        }
        (Some("Optional"), _) => OrderKind::Optional,
        (Some("Serialize"), _) => OrderKind::Serialize,
        _ => OrderKind::Mandatory,
    }
}

fn symmetry(kind: OrderKind, symmetrical: Option<bool>) -> Symmetry {
    match (symmetrical, kind) {
        (Some(false), _) | (_, OrderKind::Serialize) => Symmetry::Asymmetric,
        _ => Symmetry::Symmetric,
    }
}

fn relation_for(kind: OrderKind, first_task: &Task, symmetry: Symmetry) -> OrderingFlags {
    match kind {
        OrderKind::Optional => OrderingFlags::ORDERED,
        OrderKind::Serialize => OrderingFlags::SERIALIZE,
        OrderKind::Mandatory => {
            let more = match symmetry {
                Symmetry::Asymmetric => OrderingFlags::ASYMMETRIC,
                Symmetry::Inverse => OrderingFlags::THEN_IMPLIES_FIRST,
                Symmetry::Symmetric => {
                    let ups = [Task::Start, Task::Promote];
                    if ups.iter().any(|up| first_task.eq_ignore_case(up)) {
                        OrderingFlags::FIRST_IMPLIES_THEN | OrderingFlags::UNRUNNABLE_FIRST_BLOCKS
                    } else {
                        OrderingFlags::FIRST_IMPLIES_THEN
                    }
                }
            };
            OrderingFlags::ORDERED | more
        }
    }
}

impl ConstraintUnpacker<'_> {
    pub(super) fn unpack_order(&mut self, xml: NodeRef<'_>) {
        let kind = order_kind(xml.attr("kind"), xml.attr("score"));
        let symmetrical = xml.attr("symmetrical");
        self.report_order_problems(xml);
        let direction = symmetry(kind, symmetrical.and_then(parse_boolean));
        match self.order_operands(xml) {
            Operands::Invalid => {}
            Operands::Simple => self.unpack_simple_order(xml, kind, direction),
            Operands::Sets(sets) => {
                let mut last: Option<ResourceSet> = None;
                for set in sets {
                    if self.order_set(&set, kind, symmetrical).is_none() {
                        return;
                    }
                    if let Some(last) = &last {
                        if self.order_sets(last, &set, kind, direction).is_none() {
                            return;
                        }
                        if direction == Symmetry::Symmetric
                            && self.order_sets(&set, last, kind, Symmetry::Inverse).is_none()
                        {
                            return;
                        }
                    }
                    last = Some(set);
                }
            }
        }
    }

    fn report_order_problems(&self, xml: NodeRef<'_>) {
        const LOG_FUNCTION: &str = "get_ordering_type";
        let id = xml.attr("id").unwrap_or("missing ID");
        match (xml.attr("kind"), xml.attr("score")) {
            (None, Some(_)) => self.cluster.reports.warn_once(WarnOnce::OrderScore, LOG_FUNCTION, || {
                "Support for 'score' in rsc_order is deprecated and will be removed in a future \
                 release (use 'kind' instead)"
                    .into()
            }),
            (Some(kind), _) if !matches!(kind, "Optional" | "Mandatory" | "Serialize") => {
                let text = format!(
                    "Resetting 'kind' for constraint {id} to 'Mandatory' because '{kind}' is not \
                     valid"
                );
                self.cluster.reports.config_error(LOG_FUNCTION, text);
            }
            _ => {}
        }
        let symmetrical = xml.attr("symmetrical").and_then(parse_boolean);
        self.report_invalid_symmetry(id, symmetrical, xml.attr("kind") == Some("Serialize"));
        if xml.attr("first-instance").or_else(|| xml.attr("then-instance")).is_some() {
            self.cluster.reports.warn_once(WarnOnce::OrderInstance, "get_ordering_resource", || {
                "Support for first-instance and then-instance is deprecated and will be removed in \
                 a future release."
                    .into()
            });
        }
    }

    fn report_invalid_symmetry(&self, id: &str, symmetrical: Option<bool>, serialize: bool) {
        if symmetrical == Some(true) && serialize {
            let text = format!(
                "Ignoring symmetrical for '{id}' because not valid with kind of 'Serialize'"
            );
            self.cluster.reports.config_warning("get_ordering_symmetry", text);
        }
    }

    /// Resolves what the constraint names. A tag or template on one side turns both sides into
    /// sets.
    fn order_operands(&self, xml: NodeRef<'_>) -> Operands {
        if xml.child("resource_set").is_some() {
            return self.read_sets(xml).map_or(Operands::Invalid, Operands::Sets);
        }
        let (Some(first), Some(then)) = (xml.attr("first"), xml.attr("then")) else {
            return Operands::Simple;
        };
        if self.find_resource(first).is_some() && self.find_resource(then).is_some() {
            return Operands::Simple;
        }
        for name in [first, then] {
            if self.find_resource(name).is_none() && self.expand_tag(name).is_none() {
                self.report_invalid_reference("unpack_order_tags", xml, name);
                return Operands::Invalid;
            }
        }
        let first = self.side_as_set(first, xml.attr("first-action"), true);
        let then = self.side_as_set(then, xml.attr("then-action"), true);
        match (first, then) {
            (Some(first), Some(then)) => Operands::Sets(vec![first, then]),
            _ => Operands::Invalid,
        }
    }

    fn unpack_simple_order(&mut self, xml: NodeRef<'_>, kind: OrderKind, direction: Symmetry) {
        const LOG_FUNCTION: &str = "get_ordering_resource";
        let names = ("first", "first-instance");
        let Some(first) =
            self.resolve_side(xml, LOG_FUNCTION, names, report::ReportKind::ConfigError)
        else {
            return;
        };
        let names = ("then", "then-instance");
        let Some(then) =
            self.resolve_side(xml, LOG_FUNCTION, names, report::ReportKind::ConfigError)
        else {
            return;
        };
        let first_task = &xml.attr("first-action").map_or(Task::Start, Task::from);
        let then_task = &xml.attr("then-action").map_or_else(|| first_task.clone(), Task::from);
        let mut relation = relation_for(kind, first_task, direction);
        let restarts = kind == OrderKind::Optional && self.cluster[then].restarts_with_optional;
        if restarts {
            relation.insert(OrderingFlags::FIRST_IMPLIES_THEN);
        }
        let minimum = self.minimum_instances(first, xml);
        // [SCHED-20] The minimum counts available instances, so it does not apply to stops.
        let waits_for_all = matches!(first_task, Task::Stop | Task::Demote)
            && !mutant::active("SCHED-20/remove")
            && !mutant::active("SCHED-20/weaken");
        let is_self_order = self.is_self_order((first, first_task), (then, then_task));
        if minimum > 0 && !waits_for_all && !is_self_order {
            let id = xml.attr("id").unwrap_or_default();
            self.order_after_minimum(id, (first, first_task), (then, then_task), relation, minimum);
        } else {
            self.order_forward((first, first_task), (then, then_task), relation);
        }
        let inverses = (inverse_task(first_task), inverse_task(then_task));
        if direction == Symmetry::Symmetric && (inverses.0.is_none() || inverses.1.is_none()) {
            for task in
                [first_task, then_task].into_iter().filter(|task| inverse_task(task).is_none())
            {
                let text = format!("Unknown action '{task}' specified in order constraint");
                self.cluster.reports.config_warning("invert_action", text);
            }
            let id = xml.attr("id").unwrap_or_default();
            let text = format!("Cannot invert constraint '{id}' (please specify inverse manually)");
            self.cluster.reports.config_warning("inverse_ordering", text);
        }
        if direction == Symmetry::Symmetric
            && let (Some(first_task), Some(then_task)) = inverses
        {
            let mut relation = relation_for(kind, &first_task, Symmetry::Inverse);
            if restarts {
                relation.insert(OrderingFlags::THEN_IMPLIES_FIRST);
            }
            self.order_inverse((then, then_task), (first, first_task), relation);
        }
    }

    /// The number of instances of `first` that must be runnable, or 0 if all must.
    fn minimum_instances(&self, first: RscIdx, xml: NodeRef<'_>) -> i32 {
        if self.cluster[first].kind() != ResourceKind::Clone {
            return 0;
        }
        if let Some(minimum) = self.cluster[first].meta("clone-min") {
            return int_at_least(Some(minimum), 0);
        }
        let require_all = xml.attr("require-all");
        if require_all.is_some() {
            self.cluster.reports.warn_once(WarnOnce::RequireAll, "get_minimum_first_instances", || {
                "Support for require-all in ordering constraints is deprecated and will be removed \
                 in a future release (use clone-min clone meta-attribute instead)"
                    .into()
            });
        }
        i32::from(require_all.is_some() && !is_true(require_all))
    }

    /// Orders `then` after a pseudo-action that is runnable once `minimum` instances of `first`
    /// are.
    fn order_after_minimum(
        &mut self,
        id: &str,
        first: (RscIdx, &Task),
        then: (RscIdx, &Task),
        relation: OrderingFlags,
        minimum: i32,
    ) {
        let minimum_met =
            self.cluster.cluster_pseudo(&format!("clone-one-or-more:{id}").as_str().into());
        self.cluster.actions[minimum_met].required_runnable_before = minimum;
        self.cluster.actions[minimum_met].flags.insert(ActionFlags::MIN_RUNNABLE);
        for child in self.cluster[first.0].children.clone() {
            self.order_completion(child, first.1, minimum_met);
        }
        self.order_after_count(minimum_met, then, relation);
    }

    /// Orders `then` after a pseudo-action that counts its runnable inputs.
    fn order_after_count(
        &mut self,
        count: ActionIdx,
        then: (RscIdx, &Task),
        mut relation: OrderingFlags,
    ) {
        // [SCHED-89] This flag would make an optional or one-way order stop a running dependent.
        let symmetric = OrderingFlags::FIRST_IMPLIES_THEN | OrderingFlags::THEN_IMPLIES_FIRST;
        if relation.intersects(symmetric) || !self.cluster.verdict.is_planned {
            relation.insert(OrderingFlags::UNRUNNABLE_FIRST_BLOCKS);
        }
        let then = Endpoint::of_task(then.0, then.1.clone());
        self.add_order(Endpoint::of_action(count), then, relation);
    }

    /// [SCHED-20] Counts a task of `rsc` towards the minimum number of runnable inputs of `then`,
    /// and orders `then` after the task's completion. The `start` and `promote` pseudo-actions of a
    /// group, clone or bundle only mark the beginning, and those of a group are runnable even if
    /// its members are blocked.
    fn order_completion(&mut self, rsc: RscIdx, task: &Task, then: ActionIdx) {
        let rsc = service_of(self.cluster, rsc);
        let counts = OrderingFlags::MIN_RUNNABLE | OrderingFlags::FIRST_IMPLIES_THEN_GRAPHED;
        let done = match task {
            _ if mutant::active("SCHED-20/remove") => None,
            Task::Start => Some(Task::Running),
            Task::Promote => Some(Task::Promoted),
            _ => None,
        };
        // A clone's actions are runnable if those of an instance are.
        let is_group = |it: &RscIdx| self.cluster[*it].kind() == ResourceKind::Group;
        let has_groups = self.cluster[rsc].children.iter().any(is_group);
        let kind = if has_groups { ResourceKind::Group } else { self.cluster[rsc].kind() };
        match (kind, done) {
            (ResourceKind::Primitive, _) | (_, None) => {
                self.order_before(rsc, task.clone(), then, counts);
            }
            (ResourceKind::Group, Some(done)) => self.order_before(rsc, done, then, counts),
            (ResourceKind::Clone | ResourceKind::Bundle, Some(done)) => {
                self.order_before(rsc, done, then, OrderingFlags::ORDERED);
                self.order_before(rsc, task.clone(), then, counts);
            }
        }
    }

    /// Orders the members of a set. Returns `None` if one of them does not exist.
    fn order_set(
        &mut self,
        set: &ResourceSet,
        parent_kind: OrderKind,
        parent_symmetrical: Option<&str>,
    ) -> Option<()> {
        const LOG_FUNCTION: &str = "unpack_order_set";
        let task = set.action.as_deref().map_or(Task::Start, Task::from);
        let own_kind = order_kind(set.kind.as_deref(), None);
        let kind = if set.kind.is_some() { own_kind } else { parent_kind };
        let scored = set.score.is_some() && set.kind.is_none();
        let kind_for_symmetry = if scored { order_kind(None, set.score.as_deref()) } else { kind };
        let is_sequential = set.sequential != Some(false);
        let symmetrical = set.symmetrical.or_else(|| parent_symmetrical.map(is_true));
        let direction = symmetry(kind_for_symmetry, symmetrical);
        let serialize = kind_for_symmetry == OrderKind::Serialize;
        self.report_invalid_symmetry(&set.id, symmetrical, serialize);
        let relation = relation_for(kind, &task, direction);
        let members: Vec<RscIdx> = set
            .members
            .iter()
            .map(|name| self.find_member(set, name, LOG_FUNCTION))
            .collect::<Option<_>>()?;
        if members.len() == 1 {
            return Some(());
        }
        if kind == OrderKind::Serialize {
            for (idx, first) in members.iter().enumerate() {
                for then in &members[idx + 1..] {
                    self.order_forward((*first, &task), (*then, &task), relation);
                }
            }
        } else if is_sequential {
            for pair in members.windows(2) {
                self.order_forward((pair[0], &task), (pair[1], &task), relation);
            }
        }
        if direction == Symmetry::Asymmetric {
            return Some(());
        }
        if let Some(task) = inverse_task(&task).filter(|_| is_sequential) {
            let relation = relation_for(kind, &task, Symmetry::Inverse);
            for pair in members.windows(2) {
                self.order_inverse((pair[1], task.clone()), (pair[0], task.clone()), relation);
            }
        }
        Some(())
    }

    /// Orders `set1` before `set2`. Returns `None` if a member does not exist.
    fn order_sets(
        &mut self,
        set1: &ResourceSet,
        set2: &ResourceSet,
        kind: OrderKind,
        direction: Symmetry,
    ) -> Option<()> {
        let task = |set: &ResourceSet| -> Option<Task> {
            let task = set.action.as_deref().map_or(Task::Start, Task::from);
            match direction {
                Symmetry::Inverse => inverse_task(&task),
                _ => Some(task),
            }
        };
        let (Some(task1), Some(task2)) = (task(set1), task(set2)) else { return Some(()) };
        let going_down = matches!(task1, Task::Stop | Task::Demote);
        let relation = relation_for(kind, &task1, direction);
        let members = |this: &Self, set: &ResourceSet| -> Option<Vec<RscIdx>> {
            set.members.iter().map(|name| this.find_resource(name)).collect()
        };
        let (mut firsts, mut thens) = (members(self, set1)?, members(self, set2)?);
        if set1.require_all == Some(false) && !going_down {
            let one_or_more =
                self.cluster.cluster_pseudo(&format!("one-or-more:{}", set1.id).as_str().into());
            self.cluster.actions[one_or_more].flags.insert(ActionFlags::MIN_RUNNABLE);
            thens.retain(|then| {
                !firsts.iter().any(|it| self.rejects_self_order((*it, &task1), (*then, &task2)))
            });
            for first in firsts {
                self.order_completion(first, &task1, one_or_more);
            }
            for then in thens {
                self.order_after_count(one_or_more, (then, &task2), relation);
            }
            return Some(());
        }
        // A set with an explicit `sequential=true` is represented by its member next to the other
        // set.
        let inverse = direction == Symmetry::Inverse;
        let end_of = |list: &[RscIdx], first: bool| -> Vec<RscIdx> {
            let end = if first { list.first() } else { list.last() };
            end.into_iter().copied().collect()
        };
        if set1.sequential == Some(true) {
            firsts = end_of(&firsts, inverse);
        }
        if set2.sequential == Some(true) {
            thens = end_of(&thens, !inverse);
        }
        // With require-all=false, a dependent needs no particular member of the other set.
        let is_dependency = inverse && set2.require_all != Some(false);
        for first in firsts {
            for then in &thens {
                if is_dependency {
                    self.order_inverse((first, task1.clone()), (*then, task2.clone()), relation);
                } else {
                    self.order_forward((first, &task1), (*then, &task2), relation);
                }
            }
        }
        Some(())
    }

    /// [SCHED-86] Whether both sides are the same action, clone or bundle, as when they name members
    /// of one cloned group. Such an order would form a loop.
    fn is_self_order(&self, first: (RscIdx, &Task), then: (RscIdx, &Task)) -> bool {
        let rsc = self.bundle_or_itself(first.0);
        rsc == self.bundle_or_itself(then.0)
            && (has_instances(self.cluster, rsc) || first.1 == then.1)
            && self.cluster.verdict.is_planned
    }

    /// Whether an order is a self-order, which it then reports.
    fn rejects_self_order(&self, first: (RscIdx, &Task), then: (RscIdx, &Task)) -> bool {
        let is_self_order = self.is_self_order(first, then);
        if is_self_order {
            let rsc = &self.cluster[self.bundle_or_itself(first.0)];
            let advice = match rsc.kind() {
                ResourceKind::Clone => {
                    ". To order the members of a cloned group, list them in that order, and do not \
                     set ordered=false for the group"
                }
                _ => "",
            };
            let text = format!("Ignoring an order whose sides both refer to {}{advice}", rsc.id);
            self.cluster.reports.tolerated_warning("unpack_order", text);
        }
        is_self_order
    }

    fn order_forward(
        &mut self,
        first: (RscIdx, &Task),
        then: (RscIdx, &Task),
        relation: OrderingFlags,
    ) {
        if !self.rejects_self_order(first, then) {
            self.order_tasks(first.0, first.1.clone(), then.0, then.1.clone(), relation);
        }
    }

    fn order_inverse(
        &mut self,
        first: (RscIdx, Task),
        then: (RscIdx, Task),
        relation: OrderingFlags,
    ) {
        if self.is_self_order((first.0, &first.1), (then.0, &then.1)) {
            return;
        }
        let (first, then) =
            (Endpoint::of_task(first.0, first.1), Endpoint::of_task(then.0, then.1));
        self.constraints.orderings.add_inverse(self.cluster, first, then, relation);
    }
}
