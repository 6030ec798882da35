//! The cluster options that the controller uses.

mod reader;

use std::collections::BTreeMap;
use std::time::Duration;

use agents::alerts::Alert;
use cib::CallOptions;
use ha_xml::{Document, NodeRef};
use pcmk_types::FeatureSet;
use pcmk_types::options::{cluster as spec, resolve_names};
use pcmk_types::time::{LocalClock, Time};
use rules::{AttributeSets, Findings, RuleInput};
use sansio::Now;
use sansio::edge::Level;

use self::reader::OptionReader;
use crate::links::cib::{CibLink, CibReply, CibRequest, EACCES, Purpose};
use crate::nodes::Nodes;
use crate::runtime::{Runtime, Timer};
use crate::xml::{add, element};

/// The property set that takes precedence, and to which new options are added.
const BOOTSTRAP: &str = "cib-bootstrap-options";
/// The options that a new DC writes.
const DC_OPTIONS: [&str; 4] =
    ["have-watchdog", "dc-version", "cluster-infrastructure", "cluster-name"];
const SCHEMA_VALIDATION: i32 = -203;

/// The effective values. Other parts only get a shared reference.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Options {
    pub(crate) dc_deadtime: Duration,
    pub(crate) recheck_interval: Duration,
    pub(crate) election_timeout: Duration,
    pub(crate) shutdown_escalation: Duration,
    pub(crate) integration_timeout: Duration,
    pub(crate) finalization_timeout: Duration,
    pub(crate) transition_delay: Duration,
    pub(crate) node_pending_timeout: Duration,
    pub(crate) shutdown_lock: bool,
    pub(crate) start_failure_is_fatal: bool,
    pub(crate) fencing_max_attempts: u32,
    /// `fence-reaction` is `panic`.
    pub(crate) panics_when_fenced: bool,
    /// `no-quorum-policy` is `suicide` or `fence`. It takes effect only where sbd runs.
    pub(crate) panics_without_quorum: bool,
    /// `no-quorum-policy` is `freeze`.
    pub(crate) freezes: bool,
    /// `no-quorum-policy` is `ignore`.
    pub(crate) ignores_quorum: bool,
    /// `stonith-enabled`
    pub(crate) has_fencing: bool,
    /// `startup-fencing`
    pub(crate) fences_unseen: bool,
    /// `load-threshold` as a fraction. With 0, the system load is ignored.
    pub(crate) load_threshold: f64,
    pub(crate) node_action_limit: u32,
    /// `dc-version` is that of a Systole up to release 549456fe.
    pub(crate) has_early_systole_dc: bool,
    /// `stonith-watchdog-timeout`, as it was written.
    pub(crate) watchdog_timeout: Option<String>,
    /// A warning for each invalid value of an option or an alert.
    invalid: Vec<String>,
    /// The [`DC_OPTIONS`] that are set.
    dc_values: BTreeMap<String, String>,
    /// For each option, the IDs of its set and of its `nvpair`.
    nvpair_ids: BTreeMap<String, (String, String)>,
    /// The feature set with which the options were read.
    feature_set: FeatureSet,
}

impl Default for Options {
    fn default() -> Self {
        Self::of(&BTreeMap::new(), BTreeMap::new())
    }
}

impl Options {
    fn of(
        values: &BTreeMap<String, String>,
        nvpair_ids: BTreeMap<String, (String, String)>,
    ) -> Self {
        let mut read = OptionReader::new(values);
        let dc_values = values.iter().filter(|(name, _)| DC_OPTIONS.contains(&name.as_str()));
        let quorum_policy = read.choice(&spec::NO_QUORUM_POLICY);
        Self {
            dc_deadtime: read.timeout(&spec::DC_DEADTIME),
            recheck_interval: read.duration(&spec::CLUSTER_RECHECK_INTERVAL),
            election_timeout: read.timeout(&spec::ELECTION_TIMEOUT),
            shutdown_escalation: read.timeout(&spec::SHUTDOWN_ESCALATION),
            integration_timeout: read.timeout(&spec::JOIN_INTEGRATION_TIMEOUT),
            finalization_timeout: read.timeout(&spec::JOIN_FINALIZATION_TIMEOUT),
            transition_delay: read.duration(&spec::TRANSITION_DELAY),
            node_pending_timeout: read.duration(&spec::NODE_PENDING_TIMEOUT),
            shutdown_lock: read.boolean(&spec::SHUTDOWN_LOCK),
            start_failure_is_fatal: read.boolean(&spec::START_FAILURE_IS_FATAL),
            fencing_max_attempts: read.positive(&spec::STONITH_MAX_ATTEMPTS),
            panics_when_fenced: read.choice(&spec::FENCE_REACTION) == "panic",
            panics_without_quorum: matches!(quorum_policy, "suicide" | "fence"),
            freezes: quorum_policy == "freeze",
            ignores_quorum: quorum_policy == "ignore",
            has_fencing: read.boolean(&spec::STONITH_ENABLED),
            fences_unseen: read.boolean(&spec::STARTUP_FENCING),
            load_threshold: read.fraction(&spec::LOAD_THRESHOLD),
            node_action_limit: read.limit(&spec::NODE_ACTION_LIMIT),
            has_early_systole_dc: values.get("dc-version").is_some_and(|it| it == "2.1.9-0.1.0"),
            watchdog_timeout: read.watchdog_timeout(),
            invalid: read.into_warnings(),
            dc_values: dc_values.map(|(name, value)| (name.clone(), value.clone())).collect(),
            nvpair_ids,
            feature_set: FeatureSet::DEFAULT,
        }
    }

