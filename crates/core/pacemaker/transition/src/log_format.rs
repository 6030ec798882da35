//! Formats the state of a transition for the log, as upstream does.

use std::fmt::Write;

use crate::execution::{GraphExecution, PassStatus, SynapseCounts};
use crate::graph::{ActionKind, Synapse};

impl GraphExecution {
    /// One line for each action, with its state and its unconfirmed inputs, and one for each input
    /// that is not in the graph.
    pub fn log_lines(&self) -> Vec<String> {
        let settings = &self.graph().settings;
        let synapses = &self.graph().synapses;
        let actions: usize = synapses.iter().map(|synapse| synapse.actions.len()).sum();
        if actions == 0 {
            return Vec::new();
        }
        let mut lines = vec![format!(
            "Graph {} with {actions} actions: batch-limit={} jobs, network-delay={}ms",
            settings.id,
            settings.batch_limit(),
            settings.network_delay_ms()
        )];
        for (index, synapse) in synapses.iter().enumerate() {
            self.synapse_lines(index, synapse, &mut lines);
        }
        lines
    }

    fn synapse_lines(&self, index: usize, synapse: &Synapse, lines: &mut Vec<String>) {
        let has_fired = self.has_fired(index);
        let waits = self.waiting(index, synapse).filter(|_| !has_fired);
        let waits = waits.unwrap_or_else(|| "none".to_string());
        for action in &synapse.actions {
            let header = &action.header;
            let kind = kind_name(header.kind);
            let description = format!("{} {kind} op {}", self.synapse_state(index), header.key);
            let node = header.node.as_ref();
            let node = node.map_or(String::new(), |node| format!(" on {}", node.name));
            let mut line = format!("[Action {:>4}]: {description:<50}{node}", header.id);
            let _ = write!(line, " (priority: {}, waiting: {waits})", synapse.priority);
            lines.push(line);
        }
        for input in synapse.inputs.iter().filter(|_| !has_fired) {
            if let crate::SynapseInput::Inline(header) = input
                && self.find(header.id).is_none()
            {
                let node = header.node.as_ref();
                let node = node.map_or(String::new(), |node| format!(" on {}", node.name));
                let kind = kind_name(header.kind);
                lines.push(format!(
                    " * [Input {:>2}]: Unresolved dependency {kind} op {}{node}",
                    header.id, header.key
                ));
            }
        }
    }

    /// The IDs of the graph's actions that a synapse is waiting for.
    fn waiting(&self, index: usize, synapse: &Synapse) -> Option<String> {
        let ids = synapse.inputs.iter().map(crate::SynapseInput::id);
        let ids = ids.filter(|id| self.waits_for(index, *id) && self.find(*id).is_some());
        let ids: Vec<String> = ids.map(|id| id.to_string()).collect();
        (!ids.is_empty()).then(|| ids.join(" "))
    }

    /// The log line that summarizes a pass. `source` is the file name of the scheduler input.
    pub fn summary(&self, pass: PassStatus, counts: SynapseCounts, source: &str) -> String {
        let status = match pass {
            PassStatus::Active | PassStatus::Pending => "In progress",
            PassStatus::Terminated => "Terminated",
            PassStatus::Complete if counts.skipped > 0 => "Stopped",
            PassStatus::Complete => "Complete",
        };
        let SynapseCounts { completed, pending, fired, skipped, incomplete } = counts;
        format!(
            "Transition {} (Complete={completed}, Pending={pending}, Fired={fired}, \
             Skipped={skipped}, Incomplete={incomplete}, Source={source}): {status}",
            self.graph().settings.id
        )
    }
}

fn kind_name(kind: ActionKind) -> &'static str {
    match kind {
        ActionKind::Pseudo => "pseudo",
        ActionKind::Resource => "resource",
        ActionKind::Cluster => "cluster",
    }
}
