//! Digests compared: some time after the last change the primary asks all nodes
//! for theirs, and sends its CIB to who has another one.

use std::collections::BTreeMap;

use cib::Cib;
use ha_xml::NodeRef;
use pcmk_types::FeatureSet;

use crate::request::data;

/// The exchange of digests.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ping {
    /// Counts pings.
    number: u64,
    /// Something was performed since the last ping: answers say nothing.
    changed_since: bool,
    /// Our own digest at the last ping, by the feature sets of those who answered.
    digests: BTreeMap<FeatureSet, String>,
}

/// What an answer means.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Pong {
    /// The same CIB, or nothing that can be compared.
    Same,
    /// Another CIB.
    Differs {
        /// Both versions and digests, for the log.
        text: String,
        /// Theirs has the higher version: it would refuse ours.
        is_newer: bool,
        /// The feature set that the peer reports.
        feature_set: FeatureSet,
    },
}

/// The three parts of a CIB's version as they are written; `_` where one is missing.
fn version(root: Option<NodeRef<'_>>) -> [String; 3] {
    let part = |name| root.and_then(|root| root.attr(name)).unwrap_or("_").to_string();
    ["admin_epoch", "epoch", "num_updates"].map(part)
}

/// A version to compare; none where a part is no number, which is below all others.
fn numbers(version: &[String; 3]) -> Option<Vec<u64>> {
    version.iter().map(|part| part.trim().parse().ok()).collect()
}

/// Digests of feature sets that somebody invents do not fill memory.
const FEATURE_SETS_MAX: usize = 16;

impl Ping {
    /// The number of a new ping.
    pub(crate) fn begin(&mut self) -> u64 {
        self.number += 1;
        self.changed_since = false;
        self.digests.clear();
        self.number
    }

    /// Something is performed that may change the CIB.
    pub(crate) fn performed(&mut self) {
        self.changed_since = true;
    }

    /// Reads an answer; with `late` also one that a change has overtaken.
    pub(crate) fn answered(
        &mut self,
        message: NodeRef<'_>,
        cib: &Cib,
        level: FeatureSet,
        late: bool,
    ) -> Pong {
        let Some(pong) = data(message) else { return Pong::Same };
        let number = pong.attr("cib_ping_id").and_then(|text| text.trim().parse::<u64>().ok());
        let (Some(digest), false) = (pong.attr("digest"), self.changed_since && !late) else {
            return Pong::Same;
        };
        if number != Some(self.number) {
            return Pong::Same;
        }
        let feature_set = pong.attr("crm_feature_set").map_or(level, FeatureSet::parse);
        let own = self.digest(cib, feature_set);
        if own.eq_ignore_ascii_case(digest) {
            return Pong::Same;
        }
        let host = message.attr("src").unwrap_or("?");
        let (ours, theirs) = (version(Some(cib.document().root())), version(data(pong)));
        let [ours_text, theirs_text] = [&ours, &theirs].map(|version| version.join("."));
        let text =
            format!("Local CIB {ours_text}.{own} differs from {host}: {theirs_text}.{digest}");
        Pong::Differs { text, is_newer: numbers(&theirs) > numbers(&ours), feature_set }
    }

    fn digest(&mut self, cib: &Cib, level: FeatureSet) -> String {
        if let Some(known) = self.digests.get(&level) {
            return known.clone();
        }
        let digest = cib.digest(level);
        if self.digests.len() < FEATURE_SETS_MAX {
            self.digests.insert(level, digest.clone());
        }
        digest
    }
}
