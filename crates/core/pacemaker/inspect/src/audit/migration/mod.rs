//! The checks of `systole check --migration`: whether a cluster can switch to Systole and back.

mod decisions;

use ha_xml::{Document, NodeRef};
use pcmk_types::FeatureSet;
use serde::Serialize;

pub use self::decisions::{Replay, ReplayError};
use super::report::CLUSTER;
use super::{CorosyncFacts, Report, agent_name, agents_in, validity};

/// The oldest Corosync whose protocol Systole speaks.
const COROSYNC_MAJOR: u32 = 3;

/// What one node of the cluster has.
#[derive(Default)]
pub struct MigrationEvidence {
    pub cib: Option<Document>,
    /// Its corosync.conf, or why Systole cannot parse it.
    pub corosync: Option<Result<CorosyncFacts, String>>,
    /// The major version of upstream's Corosync, if that is installed.
    pub corosync_major: Option<u32>,
    /// The feature set of upstream's Pacemaker, if that is installed.
    pub installed_feature_set: Option<FeatureSet>,
    /// A sentence for each variable of Pacemaker's environment file that would have no effect.
    pub ignored_variables: Vec<String>,
    pub replay: Replay,
    pub not_checked: Vec<String>,
}

/// Its field names are those of `systole check --migration --json`.
#[derive(Debug, Serialize)]
pub struct MigrationReport {
    /// Whether the nodes can be replaced one at a time with this configuration.
    pub can_switch: bool,
    /// `None` if the release to return to is unknown.
    pub can_roll_back: Option<bool>,
    pub inputs_compared: usize,
    pub inputs_differing: usize,
    #[serde(flatten)]
    pub report: Report,
}

impl MigrationEvidence {
    pub fn check(self) -> MigrationReport {
        let mut report = Report { not_checked: self.not_checked.clone(), ..Report::default() };
        self.check_corosync(&mut report);
        if let Some(cib) = &self.cib {
            self.check_versions(cib, &mut report);
            validity::check_schema(cib, &mut report);
            check_agents(cib, &mut report);
        }
        for text in &self.ignored_variables {
            let mut words = text.split([' ', ':']);
            let name = words.find(|word| word.starts_with("PCMK_")).unwrap_or(CLUSTER);
            report.warn("ignored-setting", name, format!("{text}."), "Remove or correct it.");
        }
        self.replay.report(&mut report);
        report.sort();
        let has = |code| report.findings.iter().any(|it| it.code == code);
        let is_known = self.cib.is_some() && self.installed_feature_set.is_some();
        MigrationReport {
            can_switch: !["unsupported", "invalid-configuration"].into_iter().any(has),
            can_roll_back: if has("no-rollback") { Some(false) } else { is_known.then_some(true) },
            inputs_compared: self.replay.compared,
            inputs_differing: self.replay.differing,
            report,
        }
    }

    fn check_corosync(&self, report: &mut Report) {
        if let Some(major) = self.corosync_major.filter(|it| *it < COROSYNC_MAJOR) {
            let message = format!("Corosync {major} speaks another protocol than Systole.");
            let step = "Stop the cluster on all nodes for the switch, and for a rollback.";
            report.error("unsupported", "corosync", message, step);
        }
        let refusal = match &self.corosync {
            None => return,
            Some(Err(reason)) => Some(reason),
            Some(Ok(conf)) => conf.refusal.as_ref(),
        };
        if let Some(reason) = refusal.map(|it| it.trim_end_matches(['.', '!'])) {
            let message = format!("Systole would not start with corosync.conf: {reason}.");
            report.error("unsupported", "corosync.conf", message, "Change it before the switch.");
        }
        let Some(Ok(conf)) = &self.corosync else { return };
        let value = |key: &str| conf.settings.get(key).map(String::as_str);
        let debugging = ["logging.blackbox"].into_iter().filter(|key| value(key) == Some("on"));
        for key in conf.unknown_keys.iter().map(String::as_str).chain(debugging) {
            let message = format!("Systole would ignore {key} in corosync.conf.");
            report.warn("ignored-setting", key, message, "Make sure that you do not need it.");
        }
        let is_protected = ["totem.crypto_cipher", "totem.crypto_hash"]
            .into_iter()
            .any(|key| value(key).map_or(value("totem.secauth") == Some("on"), |it| it != "none"));
        let is_old = self.corosync_major.is_some_and(|it| it < COROSYNC_MAJOR);
        if let Some(transport @ ("udp" | "udpu")) = value("totem.transport")
            && is_protected
            && !is_old
        {
            let message = format!("Corosync 3 cannot encrypt or authenticate {transport}.");
            let step = "Change the transport to knet, or turn the protection off on all nodes.";
            self.report_unmixable("totem.transport", message, step, report);
        }
        if conf.is_on("totem.max_pause") {
            let message = "Upstream's Corosync ignores max_pause, so the nodes of a mixed cluster \
                           would lose quorum at different times.";
            let step = "Remove it on all nodes, and reload corosync.conf.";
            self.report_unmixable("totem.max_pause", message.into(), step, report);
        }
    }

