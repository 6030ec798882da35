//! Decides whether a join request is acceptable, and which node has the best CIB.

use std::collections::BTreeMap;
use std::fmt;

use ha_xml::NodeRef;
use pcmk_types::FeatureSet;
use sansio::mutant;
use schema::Version;

use crate::join::FORMER_FEATURE_SET;
use crate::message::data;
use crate::nodes::Nodes;

/// `admin_epoch`, `epoch` and `num_updates`. A value that is not a number is -1.
type Generation = [i64; 3];

/// Why a node may not join.
#[derive(Debug)]
pub(super) enum Rejection<'a> {
    SyncFailed { round: i32 },
    Inactive,
    NoGeneration,
    FeatureSet { joiner: &'a str, dc: FeatureSet },
    UnknownSchema(&'a str),
}

impl fmt::Display for Rejection<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SyncFailed { round } => write!(f, "we failed to sync its CIB in join-{round}"),
            Self::Inactive => f.write_str("it is not active"),
            Self::NoGeneration => f.write_str("its CIB generation is missing"),
            Self::FeatureSet { joiner, dc } => {
                write!(f, "feature set {joiner} is incompatible with ours ({dc})")
            }
            Self::UnknownSchema(name) => {
                write!(f, "its CIB uses the unknown schema version {name}")?;
                let is_newer = Version::from_name(name) > Some(Version::V4_0);
                f.write_str(if is_newer { ", which is newer than Systole supports" } else { "" })
            }
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Admission {
    /// The node with the newest CIB of this round.
    best: Option<(String, Generation)>,
    /// The feature set that the newest CIB is known to have had before the round, if it was 3.20 or
    /// higher.
    best_feature_set: Option<FeatureSet>,
    /// The nodes whose CIB could not be synchronized, in lower case, with the round.
    failed_syncs: BTreeMap<String, i32>,
}

impl Admission {
    pub(super) fn start_round(&mut self) {
        (self.best, self.best_feature_set) = (None, None);
    }

    pub(super) fn best_feature_set(&self) -> Option<FeatureSet> {
        self.best_feature_set
    }

    pub(super) fn best_node(&self) -> Option<&str> {
        self.best.as_ref().map(|(name, _)| name.as_str())
    }

    pub(super) fn record_failed_sync(&mut self, name: &str, round: i32) {
        self.failed_syncs.insert(name.to_ascii_lowercase(), round);
    }

    pub(super) fn clear_failed_sync(&mut self, name: &str) {
        self.failed_syncs.remove(&name.to_ascii_lowercase());
    }

    /// [CTRL-15] Checks a join request, and records its node as the best if its CIB is the newest
    /// so far.
    pub(super) fn admit<'a>(
        &mut self,
        nodes: &Nodes,
        dc: FeatureSet,
        name: &str,
        request: NodeRef<'a>,
    ) -> Result<(), Rejection<'a>> {
        if let Some(&round) = self.failed_syncs.get(&name.to_ascii_lowercase()) {
            return Err(Rejection::SyncFailed { round });
        }
        if !nodes.is_active_named(name) {
            return Err(Rejection::Inactive);
        }
        let tuple = data(request).ok_or(Rejection::NoGeneration)?;
        let joiner = request.attr("crm_feature_set").unwrap_or_default();
        if !dc.accepts_joiner(FeatureSet::parse(joiner)) {
            return Err(Rejection::FeatureSet { joiner, dc });
        }
        let generation = ["admin_epoch", "epoch", "num_updates"]
            .map(|name| tuple.attr(name).and_then(|text| text.parse().ok()).unwrap_or(-1));
        // Among equal versions, the DC prefers its own CIB.
        let is_best = self.best.as_ref().is_none_or(|(_, best)| {
            is_newer(generation, *best) || (generation == *best && nodes.is_local(name))
        });
        if is_best {
            let schema = tuple.attr("validate-with").unwrap_or("none");
            if !is_known_schema(schema) {
                return Err(Rejection::UnknownSchema(schema));
            }
            self.best = Some((name.to_owned(), generation));
            // Upstream's nodes report no former feature set, but their schema implies a minimum.
            let implied = Version::from_name(schema).filter(|version| *version == Version::V4_0);
            let former = request.attr(FORMER_FEATURE_SET).map(FeatureSet::parse);
            self.best_feature_set = former.or(implied.map(|_| FeatureSet::PACEMAKER_3));
        }
        Ok(())
    }
}

fn is_newer(generation: Generation, best: Generation) -> bool {
    let from = usize::from(mutant::active("CTRL-15/weaken"));
    generation[from..] > best[from..] && !mutant::active("CTRL-15/remove")
}

fn is_known_schema(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    schema::OTHER_SCHEMA_NAMES.contains(&name.as_str())
        || schema::Version::from_name(&name)
            .is_some_and(|version| schema::VERSIONS.contains(&version))
}
