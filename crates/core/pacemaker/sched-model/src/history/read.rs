//! Reads the status section. Whatever the scheduler needs from every entry is read in this one
//! pass, because the section is far larger than the processor's cache.

use std::hash::{BuildHasherDefault, DefaultHasher};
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
    Histories { entries: reader.entries, subject_count: reader.subjects.len(), ..histories }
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

#[expect(clippy::disallowed_types, reason = "used only for lookups, never iterated")]
type SubjectIndex = std::collections::HashMap<Arc<str>, usize, BuildHasherDefault<DefaultHasher>>;

/// The ID and agent that the histories of one resource share.
#[derive(Clone)]
struct Subject {
    id: Option<Arc<str>>,
    agent: AgentAttrs,
}

struct HistoryReader<'a> {
    document: &'a Arc<Document>,
    entry_attrs: [Option<Name>; ENTRY_ATTRS.len()],
    agent_attrs: [Option<Name>; AGENT_ATTRS.len()],
    entries: Vec<HistoryEntry>,
    agents: Vec<AgentAttrs>,
    subjects: Vec<Subject>,
    subjects_by_id: SubjectIndex,
    /// The subject that is tried first, because nodes often list resources in the same order.
    expected_subject: usize,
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
            subjects: Vec::new(),
            subjects_by_id: SubjectIndex::default(),
            expected_subject: 0,
        }
    }

    fn resource(&mut self, rsc: NodeRef<'_>) -> RscHistory {
        let (subject, first) = (self.subject(rsc), self.next_entry());
        self.expected_subject = subject + 1;
        let Subject { id, agent } = self.subjects[subject].clone();
        let mut owes_notifications = false;
        for child in rsc.elements() {
            if child.is(cib_status::Entry::ELEMENT) {
                self.entries.push(self.entry(child));
            } else {
                owes_notifications |= child.is(cib_status::OwedNotification::ELEMENT);
            }
        }
        let element = SharedElement::new(self.document, rsc);
        let is_inactive_probe = !owes_notifications
            && matches!(&self.entries[first as usize..], [only] if only.is_inactive_probe());
        RscHistory {
            id,
            agent,
            element,
            entries: first..self.next_entry(),
            owes_notifications,
            is_inactive_probe,
            subject,
        }
    }

    fn next_entry(&self) -> u32 {
        u32::try_from(self.entries.len()).expect("bounded by the document")
    }

    /// Finds or adds the subject of a history.
    fn subject(&mut self, rsc: NodeRef<'_>) -> usize {
        let (id, values) = (rsc.xml_id(), self.agent_attrs.map(|name| rsc.attr_by(name?)));
        let known = match self.subjects.get(self.expected_subject) {
            Some(expected) if expected.id.as_deref() == id => Some(self.expected_subject),
            _ => id.and_then(|id| self.subjects_by_id.get(id).copied()),
        };
        if let Some(known) = known
            && self.subjects[known].agent.iter().map(Option::as_deref).eq(values)
        {
            return known;
        }
        let subject = Subject { id: id.map(Into::into), agent: self.agent(values) };
        let number = self.subjects.len();
        self.subjects_by_id.extend(subject.id.clone().map(|id| (id, number)));
        self.subjects.push(subject);
        number
    }

    fn agent(&mut self, values: [Option<&str>; AGENT_ATTRS.len()]) -> AgentAttrs {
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
