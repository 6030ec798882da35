//! Records which resources are active, because the starts may be older than the journal.

use cib_status::{History, NodeState};
use event_journal::{Event, NodeServices};
use ha_xml::NodeRef;
use pcmk_types::{Task, ocf};

use crate::runtime::Runtime;

/// A snapshot is repeated after this many events, so that a rotated journal still has one.
const MAX_EVENTS_BETWEEN: u64 = 1000;

#[derive(Debug, Default)]
pub(crate) struct ServiceSnapshots {
    /// The membership ID and the online nodes at the last snapshot.
    membership: Option<(u64, Vec<String>)>,
    /// The IDs of the bundles at the last snapshot.
    bundles: Vec<String>,
    /// The number of events before the last snapshot.
    event_count: u64,
}

impl ServiceSnapshots {
    /// Records a snapshot of a scheduler input if the nodes or the bundles have changed since the last one.
    pub(crate) fn on_input(&mut self, rt: &mut Runtime, membership_id: u64, cib: NodeRef<'_>) {
        let online = cib_status::nodes(cib).filter(|node| is_online(*node));
        let membership = Some((membership_id, online.map(|it| it.name().to_owned()).collect()));
        let resources = cib.child("configuration").and_then(|it| it.child("resources"));
        let bundles =
            resources.into_iter().flat_map(NodeRef::elements).filter(|it| it.is("bundle"));
        let bundles: Vec<String> = bundles.filter_map(NodeRef::xml_id).map(String::from).collect();
        let is_recent = rt.journal_count() < self.event_count + MAX_EVENTS_BETWEEN;
        if membership == self.membership && bundles == self.bundles && is_recent {
            return;
        }
        *self = Self { membership, bundles: bundles.clone(), event_count: rt.journal_count() };
        let configuration = cib.child("configuration").into_iter().flat_map(NodeRef::descendants);
        let devices =
            configuration.filter(|it| it.is("primitive") && it.attr("class") == Some("stonith"));
        rt.journal(&Event::Services {
            nodes: cib_status::nodes(cib).map(services_of).collect(),
            fence_devices: devices.filter_map(NodeRef::xml_id).map(String::from).collect(),
            bundles: Some(bundles),
            containers: planner::guest_containers(cib),
        });
    }
}

fn is_online(node: NodeState<'_>) -> bool {
    node.is_member() && (node.is_remote() || node.join() == Some("member"))
}

fn services_of(node: NodeState<'_>) -> NodeServices {
    let active: Vec<(&str, bool)> =
        node.histories().filter_map(|it| Some((it.id(), healthy_role(it)?))).collect();
    let name = |(id, _): &(&str, bool)| (*id).to_owned();
    NodeServices {
        node: node.name().to_owned(),
        is_online: is_online(node),
        started: active.iter().map(name).collect(),
        promoted: active.iter().filter(|(_, is_promoted)| *is_promoted).map(name).collect(),
    }
}

/// Whether a resource is promoted, or `None` unless its history shows it active and healthy.
fn healthy_role(history: History<'_>) -> Option<bool> {
    let last = history.last_action().filter(|entry| !entry.is_pending())?;
    let is_active = |rc| matches!(rc, Some(ocf::OK | ocf::PROMOTED));
    let failure = history.last_failure().filter(|it| it.is_recurring() && !is_active(it.rc()));
    let has_failed_since = failure.is_some_and(|failure| failure.call_id() > last.call_id());
    let task = last.task();
    if has_failed_since || !is_active(last.rc()) || matches!(task, Task::Stop | Task::MigrateTo) {
        return None;
    }
    let is_monitored_as_promoted = history
        .entries()
        .any(|it| it.rc() == Some(ocf::PROMOTED) && it.call_id() >= last.call_id());
    Some(task == Task::Promote || is_monitored_as_promoted)
}
