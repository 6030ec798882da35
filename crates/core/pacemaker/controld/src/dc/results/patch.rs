//! Applies the changes of a CIB patch to the transition: each is a result or a reason to abort.

use cib_status::{NodeState, OwedNotification};
use ha_xml::NodeRef;

use super::Results;
use crate::dc::cib_diff::{Change, ChangeKind};
use crate::dc::transition::Abort;
use crate::fsm::State;

impl Results<'_> {
    pub(crate) fn on_patch(&mut self, changes: &[Change<'_>], restores_history: bool) {
        let is_relevant = !self.transition.is_complete() || self.fsm.state().is_scheduling_cycle();
        if self.fsm.is_dc() && is_relevant {
            for change in changes {
                let kind = change.kind();
                // [CTRL-95] An election follows, so nothing needs to abort the transition.
                if restores_history && matches!(kind, ChangeKind::Element(_)) {
                    continue;
                }
                self.on_change(change, kind);
                if kind.supersedes_rest() {
                    break;
                }
            }
        }
        self.transition.end_patch();
    }

    fn on_change(&mut self, change: &Change<'_>, kind: ChangeKind<'_>) {
        let (path, node_id) = (change.path(), change.node_id());
        match kind {
            ChangeKind::Irrelevant => {}
            ChangeKind::Configuration => {
                self.abort(Abort::restart("Configuration change").by(path));
            }
            ChangeKind::Tickets => self.abort(Abort::restart("Ticket attribute change").by(path)),
            ChangeKind::TransientAttributes => {
                if let Some(element) = change.element() {
                    self.transition.fail_count_wait.on_written(change.node_id(), element);
                }
                self.abort_unless_down(change, "Transient attribute change");
            }
            ChangeKind::EntryDeleted(key) => {
                self.transition.delayed_monitors.remove(node_id, key);
                // [CTRL-89] A direct message may have confirmed the cancellation and ended its
                // transition. The next calculation may then have read the entry.
                if matches!(self.fsm.state(), State::Scheduling(_))
                    || !self.confirm_cancellation(key, node_id)
                        && !node_id.is_some_and(|id| self.transition.cancels_implicitly(key, id))
                {
                    self.abort(Abort::restart("Resource operation removal").by(key));
                }
            }
            ChangeKind::HistoryDeleted if self.is_planned_deletion(change) => {}
            ChangeKind::HistoryDeleted => self.abort_unless_down(change, "Resource state removal"),
            // A fencing or shutdown deletes only the contents of a state.
            ChangeKind::NodeStateDeleted => {
                self.abort(Abort::restart("Node state removal").by(path));
            }
            ChangeKind::Element(element) => self.on_element(element, path, node_id),
        }
    }

    /// Finds the history entries in an element that was created or modified.
    fn on_element(&mut self, element: NodeRef<'_>, path: &str, node_id: Option<&str>) {
        match element.name() {
            "cib" => {
                for state in element.child("status").into_iter().flat_map(NodeRef::elements) {
                    self.on_node_state(state);
                }
                if element.child("configuration").is_some() {
                    self.abort(Abort::restart("Non-status-only change").by(path));
                }
            }
            "status" => element.elements().for_each(|state| self.on_node_state(state)),
            "node_state" => self.on_node_state(element),
            "lrm" => {
                if let Some(list) = element.child("lrm_resources") {
                    self.on_resources(list, element.xml_id().or(node_id));
                }
            }
            "lrm_resources" => self.on_resources(element, node_id),
            "lrm_resource" => self.on_resource(element, node_id),
            cib_status::Entry::ELEMENT => self.on_entry(element, node_id),
            OwedNotification::ELEMENT => self.abort(Abort::restart("Notification owed").by(path)),
            _ => {}
        }
    }

    fn on_node_state(&mut self, state: NodeRef<'_>) {
        // [REM-28] The next scheduler input makes the DC check the node.
        if NodeState(state).has_shut_down() && !NodeState(state).is_member() {
            self.abort(Abort::restart("Remote node shut down").by(state.xml_id()));
        }
        if let Some(list) = state.child("lrm").and_then(|lrm| lrm.child("lrm_resources")) {
            self.on_resources(list, state.xml_id());
        }
    }

    fn on_resources(&mut self, list: NodeRef<'_>, node_id: Option<&str>) {
        // While no action is pending, several resources at once are a node's whole history.
        if !self.transition.is_busy() && list.elements().count() > 1 {
            return self.abort(Abort::restart("History refresh").by(node_id));
        }
        list.elements().for_each(|resource| self.on_resource(resource, node_id));
    }

    fn on_resource(&mut self, resource: NodeRef<'_>, node_id: Option<&str>) {
        resource.elements().for_each(|entry| self.on_entry(entry, node_id));
        if resource.attr("shutdown-lock") == Some("0") {
            self.abort(Abort::restart("Shutdown lock cleared").by(resource.xml_id()));
        }
    }

    fn is_planned_deletion(&self, change: &Change<'_>) -> bool {
        let ids = change.resource_id().zip(change.node_id());
        ids.is_some_and(|(resource, node)| self.transition.deletes_history(resource, node))
    }

    /// A deletion is expected for a node that the transition fences or shuts down.
    fn abort_unless_down(&mut self, change: &Change<'_>, reason: &'static str) {
        let node_id = change.node_id().filter(|_| change.is_deletion());
        if node_id.is_none_or(|id| self.transition.planned_down(id).is_none()) {
            self.abort(Abort::restart(reason).by(change.path()));
        }
    }
}
