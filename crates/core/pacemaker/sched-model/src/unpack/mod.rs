//! From the document to the cluster: configuration first, then status.

mod bundles;
mod claims;
mod complaints;
mod entry;
mod expiry;
mod failure;
mod migration;
mod nodes;
mod online;
mod resources;
mod state;
mod status;

pub(crate) use complaints::deprecated_default;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ha_xml::{Document, NodeRef};
use pcmk_types::FeatureSet;
use pcmk_types::boolean::is_true;
use pcmk_types::number::integer;

use crate::action::Actions;
use crate::attributes::AttrSets;
use crate::cluster::Cluster;
use crate::digest::KnownDigests;
use crate::names::Names;
use crate::reasons::Ledger;
use crate::report::Reports;
use crate::rules::Facts;
use crate::{Patterns, history, options};

/// The document is from a version that is not understood.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TooNew {
    /// The feature set that it has.
    pub feature_set: String,
}

impl std::fmt::Display for TooNew {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let theirs = &self.feature_set;
        let ours = FeatureSet::HIGHEST;
        write!(f, "the CIB has feature set {theirs}, but Systole supports at most {ours}")
    }
}

impl std::error::Error for TooNew {}

/// How a CIB is looked at.
#[derive(Debug, Clone, Copy, Default)]
pub struct View {
    /// The time, in seconds since the epoch.
    pub now: i64,
    /// How far local time is east of UTC, in seconds.
    pub utc_offset_s: i32,
    /// Whether private parameters are left out when parameters are compared.
    pub sanitized: bool,
    /// Which warnings have been told by the same program before
    /// ([`Reports::said`]).
    pub said: u32,
    /// The configuration alone is looked at.
    pub without_status: bool,
    /// The matcher for `rsc-pattern`. A caller that reads constraints must set it: without
    /// it, each constraint with a pattern is reported as an error.
    pub patterns: Option<&'static dyn Patterns>,
    /// Whether info-level reports are collected. Only the scheduler daemon logs them.
    pub with_info: bool,
    /// The feature set to plan with, whatever the CIB says. By default it is the CIB's, but at
    /// least [`FeatureSet::DEFAULT`].
    pub feature_set: Option<FeatureSet>,
}

/// The feature set whose behaviour applies to a CIB. Older CIBs are planned as by Pacemaker 2.1.9.
///
/// # Errors
/// [`TooNew`].
pub fn feature_set_of(cib: &Document) -> Result<FeatureSet, TooNew> {
    let text = cib.root().attr("crm_feature_set").unwrap_or_default();
    match FeatureSet::parse(text) {
        stated if stated > FeatureSet::HIGHEST => Err(TooNew { feature_set: text.to_owned() }),
        stated => Ok(stated.max(FeatureSet::DEFAULT)),
    }
}

/// From Pacemaker 3 on, the syntax that schema 4.0 refuses is converted before a CIB is read.
fn in_current_syntax(cib: &Document, feature_set: FeatureSet, reports: &Reports) -> Document {
    const PLACE: &str = "pcmk__update_configured_schema";
    let mut notes = Vec::new();
    let converted = match feature_set.has_schema_4_0() {
        true => schema::without_legacy_syntax(cib, &mut notes),
        false => Ok(None),
    };
    for note in notes {
        reports.tolerated_warning(PLACE, format!("Reading the CIB as pacemaker-4.0: {note}"));
    }
    let converted = converted.unwrap_or_else(|why| {
        reports.config_error(PLACE, format!("Reading the CIB in its own schema because {why}"));
        None
    });
    converted.unwrap_or_else(|| cib.snapshot())
}

/// Looks the name up first, because a missing section would cost a walk through the whole status.
fn first_element<'a>(document: &'a Document, name: &str) -> Option<NodeRef<'a>> {
    let name = document.find_name(name)?;
    document.root().descendants().find(|element| element.name_number() == name)
}

impl Cluster {
    /// Reads a CIB as it is at this time, in seconds since the epoch, where local time
    /// is UTC.
    ///
    /// # Errors
    /// [`TooNew`].
    pub fn unpack(document: &Document, now: i64, sanitized: bool) -> Result<Self, TooNew> {
        Self::unpack_at(document, View { now, sanitized, ..View::default() })
    }

