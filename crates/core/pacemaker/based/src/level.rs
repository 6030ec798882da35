//! The feature set whose protocol and behaviour the daemon follows; see
//! `docs/spec/feature-level.md`.

use cib::Operation;
use pcmk_types::FeatureSet;
use schema::Version;

use crate::request::Request;

/// If the newest installed schema is older than this, the Pacemaker packages on this node are older
/// too, and a new CIB gets the feature set of Pacemaker 2.1.5.
const SCHEMA_OF_DEFAULT: Version = Version::V3_10;

/// The feature set to use for a CIB that has `feature_set`. It is never above the local limit, and
/// never below the lowest that Systole supports.
pub(crate) fn of_cib(feature_set: Option<FeatureSet>, limit: FeatureSet) -> FeatureSet {
    feature_set.unwrap_or_default().in_effect().min(limit).max(FeatureSet::LOWEST)
}

/// The feature set of a new, empty CIB, given the newest installed schema.
pub(crate) fn of_new_cib(newest_schema: Version, limit: FeatureSet) -> FeatureSet {
    if newest_schema < SCHEMA_OF_DEFAULT {
        limit.min(FeatureSet::PACEMAKER_2_1_5)
    } else {
        limit.min(cib::initial_feature_set(newest_schema))
    }
}

/// [FL-4] The schema of a new, empty CIB. Schema 3.10 accepts the same documents as 3.9, but the tools
/// of Pacemaker 2.1.5 on a remote node or in a container cannot read a CIB that names it.
pub(crate) fn schema_of_new_cib(installed: Version, feature_set: FeatureSet) -> Version {
    match installed.min(cib::newest_schema(feature_set)) {
        Version::V3_10 => Version::new(3, 9),
        newest => newest,
    }
}

/// [FL-7] Why a stored CIB with this feature set is refused, and what the administrator can do.
pub(crate) fn too_old_text(feature_set: FeatureSet) -> String {
    format!(
        "The CIB has feature set {feature_set}, which is older than Systole supports ({}, \
         Pacemaker 2.0.5). Its files are unchanged. To keep a way back, reinstall Pacemaker and \
         upgrade the cluster to 2.0.5 or later first. Otherwise stop the cluster on all nodes, and \
         run this on each, which cannot be undone: CIB_file=/var/lib/pacemaker/cib/cib.xml \
         cibadmin --modify --xml-text '<cib crm_feature_set=\"{}\"/>'",
        FeatureSet::LOWEST,
        FeatureSet::PACEMAKER_2_1_5
    )
}

/// [FL-8] The feature set that a peer's request would impose on this node's CIB, if it is too old.
/// A full sync states that of its sender, and a new DC writes its own to the root element.
pub(crate) fn too_old_in(request: &Request, operation: Operation) -> Option<FeatureSet> {
    let stated = match operation {
        Operation::Replace if request.is_global_update() => request.attr("crm_feature_set"),
        Operation::Modify if request.attr("cib_clientname") == Some("crmd") => {
            request.data().filter(|data| data.is("cib"))?.attr("crm_feature_set")
        }
        _ => None,
    };
    stated.map(FeatureSet::parse).filter(|stated| *stated < FeatureSet::LOWEST)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels() {
        let level = FeatureSet::parse;
        let highest = FeatureSet::HIGHEST;
        assert_eq!(of_cib(Some(level("3.16.1")), highest), FeatureSet::PACEMAKER_2_1_5);
        assert_eq!(of_cib(Some(level("3.6.1")), highest), FeatureSet::LOWEST);
        assert_eq!(of_cib(Some(level("3.20.0")), highest), level("3.20.0"));
        assert_eq!(of_cib(Some(level("3.21.0")), highest), highest);
        assert_eq!(of_cib(Some(highest), level("3.17.0")), level("3.17.0"));
        assert_eq!(of_cib(Some(level("3.0.14")), highest), FeatureSet::PACEMAKER_2_1_5);
        assert_eq!(of_cib(None, highest), level("3.19.6"));
        assert_eq!(of_new_cib(Version::new(3, 9), highest), FeatureSet::PACEMAKER_2_1_5);
        assert_eq!(of_new_cib(Version::new(3, 10), highest), level("3.19.6"));
        assert_eq!(of_new_cib(Version::V4_0, highest), level("3.20.0"));
    }
}

#[cfg(test)]
#[test]
fn a_new_cib_has_a_schema_that_older_remote_nodes_know() {
    assert_eq!(schema_of_new_cib(Version::V3_10, FeatureSet::DEFAULT), Version::new(3, 9));
    assert_eq!(schema_of_new_cib(Version::V4_0, FeatureSet::PACEMAKER_3), Version::V4_0);
}