    /// Reads `crm_config`.
    pub(crate) fn read(section: NodeRef<'_>, now: Now, feature_set: FeatureSet) -> Self {
        let rule_input = RuleInput { feature_set, ..RuleInput::at(local_time(now)) };
        let mut values: BTreeMap<String, String> = BTreeMap::new();
        let sets = AttributeSets::new("cluster_property_set").first(BOOTSTRAP);
        sets.unpack(section, &rule_input, &mut Findings::default(), &mut values);
        let (renamed, ignored) = resolve_names(feature_set, |name| values.get(name).cloned());
        values.extend(renamed.into_iter().map(|(name, value)| (name.to_owned(), value)));
        let mut nvpair_ids = BTreeMap::new();
        for set in section.elements().filter(|set| set.is("cluster_property_set")) {
            for pair in set.elements().filter(|pair| pair.is("nvpair")) {
                if let (Some(name), Some(id), Some(set_id)) =
                    (pair.attr("name"), pair.xml_id(), set.xml_id())
                {
                    // If an option is set twice, update the one that takes precedence.
                    let ids = (set_id.to_owned(), id.to_owned());
                    if set_id == BOOTSTRAP || !nvpair_ids.contains_key(name) {
                        nvpair_ids.insert(name.to_owned(), ids);
                    }
                }
            }
        }
        let mut options = Self { feature_set, ..Self::of(&values, nvpair_ids) };
        options.invalid.extend(ignored.iter().map(ToString::to_string));
        options
    }
}

fn local_time(now: Now) -> Time {
    Time::at(LocalClock {
        epoch_s: now.wall.0.div_euclid(1_000_000_000),
        utc_offset_s: now.utc_offset_s,
    })
}

impl Options {
    /// Queries the options and alerts, after a change or because rules may apply differently.
    pub(crate) fn query(rt: &mut Runtime, cib: &mut CibLink) {
        let request = CibRequest::query("//crm_config | //alerts").with(CallOptions::XPATH);
        cib.send(rt, request, Purpose::Options);
    }

    /// Queries the options again if they can mean something else at a new feature set.
    pub(crate) fn follow(&mut self, rt: &mut Runtime, cib: &mut CibLink, feature_set: FeatureSet) {
        let before = std::mem::replace(&mut self.feature_set, feature_set);
        if before != feature_set && before.max(feature_set).has_schema_4_0() {
            Self::query(rt, cib);
        }
    }

    /// Takes the values from the reply to [`Options::query`], and returns the alerts. If the
    /// query failed, the controller exits.
    pub(crate) fn reload(
        &mut self,
        rt: &mut Runtime,
        reply: &CibReply,
        feature_set: FeatureSet,
    ) -> Option<Vec<Alert>> {
        let find = |name: &str| {
            let root = reply.output()?;
            if root.is(name) { Some(root) } else { root.child(name) }
        };
        let Some(section) = find("crm_config").filter(|_| reply.is_ok()) else {
            if matches!(reply.rc, EACCES | SCHEMA_VALIDATION) {
                rt.stay_down();
            }
            let error = reply.error();
            let text = format!("Could not read the cluster options from the local CIB: {error}");
            rt.fail(Level::Error, text);
            return None;
        };
        let mut options = Self::read(section, rt.now(), feature_set);
        let rule_input = RuleInput { feature_set, ..RuleInput::at(local_time(rt.now())) };
        let mut findings = Findings::default();
        let alerts =
            find("alerts").map(|list| agents::alerts::unpack(list, &rule_input, &mut findings));
        let now_s = rt.epoch_s();
        match find("alerts").and_then(|list| agents::alerts::validity(list, &findings, now_s)) {
            Some(delay) => rt.arm(Timer::AlertRules, delay),
            None => rt.disarm(Timer::AlertRules),
        }
        options.invalid.extend(findings.issues.into_iter().map(|issue| issue.text));
        for warning in options.invalid.iter().filter(|warning| !self.invalid.contains(warning)) {
            rt.log(Level::Warning, warning.clone());
        }
        *self = options;
        Some(alerts.unwrap_or_default())
    }

    /// The value of an option that a new DC writes, or `None` if it is not set.
    pub(crate) fn dc_value(&self, name: &str) -> Option<&str> {
        debug_assert!(DC_OPTIONS.contains(&name));
        self.dc_values.get(name).map(String::as_str)
    }

