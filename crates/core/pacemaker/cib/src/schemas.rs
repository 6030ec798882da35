//! The schemas that a feature set allows.

use ha_xml::NodeRef;
use pcmk_types::FeatureSet;
use schema::Version;

/// The newest schema that every node with this feature set has.
pub fn newest_schema(feature_set: FeatureSet) -> Version {
    match feature_set.in_effect() {
        it if it.has_schema_4_0() => Version::V4_0,
        it if it.has_schema_3_10() => Version::V3_10,
        it if it.has_schema_3_9() => Version::new(3, 9),
        it if it.has_schema_3_8() => Version::new(3, 8),
        it if it.has_schema_3_7() => Version::new(3, 7),
        _ => Version::new(3, 5),
    }
}

/// The newest schema that a node uses for a CIB, given the newest one in its schema directory.
///
/// Whether schema 4.0 is used depends only on the CIB, not on the installed files. Its file must
/// not be installed next to Pacemaker 2's libraries, because they would then require that schema of
/// every CIB.
pub fn usable_schema(installed: Version, cib: NodeRef<'_>) -> Version {
    let feature_set = FeatureSet::parse_or_zero(cib.attr("crm_feature_set"));
    let cib_schema = cib.attr("validate-with").and_then(Version::from_name);
    if feature_set.has_schema_4_0() || cib_schema == Some(Version::V4_0) {
        Version::V4_0
    } else {
        installed.min(Version::V3_10)
    }
}

/// Describes what makes a CIB newer than Systole supports, if anything does.
pub fn too_new(cib: NodeRef<'_>) -> Option<String> {
    let feature_set = FeatureSet::parse_or_zero(cib.attr("crm_feature_set"));
    let schema = cib.attr("validate-with").and_then(Version::from_name);
    let (requirement, limit) = match schema.filter(|schema| *schema > Version::V4_0) {
        Some(schema) => (format!("schema {schema}"), Version::V4_0.to_string()),
        None if feature_set <= FeatureSet::HIGHEST => return None,
        None => (format!("feature set {feature_set}"), FeatureSet::HIGHEST.to_string()),
    };
    Some(format!(
        "The CIB has {requirement}, which is newer than this release of Systole supports ({limit})"
    ))
}

/// The feature set of a new CIB: Pacemaker 3's if schema 4.0 is installed, otherwise the default.
pub fn initial_feature_set(installed: Version) -> FeatureSet {
    if installed >= Version::V4_0 { FeatureSet::PACEMAKER_3 } else { FeatureSet::DEFAULT }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schemas_of_feature_sets() {
        for (text, minor) in
            [("3.6.1", 5), ("3.10.0", 7), ("3.11.0", 7), ("3.15.0", 8), ("3.0.1", 9)]
        {
            assert_eq!(newest_schema(FeatureSet::parse(text)), Version::new(3, minor), "{text}");
        }
        assert_eq!(newest_schema(FeatureSet::PACEMAKER_2_1_5), Version::new(3, 9));
        assert_eq!(newest_schema(FeatureSet::parse("3.19.0")), Version::new(3, 9));
        assert_eq!(newest_schema(FeatureSet::parse("3.19.5")), Version::new(3, 10));
        assert_eq!(newest_schema(FeatureSet::parse("3.19.7")), Version::V3_10);
        assert_eq!(newest_schema(FeatureSet::PACEMAKER_3), Version::V4_0);
    }
}
