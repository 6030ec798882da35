//! The feature set whose protocol and behaviour the daemon follows; see
//! `docs/spec/feature-level.md`.

use pcmk_types::FeatureSet;
use schema::Version;

/// If the newest installed schema is older than this, the Pacemaker packages on this node are older
/// too, and a new CIB gets the lowest feature set.
const SCHEMA_OF_DEFAULT: Version = Version::V3_10;

/// The feature set to use for a CIB that has `feature_set`. It is never above the local limit, and
/// never below the lowest that Systole supports.
pub(crate) fn of_cib(feature_set: Option<FeatureSet>, limit: FeatureSet) -> FeatureSet {
    feature_set.unwrap_or_default().min(limit).max(FeatureSet::LOWEST)
}

/// The feature set of a new, empty CIB, given the newest installed schema.
pub(crate) fn of_new_cib(newest_schema: Version, limit: FeatureSet) -> FeatureSet {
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