    /// Sets options in the CIB.
    pub(crate) fn write(&self, rt: &mut Runtime, cib: &mut CibLink, values: &[(&str, &str)]) {
        let names: Vec<&str> = values.iter().map(|(name, _)| *name).collect();
        let section = self.section_with(values);
        let request = CibRequest::modify("crm_config", &section);
        cib.update(rt, request, format!("Update of {}", names.join(", ")));
    }

    /// [CTRL-3] Sets `dc-version` to the local node's, unless that is deferred.
    pub(crate) fn write_dc_version(
        &self,
        rt: &mut Runtime,
        cib: &mut CibLink,
        nodes: &Nodes,
        feature_set: FeatureSet,
    ) {
        if !self.defers_dc_version(nodes) {
            self.write(rt, cib, &[("dc-version", &planner::dc_version(feature_set))]);
        }
    }

    /// [CTRL-3] Whether a DC leaves `dc-version` as it is. A change after the loss of quorum would
    /// raise the epoch, and could then outweigh an edit in the quorate partition.
    pub(crate) fn defers_dc_version(&self, nodes: &Nodes) -> bool {
        nodes.has_been_quorate() && !nodes.is_quorate() && !self.ignores_quorum
    }

    /// An update of `crm_config` that has each option in the set that has it already.
    pub(crate) fn section_with(&self, values: &[(&str, &str)]) -> Document {
        let mut section = element("crm_config", &[]);
        let root = section.root().id();
        let mut sets = BTreeMap::new();
        for (name, value) in values {
            let new = || (BOOTSTRAP.to_owned(), format!("{BOOTSTRAP}-{name}"));
            let (set, id) = self.nvpair_ids.get(*name).cloned().unwrap_or_else(new);
            let node = *sets.entry(set.clone()).or_insert_with(|| {
                add(&mut section, root, "cluster_property_set", &[("id", &set)])
            });
            add(&mut section, node, "nvpair", &[("id", &id), ("name", name), ("value", value)]);
        }
        section
    }

    /// Changes `last-lrm-refresh`, so that the DC schedules again after a cleanup.
    pub(crate) fn write_last_refresh(&self, rt: &mut Runtime, cib: &mut CibLink) {
        let time = rt.epoch_s().to_string();
        self.write(rt, cib, &[("last-lrm-refresh", &time)]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(name: &str, value: &str) -> Options {
        Options::of(&[(name.to_owned(), value.to_owned())].into(), BTreeMap::new())
    }

    #[test]
    fn an_invalid_value_gives_the_default_and_one_warning() {
        for (name, valid, invalid) in [
            ("fence-reaction", "Panic", "reboot"),
            ("dc-deadtime", "2min", "soon"),
            ("election-timeout", "PT1M", "0"),
            ("crmd-transition-delay", "1", "-1"),
            ("stonith-max-attempts", "INFINITY", "0"),
            ("load-threshold", "0%", "-5%"),
            ("load-threshold", "62.5%", "0"),
            ("node-action-limit", "3", "many"),
            ("startup-fencing", "OFF", "flase"),
            ("shutdown-lock", "Y", "maybe"),
            ("no-quorum-policy", "Freeze", "frozen"),
        ] {
            let accepted = with(name, valid);
            assert!(accepted.invalid.is_empty() && accepted != Options::default(), "{name}");
            let mut replaced = with(name, invalid);
            let warnings = std::mem::take(&mut replaced.invalid);
            assert_eq!((warnings.len(), replaced), (1, Options::default()), "{name}");
            assert!(warnings[0].contains(&format!("'{name}' because '{invalid}'")));
        }
        assert_eq!(with("node-action-limit", "-1"), Options::default());
    }

    #[test]
    fn an_invalid_watchdog_timeout_is_kept_with_a_warning() {
        assert!(with("stonith-watchdog-timeout", "-1").invalid.is_empty());
        let auto = with("stonith-watchdog-timeout", "auto");
        assert_eq!((auto.watchdog_timeout.as_deref(), auto.invalid.len()), (Some("auto"), 1));
    }

    #[test]
    fn options_have_defaults_and_old_names() {
        let section = ha_xml::Document::parse(
            br#"<crm_config><cluster_property_set id="old"><nvpair id="a" name="crmd-transition-delay" value="2s"/>
                <nvpair id="b" name="dc-deadtime" value="7"/></cluster_property_set>
                <cluster_property_set id="cib-bootstrap-options"><nvpair id="c" name="dc-deadtime" value="3s"/>
                </cluster_property_set></crm_config>"#,
        )
        .expect("XML");
        let options = Options::read(section.root(), Now::default(), FeatureSet::DEFAULT);
        assert_eq!(options.dc_deadtime, Duration::from_secs(3));
        assert_eq!(options.transition_delay, Duration::from_secs(2));
        assert_eq!(options.recheck_interval, Duration::from_secs(900));
        assert_eq!(
            options.nvpair_ids["dc-deadtime"],
            ("cib-bootstrap-options".to_owned(), "c".to_owned())
        );
        assert!((options.load_threshold - 0.8).abs() < 1e-9);
    }
}
