//! `--set-property` and `--delete`, which address a resource by its element's name and ID.

use ha_xml::patchset::{self, AttrOrder};
use ha_xml::{Document, NodeId, NodeRef};
use pcmk_types::codes::ReturnCode;

use super::args::Args;
use super::error::{CommandError, EINVAL, UsageError};
use super::session::Session;

const RESOURCES: &str = "resources";

/// `--set-property`: sets an XML attribute of a resource.
pub(super) fn set_property(
    session: &mut Session,
    resource: &str,
    name: &str,
    args: &Args,
) -> Result<(), CommandError> {
    let element = args.resource_type.as_deref().filter(|element| !element.is_empty());
    let element = element.ok_or(CommandError::PropertyWithoutType)?;
    let value = args.value.as_deref().filter(|value| !value.is_empty());
    let value = value.ok_or(CommandError::PropertyWithoutValue)?;
    let update = new_element(element, &[("id", resource), (name, value)])?;
    Ok(session.update_cib("cib_modify", RESOURCES, update.root())?)
}

/// `--delete`: removes a resource from the configuration.
pub(super) fn delete(
    session: &mut Session,
    resource: &str,
    args: &Args,
) -> Result<(), CommandError> {
    let Some(element) = &args.resource_type else {
        return Err(match session.cluster.feature_set.has_tools_of_3_0_0() {
            true => UsageError::MissingResourceType.into(),
            false => CommandError::DeleteWithoutType,
        });
    };
    check_deletable(session, element, resource)?;
    if let Some(patch) = deletion_with_tags(session, resource) {
        return Ok(session.patch_cib(patch.root())?);
    }
    let pattern = new_element(element, &[("id", resource)])?;
    Ok(session.update_cib("cib_delete", RESOURCES, pattern.root())?)
}

/// If tags name a resource or its members, returns a patch that deletes it from them too. An
/// upstream DC would otherwise ignore the constraints of those tags for the remaining resources.
fn deletion_with_tags(session: &Session, id: &str) -> Option<Document> {
    let definition = session.stored_definition(id)?;
    let is_deleted = |reference: &NodeRef<'_>| {
        let mut deleted = std::iter::once(definition).chain(definition.descendants());
        deleted.any(|it| it.xml_id().is_some() && it.xml_id() == reference.xml_id())
    };
    let stored = session.stored();
    let mut removals: Vec<NodeId> = Vec::new();
    for tag in stored.root().child("configuration")?.child("tags")?.elements() {
        // The schema allows no empty tag.
        match tag.elements().all(|it| is_deleted(&it)) {
            true => removals.push(tag.id()),
            false => removals.extend(tag.elements().filter(is_deleted).map(NodeRef::id)),
        }
    }
    if removals.is_empty() {
        return None;
    }
    let mut changed = stored.snapshot();
    for element in removals.into_iter().chain([definition.id()]) {
        changed.remove(element).ok()?;
    }
    let mut patch = patchset::diff(stored, &changed, AttrOrder::Ignored)?;
    // Without a version, the patch applies even if the status has changed since the query.
    let version = patch.root().child("version")?.id();
    patch.remove(version).ok()?;
    Some(patch)
}

/// Refuses a delete that would leave a configured resource in place. The CIB manager reports
/// success for a delete that matches nothing.
fn check_deletable(session: &Session, element: &str, id: &str) -> Result<(), CommandError> {
    let actual_id = session.rsc.map_or(id, |rsc| &*session.cluster[rsc].def.id);
    match session.stored_definition(actual_id) {
        Some(found) if actual_id != id || !found.is(element) => Err(CommandError::DeleteMismatch {
            element: element.into(),
            id: id.into(),
            actual_element: found.name().into(),
            actual_id: actual_id.into(),
        }),
        _ => Ok(()),
    }
}

/// A document of one element, for a CIB request. Fails if a name is not valid in XML.
pub(super) fn new_element(name: &str, attributes: &[(&str, &str)]) -> Result<Document, ReturnCode> {
    let mut document = Document::new(name).map_err(|_| EINVAL)?;
    let root = document.root().id();
    for (name, value) in attributes {
        document.set_attr(root, name, value).map_err(|_| EINVAL)?;
    }
    Ok(document)
}
