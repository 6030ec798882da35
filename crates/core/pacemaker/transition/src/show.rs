//! A walk for people, as the reference logs it.

use std::fmt::Write;

use crate::graph::{Kind, Synapse};
use crate::walk::{Pass, Progress, Walk};

impl Walk {
    /// Every action with how it stands and what it waits for, and every input
    /// that is not in the graph; a line each.
    pub fn lines(&self) -> Vec<String> {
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
        let begun = self.has_begun(index);
        let waits = self.waiting(index, synapse).filter(|_| !begun);
        let waits = waits.unwrap_or_else(|| "none".to_string());
        for action in &synapse.actions {
            let header = &action.header;
            let kind = kind_name(header.kind);
            let what = format!("{} {kind} op {}", self.synapse_state(index), header.key);
            let place = header.node.as_ref();
            let place = place.map_or(String::new(), |place| format!(" on {}", place.name));
            let mut line = format!("[Action {:>4}]: {what:<50}{place}", header.id);
            let _ = write!(line, " (priority: {}, waiting: {waits})", synapse.priority);
            lines.push(line);
        }
        for input in synapse.inputs.iter().filter(|_| !begun) {
            if let crate::Input::Other(header) = input
                && self.find(header.id).is_none()
            {
                let place = header.node.as_ref();
                let place = place.map_or(String::new(), |place| format!(" on {}", place.name));
                let kind = kind_name(header.kind);
                lines.push(format!(
                    " * [Input {:>2}]: Unresolved dependency {kind} op {}{place}",
                    header.id, header.key
                ));
            }
        }
    }

    /// The numbers of the actions in the graph that a synapse waits for.
    fn waiting(&self, index: usize, synapse: &Synapse) -> Option<String> {
        let ids = synapse.inputs.iter().map(crate::Input::id);
        let ids = ids.filter(|id| self.waits_for(index, *id) && self.find(*id).is_some());
        let ids: Vec<String> = ids.map(|id| id.to_string()).collect();
        (!ids.is_empty()).then(|| ids.join(" "))
    }

    /// How a pass ended, for the log. `source` is the file of the input.
    pub fn summary(&self, pass: Pass, progress: Progress, source: &str) -> String {
        let status = match pass {
            Pass::Active | Pass::Pending => "In progress",
            Pass::Terminated => "Terminated",
            Pass::Complete if progress.skipped > 0 => "Stopped",
            Pass::Complete => "Complete",
        };
        let Progress { completed, pending, fired, skipped, incomplete } = progress;
        format!(
            "Transition {} (Complete={completed}, Pending={pending}, Fired={fired}, \
             Skipped={skipped}, Incomplete={incomplete}, Source={source}): {status}",
            self.graph().settings.id
        )
    }
}

fn kind_name(kind: Kind) -> &'static str {
    match kind {
        Kind::Pseudo => "pseudo",
        Kind::Resource => "resource",
        Kind::Cluster => "cluster",
    }
}
