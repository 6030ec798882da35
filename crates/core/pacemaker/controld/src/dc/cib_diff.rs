//! Changes of the CIB: which of them are results that we wait for, and which make
//! the present plan pointless.

use ha_xml::NodeRef;
use sansio::Now;
use transition::Next;

use crate::Controller;
use crate::membership::NodeUpdate;
use crate::note::is_true;
use crate::state::{Finalizing, Signal, State};

/// Sections in a refresh's `cib_change_section`.
const NODES: i64 = 1;
const STATUS: i64 = 4;

/// Clients whose changes of nodes and their status are what they seem; whoever
/// else changes them may have replaced the CIB by an old one.
const CAREFUL: [&str; 5] =
    ["attrd_updater", "crm_attribute", "crm_node", "crm_resource", "crm_ticket"];

/// The id in the last `NAME[@id='...']` of a path.
fn id_in<'a>(path: &'a str, name: &str) -> Option<&'a str> {
    let begin = format!("{name}[@id='");
    let rest = &path[path.find(&begin)? + begin.len()..];
    rest.split('\'').next()
}

/// The last id in a path.
fn last_id(path: &str) -> Option<&str> {
    path.rsplit('\'').nth(1)
}

/// One change of a patchset, as far as it matters here.
#[derive(Clone, Copy, Debug)]
struct Change<'a> {
    operation: &'a str,
    path: &'a str,
    /// What is there now.
    result: Option<NodeRef<'a>>,
}

impl<'a> Change<'a> {
    fn read(change: NodeRef<'a>) -> Option<Self> {
        let (operation, path) = (change.attr("operation")?, change.attr("path")?);
        let result = match operation {
            "create" => change.elements().next(),
            "modify" => change.child("change-result").and_then(|result| result.elements().next()),
            _ => None,
        };
        Some(Self { operation, path, result })
    }

    /// Every patch modifies the root, for its version: that alone is no reason to read them.
    fn concerns_options(&self) -> bool {
        match self.path {
            "/cib" | "/cib/configuration" => self.operation != "modify",
            path => path.contains("/crm_config") || path.contains("/alerts"),
        }
    }

    fn is_of(&self, name: &str) -> bool {
        self.result.is_some_and(|result| result.is(name))
    }
}

impl Controller {
    /// News from the CIB manager.
    pub(crate) fn cib_changed(&mut self, now: Now, notice: NodeRef<'_>) {
        let number =
            |name: &str| notice.attr(name).and_then(|text| text.trim().parse::<i64>().ok());
        if notice.attr("subt") == Some("cib_refresh_notify") {
            let sections = number("cib_change_section").unwrap_or(NODES | STATUS);
            return self.replaced(now, sections & (NODES | STATUS) != 0);
        }
        if number("cib_rc").is_some_and(|rc| rc < 0) {
            return;
        }
        let Some(patch) = notice.child("cib_update_result").and_then(|r| r.elements().next())
        else {
            return;
        };
        let changes: Vec<Change<'_>> = patch.elements().filter_map(Change::read).collect();
        let touches = |section: &str| {
            let is = |change: &Change<'_>| change.path.contains(section);
            changes.iter().any(is)
        };
        if changes.iter().any(Change::concerns_options) {
            self.read_options(now);
        }
        // A refresh tells of replacements alone; a node whose state was deleted would be fenced.
        let concerns_nodes = match self.manager.tells_refreshes {
            true => touches("/cib/status/node_state"),
            false => touches("/cib/configuration/nodes") || touches("/cib/status"),
        };
        if concerns_nodes && notice.attr("cib_clientname").is_some_and(is_careless) {
            self.replaced(now, true);
        }
        let attributes = changes.iter().find(|c| c.path == "/cib" && c.is_of("cib"));
        let raised = attributes.and_then(|change| change.result?.attr("crm_feature_set"));
        self.follow_changes(now, &changes);
        self.course.outside.clear();
        // A whole CIB may come from elsewhere, and is for the DC to judge.
        if let Some(level) = raised.filter(|_| notice.attr("cib_op") == Some("cib_modify")) {
            self.follow_level(now, level);
        }
    }

    /// The whole CIB is another one: what it says of the nodes may be old.
    fn replaced(&mut self, now: Now, concerns_nodes: bool) {
        let is_ours = self.state == State::Finalizing(Finalizing::Syncing);
        if self.leading && concerns_nodes && !is_ours {
            self.write_nodes(now, NodeUpdate::ALL);
            self.raise(Signal::Elect("the CIB was replaced".into()));
        }
    }

