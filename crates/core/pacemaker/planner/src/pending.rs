//! The work that a cluster still has to do before it is idle, for `crm_resource --wait`.

use cib_status::{Entry, History};
use ha_xml::NodeRef;
use pcmk_types::{Task, ocf};
use sched_model::{ActionFlags, ActionIdx};
use scheduler::Plan;

/// The longest start delay for which upstream's transitions wait for a monitor's first result.
const MAX_START_DELAY_MS: u32 = 300_000;

/// The actions of a plan that the cluster will execute, latest first, each with its number.
/// Pseudo-actions, notifications and monitors with a long start delay are omitted.
pub fn pending_actions(plan: &Plan) -> Vec<(usize, ActionIdx)> {
    let actions = &plan.cluster().actions;
    let numbered = actions.latest_first().enumerate().map(|(at, idx)| (actions.len() - at, idx));
    let pending = numbered.filter(|(_, idx)| {
        let action = &actions[*idx];
        let delay_ms = action.meta("start-delay").and_then(|it| it.parse().ok()).unwrap_or(0);
        action.is(ActionFlags::ADDED_TO_GRAPH)
            && !action.is(ActionFlags::OPTIONAL)
            && !action.is(ActionFlags::PSEUDO)
            && !action.task.eq_ignore_case(&Task::Notify)
            && (action.interval_ms() == 0 || delay_ms <= MAX_START_DELAY_MS)
    });
    pending.collect()
}

/// The resources with a pending operation. A node that has left will never report a result.
pub fn busy_resources(cib: NodeRef<'_>) -> Vec<String> {
    let states = cib.child("status").into_iter().flat_map(NodeRef::elements);
    let present = states.filter(|state| !matches!(state.attr("crmd"), Some("offline" | "0")));
    let status = present.flat_map(NodeRef::descendants);
    let busy = status.filter(|it| it.is("lrm_resource") && has_running_operation(History(*it)));
    busy.map(|resource| resource.xml_id().unwrap_or_default().to_owned()).collect()
}

/// Whether an agent is executing an operation of this resource. Recurring operations and the probes
/// of claims do not count, because the plan has them until they have a result.
fn has_running_operation(history: History<'_>) -> bool {
    // A failure entry is a result, even if it has the status of a pending operation.
    let is_pending = |entry: &Entry<'_>| {
        entry.rc() == Some(ocf::UNKNOWN) && !entry.is_last_failure() && entry.claim().is_none()
    };
    let has_completed = |pending: Entry<'_>| {
        let mut results = history.entries().filter(|entry| !is_pending(entry));
        results.any(|result| result.transition_key() == pending.transition_key())
    };
    history.entries().filter(is_pending).any(|it| !it.is_recurring() && !has_completed(it))
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;

    use super::*;

    /// A history entry of `a`. `key` is its transition key without the UUID.
    fn entry(id: &str, task: &str, interval_ms: u32, rc: u32, key: &str) -> String {
        let (call, status) = if rc == 193 { (-1, -1) } else { (2, 0) };
        format!(
            "<lrm_rsc_op id='a_{id}' operation_key='a_{task}_{interval_ms}' operation='{task}' \
             interval='{interval_ms}' call-id='{call}' rc-code='{rc}' op-status='{status}' \
             op-digest='f2317cad3d54cec5d7d7aa7d0bf35cf8' transition-key='{key}:x'/>"
        )
    }

    /// Whether a resource is busy, and the number of pending actions.
    fn work(changes: &[(&str, &str)], entries: &[String]) -> (bool, usize) {
        let cib = format!(
            "<cib have-quorum='1'><configuration><crm_config><cluster_property_set id='o'>\
             <nvpair id='f' name='stonith-enabled' value='false'/></cluster_property_set></crm_config>\
             <nodes><node id='1' uname='n1'/></nodes><resources><primitive id='a' class='lsb' \
             type='a'><operations/></primitive></resources></configuration><status><node_state id='1' \
             uname='n1' in_ccm='true' crmd='online' join='member' expected='member'><lrm>\
             <lrm_resources><lrm_resource id='a' class='lsb' type='a'>{}</lrm_resource>\
             </lrm_resources></lrm></node_state></status></cib>",
            entries.concat()
        );
        let cib = changes.iter().fold(cib, |text, (old, new)| text.replace(old, new));
        let cib = Document::parse(cib.as_bytes()).unwrap();
        let cluster = sched_model::Cluster::unpack(&cib, 100, false).unwrap();
        let plan = Plan::make(cluster, Default::default());
        (!busy_resources(cib.root()).is_empty(), pending_actions(&plan).len())
    }

    #[test]
    fn the_recovery_of_a_resource_in_maintenance_is_not_waited_for() {
        let failed = [entry("last_failure_0", "monitor", 0, 1, "1:1:7")];
        let maintenance =
            ("<nvpair ", "<nvpair id='m' name='maintenance-mode' value='1'/><nvpair ");
        assert_eq!([work(&[], &failed), work(&[maintenance], &failed)], [(false, 2), (false, 0)]);
    }

    #[test]
    fn a_first_monitor_is_waited_for_unless_its_start_delay_is_long() {
        let entries = [
            entry("last_0", "start", 0, 0, "1:1:0"),
            entry("monitor_9000", "monitor", 9000, 193, "2:1:0"),
        ];
        for (delay, expected) in [("0", 1), ("5min", 1), ("6min", 0)] {
            let operations = format!(
                "<operations><op id='m' name='monitor' interval='9s' start-delay='{delay}'/></operations>"
            );
            assert_eq!(
                work(&[("<operations/>", &operations)], &entries),
                (false, expected),
                "{delay}"
            );
        }
    }

    #[test]
    fn an_operation_that_has_a_result_or_cannot_get_one_is_not_waited_for() {
        let pending = [entry("last_0", "stop", 0, 193, "1:1:0")];
        assert!(work(&[], &pending).0 && !work(&[("'online'", "'offline'")], &pending).0);
        for (key, is_busy) in [("1:1:0", false), ("1:0:0", true)] {
            let entries = [pending[0].clone(), entry("last_failure_0", "stop", 0, 1, key)];
            assert_eq!(work(&[], &entries).0, is_busy, "{key}");
        }
    }
}
