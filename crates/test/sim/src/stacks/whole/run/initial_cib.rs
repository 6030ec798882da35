//! The CIB that every node of a scenario starts with.

use cib::Cib;
use ha_xml::{Document, EditError, Form, NodeId};
use pcmk_types::FeatureSet;
use scenario::{CloneResource, Fencing, Resource, Scenario};
use schema::Version;

/// The text of cib.xml, validated against the schema.
pub(super) fn text(scenario: &Scenario) -> Result<String, String> {
    let invalid = "the scenario's resources and properties do not form a valid CIB";
    let document = build(scenario).map_err(|why| format!("{invalid}: {why}"))?;
    let text = document.to_text(Form::FORMATTED);
    let validated = Cib::new(document).validate(Version::new(3, 9));
    validated
        .map_err(|_| format!("{invalid}; check that each ID is an XML name and is used once"))?;
    Ok(text)
}

fn build(scenario: &Scenario) -> Result<Document, EditError> {
    let mut cib = CibBuilder { scenario, document: Document::new("cib")? };
    let root = cib.document.root().id();
    let level = FeatureSet::DEFAULT.to_string();
    cib.set(root, &[("crm_feature_set", &level), ("validate-with", "pacemaker-3.9")])?;
    cib.set(root, &[("epoch", "1"), ("num_updates", "0"), ("admin_epoch", "0")])?;
    let configuration = cib.add(root, "configuration", &[])?;
    let [options, _, resources, constraints] = ["crm_config", "nodes", "resources", "constraints"]
        .map(|section| cib.add(configuration, section, &[]));
    cib.properties(options?)?;
    cib.resources(resources?)?;
    cib.promotion_scores(constraints?)?;
    Ok(cib.document)
}

struct CibBuilder<'a> {
    scenario: &'a Scenario,
    document: Document,
}

type Pairs<'a> = &'a [(&'a str, &'a str)];

impl CibBuilder<'_> {
    fn properties(&mut self, parent: NodeId) -> Result<(), EditError> {
        let fencing = (self.scenario.fencing == Fencing::On).to_string();
        let mut pairs = vec![("dc-deadtime", "2s"), ("stonith-enabled", &fencing)];
        for (name, value) in &self.scenario.properties {
            pairs.retain(|(other, _)| other != name);
            pairs.push((name, value));
        }
        self.nvpairs(parent, "cluster_property_set", "cib-bootstrap-options", &pairs)
    }

    fn resources(&mut self, parent: NodeId) -> Result<(), EditError> {
        let scenario = self.scenario;
        if scenario.fencing == Fencing::On {
            let attributes = [("id", "fencing"), ("class", "stonith"), ("type", "fence_sim")];
            let device = self.add(parent, "primitive", &attributes)?;
            let hosts: Vec<String> = (1..=scenario.nodes).map(|node| format!("n{node}")).collect();
            let params = [("pcmk_host_list", &*hosts.join(" "))];
            self.nvpairs(device, "instance_attributes", "fencing-params", &params)?;
        }
        let mut nested = Vec::new();
        for (id, members) in &scenario.groups {
            let group = self.add(parent, "group", &[("id", id)])?;
            nested.extend(members.iter().map(|member| (group, member)));
        }
        for CloneResource { id, resource, promotable } in &scenario.clones {
            let clone = self.add(parent, "clone", &[("id", id)])?;
            let meta = [("promotable", &*promotable.to_string())];
            self.nvpairs(clone, "meta_attributes", &format!("{id}-meta"), &meta)?;
            nested.push((clone, resource));
        }
        for (parent, id) in &nested {
            let mut named = scenario.resources.iter().filter(|resource| resource.id == **id);
            named.try_for_each(|resource| self.primitive(*parent, resource))?;
        }
        let is_top_level = |resource: &&Resource| nested.iter().all(|(_, id)| **id != resource.id);
        let mut top_level = scenario.resources.iter().filter(is_top_level);
        top_level.try_for_each(|resource| self.primitive(parent, resource))
    }

    fn primitive(&mut self, parent: NodeId, resource: &Resource) -> Result<(), EditError> {
        let id = resource.id.as_str();
        let mut attributes = vec![("id", id)];
        attributes.extend(["class", "provider", "type"].into_iter().zip(resource.agent.split(':')));
        let primitive = self.add(parent, "primitive", &attributes)?;
        let expand = |(name, value): &(String, String)| (name.clone(), value.replace("{net}", "0"));
        let params: Vec<_> = resource.params.iter().map(expand).collect();
        self.nvpairs(primitive, "instance_attributes", &format!("{id}-params"), &params)?;
        let operations = self.add(primitive, "operations", &[])?;
        for (name, interval) in [("monitor", "10s"), ("start", "0s"), ("stop", "0s")] {
            let op = self.add(operations, "op", &[("id", &format!("{id}-{name}"))])?;
            self.set(op, &[("name", name), ("interval", interval), ("timeout", "20s")])?;
        }
        Ok(())
    }

    /// The real `Stateful` agent sets a promotion score. The mock agent does not, so a rule does.
    fn promotion_scores(&mut self, parent: NodeId) -> Result<(), EditError> {
        for CloneResource { id, .. } in self.scenario.clones.iter().filter(|clone| clone.promotable)
        {
            let location = [("id", &*format!("{id}-score")), ("rsc", id)];
            let location = self.add(parent, "rsc_location", &location)?;
            let rule = self.add(location, "rule", &[("id", &format!("{id}-rule"))])?;
            self.set(rule, &[("role", "Promoted"), ("score", "5")])?;
            let test = self.add(rule, "expression", &[("id", &format!("{id}-any-node"))])?;
            self.set(test, &[("attribute", "#uname"), ("operation", "defined")])?;
        }
        Ok(())
    }

    fn nvpairs<S: AsRef<str>>(
        &mut self,
        parent: NodeId,
        element: &str,
        id: &str,
        pairs: &[(S, S)],
    ) -> Result<(), EditError> {
        let set = self.add(parent, element, &[("id", id)])?;
        for (name, value) in pairs {
            let (name, value) = (name.as_ref(), value.as_ref());
            let id = format!("{id}-{name}");
            self.add(set, "nvpair", &[("id", &id), ("name", name), ("value", value)])?;
        }
        Ok(())
    }

    fn add(&mut self, parent: NodeId, name: &str, attrs: Pairs<'_>) -> Result<NodeId, EditError> {
        let element = self.document.add_element(parent, name)?;
        self.set(element, attrs)?;
        Ok(element)
    }

    fn set(&mut self, element: NodeId, attrs: Pairs<'_>) -> Result<(), EditError> {
        for (name, value) in attrs {
            self.document.set_attr(element, name, value)?;
        }
        Ok(())
    }
}