    fn follow_changes(&mut self, now: Now, changes: &[Change<'_>]) {
        let looks = matches!(self.state, State::Idle | State::Transition | State::Scheduling(_));
        if !self.leading || (self.course.is_complete() && !looks) {
            return;
        }
        for change in changes {
            if !self.follow_change(now, change) {
                // What else came with it does not matter any more.
                return;
            }
        }
    }

    /// Says whether further changes matter.
    fn follow_change(&mut self, now: Now, change: &Change<'_>) -> bool {
        let Change { operation, path, result } = *change;
        let is_move = operation == "move";
        if is_move && !path.contains("/cib/configuration/resources") {
            return true;
        }
        let abort = if path.contains("/cib/configuration") {
            Some("Configuration change")
        } else if path.contains("/tickets") || change.is_of("tickets") {
            Some("Ticket attribute change")
        } else {
            None
        };
        if let Some(why) = abort {
            self.abort(now, Next::Restart, why, Some(path));
            return false;
        }
        if path.contains("/transient_attributes[") || change.is_of("transient_attributes") {
            self.abort_unless_down(now, change, "Transient attribute change");
            return false;
        }
        if operation == "delete" {
            self.follow_deletion(now, change);
            return true;
        }
        let Some(result) = result else { return true };
        match result.name() {
            "cib" => {
                for state in result.child("status").into_iter().flat_map(NodeRef::elements) {
                    self.follow_state(now, state);
                }
                if result.child("configuration").is_some() {
                    self.abort(now, Next::Restart, "Non-status-only change", Some(path));
                }
            }
            "status" => result.elements().for_each(|state| self.follow_state(now, state)),
            "node_state" => self.follow_state(now, result),
            "lrm" => {
                let node = result.xml_id().or_else(|| id_in(path, "node_state"));
                let list = result.child("lrm_resources");
                list.into_iter().for_each(|list| self.follow_history(now, node, list));
            }
            "lrm_resources" => self.follow_history(now, id_in(path, "node_state"), result),
            "lrm_resource" => self.follow_resource(now, id_in(path, "node_state"), result),
            "lrm_rsc_op" => self.result(now, result, id_in(path, "node_state")),
            _ => {}
        }
        true
    }

    fn follow_state(&mut self, now: Now, state: NodeRef<'_>) {
        let list = state.child("lrm").and_then(|lrm| lrm.child("lrm_resources"));
        if let Some(list) = list {
            self.follow_history(now, state.xml_id(), list);
        }
    }

    /// Several resources at once are no results, but a node's whole history.
    fn follow_history(&mut self, now: Now, node: Option<&str>, list: NodeRef<'_>) {
        if !self.course.is_busy && list.elements().count() > 1 {
            return self.abort(now, Next::Restart, "History refresh", node);
        }
        for resource in list.elements() {
            self.follow_resource(now, node, resource);
        }
    }

    fn follow_resource(&mut self, now: Now, node: Option<&str>, resource: NodeRef<'_>) {
        for entry in resource.elements() {
            self.result(now, entry, node);
        }
        if resource.attr("shutdown-lock") == Some("0") {
            self.abort(now, Next::Restart, "Shutdown lock cleared", resource.xml_id());
        }
    }

    fn follow_deletion(&mut self, now: Now, change: &Change<'_>) {
        let path = change.path;
        if path.contains("/lrm_rsc_op[") {
            let Some(key) = last_id(path) else { return };
            if !self.cancelled(key, id_in(path, "node_state")) {
                self.abort(now, Next::Restart, "Resource operation removal", Some(key));
            }
        } else if path.contains("/lrm[") {
            self.abort_unless_down(now, change, "Resource state removal");
        } else if path.contains("/node_state[") {
            self.abort_unless_down(now, change, "Node state removal");
        }
    }

    /// What goes with a node that is going down is no surprise.
    fn abort_unless_down(&mut self, now: Now, change: &Change<'_>, why: &'static str) {
        let node = id_in(change.path, "node_state").filter(|_| change.operation == "delete");
        if node.is_none_or(|node| self.course.expects_down(node).is_none()) {
            self.abort(now, Next::Restart, why, Some(change.path));
        }
    }
}

fn is_careless(client: &str) -> bool {
    let daemons = ["crmd", "cib", "attrd", "stonith-ng", "stonithd", "lrmd", "pengine"];
    !daemons.contains(&client) && !client.starts_with("pacemaker") && !CAREFUL.contains(&client)
}

/// Whether an acknowledgement says that a kind of news exists.
pub(crate) fn is_accepted(ack: NodeRef<'_>) -> bool {
    ack.attr("status").is_none_or(|status| status == "0" || is_true(status))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_name_nodes_and_entries() {
        let path = "/cib/status/node_state[@id='2']/lrm[@id='2']/lrm_resources\
                    /lrm_resource[@id='a']/lrm_rsc_op[@id='a_monitor_10000']";
        assert_eq!(id_in(path, "node_state"), Some("2"));
        assert_eq!(last_id(path), Some("a_monitor_10000"));
        assert_eq!(id_in("/cib/status", "node_state"), None);
        assert_eq!(last_id("/cib"), None);
    }
}
