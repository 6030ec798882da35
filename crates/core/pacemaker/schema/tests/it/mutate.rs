//! Small random mutations of documents, most of which make them invalid.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::{Document, NodeId};
use sansio::Rng;
use schema::Validator;

pub(crate) const DOCUMENTS: [&str; 3] = [
    include_str!("../documents/1.xml"),
    include_str!("../documents/2.xml"),
    include_str!("../documents/3.xml"),
];

/// The elements, attribute names and values of the sample documents, from which mutations draw.
pub(crate) struct Mutator {
    documents: Vec<Document>,
    names: Vec<String>,
    attributes: Vec<String>,
    values: BTreeMap<String, Vec<String>>,
}

impl Mutator {
    pub(crate) fn new() -> Self {
        let documents: Vec<_> =
            DOCUMENTS.iter().map(|text| Document::parse(text.as_bytes()).unwrap()).collect();
        let (mut names, mut values) =
            (BTreeSet::new(), BTreeMap::<String, BTreeSet<String>>::new());
        for document in &documents {
            for node in document.root().descendants().filter(|node| node.is_element()) {
                names.insert(node.name().to_string());
                for attr in node.attrs() {
                    values.entry(attr.name.into()).or_default().insert(attr.value.into());
                }
            }
        }
        // Edge cases that some datatypes accept and others reject.
        for all in values.values_mut() {
            let more =
                ["", "1", "-1", "true", "a b", " x ", "a:b", "INFINITY", "1x", "no_quorum_policy"];
            all.extend(more.map(String::from));
        }
        Self {
            documents,
            names: names.into_iter().collect(),
            attributes: values.keys().cloned().collect(),
            values: values
                .into_iter()
                .map(|(name, all)| (name, all.into_iter().collect()))
                .collect(),
        }
    }

    /// A sample document, usually repaired to be valid in the validator's version, and then mutated
    /// up to twice.
    pub(crate) fn document(&self, validator: &mut Validator, rng: &mut Rng) -> Document {
        let mut document = rng.pick(&self.documents).unwrap().clone();
        document.index_ids(1);
        if !rng.chance(50) {
            repair(&mut document, validator);
        }
        for _ in 0..rng.below(3) {
            self.mutate(&mut document, rng);
        }
        document
    }

    /// Makes one random edit. An edit that the document rejects is skipped.
    pub(crate) fn mutate(&self, document: &mut Document, rng: &mut Rng) {
        let nodes: Vec<NodeId> = document
            .root()
            .descendants()
            .filter(|node| node.is_element() && !node.ancestors().any(|n| n.is("status")))
            .map(ha_xml::NodeRef::id)
            .collect();
        let node = *rng.pick(&nodes).unwrap();
        match rng.below(12) {
            0..=2 => {
                let attribute = rng.pick(&self.attributes).unwrap();
                let value = rng.pick(&self.values[attribute]).unwrap();
                document.set_attr(node, attribute, value).unwrap();
            }
            3..=4 => {
                let own: Vec<_> = document.node(node).attrs().map(|a| a.name.to_string()).collect();
                let Some(attribute) = rng.pick(&own) else { return };
                let value = self.values.get(attribute).and_then(|all| rng.pick(all));
                document.set_attr(node, attribute, value.map_or("z", |v| v)).unwrap();
            }
            5..=6 => {
                let own: Vec<_> = document.node(node).attrs().map(|a| a.name.to_string()).collect();
                if let Some(attribute) = rng.pick(&own) {
                    document.remove_attr(node, attribute);
                }
            }
            7 => document.remove(node).unwrap(),
            8 => {
                let name = rng.pick(&self.names).unwrap();
                let new = document.add_element(node, name).unwrap();
                document.set_attr(new, "id", &format!("new{}", rng.below(100))).unwrap();
            }
            9..=10 => self.copy_in(document, node, rng),
            _ => {
                let children: Vec<_> =
                    document.node(node).elements().map(ha_xml::NodeRef::id).collect();
                if let (Some(what), Some(before)) = (rng.pick(&children), rng.pick(&children)) {
                    document.reorder(*what, Some(*before)).unwrap();
                }
            }
        }
    }

    fn copy_in(&self, document: &mut Document, parent: NodeId, rng: &mut Rng) {
        let source = rng.pick(&self.documents).unwrap();
        let nodes: Vec<_> = source.root().descendants().filter(|node| node.is_element()).collect();
        let before: Vec<_> = document.node(parent).elements().map(|n| Some(n.id())).collect();
        let before = rng.pick(&before).copied().flatten();
        // A copy that would exceed the document's limits is skipped.
        let _ = document.insert_copy(parent, before, *rng.pick(&nodes).unwrap());
    }
}

/// Repeatedly removes whatever the validator reports.
fn repair(document: &mut Document, validator: &mut Validator) {
    while let Err(found) = validator.validate(document) {
        let first = &found[0];
        match &first.attribute {
            Some(attribute) if attribute != "id" => {
                document.remove_attr(first.node, attribute);
            }
            _ => document.remove(first.node).unwrap(),
        }
    }
}
