//! Generates the changes that administrators, peers and the cluster make to a CIB, each with its
//! patchset.

use cib_store::{BaseText, Change, text};
use ha_xml::patchset::{self, Version};
use ha_xml::{Document, NodeId};
use sansio::Rng;

/// A new CIB with an empty configuration.
pub const EMPTY_CIB: &str = r#"<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="0" num_updates="0" admin_epoch="0"><configuration><crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>"#;

/// A CIB with a small configuration.
pub const CONFIGURED_CIB: &str = r#"<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="4" num_updates="0" admin_epoch="1" cib-last-written="Sat Nov 28 18:44:46 2026">
  <configuration>
    <crm_config>
      <cluster_property_set id="o"><nvpair id="o-a" name="a" value="it's"/></cluster_property_set>
    </crm_config>
    <nodes><node id="1" uname="n1"/></nodes>
    <resources>
      <!-- the main one -->
      <primitive id="r0" class="ocf" provider="heartbeat" type="Dummy"><meta_attributes id="m0"><nvpair id-ref="o-a" name="b"/><nvpair id-ref="o-a" name="c"/></meta_attributes></primitive>
      <primitive id="r1" class="ocf" provider="heartbeat" type="Dummy"/>
    </resources>
    <constraints/>
  </configuration>
</cib>
"#;

/// A CIB that is changed at random.
#[derive(Clone, Debug)]
pub struct History {
    pub cib: Document,
    /// How many changes have been made. It makes values and IDs unique.
    change_count: u64,
}

impl History {
    pub fn new(cib: &Document) -> Self {
        let mut cib = cib.snapshot();
        cib.commit();
        Self { cib, change_count: 0 }
    }

    /// The content that `cib.xml` would have for the current CIB.
    pub fn file(&self) -> BaseText {
        text::base_text(&self.cib)
    }

    /// Changes only the status, which the store is not notified of.
    pub fn change_status(&mut self, rng: &mut Rng) {
        self.change_count += 1;
        self.cib.begin();
        self.touch_status(rng);
        let Version([_, _, updates]) = Version::of(self.cib.root());
        self.set_root("num_updates", &(updates + 1).to_string());
        self.cib.commit();
    }

    fn touch_status(&mut self, rng: &mut Rng) {
        let Some(status) = self.cib.root().child("status").map(ha_xml::NodeRef::id) else {
            return;
        };
        let name = format!("n{}", rng.below(3));
        let found =
            self.cib.node(status).child_with_id("node_state", &name).map(ha_xml::NodeRef::id);
        let node = found.unwrap_or_else(|| self.add(status, "node_state", &name));
        let value = self.change_count.to_string();
        self.cib.set_attr(node, "crmd", &value).expect("a name");
    }

    /// Changes the configuration.
    pub fn change(&mut self, rng: &mut Rng) -> Change {
        self.change_count += 1;
        let before = self.cib.snapshot();
        self.cib.begin();
        self.edit(rng);
        if rng.chance(200) {
            self.touch_status(rng);
        }
        let Version([admin_epoch, epoch, _]) = Version::of(before.root());
        if rng.chance(30) {
            self.set_root("admin_epoch", &(admin_epoch + 1).to_string());
            self.set_root("epoch", "0");
        } else {
            self.set_root("epoch", &(epoch + 1).to_string());
        }
        self.set_root("num_updates", "0");
        let changes = self.cib.commit().expect("it was begun");
        let patch = patchset::from_changes(&changes, &self.cib);
        // A full sync from a peer may have no patchset, and may have a lower version.
        let is_whole = rng.chance(100);
        if is_whole && rng.chance(300) {
            self.set_root("epoch", "0");
        }
        Change { before, after: self.cib.snapshot(), patch: patch.filter(|_| !is_whole) }
    }

    fn set_root(&mut self, name: &str, value: &str) {
        let root = self.cib.root().id();
        self.cib.set_attr(root, name, value).expect("a name");
    }

    fn add(&mut self, parent: NodeId, name: &str, id: &str) -> NodeId {
        let node = self.cib.add_element(parent, name).expect("not deep");
        self.cib.set_attr(node, "id", id).expect("a name");
        node
    }

    fn edit(&mut self, rng: &mut Rng) {
        let resources = self.cib.root().child("configuration").and_then(|c| c.child("resources"));
        let resources = resources.expect("every CIB here has resources");
        let all: Vec<NodeId> = resources.elements().map(ha_xml::NodeRef::id).collect();
        let resources = resources.id();
        let chosen = (!all.is_empty())
            .then(|| all[usize::try_from(rng.below(all.len() as u64)).unwrap_or(0)]);
        match (rng.below(7), chosen) {
            (0 | 1, Some(primitive)) => {
                let value = format!("{} 'x' \t", self.change_count);
                self.cib.set_attr(primitive, "description", &value).expect("a name");
            }
            (2, Some(primitive)) => self.cib.remove(primitive).expect("no root"),
            (3, Some(primitive)) => drop(self.cib.reorder(primitive, None).expect("no root")),
            (4, Some(primitive)) => self.edit_twins(primitive),
            (5, _) => self.empty_or_fill(rng, resources),
            _ => {
                let id = format!("r{}", self.change_count);
                let primitive = self.add(resources, "primitive", &id);
                self.cib.set_attr(primitive, "class", "ocf").expect("a name");
            }
        }
    }

    /// Adds or changes siblings without IDs, which a patchset's path cannot tell apart.
    fn edit_twins(&mut self, primitive: NodeId) {
        let set = self.cib.node(primitive).child("meta_attributes").map(ha_xml::NodeRef::id);
        let set = set.unwrap_or_else(|| {
            let id = format!("m{}", self.change_count);
            self.add(primitive, "meta_attributes", &id)
        });
        let twins: Vec<NodeId> = self.cib.node(set).elements().map(ha_xml::NodeRef::id).collect();
        if let Some(last) = twins.last().filter(|_| twins.len() > 1) {
            let value = self.change_count.to_string();
            self.cib.set_attr(*last, "name", &value).expect("a name");
            return;
        }
        let pair = self.cib.add_element(set, "nvpair").expect("not deep");
        self.cib.set_attr(pair, "id-ref", "o-a").expect("a name");
    }

    /// Usually adds a group, but sometimes empties the whole configuration.
    fn empty_or_fill(&mut self, rng: &mut Rng, resources: NodeId) {
        if !rng.chance(300) {
            let id = format!("g{}", self.change_count);
            self.add(resources, "group", &id);
            return;
        }
        let sections = self.cib.root().child("configuration").into_iter();
        let all: Vec<NodeId> = sections
            .flat_map(ha_xml::NodeRef::elements)
            .flat_map(ha_xml::NodeRef::children)
            .map(ha_xml::NodeRef::id)
            .collect();
        for node in all {
            self.cib.remove(node).expect("no root");
        }
    }
}
