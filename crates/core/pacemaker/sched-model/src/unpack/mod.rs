//! Unpacks a CIB into a [`Cluster`]: first the configuration, then the status.

mod bundles;
mod claims;
mod containers;
mod expiry;
mod failure;
mod found;
mod history_entry;
mod inactive;
mod instances;
mod lost_probes;
mod migration;
mod nodes;
mod on_fail;
mod online;
mod reconnects;
mod resource_state;
mod resources;
mod status;
mod validation;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ha_xml::{Document, NodeRef};
use pcmk_types::FeatureSet;
use pcmk_types::boolean::is_true;
use pcmk_types::number::integer;

use crate::action::Actions;
use crate::attributes::AttrSets;
use crate::cluster::Cluster;
use crate::digest::DigestCache;
use crate::names::ResourceIndex;
use crate::reasons::ReasonLedger;
use crate::report::Reports;
use crate::rules::RuleContext;
use crate::{RegexMatcher, history, options};

/// The CIB's feature set is newer than Systole supports.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "the CIB has feature set {feature_set}, but Systole supports at most {}",
    FeatureSet::HIGHEST
)]
pub struct FeatureSetTooNew {
    pub feature_set: String,
}

/// The settings with which a CIB is unpacked.
#[derive(Debug, Clone, Copy, Default)]
pub struct UnpackOptions {
    /// The time of the calculation, in seconds since the epoch.
    pub now: i64,
    /// The offset of local time east of UTC, in seconds.
    pub utc_offset_s: i32,
    /// Whether private parameters were masked in the input, so that digests must also be compared
    /// without them.
    pub sanitized: bool,
    /// The one-time warnings that this process has already issued ([`Reports::warned_once`]).
    pub warned_once: u32,
    /// Whether the status section is skipped.
    pub without_status: bool,
    /// The matcher for `rsc-pattern`. A caller that reads constraints must set it: without
    /// it, each constraint with a pattern is reported as an error.
    pub patterns: Option<&'static dyn RegexMatcher>,
    /// Whether info-level reports are collected. Only the scheduler daemon logs them.
    pub with_info: bool,
    /// The feature set to plan with, instead of the CIB's. By default it is the CIB's, but at least
    /// [`FeatureSet::DEFAULT`].
    pub feature_set: Option<FeatureSet>,
}

/// The feature set whose behaviour applies to a CIB. Older CIBs are planned as by Pacemaker 2.1.9.
///
/// # Errors
/// The CIB's feature set is too new.
pub fn feature_set_of(cib: &Document) -> Result<FeatureSet, FeatureSetTooNew> {
    let text = cib.root().attr("crm_feature_set").unwrap_or_default();
    match FeatureSet::parse(text) {
        stated if stated > FeatureSet::HIGHEST => {
            Err(FeatureSetTooNew { feature_set: text.to_owned() })
        }
        stated => Ok(stated.max(FeatureSet::DEFAULT)),
    }
}

/// The CIB as it is unpacked. For Pacemaker 3 and later, the syntax that schema 4.0 rejects is
/// converted first.
fn in_current_syntax(cib: &Document, feature_set: FeatureSet, reports: &Reports) -> Document {
    const FUNCTION: &str = "pcmk__update_configured_schema";
    let mut notes = Vec::new();
    let converted = match feature_set.has_schema_4_0() {
        true => schema::without_legacy_syntax(cib, &mut notes),
        false => Ok(None),
    };
    for note in notes {
        reports.tolerated_warning(FUNCTION, format!("Reading the CIB as pacemaker-4.0: {note}"));
    }
    let converted = converted.unwrap_or_else(|error| {
        reports
            .config_error(FUNCTION, format!("Reading the CIB in its own schema because {error}"));
        None
    });
    converted.unwrap_or_else(|| cib.snapshot())
}

/// The first element with this name. The name is looked up in the document's name table first,
/// because searching for a missing section would traverse the whole status section.
fn first_element<'a>(document: &'a Document, name: &str) -> Option<NodeRef<'a>> {
    let name = document.find_name(name)?;
    document.root().descendants().find(|element| element.name_number() == name)
}

impl Cluster {
    /// Unpacks a CIB at the time `now`, in seconds since the epoch, with UTC as local time.
    ///
    /// # Errors
    /// The CIB's feature set is too new.
    pub fn unpack(
        document: &Document,
        now: i64,
        sanitized: bool,
    ) -> Result<Self, FeatureSetTooNew> {
        Self::unpack_with_options(
            document,
            UnpackOptions { now, sanitized, ..UnpackOptions::default() },
        )
    }

    /// As [`Cluster::unpack_with_options`], and records causes for explanations.
    ///
    /// # Errors
    /// The CIB's feature set is too new.
    pub fn unpack_with_reasons(
        document: &Document,
        settings: UnpackOptions,
    ) -> Result<Self, FeatureSetTooNew> {
        Self::unpack_inner(document, settings, Some(Box::default()))
    }

    /// Unpacks a CIB.
    ///
    /// # Errors
    /// The CIB's feature set is too new.
    pub fn unpack_with_options(
        document: &Document,
        settings: UnpackOptions,
    ) -> Result<Self, FeatureSetTooNew> {
        Self::unpack_inner(document, settings, None)
    }