    /// As [`Cluster::unpack_at`], keeping the reasons of what is read.
    ///
    /// # Errors
    /// [`TooNew`].
    pub fn unpack_with_reasons(document: &Document, view: View) -> Result<Self, TooNew> {
        Self::unpack_with(document, view, Some(Box::default()))
    }

    /// Reads a CIB.
    ///
    /// # Errors
    /// [`TooNew`].
    pub fn unpack_at(document: &Document, view: View) -> Result<Self, TooNew> {
        Self::unpack_with(document, view, None)
    }

    fn unpack_with(
        document: &Document,
        view: View,
        reasons: Option<Box<Ledger>>,
    ) -> Result<Self, TooNew> {
        let View { now, utc_offset_s, sanitized, without_status, patterns, .. } = view;
        let feature_set = view.feature_set.map_or_else(|| feature_set_of(document), Ok)?;
        let reports = Reports::after(view.said).with_info(view.with_info);
        let document = Arc::new(in_current_syntax(document, feature_set, &reports));
        let root = document.root();
        let section = |name: &str| first_element(&document, name);
        let defaults = |section: Option<NodeRef<'_>>, name: &str| {
            section.map(|s| AttrSets::read(&document, s, name)).unwrap_or_default()
        };
        let facts =
            Facts { now, utc_offset_s, reports: Some(&reports), feature_set, ..Facts::default() };
        let mut cluster = Self {
            now,
            utc_offset_s,
            feature_set,
            options: options::read(&document, &facts),
            reports: Reports::default(),
            quorate: is_true(root.attr("have-quorum")),
            sanitized,
            patterns,
            nodes: Vec::new(),
            node_order: Vec::new(),
            have_remote_nodes: false,
            resources: Vec::new(),
            top: Vec::new(),
            names: Names::default(),
            first_made: BTreeMap::new(),
            templates: BTreeMap::new(),
            tags: BTreeMap::new(),
            tickets: BTreeMap::new(),
            actions: Actions::default(),
            histories: history::read(&document, feature_set),
            claims: BTreeSet::new(),
            unread_claims: Vec::new(),
            owed_notifications: Vec::new(),
            verdict: cib_status::Verdict::read(root),
            failed: Vec::new(),
            op_defaults: defaults(section("op_defaults"), "meta_attributes"),
            rsc_defaults: defaults(section("rsc_defaults"), "meta_attributes"),
            rsc_default_params: defaults(
                section("rsc_defaults").filter(|_| !feature_set.has_schema_4_0()),
                "instance_attributes",
            ),
            stop_needed: Vec::new(),
            param_checks: Vec::new(),
            known_digests: KnownDigests::default(),
            recheck_by: None,
            due: crate::rules::Due::default(),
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
        self.complain_of_operation_rules();
        if !self.quorate && self.options.no_quorum != crate::role::NoQuorum::Ignore {
            let text = "Fencing and resource management disabled due to lack of quorum";
            self.reports.warning("cluster_status", text);
        }
        self.unpack_nodes(section("nodes"));
        let connections = self.unpack_remote_nodes(section("resources"));
        self.unpack_resources(section("resources"), connections);
        self.check_topology(section("fencing-topology"));
        self.unpack_tags(section("tags"));
    }

    /// The fencer alone uses it; what is wrong with it is told with the rest.
    fn check_topology(&self, section: Option<NodeRef<'_>>) {
        const PLACE: &str = "pcmk__unpack_fencing_topology";
        let levels = section.into_iter().flat_map(NodeRef::elements);
        let mut index = 0;
        for level in levels.filter(|n| n.is("fencing-level")) {
            index = level.attr("index").map_or(index, |word| integer(word).unwrap_or(0));
            if level.attr("id").is_none_or(str::is_empty) {
                let text = "Ignoring registration for topology level without ID";
                self.reports.config_warning(PLACE, text);
            } else if !(1..=9).contains(&index) {
                let text = format!("Ignoring topology registration with invalid level {index}");
                self.reports.config_warning(PLACE, text);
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
                if !list.iter().any(|known| &**known == reference) {
                    list.push(reference.into());
                }
            }
        }
    }
}
