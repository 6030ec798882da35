//! Feature sets, and a gate for each behaviour that depends on one (`docs/spec/feature-level.md`).

use std::fmt;

use crate::version::components;

/// A value of `crm_feature_set`, such as 3.16.1.
///
/// Nodes execute each request independently and compare digests of the results. Where releases
/// of Pacemaker differ, all nodes must therefore behave as the cluster's feature set requires.
/// Callers ask a named gate and never compare with a number of their own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct FeatureSet {
    parts: [u32; 4],
}

impl FeatureSet {
    /// The lowest feature set of a cluster that Systole can join: that of Pacemaker 2.1.5.
    pub const LOWEST: Self = Self::new(3, 16, 1);
    /// [`Self::LOWEST`] for messages and documents.
    pub const LOWEST_TEXT: &'static str = "3.16.1";
    /// The highest feature set that Systole implements: that of Pacemaker 2.1.9.
    pub const HIGHEST: Self = Self::new(3, 19, 6);
    /// [`Self::HIGHEST`] for messages and documents.
    pub const HIGHEST_TEXT: &'static str = "3.19.6";
    /// The feature set that is assumed of a DC whose messages state none.
    pub const UNSTATED_DC: Self = Self::new(3, 0, 14);

    /// The feature set `major.minor.patch`.
    pub const fn new(major: u32, minor: u32, patch: u32) -> Self {
        Self { parts: [major, minor, patch, 0] }
    }

    /// Reads the first four numbers as [`compare_versions`](crate::version::compare_versions)
    /// does. A negative number is 0.
    pub fn parse(text: &str) -> Self {
        let mut parts = [0; 4];
        for (part, number) in parts.iter_mut().zip(components(text)) {
            *part = u32::try_from(number).unwrap_or(0);
        }
        Self { parts }
    }

    /// Reads an optional attribute. A missing one passes no gate.
    pub fn parse_or_zero(text: Option<&str>) -> Self {
        Self::parse(text.unwrap_or_default())
    }

    /// Whether a DC with this feature set lets a node join. The node needs the same major
    /// version and at least the same minor version.
    pub fn accepts_joiner(self, joiner: Self) -> bool {
        self.parts[0] == joiner.parts[0] && self.parts[1] <= joiner.parts[1]
    }
}

/// The gates, oldest first.
impl FeatureSet {
    /// Whether digests of documents use format 2.
    pub fn has_digest_v2(self) -> bool {
        self >= Self::new(3, 0, 5)
    }

    /// Whether there is a fail count for each operation instead of one for each resource.
    pub fn has_operation_fail_counts(self) -> bool {
        self >= Self::new(3, 0, 13)
    }

    /// Whether a DC understands the execution statuses `NotConnected` and `Invalid`.
    pub fn has_not_connected_status(self) -> bool {
        self >= Self::new(3, 2, 0)
    }

    /// Whether the secure digest covers all parameters that are not private, instead of only
    /// those that the agent's metadata lists.
    pub fn has_full_secure_digest(self) -> bool {
        self >= Self::new(3, 16, 0)
    }

    /// Whether a node that the DC rejects can handle a join nack.
    pub fn has_join_nack(self) -> bool {
        self >= Self::new(3, 17, 0)
    }

    /// Whether `in_ccm` and `crmd` in `node_state` are timestamps instead of words.
    pub fn has_node_state_timestamps(self) -> bool {
        self >= Self::new(3, 18, 0)
    }

    /// Whether the CIB manager supports transactions.
    pub fn has_transactions(self) -> bool {
        self >= Self::new(3, 19, 0)
    }

    /// Whether XML is escaped as in Pacemaker 2.1.8 and later, which changes digests.
    pub fn has_current_escaping(self) -> bool {
        self >= Self::new(3, 19, 5)
    }

    /// Whether every node has schema 3.10.
    pub fn has_schema_3_10(self) -> bool {
        self >= Self::new(3, 19, 5)
    }

