//! Digests of parameters: whether what runs is what is configured.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::sync::Arc;

use ha_xml::Document;
use ha_xml::digest::v1_of_attributes;
use pcmk_types::{FeatureSet, Task};

use crate::attributes::{Attrs, put, value};
use crate::cluster::Cluster;
use crate::history::EntryId;
use crate::ids::{NodeIdx, RscIdx};
use crate::role::has_fence_params;
use crate::rules::Facts;

/// How parameters compare to those of a history entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// Nobody knows.
    Unknown,
    /// They are the same.
    Match,
    /// They are others.
    Mismatch,
    /// One of those that need a restart is another.
    Restart,
}

/// Digests of an operation's parameters.
#[derive(Debug, Clone)]
pub struct Digest {
    /// How they compare.
    pub verdict: Verdict,
    /// Of all parameters.
    pub all: Arc<str>,
    /// Of those that are not private.
    pub secure: Option<Arc<str>>,
    /// Of those that need a restart.
    pub restart: Option<Arc<str>>,
}

/// Parameters as they are digested: the first value of a name counts.
type Parameters = Attrs;

/// What has been digested, by resource: on all nodes its operations have the same
/// parameters, but where a rule says otherwise.
#[derive(Debug, Clone, Default)]
pub struct KnownDigests(BTreeMap<RscIdx, Vec<(Parameters, Arc<str>)>>);

impl KnownDigests {
    /// The most that are kept of a resource.
    const MOST: usize = 16;

    fn digest_of(&mut self, rsc: RscIdx, parameters: &Parameters) -> Arc<str> {
        let known = self.0.entry(rsc).or_default();
        if let Some((_, digest)) = known.iter().find(|(known, _)| known == parameters) {
            return Arc::clone(digest);
        }
        let digest: Arc<str> = digest_of(parameters).into();
        if known.len() < Self::MOST {
            known.push((parameters.clone(), Arc::clone(&digest)));
        }
        digest
    }
}

fn add(parameters: &mut Parameters, name: &str, value: &str) {
    if !parameters.contains_key(name) {
        put(parameters, name, value);
    }
}

fn add_all(parameters: &mut Parameters, attrs: &Attrs) {
    for (name, value) in attrs.iter().filter(|(name, _)| is_parameter_name(name)) {
        parameters.entry(Arc::clone(name)).or_insert_with(|| Arc::clone(value));
    }
}

/// Whether a parameter with this name can be passed to an agent [SCHED-13]. The transition
/// graph carries a parameter as an XML attribute, or as an element if its name starts with a
/// digit. The graph and the digests must omit the same names, or the resource restarts for ever.
pub fn is_parameter_name(name: &str) -> bool {
    // Ordinary names are recognized without building a document.
    let is_ordinary = name.len() <= 64
        && name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-'));
    is_ordinary || name.starts_with(|c: char| c.is_ascii_digit()) || Document::new(name).is_ok()
}

/// The name of a meta-attribute where parameters stand.
pub fn meta_name(name: &str) -> String {
    format!("CRM_meta_{}", name.replace('-', "_"))
}

/// Leaves out what says nothing about the agent's parameters.
fn filter<T: Borrow<str> + Ord>(parameters: &mut BTreeMap<T, T>) {
    let interval: Option<&str> = parameters.get("CRM_meta_interval").map(Borrow::borrow);
    let recurring = interval.is_some_and(|ms| ms != "0");
    let about_it = ["id", "crm_feature_set", "op-digest", "on_node", "on_node_uuid"];
    parameters.retain(|name, _| {
        let name: &str = (*name).borrow();
        let is_own = !name.starts_with("CRM_meta_")
            && !about_it.contains(&name)
            && name != "pcmk_external_ip";
        is_own || (recurring && name == "CRM_meta_timeout")
    });
}

fn digest_of(parameters: &Parameters) -> String {
    v1_of_attributes("parameters", parameters.iter().map(|(name, value)| (&**name, &**value)))
}

/// The digest of parameters given by name, as the executor would have taken it.
pub fn of_parameters<'a>(parameters: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let mut all = Parameters::new();
    for (name, value) in parameters {
        add(&mut all, name, value);
    }
    filter(&mut all);
    digest_of(&all)
}

