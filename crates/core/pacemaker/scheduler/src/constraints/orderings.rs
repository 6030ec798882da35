//! The table of orderings.
//!
//! Most orderings are added before their actions exist. The ordering phase resolves them.

use pcmk_types::Task;
use sched_model::{ActionIdx, Cluster, OrderingFlags, RscFlags, RscIdx};

/// An ordering between two actions, which need not exist yet.
#[derive(Debug, Clone)]
pub(crate) struct ActionOrdering {
    pub(crate) relation: OrderingFlags,
    pub(crate) first: Endpoint,
    pub(crate) then: Endpoint,
    /// Whether this is the inverse of a mandatory order constraint. The resource of `first` then
    /// depends on that of `then`.
    pub(crate) is_dependency: bool,
    /// [SCHED-63] Whether it applies even if a weaker ordering already relates the same actions.
    pub(crate) overrides: bool,
}

/// One side of an ordering: an existing action, or all actions of a resource for a task.
#[derive(Debug, Clone, Default)]
pub(crate) struct Endpoint {
    pub(crate) rsc: Option<RscIdx>,
    pub(crate) action: Option<ActionIdx>,
    /// A task with an interval of 0.
    pub(crate) task: Option<Task>,
}

impl Endpoint {
    pub(crate) fn of_task(rsc: RscIdx, task: Task) -> Self {
        Self { rsc: Some(rsc), action: None, task: Some(task) }
    }

    pub(crate) fn of_action(action: ActionIdx) -> Self {
        Self { action: Some(action), ..Self::default() }
    }
}

/// All orderings, in the order in which they were added and will be resolved.
#[derive(Debug, Default)]
pub(crate) struct Orderings {
    all: Vec<ActionOrdering>,
}

impl Orderings {
    /// Orders `first` before `then`, and likewise the migrations that may replace them.
    pub(crate) fn add(
        &mut self,
        cluster: &Cluster,
        first: Endpoint,
        then: Endpoint,
        relation: OrderingFlags,
    ) {
        let complete = |mut end: Endpoint| {
            if let Some(action) = end.action {
                let action = &cluster.actions[action];
                end.rsc = end.rsc.or(action.rsc);
                end.task = Some(action.task.clone());
            }
            end
        };
        let order = ActionOrdering {
            relation,
            first: complete(first),
            then: complete(then),
            is_dependency: false,
            overrides: false,
        };
        self.all.push(order.clone());
        self.order_migrations(cluster, &order);
    }

    /// Adds the inverse direction of a symmetrical order constraint.
    pub(super) fn add_inverse(
        &mut self,
        cluster: &Cluster,
        first: Endpoint,
        then: Endpoint,
        relation: OrderingFlags,
    ) {
        let index = self.all.len();
        self.add(cluster, first, then, relation);
        self.all[index].is_dependency = relation.contains(OrderingFlags::THEN_IMPLIES_FIRST);
    }

    /// [SCHED-63] Lets the mandatory ones among the orderings so far override weaker ones.
    pub(super) fn enforce_mandatory(&mut self) {
        let mandatory = OrderingFlags::FIRST_IMPLIES_THEN
            | OrderingFlags::THEN_IMPLIES_FIRST
            | OrderingFlags::UNRUNNABLE_FIRST_BLOCKS
            | OrderingFlags::ASYMMETRIC;
        self.all.iter_mut().for_each(|it| it.overrides = it.relation.intersects(mandatory));
    }

    pub(crate) fn as_slice(&self) -> &[ActionOrdering] {
        &self.all
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &ActionOrdering> {
        self.all.iter()
    }

    /// Extends an ordering of starts, stops or role changes to the live migrations of the
    /// resources.
    fn order_migrations(&mut self, cluster: &Cluster, order: &ActionOrdering) {
        let (Some(first), Some(then)) = (order.first.rsc, order.then.rsc) else { return };
        if first == then || cluster.is_inside(first, then) || cluster.is_inside(then, first) {
            return;
        }
        // Each of the derived orderings leads to a migration of `then`.
        if !cluster[then].is(RscFlags::MIGRATABLE) {
            return;
        }
        let (Some(first_task), Some(then_task)) = (&order.first.task, &order.then.task) else {
            return;
        };
        let first_migrates = cluster[first].is(RscFlags::MIGRATABLE);
        let ordered = OrderingFlags::ORDERED;
        let unless_migrating =
            if first_migrates { ordered | OrderingFlags::IF_FIRST_UNMIGRATABLE } else { ordered };
        // An interrupted migration continues with `migrate_from`.
        let is_partial = cluster[then].partial_target.is_some();
        let mut add = |first_task, then_task, relation| {
            self.add(
                cluster,
                Endpoint::of_task(first, first_task),
                Endpoint::of_task(then, then_task),
                relation,
            );
        };
        match (first_task, then_task) {
            (Task::Start, Task::Start) => {
                if first_migrates {
                    add(Task::MigrateFrom, Task::MigrateTo, ordered);
                }
                add(Task::Start, Task::MigrateTo, unless_migrating);
            }
            (Task::Stop, Task::Stop) => {
                add(Task::Stop, Task::MigrateTo, unless_migrating);
                if is_partial {
                    add(Task::Stop, Task::MigrateFrom, unless_migrating);
                }
            }
            (Task::Promote, Task::Start) => add(Task::Promote, Task::MigrateTo, ordered),
            (Task::Demote, Task::Stop) => {
                add(Task::Demote, Task::MigrateTo, ordered);
                if is_partial {
                    add(Task::Demote, Task::MigrateFrom, ordered);
                }
            }
            _ => {}
        }
    }
}

/// Shorthands for the context of a phase that adds orderings.
pub(crate) trait AddOrderings {
    /// Calls [`Orderings::add`] on the table that the context has borrowed.
    fn add_order(&mut self, first: Endpoint, then: Endpoint, relation: OrderingFlags);

    /// Orders a task of one resource before a task of another.
    fn order_tasks(
        &mut self,
        first: RscIdx,
        first_task: Task,
        then: RscIdx,
        then_task: Task,
        relation: OrderingFlags,
    ) {
        self.add_order(
            Endpoint::of_task(first, first_task),
            Endpoint::of_task(then, then_task),
            relation,
        );
    }

    /// Orders two tasks of the same resource.
    fn order_own(&mut self, rsc: RscIdx, first: Task, then: Task, relation: OrderingFlags) {
        self.order_tasks(rsc, first, rsc, then, relation);
    }

    /// Orders an existing action before a task of a resource.
    fn order_action(
        &mut self,
        first: ActionIdx,
        then: RscIdx,
        task: Task,
        relation: OrderingFlags,
    ) {
        self.add_order(Endpoint::of_action(first), Endpoint::of_task(then, task), relation);
    }

    /// Orders a task of a resource before an existing action.
    fn order_before(
        &mut self,
        first: RscIdx,
        task: Task,
        then: ActionIdx,
        relation: OrderingFlags,
    ) {
        self.add_order(Endpoint::of_task(first, task), Endpoint::of_action(then), relation);
    }
}
