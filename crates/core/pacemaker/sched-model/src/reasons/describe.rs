//! Builds the text, origins and remedy of a cause from the cluster's configuration and history.

use std::sync::Arc;

use pcmk_types::key::clone_strip;
use pcmk_types::ocf::{self, agent_status_text};
use pcmk_types::{ExecStatus, Task};

use super::{Cause, Origin};
use crate::cluster::Cluster;
use crate::flags::RscFlags;
use crate::history::{EntryId, HistoryEntry};
use crate::ids::{NodeIdx, RscIdx};

impl Cause {
    /// Adds the configuration of a resource, of its bundle and of its container as origins.
    #[must_use]
    pub fn with_resource_origin(mut self, cluster: &Cluster, rsc: RscIdx) -> Self {
        let mut ids = vec![Arc::clone(&cluster[rsc].def.id)];
        if cluster.is_bundled(rsc) {
            ids.push(Arc::clone(&cluster[cluster.outermost(rsc)].id));
        }
        ids.extend(cluster[rsc].container.map(|container| Arc::clone(&cluster[container].def.id)));
        for id in ids {
            let origin = Origin::Configuration(id);
            if !self.origins.contains(&origin) {
                self.origins.push(origin);
            }
        }
        if !cluster[rsc].is(RscFlags::REMOVED) {
            return self;
        }
        self.with_orphan_origin(
            cluster,
            cluster[rsc].history_name.as_deref().unwrap_or(&cluster[rsc].id),
        )
    }

    /// Adds an entry of an orphan's history as an origin, if possible one that shows it active.
    pub(crate) fn with_orphan_origin(self, cluster: &Cluster, name: &str) -> Self {
        let nodes = cluster.node_order.iter().map(|node| &cluster[*node].name);
        let entries = nodes.filter_map(|node| Some((node, cluster.last_result(node, name)?)));
        let is_inactive = |entry: &HistoryEntry| {
            entry.rc == Some(ocf::NOT_RUNNING) || entry.task == Some(Task::Stop)
        };
        let cited = entries.min_by_key(|(_, entry)| is_inactive(entry));
        match cited.and_then(|(node, entry)| Some((node, Arc::<str>::from(entry.id()?)))) {
            Some((node, entry)) => self.with_history_origin(node, &entry),
            None => self,
        }
    }

    /// Adds the configuration of a node as an origin, or that of a remote node's connection.
    #[must_use]
    pub fn with_node_origin(self, cluster: &Cluster, node: NodeIdx) -> Self {
        match cluster[node].connection {
            Some(connection) => self.with_resource_origin(cluster, connection),
            None if cluster[node].is_remote() => {
                // The connection is not configured, so cite the node's history.
                let name = &cluster[node].name;
                let states = cluster.histories.states.iter();
                let mut states = states.filter(|state| state.id.as_deref() == Some(&**name));
                let mut all = states.next().into_iter().flat_map(|state| &state.resources);
                let last = all.find_map(|history| history.entries().last());
                let id = last.and_then(|entry| cluster.histories[entry].id().map(Arc::from));
                match id {
                    Some(id) => self.with_history_origin(name, &id),
                    None => self.with_config_origin(&cluster[node].id),
                }
            }
            None => self.with_config_origin(&cluster[node].id),
        }
    }
}

impl Cluster {
    /// The ID of the last entry in a resource's history on a node.
    pub fn last_entry(&self, node: &str, rsc: &str) -> Option<Arc<str>> {
        self.last_result(node, rsc)?.id().map(Into::into)
    }

    fn last_result(&self, node: &str, rsc: &str) -> Option<&HistoryEntry> {
        let states = self.histories.states.iter();
        let mut of_node = states.filter(|state| {
            let state_node =
                state.id.as_deref().and_then(|id| self.find_node(id, state.name.as_deref()));
            state_node.is_some_and(|state_node| &*self[state_node].name == node)
        });
        let histories = of_node.next()?.resources.iter();
        let mut of_rsc = histories.filter(|history| history.id.as_deref() == Some(rsc));
        let last = of_rsc.find_map(|history| history.entries().last())?;
        Some(&self.histories[last])
    }

    /// The last failure of a resource on a node. The instances of an anonymous clone share
    /// their failures.
    pub fn last_failure_cause(&self, rsc: RscIdx, node: NodeIdx) -> Option<&Cause> {
        let ledger = self.reasons.as_deref()?;
        let own = ledger.failure(rsc, node);
        if own.is_some() || self[rsc].is(RscFlags::UNIQUE) {
            return own;
        }
        let mut failures = ledger.failures_on(node);
        failures.find(|(other, _)| self[*other].def.id == self[rsc].def.id).map(|(_, cause)| cause)
    }

