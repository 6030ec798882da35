//! Clones: instances that are alike in one line, others each for itself.

use std::collections::BTreeMap;

use pcmk_types::ocf::agent_status_text_at;
use sched_model::cluster::Whence;
use sched_model::{Cluster, NodeIdx, Role, RscFlags, RscIdx};

use crate::entry::Entry;
use crate::resources::{NodeKey, common_notes, in_parentheses};
use crate::{Only, Show, primitive, resources};

pub(crate) fn entry(cluster: &Cluster, rsc: RscIdx, only: &Only, show: Show) -> Option<Entry> {
    if !only.has(cluster, rsc, true) {
        return None;
    }
    let mut list =
        Instances { cluster, rsc, only, show, ..Instances::of(cluster, rsc, only, show) };
    for child in instances(cluster, rsc, only) {
        list.add(child);
    }
    list.finish()
}

/// The instances that are shown.
pub(crate) fn instances(cluster: &Cluster, rsc: RscIdx, only: &Only) -> Vec<RscIdx> {
    let whole = only.names(&cluster[rsc]);
    let shown =
        |child: &RscIdx| !only.is_elsewhere(cluster, *child) && only.has(cluster, *child, whole);
    cluster[rsc].children.iter().copied().filter(shown).collect()
}

struct Instances<'a> {
    cluster: &'a Cluster,
    rsc: RscIdx,
    only: &'a Only,
    show: Show,
    headed: bool,
    lines: Vec<Entry>,
    promoted: Vec<NodeIdx>,
    started: Vec<NodeIdx>,
    /// Where it is stopped (or which instances are), and how that is said.
    stopped: Option<BTreeMap<String, String>>,
}

impl<'a> Instances<'a> {
    fn of(cluster: &'a Cluster, rsc: RscIdx, only: &'a Only, show: Show) -> Self {
        let (lines, promoted, started) = (Vec::new(), Vec::new(), Vec::new());
        Self { cluster, rsc, only, show, headed: false, lines, promoted, started, stopped: None }
    }

    fn is(&self, flags: RscFlags) -> bool {
        self.cluster[self.rsc].is(flags)
    }

    fn add(&mut self, child: RscIdx) {
        if self.stands_alone(child) || self.show.clone_detail {
            self.headed = true;
            let all = self.only.all_resources();
            self.lines.extend(resources::entry(self.cluster, child, &all, self.show));
        }
    }

    /// Whether an instance has a line of its own; else it is counted.
    fn stands_alone(&mut self, child: RscIdx) -> bool {
        let cluster = self.cluster;
        let resource = &cluster[child];
        let partly = cluster.is_active(child, false);
        if self.is(RscFlags::UNIQUE) {
            return partly || !self.is(RscFlags::REMOVED);
        }
        if self.show.pending
            && resource.pending_task.as_ref().is_some_and(|task| task.as_str() != "probe")
        {
            return true;
        }
        if !partly {
            let told = self.show.inactive && !self.show.clone_detail;
            if told && !resource.is(RscFlags::REMOVED) {
                let stopped = self.stopped.get_or_insert_default();
                stopped.insert(resource.id.to_string(), "Stopped".to_string());
            }
            return false;
        }
        let odd = cluster.any_has(child, RscFlags::REMOVED)
            || !cluster.all_have(child, RscFlags::MANAGED)
            || cluster.any_has(child, RscFlags::FAILED);
        if odd || !cluster.is_active(child, true) {
            return true;
        }
        let Some(node) = cluster.location(child, Whence::Current) else { return true };
        if !cluster[node].online && cluster[node].unclean {
            return true;
        }
        if cluster.state(child, true) > Role::Unpromoted {
            self.promoted.push(node);
        } else {
            self.started.push(node);
        }
        false
    }

