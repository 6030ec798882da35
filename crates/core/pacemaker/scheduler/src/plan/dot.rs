//! Writes the transition graph in Graphviz's dot format [SCHED-4].

use pcmk_types::Task;
use pcmk_types::key::{notify_key, op_key};
use sched_model::{ActionFlags, ActionIdx, OrderingFlags, RscFlags};

use super::Plan;

impl Plan {
    /// The graph as a dot file. `all` includes the optional actions and those of unmanaged
    /// resources, and `numbers` adds each action's ID to its name.
    pub fn to_dot(&self, all: bool, numbers: bool) -> String {
        let mut text = String::from(" digraph \"g\" {\n");
        let mut drawn = vec![false; self.actions.len()];
        for idx in self.actions.latest_first() {
            let action = &self.actions[idx];
            let in_graph = action.is(ActionFlags::ADDED_TO_GRAPH);
            let unmanaged = action.rsc.is_some_and(|rsc| !self[rsc].is(RscFlags::MANAGED));
            let pseudo = action.is(ActionFlags::PSEUDO);
            let mut font = if pseudo { "orange" } else { "black" };
            let (style, colour) = if in_graph {
                ("bold", "green")
            } else if unmanaged {
                font = "purple";
                ("dashed", "red")
            } else if action.is(ActionFlags::OPTIONAL) {
                ("dashed", "blue")
            } else {
                ("dashed", "red")
            };
            let left_out = !in_graph && (unmanaged || action.is(ActionFlags::OPTIONAL));
            if left_out && !all {
                continue;
            }
            drawn[idx.index()] = true;
            let name = self.dot_name(idx, numbers);
            text.push_str(&format!(
                "\"{name}\" [ style={style} color=\"{colour}\" fontcolor=\"{font}\"]\n"
            ));
        }
        for idx in self.actions.latest_first() {
            for before in self.actions[idx].before.iter().rev() {
                let both = drawn[before.action.index()] && drawn[idx.index()];
                let relation = before.relation;
                let (style, optional) = if before.in_graph {
                    ("bold", false)
                } else if relation.is_empty() {
                    continue;
                } else {
                    ("dashed", !both || relation == OrderingFlags::IF_ON_SAME_NODE_OR_TARGET)
                };
                if all || !optional {
                    let first = self.dot_name(before.action, numbers);
                    let then = self.dot_name(idx, numbers);
                    text.push_str(&format!("\"{first}\" -> \"{then}\" [ style = {style}]\n"));
                }
            }
        }
        text.push_str("}\n");
        text
    }

    fn dot_name(&self, idx: ActionIdx, numbers: bool) -> String {
        let action = &self.actions[idx];
        let cancels = action.task.eq_ignore_case(&Task::Cancel);
        let prefix = if cancels { "Cancel " } else { "" };
        let task = action.cancel_task.as_ref().filter(|_| cancels).unwrap_or(&action.task);
        let host = match action.node {
            Some(node) => Some(&*self[node].name),
            None if action.is(ActionFlags::PSEUDO) => None,
            None => Some("<none>"),
        };
        let history_name = action.rsc.and_then(|rsc| self[rsc].history_name.as_deref());
        let on = |text: String| match host {
            Some(host) => format!("{text} {host}"),
            None => text,
        };
        let notifies = [Task::Notify, Task::Notified].iter().any(|n| action.task.eq_ignore_case(n));
        let name = if let Some(name) = history_name {
            let key = if notifies {
                let meta = |name| action.meta(name).unwrap_or_default();
                notify_key(name, meta("notify_key_type"), &meta("notify_key_operation").into())
            } else {
                op_key(name, task, action.interval_ms())
            };
            on(format!("{prefix}{key}"))
        } else if action.task == Task::Stonith {
            let op = action.meta("stonith_action").unwrap_or("(null)");
            let host = host.unwrap_or("(null)");
            format!("{prefix}{} '{op}' {host}", action.task)
        } else if host.is_none() {
            action.key.to_string()
        } else if action.rsc.is_some() {
            on(format!("{prefix}{}", action.key))
        } else {
            on(format!("{prefix}{}", action.task))
        };
        // A node's name can have any character.
        let name = name.replace('\\', "\\\\").replace('"', "\\\"").replace(char::is_control, " ");
        if numbers { format!("{name} ({})", idx.graph_id()) } else { name }
    }
}
