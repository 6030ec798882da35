//! Writes and deletes the node's resource history in the CIB, and tracks the pending requests.

use ha_xml::NodeId;
use pcmk_proto::xml::XmlBuilder;
use pcmk_types::Task;
use pcmk_types::codes::LegacyCode;
use sansio::Now;
use sansio::edge::Level;

use crate::local_resources::entry::EntryWriter;
use crate::local_resources::op::{Agent, Op};
use crate::local_resources::output::{CibCall, CibRequest, Output, Xml};
use crate::local_resources::resources::LocalResources;
use crate::local_resources::xpath::quoted;

impl LocalResources {
    /// Queues a request to the CIB manager, and returns its ID.
    pub(crate) fn send_cib_request(
        &mut self,
        call: CibCall,
        user: Option<String>,
        is_dry_run: bool,
    ) -> u64 {
        let id = self.cib_requests.begin(is_dry_run);
        let is_local = self.controller_state.has_no_primary;
        self.out.push_back(Output::Cib(CibRequest { id, call, user, is_local, is_dry_run }));
        id
    }

    /// Handles the CIB manager's reply: 0, or a negative legacy return code.
    pub(crate) fn on_cib_reply(&mut self, now: Now, id: u64, rc: i32) {
        if let Some(request) = self.cib_requests.complete(id) {
            return self.on_permission_checked(now, request, rc);
        }
        if rc < 0 {
            let reason = LegacyCode(rc).text();
            self.log(Level::Warning, format!("Resource history update {id} failed: {reason}"));
        }
    }

    /// Whether a change of the CIB is still unconfirmed. The controller waits for that before it
    /// exits.
    pub(crate) fn has_unwritten(&self) -> bool {
        self.cib_requests.has_pending_changes()
    }

    /// Records an action in the CIB. `lock_s` is the time of the resource's shutdown lock, or 0 if
    /// the action has none.
    pub(crate) fn write_entry(&mut self, op: &Op, agent: &Agent, lock_s: i64) {
        self.write_entry_from(op, agent, lock_s, UPDATE_ORIGIN);
    }

    /// The same with another `crm-debug-origin`, from which the DC tells a repeated result.
    pub(crate) fn write_entry_from(
        &mut self,
        op: &Op,
        agent: &Agent,
        lock_s: i64,
        origin: &'static str,
    ) {
        let (mut xml, resource) = self.history_update(&op.rsc, agent);
        if lock_s != 0 {
            let lock_s = if self.keeps_lock(op) { lock_s } else { 0 };
            xml.set_on(resource, "shutdown-lock", &lock_s.to_string());
        }
        if let Some(container) = op.meta("container") {
            xml.set_on(resource, "container", container);
        }
        if let Some(mark) = self.history.get(&op.rsc).and_then(|it| it.recovery_mark(Some(op))) {
            xml.set_on(resource, cib_status::RECOVERED, &mark);
        }
        if op.interval_ms == 0 {
            self.add_expected_arrival(&mut xml, resource, &op.rsc, Some(op));
        }
        self.entry_writer(agent, op, origin).add(&mut xml, resource, op);
        self.modify_status(xml);
    }

    /// A `<status>` for an update of one resource's history, and its `<lrm_resource>`.
    pub(crate) fn history_update(&self, rsc: &str, agent: &Agent) -> (XmlBuilder, NodeId) {
        let mut xml = XmlBuilder::new("status");
        let state = xml.add_element(xml.root(), "node_state");
        if self.node.is_remote {
            xml.set_on(state, "remote_node", "true");
        }
        let resource = add_resource(&mut xml, state, &self.node.id, &self.node.name, rsc);
        set_agent(&mut xml, resource, agent);
        (xml, resource)
    }

    pub(crate) fn modify_status(&mut self, status: XmlBuilder) {
        self.send_cib_request(CibCall::Modify(Xml(status.into_document())), None, false);
    }