    /// Whether the CIB is edited as in Pacemaker 2.1.7 and earlier: increments (`x++`, `x+=5`)
    /// are evaluated without being requested, creation merges elements that have no ID, and
    /// names match in any case.
    pub fn edits_leniently(self) -> bool {
        self < Self::new(3, 19, 5)
    }

    /// Whether copying an element into the configuration raises the epoch. Pacemaker 2.1.5 raises
    /// only `num_updates`, as `cibadmin --modify --allow-create` of a new element shows.
    pub fn counts_copies(self) -> bool {
        self >= Self::new(3, 19, 6)
    }
}

impl fmt::Display for FeatureSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch, more] = self.parts;
        write!(f, "{major}.{minor}.{patch}")?;
        if more > 0 { write!(f, ".{more}") } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_compared_not_texts() {
        assert!(FeatureSet::parse("3.16.1") > FeatureSet::parse("3.9"));
        assert_eq!(FeatureSet::parse("3.19"), FeatureSet::parse("3.19.0"));
        assert!(FeatureSet::parse("3.19.0.1") > FeatureSet::new(3, 19, 0));
        assert_eq!(FeatureSet::HIGHEST.to_string(), "3.19.6");
    }

    #[test]
    fn the_texts_match_the_numbers() {
        assert_eq!(FeatureSet::LOWEST.to_string(), FeatureSet::LOWEST_TEXT);
        assert_eq!(FeatureSet::HIGHEST.to_string(), FeatureSet::HIGHEST_TEXT);
    }

    #[test]
    fn malformed_feature_sets_are_read_as_versions() {
        for (text, (major, minor, patch)) in [
            ("", (0, 0, 0)),
            ("x.-1.2a", (0, 0, 0)),
            ("3.19x.6", (3, 19, 0)),
            ("3.19.6x", (3, 19, 6)),
            (" 3.+19.6", (3, 19, 6)),
            ("99999999999.1", (1_215_752_191, 1, 0)),
        ] {
            assert_eq!(FeatureSet::parse(text), FeatureSet::new(major, minor, patch), "{text}");
        }
    }

    #[test]
    fn a_joiner_needs_the_major_and_at_least_the_minor_version() {
        for (dc, joiner, is_accepted) in [
            ("3.16.1", "3.19.6", true),
            ("3.19.6", "3.16.1", false),
            ("3.16.2", "3.16.1", true),
            ("3.16.1", "4.16.1", false),
            ("3.16.1", "", false),
            ("3.16.1", "x.y", false),
        ] {
            let accepts = FeatureSet::parse(dc).accepts_joiner(FeatureSet::parse(joiner));
            assert_eq!(accepts, is_accepted, "{dc} {joiner}");
        }
    }

    #[test]
    fn each_gate_opens_at_its_feature_set() {
        let check = |gate: fn(FeatureSet) -> bool, before: &str, from: &str| {
            assert!(!gate(FeatureSet::parse(before)) && gate(FeatureSet::parse(from)), "{from}");
            assert!(!gate(FeatureSet::parse_or_zero(None)), "{from}");
        };
        check(FeatureSet::has_digest_v2, "3.0.4", "3.0.5");
        check(FeatureSet::has_operation_fail_counts, "3.0.12", "3.0.13");
        check(FeatureSet::has_not_connected_status, "3.1.0", "3.2.0");
        check(FeatureSet::has_full_secure_digest, "3.15.0", "3.16.0");
        check(FeatureSet::has_join_nack, "3.16.2", "3.17.0");
        check(FeatureSet::has_node_state_timestamps, "3.17.4", "3.18.0");
        check(FeatureSet::has_transactions, "3.18.0", "3.19.0");
        check(FeatureSet::has_current_escaping, "3.19.4", "3.19.5");
        check(FeatureSet::has_schema_3_10, "3.19.4", "3.19.5");
        check(|set| !set.edits_leniently(), "3.19.4", "3.19.5");
        check(FeatureSet::counts_copies, "3.19.5", "3.19.6");
    }
}