/// The digest of exactly these parameters, as executors' clients take those of some.
pub fn of_exactly<'a>(parameters: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let mut all = Parameters::new();
    for (name, value) in parameters {
        add(&mut all, name, value);
    }
    digest_of(&all)
}

/// Leaves out of an operation's parameters what says nothing about the agent's.
pub fn filtered(mut parameters: BTreeMap<String, String>) -> BTreeMap<String, String> {
    filter(&mut parameters);
    parameters
}

/// Whether a parameter is one of the fencer's own.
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

impl Cluster {
    /// Digests of an operation's parameters on a node.
    pub fn calculate_digest(
        &mut self,
        rsc: RscIdx,
        task: &Task,
        interval_ms: u32,
        node: NodeIdx,
        entry: Option<EntryId>,
        secure: bool,
    ) -> Digest {
        let kin = self[rsc].kin;
        let (verdict, all) = self.digested(rsc, (task, interval_ms), node, &[]);
        let secure = secure.then(|| {
            let chosen = self.not_private(rsc, node, &all, entry, &[]);
            self.known_digests.digest_of(kin, &chosen)
        });
        let restart = entry.and_then(|entry| self.need_restart(entry, &all));
        let restart = restart.map(|chosen| self.known_digests.digest_of(kin, &chosen));
        let all = self.known_digests.digest_of(kin, &all);
        Digest { verdict, all, secure, restart }
    }

    /// The same with the parameters themselves, some of them given (`changed`): all, those
    /// that are not private, and those that need a restart where the entry knows them.
    pub fn digests_with(
        &mut self,
        rsc: RscIdx,
        operation: (&Task, u32),
        node: NodeIdx,
        entry: Option<EntryId>,
        changed: &[(String, String)],
    ) -> [Option<(Attrs, String)>; 3] {
        let (_, all) = self.digested(rsc, operation, node, changed);
        let secure = self.not_private(rsc, node, &all, entry, changed);
        let restart = entry.and_then(|entry| self.need_restart(entry, &all));
        let with_digest = |parameters: Parameters| {
            let digest = digest_of(&parameters);
            (parameters, digest)
        };
        [Some(all), Some(secure), restart].map(|chosen| chosen.map(with_digest))
    }

    /// The parameters that an operation's digest is taken of.
    fn digested(
        &mut self,
        rsc: RscIdx,
        (task, interval_ms): (&Task, u32),
        node: NodeIdx,
        changed: &[(String, String)],
    ) -> (Verdict, Parameters) {
        let params = self.params(rsc, Some(node));
        let mut all = Parameters::new();
        if let Some(name) = self.replica_address(rsc) {
            add(&mut all, "addr", &name);
        }
        changed.iter().for_each(|(name, value)| add(&mut all, name, value));
        add_all(&mut all, &params);
        let def = Arc::clone(&self[rsc].def);
        let config = def.op(task, interval_ms, true);
        let mut own = Attrs::new();
        if let Some(config) = config {
            let facts = Facts { node: Some(&self[node].attrs), ..self.facts() };
            config.params.fill(&mut own, &facts);
        }
        let verdict =
            if interval_ms == 0 && !own.is_empty() { Verdict::Restart } else { Verdict::Match };
        add_all(&mut all, &own);
        let meta = self.op_meta(rsc, Some(node), task, interval_ms, config);
        // Others would be left out again.
        for name in ["interval", "timeout"] {
            if let Some(value) = value(&meta, name) {
                add(&mut all, &meta_name(name), value);
            }
        }
        filter(&mut all);
        (verdict, all)
    }

