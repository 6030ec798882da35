//! The configuration of a simulated cluster of CIB managers: feature sets, schemas and workload.

use pcmk_types::FeatureSet;
use sansio::observe::Node;
use schema::Version;

use crate::stacks::corosync::shape::Shape as Ring;

/// The writers' workload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Work {
    /// The mean interval between a writer's attempts to write, in milliseconds.
    pub mean_ms: u64,
    /// The rate per mille of changes that are large enough to be fragmented.
    pub bulk: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shape {
    /// Corosync's configuration.
    pub ring: Ring,
    /// The feature set of the initial CIB.
    pub level: FeatureSet,
    /// The highest feature set that each node supports, starting with node 1.
    pub limits: Vec<FeatureSet>,
    /// The schema of the initial CIB.
    pub schema: Version,
    /// The newest schema that is installed, on all nodes.
    pub newest_schema: Version,
    /// Whether the nodes start without a CIB file, so that each creates an empty CIB.
    pub empty: bool,
    pub work: Work,
}

impl Shape {
    /// The highest feature set that the node supports.
    pub fn limit(&self, node: Node) -> FeatureSet {
        let index = usize::try_from(node.0).unwrap_or(1).saturating_sub(1);
        self.limits.get(index).copied().unwrap_or(FeatureSet::HIGHEST)
    }

    /// The highest feature set that all nodes support.
    pub fn common_limit(&self) -> FeatureSet {
        self.limits.iter().copied().min().unwrap_or(FeatureSet::HIGHEST)
    }

    /// The initial `cib.xml` of every node.
    pub fn initial_cib(&self) -> String {
        let (level, schema) = (self.level, self.schema.name());
        format!(
            "<cib crm_feature_set=\"{level}\" validate-with=\"{schema}\" epoch=\"1\" \
             num_updates=\"0\" admin_epoch=\"0\">\n  <configuration>\n    <crm_config/>\n    \
             <nodes/>\n    <resources/>\n    <constraints/>\n  </configuration>\n</cib>\n"
        )
    }
}
