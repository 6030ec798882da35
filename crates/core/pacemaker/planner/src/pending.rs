//! The work that a cluster still has to do before it is idle, for `crm_resource --wait`.

use cib_status::{Entry, History};
use ha_xml::NodeRef;
use pcmk_types::{Task, ocf};
use sched_model::{ActionFlags, ActionIdx};
use scheduler::Plan;

/// The actions of a plan that the cluster will execute, latest first, each with its number.
/// Pseudo-actions and notifications are omitted.
pub fn pending_actions(plan: &Plan) -> Vec<(usize, ActionIdx)> {
    let actions = &plan.cluster().actions;
    let numbered = actions.latest_first().enumerate().map(|(at, idx)| (actions.len() - at, idx));
    let pending = numbered.filter(|(_, idx)| {
        let action = &actions[*idx];
        action.is(ActionFlags::ADDED_TO_GRAPH)
            && !action.is(ActionFlags::OPTIONAL)
            && !action.is(ActionFlags::PSEUDO)
            && !action.task.eq_ignore_case(&Task::Notify)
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

/// Whether an agent is executing an operation of this resource. A pending entry alone does not
/// prove that: the entry of a recurring operation stays in the history if its first run fails, or
/// if the resource is stopped before that run.
fn has_running_operation(history: History<'_>) -> bool {
    // A failure entry is a result, even if it has the status of a pending operation. A claim is
    // no action, and the plan has its probe.
    let is_pending = |entry: &Entry<'_>| {
        entry.rc() == Some(ocf::UNKNOWN) && !entry.is_last_failure() && entry.claim().is_none()
    };
    let has_completed = |pending: Entry<'_>| {
        history.entries().filter(|entry| !is_pending(entry)).any(|result| {
            let failed_since = result.key() == pending.key()
                && pending.changed_s().is_some_and(|since| result.changed_s() >= Some(since));
            result.transition_key() == pending.transition_key()
                || (pending.is_recurring() && (failed_since || result.task() == Task::Stop))
        })
    };
    history.entries().filter(is_pending).any(|pending| !has_completed(pending))
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;

    use super::*;

    fn is_busy(entries: &[(&str, &str, &str, &str)]) -> bool {
        let entry = |(operation, interval, code, key): &(&str, &str, &str, &str)| {
            format!(
                "<lrm_rsc_op operation=\"{operation}\" interval=\"{interval}\" \
                 rc-code=\"{code}\" transition-key=\"{key}\"/>"
            )
        };
        let entries: String = entries.iter().map(entry).collect();
        is_busy_on("online", &entries)
    }

    fn is_busy_on(crmd: &str, entries: &str) -> bool {
        let cib = format!(
            "<cib><status><node_state crmd='{crmd}'><lrm_resource>{entries}</lrm_resource>\
             </node_state></status></cib>"
        );
        !busy_resources(Document::parse(cib.as_bytes()).unwrap().root()).is_empty()
    }

    #[test]
    fn the_recovery_of_a_resource_in_maintenance_is_not_waited_for() {
        let pending = |maintenance: bool| {
            let cib = format!(
                "<cib have-quorum='1'><configuration><crm_config><cluster_property_set id='o'>\
                 <nvpair id='f' name='stonith-enabled' value='false'/><nvpair id='m' \
                 name='maintenance-mode' value='{maintenance}'/></cluster_property_set></crm_config>\
                 <nodes><node id='1' uname='n1'/></nodes><resources><primitive id='a' class='lsb' \
                 type='a'/></resources></configuration><status><node_state id='1' uname='n1' \
                 in_ccm='true' crmd='online' join='member' expected='member'><lrm><lrm_resources>\
                 <lrm_resource id='a' class='lsb' type='a'><lrm_rsc_op id='a_last_failure_0' \
                 operation_key='a_monitor_0' operation='monitor' interval='0' call-id='2' rc-code='1' \
                 op-status='0' transition-key='1:1:7:x'/></lrm_resource></lrm_resources></lrm>\
                 </node_state></status></cib>"
            );
            let cib = Document::parse(cib.as_bytes()).unwrap();
            let cluster = sched_model::Cluster::unpack(&cib, 100, false);
            pending_actions(&Plan::make(cluster.unwrap(), Default::default())).len()
        };
        assert_eq!([false, true].map(pending), [2, 0]);
    }

    #[test]
    fn a_monitor_that_cannot_complete_is_not_waited_for() {
        let entry = |id: &str, time: u32| {
            format!(
                "<lrm_rsc_op id='{id}' operation_key='a_monitor_1000' interval='1000' \
                 rc-code='193' transition-key='{id}' last-rc-change='{time}'/>"
            )
        };
        let pending = entry("a_monitor_1000", 50);
        assert!(is_busy_on("online", &pending) && !is_busy_on("offline", &pending));
        let failed_at = |time| format!("{pending}{}", entry("a_last_failure_0", time));
        assert!(is_busy_on("online", &failed_at(49)) && !is_busy_on("online", &failed_at(50)));
    }

    #[test]
    fn what_a_failed_monitor_leaves_behind_is_not_waited_for() {
        let pending = ("monitor", "4000", "193", "1:2");
        assert!(is_busy(&[("start", "0", "0", "1:1"), pending]));
        assert!(!is_busy(&[("start", "0", "0", "1:1"), pending, ("monitor", "4000", "1", "1:2")]));
        assert!(!is_busy(&[("stop", "0", "0", "1:3"), pending]));
        assert!(is_busy(&[("stop", "0", "193", "1:3"), pending]));
        assert!(is_busy(&[("stop", "0", "0", "1:3"), ("start", "0", "193", "1:4")]));
    }
}
