//! The table of orderings.
//!
//! Most orderings are added before their actions exist. The ordering phase resolves them.

use pcmk_types::Task;
use sched_model::{ActionIdx, Cluster, Relation, RscFlags, RscIdx};

impl End {
    /// The end of an order that is a task of a resource.
    pub(crate) fn of_task(rsc: RscIdx, task: Task) -> Self {
        Self { rsc: Some(rsc), action: None, task: Some(task) }
    }

    /// The end that is an action.
    pub(crate) fn of(action: ActionIdx) -> Self {
        Self { action: Some(action), ..Self::default() }
    }
}

/// Actions that happen in an order, which may not exist yet.
#[derive(Debug, Clone)]
pub(crate) struct Order {
    /// How they are related.
    pub(crate) how: Relation,
    /// The first.
    pub(crate) first: End,
    /// The second.
    pub(crate) then: End,
    /// Whether this is the reverse of a configured order, so that `first` needs `then`'s resource.
    pub(crate) is_dependency: bool,
}

/// One end of an order.
#[derive(Debug, Clone, Default)]
pub(crate) struct End {
    /// The resource.
    pub(crate) rsc: Option<RscIdx>,
    /// The action, where it exists.
    pub(crate) action: Option<ActionIdx>,
    /// The task, which does not recur.
    pub(crate) task: Option<Task>,
}

/// All orderings, in the order in which they were added and will be resolved.
#[derive(Debug, Default)]
pub(crate) struct Orderings {
    all: Vec<Order>,
}

impl Orderings {
    /// Orders `first` before `then`, and likewise the migrations that may replace them.
    pub(crate) fn add(&mut self, cluster: &Cluster, first: End, then: End, how: Relation) {
        let complete = |mut end: End| {
            if let Some(action) = end.action {
                let action = &cluster.actions[action];
                end.rsc = end.rsc.or(action.rsc);
                end.task = Some(action.task.clone());
            }
            end
        };
        let order =
            Order { how, first: complete(first), then: complete(then), is_dependency: false };
        self.all.push(order.clone());
        self.order_migrations(cluster, &order);
    }

    /// Adds the inverse direction of a symmetrical order constraint.
    pub(super) fn add_inverse(&mut self, cluster: &Cluster, first: End, then: End, how: Relation) {
        let index = self.all.len();
        self.add(cluster, first, then, how);
        self.all[index].is_dependency = how.has(Relation::THEN_IMPLIES_FIRST);
    }

    pub(crate) fn as_slice(&self) -> &[Order] {
        &self.all
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Order> {
        self.all.iter()
    }

    /// Extends an ordering of starts, stops or role changes to the live migrations of the resources.
    fn order_migrations(&mut self, cluster: &Cluster, order: &Order) {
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
        let ordered = Relation::ORDERED;
        let unless_migrating =
            if first_migrates { ordered | Relation::IF_FIRST_UNMIGRATABLE } else { ordered };
        // An interrupted migration continues with `migrate_from`.
        let is_partial = cluster[then].partial_target.is_some();
        let mut add = |first_task, then_task, how| {
            self.add(cluster, End::of_task(first, first_task), End::of_task(then, then_task), how);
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
    fn add_order(&mut self, first: End, then: End, how: Relation);

    /// Orders a task of one resource before a task of another.
    fn order_tasks(
        &mut self,
        first: RscIdx,
        first_task: Task,
        then: RscIdx,
        then_task: Task,
        how: Relation,
    ) {
        self.add_order(End::of_task(first, first_task), End::of_task(then, then_task), how);
    }

    /// Orders two tasks of the same resource.
    fn order_own(&mut self, rsc: RscIdx, first: Task, then: Task, how: Relation) {
        self.order_tasks(rsc, first, rsc, then, how);
    }

    /// Orders an existing action before a task of a resource.
    fn order_action(&mut self, first: ActionIdx, then: RscIdx, task: Task, how: Relation) {
        self.add_order(End::of(first), End::of_task(then, task), how);
    }

    /// Orders a task of a resource before an existing action.
    fn order_before(&mut self, first: RscIdx, task: Task, then: ActionIdx, how: Relation) {
        self.add_order(End::of_task(first, task), End::of(then), how);
    }
}
