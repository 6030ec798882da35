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
    /// The lowest feature set of a cluster that Systole can join: that of Pacemaker 2.0.5.
    pub const LOWEST: Self = Self::new(3, 6, 1);
    /// The feature set of Pacemaker 2.1.5, which Debian 12 has.
    pub const PACEMAKER_2_1_5: Self = Self::new(3, 16, 1);
    /// [`Self::PACEMAKER_2_1_5`] for messages and documents.
    pub const PACEMAKER_2_1_5_TEXT: &'static str = "3.16.1";
    /// The feature set of Pacemaker 2.1.9. It applies where a CIB or a request names none.
    pub const DEFAULT: Self = Self::new(3, 19, 6);
    /// [`Self::DEFAULT`] for messages and documents.
    pub const DEFAULT_TEXT: &'static str = "3.19.6";
    /// The feature set of Pacemaker 3.0.0.
    pub const PACEMAKER_3: Self = Self::new(3, 20, 0);
    /// The highest feature set that Systole implements: that of Pacemaker 3.0.2.
    pub const HIGHEST: Self = Self::new(3, 20, 5);
    /// The feature set that is assumed of a DC whose messages state none.
    pub const UNSTATED_DC: Self = Self::new(3, 0, 14);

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

    /// Reads an administrator's choice, which must be a supported `major.minor.patch`.
    ///
    /// # Errors
    /// The text has another form, or is outside the supported range.
    pub fn parse_supported(text: &str) -> Result<Self, UnsupportedFeatureSet> {
        let parsed = Self::parse(text);
        let is_supported = (Self::LOWEST..=Self::HIGHEST).contains(&parsed) && parsed.parts[3] == 0;
        if is_supported && parsed.to_string() == text {
            Ok(parsed)
        } else {
            Err(UnsupportedFeatureSet(text.to_owned()))
        }
    }

    /// The feature set whose rules apply to a document that states this one. No cluster runs below
    /// [`Self::LOWEST`], so such a document is a backup or a saved input, and is treated as
    /// Pacemaker 2.1.5 treats it.
    #[must_use]
    pub fn in_effect(self) -> Self {
        if self < Self::LOWEST { Self::PACEMAKER_2_1_5 } else { self }
    }

    /// Whether the CIB is edited as in Pacemaker 2.1.7 and earlier.
    pub fn edits_leniently(self) -> bool {
        !self.edits_strictly()
    }

    /// The release of Pacemaker that Systole reports as its own at this feature set.
    pub fn release(self) -> &'static str {
        const RELEASES: [(FeatureSet, &str); 3] = [
            (FeatureSet::HIGHEST, "3.0.2"),
            (FeatureSet::new(3, 20, 1), "3.0.1"),
            (FeatureSet::PACEMAKER_3, "3.0.0"),
        ];
        RELEASES.iter().find(|(first, _)| self >= *first).map_or("2.1.9", |(_, release)| release)
    }

    /// Whether a DC with this feature set lets a node join. The node needs the same major
    /// version and at least the same minor version.
    pub fn accepts_joiner(self, joiner: Self) -> bool {
        self.parts[0] == joiner.parts[0] && self.parts[1] <= joiner.parts[1]
    }
}

impl Default for FeatureSet {
    fn default() -> Self {
        Self::DEFAULT
    }
}