    fn finish(mut self) -> Option<Entry> {
        if !self.show.clone_detail {
            let promoted = std::mem::take(&mut self.promoted);
            let started = std::mem::take(&mut self.started);
            let active = self.add_nodes("Promoted", &promoted);
            let role = self.started_text();
            let active = active + self.add_nodes(role, &started);
            if self.show.inactive {
                self.add_stopped(active);
            }
        }
        self.headed.then(|| Entry::list(self.title(), self.lines))
    }

    fn started_text(&self) -> &'static str {
        if !self.is(RscFlags::PROMOTABLE) {
            "Started"
        } else if self.configured_role() == Role::Unpromoted {
            "Unpromoted (target-role)"
        } else {
            "Unpromoted"
        }
    }

    /// The role that is wished for the clone, or else for an instance.
    fn configured_role(&self) -> Role {
        let resource = &self.cluster[self.rsc];
        let of_instance = || {
            let first = resource.children.first()?;
            self.cluster[*first].meta("target-role")
        };
        Role::parse(resource.meta("target-role").or_else(of_instance))
    }

    /// A line of nodes; tells how many there are.
    fn add_nodes(&mut self, role: &str, nodes: &[NodeIdx]) -> usize {
        let mut names: Vec<&str> = nodes.iter().map(|node| &*self.cluster[*node].name).collect();
        names.sort_by(|left, right| NodeKey(left).cmp(&NodeKey(right)));
        names.retain(|name| self.only.has_node(name));
        if !names.is_empty() {
            self.headed = true;
            self.lines.push(Entry::item(format!("{role}: [ {} ]", names.join(" "))));
        }
        names.len()
    }

    /// Where it is not active. Instances that are alike are told by the nodes
    /// that have none.
    fn add_stopped(&mut self, active: usize) {
        let resource = &self.cluster[self.rsc];
        let max = resource.as_clone().map_or(0, |clone| clone.max);
        let more = usize::try_from(max).unwrap_or(0) > active;
        if !self.is(RscFlags::UNIQUE) && more {
            let stopped = self.nodes_without();
            self.stopped = (!stopped.is_empty()).then_some(stopped);
        }
        let Some(stopped) = self.stopped.take() else {
            // A clone without instances is a title alone.
            self.headed |= active == 0;
            return;
        };
        self.headed = true;
        let mut by_status: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (name, status) in stopped {
            by_status.entry(status).or_default().push(name);
        }
        for (status, mut names) in by_status {
            names.sort_by(|left, right| NodeKey(left).cmp(&NodeKey(right)));
            self.lines.push(Entry::item(format!("{status}: [ {} ]", names.join(" "))));
        }
    }

    fn nodes_without(&self) -> BTreeMap<String, String> {
        let resource = &self.cluster[self.rsc];
        let mut nodes = resource.allowed.nodes();
        if nodes.is_empty() {
            nodes = resource.known_on.iter().collect();
        }
        let running = &resource.running_on;
        nodes.retain(|node| {
            let name = &self.cluster[*node].name;
            !running.contains(node) && self.only.has_node(name)
        });
        let disabled = self.configured_role() == Role::Stopped;
        let status =
            |node: NodeIdx| match primitive::failed_probe(self.cluster, self.rsc, Some(node)) {
                Some(status) => {
                    format!("Stopped ({})", agent_status_text_at(self.cluster.feature_set, status))
                }
                None if disabled => "Stopped (disabled)".to_string(),
                None => "Stopped".to_string(),
            };
        nodes.into_iter().map(|node| (self.cluster[node].name.to_string(), status(node))).collect()
    }

    fn title(&self) -> String {
        let resource = &self.cluster[self.rsc];
        let mut notes = Vec::new();
        if self.is(RscFlags::PROMOTABLE) {
            notes.push("promotable".to_string());
        }
        if self.is(RscFlags::UNIQUE) {
            notes.push("unique".to_string());
        }
        notes.extend(common_notes(self.cluster, self.rsc));
        let of = resource.def.children.first().map_or("", |of| &of.id);
        let notes = in_parentheses(self.cluster, self.rsc, &notes, self.show);
        format!("Clone Set: {} [{of}]{notes}", resource.id)
    }
}