    /// Reports a setting with which the two stacks cannot share a cluster.
    fn report_unmixable(&self, key: &str, message: String, step: &str, report: &mut Report) {
        if self.corosync_major.is_some() {
            report.error("unsupported", key, message.clone(), step);
        }
        report.error("no-rollback", key, message, step);
    }

    fn check_versions(&self, cib: &Document, report: &mut Report) {
        const SUBJECT: &str = "crm_feature_set";
        if let Some(reason) = cib::too_new(cib.root()) {
            report.error("unsupported", SUBJECT, format!("{reason}."), "Use a newer Systole.");
        }
        let Some(stated) = cib.root().attr(SUBJECT).map(FeatureSet::parse) else { return };
        if stated < FeatureSet::LOWEST {
            let lowest = FeatureSet::LOWEST;
            let message =
                format!("The cluster has feature set {stated}, and Systole needs {lowest}.");
            let step = "Upgrade Pacemaker on all nodes first.";
            report.error("unsupported", SUBJECT, message, step);
            let message = format!("Pacemaker with feature set {stated} could not join again.");
            report.error("no-rollback", SUBJECT, message, step);
        }
        match self.installed_feature_set {
            Some(installed) if !stated.accepts_joiner(installed) => {
                let message = format!(
                    "The cluster has feature set {stated}, but the installed Pacemaker has {installed}."
                );
                report.error("no-rollback", SUBJECT, message, "Roll back to a newer Pacemaker.");
            }
            Some(installed) => {
                let version = cib.root().attr("validate-with").and_then(schema::Version::from_name);
                if version.is_some_and(|it| {
                    schema::VERSIONS.contains(&it) && it > cib::newest_schema(installed)
                }) {
                    let message = "The installed Pacemaker does not know the CIB's schema.".into();
                    report.error(
                        "no-rollback",
                        "validate-with",
                        message,
                        "Roll back to a newer Pacemaker.",
                    );
                }
            }
            None => report.not_checked.push(format!(
                "the release to roll back to: its Pacemaker needs feature set {stated} or later"
            )),
        }
    }
}

fn check_agents(cib: &Document, report: &mut Report) {
    let is_missing = |&(class, provider, name): &(&str, Option<&str>, &str)| {
        ["upstart", "nagios"].contains(&class) || (provider, name) == (Some("pacemaker"), "o2cb")
    };
    for agent in agents_in(cib).into_iter().filter(is_missing) {
        let users = super::section(cib, "resources")
            .flat_map(super::subtree)
            .filter(|it| [it.attr("class"), it.attr("type")] == [Some(agent.0), Some(agent.2)]);
        for id in users.filter_map(NodeRef::xml_id) {
            let message = format!("{id} uses {}, which Systole cannot run.", agent_name(agent));
            report.error(
                "unsupported",
                id,
                message,
                "Replace it with an OCF agent or a systemd unit.",
            );
        }
    }
}
