//! Parameter digests, which show whether a resource's configuration has changed since an operation
//! was executed.

mod configured;

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::sync::Arc;

use ha_xml::digest::v1_of_attributes;
use ha_xml::{Document, Escaping};

use crate::attributes::{Attrs, set_attr};
use crate::ids::RscIdx;

/// The result of comparing the configured parameters with the digests of a history entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DigestComparison {
    /// There is no recorded digest to compare with.
    Unknown,
    Match,
    /// A parameter has changed, and a reload may be enough.
    Mismatch,
    /// A parameter has changed that requires a restart.
    Restart,
}

/// The digests of an operation's configured parameters.
#[derive(Debug, Clone)]
pub struct OpDigests {
    pub comparison: DigestComparison,
    /// The digest of all parameters (`op-digest`).
    pub all: Arc<str>,
    /// The digest without the private parameters (`op-secure-digest`).
    pub secure: Option<Arc<str>>,
    /// The digest of the parameters that cannot be reloaded (`op-restart-digest`).
    pub restart: Option<Arc<str>>,
}

/// The input of a digest. The first value that is added for a name wins.
type Parameters = Attrs;

/// A cache of digests by resource. Unless a rule applies, an operation has the same parameters on
/// every node.
#[derive(Debug, Clone, Default)]
pub struct DigestCache(BTreeMap<RscIdx, Vec<(Parameters, Arc<str>)>>);

impl DigestCache {
    /// The maximum number of digests that are cached for one resource.
    const MAX_PER_RESOURCE: usize = 16;

    fn digest_of(&mut self, rsc: RscIdx, parameters: &Parameters) -> Arc<str> {
        let cached = self.0.entry(rsc).or_default();
        if let Some((_, digest)) = cached.iter().find(|(cached, _)| cached == parameters) {
            return Arc::clone(digest);
        }
        let digest: Arc<str> = digest_of(parameters).into();
        if cached.len() < Self::MAX_PER_RESOURCE {
            cached.push((parameters.clone(), Arc::clone(&digest)));
        }
        digest
    }
}

fn add(parameters: &mut Parameters, name: &str, value: &str) {
    if !parameters.contains_key(name) {
        set_attr(parameters, name, value);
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

/// The name under which a meta-attribute is passed to an agent, such as `CRM_meta_on_fail`.
pub fn meta_name(name: &str) -> String {
    format!("CRM_meta_{}", name.replace('-', "_"))
}

/// Removes what does not affect the agent: bookkeeping attributes, and all meta-attributes but the
/// timeout of a recurring operation.
fn filter<T: Borrow<str> + Ord>(parameters: &mut BTreeMap<T, T>) {
    let interval: Option<&str> = parameters.get("CRM_meta_interval").map(Borrow::borrow);
    let recurring = interval.is_some_and(|ms| ms != "0");
    let bookkeeping = ["id", "crm_feature_set", "op-digest", "on_node", "on_node_uuid"];
    parameters.retain(|name, _| {
        let name: &str = (*name).borrow();
        let is_own = !name.starts_with("CRM_meta_")
            && !bookkeeping.contains(&name)
            && name != "pcmk_external_ip";
        is_own || (recurring && name == "CRM_meta_timeout")
    });
}

fn digest_of(parameters: &Parameters) -> String {
    escaped_digest_of(parameters, Escaping::Current)
}

fn escaped_digest_of(parameters: &Parameters, escaping: Escaping) -> String {
    let pairs = parameters.iter().map(|(name, value)| (&**name, &**value));
    v1_of_attributes("parameters", pairs, escaping)
}

/// The `op-digest` of an operation with these parameters, after [`filter_parameters`].
pub fn operation_digest<'a>(parameters: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    escaped_operation_digest(parameters, Escaping::Current)
}

/// [`operation_digest`] as the releases with this escaping calculate it.
pub fn escaped_operation_digest<'a>(
    parameters: impl Iterator<Item = (&'a str, &'a str)>,
    escaping: Escaping,
) -> String {
    let mut all = collect(parameters);
    filter(&mut all);
    escaped_digest_of(&all, escaping)
}

/// The digest of exactly these parameters, for `op-restart-digest` and `op-secure-digest`.
pub fn unfiltered_digest<'a>(parameters: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    escaped_unfiltered_digest(parameters, Escaping::Current)
}

/// [`unfiltered_digest`] as the releases with this escaping calculate it.
pub fn escaped_unfiltered_digest<'a>(
    parameters: impl Iterator<Item = (&'a str, &'a str)>,
    escaping: Escaping,
) -> String {
    escaped_digest_of(&collect(parameters), escaping)
}

fn collect<'a>(parameters: impl Iterator<Item = (&'a str, &'a str)>) -> Parameters {
    let mut all = Parameters::new();
    for (name, value) in parameters {
        add(&mut all, name, value);
    }
    all
}

/// Removes the parameters that digests ignore.
pub fn filter_parameters(mut parameters: BTreeMap<String, String>) -> BTreeMap<String, String> {
    filter(&mut parameters);
    parameters
}
