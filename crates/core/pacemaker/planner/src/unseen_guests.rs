//! [REM-37] Guests that were never probed, and whose virtual machine cannot be stopped.

use cib_status::{History, Hold, Selection, nodes};
use ha_xml::NodeRef;
use pcmk_types::{Task, ocf};

use crate::guests::guest_name;
use crate::notable::Notable;
use crate::reach::Constraints;

/// Holds what such a guest may be running from before the cluster restarted. The scheduler would
/// take it for empty.
pub(crate) fn holds(
    cib: NodeRef<'_>,
    notable: &Notable,
    constraints: &Constraints<'_>,
) -> Vec<Hold> {
    let resources = cib.child("configuration").and_then(|all| all.child("resources"));
    let mut holds = Vec::new();
    for machine in notable.histories(cib).filter(|it| has_failed_stop(*it)).map(History::id) {
        let mut primitives = resources.into_iter().flat_map(NodeRef::descendants);
        let guest = primitives.find(|it| it.xml_id() == Some(machine)).and_then(guest_name);
        let Some(guest) = guest.filter(|it| is_unseen(cib, it)) else { continue };
        let mut allowed = constraints.allowed_on(guest);
        allowed.remove(machine);
        holds.extend(Hold::for_active(
            &Selection::Only(allowed),
            guest,
            &format!("it may be running in {guest}, which was never probed and cannot be stopped"),
            &format!("Stop {machine} by hand, then run `crm_resource --cleanup -r {machine}`."),
        ));
    }
    holds
}

fn has_failed_stop(history: History<'_>) -> bool {
    history.last_action().is_some_and(|last| {
        last.task() == Task::Stop
            && !last.is_pending()
            && last.rc() != Some(ocf::OK)
            && last.on_fail() != Some("ignore")
    })
}

fn is_unseen(cib: NodeRef<'_>, guest: &str) -> bool {
    let state = nodes(cib).find(|node| node.id() == guest);
    state.is_none_or(|it| it.is_fenced().is_none() && it.histories().next().is_none())
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;

    use crate::Planner;

    #[test]
    fn a_failed_stop_of_the_machine_holds_what_may_run_in_an_unseen_guest() {
        let connected = "<node_state id='g' remote_node='true' in_ccm='0' node_fenced='0'/>";
        for (result, state, held) in [
            ("rc-code='1'", "", &["db"][..]),
            ("rc-code='0'", "", &[]),
            ("rc-code='1' failed-with='2:ignore'", "", &[]),
            ("rc-code='1'", connected, &[]),
        ] {
            let cib = format!(
                "<cib><configuration><nodes><node id='1' uname='n1'/></nodes><resources><primitive \
                 id='f' class='stonith' type='f'/><primitive id='db' class='lsb' type='db'/><primitive \
                 id='web' class='lsb' type='web'/><primitive id='vm' class='lsb' type='vm'>\
                 <meta_attributes id='m'><nvpair id='r' name='remote-node' value='g'/>\
                 </meta_attributes></primitive></resources><constraints><rsc_location id='l' \
                 rsc='web' node='g' score='-INFINITY'/></constraints></configuration><status>\
                 <node_state id='1' uname='n1' in_ccm='5' crmd='5' join='member'><lrm><lrm_resources>\
                 <lrm_resource id='vm'><lrm_rsc_op id='vm_last_0' operation='stop' interval='0' \
                 call-id='2' op-status='0' {result}/></lrm_resource></lrm_resources></lrm>\
                 </node_state>{state}</status></cib>"
            );
            let doubts = Planner::default()
                .prepare(Document::parse(cib.as_bytes()).unwrap(), Default::default())
                .doubts;
            let is_held =
                |id: &&str| doubts.holds().iter().any(|it| it.covers(&"start".into(), id));
            let ids = ["f", "db", "web", "vm"].into_iter().filter(is_held);
            assert_eq!(Vec::from_iter(ids), held, "{result} {state}");
        }
    }
}
