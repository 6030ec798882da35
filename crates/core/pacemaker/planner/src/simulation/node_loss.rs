//! The CIB that the DC would have just after a node has failed or was put in standby.
//!
//! These methods write what a real cluster shows. The events of `crm_simulate` follow upstream
//! instead, which leaves a failed node's controller online and accepts only some agent classes.

use cib_status::History;
use ha_xml::{EditError, NodeId};
use pcmk_types::{Task, ocf};
use sched_model::node::Node;
use sched_model::{Cluster, NodeIdx, RscIdx};

use super::cib::SimulatedCib;
use super::error::SimulationError;
use super::history::OpResult;

const LOST: [(&str, &str); 3] = [("in_ccm", "false"), ("crmd", "offline"), ("join", "down")];

impl SimulatedCib {
    /// A cluster node leaves the membership without a clean shutdown.
    ///
    /// # Errors
    /// The node has several states, or the document has reached a size limit.
    pub fn lose_member(&mut self, node: &Node) -> Result<(), SimulationError> {
        let state = self.node_state(&node.name, Some(&node.id))?;
        if node.is_dc {
            self.document.remove_attr(self.document.root().id(), "dc-uuid");
        }
        Ok(self.leave(state)?)
    }

    pub(super) fn leave(&mut self, state: NodeId) -> Result<(), EditError> {
        self.set_attrs(state, &LOST)?;
        self.remove_children(state, |it| it.is("transient_attributes"))
    }

    /// A recurring monitor of a primitive fails on `node`.
    ///
    /// # Errors
    /// The node has several states, or the document has reached a size limit.
    pub fn fail_monitor(
        &mut self,
        cluster: &mut Cluster,
        rsc: RscIdx,
        interval_ms: u32,
        node: NodeIdx,
    ) -> Result<(), SimulationError> {
        let digest = cluster.calculate_digest(rsc, &Task::Monitor, interval_ms, node, None, false);
        let resource = &cluster[rsc];
        let failure = OpResult {
            rsc: &resource.id,
            task: &Task::Monitor,
            interval_ms,
            rc: if resource.is_remote_connection { ocf::UNKNOWN_ERROR } else { ocf::NOT_RUNNING },
            expected_rc: ocf::OK,
            exit_reason: "",
            action: None,
        };
        let state = self.node_state(&cluster[node].name, Some(&cluster[node].id))?;
        let agent = resource.def.agent().unwrap_or_default();
        let history = self.history_with_agent(state, &resource.id, agent)?;
        self.record_result(history, &failure, cluster.now)?;
        // Without a digest, the scheduler would see a changed definition and clear the failure.
        if let Some(entry) = History(self.document.node(history.element)).last_failure() {
            let entry = entry.0.id();
            self.set_attrs(entry, &[("op-digest", &digest.all)])?;
            self.document.remove_attr(entry, "op-restart-digest");
        }
        let count_name = format!("fail-count-{}#monitor_{interval_ms}", resource.id);
        let count = self.fail_count(state, &count_name).saturating_add(1);
        self.replace_transient(state, &count_name, &count.to_string())?;
        let time_name = count_name.replacen("fail-count", "last-failure", 1);
        Ok(self.replace_transient(state, &time_name, &cluster.now.to_string())?)
    }

    /// Removes the history of a node, so that it is probed again.
    ///
    /// # Errors
    /// The node has several states, or the document has reached a size limit.
    pub fn erase_history(&mut self, node: &Node) -> Result<(), SimulationError> {
        let state = self.node_state(&node.name, Some(&node.id))?;
        Ok(self.remove_children(state, |it| it.is("lrm"))?)
    }

    /// Keeps the connection to a remote node from starting on `host`, as a failed start does.
    ///
    /// # Errors
    /// The document has reached a size limit.
    pub fn ban_connection(&mut self, rsc: &str, host: &Node) -> Result<(), SimulationError> {
        let state = self.node_state(&host.name, Some(&host.id))?;
        self.replace_transient(state, &format!("fail-count-{rsc}#start_0"), "INFINITY")?;
        // The ban makes this independent of the threshold and of `failure-timeout`.
        let host = &*host.name;
        let constraints = self.section("constraints")?;
        let id = format!("{rsc}-is-unreachable-from-{host}");
        let ban = [("id", &*id), ("rsc", rsc), ("node", host), ("score", "-INFINITY")];
        self.add_child(constraints, "rsc_location", &ban)?;
        Ok(())
    }

    /// Sets the permanent node attribute `standby`, as pcs and crmsh do.
    ///
    /// # Errors
    /// The document has reached a size limit.
    pub fn put_in_standby(&mut self, node: &Node) -> Result<(), SimulationError> {
        let nodes = self.section("nodes")?;
        let entry = self.child_with_id_or_new(nodes, "node", &node.id)?;
        if node.is_remote() {
            self.set_attrs(entry, &[("uname", &node.name), ("type", "remote")])?;
        }
        self.remove_pairs(entry, |name| name == "standby")?;
        let id = format!("standby-{}", node.id);
        let set = self.add_child(entry, "instance_attributes", &[("id", &id)])?;
        let pair = [("id", &*format!("{id}-on")), ("name", "standby"), ("value", "on")];
        self.add_child(set, "nvpair", &pair)?;
        Ok(())
    }

    fn section(&mut self, name: &str) -> Result<NodeId, EditError> {
        let configuration = self.child_or_new(self.document.root().id(), "configuration", None)?;
        self.child_or_new(configuration, name, None)
    }
}
