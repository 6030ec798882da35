//! The document of an empty CIB.

use ha_xml::{Document, EditError};
use pcmk_types::FeatureSet;

/// Builds an empty CIB, as `createEmptyCib` in Pacemaker's `lib/cib/cib_utils.c` does.
pub(crate) fn skeleton(
    feature_set: FeatureSet,
    newest_schema: schema::Version,
    epoch: u32,
) -> Result<Document, EditError> {
    let mut new = Document::new("cib")?;
    let root = new.root().id();
    new.set_attr(root, "crm_feature_set", &feature_set.to_string())?;
    new.set_attr(root, "validate-with", &newest_schema.name())?;
    new.set_attr(root, "epoch", &epoch.to_string())?;
    new.set_attr(root, "num_updates", "0")?;
    new.set_attr(root, "admin_epoch", "0")?;
    let configuration = new.add_element(root, "configuration")?;
    new.add_element(root, "status")?;
    for section in ["crm_config", "nodes", "resources", "constraints"] {
        new.add_element(configuration, section)?;
    }
    Ok(new)
}
