//! The feature level: as which version the daemon speaks (`docs/spec/feature-level.md`).

use pcmk_types::FeatureSet;
use schema::Version;

/// Where the schema directory ends below this, a new CIB is of the lowest level:
/// what is installed beside us is older.
const SCHEMA_OF_DEFAULT: Version = Version::V3_10;

/// The level at which we speak where the CIB has this feature set: never above
/// the local limit, never below what we speak at all.
pub fn of_cib(feature_set: Option<FeatureSet>, limit: FeatureSet) -> FeatureSet {
    feature_set.unwrap_or_default().min(limit).max(FeatureSet::LOWEST)
}

/// The level of a CIB that is made from nothing, where the newest schema is this.
pub fn of_new_cib(newest_schema: Version, limit: FeatureSet) -> FeatureSet {
    if newest_schema < SCHEMA_OF_DEFAULT {
        limit.min(FeatureSet::LOWEST)
    } else {
        limit.min(cib::initial_feature_set(newest_schema))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels() {
        let level = FeatureSet::parse;
        let highest = FeatureSet::HIGHEST;
        assert_eq!(of_cib(Some(level("3.16.1")), highest), FeatureSet::LOWEST);
        assert_eq!(of_cib(Some(level("3.20.0")), highest), level("3.20.0"));
        assert_eq!(of_cib(Some(level("3.21.0")), highest), highest);
        assert_eq!(of_cib(Some(highest), level("3.17.0")), level("3.17.0"));
        assert_eq!(of_cib(Some(level("3.0.14")), highest), FeatureSet::LOWEST);
        assert_eq!(of_cib(None, highest), level("3.19.6"));
        assert_eq!(of_new_cib(Version::new(3, 9), highest), FeatureSet::LOWEST);
        assert_eq!(of_new_cib(Version::new(3, 10), highest), level("3.19.6"));
        assert_eq!(of_new_cib(Version::V4_0, highest), level("3.20.0"));
    }
}
