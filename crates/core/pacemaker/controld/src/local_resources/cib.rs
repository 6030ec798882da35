//! Changes of the CIB, and whether they have been made.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::NodeId;
use pcmk_proto::xml::Text;
use pcmk_types::Task;
use pcmk_types::codes::LegacyCode;
use sansio::Now;
use sansio::edge::Level;

use crate::local_resources::deletion::{Deletion, quoted};
use crate::local_resources::entry::Writer;
use crate::local_resources::op::{Agent, Op};
use crate::local_resources::output::{CibCall, CibRequest, Output, Xml};
use crate::local_resources::resources::LocalResources;

/// Requests under way.
#[derive(Clone, Debug, Default)]
pub(crate) struct Writes {
    pub(crate) last: u64,
    open: BTreeSet<u64>,
    /// Deletions that are to be allowed first.
    pub(crate) trials: BTreeMap<u64, Deletion>,
}

impl LocalResources {
    pub(crate) fn request(&mut self, call: CibCall, user: Option<String>, is_dry_run: bool) -> u64 {
        self.writes.last += 1;
        let id = self.writes.last;
        if !is_dry_run {
            self.writes.open.insert(id);
        }
        let is_local = self.standing.has_no_primary;
        self.out.push_back(Output::Cib(CibRequest { id, call, user, is_local, is_dry_run }));
        id
    }

    /// The CIB daemon's answer: 0, or a negative legacy return code.
    pub fn cib_answered(&mut self, now: Now, id: u64, rc: i32) {
        if let Some(deletion) = self.writes.trials.remove(&id) {
            return self.tried(now, deletion, rc);
        }
        self.writes.open.remove(&id);
        if rc < 0 {
            let why = LegacyCode(rc).text();
            self.log(Level::Warning, format!("Resource history update {id} failed: {why}"));
        }
    }

    /// Whether a change of the CIB has not been answered yet: a controller that
    /// ends waits for it.
    pub fn has_unwritten(&self) -> bool {
        !self.writes.open.is_empty()
    }

    /// Writes an action into the history. `lock_s`: since when the resource is kept
    /// for this node, 0: it is not.
    pub(crate) fn write_entry(&mut self, op: &Op, agent: &Agent, lock_s: i64) {
        let (mut text, resource) = self.history_update(&op.rsc, agent);
        if lock_s != 0 {
            let lock_s = if self.keeps_lock(op) { lock_s } else { 0 };
            text.set_of(resource, "shutdown-lock", &lock_s.to_string());
        }
        if let Some(container) = op.meta("container") {
            text.set_of(resource, "container", container);
        }
        self.writer(agent, op, ORIGIN).add(&mut text, resource, op);
        self.modify(text);
    }

    /// A `<status>` for an update of one resource's history, and its `<lrm_resource>`.
    pub(crate) fn history_update(&self, rsc: &str, agent: &Agent) -> (Text, NodeId) {
        let mut text = Text::new("status");
        let state = text.add(text.root(), "node_state");
        if self.node.is_remote {
            text.set_of(state, "remote_node", "true");
        }
        let resource = place(&mut text, state, &self.node.id, &self.node.name, rsc);
        set_agent(&mut text, resource, agent);
        (text, resource)
    }

    pub(crate) fn modify(&mut self, status: Text) {
        self.request(CibCall::Modify(Xml(status.into_document())), None, false);
    }

    /// What writes entries of an action.
    pub(crate) fn writer(&self, agent: &Agent, op: &Op, origin: &'static str) -> Writer<'_> {
        let metadata = agent.is_described_for(&op.action).then(|| self.metadata.find(&agent.key()));
        Writer {
            node: &self.host.name,
            origin,
            metadata: metadata.flatten(),
            dc_level: &self.standing.dc_level,
        }
    }

    /// A resource stays locked to a node that it left in order until it is active
    /// there again.
    fn keeps_lock(&self, op: &Op) -> bool {
        use pcmk_types::ocf::{NOT_RUNNING, OK};
        let left = matches!((&op.action, op.exit), (Task::Stop, OK) | (Task::Monitor, NOT_RUNNING));
        self.standing.keeps_locks && left
    }

    /// A result for somebody who waits, as a history of this one entry.
    pub(crate) fn result(&self, op: &Op, agent: Option<&Agent>) -> Xml {
        let mut text = Text::new("node_state");
        let root = text.root();
        let resource = place(&mut text, root, &self.node.id, &self.node.name, &op.rsc);
        text.set_of(root, "crm-debug-origin", ANSWER);
        let plain = Writer {
            node: &self.host.name,
            origin: ANSWER,
            metadata: None,
            dc_level: &self.standing.dc_level,
        };
        let writer = agent.map_or(plain, |agent| self.writer(agent, op, ANSWER));
        writer.add(&mut text, resource, op);
        Xml(text.into_document())
    }

    /// Deletes the entry of a recurring action; that of its last failure stays.
    pub(crate) fn forget_entry_of(&mut self, op: &Op, call: i32) {
        let mut text = Text::new(cib_status::Entry::ELEMENT);
        text.number("call-id", call).set_some("transition-key", op.key.as_deref());
        text.set("id", &op.name());
        self.request(CibCall::Delete(Xml(text.into_document())), None, false);
    }

    /// Deletes an entry by its key, and by its call if there is one.
    pub(crate) fn forget_entry(&mut self, rsc: &str, key: &str, call: i32) {
        let named = quoted(&self.node.name).zip(quoted(rsc)).zip(quoted(key));
        let Some(((node, rsc), key)) = named else { return };
        let call = if call > 0 { format!(" and @call-id='{call}'") } else { String::new() };
        let xpath = format!(
            "/cib/status/node_state[@uname={node}]/lrm/lrm_resources/lrm_resource[@id={rsc}]\
             /lrm_rsc_op[@id={key}{call}]"
        );
        self.request(CibCall::DeletePath { xpath, multiple: false }, None, false);
    }
}

const ORIGIN: &str = "do_update_resource";
const ANSWER: &str = "controld_ack_event_directly";

pub(crate) fn set_agent(text: &mut Text, resource: NodeId, agent: &Agent) {
    text.set_of(resource, "type", &agent.name);
    text.set_of(resource, "class", &agent.class);
    if let Some(provider) = &agent.provider {
        text.set_of(resource, "provider", provider);
    }
}

/// The `<lrm_resource>` of a node's state.
fn place(text: &mut Text, state: NodeId, id: &str, name: &str, rsc: &str) -> NodeId {
    text.set_of(state, "id", id);
    text.set_of(state, "uname", name);
    text.set_of(state, "crm-debug-origin", ORIGIN);
    let lrm = text.add(state, "lrm");
    text.set_of(lrm, "id", id);
    let resources = text.add(lrm, "lrm_resources");
    let resource = text.add(resources, "lrm_resource");
    text.set_of(resource, "id", rsc);
    resource
}
