//! How options differ in the feature sets after Pacemaker 2.1.9.

use std::fmt;

use super::{OptionSpec, Usage, cluster};
use crate::FeatureSet;

/// The options that Pacemaker 3.0.2 renamed, with their new names.
const RENAMED: [(OptionSpec, &str); 8] = [
    (cluster::FENCE_REACTION, "fencing-reaction"),
    (cluster::STONITH_ACTION, "fencing-action"),
    (cluster::STONITH_ENABLED, "fencing-enabled"),
    (cluster::STONITH_MAX_ATTEMPTS, "fencing-max-attempts"),
    (cluster::STONITH_TIMEOUT, "fencing-timeout"),
    (cluster::STONITH_WATCHDOG_TIMEOUT, "fencing-watchdog-timeout"),
    (cluster::STOP_ORPHAN_ACTIONS, "cancel-removed-actions"),
    (cluster::STOP_ORPHAN_RESOURCES, "stop-removed-resources"),
];

/// The options that Pacemaker 3.0.2 deprecated.
const DEPRECATED: [OptionSpec; 4] = [
    cluster::CLUSTER_IPC_LIMIT,
    cluster::ENABLE_STARTUP_PROBES,
    cluster::STOP_ORPHAN_ACTIONS,
    cluster::STOP_ORPHAN_RESOURCES,
];

impl OptionSpec {
    /// The option as a cluster with this feature set has it, or `None` if it does not exist there.
    pub fn at(&self, feature_set: FeatureSet) -> Option<Self> {
        let is = |other: &Self| self.name == other.name;
        let mut option = *self;
        if is(&cluster::FENCE_REMOTE_WITHOUT_QUORUM) && !feature_set.protects_inquorate_remotes() {
            option.default = Some("true");
            return feature_set.has_inquorate_remote_option().then_some(option);
        }
        if feature_set.has_schema_4_0() {
            // The upgrade to schema 4.0 replaces the `crmd-*` names.
            option.former_name = None;
            if is(&cluster::REMOVE_AFTER_STOP) {
                return None;
            } else if is(&cluster::STONITH_ACTION) {
                option.choices = &["reboot", "off"];
            }
        }
        if feature_set.has_pacemaker_3_defaults() {
            if is(&cluster::CONCURRENT_FENCING) {
                (option.default, option.usage) = (Some("true"), Usage::Deprecated);
            } else if self.name == "pcmk_host_argument" {
                option.default = None;
            }
        }
        if feature_set.has_fencing_names() {
            if let Some((old, new)) = RENAMED.iter().find(|(old, _)| is(old)) {
                (option.name, option.former_name) = (new, Some(old.name));
            }
            if is(&cluster::CLUSTER_IPC_LIMIT) {
                option.default = None;
            }
            if DEPRECATED.iter().any(is) {
                option.usage = Usage::Deprecated;
            }
        }
        Some(option)
    }

    /// What a list of options shows for this one: its current form, and then its old name if
    /// Pacemaker 3.0.2 renamed it. pcs refuses an option that is not listed.
    pub fn listed_at(&self, feature_set: FeatureSet) -> impl Iterator<Item = Self> + use<> {
        let current = self.at(feature_set);
        let alias = current.filter(|it| it.name != self.name).map(|it| Self {
            name: self.name,
            former_name: None,
            replacement: Some(it.name),
            ..it
        });
        current.into_iter().chain(alias)
    }
}

/// A cluster option that is set, but needs a higher feature set than the cluster has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IgnoredOption {
    name: &'static str,
    old_name: Option<&'static str>,
    needed: FeatureSet,
    actual: FeatureSet,
}

impl fmt::Display for IgnoredOption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, old_name, needed, actual } = self;
        write!(
            f,
            "Ignoring cluster option '{name}' because it needs feature set {needed} and the \
             cluster has {actual}: "
        )?;
        if let Some(old_name) = old_name {
            write!(f, "set '{old_name}' instead, or ")?;
        }
        write!(f, "run crmadmin --raise-feature-set={needed}")
    }
}

/// Resolves the newer names among the configured cluster options, which `get` looks up.
///
/// Returns the values that the caller must store under the names of [`cluster::ALL`], over any
/// that are there, and the options that have no effect at this feature set.
pub fn resolve_names<V>(
    feature_set: FeatureSet,
    get: impl Fn(&str) -> Option<V>,
) -> (Vec<(&'static str, V)>, Vec<IgnoredOption>) {
    let ignore =
        |name, old_name, needed| IgnoredOption { name, old_name, needed, actual: feature_set };
    let (mut values, mut ignored) = (Vec::new(), Vec::new());
    for (old, new) in &RENAMED {
        match get(new) {
            Some(value) if feature_set.has_fencing_names() => values.push((old.name, value)),
            Some(_) => ignored.push(ignore(*new, Some(old.name), FeatureSet::new(3, 20, 5))),
            None => {}
        }
    }
    let remote = cluster::FENCE_REMOTE_WITHOUT_QUORUM;
    if get(remote.name).is_some() && remote.at(feature_set).is_none() {
        ignored.push(ignore(remote.name, None, FeatureSet::DEFAULT));
    }
    (values, ignored)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_name_applies_only_from_its_feature_set() {
        let get = |name: &str| (name == "fencing-enabled").then_some("false");
        let (values, ignored) = resolve_names(FeatureSet::HIGHEST, get);
        assert_eq!((values, ignored), (vec![("stonith-enabled", "false")], Vec::new()));
        let (values, ignored) = resolve_names(FeatureSet::PACEMAKER_3, get);
        assert_eq!(values, []);
        assert_eq!(
            ignored[0].to_string(),
            "Ignoring cluster option 'fencing-enabled' because it needs feature set 3.20.5 and the \
             cluster has 3.20.0: set 'stonith-enabled' instead, or run crmadmin \
             --raise-feature-set=3.20.5"
        );
    }

    #[test]
    fn options_are_unchanged_up_to_pacemaker_2() {
        let changed = cluster::ALL.iter().filter(|it| it.at(FeatureSet::DEFAULT) != Some(**it));
        let names: Vec<_> = changed.map(OptionSpec::name).collect();
        assert_eq!(names, ["fence-remote-without-quorum"]);
    }
}
