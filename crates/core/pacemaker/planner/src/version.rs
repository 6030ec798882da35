//! The version by which a tool recognizes that the DC has the same planner as itself.

use pcmk_types::FeatureSet;

/// The value of the cluster option `dc-version` if the DC runs this release.
///
/// crmsh derives what it may configure from the leading Pacemaker version. The commit is left out,
/// because the controller's outputs must be the same when another build replays its recording.
pub fn dc_version(feature_set: FeatureSet) -> String {
    format!("{}-systole{}", feature_set.release(), env!("CARGO_PKG_VERSION"))
}
