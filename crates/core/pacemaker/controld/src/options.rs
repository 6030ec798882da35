//! The cluster's options that the controller goes by.

use std::collections::BTreeMap;
use std::time::Duration;

use cib::{CallOptions, Operation};
use ha_time::{Here, Time};
use ha_xml::NodeRef;
use rules::value::score;
use rules::{Facts, Findings, Sets};
use sansio::Now;
use sansio::edge::Level;

use crate::Controller;
use crate::daemon::exit;
use crate::manager::{Ask, Purpose};
use crate::note::{add, element, seconds};
use crate::option_reader::OptionReader;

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
    /// `no-quorum-policy` is `ignore`.
    pub(crate) ignores_quorum: bool,
    /// `startup-fencing`
    pub(crate) fences_unseen: bool,
    /// From 0; 0 does not look at the load at all.
    pub(crate) load_threshold: f64,
    pub(crate) node_action_limit: u32,
    pub(crate) has_cluster_name: bool,
    /// After which time a node that is fenced by its watchdog is held for dead.
    pub(crate) watchdog_timeout: Option<String>,
    /// A warning for each invalid value of an option or an alert.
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
        let mut read = OptionReader::new(values);
        let quorum_policy = read.choice(
            "no-quorum-policy",
            &["stop", "freeze", "ignore", "demote", "fence", "suicide"],
        );
        let positive = |text: &str| u32::try_from(score(text)?).ok().filter(|number| *number > 0);
        // A negative limit is valid and means the same as 0.
        let limit = |text: &str| score(text).map(|number| u32::try_from(number).unwrap_or(0));
        Self {
            dc_deadtime: read.timeout(&["dc-deadtime"], 20),
            recheck_interval: read.duration(&["cluster-recheck-interval"], 15 * 60),
            election_timeout: read.timeout(&["election-timeout"], 2 * 60),
            shutdown_escalation: read.timeout(&["shutdown-escalation"], 20 * 60),
            integration_timeout: read
                .timeout(&["join-integration-timeout", "crmd-integration-timeout"], 3 * 60),
            finalization_timeout: read
                .timeout(&["join-finalization-timeout", "crmd-finalization-timeout"], 30 * 60),
            transition_delay: read.duration(&["transition-delay", "crmd-transition-delay"], 0),
            node_pending_timeout: read.duration(&["node-pending-timeout"], 0),
            shutdown_lock: read.boolean("shutdown-lock", false),
            fencing_max_attempts: read
                .parse(&["stonith-max-attempts"], "a positive number", positive)
                .unwrap_or(10),
            panics_when_fenced: read.choice("fence-reaction", &["stop", "panic"]) == "panic",
            panics_without_quorum: matches!(quorum_policy, "suicide" | "fence"),
            freezes: quorum_policy == "freeze",
            ignores_quorum: quorum_policy == "ignore",
            fences_unseen: read.boolean("startup-fencing", true),
            load_threshold: read.fraction("load-threshold", 0.8),
            node_action_limit: read.parse(&["node-action-limit"], "a number", limit).unwrap_or(0),
            has_cluster_name: values.contains_key("cluster-name"),
            watchdog_timeout: read.watchdog_timeout(),
            invalid: read.into_warnings(),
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
            let text = format!("Could not read the cluster options from the local CIB: {why}");
            self.stays_down |= rc == EACCES || rc == SCHEMA_VALIDATION;
            return self.fail(now, Level::Error, text);
        };
        let mut options = Options::read(section, now);
        let (facts, mut findings) = (Facts::at(local_time(now)), Findings::default());
        let alerts = find("alerts").map(|list| alerts::unpack(list, &facts, &mut findings));
        options.invalid.extend(findings.complaints.into_iter().map(|complaint| complaint.text));
        for warning in &options.invalid {
            if !self.options.invalid.contains(warning) {
                self.log(Level::Warning, warning.clone());
            }
        }
        self.options = options;
        if let Some(election) = &mut self.election {
            election.set_timeout(self.options.election_timeout);
        }
        self.alerts = alerts.unwrap_or_default();
        if let Some(resources) = &mut self.resources {
            resources.set_alerts(self.alerts.clone(), self.machine.zone_name());
        }
        self.has_options = true;
        self.update_job_max(now);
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
        self.change(now, ask, format!("Update of {}", names.join(", ")));
    }

    /// How the process ends.
    pub(crate) fn exit_status(&self, wanted: u8) -> u8 {
        if self.stays_down { exit::FATAL } else { wanted }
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