    fn unpack_inner(
        document: &Document,
        settings: UnpackOptions,
        reasons: Option<Box<ReasonLedger>>,
    ) -> Result<Self, FeatureSetTooNew> {
        let UnpackOptions { now, utc_offset_s, sanitized, without_status, patterns, .. } = settings;
        let feature_set = settings.feature_set.map_or_else(|| feature_set_of(document), Ok)?;
        let reports = Reports::with_warned_once(settings.warned_once).with_info(settings.with_info);
        let document = Arc::new(in_current_syntax(document, feature_set, &reports));
        let root = document.root();
        let section = |name: &str| first_element(&document, name);
        let defaults = |section: Option<NodeRef<'_>>, name: &str| {
            section.map(|s| AttrSets::read(&document, s, name)).unwrap_or_default()
        };
        let next_rule_change = crate::rules::NextRuleChange::default();
        let next_change = Some(&next_rule_change);
        let base = RuleContext { now, utc_offset_s, feature_set, ..RuleContext::default() };
        let context = RuleContext { reports: Some(&reports), next_change, ..base };
        let mut cluster = Self {
            now,
            utc_offset_s,
            feature_set,
            options: options::read(&document, &context),
            reports: Reports::default(),
            quorate: is_true(root.attr("have-quorum")),
            sanitized,
            patterns,
            nodes: Vec::new(),
            node_order: Vec::new(),
            have_remote_nodes: false,
            resources: Vec::new(),
            top_level: Vec::new(),
            names: ResourceIndex::default(),
            first_instances: BTreeMap::new(),
            templates: BTreeMap::new(),
            tags: BTreeMap::new(),
            tickets: BTreeMap::new(),
            actions: Actions::default(),
            histories: history::read(&document, feature_set),
            claims: BTreeSet::new(),
            unread_claims: Vec::new(),
            owed_notifications: Vec::new(),
            verdict: cib_status::Verdict::read(root),
            failed_ops: Vec::new(),
            op_defaults: defaults(section("op_defaults"), "meta_attributes"),
            rsc_defaults: defaults(section("rsc_defaults"), "meta_attributes"),
            rsc_default_params: defaults(
                section("rsc_defaults").filter(|_| !feature_set.has_schema_4_0()),
                "instance_attributes",
            ),
            deferred_stops: Vec::new(),
            awaiting_reconnect: Vec::new(),
            abandoned_guests: Vec::new(),
            param_checks: Vec::new(),
            digest_cache: DigestCache::default(),
            recheck_by: None,
            overdue_failures: Vec::new(),
            pins: Default::default(),
            next_rule_change,
            messages: Vec::new(),
            reasons,
            document: Arc::clone(&document),
        };
        cluster.reports = reports;
        cluster.unpack_configuration(&document);
        if !without_status {
            cluster.unpack_status();
        }
        Ok(cluster)
    }

    fn unpack_configuration(&mut self, document: &Document) {
        let section = |name: &str| first_element(document, name);
        self.warn_of_operation_rules();
        if !self.quorate && self.options.no_quorum != crate::role::NoQuorumPolicy::Ignore {
            let text = "Fencing and resource management disabled due to lack of quorum";
            self.reports.warning("cluster_status", text);
        }
        self.unpack_nodes(section("nodes"));
        let connections = self.unpack_remote_nodes(section("resources"));
        self.unpack_resources(section("resources"), connections);
        self.check_topology(section("fencing-topology"));
        self.unpack_tags(section("tags"));
    }

    /// Reports invalid fencing levels. The scheduler does not use them, but `crm_verify` must check
    /// them.
    fn check_topology(&self, section: Option<NodeRef<'_>>) {
        const FUNCTION: &str = "pcmk__unpack_fencing_topology";
        let levels = section.into_iter().flat_map(NodeRef::elements);
        let mut index = 0;
        for level in levels.filter(|n| n.is("fencing-level")) {
            index = level.attr("index").map_or(index, |text| integer(text).unwrap_or(0));
            if level.attr("id").is_none_or(str::is_empty) {
                let text = "Ignoring registration for topology level without ID";
                self.reports.config_warning(FUNCTION, text);
            } else if !(1..=9).contains(&index) {
                let text = format!("Ignoring topology registration with invalid level {index}");
                self.reports.config_warning(FUNCTION, text);
            }
        }
    }

    fn unpack_tags(&mut self, section: Option<NodeRef<'_>>) {
        let tags = section.into_iter().flat_map(NodeRef::elements).filter(|n| n.is("tag"));
        for tag in tags {
            let Some(id) = tag.attr("id") else {
                self.reports.config_error("unpack_tags", "Ignoring <tag> without id");
                continue;
            };
            let refs = tag.elements().filter(|n| n.is("obj_ref"));
            for reference in refs {
                let Some(reference) = reference.attr("id") else {
                    let text = format!("Ignoring <obj_ref> for tag '{id}' without id");
                    self.reports.config_error("unpack_tags", text);
                    continue;
                };
                let list = self.tags.entry(id.into()).or_default();
                if !list.iter().any(|existing| &**existing == reference) {
                    list.push(reference.into());
                }
            }
        }
    }
}
