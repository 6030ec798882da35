//! The cluster's options that the controller goes by.

use std::collections::BTreeMap;
use std::time::Duration;

use cib::{CallOptions, Operation};
use ha_time::interval::interval_ms;
use ha_time::{Here, Time};
use ha_xml::NodeRef;
use rules::{Facts, Findings, Sets};
use sansio::Now;
use sansio::edge::Level;

use crate::Controller;
use crate::core::exit;
use crate::manager::{Ask, Purpose};
use crate::note::{add, element, is_true, seconds};

/// The set that options are written to, and that counts before all others.
const BOOTSTRAP: &str = "cib-bootstrap-options";
/// What the controller reads of the configuration.
const READ: &str = "//crm_config | //alerts";
const EACCES: i32 = -13;
const SCHEMA_VALIDATION: i32 = -203;

/// Values as they count now.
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
    pub(crate) fencing_max_attempts: u32,
    /// A node that hears that it was fenced panics instead of ending its cluster.
    pub(crate) panics_when_fenced: bool,
    /// A node that loses quorum resets itself: `no-quorum-policy` is `suicide` or
    /// `fence`. Counts only where a watchdog daemon runs.
    pub(crate) panics_without_quorum: bool,
    /// Without quorum, what runs goes on and nothing else is started.
    pub(crate) freezes: bool,
    /// `startup-fencing`
    pub(crate) fences_unseen: bool,
    /// From 0; 0 does not look at the load at all.
    pub(crate) load_threshold: f64,
    pub(crate) node_action_limit: u32,
    pub(crate) has_cluster_name: bool,
    /// After which time a node that is fenced by its watchdog is held for dead.
    pub(crate) watchdog_timeout: Option<String>,
    /// A warning for each value that is not valid.
    invalid: Vec<String>,
    /// Where each option stands: the ids of its set and of itself.
    places: BTreeMap<String, (String, String)>,
}

impl Default for Options {
    fn default() -> Self {
        Self::of(&BTreeMap::new(), BTreeMap::new())
    }
}

impl Options {
    fn of(values: &BTreeMap<String, String>, places: BTreeMap<String, (String, String)>) -> Self {
        let value = |names: &[&str]| names.iter().find_map(|name| values.get(*name));
        let time = |names: &[&str], default_s: u64| {
            let set = value(names).and_then(|text| interval_ms(text));
            set.map_or(Duration::from_secs(default_s), |ms| Duration::from_millis(ms.into()))
        };
        // No patience at all would end every election, join and shutdown before it began.
        let limit = |names: &[&str], default_s: u64| match time(names, default_s) {
            Duration::ZERO => Duration::from_secs(default_s),
            set => set,
        };
        let is = |name: &str| value(&[name]).is_some_and(|text| is_true(text));
        let number = |name: &str| u32::try_from(rules::value::score(value(&[name])?)?).ok();
        let word = |name: &str, words: &[&str]| {
            value(&[name]).is_some_and(|text| words.iter().any(|w| text.eq_ignore_ascii_case(w)))
        };
        let threshold = value(&["load-threshold"]).map_or("80%", String::as_str);
        let threshold = threshold.trim().trim_end_matches('%').parse::<f64>().unwrap_or(80.0);
        Self {
            dc_deadtime: limit(&["dc-deadtime"], 20),
            recheck_interval: time(&["cluster-recheck-interval"], 15 * 60),
            election_timeout: limit(&["election-timeout"], 2 * 60),
            shutdown_escalation: limit(&["shutdown-escalation"], 20 * 60),
            integration_timeout: limit(
                &["join-integration-timeout", "crmd-integration-timeout"],
                3 * 60,
            ),
            finalization_timeout: limit(
                &["join-finalization-timeout", "crmd-finalization-timeout"],
                30 * 60,
            ),
            transition_delay: time(&["transition-delay", "crmd-transition-delay"], 0),
            node_pending_timeout: time(&["node-pending-timeout"], 0),
            shutdown_lock: is("shutdown-lock"),
            fencing_max_attempts: number("stonith-max-attempts").filter(|n| *n > 0).unwrap_or(10),
            panics_when_fenced: word("fence-reaction", &["panic"]),
            panics_without_quorum: word("no-quorum-policy", &["suicide", "fence"]),
            freezes: word("no-quorum-policy", &["freeze"]),
            fences_unseen: value(&["startup-fencing"]).is_none_or(|text| is_true(text)),
            load_threshold: threshold.max(0.0) / 100.0,
            node_action_limit: number("node-action-limit").unwrap_or(0),
            has_cluster_name: values.contains_key("cluster-name"),
            watchdog_timeout: values.get("stonith-watchdog-timeout").cloned(),
            invalid: crate::option_checks::warnings(values),
            places,
        }
    }