/// Defines a method for each row, which is true from that feature set on.
macro_rules! gates {
    ($($(#[doc = $doc:literal])+ $name:ident: ($major:literal, $minor:literal, $patch:literal),)+) => {
        impl FeatureSet {
            $($(#[doc = $doc])+
            pub fn $name(self) -> bool {
                self >= Self::new($major, $minor, $patch)
            })+
        }
    };
}

// What each feature set changes, oldest first.
gates! {
    /// Digests of documents use format 2.
    has_digest_v2: (3, 0, 5),
    /// There is a fail count for each operation instead of one for each resource.
    has_operation_fail_counts: (3, 0, 13),
    /// A DC understands the execution statuses `NotConnected` and `Invalid`.
    has_not_connected_status: (3, 2, 0),
    /// Roles are called `Promoted` and `Unpromoted` instead of `Master` and `Slave`.
    has_promoted_role_names: (3, 9, 0),
    /// Controllers know the action `reload-agent`. Older ones know only `reload`.
    has_reload_agent: (3, 10, 0),
    /// Every node has schema 3.7.
    has_schema_3_7: (3, 10, 0),
    /// A DC understands the execution statuses `NoFenceDevice` and `NoSecrets`.
    has_no_secrets_status: (3, 11, 0),
    /// Non-ASCII characters in XML values are written as UTF-8 instead of as octal escapes, which
    /// changes digests.
    has_utf8_values: (3, 15, 0),
    /// Every node has schema 3.8.
    has_schema_3_8: (3, 15, 0),
    /// The secure digest covers all parameters that are not private, instead of only those that
    /// the agent's metadata lists.
    has_full_secure_digest: (3, 16, 0),
    /// Every node has schema 3.9.
    has_schema_3_9: (3, 16, 1),
    /// A node that the DC rejects can handle a join nack.
    has_join_nack: (3, 17, 0),
    /// Every node reads a timestamp as `in_ccm` of a `node_state`.
    reads_node_state_timestamps: (3, 18, 0),
    /// The CIB manager supports transactions.
    has_transactions: (3, 19, 0),

    /// XML is escaped as in Pacemaker 2.1.8 and later, which changes digests.
    has_current_escaping: (3, 19, 5),
    /// Every node has schema 3.10.
    has_schema_3_10: (3, 19, 5),
    /// Increments (`x++`, `x+=5`) are evaluated only on request, creation does not merge
    /// elements without an ID, and names are case-sensitive.
    edits_strictly: (3, 19, 5),
    /// Copying an element into the configuration raises the epoch. Pacemaker 2.1.5 raises only
    /// `num_updates`, as `cibadmin --modify --allow-create` of a new element shows.
    counts_copies: (3, 19, 6),
    /// `fence-remote-without-quorum` exists, as it does from Pacemaker 2.1.10 on.
    has_inquorate_remote_option: (3, 19, 6),

    /// Every node has schema 4.0, and readers convert an older CIB to it in memory.
    has_schema_4_0: (3, 20, 0),
    /// `concurrent-fencing` defaults to true, `globally-unique` to whether `clone-node-max`
    /// exceeds 1, and `pcmk_host_argument` to none for an agent without `port` or `plug`.
    has_pacemaker_3_defaults: (3, 20, 0),
    /// A rule, constraint or history entry with an invalid value is ignored as a whole, instead
    /// of being used with a default.
    ignores_invalid_input: (3, 20, 0),
    /// Node attribute expressions are not evaluated for meta-attributes, and the first of an
    /// operation's duplicate meta-attributes, or of duplicate transient attributes, applies.
    has_uniform_meta_attributes: (3, 20, 0),
    /// Results and policies are printed in Pacemaker 3's words, such as `Not installed`.
    has_pacemaker_3_wording: (3, 20, 0),
    /// Transitions are numbered from 1, and fencing actions carry no node attributes.
    has_pacemaker_3_graph: (3, 20, 0),
    /// A history entry without `on_node` is on another node than one that has it, and the node
    /// attribute `probe_complete` has no effect. Only Pacemaker 1 wrote such a status section.
    drops_pacemaker_1_status: (3, 20, 0),
    /// Replacing `<configuration>` with an equal one raises `num_updates` instead of `epoch`.
    keeps_epoch_of_equal_configuration: (3, 20, 0),
    /// `failure-timeout` is rounded to the nearest second, and to at least 1, instead of down.
    rounds_failure_timeout: (3, 20, 0),
    /// The rules of parameters that nothing needs are not evaluated, and so cause no recheck.
    reads_parameters_on_demand: (3, 20, 0),
    /// `in_ccm` and `crmd` in `node_state` are always timestamps. Pacemaker writes them from 3.18.0
    /// on, but the agents and shells of a distribution with Pacemaker 2.1.5 read only words.
    has_node_state_timestamps: (3, 20, 0),
    /// Tools have the defaults, messages and exit statuses of Pacemaker 3.0.0.
    has_tools_of_3_0_0: (3, 20, 0),

    /// `fence-remote-without-quorum` is false by default.
    protects_inquorate_remotes: (3, 20, 1),
    /// The parents of an unmanaged resource count as active on its node even if that is offline.
    has_active_unmanaged_parents: (3, 20, 1),
    /// `crm_simulate` shows no capacity for the nodes of bundles.
    hides_bundle_capacities: (3, 20, 1),
    /// Fence agents get `nodeid` only if it is configured.
    omits_fence_nodeid: (3, 20, 1),
    /// Tools have the messages and exit statuses of Pacemaker 3.0.1, such as 114 without a DC.
    has_tools_of_3_0_1: (3, 20, 1),

    /// CIB managers may lack `cib_sync_one`.
    lacks_sync_one: (3, 20, 2),

    /// Options, graphs and XML API 2.42 use the names `fencing-*` and `removed`.
    has_fencing_names: (3, 20, 5),
    /// The attribute manager's elected writer erases the transient attributes of a lost node.
    has_erasing_writer: (3, 20, 5),
    /// Tools have the defaults, messages and exit statuses of Pacemaker 3.0.2.
    has_tools_of_3_0_2: (3, 20, 5),
}

/// The error of [`FeatureSet::parse_supported`]. It holds the rejected input.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "'{0}' is not a supported feature set; use one from {lowest} to {highest}",
    lowest = FeatureSet::LOWEST,
    highest = FeatureSet::HIGHEST
)]
pub struct UnsupportedFeatureSet(String);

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
        assert_eq!(FeatureSet::HIGHEST.to_string(), "3.20.5");
    }

    #[test]
    fn the_texts_match_the_numbers() {
        assert_eq!(FeatureSet::PACEMAKER_2_1_5.to_string(), FeatureSet::PACEMAKER_2_1_5_TEXT);
        assert_eq!(FeatureSet::DEFAULT.to_string(), FeatureSet::DEFAULT_TEXT);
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
            ("3.6.1", "3.16.1", true),
            ("3.11.0", "3.6.1", false),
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
        check(FeatureSet::has_promoted_role_names, "3.6.1", "3.9.0");
        check(FeatureSet::has_reload_agent, "3.9.0", "3.10.0");
        check(FeatureSet::has_no_secrets_status, "3.10.2", "3.11.0");
        check(FeatureSet::has_utf8_values, "3.11.0", "3.15.0");
        check(FeatureSet::has_full_secure_digest, "3.15.0", "3.16.0");
        check(FeatureSet::has_join_nack, "3.16.2", "3.17.0");
        check(FeatureSet::reads_node_state_timestamps, "3.17.4", "3.18.0");
        check(FeatureSet::has_node_state_timestamps, "3.19.6", "3.20.0");
        check(FeatureSet::has_transactions, "3.18.0", "3.19.0");
        check(FeatureSet::has_current_escaping, "3.19.4", "3.19.5");
        check(FeatureSet::has_schema_3_10, "3.19.4", "3.19.5");
        check(FeatureSet::edits_strictly, "3.19.4", "3.19.5");
        check(FeatureSet::counts_copies, "3.19.5", "3.19.6");
        check(FeatureSet::has_schema_4_0, "3.19.7", "3.20.0");
        check(FeatureSet::protects_inquorate_remotes, "3.20.0", "3.20.1");
        check(FeatureSet::has_fencing_names, "3.20.4", "3.20.5");
    }

    #[test]
    fn an_administrator_must_name_a_supported_feature_set() {
        assert_eq!(FeatureSet::parse_supported("3.20.0"), Ok(FeatureSet::PACEMAKER_3));
        for text in ["", "3.20", "3.20.0x", "3.20.0.1", "3.6.0", "3.20.6", " 3.20.0"] {
            let refusal = FeatureSet::parse_supported(text).unwrap_err().to_string();
            assert!(refusal.ends_with("from 3.6.1 to 3.20.5"), "{refusal}");
        }
    }
}
