//! Calculates the digests of a resource's configured parameters, and compares them with the
//! recorded ones.

use std::sync::Arc;

use ha_xml::Escaping;
use pcmk_types::{FeatureSet, Task};

use super::{
    DigestComparison, OpDigests, Parameters, add, digest_of, escaped_digest_of, filter,
    is_parameter_name, meta_name,
};
use crate::attributes::{Attrs, get_attr};
use crate::cluster::Cluster;
use crate::history::EntryId;
use crate::ids::{NodeIdx, RscIdx};
use crate::role::has_fence_params;
use crate::rules::RuleContext;

impl Cluster {
    /// Calculates the digests of an operation's configured parameters on a node. The secure digest
    /// is included only if `secure` is true.
    pub fn calculate_digest(
        &mut self,
        rsc: RscIdx,
        task: &Task,
        interval_ms: u32,
        node: NodeIdx,
        entry: Option<EntryId>,
        secure: bool,
    ) -> OpDigests {
        let first_instance = self[rsc].first_instance;
        let (comparison, all) = self.all_parameters(rsc, (task, interval_ms), node, &[]);
        let secure = secure.then(|| {
            let selected = self.secure_parameters(rsc, node, &all, entry, &[]);
            self.digest_cache.digest_of(first_instance, &selected)
        });
        let restart = entry.and_then(|entry| self.restart_parameters(entry, &all));
        let restart = restart.map(|selected| self.digest_as_recorded(rsc, entry, &selected));
        let all = self.digest_as_recorded(rsc, entry, &all);
        OpDigests { comparison, all, secure, restart }
    }

    /// The digest of these parameters, in the escaping with which the entry has recorded them.
    ///
    /// Older releases escape characters such as the apostrophe differently. An entry states the
    /// DC's feature set and not its node's, so each escaping of that time or later is tried.
    fn digest_as_recorded(
        &mut self,
        rsc: RscIdx,
        entry: Option<EntryId>,
        parameters: &Parameters,
    ) -> Arc<str> {
        let current = self.digest_cache.digest_of(self[rsc].first_instance, parameters);
        let Some(entry) = entry.map(|entry| &self.histories[entry]) else { return current };
        let is_recorded =
            |digest: &str| [entry.digest(), entry.restart_digest()].contains(&Some(digest));
        if is_recorded(&current)
            || FeatureSet::parse_or_zero(entry.feature_set()).has_current_escaping()
        {
            return current;
        }
        [Escaping::Legacy, Escaping::Octal]
            .into_iter()
            .map(|escaping| escaped_digest_of(parameters, escaping))
            .find(|digest| is_recorded(digest))
            .map_or(current, Arc::from)
    }

    /// Returns each digest together with its parameters, after applying `overrides`. The order is:
    /// all parameters, the non-private ones, and those that require a restart. The last needs an
    /// entry with a restart digest.
    pub fn digests_with_overrides(
        &mut self,
        rsc: RscIdx,
        operation: (&Task, u32),
        node: NodeIdx,
        entry: Option<EntryId>,
        overrides: &[(String, String)],
    ) -> [Option<(Attrs, String)>; 3] {
        let (_, all) = self.all_parameters(rsc, operation, node, overrides);
        let secure = self.secure_parameters(rsc, node, &all, entry, overrides);
        let restart = entry.and_then(|entry| self.restart_parameters(entry, &all));
        let with_digest = |parameters: Parameters| {
            let digest = digest_of(&parameters);
            (parameters, digest)
        };
        [Some(all), Some(secure), restart].map(|selected| selected.map(with_digest))
    }

    /// The parameters that are configured in an operation itself, such as `trace_ra`.
    pub fn own_parameters(
        &self,
        rsc: RscIdx,
        (task, interval_ms): (&Task, u32),
        node: NodeIdx,
    ) -> Attrs {
        let mut own = Attrs::new();
        if let Some(config) = self[rsc].def.op(task, interval_ms, true) {
            let context = RuleContext { node: Some(&self[node].attrs), ..self.rule_context() };
            config.params.fill(&mut own, &context);
        }
        own
    }

    /// The input of an operation's `op-digest`, and the initial value of the comparison. That value
    /// is `Restart` if a non-recurring operation has parameters of its own, because a reload cannot
    /// apply those.
    fn all_parameters(
        &mut self,
        rsc: RscIdx,
        (task, interval_ms): (&Task, u32),
        node: NodeIdx,
        overrides: &[(String, String)],
    ) -> (DigestComparison, Parameters) {
        let params = self.params(rsc, Some(node));
        let mut all = Parameters::new();
        if let Some(name) = self.replica_address(rsc) {
            add(&mut all, "addr", &name);
        }
        overrides.iter().for_each(|(name, value)| add(&mut all, name, value));
        add_all(&mut all, &params);
        let def = Arc::clone(&self[rsc].def);
        let config = def.op(task, interval_ms, true);
        let own = self.own_parameters(rsc, (task, interval_ms), node);
        let comparison = if interval_ms == 0 && !own.is_empty() {
            DigestComparison::Restart
        } else {
            DigestComparison::Match
        };
        add_all(&mut all, &own);
        let meta = self.op_meta(rsc, Some(node), task, interval_ms, config);
        // `filter` would remove all other meta-attributes.
        for name in ["interval", "timeout"] {
            if let Some(value) = get_attr(&meta, name) {
                add(&mut all, &meta_name(name), value);
            }
        }
        filter(&mut all);
        (comparison, all)
    }

