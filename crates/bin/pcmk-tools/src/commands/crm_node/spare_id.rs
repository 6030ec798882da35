//! Moves a cluster node's entries in the CIB to an ID that no real node has.

use cib_status::{SPARE_IDS, is_spare_id};
use ha_xml::patchset::{self, AttrOrder};
use ha_xml::{Document, NodeRef};
use pcmk_proto::cib::{Call, CallOptions, Operation};
use pcmk_types::codes::ReturnCode;

use super::{NodeError, TOOL, known_nodes};
use crate::cib_source::{CibSource, query_xpath};
use crate::daemons::request::{self, Recipient, Task};

/// [REM-34] Gives a spare ID to a node that must stay in the CIB, if Corosync no longer lists its own.
/// pcs gives that ID to the next new node, whose empty history would replace this node's.
pub(super) fn release_id(cib: &mut CibSource, name: &str) -> Result<(), NodeError> {
    let known = known_nodes()?;
    let is_listed = |id: &str| known.iter().any(|node| node.id == id && !node.is_unlisted);
    let result = query_xpath(cib, "/cib").and_then(|live| {
        let change = Change::find(&live, name);
        if change.as_ref().is_some_and(|it| is_listed(&it.old_id)) {
            crate::print::print_error(&format!(
                "crm_node: Corosync still lists node {name}. If you delete it from corosync.conf, \
                 run this command again before you add a node, which could get the same ID\n"
            ));
            return Ok(None);
        }
        change.map(|it| it.apply(cib, CallOptions::DRY_RUN).map(|()| it)).transpose()
    });
    let result = match result {
        Ok(None) => return Ok(()),
        Ok(Some(change)) => {
            // A controller that still has the node in its cache would restore the former ID.
            let key = [("id", change.old_id.as_str())];
            request::send(TOOL, Recipient::LocalController, Task::RemoveNodeCache, &key)?;
            change.apply(cib, CallOptions::empty()).map(|()| change)
        }
        Err(code) => Err(code),
    };
    crate::print::print_error(&match result {
        Ok(Change { old_id, new_id, .. }) => format!(
            "crm_node: Node {name} stays in the CIB with the ID {new_id}, so that a new node can \
             have the ID {old_id}\n"
        ),
        Err(code) => format!(
            "crm_node: Could not release the ID of node {name}: {}. Do not add a node until this \
             one is removed, because it could get the same ID\n",
            code.text()
        ),
    });
    Ok(())
}

/// A change of one node's ID in both the configuration and the status.
struct Change {
    old_id: String,
    new_id: String,
    patch: Document,
}

impl Change {
    /// Returns `None` if no cluster node has this name, or if it has a spare ID already.
    fn find(cib: &Document, name: &str) -> Option<Self> {
        let mut states = cib_status::cluster_nodes(cib.root());
        let old_id = states.find(|it| it.name().eq_ignore_ascii_case(name))?.id();
        if is_spare_id(old_id) {
            return None;
        }
        let with_id = |id: &str| {
            let nodes = cib.root().child("configuration").and_then(|it| it.child("nodes"));
            let all = nodes.into_iter().chain(cib.root().child("status"));
            let entries = all.flat_map(NodeRef::elements);
            Vec::from_iter(entries.filter(|it| it.xml_id() == Some(id)).map(NodeRef::id))
        };
        let new_id = SPARE_IDS.map(|id| id.to_string()).find(|id| with_id(id).is_empty())?;
        let mut changed = cib.snapshot();
        for entry in with_id(old_id) {
            changed.set_attr(entry, "id", &new_id).ok()?;
        }
        // The tools would give the attributes of a new node the same IDs.
        let prefix = format!("nodes-{old_id}");
        for element in cib.root().child("configuration")?.descendants() {
            for attribute in ["id", "id-ref"] {
                let rest = element.attr(attribute).and_then(|id| id.strip_prefix(&prefix));
                if let Some(rest) = rest.filter(|rest| rest.is_empty() || rest.starts_with('-')) {
                    changed
                        .set_attr(element.id(), attribute, &format!("nodes-{new_id}{rest}"))
                        .ok()?;
                }
            }
        }
        let mut patch = patchset::diff(cib, &changed, AttrOrder::Ignored)?;
        // Without a version, the patch applies even if another node's status has changed meanwhile.
        patch.remove(patch.root().child("version")?.id()).ok()?;
        Some(Self { old_id: old_id.to_owned(), new_id, patch })
    }

    fn apply(&self, cib: &mut CibSource, options: CallOptions) -> Result<(), ReturnCode> {
        let call = Call::new(Operation::ApplyPatch).with(CallOptions::SYNC_CALL | options);
        cib.execute(Call { data: Some(self.patch.root()), ..call })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_keeps_its_attributes_and_history_under_an_unused_id() {
        let text = r#"<cib validate-with="pacemaker-3.9" crm_feature_set="3.16.1" epoch="1"
            num_updates="0" admin_epoch="0"><configuration><crm_config/><nodes>
            <node id="2000000000" uname="n2"/><node id="3" uname="n3"><instance_attributes
            id="nodes-3"><nvpair id="nodes-3-m" name="maintenance" value="on"/>
            </instance_attributes></node></nodes><resources/><constraints/></configuration>
            <status><node_state id="3" uname="n3"><lrm id="3"><lrm_resources><lrm_resource id="db"/>
            </lrm_resources></lrm></node_state></status></cib>"#;
        let before = Document::parse(text.as_bytes()).unwrap();
        let change = Change::find(&before, "N3").unwrap();
        let mut cib = CibSource::in_memory("crm_node", before);
        change.apply(&mut cib, CallOptions::empty()).unwrap();
        for kept in [
            "//node[@id='2000000001'][@uname='n3']//nvpair[@name='maintenance']",
            "//node_state[@id='2000000001'][@uname='n3']//lrm_resource[@id='db']",
        ] {
            assert!(query_xpath(&mut cib, kept).is_ok(), "{kept}");
        }
        assert!(query_xpath(&mut cib, "//*[@id='3'][@uname] | //*[@id='nodes-3']").is_err());
        assert!(Change::find(&cib.into_document().unwrap(), "n3").is_none());
    }
}
