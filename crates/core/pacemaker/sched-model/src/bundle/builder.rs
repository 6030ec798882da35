//! Builds the XML of an implicit resource, which is then read like a configured one.

use std::sync::Arc;

use ha_xml::Document;

use crate::definition::{self, ResourceDefinition, ResourceKind};
use crate::report::Reports;

pub(super) struct DefinitionBuilder {
    document: Document,
    ops: Option<ha_xml::NodeId>,
    id: String,
}

impl DefinitionBuilder {
    pub(super) fn element(name: &str, id: &str) -> Self {
        let mut document = Document::new(name).expect("a name of ours");
        let root = document.root().id();
        document.set_attr(root, "id", id).expect("a name of ours");
        Self { document, ops: None, id: id.to_owned() }
    }

    pub(super) fn primitive(id: &str, provider: &str, kind: &str) -> Self {
        let mut builder = Self::element("primitive", id);
        let root = builder.document.root().id();
        builder.set_attrs(root, &[("class", "ocf"), ("provider", provider), ("type", kind)]);
        builder
    }

    fn set_attrs(&mut self, node: ha_xml::NodeId, attrs: &[(&str, &str)]) {
        for (name, value) in attrs {
            // The values come from the CIB, so XML can represent them.
            let _ = self.document.set_attr(node, name, value);
        }
    }

    pub(super) fn add_nvpairs(&mut self, set: &str, id: &str, pairs: &[(&str, Option<&str>)]) {
        let root = self.document.root().id();
        let Ok(set) = self.document.add_element(root, set) else { return };
        self.set_attrs(set, &[("id", id)]);
        for (name, value) in pairs {
            let Some(value) = value else { continue };
            let Ok(pair) = self.document.add_element(set, "nvpair") else { return };
            self.set_attrs(
                pair,
                &[("id", &format!("{id}-{name}")), ("name", name), ("value", value)],
            );
        }
    }

    pub(super) fn add_op(&mut self, name: &str, interval: &str, timeout: Option<&str>) {
        let root = self.document.root().id();
        let ops = match self.ops {
            Some(ops) => ops,
            None => match self.document.add_element(root, "operations") {
                Ok(ops) => ops,
                Err(_) => return,
            },
        };
        self.ops = Some(ops);
        let Ok(op) = self.document.add_element(ops, "op") else { return };
        let id = format!("{}-{name}-{interval}", self.id);
        self.set_attrs(op, &[("id", &id), ("interval", interval), ("name", name)]);
        if let Some(timeout) = timeout {
            self.set_attrs(op, &[("timeout", timeout)]);
        }
    }

    pub(super) fn finish(self) -> Option<ResourceDefinition> {
        let document = Arc::new(self.document);
        definition::read(&document, document.root(), &Reports::default())
    }

    pub(super) fn finish_as(self, kind: ResourceKind) -> Option<ResourceDefinition> {
        let definition = self.finish()?;
        (definition.kind == kind).then_some(definition)
    }
}