    /// The parameters that are not private.
    fn not_private(
        &mut self,
        rsc: RscIdx,
        node: NodeIdx,
        all: &Parameters,
        entry: Option<EntryId>,
        changed: &[(String, String)],
    ) -> Parameters {
        let version = entry.and_then(|entry| self.histories[entry].feature_set());
        let version = version.or_else(|| self.document.root().attr("crm_feature_set"));
        let old = !FeatureSet::parse_or_zero(version).has_full_secure_digest();
        let private = match entry {
            None => Some(" passwd password user ".to_owned()),
            Some(entry) => self.histories[entry].secure_params().map(str::to_owned),
        };
        let mut chosen = Parameters::new();
        if old {
            changed.iter().for_each(|(name, value)| add(&mut chosen, name, value));
            add_all(&mut chosen, &self.params(rsc, Some(node)));
        } else {
            chosen = all.clone();
        }
        if let Some(private) = private {
            chosen.retain(|name, _| !private.contains(&format!(" {name} ")));
        }
        if old && self[rsc].def.class().is_some_and(has_fence_params) {
            chosen.retain(|name, _| !is_fence_param(name));
        }
        filter(&mut chosen);
        if old {
            chosen.remove("CRM_meta_timeout");
        }
        chosen
    }

    /// The parameters that need a restart, where the entry has a digest of them.
    fn need_restart(&self, entry: EntryId, all: &Parameters) -> Option<Parameters> {
        let entry = &self.histories[entry];
        entry.restart_digest()?;
        let mut chosen = all.clone();
        if let Some(names) = entry.force_restart() {
            chosen.retain(|name, _| names.contains(&format!(" {name} ")));
        }
        Some(chosen)
    }

    /// Compares the parameters of a history entry with those that are configured. What is
    /// found out is kept for the next who asks about the operation on that node.
    pub fn compare_digest(&mut self, rsc: RscIdx, entry: EntryId, node: NodeIdx) -> Digest {
        let (task, interval_ms) = {
            let entry = &self.histories[entry];
            (entry.task.clone().unwrap_or_default(), entry.interval_ms)
        };
        let operation = (rsc, task.clone(), interval_ms);
        let mut digest = match self[node].digests.get(&operation) {
            Some(kept) => kept.clone(),
            None => {
                let secure = self.sanitized;
                self.calculate_digest(rsc, &task, interval_ms, node, Some(entry), secure)
            }
        };
        let entry = &self.histories[entry];
        let restart_differs = match (entry.restart_digest(), &digest.restart) {
            (Some(was), Some(is)) => *was != **is,
            _ => entry.repeats_after_expiry(),
        };
        digest.verdict = if restart_differs {
            Verdict::Restart
        } else {
            match entry.digest() {
                None => Verdict::Unknown,
                Some(was) if *was == *digest.all => Verdict::Match,
                Some(_) if interval_ms == 0 && digest.verdict == Verdict::Restart => {
                    Verdict::Restart
                }
                Some(_) => Verdict::Mismatch,
            }
        };
        self[node].digests.insert(operation, digest.clone());
        digest
    }

    /// Compares the parameters of a fence device with those a node was unfenced with.
    pub fn compare_fencing_digest(&mut self, rsc: RscIdx, agent: &str, node: NodeIdx) -> Digest {
        let operation = (rsc, Task::StonithOn, 0);
        let mut digest = match self[node].digests.get(&operation) {
            Some(kept) => kept.clone(),
            None => {
                let digest = self.calculate_digest(rsc, &Task::StonithOn, 0, node, None, true);
                self[node].digests.insert(operation, digest.clone());
                digest
            }
        };
        let id = Arc::clone(&self[rsc].id);
        let listed = |digest: &str, list: &str| list.contains(&format!("{id}:{agent}:{digest}"));
        let name = Arc::clone(&self[node].name);
        let Some(all) = value(&self[node].attrs, "#digests-all") else {
            digest.verdict = Verdict::Unknown;
            return digest;
        };
        if listed(&digest.all, all) {
            digest.verdict = Verdict::Match;
            return digest;
        }
        let secure = digest.secure.clone().unwrap_or_default();
        if value(&self[node].attrs, "#digests-secure").is_some_and(|list| listed(&secure, list)) {
            digest.verdict = Verdict::Match;
            self.messages
                .push(format!("Only 'private' parameters to {id} for unfencing {name} changed"));
            return digest;
        }
        digest.verdict = Verdict::Mismatch;
        if self.sanitized {
            self.messages.push(format!(
                "Parameters to {id} for unfencing {name} changed, try '{id}:{agent}:{secure}'"
            ));
        }
        digest
    }
}
