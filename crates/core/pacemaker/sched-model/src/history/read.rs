//! Reads the status section. Whatever the scheduler needs from every entry is read in this one
//! pass, because the section is far larger than the processor's cache.

use std::sync::Arc;

use ha_xml::{Document, Name, NodeRef};
use pcmk_types::key::parse_transition_key;
use pcmk_types::{ExecStatus, FeatureSet, Task};

use super::{AGENT_ATTRS, AgentAttrs, Histories, HistoryEntry, NodeState, RscHistory};
use crate::attributes::{AttrSets, SharedElement};

/// Reads the status section.
pub fn read(document: &Arc<Document>, feature_set: FeatureSet) -> Histories {
    let mut histories = Histories { feature_set, ..Histories::default() };
    let Some(status) = document.root().child("status") else { return histories };
    let mut reader = HistoryReader::new(document);
    for state in status.elements().filter(|n| n.is("node_state")) {
        let resources = state
            .child("lrm")
            .and_then(|lrm| lrm.child("lrm_resources"))
            .into_iter()
            .flat_map(|list| list.elements().filter(|n| n.is("lrm_resource")))
            .map(|rsc| reader.resource(rsc))
            .collect();
        let transient = state.child("transient_attributes");
        let sets = |name| transient.map(|t| AttrSets::read(document, t, name)).unwrap_or_default();
        histories.states.push(NodeState {
            id: state.attr("id").map(Into::into),
            name: state.attr("uname").map(Into::into),
            attrs: state.attrs().map(|attr| (attr.name.into(), attr.value.into())).collect(),
            transient: sets("instance_attributes"),
            utilization: sets("utilization"),
            resources,
        });
    }
    Histories { entries: reader.entries, ..histories }
}

const ENTRY_ATTRS: [&str; 8] = [
    "id",
    "operation",
    "interval",
    "call-id",
    "op-status",
    "rc-code",
    "last-rc-change",
    "transition-key",
];

/// How many recent agents are searched for an allocation that a history can share.
const RECENT_AGENTS: usize = 16;

struct HistoryReader<'a> {
    document: &'a Arc<Document>,
    entry_attrs: [Option<Name>; ENTRY_ATTRS.len()],
    agent_attrs: [Option<Name>; AGENT_ATTRS.len()],
    entries: Vec<HistoryEntry>,
    agents: Vec<AgentAttrs>,
}

impl<'a> HistoryReader<'a> {
    fn new(document: &'a Arc<Document>) -> Self {
        Self {
            document,
            entry_attrs: ENTRY_ATTRS.map(|name| document.find_name(name)),
            agent_attrs: AGENT_ATTRS.map(|name| document.find_name(name)),
            // About half of the elements of a large CIB are history entries.
            entries: Vec::with_capacity(document.count() / 2),
            agents: Vec::new(),
        }
    }

    fn resource(&mut self, rsc: NodeRef<'_>) -> RscHistory {
        let (id, agent, first) = (rsc.xml_id().map(Into::into), self.agent(rsc), self.next_entry());
        let mut owes_notifications = false;
        for child in rsc.elements() {
            if child.is(cib_status::Entry::ELEMENT) {
                self.entries.push(self.entry(child));
            } else {
                owes_notifications |= child.is(cib_status::OwedNotification::ELEMENT);
            }
        }
        let element = SharedElement::new(self.document, rsc);
        RscHistory { id, agent, element, entries: first..self.next_entry(), owes_notifications }
    }

    fn next_entry(&self) -> u32 {
        u32::try_from(self.entries.len()).expect("bounded by the document")
    }

    fn agent(&mut self, rsc: NodeRef<'_>) -> AgentAttrs {
        let values = self.agent_attrs.map(|name| rsc.attr_by(name?));
        let mut recent = self.agents.iter().rev().take(RECENT_AGENTS);
        if let Some(known) = recent.find(|known| known.iter().map(Option::as_deref).eq(values)) {
            return Arc::clone(known);
        }
        let agent = Arc::new(values.map(|value| value.map(Into::into)));
        self.agents.push(Arc::clone(&agent));
        agent
    }

    fn entry(&self, op: NodeRef<'_>) -> HistoryEntry {
        let [id, operation, interval, call_id, status, rc, last_change, transition_key] =
            self.entry_attrs.map(|name| op.attr_by(name?));
        let integer = |text: Option<&str>| text.and_then(pcmk_types::number::integer);
        let parse_i32 = |text| integer(text).and_then(|n| i32::try_from(n).ok());
        HistoryEntry {
            task: operation.map(Task::from),
            interval_ms: integer(interval).and_then(|n| u32::try_from(n).ok()).unwrap_or(0),
            call_id: parse_i32(call_id).unwrap_or(-1),
            status: parse_i32(status).map(ExecStatus::from_history),
            rc: parse_i32(rc),
            last_change: integer(last_change),
            is_outdated: false,
            has_id: id.is_some(),
            is_last_failure: id.is_some_and(|id| id.ends_with("_last_failure_0")),
            target_rc: transition_key.and_then(parse_transition_key).map_or(-1, |(_, _, rc, _)| rc),
            element: SharedElement::new(self.document, op),
        }
    }
}