    /// Returns a phrase such as "its start". For a member of an anonymous cloned group it is "the
    /// start of web", because that member's failure also appears in the explanations of the other
    /// members.
    pub fn possessive(&self, rsc: RscIdx, noun: &str) -> String {
        let resource = &self[rsc];
        let in_group = resource.parent.is_some_and(|parent| self[parent].as_group().is_some());
        if in_group && !resource.is(RscFlags::UNIQUE) {
            format!("the {noun} of {}", resource.def.id)
        } else {
            format!("its {noun}")
        }
    }

    /// The command that clears the failures of a resource, quoted for an explanation.
    pub fn cleanup_command(&self, rsc: RscIdx) -> String {
        // The tool knows the instances of a unique clone only by their numbers.
        let is_unique = self.is_unique_clone(self.uber_parent(rsc));
        format!(
            "`crm_resource --cleanup -r {}`",
            if is_unique { &self[rsc].id } else { &self[rsc].def.id }
        )
    }

    /// Describes the result of a history entry as a cause, with a remedy.
    pub fn cause_of_entry(&self, entry: EntryId, rsc: RscIdx, node: NodeIdx) -> Cause {
        self.cause_of_result(&self.histories[entry], rsc, node)
    }

    /// The latest failed operation of a resource on any node, even if it is ignored or a probe.
    pub fn latest_failure(&self, rsc: RscIdx) -> Option<Cause> {
        let own = self
            .failed_ops
            .iter()
            .filter(|failure| clone_strip(&failure.rsc) == &*self[rsc].def.id);
        let latest = own.max_by_key(|failure| failure.entry.last_change)?;
        Some(self.cause_of_result(&latest.entry, rsc, self.node_named(&latest.node)?))
    }

    fn cause_of_result(&self, entry: &HistoryEntry, rsc: RscIdx, node: NodeIdx) -> Cause {
        let task =
            if entry.is_probe() { Some("probe") } else { entry.task.as_ref().map(Task::as_str) };
        let operation = self.possessive(rsc, task.unwrap_or("operation"));
        let node = &self[node].name;
        let mut text = format!("{operation} on {node} {}", result_text(entry));
        if let Some(reason) = entry.exit_reason().filter(|reason| !reason.is_empty()) {
            text.push_str(&format!(" ({reason})"));
        }
        let advice = repair_advice(entry, self[rsc].is_remote_connection);
        let remedy = format!("{advice}, then run {}.", self.cleanup_command(rsc));
        Cause::new("history", text)
            .with_history_origin(node, entry.id().unwrap_or_default())
            .with_remedy(remedy)
    }
}

/// The result of an operation, as the predicate of a sentence.
fn result_text(entry: &HistoryEntry) -> String {
    match (entry.status, entry.rc) {
        (Some(ExecStatus::Timeout), _) => "timed out".to_owned(),
        (Some(ExecStatus::NotInstalled), _) => {
            "failed because the agent is not installed".to_owned()
        }
        (_, None) => "failed".to_owned(),
        (_, Some(rc)) => match agent_status_text(rc) {
            "unknown" => format!("returned the unknown exit status {rc}"),
            name => format!("returned \"{name}\""),
        },
    }
}

/// What to do about a failed operation before cleaning it up.
fn repair_advice(entry: &HistoryEntry, is_connection: bool) -> &'static str {
    // An OCF agent's missing secret is recorded as an invalid parameter.
    let lacks_secret = entry.status == Some(ExecStatus::NoSecrets)
        || entry.exit_reason() == Some("Unable to load CIB secrets");
    match (entry.status, entry.rc) {
        _ if lacks_secret => "Run `cibsecret sync` on a node that has the secret, or set it again",
        (Some(ExecStatus::Timeout), _) if is_connection => {
            "Make sure that pacemaker_remote runs on the node and that its port can be reached"
        }
        (Some(ExecStatus::Timeout), _) => {
            "Find out why the operation was slow, or raise its timeout"
        }
        (Some(ExecStatus::NotInstalled), _) | (_, Some(ocf::NOT_INSTALLED)) => {
            "Install the agent and the software that it needs"
        }
        (_, Some(ocf::NOT_CONFIGURED | ocf::INVALID_PARAM)) => "Fix the configuration",
        _ => "Find the cause in the node's pacemaker.log and fix it",
    }
}
