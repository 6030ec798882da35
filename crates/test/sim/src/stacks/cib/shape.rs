//! What a cluster of CIB managers is like: its levels, and what its clients do.

use pcmk_types::FeatureSet;
use sansio::observe::Node;
use schema::Version;

use crate::stacks::corosync::shape::Shape as Ring;

/// What the writers do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Work {
    /// Mean time between a writer's turns, in milliseconds.
    pub mean_ms: u64,
    /// Share of changes with a value that makes messages go in parts, per mille.
    pub bulk: u32,
}

/// A cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shape {
    /// Its membership daemon.
    pub ring: Ring,
    /// The feature set of the CIB that every node begins with.
    pub level: FeatureSet,
    /// The highest feature set of each node, from node 1 on.
    pub limits: Vec<FeatureSet>,
    /// The schema of the CIB that every node begins with.
    pub schema: Version,
    /// The newest schema that is installed, on all nodes.
    pub newest_schema: Version,
    /// Nodes begin with nothing on their disks, each with an empty CIB.
    pub empty: bool,
    /// What the writers do.
    pub work: Work,
}

impl Shape {
    /// The highest feature set of a node.
    pub fn limit(&self, node: Node) -> FeatureSet {
        let index = usize::try_from(node.0).unwrap_or(1).saturating_sub(1);
        self.limits.get(index).copied().unwrap_or(FeatureSet::HIGHEST)
    }

    /// The highest that all nodes speak.
    pub fn common_limit(&self) -> FeatureSet {
        self.limits.iter().copied().min().unwrap_or(FeatureSet::HIGHEST)
    }

    /// The file that every node begins with.
    pub fn first_file(&self) -> String {
        let (level, schema) = (self.level, self.schema.name());
        format!(
            "<cib crm_feature_set=\"{level}\" validate-with=\"{schema}\" epoch=\"1\" \
             num_updates=\"0\" admin_epoch=\"0\">\n  <configuration>\n    <crm_config/>\n    \
             <nodes/>\n    <resources/>\n    <constraints/>\n  </configuration>\n</cib>\n"
        )
    }
}
