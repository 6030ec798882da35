//! Describes the changes of the CIB for the event journal.

use cib_status::Entry;
use event_journal::{Action, ActionResult, Event, single_line};
use ha_xml::NodeRef;
use pcmk_types::key::parse_op_key;
use pcmk_types::{ExecStatus, Task, ocf};

use crate::request::Request;

/// The most actions that are recorded for one request.
pub(crate) const MAX_COPIES: usize = 1000;
const MAX_CHANGES: usize = 20;
/// The only options whose values are recorded. Any other value may be a secret.
const PUBLIC_OPTIONS: [&str; 6] = [
    "target-role",
    "is-managed",
    "maintenance",
    "maintenance-mode",
    "standby",
    "stop-all-resources",
];

/// The event for a format 2 patchset, or `None` if it does not change the configuration section.
pub(crate) fn config_changed(request: &Request, patch: NodeRef<'_>) -> Option<Event> {
    let mut described = patch.elements().filter(|it| it.is("change")).filter_map(describe);
    let mut changes: Vec<String> = described.by_ref().take(MAX_CHANGES).collect();
    changes.extend(described.next().map(|_| "and more".to_owned()));
    (!changes.is_empty()).then(|| Event::ConfigChanged {
        user: request.user().map(single_line),
        client: single_line(request.attr("cib_clientname").unwrap_or("unknown client")),
        origin: single_line(request.origin().unwrap_or_default()),
        changes,
    })
}

/// Returns a text such as `created nvpair db-role (target-role=Stopped)`.
fn describe(change: NodeRef<'_>) -> Option<String> {
    let path = change.attr("path").filter(|path| path.starts_with("/cib/configuration"))?;
    let (verb, element) = match change.attr("operation")? {
        "create" => ("created", change.elements().next()),
        "modify" => ("modified", change.child("change-result").and_then(|it| it.elements().next())),
        "move" => ("moved", None),
        _ => ("deleted", None),
    };
    let Some(element) = element else {
        let step = path.rsplit('/').next().unwrap_or(path);
        let name = step.replace("[@id='", " ").replace("']", "");
        return Some(single_line(&format!("{verb} {name}")));
    };
    let mut text = format!("{verb} {} {}", element.name(), element.xml_id().unwrap_or_default());
    let option = std::iter::once(element).chain(element.descendants()).find_map(|pair| {
        let name = pair.attr("name").filter(|name| PUBLIC_OPTIONS.contains(name))?;
        Some(format!(" ({name}={})", pair.attr("value")?))
    });
    text.extend(option);
    Some(single_line(&text))
}

/// Elements of the status section, each with the ID of its node.
type WrittenElements<'a> = Vec<(&'a str, NodeRef<'a>)>;

pub(crate) fn written_by_patch(patch: NodeRef<'_>) -> WrittenElements<'_> {
    let changes = patch.elements().filter_map(|change| {
        let (_, rest) = change.attr("path")?.split_once("/status/node_state[@id='")?;
        let written = change.child("change-result").unwrap_or(change).elements().next()?;
        Some((rest.split('\'').next()?, written))
    });
    changes.collect()
}

/// Whether an update reports actions as they happen. Only a patchset shows which entries of any
/// other update are new.
pub(crate) fn has_only_new_entries(update: NodeRef<'_>) -> bool {
    let is_new = |entry: Entry<'_>| entry.0.attr("crm-debug-origin") == Some("do_update_resource");
    update.is("status") && Entry::all_in(update).all(is_new)
}

pub(crate) fn written_by_update(status: NodeRef<'_>) -> WrittenElements<'_> {
    status.elements().filter_map(|state| Some((state.xml_id()?, state))).collect()
}

/// The actions of other nodes among these elements. Only based sees them on every node.
pub(crate) fn action_copies<'a>(
    elements: WrittenElements<'a>,
    local: &'a str,
) -> impl Iterator<Item = Event> + 'a {
    elements.into_iter().flat_map(move |(node_id, written)| {
        Entry::of(written).into_iter().chain(Entry::all_in(written)).filter_map(move |entry| {
            // A remote node's ID is its name, and its entries name the host of its connection.
            let is_remote = node_id.parse::<u32>().is_err();
            let node = if is_remote { node_id } else { entry.0.attr("on_node")? };
            copy_of(entry, node, node == local)
        })
    })
}

fn copy_of(entry: Entry<'_>, node: &str, is_local: bool) -> Option<Event> {
    // Each node probes each resource. Copies of that would fill the journals of a large cluster.
    if entry.rc() == Some(ocf::NOT_RUNNING) && entry.is_probe() {
        return None;
    }
    let (status, (resource, task, interval_ms)) = (entry.status()?, parse_op_key(entry.key())?);
    // A node repeats its history when it joins.
    let is_repeated = entry.0.attr("crm-debug-origin") == Some("build_active_RAs");
    // The DC writes the timeout of a lost action without a call ID. Its node has not recorded that.
    let is_known = is_local && (entry.call_id().is_some() || entry.is_pending());
    let is_action = entry.claim().is_none() && status != ExecStatus::Cancelled;
    let is_routine = task == Task::Monitor && entry.is_pending();
    if is_repeated || is_known || !is_action || is_routine || !Action::is_recorded(&task) {
        return None;
    }
    let action = Action {
        resource: resource.to_owned(),
        task: task.as_str().to_owned(),
        node: node.to_owned(),
        interval_ms,
        key: Action::key_of(entry.transition_key()),
        is_copy: true,
    };
    if entry.is_pending() {
        return Some(Event::ActionStarted(action));
    }
    let result = ActionResult {
        duration_ms: entry.exec_ms().unwrap_or(0),
        reason: entry.reason().filter(|it| !it.is_empty()).map(single_line),
        ..ActionResult::new(status, entry.rc()?, entry.expected_rc().unwrap_or(0))
    };
    Some(Event::ActionFinished(action, result))
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;
    use ha_xml::patchset::{self, AttrOrder};

    use super::*;

    #[test]
    fn a_change_names_its_user_and_only_public_values() {
        let cib = |epoch: u32, inside: &str| {
            let version = format!("admin_epoch='0' epoch='{epoch}' num_updates='0'");
            let text = format!("<cib {version}><configuration>{inside}</configuration></cib>");
            Document::parse(text.as_bytes()).unwrap()
        };
        let old = cib(1, "<op id='m'/><nvpair id='p' name='pin' value='1234'/>");
        let new = cib(
            2,
            "<nvpair id='p' name='pin' value='5678'/>\
             <meta_attributes id='a'><nvpair id='r' name='target-role' value='Stopped'/>\
             </meta_attributes>",
        );
        let patch = patchset::diff(&old, &new, AttrOrder::Ignored).unwrap();
        let request = b"<cib_command cib_user='ann' cib_clientname='cibadmin' src='n1'/>";
        let changes = [
            "deleted op m",
            "modified nvpair p",
            "created meta_attributes a (target-role=Stopped)",
        ];
        let expected = Event::ConfigChanged {
            user: Some("ann".into()),
            client: "cibadmin".into(),
            origin: "n1".into(),
            changes: changes.map(String::from).into(),
        };
        assert_eq!(config_changed(&Request::parse(request).unwrap(), patch.root()), Some(expected));
    }
}
