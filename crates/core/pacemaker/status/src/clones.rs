//! [STATUS-3] Formats a clone. Equivalent instances share a line, and the others have their own.

use std::collections::BTreeMap;

use pcmk_types::ocf::agent_status_text_at;
use sched_model::cluster::LocationKind;
use sched_model::{Cluster, NodeIdx, Role, RscFlags, RscIdx};

use crate::output_item::OutputItem;
use crate::resources::{NodeKey, common_notes, in_parentheses};
use crate::{ShowOptions, StatusFilter, primitive, resources};

pub(crate) fn entry(
    cluster: &Cluster,
    rsc: RscIdx,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Option<OutputItem> {
    if !filter.includes(cluster, rsc, true) {
        return None;
    }
    let mut list = CloneLines::new(cluster, rsc, filter, show);
    for child in instances(cluster, rsc, filter) {
        list.add(child);
    }
    list.finish()
}

/// The instances that pass the filter.
pub(crate) fn instances(cluster: &Cluster, rsc: RscIdx, filter: &StatusFilter) -> Vec<RscIdx> {
    let is_clone_selected = filter.names_directly(&cluster[rsc]);
    let is_visible = |child: &RscIdx| {
        !filter.runs_only_on_hidden_nodes(cluster, *child)
            && filter.includes(cluster, *child, is_clone_selected)
    };
    cluster[rsc].children.iter().copied().filter(is_visible).collect()
}

/// Collects the lines of a clone's entry.
struct CloneLines<'a> {
    cluster: &'a Cluster,
    rsc: RscIdx,
    filter: &'a StatusFilter,
    show: ShowOptions,
    has_title: bool,
    lines: Vec<OutputItem>,
    promoted: Vec<NodeIdx>,
    started: Vec<NodeIdx>,
    /// The status text for each node on which the clone is stopped, or for each stopped instance.
    stopped: Option<BTreeMap<String, String>>,
}

impl<'a> CloneLines<'a> {
    fn new(cluster: &'a Cluster, rsc: RscIdx, filter: &'a StatusFilter, show: ShowOptions) -> Self {
        let (lines, promoted, started) = (Vec::new(), Vec::new(), Vec::new());
        Self {
            cluster,
            rsc,
            filter,
            show,
            has_title: false,
            lines,
            promoted,
            started,
            stopped: None,
        }
    }

    fn is(&self, flags: RscFlags) -> bool {
        self.cluster[self.rsc].is(flags)
    }

    fn add(&mut self, child: RscIdx) {
        if self.needs_own_line(child) || self.show.clone_detail {
            self.has_title = true;
            let all = self.filter.all_resources();
            self.lines.extend(resources::entry(self.cluster, child, &all, self.show));
        }
    }

    /// Whether an instance needs its own line. If not, it is added to one of the shared lists.
    fn needs_own_line(&mut self, child: RscIdx) -> bool {
        let cluster = self.cluster;
        let resource = &cluster[child];
        let is_partly_active = cluster.is_active(child, false);
        if self.is(RscFlags::UNIQUE) {
            return is_partly_active || !self.is(RscFlags::REMOVED);
        }
        if self.show.pending
            && resource.pending_task.as_ref().is_some_and(|task| task.as_str() != "probe")
        {
            return true;
        }
        if !is_partly_active {
            let lists_stopped = self.show.inactive && !self.show.clone_detail;
            if lists_stopped && !resource.is(RscFlags::REMOVED) {
                let stopped = self.stopped.get_or_insert_default();
                stopped.insert(resource.id.to_string(), "Stopped".to_string());
            }
            return false;
        }
        let is_unusual = cluster.any_has(child, RscFlags::REMOVED)
            || !cluster.all_have(child, RscFlags::MANAGED)
            || cluster.any_has(child, RscFlags::FAILED);
        if is_unusual || !cluster.is_active(child, true) {
            return true;
        }
        let Some(node) = cluster.location(child, LocationKind::Current) else { return true };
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

    fn finish(mut self) -> Option<OutputItem> {
        if !self.show.clone_detail {
            let promoted = std::mem::take(&mut self.promoted);
            let started = std::mem::take(&mut self.started);
            let role =
                if self.show.has_legacy_roles(self.cluster) { "Masters" } else { "Promoted" };
            let active = self.add_nodes(role, &promoted);
            let role = self.started_text();
            let active = active + self.add_nodes(role, &started);
            if self.show.inactive {
                self.add_stopped(active);
            }
        }
        self.has_title.then(|| OutputItem::list(self.title(), self.lines))
    }

    fn started_text(&self) -> &'static str {
        if !self.is(RscFlags::PROMOTABLE) {
            return "Started";
        }
        let is_target_role = self.configured_role() == Role::Unpromoted;
        match (self.show.has_legacy_roles(self.cluster), is_target_role) {
            (true, true) => "Slaves (target-role)",
            (true, false) => "Slaves",
            (false, true) => "Unpromoted (target-role)",
            (false, false) => "Unpromoted",
        }
    }

    /// The `target-role` of the clone, or else of its first instance.
    fn configured_role(&self) -> Role {
        let resource = &self.cluster[self.rsc];
        let of_instance = || {
            let first = resource.children.first()?;
            self.cluster[*first].meta("target-role")
        };
        Role::parse(resource.meta("target-role").or_else(of_instance))
    }

    /// Adds the line of the nodes that have this role, and returns how many it lists.
    fn add_nodes(&mut self, role: &str, nodes: &[NodeIdx]) -> usize {
        let mut names: Vec<&str> = nodes.iter().map(|node| &*self.cluster[*node].name).collect();
        names.sort_by(|left, right| NodeKey(left).cmp(&NodeKey(right)));
        names.retain(|name| self.filter.includes_node(name));
        if !names.is_empty() {
            self.has_title = true;
            self.lines.push(OutputItem::item(format!("{role}: [ {} ]", names.join(" "))));
        }
        names.len()
    }

    /// Adds the lines for inactive instances. For an anonymous clone they list the nodes that have
    /// no instance.
    fn add_stopped(&mut self, active: usize) {
        let resource = &self.cluster[self.rsc];
        let max = resource.as_clone().map_or(0, |clone| clone.max);
        let has_inactive = usize::try_from(max).unwrap_or(0) > active;
        if !self.is(RscFlags::UNIQUE) && has_inactive {
            let stopped = self.inactive_nodes();
            self.stopped = (!stopped.is_empty()).then_some(stopped);
        }
        let Some(stopped) = self.stopped.take() else {
            // A clone without instances still has its title.
            self.has_title |= active == 0;
            return;
        };
        self.has_title = true;
        let mut by_status: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (name, status) in stopped {
            by_status.entry(status).or_default().push(name);
        }
        for (status, mut names) in by_status {
            names.sort_by(|left, right| NodeKey(left).cmp(&NodeKey(right)));
            self.lines.push(OutputItem::item(format!("{status}: [ {} ]", names.join(" "))));
        }
    }

    fn inactive_nodes(&self) -> BTreeMap<String, String> {
        let resource = &self.cluster[self.rsc];
        let mut nodes = resource.allowed.nodes();
        if nodes.is_empty() {
            nodes = resource.known_on.iter().collect();
        }
        let running = &resource.running_on;
        nodes.retain(|node| {
            let name = &self.cluster[*node].name;
            !running.contains(node) && self.filter.includes_node(name)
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
        let child = resource.def.children.first().map_or("", |child| &child.id);
        let notes = in_parentheses(self.cluster, self.rsc, &notes, self.show);
        format!("Clone Set: {} [{child}]{notes}", resource.id)
    }
}
