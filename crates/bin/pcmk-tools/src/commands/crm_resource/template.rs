//! Merges a resource's XML with that of its template, for `--query-xml`.

use ha_xml::{Document, EditError, NodeRef};

/// Builds a resource's element with its template expanded. It has the template's XML attributes
/// apart from the ID, and the template's children followed by its own. If both define an operation,
/// the resource's definition wins.
///
/// # Errors
/// None in practice, because the content comes from a well-formed document.
pub(super) fn expand(resource: NodeRef<'_>, template: NodeRef<'_>) -> Result<Document, EditError> {
    let mut document = Document::new(resource.name())?;
    let root = document.root().id();
    for attribute in template.attrs() {
        let own = (attribute.name == "id").then(|| resource.attr("id")).flatten();
        document.set_attr(root, attribute.name, own.unwrap_or(attribute.value))?;
    }
    let (own, inherited) = (resource.child("operations"), template.child("operations"));
    let both = own.zip(inherited);
    for child in template.elements().filter(|child| both.is_none() || !child.is("operations")) {
        document.insert_copy(root, None, child)?;
    }
    for child in resource.elements() {
        let copy = document.insert_copy(root, None, child)?;
        let Some((own, inherited)) = both.filter(|_| child.is("operations")) else { continue };
        let known: Vec<_> = own.elements().map(operation_key).collect();
        for operation in
            inherited.elements().filter(|operation| !known.contains(&operation_key(*operation)))
        {
            document.insert_copy(copy, None, operation)?;
        }
    }
    Ok(document)
}

/// Identifies an operation by its name and role. The unpromoted role counts as `Started`.
fn operation_key(operation: NodeRef<'_>) -> (Option<&str>, &str) {
    let role = operation.attr("role").unwrap_or("Started");
    let is_unpromoted =
        ["Started", "Unpromoted", "Slave"].iter().any(|r| role.eq_ignore_ascii_case(r));
    (operation.attr("name"), if is_unpromoted { "Started" } else { role })
}
