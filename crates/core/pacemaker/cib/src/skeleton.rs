//! The document of an empty CIB.

use ha_xml::{Document, EditError, NodeId};
use pcmk_types::{FeatureSet, build_defaults};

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
    add_build_defaults(&mut new, configuration)?;
    Ok(new)
}

/// Adds the resource defaults that this build gives a new CIB, with the IDs that upstream uses.
///
/// # Errors
/// The build's value has a character that XML cannot hold.
pub fn add_build_defaults(cib: &mut Document, configuration: NodeId) -> Result<(), EditError> {
    let Some(stickiness) = build_defaults::RESOURCE_STICKINESS else { return Ok(()) };
    let defaults = cib.add_element(configuration, "rsc_defaults")?;
    let set = cib.add_element(defaults, "meta_attributes")?;
    cib.set_attr(set, "id", "build-resource-defaults")?;
    let pair = cib.add_element(set, "nvpair")?;
    cib.set_attr(pair, "id", "build-resource-stickiness")?;
    cib.set_attr(pair, "name", "resource-stickiness")?;
    cib.set_attr(pair, "value", stickiness)?;
    Ok(())
}