    /// The writer for an action's entries, with the agent's metadata if the action needs it.
    pub(crate) fn entry_writer(
        &self,
        agent: &Agent,
        op: &Op,
        origin: &'static str,
    ) -> EntryWriter<'_> {
        let metadata =
            agent.needs_metadata_for(&op.action).then(|| self.metadata.get(&agent.key()));
        EntryWriter {
            node: &self.host.name,
            origin,
            metadata: metadata.flatten(),
            dc_feature_set: &self.controller_state.dc_feature_set,
            has_early_systole_dc: self.controller_state.has_early_systole_dc,
            is_promoted: self
                .claims
                .get(&op.rsc)
                .is_some_and(|it| it.role == claims::Role::Promoted),
            is_connection: agent.is_connection(),
            is_only_claimed: !self.node.is_remote
                && !self.history.get(&op.rsc).is_some_and(|it| it.is_verified),
        }
    }

    /// Whether a shutdown lock stays. It does while results show the resource as cleanly stopped.
    fn keeps_lock(&self, op: &Op) -> bool {
        use pcmk_types::ocf::{NOT_RUNNING, OK};
        let is_stopped =
            matches!((&op.action, op.exit), (Task::Stop, OK) | (Task::Monitor, NOT_RUNNING));
        self.controller_state.has_shutdown_lock && is_stopped
    }

    /// A `<node_state>` with only this result, for a direct reply to the requester.
    pub(crate) fn direct_result(&self, op: &Op, agent: Option<&Agent>) -> Xml {
        let mut xml = XmlBuilder::new("node_state");
        let root = xml.root();
        let resource = add_resource(&mut xml, root, &self.node.id, &self.node.name, &op.rsc);
        xml.set_on(root, "crm-debug-origin", DIRECT_REPLY_ORIGIN);
        let without_metadata = EntryWriter {
            node: &self.host.name,
            origin: DIRECT_REPLY_ORIGIN,
            metadata: None,
            dc_feature_set: &self.controller_state.dc_feature_set,
            has_early_systole_dc: self.controller_state.has_early_systole_dc,
            is_promoted: false,
            is_connection: false,
            is_only_claimed: false,
        };
        let writer = agent
            .map_or(without_metadata, |agent| self.entry_writer(agent, op, DIRECT_REPLY_ORIGIN));
        writer.add(&mut xml, resource, op);
        Xml(xml.into_document())
    }

    /// Deletes the entry of a recurring action. The entry of its last failure stays.
    ///
    /// The transition key identifies the request. The call ID would not match if a join has replaced
    /// the first result with the pending entry, and the DC would wait for the deletion in vain.
    pub(crate) fn delete_recurring_entry(&mut self, op: &Op) {
        let mut xml = XmlBuilder::new(cib_status::Entry::ELEMENT);
        xml.set_opt("transition-key", op.transition_key.as_deref());
        xml.set("id", &op.op_key());
        self.send_cib_request(CibCall::Delete(Xml(xml.into_document())), None, false);
    }

    /// Deletes the entry with the ID `key`. If `call` is positive, its call ID must match too.
    pub(crate) fn delete_entry(&mut self, rsc: &str, key: &str, call: i32) {
        let literals = quoted(&self.node.name).zip(quoted(rsc)).zip(quoted(key));
        let Some(((node, rsc), key)) = literals else { return };
        let call = if call > 0 { format!(" and @call-id='{call}'") } else { String::new() };
        let xpath = format!(
            "/cib/status/node_state[@uname={node}]/lrm/lrm_resources/lrm_resource[@id={rsc}]\
             /lrm_rsc_op[@id={key}{call}]"
        );
        self.send_cib_request(CibCall::DeletePath { xpath, multiple: false }, None, false);
    }
}

// The values of `crm-debug-origin`, which are the names of upstream's functions.
pub(crate) const UPDATE_ORIGIN: &str = "do_update_resource";
const DIRECT_REPLY_ORIGIN: &str = "controld_ack_event_directly";

pub(crate) fn set_agent(xml: &mut XmlBuilder, resource: NodeId, agent: &Agent) {
    xml.set_on(resource, "type", &agent.name);
    xml.set_on(resource, "class", &agent.class);
    if let Some(provider) = &agent.provider {
        xml.set_on(resource, "provider", provider);
    }
}

/// Fills in a `<node_state>`, and returns the `<lrm_resource>` that it adds.
fn add_resource(xml: &mut XmlBuilder, state: NodeId, id: &str, name: &str, rsc: &str) -> NodeId {
    xml.set_on(state, "id", id);
    xml.set_on(state, "uname", name);
    xml.set_on(state, "crm-debug-origin", UPDATE_ORIGIN);
    let lrm = xml.add_element(state, "lrm");
    xml.set_on(lrm, "id", id);
    let resources = xml.add_element(lrm, "lrm_resources");
    let resource = xml.add_element(resources, "lrm_resource");
    xml.set_on(resource, "id", rsc);
    resource
}