    /// The input of the secure digest. Older feature sets calculated it from the resource's
    /// parameters only, without the fencer's own and without the timeout.
    fn secure_parameters(
        &mut self,
        rsc: RscIdx,
        node: NodeIdx,
        all: &Parameters,
        entry: Option<EntryId>,
        overrides: &[(String, String)],
    ) -> Parameters {
        let version = entry.and_then(|entry| self.histories[entry].feature_set());
        let version = version.or_else(|| self.document.root().attr("crm_feature_set"));
        let is_legacy = !FeatureSet::parse_or_zero(version).has_full_secure_digest();
        let private = match entry {
            None => Some(" passwd password user ".to_owned()),
            Some(entry) => self.histories[entry].secure_params().map(str::to_owned),
        };
        let mut selected = Parameters::new();
        if is_legacy {
            overrides.iter().for_each(|(name, value)| add(&mut selected, name, value));
            add_all(&mut selected, &self.params(rsc, Some(node)));
        } else {
            selected = all.clone();
        }
        if let Some(private) = private {
            selected.retain(|name, _| !private.contains(&format!(" {name} ")));
        }
        if is_legacy && self[rsc].def.class().is_some_and(has_fence_params) {
            selected.retain(|name, _| !is_fence_param(name));
        }
        filter(&mut selected);
        if is_legacy {
            selected.remove("CRM_meta_timeout");
        }
        selected
    }

    /// The input of the restart digest, or `None` if the entry has no such digest.
    fn restart_parameters(&self, entry: EntryId, all: &Parameters) -> Option<Parameters> {
        let entry = &self.histories[entry];
        entry.restart_digest()?;
        let mut selected = all.clone();
        if let Some(names) = entry.force_restart() {
            selected.retain(|name, _| names.contains(&format!(" {name} ")));
        }
        Some(selected)
    }

    /// Compares a history entry's digests with the configured parameters. The calculated digests
    /// are cached for that operation on that node.
    pub fn compare_digest(&mut self, rsc: RscIdx, entry: EntryId, node: NodeIdx) -> OpDigests {
        let (task, interval_ms) = {
            let entry = &self.histories[entry];
            (entry.task.clone().unwrap_or_default(), entry.interval_ms)
        };
        let operation = (rsc, task.clone(), interval_ms);
        let mut digest = match self[node].digests.get(&operation) {
            Some(cached) => cached.clone(),
            None => {
                let secure = self.sanitized;
                self.calculate_digest(rsc, &task, interval_ms, node, Some(entry), secure)
            }
        };
        let entry = &self.histories[entry];
        let restart_differs = match (entry.restart_digest(), &digest.restart) {
            (Some(recorded), Some(current)) => *recorded != **current,
            _ => entry.repeats_after_expiry(),
        };
        digest.comparison = if restart_differs {
            DigestComparison::Restart
        } else {
            match entry.digest() {
                None => DigestComparison::Unknown,
                Some(recorded) if *recorded == *digest.all => DigestComparison::Match,
                Some(_) if interval_ms == 0 && digest.comparison == DigestComparison::Restart => {
                    DigestComparison::Restart
                }
                Some(_) => DigestComparison::Mismatch,
            }
        };
        self[node].digests.insert(operation, digest.clone());
        digest
    }

    /// Compares a fence device's parameters with those that were used to unfence a node.
    pub fn compare_fencing_digest(&mut self, rsc: RscIdx, agent: &str, node: NodeIdx) -> OpDigests {
        let operation = (rsc, Task::StonithOn, 0);
        let mut digest = match self[node].digests.get(&operation) {
            Some(cached) => cached.clone(),
            None => {
                let digest = self.calculate_digest(rsc, &Task::StonithOn, 0, node, None, true);
                self[node].digests.insert(operation, digest.clone());
                digest
            }
        };
        let id = Arc::clone(&self[rsc].id);
        let listed = |digest: &str, list: &str| list.contains(&format!("{id}:{agent}:{digest}"));
        let name = Arc::clone(&self[node].name);
        let Some(all) = get_attr(&self[node].attrs, "#digests-all") else {
            digest.comparison = DigestComparison::Unknown;
            return digest;
        };
        if listed(&digest.all, all) {
            digest.comparison = DigestComparison::Match;
            return digest;
        }
        let secure = digest.secure.clone().unwrap_or_default();
        if get_attr(&self[node].attrs, "#digests-secure").is_some_and(|list| listed(&secure, list))
        {
            digest.comparison = DigestComparison::Match;
            self.messages
                .push(format!("Only 'private' parameters to {id} for unfencing {name} changed"));
            return digest;
        }
        digest.comparison = DigestComparison::Mismatch;
        if self.sanitized {
            self.messages.push(format!(
                "Parameters to {id} for unfencing {name} changed, try '{id}:{agent}:{secure}'"
            ));
        }
        digest
    }
}

fn add_all(parameters: &mut Parameters, attrs: &Attrs) {
    for (name, value) in attrs.iter().filter(|(name, _)| is_parameter_name(name)) {
        parameters.entry(Arc::clone(name)).or_insert_with(|| Arc::clone(value));
    }
}

/// Whether the fencer interprets a parameter itself, instead of passing it to the agent.
fn is_fence_param(name: &str) -> bool {
    const OWN: [&str; 8] = [
        "pcmk_action_limit",
        "pcmk_delay_base",
        "pcmk_delay_max",
        "pcmk_host_argument",
        "pcmk_host_check",
        "pcmk_host_list",
        "pcmk_host_map",
        "stonith-timeout",
    ];
    if name == "provides" || OWN.contains(&name) {
        return true;
    }
    let Some(rest) = name.strip_prefix("pcmk_") else { return false };
    rest.find('_').is_some_and(|at| ["_action", "_timeout", "_retries"].contains(&&rest[at..]))
}
