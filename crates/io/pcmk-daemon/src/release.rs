//! The Pacemaker release and feature set that the daemons present.

use pcmk_types::FeatureSet;

use crate::environment::non_empty_variable;

/// The output of `--version`: the Pacemaker release that the daemons behave as, and Systole's own
/// version.
pub fn version() -> String {
    let release = initial_feature_set().release();
    format!("Pacemaker {release} (Systole {})\n{}", cli_help::RELEASE, cli_help::release_line())
}

/// The feature set of a new CIB: Pacemaker 3's if schema 4.0 is installed, otherwise the default.
pub fn initial_feature_set() -> FeatureSet {
    let has_schema = std::path::Path::new("/usr/share/pacemaker/pacemaker-4.0.rng").exists();
    if has_schema { FeatureSet::PACEMAKER_3 } else { FeatureSet::DEFAULT }
}

/// The unparsed value of `SYSTOLE_FEATURE_SET`, with which the administrator limits the feature set
/// that this node may use. `None` means no limit.
pub fn feature_limit() -> Option<String> {
    non_empty_variable("SYSTOLE_FEATURE_SET")?.into_string().ok()
}