    /// Reads `crm_config`.
    pub(crate) fn read(section: NodeRef<'_>, now: Now) -> Self {
        let time = local_time(now);
        let mut values: BTreeMap<String, String> = BTreeMap::new();
        let sets = Sets::new("cluster_property_set").first(BOOTSTRAP);
        sets.unpack(section, &Facts::at(time), &mut Findings::default(), &mut values);
        let mut places = BTreeMap::new();
        for set in section.elements().filter(|set| set.is("cluster_property_set")) {
            for pair in set.elements().filter(|pair| pair.is("nvpair")) {
                if let (Some(name), Some(id), Some(of)) =
                    (pair.attr("name"), pair.xml_id(), set.xml_id())
                {
                    // Of several the one counts that stands in the first set.
                    let place = (of.to_owned(), id.to_owned());
                    if of == BOOTSTRAP || !places.contains_key(name) {
                        places.insert(name.to_owned(), place);
                    }
                }
            }
        }
        Self::of(&values, places)
    }
}

fn local_time(now: Now) -> Time {
    Time::at(Here { epoch_s: seconds(now), utc_offset_s: now.utc_offset_s })
}

impl Controller {
    /// The options may have changed, or rules in them say something else now.
    pub(crate) fn read_options(&mut self, now: Now) {
        let options = CallOptions::XPATH.with(CallOptions::SCOPE_LOCAL);
        let ask = Ask { section: Some(READ), options, ..Ask::new(Operation::Query) };
        self.ask(now, ask, Purpose::Options);
    }

    pub(crate) fn options_read(&mut self, now: Now, rc: i32, output: Option<NodeRef<'_>>) {
        let find = |name: &str| {
            let root = output?;
            if root.is(name) { Some(root) } else { root.child(name) }
        };
        let Some(section) = find("crm_config").filter(|_| rc >= 0) else {
            let why = ha_types::codes::LegacyCode(rc).text();
            let text = format!("Local CIB query for the cluster's options failed: {why}");
            self.stays_down |= rc == EACCES || rc == SCHEMA_VALIDATION;
            return self.fail(now, Level::Error, text);
        };
        let options = Options::read(section, now);
        for warning in &options.invalid {
            if !self.options.invalid.contains(warning) {
                self.log(Level::Warning, warning.clone());
            }
        }
        self.options = options;
        if let Some(election) = &mut self.election {
            election.set_timeout(self.options.election_timeout);
        }
        let facts = Facts::at(local_time(now));
        let alerts =
            find("alerts").map(|list| alerts::unpack(list, &facts, &mut Findings::default()));
        self.alerts = alerts.unwrap_or_default();
        if let Some(resources) = &mut self.resources {
            resources.set_alerts(self.alerts.clone(), self.machine.zone_name());
        }
        self.has_options = true;
        self.check_watchdog(now);
        self.start_when_ready(now);
    }

    /// Sets options of the cluster, each where it stands.
    pub(crate) fn set_options(&mut self, now: Now, values: &[(&str, &str)]) {
        let mut section = element("crm_config", &[]);
        let root = section.root().id();
        let mut sets = BTreeMap::new();
        for (name, value) in values {
            let fresh = || (BOOTSTRAP.to_owned(), format!("{BOOTSTRAP}-{name}"));
            let (set, id) = self.options.places.get(*name).cloned().unwrap_or_else(fresh);
            let node = *sets.entry(set.clone()).or_insert_with(|| {
                add(&mut section, root, "cluster_property_set", &[("id", &set)])
            });
            let attributes = [("id", id.as_str()), ("name", name), ("value", value)];
            add(&mut section, node, "nvpair", &attributes);
        }
        let ask = Ask::modify("crm_config", &section);
        let names: Vec<&str> = values.iter().map(|(name, _)| *name).collect();
        self.change(now, ask, format!("Setting of {}", names.join(", ")));
    }

    /// How the process ends.
    pub(crate) fn exit_status(&self, wanted: u8) -> u8 {
        if self.stays_down { exit::FATAL } else { wanted }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_have_defaults_and_old_names() {
        let section = ha_xml::Document::parse(
            br#"<crm_config><cluster_property_set id="old"><nvpair id="a" name="crmd-transition-delay" value="2s"/>
                <nvpair id="b" name="dc-deadtime" value="7"/></cluster_property_set>
                <cluster_property_set id="cib-bootstrap-options"><nvpair id="c" name="dc-deadtime" value="3s"/>
                </cluster_property_set></crm_config>"#,
        )
        .expect("XML");
        let options = Options::read(section.root(), Now::default());
        assert_eq!(options.dc_deadtime, Duration::from_secs(3));
        assert_eq!(options.transition_delay, Duration::from_secs(2));
        assert_eq!(options.recheck_interval, Duration::from_secs(900));
        assert_eq!(
            options.places["dc-deadtime"],
            ("cib-bootstrap-options".to_owned(), "c".to_owned())
        );
        assert!((options.load_threshold - 0.8).abs() < 1e-9);
    }
}
