//! Builds the CIB requests that write attribute values: one modification for the values that are
//! set, and XPath expressions for those that are deleted [ATTR-8].

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::{Document, Form, NodeId};

use crate::table::{Attribute, Value};
use crate::update::SetType;

/// The most paths in one XPath union. libxml2 recurses once for each.
const MAX_PATHS_PER_DELETION: usize = 100;

/// Identifies an attribute set in the CIB's status section.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SetLocation {
    /// The node's ID in the CIB.
    uuid: String,
    set_type: SetType,
    set_id: String,
}

#[derive(Clone, Debug)]
struct NvPair {
    id: String,
    name: String,
    value: String,
}

/// Values that are written together, in the name of one user.
#[derive(Clone, Debug, Default)]
pub(crate) struct Batch {
    names: BTreeSet<String>,
    /// The values to set.
    sets: BTreeMap<SetLocation, Vec<NvPair>>,
    /// The XPath of each value to delete.
    deletion_paths: Vec<String>,
    /// All values, with their attribute names.
    values: Vec<(String, Value)>,
}

impl Batch {
    /// Adds a value of the node whose ID in the CIB is `uuid`, unless it is a deletion that the CIB
    /// already has.
    pub(crate) fn add(&mut self, name: &str, attribute: &Attribute, uuid: &str, value: &Value) {
        if value.current.is_none() && value.deleted_in_cib {
            return;
        }
        let custom_set = attribute.set_id.as_deref();
        let set_id = custom_set.map_or_else(|| default_set_id(uuid), sanitize_id);
        let location = SetLocation { uuid: uuid.to_owned(), set_type: attribute.set_type, set_id };
        let id = nvpair_id(custom_set, uuid, name);
        self.names.insert(name.to_owned());
        self.values.push((name.to_owned(), value.clone()));
        match &value.current {
            Some(current) => {
                let pair = NvPair { id, name: name.to_owned(), value: current.clone() };
                self.sets.entry(location).or_default().push(pair);
            }
            None => self.deletion_paths.push(location.nvpair_path(&id, name)),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    pub(crate) fn attribute_names(&self) -> &BTreeSet<String> {
        &self.names
    }

    /// The values to set or delete, each with its attribute's name.
    pub(crate) fn values(&self) -> &[(String, Value)] {
        &self.values
    }

    pub(crate) fn sets_values(&self) -> bool {
        !self.sets.is_empty()
    }

    /// The XML that a `modify` request merges into the status section.
    pub(crate) fn modification(&self) -> String {
        let mut doc = Document::new("status").expect("a name of XML");
        let root = doc.root().id();
        for (location, pairs) in &self.sets {
            let mut parent = root;
            for (element, id) in [
                ("node_state", &location.uuid),
                ("transient_attributes", &location.uuid),
                (location.set_type.name(), &location.set_id),
            ] {
                parent = add_element(&mut doc, parent, element, &[("id", id)]);
            }
            for NvPair { id, name, value } in pairs {
                let attrs = [("id", &**id), ("name", &**name), ("value", &**value)];
                add_element(&mut doc, parent, "nvpair", &attrs);
            }
        }
        doc.to_text(Form::UNFORMATTED)
    }

    /// The XPath expressions of the `delete` requests.
    pub(crate) fn deletions(&self) -> impl Iterator<Item = String> {
        self.deletion_paths.chunks(MAX_PATHS_PER_DELETION).map(|paths| paths.join("|"))
    }
}

impl SetLocation {
    fn nvpair_path(&self, id: &str, name: &str) -> String {
        let (node, set) = (predicate("id", &self.uuid), predicate("id", &self.set_id));
        let (id, name) = (predicate("id", id), predicate("name", name));
        let set_type = self.set_type.name();
        format!(
            "/cib/status/node_state{node}/transient_attributes{node}/{set_type}{set}/nvpair{id}{name}"
        )
    }
}

/// The XPath expressions that select the transient attributes with these `nvpair` IDs.
pub(crate) fn deletions_by_id(ids: &BTreeSet<String>) -> Vec<String> {
    let path =
        |id: &String| format!("/cib/status/*/transient_attributes/*/nvpair{}", predicate("id", id));
    let paths: Vec<String> = ids.iter().map(path).collect();
    paths.chunks(MAX_PATHS_PER_DELETION).map(|paths| paths.join("|")).collect()
}

/// The ID of the set that holds a node's attributes unless they name another.
pub(crate) fn default_set_id(uuid: &str) -> String {
    sanitize_id(&format!("status-{uuid}"))
}

/// The ID of the `nvpair` that holds a node's value.
pub(crate) fn nvpair_id(set_id: Option<&str>, uuid: &str, name: &str) -> String {
    match set_id {
        Some(set) => sanitize_id(&format!("{set}-{name}")),
        None => sanitize_id(&format!("status-{uuid}-{name}")),
    }
}

/// Replaces the characters that are invalid in an XML ID, as upstream does.
fn sanitize_id(id: &str) -> String {
    id.replace([':', '#'], ".")
}

/// An XPath predicate that compares an XML attribute with a value. XPath has no escapes, so a value
/// with both kinds of quotes needs `concat()`.
fn predicate(name: &str, value: &str) -> String {
    match (value.contains('\''), value.contains('"')) {
        (false, _) => format!("[@{name}='{value}']"),
        (true, false) => format!("[@{name}=\"{value}\"]"),
        (true, true) => format!("[@{name}=concat('{}')]", value.replace('\'', "',\"'\",'")),
    }
}

/// Appends an element with these attributes to `parent`. Errors are ignored, because the values
/// arrived in XML and so are valid.
fn add_element(doc: &mut Document, parent: NodeId, name: &str, attrs: &[(&str, &str)]) -> NodeId {
    let element = doc.add_element(parent, name).unwrap_or(parent);
    for (name, value) in attrs {
        let _ = doc.set_attr(element, name, value);
    }
    element
}
