//! Names the parameters whose change restarts or reloads a resource, but never their values.
//!
//! The history has only digests of the old parameters. A name is given only if a digest proves it.

use std::collections::BTreeSet;

use ha_xml::Document;
use pcmk_types::Task;
use sched_model::attributes::Attrs;
use sched_model::digest::{DigestComparison, operation_digest};
use sched_model::history::HistoryEntry;
use sched_model::{Cluster, NodeIdx, RscIdx, UnpackOptions};
use scheduler::join_with_and;

use crate::diagnosis::Diagnosis;

const CANDIDATES_MAX: usize = 8;

/// The present parameters of an active resource, and the operation that was given other ones.
struct Mismatch<'a> {
    node: NodeIdx,
    entry: &'a HistoryEntry,
    parameters: Attrs,
}

impl Diagnosis {
    /// Compares the resources whose parameters have changed with `earlier` CIBs. It reads only as
    /// many of them as it needs to find the parameters with which those resources were started.
    pub fn find_changed_parameters(
        &mut self,
        mut earlier: impl Iterator<Item = (Document, UnpackOptions)>,
    ) {
        let digests = self.plan.nodes.iter().flat_map(|node| &node.digests);
        let differing = digests.filter(|(_, digest)| digest.comparison != DigestComparison::Match);
        let mut open: BTreeSet<RscIdx> = differing.map(|((rsc, ..), _)| *rsc).collect();
        open.retain(|rsc| self.mismatch(*rsc).is_some());
        while !open.is_empty()
            && let Some((cib, options)) = earlier.next()
        {
            let Ok(past) = Cluster::unpack_with_options(&cib, options) else { continue };
            let found: Vec<_> = open
                .iter()
                .filter_map(|rsc| Some((*rsc, self.differences(*rsc, &past)?)))
                .collect();
            self.changed_parameters.extend(found);
            open.retain(|rsc| !self.changed_parameters.contains_key(rsc));
        }
    }

    /// The text of the cause for a resource whose configuration has changed.
    pub(crate) fn parameter_change(&self, rsc: RscIdx) -> String {
        match self.changed_parameters.get(&rsc).map(Vec::as_slice) {
            Some([name]) => format!("its parameter {name} changed"),
            Some(names) => format!("its parameters {} changed", join_with_and(names)),
            None => self.mismatch(rsc).and_then(|it| it.deduce()).unwrap_or_else(|| {
                "its configuration changed, but which parameter is unknown".to_owned()
            }),
        }
    }

    fn differences(&self, rsc: RscIdx, past: &Cluster) -> Option<Vec<String>> {
        let Mismatch { node, entry, parameters: new } = self.mismatch(rsc)?;
        let former = *past.first_instances.get(&self.plan[rsc].def.id)?;
        let old = past.evaluate_params(former, past.node_named(&self.plan[node].name));
        let names: BTreeSet<_> =
            old.keys().chain(new.keys()).filter(|it| old.get(*it) != new.get(*it)).collect();
        (entry.digest()? == digest(&old, |_| true))
            .then(|| names.iter().map(ToString::to_string).collect())
    }

    fn mismatch(&self, rsc: RscIdx) -> Option<Mismatch<'_>> {
        let (plan, resource) = (&self.plan, &self.plan[rsc]);
        let node = *resource.running_on.first()?;
        let parameters = plan.evaluate_params(rsc, Some(node));
        let id = resource.history_name.as_ref().unwrap_or(&resource.id);
        let state =
            plan.histories.states.iter().find(|it| it.name.as_ref() == Some(&plan[node].name))?;
        let history = state.resources.iter().find(|it| it.id.as_ref() == Some(id))?;
        let entries = history.entries().map(|id| &plan.histories[id]);
        let entry = entries.filter(|it| it.interval_ms == 0).max_by_key(|it| it.call_id)?;
        // If the scheduler's digest differs from this one, the operation has further parameters.
        let present = digest(&parameters, |_| true);
        let task: Task = entry.task.clone()?;
        let is_complete = *plan[node].digests.get(&(rsc, task, 0))?.all == present;
        (is_complete && entry.digest()? != present).then_some(Mismatch { node, entry, parameters })
    }
}

impl Mismatch<'_> {
    /// What the digests alone show.
    fn deduce(&self) -> Option<String> {
        let Self { entry, parameters, .. } = self;
        let recorded = entry.digest()?;
        if let Some(name) =
            parameters.keys().find(|name| digest(parameters, |it| it != &***name) == recorded)
        {
            return Some(format!("its parameter {name} was added"));
        }
        let [private, fixed] = [entry.secure_params(), entry.force_restart()]
            .map(|list| Vec::from_iter(list.unwrap_or_default().split_whitespace()));
        let candidates =
            if entry.secure_digest() == Some(&digest(parameters, |it| !private.contains(&it))) {
                private
            } else if entry.restart_digest()? != digest(parameters, |it| fixed.contains(&it)) {
                fixed
            } else {
                return None;
            };
        match candidates.len() {
            1 => Some(format!("its parameter {} changed", candidates[0])),
            2..=CANDIDATES_MAX => Some(format!(
                "one of its parameters {} changed, but which is unknown",
                candidates.join(", ")
            )),
            _ => None,
        }
    }
}

fn digest(parameters: &Attrs, includes: impl Fn(&str) -> bool) -> String {
    let pairs = parameters.iter().map(|(name, value)| (&**name, &**value));
    operation_digest(pairs.filter(|(name, _)| includes(name)))
}
