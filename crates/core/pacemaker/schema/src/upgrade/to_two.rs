//! The transformation from schema 1.3 to 2.0, which concerns only ACLs.
//!
//! Each `acl_user` becomes an `acl_target`, and its own permissions move to a generated role.
//! `read`, `write` and `deny` become `acl_permission` elements with a `kind`.

use ha_xml::{Document, EditError, NodeId, NodeRef};

pub(super) fn upgrade(document: &mut Document) -> Result<(), EditError> {
    let old = document.snapshot();
    let acls = old.root().child("configuration").and_then(|node| node.child("acls"));
    let Some(acls) = acls else { return Ok(()) };
    for user in acls.elements() {
        match user.name() {
            "acl_user" => convert_user(document, acls.id(), user)?,
            "acl_role" => convert_role(document, user)?,
            _ => {}
        }
    }
    Ok(())
}

fn convert_role(document: &mut Document, role: NodeRef<'_>) -> Result<(), EditError> {
    for permission in role.elements() {
        add_permission(document, role.id(), Some(permission.id()), permission)?;
        document.remove(permission.id())?;
    }
    Ok(())
}

fn convert_user(document: &mut Document, acls: NodeId, user: NodeRef<'_>) -> Result<(), EditError> {
    let target = document.insert_element(acls, Some(user.id()), "acl_target")?;
    for attr in user.attrs() {
        document.set_attr(target, attr.name, attr.value)?;
    }
    let id = user.xml_id().unwrap_or_default();
    let roles: Vec<_> = user.elements().filter(|child| child.is("role_ref")).collect();
    for role in &roles {
        let new = document.add_element(target, "role")?;
        for attr in role.attrs() {
            document.set_attr(new, attr.name, attr.value)?;
        }
    }
    if roles.is_empty() && user.elements().next().is_some() {
        let role_id = format!("auto-{id}");
        let reference = document.add_element(target, "role")?;
        document.set_attr(reference, "id", &role_id)?;
        let role = document.insert_element(acls, Some(user.id()), "acl_role")?;
        document.set_attr(role, "id", &role_id)?;
        for permission in user.elements() {
            add_permission(document, role, None, permission)?;
        }
    }
    document.remove(user.id())
}

/// Converts a `read`, `write` or `deny` element. It selects by ID, by element name or by XPath. An
/// `attribute` is kept with an element name, becomes a predicate of an XPath, and is dropped with
/// an ID.
fn add_permission(
    document: &mut Document,
    role: NodeId,
    before: Option<NodeId>,
    old: NodeRef<'_>,
) -> Result<(), EditError> {
    let new = document.insert_element(role, before, "acl_permission")?;
    if let Some(id) = old.xml_id() {
        document.set_attr(new, "id", id)?;
    }
    document.set_attr(new, "kind", old.name())?;
    let attribute = old.attr("attribute");
    if let Some(reference) = old.attr("ref") {
        document.set_attr(new, "reference", reference)?;
    } else if let Some(tag) = old.attr("tag") {
        document.set_attr(new, "object-type", tag)?;
        if let Some(attribute) = attribute {
            document.set_attr(new, "attribute", attribute)?;
        }
    } else if let Some(path) = old.attr("xpath") {
        let path = match attribute {
            Some(attribute) => format!("{path}[@{attribute}]"),
            None => path.into(),
        };
        document.set_attr(new, "xpath", &path)?;
    }
    Ok(())
}
