//! The schemas that a feature set allows.

use pcmk_types::FeatureSet;
use schema::{VERSIONS, Version};

/// The newest schema that every node with this feature set has.
pub fn newest_schema(feature_set: FeatureSet) -> Version {
    if feature_set.has_schema_3_10() { VERSIONS[VERSIONS.len() - 1] } else { Version::new(3, 9) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schemas_of_feature_sets() {
        assert_eq!(newest_schema(FeatureSet::LOWEST), Version::new(3, 9));
        assert_eq!(newest_schema(FeatureSet::parse("3.19.0")), Version::new(3, 9));
        assert_eq!(newest_schema(FeatureSet::parse("3.19.5")), Version::new(3, 10));
    }
}
